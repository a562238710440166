//! The state store: what the engine must remember and Kafka's own files do not.
//!
//! One embedded transactional file (redb) and one thread that writes it. A [`Batch`] is applied entirely or
//! not at all; batches that arrive while a transaction is being made durable share the next one, so that the
//! cost of a flush is paid once for many commits. [`Store::write`] returns only when the batch is on stable
//! storage.
//!
//! Retention and start-up never wait for this file to grow. A file that cannot be opened for lack of space can be read, a write on a full
//! disk fails with [`StoreError::Full`] and leaves the old state, and a small reserve file beside the store
//! is given up once so that the very change that frees the disk can still be recorded.
pub mod format;
mod rewrite;
mod tables;
mod writer;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::RwLock;
use redb::{Database, ReadableDatabase, ReadableTable};
use serde::Serialize;
pub use tables::Table;
use tidemark_core::reason::Reason;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::oneshot;
pub use writer::shrink_reserve;
use writer::{Job, Reply};

/// One change of one entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mutation {
    /// Inserts or replaces an entry.
    Put {
        table: Table,
        key: Vec<u8>,
        value: Vec<u8>,
    },
    /// Removes an entry if it is there.
    Remove { table: Table, key: Vec<u8> },
    /// Removes every entry whose key begins with `prefix`.
    RemovePrefix {
        table: Table,
        /// The first bytes of the keys.
        prefix: Vec<u8>,
    },
}

/// Changes that are made together or not at all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    operations: Vec<Mutation>,
    /// Why a value could not be encoded; then nothing of the batch is written.
    unencodable: Option<String>,
}

impl Batch {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds an insertion or replacement.
    pub fn put(&mut self, table: Table, key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) -> &mut Self {
        self.operations.push(Mutation::Put {
            table,
            key: key.into(),
            value: value.into(),
        });
        self
    }

    /// Adds an insertion or replacement of a value as JSON. Where it cannot be encoded, writing the batch
    /// fails.
    pub fn put_json(&mut self, table: Table, key: impl Into<Vec<u8>>, value: &impl Serialize) -> &mut Self {
        match serde_json::to_vec(value) {
            Ok(value) => self.put(table, key, value),
            Err(error) => {
                self.unencodable = Some(format!("a value of {} cannot be encoded: {error}", table.name()));
                self
            }
        }
    }

    #[cfg(any(test, feature = "test-support"))]
    pub fn operations(&self) -> &[Mutation] {
        &self.operations
    }

    /// Adds a removal.
    pub fn remove(&mut self, table: Table, key: impl Into<Vec<u8>>) -> &mut Self {
        self.operations.push(Mutation::Remove {
            table,
            key: key.into(),
        });
        self
    }

    /// Adds the removal of every key that begins with `prefix`.
    pub fn remove_prefix(&mut self, table: Table, prefix: impl Into<Vec<u8>>) -> &mut Self {
        self.operations.push(Mutation::RemovePrefix {
            table,
            prefix: prefix.into(),
        });
        self
    }

    /// Whether there is nothing to do.
    pub fn is_empty(&self) -> bool {
        self.operations.is_empty() && self.unencodable.is_none()
    }
}

/// An error of the store. The old state stands, except that a write which failed late may be durable: read it
/// back with [`Store::get`].
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreError {
    /// No space left, not even the reserve.
    #[error("the state store {path} cannot be written: the disk is full")]
    Full { path: PathBuf },
    /// The file system is read-only.
    #[error("the state store {path} cannot be written: the file system is read-only")]
    ReadOnly { path: PathBuf },
    #[error("the state store {path}: {reason}")]
    Io { path: PathBuf, reason: String },
    /// The file is there and is not a store, or a damaged one. It is left as it is.
    #[error("the state store {path} cannot be read: {reason}; it was left as it is")]
    Unreadable { path: PathBuf, reason: String },
    /// The file is intact, and a newer release has written what this one cannot read.
    #[error("the state store {path} cannot be read: {reason}; it was left as it is")]
    Newer { path: PathBuf, reason: String },
    /// The engine is stopping.
    #[error("the state store is closed")]
    Closed,
}

impl StoreError {
    /// The reason that storage reports for it.
    pub fn reason(&self) -> Reason {
        match self {
            Self::Full { .. } => Reason::DiskFull,
            Self::ReadOnly { .. } => Reason::ReadOnly,
            Self::Newer { .. } => Reason::NewerRelease,
            Self::Io { .. } | Self::Unreadable { .. } | Self::Closed => Reason::Corrupt,
        }
    }

