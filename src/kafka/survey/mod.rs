//! One read of a Kafka cluster as a [`Survey`]: sizes, limits, readers with their headroom, and the lowest safe
//! `retention.ms` of each topic.
//!
//! Requests go to brokers, not to partitions: each kind of figure is one request a broker, and the next records
//! of readers are fetched by the hundred. Nothing is changed.
mod advice;
mod ages;
mod deleted;
mod details;
pub(crate) mod disks;
pub(crate) mod expiring;
pub(crate) mod freed;
pub(crate) mod internal;
mod limits;
mod scan;
mod scan_memory;
mod segments;
mod tombstones;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::contract::ReadersPolicy;
use tidemark_core::retention::DEFAULT_OUTAGE_MS;
use tidemark_core::survey::{
    DirectorySurvey, InternalTopic, NoSafeValue, PartitionSurvey, PositionSurvey, RetentionLimits, Survey,
    SurveyProblem, TopicSurvey, UnknownCause,
};
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::units::scaled;
use tidemark_kafka_client::{ClusterClient, ClusterError, TopicMetadata, TopicPartition};
use tokio::sync::OnceCell;
use tokio::time::Instant;

pub(crate) use self::ages::{SurveyPace, add_next_records};
use self::deleted::add_deleted_bytes;
use self::expiring::StoppedGroups;
use self::limits::TopicLimits;
use self::scan_memory::ScanMemory;
use self::tombstones::StandingGroups;
use crate::ages::TopicAgeSettings;
use crate::memory::COMMIT_EXPECTED_MS;
use crate::memory::markers::{MarkersByTopic, RememberedMarkers};
use crate::observe::assumptions::{Assumption, assumptions};
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::growth;
use crate::observe::memory::PollCache;
use crate::observe::next_records::NextRecords;
use crate::observe::positions::{self, find};
use crate::observe::progress::SurveyProgress;
use crate::observe::settings::fallback::FALLBACK_WARNING;
use crate::observe::settings::{ClusterSettings, SettingsOnBroker};
use crate::observe::sizes::{PartitionSizes, Replicas};
use crate::observe::snapshot::Snapshot;
use crate::observe::state::{ClusterState, Polled, partition_keys};
use crate::observe::transactions::may_have_transactions;
use crate::register::Register;

/// The period for which arrivals are rounded to whole records, seconds.
const RATE_PERIOD_S: i64 = 600;
/// The bytes of records that the first poll may fetch, and each later one on average.
const FIRST_POLL_BYTES: i64 = 4 << 20;
const POLL_BYTES: i64 = 512 << 10;

/// How much a survey reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SurveyDepth {
    /// Limits and readers; sizes only where a headroom depends on them.
    Readers,
    /// Also all sizes, and each lowest safe value that needs no check by the guard.
    Topics,
    /// Also the other values, the timestamps at both ends of each log, savings, and the diagnosis.
    Full,
}

/// What one survey reads.
#[derive(Debug, Clone)]
pub struct SurveyRequest {
    pub depth: SurveyDepth,
    /// The topics; all of the poll without them.
    pub topics: Option<BTreeSet<Arc<str>>>,
    /// Positions that are fetched from at most. An earlier record of the partition stands for the others.
    pub max_fetches: usize,
    pub pace: SurveyPace,
    /// The `olderThan` whose saving is estimated, instead of one that suits each topic, ms.
    pub trim_floor_ms: Option<i64>,
    /// By topic, the `olderThan` that a resource of this process declares, ms.
    pub declared_trims: BTreeMap<Arc<str>, i64>,
    /// How long readers must be able to stop under an advised `retention.ms`, ms.
    pub outage_ms: i64,
    /// How long a group without members may seem to stand still before its next commit.
    pub commit_expected_ms: i64,
    pub now_ms: i64,
    /// What polls have seen of the ends of logs.
    pub markers: RememberedMarkers,
}

impl SurveyRequest {
    /// All topics, with every fetch that they need.
    pub fn new(depth: SurveyDepth, now_ms: i64) -> Self {
        Self {
            depth,
            topics: None,
            max_fetches: usize::MAX,
            pace: SurveyPace::Command,
            trim_floor_ms: None,
            declared_trims: BTreeMap::new(),
            outage_ms: DEFAULT_OUTAGE_MS,
            commit_expected_ms: COMMIT_EXPECTED_MS,
            now_ms,
            markers: RememberedMarkers::default(),
        }
    }
}

