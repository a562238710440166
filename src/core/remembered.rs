//! What a Kafka cluster forgets about a topic, and Tidemark must not.
use std::collections::BTreeSet;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::contract::Acceptances;
use crate::positions::{Departure, SkippedOffsets, UncommittedReader};
use crate::probation::Probation;
use crate::seen_logs::SeenLogs;
use crate::settings::{Overrides, shared};
use crate::telemetry::new_losses::NewLoss;

/// The most positions that are stored of one topic. A list that is this long may lack some.
pub const MOST_STORED_POSITIONS: usize = 1_000;

/// What is remembered of a topic of a Kafka cluster over a restart.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Remembered {
    /// The declared settings that decide what is deleted, as they were last applied.
    #[serde(default, skip_serializing_if = "Overrides::is_empty", with = "shared")]
    #[schemars(with = "Overrides")]
    pub applied: Arc<Overrides>,
    /// The brokers' defaults of the main limits, as they were last checked.
    #[serde(default, skip_serializing_if = "Overrides::is_empty", with = "shared")]
    #[schemars(with = "Overrides")]
    pub defaults: Arc<Overrides>,
    /// The minAge that was last in force, in ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_age_ms: Option<i64>,
    /// Whether the topic was compacted and has had no limit since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_compacted: bool,
    /// Whether the pending change was blocked because no reader was known. Only a required or declared reader
    /// lets it go on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub change_awaits_reader: bool,
    /// Whether the pending deletion was blocked because no reader was known.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deletion_awaits_reader: bool,
    /// The values of the annotation tidemark.dev/accept-loss that cover the pending change, or are spent.
    #[serde(default, skip_serializing_if = "Acceptances::is_empty")]
    pub acceptances: Acceptances,
    /// The id that the topic had when its Topic was last valid. No other topic of that name is deleted for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub declared_topic_id: Option<String>,
    /// The id of the topic that the positions are on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic_id: Option<String>,
    /// Where groups were last seen, up to an hour ago. With trim it has all groups, and otherwise those that have
    /// stopped, block a change, are gone, or are beyond the end of the log.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MOST_STORED_POSITIONS))]
    pub positions: Vec<RememberedPosition>,
    /// Bounds that replace the positions where those are too many, with one entry for each state of the commits.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 3))]
    pub position_bounds: Vec<PositionBounds>,
    /// The number of partitions that the topic had when the positions were stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partitions: Option<i32>,
    /// By partition, the leader epoch in which those positions were seen, or -1.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub leader_epochs: Vec<i32>,
    /// When the groups of those positions were last seen, and when they last committed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub group_times: Vec<GroupTimes>,
    /// The readers without a commit: groups that were assigned the topic, and others that have blocked a change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uncommitted: Vec<UncommittedReader>,
    /// The offsets that groups may have skipped within the last day.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<SkippedOffsets>,
    /// The partitions that groups have left without a commit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub departures: Vec<Departure>,
    /// With declared readers, where the logs ended at some moments, the earliest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub log_ends: Vec<LogEnds>,
    /// With trim, the time until which a clock that jumped ahead is in doubt, in ms since 1970 by that clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_doubted_until_ms: Option<i64>,
    /// What was seen of the logs, and which losses were reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub logs: Option<Box<SeenLogs>>,
    /// The settings that decide what is deleted, after a lowering by another client that was reported and is in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported_lowering: Option<Overrides>,
    /// The losses that have not been scraped for 15 minutes yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub new_losses: Vec<NewLoss>,
    /// The lowerings of the last eight days, each with the overrides of limits from before it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probation: Option<Box<Probation<Overrides>>>,
}

impl Remembered {
    /// Whether the position of any group is remembered.
    pub fn has_positions(&self) -> bool {
        !self.positions.is_empty() || !self.position_bounds.is_empty()
    }

    /// Takes the positions of readers from `other`. They belong to a topic, and not to the resource that declares it.
    #[must_use]
    pub fn with_positions_of(self, other: Self) -> Self {
        Self {
            topic_id: other.topic_id,
            positions: other.positions,
            position_bounds: other.position_bounds,
            partitions: other.partitions,
            leader_epochs: other.leader_epochs,
            group_times: other.group_times,
            uncommitted: other.uncommitted,
            skipped: other.skipped,
            departures: other.departures,
            ..self
        }
    }

