//! Polls a cluster: resumes pending changes, and checks what others change.
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tidemark_core::contract::{
    EngineEvent, EventKind, OnLoss, Outcome, ProblemCode, ReadersSummary, Verdict,
};
use tidemark_core::reason::Reason;
use tidemark_core::retention::{Reader, counted_readers};
use tidemark_core::settings::Overrides;
use tidemark_kafka::apply::change::overrides;
use tidemark_kafka::apply::managed::ManagedTopic;
use tidemark_kafka::client::ClusterClient;
use tidemark_kafka::observe::observed::readers_summary;
use tidemark_kafka::{ClusterState, DELETING_KEYS, LogOffsets};
use tidemark_protocol::admin::ConfigResource;
use tokio_util::sync::CancellationToken;

use super::drift::undo_of_drift;
use super::other_writers::Rival;
use super::{ClusterStorage, POLL_EVERY, known_topic};
use crate::backend::storage::StorageError;
use crate::plan::blocked_by_error;

/// Topics whose settings are asked for in one request.
const TOPICS_AT_ONCE: usize = 1_000;

/// How often a blocked change is checked although nothing moved, ms: the rate of arrivals falls with time.
const RECHECK_EVERY_MS: i64 = 60_000;

/// What a poll found of a topic.
#[derive(Debug, PartialEq)]
pub(super) struct PolledTopic {
    overrides: Option<Overrides>,
    rival: Option<Rival>,
    manages: bool,
    readers: PolledReaders,
}

#[derive(Debug, PartialEq)]
enum PolledReaders {
    /// What a status has of them: how many, and the slowest.
    Reported(u32, Option<String>),
    /// What the verdict on a pending change depends on, and the period of [`RECHECK_EVERY_MS`].
    Checked(Vec<Reader>, Vec<(i32, LogOffsets)>, i64),
}

impl<C: ClusterClient> ClusterStorage<C> {
    /// Polls the cluster until `stop`: a blocked change is applied as soon as no reader would lose records by
    /// it.
    pub async fn run(&self, stop: CancellationToken) {
        while stop
            .run_until_cancelled(tokio::time::sleep(POLL_EVERY))
            .await
            .is_some()
        {
            if let Err(error) = self.poll().await {
                tracing::warn!(%error, "cannot poll the cluster; blocked changes stay pending");
            }
        }
    }

    /// Resumes pending changes, and has those Topics reconciled whose settings or readers differ from the
    /// last poll; all of them when the cluster stops or begins to answer.
    ///
    /// # Errors
    /// When the cluster does not answer, or is another one than before.
    pub async fn poll(&self) -> Result<Arc<ClusterState>, StorageError> {
        *self.polled.lock().await = None;
        let polled = self.state(None).await;
        if self.is_away.swap(polled.is_err(), Ordering::Relaxed) != polled.is_err() {
            self.emit(
                EventKind::StorageChanged,
                "",
                &ManagedTopic::default(),
                String::new(),
            );
        }
        let state = polled.inspect_err(|_| self.metrics.poll_failed())?;
        let topics = self.topics.all();
        let overrides = self.present_overrides(&topics, &state).await;
        let mut overrides = overrides.inspect_err(|_| self.metrics.poll_failed())?;
        // First, because a retention pass may begin at any moment.
        for (topic, managed) in &topics {
            if let Err(error) = self.protect(topic, managed, overrides.get(topic), &state).await {
                tracing::warn!(topic, %error, "cannot check or restore the settings of a topic");
            }
        }
        for (topic, managed) in &topics {
            let now = self.polled_topic(topic, managed, overrides.remove(topic), &state);
            let is_same = self.last_poll.lock().get(topic) == Some(&now);
            self.last_poll.lock().insert(topic.clone(), now);
            if managed.is_unfinished() && !(is_same && depends_on_readers_only(managed)) {
                self.go_on(topic, managed, &state).await;
            } else if !is_same {
                self.emit(EventKind::ReadersChanged, topic, managed, String::new());
            }
        }
        self.last_poll
            .lock()
            .retain(|topic, _| state.topics.contains_key(topic.as_str()));
        self.measure_readers(&topics, &state).await;
        Ok(state)
    }

    /// Ends an interrupted change or a stale clamp, and checks what others changed; forgets a kept topic that
    /// is gone.
    async fn protect(
        &self,
        topic: &str,
        polled: &ManagedTopic,
        present: Option<&Overrides>,
        state: &ClusterState,
    ) -> Result<(), StorageError> {
        let is_gone = state.topics.contains_key(topic) && matches!(known_topic(state, topic), Ok(None));
        let has_drifted = match (&polled.owner, present) {
            (Some(_), Some(present)) => {
                !undo_of_drift(&self.writers.expected(topic, present), present, polled).is_empty()
            }
            _ => false,
        };
        if polled.owner.is_none() {
            self.writers.forget(topic);
        }
        if !is_gone && !has_drifted && polled.note.is_none() && !polled.has_stale_clamp() {
            return Ok(());
        }
        let _one_at_a_time = self.changing.lock().await;
        let (topic, mut managed) = (&Arc::from(topic), self.topics.get(topic));
        if is_gone {
            self.topics.forget_unowned(topic);
            return Ok(());
        }
        self.end_noted(topic, &mut managed).await?;
        if managed.owner.is_some() {
            self.check_drift(topic, &managed).await?;
        }
        if managed.has_stale_clamp() {
            self.unclamp(topic, &mut managed).await?;
        }
        Ok(())
    }

