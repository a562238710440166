//! A group that vanishes with unread records.
use kafka_protocol::messages::{DeleteGroupsRequest, GroupId};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::contract::{EventKind, EventList, IgnoredReader, Outcome};
use tidemark_core::reason::Reason;

use super::reports::metric;
use super::{after_pass, at_once, requiring, trimmed};
use crate::doors::{delete_records, delete_topic};
use crate::scene::{DAY, Desired, MINUTE, Scene, eventually};

const LOST: &str = r#"tidemark_reader_lost_records_total{topic="t",reader="billing""#;

/// The messages of the events of one kind, including those of earlier runs.
async fn history(scene: &Scene, kind: EventKind) -> Vec<String> {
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
    assert!(vanished.ends_with("--from-file: t,0,25"), "{vanished}");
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
        let verdict = scene.apply("t", &desired).await;
        let warnings = verdict.warnings.concat();
        assert_eq!(
            warnings.matches("offsets.retention.minutes").count(),
            expiring,
            "{warnings}"
        );
        scene.pass().await;
        assert_eq!(
            metric(&scene, "tidemark_readers_expiring").await,
            Some(expiring as f64)
        );
    }
    let events = history(&scene, EventKind::HeadroomLow).await;
    assert!(
        events.len() == 1 && events[0].ends_with("spec.readers.required"),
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
async fn an_expired_group_releases_a_lowering_and_when_ignored_trim() {
    let mut scene = Scene::read_to("billing", 25, &at_once(trimmed())).await;
    let lower = at_once(trimmed()).set("retention.ms", 6 * DAY);
    scene
        .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
        .await;
    expire_billing(&mut scene).await;
    let released = eventually("the release", async || {
        history(&scene, EventKind::Released).await.pop().ok_or("no event")
    });
    assert_eq!(
        released.await,
        "t: pending change released because group billing went away without catching up"
    );

    let ignoring = at_once(trimmed()).readers(|readers| {
        readers.ignored = vec![IgnoredReader {
            group: "billing".to_owned(),
            reason: String::new(),
        }];
    });
    scene.apply("t", &ignoring).await;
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
