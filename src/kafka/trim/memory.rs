//! What is remembered of a trimmed topic from poll to poll. None of it is stored: after a start, trim waits for
//! one window.

use tidemark_core::contract::{NotApplied, ObservedTrim, ReadersPolicy, TrimPolicy};
use tidemark_core::reason::Reason;
use tidemark_core::remembered::LogEnds;
use tidemark_core::sorted_map::SortedMap;
use tidemark_core::telemetry::clock::{Clock, millis};
use tidemark_core::trim::{PartitionFinding, PositionWindow, trim_state};
use tidemark_kafka_client::ClusterError;

use super::examine::ExaminedPartition;
use super::topic::{TrimReaders, TrimmedTopic};
use crate::ages::TopicAgeSettings;
use crate::observe::arrivals::Arrivals;
use crate::observe::settings::CHECK_INTERVAL_MS;

/// One moment by both clocks, ms.
#[derive(Debug, Clone, Copy)]
pub struct TrimTime {
    pub wall_ms: i64,
    pub monotonic_ms: i64,
}

impl TrimTime {
    pub fn now(clock: &dyn Clock) -> Self {
        Self {
            wall_ms: clock.wall_ms(),
            monotonic_ms: millis(clock.monotonic()),
        }
    }
}

#[derive(Debug)]
pub struct TrimMemory {
    /// What the rest was observed under.
    basis: (TrimPolicy, ReadersPolicy),
    /// As of the last round; `None` before the first.
    pub settings: Option<Result<TopicAgeSettings, ClusterError>>,
    pub partitions: SortedMap<i32, PartitionMemory>,
    /// By the monotonic clock, for records without a timestamp.
    arrivals: Arrivals,
    /// Polls that have been observed.
    polls: u64,
    /// When the next round is due, by the monotonic clock.
    due_ms: i64,
    /// Whether the last round met an obstacle that a poll can see end.
    was_obstructed: bool,
    /// The first partition that the last round could not trim, and why.
    pub failure: Option<(i32, ClusterError)>,
    /// Rounds in a row that ended with a failure.
    pub failed_rounds: u32,
    waiting_until_ms: Option<i64>,
    last_success_ms: Option<i64>,
}

#[derive(Debug, Default)]
pub struct PartitionMemory {
    window: PositionWindow,
    /// The least position of the last poll.
    least: i64,
    /// The leader epoch in which the positions of the window were last known to be valid.
    leader_epoch: Option<i32>,
    pub examined: Option<ExaminedPartition>,
    /// The log start that trim has set.
    pub trimmed_to: i64,
}

impl TrimMemory {
    pub fn new(trimmed: &TrimmedTopic) -> Self {
        Self {
            basis: (trimmed.policy, trimmed.readers.clone()),
            settings: None,
            partitions: SortedMap::new(),
            arrivals: Arrivals::default(),
            polls: 0,
            due_ms: i64::MIN,
            was_obstructed: false,
            failure: None,
            failed_rounds: 0,
            waiting_until_ms: None,
            last_success_ms: None,
        }
    }

    /// Whether it was observed under this declaration.
    pub fn is_about(&self, trimmed: &TrimmedTopic) -> bool {
        self.basis.0 == trimmed.policy && self.basis.1 == trimmed.readers
    }

    pub(crate) fn known_settings(&self) -> Option<&TopicAgeSettings> {
        self.settings.as_ref()?.as_ref().ok()
    }

    pub fn is_due(&self, is_obstructed: bool, now: TrimTime) -> bool {
        self.due_ms <= now.monotonic_ms || (self.was_obstructed && !is_obstructed)
    }

    pub(crate) fn make_due(&mut self) {
        self.due_ms = i64::MIN;
    }

