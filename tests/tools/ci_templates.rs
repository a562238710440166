//! The templates for pipelines, run in a repository against the read-only API of an engine.
use std::path::Path;
use std::sync::Arc;

use serde_json::Value;
use tidemark_core::contract::{DeletionPolicy, DesiredTopic, Owner};
use tidemark_core::storage::Storage as _;
use tidemark_engine::Engine;
use tidemark_engine::config::EngineConfig;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::certificates::Certificates;
use crate::support::documentation::{overlay, script};
use crate::support::ports::free_port;
use crate::support::process::Start;
use crate::support::shell::{Shell, ends_with};
use crate::support::{peers, schemas};

const HOUR_MS: i64 = 3600 * 1000;

/// GitHub is unreachable. This notes the methods that are called, and keeps comments as files from 77 on.
const GH: &str = r#"gh() {
    mkdir -p comments
    if [ "$2" = --paginate ]; then grep -rlF -- "${PLAN_MARK:-}" comments | cut -d/ -f2 || true; return; fi
    if [ -n "${FORK:-}" ]; then echo 'gh: Resource not accessible by integration (HTTP 403)' >&2; return 1; fi
    echo "$4 $5" >>calls
    if [ "$4" = POST ]; then id=$((77 + $(ls comments | wc -l))); else id=${5##*/}; fi
    cp "${7#body=@}" "comments/$id"
}"#;

async fn engine(data: &Path) -> Arc<Engine> {
    let mut config = EngineConfig::new(data);
    config.listen.set_port(0);
    config.control = Some(([127, 0, 0, 1], 0).into());
    let engine = Engine::start(config).await.unwrap();
    let control = ControlClient::new(&engine.control_address().unwrap().to_string(), None).unwrap();
    let desired = DesiredTopic {
        owner: Some(Owner {
            uid: "uid".to_owned(),
            namespace: "default".to_owned(),
            name: "orders".to_owned(),
        }),
        config: [
            ("retention.ms".to_owned(), (720 * HOUR_MS).to_string()),
            ("segment.ms".to_owned(), HOUR_MS.to_string()),
        ]
        .into(),
        deletion_policy: DeletionPolicy::Delete,
        ..DesiredTopic::default()
    };
    control.apply("orders", &desired).await.unwrap();
    let mut client = Client::connect(engine.listening().unwrap(), "test")
        .await
        .unwrap();
    let written = jiff::Timestamp::now().as_millisecond() - 240 * HOUR_MS;
    client
        .produce("orders", 0, &[ClientRecord::new(written, "a record")])
        .await
        .unwrap();
    client.commit("billing", "orders", 0, 0).await.unwrap();
    engine
}

fn declare(shell: &Shell, retention: &str) {
    let manifest = format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: orders}}\nspec:\n  deletionPolicy: Delete\n  config: \
         {{retention.ms: {retention}, segment.ms: 1h}}\n"
    );
    std::fs::write(shell.join("topics/orders.yaml"), manifest).unwrap();
}

/// The shell of a template that conforms to its schema.
fn template(file: &str, schema: &str, pointer: &str) -> String {
    let text = std::fs::read_to_string(peers::source("deploy/ci").join(file)).unwrap();
    let template: Value = serde_saphyr::from_str(&text).unwrap();
    schemas::validate(schema, &template);
    template.pointer(pointer).unwrap().as_str().unwrap().to_owned()
}

/// The jobs of GitHub and GitLab, with what their runners set.
fn jobs(shell: &Shell) -> [Start; 2] {
    let both = "export TIDEMARK_CONTROL=https://tidemark.example.com/api TIDEMARK_CONTROL_CA=ca.pem";
    let github = "TOKEN=$(cat token) PLAN_BASE=main PLAN_PATH=topics PULL_REQUEST=5 GITHUB_ACTIONS=true \
                  GITHUB_ACTION_PATH=deploy/ci GITHUB_STEP_SUMMARY=summary GITHUB_REPOSITORY=shop/topics";
    let gitlab = "TIDEMARK_CONTROL_TOKEN_FILE=token CI_MERGE_REQUEST_DIFF_BASE_SHA=main TOPICS=topics";
    [
        (
            github,
            template("action.yml", "github-actions.json", "/runs/steps/0/run"),
        ),
        (
            gitlab,
            template("gitlab.yml", "gitlab-ci.json", "/tidemark-plan/script/0"),
        ),
    ]
    .map(|(variables, script)| shell.start(&format!("{GH}\n{both} {variables}\n{script}")))
}

