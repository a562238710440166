//! `tidemark status` on a directory, for people and for scripts.
use std::path::Path;

use insta::assert_snapshot;
use serde_json::Value;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::snapshot::redacted;
use crate::support::temp::TempDir;
use crate::support::terminal::left_on_a_terminal;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

fn declare(home: &Path, name: &str, spec: &str) {
    let text =
        format!("apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec: {spec}\n");
    std::fs::create_dir_all(home.join("topics")).unwrap();
    std::fs::write(home.join(format!("topics/{name}.yaml")), text).unwrap();
}

fn await_status(home: &Path, wanted: &[&str]) {
    eventually(&format!("a status with {wanted:?}"), TIMEOUT, || {
        let output = tidemark(["status"]).directory(home).output();
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        let all = wanted.iter().all(|words| printed.contains(words));
        if all { Ok(()) } else { Err(printed) }
    });
}

/// The exit code and both outputs of `tidemark ARGUMENTS`.
fn transcript(home: &Path, arguments: &str) -> String {
    let output = tidemark(arguments.split(' ')).directory(home).output();
    let code = output.status.code().unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    redacted(&format!(
        "exit code {code}\n--- stdout\n{stdout}--- stderr\n{stderr}"
    ))
}

/// A directory that `tidemark run` has left: `orders` and `a.b` in force, `clashing` refused, `bad` invalid.
pub fn left_by_a_run(home: &Path) {
    declare(home, "orders", "{partitions: 2, config: {retention.ms: 7d}}");
    declare(home, "a.b", "{}");
    let mut run = Tidemark::run(home, &[]);
    await_status(home, &["orders", "a.b"]);
    // The same name to a metric as `a.b`, so it is refused.
    declare(home, "clashing", "{topicName: a_b}");
    await_status(home, &["NameCollision"]);
    declare(home, "bad", "{config: {retention.ms: 1.5d}}");
    await_status(home, &["bad.yaml: invalid: line 4"]);
    assert!(run.stop().success());
}

#[test]
fn status_is_reported_for_people_and_for_scripts() {
    let home = TempDir::new("status");
    let home = home.path();
    left_by_a_run(home);
    let table = transcript(home, "status");
    assert_snapshot!("table", table);
    assert_snapshot!("wide", transcript(home, "status -o wide"));
    assert_snapshot!("yaml", transcript(home, "status orders -o yaml"));
    assert_snapshot!("unknown_topic", transcript(home, "status order"));

    // The command that says what to do works.
    let advice = table.lines().find_map(|line| line.split_once("See tidemark "));
    let page = tidemark(advice.unwrap().1.split(' ')).run();
    assert!(page.starts_with("NameCollision\n"), "{page}");

    let printed = |arguments: &str| tidemark(arguments.split(' ')).directory(home).run();
    let listed: Value = serde_json::from_str(&printed("status -o json")).unwrap();
    assert_eq!(listed["kind"], "List");
    assert_eq!(listed["items"].as_array().map(Vec::len), Some(3));
    let json: Value = serde_json::from_str(&printed("status orders -o json")).unwrap();
    let yaml: Value = serde_saphyr::from_str(&printed("status orders -o yaml")).unwrap();
    assert_eq!(json, yaml);
}

async fn blocked_by_billing(home: &Path) -> Tidemark {
    declare(home, "orders", "{config: {retention.ms: 30d}}");
    let run = Tidemark::run(home, &[]);
    await_status(home, &["orders", "True"]);
    let written = jiff::Timestamp::now() - jiff::SignedDuration::from_mins(10 * 24 * 60 + 30);
    let records = vec![ClientRecord::new(written.as_millisecond(), "an order"); 10];
    let mut client = Client::connect(run.bootstrap(), "status").await.unwrap();
    client.produce("orders", 0, &records).await.unwrap();
    client.commit("billing", "orders", 0, 3).await.unwrap();
    declare(home, "orders", "{config: {retention.ms: 1d}}");
    await_status(home, &["SlowReader"]);
    run
}

