//! The memory for the positions of fetchers, and the topics on which it did not suffice.
use std::collections::HashMap;

use parking_lot::Mutex;
use tidemark_net::connection_limit::ClientShares;
use tidemark_protocol::creator::Creator;
use uuid::Uuid;

/// Stands for every topic.
pub(crate) const ALL_TOPICS: Uuid = Uuid::nil();

/// The bytes that one client holds, and whose share they use.
#[derive(Debug)]
pub struct FetcherCharge {
    pub creator: Option<Creator>,
    pub bytes: usize,
}

#[derive(Debug)]
pub struct FetcherMemory {
    max_bytes: usize,
    /// Bytes in use: by all, and by each.
    used: Mutex<(usize, ClientShares<Option<Creator>>)>,
    /// Topic id -> when a position was last dropped, monotonic ms.
    overflows: Mutex<HashMap<Uuid, i64>>,
}

impl FetcherMemory {
    pub fn new(max_bytes: usize) -> Self {
        Self {
            max_bytes,
            used: Mutex::default(),
            overflows: Mutex::default(),
        }
    }

    /// Adds `bytes` to a charge, unless that exceeds its share.
    pub fn reserve(&self, charge: &mut FetcherCharge, bytes: usize) -> bool {
        let left = {
            let (total, shares) = &*self.used.lock();
            shares.left(&charge.creator, self.max_bytes.saturating_sub(*total))
        };
        if bytes <= left {
            self.resize(charge, charge.bytes + bytes);
        }
        bytes <= left
    }

    pub fn resize(&self, charge: &mut FetcherCharge, bytes: usize) {
        let (total, shares) = &mut *self.used.lock();
        *total = total.saturating_sub(charge.bytes) + bytes;
        shares.resize(&charge.creator, charge.bytes, bytes);
        charge.bytes = bytes;
    }

    /// A position on the topic was dropped.
    pub(crate) fn note_overflow(&self, topic_id: Uuid, now_ms: i64) {
        self.overflows.lock().insert(topic_id, now_ms);
    }

    /// Whether the topic may have readers that are not known.
    pub(crate) fn has_overflowed(&self, topic_id: Uuid) -> bool {
        let overflows = self.overflows.lock();
        overflows.contains_key(&topic_id) || overflows.contains_key(&ALL_TOPICS)
    }

    pub(crate) fn overflowed_topics(&self) -> Vec<Uuid> {
        self.overflows.lock().keys().copied().collect()
    }

    /// Forgets the positions that were dropped up to `since_ms`.
    pub fn expire(&self, since_ms: i64) {
        self.overflows.lock().retain(|_, at_ms| *at_ms > since_ms);
    }
}