#[test]
fn the_workflow_of_the_manual_gives_the_action_its_inputs() {
    let shell = Shell::new("workflow").with_programs(&peers::folder("actionlint"));
    let workflow = overlay("topics.yaml");
    shell.run("git init -q; mkdir -p deploy .github/workflows");
    shell.run(&format!(
        "cp -r '{}' deploy",
        peers::source("deploy/ci").display()
    ));
    let path = shell.join(".github/workflows/topics.yaml");
    std::fs::write(&path, &workflow).unwrap();
    shell.run("actionlint");
    std::fs::write(&path, workflow.replace("kafka:", "brokers:")).unwrap();
    ends_with(&shell.start("actionlint"), 1, "brokers").unwrap();
}

#[test]
fn pipelines_plan_over_https() {
    let (console, ingress, certificates) = (free_port(), free_port(), Certificates::new());
    let shell = Shell::new("pipeline")
        .with_programs(&peers::folder("kubectl"))
        .replacing("tidemark.example.com", &format!("127.0.0.1:{ingress}"))
        .replacing("ca.pem", certificates.file("ca.pem").to_str().unwrap());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let engine = runtime.block_on(engine(&shell.join("data")));
    let control = engine.control_address().unwrap().to_string();
    std::os::unix::fs::symlink(peers::source("deploy"), shell.join("deploy")).unwrap();
    shell.run("mkdir topics; echo a-token-that-can-only-read > token");
    let _console = shell.serve(&format!(
        "tidemark console --control {control} --console 127.0.0.1:{console} --console-token-file token"
    ));
    let _ingress = shell.serve(&format!(
        "socat OPENSSL-LISTEN:{ingress},bind=127.0.0.1,reuseaddr,fork,verify=0,cert={} TCP:127.0.0.1:{console}",
        certificates.file("broker-both.pem").display()
    ));
    declare(&shell, "30d");
    shell.run("git init -b main; git add topics; git -c user.name=test -c user.email=test@example.com commit -m base");

    only_a_trusted_server_is_asked(&shell, ingress);
    let by_hand = shell
        .start(&script("git worktree add"))
        .env("TIDEMARK_CONTROL", &control);
    ends_with(&by_hand, 0, "nothing changes").unwrap();
    both_jobs_report_each_kind_of_change(&shell);
    ends_with(
        &shell.start("deploy/ci/plan mian topics plan"),
        1,
        "no commit 'mian'",
    )
    .unwrap();
    ends_with(
        &shell.start("deploy/ci/plan main topcis plan"),
        1,
        "there is no 'topcis'",
    )
    .unwrap();
    what_is_not_checked_fails_a_strict_job(&shell);
    a_branch_behind_its_base_is_planned_for_its_own_change(&shell, &control);
    what_is_rendered_is_planned(&shell, &control);
    let from_inside = shell.start("cd topics; rm orders.yaml; ../deploy/ci/plan main . ../plan");
    ends_with(
        &from_inside.env("TIDEMARK_CONTROL", control),
        2,
        "which is blocked",
    )
    .unwrap();
    runtime.block_on(engine.shutdown());
}

