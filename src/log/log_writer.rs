//! What an append needs beside the segments: the producers' states, the leader epochs and the reserved
//! offsets. Its holder is the only writer.
use tidemark_core::telemetry::clock::Clock;

use crate::append::Appended;
use crate::error::{AppendError, LogError};
use crate::flush_state::FlushScope;
use crate::fs::names::{LEADER_EPOCH_CHECKPOINT, SegmentFile};
use crate::fs::partition_directory::PartitionDirectory;
use crate::leader_epochs::LeaderEpochs;
use crate::local_log::LocalLog;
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
    pub epochs: LeaderEpochs,
    pub reservation: Reservation,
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
    ) -> Result<Appended, AppendError> {
        let base_offset = {
            let state = log.state.lock();
            state.phase.check_writable(&log.directory.path)?;
            state.segments.next_offset()
        };
        let last_offset = base_offset.saturating_add(i64::from(accepted.last_offset_delta));
        if last_offset >= i64::MAX - 1 {
            return Err(AppendError::invalid_record("the log has no offsets left"));
        }
        // A request that was under way when a new epoch began still names the old one; the epochs of a log
        // never go back.
        let leader_epoch = self
            .epochs
            .latest()
            .map_or(leader_epoch, |latest| leader_epoch.max(latest.epoch));
        let batch = StampedBatch::new(accepted, bytes, base_offset, leader_epoch)?;
        self.assign_epoch(log, leader_epoch, base_offset)?;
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
            self.roll(log, now_ms)?;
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
        self.reservation.cover(log, last_offset, now_ms)?;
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

    /// Writes a new leader epoch to disk before its first record.
    fn assign_epoch(&mut self, log: &LocalLog, epoch: i32, start_offset: i64) -> Result<(), LogError> {
        if self.epochs.latest().is_some_and(|latest| latest.epoch == epoch) {
            return Ok(());
        }
        let mut epochs = self.epochs.clone();
        if epochs.assign(epoch, start_offset) {
            Self::store_epochs(&log.directory, &epochs)?;
            self.epochs = epochs;
        }
        Ok(())
    }

    fn store_epochs(directory: &PartitionDirectory, epochs: &LeaderEpochs) -> Result<(), LogError> {
        epochs.store(
            directory.files.as_ref(),
            &directory.path.join(LEADER_EPOCH_CHECKPOINT),
        )
    }

    /// Closes the active segment and begins a new one at the log end.
    pub fn roll(&self, log: &LocalLog, now_ms: i64) -> Result<(), LogError> {
        let directory = &log.directory;
        // Under `ack` no loss of power shortens a closed segment, so a short one is known to be damaged. And a
        // checkpoint may already have the end of a flushed log. Once a segment begins there, a recovery trusts the
        // indexes of this one, and retention goes by its time index.
        let is_flushed_first = {
            let mut state = log.state.lock();
            let log_end = state.segments.log_end;
            let is_flushed = state.durability == Durability::Ack || state.flushed.synced >= log_end;
            state.flushed.rolls_at = (!is_flushed).then_some(log_end);
            is_flushed && state.segments.active.size > 0
        };
        if is_flushed_first {
            log.state.lock().segments.active.close(directory)?;
            log.flush(FlushScope::Closing, i64::MAX, || now_ms)?;
        }
        log.roll(now_ms, |base_offset| {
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
        self.epochs.truncate_from_start(state.log_start);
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
        Self::store_epochs(directory, &self.epochs)?;
        directory.sync()
    }
}
