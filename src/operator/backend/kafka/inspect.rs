//! What the console shows of a Kafka cluster: its managed topics, as of the last poll.
use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::{BoxFuture, join_all};
use futures::stream::BoxStream;
use tidemark_core::contract::{
    DesiredTopic, EngineEvent, EventList, EventQuery, ObservedReader, ObservedTopic, PlanQuery, ReaderList,
    ReaderOverview, ReaderOverviews, ReaderPosition, ReaderQuery, SafeLimit, SegmentList, SegmentQuery,
    TopicFigures, TopicOverview, TopicOverviews, TopicQuery, Verdict,
};
use tidemark_core::retention::Role;
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka::apply::managed::{DurableTopics, ManagedTopic, ManagedTopics, NotDurable};
use tidemark_kafka::client::ClusterClient;
use tidemark_kafka::{ClusterState, LagPoller, ReaderLag, least_retention_ms, plan};

use super::ClusterStorage;
use crate::backend::inspect::{InspectStorage, Inspected};
use crate::backend::storage::{Storage as _, StorageError};

/// The most positions whose next record is fetched for one poll.
const MOST_FETCHES: usize = 200;
/// Topics that are observed at a time.
const AT_ONCE: usize = 10;

/// What is kept for the console. Lags are read when a page needs them, and once a poll at most.
#[derive(Debug)]
pub(super) struct ClusterView {
    lags: tokio::sync::Mutex<(LagPoller, Option<Arc<PolledLags>>)>,
}

/// The managed topics of one poll with their readers.
#[derive(Debug)]
struct PolledLags {
    state: Arc<ClusterState>,
    topics: BTreeMap<String, ReadTopic>,
    /// What could not be read.
    problems: Vec<String>,
}

#[derive(Debug)]
struct ReadTopic {
    name: String,
    managed: ManagedTopic,
    readers: Vec<ObservedReader>,
}

impl Default for ClusterView {
    fn default() -> Self {
        Self {
            lags: (LagPoller::new(MOST_FETCHES), None).into(),
        }
    }
}

impl ReadTopic {
    fn add(&mut self, lag: &ReaderLag) {
        let position = ReaderPosition {
            partition: lag.partition,
            position: lag.position,
            lag: lag.position.map(|_| lag.lag),
            behind_ms: lag.next_record_age_ms,
            // Where the age of the next record is not known, the only lower bound is none at all.
            headroom_ms: lag
                .headroom_ms
                .or((lag.lag > 0 && lag.limits.is_none_or(|limits| limits.age_ms.is_some())).then_some(0)),
            headroom_bytes: lag.headroom_bytes,
            already_lost: lag
                .position
                .map_or(0, |next| lag.log_start.saturating_sub(next).max(0)),
            unknown: None,
            updated_ms: -1,
        };
        let mut known = self.readers.iter_mut();
        if let Some(reader) = known.find(|reader| reader.kind == lag.kind && *reader.name == *lag.reader) {
            reader.positions.push(position);
            return;
        }
        let policy = &self.managed.readers;
        let name = lag.reader.to_string();
        let ignored = match Role::named(lag.kind, &name, policy) {
            Role::Ignored(pattern) => policy.ignored.get(pattern),
            Role::Required | Role::Counted => None,
        };
        let mut at_risk = self
            .managed
            .pending
            .iter()
            .flat_map(|pending| &pending.verdict.readers_at_risk);
        self.readers.push(ObservedReader {
            kind: lag.kind,
            at_risk: at_risk.any(|reader| reader.name == name),
            ignored: ignored.map(|ignored| ignored.reason.clone()),
            name,
            state: None,
            members: 0,
            positions: vec![position],
        });
    }
}

impl TopicFigures for &ReadTopic {
    fn name(&self) -> &str {
        &self.name
    }

    fn is_pending(&self) -> bool {
        self.managed.pending.is_some()
    }

    /// A poll reads no sizes, so the console does not offer this order.
    fn size_bytes(&self) -> i64 {
        0
    }

    fn readers(&self) -> Vec<ReaderOverview> {
        let overview = |reader: &ObservedReader| {
            let mut overview = ReaderOverview::new(&self.name, reader.kind, &reader.name);
            overview.at_risk = reader.at_risk;
            reader
                .positions
                .iter()
                .for_each(|position| overview.add(position));
            overview
        };
        self.readers
            .iter()
            .filter(|reader| reader.ignored.is_none())
            .map(overview)
            .collect()
    }
}

async fn polled<C: ClusterClient>(storage: &ClusterStorage<C>) -> Result<Arc<PolledLags>, StorageError> {
    let state = storage.state(None).await?;
    let (poller, last) = &mut *storage.view.lags.lock().await;
    if let Some(last) = last.as_ref().filter(|last| Arc::ptr_eq(&last.state, &state)) {
        return Ok(Arc::clone(last));
    }
    let required = |topic: &str| storage.topics.get(topic).readers.required;
    let lags = poller
        .poll(&storage.client, &state, required, storage.clock.wall_ms())
        .await?;
    let mut topics = BTreeMap::new();
    for (name, managed) in storage.topics.all() {
        topics.insert(
            name.clone(),
            ReadTopic {
                name,
                managed,
                readers: Vec::new(),
            },
        );
    }
    for lag in &lags.readers {
        if let Some(topic) = topics.get_mut(&*lag.topic) {
            topic.add(lag);
        }
    }
    Ok(Arc::clone(last.insert(Arc::new(PolledLags {
        state,
        topics,
        problems: lags.problems,
    }))))
}

