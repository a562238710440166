//! What the pending change of a topic adds to the check of the next one, and what it has to remember for that. Pure.
use tidemark_core::contract::{ChangeHistory, Outcome};
use tidemark_core::keys::effects::{decide_alike, deciding_overrides};
use tidemark_core::origin::Origin;
use tidemark_core::reason::Reason;

use super::pending::{PendingRecord, PendingTarget};
use super::probation::declared_limits;
use super::transition::{Change, PendingUpdate, Transition};
use crate::topics::record::TopicRecord;

/// The history is reset only when the Topic declares new settings. Otherwise a Kafka client could apply the
/// change that is blocked for the Topic.
pub(super) fn change_history(
    change: &Change,
    pending: Option<&PendingRecord>,
    record: &TopicRecord,
) -> ChangeHistory {
    let acceptances = &record.acceptances;
    let target = match change {
        Change::Declare(declared) => Some(&declared.target),
        Change::Resume(_) => pending.map(|pending| &pending.target),
        _ => None,
    };
    let failure = target.and_then(|target| record.probation.failure_of(&declared_limits(target)));
    let is_repair = |request_id: &str| Origin::of_request(request_id).is_repair();
    let awaits_reader = pending.is_some_and(|pending| match change {
        Change::Declare(declared) => {
            pending.awaits_reader && has_same_limits(&declared.target, &pending.target)
        }
        _ => pending.awaits_reader,
    });
    let pending = pending.filter(|pending| match change {
        Change::Declare(declared) => declared.target == pending.target,
        _ => true,
    });
    let continues_repair = pending.is_some_and(|pending| is_repair(&pending.request_id));
    ChangeHistory {
        awaits_reader,
        failed_probation: failure,
        sets_back: match change {
            Change::Declare(declared) => continues_repair || is_repair(&declared.request_id),
            Change::Resume(_) => continues_repair,
            _ => false,
        },
        accepts_loss: match change {
            Change::Declare(declared) => acceptances.unspent(declared.accept_loss.as_deref()).is_some(),
            Change::Resume(_) => acceptances.open.is_some(),
            _ => false,
        },
    }
}

fn has_same_limits(one: &PendingTarget, other: &PendingTarget) -> bool {
    match (one, other) {
        (
            PendingTarget::Settings {
                config,
                partition_config,
            },
            PendingTarget::Settings {
                config: other_config,
                partition_config: other_partitions,
            },
        ) => {
            decide_alike(config, other_config)
                && deciding_overrides(partition_config) == deciding_overrides(other_partitions)
        }
        _ => one == other,
    }
}

/// Stores with a pending change that it is blocked for want of a reader, and has the event of a repair say what it is.
pub(super) fn note(transition: &mut Transition, history: &ChangeHistory, pending: Option<&PendingRecord>) {
    if history.sets_back && transition.verdict.verdict == Outcome::Applied {
        for (_, message) in &mut transition.events {
            message.insert_str(0, "a change by another client is set back: ");
        }
    }
    let verdict = &transition.verdict;
    if !verdict.pending || (verdict.verdict, verdict.reason) != (Outcome::Refused, Reason::NoReadersKnown) {
        return;
    }
    match (&mut transition.pending, pending) {
        (PendingUpdate::Put(record), _) => record.awaits_reader = true,
        (PendingUpdate::Keep, Some(record)) if !record.awaits_reader => {
            transition.pending = PendingUpdate::Put(PendingRecord {
                awaits_reader: true,
                ..record.clone()
            });
        }
        _ => {}
    }
}
