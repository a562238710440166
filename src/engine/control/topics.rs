//! Topics and the pass. Every handler asks the engine on a thread that may wait for the disk.
use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{JsonRejection, PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use tidemark_core::capacity::TopicOnVolume;
use tidemark_core::contract::{
    DeleteTopic, DesiredTopic, OwnedTopic, PassReport, PlanQuery, PositionQuery, ReaderList, ReaderOverviews,
    ReaderQuery, SegmentList, SegmentQuery, TopicList, TopicOverviews, TopicQuery, TrimOnce, TrimmedOnce,
    Verdict,
};
use tidemark_core::decision::under_rules;
use tidemark_core::survey::{SurveyPage, SurveyQuery};

use super::problem::Failure;
use super::{Control, ControlBackend};
use crate::refusal::Refusal;
use crate::upkeep::retention_passes::trim_once;

type JsonResult<T> = Result<Json<T>, Failure>;
type Name = Result<Path<String>, PathRejection>;
pub(super) type Asked<T> = Result<Query<T>, QueryRejection>;
type Desired = Result<Json<DesiredTopic>, JsonRejection>;

async fn run_blocking<T: Send + 'static>(
    control: &Control,
    work: impl FnOnce(&ControlBackend) -> Result<T, Refusal> + Send + 'static,
) -> JsonResult<T> {
    let backend = control.started()?;
    let answer = tokio::task::spawn_blocking(move || work(&backend))
        .await
        .map_err(|error| Failure::internal(error.to_string()))?;
    Ok(Json(answer?))
}

pub(super) async fn list(State(control): State<Control>) -> JsonResult<TopicList> {
    run_blocking(&control, |backend| Ok(backend.observer.observe_all())).await
}

pub(super) async fn overview(
    State(control): State<Control>,
    query: Asked<TopicQuery>,
) -> JsonResult<TopicOverviews> {
    let Query(query) = query?;
    run_blocking(&control, move |backend| Ok(backend.observer.overview(&query))).await
}

pub(super) async fn survey(
    State(control): State<Control>,
    query: Result<Json<SurveyQuery>, JsonRejection>,
) -> JsonResult<SurveyPage> {
    let Json(mut query) = query?;
    run_blocking(&control, move |backend| {
        query.rules.0.extend_from_slice(&backend.rules.lock().rules.0);
        backend.observer.survey(&query)
    })
    .await
}

pub(super) async fn show(State(control): State<Control>, topic: Name) -> JsonResult<TopicOnVolume> {
    let Path(topic) = topic?;
    run_blocking(&control, move |backend| backend.observer.observe(&topic)).await
}

pub(super) async fn apply(
    State(control): State<Control>,
    topic: Name,
    desired: Desired,
) -> JsonResult<Verdict> {
    let (Path(topic), Json(desired)) = (topic?, desired?);
    run_blocking(&control, move |backend| backend.guard.apply(&topic, &desired)).await
}

pub(super) async fn plan(
    State(control): State<Control>,
    topic: Name,
    query: Asked<PlanQuery>,
    desired: Desired,
) -> JsonResult<Verdict> {
    let (Path(topic), Query(query), Json(mut desired)) = (topic?, query?, desired?);
    run_blocking(&control, move |backend| {
        let is_declared = backend
            .topics
            .catalog
            .by_name(&topic)
            .is_some_and(|found| found.record.owner.is_some());
        if desired.owner.is_some() || is_declared {
            return backend.guard.plan(&topic, &desired, query);
        }
        let rules = backend.rules.lock().clone();
        desired.readers = rules.policy(&topic, desired.readers);
        let verdict = backend.guard.plan(&topic, &desired, query)?;
        Ok(under_rules(&rules, &topic, verdict))
    })
    .await
}

pub(super) async fn trim(
    State(control): State<Control>,
    topic: Name,
    request: Result<Json<TrimOnce>, JsonRejection>,
) -> JsonResult<TrimmedOnce> {
    let (Path(topic), Json(mut request)) = (topic?, request?);
    run_blocking(&control, move |backend| {
        let rules = backend.rules.lock().clone();
        if let Some(doubt) = rules.doubt {
            return Err(Refusal::Guarded(
                Verdict::blocked(doubt.reason, doubt.message).into(),
            ));
        }
        request.readers = rules.policy(&topic, request.readers);
        trim_once::trim_once(&backend.passes.trimmer, &topic, &request)
    })
    .await
}

pub(super) async fn delete(
    State(control): State<Control>,
    topic: Name,
    request: Result<Query<DeleteTopic>, QueryRejection>,
    body: Bytes,
) -> JsonResult<Verdict> {
    let (Path(topic), Query(mut request)) = (topic?, request?);
    // The body is optional, whatever the content type says.
    if !body.is_empty() {
        request.readers = Some(Json::from_bytes(&body)?.0);
    }
    run_blocking(&control, move |backend| backend.guard.delete(&topic, &request)).await
}

pub(super) async fn readers(
    State(control): State<Control>,
    topic: Name,
    query: Asked<PositionQuery>,
) -> JsonResult<ReaderList> {
    let (Path(topic), Query(query)) = (topic?, query?);
    run_blocking(&control, move |backend| {
        backend.observer.observe_readers(&topic, query)
    })
    .await
}

/// Lists the readers of all topics.
pub(super) async fn all_readers(
    State(control): State<Control>,
    query: Asked<ReaderQuery>,
) -> JsonResult<ReaderOverviews> {
    let Query(query) = query?;
    run_blocking(&control, move |backend| {
        Ok(backend.observer.observe_all_readers(query))
    })
    .await
}

pub(super) async fn segments(
    State(control): State<Control>,
    path: Result<Path<(String, i32)>, PathRejection>,
    query: Asked<SegmentQuery>,
) -> JsonResult<SegmentList> {
    let (Path((topic, partition)), Query(query)) = (path?, query?);
    run_blocking(&control, move |backend| {
        backend.observer.observe_segments(&topic, partition, &query)
    })
    .await
}

pub(super) async fn pass(State(control): State<Control>) -> JsonResult<PassReport> {
    run_blocking(&control, |backend| Ok(backend.passes.run())).await
}

/// The operator's word that the wall clock is right; then the pass that had waited for it.
pub(super) async fn confirm_clock(State(control): State<Control>) -> JsonResult<PassReport> {
    run_blocking(&control, |backend| Ok(backend.confirm_clock())).await
}

/// The operator's word that the state store is to be used as it is; then the pass that had waited for it.
pub(super) async fn confirm_state(State(control): State<Control>) -> JsonResult<PassReport> {
    run_blocking(&control, |backend| backend.confirm_state()).await
}

pub(super) async fn owned_topics(State(control): State<Control>) -> JsonResult<Vec<OwnedTopic>> {
    run_blocking(&control, |backend| Ok(backend.observer.owned_topics())).await
}

pub(super) async fn due_deletions(State(control): State<Control>) -> JsonResult<Vec<OwnedTopic>> {
    run_blocking(&control, |backend| Ok(backend.guard.due_deletions())).await
}
