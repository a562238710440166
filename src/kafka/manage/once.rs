//! One change of settings, or one trim, by a process that ends afterwards: `tidemark apply`.
//!
//! Both take the steps of a manager, with its permits. Nothing stays pending, and nothing is stored: the caller has
//! the former settings, and is told of a change that could not be verified.
mod additions;
mod rules;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tidemark_core::contract::{
    DesiredTopic, EngineEvent, EventKind, ObservedTrim, Outcome, PartitionTrim, TopicPolicy, Verdict,
};
use tidemark_core::names::format_id;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::text;
use tidemark_protocol::admin::ConfigEdit;
use tidemark_protocol::error_code::ErrorCode;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::TryRecvError;
use tokio_util::sync::CancellationToken;

pub use self::rules::{ListedEntry, RegisterEdit};
use super::changes::{Changes, LoweringRun};
use super::decide::DeclaredSettings;
use super::queue::MAX_CONCURRENT_CHANGES;
use super::trim::rounds::Trimmer;
use super::{ClusterStorage, TrimTerms, WatchedTopic, describe_edited, known_topic};
use crate::ages::TopicAgeSettings;
pub use crate::write::retry::RetriedRollbacks;
use tidemark_kafka_client::{BatchingClient, ClusterClient};

use crate::edits::{apply_edit, edits};
use crate::observe::snapshot::POLL_INTERVAL;
use crate::register::Register;
use crate::register::replacement::{ManifestRules, SpentAcceptance};
use crate::topic::record::TopicRecord;
use crate::topic::store::TopicRecords;
use crate::write::error::confirm_cluster;
use crate::write::retry::RollbackRetry;

/// The polls that a trim gives an obstacle to pass, once its safety margin is over.
const ATTEMPTS: u32 = 3;
/// The shortest pause between two polls.
const MIN_PAUSE: Duration = Duration::from_millis(200);

/// What was planned for one topic.
#[derive(Debug, Clone, Copy)]
pub struct OneChange<'a> {
    pub topic: &'a str,
    /// Empty for a topic that is to be created.
    pub topic_id: &'a str,
    /// Its overrides at the time of the plan.
    pub former: &'a Overrides,
    /// With all overrides that it is to have. Only those that differ from `former` are written.
    pub desired: &'a DesiredTopic,
    /// What the plan has said that trim deletes. It deletes no more, whatever is read meanwhile.
    pub confirmed: Option<&'a [PartitionTrim]>,
}

/// What came of a change of settings.
#[derive(Debug)]
pub enum ChangeEnd {
    /// The change is in force and verified, or blocked and not in force.
    Decided(Box<Verdict>),
    /// The change is not in force.
    Failed(StorageError),
    /// The change may be in force.
    Unverified(StorageError),
}

/// What came of a trim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrimEnd {
    pub topic: String,
    /// The offsets that were deleted.
    pub records: u64,
    /// Which ones, in words.
    pub deleted: Vec<String>,
    /// Why a partition was not trimmed, if one was not.
    pub obstacle: Option<(Reason, String)>,
    /// The time until the files of whole segments are gone, if that is known, ms.
    pub freed_within_ms: Option<i64>,
}

