//! How far each reader is behind, and how long it may stop before it loses a record.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use serde::{Serialize, Serializer};
use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::retention::counted_readers;

use super::limits::{Lowered, RetentionLimits, TopicLimits};
use super::next_records::{NextRecord, NextRecords, UnreadFrom};
use crate::client::{ClusterClient, ClusterError, TopicPartition};
use crate::observe::state::ClusterState;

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
    /// Records between its position and the high watermark, as a span of offsets; 0 where only transaction
    /// markers are left.
    pub lag: i64,
    /// How old the next record is by its batch's largest timestamp, ms; absent with nothing unread, or where
    /// that has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_record_age_ms: Option<i64>,
    /// How long the next record stays by `retention.ms` at least, ms: 0 where it may go with the next pass.
    /// Absent with nothing unread, or where time deletes nothing.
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
pub struct LagPoller {
    limits: TopicLimits,
    next_records: NextRecords,
    most_fetches: usize,
}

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
        Self {
            limits: TopicLimits::default(),
            next_records: NextRecords::default(),
            most_fetches,
        }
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
        let lowered = self.limits.poll(client, state).await?;
        let mut readers = positions(state, required);
        let unread: Vec<UnreadFrom> = readers.iter().filter_map(|(_, from)| from.clone()).collect();
        let sizes = sizes(client, state, &self.limits, &unread).await;
        let fetch_failure = self.next_records.fetch(client, &unread, self.most_fetches).await;
        for (lag, from) in &mut readers {
            lag.limits = self.limits.get(&lag.topic);
            let Some(from) = from else { continue };
            match self.next_records.get(from) {
                Some(NextRecord::NothingBelow(_)) => lag.lag = 0,
                Some(NextRecord::Stamped(at_ms)) if at_ms >= 0 => lag.set_age(now_ms.saturating_sub(at_ms)),
                Some(NextRecord::Stamped(_)) | None => {}
            }
            if let (Some(limit), Some(size)) = (
                lag.limits.and_then(|limits| limits.size_bytes),
                sizes.get(&from.partition),
            ) && lag.lag > 0
            {
                let records = from.high_watermark.saturating_sub(lag.log_start).max(1);
                let unread = i128::from(*size) * i128::from(lag.lag) / i128::from(records);
                let unread = i64::try_from(unread).unwrap_or(i64::MAX);
                lag.headroom_bytes = Some(limit.saturating_sub(unread).max(0));
            }
        }
        let missing = state
            .groups
            .incomplete
            .iter()
            .map(|why| format!("readers may be missing: {why}"));
        let log_failure = state.logs.values().find_map(|log| log.as_ref().err());
        let failures = [log_failure, self.limits.failure.as_ref(), fetch_failure.as_ref()];
        let unknown = failures
            .into_iter()
            .flatten()
            .map(|error| format!("the headroom of a reader may be unknown: {error}"));
        Ok(Lags {
            problems: missing.chain(unknown).collect(),
            readers: readers.into_iter().map(|(lag, _)| lag).collect(),
            lowered,
        })
    }
}

impl ReaderLag {
    fn set_age(&mut self, age_ms: i64) {
        self.next_record_age_ms = Some(age_ms);
        self.headroom_ms = self
            .limits
            .and_then(|limits| limits.age_ms)
            .map(|limit_ms| limit_ms.saturating_sub(age_ms).max(0));
    }
}

/// Every reader on every partition, with where it has records to read.
fn positions(
    state: &ClusterState,
    required: impl Fn(&str) -> Vec<String>,
) -> Vec<(ReaderLag, Option<UnreadFrom>)> {
    let mut readers = Vec::new();
    let known = state.topics.iter().filter(|(_, metadata)| metadata.is_ok());
    for (topic, _) in known {
        let policy = ReadersPolicy {
            required: required(topic),
            ..ReadersPolicy::default()
        };
        let counted = counted_readers(state.readers(topic), &policy);
        if counted.is_empty() {
            continue;
        }
        let first = TopicPartition {
            topic: Arc::clone(topic),
            partition: 0,
        };
        let of_topic = state.logs.range(first..);
        for (partition, log) in of_topic.take_while(|(partition, _)| partition.topic == *topic) {
            let Ok(log) = log else { continue };
            readers.extend(counted.iter().filter_map(|reader| {
                let position = reader.counted_position(partition.partition, log.high_watermark)?;
                let next = position.next_offset(log.log_start);
                let lag = ReaderLag {
                    topic: Arc::clone(topic),
                    partition: partition.partition,
                    kind: reader.reader.kind,
                    reader: Arc::clone(&reader.reader.name),
                    position: position.position(log.log_start),
                    log_start: log.log_start,
                    lag: log.high_watermark.saturating_sub(next).max(0),
                    next_record_age_ms: None,
                    headroom_ms: None,
                    headroom_bytes: None,
                    limits: None,
                };
                let unread = (lag.lag > 0).then(|| UnreadFrom {
                    partition: partition.clone(),
                    offset: next,
                    high_watermark: log.high_watermark,
                });
                Some((lag, unread))
            }));
        }
    }
    readers
}

/// Bytes of the largest replica of each partition that has unread records and a limit on its size: one
/// request a broker, or none. Where a broker does not answer, the others do.
async fn sizes(
    client: &impl ClusterClient,
    state: &ClusterState,
    limits: &TopicLimits,
    unread: &[UnreadFrom],
) -> BTreeMap<TopicPartition, i64> {
    let limited = unread.iter().filter(|from| {
        limits
            .get(&from.partition.topic)
            .is_some_and(|limits| limits.size_bytes.is_some())
    });
    let limited: BTreeSet<&TopicPartition> = limited.map(|from| &from.partition).collect();
    if limited.is_empty() {
        return BTreeMap::new();
    }
    let mut asked: BTreeMap<Arc<str>, Vec<i32>> = BTreeMap::new();
    for partition in limited {
        asked
            .entry(Arc::clone(&partition.topic))
            .or_default()
            .push(partition.partition);
    }
    let brokers = state.cluster.brokers.iter();
    let answers = join_all(brokers.map(|broker| client.log_directories(broker.id, Some(&asked)))).await;
    let directories = answers.into_iter().flatten().flat_map(BTreeMap::into_values);
    let mut sizes = BTreeMap::new();
    for replica in directories.flatten().flatten().filter(|replica| !replica.future) {
        let size = sizes.entry(replica.partition).or_insert(0);
        *size = replica.bytes.max(*size);
    }
    sizes
}