    /// Readers may change back before the next poll, which must report a difference all the same.
    pub(super) fn note_observed(&self, topic: &str, readers: &ReadersSummary) {
        let observed = PolledReaders::Reported(
            readers.checked,
            readers.slowest.clone().map(|slowest| slowest.name),
        );
        let mut last_poll = self.last_poll.lock();
        let polled = last_poll.get(topic).map(|polled| &polled.readers);
        if polled.is_some_and(|polled| matches!(polled, PolledReaders::Reported(..)) && *polled != observed) {
            last_poll.remove(topic);
        }
    }

    fn polled_topic(
        &self,
        topic: &str,
        managed: &ManagedTopic,
        overrides: Option<Overrides>,
        state: &ClusterState,
    ) -> PolledTopic {
        let topic = &Arc::from(topic);
        let readers = if managed.is_unfinished() {
            let period = self.clock.wall_ms() / RECHECK_EVERY_MS;
            PolledReaders::Checked(state.readers(topic), state.logs_of(topic), period)
        } else {
            let ReadersSummary { checked, slowest, .. } = readers_summary(state, topic, managed);
            PolledReaders::Reported(checked, slowest.map(|slowest| slowest.name))
        };
        PolledTopic {
            overrides,
            rival: self.rival(topic),
            manages: self.manages(),
            readers,
        }
    }

    /// Updates lag and headroom of the readers that count, if there is a page for them.
    async fn measure_readers(&self, topics: &[(String, ManagedTopic)], state: &ClusterState) {
        let Some(lags) = &self.lags else { return };
        let lags = lags
            .lock()
            .await
            .poll(
                &self.client,
                state,
                |topic| self.topics.get(topic).readers.required,
                self.clock.wall_ms(),
            )
            .await;
        let Ok(mut lags) = lags else {
            return self.metrics.poll_failed();
        };
        let mut counted = BTreeSet::new();
        for (topic, managed) in topics.iter().filter(|(_, managed)| managed.owner.is_some()) {
            let topic = Arc::from(topic.as_str());
            let readers = counted_readers(state.readers(&topic), &managed.readers).into_iter();
            counted.extend(readers.map(|counted| (Arc::clone(&topic), counted.reader.name)));
        }
        lags.readers
            .retain(|lag| counted.contains(&(Arc::clone(&lag.topic), Arc::clone(&lag.reader))));
        self.metrics.polled(state, lags.readers);
    }

    /// The overrides of each topic that decide what is deleted, or that Topics declare, in few requests to
    /// one broker.
    async fn present_overrides(
        &self,
        topics: &[(String, ManagedTopic)],
        state: &ClusterState,
    ) -> Result<HashMap<String, Overrides>, StorageError> {
        let declared = topics.iter().flat_map(|(_, managed)| &managed.owned_keys);
        let keys: BTreeSet<&str> = declared.map(String::as_str).chain(DELETING_KEYS).collect();
        let keys: Vec<&str> = keys.into_iter().collect();
        let Some(broker) = state.cluster.brokers.first() else {
            return Ok(HashMap::new());
        };
        let mut found = HashMap::new();
        for topics in topics.chunks(TOPICS_AT_ONCE) {
            let resources: Vec<ConfigResource> = topics
                .iter()
                .map(|(topic, _)| ConfigResource::Topic(topic.clone()))
                .collect();
            let answers = self.client.settings(broker.id, &resources, &keys).await?;
            let known = topics.iter().zip(answers);
            found.extend(
                known.filter_map(|((topic, _), answer)| Some((topic.clone(), overrides(&answer.ok()?)))),
            );
        }
        Ok(found)
    }

    /// Resumes a change that is pending or was interrupted.
    async fn go_on(&self, topic: &str, managed: &ManagedTopic, state: &ClusterState) {
        match self.resume(topic, Some(state)).await {
            Ok(Some(verdict)) if !verdict.pending => {
                self.emit(EventKind::Resumed, topic, managed, verdict.message);
            }
            Ok(_) => self.emit(EventKind::ReadersChanged, topic, managed, String::new()),
            Err(error) => {
                tracing::warn!(topic, %error, "a pending change cannot be applied");
                self.report_failure(topic, &error).await;
                self.emit(EventKind::ReadersChanged, topic, managed, String::new());
            }
        }
    }

    /// Makes `error` the verdict on the pending change: the reader that blocked it may have caught up.
    async fn report_failure(&self, topic: &str, error: &StorageError) {
        let _one_at_a_time = self.changing.lock().await;
        let reason = match error.code() {
            Some(ProblemCode::Invalid) => Reason::Invalid,
            _ => blocked_by_error(error).reason,
        };
        self.topics
            .set_pending_verdict(topic, Verdict::of(Outcome::Refused, reason, error.to_string()));
    }

    pub(super) fn emit(&self, kind: EventKind, topic: &str, managed: &ManagedTopic, message: String) {
        self.view.record(kind, topic, &message, self.clock.wall_ms());
        // It is no error that no listener is there.
        let _listeners = self.events.send(EngineEvent {
            sequence: self.sequence.fetch_add(1, Ordering::Relaxed),
            at_ms: self.clock.wall_ms(),
            kind,
            topic: topic.to_owned(),
            owner: managed.owner.clone(),
            client: None,
            message,
        });
    }
}

/// Whether the verdict on the pending change stays the same while no position, log or setting changes.
fn depends_on_readers_only(managed: &ManagedTopic) -> bool {
    let reason = managed.pending.as_ref().map(|pending| pending.verdict.reason);
    managed.note.is_none()
        && managed.readers.on_loss != OnLoss::Clamp
        && matches!(
            reason,
            Some(
                Reason::SlowReader
                    | Reason::ReaderUnknown
                    | Reason::NoReadersKnown
                    | Reason::ObserveOnly
                    | Reason::Conflict
            )
        )
}
