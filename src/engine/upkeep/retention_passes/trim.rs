//! The fourth rule of a pass: trim, after Kafka's three.
//!
//! Each pass observes the least position on every partition of a topic with `trim`. Only where that lets a
//! segment go does it keep commits out, read topic and positions again, and delete. Nothing of this is stored:
//! after a start the windows are empty, and nothing is trimmed for one `readFor`.
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_broker::groups::commit_lock::CommitLock;
use tidemark_core::contract::{EventKind, NotApplied, ObservedTrim, TrimPolicy};
use tidemark_core::decision::{PartitionCut, TrimFacts, decide};
use tidemark_core::names::format_id;
use tidemark_core::reason::Reason;
use tidemark_core::retention::{CountedReader, Rules, SegmentProfile};
use tidemark_core::telemetry::clock::millis;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_core::trim::{DELETION_REASON, PositionWindow, TrimRecord, TrimSums};
use tidemark_log::partition::PartitionLog;
use tidemark_log::phase::Phase;
use tidemark_log::retain::{RetentionOutcome, TrimRequest};
use uuid::Uuid;

use super::{Found, PARTITIONS_AT_ONCE, nothing_done};
use crate::config::EngineConfig;
use crate::events::Events;
use crate::guard::pending::PendingChanges;
use crate::readers::TopicReaders;
use crate::readers::consumers;
use crate::readers::trim::{TrimSurvey, least_position, obstacle_of};
use crate::readers::vanished::VanishedReaders;
use crate::state::clock_guard::ClockGuard;
use crate::state::state_check::StateCheck;
use crate::topics::catalog::{Catalog, Snapshot, TopicState};

/// What is remembered of the topics with `trim`, by their ids.
#[derive(Debug, Default)]
pub(crate) struct TrimProgressByTopic(Mutex<HashMap<Uuid, Arc<Mutex<TrimProgress>>>>);

/// Trim on one topic since the engine started.
#[derive(Debug, Default)]
struct TrimProgress {
    /// The edit of `trim` that the windows belong to.
    edit: (Option<TrimPolicy>, Option<i64>),
    /// By partition number.
    windows: Vec<PositionWindow>,
    counters: TrimTotals,
    /// Reason and message of `TrimActive` at the last pass.
    reported: Option<(Reason, String)>,
    /// Whether a status has shown something else since, which the operator would otherwise keep.
    is_status_stale: bool,
}

/// The figures of trim on one topic since the engine started.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TrimTotals {
    pub records: u64,
    /// When the topic was first observed with `trim`, wall time in ms.
    pub since_ms: i64,
    pub last_success_ms: Option<i64>,
}

/// What the observation of all partitions of a topic found.
#[derive(Debug, Default)]
struct TrimObservation {
    /// Partitions on which a segment may go.
    due: Vec<i32>,
    has_reader: bool,
    /// Whether the first segment of a partition is older than `olderThan` and unread.
    is_kept: bool,
    /// Whether a partition is in any other state than that or young.
    needs_survey: bool,
}

impl TrimObservation {
    /// The reason of `TrimActive` where it is plain: most passes then need not ask what is kept for whom.
    fn plain_reason(&self) -> Option<Reason> {
        let reason = if self.is_kept {
            Reason::KeptForReader
        } else {
            Reason::Trimming
        };
        (self.has_reader && !self.needs_survey).then_some(reason)
    }
}

/// The age of a partition's first segment. Trim takes segments from the front, so it decides whether any goes.
#[derive(Debug, Clone, Copy)]
enum FirstSegment {
    Young,
    /// Older than `olderThan`, and it ends before this offset.
    Old(i64),
    /// The segment has timestamps of the future, which may be ignored.
    Undecided,
}

impl FirstSegment {
    fn classify(profile: &SegmentProfile, log_end: i64, old_before_ms: i64) -> Self {
        match (profile.get(0), profile.get(1)) {
            (Some(first), None) if first.size_bytes == 0 => Self::Young,
            (Some(first), _) if first.without_future.is_some() => Self::Undecided,
            (Some(first), next) if first.time_ms() < old_before_ms => {
                Self::Old(next.map_or(log_end, |next| next.base_offset))
            }
            _ => Self::Young,
        }
    }
}

