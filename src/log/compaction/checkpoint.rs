//! The file `cleaner-offset-checkpoint` of a log directory: the first dirty offset of each compacted log.
//!
//! An entry that is too low only costs time. One that is too high leaves superseded records uncleaned, and a
//! deleted key would return once its tombstone expires; so no entry outlives its topic or the end of its log.
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::error::LogError;
use crate::fs::checkpoints;
use crate::fs::checkpoints::Offsets;
use crate::fs::files::Files;
use crate::fs::names::CLEANER_CHECKPOINT;
use crate::partition::PartitionLog;
use crate::phase::Phase;

/// Where the next cleaning of each log begins.
#[derive(Debug)]
pub struct CleanerCheckpoint {
    files: Arc<dyn Files>,
    path: PathBuf,
    entries: Mutex<CleanerEntries>,
}

#[derive(Debug)]
struct CleanerEntries {
    offsets: Offsets,
    /// The file may hold something else.
    unwritten: bool,
}

impl CleanerCheckpoint {
    /// Reads the file in the log directory `logs`. One that cannot be read is reported and counts as empty.
    pub fn open(files: Arc<dyn Files>, logs: &Path) -> Self {
        let path = logs.join(CLEANER_CHECKPOINT);
        let read = checkpoints::read_offsets(files.as_ref(), &path).inspect_err(|error| {
            tracing::warn!(%error, "cannot read the cleaner's checkpoint; logs are cleaned from their start");
        });
        let entries = CleanerEntries {
            unwritten: read.is_err(),
            offsets: read.unwrap_or_default(),
        };
        Self {
            files,
            path,
            entries: Mutex::new(entries),
        }
    }

    /// Where the last cleaning of `log` ended. An entry beyond the log end is removed, before the log grows
    /// past it.
    pub fn first_dirty(&self, log: &PartitionLog) -> Option<i64> {
        let mut entries = self.entries.lock();
        let offset = *entries.offsets.get(&key(log))?;
        if offset <= log.log_end() {
            return Some(offset);
        }
        entries.offsets.remove(&key(log));
        entries.unwritten = true;
        if let Err(error) = self.write(&mut entries) {
            tracing::warn!(%error, "cannot write the cleaner's checkpoint");
        }
        None
    }

    /// Stores where a cleaning of `log` ended, unless its partition has been deleted meanwhile.
    ///
    /// # Errors
    /// The file cannot be written. The offset counts all the same, and is written with the next one.
    pub fn store(&self, log: &PartitionLog, first_dirty: i64) -> Result<(), LogError> {
        let mut entries = self.entries.lock();
        if log.phase() == Phase::Deleted {
            return Ok(());
        }
        entries.unwritten |= entries.offsets.insert(key(log), first_dirty) != Some(first_dirty);
        self.write(&mut entries)
    }

    /// Removes the entries of a topic that was deleted, or is about to be created.
    ///
    /// # Errors
    /// The file cannot be written; a topic of this name must not be created.
    pub fn forget(&self, topic: &str) -> Result<(), LogError> {
        let mut entries = self.entries.lock();
        if checkpoints::names_topic(&entries.offsets, topic) {
            entries.offsets.retain(|(known, _), _| known != topic);
            entries.unwritten = true;
        }
        self.write(&mut entries)
    }

    fn write(&self, entries: &mut CleanerEntries) -> Result<(), LogError> {
        if entries.unwritten {
            checkpoints::write_offsets(self.files.as_ref(), &self.path, &entries.offsets)?;
            entries.unwritten = false;
        }
        Ok(())
    }
}

fn key(log: &PartitionLog) -> (String, i32) {
    (log.topic().to_owned(), log.partition())
}