    /// Notes the leader epochs of a poll. Returns the partitions that have had an election, each with its former epoch.
    pub(crate) fn note_elections(&mut self, readers: &TrimReaders<'_>) -> Vec<(i32, i32)> {
        let mut elected = Vec::new();
        let metadata = readers.state.metadata(readers.topic);
        for (partition, _) in readers.state.logs_of(readers.topic) {
            let epoch = metadata
                .and_then(|found| found.term(partition))
                .map(|term| term.epoch);
            let memory = self.partitions.entry(partition).or_default();
            let former = std::mem::replace(&mut memory.leader_epoch, epoch);
            if former != epoch {
                elected.extend(former.map(|former| (partition, former)));
            }
        }
        elected
    }

    /// The offsets of a partition from `end` on may have other records now, which no earlier position has passed.
    pub fn cut(&mut self, partition: i32, end: i64, now: TrimTime) {
        self.arrivals.cut(partition, end);
        if let Some(memory) = self
            .partitions
            .get_mut(&partition)
            .filter(|memory| end < memory.least)
        {
            memory.least = end;
            memory.window.observe(now.monotonic_ms, Some(end), i64::MAX);
        }
    }

    /// Notes the positions of a poll. One that may lack a reader, or a log, can only lower what counts.
    pub fn observe(&mut self, readers: &TrimReaders<'_>, now: TrimTime) {
        // While the window is unknown nothing expires.
        let settings = self.known_settings();
        let window_ms = settings.map_or(i64::MAX, |settings| readers.trimmed.window_ms(settings));
        let is_complete = readers.incomplete().is_none();
        let logs = readers.logs();
        let ends: Option<Vec<i64>> = logs
            .iter()
            .map(|(_, log)| Some(log.as_ref().ok()?.high_watermark))
            .collect();
        for (partition, log) in logs {
            let memory = self.partitions.entry(partition).or_default();
            memory.least = match log {
                Ok(log) if is_complete => readers.least(partition, log.high_watermark),
                _ if readers.counted.is_empty() => memory.least,
                _ => readers.least(partition, i64::MAX).min(memory.least),
            };
            memory
                .window
                .observe(now.monotonic_ms, Some(memory.least), window_ms);
        }
        if let Some(offsets) = ends {
            let ends = LogEnds {
                epochs: Vec::new(),
                at_ms: now.monotonic_ms,
                offsets,
            };
            self.arrivals.observe(ends, self.basis.0.older_than_ms);
        }
        self.polls += 1;
    }

    /// The position that counts on a partition; `None` for one window after the first poll. That poll never
    /// counts by itself: it may have begun before an edit.
    pub fn read_to(&self, partition: i32, window_ms: i64, now: TrimTime) -> Option<i64> {
        let window = &self.partitions.get(&partition)?.window;
        window
            .least(now.monotonic_ms, window_ms)
            .filter(|_| self.polls > 1)
    }

    /// The offset below which the records of a partition have been seen for `olderThan`.
    pub(crate) fn seen_to(&self, partition: i32, now: TrimTime) -> i64 {
        self.arrivals.arrived_by(
            partition,
            now.monotonic_ms.saturating_sub(self.basis.0.older_than_ms),
        )
    }

    /// Begins a round, and sets the time of the next.
    pub fn begin_round(&mut self, trimmed: &TrimmedTopic, is_obstructed: bool, now: TrimTime) {
        let settings = self.known_settings();
        let interval_ms = settings.map_or(CHECK_INTERVAL_MS, TopicAgeSettings::check_interval_ms);
        let window_ms = settings.map_or(0, |settings| trimmed.window_ms(settings));
        let windows = self.partitions.values().map(|partition| &partition.window);
        let wait_ms = windows
            .map(|window| window.wait_ms(now.monotonic_ms, window_ms))
            .min();
        let wait_ms = wait_ms.filter(|ms| *ms > 0 || self.polls <= 1);
        let is_whole =
            settings.is_some_and(|settings| settings.silent.is_none() || !settings.inherits_retention);
        let pause_ms = if is_whole {
            wait_ms.unwrap_or(interval_ms).min(interval_ms)
        } else {
            0
        };
        self.due_ms = now.monotonic_ms.saturating_add(pause_ms);
        let announced = self.waiting_until_ms.filter(|until_ms| *until_ms > now.wall_ms);
        self.waiting_until_ms = wait_ms.map(|ms| announced.unwrap_or(now.wall_ms.saturating_add(ms)));
        self.was_obstructed = is_obstructed;
    }

