//! A group that vanishes with unread records.
use kafka_protocol::messages::{DeleteGroupsRequest, GroupId};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::contract::{EventKind, EventList, IgnoredReader, OnLoss, Outcome};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;
use tidemark_core::survey::SurveyQuery;
use tidemark_core::telemetry::clock::Clock as _;
use tidemark_operator::backend::engine_survey::survey;
use tidemark_protocol::client::ClientRecord;
use tidemark_testkit::transactions::open_transaction;

use super::reports::metric;
use super::{after_pass, at_once, requiring, trimmed};
use crate::admin_requests::{delete_records, delete_topic};
use crate::scene::{DAY, Desired, MINUTE, Scene, eventually};

pub const LOST: &str = r#"tidemark_reader_lost_records_total{topic="t",reader="billing""#;

/// The messages of the events of one kind, including those of earlier runs.
pub async fn history(scene: &Scene, kind: EventKind) -> Vec<String> {
    let all: EventList = scene.control.get("/v1/events/history").await.unwrap();
    let events = all.events.into_iter().filter(|event| event.kind == kind);
    events.map(|event| event.message).collect()
}

async fn delete_billing(scene: &mut Scene) {
    let billing = GroupId(StrBytes::from_static_str("billing"));
    let request = DeleteGroupsRequest::default().with_groups_names(vec![billing]);
    scene.kafka.call(1, &request).await.unwrap();
}

