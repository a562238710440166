//! Queries that narrow an answer of the control API to what the caller shows. Each may be empty.
use serde::{Deserialize, Serialize};

use super::events::{EngineEvent, EventList};
use super::observed::{ReaderOverview, ReaderOverviews};

/// The most readers that are listed over all topics.
const MOST_READERS: usize = 10_000;
/// The most offsets whose segments are kept apart.
const MOST_APART: usize = 32;

/// Query of `POST /v1/topics/{topic}/plan`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct PlanQuery {
    /// Checks as if it were this time, ms, and no record or commit had come. An earlier time means now.
    pub at_ms: i64,
}

/// Query of `GET /v1/topics/{topic}/readers`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PositionQuery {
    /// Lists positions on this partition only.
    pub partition: Option<i32>,
}

/// Query of `GET /v1/readers`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ReaderQuery {
    /// How many readers to skip.
    pub offset: usize,
    /// How many to list; 10,000 at most, and by default.
    pub limit: Option<usize>,
    /// Whether ignored readers are listed too.
    pub ignored: bool,
}

impl ReaderQuery {
    /// The page of these readers, those closest to a loss first.
    pub fn select(self, mut readers: Vec<ReaderOverview>) -> ReaderOverviews {
        readers.sort_by_cached_key(ReaderOverview::urgency);
        let limit = self.limit.unwrap_or(MOST_READERS).min(MOST_READERS);
        let omitted = readers.len().saturating_sub(self.offset).saturating_sub(limit);
        ReaderOverviews {
            readers: readers.into_iter().skip(self.offset).take(limit).collect(),
            omitted: u32::try_from(omitted).unwrap_or(u32::MAX),
            incomplete: Vec::new(),
        }
    }
}

/// Query of `GET /v1/topics/{topic}/partitions/{n}/segments`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SegmentQuery {
    /// Joins neighbours so that the list has at most this many elements; less than 100 means 100.
    pub limit: Option<usize>,
    /// Up to 32 offsets, separated by commas. A segment that holds one of them is never joined.
    pub apart: String,
}

impl SegmentQuery {
    /// At most `limit` elements, with the segments of these offsets on their own.
    pub fn joined(limit: usize, apart: impl Iterator<Item = i64>) -> Self {
        let apart: Vec<String> = apart.map(|offset| offset.to_string()).collect();
        Self {
            limit: Some(limit),
            apart: apart.join(","),
        }
    }

    /// The offsets of `apart`.
    pub fn offsets(&self) -> impl Iterator<Item = i64> {
        self.apart
            .split(',')
            .take(MOST_APART)
            .filter_map(|offset| offset.parse().ok())
    }
}

/// Query of `GET /v1/events/history`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct EventQuery {
    /// Lists events of this topic only.
    pub topic: Option<String>,
    /// Lists events with a higher sequence number only.
    pub after: Option<u64>,
    /// Lists events with a lower sequence number only.
    pub before: Option<u64>,
    /// Lists only this many, the newest.
    pub limit: Option<usize>,
}

impl EventQuery {
    /// The `events` that match the query. Both they and the result are sorted oldest first.
    pub fn select<'a>(&self, events: impl DoubleEndedIterator<Item = &'a EngineEvent>) -> EventList {
        let matching = events.rev().filter(|event| {
            self.topic.as_ref().is_none_or(|topic| *topic == event.topic)
                && self.after.is_none_or(|after| event.sequence > after)
                && self.before.is_none_or(|before| event.sequence < before)
        });
        let mut events: Vec<_> = matching.take(self.limit.unwrap_or(usize::MAX)).cloned().collect();
        events.reverse();
        EventList { events }
    }
}
