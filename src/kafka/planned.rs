//! The plan of a whole desired state on a Kafka cluster: the rules of the spec, the brokers' own validation and
//! the guard's check, as one verdict. The command line, the operator and the console all ask here.
mod trim;
mod watch;

use std::sync::Arc;

use tidemark_core::contract::{
    ChangeHistory, DesiredTopic, Disposition, EffectiveConfig, EffectiveValue, NotApplied, OnLoss, Outcome,
    Owner, ReadersPolicy, SettingChange, Verdict, Warning,
};
use tidemark_core::decision::{Action, Alteration, Facts, KeyLoss, decide};
use tidemark_core::keys::effects::{LIMIT_KEYS, keeps_as_long, limits};
use tidemark_core::keys::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES};
use tidemark_core::names;
use tidemark_core::names::format_id;
use tidemark_core::positions::forgotten_by_ignoring;
use tidemark_core::probation::Probation;
use tidemark_core::reason::Reason;
use tidemark_core::retention::KeyRetentionChange;
use tidemark_core::settings::Overrides;
use tidemark_core::spec_rules::{self, CurrentTopic, Review, SpecFacts, StorageKind};
use tidemark_core::text;
use tidemark_core::trim::check_min_age;
use tidemark_kafka_client::{
    ChangeRequest, ClusterClient, ClusterError, OFFSETS_TOPIC, Setting, TopicMetadata,
};
use tidemark_protocol::admin::{ConfigEdit, NewTopic};
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;

pub use self::watch::{AdvanceWatch, WatchProgress};
use crate::check::blockers::describe_readers;
use crate::check::plan::{gather, mark_clamped, verdict_on};
use crate::edits::edits;
use crate::observe::settings::{describe_topic, overrides, source};
use crate::observe::truncation::is_unsupported;
use crate::probation::limits::higher_of;
use crate::probation::readers_and_logs;
use crate::survey::freed::count_whole_segments;
use crate::topic::record::TopicRecord;
use crate::trim::compacted::TableEdit;
use crate::{CheckedChange, ClusterState, PlanError, Successor, can_clamp};

/// Settings that a sentence names.
const MAX_NAMED_KEYS: usize = 10;

/// What would apply a planned spec.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Applier {
    /// The operator, or `tidemark run`.
    Manager,
    /// `tidemark apply`, which trims once, now, and so cannot wait until a declared reader has had its time.
    Command,
    /// Strimzi or Terraform, which may have other requests for that than Tidemark.
    Other,
}

/// What is known of a topic beside what its cluster stores.
#[derive(Debug, Clone, Copy)]
pub struct KnownSpec<'a> {
    /// Its owner, the keys that the owner has set, and its policies.
    pub record: &'a TopicRecord,
    /// Whether those policies are the ones that were declared last, and not merely the defaults.
    pub has_policies: bool,
    /// Whether an apply removes every override that it does not name, as Strimzi's operator does.
    pub removes_others: bool,
    /// The topic that the resource named before, if that was another one.
    pub renamed_from: Option<&'a str>,
    pub applier: Applier,
}

impl<'a> KnownSpec<'a> {
    /// The spec of a topic as Tidemark has stored it.
    pub fn of(record: &'a TopicRecord) -> Self {
        Self {
            record,
            has_policies: true,
            removes_others: false,
            renamed_from: None,
            applier: Applier::Manager,
        }
    }

