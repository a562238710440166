//! Follows the groups that stand still on compacted topics, and finds out when their next segments closed.
//!
//! No request says where a segment ends, but a fetch stops there. So the log is read from a group's position on, only
//! while what is known of it leaves the group little time.
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use tidemark_core::contract::ReaderKind;
use tidemark_core::keys::{DELETE_RETENTION_MS, MIN_COMPACTION_LAG_MS};
use tidemark_core::settings::SettingValues;
use tidemark_core::survey::{
    CleanerSettings, PositionSurvey, StandingReader, Survey, TombstoneHeadroom, TopicSurvey, UnreadSegment,
};
use tidemark_kafka_client::{ClusterClient, TopicPartition};
use uuid::Uuid;

use super::scan::{LogScan, read_all};
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::snapshot::Snapshot;

/// The compacted topics that were surveyed, by name.
#[derive(Debug, Default)]
pub(super) struct StandingGroups(HashMap<String, CompactedTopic>);

#[derive(Debug)]
struct CompactedTopic {
    id: Uuid,
    /// By group and partition.
    groups: BTreeMap<(String, i32), Standstill>,
}

#[derive(Debug, Clone, Copy)]
struct Standstill {
    offset: i64,
    /// When a survey first had the group there, ms.
    seen_ms: i64,
    /// Whether it had already stopped at the first survey of the topic.
    is_older: bool,
    segment: UnreadSegment,
    search: Search,
}

/// How far the segment was read. Each offset is the one after the last batch that was.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Search {
    NotBegun,
    Within(i64),
    /// The segment was the active segment.
    AtLogEnd(i64),
    /// The segment is closed, and the first record of the next one tells since when.
    AtSegmentEnd(i64),
    Done,
}

/// A group on a partition, during one survey.
#[derive(Debug)]
pub(super) struct Watched {
    group: String,
    partition: TopicPartition,
    high_watermark: i64,
    next_ms: i64,
    settings: CleanerSettings,
    standstill: Standstill,
    has_failed: bool,
}

impl StandingGroups {
    /// Takes in a survey, and returns the groups that may soon miss a deletion by what is known so far. A job without members
    /// may only seem to have stopped, until `commit_expected_ms` have passed.
    pub(super) fn follow(
        &mut self,
        now: &Snapshot,
        survey: &Survey,
        commit_expected_ms: i64,
    ) -> Vec<Watched> {
        let (state, now_ms, mut watched) = (&*now.state, survey.at_ms, Vec::new());
        self.0.retain(|topic, _| !state.lacks(topic));
        for topic in &survey.topics {
            let (Some(metadata), Some(_)) = (state.metadata(&topic.name), topic.limits) else {
                continue;
            };
            let before = self.0.remove(&topic.name).filter(|known| known.id == metadata.id);
            let Some(settings) = cleaner_settings(now, topic) else {
                continue;
            };
            // A poll that may hide a group must not start its time again.
            let is_doubted = state.groups.is_unconfirmed()
                || !survey.incomplete.is_empty()
                || topic.partitions.iter().any(|one| one.offsets.is_err());
            let is_first = before.is_none();
            let before = before.map(|known| known.groups).unwrap_or_default();
            let mut groups = BTreeMap::new();
            for group in topic.readers.iter().filter(|one| one.kind == ReaderKind::Group) {
                for position in &group.positions {
                    let Some((offset, high_watermark)) = unread_offsets(topic, position) else {
                        continue;
                    };
                    let key = (group.name.clone(), position.partition);
                    let same = before.get(&key).filter(|known| known.offset == offset);
                    let standstill = same.copied().unwrap_or(Standstill {
                        offset,
                        seen_ms: now_ms,
                        is_older: is_first && group.live == Some(false),
                        segment: UnreadSegment::default(),
                        search: Search::NotBegun,
                    });
                    groups.insert(key, standstill);
                    let wait_ms = commit_expected_ms.min(settings.delete_retention_ms / 4);
                    let may_run =
                        now_ms - standstill.seen_ms < wait_ms && state.groups.only_commits(&group.name);
                    if let Some(age_ms) = position.expiring_age_ms()
                        && group.ignored.is_none()
                        && !may_run
                    {
                        let one = Watched {
                            group: group.name.clone(),
                            partition: TopicPartition::new(
                                &Arc::from(topic.name.as_str()),
                                position.partition,
                            ),
                            high_watermark,
                            next_ms: now_ms.saturating_sub(age_ms),
                            settings,
                            standstill,
                            has_failed: false,
                        };
                        watched.extend(one.headroom(now_ms).is_some().then_some(one));
                    }
                }
            }
            if !(is_doubted && is_first) {
                let groups = if is_doubted { before } else { groups };
                self.0.insert(
                    topic.name.clone(),
                    CompactedTopic {
                        id: metadata.id,
                        groups,
                    },
                );
            }
        }
        watched
    }

