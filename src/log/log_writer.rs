//! What an append needs beside the segments: the producers' states and the reserved offsets. Its holder is
//! the only writer.
use tidemark_core::telemetry::clock::Clock;

use crate::append::{Appended, DiskWait};
use crate::error::{AppendError, LogError};
use crate::flush::flush_state::FlushScope;
use crate::fs::names::SegmentFile;
use crate::local_log::{LocalLog, NewSegment};
use crate::log_state::{LogExtent, LogState};
use crate::open_log::Durability;
use crate::producer::producer_state::{ProducerStates, SequenceCheck};
use crate::producer::snapshot;
use crate::record::batch::BatchHeader;
use crate::record::stamped_batch::StampedBatch;
use crate::reservation::Reservation;
use crate::segment::active_segment::Incoming;

#[derive(Debug)]
pub(crate) struct LogWriter {
    pub producers: ProducerStates,
    pub reservation: Reservation,
}

/// How a roll keeps a recovery from trusting a segment that is not durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Roll {
    AtOnce(NewSegment),
    /// The active segment is flushed with its indexes before the next one is created.
    FlushFirst,
}

impl Roll {
    fn plan(log: &LocalLog) -> Self {
        let mut state = log.state.lock();
        let (log_end, active) = (state.segments.log_end, &state.segments.active);
        let roll = match state.durability {
            _ if active.size == 0 => Self::AtOnce(NewSegment::Confirmed),
            // The segment is about to be deleted, so only the next one will hold the log end.
            Durability::Ack if active.is_expiring => Self::FlushFirst,
            Durability::Ack => Self::AtOnce(NewSegment::Provisional),
            // A checkpoint may already have the end of a flushed log. Once a segment begins there, a recovery trusts
            // the indexes of this one, and retention goes by its time index.
            _ if state.flushed.synced >= log_end => Self::FlushFirst,
            _ => Self::AtOnce(NewSegment::Confirmed),
        };
        state.flushed.rolls_at = (roll == Self::AtOnce(NewSegment::Confirmed)).then_some(log_end);
        roll
    }
}

impl LogWriter {
    /// Gives a batch its offsets and writes it, unless the producer sent it before. `accepted` is the header
    /// that validation demands, `bytes` the whole batch; `now_ms` is wall time.
    ///
    /// The order of the steps is Kafka's (`UnifiedLog.append`). The roll comes before the sequence check, so
    /// that segment bases are the same as Kafka's also where a producer repeats itself.
    pub fn append(
        &mut self,
        log: &LocalLog,
        accepted: &BatchHeader,
        bytes: &[u8],
        leader_epoch: i32,
        now_ms: i64,
        wait: DiskWait,
    ) -> Result<Appended, AppendError> {
        let (base_offset, latest_epoch) = {
            let state = log.state.lock();
            state.phase.check_writable(&log.directory.path)?;
            (state.segments.next_offset(), state.epochs.latest_epoch())
        };
        let last_offset = base_offset.saturating_add(i64::from(accepted.last_offset_delta));
        if last_offset >= i64::MAX - 1 {
            return Err(AppendError::invalid_record("the log has no offsets left"));
        }
        // A request that was under way when a new epoch began still names the old one; the epochs of a log
        // never go back.
        let leader_epoch = latest_epoch.map_or(leader_epoch, |latest| leader_epoch.max(latest));
        let batch = StampedBatch::new(accepted, bytes, base_offset, leader_epoch)?;
        Self::assign_epoch(log, leader_epoch, base_offset, wait)?;
        log.read_first_timestamp()?;
        let incoming = Incoming {
            size: i64::from(batch.header.size),
            max_timestamp: batch.header.max_timestamp,
            last_offset,
        };
        let settings = log.settings.load();
        let full = log
            .state
            .lock()
            .segments
            .active
            .should_roll(&incoming, &settings, now_ms);
        if full {
            let roll = Roll::plan(log);
            if roll == Roll::FlushFirst {
                wait.check()?;
            }
            self.roll_by(log, roll, now_ms)?;
        }
        if let SequenceCheck::Duplicate(earlier) = self.check_sequence(log, &batch.header)? {
            return Ok(Appended {
                base_offset: earlier.first_offset(),
                last_offset: earlier.last_offset,
                log_append_time_ms: earlier.timestamp,
                log_start_offset: log.state.lock().log_start,
                duplicate: true,
            });
        }
        self.reservation.cover(log, last_offset, now_ms, wait)?;
        log.write(std::slice::from_ref(&batch))?;
        Ok(self.add(log, &batch.header, now_ms))
    }

    /// A producer may skip sequences if a gap follows its last batch, because a loss of power may have taken those
    /// that it was acknowledged. librdkafka would end at the error. Transactions are flushed, and lose nothing.
    fn check_sequence(&self, log: &LocalLog, header: &BatchHeader) -> Result<SequenceCheck, AppendError> {
        let precedes_gap = || {
            let entry = self.producers.producers().get(&header.producer_id);
            let last = entry
                .filter(|entry| entry.open_txn_from.is_none())
                .and_then(|entry| entry.batches().last());
            let last_gap = log.state.lock().segments.profile.gaps.ranges().last().cloned();
            last.zip(last_gap)
                .is_some_and(|(last, gap)| last.last_offset < gap.start)
        };
        match self.producers.check(header) {
            Err(AppendError::OutOfOrderSequence {
                sequence,
                last_sequence,
                ..
            }) if sequence > last_sequence && !header.is_transactional() && precedes_gap() => {
                Ok(SequenceCheck::Fresh)
            }
            checked => checked,
        }
    }