    /// Ends a round that met no obstacle. What may pass is tried again with the next poll. `active_at_ms` is
    /// the time, if trim is active.
    pub(crate) fn end_round(&mut self, failure: Option<(i32, ClusterError)>, active_at_ms: Option<i64>) {
        match &failure {
            None => {
                (self.failed_rounds, self.last_success_ms) = (0, active_at_ms.or(self.last_success_ms));
            }
            Some((_, error)) => {
                self.failed_rounds = self.failed_rounds.saturating_add(1);
                if error.is_transient() {
                    self.make_due();
                }
            }
        }
        self.failure = failure;
    }

    /// Whether partitions were examined, and the size of none was reported.
    pub(crate) fn lacks_sizes(&self) -> bool {
        let examined = || self.partitions.values().filter_map(|known| known.examined);
        examined().next().is_some() && examined().all(|examined| examined.record_bytes.is_none())
    }

    pub fn findings(&self, readers: &TrimReaders<'_>) -> Vec<PartitionFinding> {
        let finding = |(partition, log): (i32, Result<_, _>)| {
            let examined = self
                .partitions
                .get(&partition)
                .and_then(|known| known.examined.as_ref());
            Some(readers.finding(partition, log.ok()?, examined))
        };
        readers.logs().into_iter().filter_map(finding).collect()
    }

    /// The condition `TrimActive`, apart from failures.
    pub fn state(&self, readers: &TrimReaders<'_>, obstacle: Option<&NotApplied>) -> ObservedTrim {
        let trimmed = readers.trimmed;
        let mut report = trim_state(trimmed.policy, obstacle, &self.findings(readers));
        report.hint_at_misspellings(&trimmed.readers, || {
            readers
                .state
                .discovered_readers_under(readers.topic, &trimmed.readers)
        });
        report.sizes_unknown = self.lacks_sizes();
        for (partition, known) in &self.partitions {
            if let Some(stall) = known.examined.and_then(|examined| examined.stall) {
                report.stalled_on(*partition, stall);
            }
        }
        if let Some(until_ms) = self.known_settings().and(self.waiting_until_ms) {
            report.waits_until(until_ms);
        }
        report
    }

    /// The condition `TrimActive`.
    pub fn report(&self, readers: &TrimReaders<'_>, obstacle: Option<NotApplied>) -> ObservedTrim {
        let trimmed = readers.trimmed;
        let obstacle = obstacle.or_else(|| match &self.settings {
            Some(settings) => trimmed.refused_by(settings.as_ref()),
            None => Some(not_begun()),
        });
        let mut report = self.state(readers, obstacle.as_ref());
        (report.waiting_until_ms, report.last_success_ms) = (self.waiting_until_ms, self.last_success_ms);
        // A leader that moves fails one round.
        let is_lasting = |error: &ClusterError| self.failed_rounds > 1 || !error.is_transient();
        let failure = self.failure.clone().filter(|(_, error)| is_lasting(error));
        // The readers of a partition show only with its log.
        let hiding = || {
            let mut logs = readers.logs().into_iter();
            logs.find_map(|(partition, log)| Some((partition, log.err()?)))
                .filter(|_| report.reason == Reason::NoReadersKnown)
        };
        if let Some((partition, error)) = failure.or_else(hiding).filter(|_| obstacle.is_none()) {
            report.reason = error.reason();
            report.message = format!("partition {partition} is not trimmed: {error}");
        }
        if report.is_active() {
            for unchecked in readers.state.groups.unchecked() {
                report.message.push_str(&format!("; not checked: {unchecked}"));
            }
        }
        report
    }
}

/// The obstacle of a topic that has had no round.
pub(crate) fn not_begun() -> NotApplied {
    NotApplied::new(
        Reason::Progressing,
        "trim begins with the next poll of the cluster",
    )
}
