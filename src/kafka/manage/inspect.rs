//! What the console and the read-only API show of a Kafka cluster. It is surveyed when a page needs it, and once
//! a poll at most.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use futures::stream::{self, BoxStream, StreamExt as _};
use tidemark_core::contract::{
    DesiredTopic, EngineEvent, EventList, EventQuery, ObservedTopic, Outcome, PendingChange, PlanQuery,
    ProblemCode, ReaderList, ReaderOverview, ReaderOverviews, ReaderQuery, SafeLimit, TopicFigures,
    TopicList, TopicOverview, TopicOverviews, TopicQuery, Verdict,
};
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::reason::Reason;
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::StorageError;
use tidemark_core::storage::inspect::{InspectStorage, Inspected, StorageSurvey, TopicDeclaration};
use tidemark_core::survey::{InternalTopic, ReaderSurvey, Survey, SurveyPage, SurveyQuery, TopicSurvey};
use tokio::sync::Mutex;

use super::Manager;
use super::blockers::held_back;
use super::cluster::Cluster;
use super::declarations::PolledTopics;
use super::observed::{Sizes, observed};
use crate::ClusterState;
use crate::check::clamp::clamp_floor;
use crate::observe::snapshot::Snapshot;
use crate::planned::{KnownSpec, TopicPlanner};
use crate::survey::disks::directories;
use crate::survey::internal::internal_at_risk;
use crate::survey::{SurveyDepth, SurveyPace, SurveyRequest};
use crate::topic::record::TopicRecord;

/// Topics that are observed at a time.
const MAX_CONCURRENT_TOPICS: usize = 10;
/// The largest topics of a log directory that are shown, and as many of those that free most.
const MAX_TOPICS_ON_DISK: usize = 10;

/// The survey that the console was last shown.
#[derive(Debug, Default)]
pub(super) struct LastSurvey(Mutex<Option<Arc<SurveyedPoll>>>);

/// One poll with its survey.
#[derive(Debug)]
struct SurveyedPoll {
    /// The survey does not keep the state in memory after the next poll.
    state: Weak<ClusterState>,
    records: PolledTopics,
    cluster: Arc<StorageSurvey>,
}

/// One topic of it.
struct InspectedTopic<'a> {
    survey: &'a TopicSurvey,
    record: Option<&'a TopicRecord>,
}

impl SurveyedPoll {
    fn topics(&self) -> impl Iterator<Item = InspectedTopic<'_>> {
        self.cluster.survey.topics.iter().map(|survey| InspectedTopic {
            survey,
            record: self.records.get(survey.name.as_str()).map(AsRef::as_ref),
        })
    }
}

impl TopicFigures for InspectedTopic<'_> {
    fn name(&self) -> &str {
        &self.survey.name
    }

    fn is_pending(&self) -> bool {
        self.record
            .is_some_and(|record| record.change.pending().is_some())
    }

    fn size_bytes(&self) -> i64 {
        self.survey.size_bytes().unwrap_or(0)
    }

    fn readers(&self) -> Vec<ReaderOverview> {
        self.survey
            .counted()
            .map(|reader| reader.overview(self.name()))
            .collect()
    }
}

fn shown_names<'a>(cluster: &'a Cluster, state: &'a ClusterState) -> impl Iterator<Item = &'a Arc<str>> {
    let names = state.topics.keys();
    names.filter(|topic| !state.lacks(topic) && cluster.declared().is_shown(topic))
}

/// The topics that a Topic owns, and the watched ones.
pub fn declared_topics(cluster: &Cluster) -> BTreeMap<String, TopicDeclaration> {
    let undeclared = |topic: &String| (topic.clone(), TopicDeclaration::default());
    let mut declared = BTreeMap::from_iter(cluster.declared().watched.lock().keys().map(undeclared));
    for (topic, record) in cluster.topics().all() {
        if let Some(owner) = record.owner() {
            let (pending, deletion) = (record.change.pending(), record.deletion.pending.as_ref());
            let declaration = declared.entry(topic.to_string()).or_default();
            declaration.owner = Some(owner.clone());
            declaration.not_ready = pending.map(|pending| match pending.verdict.verdict {
                Outcome::Clamped => Reason::Clamped,
                _ => pending.verdict.reason,
            });
            declaration.changes = pending.map_or_default(|pending| pending.verdict.changes.clone());
            let probation = record.remembered.probation.as_ref();
            declaration.probation = probation.and_then(|probation| probation.observed(cluster.now_ms()));
            declaration.deletion = deletion.map(|deletion| deletion.verdict.reason);
        }
    }
    for (topic, declaration) in &mut declared {
        let report = cluster.trim_and_max_age(topic);
        (declaration.trim, declaration.max_age) = (report.trim, report.max_age);
    }
    declared
}

