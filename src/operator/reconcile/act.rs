//! Carries out a plan: the stage of a reconciliation that changes a topic in storage.
use tidemark_core::contract::{Outcome, ProblemCode, Verdict};
use tidemark_core::failpoints::fail_point;
use tidemark_core::reason::Reason;
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::{Backend, StorageError};
use tidemark_resource::topic::Topic;
use tracing::debug;

use super::declaration::Declaration;
use super::observe::Observed;
use super::{Finalizer, Reconciler, suspension};
use crate::events::{self, TopicEvent};
use crate::plan::{self, Observation, PlannedAction, ReconcilePlan};

/// What came of a plan.
#[derive(Default)]
pub(super) struct Effects {
    /// The change of finalizers that is left for the source.
    pub finalizer: Option<Finalizer>,
    /// The last answer of storage, with the verdict of its guard.
    pub answer: Option<Result<Verdict, StorageError>>,
    /// The event of a deletion, whether it is done or blocked.
    pub deletion_event: Option<TopicEvent>,
    /// For a declaration that is rejected or in doubt, whether its topic was paused or raised instead.
    pub protection: Option<Result<bool, StorageError>>,
}

impl Effects {
    pub(crate) fn may_have_changed_topic(&self) -> bool {
        matches!(self.answer, Some(Ok(_))) || matches!(self.protection, Some(Ok(true)))
    }

    /// Whether storage has queued an edit of a topic that the Topic had before, and nothing else happened that only this
    /// reconciliation could report.
    pub(crate) fn only_queued_edit(&self, topic: &Topic, observed: &Observed, plan: &ReconcilePlan) -> bool {
        matches!(&self.answer, Some(Ok(verdict)) if verdict.is_queued() && verdict.not_applied.is_empty())
            && matches!(plan.actions[..], [PlannedAction::Apply(_)])
            && plan.weakened_min_age().is_none()
            && observed.is_ours()
            && observed
                .state
                .topic()
                .is_some_and(|found| found.pending.is_none())
            && topic.is_edited()
            && topic.topic_id().is_some()
    }

    /// Returns whether the source can let a deleted Topic go, which then needs no status.
    pub(crate) fn ends_deletion_of(&self, topic: &Topic) -> bool {
        topic.metadata.deletion_timestamp.is_some() && self.finalizer == Some(Finalizer::Remove)
    }
}

impl<S: Backend> Reconciler<S> {
    /// Carries out the plan, and protects the records of a topic whose declaration cannot be applied.
    pub(super) async fn act(
        &self,
        declaration: &Declaration<'_>,
        observed: &Observed,
        plan: &ReconcilePlan,
    ) -> Effects {
        let topic = declaration.topic;
        let mut effects = self.carry_out(topic, &plan.actions).await;
        if effects.ends_deletion_of(topic) {
            return effects;
        }
        if effects.answer.is_none() && observed.is_ours() {
            // Storage may have finished a change that an earlier reconciliation queued.
            effects.answer = self.storage.take_verdict(topic.topic_name()).map(Ok);
        }
        if declaration.doubt.is_some() || is_rejected(plan, effects.answer.as_ref()) {
            effects.protection = Some(Box::pin(self.protect(declaration, observed)).await);
        }
        effects
    }

    async fn carry_out(&self, topic: &Topic, actions: &[PlannedAction]) -> Effects {
        let name = topic.topic_name();
        let mut effects = Effects::default();
        for action in actions {
            match action {
                PlannedAction::AddFinalizer => effects.finalizer = Some(Finalizer::Add),
                PlannedAction::RemoveFinalizer => effects.finalizer = Some(Finalizer::Remove),
                PlannedAction::Apply(desired) => {
                    debug!(topic = name, partitions = desired.partitions, "apply topic");
                    effects.answer = Some(self.storage.apply(name, desired).await);
                    fail_point("reconcile::applied");
                }
                PlannedAction::Delete(request) => {
                    let result = self.storage.delete(name, request).await;
                    fail_point("reconcile::deleted");
                    let gone = gone(&result);
                    let blocked = || Some(events::deletion_held(&result.as_ref().ok()?.short_message()));
                    effects.deletion_event = gone.clone().or_else(blocked);
                    effects.answer = Some(result);
                    if gone.is_none() && plan::deletion_awaits_storage(topic) {
                        break;
                    }
                }
            }
        }
        effects
    }

    /// Pauses what the engine would go on deleting under an earlier declaration, and applies the raises of a Topic whose
    /// own settings are up to date. Returns whether the topic is paused or raised.
    async fn protect(
        &self,
        declaration: &Declaration<'_>,
        observed: &Observed,
    ) -> Result<bool, StorageError> {
        let Declaration { topic, us, .. } = *declaration;
        let storage = self.storage.as_ref();
        let is_engine = storage.kind() == StorageKind::Engine;
        // An engine that does not answer has all Topics reconciled when it is back.
        let has_answered = matches!(observed.state, Observation::Missing | Observation::Found(_));
        let is_paused = is_engine && has_answered && suspension::suspend(storage, topic, &us.uid).await?;
        let may_raise = declaration.doubts_only_rules && observed.is_ours();
        let is_raised = may_raise && Box::pin(suspension::raise(storage, topic, us)).await?;
        Ok(is_paused || is_raised)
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
