//! Which offsets of a log were written when, by searches for timestamps. Those cost no records and no quota on bytes.
//!
//! A search finds the first record that is at least so young, so no record before it is younger. Retention keeps
//! all that follows for as long as it keeps that record. So its timestamp bounds the headroom of every later position,
//! and also the age, where producers stamp in order.
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use tidemark_kafka_client::{ClusterClient, OffsetAt, TopicPartition};

/// An age is searched to this fraction of it, at best.
const AGE_FRACTION: i64 = 50;

/// A record that no earlier one is younger than.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Milestone {
    pub offset: i64,
    pub timestamp_ms: i64,
}

/// How far a search goes.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Precision {
    /// A milestone is close enough if it is so much older than the position at most, ms.
    pub ms: i64,
    /// Whether a fiftieth of the age is close enough too.
    pub is_relative: bool,
    /// The requests to each broker at most.
    pub rounds: usize,
}

/// The positions on a partition whose milestones are wanted, and the high watermark.
pub(crate) type TimeQuery = BTreeMap<TopicPartition, (BTreeSet<i64>, i64)>;

/// What searches have found in each log.
#[derive(Debug, Clone, Default)]
pub(crate) struct Timelines {
    logs: BTreeMap<TopicPartition, Timeline>,
    /// The time and the precision of the last search.
    now_ms: i64,
    precision: Precision,
}

#[derive(Debug, Clone, Default)]
struct Timeline(BTreeMap<i64, Found>);

/// All records below an offset are older than `searched_ms`.
#[derive(Debug, Clone, Copy)]
struct Found {
    searched_ms: i64,
    /// The timestamp of the record at the offset; `None` at the end of the log.
    timestamp_ms: Option<i64>,
}

impl Timelines {
    /// The last known milestone at or before `position`.
    pub fn before(&self, partition: &TopicPartition, position: i64) -> Option<Milestone> {
        self.logs.get(partition)?.before(position)
    }

    /// The last known milestone at or before `position`, if it is as close as the last search wanted it.
    pub(crate) fn close_before(&self, partition: &TopicPartition, position: i64) -> Option<Milestone> {
        let timeline = self.logs.get(partition)?;
        let is_close = timeline
            .next_search(position, i64::MAX, self.now_ms, self.precision, 0)
            .is_none();
        timeline.before(position).filter(|_| is_close)
    }

    /// Forgets the logs that are not `kept`.
    pub fn retain(&mut self, is_kept: impl Fn(&TopicPartition) -> bool) {
        self.logs.retain(|partition, _| is_kept(partition));
    }

    /// Searches until each wanted position has a close milestone, the earliest position of each log first. What does not
    /// lie next to one of them is forgotten.
    pub async fn search(
        &mut self,
        client: &impl ClusterClient,
        mut wanted: TimeQuery,
        now_ms: i64,
        precision: Precision,
    ) {
        (self.now_ms, self.precision) = (now_ms, precision);
        for (partition, (positions, _)) in &wanted {
            self.logs
                .entry(partition.clone())
                .or_default()
                .keep_around(positions);
        }
        for round in 0..precision.rounds {
            let mut times = BTreeMap::new();
            wanted.retain(|partition, (positions, end)| {
                let timeline = self.logs.entry(partition.clone()).or_default();
                let mut positions = positions.iter();
                let next =
                    positions.find_map(|one| timeline.next_search(*one, *end, now_ms, precision, round));
                next.map(|ms| times.insert(partition.clone(), ms)).is_some()
            });
            if times.is_empty() {
                return;
            }
            for (key, listed) in client.list_offsets(&at_times(&times)).await {
                match (listed, times.get(&key), wanted.get(&key), self.logs.get_mut(&key)) {
                    (Ok(listed), Some(&searched_ms), Some((_, end)), Some(timeline)) => {
                        let timestamp_ms = listed.and_then(|listed| listed.timestamp_ms);
                        timeline.insert(
                            listed.map_or(*end, |listed| listed.offset),
                            Found {
                                searched_ms,
                                timestamp_ms,
                            },
                        );
                    }
                    _ => _ = wanted.remove(&key),
                }
            }
        }
    }
}

/// The request for the first offset of each partition that is stamped at or after its time, ms.
pub(super) fn at_times(times: &BTreeMap<TopicPartition, i64>) -> BTreeMap<TopicPartition, OffsetAt> {
    BTreeMap::from_iter(times.iter().map(|(key, ms)| (key.clone(), OffsetAt::Time(*ms))))
}

impl Timeline {
    fn insert(&mut self, offset: i64, found: Found) {
        let known = self.0.entry(offset).or_insert(found);
        known.searched_ms = known.searched_ms.min(found.searched_ms);
        known.timestamp_ms = found.timestamp_ms.or(known.timestamp_ms);
    }