impl OneChange<'_> {
    fn edits(&self) -> Vec<ConfigEdit> {
        edits(self.former, &self.desired.config)
    }

    /// The `present` overrides with this change.
    pub fn applied_to(&self, present: &Overrides) -> Overrides {
        let mut after = present.clone();
        for edit in self.edits() {
            apply_edit(&mut after, &edit);
        }
        after
    }

    /// The verdict that blocks it, if the topic with this id and these overrides is not what was planned on. A value that
    /// another client has set as desired is no obstacle.
    pub fn outdated_by(&self, topic_id: &str, present: &Overrides) -> Option<Verdict> {
        let mut edits = self.edits();
        edits.retain(|edit| present.get(&edit.name) != edit.value.as_ref());
        let change = describe_edited(&edits, self.former, present);
        let changed = || self.overtaken(Reason::Conflict, &format!("changed {change}"));
        self.replaced_by(topic_id)
            .or_else(|| (!change.is_empty()).then(changed))
    }

    /// The verdict on its creation, if another client has created the topic with these partitions and overrides.
    pub fn created_by_another(&self, partitions: usize, present: &Overrides) -> Verdict {
        let desired = self.desired;
        let has_partitions = desired
            .partitions
            .is_none_or(|count| usize::try_from(count) == Ok(partitions));
        if has_partitions
            && desired
                .config
                .iter()
                .all(|(key, value)| present.get(key) == Some(value))
        {
            return Verdict::unchanged(format!(
                "{}: another client has created it as declared",
                self.topic
            ));
        }
        self.overtaken(Reason::Conflict, "created the topic")
    }

    /// The verdict that blocks it by the id of the topic alone, which is empty where there is none.
    pub fn replaced_by(&self, topic_id: &str) -> Option<Verdict> {
        let (reason, what) = match (self.topic_id, topic_id) {
            (planned, found) if planned == found => return None,
            ("", _) => (Reason::Conflict, "created the topic"),
            (_, "") => (Reason::TopicMissing, "deleted the topic"),
            _ => (Reason::IdentityMismatch, "created the topic again"),
        };
        Some(self.overtaken(reason, what))
    }

    fn overtaken(&self, reason: Reason, what: &str) -> Verdict {
        let message = format!("{}: another client has {what} since the plan", self.topic);
        Verdict::blocked(reason, message)
    }
}

impl TrimEnd {
    /// A trim that has deleted nothing, for this reason.
    pub fn stopped(topic: &str, reason: Reason, message: String) -> Self {
        Self {
            topic: topic.to_owned(),
            records: 0,
            deleted: Vec::new(),
            obstacle: Some((reason, message)),
            freed_within_ms: None,
        }
    }
}

/// The pause before the next look at readers whose safety margin ends in `left_ms`.
pub fn pause_for(left_ms: Option<i64>) -> Duration {
    let left = left_ms.map(|ms| Duration::from_millis(ms.max(0).unsigned_abs()));
    left.unwrap_or(POLL_INTERVAL).clamp(MIN_PAUSE, POLL_INTERVAL)
}

/// A manager that makes each change once.
#[derive(Debug)]
pub struct OnceManager<C> {
    storage: ClusterStorage<C>,
    retried: RetriedRollbacks,
    /// Only for what it writes there. Its checks go by the rules that their plans had.
    register: Register,
    spending: tokio::sync::Mutex<()>,
}

impl<C: ClusterClient> OnceManager<C> {
    /// The changes that may run side by side.
    pub const MAX_CONCURRENT: usize = MAX_CONCURRENT_CHANGES;

    /// With `assumes_apache_kafka` it also writes to brokers of which the guard has to assume something.
    pub fn new(client: C, clock: Arc<dyn Clock>, assumes_apache_kafka: bool) -> Self {
        let mut storage = ClusterStorage::new(client, TopicRecords::in_memory(None), clock);
        let retried = RetriedRollbacks::default();
        if let Some(writer) = &mut storage.manager.cluster.writer {
            writer.rollback = RollbackRetry::InPlace(retried.clone());
        }
        let mode = &storage.cluster().mode;
        mode.set_assumes_apache_kafka(assumes_apache_kafka);
        Self {
            storage,
            retried,
            register: Register::default(),
            spending: tokio::sync::Mutex::default(),
        }
    }

    /// Returns a live view of the rollbacks that are being retried.
    pub fn retried_rollbacks(&self) -> RetriedRollbacks {
        self.retried.clone()
    }

    pub fn client(&self) -> &C {
        self.storage.client()
    }

    /// The client that joins the requests of topics which are planned side by side.
    pub fn batching_client(&self) -> &BatchingClient {
        self.storage.cluster().client()
    }

    /// From now on it writes only to the cluster with this id.
    ///
    /// # Errors
    /// It is bound to another one.
    pub async fn bind_to(&self, cluster_id: &str) -> Result<(), StorageError> {
        Ok(confirm_cluster(self.storage.topics(), cluster_id).await?)
    }

    /// Checks the readers, alters the topic, verifies, and rolls back if a reader has moved back meanwhile.
    pub async fn change(&self, change: OneChange<'_>) -> ChangeEnd {
        let end = change_once(self.storage.manager.changes(), &change).await;
        self.retried.end(change.topic);
        end
    }

    /// Creates the topic if it was planned as a new one, and otherwise gives it the desired number of partitions.
    pub async fn add(&self, change: OneChange<'_>) -> ChangeEnd {
        additions::add_once(&self.storage.manager, &change).await
    }

