//! What the console and the read-only API show of a Kafka cluster. It is surveyed when a page needs it, and once
//! a poll at most.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt as _};
use tidemark_core::contract::{
    DesiredTopic, EngineEvent, EventList, EventQuery, ObservedReader, ObservedTopic, PlanQuery, ProblemCode,
    ReaderList, ReaderOverview, ReaderOverviews, ReaderQuery, ReadersPolicy, SafeLimit, SegmentList,
    SegmentQuery, TopicFigures, TopicList, TopicOverview, TopicOverviews, TopicQuery, Verdict, WhenNone,
};
use tidemark_core::survey::{ReaderSurvey, TopicSurvey};
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka::apply::managed::{DurableTopics, ManagedTopic, ManagedTopics, NotDurable};
use tidemark_kafka::client::ClusterClient;
use tidemark_kafka::observe::observed::observed;
use tidemark_kafka::planned::TopicPlanner;
use tidemark_kafka::survey::{SurveyDepth, Surveyor};
use tidemark_kafka::{ClusterState, DeclaredByTopic, least_retention_ms};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::ClusterStorage;
use super::errors::refused;
use crate::backend::inspect::{ClusterSurvey, InspectStorage, Inspected, TopicDeclaration};
use crate::backend::storage::{Storage as _, StorageError};

/// The most positions whose next record is fetched for one survey; those that do not move are fetched once.
const MAX_FETCHES: usize = 5_000;
/// Topics that are observed at a time.
const MAX_CONCURRENT_TOPICS: usize = 10;
/// How long a poll of all topics is used, and a failed one.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_secs(3);

/// Until when a poll of all topics is used, and what came of it.
type PollOfAll = (Instant, Result<Arc<ClusterState>, StorageError>);

/// What is kept for the console.
#[derive(Debug)]
pub(super) struct ClusterView {
    /// Where topics without a Topic are shown too: the readers that count on those.
    undeclared: Option<ReadersPolicy>,
    pub is_read_only: bool,
    all_topics: Mutex<Option<PollOfAll>>,
    surveys: Mutex<(Surveyor, Option<Arc<SurveyedPoll>>)>,
}

/// One poll with its survey.
#[derive(Debug)]
struct SurveyedPoll {
    state: Arc<ClusterState>,
    managed: BTreeMap<String, ManagedTopic>,
    cluster: Arc<ClusterSurvey>,
}

/// One topic of it.
struct InspectedTopic<'a> {
    survey: &'a TopicSurvey,
    managed: Option<&'a ManagedTopic>,
}

impl Default for ClusterView {
    fn default() -> Self {
        Self {
            undeclared: None,
            is_read_only: false,
            all_topics: Mutex::default(),
            surveys: (Surveyor::new(SurveyDepth::Full, MAX_FETCHES), None).into(),
        }
    }
}

impl SurveyedPoll {
    fn listed<'a>(&'a self, survey: &'a TopicSurvey) -> InspectedTopic<'a> {
        let managed = self.managed.get(&survey.name);
        InspectedTopic { survey, managed }
    }

    fn topics(&self) -> impl Iterator<Item = InspectedTopic<'_>> {
        self.cluster
            .survey
            .topics
            .iter()
            .map(|survey| self.listed(survey))
    }
}

impl InspectedTopic<'_> {
    /// A reader that blocks the pending change is at risk too.
    fn observed(&self, reader: &ReaderSurvey) -> ObservedReader {
        let pending = self.managed.and_then(|managed| managed.pending.as_ref());
        let mut blocking = pending
            .iter()
            .flat_map(|pending| &pending.verdict.readers_at_risk);
        let mut observed = reader.observed();
        observed.at_risk |= blocking.any(|blocking| blocking.name == reader.name);
        observed
    }
}

