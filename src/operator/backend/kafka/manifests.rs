//! The verdict on a manifest from a Kafka cluster and from its earlier version alone, without what an operator
//! has stored: for `tidemark plan --kafka`, and for resources that another operator applies.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{
    DesiredTopic, Outcome, ProblemCode, ReadersPolicy, TopicPolicy, Verdict, WhenNone,
};
use tidemark_core::reason::Reason;
use tidemark_core::spec_rules;
use tidemark_core::storage::StorageError;
use tidemark_kafka::planned::{Applier, KnownSpec, TopicPlanner, internal_deletion};
use tidemark_kafka::{ClusterState, PlanError, TopicRecord};
use tidemark_kafka_client::ClusterClient;
use tidemark_resource::accepted_loss::{ACCEPT_LOSS_ANNOTATION, AcceptedLoss};
use tidemark_resource::strimzi::kafka_topic::MANAGED_ANNOTATION;
use tidemark_resource::topic::Topic;

use crate::preview;

/// One version of a manifest.
#[derive(Debug, Clone, Copy)]
pub struct ManifestVersion<'a> {
    pub topic: &'a Topic,
    /// What it asks for.
    pub desired: &'a DesiredTopic,
}

/// A manifest before its change.
#[derive(Debug, Clone, Copy)]
pub enum EarlierManifest<'a> {
    Unknown,
    /// There was none.
    Absent,
    Was(ManifestVersion<'a>),
}

/// A manifest that is applied to a Kafka cluster.
#[derive(Debug, Clone, Copy)]
pub struct AppliedManifest<'a> {
    pub now: ManifestVersion<'a>,
    pub earlier: EarlierManifest<'a>,
    /// Whether what applies it removes every setting that it does not name, as Strimzi's operator does.
    pub removes_others: bool,
    pub applier: Applier,
    /// The acceptances that the resource itself has stored as spent.
    pub spent: &'a [String],
}

impl ManifestVersion<'_> {
    /// Readers of a cluster can be invisible, so there may be some although none is known.
    pub fn readers(&self) -> ReadersPolicy {
        let declared = self.topic.spec.readers.as_ref();
        ReadersPolicy {
            when_none: declared
                .and_then(|readers| readers.when_none)
                .unwrap_or(WhenNone::Refuse),
            ..self.desired.readers.clone()
        }
    }
}

/// The policy of a topic on a Kafka cluster that declares none.
pub fn default_readers() -> ReadersPolicy {
    ReadersPolicy {
        when_none: WhenNone::Refuse,
        ..ReadersPolicy::default()
    }
}

/// The verdict on a manifest that is applied. What would be a condition of its Topic is a verdict.
///
/// # Errors
/// The cluster cannot be asked.
pub async fn declared<C: ClusterClient>(
    planner: &TopicPlanner<'_, C>,
    manifest: AppliedManifest<'_>,
) -> Result<Verdict, StorageError> {
    let AppliedManifest { now, earlier, .. } = manifest;
    let name = now.topic.topic_name();
    let mut desired = DesiredTopic {
        readers: now.readers(),
        ..now.desired.clone()
    };
    let spent = [&planner.state.published.spent_acceptances(name), manifest.spent].concat();
    desired.accept_loss.take_if(|text| spent.contains(text));
    let was = match earlier {
        EarlierManifest::Was(was) => Some(was),
        EarlierManifest::Unknown | EarlierManifest::Absent => None,
    };
    let mut policy = was.map_or_else(
        || default_readers().into(),
        |was| TopicPolicy {
            readers: was.readers(),
            ..was.desired.into()
        },
    );
    if manifest.removes_others {
        // A KafkaTopic has no such field, so no change of it is shown.
        policy.deletion_policy = desired.deletion_policy;
    }
    // What an operator would have stored after applying the earlier version, and what one publishes that it has.
    let published = published_keys(planner.state, name, &desired).filter(|_| !manifest.removes_others);
    let keys = was.iter().flat_map(|was| was.desired.config.keys());
    let keys = keys.chain(published.into_iter().flatten()).cloned().collect();
    let owner = was.map(|was| was.desired).or(published.and(Some(&desired)));
    let record = TopicRecord::new(owner.and_then(|of| of.owner.clone()), policy, keys);
    let earlier_name = was.map_or(name, |was| was.topic.topic_name());
    let known = KnownSpec {
        record: &record,
        has_policies: !matches!(earlier, EarlierManifest::Unknown),
        removes_others: manifest.removes_others,
        renamed_from: (earlier_name != name).then_some(earlier_name),
        applier: manifest.applier,
    };
    let verdict = planner.plan(&Arc::from(name), known, &desired).await;
    let mut verdict = preview::if_paused(now.topic, verdict.or_else(condition)?);
    if !known.has_policies && !manifest.removes_others && !verdict.topic_id.is_empty() {
        note_policies(&mut verdict, record.policy(), &desired);
    }
    let accepted_loss = AcceptedLoss::of_declared(&desired);
    if manifest.removes_others {
        accepted_loss.offer_on_kafka_topic(now.topic, &spent, &mut verdict);
    } else if manifest.applier == Applier::Command {
        accepted_loss.offer_once(now.topic, &spent, &mut verdict);
    } else {
        note_acceptance(planner.state, &accepted_loss, now.topic, &mut verdict);
    }
    Ok(verdict)
}

