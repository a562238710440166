//! A KafkaTopic as the guard checks it, and the verdict where it cannot.
use kube::ResourceExt as _;
use kube::api::DynamicObject;
use tidemark_core::contract::{DeclaredReader, NotApplied, OnLoss, ReadersPolicy, Verdict};
use tidemark_core::reason::Reason;
use tidemark_resource::accepted_loss::{ACCEPT_LOSS_ANNOTATION, AcceptedLoss};
use tidemark_resource::bounded::{Readable as _, UNREADABLE};
use tidemark_resource::desired::{self, Violation};
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::manifest::ValidationError;
use tidemark_resource::reader_rules::TopicDefaults;
use tidemark_resource::strimzi::hold::HELD;
use tidemark_resource::strimzi::kafka_topic::{self, MANAGED_ANNOTATION, READERS_ANNOTATION, StrimziTopic};
use tidemark_resource::strimzi::lifetime_annotations::{
    MAX_AGE_ANNOTATION, READ_FOR_ANNOTATION, TRIM_ANNOTATION,
};
use tidemark_resource::topic::Topic;

use super::{api, denials, reports};

/// Errors of one KafkaTopic that are named.
const MAX_ERRORS: usize = 5;

/// Why a KafkaTopic cannot be checked until it or its KafkaCluster is edited.
#[derive(Debug, Clone, thiserror::Error)]
pub enum InvalidKafkaTopic {
    /// Its KafkaCluster does not fit the definition.
    #[error("{}", .0.message)]
    UnreadableCluster(NotApplied),
    /// The KafkaTopic does not fit its own definition.
    #[error("{0}")]
    Unreadable(String),
    #[error("{}", listed(.0.iter().map(|error| format!("{}: {}", error.field, error.message))))]
    Fields(Vec<ValidationError>),
    /// The KafkaTopic weakens the readers that its KafkaCluster binds.
    #[error("{0}")]
    WeakensBinding(String),
    /// Its readers are invalid together with those of its KafkaCluster.
    #[error("{}", listed(.violations.iter().map(|violation| format!("KafkaCluster {cluster}: {violation}"))))]
    Defaults {
        cluster: String,
        violations: Vec<Violation>,
    },
}

/// Reads a KafkaTopic, with `spec.readers` of its cluster under its own readers.
pub(crate) fn read(
    object: &DynamicObject,
    cluster: &KafkaCluster,
) -> Result<StrimziTopic, InvalidKafkaTopic> {
    cluster
        .check_readable()
        .map_err(InvalidKafkaTopic::UnreadableCluster)?;
    if let Some(errors) = object.unreadable() {
        return Err(InvalidKafkaTopic::Unreadable(errors.to_owned()));
    }
    let namespace = object.namespace().unwrap_or_default();
    let mut read = kafka_topic::read(&api::json(object), &namespace).map_err(InvalidKafkaTopic::Fields)?;
    add_defaults(&mut read.topic, &mut read.desired.readers, cluster)?;
    if let Some(trim) = read
        .desired
        .trim
        .as_mut()
        .filter(|_| cluster.binds_readers_in(Some(&namespace)))
    {
        trim.read_for_ms = None;
    }
    if let Some(remembered) = reports::remembered(object) {
        read.remembered = remembered;
    } else if reports::has_unreadable_memory(object) {
        // A reader from the start blocks every lowering and deletion, and no raise.
        read.desired.readers.declared.push(DeclaredReader {
            name: format!("({})", reports::unreadable_memory()),
            behind_at_most_ms: DeclaredReader::FROM_START,
        });
    }
    Ok(read)
}

/// Puts what its cluster gives a KafkaTopic under the readers of that `topic` and under its `policy`.
///
/// # Errors
/// The KafkaTopic weakens readers that are binding, or the defaults are invalid.
pub fn add_defaults(
    topic: &mut Topic,
    policy: &mut ReadersPolicy,
    cluster: &KafkaCluster,
) -> Result<(), InvalidKafkaTopic> {
    let weakens = |what: &str| InvalidKafkaTopic::WeakensBinding(cluster.binding_message(what));
    if let Some(field) = cluster.weakened_field(topic) {
        return Err(weakens(&format!("{field} in {READERS_ANNOTATION}")));
    }
    let is_bound = cluster.binds_readers_in(topic.metadata.namespace.as_deref());
    if is_bound && topic.annotations().contains_key(ACCEPT_LOSS_ANNOTATION) {
        return Err(weakens(ACCEPT_LOSS_ANNOTATION));
    }
    let defaults = cluster.defaults_for(topic.topic_name());
    if defaults == TopicDefaults::default() {
        return Ok(());
    }
    *topic = defaults.under(topic.clone());
    let merged = desired::policy_of(&topic.spec).map_err(|violations| InvalidKafkaTopic::Defaults {
        cluster: cluster.name_any(),
        violations,
    })?;
    let when_none = topic.spec.readers.as_ref().and_then(|readers| readers.when_none);
    *policy = ReadersPolicy {
        when_none: when_none.unwrap_or(policy.when_none),
        // Strimzi applies no clamp, and only the annotation accepts a loss.
        on_loss: OnLoss::Refuse,
        ..merged
    };
    Ok(())
}

/// As [`read`], without the settings, trim and `maxAge`: a KafkaTopic with an invalid one can be deleted like
/// any other.
pub(crate) fn read_for_deletion(
    object: &DynamicObject,
    cluster: &KafkaCluster,
) -> Result<StrimziTopic, InvalidKafkaTopic> {
    let mut object = object.clone();
    if let Some(spec) = object.data.get_mut("spec").and_then(|spec| spec.as_object_mut()) {
        spec.retain(|field, _| field == "topicName");
    }
    if let Some(fields) = object.data.as_object_mut() {
        fields.remove(UNREADABLE);
    }
    for name in [TRIM_ANNOTATION, READ_FOR_ANNOTATION, MAX_AGE_ANNOTATION] {
        object.annotations_mut().remove(name);
    }
    let mut read = read(&object, cluster)?;
    read.desired.readers.history.awaits_reader = denials::awaits_reader(&object);
    Ok(read)
}

/// Has the check of a spec that is held for want of a reader wait for a required or declared one. `stored` has those
/// limits, or the hold of it.
pub(crate) fn continue_hold(read: &mut StrimziTopic, stored: &DynamicObject) {
    let reason = stored.annotations().get(HELD);
    read.desired.readers.history.awaits_reader =
        reason.is_some_and(|reason| *reason == Reason::NoReadersKnown);
}

fn listed(errors: impl Iterator<Item = String>) -> String {
    errors.take(MAX_ERRORS).collect::<Vec<_>>().join("; ")
}

/// The verdict on a KafkaTopic with these errors.
pub(crate) fn invalid(errors: &InvalidKafkaTopic) -> Verdict {
    Verdict::blocked(Reason::Invalid, format!("invalid: {errors}"))
}

/// The verdict where no check could be made: blocked.
pub(crate) fn unchecked(why: &NotApplied) -> Verdict {
    let message = format!("it cannot be checked: {}", why.message);
    Verdict::blocked(why.reason, message)
}

/// The verdict on a deletion that could not be checked and cannot wait: blocked, with the ways out.
pub(crate) fn unchecked_deletion(why: &NotApplied) -> Verdict {
    let mut verdict = unchecked(why);
    verdict.add_next_step(format!(
        "To keep the topic, annotate the KafkaTopic with {MANAGED_ANNOTATION}: \"false\"; to delete it unchecked, with \
         {ACCEPT_LOSS_ANNOTATION}: \"{}\"",
        AcceptedLoss::of_deletion()
    ));
    verdict
}
