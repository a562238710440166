//! One transactional id while nothing else can change it, and its entry in the state store.
use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidemark_log::flush::Flush;
use tidemark_log::store::{Batch, Store, StoreError, Table};
use tidemark_protocol::creator::Creator;
use tidemark_protocol::error_code::ErrorCode;
use tokio::sync::OwnedMutexGuard;

use super::id_table::IdTable;
use super::metadata::TransactionMetadata;
use super::{NOT_DURABLE, Transactions};

/// An entry of [`Table::Transactions`].
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredId<'a> {
    creator: Option<Creator>,
    metadata: Cow<'a, TransactionMetadata>,
}

/// An entry that cannot be read is an error: its transaction would stay open for ever.
pub(super) fn load(store: &Store, table: &mut IdTable) -> Result<(), StoreError> {
    for (key, value) in store.scan(Table::Transactions)? {
        let malformed = |why: &dyn ToString| store.malformed(Table::Transactions, &key, &why.to_string());
        let id = std::str::from_utf8(&key).map_err(|error| malformed(&error))?;
        let stored: StoredId<'_> = serde_json::from_slice(&value).map_err(|error| malformed(&error))?;
        table.insert(id, stored.creator);
        table.set(id, Some(Arc::new(stored.metadata.into_owned())), true);
    }
    Ok(())
}

/// An id without metadata is removed when this is dropped.
#[derive(Debug)]
pub(super) struct LockedId {
    pub transactions: Arc<Transactions>,
    pub id: Arc<str>,
    /// `None` for an id that is being created.
    pub metadata: Option<Arc<TransactionMetadata>>,
    pub is_stored: bool,
    pub creator: Option<Creator>,
    /// Its turn, with the flushes of its batches.
    flushes: OwnedMutexGuard<Vec<Flush>>,
}

impl LockedId {
    /// Waits for the id's turn; `None` if there is no such id.
    pub async fn acquire(transactions: &Arc<Transactions>, id: &str) -> Option<Self> {
        loop {
            let turn = Arc::clone(&transactions.table.lock().get(id)?.1.turn);
            let guard = Arc::clone(&turn).lock_owned().await;
            let table = transactions.table.lock();
            let (id, entry) = table.get(id)?;
            // Otherwise it was removed and created again meanwhile.
            if Arc::ptr_eq(&entry.turn, &turn) {
                return Some(Self {
                    transactions: Arc::clone(transactions),
                    id: Arc::clone(id),
                    metadata: entry.metadata.clone(),
                    is_stored: entry.is_stored,
                    creator: entry.creator.clone(),
                    flushes: guard,
                });
            }
        }
    }

    pub fn known(&self) -> Result<Arc<TransactionMetadata>, ErrorCode> {
        self.metadata.clone().ok_or(ErrorCode::InvalidProducerIdMapping)
    }

    pub fn add_flush(&mut self, flush: Flush) {
        if self.flushes.len() == self.flushes.capacity() {
            self.flushes.retain(|flush| !flush.has_ended());
        }
        self.flushes.push(flush);
    }

    /// Waits until each batch of the transaction is durable, or its producer is told that it is not.
    pub async fn wait_for_flushes(&mut self) {
        while let Some(flush) = self.flushes.last_mut() {
            let _ = flush.await;
            self.flushes.pop();
        }
        self.flushes.shrink_to_fit();
    }

    /// Puts a state in force once it is durable.
    pub async fn store(&mut self, next: TransactionMetadata) -> Result<(), ErrorCode> {
        let stored = StoredId {
            creator: self.creator.clone(),
            metadata: Cow::Borrowed(&next),
        };
        let mut batch = Batch::new();
        batch.put_json(Table::Transactions, self.id.as_bytes(), &stored);
        self.write(batch).await?;
        self.set(Some(Arc::new(next)), true);
        Ok(())
    }

    /// Puts a state in force that the next start would derive from the stored one.
    pub fn set_unstored(&mut self, next: TransactionMetadata) {
        self.set(Some(Arc::new(next)), false);
    }

    pub async fn remove(mut self) -> Result<(), ErrorCode> {
        let mut batch = Batch::new();
        batch.remove(Table::Transactions, self.id.as_bytes());
        self.write(batch).await?;
        self.metadata = None;
        Ok(())
    }

    async fn write(&mut self, batch: Batch) -> Result<(), ErrorCode> {
        let Err(error) = self.transactions.store.write(batch).await else {
            return Ok(());
        };
        self.transactions.report(
            &self.id,
            "cannot store the state of a transaction",
            &error.to_string(),
        );
        // A write that failed late may be durable.
        self.set(self.metadata.clone(), false);
        Err(NOT_DURABLE)
    }

    fn set(&mut self, metadata: Option<Arc<TransactionMetadata>>, is_stored: bool) {
        let mut table = self.transactions.table.lock();
        table.set(&self.id, metadata.clone(), is_stored);
        (self.metadata, self.is_stored) = (metadata, is_stored);
    }
}

impl Drop for LockedId {
    fn drop(&mut self) {
        if self.metadata.is_none() {
            self.transactions.table.lock().remove(&self.id);
        }
    }
}
