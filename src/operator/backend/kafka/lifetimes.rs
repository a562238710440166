//! Trim and `maxAge` on a cluster: who declares them, when trim may act, and what is reported.
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use tidemark_core::contract::{
    DesiredTopic, EventKind, ObservedMaxAge, ObservedTopic, ObservedTrim, Owner, ReadersPolicy, TrimPolicy,
};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::trim::TrimObstacle;
use tidemark_kafka::ClusterState;
use tidemark_kafka::ages::{AgeWatch, DeclaredMaxAge};
use tidemark_kafka::apply::managed::ManagedTopic;
use tidemark_kafka::client::ClusterClient;
use tidemark_kafka::exporter::lifetimes::LifetimeFigures;
use tidemark_kafka::trim::{TrimRound, TrimmedTopic, TrimmedTopics, Trimmer};

use super::ClusterStorage;

/// How long a round waits for a change of a topic to end. Otherwise the topic has its round with the next poll.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);

/// What the resource of a watched topic declares; another operator applies its settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AnnotatedTopic {
    pub trim: Option<TrimPolicy>,
    pub max_age_ms: Option<i64>,
    /// Why the resource allows no trim now.
    pub obstacle: Option<TrimObstacle>,
    /// The id that the resource has recorded for its topic.
    pub topic_id: Option<String>,
    /// The `retention.ms` that the other operator applies.
    pub retention_ms: Option<i64>,
}

/// The conditions `TrimActive` and `MaxAgeOk` of a topic; each is absent unless it is declared.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LifetimeReport {
    pub trim: Option<ObservedTrim>,
    pub max_age: Option<ObservedMaxAge>,
}

impl LifetimeReport {
    /// Without the figures of each partition, and with the slowest reader only.
    fn brief(mut self) -> Self {
        if let Some(trim) = &mut self.trim {
            trim.partitions = Vec::new();
            trim.readers.truncate(1);
        }
        self
    }

    /// Reason and message of `TrimActive`, then of `MaxAgeOk`.
    pub fn conditions(&self) -> [Option<(Reason, &str)>; 2] {
        [
            self.trim
                .as_ref()
                .map(|trim| (trim.reason, trim.message.as_str())),
            self.max_age
                .as_ref()
                .map(|age| (age.reason, age.message.as_str())),
        ]
    }

    /// Whether a status that has `other` needs to be written. Kept bytes are renewed with each round.
    fn differs_from(&self, other: &Self) -> bool {
        let figures = |report: &Self| {
            let trim = report.trim.as_ref()?;
            Some((
                trim.waiting_until_ms,
                (trim.kept_bytes > 0).then_some(trim.last_success_ms),
            ))
        };
        self.conditions() != other.conditions() || figures(self) != figures(other)
    }
}

#[derive(Debug, Default)]
pub(super) struct Lifetimes {
    pub trimmer: Trimmer,
    ages: AgeWatch,
    /// By uid, the Topics that were last reconciled with `trim`: topic, `trim` and readers. What is stored of a
    /// topic is not enough to delete records, because its Topic may be gone or edited since.
    confirmed: Mutex<HashMap<String, (String, TrimPolicy, ReadersPolicy)>>,
    annotated: Mutex<BTreeMap<String, AnnotatedTopic>>,
    /// The overrides that the last poll found.
    overrides: Mutex<HashMap<String, Overrides>>,
    /// What the last poll found, and whether a status may have something else.
    reported: Mutex<BTreeMap<String, (LifetimeReport, bool)>>,
}

impl Lifetimes {
    /// The settings of a topic have changed.
    pub fn outdate(&self, topic: &str) {
        self.ages.outdate(topic);
        self.trimmer.outdate(topic);
    }

    pub fn confirm(&self, topic: &str, owner: &Owner, desired: Option<&DesiredTopic>) {
        let mut confirmed = self.confirmed.lock();
        match desired.and_then(|desired| Some((desired.trim?, desired.readers.clone()))) {
            Some((trim, readers)) => {
                _ = confirmed.insert(owner.uid.clone(), (topic.to_owned(), trim, readers))
            }
            None => _ = confirmed.remove(&owner.uid),
        }
    }

    fn is_confirmed(&self, topic: &str, owner: &Owner, managed: &ManagedTopic) -> bool {
        self.confirmed
            .lock()
            .get(&owner.uid)
            .is_some_and(|(name, trim, readers)| {
                name == topic && managed.trim == Some(*trim) && managed.readers == *readers
            })
    }

    fn follow_overrides(&self, present: &HashMap<String, Overrides>) {
        let mut known = self.overrides.lock();
        if *known != *present {
            let changed = present
                .iter()
                .filter(|(topic, own)| known.get(*topic) != Some(own));
            changed.for_each(|(topic, _)| self.outdate(topic));
            known.clone_from(present);
        }
    }
}

