//! One reconciliation of a Topic: observe, plan, act, observe again, report.
//!
//! Changes of the resource (finalizer, status, events) are returned to the source, which writes them; changes
//! of storage are made here. A reconciliation that is killed at any point leaves nothing that the next one
//! cannot continue.
pub mod due_deletions;
pub(crate) mod suspension;

use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{DeletionPolicy, NotApplied, Outcome, Owner, ProblemCode, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::telemetry::failpoints::fail_point;
use tracing::{debug, info, warn};

use super::events::{self, TopicEvent};
use super::figures::{self, StatusDifference};
use super::notes;
use super::plan::{self, Observation, Ownership, PlannedAction, ReconcilePlan};
use super::status::{self, Facts};
use crate::backend::storage::{Storage, StorageError};
use crate::resource::conditions::{self, ConditionStatus, Finding, READY, RECONCILING, STALLED};
use crate::resource::desired;
use crate::resource::status::TopicStatus;
use crate::resource::topic::Topic;

/// Whether a resource still exists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Existence {
    /// It does, with this uid.
    Exists,
    /// It does not, or another resource has its name.
    Gone,
    /// It does not, and has not let go of its topic: the resource that declares the topic now takes it over.
    Moved,
    Unknown(String),
}

/// Why a resource has a deletion mark.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removal {
    /// This resource was deleted: its deletion policy applies.
    Requested,
    /// What it is part of is being removed, with every Topic in it. No data is deleted for that.
    Uninstall(&'static str),
    /// This other resource, as `namespace/name`, declares its topic. The data is kept for it.
    Moved(String),
    /// Unknown, for this reason.
    Unconfirmed(String),
}

/// The resources that own topics.
pub trait Owners: Send + Sync {
    /// Whether the resource with this uid still exists. Reads the source itself, not a cache, which may be
    /// behind.
    fn exists(&self, owner: &Owner) -> impl Future<Output = Existence> + Send;

    /// Returns whether an owner of unknown existence is one that this source is not allowed to see, as is the owner in a
    /// restored copy of another installation's data. One that it merely cannot reach is not hidden.
    fn is_hidden(&self, _owner: &Owner) -> impl Future<Output = bool> + Send {
        std::future::ready(false)
    }

    /// Why this resource is being deleted. Called after its deletion mark was observed: what it is part of
    /// was marked before.
    fn removal(&self, owner: &Owner) -> impl Future<Output = Removal> + Send;

    /// Why the resource that is reconciled is only the last valid state of its declaration, if so.
    fn doubt(&self, _owner: &Owner) -> Option<NotApplied> {
        None
    }

    /// Returns whether the doubt is only about the rules, so that the settings of the resource are up to date.
    fn doubts_only_rules(&self, _owner: &Owner) -> bool {
        false
    }

    /// Stores on the resource that its delay is about to be requested, where `Retain` can still be set after that. If the
    /// answer is lost, the resource then waits until the delay is taken back.
    fn record_delay(&self, _topic: &Topic) -> impl Future<Output = Result<(), NotApplied>> + Send {
        std::future::ready(Ok(()))
    }

    /// How to end a blocked deletion and keep the topic, as a sentence for its report.
    fn how_to_keep(&self, _owner: &Owner) -> Option<String> {
        None
    }
}

/// A change of the resource's finalizers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Finalizer {
    Add,
    Remove,
}

/// When to reconcile again if no event does it earlier.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// At the next resync.
    Settled,
    /// After this time.
    After(Duration),
    /// With backoff, after an error.
    Retry,
}

/// What the source has to do after a reconciliation.
#[derive(Debug, Clone, PartialEq)]
pub struct Reconciliation {
    /// The change of finalizers, to be made first.
    pub finalizer: Option<Finalizer>,
    /// The status to write; `None` where the present one is up to date.
    pub status: Option<TopicStatus>,
    pub events: Vec<TopicEvent>,
    /// When to reconcile again.
    pub next: Next,
    /// The result for metrics: `settled`, `applied`, `refused`, `blocked`, `retry`, `deleted`.
    pub result: &'static str,
}

