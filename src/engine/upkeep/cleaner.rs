//! The cleaner: one thread that compacts the logs that are due, the dirtiest first. Kafka's `LogCleanerManager`.
//!
//! One log is cleaned by [`PartitionLog::clean`]. Each of its swaps happens under the commit lock, after the
//! positions of readers were read again. A failure stops the cleaning of its partition only.
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tidemark_broker::groups::commit_lock::CommitLock;
use tidemark_core::contract::Health;
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_log::compaction::{Cleanable, Cleaning, CleaningError, CleaningGuard, CleaningLimits};
use tidemark_log::partition::PartitionLog;
use uuid::Uuid;

use crate::config::EngineConfig;
use crate::events::Events;
use crate::guard::pending::PendingChanges;
use crate::readers::TopicReaders;
use crate::state::clock_guard::ClockGuard;
use crate::state::state_check::StateCheck;
use crate::topics::catalog::TopicState;
use crate::topics::registry::TopicRegistry;
use crate::upkeep::cleaning_limits::ReaderLimits;
use crate::upkeep::health::StorageHealth;
use crate::upkeep::housekeeping::StopSignal;
use crate::upkeep::kept_tombstones::{KeptTombstones, PartitionKey, Tombstones};

/// The backoff after a storage error doubles this often: to 16 minutes by default.
const MAX_DOUBLINGS: u32 = 6;

/// Compacts logs.
#[derive(Debug)]
pub(crate) struct Cleaner {
    pub config: Arc<EngineConfig>,
    pub topics: Arc<TopicRegistry>,
    pub readers: TopicReaders,
    pub pending: Arc<PendingChanges>,
    pub commit_lock: Arc<CommitLock>,
    pub clock_guard: Arc<ClockGuard>,
    pub state_check: Arc<StateCheck>,
    pub events: Arc<Events>,
    pub metrics: Metrics,
    /// The memory budget of the key map.
    pub map_bytes: usize,
    pub health: Arc<StorageHealth>,
    pub kept_tombstones: KeptTombstones,
    pub state: CleanerState,
}

/// What the cleaner remembers while the engine runs.
#[derive(Debug, Default)]
pub(crate) struct CleanerState {
    /// One round at a time.
    running: Mutex<()>,
    stop: StopSignal,
    cancel: AtomicBool,
    histories: Mutex<HashMap<PartitionKey, CleaningHistory>>,
}

/// What came of the cleanings of one partition.
#[derive(Debug, Clone, Default)]
pub(crate) struct CleaningHistory {
    /// Wall time of the last one that succeeded, ms.
    pub last_success_ms: Option<i64>,
    failure: Option<CleaningFailure>,
}

#[derive(Debug, Clone)]
struct CleaningFailure {
    /// `None` where the cause passes by itself.
    health: Option<Health>,
    retry: CleaningRetry,
}

/// When a partition is cleaned again after a failure.
#[derive(Debug, Clone, Copy)]
enum CleaningRetry {
    /// Once its log start is another: the damage may have been deleted.
    LogStartLeaves(i64),
    Backoff {
        since: Instant,
        doublings: u32,
    },
}

impl CleaningRetry {
    fn is_due(self, log: &PartitionLog, backoff: Duration) -> bool {
        match self {
            Self::LogStartLeaves(offset) => log.log_start() != offset,
            Self::Backoff { since, doublings } => since.elapsed() >= backoff.saturating_mul(1 << doublings),
        }
    }
}

impl CleaningHistory {
    /// Why the partition is not cleaned, for `StorageHealthy`.
    pub fn health(&self) -> Option<&Health> {
        self.failure.as_ref()?.health.as_ref()
    }
}

impl CleanerState {
    pub fn history(&self, topic: Uuid, partition: i32) -> CleaningHistory {
        let histories = self.histories.lock();
        histories.get(&(topic, partition)).cloned().unwrap_or_default()
    }

    /// Cancels the cleaning at hand, and ends the thread.
    pub fn stop(&self) {
        self.cancel.store(true, Ordering::Release);
        self.stop.set();
    }
}

/// The partitions of a topic that are compacted. Kafka's internal topics stay as a broker left them.
pub(crate) fn compacted(topic: &TopicState) -> impl Iterator<Item = &Arc<PartitionLog>> {
    let logs = topic.logs().map(|(_, log)| log);
    logs.filter(|log| !topic.topic.internal && log.settings().cleanup_policy.compact)
}

