//! `tidemark run --kafka` on the demo's log, and on what the random histories have left: it is killed at random
//! while leaders move.
use std::time::Duration;

use serde_json::Value;

use super::histories::ModelTopic;
use super::peers::{OFFSETS_TOPIC, Peers, now_ms};
use crate::managing::{DAY, until};
use crate::support::random::{Random, seed};
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;

/// Topic, position of `billing`, `readers.required`, then log start and reason under `olderThan: 5d`.
const TABLE: [(&str, Option<i64>, &str, i64, &str); 4] = [
    ("behind", Some(250), "billing", 250, "KeptForReader"),
    ("done", Some(1_000), "", 600, "Trimming"),
    ("unread", None, "", 0, "NoReadersKnown"),
    ("unknown", None, "billing", 0, "ReaderUnknown"),
];

fn manifest(name: &str, topic: &str, older_than_ms: i64, required: &str) -> String {
    format!(
        "---\napiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: {name}}}\nspec:\n  topicName: {topic}\n  \
         config: {{retention.ms: 30d}}\n  trim: {{olderThan: {older_than_ms}}}\n  maxAge: 60d\n  \
         readers: {{headroom: 1s, required: [{required}]}}\n"
    )
}

/// The reasons of `TrimActive` and `MaxAgeOk`, as `tidemark status` has them.
fn reasons(statuses: &Value, name: &str) -> Option<[String; 2]> {
    let mut topics = statuses["items"].as_array()?.iter();
    let conditions =
        topics.find(|topic| topic["metadata"]["name"] == name)?["status"]["conditions"].as_array()?;
    let reason = |kind: &str| {
        let condition = conditions.iter().find(|condition| condition["type"] == kind)?;
        Some(condition["reason"].as_str()?.to_owned())
    };
    Some([reason("TrimActive")?, reason("MaxAgeOk")?])
}

pub async fn the_table_holds_under_run(peers: &Peers, mut others: Vec<ModelTopic>) {
    let (home, mut manifests) = (TempDir::new("trim-run"), String::new());
    for (topic, position, required, ..) in TABLE {
        peers.create(topic, &[]).await;
        for days in (1..=10).rev() {
            peers
                .produce(topic, &[now_ms() - days * DAY - DAY / 2; 100], 10)
                .await;
        }
        if let Some(position) = position {
            peers.commit("billing", topic, position).await;
        }
        manifests += &manifest(topic, topic, 5 * DAY, required);
    }
    for topic in &mut others {
        manifests += &manifest(&topic.name.to_lowercase(), &topic.name, topic.older_than_ms, "");
        topic.allow_at_rest(now_ms());
    }
    std::fs::create_dir(home.join("topics")).unwrap();
    std::fs::write(home.join("topics/all.yaml"), manifests).unwrap();
    let run = tidemark([
        "run",
        "--topics",
        "topics",
        "--data",
        "data",
        "--control",
        "127.0.0.1:0",
    ])
    .args(["--kafka", &peers.addresses.join(",")])
    .directory(home.path());
    let moved: Vec<String> = ["behind", "done", OFFSETS_TOPIC].map(str::to_owned).into();
    let mut random = Random::seeded(seed(30));
    for _ in 0..2 {
        let mut running = run.spawn(home.path());
        tokio::time::sleep(Duration::from_millis(random.below(2_000))).await;
        peers.move_leaders(&moved).await;
        running.kill();
    }
    let mut running = run.spawn(home.path());
    let status = tidemark(["status", "--data", "data", "-o", "json"]).directory(home.path());
    until("the table", async || {
        tokio::time::sleep(Duration::from_millis(500)).await;
        // A new coordinator may pass no barrier until its next commit. This one moves no position.
        peers.commit("billing", "done", 1_000).await;
        for (topic, _, _, start, _) in TABLE {
            let found = peers.log_start(topic).await;
            assert!(found <= start, "{topic} starts at {found}");
            (found == start).then_some(())?;
        }
        let statuses: Value = serde_json::from_slice(&status.output().stdout).ok()?;
        let mut rows = TABLE.iter();
        rows.all(|(topic, .., reason)| {
            reasons(&statuses, topic).is_some_and(|found| found == [*reason, "WithinMaxAge"])
        })
        .then_some(())
    })
    .await;
    running.kill();
    for (topic, _, _, start, _) in TABLE {
        assert_eq!(peers.log_start(topic).await, start, "{topic}");
    }
    for topic in &mut others {
        topic.allow_at_rest(now_ms());
        assert_eq!(topic.violation(peers).await, None);
    }
}