/// Surveys a cluster again and again. It remembers what it has fetched, so a reader that does not move costs no
/// fetch, unless its topic is compacted.
#[derive(Debug, Default)]
pub struct Surveyor {
    progress: SurveyProgress,
    memory: Mutex<SurveyMemory>,
    scans: ScanMemory,
    /// For the polls that it makes itself.
    register: Register,
    /// Read once, when they first matter.
    assumptions: OnceCell<Vec<Assumption>>,
}

#[derive(Debug, Default)]
struct SurveyMemory {
    next_records: Arc<NextRecords>,
    /// What the last poll has left of its bytes.
    poll_bytes_left: Option<i64>,
    stopped: StoppedGroups,
    standing: StandingGroups,
    markers: MarkersByTopic,
}

impl Surveyor {
    /// One for a command, which reads the register in this way.
    pub fn with_register(register: Register) -> Self {
        Self {
            register,
            ..Self::default()
        }
    }

    /// Follows its surveys.
    pub fn progress(&self) -> SurveyProgress {
        self.progress.clone()
    }

    /// Records that a topic was compacted, for a time that no survey may have seen.
    pub(crate) fn record_compaction(&self, topic: &str, now_ms: i64) {
        Arc::make_mut(&mut self.memory.lock().next_records).follow_compaction([topic], now_ms);
    }

    /// Polls the cluster and surveys the topics of `request`, or all but the internal ones, at the time of `clock`.
    ///
    /// # Errors
    /// When the cluster does not respond, or one of those topics cannot be described.
    pub async fn read(
        &self,
        client: &impl ClusterClient,
        request: SurveyRequest,
        policy: impl Fn(&str) -> ReadersPolicy,
        clock: &dyn Clock,
    ) -> Result<Survey, SurveyError> {
        Ok(self.read_with_poll(client, request, policy, clock).await?.0)
    }

    /// As [`read`](Self::read), with the log directories of all brokers, the fullest first.
    ///
    /// # Errors
    /// As [`read`](Self::read).
    pub async fn read_disks(
        &self,
        client: &impl ClusterClient,
        request: SurveyRequest,
        policy: impl Fn(&str) -> ReadersPolicy,
        clock: &dyn Clock,
    ) -> Result<(Survey, Vec<DirectorySurvey>), SurveyError> {
        let lists_all = request.topics.is_none();
        let (survey, now) = self.read_with_poll(client, request, policy, clock).await?;
        self.progress.set("reading log directories");
        let directories = disks::directories(client, &now.state, &survey, lists_all).await;
        Ok((survey, directories))
    }

    async fn read_with_poll(
        &self,
        client: &impl ClusterClient,
        mut request: SurveyRequest,
        policy: impl Fn(&str) -> ReadersPolicy,
        clock: &dyn Clock,
    ) -> Result<(Survey, Snapshot), SurveyError> {
        self.progress.set("reading groups and offsets");
        let none = BTreeSet::new();
        let topics = request
            .topics
            .as_ref()
            .map_or(Polled::ExternalAnd(&none), Polled::Named);
        let polling = Box::pin(ClusterState::settled(|| ClusterState::read(client, topics, None)));
        let mut state = self.register.read_beside(client, polling).await?;
        state.add_published(&self.register, clock.wall_ms());
        let polled_at = Instant::now();
        state.may_have_transactions = may_have_transactions(client, &state).await?;
        for topic in request.topics.iter().flatten() {
            match state.topics.get(topic) {
                _ if state.lacks(topic) => return Err(SurveyError::NoSuchTopic(topic.to_string())),
                Some(Err(error)) => return Err(SurveyError::Topic(topic.to_string(), error.clone())),
                _ => {}
            }
        }
        let declared = state.topics.keys().map(|topic| {
            (
                Arc::clone(topic),
                protected(&state, topic, &policy(topic)).declared,
            )
        });
        let declared = declared.filter(|(_, readers)| !readers.is_empty()).collect();
        state.read_declared(client, &declared, clock.wall_ms()).await;
        self.progress
            .set(format!("reading the settings of {} topics", state.topics.len()));
        let now = Snapshot::read(
            client,
            Arc::new(state),
            &BTreeSet::new(),
            &ClusterSettings::default(),
        )
        .await?;
        (request.now_ms, request.commit_expected_ms) = (clock.wall_ms(), 0);
        let mut survey = self.survey(client, &now, &request, &policy).await;
        expiring::find_live(client, &now.state, polled_at, &mut survey, policy).await;
        if request.depth == SurveyDepth::Full && request.topics.is_none() {
            survey.internal_at_risk = Box::pin(internal::internal_at_risk(
                client,
                &now.state.broker_ids(),
                &InternalTopic::names(),
            ))
            .await;
        }
        Ok((survey, now))
    }

