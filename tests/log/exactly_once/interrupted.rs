//! A file system that runs something else in the middle of an operation of the log, as another thread would.
use std::fmt;
use std::io;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_log::fs::files::{DirectoryEntry, FileHandle, FileInfo, Files, OpenMode};

use crate::faulty_files::FaultyFiles;

/// Where the log seldom holds a lock that the interruption needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Point {
    /// Before and after a file is opened for reading: a retention pass can run.
    Open,
    /// Before a directory is fsynced, which is between the steps of a swap: a fetch can run.
    SyncDir,
}

struct Interruption {
    point: Point,
    /// How often the point is passed first.
    skipped: u64,
    run: Box<dyn FnOnce() + Send>,
}

pub struct InterruptedFiles {
    inner: FaultyFiles,
    planned: Mutex<Option<Interruption>>,
    running: Mutex<Option<JoinHandle<()>>>,
}

impl InterruptedFiles {
    pub fn new(inner: FaultyFiles) -> Self {
        Self {
            inner,
            planned: Mutex::default(),
            running: Mutex::default(),
        }
    }

    pub fn plan(&self, point: Point, skipped: u64, run: impl FnOnce() + Send + 'static) {
        let run = Box::new(run);
        *self.planned.lock() = Some(Interruption { point, skipped, run });
    }

    /// Drops what is planned, and waits for what has begun.
    pub fn cancel(&self) {
        *self.planned.lock() = None;
        let running = self.running.lock().take();
        running.into_iter().for_each(|thread| thread.join().unwrap());
    }

    fn pass(&self, point: Point) {
        let due = self.planned.lock().take_if(|planned| {
            let is_due = planned.point == point && planned.skipped == 0;
            planned.skipped = planned.skipped.saturating_sub(u64::from(planned.point == point));
            is_due
        });
        if let Some(interruption) = due {
            let (done, is_done) = mpsc::channel::<()>();
            *self.running.lock() = Some(std::thread::spawn(move || {
                (interruption.run)();
                drop(done);
            }));
            // A pass waits for the lock under which a read repairs an index, so the read has to go on.
            let _ = is_done.recv_timeout(Duration::from_secs(5));
        }
    }
}

impl fmt::Debug for InterruptedFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("InterruptedFiles")
    }
}

impl Files for InterruptedFiles {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn FileHandle>> {
        if mode != OpenMode::Read {
            return self.inner.open(path, mode);
        }
        self.pass(Point::Open);
        let opened = self.inner.open(path, mode);
        self.pass(Point::Open);
        opened
    }

    fn metadata(&self, path: &Path) -> io::Result<FileInfo> {
        self.inner.metadata(path)
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.inner.list(directory)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.inner.create_dir(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn unlink(&self, path: &Path) -> io::Result<()> {
        self.inner.unlink(path)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        self.inner.remove_dir(path)
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        self.pass(Point::SyncDir);
        self.inner.sync_dir(directory)
    }
}
