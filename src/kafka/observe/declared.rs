//! Readers that a resource declares because they commit nowhere, such as Spark, or Flink without commits.
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemark_core::contract::{DeclaredReader, ReaderKind};
use tidemark_core::retention::{Position, PositionState, Reader};
use tidemark_kafka_client::{Answers, ClusterClient, ClusterError, OffsetAt, TopicPartition};

use super::arrivals::Arrivals;
use super::state::{ClusterState, answer};
use super::timeline::at_times;
use super::truncation::is_unsupported;

/// Declared readers by topic.
pub type DeclaredByTopic = BTreeMap<Arc<str>, Vec<DeclaredReader>>;

/// Where they are: at the first record that is not older than `behindAtMost`, at the high watermark where
/// there is none, and at the log start for -1. A backfill that a manager has seen arrive is unread too. One request a
/// broker for each place in the lists, however many topics there are. Without any `arrivals`, only timestamps decide.
pub(crate) async fn locate(
    client: &impl ClusterClient,
    state: &ClusterState,
    arrivals: &BTreeMap<Arc<str>, Arrivals>,
    declared: &DeclaredByTopic,
    now_ms: i64,
) -> Answers<Arc<str>, Vec<Reader>> {
    let mut readers: Answers<Arc<str>, Vec<Reader>> = declared
        .keys()
        .map(|topic| (Arc::clone(topic), Ok(Vec::new())))
        .collect();
    let longest = declared.values().map(Vec::len).max().unwrap_or(0);
    for place in 0..longest {
        let here = || {
            declared
                .iter()
                .filter_map(move |(topic, readers)| Some((topic, readers.get(place)?)))
        };
        let asked = here().flat_map(|(topic, reader)| {
            let since_ms = reader.unread_since_ms(now_ms);
            state
                .partitions_of(topic)
                .filter_map(move |partition| Some((partition, since_ms?)))
        });
        let asked = asked.collect();
        let mut found = first_since(client, state, &asked).await;
        let mut cuts = cuts_since(client, state, arrivals, &asked).await;
        for (topic, reader) in here() {
            let arrivals = arrivals.get(topic).cloned().unwrap_or_default();
            let positions = state.partitions_of(topic).map(|partition| {
                if reader.is_from_start() {
                    return Ok(Position::from(PositionState::Assigned));
                }
                let log = answer(&state.logs, &partition)?;
                let listed = found.remove(&partition).unwrap_or(Ok(None))?;
                // Records that came after the logs were read are no part of the check.
                let position = listed.map_or(log.high_watermark, |offset| offset.min(log.high_watermark));
                let since_ms = reader.unread_since_ms(now_ms).unwrap_or(i64::MIN);
                let position = arrivals.position(partition.partition, since_ms, position);
                let position = cuts
                    .remove(&partition)
                    .transpose()?
                    .map_or(position, |end| position.min(end.unwrap_or(0)));
                Ok(Position::from(PositionState::At(position.max(log.log_start))))
            });
            let positions: Result<Vec<Position>, ClusterError> = positions.collect();
            let Some(readers) = readers.get_mut(topic) else {
                continue;
            };
            match (positions, &mut *readers) {
                (Ok(positions), Ok(readers)) => readers.push(Reader {
                    kind: ReaderKind::Declared,
                    name: reader.name.as_str().into(),
                    positions,
                    has_come_back: false,
                    is_empty: false,
                }),
                (Err(error), _) => *readers = Err(error),
                (Ok(_), Err(_)) => {}
            }
        }
    }
    readers
}

/// For each partition that has had an election since its time, where the former epoch ends. An unclean one gives
/// offsets that had arrived long ago to new records.
async fn cuts_since(
    client: &impl ClusterClient,
    state: &ClusterState,
    arrivals: &BTreeMap<Arc<str>, Arrivals>,
    times: &BTreeMap<TopicPartition, i64>,
) -> Answers<TopicPartition, Option<i64>> {
    let former = BTreeMap::from_iter(times.iter().filter_map(|(key, since_ms)| {
        let arrivals = arrivals.get(&key.topic)?;
        let (epoch, log) = (arrivals.epoch(key.partition, *since_ms)?, state.log(key)?);
        let term = state.metadata(&key.topic)?.term(key.partition)?;
        (log.log_start < log.high_watermark && epoch < term.epoch).then(|| (key.clone(), epoch))
    }));
    if former.is_empty() {
        return Answers::new();
    }
    let mut ends = client.epoch_ends(&former).await;
    ends.retain(|_, end| !end.as_ref().is_err_and(is_unsupported));
    ends
}

/// The first offset of each partition that may be stamped at or after its time, ms; `None` where all are
/// older.
///
/// Kafka searches one segment only, and answers −1 as well where `DeleteRecords` took the young records of
/// that one. So −1 is believed only if the largest timestamp of the log confirms it.
async fn first_since(
    client: &impl ClusterClient,
    state: &ClusterState,
    times: &BTreeMap<TopicPartition, i64>,
) -> Answers<TopicPartition, Option<i64>> {
    let mut found = Answers::new();
    let mut doubted = BTreeMap::new();
    for (partition, listed) in client.list_offsets(&at_times(times)).await {
        let mut offset = listed.map(|listed| listed.map(|listed| listed.offset));
        if let (Ok(None), Some(Ok(log))) = (&offset, state.logs.get(&partition))
            && log.log_start < log.high_watermark
        {
            doubted.insert(partition.clone(), OffsetAt::MaxTimestamp);
            offset = Ok(Some(log.log_start));
        }
        found.insert(partition, offset);
    }
    for (partition, newest) in client.list_offsets(&doubted).await {
        let newest_ms = newest.ok().flatten().and_then(|newest| newest.timestamp_ms);
        if newest_ms
            .zip(times.get(&partition))
            .is_some_and(|(newest_ms, since_ms)| newest_ms < *since_ms)
        {
            found.insert(partition, Ok(None));
        }
    }
    found
}
