//! Takes the steps of a change on a cluster, see [`Apply`].
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use tidemark_core::contract::OnLoss;
use tidemark_core::failpoints::defences::Defence;
use tidemark_core::failpoints::fail_point;
use tidemark_core::keys::effects::is_deciding;
use tidemark_core::keys::{CLEANUP_POLICY, RETENTION_MS};
use tidemark_core::settings::{Overrides, SettingValues};
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::write_intent::{NotedLog, WriteIntent};
use tidemark_kafka_client::{Batcher, ClusterClient, ClusterError};
use tidemark_protocol::admin::ConfigEdit;
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;

use super::check_result::CheckResult;
use super::lockstep::{Lockstep, Member};
use super::steps::{Apply, ApplyOutcome, Step, StepResult, Verification};
use crate::check::plan::CheckedChange;
use crate::check::settings::SettingsChange;
use crate::edits::edits;
use crate::error::PlanError;
use crate::memory::deleted_unread::{checked_logs, lost_by};
use crate::observe::newest::{OverridesByBroker, agreed};
use crate::observe::settings::overrides;
use crate::observe::settings::{SettingsByBroker, describe_topic};
use crate::observe::state::ClusterState;
use crate::observe::verdict_counts::VerdictCounts;
use crate::topic::record::TopicRecord;
use crate::topic::store::TopicRecords;
use crate::write::error::ChangeError;
use crate::write::permit::Permit;
use crate::write::retry::RollbackRetry;
use crate::write::{Sender, WriteError};

/// How long the brokers of a topic may take to have the same settings.
const BROKERS_AGREE_WITHIN: Duration = Duration::from_secs(5);
const READ_AGAIN_AFTER: Duration = Duration::from_millis(25);
const PAUSE: Duration = Duration::from_millis(200);

/// What came of a change.
#[derive(Debug, Clone)]
pub struct Changed {
    /// The outcome.
    pub outcome: ApplyOutcome,
    /// The check of its readers before it, or the one after it that has blocked it.
    pub check: Option<Box<CheckResult>>,
    /// How long it was in force, ms, if it was set back.
    pub in_force_ms: i64,
    /// The logs when it was checked.
    pub logs: Vec<NotedLog>,
    /// Why it was not sent, or was set back, where no verdict refused it.
    pub cause: Option<String>,
}

/// Polls of a cluster that the changes under way share. Each check gets one that began after it asked.
#[derive(Debug, Default)]
pub struct SharedPolls {
    states: Batcher<Arc<str>, Result<Arc<ClusterState>, ClusterError>>,
    changes: Lockstep,
}

/// What the steps of one change share.
struct Run<'a, C> {
    sender: &'a Sender<'a, C>,
    polls: &'a SharedPolls,
    member: Member<'a>,
    /// From its check until it is sent.
    permit: Option<Permit>,
    /// The poll by which it was verified.
    verified_by: Option<Arc<ClusterState>>,
}

/// A topic whose settings change.
#[derive(Debug)]
pub struct Changing<'a, C> {
    /// The cluster.
    pub client: &'a C,
    /// Where the intent is stored.
    pub topics: &'a TopicRecords,
    /// The clock of the check.
    pub clock: &'a dyn Clock,
    /// The topic.
    pub topic: &'a Arc<str>,
    /// Counts what the checks find.
    pub verdicts: &'a Arc<VerdictCounts>,
}

