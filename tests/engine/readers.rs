//! Who counts as a reader, and what is known of each.
use std::path::Path;

use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{ListGroupsRequest, OffsetCommitRequest};
use tidemark_core::contract::{IgnoredReader, Outcome, ReaderKind, ReaderList};

use crate::members::{group_id, topic_name};
use crate::scene::{DAY, Desired, HOUR, Scene, T, eventually};

async fn readers(scene: &Scene, topic: &str) -> ReaderList {
    scene
        .control
        .get(&format!("/v1/topics/{topic}/readers"))
        .await
        .unwrap()
}

/// A consumer without a group counts by its last fetch.
#[tokio::test(flavor = "multi_thread")]
async fn a_consumer_without_a_group_holds_a_lowering_back() {
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new()).await;
    scene.ten_days("t", 0).await;
    scene.kafka.fetch("t", 0, 20, 0).await.unwrap();
    let lower = Desired::new().set("retention.ms", 4 * DAY + DAY / 2);
    let verdict = scene.apply("t", &lower).await;
    assert_eq!(verdict.reason, "SlowReader");
    let risk = &verdict.readers_at_risk[0];
    assert_eq!(
        (risk.kind, risk.position, risk.records_at_risk),
        (ReaderKind::Fetcher, Some(20), 40)
    );
    scene.kafka.fetch("t", 0, 60, 0).await.unwrap();
    scene.resumed("t").await;
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 60);
}

/// A commit on an earlier topic of the same name says nothing about this one.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_on_an_earlier_topic_is_an_unknown_position() {
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new()).await;
    scene.segment("t", 0, 10, T - 9 * DAY).await;
    scene.kafka.commit("g", "t", 0, 10).await.unwrap();
    let first_id = scene.observe("t").await.id;
    let delete = tidemark_core::contract::DeleteTopic {
        owner: "uid-1".to_owned(),
        policy: Some(tidemark_core::contract::DeletionPolicy::Delete),
        request_id: "d".to_owned(),
        ..tidemark_core::contract::DeleteTopic::default()
    };
    use tidemark_core::storage::Storage;
    let verdict = scene.control.delete("t", &delete).await.unwrap();
    assert_eq!(verdict.verdict, Outcome::Applied, "{}", verdict.message);
    scene.apply("t", &Desired::new()).await;
    assert_ne!(scene.observe("t").await.id, first_id);
    scene.segment("t", 0, 5, T - 9 * DAY).await;
    let verdict = scene
        .apply_expecting(
            "t",
            &Desired::new().set("retention.ms", DAY),
            Outcome::Refused,
            "ReaderUnknown",
        )
        .await;
    let risk = &verdict.readers_at_risk[0];
    assert_eq!((risk.position, risk.records_at_risk), (None, 5));
    let reader = &readers(&scene, "t").await.readers[0];
    assert!(
        reader
            .positions
            .iter()
            .all(|position| position.lag.is_none_or(|lag| lag >= 0))
    );
    scene.kafka.commit("g", "t", 0, 5).await.unwrap();
    scene.resumed("t").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_required_group_without_a_commit_is_unknown_and_an_ignored_one_is_left_out_by_name() {
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new()).await;
    scene.ten_days("t", 0).await;
    scene.kafka.commit("scratch-7", "t", 0, 10).await.unwrap();
    let lower = Desired::new().set("retention.ms", 4 * DAY + DAY / 2);
    let strict = lower.clone().readers(|readers| {
        readers.required = vec!["billing".to_owned()];
        readers.ignored = vec![IgnoredReader {
            group: "scratch-*".to_owned(),
            reason: "ad hoc".to_owned(),
        }];
    });
    let verdict = scene.apply("t", &strict).await;
    assert_eq!(verdict.reason, "ReaderUnknown");
    assert_eq!(verdict.readers_at_risk[0].name, "billing");
    assert_eq!(verdict.readers_at_risk[0].kind, ReaderKind::Required);
    assert_eq!(verdict.ignored.len(), 1);
    assert_eq!(verdict.ignored[0].reason, "ad hoc");
    let listed = readers(&scene, "t").await.readers;
    let scratch = listed.iter().find(|reader| reader.name == "scratch-7").unwrap();
    assert_eq!(scratch.ignored.as_deref(), Some("ad hoc"));
    assert!(
        listed
            .iter()
            .any(|reader| reader.kind == ReaderKind::Required && reader.at_risk)
    );
    scene.kafka.commit("billing", "t", 0, 60).await.unwrap();
    scene.resumed("t").await;
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 60);
}

