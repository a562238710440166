//! The status of topics as an engine reports it.
use tidemark_core::contract::{NotApplied, ObservedTopic, OwnedTopic, PendingChange, TopicList};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::text::without_topic;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::engine_survey;
use tidemark_operator::resource::overdue_deletion::OverdueDeletion;
use tidemark_operator::resource::topic::Topic;
use tidemark_operator::status::storage_view;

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

/// The overdue deletions of an engine, each with its last verdict. An engine that does not answer is reported
/// with the Topics.
pub(super) async fn overdue_deletions(client: &ControlClient) -> Vec<OverdueDeletion> {
    let mut overdue = Vec::new();
    for OwnedTopic { topic, owner } in client
        .get::<Vec<OwnedTopic>>("/v1/deletions")
        .await
        .unwrap_or_default()
    {
        let found = client
            .get::<ObservedTopic>(&format!("/v1/topics/{topic}"))
            .await
            .ok();
        let why = match found
            .and_then(|found| found.pending)
            .filter(|pending| pending.deletion)
        {
            Some(PendingChange { verdict, .. }) => {
                NotApplied::new(verdict.reason, without_topic(&topic, &verdict.brief()))
            }
            None => NotApplied::new(
                Reason::DeletionUnconfirmed,
                "the operator or `tidemark run` has not asked for its deletion, and says why in its log",
            ),
        };
        overdue.push(OverdueDeletion::new(&topic, &owner, &why));
    }
    overdue
}
