//! A [`Survey`] over a control API: that of an engine, of `tidemark run --kafka`, or of the operator.
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use tidemark_core::contract::{
    ObservedReader, ObservedTopic, ProblemCode, ReaderList, ReaderPosition, TopicList,
};
use tidemark_core::survey::{
    NoSafeValue, PositionSurvey, ReaderSurvey, Survey, SurveyPage, SurveyQuery, TopicSurvey, UnknownCause,
};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};

use super::engine::{ControlClient, segment};
use super::inspect::ClusterSurvey;
use super::storage::StorageError;

const PATH: &str = "/v1/survey";
/// The longest that a page may take: the first one of a Kafka cluster fetches records.
const PAGE_DEADLINE: Duration = Duration::from_secs(60);
/// Topics that are requested at a time from an engine of an earlier release.
const MAX_CONCURRENT_TOPICS: usize = 8;

/// All pages of a survey as one.
///
/// # Errors
/// When the storage does not respond, or has no such topic.
pub async fn survey(client: &ControlClient, query: &SurveyQuery) -> Result<SurveyPage, StorageError> {
    let patient = client.clone().with_deadline(PAGE_DEADLINE);
    let mut all: SurveyPage = match patient.post(PATH, Some(query)).await {
        Err(error) if error.code() == Some(ProblemCode::MethodNotAllowed) => {
            return of_earlier_cluster(&patient, query).await;
        }
        Err(error) if lacks_route(&error) => return of_earlier_engine(client, query).await,
        first => first?,
    };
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

/// The read-only API of an operator answers without a problem document.
fn lacks_route(error: &StorageError) -> bool {
    error.code() == Some(ProblemCode::RouteNotFound)
        || matches!(error, StorageError::Unreachable(answer) if answer.starts_with("404"))
}

/// `tidemark run --kafka` of 0.2.0 serves one survey of all topics, and takes no query.
async fn of_earlier_cluster(client: &ControlClient, query: &SurveyQuery) -> Result<SurveyPage, StorageError> {
    let ClusterSurvey {
        cluster_id,
        mut survey,
        ..
    } = client.get(PATH).await?;
    if let Some(missing) = query.topics.iter().find(|topic| survey.topic(topic).is_none()) {
        let detail = format!("there is no topic {missing}");
        return Err(StorageError::refused(ProblemCode::TopicNotFound, detail));
    }
    survey.topics.retain(|topic| query.selects(&topic.name));
    if !query.ignored.is_empty() || query.trim_older_than_ms.is_some() {
        let problem =
            "the server is of an earlier release: --ignore-group and --trim-older-than have no effect";
        survey.problems.push(problem.to_owned());
    }
    Ok(SurveyPage {
        cluster_id: Some(cluster_id),
        survey,
        more: false,
    })
}

/// An engine before 0.3.0 is asked for each topic and partition.
async fn of_earlier_engine(client: &ControlClient, query: &SurveyQuery) -> Result<SurveyPage, StorageError> {
    let now_ms = SystemClock::new().wall_ms();
    let mut topics = observed(client, &query.topics).await?;
    topics.sort_by(|one, other| one.name.cmp(&other.name));
    topics.dedup_by(|one, other| one.name == other.name);
    let surveys = stream::iter(topics).map(|observed| earlier_topic(client, observed, query, now_ms));
    let surveys: Vec<Survey> = surveys.buffered(MAX_CONCURRENT_TOPICS).try_collect().await?;
    let mut all = SurveyPage::default();
    all.survey.at_ms = now_ms;
    surveys.into_iter().for_each(|survey| all.survey.extend(survey));
    Ok(all)
}

async fn observed(client: &ControlClient, names: &[String]) -> Result<Vec<ObservedTopic>, StorageError> {
    if names.is_empty() {
        return Ok(client.get::<TopicList>("/v1/topics").await?.topics);
    }
    let named = stream::iter(names.to_vec())
        .map(|name: String| async move { client.get(&format!("/v1/topics/{}", segment(&name))).await });
    named.buffered(MAX_CONCURRENT_TOPICS).try_collect().await
}

async fn earlier_topic(
    client: &ControlClient,
    observed: ObservedTopic,
    query: &SurveyQuery,
    now_ms: i64,
) -> Result<Survey, StorageError> {
    let path = format!("/v1/topics/{}", segment(&observed.name));
    let list: ReaderList = client.get(&format!("{path}/readers")).await?;
    let readers = list.readers.into_iter().map(|one| earlier_reader(one, &observed));
    let mut topic = TopicSurvey::of_engine(&observed, readers.collect(), query);
    if !list.incomplete.is_empty() {
        topic.lowest_safe_ms = Err(NoSafeValue::IncompleteReaders);
    } else if query.advice {
        let mut logs = Vec::new();
        for partition in topic.partitions_to_list() {
            let segments = format!("{path}/partitions/{partition}/segments?limit=100");
            logs.push((partition, client.get(&segments).await?));
        }
        topic.advise(&observed, &logs, query, now_ms);
    }
    Ok(Survey {
        topics: vec![topic],
        incomplete: list.incomplete,
        ..Survey::default()
    })
}

fn earlier_reader(observed: ObservedReader, topic: &ObservedTopic) -> ReaderSurvey {
    let positions = observed.positions.iter().map(|one| earlier_position(one, topic));
    let is_live = observed
        .state
        .as_deref()
        .is_some_and(|state| !matches!(state, "Empty" | "Dead"));
    ReaderSurvey {
        positions: positions.collect(),
        kind: observed.kind,
        name: observed.name,
        required: false,
        expires_after_ms: None,
        live: observed.kind.is_group().then_some(is_live),
        state: observed.state,
        members: observed.members,
        clients: observed.clients,
        at_risk: observed.at_risk,
        ignored: observed.ignored,
    }
}

/// Such an engine has the cause of an unknown figure only in words.
fn earlier_position(one: &ReaderPosition, topic: &ObservedTopic) -> PositionSurvey {
    let log = usize::try_from(one.partition).ok();
    let log = log.and_then(|index| topic.partitions.get(index));
    let is_offline = log.is_some_and(|log| log.log_start < 0);
    let unknown = match one.unknown.clone() {
        Some(why) if is_offline => Some(UnknownCause::Offsets(why)),
        Some(why) if one.position.is_some() => Some(UnknownCause::NextRecord(why)),
        Some(why) if why == UnknownCause::NoCommit.to_string() => Some(UnknownCause::NoCommit),
        Some(why) => Some(UnknownCause::Position(why)),
        None => one.position.is_none().then_some(UnknownCause::NoCommit),
    };
    PositionSurvey {
        partition: one.partition,
        position: one.position,
        lag: one.lag,
        unread: one
            .lag
            .or(log.map(|log| log.high_watermark - log.log_start))
            .unwrap_or(0),
        behind_ms: one.behind_ms,
        headroom_ms: one.headroom_ms,
        headroom_bytes: one.headroom_bytes,
        lost: one.already_lost,
        kept_bytes: one.kept_bytes,
        is_age_bound: one.is_age_bound,
        unknown: unknown.into_iter().collect(),
        ..PositionSurvey::default()
    }
}
