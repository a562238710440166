//! What the offset and the time index share: fixed-size sorted entries, gathered in memory and searched in
//! the file.
//!
//! Indexes are not mapped into memory (a mapped file that is cut short by someone else kills the process) and
//! not loaded either: a closed segment's index is searched with a handful of small reads, so start-up cost
//! and memory do not grow with the number of segments.
//!
//! Rule: an index is a hint. Its file has no checksum, and a hard stop can leave zeros that could be entries,
//! so every entry is checked against the log before it is used.
//!
//! Invariants of a [`GrowingIndex`]: `stored` entries are in the file and `pending` ones follow them in
//! memory, at most [`PENDING_ENTRIES`] before they are due to be written; together they never exceed the
//! capacity. After [`GrowingIndex::store`] and once it is cut to [`GrowingIndex::stored_bytes`] the file
//! holds exactly the entries.
use std::fmt::Debug;
use std::io;
use std::path::Path;

use tidemark_core::newtypes::Offset;

use crate::error::{LogError, PathContext};
use crate::fs::files;
use crate::fs::files::{FileHandle, Files, OpenMode};

/// Entries kept in memory before they are written: one page of an offset index.
pub const PENDING_ENTRIES: usize = 512;

/// One entry of an index, `N` bytes in the file. Both kinds hold offsets relative to the segment's base.
pub trait IndexEntry<const N: usize>: Copy + Debug {
    fn key(&self) -> i64;

    /// Reads one entry of an index with this base offset.
    fn decode(base_offset: i64, bytes: &[u8; N]) -> Self;

    /// The entry's bytes; `None` if something in it does not fit into its 31 bits.
    fn encode(self, base_offset: i64) -> Option<[u8; N]>;
}

/// Where a search of the growing index of the active segment has to go on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Searched<E> {
    /// Found in memory.
    Here(E),
    /// The answer is among the first so many entries of the file.
    InFile(u32),
}

/// The index of the active segment, growing.
#[derive(Debug)]
pub struct GrowingIndex<E, const N: usize> {
    base_offset: i64,
    capacity: u32,
    stored: u32,
    pending: Vec<E>,
    last: Option<E>,
}

impl<E: IndexEntry<N>, const N: usize> GrowingIndex<E, N> {
    /// An empty index of at most `max_bytes` (`segment.index.bytes`).
    pub fn new(Offset(base_offset): Offset, max_bytes: i64) -> Self {
        let capacity = max_bytes.max(0) / N as i64;
        Self {
            base_offset,
            capacity: u32::try_from(capacity).unwrap_or(u32::MAX),
            stored: 0,
            pending: Vec::new(),
            last: None,
        }
    }

    /// An index whose `stored` entries are already in the file, the last of them being `last`.
    pub fn resumed(base_offset: Offset, max_bytes: i64, stored: u32, last: Option<E>) -> Self {
        Self {
            stored,
            last,
            ..Self::new(base_offset, max_bytes)
        }
    }

    pub fn len(&self) -> u32 {
        self.stored
            .saturating_add(u32::try_from(self.pending.len()).unwrap_or(u32::MAX))
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn free_entries(&self) -> u32 {
        self.capacity.saturating_sub(self.len())
    }

    pub(crate) fn base_offset(&self) -> i64 {
        self.base_offset
    }

    pub(crate) fn last_entry(&self) -> Option<E> {
        self.last
    }

    /// Adds an entry that comes after the last one. An entry that cannot be encoded is left out: the index is
    /// sparse anyway.
    pub(crate) fn push(&mut self, entry: E) {
        if entry.encode(self.base_offset).is_some() {
            self.pending.push(entry);
            self.last = Some(entry);
        }
    }

    /// Whether enough has gathered for [`GrowingIndex::store`].
    pub fn wants_storing(&self) -> bool {
        self.pending.len() >= PENDING_ENTRIES
    }

    /// Writes the pending entries. After an error they are still pending.
    ///
    /// # Errors
    /// What the write fails with.
    pub fn store(&mut self, handle: &dyn FileHandle) -> io::Result<()> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let bytes = encode_all(self.base_offset, &self.pending);
        handle.write_all_at(&bytes, self.stored_bytes())?;
        self.stored = self.len();
        self.pending.clear();
        Ok(())
    }

    /// Length of the file in bytes once it is trimmed to the stored entries.
    pub fn stored_bytes(&self) -> u64 {
        u64::from(self.stored) * N as u64
    }

    /// The first entry in memory that `before` does not hold for, and how many entries of the file have to be
    /// searched first.
    pub fn first_beyond(&self, before: impl Fn(&E) -> bool) -> (Option<E>, u32) {
        let index = self.pending.partition_point(before);
        let stored = if index == 0 { self.stored } else { 0 };
        (self.pending.get(index).copied(), stored)
    }

