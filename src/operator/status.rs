//! The status of a Topic: a pure function of the resource, of the state of storage after the reconciliation,
//! and of the engine's answer.
//!
//! A status is computed from observed facts each time. Three things cannot be observed and are carried over:
//! transition times, the reason of a change that was applied earlier, and the last known facts while the
//! engine does not answer.
mod capacity;
pub mod storage_view;
pub(crate) mod throttle;
pub(crate) mod trim;

use tidemark_core::capacity::AllTopics;
use tidemark_core::contract::{
    DesiredTopic, InForce, NotApplied, ObservedTopic, Outcome, PendingChange, ProblemCode, ValueSource,
    Verdict, list_readers,
};
use tidemark_core::reason::{Progress, Reason};
use tidemark_core::settings::CleanupPolicy;
use tidemark_core::spec_rules::{self, StorageKind};
use tidemark_core::storage::StorageError;
use tidemark_core::text;
pub(crate) use tidemark_core::text::time;
use tidemark_core::units;
use tidemark_resource::conditions::{
    self, ConditionStatus, EXPOSED, Finding, PAUSED, READY, RETENTION_APPLIED, STORAGE_HEALTHY,
};
use tidemark_resource::status::{
    MAX_LISTED, StatusInForce, StatusPartitionValues, StatusPlan, StatusPlanPartition, StatusProbation,
    StatusReaderAtRisk, StatusReaders, StatusWeakenedMinAge, TopicStatus,
};
use tidemark_resource::stored_messages;
use tidemark_resource::topic::Topic;

use self::capacity::{capacity, fits, number};
use super::notes;
use super::plan::{Observation, PAUSED_MESSAGE, ReconcilePlan, differences, is_in_force};

/// What a status is computed from.
#[derive(Debug)]
pub(crate) struct Facts<'a> {
    /// The resource, with its present status.
    pub topic: &'a Topic,
    pub plan: &'a ReconcilePlan,
    pub storage: StorageKind,
    /// The state of storage after it.
    pub after: &'a Observation,
    /// The engine's answer to an apply or a deletion, where there was one.
    pub answer: Option<&'a Result<Verdict, StorageError>>,
    /// Wall time, ms since 1970.
    pub now_ms: i64,
}

impl Facts<'_> {
    /// Why nothing is applied: by the plan, else by the engine's answer.
    fn blocked(&self) -> Option<NotApplied> {
        self.plan.blocked.clone().or_else(|| self.blocked_by_answer())
    }

    /// Whether the engine did not answer, so that the facts are those observed last.
    fn is_unreachable(&self) -> bool {
        let blocked = self.plan.blocked.as_ref();
        let by_plan = blocked.is_some_and(|blocked| blocked.reason.is_unreachable());
        by_plan || matches!(self.answer, Some(Err(error)) if !matches!(error, StorageError::Refused(_)))
    }

    /// Whether nothing was applied, for a reason that can end without another edit. A spec can be invalid by the
    /// rules alone.
    fn is_deferred(&self) -> bool {
        let needs_edit = |reason| {
            matches!(
                reason,
                Reason::Immutable | Reason::NameCollision | Reason::Unsupported
            )
        };
        let is_rejected =
            matches!(self.answer, Some(Err(error)) if error.code() == Some(ProblemCode::Invalid));
        is_rejected || self.blocked().is_some_and(|blocked| !needs_edit(blocked.reason))
    }

    fn blocked_by_answer(&self) -> Option<NotApplied> {
        let error = self.answer?.as_ref().err()?;
        let reason = match error.code() {
            Some(ProblemCode::Conflict) => Reason::Conflict,
            Some(ProblemCode::NameCollision) => Reason::NameCollision,
            Some(ProblemCode::PartitionDecrease) => Reason::PartitionDecrease,
            Some(ProblemCode::Invalid) => return None,
            _ => return Some(error.not_applied()),
        };
        Some(NotApplied::new(reason, error.to_string()))
    }

    /// The topic in the engine, unless another resource owns it.
    fn own_topic(&self) -> Option<&ObservedTopic> {
        let blocked = [self.plan.blocked.clone(), self.blocked_by_answer()];
        let mut blocked = blocked.into_iter().flatten();
        let conflict = blocked.any(|blocked| blocked.reason == Reason::Conflict);
        self.after.topic().filter(|_| !conflict)
    }
}

