//! What a cluster forgets between two polls, and Tidemark must not: the offsets of groups, topics that others have
//! deleted, and when records arrived. Pure: a [`TopicMemory`] takes a poll in, and returns what is to be reported.
pub(crate) mod cached;
pub(crate) mod deleted_unread;
mod logs;
mod losses;
pub(crate) mod markers;
pub(crate) mod mirrors;
pub(crate) mod positions;
pub(crate) mod published;
pub(crate) mod purges;
mod reported;

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use tidemark_core::contract::{EventKind, ReaderKind, ReadersPolicy, TopicPolicy};
use tidemark_core::names::format_id;
use tidemark_core::positions::{
    Departures, LostOffsets, SkippedOffsets, UncommittedReader, UncommittedReaders, outlasts_its_offsets,
    released_with_positions,
};
use tidemark_core::remembered::{LogEnds, Remembered};
use tidemark_core::retention::{LastPosition, Membership, Reader, Reading, VanishedGroup};
use tidemark_core::survey::{ReaderLoss, StoppedAt, Survey, TopicSurvey};
use tidemark_core::units::{DAY_MS, MINUTE_MS};
use tidemark_kafka_client::TopicMetadata;

use self::cached::CachedReaders;
use self::logs::LogCheckpoint;
use self::losses::{describe_unread, loss, lost_log_ends, lost_with_topic};
use self::markers::TrailingMarkers;
use self::mirrors::GoneMirrors;
use self::positions::{LastPositions, PolledPositions};
use self::purges::TopicPurges;
use crate::event_facts::TopicEvent;
use crate::observe::arrivals::Arrivals;
use crate::{ClusterState, LogOffsets};

/// How long a process that polls waits for a commit of a group that never had members, ms.
pub(crate) const COMMIT_EXPECTED_MS: i64 = 10 * MINUTE_MS;
/// Positions are stored at least this often within `offsets.retention.minutes`. So the last commit of a group is stored
/// before it expires.
const STORES_UNTIL_EXPIRY: i64 = 4;
/// For so long after a reader last blocked a change, its position is stored although it reads on, ms.
const BLOCKS_FOR_MS: i64 = 10 * MINUTE_MS;
/// Kafka's default of `offsets.retention.minutes`, for brokers that do not report theirs, ms.
const DEFAULT_OFFSETS_RETENTION_MS: i64 = 7 * DAY_MS;

/// How often positions that have only moved are stored, ms. An old one keeps more.
const STORE_INTERVAL_MS: i64 = 3_600_000;
/// The most bytes of JSON for the readers without commits, and the bytes of one beside its name, or of one position.
const MAX_UNCOMMITTED_BYTES: usize = 32 << 10;
const UNCOMMITTED_BYTES: usize = 72;
/// The most partitions with skipped offsets that are stored. One is enough to block a change for all.
const MAX_SKIPPED: usize = 100;

/// How long the commits of a group stand still before it counts as stopped, ms.
fn stopped_after_ms(offsets_retention_ms: Option<i64>) -> i64 {
    well_before_expiry(COMMIT_EXPECTED_MS, offsets_retention_ms)
}

/// How long the commits of a group without members stand at the log end before they are stored, ms. It may be healthy, so
/// this bounds its writes to two a day.
fn idle_after_ms(offsets_retention_ms: Option<i64>) -> i64 {
    well_before_expiry(DAY_MS, offsets_retention_ms)
}

/// The greatest `behindAtMost`, unless no declared reader goes by the arrival of records.
fn longest_delay_ms(policy: &ReadersPolicy) -> Option<i64> {
    let delays = policy.declared.iter().map(|reader| reader.behind_at_most_ms);
    delays.max().filter(|longest_ms| *longest_ms >= 0)
}

fn well_before_expiry(ms: i64, offsets_retention_ms: Option<i64>) -> i64 {
    offsets_retention_ms.map_or(ms, |kept_ms| ms.min(kept_ms / STORES_UNTIL_EXPIRY))
}

