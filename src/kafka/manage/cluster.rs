//! What all jobs on a cluster share.
use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tidemark_core::contract::{EngineEvent, EventKind, NotApplied, Verdict};
use tidemark_core::event_history::EventHistory;
use tidemark_core::reason::Reason;
use tidemark_core::retention::{counted_readers, released_by_absence};
use tidemark_core::settings::Overrides;
use tidemark_core::survey::{ReaderLoss, StoppedAt};
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka_client::{BatchingClient, ClusterError};
use tokio::sync::OwnedMutexGuard;

use super::confirmations::Confirmations;
use super::declarations::DeclaredTopics;
use super::events::ClusterEvents;
use super::mode::ManagingMode;
use super::observer::Observer;
use super::publisher::PublisherState;
use crate::ClusterState;
use crate::apply::change::{Changing, SharedPolls, disagreement};
use crate::event_facts::{EventFacts, EventListener, TopicEvent};
use crate::exporter::metrics::ClusterMetrics;
use crate::survey::Surveyor;
use crate::topic::record::TopicRecord;
use crate::topic::reported::TrimAndMaxAge;
use crate::topic::settings::{CompetingWriter, SettingsHistory};
use crate::topic::state::TopicStates;
use crate::topic::store::TopicRecords;
use crate::trim::memory::TrimTime;
use crate::trim::{ClockWatch, was_ahead};
use crate::write::permit::{Permit, WriteConditions};
use crate::write::{Authority, Sender, WriteError, Writer};

/// Losses that no survey shows, because their reader or their topic is gone.
#[derive(Debug, Default)]
pub(super) struct UnsurveyedLosses {
    /// The losses of groups that have vanished.
    pub of_vanished: Vec<ReaderLoss>,
    /// The losses that went with their topic. Their event has been emitted.
    pub with_topics: Vec<ReaderLoss>,
    /// By topic and name, the groups that may lose more.
    pub vanished: BTreeSet<(String, String)>,
    /// The topics that are gone, or are other ones.
    pub ended: Vec<String>,
    /// Where an earlier process has left the groups that had stopped.
    pub recalled: Vec<StoppedAt>,
}

#[derive(Debug)]
pub(super) struct Cluster {
    /// Recent polls, for statuses and plans.
    pub observer: Observer,
    /// New polls, for the checks around a change.
    pub checks: SharedPolls,
    pub surveyor: Surveyor,
    pub mode: ManagingMode,
    pub confirmed: Confirmations,
    /// Notices jumps of the wall clock, which stop trim, lowerings and deletions.
    pub clock_watch: Mutex<ClockWatch>,
    /// What has gone since the last survey.
    pub unsurveyed: Mutex<UnsurveyedLosses>,
    pub events: ClusterEvents,
    pub listener: Option<Arc<dyn EventListener>>,
    pub metrics: Arc<ClusterMetrics>,
    /// Whether the metrics are served. Only then are readers and ages measured with each poll.
    pub is_measured: bool,
    pub publisher: PublisherState,
    /// `None` where it only answers questions.
    pub writer: Option<Writer>,
}

impl Cluster {
    pub fn new(client: BatchingClient, topics: TopicRecords, clock: Arc<dyn Clock>) -> Self {
        Self {
            observer: Observer::new(client, DeclaredTopics::new(topics), clock),
            checks: SharedPolls::default(),
            surveyor: Surveyor::default(),
            mode: ManagingMode::default(),
            confirmed: Confirmations::default(),
            clock_watch: Mutex::default(),
            unsurveyed: Mutex::default(),
            events: ClusterEvents::new(EventHistory::default()),
            listener: None,
            metrics: Arc::default(),
            is_measured: false,
            publisher: PublisherState::default(),
            writer: Some(Writer::default()),
        }
    }

    pub fn client(&self) -> &BatchingClient {
        &self.observer.client
    }

    pub fn declared(&self) -> &DeclaredTopics {
        &self.observer.scope
    }

    pub fn topics(&self) -> &TopicRecords {
        &self.declared().records
    }

    pub(crate) fn states(&self) -> &TopicStates {
        &self.topics().states
    }

    pub async fn lock(&self, topic: &str) -> OwnedMutexGuard<()> {
        self.states().turn(topic).lock_owned().await
    }

    pub fn try_lock(&self, topic: &str) -> Option<OwnedMutexGuard<()>> {
        self.states().turn(topic).try_lock_owned().ok()
    }

    pub fn settings<T>(&self, topic: &str, update: impl FnOnce(&mut SettingsHistory) -> T) -> T {
        self.states()
            .update(topic, |state| update(state.settings.get_or_insert_default()))
    }

    pub(crate) fn expect_overrides(&self, topic: &str, overrides: &Overrides) {
        self.settings(topic, |history| history.expect(overrides));
    }

    pub(crate) fn publish_readers(&self, topic: &str, record: &TopicRecord) {
        self.states().update(topic, |state| state.publish_readers(record));
    }

    pub fn is_paused(&self, topic: &str) -> bool {
        self.settings(topic, |history| history.paused)
    }

    /// The next poll takes a topic as changed.
    pub(crate) fn forget_poll(&self, topic: &str) {
        self.states().update(topic, |state| state.last_poll = None);
    }

    pub fn take_verdict(&self, topic: &str) -> Option<Verdict> {
        self.states().update(topic, |state| Some(*state.verdict.take()?))
    }

