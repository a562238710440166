//! A bounded cache of open files.
//!
//! The number of open descriptors must not follow the number of segments (engines that keep every segment
//! open die of EMFILE after some months of retention). So segment files are opened through this cache, which
//! keeps the most used handles of all partitions and closes the others.
//!
//! Who holds a handle is not disturbed when it leaves the cache: a range being sent keeps its own `Arc`, and
//! the descriptor closes with the last of them. So a deleted segment stays readable for those who had
//! started.
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use quick_cache::sync::Cache;

use crate::fs::files::FileHandle;
use crate::fs::names::SegmentFile;

/// Names one file of one segment of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct HandleKey {
    /// The partition, as numbered by [`HandleCache::new_owner`].
    pub owner: u64,
    pub base_offset: i64,
    pub file: SegmentFile,
}

#[derive(Debug, Clone)]
struct CachedHandle {
    handle: Arc<dyn FileHandle>,
    writable: bool,
}

/// The cache; one per process, shared by all partitions.
#[derive(Debug)]
pub struct HandleCache {
    owners: AtomicU64,
    handles: Cache<HandleKey, CachedHandle>,
}

impl HandleCache {
    /// A cache of at most `capacity` handles, at least 1.
    pub fn new(capacity: usize) -> Arc<Self> {
        Arc::new(Self {
            owners: AtomicU64::new(0),
            handles: Cache::new(capacity.max(1)),
        })
    }

    /// A number no other partition has.
    pub fn new_owner(&self) -> u64 {
        self.owners.fetch_add(1, Ordering::Relaxed)
    }

    /// The handle of `key`, opened with `open` if it is not cached. A handle opened for reading only does not
    /// satisfy `writable`.
    ///
    /// # Errors
    /// What `open` fails with.
    pub fn get(
        &self,
        key: HandleKey,
        writable: bool,
        open: impl Fn() -> io::Result<Arc<dyn FileHandle>>,
    ) -> io::Result<Arc<dyn FileHandle>> {
        let cached = self.handles.get(&key);
        if let Some(cached) = cached.filter(|cached| cached.writable || !writable) {
            return Ok(cached.handle);
        }
        let handle = match open() {
            // The process has no descriptor left, and the cached files can be opened again.
            Err(error) if is_out_of_descriptors(&error) => {
                self.handles.clear();
                open()?
            }
            opened => opened?,
        };
        let cached = CachedHandle {
            handle: Arc::clone(&handle),
            writable,
        };
        self.handles.insert(key, cached);
        Ok(handle)
    }

    /// Removes the handles of one segment, because its files were renamed or replaced.
    pub fn forget(&self, owner: u64, base_offset: i64) {
        for file in SegmentFile::ALL {
            self.handles.remove(&HandleKey {
                owner,
                base_offset,
                file,
            });
        }
    }

    /// Removes the handles of one partition, because it is closed or deleted.
    pub fn forget_owner(&self, owner: u64) {
        self.handles.retain(|key, _| key.owner != owner);
    }

    /// Number of cached handles.
    pub fn len(&self) -> usize {
        self.handles.len()
    }

    pub fn is_empty(&self) -> bool {
        self.handles.is_empty()
    }
}

fn is_out_of_descriptors(error: &io::Error) -> bool {
    let errnos = [rustix::io::Errno::MFILE, rustix::io::Errno::NFILE];
    let mut codes = errnos.iter().map(|errno| errno.raw_os_error());
    codes.any(|code| error.raw_os_error() == Some(code))
}

#[cfg(test)]
mod tests;
