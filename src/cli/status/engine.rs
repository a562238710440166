//! The overdue deletions that an engine reports.
use tidemark_core::contract::{NotApplied, ObservedTopic, OwnedTopic, PendingChange};
use tidemark_core::reason::Reason;
use tidemark_core::text::without_topic;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_resource::overdue_deletion::OverdueDeletion;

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