    /// What the register lacks of the rules of these manifests, whose topics exist.
    ///
    /// # Errors
    /// A manifest has rules, and the register or its topic cannot be read.
    pub async fn edit_for(&self, manifests: &[ManifestRules]) -> Result<RegisterEdit, StorageError> {
        rules::edit_for(self.storage.cluster(), &self.register, manifests).await
    }

    /// Records in the register that these acceptances are spent. Their topics exist.
    ///
    /// # Errors
    /// The register cannot be read, created or written.
    pub async fn spend(&self, acceptances: &[SpentAcceptance]) -> Result<(), StorageError> {
        let _one_at_a_time = self.spending.lock().await;
        rules::spend(self.storage.cluster(), &self.register, acceptances).await
    }

    /// The entries under the name of a topic, also those of a former topic of that name.
    ///
    /// # Errors
    /// The register cannot be read.
    pub async fn entries(&self, topic: &str) -> Result<Vec<ListedEntry>, StorageError> {
        rules::listed(self.storage.cluster(), &self.register, topic).await
    }

    /// # Errors
    /// The register cannot be created or written.
    pub async fn edit_register(&self, edit: &RegisterEdit) -> Result<(), StorageError> {
        rules::send(self.storage.cluster(), edit).await
    }

    /// Makes the register compacted if its records would expire. Returns what still puts it at risk, with the cure.
    pub async fn secure_register(&self) -> Option<String> {
        rules::secure(self.storage.cluster()).await
    }

    /// Watches the readers of these topics for their safety margin, and then gives each one round of trim. `waits` is
    /// told how long that still takes, ms. After `stop`, the topics that were not trimmed have no end.
    pub async fn trim(
        &self,
        changes: &[OneChange<'_>],
        stop: &CancellationToken,
        waits: &(dyn Fn(i64) + Sync),
    ) -> Vec<TrimEnd> {
        let (cluster, mut attempts) = (self.storage.cluster(), self.watch(changes));
        let (mut ends, mut failed_polls) = (Vec::new(), 0);
        while !attempts.is_empty() && !stop.is_cancelled() {
            let (began_ms, mut events) = (cluster.now_ms(), cluster.events.subscribe());
            let failure = Box::pin(self.storage.poll()).await.err();
            failed_polls = failure.as_ref().map_or(0, |_| failed_polls + 1);
            let mut rounds = self.rounds(&mut events);
            let mut margins_end_ms = Vec::new();
            attempts.retain(|topic, (left, deleted)| {
                deleted.extend(rounds.remove(*topic).unwrap_or_default());
                let report = self.storage.trim_and_max_age(topic).trim;
                let obstacle = match (&failure, report) {
                    (Some(error), _) if failed_polls >= ATTEMPTS => {
                        Some((error.not_applied().reason, error.to_string()))
                    }
                    (None, Some(report)) => match standing(&report, began_ms) {
                        TrimStanding::Waits(until_ms) => {
                            margins_end_ms.push(until_ms);
                            return true;
                        }
                        TrimStanding::Done => None,
                        TrimStanding::Hindered(..) if *left > 1 => {
                            *left -= 1;
                            return true;
                        }
                        TrimStanding::Hindered(reason, why) | TrimStanding::Stopped(reason, why) => {
                            Some((reason, why))
                        }
                    },
                    _ => return true,
                };
                ends.push(self.end(topic, std::mem::take(deleted), obstacle));
                false
            });
            let left_ms = |until_ms: &i64| until_ms.saturating_sub(cluster.now_ms());
            if let Some(last_ms) = margins_end_ms.iter().max() {
                waits(left_ms(last_ms));
            }
            if !attempts.is_empty() {
                let pause = pause_for(margins_end_ms.iter().min().map(left_ms));
                stop.run_until_cancelled(tokio::time::sleep(pause)).await;
            }
        }
        for (topic, (_, deleted)) in attempts {
            let obstacle = (Reason::Progressing, "it was interrupted".to_owned());
            let end = self.end(topic, deleted, Some(obstacle));
            ends.extend((end.records > 0).then_some(end));
        }
        ends
    }

    /// Declares the trims as a KafkaTopic does, which changes no setting. Returns for each topic its attempts, and a
    /// place for what it deletes.
    fn watch<'a>(&self, changes: &[OneChange<'a>]) -> BTreeMap<&'a str, (u32, Vec<String>)> {
        let mut watched = self.storage.cluster().declared().watched.lock();
        let mut attempts = BTreeMap::new();
        for change in changes.iter().filter(|change| change.desired.trim.is_some()) {
            let trim = TrimTerms {
                recorded_id: Some(change.topic_id.to_owned()),
                confirmed: change
                    .confirmed
                    .map(|all| all.iter().map(|one| (one.partition, one.start_after)).collect()),
                ..TrimTerms::default()
            };
            let policy = TopicPolicy {
                max_age_ms: None,
                ..change.desired.into()
            };
            watched.insert(
                change.topic.to_owned(),
                WatchedTopic {
                    policy,
                    trim,
                    ..WatchedTopic::default()
                },
            );
            attempts.insert(change.topic, (ATTEMPTS, Vec::new()));
        }
        attempts
    }

    /// By topic, what the last poll has deleted, in words.
    fn rounds(&self, events: &mut Receiver<EngineEvent>) -> BTreeMap<String, Vec<String>> {
        let mut rounds: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for event in drain(events) {
            if event.kind == EventKind::Trimmed {
                let words = text::without_topic(&event.topic, &event.message).to_owned();
                rounds.entry(event.topic).or_default().push(words);
            }
        }
        for (topic, record) in self.storage.manager.trim.sums.lock().take_due(i64::MAX) {
            rounds.entry(topic).or_default().push(record.to_string());
        }
        rounds
    }

    /// Takes a topic off the watch, so that it has no further round.
    fn end(&self, topic: &str, deleted: Vec<String>, obstacle: Option<(Reason, String)>) -> TrimEnd {
        self.storage.cluster().declared().watched.lock().remove(topic);
        let settings = TopicAgeSettings::polled(&self.storage.cluster().observer.settings(), topic).ok();
        let freed_within_ms = settings
            .filter(|found| !found.assumes_interval)
            .and_then(|found| {
                let brokers = found.brokers.iter();
                let delays =
                    brokers.map(|one| one.check_interval_ms.saturating_add(one.file_delete_delay_ms));
                delays.max()
            });
        let counters = Trimmer(self.storage.cluster()).counters(topic);
        TrimEnd {
            topic: topic.to_owned(),
            records: counters.map_or(0, |counters| counters.records),
            deleted,
            obstacle,
            freed_within_ms,
        }
    }
}

