//! Retention passes: idle roll, then retention, then trim, each partition for itself.
//!
//! A partition that fails is reported and skipped; the others are passed over all the same. What a lowering
//! promised to readers is compared with each log as it is when its segments are deleted, while no commit
//! takes effect.
pub(crate) mod max_age;
mod probation;
mod transactions;
pub(crate) mod trim;
pub(crate) mod trim_once;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

use parking_lot::Mutex;
use tidemark_broker::groups::commit_lock::CommitLock;
use tidemark_broker::transactions::Transactions;
use tidemark_core::contract::{EventKind, PartitionPass, PassReport};
use tidemark_core::failpoints::fail_point;
use tidemark_core::retention::{Blocked, DeletionReason, FutureTime, Promises, counted_readers};
use tidemark_core::survey::Alerts;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_log::error::LogError;
use tidemark_log::partition::PartitionLog;
use tidemark_log::phase::Phase;
use tidemark_log::retain::RetentionOutcome;

use crate::config::EngineConfig;
use crate::events::Events;
use crate::guard::pending::PendingChanges;
use crate::guard::pending_runner::PendingRunner;
use crate::readers::unreported::UnreportedLosses;
use crate::readers::vanished::VanishedReaders;
use crate::readers::watch::{LowHeadroom, MovedStart, ReaderWatch};
use crate::readers::{TopicReaders, declared};
use crate::state::clock_guard::ClockGuard;
use crate::state::state_check::StateCheck;
use crate::topics::catalog::{Catalog, TopicState};
use crate::topics::findings::is_beyond_clock_skew;
use crate::upkeep::health::StorageHealth;

/// Partitions passed over while commits are kept out once.
const PARTITIONS_AT_ONCE: usize = 64;

/// Runs passes over all partitions.
#[derive(Debug)]
pub(crate) struct RetentionPasses {
    pub config: Arc<EngineConfig>,
    pub catalog: Arc<Catalog>,
    pub readers: TopicReaders,
    pub watch: Arc<ReaderWatch>,
    pub vanished: Arc<VanishedReaders>,
    pub unreported: UnreportedLosses,
    pub transactions: Arc<Transactions>,
    pub pending: Arc<PendingChanges>,
    pub runner: Arc<PendingRunner>,
    pub commit_lock: Arc<CommitLock>,
    pub clock_guard: Arc<ClockGuard>,
    pub state_check: Arc<StateCheck>,
    pub health: Arc<StorageHealth>,
    pub events: Arc<Events>,
    pub metrics: Metrics,
    pub trimmer: trim::Trimmer,
    pub max_age: max_age::MaxAgeWatch,
    pub state: PassState,
}

/// What the last pass found.
#[derive(Debug, Default)]
pub(crate) struct PassState {
    /// Partitions where a timestamp in the future keeps segments from expiring, each with the sequence number of its event.
    blocked: Mutex<Alerts<(String, i32), u64>>,
    /// Whether the clock guard let nothing be deleted.
    blocked_by_clock: AtomicBool,
    /// The sequence number of the last event about that.
    clock_warning: AtomicU64,
    /// When the next pass is due, wall time in ms.
    next_ms: AtomicI64,
    marks: probation::TopicMarks,
}

impl PassState {
    /// Partitions where a timestamp in the future keeps segments from expiring.
    pub fn blocked(&self) -> BTreeSet<(String, i32)> {
        let blocked = self.blocked.lock();
        blocked.active().map(|(place, _)| place.clone()).collect()
    }

    /// Whether the clock guard let the last pass delete nothing.
    pub fn is_blocked_by_clock(&self) -> bool {
        self.blocked_by_clock.load(Ordering::Relaxed)
    }

    /// When the next pass is due, wall time in ms.
    pub fn next_ms(&self) -> i64 {
        self.next_ms.load(Ordering::Relaxed)
    }

    /// Notes when the next pass is due, wall time in ms.
    pub fn set_next_ms(&self, next_ms: i64) {
        self.next_ms.store(next_ms, Ordering::Relaxed);
    }
}

/// What a pass found so far.
#[derive(Default)]
struct Found {
    report: PassReport,
    blocked: BTreeSet<(String, i32)>,
    /// The log starts that have moved in the current topic.
    moved: Vec<MovedStart>,
}