/// Shortest time between two writes of a status in which only positions and counts of records differ.
pub const FIGURES_EVERY: Duration = Duration::from_secs(10);
/// How often a Topic in conflict, or with a blocked deletion, is reconciled: no watch reports what ends
/// either.
const CONFLICT_EVERY: Duration = Duration::from_secs(15);
/// How long the status reports a missing topic before it is created again.
const MISSING_AFTER: Duration = Duration::from_secs(1);

const HIDDEN_OWNER: &str = "it may not read that namespace. To take the topic over with its records, as after a restore, \
                            set spec.adopt to true";

/// Reconciles Topics with one storage.
#[derive(Debug)]
pub struct Reconciler<S> {
    storage: Arc<S>,
    clock: Arc<dyn Clock>,
}

impl<S: Storage> Reconciler<S> {
    pub fn new(storage: Arc<S>, clock: Arc<dyn Clock>) -> Self {
        Self { storage, clock }
    }

    pub fn storage(&self) -> &Arc<S> {
        &self.storage
    }

    /// Reconciles a Topic, which `us` identifies as an owner. For `figures_after` from now the status is not
    /// written for positions and counts alone, see [`FIGURES_EVERY`].
    pub async fn reconcile(
        &self,
        topic: &Topic,
        us: &Owner,
        owners: &impl Owners,
        figures_after: Duration,
    ) -> Reconciliation {
        let deleting = topic.metadata.deletion_timestamp.is_some();
        let doubt = if deleting { None } else { owners.doubt(us) };
        let declares = !deleting && !topic.is_paused() && doubt.is_none();
        let desired = declares
            .then(|| desired::checked(topic, us.clone()).ok())
            .flatten();
        self.storage
            .confirm_trim(topic.topic_name(), us, desired.as_ref());
        if deleting && !plan::has_finalizer(topic) {
            return Reconciliation::quiet("deleted");
        }
        let removal = removal(topic, us, owners).await;
        let retained = matches!(removal, Removal::Uninstall(_) | Removal::Moved(_)).then(|| retained(topic));
        let retained = before_rename(topic).filter(|_| deleting).or(retained);
        let topic = retained.as_ref().unwrap_or(topic);
        let name = topic.topic_name();
        let before = self.observe(name).await;
        fail_point("reconcile::observed");
        let ownership = self.ownership(&before, topic, us, owners).await;
        if ownership == Ownership::Ours {
            self.storage.set_paused(name, topic.is_paused());
        }
        let is_in_doubt = doubt.is_some();
        let mut plan = match doubt {
            Some(doubt) => plan::in_doubt(topic, us, &before, &ownership, doubt),
            None => plan::decide(topic, us, &before, &ownership, || {
                uuid::Uuid::new_v4().to_string()
            }),
        };
        if let Removal::Unconfirmed(why) = removal {
            plan.delete_nothing(&why);
        }
        let is_final = deleting && topic.spec.deletion_delay.is_none();
        let how_to_keep = is_final.then(|| owners.how_to_keep(us)).flatten();
        if let (Some(blocked), Some(advice)) = (&mut plan.blocked, &how_to_keep) {
            blocked.message = events::with_ending(&blocked.message, advice);
        }
        fail_point("reconcile::decided");
        if plan.actions.first() == Some(&PlannedAction::AddFinalizer) {
            return Reconciliation {
                finalizer: Some(Finalizer::Add),
                next: Next::After(Duration::ZERO),
                ..Reconciliation::quiet("blocked")
            };
        }
        if plan.begins_delay()
            && !plan::may_be_delayed(topic)
            && let Err(error) = owners.record_delay(topic).await
        {
            warn!(
                topic = name,
                error = error.message,
                "cannot note that the deletionDelay of a Topic begins; retrying"
            );
            return Reconciliation {
                next: Next::Retry,
                ..Reconciliation::quiet("retry")
            };
        }
        let (mut done, answer) = self.act(topic, &plan.actions).await;
        if deleting && done.finalizer == Some(Finalizer::Remove) {
            return done;
        }
        if let (Some(blocked), Some(advice)) = (done.events.first_mut(), &how_to_keep) {
            blocked.note = events::with_ending(&blocked.note, advice);
        }
        // That of a change which an earlier apply left to the storage.
        let ended = || (ownership == Ownership::Ours).then(|| self.storage.take_verdict(name))?;
        let answer = answer.or_else(|| ended().map(Ok));
        let mut suspended = if is_in_doubt || is_rejected(&plan, answer.as_ref()) {
            self.suspend(topic, us, &before).await
        } else {
            Ok(false)
        };
        if is_in_doubt
            && owners.doubts_only_rules(us)
            && ownership == Ownership::Ours
            && let Ok(is_paused) = suspended
        {
            let raised = Box::pin(suspension::raise(self.storage.as_ref(), topic, us)).await;
            suspended = raised.map(|is_raised| is_raised || is_paused);
        }
        let after = match (&answer, &suspended) {
            (Some(Ok(_)), _) | (_, Ok(true)) => self.observe(name).await,
            _ => before,
        };
        let facts = Facts {
            topic,
            plan: &plan,
            after: &after,
            answer: answer.as_ref(),
            now_ms: self.clock.wall_ms(),
        };
        let status = status::status_on_volume(&facts, self.storage.volume_demand());
        let mut reconciliation = report(&facts, status, done, figures_after);
        if let Err(error) = suspended {
            warn!(topic = name, %error, "cannot pause or raise a topic whose declaration is not valid");
            reconciliation.next = Next::Retry;
        }
        reconciliation
    }