    /// Finds the last entry whose key is at most `key` in memory, or the part of the file that has it.
    pub fn search(&self, key: i64) -> Searched<E> {
        let within = self.pending.partition_point(|entry| entry.key() <= key);
        match within.checked_sub(1).and_then(|last| self.pending.get(last)) {
            Some(entry) => Searched::Here(*entry),
            None => Searched::InFile(self.stored),
        }
    }
}

/// The bytes of a whole index.
pub fn encode_all<E: IndexEntry<N>, const N: usize>(base_offset: i64, entries: &[E]) -> Vec<u8> {
    entries
        .iter()
        .filter_map(|entry| entry.encode(base_offset))
        .flatten()
        .collect()
}

/// Finds where `before` ends to hold among the first `count` entries of the file (all of them if `None`): the
/// last entry that it holds for, and the first that it does not. It must hold for a prefix of them.
pub(crate) fn split<E: IndexEntry<N>, const N: usize>(
    handle: &dyn FileHandle,
    base_offset: i64,
    count: Option<u32>,
    before: impl Fn(&E) -> bool,
) -> io::Result<(Option<E>, Option<E>)> {
    let decode = |entry: &[u8; N]| E::decode(base_offset, entry);
    let in_file = entry_count::<N>(handle)?;
    let (mut low, mut high) = (0_u32, count.unwrap_or(in_file).min(in_file));
    let (mut last, mut next) = (None, None);
    while high - low > BLOCK_ENTRIES {
        let middle = low + (high - low) / 2;
        let entry = decode(&entry_at(handle, middle)?);
        if before(&entry) {
            (low, last) = (middle + 1, Some(entry));
        } else {
            (high, next) = (middle, Some(entry));
        }
    }
    let mut block = vec![0; (high - low) as usize * N];
    handle.read_exact_at(&mut block, u64::from(low) * N as u64)?;
    let (entries, _) = block.as_chunks::<N>();
    let at = entries.partition_point(|entry| before(&decode(entry)));
    let in_block = |at: usize| entries.get(at).map(decode);
    Ok((
        at.checked_sub(1).and_then(in_block).or(last),
        in_block(at).or(next),
    ))
}

/// How many entries the file holds, and the last one.
pub(crate) fn count_and_last<E: IndexEntry<N>, const N: usize>(
    handle: &dyn FileHandle,
    base_offset: i64,
) -> io::Result<(u32, Option<E>)> {
    let count = entry_count::<N>(handle)?;
    let last = count.checked_sub(1).map(|index| entry_at(handle, index));
    Ok((
        count,
        last.transpose()?.map(|entry| E::decode(base_offset, &entry)),
    ))
}

/// Below this many entries the rest of the search happens in one block read.
const BLOCK_ENTRIES: u32 = 256;

/// How many whole entries of `N` bytes the file holds.
fn entry_count<const N: usize>(handle: &dyn FileHandle) -> io::Result<u32> {
    let count = handle.info()?.len / N as u64;
    u32::try_from(count).map_err(|_| {
        let message = format!("an index of {count} entries cannot belong to one segment");
        io::Error::new(io::ErrorKind::InvalidData, message)
    })
}

/// Reads entry `index`.
fn entry_at<const N: usize>(handle: &dyn FileHandle, index: u32) -> io::Result<[u8; N]> {
    let mut entry = [0; N];
    handle.read_exact_at(&mut entry, u64::from(index) * N as u64)?;
    Ok(entry)
}

/// Replaces an index with `content`. `durable` is for the index of a segment that no later recovery reads;
/// one above the recovery point is rebuilt anyway after a crash.
pub(crate) fn write(files: &dyn Files, path: &Path, content: &[u8], durable: bool) -> Result<(), LogError> {
    if durable {
        return files::replace(files, path, content);
    }
    // Most indexes survive a crash intact, and ext4 writes a file to disk when it was truncated and written
    // again (`auto_da_alloc`): that would be most of the time of a recovery.
    // An equal one is written over all the same, because its fsync may have failed.
    let found = files::read_small(files, path, content.len() as u64);
    let mode = match found.is_ok_and(|found| found.as_deref() == Some(content)) {
        true => OpenMode::ReadWrite,
        false => OpenMode::Truncate,
    };
    let handle = files.open(path, mode).at("create", path)?;
    handle.write_all_at(content, 0).at("write", path)
}

/// Empties an index, unless all that it holds is the beginning of `content`: freeing the blocks of a file takes
/// longer than reading a small segment.
pub(crate) fn empty_unless_part_of(files: &dyn Files, path: &Path, content: &[u8]) -> Result<(), LogError> {
    match files::read_small(files, path, content.len() as u64) {
        Ok(Some(found)) if content.starts_with(&found) => Ok(()),
        _ => files.open(path, OpenMode::Truncate).at("create", path).map(drop),
    }
}
