//! One retention pass over one partition. What is deleted is decided by
//! [`PassView::plan`](tidemark_core::retention::PassView::plan); here it happens.
//!
//! The new log start is published before the files are renamed, so a reader finds either the old start and
//! intact files, or the new start. A crash in between leaves old segments, which the next pass deletes, or
//! `.deleted` files, which the next start unlinks.
//!
//! A pass works on a full disk: only the empty files of the segment after the last one may need space, as on XFS. If
//! they cannot be created, the active segment is kept.
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_core::retention::{Deletion, Plan, Promises, Rules};
use tidemark_core::settings::CleanupPolicy;
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::trim::{SegmentTrim, TrimRule};

use crate::deleted_markers;
use crate::error::LogError;
use crate::flush::flush_state::FlushScope;
use crate::local_log::LocalLog;
use crate::log_writer::LogWriter;
use crate::retain::{RetentionOutcome, TrimRequest};

/// What decides a pass.
#[derive(Debug, Clone, Copy)]
pub(crate) enum PassRules<'a> {
    /// Kafka's three rules, less what readers were promised.
    Kafka(&'a Promises),
    Trim(TrimRequest),
}

/// What a trim at `now_ms` takes of the log as it is: nothing unless `cleanup.policy` is `delete` alone.
pub(crate) fn plan_trim(log: &LocalLog, now_ms: i64, request: TrimRequest) -> SegmentTrim {
    let settings = log.settings.load();
    let rule = TrimRule {
        ceiling: Rules::from(settings.as_ref()),
        older_than_ms: request.older_than_ms,
        headroom_ms: request.headroom_ms,
    };
    let state = log.state.lock();
    let read_to = request.read_to.min(state.bounds().last_stable_offset);
    let is_allowed = settings.cleanup_policy == CleanupPolicy::DELETE;
    rule.plan(&state.pass_view(now_ms), is_allowed.then_some(read_to))
}

/// A pass at one time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RetentionPass<'a> {
    pub log: &'a LocalLog,
    pub writer: &'a Mutex<LogWriter>,
    /// Wall time.
    pub now_ms: i64,
    pub rules: PassRules<'a>,
}

impl RetentionPass<'_> {
    /// Runs the pass. If nothing is to be deleted, no file is accessed.
    pub fn run(self, clock: &dyn Clock) -> Result<RetentionOutcome, LogError> {
        let plan = self.plan();
        if plan.is_empty() {
            let log_start = self.log.state.lock().log_start;
            return Ok(RetentionOutcome {
                old_log_start: log_start,
                new_log_start: log_start,
                blocked: plan.blocked,
                ..RetentionOutcome::default()
            });
        }
        let mut deleted_files = self.log.lock_files()?;
        // The search reads files, so it comes before appends have to wait.
        let mut markers = deleted_markers::find(self.log, plan.new_log_start);
        let mut outcome = self.delete_segments(&mut markers)?;
        deleted_markers::store(self.log, &mut deleted_files, outcome.old_log_start, &markers);
        let directory = &self.log.directory;
        let delay_ms = self.log.settings.load().file_delete_delay_ms;
        let delay = Duration::from_millis(delay_ms.unsigned_abs());
        let now = clock.monotonic();
        for deletion in &outcome.deleted {
            let base_offset = deletion.segment.base_offset;
            let had_log = deleted_files.add_segment(directory, base_offset, now.saturating_add(delay));
            outcome.missing += usize::from(!had_log);
        }
        if outcome.missing > 0 {
            tracing::warn!(
                topic = directory.topic,
                partition = directory.partition,
                missing = outcome.missing,
                "log files were missing before retention deleted them; they count as deleted"
            );
        }
        if delay.is_zero() {
            deleted_files.unlink(directory.files.as_ref(), now, now);
        }
        Ok(outcome)
    }

    fn plan(self) -> Plan {
        match self.rules {
            PassRules::Kafka(promises) => self.log.plan_keeping(self.now_ms, promises),
            PassRules::Trim(request) => {
                let trim = plan_trim(self.log, self.now_ms, request);
                Plan {
                    new_log_start: trim.new_log_start,
                    by_start: 0,
                    by_size: 0,
                    by_time: trim.segments,
                    rolls_active: trim.rolls_active,
                    blocked: None,
                }
            }
        }
    }

    /// Confirms the provisional segments, if all others are among the `deleted`. Failing that, the last of those
    /// stays: a start would find no segment, and begin again at an earlier offset.
    fn keep_log_end(self, deleted: &mut Vec<Deletion>) {
        let log = self.log;
        let kept = log
            .state
            .lock()
            .segments
            .profile
            .position_of(log.last_confirmed_offset());
        if let Some(kept) = kept.filter(|kept| *kept < deleted.len())
            && log.flush(FlushScope::All, i64::MAX, || self.now_ms).is_err()
        {
            deleted.truncate(kept);
        }
    }

    /// Deletes the segments in memory. Their files follow without the writer's lock. `markers` are those of the
    /// expected log start, and are replaced if it comes out otherwise.
    fn delete_segments(self, markers: &mut Range<i64>) -> Result<RetentionOutcome, LogError> {
        let (log, directory) = (self.log, &self.log.directory);
        let mut writer = self.writer.lock();
        let plan = self.plan();
        let mut deleted: Vec<Deletion> = {
            let state = log.state.lock();
            state.phase.check_readable(&directory.path)?;
            plan.deletions(&state.segments.profile).collect()
        };
        let mut rolled = false;
        if plan.rolls_active {
            log.state.lock().segments.active.is_expiring = true;
            match log.check_writable().and_then(|()| writer.roll(log, self.now_ms)) {
                Ok(()) => rolled = true,
                Err(error) => {
                    tracing::warn!(topic = directory.topic, partition = directory.partition, %error,
                        "cannot roll a new segment; the active one is kept for now");
                    log.state.lock().segments.active.is_expiring = false;
                    log.lacks_space_to_roll
                        .store(error.is_full_disk(), Ordering::Relaxed);
                    deleted.pop();
                }
            }
        }
        if !rolled {
            self.keep_log_end(&mut deleted);
        }
        let new_log_start = {
            let state = log.state.lock();
            let first_kept = state.segments.profile.get(deleted.len());
            let first_base = first_kept.map_or(state.log_start, |segment| segment.base_offset);
            state.log_start.max(first_base.min(state.high_watermark))
        };
        if markers.end != new_log_start {
            *markers = deleted_markers::find(log, new_log_start);
        }
        let mut state = log.state.lock();
        let old_log_start = state.log_start;
        state.segments.remove_oldest(deleted.len());
        let first_base = state.segments.first_base();
        writer.raise_log_start(&mut state, first_base);
        state.note_deleted_markers(markers.clone());
        Ok(RetentionOutcome {
            deleted,
            old_log_start,
            new_log_start: state.log_start,
            rolled,
            blocked: plan.blocked,
            missing: 0,
        })
    }
}