    /// An engine that does not answer has all Topics reconciled when it is back.
    async fn suspend(&self, topic: &Topic, us: &Owner, observed: &Observation) -> Result<bool, StorageError> {
        let is_engine = notes::storage_of(topic, observed.topic()) == StorageKind::Engine;
        match observed {
            Observation::Missing | Observation::Found(_) if is_engine => {
                suspension::suspend(self.storage.as_ref(), topic, &us.uid).await
            }
            _ => Ok(false),
        }
    }

    /// Carries out the actions; returns what is left for the source, and the last answer of storage.
    async fn act(
        &self,
        topic: &Topic,
        actions: &[PlannedAction],
    ) -> (Reconciliation, Option<Result<Verdict, StorageError>>) {
        let name = topic.topic_name();
        let mut done = Reconciliation::quiet("deleted");
        let mut answer = None;
        for action in actions {
            match action {
                PlannedAction::AddFinalizer => done.finalizer = Some(Finalizer::Add),
                PlannedAction::RemoveFinalizer => done.finalizer = Some(Finalizer::Remove),
                PlannedAction::Apply(desired) => {
                    debug!(topic = name, partitions = desired.partitions, "apply topic");
                    answer = Some(self.storage.apply(name, desired).await);
                    fail_point("reconcile::applied");
                }
                PlannedAction::Delete(request) => {
                    let result = self.storage.delete(name, request).await;
                    fail_point("reconcile::deleted");
                    let gone = gone(&result);
                    let blocked = || Some(events::deletion_blocked(result.as_ref().ok()?));
                    done.events.extend(gone.clone().or_else(blocked));
                    answer = Some(result);
                    if gone.is_none() && depends_on_storage(topic) {
                        break;
                    }
                }
            }
        }
        (done, answer)
    }

    async fn observe(&self, name: &str) -> Observation {
        match self.storage.observe(name).await {
            Ok(Some(found)) => Observation::Found(Box::new(found)),
            Ok(None) => Observation::Missing,
            Err(StorageError::Refused(problem)) => Observation::Refused(problem),
            Err(error) => Observation::Unreachable(plan::blocked_by_error(&error)),
        }
    }

