//! Trim and `maxAge` on a cluster: who declares them, when trim may act, and what is reported.
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::contract::{EventKind, ObservedTopic, Owner, ReadersPolicy, TopicPolicy};
use tidemark_core::reason::Reason;
use tidemark_core::remembered::Remembered;
use tidemark_core::survey::Survey;
use tidemark_core::trim::{TrimObstacle, TrimSums};
use tokio::time::Instant;

use super::cluster::Cluster;
use super::declarations::{PolledTopics, WatchedTopic};
use super::poller::side_by_side;
use super::remember::UnsurveyedLosses;
use crate::ClusterState;
use crate::ages::{AgeWatch, DeclaredMaxAge};
use crate::check::prover::RETENTION_MS;
use crate::exporter::lifetimes::LifetimeFigures;
use crate::memory::TopicMemory;
use crate::observe::settings::ClusterSettings;
use crate::observe::snapshot::Snapshot;
use crate::outside::defaults_to_store;
use crate::topic::record::TopicRecord;
use crate::topic::reported::LifetimeReport;
use crate::topic::state::{TopicState, TopicStates};
use crate::trim::{TrimRound, TrimmedTopic, TrimmedTopics, Trimmer, was_ahead};

/// So few that the write intent of a change does not queue behind them.
const MAX_CONCURRENT_STORES: usize = 8;

/// What a valid Topic declares.
#[derive(Debug)]
struct ConfirmedTopic {
    topic: String,
    policy: Arc<TopicPolicy>,
}

/// What is kept of trim and `maxAge` from poll to poll.
#[derive(Debug, Default)]
pub(super) struct LifetimeMemory {
    pub trimmer: Trimmer,
    /// What has gone since the last survey.
    pub unsurveyed: Mutex<UnsurveyedLosses>,
    pub sums: Mutex<TrimSums>,
    pub ages: AgeWatch,
    /// By uid, the Topics that were valid at their last reconciliation. What is stored of a topic is not enough to
    /// delete records, because its Topic may be gone or edited since. `None` is one that was paused, invalid or missing.
    confirmed: Mutex<HashMap<String, Option<ConfirmedTopic>>>,
    /// The settings that the last poll read.
    settings: Mutex<Arc<ClusterSettings>>,
}

impl LifetimeMemory {
    pub fn new(states: &TopicStates) -> Self {
        Self {
            trimmer: Trimmer::new(states.clone()),
            ages: AgeWatch(states.clone()),
            ..Self::default()
        }
    }

    pub fn confirm(&self, topic: &str, owner: &Owner, policy: Option<Arc<TopicPolicy>>) {
        let declared = policy.map(|policy| ConfirmedTopic {
            topic: topic.to_owned(),
            policy,
        });
        self.confirmed.lock().insert(owner.uid.clone(), declared);
    }

    fn has_declared(&self, owner: &Owner, is_so: impl FnOnce(&ConfirmedTopic) -> bool) -> bool {
        let all = self.confirmed.lock();
        all.get(&owner.uid).and_then(Option::as_ref).is_some_and(is_so)
    }

    pub(crate) fn is_withdrawn(&self, owner: &Owner) -> bool {
        matches!(self.confirmed.lock().get(&owner.uid), Some(None))
    }

    fn is_confirmed(&self, topic: &str, owner: &Owner, record: &TopicRecord) -> bool {
        self.has_declared(owner, |confirmed| {
            confirmed.topic == topic
                && confirmed.policy.trim == record.policy.trim
                && confirmed.policy.readers == record.policy.readers
        })
    }

    /// Whether a Topic is valid, and has these settings of the guard.
    pub fn declares(&self, owner: &Owner, readers: &ReadersPolicy) -> bool {
        self.has_declared(owner, |confirmed| confirmed.policy.readers == *readers)
    }

    /// The defaults of a Topic have changed, which gives it these settings of the guard.
    pub fn set_readers(&self, owner: &Owner, readers: &ReadersPolicy) {
        if let Some(Some(confirmed)) = self.confirmed.lock().get_mut(&owner.uid) {
            Arc::make_mut(&mut confirmed.policy).readers.clone_from(readers);
        }
    }

    /// Whether the Topic of a topic is valid now, so that its pending change may go in.
    pub fn is_declared(&self, record: &TopicRecord) -> bool {
        let owner = record.owner();
        owner.is_none_or(|owner| self.has_declared(owner, |_| true))
    }

    /// Stops the trim and the pending change of every Topic whose uid is not among these.
    pub(crate) fn confirm_only(&self, live: &HashSet<String>) {
        self.confirmed.lock().retain(|uid, _| live.contains(uid));
    }
}