const ALL_IN_EFFECT: &str = "all declared settings are in effect";
/// Settings that are listed whatever their source.
const ALWAYS_SHOWN: &[&str] = &["retention.ms", "retention.bytes", "segment.ms", "segment.bytes"];

/// What an event that repeats `RetentionApplied` may be shortened to.
pub(crate) struct Brief {
    /// The message of `Ready`, without advice.
    pub message: String,
    /// Whether the verdict in `RetentionApplied` has a warning.
    pub omits_warning: bool,
}

/// The status, given what all topics can take of the engine's volume.
pub(crate) fn status(facts: &Facts<'_>, demand: Option<AllTopics>) -> (TopicStatus, Brief) {
    let before = facts.topic.status.clone().unwrap_or_default();
    let unreachable = facts.is_unreachable();
    let mut status = TopicStatus {
        conditions: None,
        plan: None,
        ..before.clone()
    };
    if let Some(found) = facts.own_topic() {
        observed(&mut status, found, facts);
    } else if unreachable {
        status.plan = before.plan;
    }
    // While the engine does not answer, the status is still about the generation observed last.
    let generation = if unreachable {
        facts.topic.reconciled_generation().unwrap_or(-1)
    } else {
        facts.topic.metadata.generation.unwrap_or(0)
    };
    let (retention, storage) = (retention(facts), storage(facts));
    let mut ready = ready(facts, &retention, &storage);
    let brief = Brief {
        message: ready.message.trim_end_matches([' ', '.']).to_owned(),
        omits_warning: retention.has_warning,
    };
    if let Some(why) = facts.own_topic().and_then(|found| found.unpublished.as_ref()) {
        ready.message = format!(
            "{}. Its minAge and readers bind no command, because they cannot be published: {why}",
            brief.message
        );
    }
    status.weakened_min_age = retention.min_age;
    let findings = findings(facts, [ready, retention.finding, storage], demand);
    // A pipeline waits for `observedGeneration` and then reads `Ready` once, so the edit must have its verdict by then.
    let is_under_way = |finding: &Finding| finding.kind == READY && finding.reason == Reason::Progressing;
    status.observed_generation = Some(match unreachable || findings.iter().any(is_under_way) {
        true => before.observed_generation.unwrap_or(-1),
        false => generation,
    });
    if !unreachable {
        status.edit_deferred = (facts.topic.is_edited() && facts.is_deferred()).then_some(true);
    }
    status.conditions = Some(conditions::conditions(
        &before.conditions.unwrap_or_default(),
        &findings,
        generation.max(0),
        &time(facts.now_ms),
    ));
    (status, brief)
}

fn observed(status: &mut TopicStatus, found: &ObservedTopic, facts: &Facts<'_>) {
    // A name in the status cannot be changed, which is wrong for a topic that this Topic never got.
    let is_not_taken =
        found.owner.is_none() && (facts.topic.is_paused() || matches!(facts.answer, Some(Err(_))));
    if !is_not_taken {
        status.topic_name = Some(found.name.clone());
        status.topic_id = Some(found.id.clone()).filter(|id| !id.is_empty());
    }
    status.partitions = Some(found.partition_count());
    status.retention = limit(found, "retention.ms", duration);
    status.retention_size = limit(found, "retention.bytes", size);
    if (0..found.partition_count().max(1)).all(|partition| only_compacts(found, partition)) {
        status.retention = Some("compact".to_owned());
        status.retention_size = Some(size(-1));
    }
    status.segment = limit(found, "segment.ms", duration);
    status.access = found.access_summary();
    status.spent_acceptances.clone_from(&found.acceptances.spent);
    status.in_force = Some(in_force(&found.in_force));
    status.unmanaged_config.clone_from(&found.unmanaged);
    status.plan = found
        .pending
        .as_ref()
        .map(|pending| pending_change(pending, found, facts));
    status.probation = found.probation.as_ref().map(|probation| StatusProbation {
        until: probation.until_ms.map(time),
        failures: probation.failure.as_ref().map_or(0, |failure| failure.count),
        blocked_until: probation
            .failure
            .as_ref()
            .and_then(|failure| failure.blocked_until_ms)
            .map(time),
    });
    status.readers = Some(StatusReaders {
        checked: i32::try_from(found.readers.checked).unwrap_or(i32::MAX),
        slowest: found
            .readers
            .slowest
            .as_ref()
            .map(|slowest| text::name(&slowest.name)),
        unknown: found.readers.unknown.clone(),
    });
    status.capacity = capacity(found);
    status.trim = found.trim.as_ref().map(trim::trim);
    status.max_age = found.max_age.as_ref().map(trim::max_age);
    status.last_applied_time = Some(found.last_applied_ms).filter(|ms| *ms >= 0).map(time);
}