    /// Adds the positions that were stored elsewhere of the same topic. Of two, the lower one keeps more.
    #[must_use]
    pub fn and_positions_of(mut self, other: Self) -> Self {
        if self.topic_id.is_none() {
            return self.with_positions_of(other);
        }
        if self.topic_id != other.topic_id {
            return self;
        }
        self.positions.extend(other.positions);
        self.positions.sort_by_cached_key(|one| {
            let is_released = one.standing == CommitState::Released;
            (one.group.clone(), one.partition, is_released, one.offset)
        });
        self.positions
            .dedup_by(|one, other| (&one.group, one.partition) == (&other.group, other.partition));
        add_missing(&mut self.position_bounds, other.position_bounds, PartialEq::eq);
        add_missing(&mut self.group_times, other.group_times, |one, other| {
            one.name == other.name
        });
        add_missing(&mut self.uncommitted, other.uncommitted, |one, other| {
            (one.kind, &one.name) == (other.kind, &other.name)
        });
        add_missing(&mut self.skipped, other.skipped, |one, other| {
            (&one.group, one.partition) == (&other.group, other.partition)
        });
        add_missing(&mut self.departures, other.departures, |one, other| {
            (&one.group, one.partition) == (&other.group, other.partition)
        });
        self.partitions = self.partitions.into_iter().chain(other.partitions).min();
        let partitions = self.leader_epochs.len().max(other.leader_epochs.len());
        self.leader_epochs.resize(partitions, -1);
        for (epoch, other) in self.leader_epochs.iter_mut().zip(other.leader_epochs) {
            if *epoch < 0 || (0..*epoch).contains(&other) {
                *epoch = other;
            }
        }
        self
    }

    /// Keeps the positions whose commit is in a state that `is_kept`.
    pub fn retain_positions(&mut self, is_kept: impl Fn(CommitState) -> bool) {
        self.positions.retain(|position| is_kept(position.standing));
        self.position_bounds.retain(|bounds| is_kept(bounds.standing));
    }

    /// The exact positions of the groups that had stopped or were gone.
    pub fn stopped_positions(&self) -> impl Iterator<Item = &RememberedPosition> {
        let stopped = self
            .group_times
            .iter()
            .filter(|times| times.last_seen_ms.is_some());
        let stopped = BTreeSet::from_iter(stopped.map(|times| times.name.as_str()));
        self.positions.iter().filter(move |one| {
            matches!(one.standing, CommitState::Committed | CommitState::Vanished)
                && one.spread.is_none()
                && one.offset >= 0
                && stopped.contains(one.group.as_str())
        })
    }

    /// The groups whose offsets are gone, and which still count.
    pub fn vanished_groups(&self) -> BTreeSet<&str> {
        let positions = self.positions.iter();
        let exact = positions.filter(|position| position.standing == CommitState::Vanished);
        let bounds = self.position_bounds.iter();
        let bounded = bounds
            .filter(|bounds| bounds.standing == CommitState::Vanished)
            .flat_map(|bounds| &bounds.groups);
        let names = exact.map(|position| &position.group);
        names
            .chain(bounded.map(|group| &group.name))
            .map(String::as_str)
            .collect()
    }
}

fn add_missing<T>(known: &mut Vec<T>, mut others: Vec<T>, is_same: impl Fn(&T, &T) -> bool) {
    others.retain(|other| !known.iter().any(|one| is_same(one, other)));
    known.append(&mut others);
}

/// The times that are known of one group.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GroupTimes {
    /// The id of the group.
    pub name: String,
    /// When a poll last showed the offsets of a group that has stopped or is gone, in ms since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_seen_ms: Option<i64>,
    /// A time before its newest commit, in ms since 1970. Only release 0.6.0 writes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committed_after_ms: Option<i64>,
    /// A time before a commit that has renewed its offsets. Offsets that go soon after it were deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renewed_after_ms: Option<i64>,
    /// Whether it has a UUID for a name and has run more than once, so that it is no throw-away group.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_come_back: bool,
    /// Whether only another process has seen it, and published it on the Kafka cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_inherited: bool,
}

/// Between which offsets some groups were. A partition that the lists lack has no bounds.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PositionBounds {
    /// What has become of their commits.
    pub standing: CommitState,
    /// The groups.
    pub groups: Vec<GroupPartitions>,
    /// By partition, the least offset that any of them had committed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub least: Vec<i64>,
    /// By partition, how far the greatest offset lay above the least.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spreads: Vec<i64>,
    /// By partition, how far the end of the log lay above the least offset.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lags: Vec<i64>,
}

/// The partitions on which a group had committed.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GroupPartitions {
    /// The id of the group.
    pub name: String,
    /// Numbers and ranges, such as 0-11,14.
    pub partitions: String,
}

/// The ends of the logs of a topic at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LogEnds {
    /// The moment, ms since 1970.
    pub at_ms: i64,
    /// The high watermark of each partition.
    pub offsets: Vec<i64>,
    /// The leader epoch of each partition, or -1.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub epochs: Vec<i32>,
}

/// A group on one partition.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RememberedPosition {
    /// The id of the group.
    pub group: String,
    /// The number of the partition.
    pub partition: i32,
    /// What the group had committed, or the least position that it may have had.
    pub offset: i64,
    /// How much greater the position may have been, where it is not known exactly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spread: Option<i64>,
    /// The end of the log when the commit was last seen.
    pub end: i64,
    /// What has become of the commit.
    pub standing: CommitState,
}

/// What has become of a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "Standing")]
pub enum CommitState {
    // The cluster has it.
    Committed,
    // It lay beyond the end of the log, so it says nothing about the records that have come since.
    BeyondEnd,
    // It is gone, and the group still counts.
    Vanished,
    // It is gone, and only the losses of the group are still counted.
    Released,
}
