//! What the page of a topic is made from.
use std::sync::Arc;

use tidemark_core::contract::{
    ObservedPartition, ObservedReader, ObservedSegment, ObservedTopic, PartitionTrim, PartitionVerdict,
    ReaderList, ReaderPosition, SegmentList, Verdict,
};
use tidemark_core::settings::SettingValues;
use tidemark_core::storage::inspect::ClusterSurvey;
use tidemark_core::survey::{ManagedBy, TopicSurvey};

use super::address::PageAddress;
use super::precision::Precision;
use super::timeline::{Axis, MOST_MARKS};
use super::what_if::WhatIf;

/// Where a topic is, with what only that backend knows.
#[derive(Debug)]
pub enum Backend {
    /// The segments of the partition that is drawn; none while it is offline.
    Engine(SegmentList),
    Kafka(Arc<ClusterSurvey>),
}

/// One partition of a topic, and the answer to the what-if question.
#[derive(Debug)]
pub struct TopicView {
    pub address: PageAddress,
    /// What `tidemark plan` needs to ask the same storage, as shell words.
    pub plan_flags: String,
    pub topic: ObservedTopic,
    /// Whether a Topic or a file declares it, valid or not.
    pub has_manifest: bool,
    /// The path of the valid manifest that does, where it is known.
    pub manifest_path: Option<String>,
    /// The partition that is drawn.
    pub partition: ObservedPartition,
    pub backend: Backend,
    /// The readers with their positions on the partition.
    pub readers: ReaderList,
    /// For a question about a later time, the readers with their positions on all partitions.
    pub later_readers: ReaderList,
    pub question: WhatIf,
    /// The verdict on the question or why there is none; `None` where nothing is asked.
    pub answer: Option<Result<Verdict, String>>,
    /// Wall time, ms.
    pub now_ms: i64,
}

/// The settings in force on the partition.
impl SettingValues for TopicView {
    fn value(&self, key: &str) -> Option<&str> {
        let value = self.topic.in_force.value_on(self.partition.partition, key);
        value.map(str::trim)
    }
}

impl TopicView {
    /// The Kafka cluster that the topic is on.
    pub fn cluster(&self) -> Option<&ClusterSurvey> {
        match &self.backend {
            Backend::Engine(_) => None,
            Backend::Kafka(cluster) => Some(cluster),
        }
    }

    /// The segments of the partition, where they are known.
    pub fn segments(&self) -> Option<&[ObservedSegment]> {
        match &self.backend {
            Backend::Engine(list) => Some(&list.segments),
            Backend::Kafka(_) => None,
        }
    }

    pub fn precision(&self) -> Precision {
        self.segments().map_or(Precision::Bounds, |_| Precision::Exact)
    }

    /// The topic in the survey of its cluster.
    pub fn surveyed(&self) -> Option<&TopicSurvey> {
        self.cluster()?.survey.topic(&self.topic.name)
    }

    /// The resource that manages it, in this process or by the register.
    pub fn managed_by(&self) -> Option<&ManagedBy> {
        self.surveyed()?.managed_by.as_ref()
    }

    /// Whether `retention.ms` and `retention.bytes` apply.
    pub fn deletes(&self) -> bool {
        self.cleanup_policy().is_none_or(|policy| policy.delete)
    }

    /// Trim on the partition.
    pub fn trim(&self) -> Option<&PartitionTrim> {
        let mut partitions = self.topic.trim.as_ref()?.partitions.iter();
        partitions.find(|one| one.partition == self.partition.partition)
    }

    /// Whether a reader is where an open transaction stops `read_committed` consumers.
    pub(crate) fn is_at_open_transaction(&self, on: &ReaderPosition) -> bool {
        on.position.is_some() && on.position == self.partition.last_stable_offset
    }

    pub(crate) fn axis(&self) -> Axis {
        let asked = Axis::ALL
            .iter()
            .find(|(_, name)| *name == self.address.get("axis"));
        match self.backend {
            Backend::Engine(_) => asked.map_or(Axis::Time, |(axis, _)| *axis),
            Backend::Kafka(_) => Axis::Offset,
        }
    }

    /// Whether a layer of the picture is on: `readers` or `pending`.
    pub(crate) fn shows(&self, layer: &str) -> bool {
        self.address.get(layer) != "off"
    }

    /// The verdict that the picture shows: on the question, else on the pending change.
    pub fn verdict(&self) -> Option<&Verdict> {
        match (&self.answer, &self.topic.pending) {
            (Some(answer), _) => answer.as_ref().ok(),
            (None, Some(pending)) if self.shows("pending") => Some(&pending.verdict),
            (None, _) => None,
        }
    }

    /// Whether that verdict is on the deletion of the topic.
    pub(crate) fn shows_deletion(&self) -> bool {
        self.answer.is_none()
            && self.shows("pending")
            && self
                .topic
                .pending
                .as_ref()
                .is_some_and(|pending| pending.deletion)
    }

    /// What that verdict does to the partition, if it moves its log start.
    pub(crate) fn projected(&self) -> Option<&PartitionVerdict> {
        let mut partitions = self.verdict()?.partitions.iter();
        partitions.find(|one| one.partition == self.partition.partition && one.would_be_start > one.log_start)
    }

    /// The readers of the partition, the one furthest behind first.
    pub fn positions(&self) -> Vec<(&ObservedReader, &ReaderPosition)> {
        let readers = self.readers.readers.iter();
        let mut positions: Vec<_> = readers
            .filter_map(|reader| Some((reader, reader.positions.first()?)))
            .collect();
        positions.sort_by_key(|(reader, on)| (reader.ignored.is_some(), on.position));
        positions
    }

    /// The readers that the picture marks, with their offsets.
    pub(crate) fn marks(&self) -> Vec<(&ObservedReader, &ReaderPosition, i64)> {
        let known = self
            .positions()
            .into_iter()
            .filter_map(|(reader, on)| Some((reader, on, on.position?)));
        known
            .take(if self.shows("readers") { MOST_MARKS } else { 0 })
            .collect()
    }
}