    /// The resource whose published rules `desired` replaces.
    fn successor(self, desired: &DesiredTopic) -> Successor<'_> {
        match (&desired.owner, self.applier) {
            (Some(owner), Applier::Command) => Successor::Applied(owner),
            (owner, _) => owner.as_ref().into(),
        }
    }

    /// Whether this answer to a validation shows that the change itself would fail.
    fn is_ruled_out_by(self, error: &ClusterError) -> bool {
        is_rejection(error) || (self.applier != Applier::Other && is_unsupported(error))
    }

    /// What a plan cannot know of the `present` overrides that a manifest does not declare. A manager resets those that
    /// the manifest declared before, and leaves the others.
    fn possibly_removed(self, present: &Overrides, declared: &Overrides) -> Option<String> {
        if self.has_policies || self.applier == Applier::Other || self.record.owner().is_some() {
            return None;
        }
        let undeclared = present.keys().filter(|key| !declared.contains_key(*key));
        let keys = Vec::from_iter(undeclared.map(|key| text::name(key)));
        let effect = match self.applier {
            Applier::Command => "they stay, unless --base shows that",
            _ => "the operator would reset them; compare with --base",
        };
        (!keys.is_empty()).then(|| {
            let keys = text::first_of(keys, MAX_NAMED_KEYS);
            format!("whether these settings of the topic were removed from the manifest ({effect}): {keys}")
        })
    }

    fn facts(self, state: &ClusterState, topic: &'a str) -> SpecFacts<'a> {
        let record = self.record;
        let current = state.metadata(topic).map(|metadata| CurrentTopic {
            owner: record.owner(),
            retained_for: record.former_owner(),
            partitions: i32::try_from(metadata.partitions.len()).unwrap_or(i32::MAX),
            replicas: replicas(metadata),
            policy: self.has_policies.then(|| Arc::clone(&record.policy)),
            access: &[],
        });
        SpecFacts {
            name: topic,
            storage: StorageKind::Kafka,
            current,
            owned_instead: self.renamed_from.filter(|before| !is_missing(state, before)),
            // The brokers know all names.
            collides_with: None,
        }
    }
}

/// The replicas of the partition that has fewest; one that is being moved has more for a while.
pub fn replicas(metadata: &TopicMetadata) -> Option<i16> {
    let counts = metadata
        .partitions
        .values()
        .map(|partition| partition.replicas.len());
    i16::try_from(counts.min()?).ok()
}

/// The request that creates a topic as it is declared.
pub(crate) fn new_topic(topic: &str, desired: &DesiredTopic) -> NewTopic {
    let config = desired.config.clone().into_iter();
    NewTopic {
        name: topic.to_owned(),
        partitions: desired.partitions,
        config: config.map(|(key, value)| (key, Some(value))).collect(),
        made_by: None,
    }
}

/// Whether the cluster has no such topic. One that cannot be looked up is not missing.
pub fn is_missing(state: &ClusterState, topic: &str) -> bool {
    state.lacks(topic)
}

/// The verdict on the deletion of a topic that is Kafka's own. The brokers read it without a group, so no policy for
/// readers applies.
pub fn internal_deletion(topic: &str) -> Option<Verdict> {
    let loss = match topic {
        OFFSETS_TOPIC => "every group would lose its committed offsets",
        "__transaction_state" => "every transactional producer would lose its state",
        "__share_group_state" => "every share group would lose its progress",
        _ if names::is_internal(topic) => "the brokers need it",
        _ => return None,
    };
    let message = format!("{topic}: deletion blocked: it is an internal topic of Kafka, and {loss}");
    Some(Verdict::blocked(Reason::Unsupported, message))
}

/// Reviews a request to apply `desired` to a topic that `state` has, or is known to lack.
///
/// # Errors
/// Why nothing of it is to be applied.
pub fn review(
    state: &ClusterState,
    topic: &str,
    record: &TopicRecord,
    desired: &DesiredTopic,
) -> Result<Review, NotApplied> {
    Ok(KnownSpec::of(record).facts(state, topic).review(desired)?)
}

/// Plans on one poll of a cluster, and changes nothing.
#[derive(Debug)]
pub struct TopicPlanner<'a, C> {
    pub client: &'a C,
    /// A poll that has the topics that are planned.
    pub state: &'a ClusterState,
    /// The time of the check, ms since 1970.
    pub now_ms: i64,
    /// The watch of a command. A process that polls has seen the readers already, and never waits.
    pub watch: Option<&'a AdvanceWatch>,
}

