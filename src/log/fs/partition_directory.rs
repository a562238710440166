//! The files of one partition: where they are, and how they are opened, created and fsynced.
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::settings::TopicSettings;

use crate::error::{LogError, PathContext};
use crate::fs::files;
use crate::fs::files::{FileHandle, Files, OpenMode};
use crate::fs::handles::{HandleCache, HandleKey};
use crate::fs::names::{FileState, SegmentFile, SegmentFileName};
use crate::open_log::OpenLog;
use crate::segment::batch_file::WalkError;

/// The files that every segment has. The log is created last: without it there is no segment.
const SEGMENT_FILES: [SegmentFile; 3] = [SegmentFile::OffsetIndex, SegmentFile::TimeIndex, SegmentFile::Log];

/// A partition's directory. Open files go through the cache that all partitions share.
#[derive(Debug)]
pub(crate) struct PartitionDirectory {
    pub topic: String,
    pub partition: i32,
    pub path: PathBuf,
    pub files: Arc<dyn Files>,
    handles: Arc<HandleCache>,
    /// The partition in the keys of the cache.
    owner: u64,
    /// Files of a cleaned segment that are in use while they still have the suffix `.swap`.
    swapped: Mutex<Vec<(i64, SegmentFile)>>,
    /// Base offsets of the [provisional](Self::create_provisional_segment) segments, rising.
    provisional: Mutex<Vec<i64>>,
}

impl PartitionDirectory {
    pub fn new(open: &OpenLog) -> Self {
        Self {
            topic: open.topic.clone(),
            partition: open.partition,
            path: open.directory.clone(),
            files: Arc::clone(&open.files),
            handles: Arc::clone(&open.handles),
            owner: open.handles.new_owner(),
            swapped: Mutex::default(),
            provisional: Mutex::default(),
        }
    }

    /// Where a file of one of the log's segments is.
    pub fn segment_path(&self, base_offset: i64, file: SegmentFile) -> PathBuf {
        if self.is_swapped(base_offset, file) {
            return self.path_in(FileState::Swap, base_offset, file);
        }
        let live = self.path_in(FileState::Live, base_offset, file);
        match file == SegmentFile::Log && self.provisional.lock().contains(&base_offset) {
            true => files::with_suffix(&live, files::TEMPORARY),
            false => live,
        }
    }

    /// The path of a numbered file in this state.
    pub fn path_in(&self, state: FileState, offset: i64, file: SegmentFile) -> PathBuf {
        SegmentFileName { offset, file, state }.path(&self.path)
    }

    pub fn is_swapped(&self, base_offset: i64, file: SegmentFile) -> bool {
        self.swapped.lock().contains(&(base_offset, file))
    }

    /// Sets whether a segment's file is found under the suffix `.swap`.
    pub fn set_swapped(&self, base_offset: i64, file: SegmentFile, is_swapped: bool) {
        let mut swapped = self.swapped.lock();
        swapped.retain(|other| *other != (base_offset, file));
        swapped.extend(is_swapped.then_some((base_offset, file)));
    }

    /// An operating system error with the file it is about. `action` is a verb that fits "cannot ACTION
    /// PATH".
    pub fn error(
        &self,
        action: &'static str,
        base_offset: i64,
        file: SegmentFile,
        source: io::Error,
    ) -> LogError {
        LogError::Io {
            action,
            path: self.segment_path(base_offset, file),
            source,
        }
    }

    /// As [`Self::error`], for a walk over a segment's batches.
    pub fn walk_error(&self, base_offset: i64, error: WalkError) -> LogError {
        match error {
            WalkError::Io(source) => self.error("read", base_offset, SegmentFile::Log, source),
            WalkError::Damaged { position, source } => LogError::Damaged {
                path: self.segment_path(base_offset, SegmentFile::Log),
                position,
                source,
            },
        }
    }

    /// A segment's file for reading, through the cache.
    pub fn reader(&self, base_offset: i64, file: SegmentFile) -> Result<Arc<dyn FileHandle>, LogError> {
        self.cached(base_offset, file, OpenMode::Read)
    }

    /// A file of the active segment for writing, through the cache. A missing index is created, because the
    /// log can fill it again.
    pub fn writer(&self, base_offset: i64, file: SegmentFile) -> Result<Arc<dyn FileHandle>, LogError> {
        let mode = match file {
            SegmentFile::Log => OpenMode::ReadWrite,
            _ => OpenMode::OpenOrCreate,
        };
        self.cached(base_offset, file, mode)
    }