impl RetentionPasses {
    /// One pass over all partitions now. Blocks.
    pub fn run(&self) -> PassReport {
        let started = self.config.clock.monotonic();
        let running = self.trimmer.running.lock();
        self.unreported.report_recovered(&self.watch);
        let now_ms = self.time_of_pass();
        let mut found = Found::default();
        found.report.at_ms = self.config.clock.wall_ms();
        found.report.held = now_ms.is_none().then(|| "clock_jump".to_owned());
        // After the time of the pass was taken: what is safe from now on is safe then.
        let unchecked = self.runner.recheck_parts_in_force();
        let topics = self.catalog.snapshot();
        self.trimmer.topics.retain(&topics);
        self.max_age.topics.retain(&topics);
        self.state.marks.retain(&topics);
        let mut low = LowHeadroom::default();
        for topic in topics.iter() {
            let is_checked = !unchecked.contains(&topic.record.name);
            if !is_checked {
                self.metrics.retention_errors.inc();
            }
            let may_delete = is_checked && self.state_check.doubt(topic.record.id).is_none();
            // First, so that the pass goes by the settings that follow from it.
            let reviewed = now_ms
                .filter(|_| may_delete && !topic.record.probation.is_empty())
                .and_then(|now_ms| self.review_probation(topic, now_ms));
            let topic = reviewed.as_ref().unwrap_or(topic);
            if may_delete {
                self.vanished.note_removed();
                self.retain(topic, now_ms, &mut found);
            }
            // Collecting the readers is the larger part of a pass that deletes nothing, so it is done once.
            let readers = self.readers.counted(topic);
            if topic.record.trim.is_some() {
                self.trimmer
                    .trim(topic, &readers, now_ms.filter(|_| may_delete), &mut found);
            }
            self.watch.find_low(topic, &readers, &mut low);
            self.max_age.report(topic);
        }
        self.report_blocked(found.blocked);
        self.watch.report_low(low);
        self.watch.report_cuts();
        self.vanished.report_and_prune();
        self.trimmer.report_due_trims();
        drop(running);
        let took = self.config.clock.monotonic().saturating_sub(started);
        self.metrics.retention_pass_seconds.observe(took.as_secs_f64());
        found.report
    }

    /// Kafka's three rules on one topic.
    fn retain(&self, topic: &TopicState, now_ms: Option<i64>, found: &mut Found) {
        let declared = declared::readers(topic, &topic.record.readers, now_ms.unwrap_or(found.report.at_ms));
        let gone = self.readers.consumers_as_gone(topic, &topic.record.readers);
        let overtakes =
            now_ms.is_some_and(|now_ms| self.unreported.store_before_pass(&self.watch, topic, now_ms));
        match now_ms {
            Some(now_ms) => self.pass_over(topic, now_ms, found),
            None => self.report_skipped(topic, &mut found.report),
        }
        let moved = std::mem::take(&mut found.moved);
        if !moved.is_empty() {
            fail_point("retention::deleted");
            self.watch.count_lost(topic, declared, &gone, &moved);
            self.pending.wake(&topic.record.name);
        }
        if overtakes {
            self.unreported.clear();
        }
    }

    /// Tells the guard what a pass finds of a topic on probation, and returns that topic as it is afterwards.
    fn review_probation(&self, topic: &TopicState, now_ms: i64) -> Option<Arc<TopicState>> {
        let (record, policy) = (&topic.record, &topic.record.readers);
        let readers = &counted_readers(self.readers.under(topic, policy, now_ms), policy);
        let view = self.state.marks.follow(topic, readers, now_ms)?;
        let pending = record
            .probation
            .blocking()
            .and_then(|_| self.pending.get(&record.name));
        let declared =
            pending.map(|pending| record.effective(pending.record.target.layers(&self.config.defaults)));
        if let Err(refusal) = self
            .runner
            .review_probation(record, view.review(readers, declared.as_ref()))
        {
            tracing::warn!(topic = record.name, %refusal, "cannot store the probation of a topic; its unread records are kept");
        }
        self.catalog.by_id(record.id)
    }

