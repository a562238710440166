//! What to do about a Topic: a pure function of the resource and of the state of storage.
//!
//! The order of the checks is the order in which reasons are reported. What is unknown leads to no change: an
//! unreachable engine, an owner that cannot be read or an empty list. Data is deleted only for a deletion
//! mark on the resource that owns the topic.
use tidemark_core::contract::{
    DeleteTopic, DeletionPolicy, DesiredTopic, EffectiveConfig, NotApplied, ObservedProbation, ObservedTopic,
    Owner, PartitionConfig, Problem, SettingChange, TopicPolicy, ValueSource,
};
use tidemark_core::decision::shorter_min_age;
use tidemark_core::keys::effects::{decide_alike, deciding_overrides};
use tidemark_core::origin::Origin;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::spec_rules::{self, SpecRejection};
use tidemark_core::storage::blocked_by_storage;
use tidemark_resource::accepted_loss::AcceptedLoss;
use tidemark_resource::desired::{self, Violations};
use tidemark_resource::topic::{FINALIZER, Topic};

/// The message of conditions under pause.
pub const PAUSED_MESSAGE: &str =
    "annotation tidemark.dev/paused is \"true\": the operator changes nothing for this Topic";

/// On a Topic that is being deleted, from before storage is asked to begin its `deletionDelay`.
pub(crate) const DELAY_LABEL: &str = "tidemark.dev/deletion-delay";

/// The state of a topic in storage.
#[derive(Debug, Clone)]
pub enum Observation {
    /// Storage does not answer.
    Unreachable(NotApplied),
    /// The engine answers with a problem.
    Refused(Box<Problem>),
    /// The topic does not exist.
    Missing,
    Found(Box<ObservedTopic>),
}

impl Observation {
    pub fn topic(&self) -> Option<&ObservedTopic> {
        match self {
            Self::Found(topic) => Some(topic),
            _ => None,
        }
    }
}

/// Which resource owns the topic in the engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ownership {
    Unowned,
    Ours,
    /// One that no longer exists.
    Orphaned(Owner),
    /// One that no longer exists, and whose declaration of the topic has moved to this one.
    Moved(Owner),
    Other(Owner),
    /// Another one, of which it is unknown whether it still exists.
    Unverified(Owner, String),
}

/// One step of a reconciliation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlannedAction {
    AddFinalizer,
    RemoveFinalizer,
    Apply(Box<DesiredTopic>),
    Delete(Box<DeleteTopic>),
}

/// The steps of a reconciliation, and why something declared is not applied.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReconcilePlan {
    /// In order; a finalizer that is added ends the reconciliation, the next one continues.
    pub actions: Vec<PlannedAction>,
    /// Why nothing of the Topic is applied.
    pub blocked: Option<NotApplied>,
    /// Why the number of partitions is not reduced; the rest of the spec is applied.
    pub partition_decrease: Option<String>,
    /// Settings that differ from the manifest although this generation was applied.
    pub drift: Vec<SettingChange>,
    /// Number of records in a topic that existed before its Topic.
    pub adopts: Option<i64>,
    /// The `minAge` of the topic before this reconciliation, ms.
    pub former_min_age_ms: Option<i64>,
    /// The declared state, where it is valid.
    pub desired: Option<DesiredTopic>,
}

/// What a plan is made from.
pub(crate) struct PlanInput<'a> {
    pub topic: &'a Topic,
    /// The Topic as an owner.
    pub us: &'a Owner,
    pub observation: &'a Observation,
    pub ownership: &'a Ownership,
    /// A new id for the one request that a plan can have.
    pub request_id: String,
}

