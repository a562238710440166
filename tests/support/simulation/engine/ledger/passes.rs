//! Where each log starts after a pass: exactly by the limits in force, unless a promise or trim has a say.
use tidemark_core::contract::ReadersPolicy;

use super::changes::trim;
use super::log::Log;
use super::readers::{Counted, is_throwaway, slowest};
use super::topic::{Topic, margin_ms};
use super::{Ledger, ensure};
use crate::engine::clients::RECORD_BYTES;
use crate::engine::limits::{Limits, UNLIMITED};
use crate::ledger::{Breach, Checked};

/// The engine may overlook a position that rises within this part of the margin after the one before.
const LOOKS_PER_MARGIN: i64 = 32;

impl Ledger {
    pub(super) fn pass(&mut self) -> Checked {
        let now_ms = self.now_ms;
        let Some(topic) = &mut self.topic else {
            self.readers.expire(&[], &ReadersPolicy::default(), now_ms);
            return Ok(());
        };
        let readers = self
            .readers
            .counted(&topic.logs, &topic.observed.readers_policy, now_ms);
        topic.promises.retain(|promise| now_ms <= promise.until_ms);
        let partitions = 0..topic.logs.len();
        for partition in partitions.clone() {
            let log = &mut topic.logs[partition];
            if log.roll_idle(topic.in_force[partition], now_ms) {
                self.volatile.idle_rolls.insert((partition, log.end()));
            }
            topic.retain(partition, &readers, now_ms)?;
        }
        let policy = &topic.observed.readers_policy;
        for reader in readers
            .into_iter()
            .filter(|reader| !reader.has_expired && !is_throwaway(policy, &reader.name))
        {
            self.reports
                .lose(reader.name, topic.logs[reader.partition].start - reader.next);
        }
        self.look_for_trim();
        partitions
            .into_iter()
            .try_for_each(|partition| self.trim(partition))?;
        let topic = self.topic.as_ref().unwrap();
        self.readers
            .forget_ignored(&topic.observed.readers_policy, now_ms);
        self.readers
            .expire(&topic.logs, &topic.observed.readers_policy, now_ms);
        Ok(())
    }

    /// Trim takes a partition without a lasting reader for unread.
    pub(super) fn look_for_trim(&mut self) {
        let topic = self.topic.as_mut().unwrap();
        let readers = self
            .readers
            .counted(&topic.logs, &topic.observed.readers_policy, self.now_ms);
        let positions = (0..topic.logs.len()).map(|partition| {
            let is_lasting = |reader: &Counted| reader.partition == partition && reader.is_lasting;
            slowest(&readers, partition)
                .filter(|_| readers.iter().any(is_lasting))
                .unwrap_or(0)
        });
        topic.trim_looks.push((self.now_ms, positions.collect()));
    }

    fn trim(&mut self, partition: usize) -> Checked {
        let (now_ms, margin_ms) = (self.now_ms, margin_ms(self.policy()));
        let topic = self.topic.as_mut().unwrap();
        let (log, limits, found) = (
            &topic.logs[partition],
            topic.in_force[partition],
            topic.on_disk_from(partition),
        );
        let is_stopped = topic.observed.paused || limits.compacts() || topic.tables[partition];
        let check = |holds: bool, breach: Breach| {
            ensure(
                holds,
                breach,
                format_args!("partition {partition} begins at {found}"),
            )
        };
        let Some((older_than_ms, read_for_ms)) = trim(&topic.observed).filter(|_| !is_stopped) else {
            return check(found == log.bases[0], Breach::TrimmedUndeclared);
        };
        let old_to = log.kept_by_pass(
            Limits {
                retention_ms: older_than_ms,
                retention_bytes: UNLIMITED,
                ..limits
            },
            now_ms,
        );
        let next = topic.trim_looks.last().unwrap().1[partition];
        let read_for_ms = read_for_ms.unwrap_or(margin_ms);
        let read = topic.read_since(partition, now_ms - read_for_ms);
        let long_read =
            read.and_then(|(at_ms, _)| topic.read_since(partition, at_ms - read_for_ms / LOOKS_PER_MARGIN));
        let long_read = long_read.filter(|(at_ms, _)| *at_ms > topic.margin_since_ms);
        let [read_to, long_read_to] = [read, long_read].map(|look| Some(look?.1));
        // A start is a further look, and so changes which of the later ones come too soon to count.
        self.volatile.has_overlooked_position |=
            read_to != long_read_to && found < old_to.min(log.boundary_below(read_to.unwrap_or(0)));
        if read.is_none_or(|(at_ms, _)| at_ms - topic.trim_looks[0].0 <= read_for_ms / LOOKS_PER_MARGIN) {
            self.volatile.starts_within_trim_margin = topic.starts_since_trim_edit;
        }
        check(found <= old_to, Breach::TrimmedYoung)?;
        check(found <= log.boundary_below(next), Breach::TrimmedUnread)?;
        check(
            found <= log.boundary_below(read_to.unwrap_or(0)),
            Breach::TrimmedWithinMargin,
        )?;
        let mut trimmed = log.clone();
        trimmed.delete_below(found);
        let later = |log: &Log| log.start_after_pass(limits, now_ms + margin_ms);
        check(later(&trimmed) <= later(log).max(next), Breach::TrimmedShield)?;
        // Trim leaves a log alone whose front may shield a segment from `retention.ms`.
        let may_shield = log
            .segments()
            .any(|one| now_ms + margin_ms - log.newest_ms(one) > limits.retention_ms);
        if let Some(read_to) = long_read_to.filter(|_| !may_shield && !topic.was_compacted) {
            check(
                found >= old_to.min(log.boundary_below(read_to)),
                Breach::NeverSettled,
            )?;
        }
        self.totals.trimmed += (trimmed.start - log.start) as u64;
        topic.logs[partition] = trimmed;
        Ok(())
    }
}

