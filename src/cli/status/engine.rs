//! The status of topics as an engine reports it.
use tidemark_core::contract::TopicList;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::storage_view;
use tidemark_operator::resource::topic::Topic;

/// The topics of an engine, each as its Topic would show it.
///
/// # Errors
/// When the engine does not answer.
pub(crate) async fn from_engine(client: &ControlClient) -> anyhow::Result<Vec<Topic>> {
    let list: TopicList = client.get("/v1/topics").await?;
    Ok(list.topics.into_iter().map(storage_view::topic).collect())
}
