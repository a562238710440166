//! What the page of a topic is made from.
use tidemark_core::contract::{
    DesiredTopic, EngineEvent, ObservedPartition, ObservedSegment, ObservedTopic, PartitionTrim,
    PartitionVerdict, SegmentList, SettingChange, Verdict,
};
use tidemark_core::settings::SettingValues;
use tidemark_core::survey::{ManagedBy, PositionSurvey, ReaderSurvey, TopicSurvey};
use tidemark_operator::plan;
use tidemark_resource::topic::Topic;

use super::address::PageAddress;
use super::precision::Precision;
use super::storage_view::StorageView;
use super::timeline::{Axis, MOST_MARKS};
use super::what_if::WhatIf;

/// One partition of a topic, and the answer to the what-if question.
#[derive(Debug)]
pub struct TopicView {
    pub storage: StorageView,
    pub topic: ObservedTopic,
    /// The partition that is drawn.
    pub partition: ObservedPartition,
    /// Its segments on the engine; an empty list while it is offline.
    pub segments: Option<SegmentList>,
    /// The latest, where this process records any.
    pub events: Option<Vec<EngineEvent>>,
    pub question: WhatIf,
    /// The verdict on the question or why there is none; `None` where nothing is asked.
    pub answer: Option<Result<Verdict, String>>,
    /// Wall time, ms.
    pub now_ms: i64,
}

/// What the pending change of a topic asks for.
pub(crate) fn pending_changes(topic: &ObservedTopic) -> Vec<SettingChange> {
    let Some(pending) = topic.pending.as_ref().filter(|pending| !pending.deletion) else {
        return Vec::new();
    };
    let desired = DesiredTopic {
        config: pending.config.clone(),
        partition_config: pending.partition_config.clone(),
        ..DesiredTopic::default()
    };
    // On a Kafka cluster the verdict has them, and leaves out the overrides that others have made.
    match pending.verdict.changes.is_empty() {
        true => plan::differences(&desired, topic),
        false => pending.verdict.changes.clone(),
    }
}

/// The settings in force on the partition.
impl SettingValues for TopicView {
    fn value(&self, key: &str) -> Option<&str> {
        let value = self.topic.in_force.value_on(self.partition.partition, key);
        value.map(str::trim)
    }
}

impl TopicView {
    pub fn address(&self) -> &PageAddress {
        &self.storage.address
    }

    pub fn is_on_kafka(&self) -> bool {
        self.segments.is_none()
    }

    /// The segments of the partition, where they are known.
    pub fn segments(&self) -> Option<&[ObservedSegment]> {
        Some(&self.segments.as_ref()?.segments)
    }

    pub fn precision(&self) -> Precision {
        self.storage.precision
    }

    /// The topic's survey is `None` for a topic that is newer than the survey.
    pub fn surveyed(&self) -> Option<&TopicSurvey> {
        self.storage.surveyed.survey.topic(&self.topic.name)
    }

    /// Its valid manifest, with the name of the file.
    pub fn manifest(&self) -> Option<&(String, Topic)> {
        self.storage.folder.as_ref()?.topics.get(&self.topic.name)
    }

    /// Whether a Topic or a file declares it, valid or not.
    pub fn has_manifest(&self) -> bool {
        let folder = self.storage.folder.as_ref();
        self.topic.owner.is_some()
            || self.manifest().is_some()
            || folder.is_some_and(|folder| folder.invalid.contains(&self.topic.name))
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
    pub(crate) fn is_at_open_transaction(&self, on: &PositionSurvey) -> bool {
        on.position.is_some() && on.position == self.partition.last_stable_offset
    }

    pub(crate) fn axis(&self) -> Axis {
        let asked = Axis::ALL
            .iter()
            .find(|(_, name)| *name == self.address().get("axis"));
        match self.is_on_kafka() {
            true => Axis::Offset,
            false => asked.map_or(Axis::Time, |(axis, _)| *axis),
        }
    }

    /// Whether a layer of the picture is on: `readers` or `pending`.
    pub(crate) fn shows(&self, layer: &str) -> bool {
        self.address().get(layer) != "off"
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

    /// The end of the unread records that this verdict puts at risk. It lies beyond the would-be log start where a reader
    /// has stopped, and so has a longer safety margin.
    pub(crate) fn at_risk_to(&self) -> Option<i64> {
        let at_risk = self.verdict()?.readers_at_risk.iter();
        let here = at_risk.filter(|one| one.partition == self.partition.partition && one.records_at_risk > 0);
        let ends = here.map(|one| {
            one.position
                .unwrap_or(0)
                .max(self.partition.log_start)
                .saturating_add(one.records_at_risk)
        });
        ends.max().map(|end| end.min(self.partition.log_end))
    }

    /// The offsets at which the fate of records changes.
    pub(crate) fn borders(&self) -> Vec<i64> {
        let projected = self
            .projected()
            .into_iter()
            .flat_map(|one| [one.would_be_start, one.would_be_start_in_force]);
        let trim = self
            .trim()
            .into_iter()
            .flat_map(|trim| [trim.start_after, trim.floor_offset]);
        let cleaned = self.partition.compaction.as_ref().map(|done| done.cleaned_to);
        projected
            .chain(trim)
            .chain(cleaned)
            .chain(self.at_risk_to())
            .collect()
    }

    /// The readers of the partition, the one furthest behind first.
    pub fn positions(&self) -> Vec<(&ReaderSurvey, &PositionSurvey)> {
        let readers = self.surveyed().into_iter().flat_map(|topic| &topic.readers);
        let mut positions = Vec::from_iter(readers.filter_map(|reader| {
            let here = reader
                .positions
                .iter()
                .find(|on| on.partition == self.partition.partition)?;
            Some((reader, here))
        }));
        positions.sort_by_key(|(reader, on)| (reader.ignored.is_some(), on.position));
        positions
    }

    /// The readers that the picture marks, with their offsets.
    pub(crate) fn marks(&self) -> Vec<(&ReaderSurvey, &PositionSurvey, i64)> {
        let known = self
            .positions()
            .into_iter()
            .filter_map(|(reader, on)| Some((reader, on, on.position?)));
        known
            .take(if self.shows("readers") { MOST_MARKS } else { 0 })
            .collect()
    }
}
