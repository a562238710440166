//! The steps of a poll. Repairs and probations come first, because a retention pass may begin at any moment; then positions are
//! stored, pending changes resumed, readers measured, and topics trimmed.
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tidemark_core::contract::{EventKind, OnLoss, ReadersSummary};
use tidemark_core::reason::Reason;
use tidemark_core::storage::StorageError;
use tidemark_kafka_client::TopicMetadata;

use super::changes::Changes;
use super::cluster::Cluster;
use super::declarations::PolledTopics;
use super::observed::surveyed_readers;
use super::probation::Probations;
use super::queue::MAX_CONCURRENT_CHANGES;
use super::reader_events::ReaderEvents;
use super::trim::controller::TrimController;
use super::{clamp, deletion, drift, history, side_by_side};
use crate::ClusterState;
use crate::observe::snapshot::Snapshot;
use crate::topic::record::TopicRecord;
use crate::topic::reported::{PollSummary, PolledReaders};

/// How often a blocked change is checked although nothing moved, ms: the rate of arrivals falls with time.
const RECHECK_INTERVAL_MS: i64 = 60_000;

/// What is kept from poll to poll.
#[derive(Debug, Default)]
pub(super) struct PollState {
    /// Held by the one poll that is under way.
    pub readers: tokio::sync::Mutex<ReaderEvents>,
    /// Whether the last poll failed.
    pub is_unreachable: AtomicBool,
}

/// Polls a cluster, and acts on what it finds.
pub(super) struct Poller<'a> {
    pub cluster: &'a Cluster,
    pub changes: Changes<'a>,
    pub trim: TrimController<'a>,
    pub state: &'a PollState,
}

