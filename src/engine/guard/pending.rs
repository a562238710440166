//! Pending changes: stored, and checked again when something happened that could change the verdict.
//!
//! A commit on a topic without a pending change costs one load of a counter; one on a topic with a pending
//! change a look-up in its [`Watch`]. Nothing is polled: a reader that moves wakes the thread that checks.
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};
use serde::{Deserialize, Deserializer, Serialize, de};
use tidemark_broker::groups::ports::ReaderListener;
use tidemark_core::contract::{ReaderKind, Verdict};
use tidemark_core::newtypes::{Offset, TopicRef};
use tidemark_core::reason::Reason;
use tidemark_core::retention::Watch;
use tidemark_core::settings::Overrides;
use tidemark_net::principal::Principal;

use crate::guard::evaluation::Evaluation;
use crate::guard::offset_resets::OffsetResets;
use crate::state::clock_guard::Times;
use crate::topics::catalog::TopicState;
use crate::topics::record::Layers;

/// How long a topic whose deletion was blocked outlives the commit that releases it. A consumer leaves its
/// group only after its last commit, and librdkafka for one may wait for ever for a partition that is deleted
/// in between.
const GRACE: Duration = Duration::from_millis(500);
/// How long at most, while members of groups still read it.
const MOST_GRACE: Duration = Duration::from_secs(10);

/// What of the verdict on a pending change is out of date.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outdated {
    Nothing,
    /// A reader that it lists is at another position.
    Position,
    /// Other readers are at risk than those it lists.
    Readers,
}

/// How often a pending change is checked again although nothing else calls for it: time and new records raise
/// what it would delete.
const CHECK_INTERVAL_MS: i64 = 60_000;

impl Outdated {
    /// How old the verdict is when the change is checked again for it: a status should be true soon, and
    /// commits wait for the check.
    fn checked_after(self) -> Option<Duration> {
        match self {
            Self::Nothing => None,
            Self::Position => Some(Duration::from_secs(5)),
            Self::Readers => Some(Duration::from_millis(500)),
        }
    }
}

/// What is asked for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "kind")]
pub enum PendingTarget {
    /// These overrides, over the engine's configured defaults.
    #[serde(rename_all = "camelCase")]
    Settings {
        config: Overrides,
        #[serde(deserialize_with = "by_partition")]
        partition_config: BTreeMap<i32, Overrides>,
    },
    Deletion,
}

/// Serde buffers the fields of a tagged enum, and does not parse a buffered JSON key as a number.
fn by_partition<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<i32, Overrides>, D::Error> {
    BTreeMap::<String, Overrides>::deserialize(deserializer)?
        .into_iter()
        .map(|(partition, own)| match partition.parse() {
            Ok(partition) => Ok((partition, own)),
            Err(_) => Err(de::Error::custom(format!("{partition:?} is not a partition"))),
        })
        .collect()
}

impl PendingTarget {
    /// The layers that it amounts to over the engine's configured `defaults`.
    pub(crate) fn layers(&self, defaults: &Overrides) -> Layers {
        match self {
            Self::Settings {
                config,
                partition_config,
            } => Layers {
                engine_defaults: defaults.clone(),
                config: config.clone(),
                partition_config: partition_config
                    .iter()
                    .filter(|(_, own)| !own.is_empty())
                    .map(|(partition, own)| (*partition, own.clone()))
                    .collect(),
            },
            Self::Deletion => Layers::default(),
        }
    }
}

/// A pending change, as stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PendingRecord {
    pub target: PendingTarget,
    /// The request that asked for it; empty for a changed engine default.
    pub request_id: String,
    /// Since when, ms.
    pub since_ms: i64,
    /// Whether it has been blocked for want of a reader.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_reader: bool,
}

impl PendingRecord {
    pub(super) fn new(target: PendingTarget, request_id: &str, since_ms: i64) -> Self {
        Self {
            target,
            request_id: request_id.to_owned(),
            since_ms,
            awaits_reader: false,
        }
    }
}

