//! How far each reader is behind, and how long it may stop before it loses a record.
use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Serialize, Serializer};
use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::survey::{
    OffsetSpan, PartitionSurvey, PositionSurvey, ReaderSurvey, RetentionLimits, Survey, TopicSurvey,
    UnknownCause,
};

use crate::client::{ClusterClient, ClusterError};
use crate::observe::state::ClusterState;
use crate::survey::limits::Lowered;
use crate::survey::{SurveyDepth, Surveyor};

/// One reader on one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ReaderLag {
    /// The topic.
    #[serde(serialize_with = "text")]
    pub topic: Arc<str>,
    /// The partition.
    pub partition: i32,
    /// Where the reader is known from.
    pub kind: ReaderKind,
    /// The group.
    #[serde(serialize_with = "text")]
    pub reader: Arc<str>,
    /// The next offset it will read; `None` where that is not known.
    pub position: Option<i64>,
    /// The first offset that is left.
    pub log_start: i64,
    /// Records between its position and the high watermark; the whole log without a position.
    pub lag: i64,
    /// How old the next record is by its batch's largest timestamp, ms; absent with nothing unread, or where
    /// that has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_record_age_ms: Option<i64>,
    /// How long the next record stays under both limits, ms: 0 where it may go with the next pass. Absent with
    /// nothing unread, or where no limit will delete it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub headroom_ms: Option<i64>,
    /// How many bytes may arrive before `retention.bytes` takes the next record, estimated by the average
    /// size of a record. Absent with nothing unread, or where size deletes nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub headroom_bytes: Option<i64>,
    /// What deletes records of the topic; `None` where that cannot be read.
    #[serde(skip)]
    pub limits: Option<RetentionLimits>,
}

fn text<S: Serializer>(text: &Arc<str>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(text)
}

/// Reads the lags of a cluster again and again. It remembers what it has fetched, so a reader that does not
/// move costs no fetch.
#[derive(Debug)]
pub struct LagPoller(Surveyor);

/// What one poll found.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Lags {
    /// Every reader, by topic and partition.
    pub readers: Vec<ReaderLag>,
    /// Topics whose limits are lower than at the poll before.
    pub lowered: Vec<Lowered>,
    /// What could not be read, so that a reader or its headroom may be missing.
    pub problems: Vec<String>,
}

impl LagPoller {
    /// Fetches from `most_fetches` positions in a poll at most. An earlier record of the partition stands for
    /// those that are left out.
    pub fn new(most_fetches: usize) -> Self {
        Self(Surveyor::new(SurveyDepth::Readers, most_fetches))
    }

    /// The lag of every reader in `state`, and of the groups that are `required` on a topic, known or not.
    ///
    /// # Errors
    /// When the limits of topics cannot be read.
    pub async fn poll(
        &mut self,
        client: &impl ClusterClient,
        state: &ClusterState,
        required: impl Fn(&str) -> Vec<String>,
        now_ms: i64,
    ) -> Result<Lags, ClusterError> {
        let policy = move |topic: &str| ReadersPolicy {
            required: required(topic),
            ..ReadersPolicy::default()
        };
        let survey = self.0.survey(client, state, policy, now_ms).await?;
        Ok(Lags {
            readers: survey.topics.iter().flat_map(lags).collect(),
            lowered: self.0.lowered().to_vec(),
            problems: survey.all_problems(),
        })
    }
}

/// The readers on each partition whose offsets are known.
fn lags(topic: &TopicSurvey) -> Vec<ReaderLag> {
    let name: Arc<str> = Arc::from(topic.name.as_str());
    let mut lags = Vec::new();
    for reader in &topic.readers {
        let group: Arc<str> = Arc::from(reader.name.as_str());
        lags.extend(reader.positions.iter().filter_map(|one| {
            Some(ReaderLag {
                topic: Arc::clone(&name),
                partition: one.partition,
                kind: reader.kind,
                reader: Arc::clone(&group),
                position: one.position,
                log_start: topic.partition(one.partition)?.offsets.as_ref().ok()?.log_start,
                lag: one.unread,
                next_record_age_ms: one.behind_ms,
                headroom_ms: one.headroom_ms,
                headroom_bytes: one.headroom_bytes,
                limits: topic.limits,
            })
        }));
    }
    lags.sort_by_key(|lag| lag.partition);
    lags
}

/// The survey that has these `lags` on the topics of `state`.
pub(super) fn as_survey(state: &ClusterState, mut lags: Vec<ReaderLag>) -> Survey {
    let mut topics: BTreeMap<&str, TopicSurvey> = BTreeMap::new();
    for name in state.topics.keys() {
        let partitions = state.logs_of(name).into_iter().map(|(partition, log)| {
            let offsets = OffsetSpan {
                log_start: log.log_start,
                high_watermark: log.high_watermark,
            };
            PartitionSurvey::new(partition, Ok(offsets))
        });
        topics.insert(
            name,
            TopicSurvey {
                partitions: partitions.collect(),
                ..TopicSurvey::new(name)
            },
        );
    }
    lags.sort_by(|one, other| {
        (&one.topic, one.kind, &one.reader).cmp(&(&other.topic, other.kind, &other.reader))
    });
    let is_same = |one: &ReaderLag, other: &ReaderLag| {
        (&one.topic, one.kind, &one.reader) == (&other.topic, other.kind, &other.reader)
    };
    for of_reader in lags.chunk_by(is_same) {
        let Some((first, topic)) = of_reader
            .first()
            .and_then(|lag| Some((lag, topics.get_mut(&*lag.topic)?)))
        else {
            continue;
        };
        topic.limits = first.limits;
        let positions = of_reader.iter().map(ReaderLag::surveyed).collect();
        topic
            .readers
            .push(ReaderSurvey::new(first.kind, &first.reader, positions));
    }
    Survey {
        topics: topics.into_values().collect(),
        incomplete: state.groups.incomplete.iter().map(ToString::to_string).collect(),
        ..Survey::default()
    }
}

impl ReaderLag {
    fn surveyed(&self) -> PositionSurvey {
        let unknown = match self.limits {
            _ if self.lag == 0 => None,
            None => Some(UnknownCause::Limits(String::new())),
            Some(_) if self.next_record_age_ms.is_none() => Some(UnknownCause::NextRecord(String::new())),
            Some(limits) if limits.size_bytes.is_some() && self.headroom_bytes.is_none() => {
                Some(UnknownCause::Size(String::new()))
            }
            Some(_) => None,
        };
        PositionSurvey {
            partition: self.partition,
            position: self.position,
            lag: (self.position.is_some() || self.lag == 0).then_some(self.lag),
            unread: self.lag,
            behind_ms: self.next_record_age_ms,
            headroom_ms: self.headroom_ms,
            headroom_bytes: self.headroom_bytes,
            lost: self
                .position
                .map_or(0, |next| self.log_start.saturating_sub(next).max(0)),
            kept_bytes: None,
            unknown: unknown.into_iter().collect(),
        }
    }
}
