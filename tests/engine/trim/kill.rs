//! kill -9 while passes never stop and a reader moves on and back: trim takes nothing young or unread.
//!
//! 25 kills in the normal run, 2,000 with `TIDEMARK_LONG=1`.
use tidemark_protocol::client::{Client, ClientRecord};

use crate::kill_load::now_ms;
use crate::scene::{DAY, MINUTE, eventually};
use crate::support::random::{Random, rounds};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;

/// Topic, position of `billing`, and the log start that trim leaves of the demo's log.
const ROWS: [(&str, Option<i64>, i64); 4] = [
    ("behind", Some(250), 200),
    ("done", Some(1_000), 600),
    ("none", None, 0),
    ("required", None, 0),
];

fn declare(engine: &Tidemark, topic: &str) {
    let required: &[&str] = if topic == "required" { &["billing"] } else { &[] };
    let body = serde_json::json!({
        "owner": {"uid": topic, "namespace": "shop", "name": topic},
        "config": {"retention.ms": (30 * DAY).to_string(), "internal.segment.bytes": "6000", "file.delete.delay.ms": "0"},
        "trim": {"olderThanMs": 5 * DAY},
        "readers": {"headroomMs": 0, "required": required},
    });
    engine
        .http("PUT", &format!("/v1/topics/{topic}"), Some(&body.to_string()))
        .json(200);
}

fn log_start(engine: &Tidemark, topic: &str) -> i64 {
    let observed = engine.get(&format!("/v1/topics/{topic}"));
    observed["partitions"][0]["logStart"].as_i64().unwrap()
}

/// Produces 100 records that fill a segment, and answers the log end.
async fn segment(kafka: &mut Client, topic: &str, age_ms: i64) -> i64 {
    let records = vec![ClientRecord::new(now_ms() - age_ms, vec![b'v'; 29]); 100];
    kafka.produce(topic, 0, &records).await.unwrap() + 100
}

#[tokio::test(flavor = "multi_thread")]
async fn no_kill_lets_trim_take_a_young_or_unread_record() {
    let home = TempDir::new("kill-trim");
    let mut engine = Tidemark::engine(home.path(), &["--check-interval", "2ms"]);
    let mut kafka = Client::connect(engine.bootstrap(), "test").await.unwrap();
    for (topic, position, _) in ROWS {
        declare(&engine, topic);
        for age in (1..=10).rev() {
            segment(&mut kafka, topic, age * DAY + MINUTE).await;
        }
        if let Some(position) = position {
            kafka.commit("billing", topic, 0, position).await.unwrap();
        }
    }
    declare(&engine, "moving");
    let mut end = 0;
    for seed in rounds(25, 2_000) {
        let mut random = Random::seeded(seed);
        for _ in 0..4 {
            end = segment(&mut kafka, "moving", 6 * DAY).await;
        }
        // A pass may or may not act on the first commit, and must not once the second is acknowledged.
        let ahead = random.between(end - 300, end + 1);
        let position = ahead - random.pick(&[0, 0, 100]);
        for offset in [ahead, position] {
            kafka.commit("billing", "moving", 0, offset).await.unwrap();
        }
        let allowed = log_start(&engine, "moving").max(position);
        assert!(allowed <= ahead, "seed {seed}");
        engine.kill();
        engine.start_again();
        kafka = Client::connect(engine.bootstrap(), "test").await.unwrap();
        engine.pass();
        let start = log_start(&engine, "moving");
        assert!(
            (position / 100 * 100..=allowed).contains(&start),
            "seed {seed}: {start}, billing at {position}"
        );
        for (topic, _, expected) in ROWS {
            assert_eq!(log_start(&engine, topic), expected, "seed {seed}: {topic}");
        }
    }
    kafka.commit("billing", "moving", 0, end).await.unwrap();
    eventually("the files of trimmed segments to go", async || {
        let files = std::fs::read_dir(engine.partition("moving", 0)).unwrap();
        let names = files.map(|file| file.unwrap().file_name().to_string_lossy().into_owned());
        let logs: Vec<String> = names.filter(|name| name.contains(".log")).collect();
        if logs == [format!("{end:020}.log")] {
            Ok(())
        } else {
            Err(format!("{logs:?}"))
        }
    })
    .await;
}
