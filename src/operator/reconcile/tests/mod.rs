//! Reconciliations against a storage in memory: whatever happens, repeated reconciliations end in the same
//! state.
use tidemark_core::contract::{DeletionPolicy, Health, OnLoss};
use tidemark_core::telemetry::manual_clock::ManualClock;
use tidemark_resource::topic::{FINALIZER, PAUSED_ANNOTATION, Topic};

use super::report::CONFLICT_INTERVAL;
use super::*;
use crate::backend::fake_storage::FakeStorage;
use crate::plan;

/// A resource, its storage, and how the source would behave around them.
struct Scene {
    topic: Topic,
    reconciler: Reconciler<FakeStorage>,
    clock: Arc<ManualClock>,
    events: Vec<&'static str>,
    notes: Vec<String>,
    status_writes: usize,
    other_owner: Existence,
    stats_after: Duration,
    removal: Removal,
    is_backlogged: bool,
}

struct Answer {
    other_owner: Existence,
    removal: Removal,
    is_backlogged: bool,
}

impl Owners for Answer {
    async fn exists(&self, _: &Owner) -> Existence {
        self.other_owner.clone()
    }

    async fn removal(&self, _: &Owner) -> Removal {
        self.removal.clone()
    }

    fn is_backlogged(&self, _: &Topic) -> bool {
        self.is_backlogged
    }
}

impl Scene {
    fn new(spec: &str) -> Self {
        let clock = Arc::new(ManualClock::at(1_700_000_000_000));
        let mut topic: Topic = serde_saphyr::from_str(&format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: orders, namespace: shop, uid: u1, generation: 1}}\nspec: {spec}\n"
        ))
        .expect("a Topic");
        topic.status = Some(TopicStatus {
            observed_generation: Some(-1),
            ..TopicStatus::default()
        });
        let storage = Arc::new(FakeStorage::default());
        Self {
            topic,
            reconciler: Reconciler::new(storage, Arc::<ManualClock>::clone(&clock) as Arc<dyn Clock>),
            clock,
            events: Vec::new(),
            notes: Vec::new(),
            status_writes: 0,
            other_owner: Existence::Exists,
            stats_after: Duration::ZERO,
            removal: Removal::Requested,
            is_backlogged: false,
        }
    }

    fn edit(&mut self, spec: &str) {
        self.topic.spec = serde_saphyr::from_str(spec).expect("a spec");
        self.topic.metadata.generation = self.topic.metadata.generation.map(|generation| generation + 1);
    }

    async fn reconcile(&mut self) -> Reconciliation {
        self.clock.advance_ms(60_000);
        let us = Owner {
            uid: self.topic.metadata.uid.clone().expect("uid"),
            namespace: "shop".to_owned(),
            name: self.topic.metadata.name.clone().expect("name"),
        };
        let owners = Answer {
            other_owner: self.other_owner.clone(),
            removal: self.removal.clone(),
            is_backlogged: self.is_backlogged,
        };
        let reconciliation = self
            .reconciler
            .reconcile(&self.topic, &us, &owners, self.stats_after)
            .await;
        match reconciliation.finalizer {
            Some(Finalizer::Add) => self.topic.metadata.finalizers = Some(vec![FINALIZER.to_owned()]),
            Some(Finalizer::Remove) => self.topic.metadata.finalizers = None,
            None => {}
        }
        if let Some(status) = &reconciliation.status {
            self.topic.status = Some(status.clone());
            self.status_writes += 1;
        }
        self.events
            .extend(reconciliation.events.iter().map(|event| event.reason));
        self.notes
            .extend(reconciliation.events.iter().map(|event| event.note.clone()));
        reconciliation
    }

    /// Reconciliations until nothing changes any more.
    async fn settle(&mut self) {
        for _ in 0..10 {
            let writes = self.status_writes;
            let reconciliation = self.reconcile().await;
            if self.status_writes == writes && reconciliation.finalizer.is_none() {
                return;
            }
        }
        panic!("does not settle: {:?}", self.topic.status);
    }

    fn storage(&self) -> &FakeStorage {
        self.reconciler.storage()
    }

    fn condition(&self, kind: &str) -> String {
        let condition = self
            .topic
            .status
            .as_ref()
            .and_then(|status| status.condition(kind));
        condition.map_or_else(
            || "absent".to_owned(),
            |found| format!("{}/{}", found.status, found.reason),
        )
    }

    fn transition(&self, kind: &str) -> String {
        let status = self.topic.status.as_ref().expect("a status");
        status
            .condition(kind)
            .expect("a condition")
            .last_transition_time
            .clone()
    }

    fn in_force(&self, key: &str) -> String {
        self.storage()
            .topics
            .lock()
            .get("orders")
            .expect("a topic")
            .in_force
            .config
            .get(key)
            .expect("a key")
            .value
            .clone()
    }

    fn changes(&self) -> usize {
        self.storage().calls.lock().len()
    }
}