impl TopicFigures for InspectedTopic<'_> {
    fn name(&self) -> &str {
        &self.survey.name
    }

    fn is_pending(&self) -> bool {
        self.managed.is_some_and(|managed| managed.pending.is_some())
    }

    fn size_bytes(&self) -> i64 {
        self.survey.size_bytes().unwrap_or(0)
    }

    fn readers(&self) -> Vec<ReaderOverview> {
        let overview = |reader: &ReaderSurvey| {
            let reader = self.observed(reader);
            let mut overview = ReaderOverview::new(&self.survey.name, reader.kind, &reader.name);
            overview.at_risk = reader.at_risk;
            reader
                .positions
                .iter()
                .for_each(|position| overview.add(position));
            overview
        };
        self.survey.counted().map(overview).collect()
    }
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
        let mut storage = Self::new(client, ManagedTopics::new(Box::new(NoRecords), cluster_id), clock);
        storage.view.is_read_only = true;
        storage
    }

    /// The same, whose console has every topic of the cluster but the internal ones, declared or not.
    #[must_use]
    pub fn showing_all_topics(self) -> Self {
        self.showing_all_topics_under(ReadersPolicy::default())
    }

    /// As [`Self::showing_all_topics`], with the readers of `policy` on the topics that nothing declares.
    #[must_use]
    pub fn showing_all_topics_under(mut self, policy: ReadersPolicy) -> Self {
        // As in a plan: a cluster may have readers that it does not know.
        let when_none = WhenNone::Refuse;
        self.view.undeclared = Some(ReadersPolicy { when_none, ..policy });
        self
    }

    /// Reads groups and offsets anew, and acts on nothing.
    ///
    /// # Errors
    /// When the cluster does not answer, or is another one than before.
    pub async fn refresh(&self) -> Result<(), StorageError> {
        self.states.forget().await;
        let (state, topics) = (self.state(None).await?, self.polled_topics());
        // For the figures: no round is sent.
        drop(Box::pin(self.observe_lifetimes(&topics, &state)).await);
        self.report_lifetimes(&topics, &state);
        Ok(())
    }

    /// The last poll of the topics that are shown.
    async fn shown_state(&self) -> Result<Arc<ClusterState>, StorageError> {
        if self.view.undeclared.is_none() {
            return self.state(None).await;
        }
        let mut last = self.view.all_topics.lock().await;
        if let Some((_, polled)) = last.as_ref().filter(|(until, _)| Instant::now() < *until) {
            return polled.clone();
        }
        let polled = self.poll_all_topics().await;
        let lasts = if polled.is_ok() {
            POLL_INTERVAL
        } else {
            RETRY_INTERVAL
        };
        *last = Some((Instant::now() + lasts, polled.clone()));
        polled
    }

    async fn poll_all_topics(&self) -> Result<Arc<ClusterState>, StorageError> {
        let mut state = ClusterState::observe(&self.client, None).await?;
        state
            .topics
            .retain(|_, metadata| !metadata.as_ref().is_ok_and(|metadata| metadata.internal));
        let managed = self.all_managed().into_iter();
        let declared: DeclaredByTopic = managed
            .filter(|(topic, _)| state.topics.contains_key(topic.as_str()))
            .map(|(topic, managed)| (topic.into(), managed.readers.declared))
            .collect();
        state
            .read_declared(&self.client, &declared, self.clock.wall_ms())
            .await;
        Ok(Arc::new(state))
    }

    /// What is known of a topic; of one that nothing declares, the readers that count on it.
    fn shown_managed(&self, topic: &str) -> ManagedTopic {
        let managed = self.topics.get(topic);
        if managed.owner.is_some() {
            return managed;
        }
        let watched = self.watched.lock().get(topic).cloned();
        let undeclared = self
            .view
            .undeclared
            .as_ref()
            .filter(|_| managed == ManagedTopic::default());
        match watched.or_else(|| undeclared.cloned()) {
            Some(readers) => ManagedTopic { readers, ..managed },
            None => managed,
        }
    }

    /// The managed topics and the watched ones.
    fn all_managed(&self) -> BTreeMap<String, ManagedTopic> {
        let mut all: BTreeMap<_, _> = self.topics.all().into_iter().collect();
        for (topic, readers) in &*self.watched.lock() {
            let managed = all.entry(topic.clone()).or_default();
            if managed.owner.is_none() {
                managed.readers = readers.clone();
            }
        }
        all
    }

    /// The topics that a Topic owns, and the watched ones.
    pub fn declared_topics(&self) -> BTreeMap<String, TopicDeclaration> {
        let watched = self.watched.lock().clone().into_keys();
        let mut declared: BTreeMap<_, _> = watched
            .map(|topic| (topic, TopicDeclaration::default()))
            .collect();
        for (topic, ManagedTopic { owner, pending, .. }) in self.topics.all() {
            if owner.is_some() {
                let pending = pending.map(|pending| (pending.verdict.reason, pending.config));
                declared.insert(
                    topic,
                    TopicDeclaration {
                        owner,
                        pending,
                        ..TopicDeclaration::default()
                    },
                );
            }
        }
        for (topic, declaration) in &mut declared {
            let report = self.lifetime_report(topic);
            (declaration.trim, declaration.max_age) = (report.trim, report.max_age);
        }
        declared
    }

    async fn surveyed_poll(&self) -> Result<Arc<SurveyedPoll>, StorageError> {
        let state = self.shown_state().await?;
        let (surveyor, last) = &mut *self.view.surveys.lock().await;
        let managed = self.all_managed();
        let is_current =
            |last: &&Arc<SurveyedPoll>| Arc::ptr_eq(&last.state, &state) && last.managed == managed;
        if let Some(last) = last.as_ref().filter(is_current) {
            return Ok(Arc::clone(last));
        }
        let policy = |topic: &str| self.shown_managed(topic).readers;
        let mut survey = surveyor
            .survey(&self.client, &state, policy, self.clock.wall_ms())
            .await?;
        self.lifetimes
            .trimmer
            .complete(&mut survey, &state, &self.trimmed_topics(&managed));
        let cluster = Arc::new(ClusterSurvey {
            cluster_id: state.cluster.id.clone(),
            brokers: state.cluster.brokers.len(),
            survey,
            declared: self.declared_topics(),
        });
        Ok(Arc::clone(last.insert(Arc::new(SurveyedPoll {
            state,
            managed,
            cluster,
        }))))
    }

    /// These topics, in their order.
    async fn shown_topics(&self, names: Vec<String>) -> Vec<Result<Option<ObservedTopic>, StorageError>> {
        let calls: Vec<_> = names.iter().map(|name| self.topic(name)).collect();
        stream::iter(calls)
            .buffered(MAX_CONCURRENT_TOPICS)
            .boxed()
            .collect()
            .await
    }
}

