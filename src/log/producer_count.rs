//! How many producers all partitions of this process remember, and the limit.
//!
//! Kafka remembers every producer id for a day. Any client can send batches with new ids, so the number is
//! bounded here. The process has one memory, so it has one count.
use std::sync::atomic::{AtomicUsize, Ordering};

/// About what a producer takes in memory.
pub const PRODUCER_BYTES: usize = 400;

static COUNTED: AtomicUsize = AtomicUsize::new(0);
static LIMIT: AtomicUsize = AtomicUsize::new(1_000_000);

/// Limits the producers that all partitions together remember to `most`.
pub fn set_limit(most: usize) {
    LIMIT.store(most, Ordering::Relaxed);
}

/// Whether the limit is reached.
pub fn is_full() -> bool {
    COUNTED.load(Ordering::Relaxed) >= LIMIT.load(Ordering::Relaxed)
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
