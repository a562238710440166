//! What a manager knows from earlier polls, and a new poll cannot show.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{ReaderKind, ReadersPolicy, TopicPolicy};
use tidemark_core::positions::{SkippedOffsets, UncommittedReaders};
use tidemark_core::retention::Reader;
use tidemark_log::fs::checkpoints::format_id;

use super::state::ClusterState;
use crate::memory::PolledTopic;
use crate::memory::arrivals::Arrivals;
use crate::memory::mirrors::GoneMirrors;
use crate::memory::positions::LastPositions;
use crate::topic::state::TopicStates;

/// What is known of one topic, also from the polls of an earlier process.
#[derive(Debug)]
pub(crate) struct NotedTopic {
    pub topic_id: String,
    pub arrivals: Arrivals,
    pub positions: Arc<LastPositions>,
    pub uncommitted: UncommittedReaders,
    pub skipped: Vec<SkippedOffsets>,
    pub mirrors: GoneMirrors,
    /// The policy by which the positions are read.
    pub policy: Arc<TopicPolicy>,
    pub offsets_retention_ms: Option<i64>,
}

impl ClusterState {
    /// Adds what is noted of its topics. Call it before declared readers are located.
    pub(crate) fn recall(&mut self, states: &TopicStates, now_ms: i64) {
        let states = states.lock();
        for topic in Vec::from_iter(self.topics.keys().cloned()) {
            if let Some(noted) = states.get(&*topic).and_then(|state| state.noted.as_ref()) {
                self.recall_topic(&topic, noted, now_ms);
            }
        }
    }

    /// Adds what is `noted` of one topic, if that still has the same id.
    pub(crate) fn recall_topic(&mut self, topic: &Arc<str>, noted: &NotedTopic, now_ms: i64) {
        self.groups.gone.entry(Arc::clone(topic)).or_default();
        let found = self
            .metadata(topic)
            .filter(|found| noted.topic_id == format_id(found.id));
        let Some(partitions) = found.map(|found| found.partitions.len()) else {
            return;
        };
        for (group, partition, commit) in noted.positions.truncated() {
            self.groups.doubt(topic, group, partition, commit);
        }
        if !noted.arrivals.0.is_empty() {
            self.groups
                .arrivals
                .insert(Arc::clone(topic), noted.arrivals.clone());
        }
        let poll = PolledTopic {
            offsets_retention_ms: noted.offsets_retention_ms,
            ..PolledTopic::at(topic, self, &noted.policy.readers, now_ms)
        };
        let (readers, logs) = (self.groups.readers(topic, partitions), self.logs_of(topic));
        let activities = noted.positions.activities_in(poll.positions(&readers, &logs));
        let skipped = noted
            .positions
            .skipped_in(&noted.skipped, poll.positions(&readers, &logs))
            .concat();
        let mut gone = noted
            .positions
            .unshown_in(poll.positions(&readers, &logs), partitions);
        let (mut uncommitted, log) = (noted.uncommitted.clone(), |partition| {
            self.offsets(topic, partition)
        });
        noted.mirrors.follow_log_starts(&mut uncommitted, log, now_ms);
        // Each check applies its own policy.
        let mut assigned = uncommitted.as_gone(partitions, &ReadersPolicy::default(), log);
        let mut groups = BTreeSet::from_iter(noted.uncommitted.groups().map(str::to_owned));
        for reader in assigned.iter_mut().filter(|one| one.kind == ReaderKind::Group) {
            if let Some(expired) = gone.iter().find(|one| one.name == reader.name)
                && keep_expired_commits(reader, expired)
            {
                groups.remove(&*reader.name);
            }
        }
        gone.extend(assigned);
        self.groups.gone.insert(Arc::clone(topic), gone);
        self.groups.uncommitted.insert(Arc::clone(topic), groups);
        self.groups.activities.insert(Arc::clone(topic), activities);
        self.groups
            .returned
            .insert(Arc::clone(topic), noted.positions.returned().collect());
        self.groups
            .skipped
            .extend((!skipped.is_empty()).then(|| (Arc::clone(topic), skipped)));
    }

    /// Whether a group is remembered on a topic only by its assignment.
    pub(crate) fn has_never_committed(&self, topic: &str, group: &str) -> bool {
        let groups = self.groups.uncommitted.get(topic);
        groups.is_some_and(|groups| groups.contains(group))
    }

    /// The offsets of a topic that groups may have skipped.
    pub(crate) fn skipped(&self, topic: &str) -> &[SkippedOffsets] {
        self.groups.skipped.get(topic).map_or(&[], Vec::as_slice)
    }

    /// Whether a group may have skipped offsets of a partition.
    pub(crate) fn has_skipped(&self, topic: &str, group: &str, partition: i32) -> bool {
        let mut skipped = self.skipped(topic).iter();
        skipped.any(|one| one.partition == partition && one.group == group)
    }

    /// The `readers` of a topic as a change has to spare them: each group before what it may have skipped.
    pub(crate) fn before_skips(
        &self,
        mut readers: Vec<Reader>,
        topic: &str,
        policy: &ReadersPolicy,
    ) -> Vec<Reader> {
        self.skipped(topic)
            .iter()
            .for_each(|one| one.rewind(&mut readers, policy));
        readers
    }

    /// Whether it has the readers of a topic that are gone. The poll of a command has not.
    pub(crate) fn is_recalled(&self, topic: &str) -> bool {
        self.groups.gone.contains_key(topic)
    }
}

/// A group that joins again and leaves without a commit has still read what lay before its `expired` commits. Its
/// assignment counts only where none of those does. Returns whether any does.
fn keep_expired_commits(assigned: &mut Reader, expired: &Reader) -> bool {
    let positions = assigned.positions.iter_mut().zip(&expired.positions);
    for (position, commit) in positions.filter(|(_, commit)| commit.is_gone()) {
        *position = *commit;
    }
    expired.positions.iter().any(|commit| commit.is_gone())
}