/// Whether `retention.ms` and `retention.bytes` have no effect on a partition.
pub(crate) fn only_compacts(found: &ObservedTopic, partition: i32) -> bool {
    let policy = found.in_force.value_on(partition, "cleanup.policy");
    let policy = policy.and_then(|policy| policy.parse::<CleanupPolicy>().ok());
    policy.is_some_and(|policy| policy.compact && !policy.delete)
}

/// A limit in force as text. Where partitions differ, the least and the greatest.
fn limit(found: &ObservedTopic, key: &str, shown: fn(i64) -> String) -> Option<String> {
    let partitions = found.partitions.iter();
    let values = partitions.filter_map(|one| {
        match key.starts_with("retention.") && only_compacts(found, one.partition) {
            true => Some(-1),
            false => number(found, key, one.partition),
        }
    });
    // A negative limit is none, which is the greatest.
    let values = values.map(|value| if value < 0 { i64::MAX } else { value });
    let shown = |value: i64| shown(if value == i64::MAX { -1 } else { value });
    let (least, greatest) = (values.clone().min()?, values.max()?);
    Some(if least == greatest {
        shown(least)
    } else {
        format!("{} to {}", shown(least), shown(greatest))
    })
}

/// Exact where a unit divides it; a limit that the engine computed is rounded.
fn duration(ms: i64) -> String {
    match units::show_duration_ms(ms) {
        exact if exact.ends_with("ms") && ms > 60_000 => format!("~{}", units::about_duration_ms(ms)),
        exact => exact,
    }
}

fn size(bytes: i64) -> String {
    match units::show_bytes(bytes) {
        exact if exact.parse::<i64>().is_ok() && bytes > 1 << 20 => format!("~{}", units::about_bytes(bytes)),
        exact => exact,
    }
}

fn in_force(in_force: &InForce) -> StatusInForce {
    let shown = in_force
        .config
        .iter()
        .filter(|(key, value)| value.source != ValueSource::Default || ALWAYS_SHOWN.contains(&key.as_str()));
    let partitions = in_force.partition_config.iter().take(MAX_LISTED);
    let partitions = partitions.map(|entry| StatusPartitionValues {
        partition: entry.partition,
        config: entry
            .config
            .iter()
            .map(|(key, value)| (key.clone(), value.value.clone()))
            .collect(),
    });
    StatusInForce {
        config: shown.map(|(key, value)| (key.clone(), value.clone())).collect(),
        partitions: partitions.collect(),
        partitions_omitted: omitted(in_force.partition_config.len()),
    }
}

fn omitted(count: usize) -> i32 {
    i32::try_from(count.saturating_sub(MAX_LISTED)).unwrap_or(i32::MAX)
}