/// A pending change with the result of its last check.
#[derive(Debug, Clone)]
pub struct Pending {
    pub record: PendingRecord,
    pub verdict: Verdict,
    pub watch: Watch,
    /// Whether any reader at all would make a difference.
    pub any_reader: bool,
    /// Each partition at that check.
    pub partitions: Vec<PartitionState>,
    pub checked: Instant,
    /// The time of that check by the wall clock, ms.
    pub checked_ms: i64,
    pub outdated: Outdated,
    pub offset_resets: OffsetResets,
}

/// What a roll, a deletion, a pass or an append changes of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionState {
    pub partition: i32,
    pub segments: usize,
    pub log_start: i64,
    /// Bytes of its segments.
    pub size_bytes: i64,
    pub log_end: i64,
}

impl PartitionState {
    /// Every partition of a topic as it is now.
    pub fn of(topic: &TopicState) -> Vec<Self> {
        topic
            .logs()
            .map(|(partition, log)| {
                log.with_profile(|profile, bounds| Self {
                    partition,
                    segments: profile.len(),
                    log_start: bounds.log_start,
                    size_bytes: profile.total_bytes(),
                    log_end: bounds.log_end,
                })
            })
            .collect()
    }
}

/// Time and partitions before a check. Taken after it, they would hide what changed while it ran.
#[derive(Debug)]
pub(crate) struct BeforeCheck {
    now_ms: i64,
    partitions: Vec<PartitionState>,
}

impl BeforeCheck {
    pub(crate) fn capture(topic: &TopicState, now_ms: i64) -> Self {
        let partitions = PartitionState::of(topic);
        Self { now_ms, partitions }
    }
}

impl Pending {
    /// A change that was checked just now.
    pub(crate) fn checked(
        record: PendingRecord,
        verdict: &Verdict,
        evaluation: &Evaluation,
        before: BeforeCheck,
    ) -> Self {
        Self {
            record,
            verdict: verdict.clone(),
            watch: evaluation.watch.clone(),
            any_reader: evaluation.decision.facts().ruling_on_readers().1 == Reason::NoReadersKnown,
            partitions: before.partitions,
            checked: Instant::now(),
            checked_ms: before.now_ms,
            outdated: Outdated::Nothing,
            offset_resets: OffsetResets::default(),
        }
    }

    /// A change from the store, which watches nothing until its next check.
    pub(crate) fn restored(record: PendingRecord, verdict: Verdict) -> Self {
        Self {
            record,
            verdict: Verdict {
                pending: true,
                ..verdict
            },
            watch: Watch::default(),
            any_reader: true,
            partitions: Vec::new(),
            checked: Instant::now(),
            checked_ms: i64::MIN,
            outdated: Outdated::Readers,
            offset_resets: OffsetResets::default(),
        }
    }

    /// What is outdated in the verdict once this reader is at `position`.
    fn outdated_by(&self, kind: ReaderKind, reader: &str, partition: i32, position: i64) -> Outdated {
        let verdict = &self.verdict;
        let start = verdict
            .partitions
            .binary_search_by_key(&partition, |entry| entry.partition)
            .ok()
            .and_then(|found| verdict.partitions.get(found))
            .map_or(i64::MIN, |entry| entry.would_be_start);
        let of_fetcher = kind == ReaderKind::Fetcher;
        let listed = verdict.readers_at_risk.iter().find(|risk| {
            risk.partition == partition
                && (risk.kind == ReaderKind::Fetcher) == of_fetcher
                && risk.name == reader
        });
        match listed {
            Some(risk) if risk.position == Some(position) => Outdated::Nothing,
            Some(_) if position < start => Outdated::Position,
            Some(_) => Outdated::Readers,
            None if position >= start => Outdated::Nothing,
            // One of those that are counted only.
            None if verdict.more_readers_at_risk > 0 => Outdated::Position,
            None => Outdated::Readers,
        }
    }

    fn is_outdated(&self) -> bool {
        let after = self.outdated.checked_after();
        after.is_some_and(|after| self.checked.elapsed() >= after)
    }

