//! The facts of one trim, from the offsets that a storage has found to be old and read.
use super::{Action, Facts};
use crate::contract::{ChangeHistory, ObservedTrim, OnLoss, ReadersPolicy, TrimPolicy};
use crate::retention::{ProjectedPartition, Reader, check_readers};
use crate::state_topics::restores_table;

/// What trim deletes of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionCut {
    pub partition: i32,
    pub log_start: i64,
    pub log_end: i64,
    /// The first offset that stays.
    pub below: i64,
}

/// One round of trim, or the first one of a plan.
#[derive(Debug)]
pub struct TrimFacts<'a> {
    pub topic: &'a str,
    pub topic_id: String,
    pub trim: TrimPolicy,
    pub policy: &'a ReadersPolicy,
    /// The limit by age, ms.
    pub retention_ms: Option<i64>,
    pub cuts: Vec<PartitionCut>,
    /// All readers, also those that are ignored.
    pub readers: &'a [Reader],
}

impl ObservedTrim {
    /// What it deletes, given the log end of each partition.
    pub fn cuts(&self, log_end: impl Fn(i32) -> Option<i64>) -> Vec<PartitionCut> {
        let cuts = self.partitions.iter().filter_map(|one| {
            Some(PartitionCut {
                partition: one.partition,
                log_start: one.log_start,
                log_end: log_end(one.partition)?,
                below: one.start_after,
            })
        });
        cuts.collect()
    }
}

impl From<TrimFacts<'_>> for Facts {
    fn from(trim: TrimFacts<'_>) -> Self {
        // No setting lets trim delete an unread record.
        let policy = ReadersPolicy {
            on_loss: OnLoss::Refuse,
            ..trim.policy.with_history(ChangeHistory::default())
        };
        let deleting = trim.cuts.iter().filter(|cut| cut.below > cut.log_start);
        let projections = Vec::from_iter(
            deleting
                .map(|cut| ProjectedPartition::of_cut(cut.partition, cut.log_start..cut.log_end, cut.below)),
        );
        let mut last_data = |_: i32, range: std::ops::Range<i64>| Some(range.end.saturating_sub(1));
        let impact = check_readers(&projections, trim.readers, &policy, &mut last_data).on(trim.topic);
        let below = trim.cuts.iter().map(|cut| (cut.partition, cut.below));
        let mut facts = Self::new(
            trim.topic_id,
            Action::Trim(trim.trim, below.collect()),
            &policy,
            impact,
        );
        facts.logs.retention_ms = trim.retention_ms;
        facts.readers.restores_table = trim.readers.iter().any(|reader| restores_table(&reader.name));
        facts
    }
}