pub(crate) fn decide(input: &PlanInput<'_>) -> ReconcilePlan {
    let (topic, observation) = (input.topic, input.observation);
    if topic.metadata.deletion_timestamp.is_some() {
        return decide_deletion(input);
    }
    let desired = match desired::checked(topic, input.us.clone()) {
        Ok(desired) => desired,
        Err(violations) => {
            let mut plan = ReconcilePlan::blocked(Reason::Invalid, sentence(&violations));
            // A pause stops trim, whatever else the same edit has.
            if topic.is_paused() && observation.topic().is_some_and(|found| found.trim.is_some()) {
                plan.freeze(input);
            }
            return plan;
        }
    };
    let mut plan = ReconcilePlan {
        desired: Some(desired.clone()),
        ..ReconcilePlan::default()
    };
    if let Some(blocked) = blocked_by_observation(input) {
        if blocked.reason == Reason::Paused {
            plan.freeze(input);
        }
        plan.blocked = Some(blocked);
        return plan;
    }
    match (desired.deletion_policy, has_finalizer(topic)) {
        // Added once for each generation: a user who removes it again has the last word.
        (DeletionPolicy::Delete, false) if topic.is_edited() => {
            plan.actions.push(PlannedAction::AddFinalizer)
        }
        (DeletionPolicy::Retain, true) => plan.actions.push(PlannedAction::RemoveFinalizer),
        _ => {}
    }
    let Some(found) = observation.topic() else {
        plan.blocked = newly_missing(topic);
        if plan.blocked.is_none() {
            // An annotation that is older than the topic was meant for other records, so the creation spends it.
            let accept_loss = AcceptedLoss::written_on(topic).map(|written| written.to_string());
            plan.apply(
                DesiredTopic {
                    accept_loss,
                    ..desired
                },
                input.request_id.clone(),
            );
        }
        return plan;
    };
    plan.update(desired, found, input);
    plan
}

/// Whether a repair is pending, and an edit has left the settings that decide what is deleted as they were. Such an edit
/// must not set back a raise.
pub(crate) fn continues_repair(desired: &DesiredTopic, found: &ObservedTopic) -> bool {
    found.pending.as_ref().is_some_and(|pending| {
        let [before, now] = [&pending.partition_config, &desired.partition_config]
            .map(|partitions| deciding_overrides(partitions.iter().map(|own| (&own.partition, &own.config))));
        pending.origin().is_repair() && decide_alike(&pending.config, &desired.config) && before == now
    })
}

/// Plans for a Topic that is only the last valid state of its declaration: nothing is applied.
pub(crate) fn in_doubt(input: &PlanInput<'_>, doubt: NotApplied) -> ReconcilePlan {
    let observed = blocked_by_observation(input);
    // While a topic is handed over, one of its two Topics is not the owner, and that is no conflict.
    let is_waiting = doubt.reason == Reason::Paused && matches!(input.ownership, Ownership::Other(_));
    let observed = observed.filter(|blocked| blocked.reason != Reason::Paused && !is_waiting);
    ReconcilePlan {
        blocked: Some(observed.unwrap_or(doubt)),
        ..ReconcilePlan::default()
    }
}

/// A topic that existed is reported as missing once, before it is created again.
fn newly_missing(topic: &Topic) -> Option<NotApplied> {
    let id = topic.topic_id()?;
    let is_reported = topic
        .condition("Ready")
        .is_some_and(|ready| ready.reason == Reason::TopicMissing);
    let message = format!(
        "topic {} (id {id}) no longer exists although this Topic was not deleted; it is created again, empty",
        topic.topic_name()
    );
    (!is_reported).then(|| NotApplied::new(Reason::TopicMissing, message))
}

impl ReconcilePlan {
    fn blocked(reason: Reason, message: impl Into<String>) -> Self {
        Self {
            blocked: Some(NotApplied::new(reason, message)),
            ..Self::default()
        }
    }

    /// The warning if this reconciliation lowers or removes `minAge`.
    pub fn weakened_min_age(&self) -> Option<String> {
        shorter_min_age(self.former_min_age_ms, self.desired.as_ref()?.readers.min_age_ms)
            .map(|warning| warning.to_string())
    }

    pub(crate) fn adds_finalizer(&self) -> bool {
        self.actions.first() == Some(&PlannedAction::AddFinalizer)
    }

    /// Whether it asks storage to begin a `deletionDelay`.
    pub(crate) fn begins_delay(&self) -> bool {
        let mut actions = self.actions.iter();
        actions.any(|action| matches!(action, PlannedAction::Delete(request) if request.delay_ms.is_some()))
    }

    /// Blocks a deletion of data that cannot be confirmed.
    pub(crate) fn delete_nothing(&mut self, why: &str) {
        let deletes = |action: &PlannedAction| matches!(action, PlannedAction::Delete(request) if request.policy != Some(DeletionPolicy::Retain) || request.delay_ms.is_some());
        if self.actions.iter().any(deletes) {
            let message = format!(
                "deletion blocked: {why}. To release this resource and keep the data, set spec.deletionPolicy to Retain"
            );
            *self = Self::blocked(Reason::DeletionUnconfirmed, message);
        }
    }

