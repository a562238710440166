//! Trim and `maxAge` on a cluster: who declares them, when trim may act, and what is reported.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use tidemark_core::contract::{EventKind, NotApplied, ObservedTopic, Owner};
use tidemark_core::decision::{UnknownFact, decide};
use tidemark_core::reason::Reason;
use tidemark_core::survey::Survey;
use tidemark_core::telemetry::clock::millis;
use tidemark_core::trim::{TrimSums, paused};
use tokio::time::Instant;

use super::ages::AgeWatch;
use super::rounds::{TrimRound, Trimmer};
use crate::ClusterState;
use crate::ages::DeclaredMaxAge;
use crate::event_facts::{EventFacts, TopicEvent};
use crate::exporter::ages::AgeFigures;
use crate::manage::cluster::Cluster;
use crate::manage::declarations::{PolledTopics, WatchedTopic};
use crate::manage::history;
use crate::observe::settings::ClusterSettings;
use crate::observe::snapshot::Snapshot;
use crate::topic::record::TopicRecord;
use crate::topic::reported::TrimAndMaxAge;
use crate::topic::state::ManagedTopic;
use crate::trim::{TrimmedTopic, TrimmedTopics};
use crate::write::permit::{Permit, TrimEvidence, WriteConditions};
use crate::write::{Authority, Trimmed};

/// How long a round waits for a change of a topic to end. Otherwise the topic has its round with the next poll.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);

/// What is kept of trim and `maxAge` from poll to poll.
#[derive(Debug, Default)]
pub(in crate::manage) struct TrimState {
    pub sums: Mutex<TrimSums>,
    /// The settings that the last poll read.
    settings: Mutex<Arc<ClusterSettings>>,
}

/// What was so when a poll began.
#[derive(Debug)]
pub(in crate::manage) struct PollStart {
    pub at: Instant,
    pub wall_ms: i64,
    /// They say when the settings of each topic last came into force.
    pub records: PolledTopics,
}

