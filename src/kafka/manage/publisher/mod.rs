//! Keeps the entries of this manager in the register. It runs beside polls and changes, and none of them waits for it.
mod entries;
mod takeover;

use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_core::contract::{EventKind, ReadersPolicy};
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::survey::{RetentionLimits, TopicFinding};
use tidemark_kafka_client::{ClusterClient as _, ClusterError};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::entries::Entries;
use self::takeover::Takeovers;
use super::cluster::Cluster;
use crate::ChangeError;
use crate::register::contents::digest;
use crate::register::entry::{Heartbeat, Key};
use crate::register::replacement::RegisterRecord;
use crate::register::{ReadOutcome, Register, RegisterWriter};
use crate::survey::internal::internal_at_risk;
use crate::topic::record::TopicRecord;

const HEARTBEAT_INTERVAL_MS: u64 = 60_000;
/// How long it waits for a change, before it sees whether a heartbeat is due.
const IDLE_INTERVAL: Duration = Duration::from_secs(30);
/// The pause before each round, in which changes gather, and what each topic adds to it.
const PAUSE: Duration = Duration::from_millis(250);
const PAUSE_PER_TOPIC: Duration = Duration::from_millis(1);
/// The rounds in a row that may fail as they do while a new topic or leader becomes known, and the pause after them.
const QUICK_RETRIES: u32 = 8;
const BACKOFF: Duration = Duration::from_secs(10);
/// How long a process that stops tries to say so.
const RESIGN_TIMEOUT: Duration = Duration::from_secs(2);
/// How long after a start the rules of a paused or observed Topic stay without it, because it may not be reconciled yet.
const FIRST_RECONCILIATIONS: Duration = Duration::from_mins(5);
/// How often the settings of the register are looked at.
const INSPECTION_INTERVAL: Duration = Duration::from_mins(10);

/// What is kept from round to round.
#[derive(Debug, Default)]
pub(super) struct PublisherState {
    /// Before the first poll, this process may not know all of its topics.
    first_poll: OnceLock<Instant>,
    /// Why its entries are out of date, if that does not pass by itself.
    failure: Mutex<Option<ChangeError>>,
    /// When the settings of the register were looked at, and what was wrong with them.
    inspection: Mutex<Option<(Instant, Option<String>)>>,
    /// The topics that have had an entry during the [`FIRST_RECONCILIATIONS`].
    entered: Mutex<BTreeSet<String>>,
    takeovers: Takeovers,
}

/// Whether a process goes on managing its topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Tenure {
    Continues,
    Ends,
}

impl Cluster {
    /// A poll has ended, after which entries may differ.
    pub(super) fn publish_after_poll(&self) {
        self.publisher.first_poll.get_or_init(Instant::now);
        self.states().changed.notify_one();
    }

    /// What is wrong with the register, unless it passes by itself.
    pub(super) fn register_problems(&self) -> Vec<String> {
        let unread = self.states().register().and_then(|register| {
            let view = register.view();
            let (effect, error) = match view.last_read.as_ref()? {
                ReadOutcome::Denied(error) => ("no rules are published and no gone readers inherited", error),
                ReadOutcome::Failed(error) if !view.is_known() => {
                    ("nothing is lowered, trimmed or deleted", error)
                }
                ReadOutcome::Failed(error) if view.failures > 1 => ("its last whole read counts", error),
                _ => return None,
            };
            Some(format!("{REGISTER_TOPIC} cannot be read, so {effect}: {error}"))
        });
        let unwritten = || {
            let error = self.publisher.failure.lock().clone()?;
            Some(format!(
                "the rules are not published in {REGISTER_TOPIC}, so commands do not see them: {error}"
            ))
        };
        let at_risk = self
            .publisher
            .inspection
            .lock()
            .as_ref()
            .and_then(|(_, risk)| risk.clone());
        Vec::from_iter(unread.or_else(unwritten).into_iter().chain(at_risk))
    }

