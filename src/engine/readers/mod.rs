//! The readers of topics: who counts, how long each may stop, and what is reported of them.
pub(crate) mod activity;
pub(crate) mod consumers;
pub(crate) mod declared;
pub(crate) mod ignored;
pub(crate) mod owed;
pub(crate) mod positions;
pub(crate) mod record_times;
pub(crate) mod trim;
pub(crate) mod unreported;
pub(crate) mod vanished;
pub(crate) mod watch;

use std::borrow::Cow;
use std::cell::LazyCell;
use std::ops::Range;
use std::sync::Arc;

use tidemark_broker::groups::subscribers::FetchedByGroups;
use tidemark_broker::groups::{Groups, fetchers};
use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::positions::{add_gone, recall_expired};
use tidemark_core::retention::{
    Activities, CountedPosition, CountedReader, Headroom, HeadroomLeft, PositionState, Reader, Reading, Role,
    Rules, counted_readers,
};
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::trim::headroom_until_expiry;
use tidemark_log::partition::PartitionLog;

use self::activity::SeenCommits;
use self::consumers::RememberedConsumers;
use self::owed::OwedRecords;
use crate::state::clock_guard::ClockGuard;
use crate::topics::catalog::TopicState;
use crate::topics::commits::{cross_gaps, offsets};

/// Who reads a topic. The guard, passes, statuses, metrics and alerts all ask here.
#[derive(Debug, Clone)]
pub(crate) struct TopicReaders {
    pub groups: Arc<Groups>,
    pub consumers: Arc<RememberedConsumers>,
    pub owed: Arc<OwedRecords>,
    pub clock_guard: Arc<ClockGuard>,
    pub clock: Arc<dyn Clock>,
    pub commit_moves: Arc<SeenCommits>,
    /// The headroom of topics that name none.
    pub check_interval_ms: i64,
    /// How long commits last at least.
    pub offsets_retention_ms: i64,
}

impl TopicReaders {
    /// Every reader of a topic, those that its policy ignores too.
    pub fn all(&self, topic: &TopicState) -> Vec<Reader> {
        self.all_under(topic, &topic.record.readers)
    }

    /// Every reader of a topic under another policy.
    pub(crate) fn all_under(&self, topic: &TopicState, policy: &ReadersPolicy) -> Vec<Reader> {
        self.shown(topic, policy, self.clock_guard.now_for_verdict())
    }

    /// The readers of the guard and of trim: each group stands before what it has skipped.
    pub fn under(&self, topic: &TopicState, policy: &ReadersPolicy, now_ms: i64) -> Vec<Reader> {
        let mut readers = self.shown(topic, policy, now_ms);
        self.skipped(topic)
            .iter()
            .for_each(|one| one.rewind(&mut readers, policy));
        readers
    }

