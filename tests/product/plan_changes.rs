//! `tidemark plan --base`: what a pull request would change, delete and leave alone, in each output format.
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use insta::assert_snapshot;
use tidemark_core::contract::{DesiredTopic, Owner};
use tidemark_core::storage::Storage as _;
use tidemark_engine::Engine;
use tidemark_engine::config::EngineConfig;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::snapshot::redacted;

const HOUR_MS: i64 = 3600 * 1000;

fn manifest(name: &str, retention: &str, more: &str) -> String {
    format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec:\n  {more}\n  config:\n    \
         segment.ms: 1h\n    retention.ms: {retention}\n"
    )
}

/// `orders` with ten old records that `billing` has not read, and `clicks` without any.
async fn fill(engine: &Engine) {
    let control = ControlClient::new(&engine.control_address().unwrap().to_string(), None).unwrap();
    for (name, retention) in [("orders", 720), ("clicks", 720), ("audit", 720)] {
        let desired = DesiredTopic {
            owner: Some(Owner {
                uid: format!("uid-{name}"),
                namespace: "default".to_owned(),
                name: name.to_owned(),
            }),
            config: [
                ("retention.ms".to_owned(), (retention * HOUR_MS).to_string()),
                ("segment.ms".to_owned(), HOUR_MS.to_string()),
            ]
            .into(),
            ..DesiredTopic::default()
        };
        control.apply(name, &desired).await.unwrap();
    }
    let mut client = Client::connect(engine.listening().unwrap(), "test")
        .await
        .unwrap();
    // Shown as 10d for half an hour.
    let written = jiff::Timestamp::now().as_millisecond() - 10 * 24 * HOUR_MS - HOUR_MS / 2;
    for topic in ["orders", "audit"] {
        let records: Vec<_> = (0..10)
            .map(|number| ClientRecord::new(written + number, "a record"))
            .collect();
        client.produce(topic, 0, &records).await.unwrap();
        client.commit("billing", topic, 0, 3).await.unwrap();
    }
}

fn plan(home: &Path, control: &str, flags: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tidemark"));
    command.arg("plan").args(flags.split_whitespace());
    command
        .current_dir(home)
        .env("TIDEMARK_CONTROL", control)
        .output()
        .unwrap()
}

#[test]
fn a_pull_request_is_planned_against_its_base() {
    let home = tempfile::tempdir().unwrap();
    let write = |path: &str, text: String| {
        let path = home.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    };
    let delete = "deletionPolicy: Delete";
    write("old/orders.yaml", manifest("orders", "30d", "partitions: 1"));
    write("old/more/audit.yaml", manifest("audit", "30d", delete));
    write("old/more/clicks.yaml", manifest("clicks", "30d", delete));
    write("old/same.yaml", manifest("same", "30d", "partitions: 1"));
    write("new/orders.yaml", manifest("orders", "1h", "partitions: 1"));
    write("new/same.yaml", manifest("same", "30d", "partitions: 1"));
    write("broken/broken.yaml", manifest("broken", "1.5d", "partitions: 1"));
    let mut config = EngineConfig::new(home.path().join("data"));
    config.listen.set_port(0);
    config.control = Some(([127, 0, 0, 1], 0).into());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let engine = runtime.block_on(async {
        let engine = Engine::start(config).await.unwrap();
        fill(&engine).await;
        engine
    });
    let control = format!("http://{}", engine.control_address().unwrap());

    let formats = "-o table -o json=plan.json -o markdown=plan.md -o github=plan.txt -o sarif=plan.sarif -o junit=plan.xml";
    let planned = plan(home.path(), &control, &format!("-f new --base old {formats}"));
    let printed = String::from_utf8(planned.stdout).unwrap();
    assert_eq!(
        planned.status.code(),
        Some(2),
        "{printed}{}",
        String::from_utf8_lossy(&planned.stderr)
    );
    let read = |file: &str| std::fs::read_to_string(home.path().join(file)).unwrap();
    assert_snapshot!("table", redacted(&printed));
    for (format, file) in [
        ("json", "plan.json"),
        ("markdown", "plan.md"),
        ("github", "plan.txt"),
        ("sarif", "plan.sarif"),
        ("junit", "plan.xml"),
    ] {
        assert_snapshot!(format, redacted(&read(file)), file);
    }
    assert!(engine.observe("clicks").is_ok(), "a plan changes nothing");

    // An invalid Topic hides no verdict, and a file that is gone is only noted where that was asked for.
    let mixed = plan(
        home.path(),
        &control,
        "-f broken new/same.yaml gone.yaml --ignore-missing",
    );
    let (printed, errors) = (
        String::from_utf8_lossy(&mixed.stdout),
        String::from_utf8_lossy(&mixed.stderr),
    );
    assert_eq!(mixed.status.code(), Some(1), "{printed}{errors}");
    assert_snapshot!(
        "invalid_and_missing",
        redacted(&format!("{printed}--- stderr\n{errors}"))
    );

    let mut piped = Command::new(env!("CARGO_BIN_EXE_tidemark"))
        .args(["plan", "-f", "-", "--control", &control])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let text = manifest("orders", "1h", "partitions: 1");
    piped.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
    assert_eq!(piped.wait_with_output().unwrap().status.code(), Some(2));
    runtime.block_on(engine.shutdown());
}