impl<C: ClusterClient> InspectStorage for ClusterStorage<C> {
    fn is_exact(&self) -> bool {
        false
    }

    fn overview<'a>(&'a self, query: &'a TopicQuery) -> Inspected<'a, TopicOverviews> {
        Box::pin(async move {
            let polled = self.surveyed_poll().await?;
            let (page, matching) = query.select(polled.topics());
            let mut list = TopicOverviews {
                total: polled.cluster.survey.topics.len(),
                matching,
                pending: polled.topics().filter(TopicFigures::is_pending).count(),
                incomplete: polled.cluster.survey.all_problems(),
                ..TopicOverviews::default()
            };
            let names = page.iter().map(|topic| topic.survey.name.clone()).collect();
            for (observed, topic) in self.shown_topics(names).await.into_iter().zip(&page) {
                let name = topic.survey.name.clone();
                match observed {
                    Ok(Some(observed)) => list.topics.push(TopicOverview::new(observed, &topic.readers())),
                    Ok(None) => list
                        .unavailable
                        .push((name, "it is not on the cluster".to_owned())),
                    Err(error) => list.unavailable.push((name, error.to_string())),
                }
            }
            Ok(list)
        })
    }

    fn topic<'a>(&'a self, topic: &'a str) -> Inspected<'a, Option<ObservedTopic>> {
        Box::pin(async move {
            // Observing a name that the last poll does not have would start another poll.
            let (state, managed) = (self.shown_state().await?, self.shown_managed(topic));
            let Some(metadata) = super::known_topic(&state, topic)? else {
                return Ok(None);
            };
            if managed.owner.is_some() {
                return self.observe(topic).await;
            }
            let mut observed =
                observed(&self.client, &state, (&Arc::from(topic), metadata), &managed).await?;
            self.add_lifetime(&mut observed, &managed, &state).await;
            Ok(Some(observed))
        })
    }

    fn readers<'a>(&'a self, topic: &'a str, partition: i32) -> Inspected<'a, ReaderList> {
        Box::pin(async move {
            let mut list = self.positions(topic).await?;
            for reader in &mut list.readers {
                reader
                    .positions
                    .retain(|position| position.partition == partition);
            }
            Ok(list)
        })
    }

    fn positions<'a>(&'a self, topic: &'a str) -> Inspected<'a, ReaderList> {
        Box::pin(async move {
            let polled = self.surveyed_poll().await?;
            let Some(survey) = polled.cluster.survey.topic(topic) else {
                let detail = format!("the last poll of the cluster has no topic {topic}");
                return Err(refused(ProblemCode::TopicNotFound, detail));
            };
            let listed = polled.listed(survey);
            Ok(ReaderList {
                readers: survey
                    .readers
                    .iter()
                    .map(|reader| listed.observed(reader))
                    .collect(),
                incomplete: polled.cluster.survey.all_problems(),
            })
        })
    }

    fn all_topics(&self) -> Inspected<'_, TopicList> {
        Box::pin(async move {
            let names = self
                .shown_state()
                .await?
                .topics
                .keys()
                .map(ToString::to_string)
                .collect();
            let observed = self.shown_topics(names).await.into_iter();
            let topics = observed.filter_map(Result::transpose).collect::<Result<_, _>>()?;
            Ok(TopicList { topics })
        })
    }

    fn survey(&self) -> Inspected<'_, Option<Arc<ClusterSurvey>>> {
        Box::pin(async move { Ok(Some(Arc::clone(&self.surveyed_poll().await?.cluster))) })
    }

    fn records_events(&self) -> bool {
        !self.view.is_read_only
    }

    fn all_readers(&self, query: ReaderQuery) -> Inspected<'_, ReaderOverviews> {
        Box::pin(async move {
            let polled = self.surveyed_poll().await?;
            let readers = polled.topics().flat_map(|topic| topic.readers());
            Ok(ReaderOverviews {
                incomplete: polled.cluster.survey.all_problems(),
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
            let (topic, now_ms) = (&Arc::from(topic), self.clock.wall_ms().max(query.at_ms));
            let (client, state) = (&self.client, &*self.shown_state().await?);
            let planner = TopicPlanner {
                client,
                state,
                now_ms,
            };
            let mut verdict = planner.plan(topic, &self.shown_managed(topic), desired).await?;
            // No bound is known for the size rule, so there is a safe value only if the age alone changes.
            if let [change] = verdict.changes.as_slice()
                && change.key == "retention.ms"
                && verdict.lowest_safe.is_empty()
                && !verdict.readers_at_risk.is_empty()
                && let Ok(value) = least_retention_ms(client, state, topic, &desired.readers, now_ms).await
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
