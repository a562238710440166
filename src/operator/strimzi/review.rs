//! What becomes of a write of a KafkaTopic: pure decisions before and after the check.
use std::sync::Arc;

use kube::ResourceExt as _;
use kube::api::DynamicObject;
use serde_json::Value;
use tidemark_core::contract::{Outcome, SettingChange, Verdict};
use tidemark_core::keys::effects::only_raises;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_resource::accepted_loss::ACCEPT_LOSS_ANNOTATION;
use tidemark_resource::bounded::UNREADABLE;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::strimzi::hold::{self, Annotations, HELD, Pause, VERDICT};
use tidemark_resource::strimzi::is_managed;
use tidemark_resource::strimzi::kafka_topic::{
    CLUSTER_LABEL, MANAGED_ANNOTATION, PAUSE_ANNOTATION, READERS_ANNOTATION, StrimziHandling,
};
use tidemark_resource::strimzi::lifetime_annotations::{
    MAX_AGE_ANNOTATION, MIN_AGE_ANNOTATION, READ_FOR_ANNOTATION, TRIM_ANNOTATION, is_misspelt,
};
use tidemark_resource::strimzi::spec::{KafkaTopicScope, StrimziEffect};

use super::listed::is_held;
use super::{api, check, duplicates};

const STRIMZI_FINALIZER: &str = "strimzi.io/topic-operator";

/// The annotations on which an admission depends. The match condition in `deploy/strimzi/strimzi-webhook.yaml` has
/// the same.
const REVIEWED_ANNOTATIONS: [&str; 9] = [
    MIN_AGE_ANNOTATION,
    PAUSE_ANNOTATION,
    MANAGED_ANNOTATION,
    READERS_ANNOTATION,
    TRIM_ANNOTATION,
    READ_FOR_ANNOTATION,
    MAX_AGE_ANNOTATION,
    ACCEPT_LOSS_ANNOTATION,
    HELD,
];

/// A creation or an update.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KafkaTopicWrite<'a> {
    pub old: Option<&'a DynamicObject>,
    pub new: &'a DynamicObject,
}

/// The answer to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ReviewOutcome {
    /// The KafkaTopic is stored as it is.
    Allow,
    /// The KafkaTopic is stored with these annotations, which make no hold.
    Release(Annotations),
    /// The KafkaTopic is stored with these annotations, which make a hold.
    Hold(Annotations),
    /// The write is refused.
    Deny,
}

/// The Topic Operator that watches a KafkaTopic; `None` without its label.
pub(crate) fn scope(object: &DynamicObject) -> Option<KafkaTopicScope> {
    Some(KafkaTopicScope {
        namespace: object.namespace()?,
        kafka: object.labels().get(CLUSTER_LABEL)?.clone(),
    })
}

/// What Kubernetes does with an object before it removes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Propagation {
    /// Nothing, unless it has a finalizer.
    Background,
    /// The deletion adds a finalizer and sets `deletionTimestamp`, or may do so.
    Other,
}

impl Propagation {
    /// By the `DeleteOptions` of a request. Custom resources are deleted in the background by default.
    pub(crate) fn from_delete_options(options: Option<&Value>) -> Self {
        let is_background = options.is_some_and(|options| {
            let policy = &options["propagationPolicy"];
            options["kind"] == "DeleteOptions"
                && (policy.is_null() || policy == "Background")
                && options["orphanDependents"] != true
        });
        if is_background {
            Self::Background
        } else {
            Self::Other
        }
    }
}

/// Whether a deletion keeps the topic although the KafkaTopic is managed. Strimzi deletes the topic of any that it
/// sees with a `deletionTimestamp`, so the object has to go at once.
pub(crate) fn goes_unnoticed(
    object: &DynamicObject,
    others: &[Arc<DynamicObject>],
    propagation: Propagation,
) -> bool {
    propagation == Propagation::Background
        && object.finalizers().is_empty()
        && was_never_applied(object, others)
}