#[tokio::test]
async fn a_backlogged_source_reports_a_queued_edit_by_its_result_unless_it_weakens_min_age() {
    for (min_age, reports_progress) in [("12h", false), ("1h", true)] {
        let mut scene = Scene::new("{minAge: 12h, config: {retention.ms: 7d}}");
        scene.settle().await;
        scene.is_backlogged = true;
        scene.storage().behaviour.lock().reader_at = Some(40);
        scene.storage().behaviour.lock().queues = true;
        scene.edit(&format!("{{minAge: {min_age}, config: {{retention.ms: 1d}}}}"));
        let queued = scene.reconcile().await;
        assert!(queued.awaits_result);
        assert_eq!(queued.status.is_some(), reports_progress);

        scene.storage().catch_up();
        assert!(!scene.reconcile().await.awaits_result);
        assert_eq!(scene.condition("Ready"), "True/Applied");
        assert!(!scene.topic.is_edited());
    }
}

#[tokio::test]
async fn a_new_topic_is_made_and_then_left_alone() {
    let mut scene = Scene::new("{partitions: 3, config: {retention.ms: 7d, retention.bytes: 2Gi}}");
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "True/Applied");
    assert_eq!(scene.condition("CapacityOk"), "True/Fits");
    let status = scene.topic.status.clone().expect("a status");
    assert_eq!(
        (
            status.partitions,
            status.retention.as_deref(),
            status.retention_size.as_deref()
        ),
        (Some(3), Some("7d"), Some("2Gi"))
    );
    assert_eq!(status.observed_generation, Some(1));
    let (writes, changes) = (scene.status_writes, scene.changes());
    for _ in 0..50 {
        scene.reconcile().await;
    }
    assert_eq!(
        (scene.status_writes, scene.changes()),
        (writes, changes),
        "a settled Topic is silent"
    );
    assert_eq!(scene.events, ["Applied"]);
}

#[tokio::test]
async fn an_edit_that_changes_nothing_is_seen_without_a_call_or_a_transition() {
    let mut scene = Scene::new("{config: {retention.ms: 604800000}}");
    scene.settle().await;
    let (changes, before) = (scene.changes(), scene.transition("Ready"));
    scene.edit("{config: {retention.ms: '604800000'}}");
    scene.settle().await;
    assert_eq!(
        scene
            .topic
            .status
            .as_ref()
            .and_then(|status| status.observed_generation),
        Some(2)
    );
    assert_eq!((scene.changes(), scene.transition("Ready")), (changes, before));
}

#[tokio::test]
async fn a_refusal_stays_reported_and_the_change_goes_in_when_the_reader_has_caught_up() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.storage().behaviour.lock().reader_at = Some(40);
    scene.edit("{config: {retention.ms: 1d}}");
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "False/SlowReader");
    assert_eq!(scene.condition("Stalled"), "True/SlowReader");
    assert_eq!(scene.condition("Reconciling"), "absent");
    let plan = scene
        .topic
        .status
        .as_ref()
        .and_then(|status| status.plan.clone())
        .expect("a plan");
    assert_eq!(
        (plan.changes[0].from.as_str(), plan.changes[0].to.as_str()),
        ("604800000", "86400000")
    );
    assert_eq!(
        (
            plan.readers_at_risk[0].name.as_str(),
            plan.readers_at_risk[0].position
        ),
        ("billing", Some(40))
    );
    assert_eq!(scene.in_force("retention.ms"), "604800000");
    let (changes, since) = (scene.changes(), scene.transition("Ready"));
    scene.settle().await;
    assert_eq!(
        (scene.changes(), scene.transition("Ready")),
        (changes, since),
        "it waits, it does not ask again"
    );
    scene.storage().catch_up();
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "True/Applied");
    assert_eq!(scene.condition("Stalled"), "absent");
    assert_eq!(scene.in_force("retention.ms"), "86400000");
    assert_eq!(scene.events, ["Applied", "Refused", "Resumed"]);
    assert_eq!(
        scene.notes[2],
        "the blocked change is applied: retention.ms 7d → 1d"
    );
}