    /// Plans what brings a topic that exists to its desired state. Without a new generation, a difference is drift.
    fn update(&mut self, mut desired: DesiredTopic, found: &ObservedTopic, input: &PlanInput<'_>) {
        let ownership = input.ownership;
        if let Some(decrease) = spec_rules::partition_decrease(desired.partitions, found.partition_count()) {
            self.partition_decrease = Some(decrease.message);
            desired.partitions = None;
        }
        if let Ownership::Orphaned(owner) | Ownership::Moved(owner) = ownership {
            desired.takes_over = Some(owner.uid.clone());
        }
        if matches!(
            ownership,
            Ownership::Unowned | Ownership::Orphaned(_) | Ownership::Moved(_)
        ) {
            self.adopts = Some(records(found)).filter(|records| *records > 0);
        }
        self.former_min_age_ms = found.readers_policy.min_age_ms;
        let settings = differences(&desired, found);
        let is_explained = is_pending(&desired, found)
            || found
                .probation
                .as_ref()
                .is_some_and(ObservedProbation::has_failed);
        if *ownership == Ownership::Ours && !input.topic.is_edited() && !is_explained {
            self.drift = settings.clone();
        }
        if needs_apply(&desired, found, ownership, &settings) {
            let is_repair = !self.drift.is_empty() || continues_repair(&desired, found);
            let origin = if is_repair {
                Origin::DriftRepair
            } else {
                Origin::Edit
            };
            self.apply(desired, origin.request_id(&input.request_id));
        }
    }

    /// Pauses trim and a pending change in the engine, which would otherwise go on with them by itself.
    fn freeze(&mut self, input: &PlanInput<'_>) {
        let ours = input
            .observation
            .topic()
            .filter(|_| *input.ownership == Ownership::Ours);
        let acts = |found: &ObservedTopic| found.pending.is_some() || found.trim.is_some();
        if let Some(found) = ours.filter(|found| acts(found) && !found.paused) {
            self.apply(frozen(input.us, found), input.request_id.clone());
        }
    }

    fn apply(&mut self, mut desired: DesiredTopic, request_id: String) {
        desired.request_id = request_id;
        self.actions.push(PlannedAction::Apply(Box::new(desired)));
    }
}

/// The present state, paused: with the pending change if there is one, else with the settings in force.
pub(crate) fn frozen(us: &Owner, found: &ObservedTopic) -> DesiredTopic {
    let mut frozen = DesiredTopic {
        owner: Some(us.clone()),
        paused: true,
        ..found.as_desired()
    };
    if let Some(pending) = found.pending.as_ref().filter(|pending| !pending.deletion) {
        frozen.config.clone_from(&pending.config);
        frozen.partition_config.clone_from(&pending.partition_config);
    }
    frozen
}

/// Why nothing of the Topic can be applied.
fn blocked_by_observation(input: &PlanInput<'_>) -> Option<NotApplied> {
    let topic = input.topic;
    let name = topic.topic_name();
    let status = topic.status.as_ref();
    if let Some(before) = status.and_then(|status| status.topic_name.as_deref())
        && before != name
    {
        let (from, to) = (before.to_owned(), name.to_owned());
        return Some(SpecRejection::Renamed { from, to }.into());
    }
    match input.observation {
        Observation::Unreachable(blocked) => return Some(blocked.clone()),
        Observation::Refused(problem) => return Some(blocked_by_storage(problem)),
        Observation::Missing | Observation::Found(_) => {}
    }
    let name = name.to_owned();
    match input.ownership.clone() {
        Ownership::Other(owner) => Some(SpecRejection::Owned { name, owner }.into()),
        Ownership::Unverified(owner, why) => {
            let message = format!(
                "topic {name} belongs to Topic {}/{}, and the operator cannot check whether that one still exists: {why}",
                owner.namespace, owner.name
            );
            Some(NotApplied::new(Reason::Conflict, message))
        }
        Ownership::Orphaned(owner) if !may_succeed(topic, input.us, &owner) => {
            Some(SpecRejection::Retained { name, owner }.into())
        }
        Ownership::Unowned | Ownership::Ours | Ownership::Orphaned(_) | Ownership::Moved(_) => topic
            .is_paused()
            .then(|| NotApplied::new(Reason::Paused, PAUSED_MESSAGE)),
    }
}

/// Whether `topic`, which `us` identifies, gets the records that were kept for `former`. Only a resource of the same
/// name does without `spec.adopt`.
pub(crate) fn may_succeed(topic: &Topic, us: &Owner, former: &Owner) -> bool {
    former.has_name_of(us) || topic.spec.adopt == Some(true)
}