    /// The time that the pass uses; `None` while the clock guard lets nothing be deleted.
    fn time_of_pass(&self) -> Option<i64> {
        let now = self.clock_guard.now_for_deletion();
        let was_blocked = self.state.blocked_by_clock.swap(now.is_err(), Ordering::Relaxed);
        match now {
            Ok(now_ms) => {
                if was_blocked {
                    tracing::info!("the wall clock is trusted again; retention continues");
                }
                Some(now_ms)
            }
            Err(jump) => {
                if !was_blocked {
                    let message = format!(
                        "the wall clock shows {} where {} was expected; nothing is deleted for {} s, until the clock is back or \
                         `tidemark confirm clock` confirms it",
                        jump.wall_ms,
                        jump.expected_ms,
                        jump.remaining.as_secs()
                    );
                    let sequence = self
                        .events
                        .emit_for(None, EventKind::RetentionBlocked, "", None, message);
                    self.state.clock_warning.store(sequence, Ordering::Relaxed);
                }
                None
            }
        }
    }

    /// While nothing may be deleted: which partitions have segments past their limit.
    fn report_skipped(&self, topic: &TopicState, report: &mut PassReport) {
        let now_ms = self.config.clock.wall_ms();
        for (partition, log) in topic.logs() {
            report.partitions_checked += 1;
            if !log.plan_keeping(now_ms, &Promises::NONE).is_empty() {
                let mut pass = nothing_done(&topic.record.name, partition, log.log_start());
                pass.left = Some("clock_jump".to_owned());
                report.partitions.push(pass);
            }
        }
    }

    fn pass_over(&self, topic: &TopicState, now_ms: i64, found: &mut Found) {
        let mut promised = Vec::new();
        for (partition, log) in topic.logs() {
            found.report.partitions_checked += 1;
            let _commit_lock = self.commit_lock.shared();
            // A change may have come into force since the topics were listed.
            let Some(current) = self.catalog.by_id(topic.record.id) else {
                return;
            };
            if current.record.has_promises(now_ms) {
                promised.push(partition);
                continue;
            }
            self.pass_over_partition(topic, partition, log, now_ms, &Promises::NONE, found);
        }
        for partitions in promised.chunks(PARTITIONS_AT_ONCE) {
            // No reader moves back meanwhile.
            let _commit_lock = self.commit_lock.exclusive();
            let Some(current) = self.catalog.by_id(topic.record.id) else {
                return;
            };
            for (partition, log, promises) in self.promises_on(&current, partitions, now_ms) {
                self.pass_over_partition(&current, partition, log, now_ms, &promises, found);
            }
        }
    }

