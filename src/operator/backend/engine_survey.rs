//! A survey over a control API: that of an engine, of `tidemark run --kafka`, or of the operator.
use std::time::Duration;

use tidemark_core::storage::StorageError;
use tidemark_core::survey::{SurveyPage, SurveyQuery};

use super::engine::ControlClient;

const PATH: &str = "/v1/survey";
/// The longest that a page may take: the first one of a Kafka cluster fetches records.
const PAGE_DEADLINE: Duration = Duration::from_secs(60);

/// All pages of a survey as one.
///
/// # Errors
/// When the storage does not respond, or has no such topic.
pub async fn survey(client: &ControlClient, query: &SurveyQuery) -> Result<SurveyPage, StorageError> {
    let patient = client.clone().with_deadline(PAGE_DEADLINE);
    let mut all: SurveyPage = patient.post(PATH, Some(query)).await?;
    while all.more {
        let after = all.survey.topics.last().map(|topic| topic.name.clone());
        let next = SurveyQuery {
            after,
            ..query.clone()
        };
        all.extend(patient.post(PATH, Some(&next)).await?);
    }
    Ok(all)
}

/// The id of the Kafka cluster for which a control API answers; `None` for an engine, and where it does not say.
pub async fn cluster_id(client: &ControlClient) -> Option<String> {
    // No name of a topic comes after this one, so the page is empty.
    let query = SurveyQuery {
        after: Some("~".to_owned()),
        ..SurveyQuery::default()
    };
    let page: SurveyPage = client.post(PATH, Some(&query)).await.ok()?;
    page.cluster_id
}
