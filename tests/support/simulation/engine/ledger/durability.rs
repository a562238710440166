//! A loss of power takes only what `--durability` allows, no offset is given twice, and readers read on.
use std::collections::BTreeSet;
use std::ops::Range;

use tidemark_core::contract::EngineEvent;
use tidemark_log::open_log::Durability;

use super::log::{Log, Record, after_loss};
use super::{Ledger, ensure};
use crate::engine::clients::{BATCH_RECORDS, Batch};
use crate::ledger::{Breach, Checked};

/// What an event about a loss of power has before the offsets.
pub(super) const LOST_OFFSETS: &str = " has lost at least the records at offsets ";

/// The partitions and offsets that the events of a start have to name, and may name.
#[derive(Debug, Default)]
pub(super) struct LostOffsets {
    known: BTreeSet<(usize, i64)>,
    all: BTreeSet<(usize, i64)>,
}

impl Ledger {
    /// A batch has got the offsets from `offset` on.
    pub fn append(&mut self, partition: usize, batch: Batch, offset: i64) -> Checked {
        let (now_ms, is_flushed) = (self.now_ms, self.durability == Durability::Ack);
        let topic = self.topic_mut();
        let log = &topic.logs[partition];
        let (given_to, may_skip) = (log.given_to, log.ends_with_gap);
        ensure(
            offset >= given_to,
            Breach::OffsetReused,
            format_args!(
                "a position up to {given_to} covers the new record at {offset} of partition {partition}"
            ),
        )?;
        ensure(
            offset == given_to || may_skip,
            Breach::Mispredicted,
            format_args!("partition {partition} skips from {given_to} to {offset} without a loss of power"),
        )?;
        let record = Record {
            batch: batch.id,
            offset,
            timestamp_ms: batch.timestamp_ms,
            appended_ms: now_ms,
        };
        topic.append(partition, record);
        let log = &mut topic.logs[partition];
        (log.given_to, log.observed.end) = (offset + BATCH_RECORDS, offset + BATCH_RECORDS);
        (log.ends_with_gap, log.has_reservation) = (false, !is_flushed);
        if is_flushed {
            log.flushed = log.end();
        }
        Ok(())
    }

    /// The engine has flushed every log, and has stopped cleanly if `is_stopped`.
    pub fn flush(&mut self, is_stopped: bool) {
        for log in self.topic.iter_mut().flat_map(|topic| &mut topic.logs) {
            log.flushed = log.end();
            log.has_reservation &= !is_stopped;
        }
    }

    /// The power has gone, and the segments of a partition have `kept` so many records.
    pub fn lose_power(&mut self, partition: usize, kept: &[i64]) -> Checked {
        let log = &self.topic().logs[partition];
        let segments = log.all_segments().zip(kept);
        let lost = segments.map(|(segment, kept)| segment.start + kept..segment.end);
        let lost = Vec::from_iter(lost.filter(|lost| !lost.is_empty()));
        ensure(
            lost.iter()
                .all(|lost| lost.end <= log.start || lost.start >= log.flushed),
            Breach::FlushedRecordLost,
            format_args!(
                "partition {partition} has lost {lost:?}, and was flushed up to {}",
                log.flushed
            ),
        )?;
        self.expect_report(partition, &lost);
        let topic = self.topic.as_mut().unwrap();
        let log = &mut topic.logs[partition];
        let is_emptied = log.ends_below_start(&lost);
        let lost = match is_emptied {
            true => Vec::from_iter(std::iter::once(log.start..log.end())),
            false => lost,
        };
        self.totals.records_lost_with_power += (log.end() - after_loss(&lost, log.end())) as u64;
        log.lose(&lost);
        if is_emptied {
            log.bases = vec![log.start];
        }
        log.flushed = log.end();
        log.ends_with_gap |= log.has_reservation;
        self.volatile
            .gaps
            .extend(log.has_reservation.then_some((partition, log.end())));
        if !lost.is_empty() {
            topic.probations.forget_readers();
        }
        for promise in topic
            .promises
            .iter_mut()
            .filter(|one| partition < one.twins.len())
        {
            promise.twins[partition].lose(&lost);
            promise.ends[partition] = after_loss(&lost, promise.ends[partition]);
        }
        for gone in self
            .readers
            .vanished
            .iter_mut()
            .filter(|gone| gone.partition == partition)
        {
            gone.unread = after_loss(&lost, gone.unread.start)..after_loss(&lost, gone.unread.end);
        }
        Ok(())
    }

