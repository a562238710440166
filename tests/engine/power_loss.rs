//! A machine that fails costs what `--durability` says: no position from before covers a later record, and the loss is
//! reported. `tests/simulation/power_loss.rs` has the guard and trim after such a loss.
use serde_json::Value;
use tidemark_protocol::client::{Client, ClientRecord};

use crate::new_losses::new_losses;
use crate::scene::{T, run};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{TIMEOUT, until};

/// The messages of the events of this kind, also of earlier runs.
fn events(engine: &Tidemark, kind: &str) -> Vec<String> {
    let history = engine.get("/v1/events/history");
    let events = history["events"].as_array().unwrap().iter();
    let events = events.filter(|event| event["kind"] == kind);
    events
        .map(|event| event["message"].as_str().unwrap().to_owned())
        .collect()
}

fn health(engine: &Tidemark) -> Value {
    engine.get("/v1/topics/t")["health"]["reason"].clone()
}

/// An engine with the segments 0, 3 and 6 of three batches each, which no recovery point covers.
fn killed_after_two_rolls(home: &TempDir, flags: &[&str]) -> Tidemark {
    let mut engine = Tidemark::engine(home.path(), flags);
    let body = r#"{"partitions": 1, "config": {"retention.ms": "-1", "internal.segment.bytes": "600"}}"#;
    engine.http("PUT", "/v1/topics/t", Some(body)).json(200);
    run(async {
        let mut client = Client::connect(engine.bootstrap(), "producer").await.unwrap();
        for _ in 0..9 {
            client
                .produce("t", 0, &[ClientRecord::new(T, vec![b'v'; 130])])
                .await
                .unwrap();
        }
    });
    let checkpoint = engine.data().join("logs/recovery-point-offset-checkpoint");
    until("the checkpoint to cover the closed segments", TIMEOUT, || {
        let text = std::fs::read_to_string(&checkpoint).unwrap_or_default();
        text.trim_end()
            .rsplit(' ')
            .next()
            .is_some_and(|point| point.parse().is_ok_and(|point: i64| point >= 6))
    });
    engine.kill();
    let segment = engine.partition("t", 0).join("00000000000000000003.log");
    let file = std::fs::File::options().write(true).open(segment).unwrap();
    file.set_len(250).unwrap();
    engine
}

/// The series of lost records that are above zero.
fn counted_losses(engine: &Tidemark) -> Vec<String> {
    let page = engine.http("GET", "/metrics", None).body;
    let lines = page
        .lines()
        .filter(|line| line.starts_with("tidemark_reader_lost_records_total"));
    lines
        .filter(|line| !line.ends_with(" 0"))
        .map(str::to_owned)
        .collect()
}

fn forget_recovery_points(engine: &Tidemark) {
    std::fs::remove_file(engine.data().join("logs/recovery-point-offset-checkpoint")).unwrap();
}

