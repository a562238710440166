//! The read-only view of a storage, for the console: none of its calls changes anything.
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use serde::{Deserialize, Serialize};

use super::StorageError;
use crate::contract::{
    DesiredTopic, EngineEvent, EventList, EventQuery, ObservedMaxAge, ObservedReader, ObservedTopic,
    ObservedTrim, Owner, PlanQuery, ReaderList, ReaderOverviews, ReaderQuery, SegmentList, SegmentQuery,
    TopicList, TopicOverviews, TopicQuery, Verdict,
};
use crate::reason::Reason;
use crate::settings::Overrides;
use crate::spec_rules::StorageKind;
use crate::survey::{DirectorySurvey, Survey, SurveyPage, SurveyQuery};

/// The answer to a call of [`InspectStorage`].
pub type Inspected<'a, T> = BoxFuture<'a, Result<T, StorageError>>;

/// A Kafka cluster at one moment, with what Topics declare on it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterSurvey {
    pub cluster_id: String,
    pub brokers: usize,
    /// `HOST:PORT` of one of them, for commands.
    pub address: String,
    /// When the poll that the positions are from was made, ms. The survey can be much later.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub polled_ms: Option<i64>,
    pub survey: Survey,
    /// By topic.
    pub declared: BTreeMap<String, TopicDeclaration>,
    /// The log directories of its brokers, the fullest first, each with its leading topics.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub directories: Vec<DirectorySurvey>,
}

/// The resource that declares a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TopicDeclaration {
    /// Its Topic; `None` where another operator applies it, and it is only watched.
    pub owner: Option<Owner>,
    /// Why a change is not in force, and the settings that it asks for.
    pub pending: Option<(Reason, Overrides)>,
    /// Why the topic is still there although its Topic has asked for its deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion: Option<Reason>,
    /// As of the last poll, without partitions and with the slowest reader only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim: Option<ObservedTrim>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_age: Option<ObservedMaxAge>,
}

/// One reader on the topics that it reads.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReaderTopics {
    /// Each with the reader's positions, least headroom first; at most `MAX_READER_TOPICS`.
    pub topics: Vec<(String, ObservedReader)>,
    /// How many more there are.
    pub omitted: usize,
    /// Why a topic or a figure may be missing.
    pub incomplete: Vec<String>,
}

/// The topics that are listed of one reader.
pub(crate) const MAX_READER_TOPICS: usize = 50;

/// The reading half of [`Storage`](super::Storage), with lists of topics, readers, segments and events.
pub trait InspectStorage: Debug + Send + Sync + 'static {
    /// Only the engine knows segments. Without them, log starts and headroom are bounds.
    fn kind(&self) -> StorageKind;

    /// A page of all topics.
    fn overview<'a>(&'a self, query: &'a TopicQuery) -> Inspected<'a, TopicOverviews>;

    /// As [`Storage::observe`](super::Storage::observe).
    fn topic<'a>(&'a self, topic: &'a str) -> Inspected<'a, Option<ObservedTopic>>;

    /// The readers of a topic, with their positions on one partition or on all.
    fn readers<'a>(&'a self, topic: &'a str, partition: Option<i32>) -> Inspected<'a, ReaderList>;

    /// Every topic, by name. One that cannot be observed is an error, not a gap.
    fn all_topics(&self) -> Inspected<'_, TopicList>;

    /// Sizes, readers and lowest safe values of all topics; only a Kafka cluster has them.
    fn survey(&self) -> Inspected<'_, Option<Arc<ClusterSurvey>>> {
        Box::pin(async { Ok(None) })
    }

    /// The figures of `tidemark topics` and `tidemark readers`; `None` from a storage that does not serve them.
    fn survey_page<'a>(&'a self, _query: &'a SurveyQuery) -> Inspected<'a, Option<SurveyPage>> {
        Box::pin(async { Ok(None) })
    }

    /// Whether [`Self::events`] has what happened; a process that only reads records nothing.
    fn records_events(&self) -> bool {
        true
    }

    /// The positions of the group or client of this name.
    fn reader<'a>(&'a self, name: &'a str) -> Inspected<'a, ReaderTopics> {
        Box::pin(async move {
            if let Some(cluster) = self.survey().await? {
                return Ok(surveyed_reader(&cluster.survey, name));
            }
            let query = ReaderQuery {
                ignored: true,
                ..ReaderQuery::default()
            };
            let mut all = self.all_readers(query).await?;
            all.readers.retain(|reader| reader.name == name);
            if all.omitted > 0 {
                let omitted = all.omitted;
                all.incomplete
                    .push(format!("{omitted} readers with more headroom were not searched"));
            }
            let mut topics = Vec::new();
            for wanted in all.readers.iter().take(MAX_READER_TOPICS) {
                let mut readers = self.readers(&wanted.topic, None).await?.readers.into_iter();
                let found = readers.find(|reader| reader.kind == wanted.kind && reader.name == name);
                topics.extend(found.map(|reader| (wanted.topic.clone(), reader)));
            }
            Ok(ReaderTopics {
                topics,
                omitted: all.readers.len().saturating_sub(MAX_READER_TOPICS),
                incomplete: all.incomplete,
            })
        })
    }

    /// A page of the readers of all topics.
    fn all_readers(&self, query: ReaderQuery) -> Inspected<'_, ReaderOverviews>;

    /// The segments of a partition; none where they are not known.
    fn segments<'a>(
        &'a self,
        _topic: &'a str,
        _partition: i32,
        _query: &'a SegmentQuery,
    ) -> Inspected<'a, SegmentList> {
        Box::pin(async { Ok(SegmentList::default()) })
    }

    /// Past events.
    fn events<'a>(&'a self, query: &'a EventQuery) -> Inspected<'a, EventList>;

    /// As [`Storage::plan`](super::Storage::plan), at a time that may be later than now.
    fn what_if<'a>(
        &'a self,
        topic: &'a str,
        desired: &'a DesiredTopic,
        query: PlanQuery,
    ) -> Inspected<'a, Verdict>;

    /// As [`Storage::watch`](super::Storage::watch).
    fn changes(&self) -> Inspected<'_, BoxStream<'static, Result<EngineEvent, StorageError>>>;
}

fn surveyed_reader(survey: &Survey, name: &str) -> ReaderTopics {
    let of_topics = survey.topics.iter().flat_map(|topic| {
        let named = topic.readers.iter().filter(|reader| reader.name == name);
        named.map(move |reader| (&topic.name, reader))
    });
    let mut found: Vec<_> = of_topics.collect();
    found.sort_by_cached_key(|(_, reader)| reader.urgency());
    let shown = found.iter().take(MAX_READER_TOPICS);
    ReaderTopics {
        topics: shown
            .map(|(topic, reader)| ((*topic).clone(), reader.observed()))
            .collect(),
        omitted: found.len().saturating_sub(MAX_READER_TOPICS),
        incomplete: survey.all_problems(),
    }
}
