//! One read of a Kafka cluster as a [`Survey`]: sizes, limits, readers with their headroom, and the lowest safe
//! `retention.ms` of each topic.
//!
//! Requests go to brokers, not to partitions: each kind of figure is one request a broker, and the next records
//! of readers are fetched by the hundred. Nothing is changed.
mod advice;
mod arrivals;
pub(crate) mod limits;
mod next_records;
mod positions;
mod sizes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::contract::ReadersPolicy;
use tidemark_core::survey::{
    LossTracker, NoSafeValue, PartitionSurvey, PositionSurvey, RetentionLimits, Survey, TopicSurvey,
    UnknownCause, scaled,
};
use tidemark_core::telemetry::clock::Clock;
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use self::arrivals::{ArrivalRates, RATE_PERIOD_MS};
use self::limits::{Lowered, TopicLimits};
use self::next_records::{NextRecord, NextRecords, UnreadFrom};
use self::sizes::PartitionSizes;
use crate::client::{ClusterClient, ClusterError, TopicPartition};
use crate::observe::assumptions::{Assumption, assumptions};
use crate::observe::state::ClusterState;

/// How much a survey reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SurveyDepth {
    /// Limits and readers; sizes only where a headroom depends on them.
    Readers,
    /// Also all sizes, and each lowest safe value that needs no check by the guard.
    Topics,
    /// Also the other values, the timestamps at both ends of each log, and savings.
    Full,
}

/// The step that a survey is at, for a terminal.
#[derive(Debug, Clone, Default)]
pub struct SurveyProgress(Arc<Mutex<String>>);

impl SurveyProgress {
    /// The step in a few words, which "from the Kafka cluster" can follow.
    pub fn get(&self) -> String {
        self.0.lock().clone()
    }

    /// Names the next step.
    pub fn set(&self, step: impl Into<String>) {
        *self.0.lock() = step.into();
    }
}

/// Surveys a cluster again and again. It remembers what it has fetched, so a reader that does not move costs no
/// fetch, and compares each survey with the one before.
#[derive(Debug)]
pub struct Surveyor {
    depth: SurveyDepth,
    max_fetches: usize,
    trim_floor_ms: Option<i64>,
    progress: SurveyProgress,
    topic_ids: BTreeMap<Arc<str>, Uuid>,
    limits: TopicLimits,
    next_records: NextRecords,
    arrivals: ArrivalRates,
    losses: LossTracker,
    lowered: Vec<Lowered>,
    /// Read once, when they first matter.
    assumptions: Option<Vec<Assumption>>,
}

impl Surveyor {
    /// Fetches from `max_fetches` positions in a survey at most. An earlier record of the partition stands for
    /// those that are left out.
    pub fn new(depth: SurveyDepth, max_fetches: usize) -> Self {
        Self {
            depth,
            max_fetches,
            trim_floor_ms: None,
            progress: SurveyProgress::default(),
            topic_ids: BTreeMap::new(),
            limits: TopicLimits::default(),
            next_records: NextRecords::default(),
            arrivals: ArrivalRates::default(),
            losses: LossTracker::default(),
            lowered: Vec::new(),
            assumptions: None,
        }
    }

    /// Estimates what trim would free with this `olderThan`, instead of one that suits each topic.
    #[must_use]
    pub fn with_trim_floor(mut self, older_than_ms: Option<i64>) -> Self {
        self.trim_floor_ms = older_than_ms;
        self
    }

    /// Follows its surveys.
    pub fn progress(&self) -> SurveyProgress {
        self.progress.clone()
    }

    /// The topics whose effective limits were lower at the last survey than at the one before, be it by an
    /// override or by a default of the brokers.
    pub fn lowered(&self) -> &[Lowered] {
        &self.lowered
    }

    /// Polls the cluster and surveys these topics, or all but the internal ones.
    ///
    /// # Errors
    /// When the cluster does not respond, or one of `topics` cannot be described.
    pub async fn read(
        &mut self,
        client: &impl ClusterClient,
        topics: Option<&BTreeSet<Arc<str>>>,
        policy: impl Fn(&str) -> ReadersPolicy,
        clock: &dyn Clock,
    ) -> Result<Survey, SurveyError> {
        self.progress.set("reading groups and offsets");
        let mut state = ClusterState::observe(client, topics).await?;
        for topic in topics.into_iter().flatten() {
            match state.topics.get(topic) {
                Some(Ok(_)) => {}
                Some(Err(error)) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => {
                    return Err(SurveyError::Topic(topic.to_string(), error.clone()));
                }
                _ => return Err(SurveyError::NoSuchTopic(topic.to_string())),
            }
        }
        if topics.is_none() {
            state
                .topics
                .retain(|_, metadata| !metadata.as_ref().is_ok_and(|metadata| metadata.internal));
        }
        let mut survey = self.survey(client, &state, policy, clock.wall_ms()).await?;
        if self.depth == SurveyDepth::Full {
            let assumed = self.assumptions(client, &state).await;
            survey.problems.extend(assumed.iter().map(ToString::to_string));
        }
        Ok(survey)
    }