impl TrimProgress {
    fn is_of(&self, topic: &TopicState) -> bool {
        self.edit == (topic.record.trim, topic.record.trim_edited_ms)
    }

    /// Has the windows belong to this edit of `trim`, with one for each partition.
    fn follow(&mut self, topic: &TopicState) {
        if !self.is_of(topic) {
            self.edit = (topic.record.trim, topic.record.trim_edited_ms);
            self.windows.clear();
            self.is_status_stale = true;
        }
        if self.windows.len() < topic.partitions.len() {
            self.windows
                .resize_with(topic.partitions.len(), PositionWindow::default);
        }
    }

    fn window(&mut self, partition: i32) -> Option<&mut PositionWindow> {
        self.windows.get_mut(usize::try_from(partition).ok()?)
    }
}

impl TrimProgressByTopic {
    fn get(&self, topic: &TopicState) -> Option<Arc<Mutex<TrimProgress>>> {
        self.0.lock().get(&topic.record.id).cloned()
    }

    /// Forgets topics that are gone or have no `trim` any more.
    pub(super) fn retain(&self, topics: &Snapshot) {
        let has_trim = |id: &Uuid| topics.by_id(*id).is_some_and(|topic| topic.record.trim.is_some());
        self.0.lock().retain(|id, _| has_trim(id));
    }

    /// `None` before the topic was observed with `trim`.
    pub fn counters(&self, topic: &TopicState) -> Option<TrimTotals> {
        Some(self.get(topic)?.lock().counters)
    }
}

/// Trims the topics that have `trim`, and reports what it deletes.
#[derive(Debug)]
pub(crate) struct Trimmer {
    pub config: Arc<EngineConfig>,
    pub catalog: Arc<Catalog>,
    pub readers: TopicReaders,
    pub vanished: Arc<VanishedReaders>,
    pub pending: Arc<PendingChanges>,
    pub commit_lock: Arc<CommitLock>,
    pub clock_guard: Arc<ClockGuard>,
    pub state_check: Arc<StateCheck>,
    pub events: Arc<Events>,
    pub metrics: Metrics,
    /// One pass or single trim at a time.
    pub running: Mutex<()>,
    pub topics: TrimProgressByTopic,
    pub sums: Mutex<TrimSums>,
}

impl Trimmer {
    /// Observes the topics whose `trim` is new, so that their wait does not begin only with the next pass.
    pub fn begin_trims(&self) {
        // Beside a pass, an older list of topics could bring back the windows of an earlier edit.
        let Some(_running) = self.running.try_lock() else {
            return;
        };
        let topics = self.catalog.snapshot();
        self.topics.retain(&topics);
        for topic in topics.iter().filter(|topic| topic.record.trim.is_some()) {
            let progress = self.topics.get(topic);
            if progress.is_none_or(|progress| !progress.lock().is_of(topic)) {
                let counted = self.readers.counted(topic);
                let readers = self.readers.before_skips(topic, &counted);
                self.observe_positions(topic, &readers, &mut self.progress(topic).lock(), None);
            }
        }
    }

    /// The state of trim on a topic that has these counted readers; `None` without `trim`.
    pub fn observe_trim(&self, topic: &TopicState, readers: &[CountedReader]) -> Option<ObservedTrim> {
        let mut trim = self.survey(topic, &self.readers.before_skips(topic, readers))?;
        let Some(progress) = self.topics.get(topic) else {
            self.add_wait(topic, None, &mut trim);
            return Some(trim);
        };
        let mut progress = progress.lock();
        self.add_wait(topic, Some(&progress), &mut trim);
        let is_reported =
            |(reason, message): &(Reason, String)| (*reason, message) == (trim.reason, &trim.message);
        progress.is_status_stale |= !progress.reported.as_ref().is_some_and(is_reported);
        trim.last_success_ms = progress.counters.last_success_ms;
        Some(trim)
    }