/// Whether Strimzi never reconciled a KafkaTopic, because it was paused from its creation on or is a duplicate. A
/// Topic Operator that sets no finalizers, as one of the `others` would show, does not tell that.
fn was_never_applied(object: &DynamicObject, others: &[Arc<DynamicObject>]) -> bool {
    let has_finalizer =
        |object: &DynamicObject| object.finalizers().iter().any(|name| name == STRIMZI_FINALIZER);
    let has_topic = |object: &DynamicObject| object.data.pointer("/status/topicId").is_some();
    let mut reconciled = others
        .iter()
        .filter(|other| has_topic(other) && is_managed(&other.metadata));
    let waits = Pause::from_annotations(object.annotations()) != Pause::None
        || duplicates::verdict(object, others.iter().map(AsRef::as_ref)).is_some();
    waits && !has_topic(object) && reconciled.all(|other| has_finalizer(other))
}

/// A verdict that blocks a spec only because it will fail, as one that passes with a warning. A hold would keep a
/// raise from Strimzi, which applies the settings of a spec with too few partitions all the same.
pub(crate) fn unless_harmless(mut verdict: Verdict, is_new_topic: bool) -> Verdict {
    let settings = |value: fn(&SettingChange) -> &String| -> Overrides {
        let changes = verdict.changes.iter();
        changes
            .map(|change| (change.key.clone(), value(change).clone()))
            .collect()
    };
    let raises =
        !verdict.changes.is_empty() && only_raises(&settings(|one| &one.from), &settings(|one| &one.to));
    verdict.allow_for_strimzi(is_new_topic || raises);
    verdict
}

/// Whether deleting this KafkaTopic makes Strimzi delete a topic. One that is terminating has done so.
pub(crate) fn deletes_topic(object: &DynamicObject) -> bool {
    object.metadata.deletion_timestamp.is_none()
        && StrimziHandling::from_object(&api::json(object)).deletes_topic()
}

impl<'a> KafkaTopicWrite<'a> {
    /// Whether it makes Strimzi delete a topic that the deletion, when it was admitted, would have kept.
    pub(crate) fn is_late_deletion(self) -> bool {
        let deleted = |object: &DynamicObject| {
            let handling = StrimziHandling::from_object(&api::json(object));
            handling
                .deletes_topic()
                .then_some((handling.cluster, handling.topic_name))
        };
        self.new.metadata.deletion_timestamp.is_some()
            && deleted(self.new).is_some_and(|topic| self.old.and_then(deleted) != Some(topic))
    }

    /// The answer where Kafka need not be asked.
    pub(crate) fn without_check(self) -> Option<ReviewOutcome> {
        let is_terminating = self.new.metadata.deletion_timestamp.is_some();
        if is_terminating
            || self
                .old
                .is_some_and(|old| self.changes_nothing_since(old) || self.only_holds(old))
        {
            return Some(ReviewOutcome::Allow);
        }
        let is_ignored =
            !is_managed(&self.new.metadata) || Pause::from_annotations(self.new.annotations()) == Pause::User;
        is_ignored.then(|| self.admitted())
    }

    fn changes_nothing_since(self, old: &DynamicObject) -> bool {
        let is_same = |name: &&str| old.annotations().get(*name) == self.new.annotations().get(*name);
        let mut names = self.new.annotations().keys();
        let adds_typo = names.any(|name| !old.annotations().contains_key(name) && is_misspelt(name));
        !adds_typo
            && self.keeps_spec_of(old)
            && scope(old) == scope(self.new)
            && REVIEWED_ANNOTATIONS.iter().all(is_same)
    }

    /// Returns whether the write edits nothing but settings, and deletes nothing sooner than the spec that Strimzi had.
    /// That can be decided without a KafkaCluster.
    pub(crate) fn only_raises_limits(self) -> bool {
        let Some(old) = self.applied_before() else {
            return false;
        };
        let mut rest = self.new.clone();
        if let Some(config) = rest.data.pointer_mut("/spec/config") {
            config.clone_from(&old.data["spec"]["config"]);
        }
        let config = |object| Some(check::read(object, &KafkaCluster::default()).ok()?.desired.config);
        KafkaTopicWrite {
            old: None,
            new: &rest,
        }
        .changes_nothing_since(old)
            && config(old)
                .zip(config(self.new))
                .is_some_and(|(before, after)| only_raises(&before, &after))
    }

