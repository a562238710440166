//! The one thread that writes the store.
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::sync::atomic::Ordering;

use redb::backends::InMemoryBackend;
use redb::{Database, Durability, ReadableDatabase, ReadableTable, StorageBackend as _, TableDefinition};
use tidemark_core::failpoints::fail_point;
use tidemark_core::telemetry::flushes;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;

use super::rewrite::FlushWitness;
use super::{Batch, Mutation, StoreError, StoreState, format, sound};
use crate::fs::files::{DiskFiles, Files as _, OpenMode, with_suffix};
use crate::fs::private;

/// Operations after which a shared transaction is closed, so that its writers do not wait forever.
const MOST_OPERATIONS: usize = 16_384;
/// Pages kept in memory; the working state of the engine lives elsewhere.
const CACHE_BYTES: usize = 4 << 20;
/// What is given back to a full disk so that one more change can be recorded.
const RESERVE_BYTES: usize = 1 << 20;
const SHRUNK_RESERVE_BYTES: u64 = RESERVE_BYTES as u64 - (64 << 10);

/// The format version of the tables and their entries, and where it is stored.
const FORMAT_VERSION: u32 = 1;
const FORMAT: TableDefinition<'static, &str, u32> = TableDefinition::new("format");
const VERSION: &str = "version";

#[derive(Debug)]
pub(super) enum Job {
    Write(Batch, Reply),
    Reopen,
    Close,
}

#[derive(Debug)]
pub(super) enum Reply {
    Async(oneshot::Sender<Result<(), StoreError>>),
    Blocking(std::sync::mpsc::SyncSender<Result<(), StoreError>>),
}

impl Reply {
    fn send(self, result: Result<(), StoreError>) {
        // The caller may be gone; that does not affect the write.
        match self {
            Self::Async(sender) => drop(sender.send(result)),
            Self::Blocking(sender) => drop(sender.send(result)),
        }
    }
}

pub(super) fn run(shared: &StoreState, mut jobs: UnboundedReceiver<Job>) {
    let mut closing = false;
    while !closing {
        let Some(first) = jobs.blocking_recv() else {
            break;
        };
        let mut batches = Vec::new();
        let mut replies = Vec::new();
        let mut operations = 0;
        let mut next = Some(first);
        while let Some(job) = next.take() {
            match job {
                Job::Write(batch, reply) => {
                    operations += batch.operations.len();
                    batches.push(batch);
                    replies.push(reply);
                }
                // The store keeps the outcome.
                Job::Reopen => drop(ensure_open(shared)),
                Job::Close => {
                    closing = true;
                    break;
                }
            }
            if operations < MOST_OPERATIONS {
                next = jobs.try_recv().ok();
            }
        }
        if batches.is_empty() {
            continue;
        }
        let result = commit_or_recover(shared, &batches);
        for reply in replies {
            reply.send(result.clone());
        }
    }
    jobs.close();
    // Dropping the database marks it cleanly closed, which spares the next start a walk over its pages.
    close(shared);
}

fn close(shared: &StoreState) {
    let database = shared.database.write().take();
    let closed = sound(&shared.path, || {
        drop(database);
        Ok(())
    });
    if let Err(error) = closed {
        tracing::error!(%error, "cannot close the state store cleanly");
    }
    if let Some(witness) = shared.witness.lock().take() {
        shared
            .is_sound
            .store(witness.close(&shared.path), Ordering::Relaxed);
    }
}

fn commit_or_recover(shared: &StoreState, batches: &[Batch]) -> Result<(), StoreError> {
    ensure_open(shared)?;
    let first = commit(shared, batches);
    let Err(error) = first else {
        return Ok(());
    };
    // A failed write leaves the open file poisoned: it is opened again, which fails until the disk has all of it.
    // What it holds then is the old state, or the new one where the write failed late; written a second time it
    // is the new one, and known to be.
    reopen(shared);
    let again = match error {
        StoreError::Full { .. } => give_up_reserve(&shared.path),
        StoreError::Io { .. } | StoreError::Unreadable { .. } => true,
        StoreError::ReadOnly { .. } | StoreError::Newer { .. } | StoreError::Closed => false,
    };
    if !again {
        return Err(error);
    }
    ensure_open(shared)?;
    let second = commit(shared, batches);
    if second.is_err() {
        reopen(shared);
    }
    second
}

