//! The routes of the read-only API for a storage of this process, with the bodies that an engine gives.
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{DefaultBodyLimit, FromRequestParts, Path};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::http::request::Parts;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::{StreamExt as _, stream};
use serde::de::DeserializeOwned;
use tidemark_core::contract::{
    DeleteTopic, DeletionPolicy, DesiredTopic, EventList, EventQuery, ObservedTopic, PositionQuery, Problem,
    ProblemCode, ReaderList, ReaderOverviews, SegmentList, TopicList, TopicOverviews, Verdict,
};
use tidemark_core::storage::{Storage, StorageError};
use tidemark_core::survey::{SurveyPage, SurveyQuery};

use super::MAX_BODY_BYTES;
use tidemark_core::storage::inspect::InspectStorage;

/// How often a stream looks for new events, and shows that it is alive.
const EVENT_INTERVAL: Duration = Duration::from_secs(1);

/// Finds the storage that the parameters of a path name.
pub(super) type FindStorage<S> =
    Arc<dyn Fn(&HashMap<String, String>) -> Result<Arc<S>, StorageError> + Send + Sync>;

/// `/api/v1/…` of one storage, without a check of who asks.
pub fn routes_of<S: Storage + InspectStorage>(storage: Arc<S>) -> Router {
    Router::new().nest("/api", v1_routes_of(storage))
}

/// The routes of one storage as `/v1/…`, as the control API of an engine has them.
pub fn v1_routes_of<S: Storage + InspectStorage>(storage: Arc<S>) -> Router {
    routes(Arc::new(move |_| Ok(Arc::clone(&storage))))
}

/// `/v1/…`.
pub(super) fn routes<S: Storage + InspectStorage>(find: FindStorage<S>) -> Router {
    Router::new()
        .route("/v1/topics", get(topics::<S>))
        .route("/v1/topics/{topic}", get(topic::<S>).delete(plan_deletion::<S>))
        .route("/v1/topics/{topic}/plan", post(plan::<S>))
        .route("/v1/topics/{topic}/readers", get(readers::<S>))
        .route(
            "/v1/topics/{topic}/partitions/{partition}/segments",
            get(segments::<S>),
        )
        .route("/v1/events", get(event_stream::<S>))
        .route("/v1/events/history", get(history::<S>))
        .route("/v1/overview", get(overview::<S>))
        .route("/v1/survey", get(survey::<S>).post(survey_page::<S>))
        .route("/v1/readers", get(all_readers::<S>))
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
        .with_state(find)
}

/// An error as `application/problem+json`.
pub(super) struct ProblemResponse(Box<Problem>);

impl ProblemResponse {
    pub fn new(code: ProblemCode, detail: impl Into<String>) -> Self {
        Self(Box::new(Problem::new(code, detail)))
    }
}

impl From<StorageError> for ProblemResponse {
    fn from(error: StorageError) -> Self {
        match error {
            StorageError::Refused(problem) => Self(problem),
            error => Self(Box::new(Problem {
                reason: Some(error.not_applied().reason),
                ..Problem::new(ProblemCode::Storage, error.to_string())
            })),
        }
    }
}

impl IntoResponse for ProblemResponse {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        (status, [(CONTENT_TYPE, "application/problem+json")], Json(self.0)).into_response()
    }
}

type JsonOrProblem<T> = Result<Json<T>, ProblemResponse>;

/// What a request names.
struct StorageRequest<S> {
    storage: Arc<S>,
    parameters: HashMap<String, String>,
    query: String,
}

impl<S: Send + Sync> FromRequestParts<FindStorage<S>> for StorageRequest<S> {
    type Rejection = ProblemResponse;

    async fn from_request_parts(parts: &mut Parts, find: &FindStorage<S>) -> Result<Self, ProblemResponse> {
        let Path(parameters) = Path::<HashMap<String, String>>::from_request_parts(parts, find)
            .await
            .map_err(|error| ProblemResponse::new(ProblemCode::InvalidRequest, error.body_text()))?;
        Ok(Self {
            storage: find(&parameters)?,
            parameters,
            query: parts.uri.query().unwrap_or_default().to_owned(),
        })
    }
}

impl<S> StorageRequest<S> {
    fn topic(&self) -> &str {
        self.parameters.get("topic").map_or("", String::as_str)
    }

    fn query<T: DeserializeOwned>(&self) -> Result<T, ProblemResponse> {
        serde_urlencoded::from_str(&self.query).map_err(|error| {
            ProblemResponse::new(ProblemCode::InvalidRequest, format!("invalid query: {error}"))
        })
    }

    fn no_topic(&self) -> ProblemResponse {
        ProblemResponse::new(
            ProblemCode::TopicNotFound,
            format!("there is no topic {}", self.topic()),
        )
    }
}

