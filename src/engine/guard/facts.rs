//! The facts of a change that a running engine and a data directory at rest gather alike. Pure: the logs are read
//! through [`TopicLogs`](super::logs::TopicLogs).
mod slowest;
mod stopped;

use std::ops::Range;

use tidemark_core::contract::ReadersPolicy;
use tidemark_core::decision::{self, Action, Alteration, Facts};
use tidemark_core::names::format_id;
use tidemark_core::retention::{Activities, CheckPeriod, ProjectedPartition, Reader, check_size_limit};
use tidemark_core::state_topics::restores_table;

use super::checker::Proposal;
use super::compaction::{CompactionCheck, CompactionFacts};
use super::layers::{compacts_new_partitions, might_lower_any};
use super::logs::ProposedLogs;
use super::min_age::MinAgeFacts;

/// A change, and the topic that it is checked on.
#[derive(Clone, Copy)]
pub(crate) struct ProposedChange<'a> {
    pub logs: ProposedLogs<'a>,
    pub policy: &'a ReadersPolicy,
    pub readers: &'a [Reader],
    /// Which of the readers have stopped.
    pub activities: &'a Activities,
    pub period: CheckPeriod,
    /// Whether the tombstones of guarded topics stay until they are read.
    pub keeps_tombstones: bool,
}

impl ProposedChange<'_> {
    /// The facts, given what the change does to each partition that can be read. With them comes
    /// [`was_compacted`](crate::topics::record::TopicRecord::was_compacted) once the change is applied.
    pub fn facts(&self, mut projections: Vec<ProjectedPartition>) -> (Facts, bool) {
        let (record, policy) = (self.logs.record, self.policy);
        let mut compaction = CompactionCheck::default();
        if let Some(settings) = self.compaction() {
            compaction = CompactionCheck::widen(&mut projections, &settings);
            self.add_stopped(&mut projections, &settings);
        }
        let mut last_data = |partition: i32, range: Range<i64>| self.logs.data.last_data(partition, range);
        let mut impact =
            check_size_limit(&projections, self.readers, policy, &mut last_data).on(&record.name);
        // Under a clamp, a new partition would be a table until the next check takes that back.
        let after = self.logs.proposal.layers();
        let compacts_later = after.is_some_and(|after| compacts_new_partitions(record.baseline(), after));
        // No limit by age or size protects a record from the cleaner, or the keys of a table.
        if compaction.logs.cleans_sooner || compaction.logs.key_loss.is_some() || compacts_later {
            impact.can_clamp = false;
        }
        // The cleaner moves no log start, so that stays exact.
        for partition in &mut impact.partitions {
            (partition.exact, partition.would_be_start_at_least) = (true, None);
        }
        if let Some(effect) = &mut impact.effect {
            effect.records = self.records_below(&projections, |one| one.start_proposed);
            effect.of_records = self.records_below(&projections, |one| one.log_end);
        }
        let mut facts = Facts::new(format_id(record.id), self.action(), policy, impact);
        facts.former_min_age_ms = record.readers.min_age_ms;
        facts.logs = compaction.logs;
        facts.logs.below_min_age = policy.min_age_ms.and_then(|min_age_ms| {
            let young = MinAgeFacts {
                min_age_ms,
                now_ms: self.period.now_ms,
                settings: after.map(|after| (record.baseline(), after)),
                data: self.logs.data,
            };
            young.breach(&projections)
        });
        self.mark_stopped(&mut facts.readers);
        facts.readers.restores_table = self.readers.iter().any(|reader| restores_table(&reader.name));
        // What cannot be read may still be a table.
        let was_compacted = compaction.was_compacted || (record.was_compacted && projections.is_empty());
        (facts, was_compacted)
    }

    /// The offsets from each log start up to its `end`, without those of gaps.
    fn records_below(&self, projections: &[ProjectedPartition], end: fn(&ProjectedPartition) -> i64) -> i64 {
        let count = |one: &ProjectedPartition| {
            self.logs
                .data
                .gaps(one.partition)
                .count_outside(one.log_start..end(one))
        };
        projections.iter().map(count).fold(0, i64::saturating_add)
    }

    fn action(&self) -> Action {
        let before = self.logs.record.baseline();
        match (self.logs.proposal, self.logs.proposal.layers()) {
            (Proposal::DeleteRecords { .. }, _) => Action::DeleteRecords,
            (_, None) => Action::DeleteTopic,
            (_, Some(after)) if after == before => Action::Alter(Alteration::default()),
            (_, Some(after)) => Action::Alter(Alteration {
                edits: decision::edits(&before.config, &after.config),
                changes: before.changes_to(after),
                lowers: might_lower_any(before, after),
                ..Alteration::default()
            }),
        }
    }

    /// `None` for a deletion.
    fn compaction(&self) -> Option<CompactionFacts<'_>> {
        let record = self.logs.record;
        let (after, gets_owner, trims) = match self.logs.proposal {
            Proposal::Settings(layers) => (layers, false, record.trim.is_some()),
            Proposal::Declared(declared) => (
                &declared.layers,
                declared.owner.is_some(),
                declared.policy.trim.is_some(),
            ),
            Proposal::DeleteRecords { .. } | Proposal::DeleteTopic => return None,
        };
        Some(CompactionFacts {
            before: record.baseline(),
            after,
            readers: self.readers,
            policy: self.policy,
            period: self.period,
            keeps_tombstones: self.keeps_tombstones && (gets_owner || record.is_guarded()),
            trims,
            was_compacted: record.was_compacted,
            data: self.logs.data,
        })
    }
}