fn pending_change(pending: &PendingChange, found: &ObservedTopic, facts: &Facts<'_>) -> StatusPlan {
    let declared = DesiredTopic {
        config: pending.config.clone(),
        partition_config: pending.partition_config.clone(),
        ..facts.plan.desired.clone().unwrap_or_default()
    };
    let mut changes = if pending.deletion {
        Vec::new()
    } else {
        differences(&declared, found)
    };
    let changes_omitted = omitted(changes.len());
    changes.truncate(MAX_LISTED);
    let verdict = &pending.verdict;
    let moved = || {
        let partitions = verdict.partitions.iter();
        partitions.filter(|entry| entry.would_be_start > entry.would_be_start_in_force)
    };
    let partitions = moved().take(MAX_LISTED).map(|entry| StatusPlanPartition {
        partition: entry.partition,
        log_start: entry.log_start,
        would_be_start: entry.would_be_start,
        would_be_start_at_least: entry.would_be_start_at_least,
        bytes_freed: entry.bytes_freed,
    });
    let readers = verdict.readers_at_risk.iter().take(MAX_LISTED);
    let readers = readers.map(|reader| StatusReaderAtRisk {
        kind: reader.kind,
        name: text::name(&reader.name),
        partition: reader.partition,
        position: reader.position,
        records_at_risk: reader.records_at_risk,
        records_at_least: reader.records_at_least,
        detail: reader.detail.clone(),
    });
    StatusPlan {
        // Nobody knows when the conflict over a topic that was never changed began.
        since: Some(pending.since_ms).filter(|ms| *ms > 0).map(time),
        drift_repair: pending.origin().is_repair(),
        changes,
        changes_omitted,
        partitions: partitions.collect(),
        partitions_omitted: omitted(moved().count()),
        readers_at_risk: readers.collect(),
        readers_at_risk_omitted: omitted(verdict.readers_at_risk.len())
            .saturating_add(i32::try_from(verdict.more_readers_at_risk).unwrap_or(i32::MAX)),
    }
}

/// The conditions, without their times.
fn findings(
    facts: &Facts<'_>,
    [ready, retention, storage]: [Finding; 3],
    demand: Option<AllTopics>,
) -> Vec<Finding> {
    let mut all = Vec::new();
    if ready.state != ConditionStatus::True {
        // Space on the volume would not release a blocked edit, so a pipeline must not wait for that.
        let is_stalled =
            retention.state == ConditionStatus::False && retention.reason.progress() == Progress::Stalled;
        let reason = match ready.reason {
            Reason::DiskFull if is_stalled => retention.reason,
            reason => reason,
        };
        all.extend(conditions::kstatus_condition(reason).map(|kind| Finding {
            kind,
            state: ConditionStatus::True,
            reason,
            message: blockers(facts, reason).unwrap_or_else(|| ready.message.clone()),
        }));
    }
    let not_ready = (ready.state != ConditionStatus::True).then_some(ready.reason);
    all.extend(trim::findings(facts.topic, facts.own_topic(), not_ready));
    all.extend([with_page(ready), retention, storage]);
    all.extend(facts.own_topic().and_then(|found| fits(found, demand)));
    if facts.topic.is_paused() {
        all.push(Finding::new(
            PAUSED,
            ConditionStatus::True,
            Reason::Paused,
            PAUSED_MESSAGE,
        ));
    }
    all.extend(facts.own_topic().and_then(exposed));
    all
}

/// Who blocks a change. Tools that follow kstatus show only `Stalled`, so it names them and leaves the figures to `Ready`.
fn blockers(facts: &Facts<'_>, reason: Reason) -> Option<String> {
    let verdict = &facts.own_topic()?.pending.as_ref()?.verdict;
    let readers = verdict.readers.iter().map(|one| (one.kind, one.name.as_str()));
    (reason == Reason::SlowReader && !verdict.readers.is_empty())
        .then(|| format!("waits for {}; see the condition Ready", list_readers(readers)))
}

fn exposed(topic: &ObservedTopic) -> Option<Finding> {
    let names = topic.exposed_listeners.join(", ");
    let message = format!("other machines can connect without authentication on listener {names}");
    (!names.is_empty())
        .then(|| Finding::new(EXPOSED, ConditionStatus::True, Reason::Unauthenticated, message))
}