impl<C: ClusterClient> ClusterStorage<C> {
    /// These watched topics, and no others, have `trim` or `maxAge`.
    pub fn set_annotated(&self, by_topic: BTreeMap<String, AnnotatedTopic>) {
        *self.lifetimes.annotated.lock() = by_topic;
    }

    /// No watched topic is trimmed until [`set_annotated`](Self::set_annotated) is called again.
    pub fn doubt_annotated(&self, obstacle: &TrimObstacle) {
        for annotated in self.lifetimes.annotated.lock().values_mut() {
            annotated.obstacle = Some(obstacle.clone());
        }
    }

    /// Ends the trim of every Topic whose uid is not known any more.
    pub fn end_trim_unless(&self, is_known: impl Fn(&str) -> bool) {
        self.lifetimes.confirmed.lock().retain(|uid, _| is_known(uid));
    }

    /// What the last poll found of a topic, in brief.
    pub fn lifetime_report(&self, topic: &str) -> LifetimeReport {
        let reported = self.lifetimes.reported.lock();
        reported
            .get(topic)
            .map(|(report, _)| report.clone())
            .unwrap_or_default()
    }

    fn declared_max_age(&self, topic: &str, managed: &ManagedTopic) -> Option<i64> {
        match managed.owner {
            Some(_) => managed.max_age_ms,
            None => self.lifetimes.annotated.lock().get(topic)?.max_age_ms,
        }
    }

    fn declared_trim(&self, topic: &str, managed: &ManagedTopic) -> Option<TrimmedTopic> {
        let declared = match &managed.owner {
            Some(owner) => {
                let declared = TrimmedTopic::new(managed.trim?, managed.readers.clone());
                let obstacle = self.obstacle_of_owner(topic, owner, managed);
                TrimmedTopic { obstacle, ..declared }
            }
            None => {
                let annotated = self.lifetimes.annotated.lock().get(topic)?.clone();
                TrimmedTopic {
                    policy: annotated.trim?,
                    readers: self.watched.lock().get(topic)?.clone(),
                    obstacle: annotated.obstacle,
                    recorded_id: annotated.topic_id,
                    coming_retention_ms: annotated.retention_ms,
                }
            }
        };
        let observes = self
            .mode
            .why_unchanged()
            .map(|why| TrimObstacle::new(Reason::ObserveOnly, why));
        Some(TrimmedTopic {
            obstacle: observes.or(declared.obstacle),
            ..declared
        })
    }

    fn obstacle_of_owner(&self, topic: &str, owner: &Owner, managed: &ManagedTopic) -> Option<TrimObstacle> {
        if managed.paused || self.writers.is_paused(topic) {
            return Some(TrimObstacle::paused());
        }
        if let Some(rival) = self.rival(topic) {
            return Some(TrimObstacle::new(Reason::Conflict, rival.verdict(topic).message));
        }
        let cause = "its Topic has not been applied as it is now, or is being deleted";
        (!self.view.is_read_only && !self.lifetimes.is_confirmed(topic, owner, managed))
            .then(|| TrimObstacle::new(Reason::Progressing, cause))
    }

