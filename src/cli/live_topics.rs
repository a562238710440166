//! Topics as they are now, for every command that lists them. A status that is out of date is shown as unknown.
use tidemark_core::contract::TopicList;
use tidemark_core::reason::Reason;
use tidemark_core::storage::inspect::InspectStorage as _;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::engine_survey;
use tidemark_operator::status::storage_view;
use tidemark_resource::conditions::{ConditionStatus, READY, RETENTION_APPLIED};
use tidemark_resource::topic::Topic;

/// Marks the conditions of these types as unknown.
pub(crate) fn mark_unknown(topic: &mut Topic, kinds: &[&str], reason: Reason, why: &str) {
    let conditions = topic
        .status
        .as_mut()
        .and_then(|status| status.conditions.as_mut());
    for condition in conditions.into_iter().flatten() {
        if kinds.contains(&condition.kind.as_str()) {
            condition.status = ConditionStatus::Unknown.text().to_owned();
            condition.reason = reason.to_string();
            condition.message = format!("{why}; the other fields are the last known ones");
        }
    }
}

/// Marks a Topic whose status is about an earlier generation.
pub(crate) fn mark_unobserved_edit(topic: &mut Topic) {
    if let Some(ready) = topic.condition(READY).filter(|_| topic.has_outdated_status()) {
        let why = format!(
            "no operator has observed its last edit or its deletion yet, before which it was {}. If that stays so, check that one runs \
             and watches this namespace",
            ready.reason
        );
        mark_unknown(topic, &[READY, RETENTION_APPLIED], Reason::Progressing, &why);
    }
}

/// The topics of an engine, each as its Topic would show it.
///
/// # Errors
/// When the engine does not answer.
pub(crate) async fn from_engine(client: &ControlClient) -> anyhow::Result<Vec<Topic>> {
    let mut list: TopicList = client.get("/v1/topics").await?;
    // Nothing guards a topic of a Kafka cluster that has no Topic.
    let has_unowned = list.topics.iter().any(|topic| topic.owner.is_none());
    if has_unowned && engine_survey::cluster_id(client).await.is_some() {
        list.topics.retain(|topic| topic.owner.is_some());
    }
    Ok(list.topics.into_iter().map(storage_view::topic).collect())
}

/// The topics behind a control API.
pub(crate) async fn topics_of_engine(client: &ControlClient) -> anyhow::Result<Vec<String>> {
    let topics = client.all_topics().await?.topics.into_iter();
    Ok(topics.map(|topic| topic.name).collect())
}