#[tokio::test]
async fn a_blocked_change_names_its_reader_and_what_it_would_lose() {
    let home = TempDir::new("blocked");
    let mut run = blocked_by_billing(home.path()).await;
    assert_snapshot!("blocked", transcript(home.path(), "status"));
    assert!(run.stop().success());
}

#[test]
fn watching_shows_each_change_once_under_the_same_headers() {
    let home = TempDir::new("watch");
    left_by_a_run(home.path());
    let mut run = Tidemark::run(home.path(), &[]);
    let watch = tidemark(["status", "--watch"])
        .directory(home.path())
        .spawn(&home.path().join("topics"));
    until("the first table", TIMEOUT, || watch.log().contains("orders"));
    let raised = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}\nspec: {config: {retention.ms: 9d}}\n";
    std::fs::write(home.join("topics/orders.yaml"), raised).unwrap();
    until("the change", TIMEOUT, || watch.log().contains("9d"));
    let log = watch.log();
    assert_eq!(log.matches("NAME ").count(), 1, "{log}");
    assert!(!log.contains("note:"), "something runs: {log}");
    let place = |needle: &str| log.lines().find_map(|line| line.find(needle)).unwrap();
    assert_eq!(place("7d"), place("9d"), "{log}");
    drop(watch);
    assert!(run.stop().success());
}

#[test]
fn a_manifest_that_waits_after_a_move_is_not_called_invalid() {
    let home = TempDir::new("moved");
    let home = home.path();
    declare(home, "orders", "{config: {retention.ms: 7d}}");
    let mut run = Tidemark::run(home, &[]);
    await_status(home, &["orders", "True"]);
    let raised = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}\nspec: {config: {retention.ms: 9d}}\n";
    std::fs::write(home.join("topics/shop.yaml"), raised).unwrap();
    await_status(home, &["shop.yaml: not applied: ", "takes precedence"]);
    std::fs::remove_file(home.join("topics/orders.yaml")).unwrap();
    await_status(home, &["shop.yaml: not applied: ", "takes over at"]);
    assert!(run.stop().success());
}

#[test]
fn run_does_not_start_until_an_unreadable_status_file_is_removed() {
    let home = TempDir::new("unreadable-status");
    let home = home.path();
    declare(home, "orders", "{}");
    let folder = home.join("data/status/default");
    std::fs::create_dir_all(&folder).unwrap();
    for file in ["orders.yaml", "._orders.yaml"] {
        std::fs::write(folder.join(file), "{").unwrap();
    }
    let printed = transcript(home, "run --listen 127.0.0.1:0 --control 127.0.0.1:0");
    for words in ["exit code 1", "default/orders.yaml", "unreadable", "remove"] {
        assert!(printed.contains(words), "{printed}");
    }
    assert!(transcript(home, "status").contains("remove the status file"));
    std::fs::remove_file(folder.join("orders.yaml")).unwrap();
    let mut run = Tidemark::run(home, &[]);
    until("a new status file", TIMEOUT, || {
        folder.join("orders.yaml").exists()
    });
    assert!(run.stop().success());
}

mod needs_peers {
    use super::*;

    #[tokio::test]
    #[ignore = "needs script"]
    async fn a_terminal_has_the_whole_verdict_only_of_a_named_topic() {
        let home = TempDir::new("brief");
        let home = home.path();
        let _running = blocked_by_billing(home).await;
        let spec = "{config: {retention.ms: 2d}, readers: {declared: [{name: audit, behindAtMost: -1}]}}";
        declare(home, "orders", spec);
        let detail = "Waiting does not help";
        await_status(home, &["2d blocked", detail]);
        let [all, named] = ["status", "status orders"].map(|args| left_on_a_terminal(home, 200, args));
        let [all, named] = [all, named].map(|text| Vec::from_iter(text.split_whitespace()).join(" "));
        assert!(
            all.contains("SIZE LIMIT") && all.contains("group billing"),
            "{all}"
        );
        assert!(!all.contains(detail) && all.contains("whole verdict"), "{all}");
        assert!(
            named.contains(detail) && !named.contains("whole verdict"),
            "{named}"
        );
    }
}
