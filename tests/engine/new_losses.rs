//! `tidemark_new_loss` shows a loss until it has been scraped for a quarter of an hour, whatever restarts.
use tidemark_core::contract::EventKind;
use tidemark_core::storage::Storage as _;
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_testkit::member::Member;

use crate::admin_requests::delete_topic;
use crate::scene::{DAY, Desired, HOUR, MINUTE, Scene};
use crate::slow_disk::create;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, request};
use crate::support::wait::TIMEOUT;
use crate::trim::vanished::history;

const BILLING: &str = r#"tidemark_new_loss{topic="t",reader="billing",cause="lost"} 1"#;

/// The series of new losses on a page of metrics.
pub fn new_losses(page: &str) -> Vec<&str> {
    let lines = page.lines();
    lines
        .filter(|line| line.starts_with("tidemark_new_loss{"))
        .collect()
}

/// A pass deletes the records 0-49, of which `billing` has read 25 and `audit` all.
async fn overtaken() -> Scene {
    let desired = Desired::new().set("retention.ms", 5 * DAY + HOUR);
    let mut scene = Scene::read_to("billing", 25, &desired).await;
    scene.kafka.commit("audit", "t", 0, 100).await.unwrap();
    assert_eq!(new_losses(&scene.metrics().await), [""; 0]);
    scene.pass().await;
    scene
}

#[tokio::test(flavor = "multi_thread")]
async fn a_loss_is_new_after_a_restart_until_it_has_been_scraped_and_is_told_once() {
    let mut scene = overtaken().await;
    scene.restart(|_| {}).await;
    scene.clock.advance_ms(HOUR / 2);
    for _ in 0..15 {
        assert_eq!(new_losses(&scene.metrics().await), [BILLING]);
        scene.clock.advance_ms(MINUTE);
    }
    assert_eq!(new_losses(&scene.metrics().await), [""; 0]);

    scene.restart(|_| {}).await;
    scene.pass().await;
    assert_eq!(new_losses(&scene.metrics().await), [""; 0]);
    assert_eq!(history(&scene, EventKind::RecordsLost).await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_that_fetches_and_does_not_commit_is_told_from_one_that_is_behind() {
    for (fetched, loss, danger) in [
        (
            100,
            "that sink had not committed. Its consumers have fetched past them",
            "it fetches and does not commit",
        ),
        (30, "that sink had not read", "let it catch up"),
    ] {
        let desired = Desired::new().set("retention.ms", 5 * DAY + MINUTE);
        let mut scene = Scene::read_to("sink", 25, &desired).await;
        let _member = Member::join_consumer(&mut scene.kafka, "sink", "t").await;
        scene.kafka.fetch("t", 0, fetched, 0).await.unwrap();
        let lower = desired.set("retention.ms", 3 * DAY);
        let blocked = scene.control.plan("t", &lower.0).await.unwrap().message;
        assert_eq!(
            blocked.contains("group sink has fetched past those records"),
            fetched == 100,
            "{blocked}"
        );
        scene.pass().await;
        for (kind, words) in [(EventKind::RecordsLost, loss), (EventKind::HeadroomLow, danger)] {
            let events = history(&scene, kind).await;
            assert!(
                matches!(&events[..], [only] if only.contains(words)),
                "{events:?}"
            );
        }
        let lost = r#"tidemark_new_loss{topic="t",reader="sink",cause="lost"} 1"#;
        assert_eq!(new_losses(&scene.metrics().await), [lost]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guarded_topic_that_a_client_deletes_is_a_new_loss_after_a_restart() {
    let mut scene = Scene::read_to("billing", 100, &Desired::new()).await;
    assert_eq!(delete_topic(&mut scene, "t").await.0, 0);
    scene.restart(|_| {}).await;
    assert_eq!(
        new_losses(&scene.metrics().await),
        [r#"tidemark_new_loss{topic="t",reader="",cause="topic_deleted"} 1"#]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_loss_is_reported_at_the_start_after_a_kill_between_the_deletion_and_its_report() {
    for (position, expected) in [(1, vec![BILLING]), (3, Vec::new())] {
        let home = TempDir::new("unreported");
        let mut engine = Tidemark::engine(home.path(), &["--check-interval", "1h"]);
        create(&engine, "t", 1, &[("retention.ms", "3600000")]).await;
        let mut client = Client::connect(engine.bootstrap(), "tests").await.unwrap();
        client
            .produce("t", 0, &vec![ClientRecord::new(DAY, "old"); 3])
            .await
            .unwrap();
        client.commit("billing", "t", 0, position).await.unwrap();
        assert_eq!(
            engine
                .http("POST", "/v1/failpoints/retention::deleted/1", None)
                .status,
            204
        );
        request(engine.control(), "POST", "/v1/retention/pass", None, None).unwrap_err();
        engine.process().wait(TIMEOUT);
        for _ in 0..2 {
            engine.kill();
            engine.start_again();
            assert_eq!(
                engine.http("POST", "/v1/retention/pass", None).json(200)["recordsDeleted"],
                0
            );
            assert_eq!(new_losses(&engine.http("GET", "/metrics", None).body), expected);
        }
    }
}
