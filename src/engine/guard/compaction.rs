//! What a change does to compaction. Pure: the logs are read through [`TopicLogs`].
//!
//! A lower `min.compaction.lag.ms`, and `compact` where there was none, are an age limit for superseded records.
//! Which records are superseded is not looked up: any unread record that is too old counts as one that may go.
use std::collections::BTreeSet;

use tidemark_core::contract::ReadersPolicy;
use tidemark_core::decision::{KeyLoss, LogFacts};
use tidemark_core::retention::{
    CheckPeriod, KeyRetention, KeyRetentionChange, ProjectedPartition, Reader, Rules, counted_readers,
};
use tidemark_core::settings::{CleanupPolicy, TopicSettings};

use super::logs::TopicLogs;
use crate::topics::record::Layers;

/// What a change of settings does to the compaction of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct CompactionChange {
    /// The new `min.compaction.lag.ms`, where superseded records go sooner.
    lag_ms: Option<i64>,
    /// The new `delete.retention.ms`, where it is lower.
    tombstones_ms: Option<i64>,
    pub adds_compact: bool,
}

impl CompactionChange {
    pub fn from_settings(before: &TopicSettings, after: &TopicSettings) -> Self {
        let (old, new) = (before.cleanup_policy, after.cleanup_policy);
        let adds_compact = new.compact && !old.compact;
        let (lag_ms, tombstones_ms) = (after.min_compaction_lag_ms, after.delete_retention_ms);
        Self {
            lag_ms: (adds_compact || new.compact && lag_ms < before.min_compaction_lag_ms).then_some(lag_ms),
            tombstones_ms: (new.compact && tombstones_ms < before.delete_retention_ms)
                .then_some(tombstones_ms),
            adds_compact,
        }
    }

    /// `None` where the settings of the partition cannot be read.
    pub fn between(before: &Layers, after: &Layers, partition: i32) -> Option<Self> {
        let (before, after) = (before.settings(partition).ok()?, after.settings(partition).ok()?);
        Some(Self::from_settings(&before, &after))
    }

    /// The age from which the cleaner may remove an unread record that it would have kept. `keeps_tombstones` is
    /// whether tombstones stay until they are read, whatever `delete.retention.ms` is.
    pub fn age_limit_ms(self, keeps_tombstones: bool) -> Option<i64> {
        let tombstones_ms = self.tombstones_ms.filter(|_| !keeps_tombstones);
        self.lag_ms.into_iter().chain(tombstones_ms).min()
    }
}

/// The part of a check that is about compaction.
#[derive(Debug, Clone, Default)]
pub(crate) struct CompactionCheck {
    pub logs: LogFacts,
    /// [`TopicRecord::was_compacted`](crate::topics::record::TopicRecord::was_compacted) once the change is
    /// applied.
    pub was_compacted: bool,
}

/// A change of settings, and the topic that it is checked on.
pub(crate) struct CompactionFacts<'a> {
    pub before: &'a Layers,
    pub after: &'a Layers,
    pub readers: &'a [Reader],
    pub policy: &'a ReadersPolicy,
    pub period: CheckPeriod,
    pub keeps_tombstones: bool,
    /// Whether the topic has `spec.trim` after the change: a limit by age too.
    pub trims: bool,
    /// Whether it is a table that is no longer compacted.
    pub was_compacted: bool,
    pub data: &'a dyn TopicLogs,
}

impl CompactionFacts<'_> {
    /// [`CompactionChange::age_limit_ms`] of one partition.
    pub fn age_limit_ms(&self, partition: i32) -> Option<i64> {
        CompactionChange::between(self.before, self.after, partition)?.age_limit_ms(self.keeps_tombstones)
    }
}

impl CompactionCheck {
    /// Adds to each of `projections` the offsets that the cleaner may remove sooner.
    pub fn widen(projections: &mut [ProjectedPartition], facts: &CompactionFacts<'_>) -> Self {
        if facts.before == facts.after && !facts.was_compacted {
            return Self::default();
        }
        let mut check = Self::default();
        let mut counted = None;
        for projection in projections {
            let partition = projection.partition;
            let (Ok(before), Ok(after)) = (facts.before.settings(partition), facts.after.settings(partition))
            else {
                continue;
            };
            let change = CompactionChange::from_settings(&before, &after);
            let (logs, policy) = (&mut check.logs, after.cleanup_policy);
            logs.is_compacted |= before.cleanup_policy.compact;
            logs.adds_compaction |= change.adds_compact;
            logs.cleanup = Some(
                logs.cleanup
                    .map_or(policy, |other| CleanupPolicy::either(other, policy)),
            );
            let all = projection.log_start..projection.log_end;
            let has_data = || !all.is_empty() && facts.data.last_data(partition, all).is_some();
            match KeyRetentionChange::between(
                keys_of(&before),
                facts.was_compacted,
                keys_of(&after),
                facts.trims,
            ) {
                KeyRetentionChange::None => {}
                KeyRetentionChange::Uncompacted => {
                    check.was_compacted = check.was_compacted || facts.was_compacted || has_data();
                }
                KeyRetentionChange::FirstLimit => {
                    logs.key_loss = logs.key_loss.or_else(|| has_data().then_some(KeyLoss::Limit));
                }
            }
            if let Some(limit_ms) = change.age_limit_ms(facts.keeps_tombstones) {
                logs.cleans_sooner = true;
                let readers =
                    counted.get_or_insert_with(|| counted_readers(facts.readers.to_vec(), facts.policy));
                let positions = readers
                    .iter()
                    .filter_map(|reader| reader.counted_position(partition, projection.log_end))
                    .map(|position| position.next_offset(projection.log_start));
                let end = too_old_to(
                    projection,
                    limit_ms,
                    &positions.collect(),
                    facts.period,
                    facts.data,
                );
                projection.take_to(end);
            }
        }
        check
    }
}

fn keys_of(settings: &TopicSettings) -> KeyRetention {
    KeyRetention {
        compact: settings.cleanup_policy.compact,
        rules: Rules::from(settings),
    }
}

/// The offset below which a reader at one of `positions` has a next batch that is older than `limit_ms` at the end of
/// `period`.
pub(super) fn too_old_to(
    projection: &ProjectedPartition,
    limit_ms: i64,
    positions: &BTreeSet<i64>,
    period: CheckPeriod,
    data: &dyn TopicLogs,
) -> i64 {
    let (partition, log_end) = (projection.partition, projection.log_end);
    // Without a lag the cleaner does not look at timestamps.
    if limit_ms == 0 {
        return log_end;
    }
    let end_ms = period.now_ms.saturating_add(period.headroom_ms.max(0));
    let young_ms = end_ms.saturating_sub(limit_ms).saturating_add(1).max(0);
    let first_young = data.first_since(partition, young_ms);
    let is_too_old = |&&position: &&i64| {
        position < log_end
            && match data.timestamp_from(partition, position) {
                Some(timestamp) => timestamp < young_ms,
                None => data.last_data(partition, position..log_end).is_some(),
            }
    };
    match positions.iter().rev().find(is_too_old) {
        None => positions
            .first()
            .map_or(first_young, |slowest| first_young.min(*slowest)),
        Some(position) if *position < first_young => first_young,
        // Timestamps are out of order: where the old ones end is not known.
        Some(_) => log_end,
    }
}
