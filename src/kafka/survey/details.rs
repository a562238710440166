//! What the diagnosis of large topics needs of their logs: a few requests for each broker.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_core::state_topics::StateOwner;
use tidemark_core::survey::{Diagnosis, FUTURE_FROM_MS, Survey, TopicSurvey};
use tidemark_kafka_client::{ClusterClient, OffsetAt, TopicPartition};
use tidemark_log::record::batch::batches;
use tidemark_log::record::records::OpenBatch;

use super::advice::{each_partition, first_kept, listed, listed_by_age, with_keys};
use super::cut_off;
use crate::observe::fetch_limit::FetchLimit;

/// The size up to which a batch is decompressed for its keys.
const MAX_OPENED_BYTES: usize = 4 << 20;

/// Adds them after the timestamps and the segments. `trim_floor_ms` is the `olderThan` that the user has chosen.
pub(crate) async fn add_details(
    client: &impl ClusterClient,
    survey: &mut Survey,
    trim_floor_ms: Option<i64>,
) {
    let now_ms = survey.at_ms;
    let ages = survey.topics.iter();
    let ages = ages.map(|topic| (topic.name.clone(), Diagnosis::ages_needed(topic, trim_floor_ms)));
    let ages: BTreeMap<String, Vec<i64>> = ages.filter(|(_, ages)| !ages.is_empty()).collect();
    for round in 0..ages.values().map(Vec::len).max().unwrap_or(0) {
        let age_of = |topic: &str| ages.get(topic)?.get(round).copied();
        let found = listed_by_age(client, survey, |topic| age_of(&topic.name)).await;
        each_partition(survey, |key, log| {
            let Some(age_ms) = age_of(&key.topic) else { return };
            let log_start = log.offsets.as_ref().map(|offsets| offsets.log_start).ok();
            let first = first_kept(log, cut_off(now_ms, age_ms), found.get(&key))
                .and_then(|first| first.or(log_start));
            let first_younger = &mut log.details.get_or_insert_default().first_younger;
            first_younger.extend(first.map(|offset| (age_ms, offset)));
        });
    }
    add_future_records(client, survey).await;
    add_keyless_records(client, survey).await;
    let read = survey.topics.iter();
    let read = read.filter(|topic| ages.contains_key(&topic.name) && topic.has_known_reader());
    let read = BTreeSet::from_iter(read.flat_map(with_keys).map(|(key, _)| key));
    let mut stable = match read.is_empty() {
        true => BTreeMap::new(),
        false => client.last_stable_offsets(&read).await,
    };
    each_partition(survey, |key, log| {
        let (Some(details), Ok(offsets)) = (&mut log.details, &log.offsets) else {
            return;
        };
        let stable = stable.remove(&key).and_then(Result::ok);
        details.open_transaction = stable.filter(|first| *first < offsets.high_watermark);
    });
}

/// Asks only for the logs that are known to have a record from the future.
async fn add_future_records(client: &impl ClusterClient, survey: &mut Survey) {
    let future_ms = survey.at_ms.saturating_add(FUTURE_FROM_MS);
    let has_future = |topic: &TopicSurvey| topic.partitions.iter().any(|one| one.newest_ms > Some(future_ms));
    let found = listed(client, survey, |topic| {
        has_future(topic).then_some(OffsetAt::Time(future_ms))
    })
    .await;
    each_partition(survey, |key, log| {
        let has_future = log.newest_ms.max(log.oldest_ms) > Some(future_ms);
        if let (true, Ok(offsets)) = (has_future, &log.offsets) {
            // Kafka finds none where it lies below the log start, in the first segment.
            let listed = found.get(&key).and_then(|listed| *listed.as_ref().ok()?);
            log.details.get_or_insert_default().first_future =
                Some(listed.map_or(offsets.log_start, |listed| listed.offset));
        }
    });
}

/// Looks at the first batch of each topic that is named like a program's table, and is not compacted.
async fn add_keyless_records(client: &impl ClusterClient, survey: &mut Survey) {
    let limit = FetchLimit::patient(client);
    for topic in &mut survey.topics {
        if !topic.compacted
            && StateOwner::of_topic(&topic.name).is_some_and(StateOwner::needs_keys)
            && let Some(log) = topic.partitions.iter_mut().find(|log| !log.is_empty())
            && let Ok(offsets) = log.offsets
            && let key = TopicPartition::new(&Arc::from(topic.name.as_str()), log.partition)
            && let Some(Ok(fetched)) = limit.fetch(&key, offsets.log_start, 1).await
            && let Some(Ok(batch)) = batches(&fetched.batches).next()
            && let Ok(opened) = OpenBatch::open(&batch, MAX_OPENED_BYTES)
        {
            let mut records = opened.records().map_while(Result::ok);
            log.details.get_or_insert_default().has_keyless_record =
                records.any(|record| record.key.is_none());
        }
    }
}
