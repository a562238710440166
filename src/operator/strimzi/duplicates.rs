//! KafkaTopics that name the same topic. Strimzi applies the oldest, and the next one when that has gone, however long
//! after its admission. So a duplicate is held until then, and is checked when its hold ends.
use kube::ResourceExt as _;
use kube::api::DynamicObject;
use tidemark_core::contract::Verdict;
use tidemark_core::reason::Reason;
use tidemark_resource::strimzi::hold::HELD;
use tidemark_resource::strimzi::is_managed;
use tidemark_resource::strimzi::kafka_topic::MANAGED_ANNOTATION;

use super::review;

pub(crate) fn topic_name(object: &DynamicObject) -> &str {
    let named = object
        .data
        .pointer("/spec/topicName")
        .and_then(|name| name.as_str());
    named.or(object.metadata.name.as_deref()).unwrap_or_default()
}

/// The verdict on a KafkaTopic if one of `others` comes before it.
pub(crate) fn verdict<'a>(
    object: &DynamicObject,
    others: impl IntoIterator<Item = &'a DynamicObject>,
) -> Option<Verdict> {
    let topic = topic_name(object);
    let same_topic = others
        .into_iter()
        .filter(|other| declares_same_topic(object, other));
    let first = same_topic.min_by_key(|other| precedence(other))?;
    let name = first.name_any();
    let message = format!(
        "{topic}: KafkaTopic {name} declares this topic too, and Strimzi applies only that one; this one is checked \
         when that is gone. To hand the topic over, annotate {name} with {MANAGED_ANNOTATION}: \"false\""
    );
    (precedence(first) < precedence(object)).then(|| Verdict::blocked(Reason::Conflict, message))
}

/// The verdict on the deletion of a KafkaTopic if one of `others` still declares its topic, as its successor does
/// after a rename.
pub(crate) fn deletion_verdict<'a>(
    object: &DynamicObject,
    others: impl IntoIterator<Item = &'a DynamicObject>,
) -> Option<Verdict> {
    let mut others = others.into_iter();
    let other = others.find(|other| declares_same_topic(object, other) && review::deletes_topic(other))?;
    let message = format!(
        "{}: deletion blocked: KafkaTopic {} declares this topic too, and Strimzi would delete it with all its \
         records. To keep the topic, first annotate {} with {MANAGED_ANNOTATION}: \"false\"",
        topic_name(object),
        other.name_any(),
        object.name_any()
    );
    Some(Verdict::blocked(Reason::Conflict, message))
}

fn declares_same_topic(object: &DynamicObject, other: &DynamicObject) -> bool {
    topic_name(other) == topic_name(object)
        && other.metadata.name != object.metadata.name
        && is_managed(&other.metadata)
        && review::scope(other) == review::scope(object)
}

/// One that is being created has no version yet. Of two from the same second, the one that is held came later.
fn precedence(object: &DynamicObject) -> impl Ord + use<> {
    (
        object.metadata.resource_version.is_none(),
        object.creation_timestamp(),
        object.annotations().get(HELD).map(String::as_str) == Some(Reason::Conflict.as_str()),
        object.name_any(),
    )
}
