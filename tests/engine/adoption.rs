//! A topic of a copied Kafka directory has neither its settings nor the offsets of its groups.
use std::time::Duration;

use tidemark_core::contract::{OnLoss, Outcome};
use tidemark_core::storage::Storage as _;
use tidemark_engine::config::EngineConfig;
use tidemark_engine::offline::AtRest;
use tidemark_log::store::{Batch, Store, Table};
use tidemark_operator::plan::is_in_force;

use crate::admin_requests::{POLICY_VIOLATION, set};
use crate::scene::{DAY, Desired, Scene};
use crate::state_missing::confirm;

/// An engine on nothing but the log directory of a topic with 100 records, all of them older than the default limit.
async fn on_copied_directory() -> Scene {
    let mut scene = Scene::read_to("billing", 25, &Desired::new()).await;
    scene
        .apply("empty", &Desired::new().change(|desired| desired.owner = None))
        .await;
    scene.clock.advance_ms(8 * DAY);
    let leave_logs = |config: &mut EngineConfig| {
        for file in ["state.redb", "identity.json"] {
            std::fs::remove_file(config.data.join(file)).unwrap();
        }
    };
    scene.restart(leave_logs).await;
    scene
}

fn only_partitions() -> Desired {
    Desired::new().change(|desired| desired.config.clear())
}

fn one_day() -> Desired {
    only_partitions().set("retention.ms", DAY)
}

async fn log_start_after_pass(scene: &Scene) -> i64 {
    scene.pass().await;
    scene.log_start("t", 0).await
}