    /// Whether it is the leader's hold on a spec that is stored already. That keeps a spec from Strimzi, and needs
    /// no second check.
    fn only_holds(self, old: &DynamicObject) -> bool {
        if Pause::from_annotations(old.annotations()) != Pause::None || !is_held(self.new) {
            return false;
        }
        let mut new = self.new.clone();
        new.metadata.annotations = Some(hold::released(self.new.annotations()));
        KafkaTopicWrite { old: None, new: &new }.changes_nothing_since(old)
    }

    /// The answer where no KafkaCluster guards the KafkaTopic. Nothing can check its spec, so a hold ends only if
    /// its pause alone is removed, which a person does. A tool replaces all annotations, or sets the manifest's.
    pub(crate) fn unguarded(self) -> ReviewOutcome {
        let written = self.new.annotations();
        if Pause::from_annotations(written) == Pause::Hold {
            return ReviewOutcome::Hold(written.clone());
        }
        let is_by_person = written.contains_key(HELD) && !written.contains_key(PAUSE_ANNOTATION);
        match self.old.map(DynamicObject::annotations) {
            Some(before) if Pause::from_annotations(before) == Pause::Hold && !is_by_person => {
                ReviewOutcome::Hold(hold::held_as_before(written, before))
            }
            _ => self.admitted(),
        }
    }

    pub(crate) fn keeps_spec_of(self, old: &DynamicObject) -> bool {
        ["spec", UNREADABLE]
            .iter()
            .all(|field| old.data.get(field) == self.new.data.get(field))
    }

    /// The version before, if Strimzi applies that one to the same topic unless this write goes in.
    pub(crate) fn applied_before(self) -> Option<&'a DynamicObject> {
        let topic = |object| StrimziHandling::from_object(&api::json(object)).topic_name;
        self.old.filter(|old| {
            is_managed(&old.metadata)
                && Pause::from_annotations(old.annotations()) == Pause::None
                && scope(old) == scope(self.new)
                && topic(old) == topic(self.new)
        })
    }

    /// The answer that a verdict comes to.
    pub(crate) fn outcome_of(self, verdict: &Verdict, effect: StrimziEffect) -> ReviewOutcome {
        if !is_blocked(verdict) {
            return self.admitted();
        }
        match effect {
            StrimziEffect::Warn => self.admitted(),
            // As one that cannot be read.
            StrimziEffect::Hold if verdict.reason == Reason::Invalid => ReviewOutcome::Deny,
            StrimziEffect::Deny if !self.is_of_stored_hold() => ReviewOutcome::Deny,
            StrimziEffect::Hold | StrimziEffect::Deny => ReviewOutcome::Hold(self.held(verdict)),
        }
    }

    /// Whether the spec is stored already and only a hold keeps it from Strimzi. It is too late to deny that.
    fn is_of_stored_hold(self) -> bool {
        self.old
            .is_some_and(|old| self.keeps_spec_of(old) && (is_held(old) || is_held(self.new)))
    }

    /// An unchanged spec keeps the text of its hold: figures that move would show as a diff at every apply.
    fn held(self, verdict: &Verdict) -> Annotations {
        let mut annotations = hold::held(self.new.annotations(), verdict);
        let before = self.old.filter(|old| self.keeps_spec_of(old) && is_held(old));
        if let Some(before) = before.map(DynamicObject::annotations)
            && before.get(HELD) == annotations.get(HELD)
            && let Some(text) = before.get(VERDICT)
        {
            annotations.insert(VERDICT.to_owned(), text.clone());
        }
        annotations
    }

    /// The answer that ends a hold, if there is one.
    pub(crate) fn admitted(self) -> ReviewOutcome {
        let released = hold::released(self.new.annotations());
        if released == *self.new.annotations() {
            return ReviewOutcome::Allow;
        }
        ReviewOutcome::Release(released)
    }
}

/// The answer to a deletion. Strimzi deletes the topic of a paused KafkaTopic too, so none can be held.
pub(crate) fn decide_deletion(verdict: &Verdict, effect: StrimziEffect) -> ReviewOutcome {
    if is_blocked(verdict) && effect != StrimziEffect::Warn {
        return ReviewOutcome::Deny;
    }
    ReviewOutcome::Allow
}

/// Strimzi would apply all of a change that is safe only in part.
pub(crate) fn is_blocked(verdict: &Verdict) -> bool {
    matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped)
}

#[cfg(test)]
mod tests;