fn parsed<T: DeserializeOwned>(body: &[u8]) -> Result<T, ProblemResponse> {
    serde_json::from_slice(body)
        .map_err(|error| ProblemResponse::new(ProblemCode::InvalidRequest, format!("invalid body: {error}")))
}

async fn topics<S: InspectStorage>(request: StorageRequest<S>) -> JsonOrProblem<TopicList> {
    Ok(Json(request.storage.all_topics().await?))
}

async fn topic<S: Storage>(request: StorageRequest<S>) -> JsonOrProblem<ObservedTopic> {
    let topic = request.storage.observe(request.topic()).await?;
    topic.map(Json).ok_or_else(|| request.no_topic())
}

/// Without a query, what an apply would do; with `atMs`, the console's question about the settings alone.
async fn plan<S: Storage + InspectStorage>(
    request: StorageRequest<S>,
    body: bytes::Bytes,
) -> JsonOrProblem<Verdict> {
    let desired: DesiredTopic = parsed(&body)?;
    let (storage, topic) = (&request.storage, request.topic());
    let verdict = if request.query.is_empty() {
        storage.plan(topic, &desired).await
    } else {
        storage.what_if(topic, &desired, request.query()?).await
    };
    Ok(Json(verdict?))
}

/// What the deletion of a topic would do, whatever the query asks for.
async fn plan_deletion<S: Storage>(request: StorageRequest<S>, body: bytes::Bytes) -> JsonOrProblem<Verdict> {
    let dry_run = DeleteTopic {
        readers: (!body.is_empty()).then(|| parsed(&body)).transpose()?,
        policy: Some(DeletionPolicy::Delete),
        dry_run: true,
        ..DeleteTopic::default()
    };
    Ok(Json(request.storage.delete(request.topic(), &dry_run).await?))
}

async fn readers<S: InspectStorage>(request: StorageRequest<S>) -> JsonOrProblem<ReaderList> {
    let PositionQuery { partition } = request.query()?;
    Ok(Json(request.storage.readers(request.topic(), partition).await?))
}

async fn segments<S: InspectStorage>(request: StorageRequest<S>) -> JsonOrProblem<SegmentList> {
    let partition = request
        .parameters
        .get("partition")
        .and_then(|number| number.parse().ok());
    let partition = partition
        .ok_or_else(|| ProblemResponse::new(ProblemCode::InvalidRequest, "a partition is a number"))?;
    let query = request.query()?;
    Ok(Json(
        request
            .storage
            .segments(request.topic(), partition, &query)
            .await?,
    ))
}

async fn overview<S: InspectStorage>(request: StorageRequest<S>) -> JsonOrProblem<TopicOverviews> {
    let query = request.query()?;
    Ok(Json(request.storage.overview(&query).await?))
}

async fn all_readers<S: InspectStorage>(request: StorageRequest<S>) -> JsonOrProblem<ReaderOverviews> {
    let query = request.query()?;
    Ok(Json(request.storage.all_readers(query).await?))
}

async fn survey<S: InspectStorage>(request: StorageRequest<S>) -> Result<Response, ProblemResponse> {
    Ok(Json(request.storage.survey().await?.as_deref()).into_response())
}

async fn survey_page<S: InspectStorage>(
    request: StorageRequest<S>,
    body: bytes::Bytes,
) -> JsonOrProblem<SurveyPage> {
    let query: SurveyQuery = parsed(&body)?;
    let page = request.storage.survey_page(&query).await?;
    page.map(Json)
        .ok_or_else(|| ProblemResponse::new(ProblemCode::RouteNotFound, "this storage has no survey"))
}

async fn history<S: InspectStorage>(request: StorageRequest<S>) -> JsonOrProblem<EventList> {
    let query = request.query()?;
    Ok(Json(request.storage.events(&query).await?))
}

/// What is added to the history from now on, with its sequence numbers. It ends with the storage.
async fn event_stream<S: InspectStorage>(request: StorageRequest<S>) -> Result<Response, ProblemResponse> {
    let newest = EventQuery {
        limit: Some(1),
        ..EventQuery::default()
    };
    let last = request.storage.events(&newest).await?.events.pop();
    let start = (Arc::downgrade(&request.storage), last.map(|event| event.sequence));
    let batches = stream::unfold(start, |(storage, after)| async move {
        tokio::time::sleep(EVENT_INTERVAL).await;
        let query = EventQuery {
            after,
            ..EventQuery::default()
        };
        let events = storage.upgrade()?.events(&query).await.ok()?.events;
        let after = events.last().map(|event| event.sequence).or(after);
        Some((stream::iter(events), (storage, after)))
    });
    let events = batches.flatten().map(|event| {
        let data = serde_json::to_string(&event)?;
        Ok::<_, serde_json::Error>(Event::default().id(event.sequence.to_string()).data(data))
    });
    let alive = KeepAlive::new().interval(EVENT_INTERVAL);
    Ok(Sse::new(events).keep_alive(alive).into_response())
}