async fn assert_needs_reader(scene: &mut Scene, desired: &Desired) {
    let verdict = scene
        .apply_expecting("t", desired, Outcome::Refused, "NoReadersKnown")
        .await;
    assert!(verdict.message.contains("onLoss: Allow"), "{}", verdict.message);
    assert_eq!(log_start_after_pass(scene).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_topic_without_a_limit_keeps_every_record_under_any_defaults() {
    let mut scene = on_copied_directory().await;
    let plan = scene.control.plan("t", &only_partitions().0).await.unwrap();
    let changed = Vec::from_iter(plan.changes.iter().map(|change| change.key.as_str()));
    assert_eq!(
        (plan.verdict, changed),
        (Outcome::Applied, vec!["readers.headroom"])
    );
    scene
        .apply_expecting("t", &only_partitions(), Outcome::Applied, "Applied")
        .await;
    for default in [
        None,
        Some(("retention.ms", "1000")),
        Some(("retention.bytes", "1")),
    ] {
        let default = default.map(|(key, value)| (key.to_owned(), value.to_owned()));
        scene.restart(|config| config.defaults.extend(default)).await;
        assert_eq!(log_start_after_pass(&scene).await, 0);
        assert!(is_in_force(&only_partitions().0, &scene.observe("t").await));
    }
    assert_eq!(
        set(&mut scene, "t", "retention.ms", "1000").await.0,
        POLICY_VIOLATION
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn every_way_to_a_first_limit_needs_a_known_reader() {
    let mut scene = on_copied_directory().await;
    for desired in [
        one_day(),
        one_day().readers(|readers| readers.on_loss = OnLoss::Clamp),
        only_partitions().set("retention.ms", 90 * DAY),
        only_partitions()
            .set("retention.ms", -1)
            .set("retention.bytes", 1),
        only_partitions().set("cleanup.policy", "delete"),
        only_partitions().partition(0, "retention.ms", DAY),
    ] {
        assert_needs_reader(&mut scene, &desired).await;
        scene.apply("t", &Desired::new()).await;
        assert!(scene.observe("t").await.pending.is_none());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_group_that_returns_does_not_release_a_limit_for_the_others() {
    let mut scene = on_copied_directory().await;
    assert_needs_reader(&mut scene, &one_day()).await;
    scene.kafka.commit("audit", "t", 0, 100).await.unwrap();
    scene.restart(|_| {}).await;
    assert_needs_reader(&mut scene, &one_day()).await;

    let requiring = one_day().readers(|readers| readers.required = vec!["billing".to_owned()]);
    scene
        .apply_expecting("t", &requiring, Outcome::Refused, "ReaderUnknown")
        .await;
    scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
    scene.resumed("t").await;
    assert_eq!(log_start_after_pass(&scene).await, 100);

    // From its first limit on, it is a topic like any other.
    scene.apply("t", &only_partitions()).await;
    assert_eq!(scene.in_force("t", "retention.ms").await, (7 * DAY).to_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_limit_passes_with_a_known_reader_an_accepted_loss_or_no_records() {
    for has_reader in [true, false] {
        let mut scene = on_copied_directory().await;
        let mut desired = one_day();
        match has_reader {
            true => scene.kafka.commit("billing", "t", 0, 100).await.unwrap(),
            false => desired.0.readers.on_loss = OnLoss::Allow,
        }
        assert_eq!(scene.apply("t", &desired).await.verdict, Outcome::Applied);
        assert_eq!(log_start_after_pass(&scene).await, 100);
        let without_owner = one_day().change(|desired| desired.owner = None);
        assert_eq!(
            scene.apply("empty", &without_owner).await.verdict,
            Outcome::Applied
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn compaction_needs_no_reader() {
    let mut scene = on_copied_directory().await;
    let compacted = only_partitions().set("cleanup.policy", "compact");
    assert_eq!(scene.apply("t", &compacted).await.verdict, Outcome::Applied);
    assert_eq!(scene.in_force("t", "cleanup.policy").await, "compact");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_of_the_directory_at_rest_agrees() {
    let mut scene = on_copied_directory().await;
    scene.apply("t", &only_partitions()).await;
    scene.engine.shutdown().await;
    let scratch = tempfile::tempdir().unwrap();
    let at_rest = AtRest::open(
        &scene.config.data,
        scratch.path(),
        Duration::ZERO,
        scene.clock.clone(),
    )
    .unwrap();
    for (desired, outcome) in [
        (only_partitions(), Outcome::Unchanged),
        (one_day(), Outcome::Refused),
        (
            only_partitions().set("cleanup.policy", "delete"),
            Outcome::Refused,
        ),
    ] {
        let verdict = at_rest.plan("t", &desired.0).unwrap();
        assert_eq!(verdict.verdict, outcome, "{}", verdict.message);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_has_only_lost_its_state_store_gets_the_default_limit_again() {
    let mut scene = Scene::read_to("billing", 25, &only_partitions()).await;
    scene
        .restart(|config| std::fs::remove_file(config.data.join("state.redb")).unwrap())
        .await;
    scene.apply("t", &only_partitions()).await;
    confirm(&scene).await;
    scene.resumed("t").await;
    assert_eq!(scene.in_force("t", "retention.ms").await, (7 * DAY).to_string());
}

/// Makes the records of all topics those of a release that did not mark adopted topics.
fn remove_marks(config: &mut EngineConfig) {
    let store = Store::open(&config.data.join("state.redb")).unwrap();
    let mut batch = Batch::new();
    for (key, record) in store.scan(Table::Topics).unwrap() {
        let mut record: serde_json::Value = serde_json::from_slice(&record).unwrap();
        record.as_object_mut().unwrap().remove("adopted");
        batch.put_json(Table::Topics, key, &record);
    }
    store.write_blocking(batch).unwrap();
    store.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_an_earlier_release_has_adopted_is_protected_too() {
    let mut scene = on_copied_directory().await;
    scene.restart(remove_marks).await;
    scene.apply("t", &only_partitions()).await;
    scene.restart(|_| {}).await;
    assert_eq!(scene.in_force("t", "retention.ms").await, "-1");
    assert_needs_reader(&mut scene, &one_day()).await;
}