    /// Makes the register compacted if its records would expire. Returns what still puts it at risk, with the cure.
    pub(super) async fn secure_register(&self) -> Result<Option<String>, ClusterError> {
        let client = self.client();
        let brokers = Vec::from_iter(
            client
                .describe_cluster()
                .await?
                .brokers
                .iter()
                .map(|broker| broker.id),
        );
        let Some(mut topic) = internal_at_risk(client, &brokers, &[REGISTER_TOPIC]).await.pop() else {
            return Ok(None);
        };
        if topic.has_limits()
            && let Ok(sender) = self.sender()
        {
            match sender.compact_register().await {
                Ok(()) => {
                    tracing::info!("{REGISTER_TOPIC} had a limit of retention, and is compacted from now on");
                    topic.limits = RetentionLimits::default();
                }
                Err(error) => tracing::debug!(%error, "cannot make the register compacted"),
            }
        }
        Ok(topic.finding().map(
            |TopicFinding {
                 message, next_step, ..
             }| {
                let step = next_step
                    .command
                    .map_or(next_step.words, |command| format!("run `{command}`"));
                format!("StateAtRisk: {REGISTER_TOPIC}: {message}; {step}")
            },
        ))
    }

    /// Why the rules of a topic bind no command, if it has any and that is so.
    pub(super) fn why_unpublished(&self, topic: &str, record: &TopicRecord) -> Option<String> {
        let error = self.publisher.failure.lock().clone()?;
        let has_rules = (record.owner().is_some() && record.policy.readers.has_rules())
            || self
                .declared()
                .paused
                .lock()
                .added_to(topic, ReadersPolicy::default())
                .has_rules();
        let is_published = || {
            self.states()
                .register()
                .is_some_and(|register| register.view().contents.has_own(topic))
        };
        (has_rules && !is_published()).then(|| error.to_string())
    }
}

/// Publishes for one cluster.
pub(super) struct Publisher<'a>(pub &'a Cluster);

