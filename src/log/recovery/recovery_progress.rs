//! Progress of reading logs again after an unclean stop.
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tidemark_core::units::about_bytes;

const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// Counts what is read again by all partitions together. What has to be read of a partition is known once its
/// turn comes.
#[derive(Debug, Default)]
pub struct RecoveryProgress {
    segments: AtomicU64,
    bytes: AtomicU64,
    segments_read: AtomicU64,
    bytes_read: AtomicU64,
    logged: Mutex<Option<Instant>>,
}

/// [`RecoveryProgress`] at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecoveryFigures {
    /// Segments to read.
    pub segments: i64,
    /// Segments that were read.
    pub segments_read: i64,
    /// Bytes of the segments to read.
    pub bytes: i64,
    /// Bytes of the segments that were read.
    pub bytes_read: i64,
}

impl RecoveryProgress {
    /// Adds segments that will be read, by their sizes in bytes.
    pub(crate) fn expect(&self, sizes: &[u64]) {
        self.segments.fetch_add(sizes.len() as u64, Ordering::Relaxed);
        self.bytes.fetch_add(sizes.iter().sum(), Ordering::Relaxed);
    }

    pub(crate) fn read(&self, size: u64) {
        self.segments_read.fetch_add(1, Ordering::Relaxed);
        self.bytes_read.fetch_add(size, Ordering::Relaxed);
        let mut logged = self.logged.lock();
        if logged.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
            *logged = Some(Instant::now());
            drop(logged);
            tracing::info!(progress = self.to_string(), "recovering logs");
        }
    }

    /// How many segments and bytes are to be read, and how many of them were.
    pub fn figures(&self) -> RecoveryFigures {
        let of = |count: &AtomicU64| i64::try_from(count.load(Ordering::Relaxed)).unwrap_or(i64::MAX);
        RecoveryFigures {
            segments: of(&self.segments),
            segments_read: of(&self.segments_read),
            bytes: of(&self.bytes),
            bytes_read: of(&self.bytes_read),
        }
    }

    /// Whether any segment is read again.
    pub fn has_begun(&self) -> bool {
        self.segments.load(Ordering::Relaxed) > 0
    }
}

impl std::fmt::Display for RecoveryProgress {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let figures = self.figures();
        write!(
            formatter,
            "{} of {} segments checked ({} of {})",
            figures.segments_read,
            figures.segments,
            about_bytes(figures.bytes_read),
            about_bytes(figures.bytes),
        )
    }
}
