//! The offsets at the end of a log that hold no record: transaction markers and aborted records. A consumer that commits
//! the last record plus one stands before them, and loses nothing when they are deleted. After that only this memory can
//! tell them from records.
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use tidemark_core::contract::ReaderKind;
use tidemark_core::seen_logs::{OffsetContent, SeenLogs, SeenOffsets};
use tidemark_core::sorted_map::SortedMap;
use tidemark_core::survey::{Survey, TopicSurvey};
use uuid::Uuid;

use crate::ClusterState;

/// The most markers that commonly end a log. Kafka Streams leaves two.
const MAX_LAST_MARKERS: i64 = 2;
/// The most records and runs that are kept of one log: the earliest ones, and the last.
const MAX_KEPT: usize = 8;

/// What a process has seen of the logs of one topic, by partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct TrailingMarkers {
    logs: SortedMap<i32, LogMarkers>,
    /// Whether the cluster is known never to have had a transaction.
    has_only_records: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct LogMarkers {
    /// The last log start and high watermark.
    offsets: Range<i64>,
    /// The high watermark at the last survey, and whether it is not known to have been another one before.
    surveyed_end: Option<i64>,
    is_quiet: bool,
    /// The offsets at which readers have had an unread record, sorted.
    records: Vec<i64>,
    /// The offsets before which a reader has had no lag, sorted.
    markers: Vec<Range<i64>>,
    /// The last offsets of a log that was found empty, if they were deleted unseen. They may have been markers.
    unseen: Range<i64>,
    /// Whether a reader stands among those.
    is_unseen_needed: bool,
}

/// What is known of deleted offsets that were not all markers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeletedOffsets {
    /// Each was a record, unless compaction had removed it.
    Records,
    /// Some may have been markers or aborted records.
    SomeRecords,
    /// All may have been.
    PossibleRecords,
}

impl LogMarkers {
    /// The first offset from `offset` on that was not seen to be a marker.
    fn skip_seen(&self, offset: i64) -> i64 {
        let run = self.markers.iter().find(|run| run.contains(&offset));
        run.map_or(offset, |run| run.end)
    }

    /// The first offset from `offset` on that has to be taken for a record.
    fn skip(&self, offset: i64) -> i64 {
        match self.skip_seen(offset) {
            next if self.unseen.contains(&next) => self.skip_seen(self.unseen.end),
            next => next,
        }
    }

    /// After a cut, other records get the offsets from `end` on.
    fn cut(&mut self, end: i64) {
        self.records.retain(|offset| *offset < end);
        self.markers.retain(|run| run.end <= end);
        if self.unseen.end > end {
            self.unseen = 0..0;
        }
    }

    /// The log was found empty at `end`.
    fn note_emptied(&mut self, end: i64) {
        // A marker follows a record, so the first new offset is none.
        let first_new = Some(self.offsets.end).filter(|first| *first < end);
        let last_record = self.records.last().copied().max(first_new);
        let start = last_record
            .map_or(0, |offset| offset + 1)
            .max(end - MAX_LAST_MARKERS);
        if self.skip_seen(start) < end {
            // Only aborted records can have followed those that a reader still stands among.
            let is_continued = self.is_unseen_needed && self.skip(self.unseen.start) >= start;
            self.unseen = if is_continued { self.unseen.start } else { start }..end;
        }
    }

    /// Takes in the position of each reader, with its lag.
    fn follow_readers(&mut self, readers: &[(i64, Option<i64>)], has_all_readers: bool) {
        let Range { start, end } = self.offsets;
        self.is_quiet = self.surveyed_end.replace(end).is_none_or(|former| former == end);
        if has_all_readers {
            let slowest = readers.iter().map(|(next, _)| *next).min().unwrap_or(i64::MAX);
            self.records.retain(|offset| (slowest..start).contains(offset));
            let ahead = Vec::from_iter(readers.iter().map(|(next, _)| *next..self.skip(start.max(*next))));
            self.markers.retain(|run| {
                ahead
                    .iter()
                    .any(|ahead| ahead.start < run.end && run.start < ahead.end)
            });
        }
        let is_needed = readers
            .iter()
            .any(|(next, _)| self.unseen.contains(&self.skip_seen(*next)));
        self.is_unseen_needed = is_needed || (self.is_unseen_needed && !has_all_readers);
        let at_end = readers.iter().filter(|(_, lag)| *lag == Some(0));
        if let Some(first) = at_end
            .map(|(next, _)| start.max(*next))
            .min()
            .filter(|first| *first < end)
        {
            self.add_markers(first..end);
        }
        for (next, _) in readers.iter().filter(|(_, lag)| *lag > Some(0)) {
            self.records.push(self.skip(start.max(*next)));
        }
        self.records.sort_unstable();
        self.records.dedup();
        keep_few(&mut self.records);
    }

