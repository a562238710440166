//! Files of deleted segments that are still on disk.
//!
//! They are renamed to `.deleted` and unlinked after `file.delete.delay.ms`, so that readers that found them
//! by name can open them. The delay runs on the monotonic clock: a step of the wall clock does not shorten
//! it. The next start unlinks what a stopped process left.
use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use crate::fs::files;
use crate::fs::files::{Files, with_suffix};
use crate::fs::names::{FileState, SegmentFile};
use crate::fs::partition_directory::PartitionDirectory;

/// When a failed unlink is tried again.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The files of one partition that are to be unlinked, and when on the monotonic clock; rising.
#[derive(Debug, Default)]
pub(crate) struct DeletedFiles(VecDeque<(Duration, PathBuf)>);

impl DeletedFiles {
    fn add(&mut self, due: Duration, path: PathBuf) {
        let index = self.0.partition_point(|(other, _)| *other <= due);
        self.0.insert(index, (due, path));
    }

    /// Renames the files of a segment, to be unlinked at `due`; returns whether its log was there. A file
    /// that cannot be renamed is unlinked under its own name.
    pub fn add_segment(&mut self, directory: &PartitionDirectory, base_offset: i64, due: Duration) -> bool {
        directory.close_segment(base_offset);
        let mut has_log = true;
        for file in SegmentFile::ALL {
            let path = directory.segment_path(base_offset, file);
            let deleted = with_suffix(&path, FileState::Deleted.suffix());
            match directory.files.rename(&path, &deleted) {
                Ok(()) => self.add(due, deleted),
                Err(error) if error.kind() == io::ErrorKind::NotFound => has_log &= file != SegmentFile::Log,
                Err(error) => {
                    tracing::warn!(path = %path.display(), %error, "cannot rename the file of a deleted segment");
                    self.add(due, path);
                }
            }
        }
        has_log
    }

    /// Unlinks what is due at `until` and returns how many files that was. A failed unlink is tried again a
    /// second after `now`.
    pub fn unlink(&mut self, files: &dyn Files, until: Duration, now: Duration) -> usize {
        let count = self.0.partition_point(|(due, _)| *due <= until);
        let due: Vec<_> = self.0.drain(..count).collect();
        let mut unlinked = 0;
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