/// The settings that a running manager has set for this very Topic, and resets once the manifest lacks them. Other
/// clients can write an entry, so none counts where `tidemark apply` would go on to change the topic.
fn published_keys<'a>(
    state: &'a ClusterState,
    topic: &str,
    desired: &DesiredTopic,
) -> Option<&'a BTreeSet<String>> {
    let (entry, owner) = (state.published.manager(topic)?, desired.owner.as_ref()?);
    (!entry.resource.paused && entry.resource.is(owner)).then_some(&entry.owned_keys)
}

/// The verdict on the deletion of the topic of a manifest.
///
/// # Errors
/// The cluster cannot be asked.
pub async fn deleted<C: ClusterClient>(
    planner: &TopicPlanner<'_, C>,
    manifest: ManifestVersion<'_>,
) -> Result<Verdict, StorageError> {
    if let Some(refusal) = planner.unsupported_deletion(manifest.topic.topic_name()).await {
        return Ok(refusal);
    }
    let (accepted_loss, mut readers) = (AcceptedLoss::of_deletion(), manifest.readers());
    let spent = planner
        .state
        .published
        .spent_acceptances(manifest.topic.topic_name());
    if accepted_loss.is_open_on(manifest.topic, &spent) {
        readers.accept_loss();
    }
    let mut verdict = deleted_by_anybody(planner, manifest.topic, &readers).await?;
    note_acceptance(planner.state, &accepted_loss, manifest.topic, &mut verdict);
    Ok(verdict)
}

/// Names the acceptance of a Topic as a way out, or says that a verdict may rest on one that is spent.
fn note_acceptance(state: &ClusterState, accepted_loss: &AcceptedLoss, topic: &Topic, verdict: &mut Verdict) {
    let spent = state.published.spent_acceptances(topic.topic_name());
    accepted_loss.offer_once(topic, &spent, verdict);
    let may_be_lifted = matches!(verdict.reason, Reason::LossAccepted | Reason::NoReadersKnown)
        || (verdict.rests_on_readers() && verdict.verdict != Outcome::Refused);
    let is_published = state.published.manager(topic.topic_name()).is_some();
    if may_be_lifted && !is_published && accepted_loss.is_open_on(topic, &spent) {
        verdict.add_not_checked(format!(
            "whether {ACCEPT_LOSS_ANNOTATION} is spent by a manager, because none that runs has published the topic"
        ));
    }
}

async fn deleted_by_anybody<C: ClusterClient>(
    planner: &TopicPlanner<'_, C>,
    topic: &Topic,
    readers: &ReadersPolicy,
) -> Result<Verdict, StorageError> {
    let (name, owner) = (Arc::from(topic.topic_name()), preview::owner(topic));
    let verdict = planner.deletion(&name, readers, Some(&owner)).await;
    verdict
        .map(|verdict| preview::if_delayed(topic, verdict))
        .or_else(condition)
}

/// The verdict on the deletion of the topic of a KafkaTopic, which accepts a loss by an annotation.
///
/// # Errors
/// The cluster cannot be asked.
pub async fn deleted_kafka_topic<C: ClusterClient>(
    planner: &TopicPlanner<'_, C>,
    manifest: ManifestVersion<'_>,
) -> Result<Verdict, StorageError> {
    if let Some(verdict) = deleted_internal_kafka_topic(manifest.topic) {
        return Ok(verdict);
    }
    let (accepted_loss, mut desired) = (AcceptedLoss::of_deletion(), manifest.desired.clone());
    if accepted_loss.is_open_on(manifest.topic, &[]) {
        desired.readers.accept_loss();
    }
    let desired = &desired;
    let readers = ManifestVersion { desired, ..manifest }.readers();
    let mut verdict = deleted_by_anybody(planner, manifest.topic, &readers).await?;
    accepted_loss.offer_on_kafka_topic(manifest.topic, &[], &mut verdict);
    Ok(verdict)
}

/// The verdict on the deletion of a KafkaTopic, if its topic is Kafka's own. No annotation lifts it.
pub(crate) fn deleted_internal_kafka_topic(topic: &Topic) -> Option<Verdict> {
    let mut verdict = internal_deletion(topic.topic_name())?;
    verdict.add_next_step(format!(
        "To remove only the KafkaTopic, first apply it with the annotation {MANAGED_ANNOTATION}: \"false\""
    ));
    Some(verdict)
}

/// Names the policies that are not the defaults: the cluster does not store them, so they may be new.
fn note_policies(verdict: &mut Verdict, defaults: &TopicPolicy, desired: &DesiredTopic) {
    let changes = spec_rules::policy_changes(defaults, desired);
    let fields = changes
        .iter()
        .map(|change| format!("{}: {}", change.key, change.to));
    let fields = fields.collect::<Vec<_>>().join(", ");
    if !fields.is_empty() && verdict.verdict == Outcome::Unchanged {
        verdict.add_not_checked(format!(
            "whether these fields have changed (Kafka does not store them; compare with --base): {fields}"
        ));
    }
}

/// An error that the operator would report as a condition of one Topic.
fn condition(error: PlanError) -> Result<Verdict, StorageError> {
    let error = StorageError::from(error);
    let reason = match error.code() {
        Some(ProblemCode::Invalid) => Reason::Invalid,
        _ if error.not_applied().reason == Reason::Unsupported => Reason::Unsupported,
        // Also a missing permission: the operator has credentials of its own.
        _ => return Err(error),
    };
    Ok(Verdict::blocked(reason, error.to_string()))
}
