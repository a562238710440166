//! Whether the volume serves: checked every second, and after each storage error.
//!
//! A full or read-only volume refuses produce and nothing else; it recovers by itself when the volume does.
//! Nothing is ever written to find out.
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use arc_swap::ArcSwap;
use rustix::fs::StatVfsMountFlags;
use tidemark_core::capacity::FULL_VOLUME_STEPS;
use tidemark_core::contract::{Health, Volume};
use tidemark_core::reason::Reason;
use tidemark_log::fs::files::{DiskFiles, Files as _, OpenMode};
use tidemark_log::fs::names::META_PROPERTIES;

/// What is watched.
#[derive(Debug)]
pub struct StorageHealth {
    logs: PathBuf,
    inode: Option<(u64, u64)>,
    ask: AskFileSystem,
    reserved_bytes: u64,
    state: ArcSwap<Health>,
    /// Wall time since when it has not served, ms; -1 while it serves.
    unhealthy_since_ms: AtomicI64,
    /// Size of the file system when it was last asked for, bytes; 0 if it is unknown.
    size_bytes: AtomicI64,
}

/// What the file system reports about itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileSystem {
    /// Size in bytes.
    pub total_bytes: u64,
    /// Bytes free to us.
    pub free_bytes: u64,
    /// Whether it is mounted read-only.
    pub read_only: bool,
}

/// How the file system is asked; tests give other answers.
#[derive(Clone)]
pub struct AskFileSystem(pub Arc<FileSystemProbe>);

type FileSystemProbe = dyn Fn(&Path) -> std::io::Result<FileSystem> + Send + Sync;

impl Default for AskFileSystem {
    fn default() -> Self {
        Self(Arc::new(file_system))
    }
}

impl std::fmt::Debug for AskFileSystem {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("AskFileSystem")
    }
}

/// Asks the file system that `path` is on.
pub fn file_system(path: &Path) -> std::io::Result<FileSystem> {
    let status = rustix::fs::statvfs(path)?;
    Ok(FileSystem {
        total_bytes: status.f_blocks.saturating_mul(status.f_frsize),
        free_bytes: status.f_bavail.saturating_mul(status.f_frsize),
        read_only: status.f_flag.contains(StatVfsMountFlags::RDONLY),
    })
}

impl StorageHealth {
    /// Watches a log directory.
    pub fn new(logs: &Path, reserved_bytes: u64, ask: AskFileSystem) -> Self {
        let health = Self {
            logs: logs.to_path_buf(),
            inode: identity(logs).ok().flatten(),
            ask,
            reserved_bytes,
            state: ArcSwap::from_pointee(Health::healthy()),
            unhealthy_since_ms: AtomicI64::new(-1),
            size_bytes: AtomicI64::new(0),
        };
        health.probe(-1);
        health.resized();
        health
    }

    /// The last finding.
    pub fn now(&self) -> Arc<Health> {
        self.state.load_full()
    }

    /// Since when it has not served, wall time in ms.
    pub fn unhealthy_since_ms(&self) -> Option<i64> {
        let since = self.unhealthy_since_ms.load(Ordering::Relaxed);
        (since >= 0).then_some(since)
    }

    /// Checks the volume. Answers the old and the new result where they differ.
    pub fn probe(&self, now_ms: i64) -> Option<(Arc<Health>, Arc<Health>)> {
        let old = self.now();
        let found = self.check(&old);
        if found.is_healthy() {
            self.unhealthy_since_ms.store(-1, Ordering::Relaxed);
        } else if self.unhealthy_since_ms.load(Ordering::Relaxed) < 0 {
            self.unhealthy_since_ms.store(now_ms.max(0), Ordering::Relaxed);
        }
        let changed = found.reason != old.reason;
        let found = Arc::new(found);
        self.state.store(Arc::clone(&found));
        changed.then_some((old, found))
    }

    /// The volume, as the file system reports it.
    pub fn volume(&self) -> Volume {
        (self.ask.0)(&self.logs).map_or_else(
            |_| Volume::default(),
            |found| Volume {
                total_bytes: i64::try_from(found.total_bytes).unwrap_or(i64::MAX),
                free_bytes: i64::try_from(found.free_bytes).unwrap_or(i64::MAX),
            },
        )
    }

    /// Bytes that the cleaner may write now. It stays clear of the reserve, so that it never stops producers. Once
    /// they are stopped anyway it may take half of it: only a cleaning shrinks a compacted topic.
    pub fn spare_bytes(&self) -> u64 {
        let kept = if self.now().reason == Reason::DiskFull {
            self.reserved_bytes / 2
        } else {
            self.reserved_bytes.saturating_mul(2)
        };
        (self.ask.0)(&self.logs).map_or(u64::MAX, |found| found.free_bytes.saturating_sub(kept))
    }