    /// Surveys the topics of `state`, each with the readers that its `policy` counts.
    ///
    /// # Errors
    /// When no broker returns the settings of topics.
    pub async fn survey(
        &mut self,
        client: &impl ClusterClient,
        state: &ClusterState,
        policy: impl Fn(&str) -> ReadersPolicy,
        now_ms: i64,
    ) -> Result<Survey, ClusterError> {
        self.survey_of(client, state, None, policy, now_ms).await
    }

    /// The same for a `subset` of them.
    ///
    /// # Errors
    /// As [`survey`](Self::survey).
    pub async fn survey_of(
        &mut self,
        client: &impl ClusterClient,
        state: &ClusterState,
        subset: Option<&BTreeSet<Arc<str>>>,
        policy: impl Fn(&str) -> ReadersPolicy,
        now_ms: i64,
    ) -> Result<Survey, ClusterError> {
        let names = self.existing(state, subset);
        let policies: Vec<ReadersPolicy> = names.iter().map(|name| policy(name)).collect();
        self.progress
            .set(format!("reading the settings of {} topics", names.len()));
        self.lowered = self.limits.poll(client, state, &names).await?;
        let topics = names.iter().zip(&policies).map(|(name, policy)| {
            let mut topic = positions::topic(state, name, policy);
            if let Ok(settings) = self.limits.get(name) {
                (topic.limits, topic.compacted) = (Some(settings.limits), settings.compacted);
            }
            topic
        });
        let mut survey = Survey {
            at_ms: now_ms,
            topics: topics.collect(),
            incomplete: state.groups.incomplete.iter().map(ToString::to_string).collect(),
            ..Survey::default()
        };
        positions::confirm_losses(client, &mut survey, &policies).await;
        let mut sizes = self.add_sizes(client, state, &mut survey).await;
        if survey.topics.iter().any(is_filling) {
            let assumed = self.assumptions(client, state).await;
            sizes.is_foreign = assumed
                .iter()
                .any(|assumed| matches!(assumed, Assumption::Foreign(_)));
        }
        self.add_headroom(client, &mut survey, &mut sizes).await;
        survey.problems = self.problems(&survey, &sizes);
        survey.losses = self.losses.observe(&survey);
        if self.depth >= SurveyDepth::Topics {
            self.add_safe_values(client, state, &mut survey, policies).await;
        }
        if self.depth == SurveyDepth::Full {
            self.progress.set("reading the ages of logs");
            advice::add_savings(client, &mut survey, &self.limits).await;
            advice::add_trim_savings(client, &mut survey, &self.limits, self.trim_floor_ms).await;
        }
        Ok(survey)
    }

    async fn assumptions(&mut self, client: &impl ClusterClient, state: &ClusterState) -> &[Assumption] {
        if self.assumptions.is_none() {
            self.assumptions = assumptions(client, state).await.ok();
        }
        self.assumptions.as_deref().unwrap_or_default()
    }