#[tokio::test]
async fn a_revert_clears_a_pending_change_and_another_edit_replaces_it() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.storage().behaviour.lock().reader_at = Some(40);
    for (spec, waits) in [("1d", Some("86400000")), ("2d", Some("172800000")), ("7d", None)] {
        scene.edit(&format!("{{config: {{retention.ms: {spec}}}}}"));
        scene.settle().await;
        let pending = scene.storage().topics.lock()["orders"].pending.clone();
        assert_eq!(
            pending
                .map(|pending| pending.config["retention.ms"].clone())
                .as_deref(),
            waits
        );
    }
    assert_eq!(scene.condition("Ready"), "True/Applied");
    assert_eq!(scene.in_force("retention.ms"), "604800000");
}

#[tokio::test]
async fn allow_goes_through() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.storage().behaviour.lock().reader_at = Some(40);
    scene.edit("{config: {retention.ms: 1d}}");
    scene.settle().await;
    scene.edit("{config: {retention.ms: 1d}, readers: {onLoss: Allow}}");
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "True/Applied");
    let policy = scene.storage().topics.lock()["orders"].readers_policy.on_loss;
    assert_eq!(policy, OnLoss::Allow);
}

#[tokio::test]
async fn the_engine_away_is_unknown_and_the_generation_is_not_seen() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.storage().behaviour.lock().away = true;
    scene.edit("{config: {retention.ms: 1d}}");
    assert_eq!(scene.reconcile().await.next, Next::Retry);
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "Unknown/EngineUnreachable");
    assert_eq!(scene.condition("StorageHealthy"), "Unknown/EngineUnreachable");
    assert_eq!(scene.condition("Reconciling"), "True/EngineUnreachable");
    let status = scene.topic.status.clone().expect("a status");
    assert_eq!(status.observed_generation, Some(1));
    assert_eq!(
        status.retention.as_deref(),
        Some("7d"),
        "the last known facts stay"
    );
    scene.storage().behaviour.lock().away = false;
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "True/Applied");
    assert_eq!(scene.in_force("retention.ms"), "86400000");
}

/// Each reconciliation is a minute after the last.
#[tokio::test]
async fn ten_minutes_without_the_engine_are_reported_once() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.edit("{config: {retention.ms: 8d}}");
    scene.settle().await;
    scene.edit("{config: {retention.ms: 7d}}");
    scene.settle().await;
    let (writes, changes) = (scene.status_writes, scene.changes());
    scene.storage().behaviour.lock().away = true;
    scene.edit("{config: {retention.ms: 1d}}");
    scene.reconcile().await;
    let reported = scene.topic.status.clone().expect("a status");
    for _ in 0..10 {
        assert_eq!(scene.reconcile().await.next, Next::Retry);
    }
    assert_eq!(scene.topic.status.clone().expect("a status"), reported);
    assert_eq!((scene.status_writes, scene.changes()), (writes + 1, changes));
    assert_eq!(reported.observed_generation, Some(3));
    scene.storage().behaviour.lock().away = false;
    scene.settle().await;
    let back = scene.topic.status.clone().expect("a status");
    assert_eq!(back.observed_generation, Some(4));
    assert_eq!(scene.in_force("retention.ms"), "86400000");
}

#[tokio::test]
async fn a_lost_reply_does_no_harm() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.storage().behaviour.lock().replies_lost = true;
    assert_eq!(scene.reconcile().await.next, Next::Retry);
    assert_eq!(scene.changes(), 1);
    scene.settle().await;
    assert_eq!(scene.changes(), 1, "the next reconciliation sees that it is done");
    assert_eq!(scene.condition("Ready"), "True/Applied");
}