    /// The engine can know of a lost record if a segment follows it, or a commit.
    fn expect_report(&mut self, partition: usize, lost: &[Range<i64>]) {
        let log = &self.topic.as_ref().unwrap().logs[partition];
        let commits = self.readers.commits_on(partition);
        let committed = commits.filter(|offset| *offset <= log.given_to).max();
        for index in lost.iter().flat_map(Range::clone) {
            let offset = log.record(index).offset;
            self.reports.lost_offsets.all.insert((partition, offset));
            if index >= log.start && (index < log.active().start || Some(offset) < committed) {
                self.reports.lost_offsets.known.insert((partition, offset));
            }
        }
    }

    /// Checks the reports of lost offsets among these `RecordsLost` events, and returns the others.
    pub(super) fn check_lost_offsets<'a>(
        &mut self,
        events: impl Iterator<Item = &'a EngineEvent>,
    ) -> Result<Vec<&'a EngineEvent>, crate::ledger::Violation> {
        let (mut named, mut others) = (BTreeSet::new(), Vec::new());
        for event in events {
            let Some((before, after)) = event.message.split_once(LOST_OFFSETS) else {
                others.push(event);
                continue;
            };
            let partition: usize = before.rsplit(' ').next().unwrap().parse().unwrap();
            for (first, last) in after.split(", ").map_while(|range| range.split_once('-')) {
                let offsets = first.parse::<i64>().unwrap()..=last.parse().unwrap();
                named.extend(offsets.map(|offset| (partition, offset)));
            }
        }
        let LostOffsets { known, all } = std::mem::take(&mut self.reports.lost_offsets);
        let detail = format_args!("{named:?} are reported; {all:?} are lost, and {known:?} known to be");
        ensure(named.is_superset(&known), Breach::LossNotReported, detail)?;
        ensure(named.is_subset(&all), Breach::FalseReport, detail)?;
        Ok(others)
    }

    /// The positions from which a partition has to be readable: its start, the commits of groups, and the positions
    /// that anybody may have kept from before a loss of power. Empty for one that never had a gap.
    pub fn positions_to_read_from(&self, partition: usize) -> BTreeSet<i64> {
        let log = &self.topic().logs[partition];
        if !log.ends_with_gap && log.given_to == log.end() {
            return BTreeSet::new();
        }
        let after_batches = (0..log.end()).step_by(BATCH_RECORDS as usize);
        let after_batches = after_batches.map(|index| log.record(index).offset + BATCH_RECORDS);
        let kept = after_batches.chain([log.observed.start, log.given_to]);
        let all = kept.chain(self.readers.commits_on(partition));
        all.filter(|offset| log.place(*offset) >= Some(log.start) && *offset >= log.observed.start)
            .collect()
    }

    /// A fetch from `offset` has found this batch first, with its offset.
    pub fn check_read(
        &self,
        partition: usize,
        offset: i64,
        found: Result<Option<(u64, i64)>, String>,
    ) -> Checked {
        let log: &Log = &self.topic().logs[partition];
        let next = log.place(offset).filter(|index| *index < log.end());
        let batch = next.map(|index| log.record(index).batch);
        let mut records = (0..log.end()).map(|index| log.record(index));
        let expected = records.find(|record| Some(record.batch) == batch);
        let expected = Ok(expected.map(|record| (record.batch, record.offset)));
        ensure(
            found == expected,
            Breach::Unreadable,
            format_args!(
                "a reader at {offset} of partition {partition} gets {found:?} instead of {expected:?}"
            ),
        )
    }
}
