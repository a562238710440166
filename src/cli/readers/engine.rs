//! The readers of an engine.
use tidemark_core::survey::SurveyQuery;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::engine_survey::survey;

use super::PolledRows;

/// Asks once, for these topics or all.
///
/// # Errors
/// When the engine does not answer, or has no such topic.
pub(crate) async fn poll(client: &ControlClient, topics: &[String]) -> anyhow::Result<PolledRows> {
    let query = SurveyQuery {
        topics: topics.to_vec(),
        ..SurveyQuery::default()
    };
    Ok(PolledRows::from_survey(&survey(client, &query).await?.survey))
}
