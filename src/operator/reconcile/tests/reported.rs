//! What a Topic reports is so: who blocks a change, what is in force, and why.
use tidemark_core::contract::{EffectiveValue, PartitionInForce, ValueSource};

use super::*;

/// What a client raised in the engine is lowered again, past the guard like any lowering; the Topic reports
/// why it is one.
#[tokio::test]
async fn drift_that_a_reader_blocks_is_reported_as_drift() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.storage().behaviour.lock().reader_at = Some(40);
    {
        let mut topics = scene.storage().topics.lock();
        let topic = topics.get_mut("orders").expect("a topic");
        let value = topic.in_force.config.get_mut("retention.ms").expect("a value");
        value.value = "2592000000".to_owned();
    }
    let refused = scene.reconcile().await.events.remove(0);
    let drift = "Drift: retention.ms is 30d, declared 7d. ";
    assert_eq!(refused.reason, "Refused");
    assert!(refused.note.starts_with(drift), "{}", refused.note);
    scene.settle().await;
    let status = scene.topic.status.as_ref().expect("a status");
    let ready = status.condition("Ready").expect("a condition");
    assert_eq!(ready.reason, "SlowReader");
    assert!(ready.message.starts_with(drift), "{}", ready.message);
    assert!(status.plan.as_ref().expect("a plan").drift_repair);
}

#[tokio::test]
async fn the_note_on_a_lower_min_age_stays_until_the_next_edit_also_from_an_earlier_release() {
    let mut scene = Scene::new("{minAge: 12h, config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.edit("{minAge: 1h, config: {retention.ms: 7d}}");
    scene.settle().await;
    let stored = scene.topic.status.clone().expect("a status");
    let weakened = stored.weakened_min_age.as_ref().expect("a warning");
    let message = &stored.condition("RetentionApplied").expect("a condition").message;
    assert!(
        message.ends_with(&format!(". Note: {}", weakened.warning)),
        "{message}"
    );

    scene.topic.status.as_mut().expect("a status").weakened_min_age = None;
    scene.settle().await;
    assert_eq!(scene.topic.status, Some(stored));

    scene.edit("{minAge: 1h, config: {retention.ms: 8d}}");
    scene.settle().await;
    assert_eq!(scene.topic.status.expect("a status").min_age_warning(), None);
}

#[tokio::test]
async fn a_topic_is_reported_as_taken_over_although_its_limit_is_refused() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.topic.metadata.uid = Some("u9".to_owned());
    scene.topic.status = None;
    scene.events.clear();
    scene.storage().behaviour.lock().reader_at = Some(40);
    scene.edit("{config: {retention.ms: 1d}}");
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "False/SlowReader");
    assert_eq!(scene.events, ["ExistingData", "Refused"]);
}

/// A status reports which readers block a change now, and is not written for each of their commits.
#[tokio::test]
async fn a_blocked_change_follows_its_readers_and_figures_wait_for_their_turn() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.storage().behaviour.lock().reader_at = Some(40);
    scene.edit("{config: {retention.ms: 1d}}");
    scene.settle().await;
    let readers = |scene: &Scene| {
        let plan = scene.topic.status.as_ref().and_then(|status| status.plan.clone());
        let listed = plan.expect("a plan").readers_at_risk.into_iter();
        listed
            .map(|reader| (reader.name, reader.position))
            .collect::<Vec<_>>()
    };
    let change = |scene: &Scene, name: &str, position: i64| {
        let mut topics = scene.storage().topics.lock();
        let pending = topics.get_mut("orders").and_then(|topic| topic.pending.as_mut());
        let verdict = &mut pending.expect("a change").verdict;
        verdict.message = format!("{name} is at {position}");
        verdict.readers_at_risk[0].name = name.to_owned();
        verdict.readers_at_risk[0].position = Some(position);
    };
    scene.stats_after = Duration::from_secs(7);
    change(&scene, "billing", 50);
    let reconciliation = scene.reconcile().await;
    assert_eq!(
        (reconciliation.status, reconciliation.next),
        (None, Next::After(scene.stats_after))
    );
    assert_eq!(readers(&scene), [("billing".to_owned(), Some(40))]);
    change(&scene, "audit", 60);
    scene.reconcile().await;
    assert_eq!(readers(&scene), [("audit".to_owned(), Some(60))], "at once");
    let status = scene.topic.status.as_ref().expect("a status");
    let message = &status.condition("RetentionApplied").expect("a condition").message;
    assert_eq!(
        message,
        r#"audit is at 60. Note: To accept the loss once, annotate the Topic with tidemark.dev/accept-loss="retention.ms=86400000""#
    );
    scene.stats_after = Duration::ZERO;
    change(&scene, "audit", 70);
    scene.reconcile().await;
    assert_eq!(readers(&scene), [("audit".to_owned(), Some(70))]);
}

