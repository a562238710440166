//! The offsets at the end of a log that hold no record: transaction markers and aborted records. A consumer that commits
//! the last record plus one stands before them, and loses nothing when they are deleted. After that only this memory can
//! tell them from records.
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use tidemark_core::contract::ReaderKind;
use tidemark_core::survey::{Survey, TopicSurvey};
use uuid::Uuid;

use crate::ClusterState;

/// What a process has seen of the logs of one topic, by partition.
#[derive(Debug, Clone, Default)]
pub(crate) struct TrailingMarkers(BTreeMap<i32, LogMarkers>);

#[derive(Debug, Clone, Default)]
struct LogMarkers {
    /// The highest high watermark. The survey for a request may bring an earlier one than the last poll.
    seen_end: Option<i64>,
    /// The offsets before which a reader has had no lag, from each start to its end.
    runs: BTreeMap<i64, i64>,
    /// The last offset of a log that was found empty, if it was deleted unseen. It may have been a marker.
    unseen: Option<i64>,
}

impl LogMarkers {
    /// The first offset from `offset` on that has to be taken for a record.
    fn skip(&self, offset: i64) -> i64 {
        let from = offset.saturating_add(i64::from(self.unseen == Some(offset)));
        let runs = self.runs.range(..=from);
        runs.map(|(_, end)| *end).fold(from, i64::max)
    }
}

impl TrailingMarkers {
    /// Takes in the offsets of a log from its start to its high watermark.
    pub(crate) fn follow_log(&mut self, partition: i32, log: Range<i64>) {
        let (known, last) = (self.0.entry(partition).or_default(), log.start - 1);
        // After a cut, records may get these offsets.
        known.runs.retain(|_, end| *end <= log.end);
        known.unseen.take_if(|unseen| *unseen >= log.start);
        // A marker follows a record, so one that is new is at least the second new offset.
        if log.is_empty() && known.seen_end.is_none_or(|end| end < last) {
            known.unseen = Some(last);
        }
        known.seen_end = known.seen_end.max(Some(log.end));
    }

    /// Takes in a topic whose lags are known. A run is kept until no reader stands in it, which only a survey that
    /// `has_all_readers` shows.
    pub fn follow(&mut self, topic: &TopicSurvey, has_all_readers: bool) {
        let mut positions: BTreeMap<i32, Vec<(i64, bool)>> = BTreeMap::new();
        for reader in &topic.readers {
            for one in &reader.positions {
                // A share group has no lag where it has acknowledged the records.
                let is_at_end = one.lag == Some(0) && reader.kind != ReaderKind::Share;
                let on_log = positions.entry(one.partition).or_default();
                on_log.extend(one.position.map(|next| (next, is_at_end)));
            }
        }
        for partition in &topic.partitions {
            let Ok(log) = &partition.offsets else { continue };
            self.follow_log(partition.partition, log.log_start..log.high_watermark);
            let known = self.0.entry(partition.partition).or_default();
            let positions = positions.remove(&partition.partition).unwrap_or_default();
            let first_left = |next: i64| next.max(log.log_start);
            known.runs.retain(|start, end| {
                let mut nexts = positions.iter().map(|(next, _)| first_left(*next));
                !has_all_readers || nexts.any(|next| (*start..=*end).contains(&next))
            });
            for (next, _) in positions.into_iter().filter(|(_, is_at_end)| *is_at_end) {
                let first = first_left(next);
                if first < log.high_watermark {
                    // Aborted records may follow a run that is deleted.
                    let joined = known.runs.range(..first).find(|(_, end)| **end >= first);
                    let start = joined.map_or(first, |(start, _)| *start);
                    known.runs.insert(start, log.high_watermark);
                }
            }
        }
    }

    /// Whether these offsets of a partition have to be taken for records.
    pub(crate) fn leave_records_in(&self, partition: i32, offsets: &Range<i64>) -> bool {
        let known = self.0.get(&partition);
        known.map_or(offsets.start, |known| known.skip(offsets.start)) < offsets.end
    }

    /// Takes the loss off each position that has lost no record, and adds where its next record may be.
    fn correct(&self, topic: &mut TopicSurvey) {
        for one in topic.readers.iter_mut().flat_map(|reader| &mut reader.positions) {
            let Some((known, next)) = self.0.get(&one.partition).zip(one.position) else {
                continue;
            };
            let first_left = next.saturating_add(one.lost);
            if one.lost > 0 && known.skip(next) >= first_left {
                (one.lost, one.may_have_lost_one) = (0, known.unseen == Some(next));
            }
            one.next_record = Some(known.skip(first_left));
        }
    }
}

/// The markers of the surveyed topics, by name and id.
#[derive(Debug, Default)]
pub(crate) struct MarkersByTopic(BTreeMap<(Arc<str>, Uuid), TrailingMarkers>);

impl MarkersByTopic {
    /// Takes in a survey of `state`, and corrects its losses.
    pub(crate) fn correct(&mut self, state: &ClusterState, survey: &mut Survey) {
        // A broker that lags may have an earlier topic of a name, or none yet.
        if !state.groups.is_unconfirmed() {
            self.0.retain(|(topic, id), _| {
                !state.lacks(topic) && state.metadata(topic).is_none_or(|found| found.id == *id)
            });
        }
        let has_all_readers = survey.incomplete.is_empty();
        for topic in &mut survey.topics {
            if let Some(key) = key_of(state, &topic.name) {
                let markers = self.0.entry(key).or_default();
                markers.follow(topic, has_all_readers);
                markers.correct(topic);
            }
        }
    }

    /// Nothing is known of a topic that was not surveyed.
    pub fn of_topic(&self, state: &ClusterState, topic: &str) -> TrailingMarkers {
        let known = key_of(state, topic).and_then(|key| self.0.get(&key));
        known.map_or_else(TrailingMarkers::default, Clone::clone)
    }
}

fn key_of(state: &ClusterState, topic: &str) -> Option<(Arc<str>, Uuid)> {
    let (name, metadata) = state.topics.get_key_value(topic)?;
    Some((Arc::clone(name), metadata.as_ref().ok()?.id))
}

#[cfg(test)]
mod tests;