/// The memory of the topic with one id. It starts over when another topic has the name.
#[derive(Debug, Default)]
pub struct TopicMemory {
    topic_id: String,
    positions: Arc<LastPositions>,
    uncommitted: UncommittedReaders,
    skipped: Vec<SkippedOffsets>,
    departures: Departures,
    mirrors: GoneMirrors,
    /// By name, when a reader last blocked a change, ms.
    blockers: BTreeMap<String, i64>,
    /// The number of partitions at the last poll that had every log.
    partitions: usize,
    arrivals: Arrivals,
    logs: LogCheckpoint,
    pub(crate) purges: Option<Box<TopicPurges>>,
    restored: Restored,
    /// Whether it has taken in the gone groups of the register.
    has_inherited: bool,
    /// The hash of what was last seen to be stored, and since when, ms.
    stored: Option<(u64, i64)>,
    offsets_retention_ms: Option<i64>,
}

/// Which stored positions a memory has taken in.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Restored {
    #[default]
    Nothing,
    /// The topic has no resource, and the next one may bring further positions.
    Retained,
    Resource,
}

/// A poll, and what is declared of one of its topics.
#[derive(Debug, Clone, Copy)]
pub struct PolledTopic<'a> {
    pub topic: &'a Arc<str>,
    pub state: &'a ClusterState,
    pub policy: &'a ReadersPolicy,
    /// What its resource has stored, if it has one.
    pub stored: Option<&'a Remembered>,
    pub offsets_retention_ms: Option<i64>,
    /// When the poll began and when it ended, ms.
    pub began_ms: i64,
    pub ended_ms: i64,
}

impl<'p> PolledTopic<'p> {
    /// A poll that is taken to have had no duration, of a topic of which nothing is stored.
    pub fn at(topic: &'p Arc<str>, state: &'p ClusterState, policy: &'p ReadersPolicy, now_ms: i64) -> Self {
        Self {
            topic,
            state,
            policy,
            stored: None,
            offsets_retention_ms: None,
            began_ms: now_ms,
            ended_ms: now_ms,
        }
    }

    /// The readers that the cluster shows.
    fn readers(&self) -> Vec<Reader> {
        self.state
            .with_last_read_checked(self.state.shown_readers(self.topic), self.topic, self.policy)
    }

    pub(crate) fn positions<'a>(
        &'a self,
        readers: &'a [Reader],
        logs: &'a [(i32, LogOffsets)],
    ) -> PolledPositions<'a> {
        let metadata = self.state.metadata(self.topic);
        let partitions = metadata.map(|found| found.partitions.len());
        PolledPositions {
            readers,
            groups: &self.state.groups,
            topic: self.topic,
            metadata,
            logs,
            policy: self.policy,
            offsets_retention_ms: self.offsets_retention_ms,
            has_all_since_ms: (partitions == Some(logs.len())).then_some(self.began_ms),
            now_ms: self.ended_ms,
        }
    }
}

/// What has gone since the poll before.
#[derive(Debug, Default)]
pub struct TopicNews {
    pub events: Vec<TopicEvent>,
    /// What groups that have vanished have lost.
    pub of_vanished: Vec<ReaderLoss>,
    /// What went with the topic. It is among the events.
    pub with_topic: Vec<ReaderLoss>,
    /// Where an earlier process has left the groups that had stopped.
    pub recalled: Vec<StoppedAt>,
    /// The offsets that logs have lost from their ends. They are among the events.
    pub cut_offsets: u64,
    /// Whether the topic is gone, or is another one.
    pub has_ended: bool,
    /// Whether a topic that was known is gone, and was not deleted here.
    pub is_deleted_outside: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeletedBy {
    /// Its check has covered the groups that the cluster still showed.
    Tidemark,
    Others,
}

impl TopicMemory {
    /// What counts until a poll takes `stored` in, with the readers that were `known` while the topic had no resource.
    pub fn restored(known: Option<&Self>, stored: &Remembered, policy: &ReadersPolicy) -> Self {
        let (mut memory, id) = (Self::default(), stored.topic_id.as_deref());
        if let Some(known) = known.filter(|known| known.is_retained() && known.topic_id() == id) {
            memory.positions = Arc::clone(&known.positions);
            memory.uncommitted = known.uncommitted.clone();
            memory.skipped = known.skipped.clone();
            memory.departures = known.departures.clone();
        }
        memory.restore(stored, policy);
        memory
    }