    /// Makes a batch that was written at the end of the active segment a part of the log.
    pub fn add(&mut self, log: &LocalLog, batch: &BatchHeader, now_ms: i64) -> Appended {
        let mut state = log.state.lock();
        // The log end moves before anything can fail, so that no offset is given twice.
        state.append(batch, now_ms);
        self.producers.apply(batch, None);
        self.producers.set_high_watermark(state.high_watermark);
        state.first_unstable = self.producers.first_unstable_offset();
        let active = &mut state.segments.active;
        if active.offset_index.wants_storing()
            && let Err(error) = active.store_indexes(&log.directory)
        {
            tracing::warn!(topic = log.directory.topic, partition = log.directory.partition, %error,
                "cannot write index entries; they stay in memory");
        }
        Appended {
            base_offset: batch.base_offset,
            last_offset: batch.last_offset(),
            log_append_time_ms: match batch.is_log_append_time() {
                true => batch.max_timestamp,
                false => -1,
            },
            log_start_offset: state.log_start,
            duplicate: false,
        }
    }

    /// Notes a new leader epoch. It is on disk before a reader can see its first record.
    fn assign_epoch(
        log: &LocalLog,
        epoch: i32,
        start_offset: i64,
        wait: DiskWait,
    ) -> Result<(), AppendError> {
        let mut state = log.state.lock();
        if state.epochs.latest_epoch() != Some(epoch) && state.epochs.assign(epoch, start_offset) {
            state.flushed.unstored_epoch_from.get_or_insert(start_offset);
        }
        if state.durability == Durability::Ack || state.flushed.unstored_epoch_from.is_none() {
            return Ok(());
        }
        drop(state);
        wait.check()?;
        Ok(log.store_epochs()?)
    }

    /// Closes the active segment and begins a new one at the log end. May wait for an fsync.
    pub fn roll(&self, log: &LocalLog, now_ms: i64) -> Result<(), LogError> {
        self.roll_by(log, Roll::plan(log), now_ms)
    }

    fn roll_by(&self, log: &LocalLog, roll: Roll, now_ms: i64) -> Result<(), LogError> {
        let directory = &log.directory;
        let kind = match roll {
            Roll::AtOnce(kind) => kind,
            Roll::FlushFirst => {
                log.state.lock().segments.active.close(directory)?;
                log.flush(FlushScope::Closing, i64::MAX, || now_ms)?;
                NewSegment::Confirmed
            }
        };
        log.roll(now_ms, kind, |base_offset| {
            // Without its snapshot a restart only has to read more of the log.
            let written = snapshot::write(directory.files.as_ref(), &directory.path, base_offset, &self.producers);
            if let Err(error) = written {
                tracing::warn!(topic = directory.topic, partition = directory.partition, %error, "cannot write a producer snapshot");
            }
        })
    }

    /// Moves the log start in memory, never back and never past the high watermark. The epochs file keeps
    /// what is below: loading cuts it at the log start.
    pub fn raise_log_start(&mut self, state: &mut LogState, log_start: i64) {
        state.raise_log_start(log_start);
        self.producers.set_log_start(state.log_start);
        state.first_unstable = self.producers.first_unstable_offset();
        state.epochs.truncate_from_start(state.log_start);
    }

    /// Finishes the files of a log that is being closed: everything fsynced, indexes trimmed, producers'
    /// states and epochs written. Nothing is done for a log that is still as it was `opened`: an engine with
    /// a hundred thousand idle partitions stops as fast as any other.
    pub fn close(
        &mut self,
        log: &LocalLog,
        opened: Option<LogExtent>,
        clock: &dyn Clock,
    ) -> Result<(), LogError> {
        let directory = &log.directory;
        let (base_offset, log_end, is_trimmed) = {
            let mut state = log.state.lock();
            state.phase.check_writable(&directory.path)?;
            let is_trimmed = state.segments.active.trim_needed;
            if opened == Some(state.extent()) && log.rebuilt_indexes() == 0 && !is_trimmed {
                return Ok(());
            }
            state.segments.active.close(directory)?;
            (
                state.segments.active.base_offset,
                state.segments.log_end,
                is_trimmed,
            )
        };
        if is_trimmed {
            // A failed write can leave a whole batch, which a clean start would take without reading it.
            directory.sync_segment(base_offset, SegmentFile::Log)?;
        }
        log.flush(FlushScope::All, i64::MAX, || clock.wall_ms())?;
        self.reservation.release(log);
        if log_end == 0 {
            return Ok(());
        }
        snapshot::write(
            directory.files.as_ref(),
            &directory.path,
            log_end,
            &self.producers,
        )?;
        for (offset, file) in [
            (base_offset, SegmentFile::OffsetIndex),
            (base_offset, SegmentFile::TimeIndex),
            (log_end, SegmentFile::Snapshot),
        ] {
            directory.sync_segment(offset, file)?;
        }
        log.store_epochs()?;
        directory.sync()
    }
}