/// Surveys `topics` of a poll, with what trim and pending changes mean for their readers.
async fn survey_topics(
    manager: &Manager,
    now: &Snapshot,
    topics: BTreeSet<Arc<str>>,
    query: &SurveyQuery,
) -> Survey {
    let cluster = &manager.cluster;
    let declared = cluster.declared();
    let depth = if query.advice {
        SurveyDepth::Full
    } else {
        SurveyDepth::Readers
    };
    let records = declared.all();
    let trim_of = |topic: &Arc<str>| {
        let trimmed = manager
            .trim_controller()
            .declared_trim(topic, records.get(topic)?)?;
        Some((Arc::clone(topic), trimmed.policy.older_than_ms))
    };
    let request = SurveyRequest {
        declared_trims: topics
            .iter()
            .filter(|_| query.advice)
            .filter_map(trim_of)
            .collect(),
        markers: super::history::all_markers(cluster, &now.state, &topics),
        topics: Some(topics),
        max_fetches: SurveyPage::MAX_ENTRIES,
        pace: SurveyPace::Request,
        trim_floor_ms: query.trim_older_than_ms,
        outage_ms: query.outage_ms(),
        ..SurveyRequest::new(depth, cluster.now_ms())
    };
    let policy = |topic: &str| query.policy(topic, declared.get(topic).policy.readers.clone());
    let surveyed = cluster.surveyor.survey(cluster.client(), now, &request, policy);
    let mut survey = Box::pin(surveyed).await;
    if query.advice && query.topics.is_empty() && query.after.is_none() && declared.shows_all() {
        survey.internal_at_risk = Box::pin(internal_at_risk(
            cluster.client(),
            &now.state.broker_ids(),
            &InternalTopic::names(),
        ))
        .await;
    }
    manager
        .trim_controller()
        .complete(&mut survey, &now.state, &records);
    for topic in &mut survey.topics {
        let record = records.get(topic.name.as_str());
        if let Some(record) = record.filter(|record| record.guarded_for() == record.owner())
            && let Some(resource) = cluster.managed_by(&topic.name, record)
        {
            let spec = declared.spec(&topic.name, record);
            topic.trim_advice = topic
                .trim_advice
                .filter(|advice| spec.accepts_trim(advice.older_than_ms));
            (topic.managed_by, topic.declared_spec) = (Some(resource), Some(spec));
        }
    }
    // What trim keeps and the resources are known only now.
    survey.diagnose(query.trim_older_than_ms);
    for topic in &mut survey.topics {
        let record = records.get(topic.name.as_str()).cloned().unwrap_or_default();
        if let Some(disk) = &mut topic.disk {
            disk.is_declared |= record.owner().is_some();
        }
        topic.deletion_due_ms = record.deletion_due_ms();
        let Some(pending) = shown_pending(cluster, &topic.name, &record, record.change.pending().cloned())
        else {
            continue;
        };
        topic.heed(&pending.verdict);
        for reader in &mut topic.readers {
            let mut at_risk = pending.verdict.readers_at_risk.iter();
            reader.at_risk |= at_risk.any(|blocking| blocking.name == reader.name);
        }
    }
    survey
}

/// The pending deletion of a topic, or else this `pending` change as it stands now.
fn shown_pending(
    cluster: &Cluster,
    topic: &str,
    record: &TopicRecord,
    pending: Option<PendingChange>,
) -> Option<PendingChange> {
    let is_withdrawn = |owner| cluster.confirmed.is_withdrawn(owner);
    let is_held_back = record.owner().is_some_and(is_withdrawn) && !record.paused;
    match &record.deletion.pending {
        Some(deletion) => Some(PendingChange::clone(deletion)),
        None if is_held_back => pending.map(|pending| held_back(topic, pending)),
        None => pending,
    }
}