    fn restore(&mut self, stored: &Remembered, policy: &ReadersPolicy) {
        let id = stored.topic_id.as_ref();
        if let Some(id) = id.filter(|id| self.topic_id.is_empty() || self.topic_id == **id) {
            self.topic_id.clone_from(id);
            Arc::make_mut(&mut self.positions).restore(stored, policy);
            for reader in &stored.uncommitted {
                if !self.uncommitted.contains(reader.kind, &reader.name) {
                    self.uncommitted.0.push(reader.clone());
                }
            }
            for one in &stored.skipped {
                if !self.skipped.contains(one) {
                    self.skipped.push(one.clone());
                }
            }
            if self.departures.is_empty() {
                self.departures = Departures::restored(stored.departures.clone());
            }
            if !stored.log_ends.is_empty() {
                self.arrivals = Arrivals(stored.log_ends.clone());
            }
        }
    }

    pub(crate) fn is_restored(&self) -> bool {
        self.restored == Restored::Resource
    }

    pub(crate) fn is_retained(&self) -> bool {
        self.restored == Restored::Retained
    }

    /// Whether nothing of `stored` is still to be restored.
    pub(crate) fn includes(&self, stored: &Remembered) -> bool {
        let is_known = |one: &UncommittedReader| self.uncommitted.contains(one.kind, &one.name);
        let has_all = || self.positions.includes(stored) && stored.uncommitted.iter().all(is_known);
        self.is_restored() || stored.topic_id.is_none() || (self.is_retained() && has_all())
    }

    /// The id that the topic had at the last poll.
    pub fn topic_id(&self) -> Option<&str> {
        Some(self.topic_id.as_str()).filter(|id| !id.is_empty())
    }

    pub fn observe(&mut self, poll: PolledTopic<'_>) -> TopicNews {
        let PolledTopic { topic, state, .. } = poll;
        let mut news = TopicNews::default();
        // A broker that lags may have an earlier topic of this name, or none yet.
        let is_confirmed = !state.groups.is_unconfirmed();
        let id = state.metadata(topic).map(|metadata| format_id(metadata.id));
        if let Some(stored) = poll.stored.filter(|_| !self.is_restored()) {
            let ids = stored.declared_topic_id.as_ref().zip(id.as_ref());
            // With stored positions the loss is reported in figures.
            if is_confirmed && ids.is_some_and(|(was, is)| was != is) && !stored.has_positions() {
                let message = format!(
                    "{topic}: another client deleted the topic and created it anew while Tidemark was not running; \
                     whether it had unread records is unknown"
                );
                news.events.push(lost_with_topic(message, &[]));
            }
            if !self.includes(stored) {
                self.restore(stored, poll.policy);
            }
            self.restore_logs(poll, stored, &mut news);
            self.restored = Restored::Resource;
        }
        let is_deleted = state.topics.contains_key(topic) && state.lacks(topic);
        if is_confirmed && (is_deleted || id.as_ref().is_some_and(|id| *id != self.topic_id)) {
            news.is_deleted_outside = !self.topic_id.is_empty();
            news.recalled.clear();
            self.end(topic, poll.policy, DeletedBy::Others, &mut news);
            self.topic_id = id.clone().unwrap_or_default();
        }
        self.offsets_retention_ms = poll.offsets_retention_ms.or(self.offsets_retention_ms);
        if is_confirmed && id.is_some() {
            let lost = self.logs.follow_poll(state, topic);
            news.cut_offsets = lost.values().map(|one| one.end.abs_diff(one.start)).sum();
            news.events
                .extend((!lost.is_empty()).then(|| lost_log_ends(topic, lost)));
        }
        // A group that may be hidden has not vanished.
        if !state.groups.may_hide_groups() && id.is_some() {
            self.observe_readers(poll, &mut news);
        } else if id.as_ref() == Some(&self.topic_id) {
            let (readers, logs) = (poll.readers(), state.logs_of(topic));
            Arc::make_mut(&mut self.positions).widen(poll.positions(&readers, &logs));
        }
        news
    }