fn decide_deletion(input: &PlanInput<'_>) -> ReconcilePlan {
    let (topic, us, observation, ownership) = (input.topic, input.us, input.observation, input.ownership);
    let mut plan = ReconcilePlan::default();
    if !has_finalizer(topic) {
        return plan;
    }
    let policy = topic.deletion_policy();
    let delay_ms = match desired::deletion_delay_ms(topic) {
        Ok(delay_ms) => delay_ms,
        Err(violations) => return ReconcilePlan::blocked(Reason::Invalid, sentence(&violations)),
    };
    let owned = *ownership == Ownership::Ours;
    let deleted = observation
        .topic()
        .filter(|_| owned && policy == DeletionPolicy::Delete && !topic.is_paused());
    let mut readers = match deleted
        .map(|found| desired::readers_of_deletion(topic, us, &found.readers_policy))
        .transpose()
    {
        Ok(readers) => readers,
        Err(violations) => return ReconcilePlan::blocked(Reason::Invalid, sentence(&violations)),
    };
    if let (Some(readers), Some(found)) = (&mut readers, deleted)
        && AcceptedLoss::of_deletion().is_open_on(topic, &found.acceptances.spent)
    {
        readers.accept_loss();
    }
    let delete = || {
        PlannedAction::Delete(Box::new(DeleteTopic {
            readers: readers.clone(),
            owner: us.uid.clone(),
            // An engine that knows no delay then keeps the topic.
            policy: Some(delay_ms.map_or(policy, |_| DeletionPolicy::Retain)),
            delay_ms,
            request_id: input.request_id.clone(),
            ..DeleteTopic::default()
        }))
    };
    match (policy, observation) {
        // Retain depends on storage only where that may have begun a delay.
        (DeletionPolicy::Retain, _) => {
            // The policy may have been changed between the start of a delay and the removal of the finalizer.
            let is_delayed = observation
                .topic()
                .is_some_and(|found| found.deletion_due_ms.is_some())
                && matches!(ownership, Ownership::Orphaned(former) if former.uid == us.uid);
            plan.actions
                .extend((owned || is_delayed || may_be_delayed(topic)).then(delete));
            plan.actions.push(PlannedAction::RemoveFinalizer);
            if let (Observation::Unreachable(blocked), true) = (observation, may_be_delayed(topic)) {
                let message = format!(
                    "{}; the deletionDelay may have begun, so this resource stays until that can be taken back",
                    blocked.message
                );
                plan.blocked = Some(NotApplied::new(blocked.reason, message));
            }
        }
        (DeletionPolicy::Delete, _) if topic.is_paused() => {
            plan.freeze(input);
            let message = "annotation tidemark.dev/paused is \"true\": remove it to go on with the deletion";
            plan.blocked = Some(NotApplied::new(Reason::Paused, message));
        }
        (DeletionPolicy::Delete, Observation::Unreachable(blocked)) => {
            let message = format!(
                "deletion blocked: {}; to release this resource and keep the data, set spec.deletionPolicy to Retain",
                blocked.message
            );
            plan.blocked = Some(NotApplied::new(blocked.reason, message));
        }
        (DeletionPolicy::Delete, Observation::Refused(problem)) => {
            plan.blocked = Some(blocked_by_storage(problem));
        }
        (DeletionPolicy::Delete, Observation::Missing | Observation::Found(_)) => {
            let found = observation.topic().is_some();
            plan.actions.extend((owned && found).then(delete));
            plan.actions.push(PlannedAction::RemoveFinalizer);
        }
    }
    plan
}

/// Whether storage may have been asked to begin the `deletionDelay` of a Topic.
pub(crate) fn may_be_delayed(topic: &Topic) -> bool {
    topic
        .metadata
        .labels
        .as_ref()
        .is_some_and(|labels| labels.contains_key(DELAY_LABEL))
}

/// Whether a resource that is being deleted stays until storage has deleted its topic, or has taken a delay back.
pub(crate) fn deletion_awaits_storage(topic: &Topic) -> bool {
    topic.deletion_policy() == DeletionPolicy::Delete || may_be_delayed(topic)
}

pub(crate) fn has_finalizer(topic: &Topic) -> bool {
    let mut finalizers = topic.metadata.finalizers.iter().flatten();
    finalizers.any(|finalizer| finalizer == FINALIZER)
}

fn sentence(violations: &Violations) -> String {
    const MOST: usize = 5;
    let listed = violations.listed.iter().take(MOST);
    let mut text: Vec<String> = listed.map(ToString::to_string).collect();
    if violations.count() > MOST {
        text.push(format!("and {} more", violations.count() - MOST));
    }
    text.join("; ")
}