    fn add_markers(&mut self, run: Range<i64>) {
        // An open transaction has been aborted.
        self.records.retain(|offset| !run.contains(offset));
        self.markers.push(run);
        self.markers.sort_by_key(|run| run.start);
        self.markers.dedup_by(|later, earlier| {
            let is_joined = later.start <= earlier.end;
            if is_joined {
                earlier.end = earlier.end.max(later.end);
            }
            is_joined
        });
        keep_few(&mut self.markers);
    }

    fn deleted(&self, offsets: &Range<i64>) -> DeletedOffsets {
        let count = offsets.end.saturating_sub(offsets.start);
        match self.records.iter().any(|offset| offsets.contains(offset)) {
            true if count == 1 => DeletedOffsets::Records,
            false if count <= MAX_LAST_MARKERS || offsets.end >= self.offsets.end => {
                DeletedOffsets::PossibleRecords
            }
            _ => DeletedOffsets::SomeRecords,
        }
    }
}

fn keep_few<T>(sorted: &mut Vec<T>) {
    if sorted.len() > MAX_KEPT {
        sorted.drain(MAX_KEPT - 1..sorted.len() - 1);
    }
    sorted.shrink_to_fit();
}

impl TrailingMarkers {
    pub(crate) fn restored(stored: &SeenLogs) -> Self {
        let mut known = Self::default();
        for (partition, end) in (0..).zip(&stored.ends) {
            let log = known.logs.entry(partition).or_default();
            (log.offsets.end, log.surveyed_end) = (*end, Some(*end));
        }
        for seen in stored
            .offsets
            .iter()
            .filter(|seen| (0..seen.end).contains(&seen.start))
        {
            let log = known.logs.entry(seen.partition).or_default();
            log.offsets.end = log.offsets.end.max(seen.end);
            match seen.content {
                OffsetContent::Record => log.records.push(seen.start),
                OffsetContent::Markers => log.add_markers(seen.range()),
                OffsetContent::Unknown => (log.unseen, log.is_unseen_needed) = (seen.range(), true),
            }
        }
        known
            .logs
            .values_mut()
            .for_each(|log| log.records.sort_unstable());
        known
    }

    /// Takes in the logs of a topic. Returns the offsets that each has lost from its end.
    pub(crate) fn follow_logs(
        &mut self,
        logs: impl Iterator<Item = (i32, Range<i64>)>,
        may_have_transactions: bool,
    ) -> BTreeMap<i32, Range<i64>> {
        let mut lost = BTreeMap::new();
        self.has_only_records = !may_have_transactions;
        for (partition, log) in logs {
            let known = self.logs.entry(partition).or_default();
            if log.end < known.offsets.end {
                lost.insert(partition, log.end..known.offsets.end);
                known.cut(log.end);
            }
            if may_have_transactions && log.is_empty() && log.start > known.offsets.start {
                known.note_emptied(log.end);
            }
            known.offsets = log;
        }
        lost
    }

    /// Takes in a topic whose lags are known, after its logs. What a reader stands before is kept until none does, which
    /// only a survey that `has_all_readers` shows.
    pub(crate) fn follow_readers(&mut self, topic: &TopicSurvey, has_all_readers: bool) {
        if self.has_only_records {
            return;
        }
        let mut positions: BTreeMap<i32, Vec<(i64, Option<i64>)>> = BTreeMap::new();
        for reader in &topic.readers {
            for one in &reader.positions {
                // A share group has no lag where it has acknowledged the records.
                let lag = one.lag.filter(|lag| *lag > 0 || reader.kind != ReaderKind::Share);
                let on_log = positions.entry(one.partition).or_default();
                on_log.extend(one.position.map(|next| (next, lag)));
            }
        }
        for partition in topic.partitions.iter().filter(|log| log.offsets.is_ok()) {
            if let Some(known) = self.logs.get_mut(&partition.partition) {
                let readers = positions.remove(&partition.partition).unwrap_or_default();
                known.follow_readers(&readers, has_all_readers);
            }
        }
    }

    /// The first offset of a partition from `offset` on that has to be taken for a record.
    pub(crate) fn next_record(&self, partition: i32, offset: i64) -> i64 {
        self.logs
            .get(&partition)
            .map_or(offset, |known| known.skip(offset))
    }

    /// The first offset of a partition from `offset` on that was not seen to be a marker.
    pub(crate) fn skip_seen(&self, partition: i32, offset: i64) -> i64 {
        self.logs
            .get(&partition)
            .map_or(offset, |known| known.skip_seen(offset))
    }

    /// Whether these offsets of a partition have to be taken for records.
    pub(crate) fn leave_records_in(&self, partition: i32, offsets: &Range<i64>) -> bool {
        self.next_record(partition, offsets.start) < offsets.end
    }

