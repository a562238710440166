//! One page of the list of topics: `GET /v1/overview`. Its size does not depend on the number of topics.
use serde::{Deserialize, Serialize};

use super::observed::{ObservedTopic, ReaderOverview};
use crate::names::matches;

/// The most topics of one page.
const MOST_TOPICS: usize = 100;
/// The longest name of a topic, bytes.
const LONGEST_NAME: usize = 249;
/// The Jaro-Winkler similarity above which two names are similar.
const SIMILAR_ABOVE: f64 = 0.7;

/// How topics are sorted. Equal ones are sorted by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum TopicOrder {
    /// Topics with a pending change first, then by least headroom.
    #[default]
    Headroom,
    /// Largest lag first.
    Lag,
    /// Largest first.
    Size,
    Name,
    /// Topics whose name is most similar to the search text first; the name need not contain it.
    Similarity,
}

/// Query of `GET /v1/overview`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TopicQuery {
    /// Part of a name, in any case.
    pub q: String,
    pub sort: TopicOrder,
    /// How many topics to skip.
    pub offset: usize,
    /// How many to list; 100 at most, and by default.
    pub limit: Option<usize>,
}

/// What topics are sorted by. Only the figure that the order needs is asked for.
pub trait TopicFigures {
    fn name(&self) -> &str;
    fn is_pending(&self) -> bool;
    /// Bytes of all partitions.
    fn size_bytes(&self) -> i64;
    /// The readers that count.
    fn readers(&self) -> Vec<ReaderOverview>;
}

/// Whether `search` is a part of `name`, in any case; `*` stands for any characters.
pub fn is_found_by(search: &str, name: &str) -> bool {
    matches(&format!("*{}*", search.to_lowercase()), &name.to_lowercase())
}

impl TopicQuery {
    /// The topics of the page, and the number of all that match. `topics` is sorted by name.
    pub fn select<T: TopicFigures>(&self, topics: impl Iterator<Item = T>) -> (Vec<T>, usize) {
        if self.q.len() > LONGEST_NAME {
            return (Vec::new(), 0);
        }
        let wanted = self.q.to_ascii_lowercase();
        let ranked = topics.filter_map(|topic| Some((self.rank(&wanted, &topic)?, topic)));
        let mut ranked: Vec<(i64, T)> = ranked.collect();
        ranked.sort_by_key(|(rank, _)| *rank);
        let matching = ranked.len();
        let limit = self.limit.unwrap_or(MOST_TOPICS).min(MOST_TOPICS);
        let page = ranked.into_iter().skip(self.offset).take(limit);
        (page.map(|(_, topic)| topic).collect(), matching)
    }

    /// Lower comes first; `None` for a topic that does not match.
    fn rank(&self, wanted: &str, topic: &impl TopicFigures) -> Option<i64> {
        let name = || topic.name().to_ascii_lowercase();
        match self.sort {
            TopicOrder::Similarity => {
                let similarity = strsim::jaro_winkler(&name(), wanted);
                (similarity > SIMILAR_ABOVE).then_some((similarity * -1e6) as i64)
            }
            _ if !wanted.is_empty() && !is_found_by(wanted, topic.name()) => None,
            TopicOrder::Headroom => {
                let least = topic
                    .readers()
                    .iter()
                    .filter_map(|reader| reader.headroom_ms)
                    .min();
                let first = if topic.is_pending() { i64::MIN } else { 0 };
                Some(first.saturating_add(least.unwrap_or(i64::MAX)))
            }
            TopicOrder::Lag => {
                let lag = topic.readers().iter().map(|reader| reader.lag).max();
                Some(lag.unwrap_or(0).saturating_neg())
            }
            TopicOrder::Size => Some(topic.size_bytes().saturating_neg()),
            TopicOrder::Name => Some(0),
        }
    }
}

/// A topic in short.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TopicOverview {
    /// The topic with one partition: that on which a reader has least headroom. Of the readers of `trim` it has
    /// the slowest. It has no access rules, but for the first one if they keep its Topic from being ready.
    pub topic: ObservedTopic,
    pub partition_count: i32,
    /// Bytes of all partitions.
    pub size_bytes: i64,
    /// The position of that reader on that partition.
    pub position: Option<i64>,
    /// The fewest bytes that may arrive before a reader loses a record; `None` = any number.
    pub headroom_bytes: Option<i64>,
    /// Base offsets of evenly spaced segments of that partition; empty where segments are not known.
    pub base_offsets: Vec<i64>,
}

impl TopicOverview {
    /// Sums up a topic that has these readers.
    pub fn new(mut topic: ObservedTopic, readers: &[ReaderOverview]) -> Self {
        let sizes = topic.partitions.iter().map(|partition| partition.size_bytes);
        let (size_bytes, partition_count) = (sizes.fold(0, i64::saturating_add), topic.partition_count());
        let first = readers.iter().min_by_key(|reader| reader.rank());
        let shown = first.map_or(0, |reader| reader.partition);
        // The condition `Ready` follows from the overview too, and one rule is enough for that.
        let shown_rules = usize::from(topic.unenforced_access().is_some());
        topic.access.truncate(shown_rules);
        topic.partitions.retain(|one| one.partition == shown);
        topic
            .in_force
            .partition_config
            .retain(|one| one.partition == shown);
        if let Some(trim) = &mut topic.trim {
            trim.partitions.retain(|one| one.partition == shown);
            trim.readers.truncate(1);
        }
        if let Some(pending) = &mut topic.pending {
            pending.partition_config.retain(|one| one.partition == shown);
            pending.verdict.partitions.retain(|one| one.partition == shown);
            pending.verdict.in_force.clone_from(&topic.in_force);
        }
        topic.readers.least_headroom_ms = first.and_then(|reader| reader.headroom_ms);
        Self {
            topic,
            partition_count,
            size_bytes,
            position: first.and_then(|reader| reader.position),
            headroom_bytes: readers.iter().filter_map(|reader| reader.headroom_bytes).min(),
            base_offsets: Vec::new(),
        }
    }
}

/// Body of `GET /v1/overview`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct TopicOverviews {
    /// The topics of the page.
    pub topics: Vec<TopicOverview>,
    /// Topics of the page that cannot be observed: name and cause.
    pub unavailable: Vec<(String, String)>,
    /// The number of all topics.
    pub total: usize,
    /// How many of them match the query.
    pub matching: usize,
    /// How many of all have a pending change.
    pub pending: usize,
    /// Why a reader or its headroom may be missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub incomplete: Vec<String>,
}