    /// This error as an I/O error, for callers that distinguish a full disk from a read-only one by the
    /// operating system's code.
    pub fn to_io_error(&self) -> std::io::Error {
        match self {
            Self::Full { .. } => rustix::io::Errno::NOSPC.into(),
            Self::ReadOnly { .. } => rustix::io::Errno::ROFS.into(),
            Self::Io { .. } | Self::Unreadable { .. } | Self::Newer { .. } | Self::Closed => {
                std::io::Error::other(self.to_string())
            }
        }
    }
}

/// Key and value of one entry.
pub type Entry = (Vec<u8>, Vec<u8>);

/// A handle on the store; clones share it.
#[derive(Debug, Clone)]
pub struct Store {
    shared: Arc<StoreState>,
    jobs: UnboundedSender<Job>,
}

#[derive(Debug)]
struct StoreState {
    path: PathBuf,
    /// `None` while the file could not be opened after an error, or could not be created on a full disk.
    database: RwLock<Option<Database>>,
    /// `None` unless the database is the file, and no copy of it.
    witness: parking_lot::Mutex<Option<rewrite::FlushWitness>>,
    /// Whether the file is closed, and the disk has all that it shows.
    is_sound: AtomicBool,
    writer: parking_lot::Mutex<Option<std::thread::JoinHandle<()>>>,
    /// Why the file could not be opened after an error, until it is open.
    failure: parking_lot::Mutex<Option<StoreError>>,
    /// Transactions made durable so far.
    transactions: AtomicU64,
}

impl Store {
    /// Opens the store, creating it if it is not there.
    ///
    /// On a disk too full to create or open it, the store can be read, and answers every write with
    /// [`StoreError::Full`] until there is space: an engine whose disk is full must come up so that retention can free it.
    pub fn open(path: &Path) -> Result<Self, StoreError> {
        let (database, witness, failure) = match sound(path, || writer::open(path, false)) {
            Ok((database, witness)) => (Some(database), Some(witness), None),
            Err(StoreError::Full { .. }) if !path.exists() => (None, None, None),
            Err(full @ StoreError::Full { .. }) => {
                (Some(sound(path, || writer::open_copy(path))?), None, Some(full))
            }
            Err(error) => return Err(error),
        };
        writer::renew_reserve(path);
        let shared = Arc::new(StoreState {
            path: path.to_path_buf(),
            database: RwLock::new(database),
            writer: parking_lot::Mutex::new(None),
            witness: parking_lot::Mutex::new(witness),
            is_sound: AtomicBool::new(false),
            failure: parking_lot::Mutex::new(failure),
            transactions: AtomicU64::new(0),
        });
        let (jobs, receiver) = tokio::sync::mpsc::unbounded_channel();
        let writer = {
            let shared = Arc::clone(&shared);
            std::thread::Builder::new()
                .name("state-store".to_owned())
                .spawn(move || writer::run(&shared, receiver))
                .map_err(|error| StoreError::Io {
                    path: path.to_path_buf(),
                    reason: error.to_string(),
                })?
        };
        *shared.writer.lock() = Some(writer);
        Ok(Self { shared, jobs })
    }

    /// Applies `batch` and returns when it is on stable storage.
    pub async fn write(&self, batch: Batch) -> Result<(), StoreError> {
        if batch.is_empty() {
            return Ok(());
        }
        self.check(&batch)?;
        let (sender, receiver) = oneshot::channel();
        self.jobs
            .send(Job::Write(batch, Reply::Async(sender)))
            .map_err(|_| StoreError::Closed)?;
        receiver.await.map_err(|_| StoreError::Closed)?
    }

    /// [`Self::write`] for a thread that may block.
    pub fn write_blocking(&self, batch: Batch) -> Result<(), StoreError> {
        if batch.is_empty() {
            return Ok(());
        }
        self.check(&batch)?;
        let (sender, receiver) = std::sync::mpsc::sync_channel(1);
        self.jobs
            .send(Job::Write(batch, Reply::Blocking(sender)))
            .map_err(|_| StoreError::Closed)?;
        receiver.recv().map_err(|_| StoreError::Closed)?
    }

    fn check(&self, batch: &Batch) -> Result<(), StoreError> {
        match &batch.unencodable {
            Some(reason) => Err(StoreError::Io {
                path: self.shared.path.clone(),
                reason: reason.clone(),
            }),
            None => Ok(()),
        }
    }

    /// Why the store cannot be written, and mostly not read either, since a write has failed.
    pub fn failure(&self) -> Option<StoreError> {
        self.shared.failure.lock().clone()
    }

