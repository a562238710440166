//! The deletion of a Topic resource: its topic is released, kept for a while, or deleted through the guard.
use std::sync::Arc;

use tidemark_core::contract::{
    DeleteTopic, EventKind, Outcome, OwnedTopic, PlanQuery, ReadersPolicy, Verdict,
};
use tidemark_core::deletion::{describe_delay, describe_pending};
use tidemark_core::reason::Reason;
use tidemark_core::spec_rules::DeletionEffect;

use super::Guard;
use super::declare::check_declared;
use super::transition::{Change, DeletedBy, PendingUpdate, Transition};
use crate::refusal::Refusal;
use crate::topics::catalog::TopicState;
use crate::topics::record::TopicRecord;
use crate::topics::registry::TopicLock;

impl Guard {
    /// The resource of a topic is deleted. With `Retain` the topic stays, without an owner; with `Delete` it
    /// is deleted once a delay is over and no reader is behind. Blocks.
    ///
    /// # Errors
    /// The topic belongs to another resource, or nothing can be stored.
    pub fn delete(&self, name: &str, request: &DeleteTopic) -> Result<Verdict, Refusal> {
        let lock = self.topics.lock()?;
        let Some(mut topic) = self.topics.catalog.by_name(name) else {
            let message = format!("{name}: topic does not exist, nothing to delete");
            return Ok(Verdict::unchanged(message));
        };
        let effect = request.effect(topic.record.deletion_policy, topic.record.deletion_delay_ms)?;
        request
            .readers
            .iter()
            .try_for_each(|readers| check_declared(&readers.declared))?;
        if !request.dry_run {
            if let Some(verdict) = already_released(&topic.record, &request.owner)? {
                return Ok(verdict);
            }
            if let Some(readers) = request
                .readers
                .as_ref()
                .filter(|_| effect != DeletionEffect::Release)
            {
                topic = self.declare_readers(&lock, topic, readers)?;
            }
            let record = &topic.record;
            let times = self.checker.clock_guard.times_for_verdict();
            let stays = |outcome, reason, due_ms| {
                let message = format!("{name}: {}", describe_pending(due_ms, times.now_ms));
                Ok(answer(record, outcome, reason, message))
            };
            match (effect, record.deletion_due_ms) {
                (DeletionEffect::Release, _) => return self.commit_unchecked(&lock, &topic, release(record)),
                (DeletionEffect::Delay(delay_ms), None) => {
                    // When two times may be right, the later one is used, because it shortens no delay.
                    let now_ms = times.now_ms.max(times.or_ms.unwrap_or(i64::MIN));
                    return self.commit_unchecked(&lock, &topic, delay(record, delay_ms, now_ms));
                }
                (DeletionEffect::Delay(_), Some(due_ms)) => {
                    return stays(Outcome::Unchanged, Reason::Applied, due_ms);
                }
                (DeletionEffect::Delete, Some(due_ms)) if times.now_ms < due_ms => {
                    return stays(Outcome::Refused, Reason::DeletionUnconfirmed, due_ms);
                }
                (DeletionEffect::Delete, _) => {}
            }
        }
        let by = DeletedBy::Resource(request.request_id.clone());
        let plan = request.dry_run.then(PlanQuery::default);
        self.change_or_plan(
            &lock,
            &topic,
            (Change::Delete(by), request.readers.as_ref()),
            plan,
        )
    }

    /// Stores what is declared for a topic while it is being deleted, for the pending deletion and for Kafka
    /// clients.
    fn declare_readers(
        &self,
        lock: &TopicLock<'_>,
        topic: Arc<TopicState>,
        readers: &ReadersPolicy,
    ) -> Result<Arc<TopicState>, Refusal> {
        if topic.record.readers == *readers {
            return Ok(topic);
        }
        let mut record = topic.record.clone();
        record.readers.clone_from(readers);
        self.commit_unchecked(
            lock,
            &topic,
            Transition::of_record(record, PendingUpdate::Keep, None),
        )?;
        self.topics.catalog.known(&topic.record.name)
    }

    /// The topics whose delay is over, by the earlier time while the clock is in doubt.
    pub fn due_deletions(&self) -> Vec<OwnedTopic> {
        let now_ms = self.checker.clock_guard.now_for_verdict();
        let topics = self.topics.catalog.snapshot();
        let records = topics.iter().map(|topic| &topic.record);
        records
            .filter(|record| record.deletion_due_ms.is_some_and(|due_ms| due_ms <= now_ms))
            .filter_map(|record| {
                Some(OwnedTopic {
                    topic: record.name.clone(),
                    owner: record.retained_for.clone()?,
                })
            })
            .collect()
    }
}

fn answer(record: &TopicRecord, outcome: Outcome, reason: Reason, message: String) -> Verdict {
    let mut verdict = Verdict::of(outcome, reason, message);
    record.describe(&mut verdict);
    verdict
}

/// The answer to the deletion of resource `uid` if it has no say on the topic any more: the topic never had an
/// owner, or this very request released it and the answer was lost.
///
/// # Errors
/// The topic belongs to another resource.
fn already_released(record: &TopicRecord, uid: &str) -> Result<Option<Verdict>, Refusal> {
    let name = &record.name;
    let deleting = record.deletion_due_ms.and(record.retained_for.as_ref());
    match record.owner.as_ref().or(deleting) {
        Some(owner) if owner.uid == uid => Ok(None),
        Some(owner) => Err(Refusal::Conflict {
            name: name.clone(),
            owner: owner.clone(),
        }),
        None => {
            let message = format!("{name}: topic has no owner, its data is kept");
            Ok(Some(answer(record, Outcome::Unchanged, Reason::Applied, message)))
        }
    }
}

/// The data is kept.
fn release(record: &TopicRecord) -> Transition {
    let mut released = without_owner(record);
    released.access.clear();
    released.accepts_unenforced_access = false;
    let message = format!(
        "{}: topic released by its owner, its data and settings are kept",
        record.name
    );
    reported(released, message)
}

/// The data is kept for a while. So are the access rules, without which no reader could catch up.
fn delay(record: &TopicRecord, delay_ms: i64, now_ms: i64) -> Transition {
    let mut delayed = without_owner(record);
    delayed.deletion_due_ms = Some(now_ms.saturating_add(delay_ms));
    reported(delayed, describe_delay(&record.name, delay_ms))
}

fn without_owner(record: &TopicRecord) -> TopicRecord {
    let mut released = record.clone();
    released.retained_for = released.owner.take().or(released.retained_for);
    (released.paused, released.deletion_due_ms) = (false, None);
    (released.trim, released.trim_edited_ms, released.max_age_ms) = (None, None, None);
    // Part of a change was in force only as long as its resource followed it.
    released.layers = record.baseline().clone();
    released.before = None;
    released.acceptances.open = None;
    released
}

fn reported(record: TopicRecord, message: String) -> Transition {
    let event = (EventKind::TopicChanged, message.clone());
    let mut transition = Transition::of_record(record, PendingUpdate::Drop, Some(event));
    transition.verdict.restate(message);
    transition
}