impl<C: ClusterClient> TopicPlanner<'_, C> {
    /// All that an apply of `desired` would report. The spec so far is `known` from the topic's record or from an
    /// earlier manifest.
    ///
    /// # Errors
    /// A value is invalid, or a broker that has to be asked does not answer.
    pub async fn plan(
        &self,
        topic: &Arc<str>,
        known: KnownSpec<'_>,
        desired: &DesiredTopic,
    ) -> Result<Verdict, PlanError> {
        let planned = Box::pin(self.plan_readable(topic, known, desired)).await;
        let action = Action::Alter(Alteration::default());
        let mut verdict =
            planned.or_else(|error| self.blocked_as_unknown(topic, action, &desired.readers, error))?;
        let protection = self
            .state
            .protection(topic, &desired.readers, known.successor(desired));
        protection.explain(&mut verdict);
        Ok(verdict)
    }

    /// The verdict that blocks an action whose topic cannot be checked now. It hides no other topic's, as an error would.
    fn blocked_as_unknown(
        &self,
        topic: &str,
        action: Action,
        policy: &ReadersPolicy,
        error: PlanError,
    ) -> Result<Verdict, PlanError> {
        let doubt = error.unknown_fact().ok_or(error)?;
        let id = self.state.metadata(topic).map(|found| format_id(found.id));
        let mut facts = Facts::without_readers(topic, action, policy);
        facts.topic_id = id.unwrap_or_default();
        facts.unknown.push(doubt);
        Ok(verdict_on(&decide(facts), self.state))
    }

    /// The error of brokers that lack a request.
    pub(crate) async fn lacking(&self, request: ChangeRequest) -> Option<ClusterError> {
        self.client
            .check_request(request)
            .await
            .err()
            .filter(is_unsupported)
    }

    /// The verdict on the deletion of a topic by Tidemark, if the brokers rule that out.
    pub async fn unsupported_deletion(&self, topic: &str) -> Option<Verdict> {
        let why = match self.state.metadata(topic)?.id.is_nil() {
            true => "the cluster has no topic ids".to_owned(),
            false => self.lacking(ChangeRequest::DeleteTopics).await?.to_string(),
        };
        let message = format!("{topic}: Tidemark cannot delete it: {why}");
        Some(Verdict::blocked(Reason::Unsupported, message))
    }

    async fn plan_readable(
        &self,
        topic: &Arc<str>,
        known: KnownSpec<'_>,
        desired: &DesiredTopic,
    ) -> Result<Verdict, PlanError> {
        let exists = !is_missing(self.state, topic);
        if let (true, Some(Err(error))) = (exists, self.state.topics.get(topic)) {
            return Err(PlanError::Topic(topic.to_string(), error.clone()));
        }
        let mut review = match known.facts(self.state, topic).preview(desired) {
            Ok((review, _)) => review,
            Err(rejection) => return Ok(rejection.verdict()),
        };
        if !exists {
            let mut verdict = self.creation(topic, desired, known).await;
            let edits = edits(&Overrides::new(), &desired.config);
            Box::pin(self.add_trim_and_max_age(&mut verdict, (topic, &edits), (desired, known))).await?;
            return Ok(review.planned(verdict));
        }
        // The review is of the spec alone, and the guard has the published rules too.
        let protection = self
            .state
            .protection(topic, &desired.readers, known.successor(desired));
        let replaced_min_age_ms = protection.replaced_min_age_ms();
        let desired = &DesiredTopic {
            readers: protection.policy.into_owned(),
            ..desired.clone()
        };
        if let Some(Err(invalid)) = desired.trim.map(|trim| check_min_age(trim, &desired.readers)) {
            let message = format!("{topic}: trim blocked: {invalid}");
            return Ok(Verdict::blocked(Reason::BelowMinAge, message));
        }
        let settings = describe_topic(self.client, &self.state.broker_ids(), topic, &[]).await;
        let settings = settings.map_err(|error| PlanError::Topic(topic.to_string(), error))?;
        let before = overrides(&settings);
        let after = if known.removes_others {
            desired.config.clone()
        } else if known.record.owner().is_some() {
            known.record.overrides_after(&before, &desired.config)
        } else {
            // Adopting a topic removes no setting.
            before.clone().into_iter().chain(desired.config.clone()).collect()
        };
        let edits = edits(&before, &after);
        let mut policy = desired.readers.clone();
        policy.is_unwatched = !self.will_be_watched(topic, known, desired);
        policy.history.awaits_reader |= known.record.awaits_reader(&desired.config);
        let mut acceptances = known.record.remembered.acceptances.clone();
        acceptances.add_spent(self.state.published.spent_acceptances(topic));
        let probation = self.known_probation(topic, known.record);
        let policy = policy.with_history(ChangeHistory {
            accepts_loss: acceptances.unspent(desired.accept_loss.as_deref()).is_some(),
            failed_probation: probation.failure_of(&limits(&desired.config)),
            ..policy.history.clone()
        });
        let table = TableEdit {
            topic,
            before: &before,
            edits: &edits,
            was_compacted: known.record.remembered.was_compacted,
            trims: desired.trim.is_some(),
        };
        let can_limit = table.was_compacted || table.trims;
        let is_table = can_limit
            && Box::pin(table.effect(self.client, self.state)).await? == KeyRetentionChange::FirstLimit;
        let mut offsets_retention_ms = None;
        let checked = match self.facts(topic, CheckedChange::Proposed(&edits), &policy).await {
            Ok(mut facts) => {
                offsets_retention_ms = facts.readers.offsets_retention_ms;
                let former = &known.record.policy.readers;
                facts.former_min_age_ms = former
                    .min_age_ms
                    .filter(|_| known.has_policies)
                    .max(replaced_min_age_ms);
                if is_table {
                    facts.logs.key_loss.get_or_insert(KeyLoss::AfterCompaction);
                }
                Ok(verdict_on(&decide(facts), self.state))
            }
            Err(error) => {
                let action = Action::Alter(Alteration {
                    changes: changes(&settings, &edits),
                    lowers: true,
                    ..Alteration::default()
                });
                self.blocked_as_unknown(topic, action, &policy, error)
            }
        };
        let mut verdict = self.validated((topic, &edits), (&policy, known), checked).await?;
        let count = self.state.partition_count(topic);
        if known.applier != Applier::Other
            && usize::try_from(review.partitions).is_ok_and(|wanted| wanted > count)
            && let Some(error) = self.lacking(ChangeRequest::CreatePartitions).await
        {
            verdict.refuse(Reason::Unsupported, rejected(topic, &error));
        }
        verdict.in_force.config = limits_in_force(&settings);
        if known.applier == Applier::Manager && !policy.is_unwatched {
            verdict.probation_until_ms = self.probation_after(topic, &verdict, probation, &policy);
        }
        if let Some(what) = known.possibly_removed(&before, &desired.config) {
            verdict.add_not_checked(what);
        }
        if let Some(ms) = offsets_retention_ms {
            verdict.note_offsets_retention(ms);
        }
        if matches!(known.successor(desired), Successor::Planned(_))
            || self.state.published.of(topic).is_empty()
        {
            review.warnings.extend(self.forgotten(topic, &policy));
        }
        match Box::pin(self.stateful_streams(topic, review.partitions)).await {
            Ok(warning) => review.warnings.extend(warning),
            Err(error) => verdict.add_not_checked(format!(
                "whether more partitions stop a Kafka Streams application: {error}"
            )),
        }
        Box::pin(self.add_trim_and_max_age(&mut verdict, (topic, &edits), (desired, known))).await?;
        Ok(review.planned(verdict))
    }

    /// Whether a manager will apply the change, and watch the readers afterwards. A command knows only of those that run.
    fn will_be_watched(&self, topic: &str, known: KnownSpec<'_>, desired: &DesiredTopic) -> bool {
        let has_resource = desired.owner.is_some() || known.record.owner().is_some();
        let is_own = self.watch.is_none() && has_resource;
        known.applier != Applier::Other && (is_own || self.state.published.is_watched(topic))
    }

    /// The probation in the `record` of a topic, or else the one that its manager has published.
    fn known_probation(&self, topic: &str, record: &TopicRecord) -> Probation<Overrides> {
        let published = || self.state.published.manager(topic)?.probation_at(self.now_ms);
        let own = record.remembered.probation.as_deref().cloned();
        own.or_else(published).unwrap_or_default()
    }

    /// Until when a topic is on probation once a manager has applied the change with this verdict, ms.
    fn probation_after(
        &self,
        topic: &Arc<str>,
        verdict: &Verdict,
        mut probation: Probation<Overrides>,
        policy: &ReadersPolicy,
    ) -> Option<i64> {
        if !matches!(verdict.verdict, Outcome::Applied | Outcome::Unchanged)
            || policy.on_loss == OnLoss::Allow
        {
            return None;
        }
        let is_lowered = |change: &SettingChange| {
            LIMIT_KEYS.contains(&change.key.as_str())
                && !keeps_as_long(&change.key, Some(&change.from), Some(&change.to))
        };
        if verdict.rests_on_readers() && verdict.changes.iter().any(is_lowered) {
            let (counted, logs) = readers_and_logs(self.state, topic, policy);
            probation.begin(Overrides::new(), (&counted, &logs), self.now_ms, higher_of);
        }
        probation.until_ms().filter(|until_ms| self.now_ms <= *until_ms)
    }

    /// The warning where `policy` ignores readers that are only remembered. The syncs of a mirror stay on the cluster.
    fn forgotten(&self, topic: &Arc<str>, policy: &ReadersPolicy) -> Option<Warning> {
        policy.ignored.first()?;
        let mirrors = Vec::from_iter(
            self.state
                .mirrors
                .readers(topic, self.state.partition_count(topic)),
        );
        let mut readers = self.state.discovered_readers(topic);
        readers.retain(|reader| {
            !mirrors
                .iter()
                .any(|one| (one.kind, &one.name) == (reader.kind, &reader.name))
        });
        forgotten_by_ignoring(&readers, policy)
    }

    /// The warning where a topic gets more partitions than the applications that read it can take.
    async fn stateful_streams(
        &self,
        topic: &Arc<str>,
        partitions: i32,
    ) -> Result<Option<Warning>, ClusterError> {
        let count = self.state.partition_count(topic);
        if usize::try_from(partitions).unwrap_or(0) <= count {
            return Ok(None);
        }
        let (groups, topics) = (&self.state.groups, self.client.metadata(None).await?);
        let readers = groups.readers(topic, count);
        Ok(spec_rules::stateful_streams_warning(
            readers.iter().map(|reader| &*reader.name),
            topics.keys().map(|topic| &**topic),
            |group| groups.is_live(group).is_some(),
        ))
    }

    /// The verdict on the deletion of a topic, for a resource `owner` or for none.
    ///
    /// # Errors
    /// A broker that has to be asked does not answer.
    pub async fn deletion(
        &self,
        topic: &Arc<str>,
        policy: &ReadersPolicy,
        owner: Option<&Owner>,
    ) -> Result<Verdict, PlanError> {
        if let Some(verdict) = internal_deletion(topic) {
            return Ok(verdict);
        }
        if is_missing(self.state, topic) {
            let message = format!("there is no topic {topic}");
            return Ok(Verdict::unchanged(message));
        }
        let protection = self.state.protection(topic, policy, owner);
        let mut verdict = match self
            .facts(topic, CheckedChange::Deletion, &protection.policy)
            .await
        {
            Ok(facts) => verdict_on(&decide(facts), self.state),
            Err(error) => self.blocked_as_unknown(topic, Action::DeleteTopic, policy, error)?,
        };
        protection.explain(&mut verdict);
        Ok(verdict)
    }

    async fn facts(
        &self,
        topic: &Arc<str>,
        change: CheckedChange<'_>,
        policy: &ReadersPolicy,
    ) -> Result<Facts, PlanError> {
        let gathered = gather(self.client, self.state, (topic, change), policy, self.now_ms);
        let (began, mut facts) = (Instant::now(), Box::pin(gathered).await?);
        let (mut watched, mut polls, mut now_ms) = (None::<Arc<ClusterState>>, 0, self.now_ms);
        while let Some(watch) = self.watch
            && let state = watched.as_deref().unwrap_or(self.state)
            && let Some(later) = Box::pin(watch.later_poll(self.client, state, &facts, &mut polls)).await
        {
            let elapsed_ms = i64::try_from(began.elapsed().as_millis()).unwrap_or(i64::MAX);
            now_ms = self.now_ms.saturating_add(elapsed_ms);
            facts = Box::pin(gather(self.client, &later, (topic, change), policy, now_ms)).await?;
            watched = Some(later);
        }
        let state: &ClusterState = watched.as_deref().unwrap_or(self.state);
        if matches!(change, CheckedChange::Proposed(_)) {
            count_whole_segments(self.client, state, topic, now_ms, &mut facts).await;
        }
        let listed = &facts.readers.listed;
        if listed.iter().all(|reader| reader.behind_ms.is_none()) {
            Box::pin(describe_readers(self.client, state, &mut facts, now_ms)).await;
        }
        Ok(facts)
    }

    async fn creation(&self, topic: &str, desired: &DesiredTopic, known: KnownSpec<'_>) -> Verdict {
        let new = new_topic(topic, desired);
        let mut verdict = spec_rules::would_be_created(topic, desired.partitions);
        match self.client.validate_topic(&new, desired.replicas).await {
            Ok(()) => {}
            Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => {
                let message = format!(
                    "{topic}: the topic exists, and the brokers do not list it yet, as while they start; try again"
                );
                return Verdict::blocked(Reason::LogUnknown, message);
            }
            Err(error) if known.is_ruled_out_by(&error) => {
                verdict.refuse(Reason::Unsupported, rejected(topic, &error))
            }
            Err(error) => {
                if let Err(rejection) = spec_rules::check_brokers(desired, self.state.cluster.brokers.len()) {
                    return rejection.verdict();
                }
                verdict.add_not_checked(not_validated(&error, "Create"));
            }
        }
        verdict
    }

    /// The guard's verdict, unless the brokers would reject the edits.
    async fn validated(
        &self,
        (topic, edits): (&Arc<str>, &[ConfigEdit]),
        (policy, known): (&ReadersPolicy, KnownSpec<'_>),
        checked: Result<Verdict, PlanError>,
    ) -> Result<Verdict, PlanError> {
        let validated = match edits {
            [] => Ok(()),
            _ => self.client.validate_edits(topic, edits).await,
        };
        // A policy of the brokers may be another guard, and the verdict of this one says more.
        let is_blocked = checked
            .as_ref()
            .is_ok_and(|verdict| verdict.verdict == Outcome::Refused);
        if let Err(error) = &validated
            && known.is_ruled_out_by(error)
            && !(is_blocked && error.code() == Some(ErrorCode::PolicyViolation))
        {
            return Ok(Verdict {
                changes: checked.map(|verdict| verdict.changes).unwrap_or_default(),
                ..Verdict::blocked(Reason::Unsupported, rejected(topic, error))
            });
        }
        let mut verdict = checked?;
        if let (Err(error), Outcome::Applied) = (&validated, verdict.verdict) {
            verdict.add_not_checked(not_validated(error, "AlterConfigs"));
        }
        if can_clamp(&verdict, policy) {
            mark_clamped(&mut verdict, Disposition::WouldBeClamped);
        }
        Ok(verdict)
    }
}