/// Eight days pass in which `audit` has read all and `billing` does not commit. Answers the event.
async fn expire_billing(scene: &mut Scene) -> String {
    scene.clock.advance_ms(6 * DAY);
    scene.kafka.commit("audit", "t", 0, 100).await.unwrap();
    scene.clock.advance_ms(2 * DAY);
    eventually("the offsets of billing to expire", async || {
        // Offsets are checked for expiry every ten minutes.
        scene.clock.advance_ms(MINUTE / 2);
        history(scene, EventKind::ReaderVanished)
            .await
            .pop()
            .ok_or("no event")
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn trim_waits_for_an_expired_group_until_the_ceiling_takes_its_next_record() {
    let mut scene = Scene::read_to("billing", 25, &at_once(requiring(trimmed(), "audit"))).await;
    let vanished = expire_billing(&mut scene).await;
    assert!(
        vanished.starts_with("group billing vanished with up to 75 unread records"),
        "{vanished}"
    );
    assert!(vanished.ends_with("--execute --from-file: t,0,25"), "{vanished}");
    scene.restart(|_| {}).await;
    assert_eq!(after_pass(&scene).await, (20, Reason::KeptForReader));
    let kept = metric(
        &scene,
        r#"tidemark_reader_kept_bytes{topic="t",partition="0",reader="billing""#,
    )
    .await;
    assert!(kept > Some(0.0), "{kept:?}");
    assert_eq!(history(&scene, EventKind::RecordsLost).await, [""; 0]);

    // Its next record was eight days old at first.
    for days in [5, 5, 4] {
        scene.kafka.commit("audit", "t", 0, 100).await.unwrap();
        scene.clock.advance_ms(days * DAY);
    }
    assert_eq!(after_pass(&scene).await, (100, Reason::Trimming));
    assert_eq!(metric(&scene, LOST).await, Some(75.0));
    assert_eq!(history(&scene, EventKind::ReaderVanished).await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_group_is_warned_of_before_it_expires_unless_it_is_required() {
    let mut scene = Scene::read_to("billing", 25, &Desired::new()).await;
    let lower = Desired::new().set("retention.ms", DAY);
    for (days, desired, expiring) in [
        (3, lower.clone(), 0),
        (1, lower.clone(), 1),
        (0, requiring(lower, "billing"), 0),
    ] {
        scene.clock.advance_ms(days * DAY);
        scene.apply("t", &desired).await;
        scene.pass().await;
        assert_eq!(
            metric(&scene, "tidemark_readers_expiring").await,
            Some(expiring as f64)
        );
    }
    let events = history(&scene, EventKind::HeadroomLow).await;
    assert!(
        events.len() == 1 && events[0].ends_with("auto.offset.reset"),
        "{events:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_loss_right_after_the_deletion_of_a_group_is_counted() {
    let mut scene = Scene::read_to("billing", 25, &Desired::new()).await;
    delete_billing(&mut scene).await;
    assert_eq!(delete_records(&mut scene, "t", 40).await, (0, 40));
    scene.pass().await;
    assert_eq!(metric(&scene, LOST).await, Some(15.0));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_group_blocks_a_lowering_and_trim_until_it_is_ignored() {
    let mut scene = Scene::read_to("billing", 25, &at_once(trimmed())).await;
    let lower = at_once(trimmed()).set("retention.ms", 6 * DAY);
    scene
        .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
        .await;
    expire_billing(&mut scene).await;
    scene.restart(|_| {}).await;
    let verdict = scene.observe("t").await.pending.unwrap().verdict;
    assert_eq!(verdict.readers[0].state(), "gone");
    let message = verdict.message;
    for words in [
        "next offset 25 (gone, last seen 20",
        "list it under spec.readers.ignored",
    ] {
        assert!(message.contains(words), "{message}");
    }

    let ignoring = |group: &str| {
        let (group, reason) = (group.to_owned(), String::new());
        let ignored = vec![IgnoredReader { group, reason }];
        lower.clone().readers(|readers| readers.ignored = ignored)
    };
    scene.apply("t", &ignoring("biling")).await;
    assert_eq!(after_pass(&scene).await, (20, Reason::KeptForReader));
    let message = scene.observe("t").await.trim.unwrap().message;
    assert!(message.ends_with("the nearest name is billing"), "{message}");
    for (group, warns) in [("bill*", true), ("audit", false)] {
        let plan = scene.control.plan("t", &ignoring(group).0).await.unwrap();
        let forgets = |warning: &String| warning.ends_with("it forgets group billing");
        assert_eq!(plan.warnings.iter().any(forgets), warns, "{}", plan.message);
    }
    scene
        .apply_expecting("t", &ignoring("billing"), Outcome::Applied, "Applied")
        .await;
    assert_eq!(after_pass(&scene).await, (100, Reason::Trimming));
    assert_eq!(history(&scene, EventKind::RecordsLost).await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_deletion_has_a_record_and_what_a_deleted_group_loses_is_counted() {
    let mut scene = Scene::read_to("billing", 25, &at_once(trimmed())).await;
    scene.kafka.commit("audit", "t", 0, 45).await.unwrap();
    assert_eq!(after_pass(&scene).await.0, 20);
    delete_billing(&mut scene).await;
    assert_eq!(after_pass(&scene).await.0, 40);
    scene.kafka.commit("audit", "t", 0, 100).await.unwrap();
    assert_eq!(after_pass(&scene).await.0, 50);
    assert_eq!(metric(&scene, LOST).await, Some(25.0));
    let vanished = history(&scene, EventKind::ReaderVanished).await;
    assert!(
        vanished[0].contains("a client deleted its offsets"),
        "{vanished:?}"
    );

    scene.restart(|_| {}).await;
    let rule = "t: trim deleted records that were older than 5d (trim.olderThan) and read by group audit";
    assert_eq!(
        history(&scene, EventKind::Trimmed).await,
        [
            format!("{rule}, group billing: partition 0 offsets 0-19"),
            format!("{rule}: partition 0 offsets 20-49")
        ]
    );
    scene.apply("t", &Desired::new()).await;
    assert_eq!(delete_topic(&mut scene, "t").await.0, 0);
    scene.pass().await;
    assert_eq!(
        history(&scene, EventKind::TopicDeleted).await,
        [
            "topic t was deleted by a Kafka client; counted readers: group audit; records: partition 0 offsets 50-99"
        ]
    );
    let lost = history(&scene, EventKind::RecordsLost).await.pop().unwrap();
    assert!(lost.starts_with("up to 50 records of topic t"), "{lost}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_consumer_that_blocks_before_its_first_commit_is_not_remembered_beside_its_group() {
    let mut scene = Scene::read_to("billing", 25, &Desired::new()).await;
    scene.clock.advance_ms(60 * MINUTE);
    scene.kafka.fetch("t", 0, 25, 0).await.unwrap();
    let verdict = scene.apply("t", &Desired::new().set("retention.ms", DAY)).await;
    assert_eq!(verdict.readers.len(), 2, "{verdict:?}");
    scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
    scene.resumed("t").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn under_a_clamp_the_former_limit_counts_for_raises_and_advice() {
    let mut scene = Scene::read_to("billing", 25, &Desired::new()).await;
    let clamping = |days: i64| {
        let desired = Desired::new().set("retention.ms", days * DAY);
        desired.readers(|readers| readers.on_loss = OnLoss::Clamp)
    };
    scene.apply("t", &clamping(30)).await;
    scene
        .apply_expecting("t", &clamping(1), Outcome::Clamped, "Clamped")
        .await;
    let page = survey(&scene.control, &SurveyQuery::default()).await.unwrap();
    assert_eq!(page.survey.topics[0].limits.unwrap().age_ms, Some(30 * DAY));
    for (days, is_raised) in [(20, false), (40, true)] {
        assert_eq!(
            scene.control.raise("t", &clamping(days).0).await.unwrap(),
            is_raised
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_that_expires_before_the_last_marker_loses_nothing_with_its_topic() {
    let mut scene = Scene::read_to("billing", 25, &Desired::new()).await;
    let record = [ClientRecord::new(scene.clock.wall_ms(), "last")];
    let end = open_transaction(&mut scene.kafka, "t", &record).await.unwrap();
    assert_eq!(scene.kafka.call(3, &end).await.unwrap().error_code, 0);
    eventually("the marker", async || {
        let log_end = scene.observe("t").await.partitions[0].high_watermark;
        (log_end == 102).then_some(()).ok_or(log_end)
    })
    .await;
    scene.kafka.commit("export", "t", 0, 101).await.unwrap();
    expire_billing(&mut scene).await;
    let accepting = Desired::new().readers(|readers| readers.on_loss = OnLoss::Allow);
    scene.apply("t", &accepting).await;
    assert_eq!(delete_topic(&mut scene, "t").await.0, 0);
    scene.pass().await;
    for kind in [EventKind::ReaderVanished, EventKind::RecordsLost] {
        let events = history(&scene, kind).await.join("\n");
        assert!(
            events.contains("billing") && !events.contains("export"),
            "{events}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_and_a_survey_advise_one_value_for_a_stopped_group() {
    let mut scene = Scene::read_to("billing", 25, &Desired::new().set("retention.ms", 90 * DAY)).await;
    for (kept_days, advised_days) in [(7, 16), (30, 39)] {
        let kept = std::time::Duration::from_millis(kept_days * DAY as u64);
        scene.restart(|config| config.offsets_retention = kept).await;
        scene.clock.advance_ms(MINUTE);
        let query = SurveyQuery {
            advice: true,
            ..SurveyQuery::default()
        };
        let surveyed = survey(&scene.control, &query).await.unwrap().survey.topics[0].advice;
        let plan = scene
            .control
            .plan("t", &Desired::new().set("retention.ms", DAY).0)
            .await
            .unwrap();
        let advised = [
            surveyed.map(|advice| advice.retention_ms),
            plan.advised_retention_ms("t"),
        ];
        assert_eq!(advised, [Some(advised_days * DAY); 2]);
    }
}