    /// Takes in what an earlier process has seen of the logs, unless this one has followed them itself.
    fn restore_logs(&mut self, poll: PolledTopic<'_>, stored: &Remembered, news: &mut TopicNews) {
        if let Some(seen) = stored.logs.as_ref().filter(|_| self.logs.is_blank()) {
            if self.topic_id.is_empty() {
                self.topic_id.clone_from(&seen.topic_id);
            }
            if self.topic_id == seen.topic_id {
                self.logs = LogCheckpoint::restored(seen);
            }
        }
        // Releases that store no logs have stored moving groups as stopped for up to an hour.
        if self.is_retained() || stored.logs.is_none() || stored.topic_id.as_ref() != Some(&self.topic_id) {
            return;
        }
        news.recalled.extend(stored.stopped_positions().map(|one| {
            let position = Reading::named(ReaderKind::Group, &one.group, poll.policy).next_offset(one.offset);
            StoppedAt {
                topic: poll.topic.to_string(),
                group: one.group.clone(),
                partition: one.partition,
                position,
                unread: self.logs.markers.next_record(one.partition, position)..one.end,
            }
        }));
    }

    /// What is known of the markers of the topic with this id. Before the first poll, what is `stored` counts.
    pub(crate) fn markers(
        known: Option<&Self>,
        stored: &Remembered,
        id: &str,
    ) -> Option<Arc<TrailingMarkers>> {
        match known.filter(|known| !known.logs.is_blank()) {
            Some(known) => (known.topic_id == id).then(|| Arc::clone(&known.logs.markers)),
            None => {
                let seen = stored.logs.as_ref().filter(|seen| seen.topic_id == id);
                seen.map(|seen| Arc::new(TrailingMarkers::restored(seen)))
            }
        }
    }

    /// Takes in a poll of a topic that waits for its next resource. Nothing guards it, so no deletion is reported.
    pub(crate) fn observe_retained(&mut self, poll: PolledTopic<'_>, stored: &Remembered) -> TopicNews {
        if self.restored == Restored::Nothing {
            self.restore(stored, poll.policy);
        }
        (self.restored, self.purges) = (Restored::Retained, None);
        let mut events = self.observe(poll).events;
        events.retain(|event| event.kind == EventKind::ReaderVanished);
        TopicNews {
            events,
            ..TopicNews::default()
        }
    }

