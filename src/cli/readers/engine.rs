//! The readers of an engine.
use tidemark_core::survey::SurveyQuery;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::engine_survey::survey;

use super::{PolledRows, ReaderRow};

/// Asks once, for these topics or all.
///
/// # Errors
/// When the engine does not answer, or has no such topic.
pub async fn poll(client: &ControlClient, topics: &[String]) -> anyhow::Result<Vec<ReaderRow>> {
    Ok(poll_rows(client, topics).await?.rows)
}

/// The same with what could not be read.
///
/// # Errors
/// As [`poll`].
pub async fn poll_rows(client: &ControlClient, topics: &[String]) -> anyhow::Result<PolledRows> {
    let query = SurveyQuery {
        topics: topics.to_vec(),
        ..SurveyQuery::default()
    };
    Ok(PolledRows::from_survey(&survey(client, &query).await?.survey))
}
