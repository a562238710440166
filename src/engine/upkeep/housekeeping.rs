//! The one loop for periodic work on all partitions: passes, unlinking, reopening, checkpoints, expiry.
//!
//! It checks once a second what is due; for a partition with nothing due that is a few instructions and
//! touches no file. A partition that fails is reported and skipped.
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tidemark_broker::groups::Groups;
use tidemark_core::contract::EventKind;
use tidemark_core::failpoints::fail_point;
use tidemark_core::reason::Reason;
use tidemark_core::retention::Rules;
use tidemark_core::telemetry::clock::millis;
use tidemark_log::partition::PartitionLog;
use tidemark_log::phase::Phase;
use tidemark_log::producer::producer_count;

use crate::config::EngineConfig;
use crate::events::Events;
use crate::guard::pending_runner::PendingRunner;
use crate::readers::consumers;
use crate::readers::ignored::forget_ignored;
use crate::readers::owed::follow_owed;
use crate::state::clock_guard::ClockGuard;
use crate::topics::findings;
use crate::topics::registry::TopicRegistry;
use crate::topics::reopen;
use crate::upkeep::health::StorageHealth;
use crate::upkeep::reader_summaries::ReaderReports;
use crate::upkeep::retention_passes::RetentionPasses;

/// How often the loop checks what is due.
const TICK: Duration = Duration::from_secs(1);
/// How often checkpoints are written where something changed.
const CHECKPOINT_EVERY: Duration = Duration::from_secs(60);
/// How often commits and producers are checked for expiry, unless commits are kept for a shorter time.
const EXPIRE_EVERY: Duration = Duration::from_secs(600);
/// How often the wall time is stored for the next run.
const STORE_CLOCK_EVERY: Duration = Duration::from_secs(300);

/// Does the periodic work.
#[derive(Debug)]
pub(crate) struct Housekeeping {
    pub config: Arc<EngineConfig>,
    pub topics: Arc<TopicRegistry>,
    pub groups: Arc<Groups>,
    pub passes: Arc<RetentionPasses>,
    pub runner: Arc<PendingRunner>,
    pub reports: Arc<ReaderReports>,
    pub clock_guard: Arc<ClockGuard>,
    pub health: Arc<StorageHealth>,
    pub events: Arc<Events>,
    pub stop: StopSignal,
    /// Topic, partition, and its damage or what blocks its retention, as of the last tick.
    pub findings: Mutex<HashSet<(String, i32, String)>>,
    /// The size of the volume at the last tick.
    pub last_volume_bytes: Mutex<Option<i64>>,
    /// The topic that could take the most at the last tick, if all together exceeded the volume.
    pub last_largest: Mutex<Option<String>>,
    /// The number of logs at the last tick, plus the offsets up to which their closed segments were flushed.
    pub closed_and_flushed: AtomicI64,
    /// For how many ticks in a row the store or a partition has been out of service.
    pub failed_ticks: AtomicU64,
}

/// Whether an attempt follows a failure that has lasted for so many ticks: after one, then two, then every fourth.
fn is_attempt_due(failed_ticks: u64) -> bool {
    failed_ticks <= 2 || failed_ticks.is_multiple_of(4)
}

#[derive(Debug, Default)]
pub(crate) struct StopSignal {
    is_stopped: Mutex<bool>,
    changed: Condvar,
}

impl StopSignal {
    /// Ends the loop after the work at hand.
    pub fn set(&self) {
        *self.is_stopped.lock() = true;
        self.changed.notify_all();
    }

    /// Waits for a tick; answers whether the loop continues.
    pub fn wait(&self, tick: Duration) -> bool {
        let mut is_stopped = self.is_stopped.lock();
        if !*is_stopped {
            self.changed.wait_for(&mut is_stopped, tick);
        }
        !*is_stopped
    }
}

/// When each kind of work is due, monotonic time.
#[derive(Debug)]
struct Due {
    pass: Duration,
    checkpoint: Duration,
    expire: Duration,
    clock: Duration,
}

impl Housekeeping {
    /// The loop; returns when it is stopped.
    pub fn run(&self) {
        let start = self.config.clock.monotonic();
        let mut due = Due {
            pass: self.next_pass(start),
            checkpoint: start.saturating_add(CHECKPOINT_EVERY),
            expire: start.saturating_add(EXPIRE_EVERY.min(self.config.offsets_retention)),
            clock: start.saturating_add(STORE_CLOCK_EVERY),
        };
        while self.stop.wait(TICK.min(self.config.check_interval)) {
            self.tick(&mut due);
        }
    }

    /// One tick, at which all the work that has an interval is due, or none of it.
    pub fn tick_once(&self, is_due: bool) {
        let at = if is_due { Duration::ZERO } else { Duration::MAX };
        self.tick(&mut Due {
            pass: at,
            checkpoint: at,
            expire: at,
            clock: at,
        });
    }

