//! Batches that a producer sent without waiting for each other, appended with one write.
//!
//! The page cache takes one large write for much less than several small ones. The log is the same, byte for
//! byte, as after appending them one by one: whatever needs more than a write, such as a roll, a new leader
//! epoch, a reservation or a retry, ends a write and is left to `LogWriter::append`.
use std::borrow::Cow;

use tidemark_core::settings::TopicSettings;

use crate::append::{Appended, DiskWait};
use crate::error::AppendError;
use crate::local_log::LocalLog;
use crate::log_writer::LogWriter;
use crate::producer::producer_state::SequenceCheck;
use crate::record::batch::{BatchHeader, sequence_after};
use crate::record::stamped_batch::StampedBatch;
use crate::record::validate::{self, AppendRules};
use crate::segment::active_segment::Incoming;

/// A batch that the topic accepts, and that has no offsets yet.
#[derive(Debug)]
pub struct CheckedBatch<'a> {
    pub(crate) header: BatchHeader,
    pub(crate) bytes: Cow<'a, [u8]>,
    /// Wall time of the check in ms.
    pub(crate) now_ms: i64,
}

impl<'a> CheckedBatch<'a> {
    /// No more than `most` bytes are decompressed.
    pub(crate) fn new(
        records: &'a [u8],
        settings: &TopicSettings,
        now_ms: i64,
        most: usize,
    ) -> Result<Self, AppendError> {
        let sent = validate::single_batch(records)?;
        let accepted = validate::validate(&sent, &AppendRules::from(settings), now_ms, most)?;
        let (size, max) = (i64::from(accepted.header.size), settings.segment_bytes);
        if size > max {
            return Err(AppendError::RecordListTooLarge { size, max });
        }
        Ok(Self {
            header: accepted.header,
            bytes: accepted.rebuilt.map_or(Cow::Borrowed(sent.bytes), Cow::Owned),
            now_ms,
        })
    }

    pub fn is_transactional(&self) -> bool {
        self.header.is_transactional()
    }
}

impl LogWriter {
    /// Appends the batches in their order; returns an outcome for each, up to the first that would block.
    pub fn append_all(
        &mut self,
        log: &LocalLog,
        batches: &[CheckedBatch<'_>],
        leader_epoch: i32,
        wait: DiskWait,
    ) -> Vec<Result<Appended, AppendError>> {
        let mut outcomes = Vec::with_capacity(batches.len());
        let mut together = true;
        while let Some(rest @ [first, ..]) = batches.get(outcomes.len()..) {
            if together && rest.len() > 1 {
                let stamped = self.stamp_for_one_write(log, rest, leader_epoch);
                if let Some(last) = rest[..stamped.len()].last() {
                    if log.write(&stamped).is_ok() {
                        let appended = stamped
                            .iter()
                            .map(|batch| self.add(log, &batch.header, last.now_ms));
                        outcomes.extend(appended.map(Ok));
                        continue;
                    }
                    // One by one, a nearly full disk takes those that fit, and each other gets its error.
                    together = false;
                }
            }
            match self.append(log, &first.header, &first.bytes, leader_epoch, first.now_ms, wait) {
                Err(AppendError::WouldBlock) => break,
                outcome => outcomes.push(outcome),
            }
        }
        outcomes
    }

    /// Stamps the batches at the front of `batches` that need nothing but a write at the end of the active
    /// segment.
    fn stamp_for_one_write<'a>(
        &self,
        log: &LocalLog,
        batches: &'a [CheckedBatch<'_>],
        leader_epoch: i32,
    ) -> Vec<StampedBatch<'a>> {
        let settings = log.settings.load();
        let state = log.state.lock();
        let is_stored = state.flushed.unstored_epoch_from.is_none();
        let latest = state.epochs.latest();
        let Some(epoch) = latest.filter(|latest| is_stored && latest.epoch >= leader_epoch) else {
            return Vec::new();
        };
        let follows_gap = state.segments.next_offset() > state.segments.log_end;
        if follows_gap || state.phase.check_writable(&log.directory.path).is_err() {
            return Vec::new();
        }
        let (active, log_end) = (&state.segments.active, state.segments.log_end);
        let mut all = Incoming {
            size: 0,
            max_timestamp: -1,
            last_offset: log_end - 1,
        };
        let mut count = 0;
        for (at, batch) in batches.iter().enumerate() {
            let header = &batch.header;
            all.size += i64::from(header.size);
            all.max_timestamp = header.max_timestamp;
            all.last_offset = all.last_offset.saturating_add(i64::from(header.record_count));
            let is_new = match at.checked_sub(1) {
                Some(before) => follows(&batches[before].header, header),
                None => matches!(self.producers.check(header), Ok(SequenceCheck::Fresh)),
            };
            if !is_new
                || all.last_offset >= self.reservation.end.min(i64::MAX - 1)
                || !active.takes_at_once(at + 1)
                || active.should_roll(&all, &settings, batch.now_ms)
            {
                break;
            }
            count += 1;
        }
        drop(state);
        let mut next_offset = log_end;
        let stamped = batches[..count].iter().map_while(|batch| {
            let stamped = StampedBatch::new(&batch.header, &batch.bytes, next_offset, epoch.epoch).ok()?;
            next_offset = stamped.header.last_offset() + 1;
            Some(stamped)
        });
        stamped.collect()
    }
}

/// Whether `next` is new for certain once `batch` is in the log.
fn follows(batch: &BatchHeader, next: &BatchHeader) -> bool {
    let producer = |header: &BatchHeader| {
        (
            header.producer_id,
            header.producer_epoch,
            header.is_transactional(),
        )
    };
    producer(batch) == producer(next)
        && (!next.has_producer() || next.base_sequence == sequence_after(batch.last_sequence(), 1))
}
