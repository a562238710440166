//! Plan, status, readers, segments, overview, metrics and events say the same of trim.
use tidemark_core::contract::{EventKind, ReaderList, SegmentList, TopicOverviews};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;

use super::{at_once, requiring, state, trimmed};
use crate::groups::in_time;
use crate::members::{Member, assignment};
use crate::scene::{DAY, Desired, MINUTE, Scene};

pub fn events(scene: &Scene, kind: EventKind) -> Vec<String> {
    let events = scene.engine.recent_events(0).into_iter();
    events
        .filter(|event| event.kind == kind)
        .map(|event| event.message)
        .collect()
}

/// The value of the first series that begins like this.
pub async fn metric(scene: &Scene, beginning: &str) -> Option<f64> {
    let page = scene.metrics().await;
    let line = page.lines().find(|line| line.starts_with(beginning))?;
    line.rsplit(' ').next()?.parse().ok()
}

async fn readers(scene: &Scene) -> ReaderList {
    scene.control.get("/v1/topics/t/readers").await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_report_has_the_same_figures() {
    let mut scene = Scene::read_to("billing", 25, &Desired::new().set("retention.ms", 30 * DAY)).await;
    scene.kafka.commit("audit", "t", 0, 100).await.unwrap();
    scene.clock.advance_ms(MINUTE);
    let segment = scene.observe("t").await.partitions[0].size_bytes / 10;
    let desired = at_once(trimmed());

    let plan = scene.control.plan("t", &desired.0).await.unwrap().trim.unwrap();
    let first = &plan.partitions[0];
    assert_eq!(
        (first.start_after, first.bytes, first.floor_offset),
        (20, 2 * segment, 60)
    );
    let kept: Vec<(&str, i64)> = plan.readers.iter().map(|one| (&*one.name, one.bytes)).collect();
    assert_eq!(kept, [("billing", 4 * segment), ("audit", 0)]);
    assert_eq!(scene.observe("t").await.trim, None);

    scene.apply("t", &desired).await;
    let report = scene.pass().await;
    let pass = &report.partitions[0];
    assert_eq!(
        (pass.deleted_by_trim, pass.deleted_by_time, pass.log_start),
        (2, 0, 20)
    );
    assert_eq!((pass.bytes_freed, report.records_deleted), (first.bytes, 20));

    let status = state(&scene, "t").await;
    assert_eq!((&status.readers, status.kept_bytes), (&plan.readers, 4 * segment));
    assert_eq!(status.message, "records older than 5d are kept for group billing");
    assert_eq!(status.last_success_ms, Some(report.at_ms));
    let listed = readers(&scene).await.readers;
    let kept: Vec<Option<i64>> = listed.iter().map(|one| one.positions[0].kept_bytes).collect();
    assert_eq!(kept, [Some(0), Some(4 * segment)]);
    let overview: TopicOverviews = scene.control.get("/v1/overview").await.unwrap();
    assert_eq!(
        overview.topics[0].topic.trim.as_ref().unwrap().slowest(),
        status.slowest()
    );
    for (series, value) in [
        (
            r#"tidemark_reader_kept_bytes{topic="t",partition="0",reader="billing",kind="group"}"#,
            4 * segment,
        ),
        (r#"tidemark_trimmed_records_total{topic="t"}"#, 20),
        (r#"tidemark_retention_deleted_segments_total{reason="trim"}"#, 2),
        (r#"tidemark_retention_deleted_segments_total{reason="time"}"#, 0),
        (r#"tidemark_trim_older_than_seconds{topic="t"}"#, 5 * DAY / 1_000),
        (
            r#"tidemark_trim_last_success_timestamp_seconds{topic="t"}"#,
            report.at_ms / 1_000,
        ),
    ] {
        assert_eq!(metric(&scene, series).await, Some(value as f64), "{series}");
    }

    scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
    let segments: SegmentList = scene
        .control
        .get("/v1/topics/t/partitions/0/segments")
        .await
        .unwrap();
    let deletable: Vec<Option<&str>> = segments
        .segments
        .iter()
        .map(|one| one.deletable.as_deref())
        .collect();
    assert_eq!(deletable, [[Some("trim"); 4], [None; 4]].concat());
    for _ in 0..2 {
        scene.pass().await;
    }
    assert_eq!(
        events(&scene, EventKind::TrimChanged),
        [
            "t: records older than 5d are kept for group billing",
            "t: records older than 5d are deleted once every reader has read them"
        ]
    );
    assert_eq!(events(&scene, EventKind::RecordsLost), [""; 0]);

    let new = scene
        .control
        .plan("new", &super::of_topic(trimmed(), "new").0)
        .await
        .unwrap();
    assert_eq!(new.trim.unwrap().reason, Reason::NoReadersKnown);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_headroom_of_a_group_reaches_the_ceiling_whether_it_is_required_or_not() {
    let mut scene = Scene::read_to("billing", 25, &trimmed()).await;
    for desired in [trimmed(), requiring(trimmed(), "billing")] {
        scene.apply("t", &desired).await;
        // Its next record is eight days old.
        let headroom_ms = readers(&scene).await.readers[0].positions[0].headroom_ms;
        assert_eq!(headroom_ms, Some(22 * DAY + 1));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_without_a_commit_has_no_lag_in_the_status_either() {
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new()).await;
    scene.ten_days("t", 0).await;
    let mut member = Member::new(scene.engine.listening().unwrap(), "g", "t").await;
    in_time(&scene, member.join()).await;
    member
        .sync(vec![(member.id.clone(), assignment("t", &[0]))])
        .await;
    let position = readers(&scene).await.readers[0].positions[0].clone();
    assert_eq!(position.lag, None);
    let summary = scene.observe("t").await.readers;
    assert_eq!(summary.slowest, None);
    let cause = position.unknown.unwrap();
    assert_eq!(summary.unknown, Some(format!("group g, partition 0: {cause}")));
}
