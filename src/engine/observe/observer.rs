//! What the engine shows of itself: topics, readers, segments. Read from the logs for each request, never
//! cached.
use std::sync::Arc;

use tidemark_core::capacity::TopicOnVolume;
use tidemark_core::contract::{
    Health, ObservedPartition, ObservedTopic, OwnedTopic, PendingChange, PositionQuery, ReaderList,
    ReaderOverviews, ReaderQuery, SegmentList, SegmentQuery, TopicFigures, TopicList, TopicOverviews,
    TopicQuery,
};
use tidemark_core::names::format_id;
use tidemark_core::reason::Reason;
use tidemark_core::retention::Rules;
use tidemark_core::survey::{ReaderSurvey, SurveyPage, SurveyProblem, SurveyQuery, TopicSurvey};
use tidemark_log::phase::Phase;
use tidemark_log::store::Store;

use crate::clients::credential_store::CredentialStore;
use crate::config::EngineConfig;
use crate::guard::pending::{Pending, PendingChanges, PendingTarget};
use crate::observe::overviews::ListedTopic;
use crate::observe::survey::{survey_readers, survey_topic};
use crate::observe::{compaction, segment_list};
use crate::readers::TopicReaders;
use crate::refusal::Refusal;
use crate::state::clock_guard::ClockGuard;
use crate::state::state_check::StateCheck;
use crate::topics::catalog::{Catalog, Snapshot, TopicState};
use crate::topics::findings;
use crate::topics::partitions::OpenedLog;
use crate::upkeep::cleaner::{Cleaner, compacted};
use crate::upkeep::health::StorageHealth;
use crate::upkeep::reader_summaries::ReaderReports;
use crate::upkeep::retention_passes::{RetentionPasses, describe_blocked};

/// Answers what there is.
#[derive(Debug)]
pub(crate) struct Observer {
    pub config: Arc<EngineConfig>,
    pub catalog: Arc<Catalog>,
    pub pending: Arc<PendingChanges>,
    pub readers: TopicReaders,
    pub reports: Arc<ReaderReports>,
    pub passes: Arc<RetentionPasses>,
    pub cleaner: Arc<Cleaner>,
    pub clock_guard: Arc<ClockGuard>,
    pub state_check: Arc<StateCheck>,
    pub health: Arc<StorageHealth>,
    pub credentials: CredentialStore,
    pub store: Store,
}

impl Observer {
    /// The health of the volume, and then of the state store.
    fn engine_health(&self) -> Health {
        let of_volume = self.health.now();
        match self.store.failure().filter(|_| of_volume.is_healthy()) {
            Some(error) => Health {
                reason: Reason::Corrupt,
                message: format!("commits and changes of settings fail: {error}"),
            },
            None => Health::clone(&of_volume),
        }
    }

    /// Every topic that clients can see, by name.
    pub fn observe_all(&self) -> TopicList {
        let topics = self.catalog.snapshot();
        let now_ms = self.clock_guard.now_for_verdict();
        let observe = |topic: &Arc<TopicState>| {
            let mut observed = self.observe_topic(topic);
            observed.readers.least_headroom_ms = self.least_headroom_ms(topic, now_ms);
            observed
        };
        TopicList {
            topics: topics.iter().map(observe).collect(),
        }
    }

    /// Over all readers and partitions: too much for an operator that observes one topic after the other.
    fn least_headroom_ms(&self, topic: &TopicState, now_ms: i64) -> Option<i64> {
        let readers = self.readers.counted(topic);
        let headroom = readers.iter().flat_map(|counted| {
            let partitions = topic.logs().map(|(partition, _)| partition);
            partitions.filter_map(|partition| {
                self.readers
                    .headroom_of(topic, partition, &counted.reader, now_ms)?
                    .ms
            })
        });
        headroom.min()
    }

