//! Finds the consumers that skip records: after a fetch below the log start, they go on above it.
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use uuid::Uuid;

use crate::group_coordinator::FetchPosition;

/// The most refused fetches that are followed, and the most skips that wait to be taken.
const MAX_FOLLOWED: usize = 100_000;

/// Offsets that a group has skipped, and that the log had then.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupSkip {
    pub group: Arc<str>,
    pub topic_id: Uuid,
    pub partition: i32,
    pub offsets: Range<i64>,
}

/// By topic and partition, the offset of a last fetch that lay below the log start.
type RefusedFetches = HashMap<(Uuid, i32), i64>;

#[derive(Debug, Default)]
pub(super) struct SkipFinder {
    /// By connection.
    refused: Mutex<HashMap<u64, RefusedFetches>>,
    /// Whether there is any, so that other fetches take no lock.
    has_refused: AtomicBool,
    found: Mutex<Vec<GroupSkip>>,
}

impl SkipFinder {
    /// Returns the fetches that skip records, each with the offset that was refused before it.
    pub fn fetched(&self, connection: u64, positions: &[FetchPosition]) -> Vec<(FetchPosition, i64)> {
        let is_refused = |one: &FetchPosition| one.offset < one.log_start;
        if !self.has_refused.load(Ordering::Relaxed) && !positions.iter().any(is_refused) {
            return Vec::new();
        }
        let (mut all, mut skips) = (self.refused.lock(), Vec::new());
        let mut refused = all.remove(&connection).unwrap_or_default();
        for one in positions {
            let key = (one.topic_id, one.partition);
            let former = refused.remove(&key);
            skips.extend(
                former
                    .filter(|_| one.log_start < one.offset)
                    .map(|former| (*one, former)),
            );
            refused.extend(is_refused(one).then_some((key, one.offset)));
        }
        if !refused.is_empty() && all.values().map(HashMap::len).sum::<usize>() < MAX_FOLLOWED {
            all.insert(connection, refused);
        }
        self.has_refused.store(!all.is_empty(), Ordering::Relaxed);
        skips
    }

    pub fn disconnected(&self, connection: u64) {
        let mut all = self.refused.lock();
        all.remove(&connection);
        self.has_refused.store(!all.is_empty(), Ordering::Relaxed);
    }

    pub fn add(&self, skips: Vec<GroupSkip>) {
        let mut found = self.found.lock();
        found.extend(skips);
        found.truncate(MAX_FOLLOWED);
    }

    pub fn take(&self) -> Vec<GroupSkip> {
        std::mem::take(&mut self.found.lock())
    }
}
