//! When a lowering goes on probation, and what follows when a pass finds that a reader needs the former limits.
//!
//! The passes keep the records, whatever becomes of this. A failure only makes the settings and the status say so.
use tidemark_core::contract::{OnLoss, ReaderNeed, Verdict};
use tidemark_core::keys::effects::limits;
use tidemark_core::probation::Probation;
use tidemark_core::settings::Overrides;

use super::pending::{Pending, PendingRecord, PendingTarget};
use super::pending_runner::PendingRunner;
use super::transition::{ChangeFacts, PendingUpdate, Transition};
use crate::guard::layers::{distinct_partitions, with_higher_limits};
use crate::refusal::Refusal;
use crate::topics::promises::{FormerLimits, rules};
use crate::topics::record::{Layers, TopicRecord};

/// The limits of a declaration, by which its failures are recognised.
pub(crate) fn declared_limits(target: &PendingTarget) -> Overrides {
    let layers = target.layers(&Overrides::new());
    let of_partitions = layers.partition_config.iter().flat_map(|(partition, own)| {
        let own = limits(own).into_iter();
        own.map(move |(key, value)| (format!("{partition}/{key}"), value))
    });
    of_partitions.chain(limits(&layers.config)).collect()
}

impl FormerLimits {
    /// Whether they keep any record that `in_force` would delete.
    fn keep_more_than(&self, in_force: &Layers) -> bool {
        distinct_partitions(&self.layers, in_force).any(|partition| {
            let former = self.on(in_force, partition, 0).before;
            former.is_lowered_by(&rules(in_force, partition))
        })
    }

    /// Notes that `in_force` applies from these log ends on.
    fn note_segments(&mut self, in_force: &Layers, log_ends: &[i64]) {
        let mut partitions = distinct_partitions(&self.layers, in_force);
        let is_smaller =
            |partition| rules(in_force, partition).rolls_sooner_than(&rules(&self.layers, partition));
        if self.smaller_from.is_empty() && partitions.any(is_smaller) {
            self.smaller_from = log_ends.to_vec();
        }
    }

    fn or_higher(&self, later: &Self) -> Self {
        let first_smaller = [self, later].into_iter().find(|one| !one.smaller_from.is_empty());
        Self {
            layers: with_higher_limits(&later.layers, &self.layers),
            smaller_from: first_smaller.map_or_else(Vec::new, |one| one.smaller_from.clone()),
        }
    }
}

/// Follows a change that has made `record` of the one in `facts`, and that `is_in_force` as a whole. An accepted loss
/// ends every probation, so that a full disk has a way out.
pub(super) fn note_change(record: &mut TopicRecord, facts: &ChangeFacts<'_>, is_in_force: bool) {
    let evaluation = facts.evaluation;
    let accepts_loss = evaluation.decision.facts().policy.on_loss == OnLoss::Allow;
    if record.readers.on_loss == OnLoss::Allow || (accepts_loss && is_in_force) {
        record.probation = Probation::default();
        return;
    }
    if record.layers == facts.record.layers && record.before == facts.record.before {
        return;
    }
    let in_force = &record.layers;
    for lowering in &mut record.probation.lowerings {
        lowering.former.note_segments(in_force, &evaluation.log_ends);
    }
    if !is_in_force {
        return;
    }
    // Small segments outlast the setting that has made them.
    record
        .probation
        .retain(|former| former.keep_more_than(in_force) || !former.smaller_from.is_empty());
    let mut former = FormerLimits {
        layers: facts.record.baseline().clone(),
        smaller_from: Vec::new(),
    };
    if former.keep_more_than(in_force) {
        // The steps of a clamp may have made smaller segments at any offset.
        let unknown_ends = vec![i64::MAX; evaluation.log_ends.len()];
        former.note_segments(&facts.record.layers, &unknown_ends);
        former.note_segments(in_force, &evaluation.log_ends);
        let logs = Vec::from_iter(
            evaluation
                .log_ends
                .iter()
                .map(|end| (*end < i64::MAX).then_some(0..*end)),
        );
        let readers = (&evaluation.readers[..], &logs[..]);
        record
            .probation
            .begin(former, readers, facts.now_ms, FormerLimits::or_higher);
    }
}