impl<C: ClusterClient> Changing<'_, C> {
    /// Takes a change to its end, side by side with the others that use `polls`. `record` is stored with every step.
    ///
    /// # Errors
    /// When the cluster does not take the change, or a rollback keeps failing. If its intent was stored
    /// by then, it still is, and [`Apply::resume`] goes on with it.
    pub(crate) async fn run(
        &self,
        sender: &Sender<'_, C>,
        polls: &SharedPolls,
        mut change: Apply,
        record: &mut TopicRecord,
    ) -> Result<Changed, ChangeError> {
        let mut changed = Changed {
            outcome: ApplyOutcome::NotApplied,
            check: None,
            in_force_ms: 0,
            logs: record
                .change
                .intent
                .as_ref()
                .map(|intent| intent.logs.clone())
                .unwrap_or_default(),
            cause: None,
        };
        let (mut failure, mut since, mut attempts) = (None, None, 0);
        let mut run = Run {
            sender,
            polls,
            member: polls.changes.join(),
            permit: None,
            verified_by: None,
        };
        loop {
            let step = change.next();
            if let Step::Finish(outcome) = step {
                return match (outcome, failure) {
                    (ApplyOutcome::Rejected | ApplyOutcome::NotApplied, Some(error)) => Err(error),
                    _ => Ok(Changed { outcome, ..changed }),
                };
            }
            // Only these steps and what follows them are ever repeated.
            if matches!(step, Step::RollBack(_) | Step::ClearIntent) {
                since.get_or_insert_with(Instant::now);
            }
            let result = match Box::pin(self.take(&mut run, &change, record, &mut changed)).await {
                Ok(result) => result,
                Err(error) => match failure.insert(error) {
                    ChangeError::Cluster(error) if error.is_refusal() => StepResult::Refused,
                    _ => StepResult::Failed,
                },
            };
            change = change.report(&result);
            let next = change.next();
            if let Some(since) = since.filter(|_| next == step || matches!(next, Step::RollBack(_))) {
                attempts += 1;
                if sender.writer.rollback.is_exhausted(since.elapsed(), attempts) {
                    return Err(failure.unwrap_or_else(|| disagreement().into()));
                }
                if let RollbackRetry::InPlace(retried) = &sender.writer.rollback {
                    retried.begin(self.topic);
                }
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    /// Takes the next step of `change`.
    async fn take(
        &self,
        run: &mut Run<'_, C>,
        change: &Apply,
        record: &mut TopicRecord,
        changed: &mut Changed,
    ) -> Result<StepResult, ChangeError> {
        let (polls, member) = (run.polls, &run.member);
        match change.next() {
            Step::Finish(_) => {}
            Step::Wait(ms) => tokio::time::sleep(Duration::from_millis(ms)).await,
            Step::Validate(edits) => self.client.validate_edits(self.topic, &edits).await?,
            Step::Check => {
                member.wait_for_others().await;
                let (edits, checked_at) = (change.edits(), Instant::now());
                let now_ms = || run.sender.authority.time_of_check(self.clock);
                let check = self
                    .check_at(polls, CheckedChange::Proposed(&edits), record, now_ms)
                    .await?;
                changed.logs = checked_logs(&check.state, self.topic, &check.decision.facts().readers.impact);
                let before = &change.intent().before;
                run.permit = Permit::lower(&check.decision, &check.state, before, checked_at);
                changed.check = Some(Box::new(check));
                return Ok(StepResult::Checked(run.permit.is_some()));
            }
            Step::Store(intent) => {
                let (at_ms, logs) = (self.clock.wall_ms(), changed.logs.clone());
                record.change.intent = Some(Box::new(WriteIntent {
                    at_ms,
                    logs,
                    ..intent
                }));
                self.topics.store(self.topic, record).await?;
            }
            Step::Alter(edits) => {
                let Some(permit) = run.permit.take() else {
                    return Ok(StepResult::Refused);
                };
                let altered = self.send(run.sender, permit).await;
                if matches!(&altered, Err(WriteError::Failed(ChangeError::Cluster(error))) if !error.is_refusal())
                {
                    // Only the reply may be lost.
                    let _shown = self.overrides_with(&edits).await;
                }
                fail_point("cluster::altered");
                return step_result(altered, changed);
            }
            Step::Verify => {
                return Ok(StepResult::Verified(
                    Box::pin(self.verify(run, change, record, changed)).await,
                ));
            }
            Step::RollBack(edits) => {
                let Some(permit) = Permit::restore(self.topic, change.intent(), edits, Instant::now()) else {
                    return Ok(StepResult::Refused);
                };
                let restored = self.send(run.sender, permit).await;
                let since_ms = record.change.intent.as_ref().map(|intent| intent.at_ms);
                changed.in_force_ms =
                    since_ms.map_or(0, |since_ms| self.clock.wall_ms().saturating_sub(since_ms));
                return step_result(restored, changed);
            }
            Step::ClearIntent => {
                let end = change.clone().report(&StepResult::Done).next();
                let is_applied = end == Step::Finish(ApplyOutcome::Applied);
                // In the same write, so that no crash leaves a lowering without its probation.
                if let Some(state) = run.verified_by.as_ref().filter(|_| is_applied) {
                    record.begin_probation(self.topic, change.intent(), state, self.clock.wall_ms());
                }
                record.clear_intent(is_applied);
                self.topics.store(self.topic, record).await?;
            }
        }
        Ok(StepResult::Done)
    }

    /// Sends an alteration, and gives the brokers a moment to show it.
    pub(crate) async fn send(&self, sender: &Sender<'_, C>, permit: Permit) -> Result<(), WriteError> {
        let edits = permit.edits().to_vec();
        sender.send(permit).await?;
        // The controller has taken them, whether or not a broker can confirm that.
        let _shown = self.overrides_with(&edits).await;
        Ok(())
    }

    /// The permit for a change whose overrides were read at `read_at`, unless it can delete anything sooner on a
    /// broker with a replica. A value that is set is compared with the defaults of the brokers that are up: an outage
    /// is when limits are raised.
    ///
    /// # Errors
    /// When a key is reset to the default of a broker that does not answer.
    pub(crate) async fn permit_raise(
        &self,
        change: &WriteIntent,
        read_at: Instant,
    ) -> Result<Option<Permit>, PlanError> {
        if let Some(permit) = Permit::raise(self.topic, change, read_at) {
            return Ok(Some(permit));
        }
        let ((all, up), edits) = (self.brokers().await?, edits(&change.before, &change.after));
        let settings = SettingsByBroker::read(self.client, self.topic, &(&all | &up)).await?;
        let settings = SettingsChange::from_edits(&settings.and_with_overrides(&change.before), &edits)?;
        Permit::raise_under(self.topic, change, &settings, read_at)
    }

    /// The least `retention.ms` that the topic has without an override on the brokers that are up, -1 for no
    /// limit; `None` where an override hides a default that cannot be read.
    ///
    /// # Errors
    /// When one of these does not answer.
    pub(crate) async fn inherited_retention_ms(&self) -> Result<Option<i64>, ClusterError> {
        let settings = self.settings().await.map_err(|error| match error {
            PlanError::Topic(_, error)
            | PlanError::Cluster(error)
            | PlanError::ReplicaUnreachable { error, .. } => error,
            PlanError::Settings(_) | PlanError::Unsupported(_) => ErrorCode::InvalidConfig.into(),
        })?;
        if let Some((_, error)) = settings.silent {
            return Err(error);
        }
        let defaults = settings.with_overrides(&Arc::default());
        let limits: Option<Vec<i64>> = defaults
            .brokers
            .iter()
            .map(|one| one.number(RETENTION_MS))
            .collect();
        Ok(limits.map(|limits| limits.into_iter().filter(|limit| *limit >= 0).min().unwrap_or(-1)))
    }

    /// The permit for that part of a change which keeps records longer on the brokers that are up, and that part.
    ///
    /// # Errors
    /// When one of these does not answer.
    pub(crate) async fn permit_raises(
        &self,
        change: &WriteIntent,
        read_at: Instant,
    ) -> Result<Option<(Permit, WriteIntent)>, PlanError> {
        let edits = edits(&change.before, &change.after);
        if !edits.iter().any(|edit| is_deciding(&edit.name)) {
            return Ok(None);
        }
        let permitted = Permit::raise_part(self.topic, change, &self.settings().await?, read_at)?;
        let part = |after| WriteIntent {
            after,
            ..change.clone()
        };
        Ok(permitted.map(|(permit, after)| (permit, part(after))))
    }

    /// The settings of the topic on the brokers with a replica that are up.
    ///
    /// # Errors
    /// When none of these answers.
    pub(crate) async fn settings(&self) -> Result<SettingsByBroker, PlanError> {
        let (_, up) = self.brokers().await?;
        SettingsByBroker::read(self.client, self.topic, &up).await
    }

    /// Checks a change against a new poll, which other topics may share.
    pub(crate) async fn check(
        &self,
        polls: &SharedPolls,
        change: CheckedChange<'_>,
        record: &TopicRecord,
    ) -> Result<CheckResult, PlanError> {
        self.check_at(polls, change, record, || self.clock.wall_ms())
            .await
    }

    /// Decides on a change by a poll that begins after this call, and by the time at its end.
    async fn check_at(
        &self,
        polls: &SharedPolls,
        change: CheckedChange<'_>,
        record: &TopicRecord,
        now_ms: impl FnOnce() -> i64,
    ) -> Result<CheckResult, PlanError> {
        let state = polls
            .states
            .call(Arc::clone(self.topic), |topics| self.observe(topics))
            .await?;
        CheckResult::gather(self.client, state, (self.topic, change), record, now_ms()).await
    }

    /// One poll, for each of these topics.
    async fn observe(&self, topics: Vec<Arc<str>>) -> Vec<Result<Arc<ClusterState>, ClusterError>> {
        let count = topics.len();
        let topics: BTreeSet<Arc<str>> = topics.into_iter().collect();
        let state = self.topics.states.poll(self.client, &topics, self.clock).await;
        let state = state.map(|mut state| {
            state.verdicts = Arc::clone(self.verdicts);
            Arc::new(state)
        });
        vec![state; count]
    }

    async fn verify(
        &self,
        run: &mut Run<'_, C>,
        change: &Apply,
        record: &TopicRecord,
        changed: &mut Changed,
    ) -> Verification {
        let edits = change.edits();
        let keys = BTreeSet::from_iter(keys_of(&edits).into_iter().chain([CLEANUP_POLICY]));
        let overrides = self.agreed_overrides(&Vec::from_iter(keys), |_| true).await;
        let policy = change.intent().after.get(CLEANUP_POLICY);
        let has_other_policy = !edits.iter().any(|edit| edit.name == CLEANUP_POLICY)
            && overrides
                .as_ref()
                .is_ok_and(|found| found.get(CLEANUP_POLICY) != policy);
        let checked = match &overrides {
            Ok(_) => {
                run.member.wait_for_others().await;
                self.check(run.polls, CheckedChange::Made(&change.undo()), record)
                    .await
            }
            Err(error) => Err(error.clone().into()),
        };
        let mut readers_are_safe = false;
        match checked {
            Err(error) => {
                _ = changed
                    .cause
                    .get_or_insert(format!("it could not be verified: {error}"))
            }
            Ok(check) if !check.is_allowed() => changed.check = Some(Box::new(check)),
            // The new limits may have no effect now, and would get one unchecked when the policy is set back.
            Ok(_) if has_other_policy => {
                changed.cause = Some(format!("another client changed {CLEANUP_POLICY} meanwhile"))
            }
            Ok(CheckResult { state, .. }) => {
                // A reader that a pass has overtaken has nothing more to lose, so no verdict names it.
                let (readers, before) = (
                    state.readers(self.topic),
                    (&changed.logs[..], &Default::default()),
                );
                let lost = lost_by(readers, before, &state, self.topic, &record.policy.readers);
                let overtaken = lost.into_iter().flatten().find(|lost| lost.moved_back);
                match overtaken.filter(|_| record.readers_for_check().on_loss != OnLoss::Allow) {
                    Some(lost) => {
                        changed.cause = Some(format!("a reader moved back and lost records: {lost}"))
                    }
                    None => (readers_are_safe, run.verified_by) = (true, Some(state)),
                }
            }
        }
        Verification {
            overrides: overrides.ok(),
            readers_are_safe: readers_are_safe || Defence::Rollback.is_removed(),
        }
    }

    /// The overrides of the topic, once every broker that is up and has a replica has the same.
    ///
    /// # Errors
    /// When one of them does not answer, they differ for 5 s, or there is no such topic.
    pub async fn overrides(&self) -> Result<Overrides, ClusterError> {
        self.overrides_with(&[]).await
    }

    /// All overrides; with `edits` only those of their keys, once they are in force.
    async fn overrides_with(&self, edits: &[ConfigEdit]) -> Result<Overrides, ClusterError> {
        let has_edits = |found: &Overrides| {
            edits
                .iter()
                .all(|edit| found.get(&edit.name) == edit.value.as_ref())
        };
        self.agreed_overrides(&keys_of(edits), has_edits).await
    }

    /// The overrides of these `keys`, or all without any, once the brokers agree on some that are expected.
    async fn agreed_overrides(
        &self,
        keys: &[&str],
        is_expected: impl Fn(&Overrides) -> bool,
    ) -> Result<Overrides, ClusterError> {
        let reported = self.reported_overrides(keys, &is_expected).await?;
        agreed(&reported)
            .filter(|agreed| is_expected(agreed))
            .cloned()
            .ok_or_else(disagreement)
    }

    /// The overrides by broker, also where they keep disagreeing.
    pub(crate) async fn reported_overrides(
        &self,
        keys: &[&str],
        is_expected: impl Fn(&Overrides) -> bool,
    ) -> Result<OverridesByBroker, ClusterError> {
        let until = Instant::now() + BROKERS_AGREE_WITHIN;
        let (_, up) = self.brokers().await?;
        loop {
            let answers = up.iter().map(async |broker| {
                let settings =
                    describe_topic(self.client, std::slice::from_ref(broker), self.topic, keys).await?;
                Ok::<_, ClusterError>((*broker, overrides(&settings)))
            });
            let found = OverridesByBroker::from_iter(try_join_all(answers).await?);
            if found.is_empty() {
                return Err(ErrorCode::BrokerNotAvailable.into());
            }
            if agreed(&found).is_some_and(&is_expected) || Instant::now() >= until {
                return Ok(found);
            }
            tokio::time::sleep(READ_AGAIN_AFTER).await;
        }
    }

    /// The brokers with a replica: all, and those that are up. Where none is, the others stand in: every
    /// broker has the settings of every topic.
    async fn brokers(&self) -> Result<(BTreeSet<i32>, BTreeSet<i32>), ClusterError> {
        let asked = BTreeSet::from([Arc::clone(self.topic)]);
        let metadata = self.client.metadata(Some(&asked)).await?.remove(self.topic);
        let metadata = metadata.ok_or(ErrorCode::UnknownTopicOrPartition)??;
        let up = metadata.partitions.values().flat_map(|partition| {
            let replicas = partition.replicas.iter().copied();
            replicas.filter(|broker| !partition.offline.contains(broker))
        });
        let mut up: BTreeSet<i32> = up.collect();
        if up.is_empty() {
            let cluster = self.client.describe_cluster().await?;
            up.extend(cluster.brokers.into_iter().map(|broker| broker.id));
        }
        Ok((metadata.brokers(), up))
    }
}

fn keys_of(edits: &[ConfigEdit]) -> Vec<&str> {
    edits.iter().map(|edit| edit.name.as_str()).collect()
}

fn step_result(sent: Result<(), WriteError>, changed: &mut Changed) -> Result<StepResult, ChangeError> {
    match sent {
        Ok(()) => Ok(StepResult::Done),
        Err(WriteError::Failed(error)) => Err(error),
        Err(WriteError::Refused(why)) => {
            changed.cause = Some(why.message);
            Ok(StepResult::Refused)
        }
    }
}

pub(crate) fn disagreement() -> ClusterError {
    ClusterError::explained(
        ErrorCode::UnknownServerError,
        "the brokers do not confirm the settings of the topic",
    )
}