    /// What a pass over these `partitions` of a topic at `now_ms` has to keep, each with its log; offline
    /// ones are left out. The caller holds the commit lock exclusively.
    fn promises_on<'a>(
        &self,
        topic: &'a TopicState,
        partitions: &[i32],
        now_ms: i64,
    ) -> Vec<(i32, &'a Arc<PartitionLog>, Promises)> {
        let policy = &topic.record.readers;
        let readers = counted_readers(self.readers.under(topic, policy, now_ms), policy);
        let probation = self.state.marks.follow(topic, &readers, now_ms);
        let on = |partition: &i32| {
            let log = topic.log(*partition)?;
            let bounds = log.bounds();
            let slowest = crate::readers::slowest_of(&readers, *partition, bounds.log_start..bounds.log_end);
            let read_to = slowest.map_or(i64::MAX, |(offset, _)| offset);
            let mut promises = topic.record.promises_on(*partition, read_to, now_ms);
            promises.extend(probation.iter().flat_map(|view| view.promises_on(*partition)));
            Some((*partition, log, Promises { promises }))
        };
        partitions.iter().filter_map(on).collect()
    }

    /// One partition's part of a pass. The caller holds the commit lock.
    fn pass_over_partition(
        &self,
        topic: &TopicState,
        partition: i32,
        log: &Arc<PartitionLog>,
        now_ms: i64,
        promises: &Promises,
        found: &mut Found,
    ) {
        let name = &topic.record.name;
        let mut pass = nothing_done(name, partition, log.log_start());
        let (mut kept, mut open) = (promises.clone(), None);
        if !self.config.kafka_exact {
            // Without one, a transaction may begin at the end of the log before the segments go.
            let log_end = log.log_end();
            open = transactions::first_open(&self.transactions, log, now_ms);
            kept.promises
                .push(transactions::keeping_from(open.unwrap_or(log_end)));
        }
        match self.roll_and_retain(log, now_ms, &kept, &mut pass.rolled) {
            Ok(outcome) => {
                self.count_deleted(&outcome);
                fill(&mut pass, &outcome);
                if outcome.new_log_start > outcome.old_log_start {
                    found.moved.push(MovedStart {
                        partition,
                        before: outcome.old_log_start,
                        after: outcome.new_log_start,
                        segments: outcome
                            .deleted
                            .iter()
                            .map(|one| (one.segment.base_offset, one.segment.time_ms()))
                            .collect(),
                    });
                }
                if let Some(future) = &outcome.blocked.filter(is_beyond_clock_skew) {
                    found.blocked.insert((name.clone(), partition));
                    pass.left = Some("future_timestamp".to_owned());
                    pass.message = Some(format!(
                        "topic {name} partition {partition}: {}",
                        describe_blocked(future)
                    ));
                } else if let Some(offset) = open.filter(|_| !log.plan_keeping(now_ms, promises).is_empty()) {
                    pass.left = Some("open_transaction".to_owned());
                    pass.message = Some(format!(
                        "topic {name} partition {partition}: segments past the retention limit are kept until the transaction \
                         at offset {offset} ends or times out"
                    ));
                } else if let Some(read_to) = promises.promises.iter().map(|promise| promise.read_to).min()
                    && !log.plan_keeping(now_ms, &Promises::NONE).is_empty()
                {
                    pass.left = Some("unread".to_owned());
                    pass.message = Some(format!(
                        "topic {name} partition {partition}: segments past the retention limit are kept, because that limit was \
                         lowered lately and records from offset {read_to} on are unread"
                    ));
                }
            }
            Err(_) if matches!(log.phase(), Phase::Closed | Phase::Deleted) => return,
            Err(error) => {
                self.metrics.retention_errors.inc();
                tracing::warn!(topic = name, partition, %error, "retention pass skips this partition");
                pass.left = Some("error".to_owned());
                pass.message = Some(error.to_string());
            }
        }
        let deleted = pass.deleted_by_start + pass.deleted_by_size + pass.deleted_by_time;
        let is_quiet =
            !pass.rolled && pass.left.is_none() && pass.log_start == pass.log_start_before && deleted == 0;
        if !is_quiet {
            let report = &mut found.report;
            report.segments_deleted += deleted.unsigned_abs();
            report.records_deleted += pass.log_start.saturating_sub(pass.log_start_before);
            report.partitions.push(pass);
        }
    }

    fn roll_and_retain(
        &self,
        log: &PartitionLog,
        now_ms: i64,
        promises: &Promises,
        rolled: &mut bool,
    ) -> Result<RetentionOutcome, LogError> {
        if !self.config.kafka_exact && matches!(log.phase(), Phase::Open) && self.health.now().is_healthy() {
            // A roll needs free space, retention does not: a roll that fails must not stop it.
            match log.idle_roll(now_ms) {
                Ok(did) => *rolled = did,
                Err(error) => tracing::warn!(topic = log.topic(), partition = log.partition(), %error,
                    "cannot roll an idle segment"),
            }
        }
        if log.is_tail_unknown() && !log.plan_keeping(now_ms, promises).is_empty() {
            // Afterwards nothing would show that those offsets were no loss.
            log.empty_tail();
        }
        log.retain_keeping(now_ms, promises)
    }

    fn count_deleted(&self, outcome: &RetentionOutcome) {
        for (reason, segments, records, bytes) in by_reason(outcome) {
            self.metrics
                .retention_deleted(reason.as_str(), segments, records, bytes);
        }
    }

    /// Reports partitions that are newly blocked.
    fn report_blocked(&self, blocked: BTreeSet<(String, i32)>) {
        let report = |(topic, partition): &(String, i32), (): ()| {
            let state = self.catalog.by_name(topic)?;
            let message = format!(
                "topic {topic} partition {partition}: a timestamp in the future keeps its segments from expiring; \
                 the condition StorageHealthy names the segment and the cure"
            );
            let owner = state.record.owner.as_ref();
            Some(
                self.events
                    .emit_for(None, EventKind::RetentionBlocked, topic, owner, message),
            )
        };
        let found = BTreeMap::from_iter(blocked.into_iter().map(|place| (place, ())));
        self.state.blocked.lock().update(found, |_| false, report);
    }

    /// The sequence numbers of the warnings whose state lasts. It checks them again, because a state may have ended
    /// since the last pass. Blocks.
    pub(crate) fn lasting_warnings(&self) -> BTreeSet<u64> {
        let mut lasting = self.watch.lasting_dangers();
        lasting.extend(self.watch.lasting_cuts());
        lasting.extend(self.lasting_blocks());
        lasting.extend(self.state_check.lasting_warnings());
        if self.state.is_blocked_by_clock() {
            lasting.insert(self.state.clock_warning.load(Ordering::Relaxed));
        }
        lasting
    }

    /// The sequence numbers of the events about timestamps that are still in the future, and still keep a segment.
    fn lasting_blocks(&self) -> Vec<u64> {
        let now_ms = self.clock_guard.now_for_verdict();
        let lasts = |(topic, partition): &(String, i32)| {
            let topic = self.catalog.by_name(topic);
            let log = topic.as_ref().and_then(|topic| topic.log(*partition));
            let future = log.and_then(|log| log.plan_keeping(now_ms, &Promises::NONE).blocked);
            future.as_ref().is_some_and(is_beyond_clock_skew)
        };
        let mut blocked = self.state.blocked.lock();
        blocked.update(BTreeMap::<(String, i32), ()>::new(), lasts, |_, ()| None);
        blocked.active().map(|(_, sequence)| *sequence).collect()
    }
}