    async fn ownership(
        &self,
        observation: &Observation,
        resource: &Topic,
        us: &Owner,
        owners: &impl Owners,
    ) -> Ownership {
        let Some(topic) = observation.topic() else {
            return Ownership::Unowned;
        };
        let Some(owner) = topic.owner.clone() else {
            let former = topic.retained_for.clone();
            return former.map_or(Ownership::Unowned, Ownership::Orphaned);
        };
        if owner.uid == us.uid {
            return Ownership::Ours;
        }
        if owner.is_namesake_of(us) {
            // Only one resource can have a name at a time, and that is this one.
            return Ownership::Orphaned(owner);
        }
        match owners.exists(&owner).await {
            Existence::Exists => Ownership::Other(owner),
            Existence::Gone => Ownership::Orphaned(owner),
            Existence::Moved => Ownership::Moved(owner),
            Existence::Unknown(error) => {
                // An engine has one operator. The brokers of a Kafka cluster also serve tenants that are hidden on purpose.
                let is_engine = notes::storage_of(resource, Some(topic)) == StorageKind::Engine;
                if is_engine && owners.is_hidden(&owner).await {
                    return match resource.spec.adopt {
                        Some(true) => Ownership::Orphaned(owner),
                        _ => Ownership::Unverified(owner, HIDDEN_OWNER.to_owned()),
                    };
                }
                let (name, namespace) = (&owner.name, &owner.namespace);
                warn!(
                    topic = topic.name,
                    owner = name,
                    namespace,
                    error,
                    "cannot check whether the owner of a topic exists"
                );
                Ownership::Unverified(owner, error)
            }
        }
    }
}

impl Reconciliation {
    fn quiet(result: &'static str) -> Self {
        Self {
            finalizer: None,
            status: None,
            events: Vec::new(),
            next: Next::Settled,
            result,
        }
    }
}

/// Whether storage is left with an earlier declaration than the present one.
fn is_rejected(plan: &ReconcilePlan, answer: Option<&Result<Verdict, StorageError>>) -> bool {
    let reason = plan.blocked.as_ref().map(|blocked| blocked.reason);
    matches!(
        reason,
        Some(Reason::Invalid | Reason::Immutable | Reason::DeletionUnconfirmed)
    ) || matches!(answer, Some(Err(error)) if error.code() == Some(ProblemCode::Invalid))
}

/// Adds status, events, result and the next time to what was `done`, whose events are about a deletion.
fn report(
    facts: &Facts<'_>,
    mut status: TopicStatus,
    done: Reconciliation,
    figures_after: Duration,
) -> Reconciliation {
    let before = facts.topic.status.as_ref();
    if let Some(blocked) = done.events.first() {
        report_blocked_deletion(&mut status, blocked, facts);
    }
    let difference = figures::compare(before, &status);
    let mut next = next(facts, &status);
    if next == Next::Settled && facts.topic.metadata.deletion_timestamp.is_some() {
        next = Next::After(CONFLICT_EVERY);
    }
    let write = match difference {
        StatusDifference::None => false,
        StatusDifference::Figures if figures_after.is_zero() => true,
        StatusDifference::Figures => {
            if next == Next::Settled {
                next = Next::After(figures_after);
            }
            false
        }
        StatusDifference::Facts => true,
    };
    let mut events = events::events(facts.plan, facts.answer, before, &status);
    if difference == StatusDifference::Facts {
        events.extend(done.events);
    }
    Reconciliation {
        finalizer: done.finalizer,
        result: result(facts, &status),
        status: write.then_some(status),
        events,
        next,
    }
}

/// Whether a resource that is being deleted stays until storage has deleted its topic, or has taken a delay back.
fn depends_on_storage(topic: &Topic) -> bool {
    topic.deletion_policy() == DeletionPolicy::Delete || plan::may_be_delayed(topic)
}

async fn removal(topic: &Topic, us: &Owner, owners: &impl Owners) -> Removal {
    if topic.metadata.deletion_timestamp.is_none() || !depends_on_storage(topic) {
        return Removal::Requested;
    }
    let removal = owners.removal(us).await;
    let (topic, namespace) = (&us.name, &us.namespace);
    match &removal {
        Removal::Requested => {}
        Removal::Uninstall(cause) => info!(
            topic,
            namespace, cause, "keeping the data of a Topic that is deleted by an uninstall"
        ),
        Removal::Moved(to) => info!(
            topic,
            namespace, to, "keeping the data of a topic that another Topic declares"
        ),
        Removal::Unconfirmed(error) => {
            warn!(
                topic,
                namespace, error, "cannot check why a Topic is being deleted"
            );
        }
    }
    removal
}