    /// Puts each group before what it has skipped, among the readers that are `counted` under the topic's own policy.
    pub fn before_skips<'a>(
        &self,
        topic: &TopicState,
        counted: &'a [CountedReader],
    ) -> Cow<'a, [CountedReader]> {
        let policy = &topic.record.readers;
        match self.skipped(topic).is_empty() {
            true => Cow::Borrowed(counted),
            false => counted_readers(
                self.under(topic, policy, self.clock_guard.now_for_verdict()),
                policy,
            )
            .into(),
        }
    }

    /// The readers that are there or gone, and those that `policy` declares where they are at `now_ms`.
    fn shown(&self, topic: &TopicState, policy: &ReadersPolicy, now_ms: i64) -> Vec<Reader> {
        let mut readers = self.observed_under(topic, policy);
        self.begin_at_first_fetches(&mut readers, topic, policy);
        self.with_absent(readers, topic, policy, now_ms)
    }

    /// The readers for the cleaner, which lets the last fetch stand in for a missing commit.
    pub fn by_commits(&self, topic: &TopicState, policy: &ReadersPolicy, now_ms: i64) -> Vec<Reader> {
        self.with_absent(self.observed_under(topic, policy), topic, policy, now_ms)
    }

    /// Adds the readers that are gone or declared.
    fn with_absent(
        &self,
        mut readers: Vec<Reader>,
        topic: &TopicState,
        policy: &ReadersPolicy,
        now_ms: i64,
    ) -> Vec<Reader> {
        recall_expired(&mut readers, policy, |partition| offsets(topic, partition));
        add_gone(&mut readers, &self.consumers_as_gone(topic, policy));
        readers.extend(declared::readers(topic, policy, now_ms));
        readers
    }

    /// A running group that began at the end of a quiet partition has nothing to commit there, so its first fetch is its
    /// position. Later fetches do not move that, because a record is read only once it is committed.
    fn begin_at_first_fetches(&self, readers: &mut [Reader], topic: &TopicState, policy: &ReadersPolicy) {
        let fetched = LazyCell::new(|| self.fetched_by_groups(topic));
        for group in readers
            .iter_mut()
            .filter(|reader| reader.kind == ReaderKind::Group)
        {
            for (partition, position) in (0..).zip(&mut group.positions) {
                if position.state == PositionState::Assigned
                    && let Some(log) = offsets(topic, partition)
                    && let Some(first) = fetched.first_offset(&group.name, partition)
                    && log.start < first
                    && first <= log.end
                {
                    let reading = Reading::named(group.kind, &group.name, policy);
                    position.state = PositionState::At(reading.commit_for(first));
                }
            }
        }
    }

    /// The remembered consumers without a group, as they count where they are gone.
    pub(crate) fn consumers_as_gone(&self, topic: &TopicState, policy: &ReadersPolicy) -> Vec<Reader> {
        let with_gaps =
            |partition: i32| Some(topic.log(partition)?.gaps().around(offsets(topic, partition)?));
        let mut gone = consumers::as_gone(self, topic, policy, with_gaps);
        cross_gaps(&mut gone, topic, policy);
        gone
    }

    /// The readers that are known by their commits, subscriptions and fetches.
    pub fn observed(&self, topic: &TopicState) -> Vec<Reader> {
        self.observed_under(topic, &topic.record.readers)
    }

    fn observed_under(&self, topic: &TopicState, policy: &ReadersPolicy) -> Vec<Reader> {
        let mut readers = self.as_stored(topic);
        cross_gaps(&mut readers, topic, policy);
        readers
    }

    /// The observed readers at the very offsets that they have committed or fetched.
    fn as_stored(&self, topic: &TopicState) -> Vec<Reader> {
        let record = &topic.record;
        self.groups.readers(&record.name, record.id, record.partitions)
    }

    pub fn counted(&self, topic: &TopicState) -> Vec<CountedReader> {
        counted_readers(self.all(topic), &topic.record.readers)
    }

    /// Whether a group has members, or commits that keep advancing; `None` for a reader that is no group.
    pub fn is_live(&self, topic: &TopicState, kind: ReaderKind, name: &str) -> Option<bool> {
        kind.is_group()
            .then(|| self.groups.is_live_on(name, &topic.record.name) || self.is_moving(topic, name))
    }

    /// How far the members of groups have fetched a topic.
    pub(crate) fn fetched_by_groups(&self, topic: &TopicState) -> FetchedByGroups {
        self.groups.fetched_by_groups(&topic.record.name, topic.record.id)
    }

    /// Whether events and alerts are about a reader. They leave out a throw-away reader, unless it is a group that runs.
    pub fn is_reported(&self, topic: &TopicState, counted: &CountedReader) -> bool {
        let Reader { kind, name, .. } = &counted.reader;
        counted.required || !counted.reader.is_throwaway() || self.is_live(topic, *kind, name) == Some(true)
    }

    /// `readers.headroom` of a topic, ms.
    pub fn headroom_ms(&self, policy: &ReadersPolicy) -> i64 {
        policy.headroom_ms.unwrap_or(self.check_interval_ms)
    }

    /// How long a reader may stop on a partition before it loses a record: by age, by size at the present rate
    /// of growth, or by trim once it does not count. `None` where it does not read the partition, or its
    /// position is unknown.
    pub(crate) fn headroom_of(
        &self,
        topic: &TopicState,
        partition: i32,
        reader: &Reader,
        now_ms: i64,
    ) -> Option<Headroom> {
        let under_settings = left_under_settings(topic, partition, reader.position(partition).state, now_ms)?;
        let enough_ms = under_settings.ms.unwrap_or(i64::MAX);
        let is_remembered =
            || reader.kind == ReaderKind::Fetcher && self.consumers.contains(topic.record.id, &reader.name);
        let by_trim = topic.record.trim.filter(|_| !is_remembered()).and_then(|_| {
            let role = Role::of(reader, &topic.record.readers);
            headroom_under_trim(topic, partition, reader, role, now_ms, enough_ms)
        });
        Some(Headroom {
            ms: by_trim.or(under_settings.ms),
            bytes: under_settings.by_size.map(|(bytes, _)| bytes),
        })
    }

    /// The names of the `counted` readers of a topic that are lasting but not required, have no members, and
    /// have not committed for half of the time after which offsets expire.
    pub fn expiring(&self, topic: &TopicState, counted: &[CountedReader], now_ms: i64) -> Vec<Arc<str>> {
        let stale_before_ms = now_ms.saturating_sub(self.offsets_retention_ms / 2);
        let is_stale = |counted: &&CountedReader| {
            let is_stale_on = |partition, log: &PartitionLog| {
                let position = counted.reader.position(partition);
                position.updated_ms < stale_before_ms
                    && matches!(position.state, PositionState::At(offset) if offset.max(log.log_start()) < log.data_end())
            };
            counted.reader.kind == ReaderKind::Group
                && !counted.required
                && counted.is_lasting()
                && topic.logs().any(|(partition, log)| is_stale_on(partition, log))
        };
        let stale = counted.iter().filter(is_stale);
        let mut names: Vec<Arc<str>> = stale.map(|counted| Arc::clone(&counted.reader.name)).collect();
        if !names.is_empty() {
            let groups = self.groups.groups_on(&topic.record.name);
            names.retain(|name| {
                let group = groups.iter().find(|group| group.group == *name);
                group.is_some_and(|group| !group.subscribed && !group.committed.is_empty())
            });
        }
        names
    }

    /// Notes the positions of the readers of a topic.
    pub(crate) fn note_commits(&self, topic: &TopicState) {
        let groups = self.groups.groups_on(&topic.record.name);
        self.commit_moves.note_moves(topic, &groups, &*self.clock);
        let shown = self.as_stored(topic);
        self.commit_moves.note_advances(topic, &shown, &*self.clock);
        self.note_departures(topic, &shown);
    }

    /// Whether the commits of a group without members keep advancing.
    pub fn is_moving(&self, topic: &TopicState, group: &str) -> bool {
        self.commit_moves.is_moving(topic, group, &*self.clock)
    }

    /// The activity of each reader of a topic now.
    pub fn activities(&self, topic: &TopicState) -> Activities {
        let groups = self.groups.groups_on(&topic.record.name);
        self.commit_moves
            .activities(topic, &self.as_stored(topic), &groups, &*self.clock)
    }
}

