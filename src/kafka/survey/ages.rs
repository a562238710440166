//! The ages of the next records in a survey, and what may be spent on them.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::ReadersPolicy;
use tidemark_core::survey::{PositionSurvey, Survey, TopicSurvey, UnknownCause};
use tidemark_kafka_client::{ClusterClient, TopicPartition};

use super::{SurveyRequest, Surveyor, others};
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::memory::LogMemory;
use crate::observe::next_records::{NextRecord, NextRecords, UnreadFrom};
use crate::observe::positions::{self, unread_from};
use crate::observe::state::ClusterState;

/// The bytes of records that the first poll may fetch, and each later one on average.
const FIRST_POLL_BYTES: i64 = 4 << 20;
const POLL_BYTES: i64 = 512 << 10;

/// Who waits for a survey, which decides what it spends on exact ages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SurveyPace {
    /// A command: it takes the time that it needs.
    Command,
    /// A page or a route of a process that also guards: it fetches for a few seconds.
    Request,
    /// Each poll: it also fetches few bytes.
    Poll,
}

impl SurveyPace {
    /// The searches by time that each broker gets at most.
    fn searches(self) -> usize {
        match self {
            Self::Command => 60,
            Self::Request => 24,
            Self::Poll => 8,
        }
    }

    /// The bytes that are fetched to find the ends of segments.
    pub(super) fn segment_search_bytes(self) -> i64 {
        match self {
            Self::Command => 256 << 20,
            Self::Request => 32 << 20,
            Self::Poll => 0,
        }
    }
}

impl Surveyor {
    pub(super) fn fetch_limit<'a, C: ClusterClient>(
        &self,
        client: &'a C,
        pace: SurveyPace,
    ) -> FetchLimit<'a, C> {
        match pace {
            SurveyPace::Command => FetchLimit::patient(client),
            SurveyPace::Request => FetchLimit::brief(client),
            SurveyPace::Poll => {
                // A batch that was larger than the rest of one poll is paid for by the next ones.
                let left = self.memory.lock().poll_bytes_left;
                FetchLimit::brief(client)
                    .of_bytes(left.map_or(FIRST_POLL_BYTES, |left| left.min(0) + POLL_BYTES))
            }
        }
    }

    /// Adds the ages of the next records, and returns why some cannot be fetched. Surveys that run at the same time
    /// each work on a copy of what is known, so that none waits for another.
    pub(super) async fn add_ages(
        &self,
        limit: &FetchLimit<'_, impl ClusterClient>,
        state: &ClusterState,
        request: &SurveyRequest,
        survey: &mut Survey,
        policies: &[ReadersPolicy],
    ) -> Option<String> {
        let client = limit.client;
        let mut known = NextRecords::clone(&self.memory.lock().next_records);
        known.follow(state);
        let compacted = survey.topics.iter().filter(|topic| topic.compacted);
        known.follow_compaction(compacted.map(|topic| topic.name.as_str()), survey.at_ms);
        let (most, progress) = (request.max_fetches, &self.progress);
        Box::pin(known.fetch(limit, &names(survey), &unread(survey), most, progress)).await;
        // An application may have committed since the poll, and purged what it has read.
        let purged = known.out_of_range();
        if !purged.is_empty() {
            let is_purged = |topic: &str, one: &PositionSurvey| {
                purged.contains(&TopicPartition::new(&Arc::from(topic), one.partition))
            };
            Box::pin(positions::read_again(client, survey, policies, is_purged)).await;
            Box::pin(known.fetch(limit, &names(survey), &unread(survey), most, progress)).await;
        }
        let searches = request.pace.searches();
        Box::pin(known.search(client, (&names(survey), &unread(survey)), survey.at_ms, searches)).await;
        for topic in &mut survey.topics {
            add_next_records(topic, &known, survey.at_ms);
        }
        let known = {
            let last = &mut self.memory.lock().next_records;
            known.add_compacted(last);
            *last = Arc::new(known);
            Arc::clone(last)
        };
        if let Some(memory) = LogMemory::of(client) {
            *memory.next_records.lock() = Arc::clone(&known);
        }
        let Some((TopicPartition { topic, partition }, error)) = known.failures.first_key_value() else {
            return client
                .fetch_quota()
                .map(|quota| format!("ages are bounds: {quota}"));
        };
        let others = others(known.failures.len() - 1);
        Some(format!(
            "records of {topic}, partition {partition}{others} cannot be fetched, so a headroom may be unknown: {error}"
        ))
    }
}

fn names(survey: &Survey) -> BTreeSet<&str> {
    survey.topics.iter().map(|topic| topic.name.as_str()).collect()
}

/// The positions that have a next record.
fn unread(survey: &Survey) -> Vec<UnreadFrom> {
    let mut unread = Vec::new();
    for topic in &survey.topics {
        let name: Arc<str> = Arc::from(topic.name.as_str());
        for position in topic.readers.iter().flat_map(|reader| &reader.positions) {
            unread.extend(unread_from(&name, &topic.partitions, position));
        }
    }
    unread
}

/// Adds to each position on a topic what is `known` of its next record.
pub(crate) fn add_next_records(topic: &mut TopicSurvey, known: &NextRecords, now_ms: i64) {
    let name: Arc<str> = Arc::from(topic.name.as_str());
    for position in topic.readers.iter_mut().flat_map(|reader| &mut reader.positions) {
        if let Some(from) = unread_from(&name, &topic.partitions, position) {
            add_next_record(position, known, &from, now_ms);
        }
    }
}

/// Adds the age of the next record, and takes what is known to be no record off the lag.
fn add_next_record(position: &mut PositionSurvey, known: &NextRecords, from: &UnreadFrom, now_ms: i64) {
    let (unread, unknown) = match known.get(from) {
        Some(NextRecord::NothingBelow(_)) => (0, None),
        Some(NextRecord::Stamped { at, gaps, .. }) => {
            position.set_ages(at.record_ms, at.batch_ms, now_ms);
            position.is_age_bound = known.is_bound(from);
            let unknown = (at.batch_ms < 0).then(|| "it has no timestamp".to_owned());
            (position.unread.saturating_sub(gaps).max(1), unknown)
        }
        None => {
            let failure = known.failures.get(&from.partition);
            let why = failure.map_or_else(|| "it has not been fetched yet".to_owned(), ToString::to_string);
            (position.unread, Some(why))
        }
    };
    position.open_transaction = position.position.and_then(|_| known.open_transaction(from));
    position.unread = unread;
    position.lag = position.lag.map(|_| unread);
    position.unknown.extend(unknown.map(UnknownCause::NextRecord));
}