fn ensure_open(shared: &StoreState) -> Result<(), StoreError> {
    if shared.witness.lock().is_some() {
        return Ok(());
    }
    let mut database = shared.database.write();
    // An attempt may write, and fail to flush.
    let is_sound = shared.is_sound.swap(false, Ordering::Relaxed);
    let opened = sound(&shared.path, || open(&shared.path, is_sound));
    // A store that a full disk has no room for yet is empty, and can be read.
    *shared.failure.lock() = opened.as_ref().err().filter(|_| shared.path.exists()).cloned();
    let (opened, witness) = opened?;
    (*database, *shared.witness.lock()) = (Some(opened), Some(witness));
    Ok(())
}

fn reopen(shared: &StoreState) {
    close(shared);
    if let Err(error) = ensure_open(shared) {
        tracing::error!(%error, "cannot reopen the state store; the next write tries again");
    }
}

fn commit(shared: &StoreState, batches: &[Batch]) -> Result<(), StoreError> {
    let database = shared.database.read();
    let Some(database) = database.as_ref() else {
        return Err(StoreError::Closed);
    };
    sound(&shared.path, || {
        transact(database, batches).map_err(|error| classify(&shared.path, error))
    })?;
    shared.transactions.fetch_add(1, Ordering::Relaxed);
    Ok(())
}

fn transact(database: &Database, batches: &[Batch]) -> Result<(), redb::Error> {
    fail_point("store::before-commit");
    let mut transaction = database.begin_write()?;
    transaction.set_durability(Durability::Immediate)?;
    {
        // With a write and not when the file is opened, which has to work on a full disk.
        let mut format = transaction.open_table(FORMAT)?;
        if format.get(VERSION)?.is_none() {
            format.insert(VERSION, FORMAT_VERSION)?;
        }
    }
    for operation in batches.iter().flat_map(|batch| &batch.operations) {
        match operation {
            Mutation::Put { table, key, value } => {
                let mut table = transaction.open_table(table.definition())?;
                table.insert(key.as_slice(), value.as_slice())?;
            }
            Mutation::Remove { table, key } => {
                let mut table = transaction.open_table(table.definition())?;
                table.remove(key.as_slice())?;
            }
            Mutation::RemovePrefix { table, prefix } => {
                let mut table = transaction.open_table(table.definition())?;
                let mut doomed = Vec::new();
                for entry in table.range(prefix.as_slice()..)? {
                    let (key, _) = entry?;
                    if !key.value().starts_with(prefix) {
                        break;
                    }
                    doomed.push(key.value().to_vec());
                }
                for key in doomed {
                    table.remove(key.as_slice())?;
                }
            }
        }
    }
    flushes::counted(|| transaction.commit())?;
    fail_point("store::after-commit");
    Ok(())
}

