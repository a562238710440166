//! The flushes that no producer waits for: those of `--durability interval` and of `flush.ms`.
//!
//! They have a thread of their own, which only starts them. So neither a retention pass nor a slow partition
//! delays the next.
use std::sync::Arc;
use std::time::{Duration, Instant};

use tidemark_log::flush::{Flusher, Urgency};
use tidemark_log::open_log::Durability;
use tidemark_log::partition::PartitionLog;

use crate::config::EngineConfig;
use crate::topics::catalog::Catalog;
use crate::upkeep::housekeeping::StopSignal;

/// How often `flush.ms` is checked, at least.
const TICK: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct PeriodicFlushes {
    pub config: Arc<EngineConfig>,
    pub catalog: Arc<Catalog>,
    pub flusher: Flusher,
    pub stop: StopSignal,
}

/// How often every log with unflushed records is flushed.
fn period(durability: Durability) -> Duration {
    match durability {
        Durability::Interval(every) => every,
        // Only a flush that lacked a descriptor leaves records behind.
        Durability::Ack => TICK,
        // The kernel has written most of them by then. This bounds what a start after a crash writes again.
        Durability::PageCache => Duration::from_secs(60),
    }
}

impl PeriodicFlushes {
    /// The loop; returns when it is stopped. Must be called within a runtime.
    pub fn run(&self) {
        let (period, tick) = (
            period(self.config.durability),
            TICK.min(self.config.check_interval),
        );
        let mut last = Instant::now();
        while self.stop.wait(period.saturating_sub(last.elapsed()).min(tick)) {
            let has_period_ended = last.elapsed() >= period;
            if has_period_ended {
                last = Instant::now();
            }
            self.due(has_period_ended)
                .iter()
                .for_each(|log| self.flusher.start(log));
        }
    }

    /// One round, at which an interval has ended or not. Returns when its flushes have ended.
    pub async fn run_once(&self, has_interval_ended: bool) {
        let has_period_ended = has_interval_ended && self.config.durability != Durability::PageCache;
        for log in self.due(has_period_ended) {
            // The log reports its failure.
            let _ = self.flusher.flush(&log, log.log_end(), Urgency::AtOnce).await;
        }
    }

    fn due(&self, has_period_ended: bool) -> Vec<Arc<PartitionLog>> {
        let (topics, now_ms) = (self.catalog.snapshot(), self.config.clock.wall_ms());
        let logs = topics.iter().flat_map(|topic| topic.logs().map(|(_, log)| log));
        let is_due = |log: &&Arc<PartitionLog>| match has_period_ended {
            true => log.has_unflushed(),
            false => log.flush_is_due(now_ms),
        };
        logs.filter(is_due).cloned().collect()
    }
}