impl Poller<'_> {
    pub async fn first_poll(&self) -> Result<Arc<ClusterState>, StorageError> {
        let start = self.trim.poll_start();
        let now = Box::pin(self.snapshot()).await?;
        let topics = self.cluster.declared().polled(&now.state);
        for (topic, record) in &topics {
            drift::has_drift(self.cluster, &now, topic, record);
        }
        Box::pin(history::take_poll(self.cluster, &topics, &now, start.wall_ms)).await;
        Box::pin(self.measure(&mut *self.state.readers.lock().await, &topics, &now)).await;
        self.cluster.publish_after_poll();
        Ok(now.state)
    }

    pub async fn refresh(&self) -> Result<(), StorageError> {
        let now = self.poll_with_memory().await?;
        let topics = self.cluster.declared().all();
        // For the figures: no round is sent.
        let trimmed = self.trim.trimmed_topics(&topics);
        drop(Box::pin(self.trim.observe(&topics, &trimmed, &now)).await);
        self.trim.report(&topics, &now.state);
        Ok(())
    }

    pub async fn poll(&self) -> Result<Arc<ClusterState>, StorageError> {
        let mut readers = self.state.readers.lock().await;
        let start = self.trim.poll_start();
        self.cluster.metrics.poll_began();
        let polled = Box::pin(self.snapshot()).await;
        if self.state.is_unreachable.swap(polled.is_err(), Ordering::Relaxed) != polled.is_err() {
            let message = match &polled {
                Ok(_) => "the Kafka cluster answers again".to_owned(),
                Err(error) => format!("the Kafka cluster cannot be polled: {error}"),
            };
            self.cluster
                .emit(EventKind::StorageChanged, "", &TopicRecord::default(), message);
        }
        let mut now = polled.inspect_err(|_| self.cluster.metrics.poll_failed())?;
        let topics = self.cluster.declared().polled(&now.state);
        Box::pin(deletion::end_needless_deletions(
            self.cluster,
            &topics,
            &now.state,
        ))
        .await;
        let mut has_repaired = Box::pin(self.repair_all(&topics, &now)).await;
        let probations = Probations {
            changes: self.changes,
            now: &now,
        };
        has_repaired |= Box::pin(probations.poll(&topics)).await;
        Box::pin(history::take_poll(self.cluster, &topics, &now, start.wall_ms)).await;
        Box::pin(history::store(self.cluster, &topics)).await;
        self.cluster.publish_after_poll();
        let has_resumed = Box::pin(self.resume_all(&topics, &now)).await;
        if has_repaired || has_resumed {
            match Box::pin(self.cluster.observer.with_settings(Arc::clone(&now.state))).await {
                Ok(read) => now = read,
                Err(error) => {
                    self.cluster.metrics.poll_failed();
                    // What is remembered takes the losses up to the log starts of this poll as reported.
                    Box::pin(self.measure(&mut readers, &topics, &now)).await;
                    return Err(error);
                }
            }
        }
        self.trim.report_late_trims(&now.state);
        Box::pin(self.measure(&mut readers, &topics, &now)).await;
        // Last: all that comes before works with the log starts of this poll.
        Box::pin(self.trim.trim(&topics, &now, &start)).await;
        self.trim.report(&topics, &now.state);
        Ok(now.state)
    }

    /// Reports the losses of a poll, and stores that it has.
    async fn measure(&self, readers: &mut ReaderEvents, topics: &PolledTopics, now: &Snapshot) {
        let unstored = readers.measure(&self.trim, topics, now).await;
        history::store(self.cluster, &unstored).await;
    }

    async fn snapshot(&self) -> Result<Snapshot, StorageError> {
        let now = self.poll_with_memory().await?;
        self.cluster
            .mode
            .identify(self.cluster.client(), &now.state)
            .await?;
        Ok(now)
    }

    async fn poll_with_memory(&self) -> Result<Snapshot, StorageError> {
        let declared = self.cluster.declared();
        let mut topics = declared.all();
        for topic in self.cluster.states().remembered() {
            topics.entry(topic).or_default();
        }
        for (topic, record) in &topics {
            self.cluster.publish_readers(topic, record);
        }
        drop(topics);
        self.cluster.observer.poll().await
    }

    /// Returns whether settings may have been altered.
    async fn repair_all(&self, topics: &PolledTopics, now: &Snapshot) -> bool {
        self.cluster.states().update_all(|topic, state| {
            if now.state.lacks(topic) {
                state.forget_undeclared_settings();
            }
        });
        let mut repairs = Vec::new();
        for (topic, record) in topics {
            if self.needs_repair(topic, record, now) {
                repairs.push(self.repair(topic, now));
            }
        }
        let may_alter = !repairs.is_empty() && self.cluster.mode.manages();
        side_by_side(repairs, MAX_CONCURRENT_CHANGES).await;
        drift::report_lowered_defaults(self.cluster);
        may_alter
    }

    /// Whether others have changed a topic, our own change has yet to be read back, or a change or clamp was left half way.
    fn needs_repair(&self, topic: &Arc<str>, record: &TopicRecord, now: &Snapshot) -> bool {
        if now.state.topics.contains_key(topic) && now.state.lacks(topic) {
            if let Some(_lock) = self.cluster.try_lock(topic) {
                self.cluster.topics().forget_unowned(topic);
            }
            return false;
        }
        if !self.cluster.declared().is_guarded(topic, record) {
            self.cluster.states().update(topic, |state| state.settings = None);
        } else if drift::has_drift(self.cluster, now, topic, record)
            || self
                .cluster
                .settings(topic, |history| history.reported.is_altered())
        {
            return true;
        }
        record.change.intent.is_some() || self.has_stale_clamp(topic, record)
    }

    fn has_stale_clamp(&self, topic: &str, record: &TopicRecord) -> bool {
        // The pending change of a Topic that is invalid or being deleted is not tried, so its clamp follows nobody.
        let is_withdrawn = |owner| {
            self.cluster.confirmed.is_withdrawn(owner) && !record.paused && !self.cluster.is_paused(topic)
        };
        let is_abandoned = record.change.clamp.is_some() && record.owner().is_some_and(is_withdrawn);
        (record.has_stale_clamp() || is_abandoned) && !self.changes.queue.has(topic)
    }

    async fn repair(&self, topic: &Arc<str>, now: &Snapshot) {
        // A change that is under way reads the settings itself, and the next poll does again.
        let Some(_lock) = self.cluster.try_lock(topic) else {
            return;
        };
        if let Err(error) = Box::pin(self.try_repair(topic, now)).await {
            tracing::warn!(topic = &**topic, %error, "cannot check or restore the settings of a topic");
        }
    }

    async fn try_repair(&self, topic: &Arc<str>, now: &Snapshot) -> Result<(), StorageError> {
        self.changes
            .finish_unverified(topic, &mut self.cluster.topics().record(topic))
            .await?;
        let mut record = self.cluster.declared().get(topic);
        // Before anything else is altered, which would make what others have changed the expected settings.
        if self.cluster.declared().is_guarded(topic, &record) {
            let present = drift::check_overrides(self.cluster, topic, &record).await?;
            if let Ok(polled) = now.settings.for_topic(topic) {
                drift::check_defaults(self.cluster, topic, &mut record, polled, &present).await?;
            }
        }
        if self.has_stale_clamp(topic, &record) {
            clamp::unclamp(self.cluster, topic, &mut record).await?;
        }
        Ok(())
    }

    /// Has the Topics reconciled that differ from the last poll, and tries their pending changes again. Returns
    /// whether any was tried here, for want of a queue.
    async fn resume_all(&self, topics: &PolledTopics, now: &Snapshot) -> bool {
        let mut resumed = Vec::new();
        for (topic, record) in topics {
            if self.changes.queue.has(topic) {
                continue;
            }
            if record.is_unfinished() && !self.cluster.confirmed.is_declared(record) {
                // The first poll after its Topic is valid again tries the change.
                self.cluster.forget_poll(topic);
                continue;
            }
            let polled = self.polled_topic(topic, record, now);
            let is_same = self.cluster.states().update(topic, |state| {
                state.last_poll.replace(polled.into()) == state.last_poll
            });
            // One that became pending during this poll is not in its state.
            let is_polled = now.state.topics.contains_key(topic);
            let is_due = record.is_unfinished() && is_polled && !(is_same && depends_on_readers_only(record));
            if is_due && self.changes.queue.is_served() {
                let has_clamp = record.change.clamp.is_some();
                self.changes
                    .queue
                    .push(topic, Some(Arc::clone(&now.state)), has_clamp);
            } else if is_due {
                resumed.push(self.changes.resume(topic, Some(&now.state)));
            } else if !is_same {
                self.cluster.wake(topic, record);
            }
        }
        self.cluster.states().update_all(|topic, state| {
            state
                .last_poll
                .take_if(|_| !topics.contains_key(topic) || !now.state.topics.contains_key(topic));
        });
        let has_resumed = !resumed.is_empty();
        side_by_side(resumed, MAX_CONCURRENT_CHANGES).await;
        has_resumed
    }

    fn polled_topic(&self, topic: &Arc<str>, record: &TopicRecord, now: &Snapshot) -> PollSummary {
        let state = &*now.state;
        let readers = if record.is_unfinished() {
            let period = self.cluster.now_ms() / RECHECK_INTERVAL_MS;
            PolledReaders::Checked(state.readers(topic), state.logs_of(topic), period)
        } else {
            let ReadersSummary { checked, slowest, .. } =
                surveyed_readers(self.cluster.client(), state, topic, &record.policy.readers);
            PolledReaders::Reported(checked, slowest.map(|slowest| slowest.name))
        };
        let settings = now.settings.for_topic(topic).ok();
        let mut terms = state.metadata(topic).into_iter().flat_map(TopicMetadata::terms);
        PollSummary {
            leaderless: terms
                .find(|(_, term)| term.is_none())
                .map(|(partition, _)| partition),
            overrides: settings.map(|settings| settings.overrides()),
            competitor: self.cluster.competitor(topic),
            manages: self.cluster.mode.manages(),
            readers,
        }
    }
}

/// Whether the verdict on the pending change stays the same while no position, log or setting changes.
fn depends_on_readers_only(record: &TopicRecord) -> bool {
    let reason = record.change.pending().map(|pending| pending.verdict.reason);
    record.change.intent.is_none()
        && record.policy.readers.on_loss != OnLoss::Clamp
        && matches!(
            reason,
            Some(
                Reason::SlowReader
                    | Reason::ReaderUnknown
                    | Reason::NoReadersKnown
                    | Reason::BelowMinAge
                    | Reason::RaiseKept
                    | Reason::ObserveOnly
                    | Reason::Conflict
            )
        )
}