impl Cleaner {
    /// The thread; returns when the engine stops.
    pub fn run(&self) {
        while self.state.stop.wait(self.config.cleaner_backoff) {
            while self.round() > 0 {}
        }
    }

    /// Cleans each log that is due once; answers how many got further. Blocks.
    pub fn round(&self) -> usize {
        let _running = self.state.running.lock();
        self.forget_uncompacted();
        let topics = self.topics.catalog.snapshot();
        self.kept_tombstones.retain(|(id, partition)| {
            // What an offline partition holds is not known.
            let log = topics.by_id(id).map(|topic| topic.log(partition));
            log.is_some_and(|log| log.is_none_or(|log| log.settings().cleanup_policy.compact))
        });
        drop(topics);
        let due = self.due();
        due.into_iter().filter(|key| self.clean(*key)).count()
    }

    /// The reason of `StorageHealthy` of any partition that cannot be cleaned.
    pub fn worst_health(&self) -> Option<Reason> {
        self.forget_uncompacted();
        let histories = self.state.histories.lock();
        histories
            .values()
            .find_map(|history| Some(history.health()?.reason))
    }

    pub fn limits<'a>(&'a self, topic: &'a TopicState, now_ms: i64) -> ReaderLimits<'a> {
        ReaderLimits::new(topic, &self.readers, now_ms, self.config.kafka_exact)
    }

    /// What could be cleaned of a log now.
    pub fn cleanable(&self, log: &PartitionLog, limits: &ReaderLimits<'_>, now_ms: i64) -> Option<Cleanable> {
        let checkpoint = self.topics.checkpoints.cleaner.first_dirty(log);
        log.cleanable(now_ms, checkpoint, limits.stop_before(log))
    }

    fn forget_uncompacted(&self) {
        let topics = self.topics.catalog.snapshot();
        self.state.histories.lock().retain(|(id, partition), _| {
            let log = topics.by_id(*id).and_then(|topic| topic.log(*partition));
            log.is_some_and(|log| log.settings().cleanup_policy.compact)
        });
    }

    /// The time for cleaning a topic; `None` while the clock or the positions of its readers are in doubt.
    fn now_for(&self, topic: Uuid) -> Option<i64> {
        // Unlike a pass, a cleaning is harmed by a clock that is behind too: its horizons stay too early for good.
        let times = self.clock_guard.times_for_verdict();
        (times.or_ms.is_none() && self.state_check.doubt(topic).is_none()).then_some(times.now_ms)
    }

    /// The logs that are due, the highest dirty ratio first.
    fn due(&self) -> Vec<PartitionKey> {
        let mut due = Vec::new();
        for topic in self.topics.catalog.snapshot().iter() {
            let (id, mut logs) = (topic.record.id, compacted(topic).peekable());
            let Some(now_ms) = logs.peek().and_then(|_| self.now_for(id)) else {
                continue;
            };
            let limits = self.limits(topic, now_ms);
            for log in logs {
                let failure = self.state.history(id, log.partition()).failure;
                let backoff = self.config.cleaner_backoff;
                if failure
                    .as_ref()
                    .is_some_and(|failure| !failure.retry.is_due(log, backoff))
                {
                    continue;
                }
                match self.cleanable(log, &limits, now_ms) {
                    Some(found) if found.due => due.push((found.dirty_ratio(), (id, log.partition()))),
                    // Nothing is left of what failed.
                    _ if failure.is_some() => self.update(topic, log, |history| history.failure = None),
                    _ => {}
                }
            }
        }
        due.sort_by(|one, other| other.0.total_cmp(&one.0));
        due.into_iter().map(|(_, key)| key).collect()
    }