async fn surveyed_poll(manager: &Manager) -> Result<Arc<SurveyedPoll>, StorageError> {
    let cluster = &manager.cluster;
    let now = cluster.observer.shown().await?;
    let mut last = manager.last_survey.0.lock().await;
    let state = Arc::downgrade(&now.state);
    let records = cluster.declared().all();
    if let Some(last) = last
        .as_ref()
        .filter(|last| last.state.ptr_eq(&state) && last.records == records)
    {
        return Ok(Arc::clone(last));
    }
    let query = SurveyQuery {
        advice: true,
        ..SurveyQuery::default()
    };
    let topics = shown_names(cluster, &now.state).cloned().collect();
    let survey = survey_topics(manager, &now, topics, &query).await;
    // An operator shows no topic that its viewer has not been shown otherwise.
    let lists_all = cluster.declared().shows_all();
    let mut directories = Box::pin(directories(cluster.client(), &now.state, &survey, lists_all)).await;
    for directory in &mut directories {
        directory.topics = directory
            .leading_topics(MAX_TOPICS_ON_DISK)
            .into_iter()
            .cloned()
            .collect();
    }
    let brokers = &now.state.cluster.brokers;
    let survey = Arc::new(StorageSurvey {
        cluster_id: now.state.cluster.id.clone(),
        brokers: brokers.len(),
        address: broker_address(&now.state).unwrap_or_default(),
        polled_ms: Some(now.state.groups.located_ms),
        survey,
        directories,
        declared: declared_topics(cluster),
    });
    Ok(Arc::clone(last.insert(Arc::new(SurveyedPoll {
        state,
        records,
        cluster: survey,
    }))))
}

fn broker_address(state: &ClusterState) -> Option<String> {
    let first = state.cluster.brokers.first()?;
    Some(format!("{}:{}", first.host, first.port))
}

async fn page(manager: &Manager, query: &SurveyQuery) -> Result<SurveyPage, StorageError> {
    let cluster = &manager.cluster;
    let now = cluster.observer.shown().await?;
    let state = &*now.state;
    let is_missing = |topic: &&String| state.lacks(topic) || !cluster.declared().is_shown(topic);
    if let Some(topic) = query.topics.iter().find(is_missing) {
        return Err(not_polled(topic));
    }
    let mut topics = BTreeSet::new();
    let mut entries = 0;
    let mut more = false;
    for topic in shown_names(cluster, state).filter(|topic| query.selects(topic)) {
        if entries >= SurveyPage::MAX_ENTRIES && !query.directories {
            more = true;
            break;
        }
        entries += state.partition_count(topic) * (1 + state.readers(topic).len());
        topics.insert(Arc::clone(topic));
    }
    let mut survey = survey_topics(manager, &now, topics, query).await;
    for reader in survey.topics.iter_mut().flat_map(|topic| &mut topic.readers) {
        reader.state = reader.group_state();
    }
    let lists_all = query.topics.is_empty() && cluster.declared().shows_all();
    let directories = match query.directories {
        true => Box::pin(directories(cluster.client(), state, &survey, lists_all)).await,
        false => Vec::new(),
    };
    Ok(SurveyPage {
        address: broker_address(state),
        directories,
        cluster_id: Some(state.cluster.id.clone()),
        survey,
        more,
    })
}

/// These topics, in their order.
async fn shown_topics(
    manager: &Manager,
    names: Vec<String>,
) -> Vec<Result<Option<ObservedTopic>, StorageError>> {
    let calls: Vec<_> = names.iter().map(|name| manager.topic(name)).collect();
    stream::iter(calls)
        .buffered(MAX_CONCURRENT_TOPICS)
        .boxed()
        .collect()
        .await
}

impl InspectStorage for Manager {
    fn kind(&self) -> StorageKind {
        StorageKind::Kafka
    }