/// Opens the file, or creates it beside its place and moves it in, so that a crash leaves no half-made store.
pub(super) fn open(path: &Path, is_sound: bool) -> Result<(Database, FlushWitness), StoreError> {
    let mut builder = Database::builder();
    builder.set_cache_size(CACHE_BYTES);
    match fs::symlink_metadata(path) {
        Ok(metadata) if metadata.is_file() => {
            let witness = FlushWitness::open(path, is_sound).map_err(|error| classify_io(path, &error))?;
            return Ok((checked(path, builder.open(path))?, witness));
        }
        Ok(_) => {
            return Err(StoreError::Unreadable {
                path: path.to_path_buf(),
                reason: "it is not a regular file".to_owned(),
            });
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(classify_io(path, &error)),
    }
    let temporary = with_suffix(path, ".creating");
    let _ = fs::remove_file(&temporary);
    // redb would create the file with permissions for other users, but it accepts an empty one.
    private::create_file(&temporary).map_err(|error| classify_io(path, &error))?;
    let created = builder
        .create(&temporary)
        .map_err(|error| classify_open(path, error));
    let closed = created.and_then(|database| {
        transact(&database, &[]).map_err(|error| classify(path, error))?;
        drop(database);
        let renamed = File::open(&temporary)
            .and_then(|file| file.sync_all())
            .and_then(|()| fs::rename(&temporary, path))
            .and_then(|()| match path.parent() {
                Some(parent) => File::open(parent)?.sync_all(),
                None => Ok(()),
            });
        renamed.map_err(|error| classify_io(path, &error))
    });
    if let Err(error) = closed {
        let _ = fs::remove_file(&temporary);
        return Err(error);
    }
    open(path, true)
}

/// Opens a copy in memory, for reading while the disk is too full to open the file.
pub(super) fn open_copy(path: &Path) -> Result<Database, StoreError> {
    let copy = InMemoryBackend::new();
    let copied = fs::read(path).and_then(|bytes| {
        copy.set_len(bytes.len() as u64)?;
        Ok(copy.write(0, &bytes)?)
    });
    copied.map_err(|error| classify_io(path, &error))?;
    checked(
        path,
        Database::builder()
            .set_cache_size(CACHE_BYTES)
            .create_with_backend(copy),
    )
}

fn checked(path: &Path, opened: Result<Database, redb::DatabaseError>) -> Result<Database, StoreError> {
    let database = opened.map_err(|error| classify_open(path, error))?;
    let version = format_version(&database).map_err(|error| classify(path, error))?;
    format::check(version, FORMAT_VERSION).map_err(|newer| StoreError::Newer {
        path: path.to_path_buf(),
        reason: newer.to_string(),
    })?;
    Ok(database)
}

fn format_version(database: &Database) -> Result<u32, redb::Error> {
    match database.begin_read()?.open_table(FORMAT) {
        Ok(table) => Ok(table.get(VERSION)?.map_or(1, |version| version.value())),
        Err(redb::TableError::TableDoesNotExist(_)) => Ok(1),
        Err(error) => Err(error.into()),
    }
}

/// Fills the reserve beside the store, if it is not there and there is ample space.
pub(super) fn make_reserve(path: &Path) {
    let reserve = with_suffix(path, ".reserve");
    if reserve.exists() || !has_ample_space(path) {
        return;
    }
    let made = private::create_file(&reserve).and_then(|mut file| {
        file.write_all(&vec![0; RESERVE_BYTES])
            .and_then(|()| file.sync_all())
    });
    if made.is_err() {
        let _ = fs::remove_file(&reserve);
    }
}

/// Gives the reserve blocks of its own. Those that it shares with a copy would not come free.
pub(super) fn renew_reserve(path: &Path) {
    if has_ample_space(path) {
        give_up_reserve(path);
        make_reserve(path);
    }
}

fn has_ample_space(path: &Path) -> bool {
    path.parent()
        .and_then(|parent| rustix::fs::statvfs(parent).ok())
        .is_some_and(|status| status.f_bavail.saturating_mul(status.f_frsize) > 16 * RESERVE_BYTES as u64)
}

/// Gives a full disk a few blocks of the reserve of the store at `path`, for a small file without which nobody
/// could free the disk.
pub fn shrink_reserve(path: &Path) -> io::Result<()> {
    let reserve = DiskFiles.open(&with_suffix(path, ".reserve"), OpenMode::ReadWrite)?;
    reserve.set_len(reserve.info()?.len.min(SHRUNK_RESERVE_BYTES))
}

pub(super) fn give_up_reserve(path: &Path) -> bool {
    fs::remove_file(with_suffix(path, ".reserve")).is_ok()
}

fn classify_open(path: &Path, error: redb::DatabaseError) -> StoreError {
    let reason = match error {
        redb::DatabaseError::Storage(redb::StorageError::Io(error))
            if matches!(
                error.kind(),
                io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof
            ) =>
        {
            error.to_string()
        }
        redb::DatabaseError::Storage(redb::StorageError::Corrupted(reason)) => reason,
        redb::DatabaseError::Storage(error) => return classify(path, error.into()),
        other => other.to_string(),
    };
    StoreError::Unreadable {
        path: path.to_path_buf(),
        reason,
    }
}

fn classify(path: &Path, error: redb::Error) -> StoreError {
    match error {
        redb::Error::Io(error) => classify_io(path, &error),
        other => StoreError::Io {
            path: path.to_path_buf(),
            reason: other.to_string(),
        },
    }
}

fn classify_io(path: &Path, error: &io::Error) -> StoreError {
    let path = path.to_path_buf();
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => StoreError::Full { path },
        io::ErrorKind::ReadOnlyFilesystem => StoreError::ReadOnly { path },
        _ => StoreError::Io {
            path,
            reason: error.to_string(),
        },
    }
}
