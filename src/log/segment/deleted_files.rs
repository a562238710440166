//! Files of deleted segments that are still on disk.
//!
//! They are renamed to `.deleted` and unlinked after `file.delete.delay.ms`, so that readers that found them
//! by name can open them. The delay runs on the monotonic clock: a step of the wall clock does not shorten
//! it. The next start unlinks what a stopped process left.
//!
//! Files go strictly oldest first, a segment's log before its indexes: a log that a restart finds again needs
//! its transaction index and those of all later segments.
use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use crate::compaction::swap::PendingSwap;
use crate::error::{LogError, PathContext};
use crate::fs::files;
use crate::fs::files::Files;
use crate::fs::names::{FileState, SegmentFile, SegmentFileName};
use crate::fs::partition_directory::PartitionDirectory;

/// When a failed unlink is tried again.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The files of one partition that are no longer part of its log.
#[derive(Debug, Default)]
pub(crate) struct DeletedFiles {
    /// What is to be unlinked, and when on the monotonic clock; rising.
    queue: VecDeque<(Duration, PathBuf)>,
    /// A file that could not be renamed, and all that were deleted after it, in that order.
    unrenamed: VecDeque<PathBuf>,
    /// Segments that a cleaning has replaced, while their files are not all renamed.
    pub swap: Option<PendingSwap>,
    /// The deleted markers that could not be stored, as on a full disk.
    pub unstored_markers: Option<Range<i64>>,
}

impl DeletedFiles {
    fn add(&mut self, due: Duration, path: PathBuf) {
        let index = self.queue.partition_point(|(other, _)| *other <= due);
        self.queue.insert(index, (due, path));
    }

    /// Renames a file, to be unlinked at `due`; returns whether it was there.
    pub fn add_file(
        &mut self,
        directory: &PartitionDirectory,
        name: SegmentFileName,
        due: Duration,
    ) -> Result<bool, LogError> {
        let path = name.path(&directory.path);
        let deleted = directory.path_in(FileState::Deleted, name.offset, name.file);
        match directory.files.rename(&path, &deleted) {
            Ok(()) => {
                self.add(due, deleted);
                Ok(true)
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error).at("rename", &path),
        }
    }

    /// Renames the files of a segment, to be unlinked at `due`; returns whether its log was there. A file
    /// that cannot be renamed is unlinked under its own name, and so are all after it.
    pub fn add_segment(&mut self, directory: &PartitionDirectory, base_offset: i64, due: Duration) -> bool {
        directory.close_segment(base_offset);
        // What the segment has replaced goes first, or a restart would find it again.
        let swap = self.swap.take_if(|swap| swap.base_offset == base_offset);
        for name in swap.into_iter().flat_map(|swap| swap.replaced) {
            self.add_or_queue(directory, name, due);
        }
        let mut has_log = true;
        for file in SegmentFile::ALL {
            let mut name = SegmentFileName::live(base_offset, file);
            if directory.is_swapped(base_offset, file) {
                name.state = FileState::Swap;
            }
            has_log &= self.add_or_queue(directory, name, due) || file != SegmentFile::Log;
            directory.set_swapped(base_offset, file, false);
        }
        has_log
    }

    fn add_or_queue(&mut self, directory: &PartitionDirectory, name: SegmentFileName, due: Duration) -> bool {
        if self.unrenamed.is_empty() {
            match self.add_file(directory, name, due) {
                Ok(was_there) => return was_there,
                Err(error) => tracing::warn!(%error, "cannot rename the file of a deleted segment"),
            }
        }
        self.unrenamed.push_back(name.path(&directory.path));
        true
    }

    /// Unlinks the files that have kept their names, up to the first failure.
    pub fn unlink_unrenamed(&mut self, files: &dyn Files) -> Result<(), LogError> {
        while let Some(path) = self.unrenamed.front() {
            files::unlink_if_present(files, path)?;
            self.unrenamed.pop_front();
        }
        Ok(())
    }

    /// Unlinks what is due at `until` and returns how many files that was. A failed unlink is tried again a
    /// second after `now`.
    pub fn unlink(&mut self, files: &dyn Files, until: Duration, now: Duration) -> usize {
        let count = self.queue.partition_point(|(due, _)| *due <= until);
        let due: Vec<_> = self.queue.drain(..count).collect();
        let unrenamed = self.unrenamed.len();
        if let Err(error) = self.unlink_unrenamed(files) {
            tracing::warn!(%error, "cannot unlink the file of a deleted segment");
        }
        let mut unlinked = unrenamed - self.unrenamed.len();
        for (_, path) in due {
            match files::unlink_if_present(files, &path) {
                Ok(was_there) => unlinked += usize::from(was_there),
                Err(error) => {
                    tracing::warn!(path = %path.display(), %error, "cannot unlink the file of a deleted segment");
                    self.add(now.saturating_add(RETRY_AFTER), path);
                }
            }
        }
        unlinked
    }
}
