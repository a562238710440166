//! The ages of the next records in a survey, and what may be spent on them.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::survey::{PositionSurvey, Survey, TopicSurvey, UnknownCause};

use crate::observe::next_records::{NextRecord, NextRecords, UnreadFrom};
use crate::observe::positions::unread_from;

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
    pub(super) fn searches(self) -> usize {
        match self {
            Self::Command => 60,
            Self::Request => 24,
            Self::Poll => 8,
        }
    }

    /// The bytes that are fetched to find out when the cleaner could reach the readers that stand still.
    pub(super) fn tombstone_search_bytes(self) -> i64 {
        match self {
            Self::Command | Self::Request => 32 << 20,
            Self::Poll => 4 << 20,
        }
    }
}

pub(super) fn names(survey: &Survey) -> BTreeSet<&str> {
    survey.topics.iter().map(|topic| topic.name.as_str()).collect()
}

/// The positions that have a next record.
pub(super) fn unread(survey: &Survey) -> Vec<UnreadFrom> {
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