/// Adds where to read what to do about a Topic that is not ready.
fn with_page(mut ready: Finding) -> Finding {
    if ready.state != ConditionStatus::True {
        ready.message = conditions::with_advice(&ready.message, ready.reason);
    }
    ready
}

fn ready(facts: &Facts<'_>, retention: &Retention, storage: &Finding) -> Finding {
    let paused = |blocked: &NotApplied| blocked.reason == Reason::Paused && is_as_declared(facts);
    let by_plan = facts.plan.blocked.clone().filter(|blocked| !paused(blocked));
    if let Some(blocked) = by_plan.or_else(|| facts.blocked_by_answer()) {
        let mut message = facts.topic.without_name(&blocked.message).to_owned();
        if !blocked.reason.is_unreachable() {
            return Finding::new(READY, ConditionStatus::False, blocked.reason, message);
        }
        if facts.topic.topic_id().is_some() {
            message.push_str("; the other fields of the status date from before lastTransitionTime");
        }
        return Finding::new(READY, ConditionStatus::Unknown, blocked.reason, message);
    }
    // A full volume stops producers, which is graver than an edit that is not in force.
    if storage.reason == Reason::DiskFull && retention.finding.state == ConditionStatus::False {
        let message = format!(
            "{}. Also not applied: {}",
            storage.message.trim_end_matches('.'),
            retention.brief
        );
        return Finding::new(READY, ConditionStatus::False, Reason::DiskFull, message);
    }
    let failed = [&retention.finding, storage]
        .into_iter()
        .find(|finding| finding.state != ConditionStatus::True);
    if let (None, Some(part)) = (
        failed,
        partitions_not_applied(facts)
            .or_else(|| replicas_not_applied(facts))
            .or_else(|| unmet_policy(facts.after.topic()?)),
    ) {
        return Finding::new(
            READY,
            ConditionStatus::False,
            part.reason,
            facts.topic.without_name(&part.message),
        );
    }
    match failed.filter(|failed| failed.kind != RETENTION_APPLIED) {
        Some(failed) => Finding {
            kind: READY,
            ..failed.clone()
        },
        None => Finding {
            kind: READY,
            message: retention.brief.clone(),
            ..retention.finding.clone()
        },
    }
}

/// `Ready` of a topic by its storage alone, for those who cannot read its Topic. The message is that of
/// `RetentionApplied` on a pending change, and names no page.
pub fn readiness(found: &ObservedTopic) -> Finding {
    let ready = |state, reason, message: &str| {
        let message = text::truncated(
            message.trim_end_matches([' ', '.']),
            conditions::MAX_MESSAGE_CHARS,
        );
        Finding::new(READY, state, reason, message)
    };
    let not_ready = |reason, message: &str| {
        ready(
            ConditionStatus::False,
            reason,
            text::without_topic(&found.name, message),
        )
    };
    let health = health(found);
    let pending = found
        .pending
        .as_ref()
        .filter(|_| health.reason != Reason::DiskFull);
    if let Some(PendingChange { verdict, .. }) = pending {
        not_ready(pending_reason(verdict), &verdict.short_message())
    } else if health.state != ConditionStatus::True {
        ready(health.state, health.reason, &health.message)
    } else if let Some(unmet) = unmet_policy(found) {
        not_ready(unmet.reason, &unmet.message)
    } else if found.paused {
        let message = "its Topic is paused, invalid or missing, so what it declares may not be in force; the Topic's own \
                       status says which, as does `tidemark status --data DIR`";
        ready(ConditionStatus::Unknown, Reason::Paused, message)
    } else {
        ready(ConditionStatus::True, Reason::Applied, ALL_IN_EFFECT)
    }
}

fn pending_reason(verdict: &Verdict) -> Reason {
    match verdict.verdict {
        Outcome::Clamped => Reason::Clamped,
        _ => verdict.reason,
    }
}

/// Why a topic whose settings are in force is not ready.
fn unmet_policy(found: &ObservedTopic) -> Option<NotApplied> {
    trim::below_min_age(found).or_else(|| found.unenforced_access())
}

