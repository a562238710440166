//! Leftovers of a stop in a partition directory, removed or put in place before any file is opened.
//!
//! Kafka's `LogLoader`: `.deleted` files are unlinked, uncommitted replacements (`.cleaned`) too, committed
//! ones (`.swap`) are put in place, indexes without their log go. Files of other names are never changed;
//! links are not followed.
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::error::{LogError, PathContext};
use crate::fs::files;
use crate::fs::files::{FileKind, Files, OpenMode, TEMPORARY};
use crate::fs::names::{FileState, SegmentFile, SegmentFileName};
use crate::recovery::scan;
use crate::recovery::scan::Extent;
use crate::segment::batch_file;

/// How many names of such files are reported.
const MOST_STRANGE: usize = 10;

/// The live numbered files of a partition directory.
#[derive(Debug, Default)]
pub(crate) struct LiveFiles {
    names: BTreeSet<(SegmentFile, i64)>,
    /// Leftovers that were removed or put in place.
    pub tidied: usize,
    /// Files that are named like segments and cannot be any; they are ignored.
    pub strange: Vec<String>,
}

impl LiveFiles {
    pub(crate) fn has(&self, file: SegmentFile, offset: i64) -> bool {
        self.names.contains(&(file, offset))
    }

    /// Numbers of all files of a kind, rising.
    pub(crate) fn numbers(&self, file: SegmentFile) -> Vec<i64> {
        let range = (file, i64::MIN)..=(file, i64::MAX);
        self.names.range(range).map(|(_, offset)| *offset).collect()
    }

    fn leave_alone(&mut self, path: &Path, name: &str) {
        tracing::warn!(path = %path.display(), "file name is not a valid segment name; the file is ignored");
        if self.strange.len() < MOST_STRANGE {
            self.strange.push(name.to_owned());
        }
    }

    pub(crate) fn forget(&mut self, file: SegmentFile, offset: i64) {
        self.names.remove(&(file, offset));
    }
}

/// Finishes what was left half-done in `directory` and lists what is live.
///
/// # Errors
/// The directory cannot be listed, a `.log` is no regular file, or a committed replacement cannot be put in
/// place. Leftovers that cannot be removed are no error (the file system may be read-only); they are reported
/// and ignored.
pub(crate) fn tidy(files: &dyn Files, directory: &Path) -> Result<LiveFiles, LogError> {
    let mut live = LiveFiles::default();
    let mut swaps = Vec::new();
    let mut cleaned = Vec::new();
    for entry in files.list(directory).at("list", directory)? {
        let path = directory.join(&entry.name);
        if is_half_written(&entry.name) {
            live.tidied += remove(files, &path);
            continue;
        }
        let Some(name) = SegmentFileName::parse(&entry.name) else {
            if entry.name.ends_with(".log") {
                live.leave_alone(&path, &entry.name);
            }
            continue;
        };
        // No record can have that offset, so nothing of ours begins there.
        if name.offset == i64::MAX && name.state == FileState::Live {
            live.leave_alone(&path, &entry.name);
            continue;
        }
        if entry.kind != FileKind::File {
            if name.state == FileState::Live && name.file == SegmentFile::Log {
                return Err(LogError::malformed(&path, "it is not a regular file"));
            }
            continue;
        }
        match name.state {
            FileState::Live => {
                live.names.insert((name.file, name.offset));
            }
            FileState::Deleted => live.tidied += remove(files, &path),
            FileState::Cleaned => cleaned.push(name),
            FileState::Swap => swaps.push(name),
        }
    }
    // A replacement that was still being written when its neighbours were swapped makes the whole operation
    // void.
    let void_from = cleaned.iter().map(|name| name.offset).min();
    let (void, committed): (Vec<_>, Vec<_>) = swaps
        .into_iter()
        .partition(|swap| void_from.is_some_and(|from| swap.offset >= from));
    discard(files, directory, &void, &cleaned, &mut live)?;
    let committed = without_bogus(files, directory, committed, &mut live)?;
    put_in_place(files, directory, &committed, &mut live)?;
    remove_orphans(files, directory, &mut live);
    Ok(live)
}

/// A temporary file of ours (`<name>.tmp`) that a crash left.
fn is_half_written(name: &str) -> bool {
    name.strip_suffix(TEMPORARY)
        .and_then(SegmentFileName::parse)
        .is_some()
}

fn remove(files: &dyn Files, path: &Path) -> usize {
    match files::unlink_if_present(files, path) {
        Ok(removed) => usize::from(removed),
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "cannot remove a leftover file");
            0
        }
    }
}

