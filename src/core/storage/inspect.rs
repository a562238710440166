//! The read-only view of a storage, for the console: none of its calls changes anything.
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use serde::{Deserialize, Serialize};

use super::StorageError;
use crate::contract::{
    DesiredTopic, EngineEvent, EventList, EventQuery, ObservedMaxAge, ObservedProbation, ObservedTopic,
    ObservedTrim, Owner, PlanQuery, ReaderList, ReaderOverviews, ReaderQuery, SegmentList, SegmentQuery,
    SettingChange, TopicList, TopicOverviews, TopicQuery, Verdict,
};
use crate::reason::Reason;
use crate::spec_rules::StorageKind;
use crate::survey::{DirectorySurvey, Survey, SurveyPage, SurveyQuery};

/// The answer to a call of [`InspectStorage`].
pub type Inspected<'a, T> = BoxFuture<'a, Result<T, StorageError>>;

/// A storage at one moment, with what Topics declare on it. An engine has no id, brokers or address.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StorageSurvey {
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
    /// Why the storage does not take it for ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_ready: Option<Reason>,
    /// What a pending change asks for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<SettingChange>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probation: Option<ObservedProbation>,
    /// Why the topic is still there although its Topic has asked for its deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion: Option<Reason>,
    /// As of the last poll, without partitions and with the slowest reader only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim: Option<ObservedTrim>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_age: Option<ObservedMaxAge>,
}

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

    /// The survey of the last poll; only a Kafka cluster is polled.
    fn survey(&self) -> Inspected<'_, Option<Arc<StorageSurvey>>> {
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