    fn observe_readers(&mut self, poll: PolledTopic<'_>, news: &mut TopicNews) {
        let PolledTopic {
            topic, state, policy, ..
        } = poll;
        let (readers, logs) = (poll.readers(), state.logs_of(topic));
        let polled = poll.positions(&readers, &logs);
        if polled.has_all_since_ms.is_some() {
            self.partitions = logs.len();
            let ends = LogEnds {
                at_ms: poll.ended_ms,
                offsets: logs.iter().map(|(_, log)| log.high_watermark).collect(),
                epochs: state
                    .metadata(topic)
                    .into_iter()
                    .flat_map(|found| found.partitions.values().map(|one| one.leader_epoch))
                    .collect(),
            };
            match longest_delay_ms(policy) {
                Some(longest_ms) => self.arrivals.observe(ends, longest_ms),
                None => self.arrivals.observe_ahead(ends),
            }
        }
        let log = |partition| state.offsets(topic, partition);
        self.mirrors.remember(&mut self.uncommitted, &readers, log);
        self.follow_uncommitted(&readers, policy, poll.ended_ms);
        let is_live =
            |group: &Reader| state.groups.membership(group.kind, &group.name, topic) == Membership::Live;
        let is_remembered = |group: &str| self.uncommitted.contains(ReaderKind::Group, group);
        let log_end = |partition| Some(log(partition)?.end);
        self.departures
            .observe(&readers, (is_live, is_remembered), log_end, poll.ended_ms);
        // A survey reports the losses of a mirror that runs.
        let is_reported = |name: &str| {
            let kind = ReaderKind::Mirror;
            let is_shown = readers.iter().any(|one| one.kind == kind && *one.name == *name);
            (!is_shown || self.mirrors.is_silent(kind, name)) && !policy.ignores(name)
        };
        let of_mirrors = mirrors::losses(topic, &self.uncommitted, is_reported, log);
        self.mirrors
            .follow_log_starts(&mut self.uncommitted, log, poll.ended_ms);
        self.follow_skipped(polled, news);
        let positions = Arc::make_mut(&mut self.positions);
        positions.skip_deleted_markers(polled, &self.logs.markers);
        let found = positions.observe(polled);
        for ((group, cause), positions) in &found.vanished {
            let has_unread = |last: &LastPosition| {
                let unread = log(last.partition).map(|log| log.end - last.unread..log.end);
                unread.is_none_or(|unread| self.logs.markers.leave_records_in(last.partition, &unread))
            };
            if !positions.iter().any(has_unread) {
                Arc::make_mut(&mut self.positions).forget_released(group, positions);
                continue;
            }
            let vanished = VanishedGroup {
                topic,
                group,
                cause: *cause,
                positions,
            };
            let message = match found.bounded.contains(group) {
                true => format!("by the lower bounds that were stored of its positions, {vanished}"),
                false => vanished.to_string(),
            };
            let event = TopicEvent::of_reader(EventKind::ReaderVanished, group, message);
            news.events.push(event);
        }
        let uncommitted = self.uncommitted.forget_ignored(&readers, policy);
        let groups = found
            .ignored
            .into_iter()
            .map(|(name, next)| (ReaderKind::Group, name.to_string(), next));
        let others = uncommitted
            .iter()
            .map(|one| (one.kind, one.name.clone(), one.next_offsets()));
        for (kind, name, next) in groups.chain(others) {
            let message = released_with_positions(topic, (kind, &name), next, policy);
            let event = TopicEvent::of_reader(EventKind::Released, &name, message);
            news.events.push(event);
        }
        news.of_vanished = found
            .lost
            .into_iter()
            .filter(|((_, partition), lost)| self.logs.markers.leave_records_in(*partition, &lost.offsets))
            .map(|(key, lost)| loss(topic, key, lost))
            .chain(of_mirrors)
            .collect();
    }

    /// Notes and reports the groups that have gone on at the end of a log.
    fn follow_skipped(&mut self, poll: PolledPositions<'_>, news: &mut TopicNews) {
        let (positions, markers) = (&self.positions, &self.logs.markers);
        let [kept, mut new] = positions.skipped_in(&self.skipped, poll);
        let was_overtaken = |one: &SkippedOffsets| positions.has_commit(&one.group, one.partition);
        new.retain(|one| {
            // A group that runs is past the marker at its commit.
            let lost = positions
                .least_next(&one.group, one.partition, poll.policy)
                .unwrap_or(0)..one.next;
            markers.leave_records_in(one.partition, &(one.next..positions.last_end(one.partition)))
                && (!was_overtaken(one) || markers.leave_records_in(one.partition, &lost))
        });
        for (group, one) in BTreeMap::from_iter(new.iter().map(|one| (&one.group, one))) {
            let kind = if was_overtaken(one) {
                EventKind::HeadroomLow
            } else {
                EventKind::ReaderVanished
            };
            let message = SkippedOffsets::describe(&new, poll.topic, group, poll.policy);
            news.events
                .extend(message.map(|message| TopicEvent::of_reader(kind, group, message)));
        }
        self.skipped = [kept, new].concat();
    }