    /// Adds the wait after a start or an edit, while it lasts.
    fn add_wait(&self, topic: &TopicState, progress: Option<&TrimProgress>, trim: &mut ObservedTrim) {
        let now_ms = self.monotonic_ms();
        let window_ms = self.window_ms(topic);
        let current = progress.filter(|progress| progress.is_of(topic));
        let windows = current.into_iter().flat_map(|progress| &progress.windows);
        let waits = windows.map(|window| window.wait_ms(now_ms, window_ms));
        let wait_ms = waits.min().unwrap_or(window_ms);
        if wait_ms > 0 {
            let until_ms = self.config.clock.wall_ms().saturating_add(wait_ms);
            trim.waiting_until_ms = Some(until_ms);
            trim.waits_until(until_ms);
        }
    }

    /// What a pass would ask of a partition now; `None` where it would trim nothing.
    pub fn trim_request(&self, topic: &TopicState, partition: i32) -> Option<TrimRequest> {
        let older_than_ms = topic.record.trim?.older_than_ms;
        let headroom_ms = self.readers.headroom_ms(&topic.record.readers);
        let least = least_position(
            &self.readers.before_skips(topic, &self.readers.counted(topic)),
            partition,
            &topic.log(partition)?.bounds(),
        );
        let progress = self
            .topics
            .get(topic)
            .filter(|_| self.obstacle(topic).is_none())?;
        let mut progress = progress.lock();
        let is_current = progress.is_of(topic);
        let mut window = progress.window(partition).filter(|_| is_current)?.clone();
        let (now_ms, window_ms) = (self.monotonic_ms(), self.window_ms(topic));
        window.observe(now_ms, least.offset, window_ms);
        Some(TrimRequest {
            older_than_ms,
            headroom_ms,
            read_to: window.least(now_ms, window_ms)?,
        })
    }

    /// A topic's part of a pass. `now_ms` is `None` where nothing of the topic may be deleted.
    pub(super) fn trim(
        &self,
        topic: &TopicState,
        readers: &[CountedReader],
        now_ms: Option<i64>,
        found: &mut Found,
    ) {
        let (progress, readers) = (self.progress(topic), &*self.readers.before_skips(topic, readers));
        let is_clear = self.obstacle(topic).is_none();
        let now_ms = now_ms.filter(|_| is_clear);
        if let Some(now_ms) = now_ms {
            consumers::remember_trim_blockers(&self.readers, topic, readers, now_ms);
        }
        let observation = self.observe_positions(topic, readers, &mut progress.lock(), now_ms);
        let mut is_success = now_ms.is_some() && topic.partitions.iter().all(Result::is_ok);
        if let Some(now_ms) = now_ms.filter(|_| !observation.due.is_empty()) {
            is_success &= self.trim_partitions(topic, &observation.due, now_ms, found);
            self.pending.wake(&topic.record.name);
        }
        let plain = observation.plain_reason().filter(|_| is_success);
        let mut progress = progress.lock();
        let reported = progress.reported.as_ref().map(|(reason, _)| *reason);
        if (plain.is_none() || plain != reported || progress.is_status_stale)
            && let Some(mut trim) = self.survey(topic, readers)
        {
            self.add_wait(topic, Some(&progress), &mut trim);
            is_success &= trim.is_active();
            self.report_trim(topic, &mut progress, trim);
        }
        if is_success {
            progress.counters.last_success_ms = now_ms;
        }
    }

    fn report_trim(&self, topic: &TopicState, progress: &mut TrimProgress, trim: ObservedTrim) {
        let (name, owner) = (&topic.record.name, topic.record.owner.as_ref());
        let was_stale = std::mem::take(&mut progress.is_status_stale);
        let before = progress.reported.replace((trim.reason, trim.message.clone()));
        // That all is well after a start is no news.
        let (reason, message) = before.unwrap_or((Reason::Trimming, String::new()));
        if reason != trim.reason {
            let message = format!("{name}: {}", trim.message);
            self.events.emit(EventKind::TrimChanged, name, owner, message);
        } else if was_stale || message != trim.message {
            self.events.wake(name, owner);
        }
    }