/// What was so when a poll began.
#[derive(Debug)]
pub(super) struct PollStart {
    pub at: Instant,
    pub wall_ms: i64,
    /// They say when the settings of each topic last came into force.
    pub records: PolledTopics,
}

/// Trims topics, and reports on trim and `maxAge`.
pub(super) struct TrimController<'a> {
    pub cluster: &'a Cluster,
    pub memory: &'a LifetimeMemory,
}

impl TrimController<'_> {
    /// To be taken before a poll: a topic that is changed from then on has other settings than the poll has.
    pub(crate) fn poll_start(&self) -> PollStart {
        PollStart {
            at: Instant::now(),
            wall_ms: self.cluster.now_ms(),
            records: self.cluster.topics().all(),
        }
    }

    /// Until when the wall clock is in doubt as of now, if it is, ms.
    pub(crate) fn clock_doubted_until_ms(&self) -> Option<i64> {
        self.memory.trimmer.clock_doubted_until_ms(self.cluster.clock())
    }

    /// Whether the wall clock is right, and was when `state` was read. One that was ahead has declared readers too far on.
    pub(crate) fn trusts_clock(&self, state: &ClusterState) -> bool {
        self.clock_doubted_until_ms().is_none() && !was_ahead(state.groups.located_ms, self.cluster.now_ms())
    }

    /// Adds to a survey of `state` what trim changes in it.
    pub fn complete(&self, survey: &mut Survey, state: &ClusterState, topics: &PolledTopics) {
        self.memory
            .trimmer
            .complete(survey, state, &self.trimmed_topics(topics));
        for topic in &mut survey.topics {
            if let Some(floor_ms) = topic.trim_older_than_ms {
                topic.trim_advice = None;
                topic.advice = topic.advice.filter(|advice| advice.retention_ms > floor_ms);
            }
        }
    }

    /// What is to be stored of a topic now, if that differs from what is.
    pub fn to_remember(&self, topic: &str, record: &TopicRecord) -> Option<Remembered> {
        let trims = self.cluster.declared().has_trim(topic, record);
        let doubt = self.clock_doubted_until_ms();
        let stored = &record.remembered;
        let is_declared =
            record.owner().is_some() && record.deletion.pending.is_none() && self.memory.is_declared(record);
        let (has_topic, now_ms) = (record.guarded_for().is_some(), self.cluster.now_ms());
        let (due, polled_id, accepted) = self.cluster.states().update(topic, |state| {
            let known = state.readers.as_mut().filter(|known| known.is_recalled())?;
            let id = known.topic_id().filter(|_| is_declared).map(str::to_owned);
            let accepted = state.settings.as_ref().and_then(|known| known.defaults.clone());
            Some((
                known.due(stored, &record.policy.readers, trims, now_ms),
                id,
                accepted,
            ))
        })?;
        let defaults = match accepted {
            None => stored.defaults.clone(),
            // Each write of a KafkaTopic wakes Strimzi and GitOps tools, so one with its own limit gets none.
            Some(accepted) if !has_topic && accepted.overrides().contains_key(RETENTION_MS) => {
                BTreeMap::new()
            }
            Some(accepted) => defaults_to_store(&accepted),
        };
        let due = Remembered {
            defaults,
            // Only an apply shortens the `minAge` of a Topic, because its reconciliation reports that.
            min_age_ms: if has_topic {
                record.last_min_age_ms()
            } else {
                record.policy.readers.min_age_ms
            },
            clock_doubted_until_ms: doubt.filter(|_| trims || record.deletion_due_ms().is_some()),
            declared_topic_id: polled_id.or_else(|| stored.declared_topic_id.clone()),
            ..due
        };
        (due != *stored).then_some(due)
    }

    /// The same for the record of a topic. What is remembered of a watched one is stored by its resource.
    fn to_record(&self, topic: &str, record: &TopicRecord) -> Option<Remembered> {
        if record.guarded_for().is_some() {
            return self.to_remember(topic, record);
        }
        self.cluster.topics().find(topic)?;
        let (states, now_ms) = (self.cluster.states(), self.cluster.now_ms());
        let known = states.part(topic, |state| state.readers.as_deref_mut());
        let mut known = known.filter(|known| known.is_retained())?;
        let due = known.due(&record.remembered, &record.policy.readers, false, now_ms);
        (due != record.remembered).then_some(due)
    }

    /// Stores what is remembered of the topics of present and former Topics. What fails is tried again with the next poll.
    pub async fn store(&self, topics: &PolledTopics) {
        let mut stores = Vec::new();
        for (topic, record) in topics {
            if record.guarded_for().is_none() && self.cluster.declared().is_watched(topic) {
                self.copy_gone_groups(topic, record);
            } else if self.to_record(topic, record).is_some() {
                stores.push(async move {
                    if let Some(_lock) = self.cluster.try_lock(topic) {
                        Box::pin(self.store_topic(topic)).await;
                    }
                });
            }
        }
        side_by_side(stores, MAX_CONCURRENT_STORES).await;
    }

    /// Stores what is due of a topic whose lock is held.
    pub(crate) async fn store_topic(&self, topic: &str) {
        let mut record = self.cluster.topics().record(topic);
        if let Some(remembered) = self.to_record(topic, &record) {
            record.remembered = remembered;
            if let Err(error) = self.cluster.topics().store(topic, &record).await {
                tracing::warn!(topic, %error, "cannot store the positions of the readers of a topic");
            }
        }
    }

    pub(crate) fn declared_trim(&self, topic: &str, record: &TopicRecord) -> Option<TrimmedTopic> {
        let declared = match record.owner() {
            Some(owner) => {
                let declared = TrimmedTopic::new(record.policy.trim?, record.policy.readers.clone());
                let obstacle = self.obstacle_of_owner(topic, owner, record);
                TrimmedTopic { obstacle, ..declared }
            }
            None => {
                let watched = self.cluster.declared().watched.lock();
                let WatchedTopic { policy, trim, .. } = watched.get(topic)?;
                let declared = TrimmedTopic::new(policy.trim?, policy.readers.clone());
                let terms = trim.clone();
                TrimmedTopic {
                    obstacle: terms.obstacle,
                    recorded_id: terms.topic_id,
                    coming_retention_ms: terms.retention_ms,
                    confirmed: terms.confirmed,
                    ..declared
                }
            }
        };
        let observes = self.cluster.mode.why_unchanged();
        let observes = observes.map(|why| TrimObstacle::new(Reason::ObserveOnly, why));
        let (policy, now_ms) = (&declared.readers, self.cluster.now_ms());
        let arrived = |known: &TopicMemory| known.arrived(policy, now_ms);
        Some(TrimmedTopic {
            arrived: self.cluster.states().read(topic, |state| {
                state.with_readers(&record.remembered, policy, arrived)
            }),
            obstacle: observes.or(declared.obstacle),
            ..declared
        })
    }

    fn obstacle_of_owner(&self, topic: &str, owner: &Owner, record: &TopicRecord) -> Option<TrimObstacle> {
        if record.paused || self.cluster.is_paused(topic) {
            return Some(TrimObstacle::paused());
        }
        if let Some(competitor) = self.cluster.competitor(topic) {
            let cause = competitor.verdict(topic).message;
            return Some(TrimObstacle::new(Reason::Conflict, cause));
        }
        if record.remembered.was_compacted {
            let cause = "the topic was compacted, and trim would delete the latest value of old keys; only \
                         spec.readers.onLoss: Allow starts it";
            return Some(TrimObstacle::new(Reason::CompactedData, cause));
        }
        let cause = "its Topic has not been applied as it is now, or is being deleted";
        (!self.cluster.is_read_only() && !self.memory.is_confirmed(topic, owner, record))
            .then(|| TrimObstacle::new(Reason::Progressing, cause))
    }

    pub(crate) fn trimmed_topics(&self, topics: &PolledTopics) -> TrimmedTopics {
        let declared = |(topic, record): (&String, &Arc<TopicRecord>)| {
            Some((Arc::from(topic.as_str()), self.declared_trim(topic, record)?))
        };
        topics.iter().filter_map(declared).collect()
    }

    /// Reads the ages that are due, and notes the positions of a poll. Nothing is deleted yet.
    pub async fn observe(&self, topics: &PolledTopics, trimmed: &TrimmedTopics, now: &Snapshot) -> TrimRound {
        // Topics whose settings differ from the last poll are read again at once.
        let before = std::mem::replace(&mut *self.memory.settings.lock(), Arc::clone(&now.settings));
        for topic in now.state.topics.keys() {
            if before.for_topic(topic).ok() != now.settings.for_topic(topic).ok() {
                self.cluster.states().update(topic, TopicState::outdate);
            }
        }
        let mut aged = BTreeMap::new();
        for (topic, record) in topics {
            let has_max_age = self.cluster.declared().max_age_ms(topic, record).is_some();
            if has_max_age || (self.cluster.is_measured && self.cluster.declared().is_guarded(topic, record))
            {
                aged.insert(Arc::from(topic.as_str()), has_max_age);
            }
        }
        let (client, clock) = (self.cluster.client(), self.cluster.clock());
        Box::pin(self.memory.ages.poll(client, now, &aged, clock)).await;
        Box::pin(self.memory.trimmer.prepare(client, now, trimmed, clock)).await
    }

    fn report_of(&self, topic: &Arc<str>, record: &TopicRecord, state: &ClusterState) -> LifetimeReport {
        let trim = self.declared_trim(topic, record);
        let max_age = self
            .cluster
            .declared()
            .max_age_ms(topic, record)
            .map(|max_age_ms| {
                let pending = record.change.pending().filter(|pending| !pending.deletion);
                self.memory.ages.max_age(DeclaredMaxAge {
                    topic,
                    max_age_ms,
                    trim_older_than_ms: trim.as_ref().map(|trim| trim.policy.older_than_ms),
                    blocked: pending.map(|pending| (&pending.config, &pending.verdict)),
                })
            });
        LifetimeReport {
            trim: trim.map(|trim| self.memory.trimmer.report(state, topic, &trim)),
            max_age,
        }
    }

    /// Completes a topic that was observed by `state`.
    pub async fn add_to(&self, observed: &mut ObservedTopic, record: &TopicRecord, state: &ClusterState) {
        let topic: Arc<str> = Arc::from(observed.name.as_str());
        if self.cluster.declared().max_age_ms(&topic, record).is_some() {
            let (client, clock) = (self.cluster.client(), self.cluster.clock());
            Box::pin(self.memory.ages.read_if_due(client, state, &topic, clock)).await;
        }
        let report = self.report_of(&topic, record, state);
        let states = self.cluster.states();
        if let Some((polled, is_stale)) = states
            .part(&topic, |state| state.lifetimes.as_deref_mut())
            .as_deref_mut()
        {
            *is_stale |= report.differs_from(polled);
        }
        (observed.trim, observed.max_age) = (report.trim, report.max_age);
    }

    /// Sets the metrics, emits an event for each reason that has changed, and has Topics reconciled.
    pub fn report(&self, topics: &PolledTopics, state: &ClusterState) {
        let (mut figures, mut reports) = (Vec::new(), BTreeMap::new());
        let (declared, states) = (self.cluster.declared(), self.cluster.states());
        for (name, record) in topics
            .iter()
            .filter(|(topic, record)| declared.is_guarded(topic, record))
        {
            let topic = Arc::from(name.as_str());
            let report = self.report_of(&topic, record, state);
            if let Some(trim) = report.trim.as_ref().filter(|_| !self.cluster.is_read_only()) {
                self.remember_trim_blockers(&topic, record, trim, state);
            }
            let report = report.brief();
            figures.push(LifetimeFigures {
                max_age_ms: report.max_age.as_ref().map(|age| age.max_age_ms),
                is_overdue: report.max_age.as_ref().map(|age| age.reason == Reason::Overdue),
                older_than_ms: report.trim.as_ref().map(|trim| trim.older_than_ms),
                trim: self.memory.trimmer.counters(name),
                deletion_due_ms: record.deletion_due_ms(),
                ..LifetimeFigures::new(&topic, &self.memory.ages)
            });
            if report != LifetimeReport::default() {
                let now = Box::new((report.clone(), false));
                let before = states.update(name, |state| state.lifetimes.replace(now));
                reports.insert(name.as_str(), (record, report, *before.unwrap_or_default()));
            }
        }
        self.cluster.metrics.set_lifetimes(figures);
        states.update_all(|topic, state| _ = state.lifetimes.take_if(|_| !reports.contains_key(topic)));
        if self.cluster.is_read_only() {
            return;
        }
        for (topic, (record, report, (before, is_stale))) in reports {
            let conditions = report.conditions().into_iter().zip(before.conditions());
            for (kind, (now, before)) in [EventKind::TrimChanged, EventKind::MaxAgeChanged]
                .into_iter()
                .zip(conditions)
            {
                let is_new =
                    |reason| reason != Reason::Progressing && before.is_none_or(|(was, _)| was != reason);
                if let Some((reason, message)) = now.filter(|(reason, _)| is_new(*reason)) {
                    self.cluster
                        .emit(kind, topic, record, format!("{reason}: {message}"));
                }
            }
            if is_stale || report.differs_from(&before) {
                self.cluster.wake(topic, record);
            }
        }
    }
}