/// A group that moved on blocks until a user leaves it out by name, never by its age.
#[tokio::test(flavor = "multi_thread")]
async fn an_old_commit_counts_until_it_is_ignored_by_name() {
    let mut scene = Scene::with(|config| {
        config.offsets_retention = std::time::Duration::from_secs(365 * 24 * 3600);
    })
    .await;
    scene.apply("t", &Desired::new()).await;
    scene.ten_days("t", 0).await;
    scene.kafka.commit("old", "t", 0, 10).await.unwrap();
    scene.clock.advance_ms(60 * DAY);
    scene.kafka.commit("live", "t", 0, 95).await.unwrap();
    let lower = Desired::new().set("retention.ms", 64 * DAY + DAY / 2);
    let verdict = scene.apply("t", &lower).await;
    assert_eq!(verdict.readers_at_risk.len(), 1);
    assert_eq!(verdict.readers_at_risk[0].name, "old");
    let ignoring = lower.readers(|readers| {
        readers.ignored = vec![IgnoredReader {
            group: "old".to_owned(),
            reason: "moved to another topic".to_owned(),
        }];
    });
    let verdict = scene.apply("t", &ignoring).await;
    assert_eq!(verdict.verdict, Outcome::Applied, "{}", verdict.message);
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 60);
}

/// Positions are the committed ones. A consumer that still reads below what its own group has committed
/// blocks nothing, and is observed in a metric when that goes wrong.
#[tokio::test(flavor = "multi_thread")]
async fn a_reader_below_its_own_commit_holds_nothing_back_and_shows() {
    let mut scene = Scene::read_to("g", 60, &Desired::new()).await;
    assert_eq!(scene.kafka.fetch("t", 0, 55, 0).await.unwrap()[0].offset, 55);
    let lower = Desired::new().set("retention.ms", 4 * DAY + DAY / 2);
    let verdict = scene.apply("t", &lower).await;
    assert_eq!(verdict.verdict, Outcome::Applied, "{}", verdict.message);
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 60);
    assert_eq!(crate::scene::code(scene.kafka.fetch("t", 0, 55, 0).await).0, 1);
    let metrics = scene.metrics().await;
    let line = "tidemark_fetches_below_log_start_total{topic=\"t\",reader=\"scene\",kind=\"client\"} 1";
    assert!(metrics.lines().any(|found| found == line), "{line} in {metrics}");
}

