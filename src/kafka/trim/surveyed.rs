//! What trim changes in a survey: kept bytes, and no losses by it.
use tidemark_core::survey::{Survey, TopicSurvey};

use super::memory::TrimMemory;
use super::topic::TrimReaders;
use super::{TrimmedTopics, Trimmer};
use crate::observe::state::ClusterState;

impl Trimmer {
    /// Completes a survey of `state`.
    pub fn complete(&self, survey: &mut Survey, state: &ClusterState, trimmed: &TrimmedTopics) {
        let of_topic = |name: &str| self.memory_in(state, name);
        // Trim deletes only what was read, however long ago the survey before this one was.
        survey.losses.retain(|loss| {
            let trimmed = of_topic(&loss.topic)
                .and_then(|memory| Some(memory.partitions.get(&loss.partition)?.trimmed_to));
            loss.certain || trimmed.is_none_or(|to| to < loss.offsets.end)
        });
        for topic in &mut survey.topics {
            let Some((name, trimmed)) = trimmed.get_key_value(topic.name.as_str()) else {
                continue;
            };
            topic.trim_older_than_ms = Some(trimmed.policy.older_than_ms);
            if let Some(memory) = of_topic(name).filter(|memory| !memory.lacks_sizes()) {
                add_kept_bytes(topic, &TrimReaders::new(state, name, trimmed), &memory);
            }
        }
    }
}

fn add_kept_bytes(topic: &mut TopicSurvey, readers: &TrimReaders<'_>, memory: &TrimMemory) {
    let findings = memory.findings(readers);
    for reader in &mut topic.readers {
        for position in &mut reader.positions {
            let at = findings.binary_search_by_key(&position.partition, |found| found.trim.partition);
            let mut kept = at.ok().into_iter().flat_map(|at| &findings[at].readers);
            let found = kept.find(|found| found.kind == reader.kind && found.name == reader.name);
            // Aborted records, and what a doubt about a mirror keeps, are nothing that it has to catch up with.
            let has_read_all = position.lag == Some(0);
            position.kept_bytes = found.map(|found| if has_read_all { 0 } else { found.kept_bytes });
        }
    }
}