    /// Whether time, or what the partitions are now, could change the verdict.
    fn is_due(&self, now_ms: i64, partitions: &[PartitionState]) -> bool {
        let moved = |(now, before): (&PartitionState, &PartitionState)| {
            (now.partition, now.segments, now.log_start)
                != (before.partition, before.segments, before.log_start)
                || (now.log_end != before.log_end
                    && self
                        .watch
                        .appended(now.partition, now.size_bytes, Offset(now.log_end)))
        };
        self.watch.wake_at_ms().is_some_and(|at| at <= now_ms)
            || now_ms.saturating_sub(self.checked_ms) >= CHECK_INTERVAL_MS
            || self.is_outdated()
            || partitions.len() != self.partitions.len()
            || partitions.iter().zip(&self.partitions).any(moved)
    }
}

impl ReaderListener for PendingChanges {
    fn moving(&self, TopicRef(topic): TopicRef<'_>, reader: &str, by: &Principal) {
        if !by.is_anonymous()
            && let Some(mut state) = self.lock_any()
            && let Some(Pending {
                verdict,
                offset_resets,
                ..
            }) = state.by_topic.get_mut(topic)
            && (verdict.more_readers_at_risk > 0
                || verdict.readers_at_risk.iter().any(|risk| risk.name == reader))
        {
            offset_resets.add(reader, by);
        }
    }

    fn moved(&self, topic: TopicRef<'_>, kind: ReaderKind, reader: &str, partition: i32, position: i64) {
        let Some(mut state) = self.lock_any() else { return };
        let Some(pending) = state.by_topic.get_mut(topic.0) else {
            return;
        };
        let outdated = pending.outdated_by(kind, reader, partition, position);
        pending.outdated = pending.outdated.max(outdated);
        if pending.watch.moved(kind, reader, partition, position)
            || pending.any_reader
            || pending.is_outdated()
        {
            self.wake_locked(&mut state, topic.0);
        }
    }

    fn changed(&self, TopicRef(topic): TopicRef<'_>, _kind: ReaderKind, _reader: &str) {
        // Rare beside commits, and a reader that blocked nothing can matter too: it may be the first one.
        self.wake(topic);
    }
}

/// All pending changes.
#[derive(Debug, Default)]
pub struct PendingChanges {
    count: AtomicUsize,
    state: Mutex<PendingState>,
    woken: Condvar,
}

#[derive(Debug, Default)]
struct PendingState {
    by_topic: HashMap<String, Pending>,
    dirty: BTreeSet<String>,
    /// Deletions to check again after a grace period.
    deletions: BTreeMap<String, GracePeriod>,
    /// The time at the last tick.
    times: Option<Times>,
    closed: bool,
}

/// Time for the readers of a topic to leave it before its deletion is checked again.
#[derive(Debug, Clone, Copy)]
pub struct GracePeriod {
    due: Instant,
    /// Until when it can be extended.
    end: Instant,
}

impl PendingChanges {
    pub fn len(&self) -> usize {
        self.count.load(Ordering::Acquire)
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The state, unless no change is pending.
    fn lock_any(&self) -> Option<MutexGuard<'_, PendingState>> {
        (!self.is_empty()).then(|| self.state.lock())
    }

    pub fn get(&self, topic: &str) -> Option<Pending> {
        self.lock_any()?.by_topic.get(topic).cloned()
    }

    /// Replaces the pending change of a topic.
    pub fn put(&self, topic: &str, mut pending: Pending) {
        let mut state = self.state.lock();
        if let Some(before) = state.by_topic.remove(topic)
            && before.record == pending.record
        {
            pending.offset_resets = before.offset_resets;
        }
        state.by_topic.insert(topic.to_owned(), pending);
        self.count.store(state.by_topic.len(), Ordering::Release);
    }

    pub fn remove(&self, topic: &str) -> Option<Pending> {
        let mut state = self.state.lock();
        let removed = state.by_topic.remove(topic);
        state.dirty.remove(topic);
        state.deletions.remove(topic);
        self.count.store(state.by_topic.len(), Ordering::Release);
        removed
    }

    /// Topics with a pending change.
    pub fn topics(&self) -> Vec<String> {
        self.lock_any()
            .map_or_else(Vec::new, |state| state.by_topic.keys().cloned().collect())
    }