    /// The reason of `StorageHealthy` of the first topic that has another than `Healthy`, or of the engine.
    pub(crate) fn worst_health(&self) -> Reason {
        let engine = self.engine_health().reason;
        if engine != Reason::Healthy {
            return engine;
        }
        if self.state_check.is_in_doubt() {
            return Reason::StateMissing;
        }
        let topics = self.catalog.snapshot();
        let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
        let failed = partitions.find_map(|log| match log {
            // One that is closed belongs to a topic that was deleted just now.
            Ok(log) if matches!(log.phase(), Phase::Closed | Phase::Deleted) => None,
            Ok(log) => findings::failure(log).map(|_| Reason::Corrupt),
            Err(offline) => Some(offline.reason),
        });
        failed
            .or_else(|| self.cleaner.worst_health())
            .unwrap_or(Reason::Healthy)
    }

    /// The topics that a resource owns.
    pub fn owned_topics(&self) -> Vec<OwnedTopic> {
        let topics = self.catalog.snapshot();
        let records = topics.iter().map(|topic| &topic.record);
        records
            .filter_map(|record| {
                Some(OwnedTopic {
                    topic: record.name.clone(),
                    owner: record.owner.clone()?,
                })
            })
            .collect()
    }

    /// Observes one of the topics, and the next one at the next turn.
    pub(crate) fn observe_by_turn(&self, turn: usize) {
        let topics = self.catalog.snapshot();
        let at = turn.checked_rem(topics.iter().count()).unwrap_or(0);
        if let Some(topic) = topics.iter().nth(at) {
            self.observe_topic(topic);
        }
    }

    /// One topic.
    ///
    /// # Errors
    /// No such topic.
    pub fn observe(&self, name: &str) -> Result<TopicOnVolume, Refusal> {
        let topic = self.catalog.known(name)?;
        let observed = self.observe_topic(&topic);
        let volume_demand = topic.has_size_limit().then(|| self.catalog.demand());
        Ok(TopicOnVolume {
            largest_topic: volume_demand
                .and_then(|_| self.catalog.largest_beyond(observed.volume.total_bytes)),
            topic: observed,
            volume_demand,
        })
    }

    fn observe_topic(&self, topic: &TopicState) -> ObservedTopic {
        let record = &topic.record;
        let now_ms = self.clock_guard.now_for_verdict();
        let mut partitions: Vec<ObservedPartition> = (0..)
            .zip(&topic.partitions)
            .map(|(partition, state)| {
                let mut observed = self.observe_partition(partition, state, now_ms);
                let cut = state
                    .as_ref()
                    .ok()
                    .and_then(|log| findings::min_age_cut(log, record.readers.min_age_ms, now_ms));
                observed.warnings.extend(cut.map(|cut| cut.to_string()));
                observed
            })
            .collect();
        let readers = self.readers.counted(topic);
        compaction::fill(&mut partitions, &self.cleaner, topic, now_ms);
        let engine_health = self.engine_health();
        let health = if engine_health.is_healthy() {
            self.state_check
                .health(record.id)
                .or_else(|| {
                    partitions
                        .iter()
                        .find_map(|partition| partition.unhealthy.clone())
                })
                .unwrap_or_else(Health::healthy)
        } else {
            engine_health
        };
        let pending = self
            .pending
            .get(&record.name)
            .map(|pending| self.pending_change(pending));
        ObservedTopic {
            unpublished: None,
            name: record.name.clone(),
            id: format_id(record.id),
            owner: record.owner.clone(),
            retained_for: record.retained_for.clone(),
            unmanaged: std::collections::BTreeMap::new(),
            readers_policy: record.readers.clone(),
            access: record.access.clone(),
            acceptances: record.acceptances.clone(),
            accepts_unenforced_access: record.accepts_unenforced_access,
            access_enforced: self.config.authorization.is_some(),
            deletion_policy: record.deletion_policy,
            deletion_delay_ms: record.deletion_delay_ms,
            deletion_due_ms: record.deletion_due_ms,
            // A pause drops a pending deletion, so this one was requested later, and no pause holds it up.
            paused: record.paused && !pending.as_ref().is_some_and(|pending| pending.deletion),
            in_force: record.layers.in_force(),
            pending,
            probation: record.probation.observed(now_ms),
            readers: self.reports.summary_of(topic, &readers),
            partitions,
            replicas: None,
            health: self.credentials.annotate(&health),
            exposed_listeners: self.config.exposed_listeners(),
            volume: self.health.volume(),
            last_applied_ms: record.last_applied_ms,
            next_pass_ms: self.passes.state.next_ms(),
            trim: self.passes.trimmer.observe_trim(topic, &readers),
            max_age: self.passes.max_age.observe(topic),
        }
    }