/// Stores nothing. A change stores its intent before it alters a topic, so none gets that far.
#[derive(Debug)]
struct NoRecords;

impl DurableTopics for NoRecords {
    fn pin<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<(), NotDurable>> {
        Box::pin(async { Ok(()) })
    }

    fn store<'a>(
        &'a self,
        _: &'a str,
        _: Option<&'a ManagedTopic>,
        _: Option<&'a ManagedTopic>,
    ) -> BoxFuture<'a, Result<(), NotDurable>> {
        Box::pin(async { Err(NotDurable("this process only reads".to_owned())) })
    }
}

impl<C: ClusterClient> ClusterStorage<C> {
    /// A storage for questions alone, of the cluster with this id if that is known. It must not be polled, nor
    /// asked to apply.
    pub fn read_only(client: C, cluster_id: Option<String>, clock: Arc<dyn Clock>) -> Self {
        Self::new(client, ManagedTopics::new(Box::new(NoRecords), cluster_id), clock)
    }

    /// Reads groups and offsets anew, and acts on nothing.
    ///
    /// # Errors
    /// When the cluster does not answer, or is another one than before.
    pub async fn refresh(&self) -> Result<(), StorageError> {
        self.states.forget().await;
        self.state(None).await.map(drop)
    }
}

impl<C: ClusterClient> InspectStorage for ClusterStorage<C> {
    fn is_exact(&self) -> bool {
        false
    }

    fn overview<'a>(&'a self, query: &'a TopicQuery) -> Inspected<'a, TopicOverviews> {
        Box::pin(async move {
            let polled = polled(self).await?;
            let (page, matching) = query.select(polled.topics.values());
            let mut list = TopicOverviews {
                total: polled.topics.len(),
                matching,
                pending: polled.topics.values().filter(TopicFigures::is_pending).count(),
                incomplete: polled.problems.clone(),
                ..TopicOverviews::default()
            };
            for topics in page.chunks(AT_ONCE) {
                let calls: Vec<_> = topics.iter().map(|topic| self.topic(&topic.name)).collect();
                for (observed, topic) in join_all(calls).await.into_iter().zip(topics) {
                    let name = topic.name.clone();
                    match observed {
                        Ok(Some(observed)) => {
                            list.topics.push(TopicOverview::new(observed, &topic.readers()))
                        }
                        Ok(None) => list
                            .unavailable
                            .push((name, "it is not on the cluster".to_owned())),
                        Err(error) => list.unavailable.push((name, error.to_string())),
                    }
                }
            }
            Ok(list)
        })
    }

    fn topic<'a>(&'a self, topic: &'a str) -> Inspected<'a, Option<ObservedTopic>> {
        Box::pin(async move {
            // Observing a name that the last poll does not have would start another poll.
            let state = self.state(None).await?;
            match super::known_topic(&state, topic)? {
                Some(_) => self.observe(topic).await,
                None => Ok(None),
            }
        })
    }

    fn readers<'a>(&'a self, topic: &'a str, partition: i32) -> Inspected<'a, ReaderList> {
        Box::pin(async move {
            let polled = polled(self).await?;
            let mut readers = polled
                .topics
                .get(topic)
                .map_or_else(Vec::new, |topic| topic.readers.clone());
            for reader in &mut readers {
                reader
                    .positions
                    .retain(|position| position.partition == partition);
            }
            let incomplete = polled.problems.clone();
            Ok(ReaderList { readers, incomplete })
        })
    }

    fn all_readers(&self, query: ReaderQuery) -> Inspected<'_, ReaderOverviews> {
        Box::pin(async move {
            let polled = polled(self).await?;
            let readers = polled.topics.values().flat_map(|topic| topic.readers());
            Ok(ReaderOverviews {
                incomplete: polled.problems.clone(),
                ..query.select(readers.collect())
            })
        })
    }

    fn segments<'a>(&'a self, _: &'a str, _: i32, _: &'a SegmentQuery) -> Inspected<'a, SegmentList> {
        Box::pin(async { Ok(SegmentList::default()) })
    }

    fn events<'a>(&'a self, query: &'a EventQuery) -> Inspected<'a, EventList> {
        Box::pin(async { Ok(self.events.history(query)) })
    }

    fn what_if<'a>(
        &'a self,
        topic: &'a str,
        desired: &'a DesiredTopic,
        query: PlanQuery,
    ) -> Inspected<'a, Verdict> {
        Box::pin(async move {
            let (topic, at_ms) = (&Arc::from(topic), self.clock.wall_ms().max(query.at_ms));
            let state = self.state(None).await?;
            let mut verdict = plan(&self.client, &state, topic, desired, at_ms).await?;
            // No bound is known for the size rule, so there is a safe value only if the age alone changes.
            if let [change] = verdict.changes.as_slice()
                && change.key == "retention.ms"
                && !verdict.readers_at_risk.is_empty()
                && let Ok(value) =
                    least_retention_ms(&self.client, &state, topic, &desired.readers, at_ms).await
                && value < i64::MAX
            {
                verdict.lowest_safe = vec![SafeLimit {
                    key: change.key.clone(),
                    partition: None,
                    value,
                }];
            }
            Ok(verdict)
        })
    }

    fn changes(&self) -> Inspected<'_, BoxStream<'static, Result<EngineEvent, StorageError>>> {
        Box::pin(self.watch())
    }
}
