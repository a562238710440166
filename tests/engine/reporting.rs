//! Events, positions, headroom and health say what is so.
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{FetchRequest, TopicName};
use tidemark_core::contract::{EventKind, Outcome, ReaderList, ReaderOverviews};
use tidemark_engine::Platform;
use tidemark_engine::upkeep::health::{AskFileSystem, file_system};
use tidemark_log::fs::files::DiskFiles;

use crate::admin_requests::{POLICY_VIOLATION, delete_records, delete_topic};
use crate::faulty_files::{Effect, Fault, FaultyFiles, Operation};
use crate::scene::{DAY, Desired, Scene, T};
use crate::support::wait::TIMEOUT;

#[tokio::test(flavor = "multi_thread")]
async fn a_fetch_in_a_closed_segment_does_not_wait_for_min_bytes() {
    let mut scene = Scene::read_to("g", 0, &Desired::new()).await;
    let fetch = |offset| {
        let partition = FetchPartition::default()
            .with_fetch_offset(offset)
            .with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default()
            .with_topic(TopicName("t".into()))
            .with_partitions(vec![partition]);
        FetchRequest::default()
            .with_max_wait_ms(i32::MAX)
            .with_min_bytes(1 << 20)
            .with_topics(vec![topic])
    };
    for offset in (0..90).step_by(10) {
        let response = tokio::time::timeout(TIMEOUT, scene.kafka.call(11, &fetch(offset))).await;
        let records = response.unwrap().unwrap().responses[0].partitions[0]
            .records
            .clone();
        assert!(!records.unwrap().is_empty());
    }
    let in_active = fetch(90);
    let waited = tokio::time::timeout(Duration::from_millis(200), scene.kafka.call(11, &in_active)).await;
    assert!(waited.is_err(), "more records can come to the active segment");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_deletion_is_an_event_that_names_client_reader_and_records() {
    let mut scene = Scene::read_to("billing", 25, &Desired::new()).await;
    for _retry in 0..3 {
        assert_eq!(delete_records(&mut scene, "t", 60).await.0, POLICY_VIOLATION);
        assert_eq!(delete_topic(&mut scene, "t").await.0, POLICY_VIOLATION);
    }
    let mut events = scene.engine.recent_events(0);
    events.retain(|event| event.kind == EventKind::Refused);
    assert_eq!(
        Vec::from_iter(
            events
                .iter()
                .map(|event| event.message.split_once(". If ").unwrap().0)
        ),
        [
            "DeleteRecords of client scene (User:ANONYMOUS, 127.0.0.1): t: deletion of records below offset 60 blocked: \
             group billing would lose 35 unread records on partition 0. Let it run and commit. At risk: group billing, \
             partition 0: committed offset 25, new log start 60, 35 unread records (25-59) would be deleted",
            "DeleteTopics of client scene (User:ANONYMOUS, 127.0.0.1): t: deletion blocked: group billing would lose 75 \
             unread records on partition 0. Let it run and commit. At risk: group billing, partition 0: committed offset 25, \
             new log start 100, 75 unread records (25-99) would be deleted"
        ]
    );
    let published = tidemark_operator::events::of_engine(&events[0]).unwrap();
    assert_eq!((published.warning, published.reason), (true, "RequestBlocked"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_position_has_a_cause_and_no_lag() {
    let scene = Scene::read_to("ahead", 500, &Desired::new()).await;
    let cause = "committed offset 500 was beyond the log end; the next commit makes the position known";
    let list: ReaderList = scene.control.get("/v1/topics/t/readers").await.unwrap();
    let on = &list.readers[0].positions[0];
    assert_eq!(
        (on.position, on.lag, on.unknown.as_deref()),
        (None, None, Some(&*format!("{cause}; counted from the log start")))
    );
    let all: ReaderOverviews = scene.control.get("/v1/readers").await.unwrap();
    let unknown = all.readers[0].unknown.as_deref().unwrap();
    assert!(unknown.starts_with(&format!("partition 0: {cause}")), "{unknown}");
    let summary = scene.observe("t").await.readers;
    assert_eq!(
        summary.unknown,
        Some(format!("group ahead, partition 0: {cause}"))
    );
    assert_eq!(summary.slowest, None);
    let metrics = scene.metrics().await;
    assert!(metrics.contains(
        "tidemark_reader_position_unknown{topic=\"t\",partition=\"0\",reader=\"ahead\",kind=\"group\"} 1"
    ));
    assert!(!metrics.contains("tidemark_reader_lag_records{"), "{metrics}");
}

#[tokio::test(flavor = "multi_thread")]
async fn headroom_takes_the_size_limit_at_the_rate_of_growth() {
    let desired = Desired::new()
        .set("retention.ms", 30 * DAY)
        .set("retention.bytes", 34_000);
    let mut scene = Scene::read_to("g", 0, &desired).await;
    // Ten segments of about 3,000 bytes came within 100 s, and about 6,000 bytes more may come.
    scene.clock.advance_ms(100_000);
    let all: ReaderOverviews = scene.control.get("/v1/readers").await.unwrap();
    let left_ms = all.readers[0].headroom_ms.unwrap();
    assert!((15_000..30_000).contains(&left_ms), "{:?}", all.readers);
    scene.pass().await;
    let events = scene.engine.recent_events(0);
    assert!(
        events.iter().any(|event| event.kind == EventKind::HeadroomLow),
        "{events:?}"
    );
    scene.kafka.commit("g", "t", 0, 100).await.unwrap();
    let verdict = scene.apply("t", &desired.set("retention.bytes", 33_000)).await;
    assert_eq!(verdict.closest_reader.unwrap().limit, "retention.bytes");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partition_that_may_not_be_opened_names_its_owner_and_our_uid() {
    let desired = Desired::new().partitions(2);
    let mut scene = Scene::read_to("g", 50, &desired).await;
    scene.segment("t", 1, 10, T).await;
    let files = FaultyFiles::new(DiskFiles::shared());
    let platform = Platform {
        files: Arc::new(files.clone()),
        ask: AskFileSystem(Arc::new(file_system)),
    };
    // The first is met when the directories are listed, the second when the log is opened.
    for part in ["t-0/partition.metadata", "t-0/0"] {
        files.heal();
        files.inject(Fault::every(Operation::Open, Effect::Eacces).on(part));
        scene.restart_on(Some(platform.clone()), |_| {}).await;
        let observed = scene.observe("t").await;
        let (health, uid) = (observed.health, rustix::process::geteuid().as_raw());
        assert_eq!(health.reason, "PermissionDenied", "{}", health.message);
        for words in [
            format!("belongs to uid {uid} "),
            format!("the engine runs as uid {uid} "),
        ] {
            assert!(health.message.contains(&words), "{}", health.message);
        }
        assert_eq!(observed.partitions[1].log_end, 10);
        assert!(
            scene
                .metrics()
                .await
                .contains("tidemark_storage_healthy{reason=\"PermissionDenied\"} 0")
        );
        let list: ReaderList = scene.control.get("/v1/topics/t/readers").await.unwrap();
        let cause = list.readers[0].positions[0].unknown.clone().unwrap();
        assert!(cause.contains("the partition is offline: "), "{cause}");
    }
    let lower = desired.set("retention.ms", 365 * DAY);
    scene
        .apply_expecting("t", &lower, Outcome::Refused, "ReaderUnknown")
        .await;
    scene.restart(|_| {}).await;
    assert!(scene.observe("t").await.health.is_healthy());
}