    /// Cleans one log; answers whether its first dirty offset moved.
    fn clean(&self, (id, partition): PartitionKey) -> bool {
        let (Some(topic), Some(now_ms)) = (self.topics.catalog.by_id(id), self.now_for(id)) else {
            return false;
        };
        let Some(log) = topic
            .log(partition)
            .filter(|_| !self.state.cancel.load(Ordering::Acquire))
        else {
            return false;
        };
        let (checkpoints, started) = (&self.topics.checkpoints.cleaner, Instant::now());
        let checkpoint = checkpoints.first_dirty(log);
        let outcome = log.clean(&Cleaning {
            now_ms,
            checkpoint,
            map_bytes: self.map_bytes,
            cancel: &self.state.cancel,
            guard: &SwapGuard {
                cleaner: self,
                topic: id,
                log,
                now_ms,
            },
        });
        self.metrics
            .compaction_removed_records
            .inc_by(outcome.removed_records);
        if outcome.removed_records > 0 {
            // What blocked a change may be a gap now.
            self.pending.wake(log.topic());
        }
        let stored = outcome.result.and_then(|first_dirty| {
            let stored = checkpoints.store(log, first_dirty);
            stored.map(|()| first_dirty).map_err(CleaningError::Storage)
        });
        match stored {
            Ok(first_dirty) => {
                tracing::debug!(
                    topic = log.topic(),
                    partition,
                    first_dirty,
                    removed_records = outcome.removed_records,
                    read_bytes = outcome.read_bytes,
                    written_bytes = outcome.written_bytes,
                    took = ?started.elapsed(),
                    "log cleaned"
                );
                self.update(&topic, log, |history| {
                    *history = CleaningHistory {
                        last_success_ms: Some(self.config.clock.wall_ms()),
                        failure: None,
                    };
                });
                let kept = outcome.last_unread_tombstone.map(|last_offset| Tombstones {
                    last_offset,
                    bytes: outcome.unread_tombstone_bytes,
                });
                if self.kept_tombstones.set((id, partition), kept) {
                    self.events.wake(&topic.record.name, topic.record.owner.as_ref());
                }
                checkpoint != Some(first_dirty)
            }
            Err(error) => {
                self.fail(&topic, log, &error);
                false
            }
        }
    }

    fn fail(&self, topic: &TopicState, log: &PartitionLog, error: &CleaningError) {
        let partition = log.partition();
        let health = |reason, message: String| Health {
            reason,
            message: format!("partition {partition}: {message}"),
        };
        let failure = match error {
            CleaningError::Cancelled | CleaningError::Outdated => return,
            CleaningError::Damaged(cause) => {
                let message = format!(
                    "compaction has stopped at damaged data, and the partition grows until that is repaired or \
                     deleted: {cause}"
                );
                CleaningFailure {
                    health: Some(health(Reason::Corrupt, message)),
                    retry: CleaningRetry::LogStartLeaves(log.log_start()),
                }
            }
            CleaningError::Storage(cause) => {
                if cause.is_full_disk() {
                    log.unlink_now();
                }
                let before = self.state.history(topic.record.id, partition).failure;
                let doublings = match before.map(|failure| failure.retry) {
                    Some(CleaningRetry::Backoff { doublings, .. }) => MAX_DOUBLINGS.min(doublings + 1),
                    Some(CleaningRetry::LogStartLeaves(_)) | None => 0,
                };
                let message = format!("compaction failed and is retried, no record was lost: {cause}");
                CleaningFailure {
                    health: (!cause.is_passing()).then(|| health(cause.reason(), message)),
                    retry: CleaningRetry::Backoff {
                        since: Instant::now(),
                        doublings,
                    },
                }
            }
        };
        self.metrics.compaction_errors.inc();
        tracing::warn!(topic = log.topic(), partition, %error, "cannot clean the log");
        self.update(topic, log, |history| history.failure = Some(failure));
    }

    /// Changes the history of a log, and has the operator observe a topic whose health that changes.
    fn update(&self, topic: &TopicState, log: &PartitionLog, change: impl FnOnce(&mut CleaningHistory)) {
        let mut histories = self.state.histories.lock();
        let history = histories.entry((topic.record.id, log.partition())).or_default();
        let before = history.health().cloned();
        change(history);
        let has_changed = before.as_ref() != history.health();
        drop(histories);
        if has_changed {
            self.events.wake(&topic.record.name, topic.record.owner.as_ref());
        }
    }
}

/// Keeps commits and changes out while a log swaps its segments.
#[derive(Debug)]
struct SwapGuard<'a> {
    cleaner: &'a Cleaner,
    topic: Uuid,
    log: &'a PartitionLog,
    /// When the cleaning began: a headroom that was running then holds for all of it.
    now_ms: i64,
}

impl CleaningGuard for SwapGuard<'_> {
    fn with_limits(&self, swap: &mut dyn FnMut(CleaningLimits)) {
        let cleaner = self.cleaner;
        let _commit_lock = cleaner.commit_lock.exclusive();
        let topic = cleaner.topics.catalog.by_id(self.topic);
        if let (Some(topic), Some(now_ms)) = (topic, cleaner.now_for(self.topic)) {
            swap(cleaner.limits(&topic, now_ms.min(self.now_ms)).on(self.log));
        }
    }

    fn spare_bytes(&self) -> u64 {
        self.cleaner.health.spare_bytes()
    }
}