/// Headroom in time and bytes, and the warning before the loss.
#[tokio::test(flavor = "multi_thread")]
async fn headroom_is_reported_and_warned_of_before_the_loss() {
    let mut scene = Scene::new().await;
    let size = {
        scene
            .apply("t", &Desired::new().set("retention.ms", 10 * DAY + 2 * HOUR))
            .await;
        scene.ten_days("t", 0).await;
        scene.observe("t").await.partitions[0].size_bytes
    };
    scene.kafka.commit("g", "t", 0, 5).await.unwrap();
    let position = readers(&scene, "t").await.readers[0].positions[0].clone();
    assert_eq!((position.position, position.lag), (Some(5), Some(95)));
    assert_eq!(position.headroom_ms, Some(2 * HOUR + 1));
    assert_eq!(position.headroom_bytes, None);
    // From the first moment, so that an alert sees the first loss as an increase.
    let never = "tidemark_reader_lost_records_total{topic=\"t\",reader=\"g\",kind=\"group\"} 0";
    assert!(scene.metrics().await.lines().any(|line| line == never));
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 0);
    scene.clock.advance_ms(HOUR + HOUR / 2);
    scene.pass().await;
    let events = scene.engine.recent_events(0);
    let warning = events
        .iter()
        .find(|event| event.message.contains("about to lose"))
        .unwrap();
    assert!(warning.message.contains('g') && warning.topic == "t");
    let metrics = scene.metrics().await;
    assert!(metrics.contains("tidemark_readers_low_headroom 1"), "{metrics}");
    assert!(
        metrics.contains(
            "tidemark_reader_headroom_seconds{topic=\"t\",partition=\"0\",reader=\"g\",kind=\"group\"} 1800.0"
        ),
        "{metrics}"
    );
    scene.clock.advance_ms(HOUR);
    let metrics = scene.metrics().await;
    assert!(
        metrics.contains(
            "tidemark_reader_at_risk_records{topic=\"t\",partition=\"0\",reader=\"g\",kind=\"group\"} 5"
        ),
        "{metrics}"
    );
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 10);
    let metrics = scene.metrics().await;
    assert!(
        metrics.contains("tidemark_reader_lost_records_total{topic=\"t\",reader=\"g\",kind=\"group\"} 5"),
        "{metrics}"
    );
    assert!(
        metrics.contains("tidemark_log_start_offset{topic=\"t\",partition=\"0\"} 10"),
        "{metrics}"
    );
    assert!(size > 0);
}

/// `ignored: "*"` beside a required group leaves that group in: for the guard, the list of readers, the
/// status and the metrics alike.
#[tokio::test(flavor = "multi_thread")]
async fn a_required_group_counts_everywhere_whatever_pattern_ignores_it() {
    let base = Desired::new().set("retention.ms", 30 * DAY).readers(|readers| {
        readers.required = vec!["billing".to_owned()];
        readers.ignored = vec![IgnoredReader {
            group: "*".to_owned(),
            reason: "only billing matters".to_owned(),
        }];
    });
    let mut scene = Scene::read_to("billing", 25, &base).await;
    scene.kafka.commit("other", "t", 0, 5).await.unwrap();
    let lower = base.clone().set("retention.ms", 4 * DAY + DAY / 2);
    let verdict = scene
        .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
        .await;
    assert_eq!(verdict.readers_checked, 1);
    let summary = scene.observe("t").await.readers;
    assert_eq!(summary.checked, 1);
    assert_eq!(
        summary.slowest.map(|slowest| slowest.name).as_deref(),
        Some("billing")
    );
    let listed = readers(&scene, "t").await.readers;
    let counted: Vec<_> = listed.iter().filter(|reader| reader.ignored.is_none()).collect();
    assert_eq!(counted.len(), 1);
    assert!(counted[0].name == "billing" && counted[0].at_risk);
    let metrics = scene.metrics().await;
    let lag =
        |reader| format!("tidemark_reader_lag_records{{topic=\"t\",partition=\"0\",reader=\"{reader}\"");
    assert!(metrics.contains(&lag("billing")), "{metrics}");
    assert!(!metrics.contains(&lag("other")), "{metrics}");
    // What ordinary retention takes from it is counted, and the warning before it is given.
    scene.clock.advance_ms(23 * DAY);
    scene.pass().await;
    let metrics = scene.metrics().await;
    assert!(
        metrics
            .contains("tidemark_reader_lost_records_total{topic=\"t\",reader=\"billing\",kind=\"group\"} 5"),
        "{metrics}"
    );
}

/// Who commits without being a member has said what it reads of the partitions there were, and nothing of
/// those that came later.
#[tokio::test(flavor = "multi_thread")]
async fn a_partition_that_is_new_to_a_group_counts_from_its_log_start() {
    let mut scene = Scene::read_to("g", 100, &Desired::new()).await;
    scene.apply("t", &Desired::new().partitions(2)).await;
    scene.ten_days("t", 1).await;
    scene.kafka.commit("g", "t", 0, 100).await.unwrap();
    scene.restart(|_| {}).await;
    let lower = Desired::new()
        .partitions(2)
        .set("retention.ms", 4 * DAY + DAY / 2);
    let verdict = scene
        .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
        .await;
    let risk = &verdict.readers_at_risk[0];
    assert_eq!((risk.partition, risk.records_at_risk), (1, 60));
    scene.kafka.commit("g", "t", 1, 60).await.unwrap();
    scene.resumed("t").await;
}