    fn overview<'a>(&'a self, query: &'a TopicQuery) -> Inspected<'a, TopicOverviews> {
        Box::pin(async move {
            let polled = surveyed_poll(self).await?;
            let (page, matching) = query.select(polled.topics());
            let mut list = TopicOverviews {
                total: polled.cluster.survey.topics.len(),
                matching,
                pending: polled.topics().filter(TopicFigures::is_pending).count(),
                incomplete: polled.cluster.survey.all_problems(),
                ..TopicOverviews::default()
            };
            let names = page.iter().map(|topic| topic.survey.name.clone()).collect();
            for (observed, topic) in shown_topics(self, names).await.into_iter().zip(&page) {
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
            let state = self.cluster.observer.shown().await?.state;
            let record = self.cluster.declared().get(topic);
            let metadata = match super::known_topic(&state, topic)? {
                Some(metadata) if self.cluster.declared().is_shown(topic) => metadata,
                _ => return Ok(None),
            };
            if let Some(owner) = record.owner() {
                let is_withdrawn =
                    record.deletion.pending.is_none() && self.cluster.confirmed.is_withdrawn(owner);
                let observed = self.observe(topic).await?;
                return Ok(observed.map(|observed| ObservedTopic {
                    pending: shown_pending(&self.cluster, topic, &record, observed.pending),
                    paused: observed.paused || is_withdrawn,
                    ..observed
                }));
            }
            let client = self.cluster.client();
            let mut observed =
                observed(client, &state, &Arc::from(topic), metadata, &record, Sizes::Read).await?;
            self.trim_controller()
                .add_to(&mut observed, &record, &state)
                .await;
            observed.pending = record.deletion.pending.as_deref().cloned().or(observed.pending);
            Ok(Some(observed))
        })
    }

    fn readers<'a>(&'a self, topic: &'a str, partition: Option<i32>) -> Inspected<'a, ReaderList> {
        Box::pin(async move {
            let polled = surveyed_poll(self).await?;
            let Some(survey) = polled.cluster.survey.topic(topic) else {
                return Err(not_polled(topic));
            };
            let mut readers = Vec::from_iter(survey.readers.iter().map(ReaderSurvey::observed));
            for reader in &mut readers {
                reader
                    .positions
                    .retain(|one| partition.is_none_or(|only| only == one.partition));
            }
            Ok(ReaderList {
                readers,
                incomplete: polled.cluster.survey.all_problems(),
            })
        })
    }

    fn all_topics(&self) -> Inspected<'_, TopicList> {
        Box::pin(async move {
            let state = self.cluster.observer.shown().await?.state;
            let names = shown_names(&self.cluster, &state)
                .map(ToString::to_string)
                .collect();
            let observed = shown_topics(self, names).await.into_iter();
            let topics = observed.filter_map(Result::transpose).collect::<Result<_, _>>()?;
            Ok(TopicList { topics })
        })
    }

    fn survey(&self) -> Inspected<'_, Option<Arc<StorageSurvey>>> {
        Box::pin(async move { Ok(Some(Arc::clone(&surveyed_poll(self).await?.cluster))) })
    }

    fn survey_page<'a>(&'a self, query: &'a SurveyQuery) -> Inspected<'a, Option<SurveyPage>> {
        Box::pin(async move { page(self, query).await.map(Some) })
    }

    fn records_events(&self) -> bool {
        !self.cluster.is_read_only()
    }

    fn all_readers(&self, query: ReaderQuery) -> Inspected<'_, ReaderOverviews> {
        Box::pin(async move {
            let polled = surveyed_poll(self).await?;
            let readers = polled.cluster.survey.topics.iter().flat_map(|topic| {
                let listed = topic
                    .readers
                    .iter()
                    .filter(move |reader| query.ignored || reader.ignored.is_none());
                listed.map(move |reader| reader.overview(&topic.name))
            });
            Ok(ReaderOverviews {
                incomplete: polled.cluster.survey.all_problems(),
                ..query.select(readers.collect())
            })
        })
    }

    fn events<'a>(&'a self, query: &'a EventQuery) -> Inspected<'a, EventList> {
        Box::pin(async { Ok(self.cluster.events.read(|history| query.select(history.after(0)))) })
    }

    fn what_if<'a>(
        &'a self,
        topic: &'a str,
        desired: &'a DesiredTopic,
        query: PlanQuery,
    ) -> Inspected<'a, Verdict> {
        Box::pin(async move {
            let (topic, now_ms) = (&Arc::from(topic), self.cluster.now_ms().max(query.at_ms));
            let client = self.cluster.client();
            let state = &*self.cluster.observer.shown().await?.state;
            let planner = TopicPlanner {
                client,
                state,
                now_ms,
                watch: None,
            };
            let mut verdict = planner
                .plan(topic, KnownSpec::of(&self.cluster.declared().get(topic)), desired)
                .await?;
            // No bound is known for the size rule, so there is a safe value only if the age alone changes.
            if let [change] = verdict.changes.as_slice()
                && change.key == RETENTION_MS
                && verdict.lowest_safe.is_empty()
                && !verdict.readers_at_risk.is_empty()
                && let Ok(floor) = clamp_floor(client, state, topic, &desired.readers, 0, now_ms).await
                && floor.least_ms < i64::MAX
            {
                verdict.lowest_safe = vec![SafeLimit {
                    key: change.key.clone(),
                    partition: None,
                    value: floor.least_ms,
                }];
            }
            Ok(verdict)
        })
    }

    fn changes(&self) -> Inspected<'_, BoxStream<'static, Result<EngineEvent, StorageError>>> {
        Box::pin(self.watch())
    }
}

fn not_polled(topic: &str) -> StorageError {
    let detail = format!("the last poll of the cluster has no topic {topic}");
    StorageError::refused(ProblemCode::TopicNotFound, detail)
}
