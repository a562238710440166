//! `tidemark run` trims no topic whose manifest was removed while it was stopped.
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
    until_status(&home, "orders", "its manifest is missing").await;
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