    fn progress(&self, topic: &TopicState) -> Arc<Mutex<TrimProgress>> {
        let mut topics = self.topics.0.lock();
        let progress = topics.entry(topic.record.id).or_insert_with(|| {
            let mut progress = TrimProgress::default();
            progress.counters.since_ms = self.config.clock.wall_ms();
            Arc::new(Mutex::new(progress))
        });
        Arc::clone(progress)
    }

    fn window_ms(&self, topic: &TopicState) -> i64 {
        let headroom_ms = self.readers.headroom_ms(&topic.record.readers);
        topic
            .record
            .trim
            .map_or(headroom_ms, |trim| trim.window_ms(headroom_ms))
    }

    fn monotonic_ms(&self) -> i64 {
        millis(self.config.clock.monotonic())
    }

    fn obstacle(&self, topic: &TopicState) -> Option<NotApplied> {
        obstacle_of(topic, &self.state_check, &self.clock_guard)
    }

    fn survey(&self, topic: &TopicState, readers: &[CountedReader]) -> Option<ObservedTrim> {
        let survey = TrimSurvey {
            policy: topic.record.trim?,
            headroom_ms: self.readers.headroom_ms(&topic.record.readers),
            readers,
            obstacle: self.obstacle(topic),
            now_ms: self.clock_guard.now_for_verdict(),
        };
        let mut trim = survey.observe_topic(topic, |_, log| Rules::from(&*log.settings()));
        trim.hint_at_misspellings(&topic.record.readers, || self.readers.all(topic));
        Some(trim)
    }

    /// Notes the least position on each partition. With `now_ms`, it also finds where a segment may go.
    fn observe_positions(
        &self,
        topic: &TopicState,
        readers: &[CountedReader],
        progress: &mut TrimProgress,
        now_ms: Option<i64>,
    ) -> TrimObservation {
        progress.follow(topic);
        let (at_ms, headroom_ms) = (
            self.monotonic_ms(),
            self.readers.headroom_ms(&topic.record.readers),
        );
        let window_ms = self.window_ms(topic);
        let is_complete = now_ms.is_some() || self.state_check.doubt(topic.record.id).is_none();
        let older_than_ms = topic.record.trim.map_or(i64::MAX, |trim| trim.older_than_ms);
        let old_before_ms = now_ms.map_or(i64::MIN, |now_ms| now_ms.saturating_sub(older_than_ms));
        let mut observation = TrimObservation::default();
        for ((partition, log), window) in (0..).zip(&topic.partitions).zip(&mut progress.windows) {
            let Ok(log) = log else { continue };
            let (bounds, first) = log.with_profile(|profile, bounds| {
                (
                    *bounds,
                    FirstSegment::classify(profile, bounds.log_end, old_before_ms),
                )
            });
            let least = least_position(readers, partition, &bounds);
            window.observe(at_ms, least.offset.filter(|_| is_complete), window_ms);
            observation.has_reader |= least.offset.is_some();
            observation.needs_survey |= least.has_unknown;
            match first {
                FirstSegment::Young => continue,
                FirstSegment::Old(end) if least.offset.is_some_and(|offset| offset < end) => {
                    observation.is_kept |= least.offset < Some(log.data_end());
                    // The reader may be waiting at an open transaction.
                    observation.needs_survey |= bounds.last_stable_offset < end;
                    continue;
                }
                FirstSegment::Old(_) | FirstSegment::Undecided => observation.needs_survey = true,
            }
            if let Some(now_ms) = now_ms
                && let Some(read_to) = window.least(at_ms, window_ms)
            {
                let request = TrimRequest {
                    older_than_ms,
                    headroom_ms,
                    read_to,
                };
                if log.plan_trim(now_ms, request).segments > 0 {
                    observation.due.push(partition);
                }
            }
        }
        observation
    }