#[tokio::test]
async fn an_engine_that_lies_is_never_believed() {
    let mut scene = Scene::new("{config: {retention.ms: 604800000}}");
    scene.settle().await;
    scene.storage().behaviour.lock().lies = true;
    scene.edit("{config: {retention.ms: 86400000}}");
    let reconciliation = scene.reconcile().await;
    assert_eq!(scene.condition("RetentionApplied"), "False/Drift");
    assert_eq!(reconciliation.next, Next::Retry);
    let status = scene.topic.status.as_ref().expect("a status");
    let message = status
        .condition("RetentionApplied")
        .expect("a status")
        .message
        .clone();
    assert_eq!(message, "retention.ms is 7d, declared 1d");
    for _ in 0..5 {
        scene.reconcile().await;
        assert_eq!(scene.condition("RetentionApplied"), "False/Drift");
        assert_eq!(scene.condition("Ready"), "False/Drift");
    }
}

#[tokio::test]
async fn drift_is_found_and_repaired() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    {
        let mut topics = scene.storage().topics.lock();
        let value = topics
            .get_mut("orders")
            .and_then(|topic| topic.in_force.config.get_mut("retention.ms"));
        value.expect("a value").value = "1".to_owned();
    }
    scene.settle().await;
    assert_eq!(scene.in_force("retention.ms"), "604800000");
    assert_eq!(scene.condition("Ready"), "True/Applied");
    assert!(scene.events.contains(&"DriftRepaired"), "{:?}", scene.events);
}

#[tokio::test]
async fn fewer_partitions_stay_refused_on_every_reconcile_and_the_rest_goes_on() {
    let mut scene = Scene::new("{partitions: 3}");
    scene.settle().await;
    scene.edit("{partitions: 2, config: {retention.ms: 9d}}");
    scene.settle().await;
    let since = scene.transition("Ready");
    for _ in 0..3 {
        scene.reconcile().await;
        assert_eq!(scene.condition("Ready"), "False/PartitionDecrease");
        assert_eq!(scene.condition("Stalled"), "True/PartitionDecrease");
    }
    assert_eq!(scene.transition("Ready"), since);
    assert_eq!(scene.in_force("retention.ms"), "777600000");
    assert_eq!(scene.storage().topics.lock()["orders"].partitions.len(), 3);
    scene.edit("{partitions: 3, config: {retention.ms: 9d}}");
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "True/Applied");
}

#[tokio::test]
async fn invalid_settings_leave_the_old_ones_in_force() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.edit("{config: {retention.ms: 7x}}");
    scene.settle().await;
    assert_eq!(scene.condition("RetentionApplied"), "False/Invalid");
    assert_eq!(scene.condition("Stalled"), "True/Invalid");
    assert_eq!(scene.in_force("retention.ms"), "604800000");
    assert_eq!(
        scene
            .topic
            .status
            .as_ref()
            .and_then(|status| status.observed_generation),
        Some(2)
    );
}

#[tokio::test]
async fn a_topic_that_is_gone_is_reported_and_made_again() {
    let mut scene = Scene::new("{}");
    scene.settle().await;
    let id = scene
        .topic
        .status
        .as_ref()
        .and_then(|status| status.topic_id.clone());
    scene.storage().topics.lock().clear();
    scene.storage().topics.lock().insert("x".to_owned(), other());
    scene.reconcile().await;
    assert_eq!(scene.condition("Ready"), "False/TopicMissing");
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "True/Applied");
    assert_ne!(
        scene
            .topic
            .status
            .as_ref()
            .and_then(|status| status.topic_id.clone()),
        id
    );
    assert!(scene.events.contains(&"TopicMissing"));
}

fn other() -> tidemark_core::contract::ObservedTopic {
    serde_json::from_value(serde_json::json!({
        "name": "x", "id": "x", "owner": null, "inForce": {}, "pending": null, "partitions": [],
        "readers": {}, "health": {"reason": "Healthy", "message": ""},
    }))
    .expect("a topic")
}

/// The reconciler refuses it even where no API server enforces the rules of the CRD.
#[tokio::test]
async fn a_rename_is_refused_and_heals_by_revert() {
    let mut scene = Scene::new("{topicName: orders}");
    scene.settle().await;
    let changes = scene.changes();
    scene.edit("{topicName: b}");
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "False/Immutable");
    assert_eq!(
        scene
            .topic
            .status
            .as_ref()
            .and_then(|status| status.topic_name.as_deref()),
        Some("orders")
    );
    assert!(!scene.storage().topics.lock().contains_key("b"));
    scene.edit("{topicName: orders}");
    scene.settle().await;
    // The topic was paused, and its pause has ended.
    assert_eq!(
        (scene.condition("Ready"), scene.changes()),
        ("True/Applied".to_owned(), changes + 2)
    );
}