    pub(super) fn pending_change(&self, pending: Pending) -> PendingChange {
        let layers = pending.record.target.layers(&self.config.defaults);
        PendingChange {
            request_id: pending.record.request_id,
            since_ms: pending.record.since_ms,
            deletion: pending.record.target == PendingTarget::Deletion,
            partition_config: layers.partition_overrides(),
            config: layers.config,
            verdict: pending.verdict,
        }
    }

    fn observe_partition(&self, partition: i32, log: &OpenedLog, now_ms: i64) -> ObservedPartition {
        let unhealthy = |reason, message: &str| Health {
            reason,
            message: format!("partition {partition}: {message}"),
        };
        let log = match log {
            Ok(log) => log,
            Err(offline) => {
                return ObservedPartition {
                    partition,
                    log_start: -1,
                    high_watermark: -1,
                    log_end: -1,
                    oldest_segment_ms: -1,
                    unhealthy: Some(unhealthy(offline.reason, &offline.log.reason)),
                    ..ObservedPartition::default()
                };
            }
        };
        let rules = Rules::from(&*log.settings());
        let unhealthy = findings::failure(log).map(|what| unhealthy(Reason::Corrupt, &what));
        let by_future = findings::blocked_by_future(log, now_ms, &rules);
        let blocked = by_future
            .as_ref()
            .map(|(found, bytes)| {
                let what = describe_blocked(found);
                format!("{bytes} bytes past the retention limit cannot be deleted: {what}")
            })
            .or_else(|| findings::oversized_active(log, &rules));
        let by_clock = self
            .passes
            .state
            .is_blocked_by_clock()
            .then(|| "clock_jump".to_owned());
        let warnings = findings::warnings(log, &rules);
        log.with_profile(|profile, bounds| ObservedPartition {
            partition,
            log_start: bounds.log_start,
            high_watermark: bounds.high_watermark,
            log_end: bounds.log_end,
            last_stable_offset: bounds.first_unstable_offset(),
            size_bytes: profile.total_bytes(),
            segments: i32::try_from(profile.len()).unwrap_or(i32::MAX),
            oldest_segment_ms: profile.get(0).map_or(-1, |segment| segment.largest_timestamp),
            retention_blocked: blocked.or(by_clock),
            held_back_bytes: by_future.map_or(0, |(_, bytes)| bytes),
            warnings,
            unhealthy,
            compaction: None,
        })
    }

    /// The first topics that `query` selects.
    ///
    /// # Errors
    /// A topic that it names does not exist.
    pub fn survey(&self, query: &SurveyQuery) -> Result<SurveyPage, Refusal> {
        for name in &query.topics {
            self.catalog.known(name)?;
        }
        let topics = self.catalog.snapshot();
        let mut page = SurveyPage::default();
        page.survey.at_ms = self.clock_guard.now_for_verdict();
        if self.health.now().reason == Reason::DiskFull {
            page.survey.problems.push(SurveyProblem::full_volume());
        }
        let mut entries = 0;
        for topic in topics.iter().filter(|topic| query.selects(&topic.record.name)) {
            if entries >= SurveyPage::MAX_ENTRIES {
                page.more = true;
                break;
            }
            let survey = survey_topic(self, topic, query, page.survey.at_ms)?;
            entries += survey.topics.iter().map(TopicSurvey::entries).sum::<usize>();
            page.survey.extend(survey);
        }
        Ok(page)
    }