#[test]
fn a_closed_segment_without_its_unflushed_end_is_read_past_and_reported_once() {
    let home = TempDir::new("short-segment");
    let mut engine = killed_after_two_rolls(&home, &["--durability", "page-cache"]);
    forget_recovery_points(&engine);
    let counted = r#"tidemark_reader_lost_records_total{topic="t",reader="(all)",kind=""} 2"#;
    for counted in [&[counted][..], &[]] {
        engine.start_again();
        assert_eq!(counted_losses(&engine), counted);
        assert_eq!(
            new_losses(&engine.http("GET", "/metrics", None).body),
            [r#"tidemark_new_loss{topic="t",reader="(all)",cause="lost"} 1"#]
        );
        assert_eq!(health(&engine), "Healthy");
        run(async {
            let mut client = Client::connect(engine.bootstrap(), "reader").await.unwrap();
            assert_eq!(client.fetch("t", 0, 4, 0).await.unwrap()[0].offset, 6);
        });
        let [lost] = &events(&engine, "RecordsLost")[..] else {
            panic!("not one event")
        };
        assert!(
            lost.contains("topic t partition 0 has lost at least the records at offsets 4-5,"),
            "{lost}"
        );
        engine.stop();
    }
}

#[test]
fn a_closed_segment_that_was_flushed_is_damaged_without_its_end() {
    for flags in [&["--durability", "page-cache"][..], &[]] {
        let home = TempDir::new("damaged-segment");
        let mut engine = killed_after_two_rolls(&home, flags);
        if flags.is_empty() {
            forget_recovery_points(&engine);
        }
        engine.start_again();
        run(async {
            let mut client = Client::connect(engine.bootstrap(), "reader").await.unwrap();
            client.fetch("t", 0, 4, 0).await.unwrap_err();
        });
        assert_eq!(health(&engine), "Corrupt", "{flags:?}");
        assert_eq!(events(&engine, "RecordsLost"), [""; 0]);
        assert_eq!(counted_losses(&engine), [""; 0]);
    }
}

#[test]
fn a_plan_at_rest_knows_that_a_position_in_a_gap_has_read_everything() {
    let home = TempDir::new("gap-at-rest");
    let mut engine = Tidemark::engine(home.path(), &[]);
    let body = r#"{"partitions": 1, "config": {"retention.ms": "-1"}}"#;
    engine.http("PUT", "/v1/topics/t", Some(body)).json(200);
    let segment = engine.partition("t", 0).join("00000000000000000000.log");
    let kept_bytes = run(async {
        let mut client = Client::connect(engine.bootstrap(), "app").await.unwrap();
        let batch = vec![ClientRecord::new(1_000, "old"); 5];
        client.produce("t", 0, &batch).await.unwrap();
        let kept_bytes = segment.metadata().unwrap().len();
        client.produce("t", 0, &batch).await.unwrap();
        client.commit("billing", "t", 0, 10).await.unwrap();
        kept_bytes
    });
    engine.kill();
    let file = std::fs::File::options().write(true).open(segment).unwrap();
    file.set_len(kept_bytes).unwrap();
    engine.start_again();
    let plan = |source: [&str; 2]| {
        let plan = tidemark("plan --topic t --set retention.ms=1d".split(' '));
        plan.args(source).directory(home.path()).run()
    };
    let running = plan(["--control", engine.control()]);
    engine.stop();
    for output in [running, plan(["--data", "data"])] {
        assert!(
            output.contains("deletes 5 records") && output.contains("100 % of the topic"),
            "{output}"
        );
    }
}

mod needs_root {
    use rustix::process::Signal;

    use super::*;
    use crate::support::kcat::{consume, kcat, produce};
    use crate::support::process::Start;
    use crate::support::volume::Volume;

    fn values(what: &str, count: usize) -> Vec<String> {
        (0..count).map(|nth| format!("{what}-{nth}")).collect()
    }

    /// The values that the group reads from its commit on, which it then commits. It skips to the end from a position
    /// that the engine rejects, as Kafka's clients do by default.
    fn read_as_group(engine: &Tidemark, reset: &str) -> Vec<String> {
        let reset = format!("auto.offset.reset={reset}");
        let group = kcat(
            engine.bootstrap(),
            ["-G", "billing", "-q", "-e", "-X", &reset, "t"],
        );
        group.run().lines().map(str::to_owned).collect()
    }

    fn cut(file_system: &str, durability: &str) {
        let home = TempDir::new("power-loss");
        let volume = Volume::on_disk(&home.join("data"), file_system, &home.join("image"));
        // Any process that makes a mount namespace holds on to the file system beyond its cut.
        let _holder = Start::new("unshare", "unshare")
            .args(["--mount", "sleep", "3600"])
            .spawn(home.path());
        let mut engine = Tidemark::engine(home.path(), &["--durability", durability]);
        let body = r#"{"partitions": 1, "config": {"retention.ms": "-1"}}"#;
        engine.http("PUT", "/v1/topics/t", Some(body)).json(200);
        let (flushed, last, new) = (values("flushed", 50), values("last", 50), values("new", 80));
        produce(engine.bootstrap(), "t", 0, &flushed);
        Start::new("sync", "sync").arg("-f").arg(volume.path()).run();
        let follower = kcat(
            engine.bootstrap(),
            ["-C", "-q", "-u", "-E", "-t", "t", "-o", "beginning"],
        );
        let follower = follower.spawn(home.path());
        produce(engine.bootstrap(), "t", 0, &last);
        assert_eq!(read_as_group(&engine, "earliest").len(), 100);
        until("the follower to read all", TIMEOUT, || {
            follower.log().contains("last-49\n")
        });

        engine.process().signal(Signal::STOP);
        volume.lose_power(|| engine.kill());
        engine.start_again();
        let kept = consume(engine.bootstrap(), "t", 0, "beginning").len();
        eprintln!("{file_system}, {durability}: {kept} of 100 records are kept");
        assert!(kept >= if durability == "ack" { 100 } else { 50 }, "{kept}");
        assert_eq!(read_as_group(&engine, "latest"), [""; 0]);
        produce(engine.bootstrap(), "t", 0, &new);
        assert_eq!(read_as_group(&engine, "latest"), new);
        until("the follower to read on", TIMEOUT, || {
            follower.log().contains("new-79\n")
        });
        let followed = follower.log();
        assert_eq!(
            Vec::from_iter(followed.lines().filter(|line| line.starts_with("new-"))),
            new
        );
        assert_eq!(health(&engine), "Healthy");
        let lost = events(&engine, "RecordsLost");
        assert_eq!(lost.len(), usize::from(kept < 100), "{lost:?}");
        let named = format!("partition 0 has lost at least the records at offsets {kept}-99,");
        assert!(lost.iter().all(|message| message.contains(&named)), "{lost:?}");
        let skipped = events(&engine, "StorageChanged").concat();
        let named = format!("t partition 0 from offset {kept}");
        assert_eq!(skipped.contains(&named), durability != "ack", "{skipped}");

        let stored = engine.data().join("events.jsonl");
        until("the events to be stored", TIMEOUT, || {
            std::fs::read_to_string(&stored)
                .is_ok_and(|text| lost.iter().all(|message| text.contains(message)))
        });
        engine.process().signal(Signal::STOP);
        volume.lose_power(|| engine.kill());
        engine.start_again();
        assert!(
            events(&engine, "RecordsLost").starts_with(&lost),
            "the report outlasts a second cut"
        );
        engine.stop();
    }

    #[test]
    #[ignore = "needs root, kcat and xfsprogs"]
    fn a_group_and_a_running_consumer_read_every_record_that_follows_a_real_cut() {
        for (file_system, durability) in [
            ("ext4", "page-cache"),
            ("xfs", "page-cache"),
            ("ext4", "interval=1s"),
            ("xfs", "ack"),
        ] {
            cut(file_system, durability);
        }
    }
}