#[test]
fn a_topic_that_cannot_be_planned_here_is_an_error_and_hides_no_verdict() {
    let home = tempfile::tempdir().unwrap();
    let write = |path: &str, text: String| std::fs::write(home.path().join(path), text).unwrap();
    write("orders.yaml", manifest("orders", "1h", "partitions: 1"));
    write(
        "remote.yaml",
        manifest("remote", "1h", "clusterRef: {name: main}"),
    );
    let labelled = "blue, labels: {tidemark.dev/engine: blue}";
    write("blue.yaml", manifest(labelled, "1h", "partitions: 1"));
    write("gone.yaml", manifest("audit", "30d", "deletionPolicy: Delete"));
    let mut config = EngineConfig::new(home.path().join("data"));
    config.listen.set_port(0);
    config.control = Some(([127, 0, 0, 1], 0).into());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let engine = runtime.block_on(Engine::start(config)).unwrap();
    runtime.block_on(fill(&engine));
    let control = format!("http://{}", engine.control_address().unwrap());
    let fails_with = |flags: &str, error: &str| {
        let output = plan(
            home.path(),
            &control,
            &format!("-o markdown -f orders.yaml {flags}"),
        );
        let comment = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        assert!(
            comment.contains(error) && comment.contains("SlowReader"),
            "{output:?}"
        );
    };
    fails_with("remote.yaml", "is on the KafkaCluster main");
    fails_with("blue.yaml", "pass the --selector");
    runtime.block_on(engine.shutdown());
    drop(engine);
    fails_with("remote.yaml --data data", "is on the KafkaCluster main");
    fails_with("--base gone.yaml --data data", "by a running engine only");
}

#[test]
fn a_delay_lets_a_prune_and_a_forced_replacement_pass() {
    let home = tempfile::tempdir().unwrap();
    let mut config = EngineConfig::new(home.path().join("data"));
    config.listen.set_port(0);
    config.control = Some(([127, 0, 0, 1], 0).into());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let engine = runtime.block_on(Engine::start(config)).unwrap();
    runtime.block_on(fill(&engine));
    let control = format!("http://{}", engine.control_address().unwrap());
    let forced = "audit, annotations: {argocd.argoproj.io/sync-options: 'Force=true,Replace=true'}";
    let (delete, delay) = (
        "deletionPolicy: Delete",
        "deletionPolicy: Delete\n  deletionDelay: 24h",
    );
    let other = || manifest("clicks", "30d", "partitions: 1");
    for (old, new, code, words) in [
        (
            manifest("audit", "30d", delay),
            other(),
            0,
            &["deletes the topic", "stays for 1d", "billing"][..],
        ),
        (manifest("audit", "30d", delete), other(), 2, &["SlowReader"]),
        (
            manifest(forced, "30d", delay),
            manifest(forced, "40d", delay),
            0,
            &["30d → 40d", "deletionDelay none → 1d"],
        ),
        // The resource that this sync deletes has no delay yet.
        (
            manifest(forced, "30d", delete),
            manifest(forced, "30d", delay),
            2,
            &["comes back empty"],
        ),
    ] {
        std::fs::write(home.path().join("old.yaml"), old).unwrap();
        std::fs::write(home.path().join("new.yaml"), new).unwrap();
        let output = plan(home.path(), &control, "-f new.yaml --base old.yaml --verbose");
        let printed = String::from_utf8_lossy(&output.stdout);
        let printed = printed.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(words.iter().all(|word| printed.contains(word)), "{printed}");
    }
    runtime.block_on(engine.shutdown());
}
