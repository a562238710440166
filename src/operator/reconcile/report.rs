//! The last stage of a reconciliation: the status and events that the source writes, and when it reconciles again.
use std::time::Duration;

use tidemark_core::contract::{Outcome, ProblemCode};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Backend;
use tidemark_resource::conditions::{self, ConditionStatus, Finding, READY, RECONCILING, STALLED};
use tidemark_resource::status::TopicStatus;
use tidemark_resource::topic::Topic;
use tracing::warn;

use super::act::Effects;
use super::{Next, Reconciler, Reconciliation};
use crate::events::{self, TopicEvent};
use crate::plan::{Observation, ReconcilePlan};
use crate::status::throttle::{self, StatusDifference};
use crate::status::{self, Facts};

/// How often a Topic in conflict, or with a blocked deletion, is reconciled: no watch reports what ends
/// either.
pub(super) const CONFLICT_INTERVAL: Duration = Duration::from_secs(15);
/// How long the status reports a missing topic before it is created again.
const MISSING_AFTER: Duration = Duration::from_secs(1);

impl<S: Backend> Reconciler<S> {
    pub(super) fn report(
        &self,
        topic: &Topic,
        plan: &ReconcilePlan,
        effects: Effects,
        after: &Observation,
        stats_after: Duration,
    ) -> Reconciliation {
        let facts = Facts {
            topic,
            plan,
            storage: self.storage.kind(),
            after,
            answer: effects.answer.as_ref(),
            now_ms: self.clock.wall_ms(),
        };
        let (mut status, mut brief) = status::status(&facts, self.storage.volume_demand());
        if let Some(blocked) = &effects.deletion_event {
            report_blocked_deletion(&mut status, blocked, &facts);
            // `Ready` is about the deletion now.
            brief.message.clear();
        }
        let difference = throttle::compare(topic.status.as_ref(), &status);
        let defers_stats = difference == StatusDifference::Stats && !stats_after.is_zero();
        let writes_status = difference != StatusDifference::None && !defers_stats;

        let mut events = events::events(plan, facts.answer, topic.status.as_ref(), &status, &brief);
        if difference == StatusDifference::Facts {
            events.extend(effects.deletion_event);
        }

        let mut next = match next(&facts, &status) {
            Next::Settled if topic.metadata.deletion_timestamp.is_some() => Next::After(CONFLICT_INTERVAL),
            Next::Settled if defers_stats => Next::After(stats_after),
            next => next,
        };
        if let Some(Err(error)) = effects.protection {
            warn!(topic = topic.topic_name(), %error, "cannot pause or raise a topic whose declaration is not valid");
            next = Next::Retry;
        }
        Reconciliation {
            finalizer: effects.finalizer,
            result: result(&facts, &status),
            awaits_result: status
                .condition(READY)
                .is_some_and(|ready| ready.reason == Reason::Progressing),
            status: writes_status.then_some(status),
            events,
            next,
        }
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
            Some(ProblemCode::Conflict | ProblemCode::NameCollision) => Next::After(CONFLICT_INTERVAL),
            _ => Next::Retry,
        };
    }
    let drift = status
        .condition(conditions::RETENTION_APPLIED)
        .is_some_and(|condition| condition.reason == Reason::Drift);
    match facts.plan.blocked.as_ref().map(|blocked| blocked.reason) {
        Some(Reason::Conflict | Reason::NameCollision) => Next::After(CONFLICT_INTERVAL),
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
        Some(Ok(verdict)) if verdict.is_queued() => "retry",
        Some(Ok(verdict)) if verdict.verdict == Outcome::Refused => "refused",
        Some(Ok(_)) => "applied",
        None if facts.plan.blocked.is_some() => "blocked",
        None if status.plan.is_some() => "refused",
        None => "settled",
    }
}
