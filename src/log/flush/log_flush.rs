//! One flush of one log, and what follows from its failure.
use parking_lot::MutexGuard;
use tidemark_core::failpoints::fail_point;
use tidemark_core::newtypes::{Millis, Offset};

use super::flush_state::{FlushPlan, FlushScope, FlushStep};
use crate::error::LogError;
use crate::fs::names::{LEADER_EPOCH_CHECKPOINT, SegmentFile};
use crate::local_log::LocalLog;
use crate::open_log::Durability;
use crate::phase::Phase;
use crate::threads;

/// The most files of one log that are fsynced at the same time: those of a roll.
const SIDE_BY_SIDE: usize = 8;

impl LocalLog {
    /// Fsyncs what `scope` covers, unless everything below `wanted` is durable already. Appends go on
    /// meanwhile.
    pub fn flush(
        &self,
        scope: FlushScope,
        wanted: i64,
        wall_ms: impl FnOnce() -> i64,
    ) -> Result<(), LogError> {
        let flushing = self.flushing.lock();
        let flushed = self.plan_flush(scope, wanted).and_then(|plan| match plan {
            Some(plan) => self.run_flush(&plan, wall_ms),
            None => Ok(()),
        });
        // A busy log is flushed again at once, and those who wait here may have been covered.
        MutexGuard::unlock_fair(flushing);
        flushed
    }

    fn plan_flush(&self, scope: FlushScope, wanted: i64) -> Result<Option<FlushPlan>, LogError> {
        let mut state = self.state.lock();
        let flushed = &state.flushed;
        let is_durable = flushed.synced >= wanted.min(state.segments.log_end) && !flushed.directory_dirty;
        if is_durable && scope != FlushScope::Closing {
            return Ok(None);
        }
        state.phase.check_writable(&self.directory.path)?;
        let plan = flushed.plan(&state.segments, scope);
        state.flushed.directory_dirty = false;
        Ok(Some(plan))
    }

    fn run_flush(&self, plan: &FlushPlan, wall_ms: impl FnOnce() -> i64) -> Result<(), LogError> {
        fail_point("log::before-fsync");
        let synced = threads::map(&plan.steps, SIDE_BY_SIDE, |step| self.take_step(*step));
        // Any failure that is not passing has to poison the log, whichever comes first.
        let failure = synced
            .into_iter()
            .filter_map(Result::err)
            .min_by_key(LogError::is_passing);
        let flushed = match failure {
            Some(error) => Err(self.fsync_failed(error)),
            None => self.confirm_segments(plan),
        };
        let mut state = self.state.lock();
        match flushed {
            Ok(()) => {
                state.set_flushed(Offset(plan.through), Millis(wall_ms()));
                state.flushed.unflushed_indexes = plan.end.base_offset;
            }
            Err(_) => state.flushed.directory_dirty |= plan.steps.contains(&FlushStep::Directory),
        }
        flushed
    }

    fn take_step(&self, step: FlushStep) -> Result<(), LogError> {
        match step {
            FlushStep::File(base_offset, file) => self.directory.sync_segment(base_offset, file),
            FlushStep::Directory => self.directory.sync(),
            FlushStep::LeaderEpochs => {
                // Until they are stored, the recovery point stays before their records.
                if let Err(error) = self.store_epochs() {
                    tracing::warn!(%error, "cannot store the leader epochs; the next flush tries again");
                }
                Ok(())
            }
        }
    }

    /// Confirms the provisional segments of a plan whose files are durable. Each is durable before the next,
    /// or a loss of power could leave a hole between them.
    fn confirm_segments(&self, plan: &FlushPlan) -> Result<(), LogError> {
        {
            let flushed = &mut self.state.lock().flushed;
            flushed.position = flushed.position.max(Some(plan.end));
        }
        let provisional = self.directory.provisional_segments().into_iter();
        for base_offset in provisional.filter(|base_offset| *base_offset <= plan.end.base_offset) {
            fail_point("log::before-segment-confirmed");
            self.directory.confirm_segment(base_offset)?;
            self.directory.sync().map_err(|error| self.fsync_failed(error))?;
        }
        Ok(())
    }

    fn fsync_failed(&self, error: LogError) -> LogError {
        if !error.is_passing() {
            self.poison(&error);
            self.cut_unflushed();
        }
        error
    }

    /// Takes the log out of writing, because it is unknown what is on disk.
    pub fn poison(&self, error: &LogError) {
        let mut state = self.state.lock();
        if state.phase == Phase::Open {
            tracing::error!(topic = self.directory.topic, partition = self.directory.partition, %error,
                "storage failed; the partition takes no writes until the disk takes a flush again");
            state.phase = Phase::Poisoned(error.to_string());
        }
    }

    /// Cuts off what follows the last flush, if nobody has seen it and its position is known.
    fn cut_unflushed(&self) {
        let _no_search = self.replacing.write();
        let lengths = {
            let state = &mut *self.state.lock();
            let position = state.flushed.position;
            let Some(position) = position.filter(|_| state.durability == Durability::Ack) else {
                return;
            };
            state.segments.cut(position, state.flushed.synced)
        };
        for (base_offset, len) in lengths {
            let cut = self
                .directory
                .writer(base_offset, SegmentFile::Log)
                .and_then(|file| {
                    file.set_len(len).map_err(|error| {
                        self.directory
                            .error("truncate", base_offset, SegmentFile::Log, error)
                    })
                });
            if let Err(error) = cut {
                tracing::warn!(%error, "cannot cut off unflushed records; they are written again when the log is opened");
            }
        }
    }

    /// Replaces the checkpoint of the leader epochs.
    pub fn store_epochs(&self) -> Result<(), LogError> {
        let _storing = self.storing_epochs.lock();
        let epochs = self.state.lock().epochs.clone();
        let path = self.directory.path.join(LEADER_EPOCH_CHECKPOINT);
        epochs.store(self.directory.files.as_ref(), &path)?;
        let mut state = self.state.lock();
        if state.epochs.latest_epoch() == epochs.latest_epoch() {
            state.flushed.unstored_epoch_from = None;
        }
        Ok(())
    }
}
