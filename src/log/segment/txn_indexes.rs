//! Which segments have aborted transactions, and where a read finds them.
//!
//! A transaction index is no hint: without an entry, readers get aborted records. So where its file cannot be
//! written, as on a full disk, the entries of that segment stay in memory, and the recovery point stays at or
//! below the segment until they are stored.
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use crate::index::txn_index::AbortedTxn;

/// Where the entries of one segment are.
#[derive(Debug, Clone)]
pub(crate) enum TxnIndex {
    /// In its file, which must exist.
    Stored,
    /// All of them; the file may be missing or hold anything.
    InMemory(Arc<Vec<AbortedTxn>>),
}

/// The transaction indexes of a log, by the base offset of their segment.
#[derive(Debug, Default)]
pub(crate) struct TxnIndexes(BTreeMap<i64, TxnIndex>);

impl TxnIndexes {
    pub fn get(&self, base_offset: i64) -> Option<&TxnIndex> {
        self.0.get(&base_offset)
    }

    pub fn insert(&mut self, base_offset: i64, index: TxnIndex) {
        self.0.insert(base_offset, index);
    }

    /// Removes those of the segments that begin within `bases`.
    pub fn remove(&mut self, bases: Range<i64>) {
        self.0.retain(|base, _| !bases.contains(base));
    }

    /// Removes those of deleted segments. One that is in memory only stays, and holds the recovery point until
    /// the deletion is durable: a power loss could bring the segment back without it.
    pub fn remove_below(&mut self, first_base: i64) {
        self.0
            .retain(|base, index| *base >= first_base || matches!(index, TxnIndex::InMemory(_)));
    }

    /// The indexes of the segment with this base offset and of all later ones, rising.
    pub fn starting_at(&self, base_offset: i64) -> Vec<(i64, TxnIndex)> {
        let indexes = self.0.range(base_offset..);
        indexes.map(|(base, index)| (*base, index.clone())).collect()
    }

    pub fn has_any_from(&self, base_offset: i64) -> bool {
        self.0.range(base_offset..).next().is_some()
    }

    /// The oldest one that is in memory only.
    pub fn first_in_memory(&self) -> Option<(i64, Arc<Vec<AbortedTxn>>)> {
        self.0.iter().find_map(|(base, index)| match index {
            TxnIndex::Stored => None,
            TxnIndex::InMemory(entries) => Some((*base, Arc::clone(entries))),
        })
    }

    /// The file of the segment now holds these entries; without any there is no file.
    pub fn set_stored(&mut self, base_offset: i64, entries: &[AbortedTxn]) {
        if entries.is_empty() {
            self.0.remove(&base_offset);
        } else {
            self.0.insert(base_offset, TxnIndex::Stored);
        }
    }
}
