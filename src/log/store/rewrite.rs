//! Puts on disk all that the store's file shows, before anything is built on it.
//!
//! After a failed fsync the file shows a transaction that the disk does not have, also to a later process. redb
//! keeps two roots, so it survives one such transaction. The next would refer to pages that were never written, and
//! take the place of the last sound root.
use std::fs::File;
use std::io;
use std::ops::Bound::Unbounded;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use redb::StorageBackend as _;
use redb::backends::FileBackend;
use rustix::fs::SeekFrom;
use tidemark_core::telemetry::flushes;

/// The page of redb, and the block of most file systems.
const PAGE_BYTES: usize = 4 << 10;

/// Writes each page again in its place, and fsyncs the file. That needs no space, and a crash in the middle is one
/// in the middle of the last transaction.
pub(super) fn durably(path: &Path) -> io::Result<()> {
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
