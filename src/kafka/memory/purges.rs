//! Records that another client has deleted, where no position shows a loss: a reader has moved past them by the next
//! poll, or they were younger than `minAge`.
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{EventKind, ReaderKind, list_readers};
use tidemark_core::survey::{ReaderLoss, TopicSurvey};
use tidemark_core::trim::list_offsets;
use tidemark_core::units::{MINUTE_MS, show_duration_ms};
use tidemark_kafka_client::{OffsetAt, Term, TopicPartition};
use tokio::time::Instant;

use crate::ClusterState;
use crate::event_facts::{EventFacts, TopicEvent};

/// Some applications delete what they have read all the time. After an event, the next purges of the topic are summed
/// up for this long. The log has each one, since a stop loses the sum.
const REPORT_INTERVAL: Duration = Duration::from_secs(600);
/// A record is watched only while it stays younger than `minAge` for this long, ms. Retention may take an older one
/// before the next poll.
const STAYS_YOUNG_MS: i64 = 4 * MINUTE_MS;

#[derive(Debug, Default)]
pub(crate) struct TopicPurges {
    min_age_ms: i64,
    /// The timestamp from which records were young at the last poll, ms.
    young_from_ms: i64,
    /// By partition, the first record that is watched for `minAge`.
    first_young: BTreeMap<i32, YoungRecord>,
    /// The ones that the last poll has replaced. They count once more, because a purge may have come between that poll's
    /// offsets and its search for their successors.
    replaced: BTreeMap<i32, YoungRecord>,
    /// By reader and partition, the offsets that the reader has either read or skipped.
    passed: Unreported<(ReaderKind, String, i32)>,
    /// By partition, the deleted offsets from a young record on.
    young: Unreported<i32>,
}

#[derive(Debug, Clone, Copy)]
struct YoungRecord {
    offset: i64,
    timestamp_ms: i64,
    /// The term in which it was found. A later leader may have another record at its offset.
    term: Option<Term>,
}

/// Deleted offsets that wait for their event.
#[derive(Debug)]
struct Unreported<K> {
    offsets: BTreeMap<K, Range<i64>>,
    reported_at: Option<Instant>,
}

impl<K> Default for Unreported<K> {
    fn default() -> Self {
        Self {
            offsets: BTreeMap::new(),
            reported_at: None,
        }
    }
}

impl<K: Ord> Unreported<K> {
    fn add(&mut self, key: K, offsets: Range<i64>) {
        let known = self.offsets.entry(key).or_insert_with(|| offsets.clone());
        *known = known.start.min(offsets.start)..known.end.max(offsets.end);
    }

    /// Takes the offsets if their event is due, or if this is the last chance for it.
    fn take_due(&mut self, is_last: bool) -> Option<BTreeMap<K, Range<i64>>> {
        let is_due = is_last || self.reported_at.is_none_or(|at| at.elapsed() >= REPORT_INTERVAL);
        (is_due && !self.offsets.is_empty()).then(|| {
            self.reported_at = Some(Instant::now());
            std::mem::take(&mut self.offsets)
        })
    }
}

/// Logs offsets that were deleted after a reader had moved past them.
pub(crate) fn log_passed(loss: &ReaderLoss) {
    let reader = list_readers([(loss.kind, loss.reader.as_str())].into_iter());
    let offsets = list_offsets(&BTreeMap::from([(loss.partition, loss.offsets.clone())]));
    tracing::info!(topic = %loss.topic, "records were deleted that {reader} has either read or skipped: {offsets}");
}

impl TopicPurges {
    pub(crate) fn add_passed(&mut self, loss: ReaderLoss) {
        self.passed
            .add((loss.kind, loss.reader, loss.partition), loss.offsets);
    }

    /// Watches the first young record of a partition from now on.
    pub(crate) fn watch_young(
        &mut self,
        state: &ClusterState,
        key: &TopicPartition,
        offset: i64,
        timestamp_ms: i64,
    ) {
        let term = term(state, &key.topic, key.partition);
        self.first_young.insert(
            key.partition,
            YoungRecord {
                offset,
                timestamp_ms,
                term,
            },
        );
    }