    /// Trims these partitions as far as topic and readers allow it now. Answers whether none failed.
    fn trim_partitions(&self, topic: &TopicState, due: &[i32], now_ms: i64, found: &mut Found) -> bool {
        let mut outcomes = Vec::new();
        let mut rounds = BTreeMap::new();
        for partitions in due.chunks(PARTITIONS_AT_ONCE) {
            // No group moves back and no edit takes effect meanwhile.
            let _commit_lock = self.commit_lock.exclusive();
            let Some(current) = self.catalog.by_id(topic.record.id) else {
                break;
            };
            self.vanished.note_removed();
            let counted = self.readers.counted(&current);
            let readers = self.readers.before_skips(&current, &counted);
            let requests = self.trim_requests(&current, &readers, partitions);
            if !self.is_trim_allowed(&current, &requests) {
                break;
            }
            for (partition, log, request) in requests {
                let outcome = log.trim(now_ms, request);
                if let Ok(done) = &outcome
                    && done.records() > 0
                {
                    let round = rounds.entry(request.older_than_ms);
                    add_to_round(round, partition, done, &readers);
                }
                if outcome.is_ok() || !matches!(log.phase(), Phase::Closed | Phase::Deleted) {
                    outcomes.push((partition, log.log_start(), outcome));
                }
            }
        }
        for round in rounds.into_values() {
            self.record_trim(topic, round);
        }
        let name = &topic.record.name;
        let passes = found.report.partitions.iter().enumerate().rev();
        let listed: HashMap<i32, usize> = passes
            .take_while(|(_, pass)| pass.topic == *name)
            .map(|(index, pass)| (pass.partition, index))
            .collect();
        let mut is_success = true;
        for (partition, log_start, outcome) in outcomes {
            if outcome.as_ref().is_ok_and(|outcome| outcome.deleted.is_empty()) {
                continue;
            }
            let report = &mut found.report;
            let index = listed.get(&partition).copied().unwrap_or_else(|| {
                let before = outcome
                    .as_ref()
                    .map_or(log_start, |outcome| outcome.old_log_start);
                report.partitions.push(nothing_done(name, partition, before));
                report.partitions.len() - 1
            });
            let Some(pass) = report.partitions.get_mut(index) else {
                continue;
            };
            match outcome {
                Ok(outcome) => {
                    pass.deleted_by_trim = i32::try_from(outcome.deleted.len()).unwrap_or(i32::MAX);
                    pass.bytes_freed = pass.bytes_freed.saturating_add(outcome.bytes());
                    pass.rolled |= outcome.rolled;
                    pass.log_start = outcome.new_log_start;
                    report.segments_deleted += pass.deleted_by_trim.unsigned_abs();
                    report.records_deleted += outcome.records();
                    self.count_trimmed(topic, &outcome);
                }
                Err(error) => {
                    is_success = false;
                    self.metrics.retention_errors.inc();
                    tracing::warn!(topic = name, partition, %error, "trim skips this partition");
                    (pass.left, pass.message) = (Some("error".to_owned()), Some(error.to_string()));
                }
            }
        }
        is_success
    }