    /// Surveys topics of a poll, each with the readers that its `policy` counts.
    pub async fn survey(
        &self,
        client: &impl ClusterClient,
        now: &Snapshot,
        request: &SurveyRequest,
        policy: impl Fn(&str) -> ReadersPolicy,
    ) -> Survey {
        let (state, depth) = (&*now.state, request.depth);
        let mut names: Vec<Arc<str>> = state.topics.keys().cloned().collect();
        names.retain(|name| {
            !state.lacks(name) && request.topics.as_ref().is_none_or(|only| only.contains(name))
        });
        let policies: Vec<ReadersPolicy> = names
            .iter()
            .map(|name| protected(state, name, &policy(name)))
            .collect();
        let limits = TopicLimits::from_settings(&now.settings, &names);
        let mut survey = Survey {
            at_ms: request.now_ms,
            incomplete: state.groups.incomplete.iter().map(ToString::to_string).collect(),
            ..Survey::default()
        };
        for (name, policy) in names.iter().zip(&policies) {
            let mut topic = positions::topic(state, name, policy);
            if let Ok(settings) = limits.get(name) {
                topic.limits = Some(settings.limits);
                topic.compacted = settings.compacted;
            }
            topic.min_age_ms = policy.min_age_ms;
            topic.is_table_source = state.groups.is_table_source(name);
            if depth == SurveyDepth::Full {
                topic.disk = limits.get(name).ok().map(|settings| settings.disk.clone());
                let settings = TopicAgeSettings::polled(&now.settings, name);
                topic.offsets_retention_ms = settings.ok().and_then(|settings| settings.offsets_retention_ms);
            }
            state.published.describe(&mut topic);
            topic.trim_older_than_ms = request
                .declared_trims
                .get(name)
                .copied()
                .or(topic.trim_older_than_ms);
            survey.topics.push(topic);
        }
        // A poll reads positions before logs, so a group that commits and then deletes what it has read, as Kafka
        // Streams does, may only seem to have lost records.
        positions::read_again(client, &mut survey, &policies, |_, position| position.lost > 0).await;
        self.progress.set("reading sizes");
        let mut sizes = add_sizes(client, state, depth, &mut survey).await;
        let limit = self.fetch_limit(client, request.pace);
        let unfetched = self
            .add_ages(&limit, state, request, &mut survey, &policies)
            .await;
        self.memory
            .lock()
            .markers
            .correct(state, &mut survey, &request.markers);
        Box::pin(add_deleted_bytes(&limit, state, &limits, depth, &mut survey)).await;
        if request.pace == SurveyPace::Poll {
            self.memory.lock().poll_bytes_left = Some(limit.bytes_left());
        }
        self.add_headroom(client, state, &limits, &mut survey, &mut sizes)
            .await;
        Box::pin(self.add_tombstone_headroom(client, now, request, &mut survey)).await;
        survey.problems = problems(&survey, &limits, unfetched, &sizes);
        survey.problems.extend(state.published.problem(&names));
        let settings = names.iter().filter_map(|name| now.settings.for_topic(name).ok());
        if settings
            .flat_map(|settings| &settings.brokers)
            .any(SettingsOnBroker::inherits_fallback)
        {
            survey
                .problems
                .push(SurveyProblem::DoubtfulDefault(FALLBACK_WARNING.to_owned()));
        }
        for mirror in policies.iter().flat_map(|policy| state.mirrors.unread(policy)) {
            let problem = SurveyProblem::Unknown(format!("mirrors were not checked: {mirror}"));
            if !survey.problems.contains(&problem) {
                survey.problems.push(problem);
            }
        }
        self.memory
            .lock()
            .stopped
            .mark_expiring(now, &mut survey, request.commit_expected_ms);
        if depth == SurveyDepth::Full {
            self.progress.set("reading the ages of logs");
            advice::add_timestamps(client, &mut survey).await;
        }
        if depth >= SurveyDepth::Topics {
            self.add_safe_values(client, state, &limits, depth, &mut survey, policies)
                .await;
        }
        if depth == SurveyDepth::Full {
            let limit = self.fetch_limit(client, request.pace);
            self.scans.keep_only(|topic| state.topics.contains_key(topic));
            let budget_bytes = segments::SEARCH_BYTES;
            Box::pin(segments::add_segments(
                &limit,
                &limits,
                &mut survey,
                budget_bytes,
                &self.scans,
            ))
            .await;
            Box::pin(details::add_details(client, &mut survey, request.trim_floor_ms)).await;
            survey.diagnose(request.trim_floor_ms);
            advice::add_savings(client, &mut survey, &limits).await;
            advice::add_advice(client, &mut survey, &limits, request.outage_ms).await;
            advice::add_trim_savings(client, &mut survey, &limits, request.trim_floor_ms).await;
            let assumed = self.assumptions(client, state).await;
            survey
                .problems
                .extend(assumed.iter().map(|one| SurveyProblem::Unknown(one.to_string())));
        }
        survey
    }