fn records(topic: &ObservedTopic) -> i64 {
    let partitions = topic.partitions.iter();
    partitions
        .map(|partition| partition.log_end.saturating_sub(partition.log_start))
        .sum()
}

/// Settings in force that differ from those declared.
pub fn differences(desired: &DesiredTopic, found: &ObservedTopic) -> Vec<SettingChange> {
    let mut all = Vec::new();
    compare(&desired.config, &found.in_force.config, None, &mut all);
    let (no_overrides, no_values) = (Overrides::new(), EffectiveConfig::new());
    let declared = desired.partition_config.iter().map(|entry| entry.partition);
    let in_force = found
        .in_force
        .partition_config
        .iter()
        .map(|entry| entry.partition);
    let partitions: std::collections::BTreeSet<i32> = declared.chain(in_force).collect();
    for partition in partitions {
        let mut declared = desired.partition_config.iter();
        let declared = declared.find(|entry| entry.partition == partition);
        let mut in_force = found.in_force.partition_config.iter();
        let in_force = in_force.find(|entry| entry.partition == partition);
        compare(
            declared.map_or(&no_overrides, |entry| &entry.config),
            in_force.map_or(&no_values, |entry| &entry.config),
            Some(Inherited {
                partition,
                declared: &desired.config,
                in_force: &found.in_force.config,
            }),
            &mut all,
        );
    }
    all
}

/// Whether the topic has the declared settings, partitions and replicas, and no pending change.
pub fn is_in_force(desired: &DesiredTopic, found: &ObservedTopic) -> bool {
    differences(desired, found).is_empty()
        && found.pending.is_none()
        && spec_rules::replica_change(desired.replicas, found.replicas).is_none()
        && desired.accepts_unenforced_access == found.accepts_unenforced_access
        && desired
            .partitions
            .is_none_or(|count| count == found.partition_count())
}

/// What a partition has of its topic where it overrides nothing.
#[derive(Clone, Copy)]
struct Inherited<'a> {
    partition: i32,
    declared: &'a Overrides,
    in_force: &'a EffectiveConfig,
}

/// Compares the overrides of the topic, or those of a partition with what is `inherited` by it.
fn compare(
    declared: &Overrides,
    in_force: &EffectiveConfig,
    inherited: Option<Inherited<'_>>,
    all: &mut Vec<SettingChange>,
) {
    let partition = inherited.map(|inherited| inherited.partition);
    let source = partition.map_or(ValueSource::Topic, |_| ValueSource::Partition);
    let mut differs = |key: &str, from: Option<&String>, to: Option<&String>| {
        let from = from.or_else(|| Some(&inherited?.in_force.get(key)?.value));
        let to = to.or_else(|| inherited?.declared.get(key));
        let shown = |value: Option<&String>| value.cloned().unwrap_or_else(|| "default".to_owned());
        all.push(SettingChange {
            key: key.to_owned(),
            partition,
            from: shown(from),
            to: shown(to),
        });
    };
    for (key, value) in declared {
        let found = in_force.get(key);
        if found.is_none_or(|found| found.value != *value || found.source != source) {
            differs(key, found.map(|found| &found.value), Some(value));
        }
    }
    for (key, found) in in_force {
        if found.source == source && !declared.contains_key(key) {
            differs(key, Some(&found.value), None);
        }
    }
}

/// Whether exactly the declared settings are pending in the engine.
pub fn is_pending(desired: &DesiredTopic, found: &ObservedTopic) -> bool {
    let sorted = |entries: &[PartitionConfig]| {
        let overridden = entries.iter().filter(|entry| !entry.config.is_empty());
        let mut entries: Vec<_> = overridden.cloned().collect();
        entries.sort_by_key(|entry| entry.partition);
        entries
    };
    found.pending.as_ref().is_some_and(|pending| {
        !pending.deletion
            && pending.config == desired.config
            && sorted(&pending.partition_config) == sorted(&desired.partition_config)
    })
}

fn needs_apply(
    desired: &DesiredTopic,
    found: &ObservedTopic,
    ownership: &Ownership,
    settings: &[SettingChange],
) -> bool {
    let pending = is_pending(desired, found);
    *ownership != Ownership::Ours
        || found.paused
        || desired
            .partitions
            .is_some_and(|count| count != found.partition_count())
        || TopicPolicy::from(desired) != TopicPolicy::from(found)
        || !found.acceptances.is_declared_as(desired.accept_loss.as_deref())
        || desired.access != found.access
        || desired.accepts_unenforced_access != found.accepts_unenforced_access
        || (!settings.is_empty() && !pending)
        || (found.pending.is_some() && !pending)
}
