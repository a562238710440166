//! A group that returns goes on where it was, also where Kafka would have it fall back to `auto.offset.reset`.
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{DeleteGroupsRequest, FetchRequest};
use kafka_protocol::records::RecordBatchDecoder;
use tidemark_core::contract::{EventKind, Outcome, WhenNone};
use tidemark_core::storage::Storage as _;
use tidemark_core::survey::{FindingKind, Survey, SurveyQuery};
use tidemark_core::telemetry::clock::Clock as _;
use tidemark_operator::backend::engine_survey::survey;
use tidemark_protocol::client::ClientRecord;
use tidemark_testkit::member::Member;

use crate::admin_requests::delete_records;
use crate::members::{committed, group_id, topic_name};
use crate::scene::{DAY, Desired, MINUTE, Scene, code, eventually};
use crate::trim::markers::transact;
use crate::trim::vanished::history;

const OFFSET_OUT_OF_RANGE: i16 = 1;
const UUID: &str = "0b6c1c0e-5f0a-4d0e-9c53-7a1f6f1d2e3b";

fn one_day() -> Desired {
    Desired::new().set("retention.ms", DAY)
}

/// Two days ago, `billing` has read five records and committed offset 5, that of their marker. The transaction's
/// segment takes no more records.
async fn stopped_at_marker(is_followed_by_abort: bool) -> Scene {
    let mut scene = Scene::new().await;
    scene.apply("t", &Desired::new().set("segment.ms", DAY)).await;
    let marker = transact(&mut scene, true).await;
    scene.kafka.commit("billing", "t", 0, marker).await.unwrap();
    if is_followed_by_abort {
        transact(&mut scene, false).await;
    }
    scene.clock.advance_ms(2 * DAY);
    scene.pass().await;
    scene
}

/// Applies `one_day`, and returns the log start once the safety margin has passed.
async fn lower(scene: &mut Scene) -> i64 {
    scene
        .apply_expecting("t", &one_day(), Outcome::Applied, "Applied")
        .await;
    scene.clock.advance_ms(6 * MINUTE);
    scene.pass().await;
    scene.log_start("t", 0).await
}

async fn produce_three(scene: &mut Scene) {
    let records = vec![ClientRecord::new(scene.clock.wall_ms(), "young"); 3];
    scene.kafka.produce("t", 0, &records).await.unwrap();
}

async fn offsets_from(scene: &mut Scene, offset: i64) -> Vec<i64> {
    let records = scene.kafka.fetch("t", 0, offset, 0).await.unwrap();
    records.iter().map(|record| record.offset).collect()
}

async fn assert_out_of_range(scene: &mut Scene, offset: i64) {
    assert_eq!(
        code(scene.kafka.fetch("t", 0, offset, 0).await).0,
        OFFSET_OUT_OF_RANGE
    );
}