    /// The names of the topics to survey. What is remembered of an earlier topic of the same name is dropped.
    fn existing(&mut self, state: &ClusterState, subset: Option<&BTreeSet<Arc<str>>>) -> Vec<Arc<str>> {
        let before = std::mem::take(&mut self.topic_ids);
        let mut names = Vec::new();
        for (name, metadata) in &state.topics {
            let is_gone =
                matches!(metadata, Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition));
            if is_gone || subset.is_some_and(|subset| !subset.contains(name)) {
                continue;
            }
            if let Ok(metadata) = metadata {
                if before.get(name).is_some_and(|id| *id != metadata.id) {
                    self.next_records.forget(name);
                    self.limits.forget(name);
                }
                self.topic_ids.insert(Arc::clone(name), metadata.id);
            }
            names.push(Arc::clone(name));
        }
        names
    }

    async fn add_sizes(
        &self,
        client: &impl ClusterClient,
        state: &ClusterState,
        survey: &mut Survey,
    ) -> PartitionSizes {
        let is_needed = |topic: &&TopicSurvey| self.depth >= SurveyDepth::Topics || is_filling(topic);
        let needed = survey.topics.iter().filter(is_needed);
        let needed: Vec<Arc<str>> = needed.map(|topic| Arc::from(topic.name.as_str())).collect();
        self.progress.set("reading sizes");
        let sizes = PartitionSizes::read(client, state, &needed).await;
        for topic in &mut survey.topics {
            let Some((name, Ok(metadata))) = state.topics.get_key_value(topic.name.as_str()) else {
                continue;
            };
            for (partition, metadata) in topic.partitions.iter_mut().zip(metadata.partitions.values()) {
                if let Some(size) = sizes.known.get(&key(name, partition.partition)) {
                    partition.size_bytes = Some(size.largest_bytes);
                    partition.total_bytes =
                        (size.count >= metadata.replicas.len()).then_some(size.total_bytes);
                }
            }
        }
        sizes
    }

    async fn add_headroom(
        &mut self,
        client: &impl ClusterClient,
        survey: &mut Survey,
        sizes: &mut PartitionSizes,
    ) {
        let (mut unread, mut ends, mut filling) = (Vec::new(), BTreeMap::new(), BTreeSet::new());
        for topic in &survey.topics {
            let name: Arc<str> = Arc::from(topic.name.as_str());
            for position in topic.readers.iter().flat_map(|reader| &reader.positions) {
                let Some(from) = unread_from(&name, &topic.partitions, position) else {
                    continue;
                };
                if has_size_limit(topic) {
                    ends.insert(from.partition.clone(), from.high_watermark);
                    filling.extend((position.unread > 0).then(|| from.partition.clone()));
                }
                unread.extend((position.unread > 0).then_some(from));
            }
        }
        self.next_records
            .fetch(client, &unread, self.max_fetches, &self.progress)
            .await;
        self.progress.set("sampling the growth of logs");
        let filling: Vec<TopicPartition> = filling.into_iter().collect();
        let rates = self.arrivals.poll(client, &ends, &filling, survey.at_ms).await;
        let is_tiered =
            |key: &&TopicPartition| self.limits.get(&key.topic).is_ok_and(|settings| settings.tiered);
        let tiered = filling.iter().filter(is_tiered).cloned().collect();
        sizes.read_local_starts(client, tiered).await;
        for topic in &mut survey.topics {
            let name: Arc<str> = Arc::from(topic.name.as_str());
            let limits = self.limits.get(&name).map(|settings| settings.limits);
            for position in topic.readers.iter_mut().flat_map(|reader| &mut reader.positions) {
                let from = unread_from(&name, &topic.partitions, position).filter(|_| position.unread > 0);
                let (Some(from), Some(partition)) = (from, find(&topic.partitions, position)) else {
                    continue;
                };
                self.add_next_record(position, &from, survey.at_ms);
                let rate = rates.get(&from.partition).copied().unwrap_or(0);
                match &limits {
                    _ if position.unread == 0 => {}
                    Ok(limits) => add_limits(position, partition, *limits, rate, || {
                        sizes.of_log(&from.partition, partition)
                    }),
                    Err(error) => position.unknown.push(UnknownCause::Limits(error.to_string())),
                }
            }
        }
    }

    /// Adds the age of the next record, and takes what is known to be no record off the lag.
    fn add_next_record(&self, position: &mut PositionSurvey, from: &UnreadFrom, now_ms: i64) {
        let (unread, unknown) = match self.next_records.get(from) {
            Some(NextRecord::NothingBelow(_)) => (0, None),
            Some(NextRecord::Stamped { at_ms, gaps }) => {
                position.behind_ms = (at_ms >= 0).then(|| now_ms.saturating_sub(at_ms).max(0));
                let unknown = (at_ms < 0).then(|| "it has no timestamp".to_owned());
                (position.unread.saturating_sub(gaps).max(1), unknown)
            }
            None => {
                let failure = self.next_records.failures.get(&from.partition);
                let why =
                    failure.map_or_else(|| "it has not been fetched yet".to_owned(), ToString::to_string);
                (position.unread, Some(why))
            }
        };
        position.unread = unread;
        position.lag = position.lag.map(|_| unread);
        position.unknown.extend(unknown.map(UnknownCause::NextRecord));
    }

    fn problems(&self, survey: &Survey, sizes: &PartitionSizes) -> Vec<String> {
        let mut logs = survey.topics.iter().flat_map(|topic| {
            let partitions = topic.partitions.iter();
            partitions.filter_map(move |one| Some((&topic.name, one.partition, one.offsets.as_ref().err()?)))
        });
        let log = logs.next().map(|(topic, partition, why)| {
            format!(
                "the offsets of {topic}, partition {partition}{} are unknown: {why}",
                others(logs.count())
            )
        });
        let failures = &self.next_records.failures;
        let record = failures.first_key_value().map(|(TopicPartition { topic, partition }, error)| {
            let others = others(failures.len() - 1);
            format!("records of {topic}, partition {partition}{others} cannot be fetched, so a headroom may be unknown: {error}")
        });
        let limits = self.limits.failure.as_ref();
        let limits =
            limits.map(|error| format!("limits cannot be read, so a headroom may be unknown: {error}"));
        let size = sizes
            .failure
            .as_ref()
            .map(|error| format!("sizes cannot be read: {error}"));
        [log, limits, record, size].into_iter().flatten().collect()
    }

    async fn add_safe_values(
        &self,
        client: &impl ClusterClient,
        state: &ClusterState,
        survey: &mut Survey,
        policies: Vec<ReadersPolicy>,
    ) {
        let mut proposals = Vec::new();
        for (topic, policy) in survey.topics.iter_mut().zip(policies) {
            let settings = match self.limits.get(&topic.name) {
                _ if topic.partitions.is_empty() => continue,
                Ok(settings) => settings,
                Err(error) => {
                    let cause = UnknownCause::Limits(error.to_string());
                    topic.lowest_safe_ms = Err(NoSafeValue::Unknown(cause.to_string()));
                    continue;
                }
            };
            topic.lowest_safe_ms = advice::lowest_safe_ms(state, topic, settings, &policy);
            match topic
                .lowering_ms()
                .filter(|_| advice::needs_check(topic, settings))
            {
                Some(lowest_ms) if self.depth == SurveyDepth::Full => {
                    proposals.push((Arc::from(topic.name.as_str()), lowest_ms, policy));
                }
                Some(_) => {
                    let why = "compaction or the size limit can delete the next record; `tidemark topics` checks the others";
                    topic.lowest_safe_ms = Err(NoSafeValue::Unknown(why.to_owned()));
                }
                None => {}
            }
        }
        self.progress
            .set(format!("checking unread records of {} topics", proposals.len()));
        let mut blocked = advice::blocked(client, state, proposals, survey.at_ms).await;
        for topic in &mut survey.topics {
            if let Some(why) = blocked.remove(topic.name.as_str()) {
                topic.lowest_safe_ms = Err(NoSafeValue::Unknown(why));
            }
        }
    }
}

