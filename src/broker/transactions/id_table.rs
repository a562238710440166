//! Every transactional id, with the memory that they may hold and the share of one principal or address.
//!
//! Weights are estimates of what the structures take in memory, on the high side.
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemark_log::flush::Flush;
use tidemark_net::connection_limit::ClientShares;
use tidemark_protocol::creator::Creator;

use super::metadata::TransactionMetadata;

/// An id without its name, bytes.
const ID: usize = 512;
/// A topic or group of an id, beyond its name, bytes.
const ENTRY: usize = 192;
/// A partition of a transaction, bytes.
const PARTITION: usize = 16;
/// A topic that was written under an id, bytes.
const WRITTEN_TOPIC: usize = 32;
/// What every id is charged for its transaction, also while it has none, so that an id which was accepted can
/// run one however many others there are: a topic with eight partitions, and a group. Bytes.
const RESERVED: usize = 768;

/// Bytes that an id holds in memory.
pub(super) fn weight(id: &str, metadata: Option<&TransactionMetadata>) -> usize {
    let of_transaction = metadata.map_or(0, |metadata| {
        let partitions = metadata.partitions.values();
        let partitions = partitions.map(|indexes| ENTRY + indexes.len() * PARTITION);
        let groups = metadata.groups.iter().map(|group| ENTRY + group.len());
        partitions.chain(groups).sum::<usize>() + ENTRY + metadata.topics.len() * WRITTEN_TOPIC
    });
    ID + id.len() + of_transaction.max(RESERVED)
}

#[derive(Debug)]
pub(super) struct IdEntry {
    /// Held for a transition, and from the verification of a batch until it is appended. It has the flushes that
    /// the end of the transaction waits for.
    pub turn: Arc<tokio::sync::Mutex<Vec<Flush>>>,
    /// `None` while the id is being created.
    pub metadata: Option<Arc<TransactionMetadata>>,
    /// The store is known to have `metadata`.
    pub is_stored: bool,
    /// Whose share it uses.
    pub creator: Option<Creator>,
    bytes: usize,
}

#[derive(Debug)]
pub(super) struct IdTable {
    entries: BTreeMap<Arc<str>, IdEntry>,
    max_bytes: usize,
    bytes: usize,
    shares: ClientShares<Option<Creator>>,
}

impl IdTable {
    pub fn new(max_bytes: usize) -> Self {
        Self {
            entries: BTreeMap::new(),
            max_bytes,
            bytes: 0,
            shares: ClientShares::default(),
        }
    }

    /// Bytes that all ids are charged with.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn get(&self, id: &str) -> Option<(&Arc<str>, &IdEntry)> {
        self.entries.get_key_value(id)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &IdEntry)> {
        self.entries.iter()
    }

    /// Adds an id without metadata, whatever the budget says.
    pub fn insert(&mut self, id: &str, creator: Option<Creator>) {
        let entry = IdEntry {
            turn: Arc::default(),
            metadata: None,
            is_stored: false,
            creator,
            bytes: 0,
        };
        self.entries.entry(Arc::from(id)).or_insert(entry);
        self.resize(id, weight(id, None));
    }

    pub fn set(&mut self, id: &str, metadata: Option<Arc<TransactionMetadata>>, is_stored: bool) {
        self.resize(id, weight(id, metadata.as_deref()));
        if let Some(entry) = self.entries.get_mut(id) {
            (entry.metadata, entry.is_stored) = (metadata, is_stored);
        }
    }

    pub fn remove(&mut self, id: &str) {
        self.resize(id, 0);
        self.entries.remove(id);
    }

    /// Whether the creator may add the id. New ids end before its share does, so that those it has can run
    /// transactions that are larger than [`RESERVED`].
    pub fn allows_id(&self, id: &str, creator: &Option<Creator>) -> bool {
        weight(id, None) + self.max_bytes / 16 <= self.left(creator)
    }

    /// Charges the id for `metadata` before that is stored; false if its creator's share is too small.
    pub fn reserve(&mut self, id: &str, metadata: &TransactionMetadata) -> bool {
        let bytes = weight(id, Some(metadata));
        let entry = self.entries.get(id);
        let fits = entry.is_some_and(|entry| bytes.saturating_sub(entry.bytes) <= self.left(&entry.creator));
        if fits {
            self.resize(id, bytes);
        }
        fits
    }

    /// Whether the creator is close to the limit of new ids.
    pub fn is_scarce(&self, creator: &Option<Creator>) -> bool {
        self.left(creator) < self.max_bytes / 8
    }

    fn left(&self, creator: &Option<Creator>) -> usize {
        self.shares
            .left(creator, self.max_bytes.saturating_sub(self.bytes))
    }

    fn resize(&mut self, id: &str, bytes: usize) {
        if let Some(entry) = self.entries.get_mut(id) {
            self.shares.resize(&entry.creator, entry.bytes, bytes);
            self.bytes = self.bytes.saturating_sub(entry.bytes).saturating_add(bytes);
            entry.bytes = bytes;
        }
    }
}