impl Publisher<'_> {
    /// The register and this process, once that may write there.
    fn writing(&self) -> Option<(&Register, &RegisterWriter)> {
        self.0.publisher.first_poll.get()?;
        let register = self.0.states().register()?;
        Some((register, register.writer()?))
    }

    /// Publishes each change until `stop`.
    pub async fn publish(&self, stop: &CancellationToken) {
        if self.0.states().register().is_some() {
            stop.run_until_cancelled(Box::pin(self.follow_changes())).await;
        }
    }

    /// Publishes what has changed, and ends the ownership of this process. Its rules and gone readers stay.
    pub async fn resign(&self) {
        let resigned = tokio::time::timeout(RESIGN_TIMEOUT, Box::pin(self.round(Tenure::Ends))).await;
        if !matches!(resigned, Ok(Ok(()))) {
            tracing::debug!("cannot remove the heartbeat from the register; it lapses by itself");
        }
    }

    async fn follow_changes(&self) {
        let (mut failures, mut logged) = (0, Vec::new());
        loop {
            if failures == 0 {
                let _idle = tokio::time::timeout(IDLE_INTERVAL, self.0.states().changed.notified()).await;
            }
            let topics = u32::try_from(self.0.states().lock().len()).unwrap_or(u32::MAX);
            let pause = match failures {
                0..QUICK_RETRIES => PAUSE + PAUSE_PER_TOPIC * topics,
                _ => BACKOFF,
            };
            tokio::time::sleep(pause.min(BACKOFF)).await;
            let failure = Box::pin(self.round(Tenure::Continues)).await.err();
            failures = match &failure {
                None => 0,
                Some(ChangeError::Cluster(error)) if error.is_transient() => failures + 1,
                Some(_) => QUICK_RETRIES,
            }
            .min(QUICK_RETRIES);
            let failure = failure.filter(|_| failures == QUICK_RETRIES);
            let has_failed = failure.is_some();
            let had_failed = std::mem::replace(&mut *self.0.publisher.failure.lock(), failure).is_some();
            if has_failed != had_failed {
                let state = if has_failed {
                    "cannot be published"
                } else {
                    "are published again"
                };
                let message = format!("the rules {state} in {REGISTER_TOPIC}");
                self.0
                    .emit(EventKind::StorageChanged, "", &TopicRecord::default(), message);
            }
            let problems = self.0.register_problems();
            for new in problems.iter().filter(|problem| !logged.contains(*problem)) {
                tracing::warn!("{new}");
            }
            logged = problems;
        }
    }

    /// Writes what the register lacks of this process.
    async fn round(&self, tenure: Tenure) -> Result<(), ChangeError> {
        let (Some((register, writer)), Ok(sender)) = (self.writing(), self.0.sender()) else {
            return Ok(());
        };
        let client = self.0.client();
        let is_unread = {
            let view = register.view();
            !view.is_known() && !view.is_inconclusive()
        };
        if is_unread {
            // No poll waits for a quota.
            register.read(client).await?;
        }
        let mut entries = self.0.entries(register, writer).await?;
        if !self.records(register, writer, &entries, tenure).is_empty() {
            // The last read may be a poll old, or have failed.
            if !register.read(client).await?
                && !entries.by_topic.is_empty()
                && sender.create_register().await?
            {
                register.view().has_been_read = true;
            }
            // What is published of an observed topic depends on that read.
            if !self.0.mode.manages() {
                entries = self.0.entries(register, writer).await?;
            }
            let records = self.records(register, writer, &entries, tenure);
            sender.publish(&records, self.0.now_ms()).await?;
            let of_others = records.into_iter().filter(|(key, _)| key.writer != writer.id);
            self.0.publisher.takeovers.note_sent(of_others);
            register.read(client).await?;
        }
        if tenure == Tenure::Continues && !entries.by_topic.is_empty() {
            Box::pin(self.inspect()).await?;
        }
        Ok(())
    }

    /// Secures the register now and then, and notes what still puts it at risk.
    async fn inspect(&self) -> Result<(), ClusterError> {
        let inspection = &self.0.publisher.inspection;
        if inspection
            .lock()
            .as_ref()
            .is_some_and(|(at, _)| at.elapsed() < INSPECTION_INTERVAL)
        {
            return Ok(());
        }
        let at_risk = self.0.secure_register().await?;
        *inspection.lock() = Some((Instant::now(), at_risk));
        Ok(())
    }

    /// What has to be appended. An entry precedes the removal of the one that it replaces.
    fn records(
        &self,
        register: &Register,
        writer: &RegisterWriter,
        entries: &Entries,
        tenure: Tenure,
    ) -> Vec<RegisterRecord> {
        let now_ms = self.0.now_ms();
        let (mut published, heartbeat_age_ms) = {
            let contents = &register.view().contents;
            (contents.own(), contents.heartbeat_age_ms(&writer.id, now_ms))
        };
        let mut records = Vec::new();
        let heartbeat = Key::heartbeat(&writer.id);
        if tenure == Tenure::Ends || entries.by_topic.is_empty() {
            records.extend(heartbeat_age_ms.map(|_| (heartbeat, None)));
        } else if heartbeat_age_ms.is_none_or(|ms| ms >= HEARTBEAT_INTERVAL_MS) {
            records.push((heartbeat, serde_json::to_vec(&Heartbeat { at_ms: now_ms }).ok()));
        }
        let state = &self.0.publisher;
        for (topic, (entry, value)) in &entries.by_topic {
            if published.remove(&**topic).map(|own| own.digest) != Some(digest(value)) {
                records.push((Key::entry(topic, &writer.id), Some(value.clone())));
            }
            if !entry.is_rules_only && self.0.mode.manages() {
                records.extend(state.takeovers.records(self.0, register, topic, entry));
            }
        }
        if state
            .first_poll
            .get()
            .is_some_and(|at| at.elapsed() < FIRST_RECONCILIATIONS)
        {
            let mut entered = state.entered.lock();
            let rules_only = entries
                .by_topic
                .iter()
                .filter(|(_, (entry, _))| entry.is_rules_only);
            entered.extend(rules_only.map(|(topic, _)| topic.to_string()));
            published.retain(|topic, own| !own.is_rules_only || entered.contains(topic));
        }
        published.retain(|topic, _| !entries.undescribed.contains(topic.as_str()));
        records.extend(
            published
                .keys()
                .map(|topic| (Key::entry(topic, &writer.id), None)),
        );
        records
    }
}
