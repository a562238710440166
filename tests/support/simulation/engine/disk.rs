//! The engine's files behind a page cache that a loss of power empties, and whose flushes can be held up or
//! fail. As under Linux, the bytes of a failed flush stay readable, and reach the disk only if they are written again.
//!
//! Of each file, any part of what was not synced may be lost, whatever happens to the other files. Changes of
//! directories are never lost here; `tests/log/power_loss.rs` loses those too.
use std::collections::BTreeMap;
use std::fs::File;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::{Condvar, Mutex};
use tidemark_core::random::Random;
use tidemark_log::fs::below::FilesBelow;
use tidemark_log::fs::files::{DirectoryEntry, FileHandle, FileInfo, Files, OpenMode};
use tokio::sync::Notify;

use super::clients::{BATCH_RECORDS, RECORD_BYTES};

const BATCH_BYTES: u64 = (BATCH_RECORDS * RECORD_BYTES) as u64;

/// What outlasts the engine's process.
#[derive(Debug, Default)]
pub(super) struct Machine {
    state: Mutex<MachineState>,
    released: Condvar,
    /// Notified when the flush of a segment begins to wait.
    pub flush_waits: Notify,
}

#[derive(Debug, Clone, Default)]
struct MachineState {
    boots: u32,
    /// By path within the volume, the durable length of each file that the engine has created.
    synced: BTreeMap<PathBuf, u64>,
    /// The bytes of each file whose flush has failed.
    dropped: BTreeMap<PathBuf, Range<u64>>,
    holds_flushes: bool,
    fails_flushes: bool,
}

impl MachineState {
    fn drop_unsynced(&mut self, path: &Path, len: u64) {
        if let Some(synced) = self.synced.get(path).copied().filter(|synced| *synced < len) {
            let dropped = self.dropped.entry(path.to_owned()).or_insert(synced..len);
            *dropped = dropped.start.min(synced)..len;
        }
    }

    /// Changes the dropped bytes of a file, if it has any.
    fn change_dropped(&mut self, path: &Path, change: impl FnOnce(&mut Range<u64>)) {
        self.dropped.get_mut(path).map(change);
        self.dropped.retain(|_, dropped| !dropped.is_empty());
    }
}

pub(super) fn is_segment(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "log")
}

/// Also a segment that a roll has begun, and no flush has given its name yet.
fn has_records(path: &Path) -> bool {
    is_segment(path) || is_segment(&path.with_extension(""))
}

impl Machine {
    /// The machine as it is now, for a copy of its volume.
    pub fn copy(&self) -> Self {
        Self {
            state: Mutex::new(self.state.lock().clone()),
            ..Self::default()
        }
    }

    pub fn hold_flushes(&self, holds: bool) {
        self.state.lock().holds_flushes = holds;
        self.released.notify_all();
    }

    pub fn fail_flushes(&self, fails: bool) {
        self.state.lock().fails_flushes = fails;
    }

    /// A flush of each segment fails, and the engine gets no time to react.
    pub fn drop_unsynced(&self, volume: &Path) {
        let mut state = self.state.lock();
        for path in Vec::from_iter(state.synced.keys().filter(|path| is_segment(path)).cloned()) {
            let len = volume.join(&path).metadata().map_or(0, |found| found.len());
            state.drop_unsynced(&path, len);
        }
    }

    /// The kernel writes everything to the disk by itself.
    pub fn write_back(&self, volume: &Path) {
        for (path, synced) in &mut self.state.lock().synced {
            *synced = volume.join(path).metadata().map_or(0, |found| found.len());
        }
    }

    /// Takes from the files in `volume` what a loss of power might. Returns, by its path within the volume, how many
    /// records each segment still has.
    pub fn lose_power(&self, volume: &Path, seed: u64) -> BTreeMap<PathBuf, i64> {
        let mut state = self.state.lock();
        state.boots += 1;
        state.synced.retain(|path, _| volume.join(path).exists());
        let dropped = std::mem::take(&mut state.dropped);
        let (mut kept, mut later_files) = (BTreeMap::new(), BTreeMap::new());
        for (path, synced) in state.synced.iter_mut().rev() {
            // A file has the same fate in both plays of a history, although its offsets and its neighbours may differ.
            let kind = (path.parent(), path.extension());
            let place: &mut u64 = later_files.entry(kind).or_default();
            *place += 1;
            let mut hasher = DefaultHasher::new();
            (seed, kind, *place).hash(&mut hasher);
            let file = File::options().write(true).open(volume.join(path)).unwrap();
            let mut intact = lose_unsynced(&file, *synced, &mut Random::seeded(hasher.finish()));
            if let Some(dropped) = dropped.get(path).filter(|dropped| dropped.start < intact) {
                intact = dropped.start;
                file.set_len(intact).unwrap();
            }
            *synced = file.metadata().unwrap().len();
            if is_segment(path) {
                kept.insert(path.clone(), (intact / BATCH_BYTES) as i64 * BATCH_RECORDS);
            }
        }
        kept
    }
}