#[tokio::test]
async fn a_name_collision_heals_without_an_edit() {
    let mut scene = Scene::new("{}");
    scene.storage().behaviour.lock().collides = true;
    let reconciliation = scene.reconcile().await;
    assert_eq!(reconciliation.next, Next::After(CONFLICT_INTERVAL));
    assert_eq!(scene.condition("Ready"), "False/NameCollision");
    scene.storage().behaviour.lock().collides = false;
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "True/Applied");
}

#[tokio::test]
async fn unhealthy_storage_is_reported() {
    let mut scene = Scene::new("{}");
    scene.settle().await;
    let set = |reason| {
        let health = Health {
            reason,
            message: "no space left".to_owned(),
        };
        scene
            .reconciler
            .storage()
            .topics
            .lock()
            .get_mut("orders")
            .expect("a topic")
            .health = health;
    };
    set(tidemark_core::reason::Reason::DiskFull);
    scene.settle().await;
    assert_eq!(scene.condition("StorageHealthy"), "False/DiskFull");
    assert_eq!(scene.condition("Ready"), "False/DiskFull");
    assert_eq!(scene.condition("RetentionApplied"), "True/Applied");

    scene.storage().behaviour.lock().reader_at = Some(40);
    scene.edit("{config: {retention.ms: 1h}}");
    scene.settle().await;
    assert_eq!(scene.condition("Ready"), "False/DiskFull");
    assert_eq!(scene.condition("RetentionApplied"), "False/SlowReader");
    assert_eq!(scene.condition("Stalled"), "True/SlowReader");
    assert_eq!(scene.condition("Reconciling"), "absent");
}

#[tokio::test]
async fn a_pending_override_of_a_partition_starts_from_the_value_of_its_topic() {
    let mut scene = Scene::new("{config: {retention.ms: 7d}}");
    scene.settle().await;
    scene.storage().behaviour.lock().reader_at = Some(40);
    scene.edit("{config: {retention.ms: 6d}, partitionConfig: [{partition: 0, config: {retention.ms: 1m}}]}");
    scene.settle().await;
    let changes = scene
        .topic
        .status
        .expect("a status")
        .plan
        .expect("a plan")
        .changes;
    let own = changes.iter().find(|change| change.partition == Some(0));
    assert_eq!(own.map(|change| change.from.as_str()), Some("604800000"));
}

#[tokio::test]
async fn the_worst_case_is_measured_against_the_volume() {
    let mut scene = Scene::new("{partitions: 4, config: {retention.bytes: 30Gi}}");
    scene.settle().await;
    assert_eq!(scene.condition("CapacityOk"), "False/WorstCaseExceedsVolume");
    assert_eq!(scene.condition("Ready"), "True/Applied", "a warning");
    scene.edit("{partitions: 5, config: {retention.bytes: 30Gi}}");
    scene.settle().await;
    let warnings = scene
        .events
        .iter()
        .filter(|reason| **reason == "WorstCaseExceedsVolume");
    assert_eq!(warnings.count(), 1, "once, for as long as it is so");
    scene.edit("{partitions: 5, config: {retention.bytes: -1}}");
    scene.settle().await;
    assert_eq!(
        scene.condition("CapacityOk"),
        "absent",
        "without a limit there is no worst case"
    );
}

/// The capacity is measured by the file system, whatever a claim asks for.
#[tokio::test]
async fn a_volume_that_has_not_grown_yet_is_warned_of_until_it_has() {
    let mut scene = Scene::new("{partitions: 1, config: {retention.bytes: 150Gi}}");
    scene.storage().behaviour.lock().volume_bytes = Some(98 << 30);
    scene.settle().await;
    assert_eq!(scene.condition("CapacityOk"), "False/WorstCaseExceedsVolume");
    assert_eq!(scene.condition("Ready"), "True/Applied", "a warning");
    scene.storage().behaviour.lock().volume_bytes = Some(200 << 30);
    scene.settle().await;
    assert_eq!(scene.condition("CapacityOk"), "True/Fits", "without an edit");
}

mod deletion;

mod owner;

mod pause;

mod reported;
