//! The commands as a user types them: those of the README, plans of a pull request, and wrong addresses.
use std::net::TcpListener;

use tidemark_kafka::TopicRecords;

use crate::support::ports::free_port;
use crate::support::process::Start;
use crate::support::readme;
use crate::support::temp::TempDir;
use crate::support::tidemark::{binary, request, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

const TOPIC: &str = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic";
const KAFKA_TOPIC: &str = "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic";

/// Runs a command until it ends with `code` and prints `expected`; returns what it printed, in one line.
#[track_caller]
pub fn until_printed(command: &Start, code: i32, expected: &str) -> String {
    eventually(&format!("exit code {code} with {expected:?}"), TIMEOUT, || {
        let output = command.output();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        match output.status.code() == Some(code) && text.contains(expected) {
            true => Ok(text),
            false => Err(format!("{}: {text}", output.status)),
        }
    })
}

fn write_manifest(home: &TempDir, folder: &str, kind: &str, name: &str, spec: &str) {
    std::fs::create_dir_all(home.join(folder)).unwrap();
    let manifest = format!("{kind}\nmetadata: {{name: {name}}}\nspec: {spec}\n");
    std::fs::write(home.join(folder).join("topic.yaml"), manifest).unwrap();
}

/// `billing` has read the old records of `orders`. Only addresses differ from the README.
pub async fn of_the_readme(bootstrap: &str) {
    let (home, metrics) = (TempDir::new("readme"), format!("127.0.0.1:{}", free_port()));
    let [topics, readers, plan, exporter, run] = readme::commands(" --kafka ");
    let typed = |line: &str| {
        let line = line.replace("localhost:9092", bootstrap);
        tidemark(line.split(' ').skip(1)).directory(home.path())
    };
    until_printed(&typed(&topics), 0, "billing");
    until_printed(&typed(&readers), 0, "orders 0 billing 20 20");
    let unseen = "Not checked: readers without commits, and groups whose offsets have expired";
    until_printed(&typed(&plan), 0, unseen);
    until_printed(&typed(&plan.replace("retention.ms", "trim.olderThan")), 0, unseen);
    for flags in ["-v", "-o markdown", "-o json"] {
        let unseen = "groups whose offsets have expired";
        until_printed(&typed(&format!("{plan} {flags}")), 0, unseen);
    }
    let exporter = typed(&exporter);
    let _exporter = exporter.env("TIDEMARK_METRICS", &metrics).spawn(home.path());
    until("the metrics of a reader", TIMEOUT, || {
        request(&metrics, "GET", "/metrics", None, None).is_ok_and(|page| page.body.contains("billing"))
    });
    write_manifest(&home, "topics", TOPIC, "clicks", "{config: {retention.ms: 3d}}");
    let run = typed(&run);

    // With the data directory of another cluster, nothing is applied.
    std::fs::create_dir(home.join("other")).unwrap();
    let open = || TopicRecords::open(&home.join("other/cluster.store"));
    assert!(open().unwrap().is_about("another").await.unwrap());
    let elsewhere = run.clone().args(["--data", "other"]);
    until_printed(&elsewhere, 1, "belong to another cluster");
    until_printed(&elsewhere, 1, "if Kafka was installed anew");
    until_printed(
        &typed("tidemark readers --kafka localhost:9092 clicks"),
        1,
        "there is no topic clicks",
    );

    let running = run.spawn(home.path());
    until_printed(&typed("tidemark status"), 0, "clicks 1 3d unlimited True Applied");
    assert!(running.log().contains("data is new"), "{}", running.log());
}

/// `billing` has unread records, the broker's default is an hour, and so is its check interval.
pub fn of_a_pull_request(bootstrap: &str) {
    let home = TempDir::new("pull-request");
    let plan = tidemark(["plan", "--kafka", bootstrap, "-f", "new", "--base", "old"]).directory(home.path());
    write_manifest(&home, "old", TOPIC, "orders", "{config: {retention.ms: 7d}}");
    write_manifest(&home, "new", TOPIC, "orders", "{}");
    until_printed(&plan, 2, "retention.ms 7d → 1h is blocked");
    let paused = "orders, annotations: {tidemark.dev/paused: 'true'}";
    let rival = format!(
        "{{config: {{retention.ms: 8d}}}}\n---\n{TOPIC}\nmetadata: {{name: rival}}\nspec: {{topicName: orders}}"
    );
    for (name, spec, reason) in [
        ("orders", "{readers: {onLoss: Clamp}}", "(Clamped)"),
        (
            "orders",
            "{config: {retention.bytes: 1Gi}, readers: {onLoss: Clamp}}",
            "retention.bytes stays as it is",
        ),
        ("orders", "{topicName: renamed}", "(Immutable)"),
        (
            "orders",
            "{access: [{principal: 'User:a', allow: [Read]}]}",
            "(Unsupported)",
        ),
        (paused, "{config: {retention.ms: 8d}}", "(Paused)"),
        ("orders", &rival, "(Conflict)"),
    ] {
        write_manifest(&home, "new", TOPIC, name, spec);
        until_printed(&plan, 2, reason);
    }
    write_manifest(&home, "new", TOPIC, "another", "{}");
    until_printed(&plan, 0, "keeps its data");
    for (kind, spec) in [(TOPIC, "{deletionPolicy: Delete}"), (KAFKA_TOPIC, "{}")] {
        write_manifest(&home, "old", kind, "orders", spec);
        until_printed(&plan, 2, "which is blocked (SlowReader)");
    }
}

#[test]
fn an_address_that_does_not_answer_is_named() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = silent.local_addr().unwrap();
    for command in ["readers", "plan --topic orders --set retention.ms=1d"] {
        for address in ["127.0.0.1:1", "no-port"] {
            let wrong = tidemark(command.split(' ')).args(["--kafka", address]);
            until_printed(&wrong, 1, &format!("cannot reach the broker at {address}"));
        }
        let home = TempDir::new("terminal");
        let binary = binary();
        let line = format!("exec {binary} {command} --kafka {silent}");
        let on_a_terminal = Start::new("script", "script")
            .args(["-qfc", &line, "/dev/null"])
            .spawn(home.path());
        until("a note on what it waits for", TIMEOUT, || {
            on_a_terminal
                .log()
                .contains(&format!("from the Kafka cluster at {silent}"))
        });
    }
}