/// Boxed without type parameters, so that the future is compiled in this crate.
#[inline(never)]
fn change_once<'a>(changes: Changes<'a>, change: &'a OneChange<'_>) -> BoxFuture<'a, ChangeEnd> {
    Box::pin(async move {
        let topic = &Arc::from(change.topic);
        let _lock = changes.cluster.lock(topic).await;
        let end = match Box::pin(outdated(changes, topic, *change)).await {
            Ok(None) => Box::pin(write(changes, topic, *change)).await,
            Ok(Some(verdict)) => ChangeEnd::Decided(Box::new(verdict)),
            Err(error) => ChangeEnd::Failed(error),
        };
        // Or a poll for trim would try a blocked change again.
        changes.cluster.topics().forget_unowned(topic);
        match end {
            ChangeEnd::Failed(error) => blocked_or_failed(topic, error),
            end => end,
        }
    })
}

async fn outdated(
    changes: Changes<'_>,
    topic: &Arc<str>,
    change: OneChange<'_>,
) -> Result<Option<Verdict>, StorageError> {
    let cluster = changes.cluster;
    let state = cluster.observer.state_with(topic).await?;
    let missing = || StorageError::refused_for(Reason::TopicMissing, "the topic has been deleted");
    let id = format_id(known_topic(&state, topic)?.ok_or_else(missing)?.id);
    cluster.mode.identify(cluster.client(), &state).await?;
    match cluster.changing(topic).overrides().await {
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Err(missing()),
        present => Ok(change.outdated_by(&id, &present?)),
    }
}