fn is_as_declared(facts: &Facts<'_>) -> bool {
    let (Some(desired), Some(found)) = (&facts.plan.desired, facts.after.topic()) else {
        return false;
    };
    is_in_force(desired, found)
}

/// Why the topic does not have the declared number of partitions.
fn partitions_not_applied(facts: &Facts<'_>) -> Option<NotApplied> {
    let decrease = facts.plan.partition_decrease.as_ref();
    let decrease = decrease.map(|message| NotApplied::new(Reason::PartitionDecrease, message));
    decrease.or_else(|| {
        let mut parts = facts.answer?.as_ref().ok()?.not_applied.iter();
        parts
            .find(|part| matches!(part.reason, Reason::PartitionDecrease | Reason::ObserveOnly))
            .cloned()
    })
}

fn replicas_not_applied(facts: &Facts<'_>) -> Option<NotApplied> {
    spec_rules::replica_change(
        facts.plan.desired.as_ref()?.replicas,
        facts.after.topic()?.replicas,
    )
}

/// `RetentionApplied`, with the parts of its message that others need.
struct Retention {
    finding: Finding,
    /// The start of the message, for `Ready`.
    brief: String,
    has_warning: bool,
    min_age: Option<StatusWeakenedMinAge>,
}

/// Where the message of `RetentionApplied` comes from.
enum Source<'a> {
    Sentence(String),
    /// A verdict, after these words.
    Verdict(String, &'a Verdict),
    /// The status before.
    CarriedOver(&'a str),
}

fn retention(facts: &Facts<'_>) -> Retention {
    let (state, reason, source) = retention_applied(facts);
    let (lead, words, verdict) = match &source {
        Source::Sentence(words) => ("", words.clone(), None),
        Source::Verdict(lead, verdict) => (lead.as_str(), verdict.short_message(), Some(*verdict)),
        Source::CarriedOver(words) => ("", (*words).to_owned(), None),
    };
    // Without a full stop, as in `Ready`.
    let shown = |words: &str| format!("{lead}{}", facts.topic.without_name(words).trim_end_matches('.'));
    let (mut message, mut min_age) = (shown(&words), None);
    if let Some(desired) = &facts.plan.desired
        && let Some(found) = facts.after.topic()
        && state != ConditionStatus::Unknown
    {
        let is_carried_over = matches!(source, Source::CarriedOver(_));
        min_age = notes::of_min_age(facts.topic, facts.plan, verdict, is_carried_over);
        message.push_str(&notes::of_acceptance(facts.topic, found, desired));
        message.push_str(&notes::appended(facts.storage, found, desired, min_age.as_ref()));
    }
    // Without a verdict, the start is that of the status before.
    let earlier = facts.topic.condition(READY).map(|ready| shown(&ready.message));
    let mut starts = verdict
        .map(|verdict| shown(&verdict.opening()))
        .into_iter()
        .chain(earlier);
    let brief = starts.find(|start| !start.is_empty() && message.starts_with(&format!("{start}. ")));
    Retention {
        brief: brief.unwrap_or_else(|| message.clone()),
        finding: Finding::new(RETENTION_APPLIED, state, reason, message),
        has_warning: verdict.is_some_and(|one| !one.warnings.is_empty() || one.endangered_reader().is_some()),
        min_age,
    }
}

fn retention_applied<'a>(facts: &Facts<'a>) -> (ConditionStatus, Reason, Source<'a>) {
    if let Some(Err(error)) = facts.answer
        && error.code() == Some(ProblemCode::Invalid)
    {
        return (
            ConditionStatus::False,
            Reason::Invalid,
            Source::Sentence(error.to_string()),
        );
    }
    if let Some(NotApplied { reason, message }) = facts.blocked() {
        match reason {
            Reason::Invalid | Reason::Unsupported | Reason::NotAuthorized | Reason::ObserveOnly => {
                return (ConditionStatus::False, reason, Source::Sentence(message));
            }
            Reason::Paused => {}
            // Storage accepts no change, but the settings in force can be read.
            Reason::DiskFull | Reason::ReadOnly | Reason::Corrupt | Reason::PermissionDenied
                if facts.after.topic().is_some() => {}
            _ => return (ConditionStatus::Unknown, reason, Source::Sentence(message)),
        }
    }
    let Some(topic) = facts.after.topic() else {
        let message = "the topic does not exist yet; the operator creates it".to_owned();
        return (
            ConditionStatus::Unknown,
            Reason::Progressing,
            Source::Sentence(message),
        );
    };
    let declared = facts.plan.desired.as_ref();
    let drift = declared.and_then(|desired| differences(desired, topic).into_iter().next());
    match (&topic.pending, drift) {
        (Some(pending), drift) => {
            let repaired = drift.filter(|_| pending.origin().is_repair());
            let lead = repaired
                .map(|drift| format!("Drift: {drift}. "))
                .unwrap_or_default();
            let verdict = &pending.verdict;
            (
                ConditionStatus::False,
                pending_reason(verdict),
                Source::Verdict(lead, verdict),
            )
        }
        (None, Some(drift)) => {
            let reason = if facts.topic.is_paused() {
                Reason::Paused
            } else {
                Reason::Drift
            };
            (
                ConditionStatus::False,
                reason,
                Source::Sentence(drift.to_string()),
            )
        }
        (None, None) => {
            let (reason, source) = applied(facts);
            (ConditionStatus::True, reason, source)
        }
    }
}