/// Trims topics, and reports on trim and `maxAge`.
#[derive(Clone, Copy)]
pub(in crate::manage) struct TrimController<'a> {
    pub cluster: &'a Cluster,
    pub memory: &'a TrimState,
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

    /// Adds to a survey of `state` what trim changes in it.
    pub fn complete(&self, survey: &mut Survey, state: &ClusterState, topics: &PolledTopics) {
        Trimmer(self.cluster).complete(survey, state, &self.trimmed_topics(topics));
    }

    pub(crate) fn declared_trim(&self, topic: &str, record: &TopicRecord) -> Option<TrimmedTopic> {
        let mut declared = match record.owner() {
            Some(owner) => {
                let mut declared = TrimmedTopic::new(record.policy.trim?, record.policy.readers.clone());
                declared.terms.obstacle = self.obstacle_of_owner(topic, owner, record);
                declared.is_on_probation = record.remembered.probation.is_some();
                declared
            }
            None => {
                let watched = self.cluster.declared().watched.lock();
                let WatchedTopic { policy, trim, .. } = watched.get(topic)?;
                let mut declared = TrimmedTopic::new(policy.trim?, policy.readers.clone());
                declared.terms.clone_from(trim);
                declared
            }
        };
        if let Some(why) = self.cluster.mode.why_unchanged() {
            declared.terms.obstacle = Some(NotApplied::new(Reason::ObserveOnly, why));
        }
        let (policy, now_ms) = (&declared.readers, self.cluster.now_ms());
        declared.arrived = self.cluster.states().read(topic, |state| {
            state.with_readers(&record.remembered, policy, |known| known.arrived(policy, now_ms))
        });
        Some(declared)
    }

    fn obstacle_of_owner(&self, topic: &str, owner: &Owner, record: &TopicRecord) -> Option<NotApplied> {
        if record.paused || self.cluster.is_paused(topic) {
            return Some(paused());
        }
        if let Some(competitor) = self.cluster.competitor(topic) {
            let cause = competitor.verdict(topic).message;
            return Some(NotApplied::new(Reason::Conflict, cause));
        }
        if record.remembered.was_compacted {
            let cause = "the topic was compacted, and trim would delete the latest value of old keys; only \
                         spec.readers.onLoss: Allow starts it";
            return Some(NotApplied::new(Reason::CompactedData, cause));
        }
        let cause = "its Topic has not been applied as it is now, or is being deleted";
        (!self.cluster.is_read_only() && !self.cluster.confirmed.confirms_trim(topic, owner, record))
            .then(|| NotApplied::new(Reason::Progressing, cause))
    }

    pub(crate) fn trimmed_topics(&self, topics: &PolledTopics) -> TrimmedTopics {
        let declared = |(topic, record): (&Arc<str>, &Arc<TopicRecord>)| {
            Some((Arc::clone(topic), self.declared_trim(topic, record)?))
        };
        topics.iter().filter_map(declared).collect()
    }

    /// Reads the ages that are due, and notes the positions of a poll. Nothing is deleted yet.
    pub async fn observe(&self, topics: &PolledTopics, trimmed: &TrimmedTopics, now: &Snapshot) -> TrimRound {
        // Topics whose settings differ from the last poll are read again at once.
        let before = std::mem::replace(&mut *self.memory.settings.lock(), Arc::clone(&now.settings));
        for topic in now.state.topics.keys() {
            if before.for_topic(topic).ok() != now.settings.for_topic(topic).ok() {
                self.cluster.states().update(topic, ManagedTopic::outdate);
            }
        }
        let mut aged = BTreeMap::new();
        for (topic, record) in topics {
            let has_max_age = self.cluster.declared().max_age_ms(topic, record).is_some();
            if has_max_age || (self.cluster.is_measured && self.cluster.declared().is_guarded(topic, record))
            {
                aged.insert(Arc::clone(topic), has_max_age);
            }
        }
        Box::pin(AgeWatch(self.cluster).poll(now, &aged)).await;
        Box::pin(Trimmer(self.cluster).prepare(now, trimmed)).await
    }

    fn report_of(&self, topic: &Arc<str>, record: &TopicRecord, state: &ClusterState) -> TrimAndMaxAge {
        let trim = self.declared_trim(topic, record);
        let max_age_ms = self.cluster.declared().max_age_ms(topic, record);
        let max_age = max_age_ms.map(|max_age_ms| {
            let pending = record.change.pending().filter(|pending| !pending.deletion);
            AgeWatch(self.cluster).max_age(DeclaredMaxAge {
                topic,
                max_age_ms,
                trim_older_than_ms: trim.as_ref().map(|trim| trim.policy.older_than_ms),
                blocked: pending.map(|pending| (&pending.config, &pending.verdict)),
            })
        });
        TrimAndMaxAge {
            trim: trim.map(|trim| Trimmer(self.cluster).report(state, topic, &trim)),
            max_age,
        }
    }

    /// Completes a topic that was observed by `state`.
    pub async fn add_to(&self, observed: &mut ObservedTopic, record: &TopicRecord, state: &ClusterState) {
        let topic: Arc<str> = Arc::from(observed.name.as_str());
        if self.cluster.declared().max_age_ms(&topic, record).is_some() {
            Box::pin(AgeWatch(self.cluster).read_if_due(state, &topic)).await;
        }
        let report = self.report_of(&topic, record, state);
        let states = self.cluster.states();
        if let Some((polled, is_stale)) = states
            .part(&topic, |state| state.trim_and_max_age.as_deref_mut())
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
        for (topic, record) in topics
            .iter()
            .filter(|(topic, record)| declared.is_guarded(topic, record))
        {
            let report = self.report_of(topic, record, state);
            if let Some(trim) = report.trim.as_ref().filter(|_| !self.cluster.is_read_only()) {
                history::remember_trim_blockers(self.cluster, topic, record, trim, state);
            }
            let report = report.brief();
            figures.push(AgeFigures {
                max_age_ms: report.max_age.as_ref().map(|age| age.max_age_ms),
                is_overdue: report.max_age.as_ref().map(|age| age.reason == Reason::Overdue),
                older_than_ms: report.trim.as_ref().map(|trim| trim.older_than_ms),
                trim: Trimmer(self.cluster).counters(topic),
                deletion_due_ms: record.deletion_due_ms(),
                first_records: AgeWatch(self.cluster).first_records(topic),
                worst_case: AgeWatch(self.cluster).worst_case(topic),
                topic: Arc::clone(topic),
            });
            if report != TrimAndMaxAge::default() {
                let now = Box::new((report.clone(), false));
                let before = states.update(topic, |state| state.trim_and_max_age.replace(now));
                reports.insert(&**topic, (record, report, *before.unwrap_or_default()));
            }
        }
        self.cluster.metrics.set_ages(figures);
        states
            .update_all(|topic, state| _ = state.trim_and_max_age.take_if(|_| !reports.contains_key(topic)));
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

    pub async fn trim(&self, topics: &PolledTopics, now: &Snapshot, start: &PollStart) {
        let declared = self.trimmed_topics(topics);
        let round = self.observe(topics, &declared, now).await;
        let deletions = round.deletions();
        let mut locks = Vec::new();
        for (topic, _) in &deletions {
            locks.push(tokio::time::timeout(LOCK_TIMEOUT, self.cluster.lock(topic)));
        }
        let locks = join_all(locks).await;
        let mut permits = Vec::new();
        for ((topic, below), lock) in deletions.into_iter().zip(&locks) {
            // The poll lacks the remembered readers of a topic that was declared after it began.
            let Some(declared) = declared
                .get(&topic)
                .filter(|_| now.state.has_remembered_readers(&topic))
            else {
                continue;
            };
            let record = self.cluster.topics().record(&topic);
            let polled_applied_ms = start.records.get(&topic).and_then(|then| then.last_applied_ms);
            let writer = self.cluster.writer.as_ref();
            let is_altered = writer.is_some_and(|writer| writer.sent.lock().has_altered(&topic, start.at));
            let evidence = TrimEvidence {
                spec: declared.spec(),
                state: &now.state,
                polled_at: start.at,
                excludes_changes: lock.is_ok(),
                has_polled_settings: record.change.intent.is_none()
                    && record.last_applied_ms == polled_applied_ms
                    && !is_altered,
            };
            let mut facts = declared.facts(&now.state, &topic, &below);
            facts
                .unknown
                .extend((!self.cluster.trusts_clock(&now.state)).then_some(UnknownFact::Clock));
            match Permit::trim(&decide(facts), &evidence) {
                Ok(permit) => permits.push(permit),
                Err(why) => tracing::debug!(%topic, why = why.message, "a round of trim is put off"),
            }
        }
        let trimmed = match self.cluster.sender() {
            Ok(mut sender) => {
                sender.authority = self;
                Box::pin(sender.trim(&permits)).await
            }
            Err(_) => Trimmed::new(),
        };
        drop(locks);
        let rounds = Trimmer(self.cluster).conclude(round, trimmed, self.cluster.now_ms());
        let mut sums = self.memory.sums.lock();
        let mut due = Vec::new();
        for (topic, round) in rounds {
            due.extend(sums.add(&topic, round).map(|former| (topic.to_string(), former)));
        }
        let now_ms = millis(self.cluster.clock().monotonic());
        for (topic, summary) in due.into_iter().chain(sums.take_due(now_ms)) {
            let record = self.cluster.topics().record(&topic);
            self.cluster
                .emit(EventKind::Trimmed, &topic, &record, format!("{topic}: {summary}"));
        }
    }

    /// Reports what a `DeleteRecords` that was held up may have deleted of a topic that it was not meant for.
    pub(crate) fn report_late_trims(&self, state: &ClusterState) {
        let Some(writer) = &self.cluster.writer else {
            return;
        };
        let late = writer.sent.lock().take_late_trims(state, Instant::now());
        for (key, offset) in late {
            let (topic, partition, last) = (&key.topic, key.partition, offset - 1);
            let message = format!(
                "{topic}: partition {partition}: up to {offset} records (offsets 0-{last}) may have been deleted \
                 unread: the topic was created again while a DeleteRecords of trim for the former one was under way"
            );
            let event = TopicEvent {
                kind: EventKind::RecordsLost,
                message,
                facts: EventFacts::Records([(partition, 0..offset)].into()),
            };
            self.cluster
                .report(topic, &self.cluster.declared().get(topic), event);
        }
    }
}

impl Authority for TrimController<'_> {
    /// Whether a pause or a competing writer stops trim is among its obstacles: a KafkaTopic can declare it too.
    fn write_conditions(&self, topic: &str) -> WriteConditions {
        let declared = self.declared_trim(topic, &self.cluster.declared().get(topic));
        let unobstructed = declared.filter(|declared| declared.terms.obstacle.is_none());
        WriteConditions {
            observes: self.cluster.mode.why_unchanged(),
            trim: unobstructed.map(|trim| trim.spec()),
            ..WriteConditions::default()
        }
    }
}