    fn follow_uncommitted(&mut self, readers: &[Reader], policy: &ReadersPolicy, now_ms: i64) {
        self.blockers
            .retain(|_, at_ms| now_ms.abs_diff(*at_ms) < BLOCKS_FOR_MS.unsigned_abs());
        self.uncommitted.follow(readers, now_ms);
        for reader in readers {
            // A service may crash before its first commit, and the cluster then forgets its subscription.
            let is_new_group = reader.kind == ReaderKind::Group
                && !self.positions.contains(&reader.name)
                && !policy.ignores(&reader.name);
            if is_new_group || self.blockers.contains_key(&*reader.name) {
                self.uncommitted.remember(reader, policy, now_ms);
            } else if reader.kind == ReaderKind::Mirror && !self.mirrors.is_silent(reader.kind, &reader.name)
            {
                // It never commits, so it would be stored for as long as it runs.
                self.uncommitted
                    .0
                    .retain(|known| !known.is(reader.kind, &reader.name));
            }
        }
    }

    /// Forgets the readers without commits that have been gone for as long as offsets last. The time has to be trusted.
    pub fn expire(&mut self, now_ms: i64) {
        let kept_ms = self.offsets_retention_ms.unwrap_or(DEFAULT_OFFSETS_RETENTION_MS);
        let is_silent = |one: &mut UncommittedReader| self.mirrors.is_silent(one.kind, &one.name);
        let silent = Vec::from_iter(self.uncommitted.0.extract_if(.., is_silent));
        self.uncommitted.expire(now_ms, kept_ms);
        self.uncommitted.0.extend(silent);
    }

    /// These readers block a change or trim. Returns whether [`Self::add_blockers`] needs a poll for any of them.
    pub(crate) fn note_blockers<'a>(
        &mut self,
        readers: impl Iterator<Item = (ReaderKind, &'a str)>,
        policy: &ReadersPolicy,
        now_ms: i64,
    ) -> bool {
        let mut needs_poll = false;
        for (kind, name) in readers {
            let is_new = self.blockers.insert(name.to_owned(), now_ms).is_none();
            let is_known = self.positions.contains(name) || self.uncommitted.contains(kind, name);
            needs_poll |= is_new
                && !is_known
                && !matches!(kind, ReaderKind::Declared | ReaderKind::Required)
                && outlasts_its_offsets(kind, name, false, policy);
        }
        needs_poll
    }

    /// Takes in the positions of the readers that block a change, without waiting for the next regular poll.
    pub(crate) fn add_blockers(&mut self, poll: PolledTopic<'_>) {
        let id = poll
            .state
            .metadata(poll.topic)
            .map(|metadata| format_id(metadata.id));
        let is_known = |id: &String| self.topic_id.is_empty() || *id == self.topic_id;
        let Some(id) = id
            .filter(is_known)
            .filter(|_| !poll.state.groups.may_hide_groups())
        else {
            return;
        };
        self.topic_id = id;
        let (readers, logs) = (poll.readers(), poll.state.logs_of(poll.topic));
        for reader in readers
            .iter()
            .filter(|reader| self.blockers.contains_key(&*reader.name))
        {
            self.uncommitted.remember(reader, poll.policy, poll.ended_ms);
            if reader.kind == ReaderKind::Group {
                Arc::make_mut(&mut self.positions).add(reader, poll.positions(&readers, &logs));
            }
        }
    }

    /// Tidemark is about to add partitions to this topic, perhaps before any poll has shown it.
    pub(crate) fn note_partitions(&mut self, metadata: &TopicMetadata) {
        let id = format_id(metadata.id);
        if self.topic_id.is_empty() || self.topic_id == id {
            self.topic_id = id;
            let count = i32::try_from(metadata.partitions.len()).unwrap_or(i32::MAX);
            Arc::make_mut(&mut self.positions).note_partitions(count);
        }
    }