/// What a pass finds of a topic on probation.
#[derive(Debug)]
pub(crate) struct Review {
    /// The probation after the positions and the time of the pass.
    pub probation: Probation<FormerLimits>,
    /// The greatest need of a reader for which the pass has to keep a record.
    pub kept_for: Option<ReaderNeed>,
    /// The greatest need beyond the limits of a change that is blocked again.
    pub beyond_declared: Option<ReaderNeed>,
    pub now_ms: i64,
}

/// The record after a review, and the change that is pending again if the former limits return.
fn reviewed(
    record: &TopicRecord,
    pending: Option<&PendingRecord>,
    review: Review,
) -> (TopicRecord, Option<PendingRecord>) {
    let mut after = TopicRecord {
        probation: review.probation,
        ..record.clone()
    };
    let target = pending.map_or_else(
        || PendingTarget::Settings {
            config: record.layers.config.clone(),
            partition_config: record.layers.partition_config.clone(),
        },
        |pending| pending.target.clone(),
    );
    // Without a Topic that is in effect there is no change to block, and the passes alone keep the records.
    if record.owner.is_none() || record.paused || target == PendingTarget::Deletion {
        return (after, None);
    }
    let former = after.probation.running(review.now_ms);
    let restored = former.fold(record.baseline().clone(), |layers, lowering| {
        with_higher_limits(&layers, &lowering.former.layers)
    });
    let kept_for = review.kept_for.filter(|_| restored != *record.baseline());
    let goes_back = kept_for.is_some();
    if let Some(need) = kept_for.or(review.beyond_declared) {
        after
            .probation
            .fail(need, &declared_limits(&target), review.now_ms);
    }
    if !goes_back {
        return (after, None);
    }
    (after.layers, after.before, after.last_applied_ms) = (restored, None, review.now_ms);
    let pending = pending
        .cloned()
        .unwrap_or_else(|| PendingRecord::new(target, "", review.now_ms));
    (after, Some(pending))
}

impl PendingRunner {
    /// Stores what a pass has found of a topic that had the record `seen`. If that has changed since, the next pass
    /// reviews it again.
    ///
    /// # Errors
    /// It cannot be stored. The passes go on keeping the records.
    pub(crate) fn review_probation(&self, seen: &TopicRecord, review: Review) -> Result<(), Refusal> {
        if review.probation == seen.probation && review.kept_for.is_none() && review.beyond_declared.is_none()
        {
            return Ok(());
        }
        let (guard, name) = (&self.guard, seen.name.as_str());
        let lock = guard.topics.lock()?;
        let Some(topic) = guard
            .topics
            .catalog
            .by_id(seen.id)
            .filter(|topic| topic.record == *seen)
        else {
            return Ok(());
        };
        let earlier = guard.pending.get(name);
        let (record, pending) = reviewed(seen, earlier.as_ref().map(|pending| &pending.record), review);
        if record == *seen {
            return Ok(());
        }
        // First, or the operator would take the former limits for another client's change.
        if let Some(pending) = &pending {
            let unchecked = Verdict::queued(format!("{name}: a reader needs the former limits"));
            guard
                .pending
                .put(name, Pending::restored(pending.clone(), unchecked));
        }
        let update = pending.map_or(PendingUpdate::Keep, PendingUpdate::Put);
        if let Err(refusal) =
            guard.commit_unchecked(&lock, &topic, Transition::of_record(record, update, None))
        {
            match earlier {
                Some(earlier) => guard.pending.put(name, earlier),
                None => _ = guard.pending.remove(name),
            }
            return Err(refusal);
        }
        drop(lock);
        guard.events.wake(name, seen.owner.as_ref());
        self.recheck(name)
    }
}