/// Removes replacements that are damaged or empty while what they would replace still exists. Segments are
/// taken away oldest first, so where the one of the same base is there, all are, and hold at least as much.
fn without_bogus(
    files: &dyn Files,
    directory: &Path,
    swaps: Vec<SegmentFileName>,
    live: &mut LiveFiles,
) -> Result<Vec<SegmentFileName>, LogError> {
    let mut bogus = BTreeSet::new();
    for swap in &swaps {
        if swap.file == SegmentFile::Log
            && live.has(SegmentFile::Log, swap.offset)
            && !is_whole(files, &swap.path(directory), swap.offset)?
        {
            let path = swap.path(directory);
            tracing::warn!(path = %path.display(), "swap file is damaged; the segment that it was to replace is kept");
            bogus.insert(swap.offset);
        }
    }
    let (bogus, good): (Vec<_>, Vec<_>) = swaps.into_iter().partition(|swap| bogus.contains(&swap.offset));
    let (logs, indexes): (Vec<_>, Vec<_>) = bogus.into_iter().partition(|swap| swap.file == SegmentFile::Log);
    discard(files, directory, &indexes, &logs, live)?;
    Ok(good)
}

/// Removes `swaps`, and then the files that show them to be void: without those, a later start would put them
/// in place.
fn discard(
    files: &dyn Files,
    directory: &Path,
    swaps: &[SegmentFileName],
    evidence: &[SegmentFileName],
    live: &mut LiveFiles,
) -> Result<(), LogError> {
    let removed: usize = swaps
        .iter()
        .map(|name| remove(files, &name.path(directory)))
        .sum();
    live.tidied += removed;
    if removed < swaps.len() {
        return Ok(());
    }
    if removed > 0 {
        files.sync_dir(directory).at("fsync", directory)?;
    }
    for name in evidence {
        live.tidied += remove(files, &name.path(directory));
    }
    Ok(())
}

/// Whether a log file holds batches from its first byte to its last.
fn is_whole(files: &dyn Files, path: &Path, base_offset: i64) -> Result<bool, LogError> {
    let file = files.open(path, OpenMode::Read).at("open", path)?;
    let size = file.info().at("access", path)?.len;
    let extent = Extent {
        base_offset,
        next_base: i64::MAX,
        size,
    };
    let scanned = scan::segment(file.as_ref(), extent, i64::MAX, true, |_| Ok(())).at("read", path)?;
    Ok(size > 0 && scanned.tail.is_none() && scanned.damage.is_empty())
}

fn put_in_place(
    files: &dyn Files,
    directory: &Path,
    swaps: &[SegmentFileName],
    live: &mut LiveFiles,
) -> Result<(), LogError> {
    let logs: Vec<SegmentFileName> = swaps
        .iter()
        .copied()
        .filter(|name| name.file == SegmentFile::Log)
        .collect();
    if let Some(from) = logs.iter().map(|name| name.offset).min() {
        let mut to = from;
        for log in &logs {
            to = to.max(next_offset(files, &log.path(directory), log.offset)?);
        }
        let replaced: Vec<_> = live
            .names
            .iter()
            .copied()
            .filter(|(_, offset)| (from..to).contains(offset))
            .collect();
        for (file, offset) in replaced {
            // An old segment that stayed would overlap its replacement.
            let path = SegmentFileName::live(offset, file).path(directory);
            live.tidied += usize::from(files::unlink_if_present(files, &path)?);
            live.forget(file, offset);
        }
        files.sync_dir(directory).at("fsync", directory)?;
    }
    // The log comes first: as long as its swap file is there, a start takes the indexes in place for old ones.
    let mut ordered = swaps.to_vec();
    ordered.sort_by_key(|name| name.file != SegmentFile::Log);
    for swap in ordered {
        let target = SegmentFileName::live(swap.offset, swap.file);
        let path: PathBuf = swap.path(directory);
        files.rename(&path, &target.path(directory)).at("rename", &path)?;
        files.sync_dir(directory).at("fsync", directory)?;
        live.names.insert((swap.file, swap.offset));
        live.tidied += 1;
    }
    Ok(())
}

fn next_offset(files: &dyn Files, path: &Path, base_offset: i64) -> Result<i64, LogError> {
    let file = files.open(path, OpenMode::Read).at("open", path)?;
    let len = file.info().at("access", path)?.len;
    let last = batch_file::batches_in(file.as_ref(), 0..len)
        .map_while(Result::ok)
        .last();
    Ok(last.map_or(base_offset.saturating_add(1), |batch| batch.header.next_offset()))
}

fn remove_orphans(files: &dyn Files, directory: &Path, live: &mut LiveFiles) {
    for file in [
        SegmentFile::OffsetIndex,
        SegmentFile::TimeIndex,
        SegmentFile::TxnIndex,
    ] {
        for offset in live.numbers(file) {
            if !live.has(SegmentFile::Log, offset) {
                live.tidied += remove(files, &SegmentFileName::live(offset, file).path(directory));
                live.forget(file, offset);
            }
        }
    }
}
