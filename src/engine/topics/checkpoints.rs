//! Kafka's checkpoint files: recovery points, high watermarks and log starts, written where they changed.
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_log::compaction::CleanerCheckpoint;
use tidemark_log::error::LogError;
use tidemark_log::fs::checkpoints;
use tidemark_log::fs::checkpoints::Offsets;
use tidemark_log::fs::files::Files;
use tidemark_log::fs::names::{HIGH_WATERMARK_CHECKPOINT, RECOVERY_POINT_CHECKPOINT};
use tidemark_log::partition::PartitionLog;

use crate::state::log_starts::DurableLogStarts;
use crate::topics::catalog::Catalog;

/// The checkpoint files of one log directory.
#[derive(Debug)]
pub(crate) struct Checkpoints {
    logs: PathBuf,
    files: Arc<dyn Files>,
    log_starts: Arc<DurableLogStarts>,
    written: Mutex<Written>,
    /// First dirty offsets; the cleaner writes them.
    pub cleaner: CleanerCheckpoint,
}

/// The content of the files.
#[derive(Debug)]
struct Written {
    recovery_points: Offsets,
    high_watermarks: Offsets,
}

impl Checkpoints {
    /// The checkpoints of `logs`, whose recovery points are these.
    pub fn new(
        logs: PathBuf,
        files: Arc<dyn Files>,
        log_starts: Arc<DurableLogStarts>,
        recovery_points: Offsets,
    ) -> Self {
        Self {
            cleaner: CleanerCheckpoint::open(Arc::clone(&files), &logs),
            logs,
            files,
            log_starts,
            written: Mutex::new(Written {
                recovery_points,
                high_watermarks: Offsets::new(),
            }),
        }
    }

    /// Writes the files that changed. One that cannot be written is reported and tried again the next time.
    pub fn write(&self, catalog: &Catalog) {
        self.write_recovery_points(catalog);
        let mut written = self.written.lock();
        let high_watermarks = offsets(catalog, &written.high_watermarks, |log, _| {
            Some(log.high_watermark())
        });
        self.replace(
            HIGH_WATERMARK_CHECKPOINT,
            &mut written.high_watermarks,
            high_watermarks,
        );
        drop(written);
        let log_starts = |known: &Offsets| offsets(catalog, known, PartitionLog::log_start_to_checkpoint);
        if let Err(error) = self.log_starts.checkpoint(log_starts) {
            tracing::warn!(%error, "cannot write the log start offset checkpoint");
        }
    }

    /// Writes the recovery points alone, if they changed.
    pub fn write_recovery_points(&self, catalog: &Catalog) {
        let mut written = self.written.lock();
        // Read under the lock, so that a topic that is about to be created finds nothing of a deleted one.
        let recovery_points = offsets(catalog, &written.recovery_points, |log, _| {
            Some(log.recovery_point())
        });
        self.replace(
            RECOVERY_POINT_CHECKPOINT,
            &mut written.recovery_points,
            recovery_points,
        );
    }

    fn replace(&self, file: &str, written: &mut Offsets, offsets: Offsets) {
        if *written == offsets {
            return;
        }
        match checkpoints::write_offsets(self.files.as_ref(), &self.logs.join(file), &offsets) {
            Ok(()) => *written = offsets,
            Err(error) => tracing::warn!(%error, "cannot write a checkpoint"),
        }
    }

    /// Removes a topic that is about to be created from Kafka's checkpoint files: they name topics and not
    /// their ids, and at the next start the offsets of an earlier topic of this name would be taken for those
    /// of the new one.
    ///
    /// # Errors
    /// A file cannot be written; the topic must not be created.
    pub fn forget(&self, topic: &str) -> Result<(), LogError> {
        self.log_starts.begin(topic)?;
        self.cleaner.forget(topic)?;
        let mut written = self.written.lock();
        if checkpoints::names_topic(&written.recovery_points, topic) {
            let mut without = written.recovery_points.clone();
            without.retain(|(known, _), _| known != topic);
            checkpoints::write_offsets(
                self.files.as_ref(),
                &self.logs.join(RECOVERY_POINT_CHECKPOINT),
                &without,
            )?;
            written.recovery_points = without;
        }
        Ok(())
    }
}

/// One offset of each partition, given what was `known` of it. An offline one keeps that: if its directory is lost,
/// nothing else says how far its log had come.
fn offsets(
    catalog: &Catalog,
    known: &Offsets,
    offset_of: fn(&PartitionLog, Option<i64>) -> Option<i64>,
) -> Offsets {
    let mut offsets = Offsets::new();
    for topic in catalog.snapshot().iter() {
        for (partition, log) in (0..).zip(&topic.partitions) {
            let key = (topic.record.name.clone(), partition);
            let kept = known.get(&key).copied();
            let offset = log.as_ref().map_or(kept, |log| offset_of(log, kept));
            offsets.extend(offset.map(|offset| (key, offset)));
        }
    }
    offsets
}