/// Also from a fork, whose token cannot write the comment.
fn what_is_not_checked_fails_a_strict_job(shell: &Shell) {
    let [github, gitlab] = jobs(shell);
    let fork = github.env("FORK", "true");
    declare(shell, "1h");
    ends_with(&fork, 2, "The comment could not be written").unwrap();
    declare(shell, "30d");
    shell.run("echo 'locals {}' > topics/main.tf");
    for job in [fork, gitlab] {
        ends_with(&job, 0, "1 not checked (main.tf)").unwrap();
        ends_with(&job.env("PLAN_STRICT", "true"), 1, "--strict: 1 not checked").unwrap();
    }
    shell.run("rm topics/main.tf");
    shell.run("echo 'kafka-configs.sh --alter --topic a --add-config retention.ms=1' > topics/lower.sh");
    for job in jobs(shell) {
        let job = job.env("FORK", "true");
        ends_with(
            &job,
            1,
            "topics/lower.sh: line 1: the change may lower retention.ms",
        )
        .unwrap();
        ends_with(&job.env("PLAN_STRICT", "false"), 0, "1 not checked (lower.sh)").unwrap();
    }
    shell.run("rm topics/lower.sh");
    // The variables of a job would win over those of the file that includes it.
    let gitlab: Value = serde_saphyr::from_str(&shell.read("deploy/ci/gitlab.yml")).unwrap();
    assert_eq!(
        gitlab["tidemark-plan"]["variables"],
        serde_json::json!({"GIT_DEPTH": "0"})
    );
}

fn a_branch_behind_its_base_is_planned_for_its_own_change(shell: &Shell, control: &str) {
    shell.run("git switch -c ahead");
    declare(shell, "60d");
    shell.run("git -c user.name=test -c user.email=test@example.com commit -m raise topics; git switch main");
    let plan = shell
        .start("deploy/ci/plan ahead topics plan")
        .env("TIDEMARK_CONTROL", control);
    ends_with(&plan, 0, "nothing changes").unwrap();
    declare(shell, "1h");
    ends_with(&plan, 2, "30d → 1h").unwrap();
    declare(shell, "30d");
}

/// The file keeps 30 days, and a patch outside its folder lowers that to an hour.
fn what_is_rendered_is_planned(shell: &Shell, control: &str) {
    declare(shell, "30d");
    shell.run(
        "git switch -c overlay; mkdir prod; echo 'resources: [orders.yaml]' > topics/kustomization.yaml
         echo 'resources: [../topics]' > prod/kustomization.yaml
         git add topics prod; git -c user.name=test -c user.email=test@example.com commit -m overlay",
    );
    let [github, gitlab] = jobs(shell).map(|job| job.env("PLAN_RENDER", "kubectl kustomize prod"));
    let rendered = shell
        .start("deploy/ci/plan overlay prod plan")
        .env("TIDEMARK_CONTROL", control);
    let by = |command: &str| rendered.clone().env("PLAN_RENDER", command);
    ends_with(&by("kubectl kustomize prod"), 0, "nothing changes").unwrap();
    ends_with(
        &by("kubectl kustomize nowhere"),
        1,
        "the command that renders failed",
    )
    .unwrap();
    ends_with(&by("true"), 1, "prints no topic").unwrap();
    declare(shell, "1h");
    ends_with(&rendered, 2, "orders (topics/orders.yaml, in prod)").unwrap();
    declare(shell, "30d");
    let patch = "patches: [{target: {kind: Topic}, patch: '- {op: replace, path: /spec/config/retention.ms, value: 1h}'}]";
    std::fs::write(
        shell.join("prod/kustomization.yaml"),
        format!("resources: [../topics]\n{patch}\n"),
    )
    .unwrap();
    ends_with(&rendered, 2, "retention.ms 30d → 1h").unwrap();
    ends_with(&by("kubectl kustomize prod"), 2, "retention.ms 30d → 1h").unwrap();
    shell.run("git branch -f main overlay");
    ends_with(&gitlab, 2, "SlowReader").unwrap();
    let log = ends_with(&github, 2, "::error file=").unwrap();
    let token = log
        .lines()
        .find_map(|line| line.strip_prefix("::stop-commands::"))
        .expect(&log);
    let (stopped, annotations) = log.split_once(&format!("\n::{token}::\n")).expect(&log);
    assert!(
        stopped.contains("billing") && annotations.starts_with("::error"),
        "{log}"
    );

    let strimzi = "{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: clicks}}";
    std::fs::write(shell.join("topics/clicks.yaml"), strimzi).unwrap();
    shell.run("rm topics/kustomization.yaml");
    for job in jobs(shell) {
        ends_with(&job, 1, "no Kafka cluster is given").unwrap();
    }
    shell.run("rm topics/clicks.yaml");
}

