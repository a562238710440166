//! Polls a cluster: goes on with what waits, and reports what others change.
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio_util::sync::CancellationToken;

use super::{ClusterStorage, POLL_EVERY};
use crate::cluster::apply::edits;
use crate::cluster::change::overrides;
use crate::cluster::client::ClusterClient;
use crate::cluster::managed::ManagedTopic;
use crate::cluster::observed::readers_summary;
use crate::cluster::{CheckedChange, ClusterState, DELETING_KEYS, check};
use crate::operator::storage::StorageError;
use crate::resource::contract::{EngineEvent, EventKind, Outcome, ReadersSummary};
use crate::resource::settings::Overrides;
use crate::wire::broker::ConfigResource;

/// Topics whose settings are asked for in one request.
const TOPICS_AT_ONCE: usize = 200;

/// What a status says of a topic that others can change: settings and readers.
pub(super) type Shown = (Option<Overrides>, ReadersSummary);

impl<C: ClusterClient> ClusterStorage<C> {
    /// Polls the cluster until it is told to stop: a blocked change is applied as soon as no reader would lose records by it.
    pub async fn run(&self, stop: CancellationToken) {
        while stop
            .run_until_cancelled(tokio::time::sleep(POLL_EVERY))
            .await
            .is_some()
        {
            if let Err(error) = self.poll().await {
                tracing::warn!(%error, "cannot poll the cluster; blocked changes wait");
            }
        }
    }

    /// Goes on with what waits, and has those Topics reconciled whose settings or readers differ from what was shown; all of them when the
    /// cluster stops or begins to answer.
    ///
    /// # Errors
    /// When the cluster does not answer, or is another one than before.
    pub async fn poll(&self) -> Result<Arc<ClusterState>, StorageError> {
        self.forget_state().await;
        let polled = self.state(None).await;
        if self.is_away.swap(polled.is_err(), Ordering::Relaxed) != polled.is_err() {
            self.emit(
                EventKind::StorageChanged,
                "",
                &ManagedTopic::default(),
                String::new(),
            );
        }
        let state = polled?;
        let topics = self.topics.all();
        let mut overrides = self.present_overrides(&topics, &state).await?;
        for (topic, managed) in &topics {
            if managed.waits() {
                self.go_on(topic, managed, &state).await;
                continue;
            }
            let readers = readers_summary(&state, &topic.as_str().into(), managed);
            let now = (overrides.remove(topic), readers);
            let before = self.shown.lock().insert(topic.clone(), now.clone());
            if before.as_ref() == Some(&now) {
                continue;
            }
            self.emit(EventKind::ReadersChanged, topic, managed, String::new());
            if let (Some((Some(before), _)), (Some(now), _)) = (before, &now) {
                self.report_lowering(topic, managed, &state, (&before, now)).await;
            }
        }
        Ok(state)
    }

    /// The overrides of each topic that decide what is deleted, or that Topics declare, in few requests to one broker.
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

    /// Goes on with a change that waits, or that was interrupted.
    async fn go_on(&self, topic: &str, managed: &ManagedTopic, state: &ClusterState) {
        match self.resume(topic, Some(state)).await {
            Ok(Some(verdict)) if !verdict.pending => {
                self.emit(EventKind::Resumed, topic, managed, verdict.message);
            }
            Ok(_) => self.emit(EventKind::ReadersChanged, topic, managed, String::new()),
            Err(error) => tracing::warn!(topic, %error, "a blocked change still waits"),
        }
    }

    /// Reports settings that others have lowered, while there is time to act.
    async fn report_lowering(
        &self,
        topic: &str,
        managed: &ManagedTopic,
        state: &ClusterState,
        (before, now): (&Overrides, &Overrides),
    ) {
        let undo = edits(now, before);
        if undo.is_empty() {
            return;
        }
        let question = (&Arc::from(topic), CheckedChange::Made(&undo));
        let checked = check(
            &self.client,
            state,
            question,
            &managed.readers,
            self.clock.wall_ms(),
        );
        match checked.await {
            Ok(verdict) if verdict.verdict == Outcome::Refused => {
                let lowered = super::describe(before, now);
                let message = format!(
                    "{lowered} on the cluster, not by this Topic; the next retention pass may delete unread records. {}",
                    verdict.message
                );
                self.emit(EventKind::LoweredBehindReader, topic, managed, message);
            }
            Ok(_) => {}
            Err(error) => {
                tracing::warn!(topic, %error, "cannot check settings that were changed on the cluster");
            }
        }
    }

    pub(super) fn emit(&self, kind: EventKind, topic: &str, managed: &ManagedTopic, message: String) {
        self.view.record(kind, topic, &message, self.clock.wall_ms());
        // Without a listener there is nobody to tell.
        let _listeners = self.events.send(EngineEvent {
            sequence: self.sequence.fetch_add(1, Ordering::Relaxed),
            at_ms: self.clock.wall_ms(),
            kind,
            topic: topic.to_owned(),
            owner: managed.owner.clone(),
            message,
        });
    }
}
