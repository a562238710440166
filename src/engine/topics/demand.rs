//! What the topics can take of the volume under the settings in force.
use std::collections::{BTreeSet, HashMap};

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
    /// The topics with a size limit, by their worst case.
    by_size: BTreeSet<(i64, Uuid)>,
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
        if demand.worst_case_bytes > 0 {
            self.by_size.insert((demand.worst_case_bytes, topic.record.id));
        }
        self.by_topic.insert(topic.record.id, demand);
    }

    pub fn remove(&mut self, topic: &TopicState) {
        if let Some(demand) = self.by_topic.remove(&topic.record.id) {
            self.by_size.remove(&(demand.worst_case_bytes, topic.record.id));
            self.worst_case_bytes -= i128::from(demand.worst_case_bytes);
            self.segment_bytes -= i128::from(demand.segment_bytes);
            self.unlimited_partitions -= demand.unlimited_partitions;
        }
    }

    /// The topic that can take the most, if all together exceed a volume of this size.
    pub fn largest_beyond(&self, volume_bytes: i64) -> Option<Uuid> {
        let (_, id) = self.by_size.last()?;
        self.sum().exceeds(volume_bytes).0.then_some(*id)
    }

    pub fn sum(&self) -> VolumeDemand {
        let mut sum = VolumeDemand::default();
        sum.worst_case_bytes = self.worst_case_bytes.try_into().unwrap_or(i64::MAX);
        sum.segment_bytes = self.segment_bytes.try_into().unwrap_or(i64::MAX);
        sum.unlimited_partitions = self.unlimited_partitions;
        sum
    }
}

/// The least and the most that the sum has been for some time. A status may have been written at any moment of it.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct DemandSpan {
    least: VolumeDemand,
    most: VolumeDemand,
}

impl DemandSpan {
    pub(super) fn at(demand: VolumeDemand) -> Self {
        Self {
            least: demand,
            most: demand,
        }
    }

    pub(super) fn include(&mut self, demand: VolumeDemand) {
        let Self { least, most } = self;
        least.worst_case_bytes = least.worst_case_bytes.min(demand.worst_case_bytes);
        least.segment_bytes = least.segment_bytes.min(demand.segment_bytes);
        most.worst_case_bytes = most.worst_case_bytes.max(demand.worst_case_bytes);
        most.segment_bytes = most.segment_bytes.max(demand.segment_bytes);
    }

    /// Whether the topics may have fitted at one moment and not at another, on a volume that had these two sizes.
    pub(crate) fn crosses(self, former_bytes: i64, volume_bytes: i64) -> bool {
        self.least.exceeds(former_bytes.max(volume_bytes))
            != self.most.exceeds(former_bytes.min(volume_bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The span of a sum that had these limits in turn, beside one segment of 10 bytes.
    fn span(limits: &[i64]) -> DemandSpan {
        let demand = |limit: i64| VolumeDemand::default().with_partition(Some(limit), 10);
        let mut span = DemandSpan::at(demand(limits[0]));
        for limit in limits {
            span.include(demand(*limit));
        }
        span
    }

    #[test]
    fn a_sum_that_passes_the_volume_crosses_it_even_if_it_comes_back() {
        for limits in [
            &[50, 200, 50][..],
            &[200, 50, 200],
            &[300, 200, 50],
            &[20, 50, 200],
        ] {
            assert!(span(limits).crosses(100, 100), "{limits:?}");
        }
    }

    #[test]
    fn a_sum_that_stays_on_one_side_wakes_nobody() {
        for limits in [&[50][..], &[200], &[50, 90, 20], &[200, 91, 300]] {
            assert!(!span(limits).crosses(100, 100), "{limits:?}");
        }
    }

    #[test]
    fn a_volume_that_is_resized_past_the_sum_crosses_it() {
        assert!(span(&[200]).crosses(100, 300));
        assert!(span(&[200]).crosses(300, 100));
        assert!(!span(&[200]).crosses(100, 150));
    }
}