    /// Starts over, and reports what the groups had not read of the topic. They may have read on since the last poll.
    pub fn end(&mut self, topic: &str, policy: &ReadersPolicy, by: DeletedBy, news: &mut TopicNews) {
        let mut former = std::mem::take(self);
        (self.restored, self.stored) = (former.restored, former.stored);
        self.offsets_retention_ms = former.offsets_retention_ms;
        if by == DeletedBy::Tidemark {
            Arc::make_mut(&mut former.positions).keep_gone();
        }
        let mut unread = former.positions.unread(policy);
        unread.retain(|((_, partition), offsets)| former.logs.markers.leave_records_in(*partition, offsets));
        for (key, offsets) in unread {
            let lost = LostOffsets {
                offsets,
                is_certain: false,
            };
            news.with_topic.push(loss(topic, key, lost));
        }
        if let Some(unread) = describe_unread(&news.with_topic) {
            let message = match by {
                DeletedBy::Tidemark => {
                    format!("{topic}: the topic was deleted with {unread} before it vanished")
                }
                DeletedBy::Others => format!(
                    "{topic}: another client deleted the topic; when it was last polled, it had {unread}"
                ),
            };
            news.events.push(lost_with_topic(message, &news.with_topic));
        }
        if let Some(mut purges) = former.purges {
            news.events.extend(purges.take_events(topic, true));
        }
        news.has_ended = true;
    }

    /// The parts of a loss that are to be reported.
    pub(crate) fn unreported(&mut self, loss: &ReaderLoss, is_compacted: bool) -> Vec<ReaderLoss> {
        self.logs.unreported(loss, is_compacted)
    }

    /// Forgets the reported losses that readers have moved past, by a survey that hides none.
    pub(crate) fn forget_passed_losses(&mut self, topic: &TopicSurvey, policy: &ReadersPolicy) {
        let is_remembered =
            |kind, name: &str| self.positions.contains(name) || self.uncommitted.contains(kind, name);
        let remembered_next = |group: &str, partition| self.positions.least_next(group, partition, policy);
        self.logs.forget_passed(topic, is_remembered, remembered_next);
    }

    /// Takes from a survey what no poll shows: the markers at the log ends, and when retention reaches gone readers.
    /// Returns whether there is more to store.
    pub(crate) fn note_survey(&mut self, topic: &TopicSurvey, survey: &Survey) -> bool {
        self.mirrors.note_headrooms(topic, survey.at_ms);
        // The positions are shared with the checks, so a change copies them.
        if self.gone().next().is_some() {
            Arc::make_mut(&mut self.positions).note_headrooms(topic, survey.at_ms);
        }
        self.logs.follow_survey(topic, survey)
    }

    /// The groups of which a commit is gone.
    pub fn gone(&self) -> impl Iterator<Item = &Arc<str>> {
        self.positions.gone()
    }

    /// By declared reader of `policy` and by partition, the offset below which it has read all by its arrival.
    pub(crate) fn arrived(&self, policy: &ReadersPolicy, now_ms: i64) -> BTreeMap<String, Vec<i64>> {
        let arrived = policy.declared.iter().map(|reader| {
            let offsets = reader.unread_since_ms(now_ms).map(|since_ms| {
                let partitions = (0..).take(self.partitions);
                partitions
                    .map(|partition| self.arrivals.arrived_by(partition, since_ms))
                    .collect()
            });
            (reader.name.clone(), offsets.unwrap_or_default())
        });
        arrived.collect()
    }

    /// What every poll and check of the topic is completed with.
    pub(crate) fn cached(&self, policy: &Arc<TopicPolicy>) -> CachedReaders {
        CachedReaders {
            topic_id: self.topic_id.clone(),
            arrivals: self.arrivals.clone(),
            positions: Arc::clone(&self.positions),
            uncommitted: self.uncommitted.clone(),
            skipped: self.skipped.clone(),
            departures: self.departures.left.clone(),
            mirrors: self.mirrors.clone(),
            policy: Arc::clone(policy),
            offsets_retention_ms: self.offsets_retention_ms,
        }
    }

    /// The readers without commits, with as many of their positions as fit.
    fn uncommitted_to_store(&self) -> UncommittedReaders {
        let (mut stored, mut room) = (self.uncommitted.clone(), MAX_UNCOMMITTED_BYTES);
        stored.0.retain_mut(|reader| {
            room = room.saturating_sub(UNCOMMITTED_BYTES + reader.name.len());
            reader.positions.truncate(room / UNCOMMITTED_BYTES);
            room -= reader.positions.len() * UNCOMMITTED_BYTES;
            !reader.positions.is_empty()
        });
        stored
    }