/// Why there is no survey.
#[derive(Debug, thiserror::Error)]
pub enum SurveyError {
    /// The cluster does not respond.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// A topic that was named does not exist.
    #[error("there is no topic {0}")]
    NoSuchTopic(String),
    /// A topic that was named cannot be described.
    #[error("{0}: {1}")]
    Topic(String, ClusterError),
}

/// Adds the headroom under both limits; `rate` is in records per [`RATE_PERIOD_MS`].
fn add_limits(
    position: &mut PositionSurvey,
    partition: &PartitionSurvey,
    limits: RetentionLimits,
    rate: i64,
    log_bytes: impl FnOnce() -> Result<i64, String>,
) {
    let by_age = limits.age_ms.zip(position.behind_ms);
    position.headroom_ms = by_age.map(|(limit_ms, age_ms)| limit_ms.saturating_sub(age_ms).max(0));
    let Some(limit) = limits.size_bytes else { return };
    let size = match log_bytes() {
        Ok(size) => size,
        Err(why) => return position.unknown.push(UnknownCause::Size(why)),
    };
    let records = partition.offsets.as_ref().map_or(1, |offsets| offsets.count());
    let unread = partition.share_of(size, position.unread);
    position.headroom_bytes = unread.map(|unread| limit.saturating_sub(unread).max(0));
    position.limit_by_arrivals(scaled(size, rate, records), RATE_PERIOD_MS);
}

/// Whether the size limit of a topic can delete an unread record.
fn is_filling(topic: &TopicSurvey) -> bool {
    has_size_limit(topic) && topic.readers.iter().any(|reader| reader.unread() > 0)
}

fn has_size_limit(topic: &TopicSurvey) -> bool {
    topic.limits.is_some_and(|limits| limits.size_bytes.is_some())
}

fn key(topic: &Arc<str>, partition: i32) -> TopicPartition {
    TopicPartition {
        topic: Arc::clone(topic),
        partition,
    }
}

fn find<'a>(partitions: &'a [PartitionSurvey], position: &PositionSurvey) -> Option<&'a PartitionSurvey> {
    partitions.get(
        partitions
            .binary_search_by_key(&position.partition, |one| one.partition)
            .ok()?,
    )
}

/// The offset from which the guard counts records as unread; `None` where the log is unknown.
fn unread_from(
    topic: &Arc<str>,
    partitions: &[PartitionSurvey],
    position: &PositionSurvey,
) -> Option<UnreadFrom> {
    let offsets = find(partitions, position)?.offsets.as_ref().ok()?;
    Some(UnreadFrom {
        partition: key(topic, position.partition),
        offset: position.position.unwrap_or(0).max(offsets.log_start),
        high_watermark: offsets.high_watermark,
    })
}

fn others(count: usize) -> String {
    match count {
        0 => String::new(),
        1 => " and 1 other partition".to_owned(),
        count => format!(" and {count} other partitions"),
    }
}