    fn cached(
        &self,
        base_offset: i64,
        file: SegmentFile,
        mode: OpenMode,
    ) -> Result<Arc<dyn FileHandle>, LogError> {
        let key = HandleKey {
            owner: self.owner,
            base_offset,
            file,
        };
        let open = || {
            let path = self.segment_path(base_offset, file);
            self.files.open(&path, mode).or_else(|error| {
                // A provisional segment may have been confirmed meanwhile.
                let renamed = self.segment_path(base_offset, file);
                match renamed == path {
                    true => Err(error),
                    false => self.files.open(&renamed, mode),
                }
            })
        };
        let opened = self.handles.get(key, mode != OpenMode::Read, open);
        opened.map_err(|error| self.error("open", base_offset, file, error))
    }

    /// Opens a segment's file past the cache: a start opens more files than the cache holds, and each once.
    pub fn open(
        &self,
        base_offset: i64,
        file: SegmentFile,
        mode: OpenMode,
    ) -> Result<Arc<dyn FileHandle>, LogError> {
        let path = self.segment_path(base_offset, file);
        let action = match mode {
            OpenMode::Truncate => "create",
            _ => "open",
        };
        self.files.open(&path, mode).at(action, &path)
    }

    /// Creates the files of an empty segment. Files of these names are leftovers and are emptied.
    pub fn create_segment(&self, base_offset: i64, settings: &TopicSettings) -> Result<(), LogError> {
        for file in SEGMENT_FILES {
            let handle = self.open(base_offset, file, OpenMode::Truncate)?;
            if file == SegmentFile::Log && settings.preallocate {
                let preallocated = handle.set_len(settings.segment_bytes.unsigned_abs());
                preallocated.map_err(|error| self.error("preallocate", base_offset, file, error))?;
            }
        }
        Ok(())
    }

    /// Creates a segment whose log has a temporary name, so that a start removes it, until it is
    /// [confirmed](Self::confirm_segment).
    pub fn create_provisional_segment(
        &self,
        base_offset: i64,
        settings: &TopicSettings,
    ) -> Result<(), LogError> {
        self.provisional.lock().push(base_offset);
        self.create_segment(base_offset, settings)
    }

    /// Base offsets of the provisional segments, rising.
    pub fn provisional_segments(&self) -> Vec<i64> {
        self.provisional.lock().clone()
    }

    /// Gives the log of a provisional segment its name.
    pub fn confirm_segment(&self, base_offset: i64) -> Result<(), LogError> {
        let live = self.path_in(FileState::Live, base_offset, SegmentFile::Log);
        let temporary = files::with_suffix(&live, files::TEMPORARY);
        let mut provisional = self.provisional.lock();
        self.files.rename(&temporary, &live).at("rename", &temporary)?;
        provisional.retain(|other| *other != base_offset);
        self.close_segment(base_offset);
        Ok(())
    }

    /// Removes a segment that was just created; its log durably. The next roll empties what is left.
    pub fn remove_segment(&self, base_offset: i64) -> Result<(), LogError> {
        self.close_segment(base_offset);
        let paths = SEGMENT_FILES.map(|file| (file, self.segment_path(base_offset, file)));
        self.provisional.lock().retain(|other| *other != base_offset);
        for (file, path) in paths.into_iter().rev() {
            match (files::unlink_if_present(self.files.as_ref(), &path), file) {
                (Ok(true), SegmentFile::Log) => self.sync()?,
                (Err(error), SegmentFile::Log) => return Err(error),
                (Err(error), _) => {
                    tracing::warn!(%error, "cannot remove an index of a segment whose creation failed")
                }
                (Ok(_), _) => {}
            }
        }
        Ok(())
    }

    /// Takes the files of a segment out of the cache, because they are renamed or replaced. Their readers
    /// keep them open.
    pub fn close_segment(&self, base_offset: i64) {
        self.handles.forget(self.owner, base_offset);
    }

    /// Takes all files of the partition out of the cache.
    pub fn close(&self) {
        self.handles.forget_owner(self.owner);
    }

    /// Fsyncs one file of a segment. A missing one is no error: retention deleted it, or it never existed (a
    /// producer snapshot). A log that is missing for another reason is found by its readers.
    pub fn sync_segment(&self, base_offset: i64, file: SegmentFile) -> Result<(), LogError> {
        match self.reader(base_offset, file) {
            Ok(handle) => {
                let synced = handle.sync_data();
                synced.map_err(|error| self.error("fsync", base_offset, file, error))
            }
            Err(error) if error.is_not_found() => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Makes creations, renames and removals durable.
    pub fn sync(&self) -> Result<(), LogError> {
        self.files.sync_dir(&self.path).at("fsync", &self.path)
    }
}
