//! The expired tombstones that the last cleaning of each partition kept for a reader.
//!
//! They are stored, because a log without new records is not cleaned again after a restart.
use std::collections::HashMap;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemark_log::store::{Batch, Store, Table};
use uuid::Uuid;

/// The start of a key in [`Table::Engine`]; `TOPIC_ID/PARTITION` follows.
const KEY_PREFIX: &str = "kept-tombstones/";

/// Topic id and partition.
pub(crate) type PartitionKey = (Uuid, i32);

/// The tombstones and markers of one partition that are past their horizon.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Tombstones {
    pub last_offset: i64,
    /// Before compression.
    pub bytes: u64,
}

/// They are only reported, so a failure of the store stops nothing.
#[derive(Debug)]
pub(crate) struct KeptTombstones {
    store: Store,
    partitions: Mutex<HashMap<PartitionKey, Tombstones>>,
}

impl KeptTombstones {
    pub fn load(store: Store) -> Self {
        let entries = store.scan(Table::Engine).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read which tombstones are kept for readers");
            Vec::new()
        });
        let partitions = entries
            .iter()
            .filter_map(|(key, value)| Some((decode_key(key)?, serde_json::from_slice(value).ok()?)));
        Self {
            partitions: Mutex::new(partitions.collect()),
            store,
        }
    }

    pub fn get(&self, partition: PartitionKey) -> Option<Tombstones> {
        self.partitions.lock().get(&partition).copied()
    }

    /// Returns whether that is a change. Blocks.
    pub fn set(&self, partition: PartitionKey, kept: Option<Tombstones>) -> bool {
        if self.get(partition) == kept {
            return false;
        }
        let mut batch = Batch::new();
        let key = format!("{KEY_PREFIX}{}/{}", partition.0, partition.1);
        if let Some(kept) = kept {
            self.partitions.lock().insert(partition, kept);
            batch.put_json(Table::Engine, key, &kept);
        } else {
            self.partitions.lock().remove(&partition);
            batch.remove(Table::Engine, key);
        }
        if let Err(error) = self.store.write_blocking(batch) {
            tracing::warn!(%error, "cannot store which tombstones are kept for readers");
        }
        true
    }

    /// Forgets the other partitions. Blocks.
    pub fn retain(&self, stays: impl Fn(PartitionKey) -> bool) {
        let partitions: Vec<PartitionKey> = self.partitions.lock().keys().copied().collect();
        for partition in partitions.into_iter().filter(|partition| !stays(*partition)) {
            self.set(partition, None);
        }
    }
}

fn decode_key(key: &[u8]) -> Option<PartitionKey> {
    let key = std::str::from_utf8(key).ok()?;
    let (topic, partition) = key.strip_prefix(KEY_PREFIX)?.split_once('/')?;
    Some((topic.parse().ok()?, partition.parse().ok()?))
}