fn only_a_trusted_server_is_asked(shell: &Shell, port: u16) {
    let plan = script("--control https://tidemark.example.com/api");
    shell.until(&plan, "orders (topics/orders.yaml)");
    let by_system = plan.replace("--control-ca ca.pem", "");
    shell.run(&format!("SSL_CERT_FILE=ca.pem {by_system}"));
    for (wrong, error) in [
        (by_system, "certificate"),
        (
            plan.replace("tidemark.example.com", &format!("localhost:{port}")),
            "not valid for name",
        ),
        (
            plan.replace("ca.pem", "token"),
            "--control-ca token: there is no certificate",
        ),
        (plan.replace("https:", "http:"), "does not use TLS"),
        (plan.replace("--control-token-file token", ""), "token"),
    ] {
        ends_with(&shell.start(&wrong), 1, error).unwrap();
    }
}

fn both_jobs_report_each_kind_of_change(shell: &Shell) {
    let [github, gitlab] = jobs(shell);
    let junit = peers::folder("schemas").join("junit-10.xsd");
    for (retention, code, text) in [
        (Some("30d"), 0, "nothing changes"),
        (Some("20d"), 0, "retention.ms 30d → 20d"),
        (Some("1.5h"), 1, "orders.yaml: line 6: spec.config.retention.ms"),
        (None, 2, "SlowReader"),
        (Some("1h"), 2, "SlowReader"),
    ] {
        shell.run("rm -rf topics/* summary plan");
        if let Some(retention) = retention {
            declare(shell, retention);
        }
        ends_with(&github, code, text).unwrap();
        ends_with(&gitlab, code, text).unwrap();
        let comment = shell.read("summary");
        assert!(
            comment.starts_with("<!-- tidemark-plan -->") && comment.contains(text),
            "{comment}"
        );
        let names_manifest = comment.contains("```text\norders (topics/orders.yaml)");
        assert!(code != 2 || names_manifest, "{comment}");
        let sarif = serde_json::from_str(&shell.read("plan/plan.sarif")).unwrap();
        schemas::validate("sarif-2.1.0.json", &sarif);
        assert_eq!(sarif["runs"][0]["results"][0].is_object(), code != 0, "{sarif}");
        shell.run(&format!(
            "xmllint --noout --schema '{}' plan/plan.xml",
            junit.display()
        ));
    }
    let updates = "PATCH repos/shop/topics/issues/comments/77\n".repeat(4);
    assert_eq!(
        shell.read("calls"),
        format!("POST repos/shop/topics/issues/5/comments\n{updates}")
    );
    let address = regex::Regex::new(r"127\.0\.0\.1:\d+").unwrap();
    for file in ["plan.md", "plan.xml"] {
        crate::reference::is_current(
            &format!("tests/product/golden/{file}"),
            &address.replace_all(&shell.read(&format!("plan/{file}")), "tidemark.example.com"),
        );
    }
    ends_with(
        &github.env("ALLOW_REFUSED", "true"),
        0,
        "::error file=topics/orders.yaml,line=6",
    )
    .unwrap();
    each_engine_has_a_comment_that_is_never_out_of_date(shell);
}

fn each_engine_has_a_comment_that_is_never_out_of_date(shell: &Shell) {
    let [github, _] = jobs(shell);
    let blue = github.env("TIDEMARK_SELECTOR", "tidemark.dev/engine=blue");
    ends_with(&blue.env("PLAN_STRICT", "true"), 0, "1 not checked").unwrap();
    assert!(shell.read("comments/77").contains("SlowReader"));
    assert!(shell.read("comments/78").contains("1 not checked"));
    let [github, _] = jobs(shell);
    shell.run("git branch -m main renamed");
    ends_with(&github, 1, "no commit 'main'").unwrap();
    shell.run("git branch -m renamed main");
    assert!(shell.read("comments/77").contains("Retention plan: failed"));
}
