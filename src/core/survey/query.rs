//! A survey over the control API: `POST /v1/survey`, which every storage answers.
use serde::{Deserialize, Serialize};

use super::{DirectorySurvey, Survey};
use crate::contract::{IgnoredReader, PolicyRules, ReadersPolicy};
use crate::retention::DEFAULT_OUTAGE_MS;

/// What is to be surveyed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct SurveyQuery {
    /// The topics; all but the internal ones if there is none.
    pub topics: Vec<String>,
    /// Only topics whose name comes after this one, to go on from a page that has `more`.
    pub after: Option<String>,
    /// Whether the lowest safe values and savings are wanted too.
    pub advice: bool,
    /// Groups to leave out, beside those that the resource of a topic ignores.
    pub ignored: Vec<IgnoredReader>,
    /// The `olderThan` whose saving is wanted instead of a proposed one, ms.
    pub trim_older_than_ms: Option<i64>,
    /// How long readers must be able to stop under an advised `retention.ms`, ms; three days without it.
    pub outage_ms: Option<i64>,
    /// Defaults for the guard's settings of each topic, for this survey alone.
    #[serde(skip_serializing_if = "PolicyRules::is_empty")]
    pub rules: PolicyRules,
    /// Whether the log directories of a Kafka cluster are wanted too. One page then has all topics.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub directories: bool,
}

impl SurveyQuery {
    /// The outage that advice allows for, ms.
    pub fn outage_ms(&self) -> i64 {
        self.outage_ms.unwrap_or(DEFAULT_OUTAGE_MS).max(0)
    }

    /// Whether the page is to have this topic.
    pub fn selects(&self, topic: &str) -> bool {
        let is_named = self.topics.is_empty() || self.topics.iter().any(|named| named == topic);
        is_named && self.after.as_deref().is_none_or(|after| after < topic)
    }

    /// The readers of a topic that count for this survey.
    pub fn policy(&self, topic: &str, own: ReadersPolicy) -> ReadersPolicy {
        let mut of_topic = self.rules.under(topic, own);
        of_topic.ignored.extend_from_slice(&self.ignored);
        of_topic
    }
}

/// The first topics that a query selects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct SurveyPage {
    /// The id of the Kafka cluster that has them; absent on the engine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// `HOST:PORT` of one of its brokers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    pub survey: Survey,
    /// The log directories of its brokers, the fullest first, if the query asks for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub directories: Vec<DirectorySurvey>,
    /// Whether further topics follow.
    pub more: bool,
}

impl SurveyPage {
    /// Partitions and positions after which a page ends: it takes a few MB, and a second or so to read.
    pub const MAX_ENTRIES: usize = 10_000;

    /// Adds the page that follows.
    pub fn extend(&mut self, next: Self) {
        self.survey.extend(next.survey);
        self.more = next.more;
    }
}
