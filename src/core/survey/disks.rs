//! A log directory of a broker: how full it is, what keeps the bytes of each topic there, and what frees them.
use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::diagnosis::COMPACTION_CURE;
use super::{
    CommandLines, DeclaringTopic, FreeingStep, KeptBy, LossyStep, NextStep, PartitionSurvey, Survey,
    TopicSurvey, render,
};
use crate::contract::list_readers;
use crate::names::REGISTER_TOPIC;
use crate::units::scaled;

/// Kafka's own compacted topics, which a survey of all topics leaves out.
const INTERNAL_TOPICS: [&str; 3] = ["__consumer_offsets", "__share_group_state", "__transaction_state"];

/// One log directory of one broker.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct DirectorySurvey {
    pub broker: i32,
    /// `None` where the broker does not list its directories.
    pub path: Option<String>,
    /// Why nothing is known of it.
    pub unknown: Option<String>,
    /// The size of its volume and what is free of it, bytes. Brokers report them from Kafka 3.3 on.
    pub volume: Option<(i64, i64)>,
    /// Bytes of all its logs, also of the topics that were not surveyed.
    pub log_bytes: i64,
    /// What the steps and the declared trims of all its topics free.
    pub freed_bytes: i64,
    /// The topics with a replica here. The largest saving comes first, and those that are kept for months come last.
    pub topics: Vec<TopicOnDisk>,
}

/// The replicas of one topic in one log directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct TopicOnDisk {
    pub name: String,
    pub bytes: i64,
    /// Its limits in words.
    pub limits: Option<String>,
    pub is_kept_long: bool,
    /// Whether a `minAge` is known for it.
    #[serde(default)]
    pub has_min_age: bool,
    #[serde(skip)]
    pub is_on_engine: bool,
    /// Whether a Topic declares its settings, so that a command cannot change them.
    pub is_declared: bool,
    /// The Topic that its steps are edits of.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub edited_in: Option<DeclaringTopic>,
    /// The cause of its diagnosis, and the same in words.
    pub kept_by: Option<(KeptBy, String)>,
    /// An estimate of the bytes that every counted reader has read; `None` where a reader may be missing.
    pub read_bytes: Option<i64>,
    /// An estimate of the bytes that are deleted or expired, and that the next pass removes.
    pub due_bytes: i64,
    /// The step of its diagnosis, if that frees something here.
    pub step: Option<FreeingStep>,
    /// The bytes that this step frees here at least, or without one the trim that is declared.
    pub freed_bytes: i64,
    /// Its counted readers in words, those with most to read first.
    pub readers: String,
    /// Why there is no step.
    pub no_advice: Option<String>,
    /// What frees more at a loss, with the bytes that it frees here.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lossy_step: Option<LossyStep>,
}

/// One step for the topics that have the same limits and readers.
#[derive(Debug, Clone)]
pub struct SharedStep<'a> {
    pub step: &'a FreeingStep,
    pub topics: Vec<&'a TopicOnDisk>,
    /// What it frees in the directories that were looked at.
    pub freed_bytes: i64,
}

impl DirectorySurvey {
    /// Why [`used_percent`](Self::used_percent) can differ from what `df` shows.
    pub const RESERVED_BLOCKS: &str =
        "FULL counts the blocks that the file system reserves as used, so df can show less.";

    /// A directory with these replicas, each a topic, a partition and its bytes. With `lists_all`, the topics that
    /// `survey` lacks are listed too.
    pub fn new<'a>(
        survey: &Survey,
        replicas: impl Iterator<Item = (&'a str, i32, i64)>,
        lists_all: bool,
    ) -> Self {
        let mut by_topic: BTreeMap<&str, Vec<(i32, i64)>> = BTreeMap::new();
        for (topic, partition, bytes) in replicas {
            by_topic.entry(topic).or_default().push((partition, bytes));
        }
        let mut directory = Self::default();
        for (name, replicas) in by_topic {
            let bytes = replicas
                .iter()
                .map(|(_, bytes)| *bytes)
                .fold(0, i64::saturating_add);
            directory.log_bytes = directory.log_bytes.saturating_add(bytes);
            let topic = match survey.topic(name) {
                Some(topic) => TopicOnDisk::surveyed(survey, topic, &replicas),
                None if lists_all && name != REGISTER_TOPIC => TopicOnDisk::unsurveyed(name),
                None => continue,
            };
            directory.freed_bytes = directory.freed_bytes.saturating_add(topic.freed_bytes);
            directory.topics.push(TopicOnDisk { bytes, ..topic });
        }
        directory
            .topics
            .sort_by_key(|topic| (topic.is_kept_long, Reverse((topic.freed_bytes, topic.bytes))));
        directory
    }

