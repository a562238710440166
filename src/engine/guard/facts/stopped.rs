//! Projects a change of settings a day ahead for the readers that have stopped. Pure: the logs are read through
//! [`TopicLogs`](crate::guard::logs::TopicLogs).
use std::collections::BTreeSet;

use tidemark_core::contract::ReaderTotal;
use tidemark_core::decision::ReaderFacts;
use tidemark_core::retention::{
    CheckPeriod, IdleReader, ProjectedPartition, StoppedReaders, counted_readers,
};

use super::ProposedChange;
use crate::guard::compaction::{CompactionFacts, too_old_to};

impl ProposedChange<'_> {
    /// Gives each of `projections` its stopped readers. `compaction` has the settings before and after the change.
    pub(super) fn add_stopped(
        &self,
        projections: &mut [ProjectedPartition],
        compaction: &CompactionFacts<'_>,
    ) {
        let period = self.period.for_stopped(self.policy);
        let Some(period) = period.filter(|_| compaction.before != compaction.after) else {
            return;
        };
        let counted = counted_readers(self.readers.to_vec(), self.policy);
        for one in projections {
            let idle = self
                .activities
                .idle_on(&counted, one.partition, one.log_start..one.log_end);
            if !idle.is_empty() {
                let lag_ms = compaction.age_limit_ms(one.partition);
                one.stopped = self.stopped_on(one.partition, idle, period, lag_ms);
            }
        }
    }

    /// Says of each listed reader whether it has stopped before the records that it would lose.
    pub(super) fn mark_stopped(&self, facts: &mut ReaderFacts) {
        if facts.listed.is_empty() {
            return;
        }
        let counted = counted_readers(self.readers.to_vec(), self.policy);
        for total in &mut facts.listed {
            let activity = |partition| {
                self.activities
                    .for_name(&counted, total.kind, &total.name, partition)
            };
            let losses = facts
                .impact
                .losses
                .iter()
                .filter(|loss| **loss.name == *total.name);
            total.is_stopped = losses
                .take(ReaderTotal::MAX_AGED_PARTITIONS)
                .any(|loss| activity(loss.partition).has_stopped(|| self.age_ms(loss.partition, loss.from)));
        }
    }

    /// The age of the first record from `offset` on, ms.
    pub(crate) fn age_ms(&self, partition: i32, offset: i64) -> Option<i64> {
        let timestamp = self.logs.data.timestamp_from(partition, offset)?;
        Some(self.period.now_ms.saturating_sub(timestamp))
    }

    /// `lag_ms` is the age from which the cleaner may remove records, if the change lowers it.
    fn stopped_on(
        &self,
        partition: i32,
        mut idle: Vec<IdleReader<'_>>,
        period: CheckPeriod,
        lag_ms: Option<i64>,
    ) -> Option<Box<StoppedReaders>> {
        let mut projection = self.logs.view(partition, |view| {
            ProjectedPartition::of(&view.for_stopped(), period)
        })?;
        let age_ms = |offset: i64| self.age_ms(partition, offset);
        // The age of a record is read from the log, so readers that lose nothing are left out first.
        let taken_to = projection.taken.last().map_or(i64::MIN, |taken| taken.end);
        idle.retain(|one| {
            (lag_ms.is_some() || one.next < taken_to) && one.activity.has_stopped(|| age_ms(one.next))
        });
        let slowest = idle.first()?.next;
        let mut time_left = self
            .logs
            .view(partition, |view| {
                view.at_daily_rate(period.now_ms)
                    .time_left(slowest, period.now_ms)
            })
            .flatten();
        if let Some(lag_ms) = lag_ms {
            let positions = BTreeSet::from_iter(idle.iter().map(|one| one.next));
            projection.take_to(too_old_to(
                &projection,
                lag_ms,
                &positions,
                period,
                self.logs.data,
            ));
            let until_cleaned = age_ms(slowest).map(|ms| (lag_ms.saturating_sub(ms).max(0), "compaction"));
            time_left = time_left.into_iter().chain(until_cleaned).min();
        }
        StoppedReaders::new(&idle, projection, time_left)
    }
}