/// Shortens a file or leaves zeros in it, beyond its `synced` bytes. Returns the length of the intact front.
fn lose_unsynced(file: &File, synced: u64, random: &mut Random) -> u64 {
    let found = file.metadata().unwrap();
    if found.len() <= synced || random.one_in(4) {
        return found.len();
    }
    let batches = (found.len() - synced).div_ceil(BATCH_BYTES);
    let batch = synced + random.below(batches) * BATCH_BYTES;
    let intact = found.len().min(batch + random.pick(&[0, 0, 7, BATCH_BYTES / 2]));
    let zeros = vec![0; (found.len() - intact) as usize];
    match random.below(4) {
        0 => file.write_all_at(&zeros, intact),
        1 => file.write_all_at(&zeros[..zeros.len().min(BATCH_BYTES as usize / 2)], intact),
        _ => file.set_len(intact),
    }
    .unwrap();
    file.set_modified(found.modified().unwrap()).unwrap();
    intact
}

/// The files of a volume on a machine.
#[derive(Debug)]
pub(super) struct CachedFiles {
    machine: Arc<Machine>,
    volume: PathBuf,
    files: FilesBelow,
}

impl CachedFiles {
    pub fn new(machine: Arc<Machine>, volume: &Path) -> Self {
        Self {
            machine,
            volume: volume.to_owned(),
            files: FilesBelow::new(volume),
        }
    }

    fn within(&self, path: &Path) -> PathBuf {
        path.strip_prefix(&self.volume).unwrap().to_owned()
    }
}

impl Files for CachedFiles {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn FileHandle>> {
        let (file, path) = (self.files.open(path, mode)?, self.within(path));
        if matches!(mode, OpenMode::CreateNew | OpenMode::Truncate) {
            let mut state = self.machine.state.lock();
            state.synced.insert(path.clone(), 0);
            state.dropped.remove(&path);
        }
        let machine = Arc::clone(&self.machine);
        Ok(Arc::new(CachedFile { machine, path, file }))
    }

    fn metadata(&self, path: &Path) -> io::Result<FileInfo> {
        self.files.metadata(path)
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.files.list(directory)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.files.create_dir(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let synced = &mut self.machine.state.lock().synced;
        self.files.rename(from, to)?;
        let moved = synced.remove(&self.within(from));
        synced.extend(moved.map(|length| (self.within(to), length)));
        Ok(())
    }

    fn unlink(&self, path: &Path) -> io::Result<()> {
        self.files.unlink(path)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        self.files.remove_dir(path)
    }

    fn sync_dir(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn page_cache_id(&self, _: &Path) -> Option<String> {
        Some(self.machine.state.lock().boots.to_string())
    }
}

#[derive(Debug)]
struct CachedFile {
    machine: Arc<Machine>,
    path: PathBuf,
    file: Arc<dyn FileHandle>,
}

impl FileHandle for CachedFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.file.read_at(buffer, position)
    }

    fn write_at(&self, bytes: &[u8], position: u64) -> io::Result<usize> {
        let written = self.file.write_at(bytes, position)?;
        let range = position..position + written as u64;
        self.machine.state.lock().change_dropped(&self.path, |dropped| {
            if range.contains(&dropped.start) {
                dropped.start = range.end;
            }
        });
        Ok(written)
    }

    fn write_vectored_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
        self.file.write_vectored_at(slices, position)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut state = self.machine.state.lock();
        if let Some(synced) = state.synced.get_mut(&self.path) {
            *synced = len.min(*synced);
        }
        state.change_dropped(&self.path, |dropped| dropped.end = len.min(dropped.end));
        self.file.set_len(len)
    }

    fn info(&self) -> io::Result<FileInfo> {
        self.file.info()
    }

    fn sync_data(&self) -> io::Result<()> {
        let (len, mut state) = (self.file.info()?.len, self.machine.state.lock());
        while state.holds_flushes && has_records(&self.path) && state.synced.get(&self.path) < Some(&len) {
            self.machine.flush_waits.notify_one();
            self.machine.released.wait(&mut state);
        }
        if state.fails_flushes && has_records(&self.path) {
            state.drop_unsynced(&self.path, len);
            return Err(io::Error::other("the disk fails"));
        }
        state
            .synced
            .entry(self.path.clone())
            .and_modify(|synced| *synced = len);
        Ok(())
    }

    fn sync_all(&self) -> io::Result<()> {
        self.sync_data()
    }

    fn set_modified(&self, modified_ms: i64) -> io::Result<()> {
        self.file.set_modified(modified_ms)
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.file.fd()
    }
}
