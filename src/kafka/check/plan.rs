//! The verdict on a change of a topic's settings, before anything is changed.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{
    DesiredTopic, Disposition, ReadersPolicy, Remedy, SettingChange, Verdict, Warning,
};
use tidemark_core::decision::{Decision, Facts, UnknownFact, decide};
use tidemark_core::keys::effects::keeps_as_long;
use tidemark_core::keys::{CLEANUP_POLICY, DELETE_RETENTION_MS, MIN_COMPACTION_LAG_MS, RETENTION_BYTES};
use tidemark_core::reason::Reason;
use tidemark_core::settings::{CleanupPolicy, Overrides};
use tidemark_core::spec_rules::check_kafka_support;
use tidemark_kafka_client::{ClusterClient, ClusterError};
use tidemark_protocol::admin::ConfigEdit;

use super::facts::ObservedChange;
use super::settings::SettingsChange;
use super::tightening::Tightening;
use super::topic::TopicCheck;
use crate::edits::edits;
use crate::error::PlanError;
use crate::observe::state::{ClusterState, answer};

/// A change whose readers are checked.
#[derive(Debug, Clone, Copy)]
pub enum CheckedChange<'a> {
    /// These edits, before they are made.
    Proposed(&'a [ConfigEdit]),
    /// One that was made; these edits would take it back.
    Made(&'a [ConfigEdit]),
    /// A change of another client. No check came before it, so stopped readers have their longer safety margin.
    MadeByOthers(&'a [ConfigEdit]),
    /// The deletion of the topic.
    Deletion,
}

/// Reports what `desired` would do to a topic of the cluster, changing nothing.
///
/// # Errors
/// When the topic does not exist, a value is invalid, or a broker that has to be asked does not answer.
pub async fn plan(
    client: &impl ClusterClient,
    state: &ClusterState,
    topic: &Arc<str>,
    desired: &DesiredTopic,
    now_ms: i64,
) -> Result<Verdict, PlanError> {
    check_kafka_support(desired)?;
    let edits = edits(&Overrides::new(), &desired.config);
    let change = (topic, CheckedChange::Proposed(&edits));
    check(client, state, change, &desired.readers, now_ms).await
}

/// Whether `policy` clamps a blocked change, of which a part may be safe. For compaction, the removal of `delete` and a reader from the
/// start, `onLoss: Clamp` acts as `Refuse`.
pub fn can_clamp(verdict: &Verdict, policy: &ReadersPolicy) -> bool {
    is_clampable(verdict.reason, &verdict.changes, policy)
}

/// [`can_clamp`] by the reason for which these changes are blocked.
pub(crate) fn is_clampable(reason: Reason, changes: &[SettingChange], policy: &ReadersPolicy) -> bool {
    let is_beyond_limits = changes.iter().any(|change| match change.key.as_str() {
        MIN_COMPACTION_LAG_MS | DELETE_RETENTION_MS => {
            change.to.trim().parse::<i64>().ok() < change.from.parse().ok()
        }
        CLEANUP_POLICY => {
            let (from, to) = (
                CleanupPolicy::parse(&change.from),
                CleanupPolicy::parse(&change.to),
            );
            // A clamp would put a limit in force that is declared for a topic without `delete`.
            (to.compact && !from.compact) || (from.delete && !to.delete)
        }
        _ => false,
    });
    policy.clamps() && reason == Reason::SlowReader && !is_beyond_limits
}

/// Makes a verdict say that its change is clamped, or would be. If the change lowers the size limit, the verdict gets a
/// warning, because its author may count on a bound for the disk and has none yet.
pub(crate) fn mark_clamped(verdict: &mut Verdict, disposition: Disposition<'_>) {
    verdict.record_outcome(disposition);
    let lowers_size = verdict.changes.iter().any(|change| {
        change.key == RETENTION_BYTES && !keeps_as_long(RETENTION_BYTES, Some(&change.from), Some(&change.to))
    });
    if lowers_size {
        verdict.add_warning(Warning::SizeLimitNotClamped);
    }
}

/// The verdict on a change of a topic, changing nothing.
///
/// # Errors
/// As [`plan`].
pub async fn check(
    client: &impl ClusterClient,
    state: &ClusterState,
    change: (&Arc<str>, CheckedChange<'_>),
    policy: &ReadersPolicy,
    now_ms: i64,
) -> Result<Verdict, PlanError> {
    let facts = gather(client, state, change, policy, now_ms).await?;
    Ok(verdict_on(&decide(facts), state))
}

/// The verdict of a decision on a topic of this poll.
pub(crate) fn verdict_on(decision: &Decision, state: &ClusterState) -> Verdict {
    let (facts, mut verdict) = (decision.facts(), decision.verdict());
    verdict.changes = facts
        .alteration()
        .map(|one| one.changes.clone())
        .unwrap_or_default();
    verdict.partition_count = i32::try_from(state.partition_count(&facts.topic)).unwrap_or(i32::MAX);
    verdict
}

/// Reads the facts of a change of a topic, changing nothing.
///
/// # Errors
/// As [`plan`].
pub(crate) async fn gather(
    client: &impl ClusterClient,
    state: &ClusterState,
    (topic, change): (&Arc<str>, CheckedChange<'_>),
    policy: &ReadersPolicy,
    now_ms: i64,
) -> Result<Facts, PlanError> {
    let metadata =
        answer(&state.topics, topic).map_err(|error| PlanError::Topic(topic.to_string(), error))?;
    let policy = &*state.marking_published(topic, policy);
    let edits = match change {
        CheckedChange::Proposed(edits) | CheckedChange::Made(edits) | CheckedChange::MadeByOthers(edits) => {
            edits
        }
        CheckedChange::Deletion => &[],
    };
    let is_up = |id: &i32| state.cluster.is_up(*id);
    let (mut up, down): (BTreeSet<i32>, BTreeSet<i32>) = metadata.brokers().into_iter().partition(is_up);
    if up.is_empty() {
        // Every broker knows the settings of every topic, which is enough for a raise.
        up.extend(state.cluster.brokers.iter().map(|broker| broker.id));
    }
    let mut settings = SettingsChange::read(client, topic, &up, edits).await?;
    if let Some(broker) = down.first() {
        settings.silent = Some((*broker, ClusterError::broker_down(*broker)));
    }
    let (brokers, tightening) = match change {
        CheckedChange::Proposed(_) => (settings.in_transition(), settings.tightening()?),
        CheckedChange::Made(_) | CheckedChange::MadeByOthers(_) => {
            let made = settings.undone();
            let tightening = Tightening::from_brokers(&made, settings.foreign.is_some());
            (made, tightening)
        }
        CheckedChange::Deletion => (settings.brokers.clone(), Some(Tightening::DELETION)),
    };
    let observed = ObservedChange {
        topic,
        topic_id: metadata.id,
        state,
        change,
        settings: &settings,
        brokers: &brokers,
        policy,
    };
    let Some(tightening) = tightening else {
        return Ok(observed.without_lowering());
    };
    settings.require_all_brokers()?;
    let check = TopicCheck {
        client,
        metadata,
        observed: &observed,
        now_ms,
    };
    let mut facts = check.facts(tightening).await?;
    let is_in_transition = matches!(change, CheckedChange::Proposed(_)) && brokers != settings.brokers;
    // A change that is in force is not taken back for a rule that may exist.
    if matches!(change, CheckedChange::Proposed(_) | CheckedChange::Deletion) {
        let doubt = state.published.doubt(topic);
        facts
            .unknown
            .extend(doubt.map(|why| UnknownFact::Because(Reason::ReadersIncomplete, why)));
    }
    facts.workaround = is_in_transition.then_some(Remedy::ChangePolicyFirst);
    Ok(facts)
}

#[cfg(test)]
mod tests;
