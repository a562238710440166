//! The storages of a process, and those behind a control API, for the console: none of these calls changes anything.
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use futures::stream::BoxStream;
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tidemark_core::contract::{
    DesiredTopic, EngineEvent, EventList, EventQuery, ObservedTopic, PlanQuery, PositionQuery, ProblemCode,
    ReaderList, ReaderOverviews, ReaderQuery, SegmentList, SegmentQuery, TopicList, TopicOverviews,
    TopicQuery, Verdict,
};
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::inspect::{InspectStorage, Inspected, StorageSurvey};
use tidemark_core::storage::{Storage, StorageError};
use tidemark_core::survey::{SurveyPage, SurveyQuery};
use tokio_util::sync::CancellationToken;

use super::engine::{ControlClient, segment};
use super::engine_survey;

/// A storage, and what ends its registration.
type RegisteredStorage = (Weak<dyn InspectStorage>, CancellationToken);

/// The storages of a process by name. The main one has the empty name, a KafkaCluster `namespace/name`.
#[derive(Debug, Clone, Default)]
pub struct Storages(Arc<Mutex<BTreeMap<String, RegisteredStorage>>>);

impl Storages {
    /// Registers a storage until `stop`, or until it is dropped or replaced.
    pub fn insert<S: InspectStorage>(&self, name: &str, storage: &Arc<S>, stop: &CancellationToken) {
        let storage: Weak<S> = Arc::downgrade(storage);
        let mut storages = self.0.lock();
        storages.retain(|_, registration| registered(registration).is_some());
        storages.insert(name.to_owned(), (storage, stop.clone()));
    }

    /// The storage of this name.
    pub fn get(&self, name: &str) -> Option<Arc<dyn InspectStorage>> {
        self.0.lock().get(name).and_then(registered)
    }

    /// The names of all, sorted.
    pub fn names(&self) -> Vec<String> {
        let storages = self.0.lock();
        let present = storages.iter().filter(|(_, one)| registered(one).is_some());
        present.map(|(name, _)| name.clone()).collect()
    }
}

fn registered((storage, stop): &RegisteredStorage) -> Option<Arc<dyn InspectStorage>> {
    storage.upgrade().filter(|_| !stop.is_cancelled())
}

fn with_query(path: &str, query: impl Serialize) -> Result<String, StorageError> {
    let query = serde_urlencoded::to_string(query).map_err(|error| {
        let detail = format!("cannot encode the query of {path}: {error}");
        StorageError::refused(ProblemCode::Internal, detail)
    })?;
    Ok(format!("{path}?{query}"))
}

fn get<T: DeserializeOwned>(client: &ControlClient, path: Result<String, StorageError>) -> Inspected<'_, T> {
    Box::pin(async move { client.get(&path?).await })
}

impl InspectStorage for ControlClient {
    fn kind(&self) -> StorageKind {
        self.kind
    }

    fn records_events(&self) -> bool {
        self.records_events
    }

    fn survey(&self) -> Inspected<'_, Option<Arc<StorageSurvey>>> {
        Box::pin(async {
            let survey: Option<StorageSurvey> = match self.kind {
                StorageKind::Engine => None,
                StorageKind::Kafka => self.get("/v1/survey").await?,
            };
            Ok(survey.map(Arc::new))
        })
    }

    fn survey_page<'a>(&'a self, query: &'a SurveyQuery) -> Inspected<'a, Option<SurveyPage>> {
        Box::pin(async { engine_survey::survey(self, query).await.map(Some) })
    }

    fn overview<'a>(&'a self, query: &'a TopicQuery) -> Inspected<'a, TopicOverviews> {
        get(self, with_query("/v1/overview", query))
    }

    fn topic<'a>(&'a self, topic: &'a str) -> Inspected<'a, Option<ObservedTopic>> {
        Box::pin(self.observe(topic))
    }

    fn readers<'a>(&'a self, topic: &'a str, partition: Option<i32>) -> Inspected<'a, ReaderList> {
        let path = format!("/v1/topics/{}/readers", segment(topic));
        get(self, with_query(&path, PositionQuery { partition }))
    }

    fn all_topics(&self) -> Inspected<'_, TopicList> {
        get(self, Ok("/v1/topics".to_owned()))
    }

    fn all_readers(&self, query: ReaderQuery) -> Inspected<'_, ReaderOverviews> {
        get(self, with_query("/v1/readers", query))
    }

    fn segments<'a>(
        &'a self,
        topic: &'a str,
        partition: i32,
        query: &'a SegmentQuery,
    ) -> Inspected<'a, SegmentList> {
        let path = format!("/v1/topics/{}/partitions/{partition}/segments", segment(topic));
        get(self, with_query(&path, query))
    }

    fn events<'a>(&'a self, query: &'a EventQuery) -> Inspected<'a, EventList> {
        get(self, with_query("/v1/events/history", query))
    }

    fn what_if<'a>(
        &'a self,
        topic: &'a str,
        desired: &'a DesiredTopic,
        query: PlanQuery,
    ) -> Inspected<'a, Verdict> {
        let path = with_query(&format!("/v1/topics/{}/plan", segment(topic)), query);
        Box::pin(async move { self.post(&path?, Some(desired)).await })
    }

    fn changes(&self) -> Inspected<'_, BoxStream<'static, Result<EngineEvent, StorageError>>> {
        Box::pin(self.watch())
    }
}