async fn write(mut changes: Changes<'_>, topic: &Arc<str>, change: OneChange<'_>) -> ChangeEnd {
    let edits = change.edits();
    // One of these that is not declared is removed.
    let keys = edits.iter().map(|edit| edit.name.clone()).collect();
    let mut record = TopicRecord::new(None, change.desired.into(), keys);
    record
        .remembered
        .acceptances
        .declare(change.desired.accept_loss.as_deref());
    let declared = DeclaredSettings {
        config: &change.applied_to(&Overrides::new()),
        request_id: "",
    };
    let mut events = changes.cluster.events.subscribe();
    changes.retries = false;
    let ended = Box::pin(changes.change(topic, &mut record, declared, LoweringRun::Now)).await;
    let has = async |expected: &Overrides| {
        let present = changes.cluster.changing(topic).overrides().await;
        let is_expected = |present: &Overrides, key: &str| present.get(key) == expected.get(key);
        present.is_ok_and(|present| edits.iter().all(|edit| is_expected(&present, &edit.name)))
    };
    match ended {
        Ok((verdict, _)) if verdict.verdict == Outcome::Refused => {
            ChangeEnd::Decided(Box::new(given_up(verdict, topic, &drain(&mut events))))
        }
        // A manager leaves it to its next poll to read a raise back.
        Ok((verdict, _)) if has(&change.desired.config).await => ChangeEnd::Decided(Box::new(verdict)),
        Ok(_) => ChangeEnd::Unverified(StorageError::ClusterUnreachable(
            "the brokers do not confirm the settings of the topic".to_owned(),
        )),
        Err(error @ StorageError::Refused(_)) if record.change.intent.is_none() => ChangeEnd::Failed(error),
        Err(error) if record.change.intent.is_none() && has(change.former).await => ChangeEnd::Failed(error),
        Err(error) => ChangeEnd::Unverified(error),
    }
}

/// Where a trim stands after a poll.
#[derive(Debug, PartialEq, Eq)]
enum TrimStanding {
    /// For the end of its safety margin at this time, ms.
    Waits(i64),
    Done,
    /// By something that may pass with the next poll.
    Hindered(Reason, String),
    Stopped(Reason, String),
}

/// By the `report` of a poll that began at `began_ms`.
fn standing(report: &ObservedTrim, began_ms: i64) -> TrimStanding {
    let (reason, why) = (report.reason, report.message.clone());
    match (reason, report.waiting_until_ms) {
        (
            Reason::NotAuthorized
            | Reason::Invalid
            | Reason::IdentityMismatch
            | Reason::ObserveOnly
            | Reason::Unsupported,
            _,
        ) => TrimStanding::Stopped(reason, why),
        (_, Some(until_ms)) => TrimStanding::Waits(until_ms),
        (
            Reason::ClusterUnreachable
            | Reason::ReplicaOffline
            | Reason::ReadersIncomplete
            | Reason::Progressing,
            _,
        ) => TrimStanding::Hindered(reason, why),
        _ if !report.is_active() => TrimStanding::Stopped(reason, why),
        _ if report.last_success_ms >= Some(began_ms) => TrimStanding::Done,
        _ => TrimStanding::Hindered(
            Reason::Progressing,
            "the leaders did not confirm the deletion".to_owned(),
        ),
    }
}

/// Trouble with one topic blocks it, as it does in a plan.
fn blocked_or_failed(topic: &str, error: StorageError) -> ChangeEnd {
    match error.not_applied().reason {
        reason @ (Reason::ReplicaOffline | Reason::TopicMissing) => {
            let message = format!("{topic}: {}", text::without_topic(topic, &error.to_string()));
            ChangeEnd::Decided(Box::new(Verdict::blocked(reason, message)))
        }
        _ => ChangeEnd::Failed(error),
    }
}

/// A blocked change that nothing tries again, with what its rollback has cost.
fn given_up(mut verdict: Verdict, topic: &str, events: &[EngineEvent]) -> Verdict {
    verdict.pending = false;
    let is_rollback = |event: &&EngineEvent| event.topic == topic && event.kind == EventKind::RolledBack;
    for event in events.iter().filter(is_rollback) {
        verdict.add_sentence(&event.message);
    }
    verdict
}

fn drain(events: &mut Receiver<EngineEvent>) -> Vec<EngineEvent> {
    let mut drained = Vec::new();
    loop {
        match events.try_recv() {
            Ok(event) => drained.push(event),
            Err(TryRecvError::Lagged(_)) => {}
            Err(TryRecvError::Empty | TryRecvError::Closed) => return drained,
        }
    }
}