    /// When the pass after one at `now` is due.
    fn next_pass(&self, now: Duration) -> Duration {
        let interval = self.config.check_interval;
        let next_ms = self.config.clock.wall_ms().saturating_add(millis(interval));
        self.passes.state.set_next_ms(next_ms);
        now.saturating_add(interval)
    }

    fn tick(&self, due: &mut Due) {
        let now = self.config.clock.monotonic();
        self.probe_storage();
        self.reopen_failed();
        self.passes.unreported.report_recovered(&self.passes.watch);
        if now >= due.pass {
            due.pass = self.next_pass(now);
            fail_point("housekeeping::before-pass");
            self.passes.run();
        }
        self.passes.trimmer.begin_trims();
        self.passes.vanished.report();
        for topic in consumers::follow_consumers(&self.passes.readers, &self.topics.catalog) {
            self.runner.guard.pending.wake(&topic);
        }
        forget_ignored(&self.passes.watch);
        self.runner.wake_due();
        self.reports.refresh();
        for topic in follow_owed(&self.passes.watch) {
            self.runner.guard.pending.wake(&topic);
        }
        self.report_findings();
        self.report_demand();
        self.limit_producers();
        self.events.store(&self.health.now(), self.health.volume());
        if self.health.now().is_healthy() && self.topics.store.failure().is_none() {
            self.topics.new_losses.store_changes();
        }
        self.free_full_disk();
        self.each_log(|_, _, log| {
            log.unlink_due();
        });
        self.topics.run_removals();
        self.flush_closed_segments();
        self.checkpoint_closed_segments();
        if now >= due.checkpoint {
            due.checkpoint = now.saturating_add(CHECKPOINT_EVERY);
            self.topics.checkpoints.write(&self.topics.catalog);
            self.topics.store.restore_reserve();
        }
        if now >= due.clock {
            due.clock = now.saturating_add(STORE_CLOCK_EVERY);
            self.clock_guard.store(&self.topics.store);
        }
        // Commits age by the wall clock too, and one that expired by a wrong clock is a reader that does not
        // count.
        if now >= due.expire && self.clock_guard.now_for_deletion().is_ok() {
            due.expire = now.saturating_add(EXPIRE_EVERY.min(self.config.offsets_retention));
            self.expire();
        }
    }

    fn each_log(&self, mut work: impl FnMut(&str, i32, &PartitionLog)) {
        for topic in self.topics.catalog.snapshot().iter() {
            for (partition, log) in topic.logs() {
                work(&topic.record.name, partition, log);
            }
        }
    }

    /// Has the operator observe topics whose partitions failed or recovered while the volume stayed as it
    /// was, and those whose retention became blocked or continues.
    fn report_findings(&self) {
        let by_future = self.passes.state.blocked().into_iter();
        let mut found: HashSet<_> = by_future
            .map(|(topic, partition)| (topic, partition, "future_timestamp".to_owned()))
            .collect();
        let by_clock = self.passes.state.is_blocked_by_clock();
        let has_store_failed = self.topics.store.failure().is_some();
        self.each_log(|topic, partition, log| {
            let of_log = [
                findings::failure(log),
                findings::oversized_active(log, &Rules::from(&*log.settings())),
                by_clock.then(|| "clock_jump".to_owned()),
                has_store_failed.then(|| "store".to_owned()),
            ];
            found.extend(
                of_log
                    .into_iter()
                    .flatten()
                    .map(|what| (topic.to_owned(), partition, what)),
            );
        });
        let mut before = self.findings.lock();
        let changed: HashSet<&str> = found
            .symmetric_difference(&before)
            .map(|(topic, ..)| &**topic)
            .collect();
        for topic in changed
            .into_iter()
            .filter_map(|name| self.topics.catalog.by_name(name))
        {
            self.events.wake(&topic.record.name, topic.record.owner.as_ref());
        }
        *before = found;
    }

    /// Has the operator observe the topics with a size limit when they have begun or ceased to fit together, even if only
    /// for a moment between two ticks, and when another one has become the largest of those that do not.
    fn report_demand(&self) {
        let (span, volume_bytes) = (
            self.topics.catalog.take_demand_span(),
            self.health.volume().total_bytes,
        );
        let former_bytes = self.last_volume_bytes.lock().replace(volume_bytes);
        let largest = self.topics.catalog.largest_beyond(volume_bytes);
        let former = std::mem::replace(&mut *self.last_largest.lock(), largest.clone());
        let has_other_cause = former.is_some() && former != largest;
        if has_other_cause || span.crosses(former_bytes.unwrap_or(volume_bytes), volume_bytes) {
            let topics = self.topics.catalog.snapshot();
            let owned = topics.iter().filter(|topic| topic.record.owner.is_some());
            for topic in owned.filter(|topic| topic.has_size_limit()) {
                self.events.wake(&topic.record.name, topic.record.owner.as_ref());
            }
        }
    }