/// How long a reader may stop before it no longer counts and trim takes a record of it, ms, where that is less
/// than `enough_ms`. A group that counts does so until the ceiling is reached, also when its offsets expire.
fn headroom_under_trim(
    topic: &TopicState,
    partition: i32,
    reader: &Reader,
    role: Role,
    now_ms: i64,
    enough_ms: i64,
) -> Option<i64> {
    let trim = topic.record.trim?;
    let position = reader.position(partition);
    let expiry_ms = match role {
        Role::Ignored(_) => None,
        Role::Counted if reader.kind == ReaderKind::Fetcher => (position.updated_ms >= 0).then(|| {
            let expires_ms = position.updated_ms.saturating_add(fetchers::RETENTION_MS);
            expires_ms.saturating_sub(now_ms)
        }),
        Role::Counted | Role::Required => return None,
    };
    if expiry_ms >= Some(enough_ms) {
        return None;
    }
    let log = topic.log(partition)?;
    let floor = Rules {
        retention_ms: trim.older_than_ms,
        retention_bytes: -1,
        ..Rules::from(&*log.settings())
    };
    let floor_ms = headroom_in(log, position.state, &floor, now_ms)?.ms;
    headroom_until_expiry(None, floor_ms, expiry_ms).filter(|ms| *ms < enough_ms)
}

/// [`TopicReaders::headroom_of`] without trim, beside the limits.
fn left_under_settings(
    topic: &TopicState,
    partition: i32,
    position: PositionState,
    now_ms: i64,
) -> Option<HeadroomLeft> {
    let log = topic.log(partition)?;
    // While part of a change is in force, nothing unread is deleted that the settings before it keep.
    let rules = match &topic.record.before {
        Some(before) => Rules::from(&before.settings(partition).ok()?),
        None => Rules::from(&*log.settings()),
    };
    let headroom = headroom_in(log, position, &rules, now_ms)?;
    let bytes_per_second = headroom.bytes.map_or(0, |_| log.bytes_per_second());
    Some(HeadroomLeft::of(headroom, &rules, bytes_per_second))
}

/// The reader that is furthest behind on a partition with these offsets, after its next offset.
pub(crate) fn slowest_of(
    readers: &[CountedReader],
    partition: i32,
    offsets: Range<i64>,
) -> Option<(i64, &Reader)> {
    let positions = readers.iter().filter_map(|counted| {
        let position = counted.counted_position(partition, offsets.end)?;
        Some((position.next_offset(offsets.start), &counted.reader))
    });
    positions.min_by_key(|(position, _)| *position)
}

pub(crate) fn headroom_in(
    log: &PartitionLog,
    position: PositionState,
    rules: &Rules,
    now_ms: i64,
) -> Option<Headroom> {
    let bounds = log.bounds();
    let position =
        CountedPosition::of(position, false, bounds.log_end).filter(|position| !position.is_unknown())?;
    let next = position.next_offset(bounds.log_start);
    let next = match log.records_at_most(next..bounds.high_watermark) {
        0 => next.max(bounds.high_watermark),
        _ => log.skip_empty_tail(next),
    };
    Some(log.with_pass_view(now_ms, |view| view.headroom(rules, next)))
}