    /// What is to be stored: what is `stored` already while that is recent enough. The ends of logs cause a write only
    /// for a topic that `has_topic`, because each write of a KafkaTopic wakes Strimzi and GitOps tools.
    pub fn due(
        &mut self,
        stored: &Remembered,
        policy: &ReadersPolicy,
        (has_topic, trims): (bool, bool),
        now_ms: i64,
    ) -> Remembered {
        let logs = self.logs.to_store(&self.topic_id);
        let stored_logs = stored.logs.as_deref();
        let has_reported = stored_logs
            .map(|seen| &seen.reported)
            .filter(|all| !all.is_empty())
            != logs
                .as_ref()
                .map(|seen| &seen.reported)
                .filter(|all| !all.is_empty());
        let mut due = self.positions_due(stored, policy, (trims, has_reported), now_ms);
        let logs = logs.filter(|seen| {
            has_topic || due.has_positions() || !seen.offsets.is_empty() || !seen.reported.is_empty()
        });
        if due != *stored || !logs::is_recent(stored_logs, logs.as_ref()) {
            due.logs = logs.map(Box::new);
        }
        due
    }

    /// The positions that are `stored` last while they keep no fewer records, and show no loss that is forgotten.
    fn positions_due(
        &mut self,
        stored: &Remembered,
        policy: &ReadersPolicy,
        (trims, has_reported): (bool, bool),
        now_ms: i64,
    ) -> Remembered {
        let positions = self
            .positions
            .to_store(policy, |group| trims || self.blockers.contains_key(group));
        // Without a declared reader, arrivals would cause a write every hour for each topic that grows.
        let log_ends = longest_delay_ms(policy).map_or_else(Vec::new, |_| self.arrivals.0.clone());
        let uncommitted = self.uncommitted_to_store();
        let is_empty = positions.is_empty()
            && log_ends.is_empty()
            && uncommitted.0.is_empty()
            && self.skipped.is_empty()
            && self.departures.left.is_empty();
        let skipped = Vec::from_iter(self.skipped.iter().take(MAX_SKIPPED).cloned());
        let topic_id = (!is_empty).then(|| self.topic_id.clone());
        // What an earlier process has stored is no older than the last sighting in it.
        let sightings = stored.group_times.iter().filter_map(|times| times.last_seen_ms);
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(stored);
        let stored_ms = match self.stored {
            Some((seen, since_ms)) if seen == hash => since_ms,
            Some(_) => now_ms,
            None => sightings.max().unwrap_or(i64::MIN),
        };
        self.stored = Some((hash, stored_ms));
        // The next process takes what is deleted beyond a stopped group for possibly lost.
        let has_resumed = stored.stopped_positions().any(|then| {
            let now = positions
                .exact
                .binary_search_by_key(&(&then.group, then.partition), |now| (&now.group, now.partition));
            let has_moved = now
                .ok()
                .and_then(|index| positions.exact.get(index))
                .is_some_and(|now| now.offset != then.offset);
            has_moved && (trims || then.offset < self.positions.start(then.partition))
        });
        // A group that was reset to an earlier offset has more to lose than is stored.
        let keeps_enough = topic_id == stored.topic_id
            && !has_reported
            && !has_resumed
            && log_ends.is_empty() == stored.log_ends.is_empty()
            && skipped == stored.skipped
            && self.departures.left == stored.departures
            && positions.have_only_advanced(stored)
            && uncommitted.have_only_advanced(&stored.uncommitted);
        let interval_ms = well_before_expiry(STORE_INTERVAL_MS, self.offsets_retention_ms);
        if keeps_enough && now_ms.abs_diff(stored_ms) < interval_ms.unsigned_abs() {
            return stored.clone();
        }
        Remembered {
            topic_id,
            positions: positions.exact,
            position_bounds: positions.bounds,
            partitions: positions.partitions,
            leader_epochs: positions.leader_epochs,
            group_times: positions.times,
            uncommitted: uncommitted.0,
            skipped,
            departures: self.departures.left.clone(),
            log_ends,
            ..stored.clone()
        }
    }
}
