//! Puts on disk all that the store's file shows, before anything is built on it.
//!
//! After a failed fsync the file shows a transaction that the disk does not have, also to a later process. redb
//! keeps two roots, so it survives one such transaction. The next would refer to pages that were never written, and
//! take the place of the last sound root.
//!
//! A rewrite needs space where the file shares its blocks with a copy. So it is left out after a close before which no
//! fsync has failed. An empty file with the store's time of modification tells that to the next process, and need not be
//! durable: a loss of power ends the doubt too.
use std::fs::File;
use std::io;
use std::ops::Bound::Unbounded;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use redb::StorageBackend as _;
use redb::backends::FileBackend;
use rustix::fs::SeekFrom;
use tidemark_core::telemetry::flushes;

use crate::fs::files::with_suffix;
use crate::fs::private;

/// The page of redb, and the block of most file systems.
const PAGE_BYTES: usize = 4 << 10;

/// A descriptor of the store's file that is opened before redb's. Linux reports a failed write-out to each descriptor.
#[derive(Debug)]
pub(super) struct FlushWitness(File);

impl FlushWitness {
    /// Has the file on disk as it shows. `is_sound` says that this process knows it to be.
    pub fn open(path: &Path, is_sound: bool) -> io::Result<Self> {
        let file = File::open(path)?;
        let modified = file.metadata()?.modified()?;
        let is_marked = std::fs::symlink_metadata(mark(path))
            .and_then(|mark| mark.modified())
            .is_ok_and(|time| time == modified);
        let is_unmarked = std::fs::remove_file(mark(path)).is_ok();
        if !(is_sound || (is_marked && is_unmarked)) {
            durably(path)?;
        }
        Ok(Self(file))
    }

    /// Follows the close of the store. Returns whether the disk has all that the file shows.
    pub fn close(self, path: &Path) -> bool {
        let is_sound = tidemark_platform::TELLS_EACH_DESCRIPTOR && self.0.sync_data().is_ok();
        if is_sound {
            let modified = self.0.metadata().and_then(|file| file.modified());
            // Without the mark, the next start rewrites.
            let _ = modified.and_then(|time| private::create_file(&mark(path))?.set_modified(time));
        }
        is_sound
    }
}

fn mark(path: &Path) -> PathBuf {
    with_suffix(path, ".flushed")
}

/// Writes each page again in its place, and fsyncs the file. A crash in the middle is one in the middle of the last
/// transaction.
fn durably(path: &Path) -> io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    // Only redb knows which kind of lock it takes on this system.
    let lock = FileBackend::new(file.try_clone()?);
    if matches!(lock.try_lock_range(Unbounded, Unbounded), Ok(false)) {
        // Another process has the store open, which redb is about to report.
        return Ok(());
    }
    let rewritten = rewrite_pages(&file).and_then(|()| flushes::counted(|| file.sync_data()));
    // A child process that is being started shares the descriptor, and would keep the lock.
    let _ = lock.close();
    rewritten
}

fn rewrite_pages(file: &File) -> io::Result<()> {
    let len = file.metadata()?.len();
    let mut buffer = [0; PAGE_BYTES];
    for position in (0..len).step_by(PAGE_BYTES) {
        let page = &mut buffer[..(len - position).min(PAGE_BYTES as u64) as usize];
        file.read_exact_at(page, position)?;
        let is_hole =
            *page == [0; PAGE_BYTES] && rustix::fs::seek(file, SeekFrom::Data(position)) != Ok(position);
        if !is_hole {
            file.write_all_at(page, position)?;
        }
    }
    Ok(())
}