/// The retention that a commit of OffsetCommit 2 to 4 asks for.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_that_asks_to_be_forgotten_at_once_counts_all_the_same() {
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new()).await;
    scene.ten_days("t", 0).await;
    scene.kafka.commit("witness", "t", 0, 100).await.unwrap();
    scene.clock.advance_ms(7 * DAY);
    scene.restart(|_| {}).await;
    let position = OffsetCommitRequestPartition::default().with_committed_offset(10);
    let topic = OffsetCommitRequestTopic::default()
        .with_name(topic_name("t"))
        .with_partitions(vec![position]);
    let request = OffsetCommitRequest::default()
        .with_group_id(group_id("g"))
        .with_generation_id_or_member_epoch(-1)
        .with_retention_time_ms(1)
        .with_topics(vec![topic]);
    let reply = scene.kafka.call(4, &request).await.unwrap();
    assert_eq!(reply.topics[0].partitions[0].error_code, 0);
    eventually("commits to be scanned", async || {
        scene.clock.advance_ms(60_000);
        let listed = scene.kafka.call(5, &ListGroupsRequest::default()).await.unwrap();
        match Vec::from_iter(listed.groups.iter().map(|group| group.group_id.as_str()))[..] {
            ["g"] => Ok(()),
            ref groups => Err(format!("{groups:?} are listed")),
        }
    })
    .await;
    let lower = Desired::new().set("retention.ms", 11 * DAY + DAY / 2);
    let verdict = scene
        .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
        .await;
    assert_eq!(verdict.readers_at_risk[0].name, "g");
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), &target).unwrap();
        }
    }
}

/// After the logs were put back from an older copy, a position beyond their end is no position: what the log
/// holds there later are other records, which the group has not read.
#[tokio::test(flavor = "multi_thread")]
async fn a_position_beyond_the_end_of_a_log_covers_no_later_record() {
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new()).await;
    for age in (6..=10).rev() {
        scene.segment("t", 0, 10, T - age * DAY).await;
    }
    scene.engine.shutdown().await;
    let logs = scene.config.data.join("logs");
    let older = tempfile::tempdir().unwrap();
    copy(&logs, older.path());
    scene.restart(|_| {}).await;
    for age in (1..=5).rev() {
        scene.segment("t", 0, 10, T - age * DAY).await;
    }
    scene.kafka.commit("g", "t", 0, 100).await.unwrap();
    scene.engine.shutdown().await;
    std::fs::remove_dir_all(&logs).unwrap();
    copy(older.path(), &logs);
    scene.restart(|_| {}).await;
    assert_eq!(scene.observe("t").await.partitions[0].log_end, 50);
    // Ten records too many.
    for _ in 0..6 {
        scene.segment("t", 0, 10, T - DAY).await;
    }
    let lower = Desired::new().set("retention.ms", HOUR);
    for _ in 0..2 {
        let verdict = scene
            .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
            .await;
        assert_eq!(verdict.readers_at_risk[0].records_at_risk, 60);
        scene.restart(|_| {}).await;
    }
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 0);
    // A position that was never one is unknown until the next commit.
    let end = scene.observe("t").await.partitions[0].log_end;
    scene.kafka.commit("g", "t", 0, end + 5).await.unwrap();
    scene.segment("t", 0, 10, T - DAY).await;
    scene
        .apply_expecting("t", &lower, Outcome::Refused, "ReaderUnknown")
        .await;
    scene.kafka.commit("g", "t", 0, end + 10).await.unwrap();
    scene.resumed("t").await;
}