/// Why all declared settings are in effect: by this answer, else as reported for the same generation before.
fn applied<'a>(facts: &Facts<'a>) -> (Reason, Source<'a>) {
    let known = |reason| matches!(reason, Reason::Applied | Reason::NoReadersKnown);
    if let Some(Ok(verdict)) = facts.answer
        && verdict.verdict == Outcome::Applied
    {
        let reason = Some(verdict.reason).filter(|reason| known(*reason));
        return (
            reason.unwrap_or(Reason::Applied),
            Source::Verdict(String::new(), verdict),
        );
    }
    let before = facts.topic.condition(RETENTION_APPLIED).filter(|before| {
        Some(before.observed_generation) == facts.topic.metadata.generation
            && before.status == "True"
            && known(before.known_reason())
    });
    match before {
        Some(before) => (
            before.known_reason(),
            Source::CarriedOver(stored_messages::without_notes(&before.message)),
        ),
        None => (Reason::Applied, Source::Sentence(ALL_IN_EFFECT.to_owned())),
    }
}

fn storage(facts: &Facts<'_>) -> Finding {
    let found = |state, reason, message: String| Finding::new(STORAGE_HEALTHY, state, reason, message);
    match facts.blocked() {
        Some(NotApplied { reason, message }) if reason.is_unreachable() => {
            return found(ConditionStatus::Unknown, reason, message);
        }
        Some(NotApplied {
            reason:
                reason @ (Reason::IdentityMismatch
                | Reason::LockUnsupported
                | Reason::Recovering
                | Reason::DiskFull
                | Reason::ReadOnly
                | Reason::PermissionDenied
                | Reason::NewerRelease
                | Reason::Corrupt),
            message,
        }) => return found(ConditionStatus::False, reason, message),
        _ => {}
    }
    let healthy = || found(ConditionStatus::True, Reason::Healthy, String::new());
    facts.after.topic().map_or_else(healthy, health)
}

fn health(topic: &ObservedTopic) -> Finding {
    let found = |state, reason, message: String| Finding::new(STORAGE_HEALTHY, state, reason, message);
    if !topic.health.is_healthy() {
        return found(
            ConditionStatus::False,
            topic.health.reason,
            topic.health.message.clone(),
        );
    }
    let mut partitions = topic.partitions.iter();
    match partitions.find_map(|entry| Some((entry.partition, entry.unhealthy.as_ref()?))) {
        Some((partition, health)) => {
            let message = format!("partition {partition}: {}", health.message);
            found(ConditionStatus::False, health.reason, message)
        }
        None => found(ConditionStatus::True, Reason::Healthy, topic.warnings()),
    }
}