/// Lets the offsets of `billing` expire while it has unread records.
async fn expire(scene: &Scene) {
    scene.clock.advance_ms(8 * DAY);
    eventually("the offsets of billing to expire", async || {
        // Offsets are checked for expiry every ten minutes.
        scene.clock.advance_ms(MINUTE / 2);
        history(scene, EventKind::ReaderVanished)
            .await
            .pop()
            .ok_or("no event")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_position_at_a_deleted_marker_is_served_and_one_at_a_deleted_record_is_not() {
    for is_lowering in [true, false] {
        let mut scene = stopped_at_marker(false).await;
        produce_three(&mut scene).await;
        match is_lowering {
            true => assert_eq!(lower(&mut scene).await, 6),
            false => assert_eq!(delete_records(&mut scene, "t", 6).await, (0, 6)),
        }
        for _ in 0..2 {
            assert_eq!(offsets_from(&mut scene, 5).await, [6, 7, 8]);
            for offset in [-1, 4, 10] {
                assert_out_of_range(&mut scene, offset).await;
            }
            // This client counts as a reader at its last fetch.
            scene.kafka.fetch("t", 0, 9, 0).await.unwrap();
            scene.restart(|_| {}).await;
        }

        // The engine may have stored an earlier fetch of this client.
        scene.kafka.fetch("t", 0, 9, 0).await.unwrap();
        scene.kafka.commit("billing", "t", 0, 9).await.unwrap();
        assert_eq!(delete_records(&mut scene, "t", 7).await, (0, 7));
        for _ in 0..2 {
            assert_out_of_range(&mut scene, 5).await;
            scene.restart(|_| {}).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn markers_and_aborted_records_add_up_over_deletions_and_restarts() {
    let mut scene = stopped_at_marker(true).await;
    assert_eq!(delete_records(&mut scene, "t", 6).await, (0, 6));
    scene.restart(|_| {}).await;
    assert_eq!(lower(&mut scene).await, 12);
    scene.restart(|_| {}).await;
    produce_three(&mut scene).await;
    assert_eq!(offsets_from(&mut scene, 5).await, [12, 13, 14]);
    assert_out_of_range(&mut scene, 4).await;
}

/// A consumer that reads up to the end of the log has to get there.
#[tokio::test(flavor = "multi_thread")]
async fn a_marker_takes_a_consumer_to_the_start_of_an_empty_log() {
    let mut scene = stopped_at_marker(true).await;
    assert_eq!(lower(&mut scene).await, 12);
    for (version, isolation_level) in [(4, 0), (12, 1)] {
        let partition = FetchPartition::default()
            .with_fetch_offset(5)
            .with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default()
            .with_topic(topic_name("t"))
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_isolation_level(isolation_level)
            .with_topics(vec![topic]);
        let response = scene.kafka.call(version, &request).await.unwrap();
        let fetched = &response.responses[0].partitions[0];
        assert_eq!((fetched.error_code, fetched.high_watermark), (0, 12));
        let batch = RecordBatchDecoder::decode(&mut fetched.records.clone().unwrap()).unwrap();
        let records = batch.records.iter().map(|record| (record.offset, record.control));
        assert_eq!(Vec::from_iter(records), [(11, true)]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_at_a_deleted_marker_counts_once_it_is_gone() {
    let mut scene = stopped_at_marker(false).await;
    assert_eq!(lower(&mut scene).await, 6);
    scene.apply("t", &Desired::new()).await;
    produce_three(&mut scene).await;
    expire(&scene).await;
    scene.restart(|_| {}).await;
    scene
        .apply_expecting("t", &one_day(), Outcome::Refused, "SlowReader")
        .await;
    assert_eq!(committed(&mut scene.kafka, "billing", "t", 0).await.0, 6);
}

/// Sarama compares the commit with the log start, and never fetches from below it.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_at_a_deleted_marker_is_answered_with_the_log_start() {
    let mut scene = stopped_at_marker(false).await;
    let last_read = Desired::new().readers(|readers| readers.commit_last_read = vec!["last".to_owned()]);
    scene.apply("t", &last_read).await;
    scene.kafka.commit("last", "t", 0, 5).await.unwrap();
    assert_eq!(committed(&mut scene.kafka, "billing", "t", 0).await.0, 5);
    assert_eq!(delete_records(&mut scene, "t", 6).await, (0, 6));
    scene.kafka.commit("behind", "t", 0, 4).await.unwrap();
    for (group, offset) in [("billing", 6), ("last", 5), ("behind", 4)] {
        assert_eq!(
            committed(&mut scene.kafka, group, "t", 0).await.0,
            offset,
            "{group}"
        );
    }
}

/// A lowering waits for `billing`, which is gone at offset 25.
async fn blocked_by_gone_group() -> Scene {
    let mut scene = Scene::read_to("billing", 25, &Desired::new()).await;
    expire(&scene).await;
    scene
        .apply_expecting("t", &one_day(), Outcome::Refused, "SlowReader")
        .await;
    scene.restart(|_| {}).await;
    scene
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gone_group_that_is_started_gets_its_offsets_and_then_releases_the_lowering() {
    let mut scene = blocked_by_gone_group().await;
    let member = Member::join_consumer(&mut scene.kafka, "billing", "t").await;
    assert_eq!(committed(&mut scene.kafka, "billing", "t", 0).await.0, 25);
    scene
        .apply_expecting("t", &one_day(), Outcome::Refused, "SlowReader")
        .await;
    member.commit(&mut scene.kafka, 100).await;
    scene.resumed("t").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gone_group_that_is_deleted_starts_afresh_and_blocks_no_more() {
    let mut scene = blocked_by_gone_group().await;
    let request = DeleteGroupsRequest::default().with_groups_names(vec![group_id("billing")]);
    assert_eq!(
        scene.kafka.call(1, &request).await.unwrap().results[0].error_code,
        0
    );
    scene.resumed("t").await;
    scene.restart(|_| {}).await;
    assert_eq!(committed(&mut scene.kafka, "billing", "t", 0).await.0, -1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_that_is_named_by_a_uuid_outlasts_its_offsets_if_it_has_come_back() {
    for (runs, outcome, reason) in [
        (2, Outcome::Refused, "SlowReader"),
        (1, Outcome::Applied, "Applied"),
    ] {
        let mut scene = Scene::read_to("billing", 25, &Desired::new()).await;
        for run in 1..=runs {
            let member = Member::join_consumer(&mut scene.kafka, UUID, "t").await;
            member.commit(&mut scene.kafka, run).await;
            member.leave(&mut scene.kafka).await;
        }
        // Its offsets expire together with those of `billing`.
        scene.restart(|_| {}).await;
        expire(&scene).await;
        scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
        scene.restart(|_| {}).await;
        scene.apply_expecting("t", &one_day(), outcome, reason).await;
    }
}

async fn surveyed(scene: &Scene) -> Survey {
    survey(&scene.control, &SurveyQuery::default())
        .await
        .unwrap()
        .survey
}

fn step_for_stopped_group(survey: &Survey) -> String {
    let mut findings = survey.findings("").into_iter();
    let of_group =
        findings.find(|one| matches!(one.kind, FindingKind::StoppedGroup | FindingKind::AbandonedGroup));
    of_group.unwrap().next_step.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_is_asked_to_restore_the_offsets_of_a_gone_group() {
    let step = step_for_stopped_group(&surveyed(&blocked_by_gone_group().await).await);
    assert!(step.starts_with("start its consumers"), "{step}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_that_is_named_by_a_uuid_is_a_throw_away_group_nowhere_if_it_has_come_back() {
    for runs in [1, 2] {
        let mut scene = Scene::new().await;
        scene.apply("t", &Desired::new()).await;
        scene.ten_days("t", 0).await;
        for run in 1..=runs {
            let member = Member::join_consumer(&mut scene.kafka, UUID, "t").await;
            member.commit(&mut scene.kafka, 50 + run).await;
            member.leave(&mut scene.kafka).await;
        }
        scene.clock.advance_ms(4 * DAY);
        let survey = surveyed(&scene).await;
        let blocked = scene.control.plan("t", &one_day().0).await.unwrap();
        let needs_reader = Desired::new()
            .set("retention.ms", 12 * DAY)
            .readers(|readers| readers.when_none = WhenNone::Refuse);
        let is_lasting = [
            !step_for_stopped_group(&survey).contains("throw-away"),
            survey.topics[0].readers[0].expires_after_ms.is_some(),
            !blocked.message.contains("throw-away"),
            scene.apply("t", &needs_reader).await.verdict == Outcome::Applied,
        ];
        assert_eq!(is_lasting, [runs == 2; 4]);
    }
}