    /// The size of the file system in bytes, where it has changed since the last call: a claim has been
    /// grown, or another volume is there. What topics may come to hold is measured against it.
    pub fn resized(&self) -> Option<i64> {
        let now = self.volume().total_bytes;
        if now <= 0 {
            return None;
        }
        let before = self.size_bytes.swap(now, Ordering::Relaxed);
        (before > 0 && before != now).then_some(now)
    }

    fn check(&self, old: &Health) -> Health {
        let logs = self.logs.display();
        let finding = |reason, message: String| Health { reason, message };
        match identity(&self.logs) {
            Ok(None) => return finding(Reason::Corrupt, format!("the log directory {logs} is gone")),
            Err(error) => return finding(Reason::Corrupt, format!("{logs}: {error}")),
            Ok(found) if found != self.inode => {
                return finding(
                    Reason::Corrupt,
                    format!("the log directory {logs} was replaced since the start"),
                );
            }
            Ok(_) => {}
        }
        let found = match (self.ask.0)(&self.logs) {
            Ok(found) => found,
            Err(error) => return finding(Reason::Corrupt, format!("{logs}: {error}")),
        };
        if found.read_only || refuses_writers(&self.logs) {
            return finding(
                Reason::ReadOnly,
                format!("the file system of {logs} is read-only"),
            );
        }
        // Once full it has to free twice the reserve before records are taken again, so that it does not
        // flutter.
        let needed = if old.reason == Reason::DiskFull {
            self.reserved_bytes.saturating_mul(2)
        } else {
            self.reserved_bytes
        };
        if found.free_bytes < needed {
            return finding(
                Reason::DiskFull,
                format!(
                    "the volume is full: {} bytes are free on the file system of {logs}, and {needed} are needed to \
                     accept records; {FULL_VOLUME_STEPS}",
                    found.free_bytes
                ),
            );
        }
        Health::healthy()
    }
}

/// ext4 does not call itself read-only after an error, but opens no file for writing any more.
fn refuses_writers(logs: &Path) -> bool {
    let opened = DiskFiles.open(&logs.join(META_PROPERTIES), OpenMode::ReadWrite);
    opened.is_err_and(|error| error.kind() == std::io::ErrorKind::ReadOnlyFilesystem)
}

/// Device and inode of a directory; `None` if there is none.
fn identity(path: &Path) -> std::io::Result<Option<(u64, u64)>> {
    match std::fs::symlink_metadata(path) {
        Ok(metadata) => Ok(metadata.is_dir().then(|| (metadata.dev(), metadata.ino()))),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_system_that_grows_is_seen_once() {
        let temporary = tempfile::tempdir().unwrap();
        let total = Arc::new(AtomicI64::new(1_000));
        let asked = Arc::clone(&total);
        let ask = AskFileSystem(Arc::new(move |_: &Path| {
            Ok(FileSystem {
                total_bytes: asked.load(Ordering::Relaxed).unsigned_abs(),
                free_bytes: 500,
                read_only: false,
            })
        }));
        let health = StorageHealth::new(temporary.path(), 0, ask);
        assert_eq!(health.resized(), None);
        total.store(2_000, Ordering::Relaxed);
        assert_eq!(health.resized(), Some(2_000));
        assert_eq!(health.resized(), None);
        total.store(0, Ordering::Relaxed);
        assert_eq!(health.resized(), None, "one that does not say has not shrunk");
    }

    #[test]
    fn a_full_volume_and_a_lost_directory_are_named_and_recovery_is_seen() {
        let temporary = tempfile::tempdir().unwrap();
        let logs = temporary.path().join("logs");
        std::fs::create_dir(&logs).unwrap();
        let health = StorageHealth::new(&logs, u64::MAX / 2, AskFileSystem::default());
        assert_eq!(health.now().reason, Reason::DiskFull);
        assert!(
            health.now().message.contains("bytes are free"),
            "{}",
            health.now().message
        );
        let health = StorageHealth::new(&logs, 0, AskFileSystem::default());
        assert!(health.now().is_healthy());
        assert_eq!(health.unhealthy_since_ms(), None);
        std::fs::rename(&logs, temporary.path().join("aside")).unwrap();
        let (old, new) = health.probe(77).unwrap();
        assert!(old.is_healthy());
        assert_eq!(new.reason, Reason::Corrupt);
        assert!(new.message.contains("is gone"), "{}", new.message);
        std::fs::create_dir(&logs).unwrap();
        assert_eq!(health.probe(99), None);
        assert!(
            health.now().message.contains("was replaced"),
            "{}",
            health.now().message
        );
        assert_eq!(health.unhealthy_since_ms(), Some(77));
        std::fs::remove_dir(&logs).unwrap();
        std::fs::rename(temporary.path().join("aside"), &logs).unwrap();
        let (_, new) = health.probe(100).unwrap();
        assert!(new.is_healthy());
        assert_eq!(health.unhealthy_since_ms(), None);
    }
}