    /// Notes the watched records that are gone. Returns what to ask of the partitions that need another one.
    pub(crate) fn follow_young(
        &mut self,
        state: &ClusterState,
        topic: &TopicSurvey,
        min_age_ms: i64,
        now_ms: i64,
    ) -> Vec<(TopicPartition, OffsetAt)> {
        self.min_age_ms = min_age_ms;
        let young_from_ms = now_ms.saturating_sub(self.min_age_ms);
        // A longer `minAge`, or a clock that is set back, makes earlier records young.
        let has_widened = young_from_ms < std::mem::replace(&mut self.young_from_ms, young_from_ms);
        let watched_from_ms = young_from_ms.saturating_add(STAYS_YOUNG_MS.min(self.min_age_ms / 2));
        let limits = topic.limits.unwrap_or_default();
        let mut wanted = Vec::new();
        for log in &topic.partitions {
            let Ok(offsets) = &log.offsets else { continue };
            let watched = self.first_young.get(&log.partition).copied();
            let is_gone = |record: &YoungRecord| record.offset < offsets.log_start;
            let known = self.replaced.remove(&log.partition).into_iter().chain(watched);
            if let Some(record) = known
                .filter(is_gone)
                .find(|record| record.timestamp_ms >= young_from_ms)
            {
                // A limit that cuts into `minAge` has an event of its own.
                let by_age = limits.age_ms.is_some_and(|limit_ms| limit_ms < self.min_age_ms);
                let by_size = (limits.size_bytes.zip(log.size_bytes))
                    .is_some_and(|(limit, size)| log.above_start(size) >= limit);
                if !by_age && !by_size {
                    let deleted = record.offset..offsets.log_start;
                    let listed = list_offsets(&BTreeMap::from([(log.partition, deleted.clone())]));
                    tracing::warn!(topic = %topic.name, "records below minAge were deleted, from these: {listed}");
                    self.young.add(log.partition, deleted);
                }
            }
            let term = term(state, &topic.name, log.partition);
            if !has_widened
                && watched.is_some_and(|one| {
                    !is_gone(&one) && one.timestamp_ms >= watched_from_ms && one.term == term
                })
            {
                continue;
            }
            if let Some(record) = self
                .first_young
                .remove(&log.partition)
                .filter(|record| !is_gone(record))
            {
                self.replaced.insert(log.partition, record);
            }
            if offsets.count() > 0 {
                // The record that is found lasts for a quarter more, so that not every poll has to ask.
                let from_ms = watched_from_ms.saturating_add((watched_from_ms - young_from_ms) / 4);
                let key = TopicPartition::new(&Arc::from(topic.name.as_str()), log.partition);
                wanted.push((key, OffsetAt::Time(from_ms.max(0))));
            }
        }
        wanted
    }

    pub(crate) fn take_events(&mut self, topic: &str, is_last: bool) -> Vec<TopicEvent> {
        let passed = self
            .passed
            .take_due(is_last)
            .map(|offsets| passed_event(topic, offsets));
        let young = self.young.take_due(is_last).map(|offsets| TopicEvent {
            kind: EventKind::MinAgeCut,
            message: format!(
                "{topic}: records that were younger than minAge {} have been deleted, from these: {}. Another client \
                 has deleted them, or had lowered a limit; revoke its permission to do so",
                show_duration_ms(self.min_age_ms),
                list_offsets(&offsets)
            ),
            facts: EventFacts::Records(offsets),
        });
        passed.into_iter().chain(young).collect()
    }
}

fn term(state: &ClusterState, topic: &str, partition: i32) -> Option<Term> {
    state.metadata(topic)?.term(partition)
}

fn passed_event(topic: &str, offsets: BTreeMap<(ReaderKind, String, i32), Range<i64>>) -> TopicEvent {
    let mut deleted = Unreported::default();
    let mut losses = Vec::new();
    for ((kind, reader, partition), offsets) in offsets {
        deleted.add(partition, offsets.clone());
        losses.push(ReaderLoss::possible(topic, partition, (kind, &reader), offsets));
    }
    let mut readers = Vec::from_iter(losses.iter().map(|loss| (loss.kind, loss.reader.as_str())));
    readers.dedup();
    TopicEvent {
        kind: EventKind::TopicChanged,
        message: format!(
            "{topic}: records were deleted that {} had not read at the poll before, and has either read or skipped \
             since: {}",
            list_readers(readers.into_iter()),
            list_offsets(&deleted.offsets)
        ),
        facts: EventFacts::Losses(losses),
    }
}