fn nothing_done(topic: &str, partition: i32, log_start: i64) -> PartitionPass {
    PartitionPass {
        topic: topic.to_owned(),
        partition,
        log_start_before: log_start,
        log_start,
        ..PartitionPass::default()
    }
}

fn fill(pass: &mut PartitionPass, outcome: &RetentionOutcome) {
    for (reason, segments, ..) in by_reason(outcome) {
        let count = i32::try_from(segments).unwrap_or(i32::MAX);
        match reason {
            DeletionReason::Start => pass.deleted_by_start = count,
            DeletionReason::Size => pass.deleted_by_size = count,
            DeletionReason::Time => pass.deleted_by_time = count,
        }
    }
    pass.bytes_freed = outcome.bytes();
    pass.log_start = outcome.new_log_start;
}

/// Segments, records and bytes of a pass by reason.
fn by_reason(outcome: &RetentionOutcome) -> [(DeletionReason, u64, u64, u64); 3] {
    let mut counts = [DeletionReason::Start, DeletionReason::Size, DeletionReason::Time]
        .map(|reason| (reason, 0_u64, 0_u64, 0_u64));
    for (index, deletion) in outcome.deleted.iter().enumerate() {
        let base = deletion.segment.base_offset.max(outcome.old_log_start);
        let end = outcome
            .deleted
            .get(index + 1)
            .map_or(outcome.new_log_start, |next| next.segment.base_offset);
        let Some(count) = counts.iter_mut().find(|(reason, ..)| *reason == deletion.reason) else {
            continue;
        };
        count.1 += 1;
        count.2 += u64::try_from(end.saturating_sub(base)).unwrap_or(0);
        count.3 += u64::try_from(deletion.segment.size_bytes).unwrap_or(0);
    }
    counts
}

/// What stops retention on a partition, in a sentence.
pub(crate) fn describe_blocked(blocked: &Blocked) -> String {
    let (what, value, advice) = match blocked.time {
        FutureTime::RecordTimestamp(value) => (
            "its largest timestamp",
            value,
            "; correct the producer's clock, and if it is more than an hour ahead, set \
             tidemark.ignore.timestamps.ahead.ms to 60s",
        ),
        FutureTime::ModifiedTime(value) => {
            ("its modification time (its records have no timestamp)", value, "")
        }
    };
    format!(
        "segment {} cannot expire, because {what}, {value}, is in the future{advice}",
        blocked.base_offset
    )
}
