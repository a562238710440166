//! What the topics can take of the volume under the settings in force.
use tidemark_core::capacity::VolumeDemand;
use tidemark_core::retention::Rules;

use crate::topics::catalog::{Snapshot, TopicState};

fn rules(topic: &TopicState) -> impl Iterator<Item = Rules> {
    topic.logs().map(|(_, log)| Rules::from(&*log.settings()))
}

pub(crate) fn has_size_limit(topic: &TopicState) -> bool {
    rules(topic).any(|rules| rules.size_limit_bytes().is_some())
}

pub(crate) fn demand(topics: &Snapshot) -> VolumeDemand {
    let partitions = topics.iter().flat_map(|topic| rules(topic));
    partitions.fold(VolumeDemand::default(), |demand, rules| {
        demand.with_partition(rules.size_limit_bytes(), rules.segment_bytes)
    })
}