    /// What these offsets held, which begin with no known marker.
    pub(crate) fn deleted(&self, partition: i32, offsets: &Range<i64>) -> DeletedOffsets {
        match self.logs.get(&partition) {
            _ if self.has_only_records => DeletedOffsets::Records,
            Some(known) => known.deleted(offsets),
            None => DeletedOffsets::SomeRecords,
        }
    }

    /// By partition, the last end that is known, or 0.
    pub(crate) fn ends(&self) -> impl Iterator<Item = i64> {
        let partitions = 0..=self.logs.keys().next_back().copied().unwrap_or(-1);
        partitions.map(|partition| self.logs.get(&partition).map_or(0, |known| known.offsets.end))
    }

    /// What is known of the offsets that `are_deleted`, or else of the remaining ones of quiet logs.
    pub(crate) fn seen_offsets(&self, are_deleted: bool) -> impl Iterator<Item = SeenOffsets> {
        self.logs.iter().flat_map(move |(partition, known)| {
            let records = known
                .records
                .iter()
                .map(|offset| (*offset..offset + 1, OffsetContent::Record));
            let markers = known
                .markers
                .iter()
                .map(|run| (run.clone(), OffsetContent::Markers));
            let unseen = known
                .is_unseen_needed
                .then(|| (known.unseen.clone(), OffsetContent::Unknown));
            let all = records.chain(markers).chain(unseen);
            all.filter(move |(offsets, _)| match offsets.start < known.offsets.start {
                true => are_deleted,
                false => !are_deleted && known.is_quiet,
            })
            .map(move |(Range { start, end }, content)| SeenOffsets {
                partition: *partition,
                start,
                end,
                content,
            })
        })
    }

    /// Takes in a surveyed topic, and corrects what its readers have lost and read next.
    fn correct(&mut self, topic: &mut TopicSurvey, may_have_transactions: bool, has_all_readers: bool) {
        let logs = topic.partitions.iter().filter_map(|log| {
            let offsets = log.offsets.as_ref().ok()?;
            Some((log.partition, offsets.log_start..offsets.high_watermark))
        });
        self.follow_logs(logs, may_have_transactions);
        self.follow_readers(topic, has_all_readers);
        for reader in &mut topic.readers {
            for one in &mut reader.positions {
                let Some((known, next)) = self.logs.get(&one.partition).zip(one.position) else {
                    continue;
                };
                let first_left = next.saturating_add(one.lost);
                one.next_record = Some(known.skip(first_left));
                if one.lost == 0 {
                    continue;
                }
                let lost = known.skip(next).min(first_left)..first_left;
                one.lost = lost.end - lost.start;
                if one.lost > 0 {
                    one.is_loss_bound = self.deleted(one.partition, &lost) != DeletedOffsets::Records;
                    continue;
                }
                one.set_unseen_offsets((known.unseen.end.min(first_left) - known.skip_seen(next)).max(0));
                one.is_out_of_range = reader.kind == ReaderKind::Group
                    && !one.is_gone
                    && one.unread > 0
                    && one.activity.has_stopped(|| one.behind_ms.or(Some(0)));
            }
        }
    }
}

/// The markers of the topics that have a memory of their own, by name.
#[derive(Debug, Clone, Default)]
pub struct RememberedMarkers(pub(crate) BTreeMap<Arc<str>, Arc<TrailingMarkers>>);

/// The markers of the surveyed topics that have no memory of their own, by name and id.
#[derive(Debug, Default)]
pub(crate) struct MarkersByTopic(BTreeMap<(Arc<str>, Uuid), TrailingMarkers>);

impl MarkersByTopic {
    /// Takes in a survey of `state`, and corrects its losses. `remembered` has the markers of the other topics.
    pub(crate) fn correct(
        &mut self,
        state: &ClusterState,
        survey: &mut Survey,
        RememberedMarkers(remembered): &RememberedMarkers,
    ) {
        // A broker that lags may have an earlier topic of a name, or none yet.
        if !state.groups.is_unconfirmed() {
            self.0.retain(|(topic, id), _| {
                let is_same =
                    !state.lacks(topic) && state.metadata(topic).is_none_or(|found| found.id == *id);
                is_same && !remembered.contains_key(topic)
            });
        }
        let has_all_readers = survey.incomplete.is_empty();
        for topic in &mut survey.topics {
            let Some((name, Ok(metadata))) = state.topics.get_key_value(topic.name.as_str()) else {
                continue;
            };
            let markers = match remembered.get(name) {
                Some(known) => &mut TrailingMarkers::clone(known),
                None => self.0.entry((Arc::clone(name), metadata.id)).or_default(),
            };
            markers.correct(topic, state.may_have_transactions, has_all_readers);
        }
    }
}

#[cfg(test)]
mod tests;
