//! Replacing a group of segments by its `.cleaned` files, in the steps that Kafka's recovery and ours know.
//!
//! | step | a start after a crash |
//! |---|---|
//! | the `.cleaned` files are written | removes them |
//! | the indexes become `.swap` | removes them too, because a `.cleaned` log is there |
//! | the log becomes `.swap`: the commit | removes the old segments that it covers, and puts it in place |
//! | the old files become `.deleted`, oldest first | the same |
//! | the log loses its suffix | puts the indexes in place |
//! | the indexes lose theirs | finds nothing to do |
//!
//! The directory is fsynced between the steps from the commit on. Old segments that begin after the last
//! batch of the replacement may outlive a crash; they hold only what the next cleaning removes again.
//!
//! From the commit on, fetches read the `.swap` files. So the caller's commit lock is held for the commit
//! alone, readers wait for no fsync, and a log whose later steps fail goes on working until they are retried.
use std::collections::VecDeque;
use std::time::Duration;

use tidemark_core::failpoints::fail_point;

use super::cleaned_segment::Replacement;
use super::group::SegmentGroup;
use crate::error::{LogError, PathContext};
use crate::fs::files;
use crate::fs::names::{FileState, SegmentFile, SegmentFileName};
use crate::fs::partition_directory::PartitionDirectory;
use crate::local_log::LocalLog;
use crate::segment::deleted_files::DeletedFiles;

/// A swap that is committed and not finished.
#[derive(Debug)]
pub(crate) struct PendingSwap {
    pub base_offset: i64,
    /// The old files that still have their names, oldest first.
    pub replaced: VecDeque<SegmentFileName>,
}

/// Makes the replacement the log's segment. After an error the old segments still are.
pub(super) fn commit(
    log: &LocalLog,
    deleted: &mut DeletedFiles,
    group: &SegmentGroup,
    replacement: Replacement,
) -> Result<(), LogError> {
    let (directory, base_offset) = (&log.directory, group.base_offset);
    let txn_index = replacement.has_txn_index.then_some(SegmentFile::TxnIndex);
    let others = [SegmentFile::OffsetIndex, SegmentFile::TimeIndex, SegmentFile::Log];
    let kinds: Vec<SegmentFile> = txn_index.into_iter().chain(others).collect();
    for file in &kinds {
        rename(directory, base_offset, *file, FileState::Cleaned, FileState::Swap)?;
    }
    fail_point("log::swap-committed");
    let bases = || group.segments.iter().map(|segment| segment.facts.base_offset);
    // The producers' states before the group are what they were.
    let replaced = bases()
        .flat_map(|base| SegmentFile::ALL.map(|file| SegmentFileName::live(base, file)))
        .filter(|name| *name != SegmentFileName::live(base_offset, SegmentFile::Snapshot));
    deleted.swap = Some(PendingSwap {
        base_offset,
        replaced: replaced.collect(),
    });
    let _no_readers = log.replacing.write();
    for file in kinds {
        directory.set_swapped(base_offset, file, true);
    }
    bases().for_each(|base| directory.close_segment(base));
    let segments = &mut log.state.lock().segments;
    segments.replace(group.end_offset, replacement.facts, replacement.has_txn_index);
    Ok(())
}

/// Takes the remaining steps of a committed swap, if there is one. The old files are unlinked at `due` on the
/// monotonic clock. After an error it can be called again.
pub(super) fn finish(log: &LocalLog, deleted: &mut DeletedFiles, due: Duration) -> Result<(), LogError> {
    let Some(mut swap) = deleted.swap.take() else {
        return Ok(());
    };
    let finished = finish_steps(log, deleted, &mut swap, due);
    if finished.is_err() {
        deleted.swap = Some(swap);
    }
    finished
}

fn finish_steps(
    log: &LocalLog,
    deleted: &mut DeletedFiles,
    swap: &mut PendingSwap,
    due: Duration,
) -> Result<(), LogError> {
    let (directory, base_offset) = (&log.directory, swap.base_offset);
    directory.sync()?;
    while let Some(name) = swap.replaced.front() {
        deleted.add_file(directory, *name, due)?;
        swap.replaced.pop_front();
    }
    directory.sync()?;
    fail_point("log::swap-old-renamed");
    let put_in_place = |file| {
        if directory.is_swapped(base_offset, file) {
            let _no_readers = log.replacing.write();
            rename(directory, base_offset, file, FileState::Swap, FileState::Live)?;
            directory.set_swapped(base_offset, file, false);
        }
        Ok::<(), LogError>(())
    };
    // While the log is a `.swap` file, a recovery would take indexes without the suffix for old ones.
    put_in_place(SegmentFile::Log)?;
    directory.sync()?;
    fail_point("log::swap-log-renamed");
    SegmentFile::ALL.into_iter().try_for_each(put_in_place)?;
    directory.sync()?;
    fail_point("log::swap-done");
    Ok(())
}

/// Removes the files of replacements that were not committed. No swap may be pending, and none may begin
/// unless this succeeded: a recovery discards every `.swap` file at or above a `.cleaned` one.
pub(super) fn discard(directory: &PartitionDirectory) -> Result<(), LogError> {
    let (files, path) = (directory.files.as_ref(), &directory.path);
    let entries = files.list(path).at("list", path)?;
    let names = || {
        entries
            .iter()
            .filter_map(|entry| SegmentFileName::parse(&entry.name))
    };
    for name in names().filter(|name| name.state == FileState::Swap) {
        files::unlink_if_present(files, &name.path(path))?;
        // Without a `.cleaned` file it would count as committed.
        directory.sync()?;
    }
    for name in names().filter(|name| name.state == FileState::Cleaned) {
        files::unlink_if_present(files, &name.path(path))?;
    }
    Ok(())
}

fn rename(
    directory: &PartitionDirectory,
    base_offset: i64,
    file: SegmentFile,
    from: FileState,
    to: FileState,
) -> Result<(), LogError> {
    let [from, to] = [from, to].map(|state| directory.path_in(state, base_offset, file));
    directory.files.rename(&from, &to).at("rename", &from)
}