    /// Every reader of a topic, those left out by its policy too.
    ///
    /// # Errors
    /// No such topic.
    pub fn observe_readers(&self, name: &str, query: PositionQuery) -> Result<ReaderList, Refusal> {
        let topic = self.catalog.known(name)?;
        let readers = survey_readers(
            self,
            &topic,
            &topic.record.readers,
            query,
            self.clock_guard.now_for_verdict(),
        );
        Ok(ReaderList {
            readers: readers.iter().map(ReaderSurvey::observed).collect(),
            incomplete: self.incomplete([&topic]),
        })
    }

    /// Whether the volume is full, or the compaction of this topic has failed for want of space.
    pub(super) fn lacks_space(&self, topic: &TopicState) -> bool {
        let is_full = |health: &Health| health.reason == Reason::DiskFull;
        let history = |partition| self.cleaner.state.history(topic.record.id, partition);
        is_full(&self.health.now())
            || compacted(topic).any(|log| history(log.partition()).health().is_some_and(is_full))
    }

    /// Why readers of these topics may be missing.
    pub(super) fn incomplete<'a>(
        &self,
        topics: impl IntoIterator<Item = &'a Arc<TopicState>>,
    ) -> Vec<String> {
        let mut topics = topics.into_iter();
        Vec::from_iter(topics.find_map(|topic| self.state_check.doubt(topic.record.id)))
    }

    /// The readers of all topics that count, those with least headroom first.
    pub(crate) fn observe_all_readers(&self, query: ReaderQuery) -> ReaderOverviews {
        let topics = self.catalog.snapshot();
        let mut readers = Vec::new();
        for topic in self.listed(&topics) {
            readers.extend(topic.readers());
            if query.ignored {
                readers.extend(topic.ignored_readers());
            }
        }
        ReaderOverviews {
            incomplete: self.incomplete(topics.iter()),
            ..query.select(readers)
        }
    }

    /// One page of the topics. Only those on it are observed in full.
    pub fn overview(&self, query: &TopicQuery) -> TopicOverviews {
        let topics = self.catalog.snapshot();
        let (page, matching) = query.select(self.listed(&topics));
        let overview = |listed: &ListedTopic<'_>| listed.overview(self.observe_topic(listed.topic));
        TopicOverviews {
            topics: page.iter().map(overview).collect(),
            unavailable: Vec::new(),
            incomplete: self.incomplete(topics.iter()),
            total: topics.iter().count(),
            matching,
            pending: self.listed(&topics).filter(TopicFigures::is_pending).count(),
        }
    }

    fn listed<'a>(&'a self, topics: &'a Snapshot) -> impl Iterator<Item = ListedTopic<'a>> {
        let now_ms = self.clock_guard.now_for_verdict();
        topics.iter().map(move |topic| ListedTopic {
            topic,
            readers: &self.readers,
            pending: &self.pending,
            now_ms,
        })
    }

    /// The segments of a partition, when each expires and what would take it now.
    ///
    /// # Errors
    /// No such topic or partition, or one that is offline.
    pub(crate) fn observe_segments(
        &self,
        name: &str,
        partition: i32,
        query: &SegmentQuery,
    ) -> Result<SegmentList, Refusal> {
        self.segments_of(&*self.catalog.known(name)?, partition, query)
    }

    pub(super) fn segments_of(
        &self,
        topic: &TopicState,
        partition: i32,
        query: &SegmentQuery,
    ) -> Result<SegmentList, Refusal> {
        let log = topic.online(partition)?;
        let now_ms = self.clock_guard.now_for_verdict();
        let rules = Rules::from(&*log.settings());
        let trim = self.passes.trimmer.trim_request(topic, partition);
        let trimmed_to = trim.map_or(i64::MIN, |request| log.plan_trim(now_ms, request).new_log_start);
        let mut segments =
            log.with_pass_view(now_ms, |view| segment_list::list(view, &rules, trimmed_to, query));
        // Each costs a read of a file.
        let with_first = if query.limit.is_some() { 1 } else { segments.len() };
        for segment in segments.iter_mut().take(with_first) {
            segment.first_timestamp = log.first_timestamp_of(segment.base_offset);
        }
        let headroom_ms = self.readers.headroom_ms(&topic.record.readers);
        Ok(SegmentList {
            segments,
            headroom_ms,
        })
    }
}