    /// Keeps what was read, and gives the positions their headroom. One whose segment was never seen gets none.
    pub(super) fn finish(&mut self, watched: Vec<Watched>, survey: &mut Survey) {
        for one in watched {
            let (name, partition) = (&*one.partition.topic, one.partition.partition);
            if let Some(topic) = self.0.get_mut(name)
                && let Some(known) = topic.groups.get_mut(&(one.group.clone(), partition))
                && known.offset == one.standstill.offset
            {
                *known = one.standstill;
            }
            if one.standstill.segment.open_until_ms.is_some()
                && let Some(headroom) = one.headroom(survey.at_ms)
                && let Some(topic) = survey.topics.iter_mut().find(|topic| topic.name == name)
                && let Some(group) = topic
                    .readers
                    .iter_mut()
                    .find(|group| group.kind == ReaderKind::Group && group.name == one.group)
                && let Some(position) = group.positions.iter_mut().find(|at| at.partition == partition)
            {
                position.tombstone_headroom = Some(headroom);
            }
        }
    }
}

/// The tightest of any replica; `None` for a topic that is not compacted.
fn cleaner_settings(now: &Snapshot, topic: &TopicSurvey) -> Option<CleanerSettings> {
    let settings = now
        .settings
        .for_topic(&topic.name)
        .ok()
        .filter(|_| topic.compacted)?;
    let least = |key: &str| settings.brokers.iter().filter_map(|one| one.number(key)).min();
    Some(CleanerSettings {
        delete_retention_ms: least(DELETE_RETENTION_MS)?,
        min_lag_ms: least(MIN_COMPACTION_LAG_MS).unwrap_or(0),
    })
}

/// The position and the high watermark, if it has records to read. A reader at the log start knows no key yet.
fn unread_offsets(topic: &TopicSurvey, position: &PositionSurvey) -> Option<(i64, i64)> {
    let log = topic.partition(position.partition)?.offsets.as_ref().ok()?;
    let offset = position.position?;
    (position.unread > 0 && offset > log.log_start).then_some((offset, log.high_watermark))
}

impl Watched {
    fn headroom(&self, now_ms: i64) -> Option<TombstoneHeadroom> {
        let Standstill {
            seen_ms,
            is_older,
            segment,
            ..
        } = self.standstill;
        let reader = StandingReader {
            since_ms: (!is_older).then_some(seen_ms),
            next_ms: self.next_ms,
            segment,
        };
        reader.headroom(self.settings, now_ms)
    }

    /// Where to fetch from next, if that can tell more.
    fn next_fetch(&self, now_ms: i64) -> Option<i64> {
        self.headroom(now_ms).filter(|_| !self.has_failed)?;
        match self.standstill.search {
            Search::Done => None,
            Search::AtLogEnd(end) if end >= self.high_watermark => None,
            // A cleaning may have set horizons in what was read before.
            Search::NotBegun | Search::AtLogEnd(_) => Some(self.standstill.offset),
            // A fetch from the first offset of a segment does not show that one has ended there.
            Search::Within(end) => Some(end - 1),
            Search::AtSegmentEnd(end) => Some(end),
        }
    }

    /// Takes in one fetch.
    fn add(&mut self, scan: &LogScan, now_ms: i64) {
        let Some(seen) = scan.segments.first() else {
            self.has_failed = true;
            return;
        };
        let Standstill { segment, search, .. } = &mut self.standstill;
        let horizons = [segment.delete_horizon_ms, scan.delete_horizon_ms];
        segment.delete_horizon_ms = horizons.into_iter().flatten().min();
        if matches!(*search, Search::AtSegmentEnd(_)) {
            segment.open_until_ms = segment.open_until_ms.max(seen.first_ms);
            *search = Search::Done;
            return;
        }
        segment.newest_ms = segment.newest_ms.max(seen.newest_ms);
        segment.open_until_ms = segment.open_until_ms.max(seen.newest_ms).max(Some(self.next_ms));
        *search = match seen.end {
            end if seen.is_closed => Search::AtSegmentEnd(end),
            end if end >= self.high_watermark => Search::AtLogEnd(end),
            // The next batch does not fit into a fetch, so the bound stays as it is.
            end if *search == Search::Within(end) => Search::Done,
            end => Search::Within(end),
        };
        self.note_active_segment(now_ms);
    }

    /// A segment closes only when a record is written after it.
    fn note_active_segment(&mut self, now_ms: i64) {
        if matches!(self.standstill.search, Search::AtLogEnd(end) if end >= self.high_watermark) {
            self.standstill.segment.open_until_ms = Some(now_ms);
        }
    }
}

/// Reads on for each group until it has enough time or its segment has ended, as far as `limit` allows.
pub(super) async fn read_segments(
    limit: &FetchLimit<'_, impl ClusterClient>,
    watched: &mut [Watched],
    now_ms: i64,
) {
    for one in watched.iter_mut() {
        one.note_active_segment(now_ms);
    }
    watched.sort_by_key(|one| one.standstill.segment.open_until_ms);
    while !limit.is_reached() {
        let (mut scans, mut asking) = (BTreeMap::new(), Vec::new());
        for (index, one) in watched.iter().enumerate() {
            if let Some(offset) = one.next_fetch(now_ms)
                && !scans.contains_key(&one.partition)
            {
                // A scan that may take one byte ends after one fetch.
                scans.insert(
                    one.partition.clone(),
                    LogScan::new(offset..one.high_watermark, i64::MAX, 1),
                );
                asking.push(index);
            }
        }
        if asking.is_empty() {
            return;
        }
        read_all(limit, &mut scans).await;
        for index in asking {
            let one = &mut watched[index];
            if let Some(scan) = scans.get(&one.partition) {
                one.add(scan, now_ms);
            }
        }
    }
}