    /// What may go of these partitions, each with its log. The caller holds the commit lock exclusively.
    fn trim_requests<'a>(
        &self,
        topic: &'a TopicState,
        readers: &[CountedReader],
        partitions: &[i32],
    ) -> Vec<(i32, &'a Arc<PartitionLog>, TrimRequest)> {
        let Some(policy) = topic.record.trim.filter(|_| self.obstacle(topic).is_none()) else {
            return Vec::new();
        };
        let progress = self.progress(topic);
        let mut progress = progress.lock();
        progress.follow(topic);
        let (at_ms, headroom_ms) = (
            self.monotonic_ms(),
            self.readers.headroom_ms(&topic.record.readers),
        );
        let window_ms = policy.window_ms(headroom_ms);
        let request = |partition: &i32| {
            let log = topic.log(*partition)?;
            let window = progress.window(*partition)?;
            let least = least_position(readers, *partition, &log.bounds());
            window.observe(at_ms, least.offset, window_ms);
            let request = TrimRequest {
                older_than_ms: policy.older_than_ms,
                headroom_ms,
                read_to: window.least(at_ms, window_ms)?,
            };
            Some((*partition, log, request))
        };
        partitions.iter().filter_map(request).collect()
    }

    /// Has these requests decided on. The caller holds the commit lock exclusively.
    fn is_trim_allowed(
        &self,
        topic: &TopicState,
        requests: &[(i32, &Arc<PartitionLog>, TrimRequest)],
    ) -> bool {
        let (policy, Some(trim)) = (&topic.record.readers, topic.record.trim) else {
            return false;
        };
        let cuts = requests.iter().map(|(partition, log, request)| PartitionCut {
            partition: *partition,
            log_start: log.log_start(),
            log_end: log.log_end(),
            below: request.read_to.min(log.log_end()),
        });
        let facts = TrimFacts {
            topic: &topic.record.name,
            topic_id: format_id(topic.record.id),
            trim,
            policy,
            retention_ms: None,
            cuts: cuts.collect(),
            readers: &self
                .readers
                .under(topic, policy, self.clock_guard.now_for_verdict()),
        };
        decide(facts.into()).is_allowed()
    }

    fn count_trimmed(&self, topic: &TopicState, outcome: &RetentionOutcome) {
        self.count_as_trim(outcome);
        let progress = self.progress(topic);
        let counters = &mut progress.lock().counters;
        counters.records = counters.records.saturating_add(outcome.records().unsigned_abs());
    }

    pub(super) fn count_as_trim(&self, outcome: &RetentionOutcome) {
        let (records, bytes) = (outcome.records().unsigned_abs(), outcome.bytes().unsigned_abs());
        let segments = u64::try_from(outcome.deleted.len()).unwrap_or(u64::MAX);
        self.metrics
            .retention_deleted(DELETION_REASON, segments, records, bytes);
    }

    /// Logs a round. An event reports the sum of many.
    pub(super) fn record_trim(&self, topic: &TopicState, round: TrimRecord) {
        let name = &topic.record.name;
        tracing::info!(topic = name, "{round}");
        if let Some(former) = self.sums.lock().add(name, round) {
            self.report_sum(name, &former);
        }
    }

    /// At the end of a pass.
    pub(super) fn report_due_trims(&self) {
        self.report_trims(self.monotonic_ms());
    }

    /// At a stop: emits the events that are still to come.
    pub fn report_rest(&self) {
        self.vanished.report();
        self.report_trims(i64::MAX);
    }

    fn report_trims(&self, due_at_ms: i64) {
        for (topic, sum) in self.sums.lock().take_due(due_at_ms) {
            self.report_sum(&topic, &sum);
        }
    }

    fn report_sum(&self, topic: &str, sum: &TrimRecord) {
        let state = self.catalog.by_name(topic);
        let owner = state.as_ref().and_then(|state| state.record.owner.as_ref());
        self.events
            .emit(EventKind::Trimmed, topic, owner, format!("{topic}: {sum}"));
    }
}

/// Adds what was deleted of a partition to the record of its rule, whose key is `olderThan`.
pub(super) fn add_to_round(
    round: Entry<'_, i64, TrimRecord>,
    partition: i32,
    done: &RetentionOutcome,
    readers: &[CountedReader],
) {
    let round = round.or_insert_with_key(|older_than_ms| TrimRecord {
        older_than_ms: *older_than_ms,
        partitions: BTreeMap::new(),
        readers: BTreeSet::new(),
    });
    round
        .partitions
        .insert(partition, done.old_log_start..done.new_log_start);
    let of_partition = readers
        .iter()
        .filter(|counted| counted.counted_position(partition, i64::MAX).is_some());
    round
        .readers
        .extend(of_partition.map(|counted| (counted.reader.kind, counted.reader.name.to_string())));
}
