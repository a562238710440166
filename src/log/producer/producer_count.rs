//! How many producers all partitions of this process remember, and the limit.
//!
//! Kafka remembers every producer id for a day. Any client can send batches with new ids, so the number is
//! bounded here. The process has one memory, so it has one count.
use std::sync::atomic::{AtomicUsize, Ordering};

/// About what a producer takes in memory.
pub const PRODUCER_BYTES: usize = 400;

static COUNTED: AtomicUsize = AtomicUsize::new(0);
static LIMIT: AtomicUsize = AtomicUsize::new(1_000_000);
static PARTITIONS: AtomicUsize = AtomicUsize::new(0);

/// Limits the producers that all partitions together remember to `most`.
pub fn set_limit(most: usize) {
    LIMIT.store(most, Ordering::Relaxed);
}

/// Sets how many partitions share the limit.
pub fn set_partitions(count: usize) {
    PARTITIONS.store(count, Ordering::Relaxed);
}

/// Whether only the last quarter of the limit is left, of which each partition has an equal share.
pub fn is_scarce() -> bool {
    COUNTED.load(Ordering::Relaxed) >= LIMIT.load(Ordering::Relaxed) / 4 * 3
}

/// Whether a partition that remembers `own` producers must forget some for a new one. Those that fill the
/// memory do so first; otherwise two producers of another partition would evict each other.
pub fn must_evict(own: usize) -> bool {
    let limit = LIMIT.load(Ordering::Relaxed);
    // With some more partitions, which may be created before the next count.
    let share = || limit / 4 / (PARTITIONS.load(Ordering::Relaxed) + 64);
    is_scarce() && (own >= share() || COUNTED.load(Ordering::Relaxed) >= limit)
}

/// One producer of the count, until it is dropped.
#[derive(Debug, PartialEq, Eq)]
pub struct CountedProducer(());

impl Default for CountedProducer {
    fn default() -> Self {
        COUNTED.fetch_add(1, Ordering::Relaxed);
        Self(())
    }
}

impl Clone for CountedProducer {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl Drop for CountedProducer {
    fn drop(&mut self) {
        COUNTED.fetch_sub(1, Ordering::Relaxed);
    }
}