/// Under a clamp what is declared is not in force on every partition.
#[tokio::test]
async fn the_columns_show_limits_in_force_and_not_those_declared() {
    let mut scene = Scene::new("{partitions: 2, config: {retention.ms: 7d, retention.bytes: 2Gi}}");
    scene.settle().await;
    let clamp = |partition: i32, key: &str, value: &str| {
        let mut topics = scene.storage().topics.lock();
        let topic = topics.get_mut("orders").expect("a topic");
        let own = EffectiveValue {
            value: value.to_owned(),
            source: ValueSource::Partition,
        };
        topic.in_force.partition_config.push(PartitionInForce {
            partition,
            config: [(key.to_owned(), own)].into(),
        });
    };
    clamp(1, "retention.ms", "777600123");
    clamp(0, "retention.bytes", "-1");
    scene.storage().behaviour.lock().lies = true;
    scene.reconcile().await;
    let status = scene.topic.status.clone().expect("a status");
    assert_eq!(status.retention.as_deref(), Some("7d to ~9d"));
    assert_eq!(status.retention_size.as_deref(), Some("2Gi to unlimited"));
}

#[tokio::test]
async fn a_topic_that_only_compacts_shows_no_limit() {
    for (policy, shown) in [("compact", "compact"), ("'compact,delete'", "7d")] {
        let mut scene = Scene::new(&format!("{{config: {{cleanup.policy: {policy}}}}}"));
        scene.settle().await;
        let status = scene.topic.status.clone().expect("a status");
        assert_eq!(status.retention.as_deref(), Some(shown));
    }
}

#[tokio::test]
async fn what_may_surprise_is_warned_of_as_long_as_it_is_declared() {
    let mut scene = Scene::new("{readers: {ignored: [{group: '*'}]}}");
    let message = |scene: &Scene| {
        let status = scene.topic.status.as_ref().expect("a status");
        status
            .condition("RetentionApplied")
            .expect("a condition")
            .message
            .clone()
    };
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "True/Applied");
    let reported = message(&scene);
    assert!(reported.contains("excludes every consumer group"), "{reported}");
    scene.edit("{readers: {required: [billing], ignored: [{group: '*'}]}}");
    scene.settle().await;
    assert!(!message(&scene).contains("Note:"), "{}", message(&scene));
    scene.edit("{config: {min.insync.replicas: 2}}");
    scene.settle().await;
    scene.settle().await;
    assert_eq!(
        message(&scene).matches("one copy").count(),
        1,
        "{}",
        message(&scene)
    );
}

#[tokio::test]
async fn a_pending_change_without_a_known_beginning_is_not_dated_1970() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.storage().behaviour.lock().reader_at = Some(40);
    scene.edit("{config: {retention.ms: 1d}}");
    scene.settle().await;
    for topic in scene.storage().topics.lock().values_mut() {
        topic.pending.as_mut().expect("a change").since_ms = 0;
    }
    scene.reconcile().await;
    let plan = scene
        .topic
        .status
        .as_ref()
        .and_then(|status| status.plan.as_ref());
    assert_eq!(plan.expect("a plan").since, None);
}

/// A pipeline waits for `observedGeneration`, and then takes `Ready` for the verdict.
#[tokio::test]
async fn a_generation_counts_as_observed_once_its_lowering_has_a_verdict() {
    for (is_safe, verdict) in [(true, "True/Applied"), (false, "False/SlowReader")] {
        let mut scene = Scene::new("{config: {retention.ms: 7d}}");
        scene.settle().await;
        let observed = |scene: &Scene| scene.topic.status.as_ref()?.observed_generation;
        scene.storage().behaviour.lock().reader_at = Some(40);
        scene.storage().behaviour.lock().queues = true;
        scene.edit("{config: {retention.ms: 1d}}");
        scene.settle().await;
        assert_eq!(scene.condition("Ready"), "False/Progressing");
        assert_eq!(observed(&scene), Some(1));

        scene.storage().behaviour.lock().away = true;
        scene.reconcile().await;
        assert_eq!(observed(&scene), Some(1));
        assert!(!scene.topic.is_edited(), "the edit was sent");
        scene.storage().behaviour.lock().away = false;

        if is_safe {
            scene.storage().catch_up();
        }
        for topic in scene.storage().topics.lock().values_mut() {
            if let Some(pending) = &mut topic.pending {
                pending.verdict.reason = tidemark_core::reason::Reason::SlowReader;
            }
        }
        scene.settle().await;
        assert_eq!(scene.condition("Ready"), verdict);
        assert_eq!(observed(&scene), Some(2));
    }
}