/// What `edits` make of the `settings` of one broker.
fn changes(settings: &[Setting], edits: &[ConfigEdit]) -> Vec<SettingChange> {
    let change = |edit: &ConfigEdit| {
        let setting = settings.iter().find(|setting| setting.name == edit.name)?;
        Some(SettingChange {
            key: edit.name.clone(),
            partition: None,
            from: setting.value.clone()?,
            to: edit.value.clone().or_else(|| setting.inherited.clone())?,
        })
    };
    edits.iter().filter_map(change).collect()
}

/// The settings that bound what a topic holds.
fn limits_in_force(settings: &[Setting]) -> EffectiveConfig {
    let keys = [CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES];
    let limits = settings
        .iter()
        .filter(|setting| keys.contains(&setting.name.as_str()));
    let values = limits.filter_map(|setting| {
        let source = source(setting);
        let value = setting.value.clone()?;
        Some((setting.name.clone(), EffectiveValue { value, source }))
    });
    values.collect()
}

/// Whether the brokers have judged a request and will never take it.
fn is_rejection(error: &ClusterError) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::PolicyViolation
                | ErrorCode::InvalidConfig
                | ErrorCode::InvalidRequest
                | ErrorCode::InvalidPartitions
                | ErrorCode::InvalidReplicationFactor
                | ErrorCode::InvalidTopicException
        )
    )
}

fn rejected(topic: &str, error: &ClusterError) -> String {
    format!("{topic}: the Kafka cluster rejects it: {error}")
}

fn not_validated(error: &ClusterError, operation: &str) -> String {
    if error.is_denied() {
        format!("whether the brokers accept these settings, which takes {operation} on the topic")
    } else {
        format!("whether the brokers accept these settings: {error}")
    }
}