/// The same resource with `deletionPolicy: Retain`, which does not depend on the engine.
fn retained(topic: &Topic) -> Topic {
    let mut topic = topic.clone();
    topic.spec.deletion_policy = Some(DeletionPolicy::Retain);
    if let Some(labels) = &mut topic.metadata.labels {
        labels.remove(plan::DELAY_LABEL);
    }
    topic
}

/// The event of a topic that this resource no longer owns: it is deleted, released, missing, or owned by
/// another resource.
fn gone(result: &Result<Verdict, StorageError>) -> Option<TopicEvent> {
    match result {
        Ok(verdict) if verdict.verdict == Outcome::Refused => None,
        Ok(verdict) => Some(events::deleted(&verdict.message)),
        Err(error) => match error.code()? {
            ProblemCode::TopicNotFound | ProblemCode::Conflict => Some(events::deleted(&error.to_string())),
            _ => None,
        },
    }
}

/// Reports a blocked deletion in the same conditions as a blocked change of settings.
fn report_blocked_deletion(status: &mut TopicStatus, blocked: &TopicEvent, facts: &Facts<'_>) {
    let Some(Ok(verdict)) = facts.answer else { return };
    let before = facts.topic.status.as_ref();
    let before = before
        .and_then(|status| status.conditions.clone())
        .unwrap_or_default();
    let findings =
        [(READY, ConditionStatus::False), (STALLED, ConditionStatus::True)].map(|(kind, state)| {
            Finding::new(
                kind,
                state,
                verdict.reason,
                facts.topic.without_name(&blocked.note),
            )
        });
    let generation = facts.topic.metadata.generation.unwrap_or(0);
    let mut all = conditions::conditions(&before, &findings, generation, &status::time(facts.now_ms));
    let others = status.conditions.take().into_iter().flatten();
    all.extend(others.filter(|other| ![READY, STALLED, RECONCILING].contains(&other.kind.as_str())));
    status.conditions = Some(all);
}

fn next(facts: &Facts<'_>, status: &TopicStatus) -> Next {
    if let Some(Err(error)) = facts.answer {
        return match error.code() {
            Some(ProblemCode::Conflict | ProblemCode::NameCollision) => Next::After(CONFLICT_EVERY),
            _ => Next::Retry,
        };
    }
    let drift = status
        .condition(conditions::RETENTION_APPLIED)
        .is_some_and(|condition| condition.reason == Reason::Drift);
    match facts.plan.blocked.as_ref().map(|blocked| blocked.reason) {
        Some(Reason::Conflict | Reason::NameCollision) => Next::After(CONFLICT_EVERY),
        Some(Reason::TopicMissing) => Next::After(MISSING_AFTER),
        Some(Reason::Invalid | Reason::Immutable | Reason::Paused) => Next::Settled,
        Some(_) => Next::Retry,
        None if drift => Next::Retry,
        None => Next::Settled,
    }
}

fn result(facts: &Facts<'_>, status: &TopicStatus) -> &'static str {
    match facts.answer {
        Some(Err(_)) => "retry",
        Some(Ok(verdict)) if verdict.reason == Reason::Progressing => "retry",
        Some(Ok(verdict)) if verdict.verdict == Outcome::Refused => "refused",
        Some(Ok(_)) => "applied",
        None if facts.plan.blocked.is_some() => "blocked",
        None if status.plan.is_some() => "refused",
        None => "settled",
    }
}

/// A Topic whose `spec.topicName` was changed, with the name of the topic that it still owns. Its deletion
/// releases that topic and keeps the data, since the manifest does not name it.
fn before_rename(topic: &Topic) -> Option<Topic> {
    let owned = topic.status.as_ref()?.topic_name.as_deref()?;
    (owned != topic.topic_name()).then(|| {
        let mut topic = retained(topic);
        topic.spec.topic_name = Some(owned.to_owned());
        topic
    })
}

#[cfg(test)]
mod tests;