    /// While memory for producer ids is scarce, the partitions with most of them forget their oldest.
    fn limit_producers(&self) {
        producer_count::set_partitions(self.topics.catalog.snapshot().partitions());
        if producer_count::is_scarce() {
            let count = |log: &PartitionLog| log.with_producers(|states| states.producers().len());
            let mut most = 0;
            self.each_log(|_, _, log| most = count(log).max(most));
            self.each_log(|_, _, log| {
                if count(log) > most / 2 {
                    log.forget_oldest_producers();
                }
            });
        }
    }

    /// On a full disk a pass does not wait for its turn, and deleted segments do not wait for their delay.
    fn free_full_disk(&self) {
        if self.health.now().reason != Reason::DiskFull {
            return;
        }
        self.passes.run();
        let (mut unlinked, mut lacks_space) = (0, false);
        self.each_log(|_, _, log| {
            unlinked += log.unlink_now();
            lacks_space |= log.take_lack_of_space();
        });
        if lacks_space && unlinked == 0 {
            self.topics.store.give_up_reserve();
        }
        self.topics.removals.hurry();
        self.topics.run_removals();
        self.probe_storage();
    }

    /// Expires commits and idle producers, as Kafka does: they cost memory and snapshots.
    fn expire(&self) {
        let topics = self.topics.catalog.snapshot();
        let required = topics.iter().flat_map(|topic| {
            let groups = topic.record.readers.required.iter();
            groups.map(|group| (topic.record.name.clone(), group.clone()))
        });
        // A group that expires while a topic grows would get no position on the new partitions.
        if let Ok(_no_growth) = self.topics.lock() {
            self.groups.expire(&required.collect::<HashSet<_>>());
        }
        consumers::expire_consumers(&self.passes.readers);
        let expiration_ms = millis(self.config.producer_id_expiration);
        let idle_since_ms = self.config.clock.wall_ms().saturating_sub(expiration_ms);
        self.each_log(|_, _, log| {
            log.expire_producers(idle_since_ms);
        });
    }

    fn flush_closed_segments(&self) {
        self.each_log(|topic, partition, log| {
            if let Err(error) = log.flush_closed()
                && matches!(log.phase(), Phase::Open)
            {
                tracing::warn!(topic, partition, %error, "cannot flush partition");
            }
        });
    }

    /// Stores the recovery points as soon as a closed segment is flushed. Until then a recovery would take damage
    /// in it for bytes that never reached the disk. They also follow the number of logs, because they tell an inspection
    /// which partitions there have to be.
    fn checkpoint_closed_segments(&self) {
        let mut sum = 0_i64;
        self.each_log(|_, _, log| {
            let active = log.with_profile(|profile, _| profile.active().map(|active| active.base_offset));
            sum = sum
                .wrapping_add(log.recovery_point().min(active.unwrap_or(0)))
                .wrapping_add(1);
        });
        if self.closed_and_flushed.swap(sum, Ordering::Relaxed) != sum {
            self.topics
                .checkpoints
                .write_recovery_points(&self.topics.catalog);
        }
    }

    /// Reports the beginning and the end of a failure, and tries to end it.
    fn reopen_failed(&self) {
        let Some(failure) = reopen::first_failure(&self.topics) else {
            if self.failed_ticks.swap(0, Ordering::Relaxed) > 0 {
                let topics = self.topics.catalog.snapshot();
                let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
                let message = match partitions.all(Result::is_ok) {
                    true => "storage takes writes again",
                    false => "storage takes writes again, except for the partitions that stay offline",
                };
                self.events
                    .emit(EventKind::StorageChanged, "", None, message.to_owned());
            }
            return;
        };
        let failed_ticks = self.failed_ticks.fetch_add(1, Ordering::Relaxed) + 1;
        if failed_ticks == 1 {
            self.events
                .warn_of_storage(format!("storage has failed, and is tried again: {failure}"));
        }
        // Only on a healthy volume: any other error than a transient one ends the retries of a partition.
        if !is_attempt_due(failed_ticks) || !self.health.now().is_healthy() {
            return;
        }
        for topic in reopen::reopen_failed(&self.topics) {
            self.runner.guard.pending.wake(&topic.record.name);
            self.events.wake(&topic.record.name, topic.record.owner.as_ref());
        }
    }

    /// Probes the volume; reports a change, and opens partitions again that failed while it did not serve.
    fn probe_storage(&self) {
        if let Some(bytes) = self.health.resized() {
            let message = format!("the volume is {bytes} bytes now");
            self.events.emit(EventKind::StorageChanged, "", None, message);
        }
        let Some((old, new)) = self.health.probe(self.config.clock.wall_ms()) else {
            return;
        };
        let message = if new.is_healthy() {
            format!("storage is healthy again (it was {})", old.reason)
        } else {
            new.message.clone()
        };
        if new.is_healthy() {
            reopen::reopen_failed(&self.topics);
            self.runner.guard.pending.wake_all();
        }
        // Last, or the operator would observe partitions that are about to be opened.
        self.events.emit(EventKind::StorageChanged, "", None, message);
    }
}