    /// Topic, reason and time of the request, ms since 1970, of each pending change.
    pub fn overview(&self) -> Vec<(String, Reason, i64)> {
        let state = self.state.lock();
        let pending = state.by_topic.iter();
        pending
            .map(|(topic, pending)| (topic.clone(), pending.verdict.reason, pending.record.since_ms))
            .collect()
    }

    /// Has the change of a topic checked again if time, or what its partitions are now, could change the
    /// verdict.
    pub(crate) fn wake_if_due(&self, topic: &str, now_ms: i64, partitions: &[PartitionState]) {
        let mut state = self.state.lock();
        if state
            .by_topic
            .get(topic)
            .is_some_and(|pending| pending.is_due(now_ms, partitions))
        {
            self.wake_locked(&mut state, topic);
        }
    }

    /// Has the change of a topic checked again.
    pub fn wake(&self, topic: &str) {
        if let Some(mut state) = self.lock_any()
            && state.by_topic.contains_key(topic)
        {
            self.wake_locked(&mut state, topic);
        }
    }

    /// Has all of them checked again.
    pub fn wake_all(&self) {
        self.wake_all_locked(&mut self.state.lock());
    }

    /// Sets the time. A clock that was set back can end any refusal, and so can a doubt that begins or ends.
    pub(crate) fn note_time(&self, times: Times) {
        let mut state = self.state.lock();
        let before = state.times.replace(times);
        let changed = before.is_some_and(|before| {
            times.now_ms < before.now_ms || times.or_ms.is_some() != before.or_ms.is_some()
        });
        if changed {
            self.wake_all_locked(&mut state);
        }
    }

    fn wake_all_locked(&self, state: &mut PendingState) {
        let topics: Vec<String> = state.by_topic.keys().cloned().collect();
        state.dirty.extend(topics);
        self.woken.notify_all();
    }

    fn wake_locked(&self, state: &mut PendingState, topic: &str) {
        let change = state.by_topic.get(topic);
        if change.is_some_and(|pending| pending.record.target == PendingTarget::Deletion) {
            let now = Instant::now();
            let grace = GracePeriod {
                due: now + GRACE,
                end: now + MOST_GRACE,
            };
            state.deletions.entry(topic.to_owned()).or_insert(grace);
        } else {
            state.dirty.insert(topic.to_owned());
        }
        self.woken.notify_one();
    }

    /// Gives readers that have not left yet some more time; answers whether there is any.
    pub fn extend(&self, topic: &str, mut grace: GracePeriod) -> bool {
        let now = Instant::now();
        if now >= grace.end {
            return false;
        }
        grace.due = grace.end.min(now + GRACE);
        // Replaces a new period, which a reader that moved meanwhile has begun.
        self.state.lock().deletions.insert(topic.to_owned(), grace);
        true
    }

    /// Waits for a topic whose change is to be checked again, and the grace period of a deletion; `None` once
    /// closed.
    pub fn next(&self) -> Option<(String, Option<GracePeriod>)> {
        let mut state = self.state.lock();
        loop {
            if state.closed {
                return None;
            }
            if let Some(topic) = state.dirty.pop_first() {
                return Some((topic, None));
            }
            let now = Instant::now();
            let first = state.deletions.iter().min_by_key(|(_, grace)| grace.due);
            let wait = match first.map(|(topic, grace)| (topic.clone(), *grace)) {
                Some((topic, grace)) if grace.due <= now => {
                    state.deletions.remove(&topic);
                    return Some((topic, Some(grace)));
                }
                Some((_, grace)) => grace.due.saturating_duration_since(now),
                None => Duration::from_secs(60),
            };
            self.woken.wait_for(&mut state, wait);
        }
    }

    /// The topics that [`Self::next`] would return without waiting for a grace period.
    pub(crate) fn take_woken(&self) -> BTreeSet<String> {
        std::mem::take(&mut self.state.lock().dirty)
    }

    /// Ends [`Self::next`].
    pub fn close(&self) {
        self.state.lock().closed = true;
        self.woken.notify_all();
    }
}