    fn fetch_limit<'a, C: ClusterClient>(&self, client: &'a C, pace: SurveyPace) -> FetchLimit<'a, C> {
        match pace {
            SurveyPace::Command => FetchLimit::patient(client),
            SurveyPace::Request => FetchLimit::brief(client),
            SurveyPace::Poll => {
                // A batch that was larger than the rest of one poll is paid for by the next ones.
                let left = self.memory.lock().poll_bytes_left;
                FetchLimit::brief(client)
                    .of_bytes(left.map_or(FIRST_POLL_BYTES, |left| left.min(0) + POLL_BYTES))
            }
        }
    }

    /// Adds the ages of the next records, and returns why some cannot be fetched. Surveys that run at the same time
    /// each work on a copy of what is known, so that none waits for another.
    async fn add_ages(
        &self,
        limit: &FetchLimit<'_, impl ClusterClient>,
        state: &ClusterState,
        request: &SurveyRequest,
        survey: &mut Survey,
        policies: &[ReadersPolicy],
    ) -> Option<String> {
        let client = limit.client;
        let mut known = NextRecords::clone(&self.memory.lock().next_records);
        known.follow(state);
        let compacted = survey.topics.iter().filter(|topic| topic.compacted);
        known.follow_compaction(compacted.map(|topic| topic.name.as_str()), survey.at_ms);
        let (most, progress) = (request.max_fetches, &self.progress);
        Box::pin(known.fetch(limit, &ages::names(survey), &ages::unread(survey), most, progress)).await;
        // An application may have committed since the poll, and purged what it has read.
        let purged = known.out_of_range();
        if !purged.is_empty() {
            let is_purged = |topic: &str, one: &PositionSurvey| {
                purged.contains(&TopicPartition::new(&Arc::from(topic), one.partition))
            };
            Box::pin(positions::read_again(client, survey, policies, is_purged)).await;
            Box::pin(known.fetch(limit, &ages::names(survey), &ages::unread(survey), most, progress)).await;
        }
        let searches = request.pace.searches();
        Box::pin(known.search(
            client,
            (&ages::names(survey), &ages::unread(survey)),
            survey.at_ms,
            searches,
        ))
        .await;
        for topic in &mut survey.topics {
            add_next_records(topic, &known, survey.at_ms);
        }
        let known = {
            let last = &mut self.memory.lock().next_records;
            known.add_compacted(last);
            *last = Arc::new(known);
            Arc::clone(last)
        };
        if let Some(memory) = PollCache::of(client) {
            *memory.next_records.lock() = Arc::clone(&known);
        }
        let Some((TopicPartition { topic, partition }, error)) = known.failures.first_key_value() else {
            return client
                .fetch_quota()
                .map(|quota| format!("ages are bounds: {quota}"));
        };
        let others = others(known.failures.len() - 1);
        Some(format!(
            "records of {topic}, partition {partition}{others} cannot be fetched, so a headroom may be unknown: {error}"
        ))
    }

    async fn assumptions(&self, client: &impl ClusterClient, state: &ClusterState) -> &[Assumption] {
        // Some brokers show what they are only in the settings of a topic.
        if !self.assumptions.initialized()
            && state.topics.values().any(Result::is_ok)
            && let Ok(found) = assumptions(client, state).await
        {
            let _read_meanwhile = self.assumptions.set(found);
        }
        self.assumptions.get().map_or(&[], Vec::as_slice)
    }

    async fn add_headroom(
        &self,
        client: &impl ClusterClient,
        state: &ClusterState,
        limits: &TopicLimits,
        survey: &mut Survey,
        sizes: &mut PartitionSizes,
    ) {
        let filling = described(state, survey, is_filling);
        if !filling.is_empty() {
            let assumed = self.assumptions(client, state).await;
            sizes.is_foreign = assumed
                .iter()
                .any(|assumed| matches!(assumed, Assumption::Foreign(_)));
        }
        self.progress.set("sampling the growth of logs");
        let rates = growth::rates(client, state, &filling, survey.at_ms).await;
        let mut tiered = Vec::new();
        for (topic, metadata) in &filling {
            if limits.get(topic).is_ok_and(|settings| settings.tiered) {
                tiered.extend(partition_keys(topic, metadata));
            }
        }
        sizes.read_local_starts(client, tiered).await;
        for topic in &mut survey.topics {
            let name: Arc<str> = Arc::from(topic.name.as_str());
            let limits = limits.get(&name).map(|settings| settings.limits);
            for position in topic.readers.iter_mut().flat_map(|reader| &mut reader.positions) {
                let partition = match find(&topic.partitions, position) {
                    Some(partition) if position.unread > 0 => partition,
                    _ => continue,
                };
                let key = TopicPartition::new(&name, position.partition);
                let rate = rates.get(&key).copied().unwrap_or(0.0);
                match &limits {
                    Ok(limits) => add_limits(position, partition, *limits, rate, || {
                        sizes.of_log(&key, partition)
                    }),
                    Err(error) => position.unknown.push(UnknownCause::Limits(error.to_string())),
                }
                if position.is_out_of_range {
                    position.headroom_ms = Some(0);
                }
            }
        }
    }

    async fn add_tombstone_headroom(
        &self,
        client: &impl ClusterClient,
        now: &Snapshot,
        request: &SurveyRequest,
        survey: &mut Survey,
    ) {
        let mut watched = self
            .memory
            .lock()
            .standing
            .follow(now, survey, request.commit_expected_ms);
        let limit = FetchLimit::brief(client).of_bytes(request.pace.tombstone_search_bytes());
        tombstones::read_segments(&limit, &mut watched, survey.at_ms).await;
        self.memory.lock().standing.finish(watched, survey);
    }

    async fn add_safe_values(
        &self,
        client: &impl ClusterClient,
        state: &ClusterState,
        limits: &TopicLimits,
        depth: SurveyDepth,
        survey: &mut Survey,
        policies: Vec<ReadersPolicy>,
    ) {
        let mut proposals = Vec::new();
        for (topic, policy) in survey.topics.iter_mut().zip(policies) {
            let settings = match limits.get(&topic.name) {
                _ if topic.partitions.is_empty() => continue,
                Ok(settings) => settings,
                Err(error) => {
                    let cause = UnknownCause::Limits(error.to_string());
                    topic.lowest_safe_ms = Err(NoSafeValue::Unknown(cause.to_string()));
                    continue;
                }
            };
            topic.lowest_safe_ms = advice::lowest_safe_ms(state, topic, settings, &policy, survey.at_ms);
            match topic.lowering_ms().zip(advice::reason_to_check(topic, settings)) {
                Some((lowest_ms, _)) if depth == SurveyDepth::Full => {
                    proposals.push((Arc::from(topic.name.as_str()), lowest_ms, policy));
                }
                Some((_, why)) => {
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

/// A policy with the rules that are published for its topic.
fn protected(state: &ClusterState, topic: &Arc<str>, own: &ReadersPolicy) -> ReadersPolicy {
    state.protection(topic, own, None).policy.into_owned()
}

async fn add_sizes(
    client: &impl ClusterClient,
    state: &ClusterState,
    depth: SurveyDepth,
    survey: &mut Survey,
) -> PartitionSizes {
    let needed = described(state, survey, |topic| {
        depth >= SurveyDepth::Topics || is_filling(topic)
    });
    let sizes = PartitionSizes::read(client, &needed, Replicas::Online).await;
    for topic in &mut survey.topics {
        let Some((name, Ok(metadata))) = state.topics.get_key_value(topic.name.as_str()) else {
            continue;
        };
        for (partition, metadata) in topic.partitions.iter_mut().zip(metadata.partitions.values()) {
            if let Some(size) = sizes.known.get(&TopicPartition::new(name, partition.partition)) {
                partition.size_bytes = Some(size.largest_bytes);
                partition.total_bytes = (size.count >= metadata.replicas.len()).then_some(size.total_bytes);
            }
        }
    }
    sizes
}

/// The metadata of the surveyed topics that are `wanted`.
fn described<'a>(
    state: &'a ClusterState,
    survey: &Survey,
    wanted: impl Fn(&TopicSurvey) -> bool,
) -> Vec<(&'a Arc<str>, &'a TopicMetadata)> {
    let topics = survey.topics.iter().filter(|topic| wanted(topic));
    let found = topics.filter_map(|topic| state.topics.get_key_value(topic.name.as_str()));
    found
        .filter_map(|(name, metadata)| Some((name, metadata.as_ref().ok()?)))
        .collect()
}

fn problems(
    survey: &Survey,
    limits: &TopicLimits,
    unfetched: Option<String>,
    sizes: &PartitionSizes,
) -> Vec<SurveyProblem> {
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
    let limits = limits.failure.as_ref();
    let limits = limits.map(|error| format!("limits cannot be read, so a headroom may be unknown: {error}"));
    let size = sizes
        .failure
        .as_ref()
        .map(|error| format!("sizes cannot be read: {error}"));
    [log, limits, unfetched, size]
        .into_iter()
        .flatten()
        .map(SurveyProblem::Unknown)
        .collect()
}

/// Adds the headroom under both limits.
fn add_limits(
    position: &mut PositionSurvey,
    partition: &PartitionSurvey,
    limits: RetentionLimits,
    records_per_second: f64,
    log_bytes: impl FnOnce() -> Result<i64, String>,
) {
    let by_age = limits.age_ms.zip(position.expiring_age_ms());
    position.headroom_ms = by_age.map(|(limit_ms, age_ms)| limit_ms.saturating_sub(age_ms).max(0));
    let Some(limit) = limits.size_bytes else { return };
    let size = match log_bytes() {
        Ok(size) => size,
        Err(why) => return position.unknown.push(UnknownCause::Size(why)),
    };
    let records = partition.offsets.as_ref().map_or(1, |offsets| offsets.count());
    let unread = partition.share_of(size, position.unread);
    position.headroom_bytes = unread.map(|unread| limit.saturating_sub(unread).max(0));
    let arriving = (records_per_second * RATE_PERIOD_S as f64).round() as i64;
    position.limit_by_arrivals(
        scaled(partition.above_start(size), arriving, records),
        RATE_PERIOD_S * 1_000,
    );
}

/// Whether the size limit of a topic can delete an unread record.
fn is_filling(topic: &TopicSurvey) -> bool {
    let has_size_limit = topic.limits.is_some_and(|limits| limits.size_bytes.is_some());
    has_size_limit && topic.readers.iter().any(|reader| reader.unread() > 0)
}

/// The time before which records are older than `age_ms`, ms. Kafka takes no negative one.
fn cut_off(now_ms: i64, age_ms: i64) -> i64 {
    now_ms.saturating_sub(age_ms).max(0)
}

fn others(count: usize) -> String {
    match count {
        0 => String::new(),
        1 => " and 1 other partition".to_owned(),
        count => format!(" and {count} other partitions"),
    }
}
