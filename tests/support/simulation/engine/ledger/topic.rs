//! What the ledger knows of the topic that exists now.
use tidemark_core::contract::{ObservedTopic, ReadersPolicy};

use super::log::{Log, Record};
use super::objections::Certainty;
use super::probation::Probations;
use super::readers::commit_lag;
use crate::engine::limits::{Config, TopicLimits};
use crate::engine::steps::Place;
use crate::engine::{MAX_PARTITIONS, MINUTE_MS};

pub struct Topic {
    /// What the engine showed after the last act.
    pub observed: ObservedTopic,
    pub logs: Vec<Log>,
    pub in_force: TopicLimits,
    /// The limits that a change is compared with: those in force, without what a clamp has lowered.
    pub former: TopicLimits,
    pub promises: Vec<Promise>,
    pub probations: Probations,
    /// Whether the pending change has been blocked for want of a reader. That is certain while it is the reason.
    pub awaits_reader: Option<Certainty>,
    /// Whether another client has changed a setting since the Topic was last in force.
    pub has_drifted: bool,
    /// The partitions that were compacted, and have had no limit since.
    pub tables: [bool; MAX_PARTITIONS],
    /// Whether any partition has ever been compacted.
    pub was_compacted: bool,
    /// The time from which the deletion of its Topic may delete it.
    pub deletable_from_ms: Option<i64>,
    /// Since the last start or edit of `trim`, the slowest position on each partition whenever trim has looked.
    pub trim_looks: Vec<(i64, Vec<i64>)>,
    pub starts_since_trim_edit: u32,
    /// When the safety margin last changed.
    pub margin_since_ms: i64,
}

/// The safety margin after a lowering.
pub struct Promise {
    pub until_ms: i64,
    pub limits: TopicLimits,
    /// The logs as they would be under those former limits.
    pub twins: Vec<Log>,
    /// The ends of the logs at the check.
    pub ends: Vec<i64>,
    /// Whether readers were checked, and no loss has been accepted since. Otherwise the engine only may keep it.
    pub is_binding: bool,
}

pub fn margin_ms(policy: &ReadersPolicy) -> i64 {
    policy.headroom_ms.unwrap_or(5 * MINUTE_MS)
}

impl Topic {
    pub fn new(observed: ObservedTopic) -> Self {
        let limits = Config::from(&observed.in_force).limits();
        Self {
            logs: vec![Log::new(); observed.partitions.len()],
            observed,
            in_force: limits,
            former: limits,
            promises: Vec::new(),
            probations: Probations::default(),
            awaits_reader: None,
            has_drifted: false,
            tables: Default::default(),
            was_compacted: false,
            deletable_from_ms: None,
            trim_looks: Vec::new(),
            starts_since_trim_edit: 0,
            margin_since_ms: 0,
        }
    }

    pub fn append(&mut self, partition: usize, first: Record) {
        self.logs[partition].append(self.in_force[partition], first);
        for promise in &mut self.promises {
            if let Some(twin) = promise.twins.get_mut(partition) {
                twin.append(promise.limits[partition], first);
            }
        }
    }

    /// The partition and record of a place.
    pub fn index_at(&self, place: Place) -> (usize, i64) {
        let partition = place.partition % self.logs.len();
        let offsets = self.logs[partition].offsets();
        (
            partition,
            offsets.start + (offsets.end - offsets.start) * place.percent / 100,
        )
    }

    /// The partition and offset that a group commits when it has read up to a place.
    pub fn commit_at(&self, group: &str, partition: usize, percent: i64) -> (usize, i64) {
        let (_, next) = self.index_at(Place { partition, percent });
        (
            partition,
            0.max(self.logs[partition].position_at(next) - commit_lag(&self.observed.readers_policy, group)),
        )
    }
}

/// The settings that are pending on a topic.
pub fn pending_config(observed: &ObservedTopic) -> Option<Config> {
    observed
        .pending
        .as_ref()
        .filter(|pending| !pending.deletion)
        .map(Config::from)
}