    /// The one volume of an engine.
    pub fn of_engine(survey: &Survey) -> Self {
        let logs = survey.topics.iter().flat_map(|topic| {
            let partitions = topic.partitions.iter();
            partitions.filter_map(|one| Some((topic.name.as_str(), one.partition, one.size_bytes?)))
        });
        Self::new(survey, logs, false)
    }

    /// Leaves out the topics that `survey` lacks, and what they free.
    pub fn keep_topics_of(&mut self, survey: &Survey) {
        self.topics.retain(|topic| survey.topic(&topic.name).is_some());
        let freed = self.topics.iter().map(|topic| topic.freed_bytes);
        self.freed_bytes = freed.fold(0, i64::saturating_add);
    }

    /// How full its volume is, rounded up. Blocks that are reserved for root count as used.
    pub fn used_percent(&self) -> Option<i64> {
        let (total, free) = self.volume?;
        Some(100 - scaled(100, free.min(total), total))
    }

    /// The `most` topics that free most and the `most` largest, in their order.
    pub fn leading_topics(&self, most: usize) -> Vec<&TopicOnDisk> {
        let mut places = Vec::from_iter(0..self.topics.len());
        places.sort_by_key(|place| Reverse(self.topics[*place].bytes));
        places.truncate(most);
        let is_leading = |(place, topic): &(usize, &TopicOnDisk)| {
            places.contains(place) || (*place < most && topic.freed_bytes > 0)
        };
        let topics = self.topics.iter().enumerate();
        topics.filter(is_leading).map(|(_, topic)| topic).collect()
    }
}

impl<'a> SharedStep<'a> {
    /// The steps of these topics, in the order in which they first occur. Those that empty a topic come after the others,
    /// and those of topics that are kept for months last. A topic may occur once for each directory.
    pub fn of_topics(topics: impl Iterator<Item = &'a TopicOnDisk>) -> Vec<Self> {
        let mut steps: Vec<Self> = Vec::new();
        for topic in topics {
            let Some(step) = &topic.step else { continue };
            let is_same = |shared: &&mut Self| {
                let first = shared.topics[0];
                (
                    &shared.step.settings,
                    &shared.step.condition,
                    &first.limits,
                    &first.readers,
                ) == (&step.settings, &step.condition, &topic.limits, &topic.readers)
                    && (&first.edited_in, shared.step.deletes_all) == (&topic.edited_in, step.deletes_all)
            };
            let Some(shared) = steps.iter_mut().find(is_same) else {
                steps.push(Self {
                    step,
                    topics: vec![topic],
                    freed_bytes: topic.freed_bytes,
                });
                continue;
            };
            shared.freed_bytes = shared.freed_bytes.saturating_add(topic.freed_bytes);
            if step.deletes_ms > shared.step.deletes_ms {
                shared.step = step;
            }
            if shared.topics.iter().all(|known| known.name != topic.name) {
                shared.topics.push(topic);
            }
        }
        steps.sort_by_key(|shared| (shared.topics[0].is_kept_long, shared.step.deletes_all));
        steps
    }

    pub fn names(&self) -> Vec<&'a str> {
        let mut names = Vec::from_iter(self.topics.iter().map(|topic| topic.name.as_str()));
        names.sort_unstable();
        names
    }

    /// The Topic of its one topic, if the step is an edit of that.
    pub fn edited_in(&self) -> Option<&'a DeclaringTopic> {
        self.topics[0].edited_in.as_ref()
    }

    /// How to take it. The words are empty where the command says it all.
    pub fn next_step(&self, lines: CommandLines<'_>) -> NextStep {
        match self.edited_in() {
            Some(topic) => self.step.edit_of(topic, lines),
            None => NextStep::with_command("", self.step.commands(lines, &self.names()).join(" && ")),
        }
    }

    /// The limit of its topics, who has read them, and what else has to be known, as clauses.
    pub fn cautions(&self) -> String {
        let first = self.topics[0];
        let limit = first
            .limits
            .as_ref()
            .map(|limits| format!("the limit is {limits}"));
        let readers = (!first.readers.is_empty()).then(|| format!("read by {}", first.readers));
        let clauses = limit.into_iter().chain(readers).chain(self.step.cautions());
        Vec::from_iter(clauses).join("; ")
    }
}