    fn before(&self, position: i64) -> Option<Milestone> {
        let mut earlier = self.0.range(..=position).rev();
        earlier.find_map(|(&offset, found)| {
            Some(Milestone {
                offset,
                timestamp_ms: found.timestamp_ms?,
            })
        })
    }

    /// The first offset beyond `position` that a search has found, with the time that was searched for.
    fn after(&self, position: i64) -> Option<(i64, i64)> {
        let (offset, found) = self.0.range((Excluded(position), Unbounded)).next()?;
        Some((*offset, found.searched_ms))
    }

    fn keep_around(&mut self, positions: &BTreeSet<i64>) {
        let before = positions.iter().filter_map(|one| Some(self.before(*one)?.offset));
        let after = positions.iter().filter_map(|one| Some(self.after(*one)?.0));
        let kept: BTreeSet<i64> = before.chain(after).collect();
        self.0.retain(|offset, _| kept.contains(offset));
    }

    /// The time to search for next, unless the milestone of `position` is close, or there is none. The log ends at `end`.
    fn next_search(
        &self,
        position: i64,
        end: i64,
        now_ms: i64,
        precision: Precision,
        round: usize,
    ) -> Option<i64> {
        let (next_offset, next_ms) = self.after(position).unwrap_or((end, now_ms));
        let Some(Milestone { offset, timestamp_ms }) = self.before(position) else {
            return (next_ms > 0).then_some(0);
        };
        let age = |ms: i64| now_ms.saturating_sub(ms).max(0);
        let relative_ms = if precision.is_relative {
            age(next_ms) / AGE_FRACTION
        } else {
            0
        };
        let (close_ms, span_ms) = (
            precision.ms.max(relative_ms).max(1),
            next_ms.saturating_sub(timestamp_ms),
        );
        if offset == position || span_ms <= close_ms {
            return None;
        }
        // A steady producer is met at once by proportion. For any other, every third search halves what is left.
        let guess_ms = if round % 3 == 2 {
            let [oldest, youngest] =
                [timestamp_ms, next_ms].map(|ms| age(ms).saturating_add(close_ms) as f64);
            now_ms
                .saturating_sub((oldest * youngest).sqrt() as i64)
                .saturating_add(close_ms)
        } else {
            let part = (position - offset) as f64 / next_offset.saturating_sub(offset).max(1) as f64;
            let expected_ms = timestamp_ms.saturating_add((span_ms as f64 * part) as i64);
            (expected_ms - close_ms / 3)
                .max(timestamp_ms.saturating_add(close_ms))
                .min(next_ms - close_ms)
        };
        Some(guess_ms.clamp(timestamp_ms + 1, next_ms - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_client::{FakeClient, orders};

    const HOUR_MS: i64 = 3_600_000;
    const PRECISION: Precision = Precision {
        ms: 30_000,
        is_relative: true,
        rounds: 40,
    };

    /// What a search for one position finds in a log of these timestamps.
    async fn searched(timestamps: &[i64], position: i64, now_ms: i64) -> Timelines {
        let client = FakeClient::new(timestamps.to_vec(), Vec::new());
        let wanted = [(orders(), ([position].into(), timestamps.len() as i64))].into();
        let mut timelines = Timelines::default();
        timelines.search(&client, wanted, now_ms, PRECISION).await;
        timelines
    }

    #[tokio::test]
    async fn a_milestone_is_never_younger_than_the_log_up_to_its_position_and_is_close_to_that() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..200 {
            // Bursts, pauses of hours, and some records out of order.
            let mut now_ms = 1_000 * HOUR_MS;
            let mut next = || {
                now_ms += if random.u8(..20) == 0 {
                    random.i64(0..9 * HOUR_MS)
                } else {
                    random.i64(0..3) * 500
                };
                now_ms
                    - if random.u8(..10) == 0 {
                        random.i64(0..HOUR_MS)
                    } else {
                        0
                    }
            };
            let timestamps = Vec::from_iter(std::iter::repeat_with(&mut next).take(300));
            let position = random.i64(0..300);
            let timelines = searched(&timestamps, position, now_ms).await;
            let found = timelines.close_before(&orders(), position).unwrap();
            let youngest_ms = *timestamps[..=position as usize].iter().max().unwrap();
            let close_ms = PRECISION.ms.max((now_ms - youngest_ms) / AGE_FRACTION);
            assert!(found.offset <= position && timestamps[found.offset as usize] == found.timestamp_ms);
            assert!(
                (0..=close_ms).contains(&(youngest_ms - found.timestamp_ms)),
                "{found:?} at {position}"
            );
        }
    }

    #[tokio::test]
    async fn records_without_timestamps_have_no_milestone() {
        let timelines = searched(&[-1, -1, 5], 1, HOUR_MS).await;
        assert_eq!(timelines.before(&orders(), 1), None);
    }
}