    pub(super) fn trimmed_topics<'a>(
        &self,
        topics: impl IntoIterator<Item = (&'a String, &'a ManagedTopic)>,
    ) -> TrimmedTopics {
        let declared = |(topic, managed): (&String, &ManagedTopic)| {
            Some((Arc::from(topic.as_str()), self.declared_trim(topic, managed)?))
        };
        topics.into_iter().filter_map(declared).collect()
    }

    /// Reads the ages that are due, and notes the positions of a poll. Nothing is deleted yet.
    pub(super) async fn observe_lifetimes(
        &self,
        topics: &[(String, ManagedTopic)],
        state: &ClusterState,
    ) -> TrimRound {
        let mut aged = BTreeMap::new();
        for (topic, managed) in topics {
            let has_max_age = self.declared_max_age(topic, managed).is_some();
            if has_max_age || (self.readers.is_some() && self.is_guarded(topic, managed)) {
                aged.insert(Arc::from(topic.as_str()), has_max_age);
            }
        }
        let (lifetimes, clock) = (&self.lifetimes, &*self.clock);
        Box::pin(lifetimes.ages.poll(&self.client, state, &aged, clock)).await;
        let trimmed = self.trimmed_topics(topics.iter().map(|(topic, managed)| (topic, managed)));
        Box::pin(lifetimes.trimmer.prepare(&self.client, state, &trimmed, clock)).await
    }

    /// The part of a poll that trims. `topics` were read before `overrides`.
    pub(super) async fn trim(
        &self,
        topics: &[(String, ManagedTopic)],
        overrides: &HashMap<String, Overrides>,
        state: &ClusterState,
    ) {
        self.lifetimes.follow_overrides(overrides);
        let before: HashMap<&str, _> = topics
            .iter()
            .filter_map(|(topic, managed)| {
                let declared = self.declared_trim(topic, managed)?;
                Some((topic.as_str(), (declared, managed.last_applied_ms)))
            })
            .collect();
        let round = self.observe_lifetimes(topics, state).await;
        // The proof of a lowering may rest on a record that this round deletes, and the round on the limit
        // from before. So neither runs while the other does.
        let names = round.topics();
        let mut locks = Vec::new();
        for topic in &names {
            locks.push(tokio::time::timeout(LOCK_TIMEOUT, self.locks.lock(topic)));
        }
        let locks: HashMap<&str, _> = names
            .iter()
            .map(|topic| &**topic)
            .zip(join_all(locks).await)
            .collect();
        let is_allowed = |topic: &str| {
            let managed = self.topics.get(topic);
            let now = self
                .declared_trim(topic, &managed)
                .filter(|declared| declared.obstacle.is_none());
            locks.get(topic).is_some_and(Result::is_ok)
                && managed.note.is_none()
                && now.is_some_and(|now| before.get(topic) == Some(&(now, managed.last_applied_ms)))
        };
        let trimmer = &self.lifetimes.trimmer;
        Box::pin(trimmer.delete(&self.client, state, round, is_allowed, &*self.clock)).await;
    }

    fn report_of(&self, topic: &Arc<str>, managed: &ManagedTopic, state: &ClusterState) -> LifetimeReport {
        let trim = self.declared_trim(topic, managed);
        let max_age = self.declared_max_age(topic, managed).map(|max_age_ms| {
            let pending = managed.pending.as_ref().filter(|pending| !pending.deletion);
            self.lifetimes.ages.max_age(DeclaredMaxAge {
                topic,
                max_age_ms,
                trim_older_than_ms: trim.as_ref().map(|trim| trim.policy.older_than_ms),
                blocked: pending.map(|pending| (&pending.config, &pending.verdict)),
            })
        });
        LifetimeReport {
            trim: trim.map(|trim| self.lifetimes.trimmer.report(state, topic, &trim)),
            max_age,
        }
    }

    /// Completes a topic that was observed by `state`.
    pub(super) async fn add_lifetime(
        &self,
        observed: &mut ObservedTopic,
        managed: &ManagedTopic,
        state: &ClusterState,
    ) {
        let topic: Arc<str> = Arc::from(observed.name.as_str());
        if self.declared_max_age(&topic, managed).is_some() {
            let only = BTreeMap::from([(Arc::clone(&topic), true)]);
            Box::pin(
                self.lifetimes
                    .ages
                    .read_due(&self.client, state, &only, &*self.clock),
            )
            .await;
        }
        let report = self.report_of(&topic, managed, state);
        if let Some((polled, is_stale)) = self.lifetimes.reported.lock().get_mut(&*topic) {
            *is_stale |= report.differs_from(polled);
        }
        (observed.trim, observed.max_age) = (report.trim, report.max_age);
    }

    /// Sets the metrics, emits an event for each reason that has changed, and has Topics reconciled.
    pub(super) fn report_lifetimes(&self, topics: &[(String, ManagedTopic)], state: &ClusterState) {
        let (mut figures, mut reports) = (Vec::new(), Vec::new());
        for (name, managed) in topics
            .iter()
            .filter(|(topic, managed)| self.is_guarded(topic, managed))
        {
            let topic = Arc::from(name.as_str());
            let report = self.report_of(&topic, managed, state).brief();
            figures.push(LifetimeFigures {
                max_age_ms: report.max_age.as_ref().map(|age| age.max_age_ms),
                older_than_ms: report.trim.as_ref().map(|trim| trim.older_than_ms),
                trim: self.lifetimes.trimmer.counters(name),
                ..LifetimeFigures::new(&topic, &self.lifetimes.ages)
            });
            if report != LifetimeReport::default() {
                reports.push((name, managed, report));
            }
        }
        self.metrics.set_lifetimes(figures);
        let now = reports
            .iter()
            .map(|(topic, _, report)| ((*topic).clone(), (report.clone(), false)));
        let mut before = std::mem::replace(&mut *self.lifetimes.reported.lock(), now.collect());
        for (topic, managed, report) in reports.into_iter().filter(|_| !self.view.is_read_only) {
            let (before, is_stale) = before.remove(topic).unwrap_or_default();
            let conditions = report.conditions().into_iter().zip(before.conditions());
            for (kind, (now, before)) in [EventKind::TrimChanged, EventKind::MaxAgeChanged]
                .into_iter()
                .zip(conditions)
            {
                let is_new =
                    |reason| reason != Reason::Progressing && before.is_none_or(|(was, _)| was != reason);
                if let Some((reason, message)) = now.filter(|(reason, _)| is_new(*reason)) {
                    self.emit(kind, topic, managed, format!("{reason}: {message}"));
                }
            }
            if is_stale || report.differs_from(&before) {
                self.emit(EventKind::ReadersChanged, topic, managed, String::new());
            }
        }
    }
}
