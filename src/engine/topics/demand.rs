//! What the topics can take of the volume under the settings in force.
use std::collections::HashMap;

use tidemark_core::capacity::VolumeDemand;
use tidemark_core::retention::Rules;
use uuid::Uuid;

use crate::topics::catalog::TopicState;

impl TopicState {
    fn rules(&self) -> impl Iterator<Item = Rules> {
        self.logs().map(|(_, log)| Rules::from(&*log.settings()))
    }

    pub(crate) fn has_size_limit(&self) -> bool {
        self.rules().any(|rules| rules.size_limit_bytes().is_some())
    }
}

/// The sum over all topics. It follows each change, so that a request about one topic visits no other.
#[derive(Debug, Clone, Default)]
pub(super) struct TotalDemand {
    /// What each topic has added. Its logs have their next settings before it is removed.
    by_topic: HashMap<Uuid, VolumeDemand>,
    /// The sums are wide, because one that had saturated could not be reduced again.
    worst_case_bytes: i128,
    segment_bytes: i128,
    unlimited_partitions: u32,
}

impl TotalDemand {
    pub fn add(&mut self, topic: &TopicState) {
        let demand = topic.rules().fold(VolumeDemand::default(), |demand, rules| {
            demand.with_partition(rules.size_limit_bytes(), rules.segment_bytes)
        });
        self.worst_case_bytes += i128::from(demand.worst_case_bytes);
        self.segment_bytes += i128::from(demand.segment_bytes);
        self.unlimited_partitions += demand.unlimited_partitions;
        self.by_topic.insert(topic.record.id, demand);
    }

    pub fn remove(&mut self, topic: &TopicState) {
        if let Some(demand) = self.by_topic.remove(&topic.record.id) {
            self.worst_case_bytes -= i128::from(demand.worst_case_bytes);
            self.segment_bytes -= i128::from(demand.segment_bytes);
            self.unlimited_partitions -= demand.unlimited_partitions;
        }
    }

    pub fn sum(&self) -> VolumeDemand {
        let mut sum = VolumeDemand::default();
        sum.worst_case_bytes = self.worst_case_bytes.try_into().unwrap_or(i64::MAX);
        sum.segment_bytes = self.segment_bytes.try_into().unwrap_or(i64::MAX);
        sum.unlimited_partitions = self.unlimited_partitions;
        sum
    }
}
