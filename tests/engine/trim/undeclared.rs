//! `tidemark run` trims no topic whose manifest is missing or invalid.
use tidemark_protocol::client::{Client, ClientRecord};

use crate::kill_load::now_ms;
use crate::scene::{DAY, eventually};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};

fn manifest(name: &str) -> String {
    format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec:\n  \
         config: {{retention.ms: 30d, segment.ms: 1h}}\n  trim: {{olderThan: 5d}}\n  \
         readers: {{headroom: 0, required: [billing]}}\n"
    )
}

/// Waits until the status of the Topic has `text`.
async fn until_status(home: &TempDir, name: &str, text: &str) {
    eventually(text, async || {
        let status = tidemark(["status", name, "-o", "yaml"]).directory(home.path());
        let printed = String::from_utf8(status.output().stdout).unwrap();
        if printed.contains(text) {
            Ok(())
        } else {
            Err(printed)
        }
    })
    .await;
}

/// The log start after a pass.
fn log_start(run: &Tidemark, topic: &str) -> i64 {
    run.pass();
    let observed = run.get(&format!("/v1/topics/{topic}"));
    observed["partitions"][0]["logStart"].as_i64().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn trim_is_paused_until_the_manifest_is_back() {
    let home = TempDir::new("undeclared-trim");
    let declare = |name: &str| std::fs::write(home.join(format!("topics/{name}.yaml")), manifest(name));
    let mut run = Tidemark::run(home.path(), &["--check-interval", "1h"]);
    for name in ["orders", "clicks"] {
        declare(name).unwrap();
        until_status(&home, name, "TrimActive").await;
    }
    assert!(run.stop().success());

    std::fs::remove_file(home.join("topics/orders.yaml")).unwrap();
    run.start_again();
    until_status(&home, "orders", "its manifest has been missing").await;
    let mut kafka = Client::connect(run.bootstrap(), "test").await.unwrap();
    for name in ["orders", "clicks"] {
        for days in [10, 1] {
            let record = ClientRecord::new(now_ms() - days * DAY, "an order");
            kafka.produce(name, 0, &[record]).await.unwrap();
        }
        kafka.commit("billing", name, 0, 2).await.unwrap();
    }
    assert_eq!((log_start(&run, "clicks"), log_start(&run, "orders")), (1, 0));
    let policy = &run.get("/v1/topics/orders")["readersPolicy"];
    assert_eq!(policy["required"][0], "billing", "the guard stays: {policy}");

    declare("orders").unwrap();
    until_status(&home, "orders", "reason: Trimming").await;
    assert_eq!(log_start(&run, "orders"), 1);
}

/// Each edit means to keep more, and none of them can be applied.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_trimmed_by_a_declaration_that_is_not_valid_now() {
    let home = TempDir::new("invalid-trim");
    let file = home.join("topics/orders.yaml");
    let write = |text: &str| {
        std::fs::write(home.join("next"), text).unwrap();
        std::fs::rename(home.join("next"), &file).unwrap();
    };
    let mut run = Tidemark::run(home.path(), &["--check-interval", "1h"]);
    let valid = manifest("orders");
    let longer = valid.replace("5d", "20d");
    let edits = [
        (
            Some(longer.replace("segment.ms", "segmnet.ms")),
            "orders.yaml: line 5",
        ),
        (
            Some(longer.replace("{name: orders}", "{name: orders")),
            "reason: Invalid",
        ),
        // Only the engine knows that its default is shorter.
        (Some(longer.replace("retention.ms: 30d, ", "")), "which is 7d"),
        (
            Some(longer.replace("spec:", "spec:\n  topicName: sales")),
            "reason: Immutable",
        ),
        (None, "no longer declares"),
    ];
    write(&valid);
    for (trimmed, (edit, status)) in (0..).zip(edits) {
        until_status(&home, "orders", "reason: Trimming").await;
        match &edit {
            Some(text) => write(text),
            None => std::fs::remove_file(&file).unwrap(),
        }
        eventually("the topic to be paused", async || {
            match run.get("/v1/topics/orders") {
                topic if topic["paused"] == true => Ok(()),
                topic => Err(topic),
            }
        })
        .await;
        until_status(&home, "orders", status).await;
        let mut kafka = Client::connect(run.bootstrap(), "test").await.unwrap();
        let record = ClientRecord::new(now_ms() - 10 * DAY, "an order");
        kafka.produce("orders", 0, &[record]).await.unwrap();
        kafka.commit("billing", "orders", 0, trimmed + 1).await.unwrap();
        assert_eq!(log_start(&run, "orders"), trimmed, "{edit:?}");
        run.kill();
        run.start_again();
        assert_eq!(log_start(&run, "orders"), trimmed, "{edit:?}");

        write(&valid);
        eventually("trim to go on", async || match log_start(&run, "orders") {
            start if start > trimmed => Ok(()),
            start => Err(start),
        })
        .await;
    }
}