impl TopicOnDisk {
    fn unsurveyed(name: &str) -> Self {
        let is_internal = INTERNAL_TOPICS.contains(&name);
        let no_advice = match is_internal {
            true => COMPACTION_CURE,
            false => "it was not surveyed",
        };
        Self {
            name: name.to_owned(),
            limits: is_internal.then(|| "compact".to_owned()),
            kept_by: is_internal.then(|| (KeptBy::Compaction, "compaction".to_owned())),
            read_bytes: is_internal.then_some(0),
            no_advice: Some(no_advice.to_owned()),
            ..Self::default()
        }
    }

    /// `replicas` are partitions with their bytes.
    fn surveyed(survey: &Survey, topic: &TopicSurvey, replicas: &[(i32, i64)]) -> Self {
        let diagnosis = topic.diagnosis.as_ref();
        // Each figure is one of the largest replica, and is scaled to the replica that is here.
        let sum = |figure: &dyn Fn(&PartitionSurvey) -> Option<i64>| {
            let here = replicas.iter().filter_map(|(number, bytes)| {
                let partition = topic.partition(*number)?;
                Some(scaled(*bytes, figure(partition)?, partition.size_bytes?))
            });
            here.fold(0, i64::saturating_add)
        };
        let shares = |partition: &PartitionSurvey| diagnosis?.by_partition.get(&partition.partition).copied();
        // An engine has the whole topic on its volume, and its control API does not send the shares.
        let is_whole = topic.disk.as_ref().is_some_and(|disk| disk.is_exact);
        let (due_bytes, freed_bytes) = match diagnosis {
            Some(whole) if is_whole => (whole.due_bytes, whole.freed_bytes()),
            _ => (
                sum(&|partition| Some(shares(partition)?.0)),
                sum(&|partition| Some(shares(partition)?.1)),
            ),
        };
        let lossy_step = diagnosis.and_then(|found| found.lossy_step.as_ref());
        let lossy_step = lossy_step.map(|step| LossyStep {
            frees_bytes: match is_whole {
                true => step.frees_bytes,
                false => sum(&|partition| step.by_partition.get(&partition.partition).copied()),
            },
            ..step.clone()
        });
        let read_bytes = sum(&|partition| partition.bytes_before(topic.trimmable_to(partition)?));
        let is_local = topic.disk.as_ref().is_some_and(|disk| disk.remote.is_none());
        let mut readers = Vec::from_iter(topic.counted());
        readers.sort_by_key(|reader| Reverse(reader.unread()));
        Self {
            name: topic.name.clone(),
            bytes: 0,
            limits: render::limits(topic, ""),
            is_kept_long: topic.is_kept_long(),
            has_min_age: topic.min_age_ms.is_some(),
            is_on_engine: is_whole,
            is_declared: topic.disk.as_ref().is_some_and(|disk| disk.is_declared),
            edited_in: topic.edited_in(),
            lossy_step: lossy_step.filter(|step| step.frees_bytes > 0),
            kept_by: diagnosis.map(|found| (found.kept_by, found.summary.clone())),
            read_bytes: (survey.has_all_readers_of(topic) && is_local).then_some(read_bytes),
            due_bytes,
            step: diagnosis
                .and_then(|found| found.step.clone())
                .filter(|_| freed_bytes > 0),
            freed_bytes,
            readers: match readers.is_empty() {
                true => String::new(),
                false => list_readers(readers.iter().map(|reader| (reader.kind, reader.name.as_str()))),
            },
            no_advice: match diagnosis {
                Some(found) => found.no_step.clone(),
                None => topic
                    .limits
                    .is_none()
                    .then(|| "its settings are unknown".to_owned()),
            },
        }
    }
}
