//! Which groups of a topic run and which have stopped, by their members and by what was seen of their commits.
use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tidemark_broker::groups::coordinator::readers::GroupReader;
use tidemark_core::contract::ReaderKind;
use tidemark_core::retention::{Activities, CommitMoves, GroupProgress, GroupSighting, Membership, Reading};
use tidemark_core::telemetry::clock::Clock;
use uuid::Uuid;

use crate::topics::catalog::{Snapshot, TopicState};
use crate::topics::commits::offsets;
use crate::topics::record::TopicRecord;

/// By group of one topic, the sum of its offsets and its progress.
type SeenGroups = HashMap<Arc<str>, (i64, GroupProgress)>;

/// What the engine has seen of the commits of groups since its start.
#[derive(Debug, Default)]
pub(crate) struct SeenCommits {
    moves: Mutex<CommitMoves>,
    by_topic: Mutex<HashMap<Uuid, SeenGroups>>,
    /// When the first topic was observed, ms.
    since_ms: OnceLock<i64>,
}

impl SeenCommits {
    /// Forgets all other topics.
    pub fn retain(&self, topics: &Snapshot) {
        self.moves.lock().retain(|topic| topics.by_name(topic).is_some());
        self.by_topic.lock().retain(|id, _| topics.by_id(*id).is_some());
    }

    /// Notes the commits of the `groups` of a topic.
    pub(super) fn note(&self, topic: &TopicState, groups: &[GroupReader], clock: &dyn Clock) {
        let commits = groups.iter().filter(|group| !group.is_live()).map(|group| {
            let offsets = group.committed.values().map(|commit| commit.offset);
            (Arc::clone(&group.group), offsets)
        });
        let now = clock.monotonic();
        self.moves.lock().observe(&topic.record.name, commits, now);
        self.follow_groups(topic, groups, clock);
    }

    pub(super) fn is_moving(&self, topic: &TopicState, group: &str, clock: &dyn Clock) -> bool {
        let now = clock.monotonic();
        self.moves.lock().is_moving(&topic.record.name, group, now)
    }

    /// Notes the progress of the `groups` of a topic, and returns the activity of each.
    pub(super) fn follow_groups(
        &self,
        topic: &TopicState,
        groups: &[GroupReader],
        clock: &dyn Clock,
    ) -> Activities {
        let (record, now_ms) = (&topic.record, clock.wall_ms());
        let since_ms = *self.since_ms.get_or_init(|| now_ms);
        let logs = Vec::from_iter((0..record.partitions).map(|partition| offsets(topic, partition)));
        let mut by_topic = self.by_topic.lock();
        let before = by_topic.remove(&record.id).unwrap_or_default();
        let (mut seen, mut activities) = (SeenGroups::new(), Vec::new());
        for group in groups {
            let (sum, committed_ms) = commits(group, record.id);
            let known = before.get(&group.group);
            let has_advanced = known.is_some_and(|(earlier, _)| sum > *earlier);
            let sighting = GroupSighting {
                membership: match self.is_moving(topic, &group.group, clock) {
                    true => Membership::Live,
                    false => membership(group),
                },
                has_unread: has_unread(group, record, &logs),
                has_advanced,
                advanced_ms: committed_ms.filter(|_| has_advanced || known.is_none()),
            };
            let earlier = match known {
                Some((_, progress)) => *progress,
                None if committed_ms.is_some_and(|ms| ms < since_ms) => GroupProgress::RECALLED,
                None => GroupProgress::default(),
            };
            let progress = earlier.after(sighting, now_ms);
            seen.insert(Arc::clone(&group.group), (sum, progress));
            let activity = progress.activity(sighting.membership, now_ms);
            activities.push((Arc::clone(&group.group), activity));
        }
        by_topic.extend((!seen.is_empty()).then_some((record.id, seen)));
        Activities {
            by_group: activities.into_iter().collect(),
        }
    }
}

/// The sum of the offsets of a group on the topic with this id, and the time of its last commit there, ms. Expired
/// offsets are among them, so that restoring those is no advance.
fn commits(group: &GroupReader, id: Uuid) -> (i64, Option<i64>) {
    let former = group
        .former
        .iter()
        .filter(|(partition, _)| !group.committed.contains_key(partition));
    let commits = group
        .committed
        .values()
        .chain(former.map(|(_, former)| &former.last));
    commits
        .filter(|commit| commit.is_on(id))
        .fold((0, None), |(sum, last_ms), commit| {
            (
                commit.offset.saturating_add(sum),
                last_ms.max(Some(commit.commit_ms)),
            )
        })
}

/// `logs` has the offsets of each partition that is online.
fn has_unread(group: &GroupReader, record: &TopicRecord, logs: &[Option<Range<i64>>]) -> bool {
    let reading = Reading::named(ReaderKind::Group, &group.group, &record.readers);
    let reader = group.reader(record.id, record.partitions);
    let mut positions = reader.positions.iter().zip(logs);
    positions.any(|(position, log)| {
        position
            .state
            .may_have_unread(reading, log.clone().unwrap_or(0..i64::MAX))
    })
}

fn membership(group: &GroupReader) -> Membership {
    if group.subscribed || (group.is_live() && !group.subscribed_last) {
        Membership::Live
    } else if group.subscribed_last || group.committed.is_empty() {
        Membership::Left
    } else {
        Membership::Job
    }
}
