//! Fetches what pages show from a storage.
use std::sync::Arc;

use tidemark_core::contract::{
    EventQuery, ObservedPartition, ObservedTopic, PlanQuery, SegmentQuery, TopicOrder, TopicQuery,
};
use tidemark_core::storage::StorageError;
use tidemark_core::storage::inspect::{InspectStorage, StorageSurvey, TopicDeclaration};
use tidemark_core::survey::{DirectorySurvey, SurveyQuery};
use tidemark_operator::status::readiness;
use tidemark_resource::conditions::ConditionStatus;

use super::address::PageAddress;
use super::pages::{self, Page, ROWS, error_pages};
use super::precision::Precision;
use super::storage_view::StorageView;
use super::timeline::MOST_BARS;
use super::topic_view::{TopicView, pending_changes};
use super::what_if::WhatIf;

/// Events on the page of a topic.
const MOST_EVENTS: usize = 8;
/// Names that are suggested for an unknown topic.
const MOST_SIMILAR: usize = 5;

/// The survey of `tidemark topics`, with what the storage says of the Topics. An engine is asked for `only` this topic, if
/// there is one; a Kafka cluster has one survey for each poll.
pub(crate) async fn survey(
    storage: &dyn InspectStorage,
    only: Option<&ObservedTopic>,
) -> Result<Arc<StorageSurvey>, StorageError> {
    if let Some(of_cluster) = storage.survey().await? {
        return Ok(of_cluster);
    }
    let query = SurveyQuery {
        topics: Vec::from_iter(only.map(|topic| topic.name.clone())),
        advice: true,
        ..SurveyQuery::default()
    };
    let observing = async {
        match only {
            Some(topic) => Ok(vec![topic.clone()]),
            None => Ok(storage.all_topics().await?.topics),
        }
    };
    let (page, observed) = futures::try_join!(storage.survey_page(&query), observing)?;
    let survey = page.unwrap_or_default().survey;
    let volume = observed
        .first()
        .map(|topic| (topic.volume.total_bytes, topic.volume.free_bytes));
    Ok(Arc::new(StorageSurvey {
        directories: vec![DirectorySurvey {
            volume: volume.filter(|(total, _)| *total > 0),
            ..DirectorySurvey::of_engine(&survey)
        }],
        declared: observed
            .into_iter()
            .map(|topic| (topic.name.clone(), declaration(topic)))
            .collect(),
        polled_ms: Some(survey.at_ms),
        survey,
        ..StorageSurvey::default()
    }))
}

/// What `tidemark status --control` says of it.
fn declaration(topic: ObservedTopic) -> TopicDeclaration {
    let ready = readiness(&topic);
    let deletion = topic.pending.as_ref().filter(|pending| pending.deletion);
    TopicDeclaration {
        not_ready: (ready.state != ConditionStatus::True).then_some(ready.reason),
        deletion: deletion.map(|pending| pending.verdict.reason),
        changes: pending_changes(&topic),
        owner: topic.owner,
        probation: topic.probation,
        trim: topic.trim,
        max_age: topic.max_age,
    }
}

pub(crate) async fn events(
    storage: &dyn InspectStorage,
    address: &PageAddress,
) -> Result<Page, StorageError> {
    if !storage.records_events() {
        return Ok(error_pages::no_events());
    }
    let query = EventQuery {
        topic: Some(address.get("topic").to_owned()).filter(|topic| !topic.is_empty()),
        after: address.number("after"),
        before: address.number("before"),
        // One more shows whether there are older ones.
        limit: Some(ROWS + 1),
    };
    Ok(pages::events::page(
        &storage.events(&query).await?.events,
        address,
    ))
}

/// The page in the place of a topic that does not exist.
pub(crate) async fn no_topic(
    storage: &dyn InspectStorage,
    name: &str,
    address: &PageAddress,
) -> Result<Page, StorageError> {
    let query = TopicQuery {
        q: name.to_owned(),
        sort: TopicOrder::Similarity,
        offset: 0,
        limit: Some(MOST_SIMILAR),
    };
    Ok(error_pages::no_topic(
        name,
        &storage.overview(&query).await?,
        address,
    ))
}

/// The partition that an address names, or else the first on which a reader blocks a change.
pub(crate) fn partition(topic: &ObservedTopic, address: &PageAddress) -> Option<ObservedPartition> {
    let blocking = topic
        .pending
        .as_ref()
        .and_then(|pending| pending.verdict.readers_at_risk.first());
    let number = match address.get("partition") {
        "" => blocking.map_or(0, |reader| reader.partition),
        asked => asked.parse().ok()?,
    };
    topic
        .partitions
        .iter()
        .find(|one| one.partition == number)
        .cloned()
}

/// Asks the what-if question, and reads the segments and the events.
pub(crate) async fn topic_view(
    source: &dyn InspectStorage,
    storage: StorageView,
    (topic, mut partition): (ObservedTopic, ObservedPartition),
    now_ms: i64,
) -> Result<TopicView, StorageError> {
    let (question, number) = (WhatIf::read(&storage.address), partition.partition);
    let answer = match &question {
        Err(invalid) => Some(Err(invalid.clone())),
        Ok(question) if *question == WhatIf::default() => None,
        Ok(question) => {
            // For "now" the storage uses its own clock.
            let at_ms = if question.later_ms > 0 {
                now_ms.saturating_add(question.later_ms)
            } else {
                0
            };
            let desired = question.desired(&topic, number);
            let verdict = source.what_if(&topic.name, &desired, PlanQuery { at_ms }).await;
            Some(verdict.map_err(|error| error.to_string()))
        }
    };
    // A partition that is offline has no log end, and the page shows why.
    let surveyed = storage
        .surveyed
        .survey
        .topic(&topic.name)
        .and_then(|topic| topic.partition(number));
    if surveyed.is_some_and(|surveyed| surveyed.offsets.is_err()) {
        partition.log_end = -1;
    }
    let query = EventQuery {
        topic: Some(topic.name.clone()),
        limit: Some(MOST_EVENTS),
        ..EventQuery::default()
    };
    let events = source.events(&query).await?.events;
    let mut view = TopicView {
        events: source.records_events().then_some(events),
        segments: (storage.precision == Precision::Exact).then(Default::default),
        question: question.unwrap_or_default(),
        storage,
        topic,
        partition,
        answer,
        now_ms,
    };
    if view.segments.is_some() && view.partition.log_end >= 0 {
        let marked = view.marks().into_iter().map(|(.., offset)| offset);
        let query = SegmentQuery::joined(MOST_BARS, marked.chain(view.borders()));
        view.segments = Some(source.segments(&view.topic.name, number, &query).await?);
    }
    Ok(view)
}