    /// Has a store that has [failed](Self::failure) opened again, as the next write would. Does not wait.
    pub fn retry(&self) {
        if self.failure().is_some() {
            let _ = self.jobs.send(Job::Reopen);
        }
    }

    /// The store's file.
    pub fn path(&self) -> &Path {
        &self.shared.path
    }

    /// How many transactions were made durable since the store was opened; each costs one flush of the disk,
    /// whatever it holds.
    pub fn transactions(&self) -> u64 {
        self.shared.transactions.load(Ordering::Relaxed)
    }

    /// The value of one key.
    pub fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.with_table(table, |table| {
            Ok(table.get(key)?.map(|value| value.value().to_vec()))
        })
        .map(Option::flatten)
    }

    /// The value of one key as a decimal number. Any other value is an error.
    pub fn get_number<T: FromStr>(&self, table: Table, key: &[u8]) -> Result<Option<T>, StoreError> {
        let value = self.get(table, key)?;
        value
            .map(|value| self.parse_number(table, key, &value))
            .transpose()
    }

    /// [`Self::get_number`] for an entry that was read already.
    pub fn parse_number<T: FromStr>(&self, table: Table, key: &[u8], value: &[u8]) -> Result<T, StoreError> {
        let number = std::str::from_utf8(value).ok().and_then(|text| text.parse().ok());
        number.ok_or_else(|| self.malformed(table, key, "the value is not a valid number"))
    }

    /// The error for an entry that cannot be decoded.
    pub fn malformed(&self, table: Table, key: &[u8], why: &str) -> StoreError {
        StoreError::Unreadable {
            path: self.shared.path.clone(),
            reason: format!("{} {}: {why}", table.name(), key.escape_ascii()),
        }
    }

    /// Every entry of a table, in the order of its keys.
    pub fn scan(&self, table: Table) -> Result<Vec<Entry>, StoreError> {
        let entries = self.with_table(table, |table| {
            table
                .iter()?
                .map(|entry| entry.map(|(key, value)| (key.value().to_vec(), value.value().to_vec())))
                .collect()
        })?;
        Ok(entries.unwrap_or_default())
    }

    /// Writes out what is queued and closes the file. Later calls answer [`StoreError::Closed`].
    pub fn close(&self) {
        let _ = self.jobs.send(Job::Close);
        if let Some(writer) = self.shared.writer.lock().take() {
            let _ = writer.join();
        }
    }

    /// Frees the reserve for something else that needs a little space to free the disk.
    pub fn give_up_reserve(&self) {
        writer::give_up_reserve(&self.shared.path);
    }

    /// Creates the reserve again if it was given up and the disk has space for it.
    pub fn restore_reserve(&self) {
        writer::make_reserve(&self.shared.path);
    }

    /// Nothing is written as long as this is held.
    #[cfg(any(test, feature = "test-support"))]
    pub fn hold(&self) -> impl Drop + '_ {
        self.shared.database.write()
    }

    fn with_table<T>(
        &self,
        table: Table,
        read: impl FnOnce(&redb::ReadOnlyTable<&'static [u8], &'static [u8]>) -> Result<T, redb::StorageError>,
    ) -> Result<Option<T>, StoreError> {
        let failed = |reason: String| StoreError::Io {
            path: self.shared.path.clone(),
            reason,
        };
        let database = self.shared.database.read();
        let Some(database) = database.as_ref() else {
            // A file that exists but is not open may hold entries.
            return match self.shared.path.exists() {
                true => Err(failed("it could not be reopened after an error".to_owned())),
                false => Ok(None),
            };
        };
        sound(&self.shared.path, || {
            let transaction = database.begin_read().map_err(|error| failed(error.to_string()))?;
            match transaction.open_table(table.definition()) {
                Ok(table) => read(&table).map(Some).map_err(|error| failed(error.to_string())),
                Err(redb::TableError::TableDoesNotExist(_)) => Ok(None),
                Err(error) => Err(failed(error.to_string())),
            }
        })
    }
}

/// Runs what touches the file. redb panics where a page holds what it never wrote; damage is a refusal here,
/// in words.
fn sound<T>(path: &Path, work: impl FnOnce() -> Result<T, StoreError>) -> Result<T, StoreError> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let reason = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| panic.downcast_ref::<&str>().copied())
            .unwrap_or("no reason given");
        Err(StoreError::Unreadable {
            path: path.to_path_buf(),
            reason: format!("the file is damaged ({reason})"),
        })
    })
}

#[cfg(test)]
mod tests;
