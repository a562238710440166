//! What a manager knows from earlier polls, and a new poll cannot show.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{ReaderKind, ReadersPolicy, TopicPolicy};
use tidemark_core::names::format_id;
use tidemark_core::positions::{Departure, SkippedOffsets, UncommittedReaders};
use tidemark_core::retention::Reader;

use super::PolledTopic;
use super::mirrors::GoneMirrors;
use super::positions::LastPositions;
use crate::observe::arrivals::Arrivals;
use crate::observe::state::ClusterState;

/// What is known of one topic, also from the polls of an earlier process.
#[derive(Debug)]
pub(crate) struct CachedReaders {
    pub topic_id: String,
    pub arrivals: Arrivals,
    pub positions: Arc<LastPositions>,
    pub uncommitted: UncommittedReaders,
    pub skipped: Vec<SkippedOffsets>,
    pub departures: Vec<Departure>,
    pub mirrors: GoneMirrors,
    /// The policy by which the positions are read.
    pub policy: Arc<TopicPolicy>,
    pub offsets_retention_ms: Option<i64>,
}

impl CachedReaders {
    /// Completes a poll, if the topic still has the same id. Call it before declared readers are located.
    pub(crate) fn add_to(&self, state: &mut ClusterState, topic: &Arc<str>, now_ms: i64) {
        state.groups.gone.entry(Arc::clone(topic)).or_default();
        let found = state
            .metadata(topic)
            .filter(|found| self.topic_id == format_id(found.id));
        let Some(partitions) = found.map(|found| found.partitions.len()) else {
            return;
        };
        for (group, partition, commit) in self.positions.truncated() {
            state.groups.mark_truncated(topic, group, partition, commit);
        }
        if !self.arrivals.0.is_empty() {
            state
                .groups
                .arrivals
                .insert(Arc::clone(topic), self.arrivals.clone());
        }
        let poll = PolledTopic {
            offsets_retention_ms: self.offsets_retention_ms,
            ..PolledTopic::at(topic, state, &self.policy.readers, now_ms)
        };
        let (readers, logs) = (state.groups.readers(topic, partitions), state.logs_of(topic));
        let skipped = self
            .positions
            .skipped_in(&self.skipped, poll.positions(&readers, &logs))
            .concat();
        let mut gone = self
            .positions
            .unshown_in(poll.positions(&readers, &logs), partitions);
        let (mut uncommitted, log) = (self.uncommitted.clone(), |partition| {
            state.offsets(topic, partition)
        });
        self.mirrors.follow_log_starts(&mut uncommitted, log, now_ms);
        // Each check applies its own policy.
        let mut assigned = uncommitted.as_gone(partitions, &ReadersPolicy::default(), log);
        let mut groups = BTreeSet::from_iter(self.uncommitted.groups().map(str::to_owned));
        for reader in assigned.iter_mut().filter(|one| one.kind == ReaderKind::Group) {
            if let Some(expired) = gone.iter().find(|one| one.name == reader.name)
                && keep_expired_commits(reader, expired)
            {
                groups.remove(&*reader.name);
            }
        }
        gone.extend(assigned);
        state.groups.gone.insert(Arc::clone(topic), gone);
        let inherited = Vec::from_iter(self.positions.inherited());
        state
            .groups
            .inherited
            .extend((!inherited.is_empty()).then(|| (Arc::clone(topic), inherited)));
        state.groups.uncommitted.insert(Arc::clone(topic), groups);
        state
            .groups
            .returned
            .insert(Arc::clone(topic), self.positions.returned().collect());
        state
            .groups
            .skipped
            .extend((!skipped.is_empty()).then(|| (Arc::clone(topic), skipped)));
        if !self.departures.is_empty() {
            state
                .groups
                .departures
                .insert(Arc::clone(topic), self.departures.clone());
        }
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