impl Topic {
    /// The first offset that the engine has on disk.
    fn on_disk_from(&self, partition: usize) -> i64 {
        self.logs[partition].end() - self.observed.partitions[partition].size_bytes / RECORD_BYTES
    }

    /// The time of trim's last look at or before `at_ms`, and the lowest position since.
    fn read_since(&self, partition: usize, at_ms: i64) -> Option<(i64, i64)> {
        let first = self
            .trim_looks
            .iter()
            .rposition(|(look_ms, _)| *look_ms <= at_ms)?;
        let positions = self.trim_looks[first..]
            .iter()
            .map(|(_, positions)| positions.get(partition).copied());
        Some((self.trim_looks[first].0, positions.min()??))
    }

    /// Kafka's three rules on a partition.
    fn retain(&mut self, partition: usize, readers: &[Counted], now_ms: i64) -> Checked {
        let next = slowest(readers, partition).unwrap_or(UNLIMITED);
        let (limits, former) = (self.in_force[partition], self.former[partition]);
        let log = &self.logs[partition];
        let (mut least, read_to) = (log.kept_by_pass(limits, now_ms), log.boundary_below(next));
        let found = self.on_disk_from(partition).min(least);
        let check = |deletable_to: i64, unread_to: i64| {
            let lost = next.max(deletable_to)..found.min(unread_to);
            ensure(
                lost.is_empty(),
                Breach::DeletedUnread,
                format_args!("the former limits keep {lost:?} of partition {partition}"),
            )
        };
        self.probations
            .check_pass(readers, (partition, log), limits, found, now_ms)?;
        if let Some(next) = self.probations.may_keep_from(readers, partition, now_ms) {
            least = least.min(log.boundary_below(next));
        }
        if limits != former {
            let by_former = log.kept_by_pass(former, now_ms);
            check(by_former, log.end())?;
            // Smaller segments hide when the former limits would have deleted a record.
            least = least.min(if limits.rolls_sooner_than(former) {
                read_to
            } else {
                read_to.max(by_former)
            });
        }
        for promise in self
            .promises
            .iter_mut()
            .filter(|promise| partition < promise.twins.len())
        {
            let (twin, limits) = (&mut promise.twins[partition], promise.limits[partition]);
            twin.start = twin.start.max(log.start);
            twin.roll_idle(limits, now_ms);
            twin.delete_below(twin.kept_by_pass(limits, now_ms));
            if promise.is_binding {
                check(twin.start, promise.ends[partition])?;
            }
            if next < promise.ends[partition] {
                least = least.min(read_to);
            }
        }
        ensure(
            found >= least,
            Breach::Mispredicted,
            format_args!("partition {partition} begins at {found}, not at {least}"),
        )?;
        self.logs[partition].delete_below(found);
        Ok(())
    }
}