    pub fn clock(&self) -> &dyn Clock {
        &*self.observer.clock
    }

    pub fn now_ms(&self) -> i64 {
        self.clock().wall_ms()
    }

    /// The watch on the wall clock, which has just seen it.
    pub(crate) fn watched_clock(&self) -> MutexGuard<'_, ClockWatch> {
        let mut watch = self.clock_watch.lock();
        watch.observe(TrimTime::now(self.clock()));
        watch
    }

    /// Until when the wall clock is in doubt as of now, if it is, ms.
    pub fn clock_doubted_until_ms(&self) -> Option<i64> {
        self.watched_clock().doubted_until_ms()
    }

    /// Whether the wall clock is right, and was when `state` was read. One that was ahead has declared readers too far on.
    pub(crate) fn trusts_clock(&self, state: &ClusterState) -> bool {
        self.clock_doubted_until_ms().is_none() && !was_ahead(state.groups.located_ms, self.now_ms())
    }

    /// Trusts the wall clock as it is now. Every topic has a round of trim with the next poll.
    pub fn confirm_clock(&self) {
        self.clock_watch.lock().confirm(TrimTime::now(self.clock()));
    }

    pub(crate) fn changing<'a>(&'a self, topic: &'a Arc<str>) -> Changing<'a, BatchingClient> {
        Changing {
            client: self.client(),
            topics: self.topics(),
            clock: self.clock(),
            topic,
            verdicts: self.metrics.verdicts(),
        }
    }

    /// What the last poll found of the trim and `maxAge` of a topic.
    pub fn trim_and_max_age(&self, topic: &str) -> TrimAndMaxAge {
        self.states().read(topic, |state| {
            state.trim_and_max_age.clone().unwrap_or_default().0
        })
    }

    /// The overrides of a topic, also while one broker lags: that must not stop a raise or a repair. A lowering is
    /// still not sent unless every broker has them.
    pub(crate) async fn newest_overrides(&self, topic: &Arc<str>) -> Result<Overrides, ClusterError> {
        let reported = self.changing(topic).reported_overrides(&[], |_| true).await?;
        self.settings(topic, |history| history.reported.newest(reported))
            .ok_or_else(disagreement)
    }

    pub fn is_read_only(&self) -> bool {
        self.writer.is_none()
    }

    pub(crate) fn sender(&self) -> Result<Sender<'_, BatchingClient>, WriteError> {
        let refused = || WriteError::Refused(NotApplied::new(Reason::ObserveOnly, "this process only reads"));
        Ok(Sender {
            client: self.client(),
            topics: self.topics(),
            writer: self.writer.as_ref().ok_or_else(refused)?,
            authority: self,
        })
    }

    /// Sends an alteration, and gives the brokers a moment to show it.
    pub async fn alter(&self, permit: Permit) -> Result<(), WriteError> {
        let topic = Arc::clone(permit.topic());
        self.changing(&topic).send(&self.sender()?, permit).await
    }

    /// Who else manages a topic. On a cluster that is only observed, that is no conflict.
    pub(crate) fn competitor(&self, topic: &str) -> Option<CompetingWriter> {
        if !self.mode.manages() {
            return None;
        }
        let now_ms = self.now_ms();
        self.states().read(topic, |state| state.competitor(now_ms))
    }

    pub fn emit(&self, kind: EventKind, topic: &str, record: &TopicRecord, message: String) {
        let facts = EventFacts::Topic;
        self.report(topic, record, TopicEvent { kind, message, facts });
    }

    /// Emits an event about certain readers or records.
    pub fn report(&self, topic: &str, record: &TopicRecord, event: TopicEvent) {
        for loss in event.new_losses() {
            self.metrics.new_losses.add(topic, loss);
        }
        let emitted = self.event(event.kind, topic, record, event.message);
        if let Some(listener) = &self.listener {
            listener.emitted(&emitted, &event.facts);
        }
        self.events.emit(emitted);
    }

    /// Says so if a change or deletion goes on because a reader that had `blocked` it counts no more.
    pub(super) fn report_absent(
        &self,
        topic: &Arc<str>,
        record: &TopicRecord,
        blocked: &Verdict,
        state: &ClusterState,
    ) {
        let counted = counted_readers(state.readers(topic), &record.policy.readers);
        if let Some(message) = released_by_absence(topic, blocked, &counted, &record.policy.readers) {
            self.emit(EventKind::Released, topic, record, message);
        }
    }

    /// Has the Topic of a topic reconciled.
    pub fn wake(&self, topic: &str, record: &TopicRecord) {
        self.events
            .notify(self.event(EventKind::ReadersChanged, topic, record, String::new()));
    }

    fn event(&self, kind: EventKind, topic: &str, record: &TopicRecord, message: String) -> EngineEvent {
        EngineEvent {
            sequence: 0,
            at_ms: self.now_ms(),
            kind,
            topic: topic.to_owned(),
            owner: record.owner().cloned(),
            client: None,
            message,
        }
    }
}

impl Authority for Cluster {
    fn write_conditions(&self, topic: &str) -> WriteConditions {
        WriteConditions {
            observes: self.mode.why_unchanged(),
            is_paused: self.is_paused(topic),
            competitor: self.competitor(topic),
            ..WriteConditions::default()
        }
    }
}
