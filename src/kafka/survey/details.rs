//! What the diagnosis of large topics needs of their logs: a few requests for each broker.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_core::survey::{FUTURE_FROM_MS, RemoteStorage, Survey, TopicSurvey};

use super::advice::{each_partition, first_kept, listed};
use super::key;
use crate::client::{ClusterClient, OffsetAt};

/// Adds them after the timestamps and the segments. `trim_floor_ms` is the `olderThan` that the user has chosen.
pub async fn add_details(client: &impl ClusterClient, survey: &mut Survey, trim_floor_ms: Option<i64>) {
    let now_ms = survey.at_ms;
    let ages = survey.topics.iter();
    let ages = ages.map(|topic| (topic.name.clone(), topic.ages_to_diagnose(trim_floor_ms)));
    let ages: BTreeMap<String, Vec<i64>> = ages.filter(|(_, ages)| !ages.is_empty()).collect();
    let cut_off_ms = |age_ms: i64| now_ms.saturating_sub(age_ms).max(0);
    for round in 0..ages.values().map(Vec::len).max().unwrap_or(0) {
        let age_of = |topic: &str| ages.get(topic)?.get(round).copied();
        let at = |topic: &TopicSurvey| age_of(&topic.name).map(cut_off_ms).map(OffsetAt::Time);
        let found = listed(client, survey, at).await;
        each_partition(survey, |key, log| {
            let Some(age_ms) = age_of(&key.topic) else { return };
            let log_start = log.offsets.as_ref().map(|offsets| offsets.log_start).ok();
            let first =
                first_kept(log, cut_off_ms(age_ms), found.get(&key)).and_then(|first| first.or(log_start));
            let first_younger = &mut log.details.get_or_insert_default().first_younger;
            first_younger.extend(first.map(|offset| (age_ms, offset)));
        });
    }
    add_future_records(client, survey).await;
    let is_tiered = |topic: &TopicSurvey| {
        let remote = topic.disk.as_ref().and_then(|disk| disk.remote.as_ref());
        matches!(remote, Some(RemoteStorage::Tiered { .. })) && ages.contains_key(&topic.name)
    };
    let mut local = listed(client, survey, |topic| {
        is_tiered(topic).then_some(OffsetAt::EarliestLocal)
    })
    .await;
    let read = survey.topics.iter();
    let read = read.filter(|topic| ages.contains_key(&topic.name) && topic.has_known_reader());
    let read = BTreeSet::from_iter(read.flat_map(|topic| {
        let name: Arc<str> = Arc::from(topic.name.as_str());
        topic.partitions.iter().map(move |one| key(&name, one.partition))
    }));
    let mut stable = match read.is_empty() {
        true => BTreeMap::new(),
        false => client.last_stable_offsets(&read).await,
    };
    each_partition(survey, |key, log| {
        let (Some(details), Ok(offsets)) = (&mut log.details, &log.offsets) else {
            return;
        };
        details.local_start = local.remove(&key).and_then(|found| Some(found.ok()??.offset));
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
        if let (true, Some(details), Ok(offsets)) = (has_future, &mut log.details, &log.offsets) {
            // Kafka finds none where it lies below the log start, in the first segment.
            let listed = found.get(&key).and_then(|listed| *listed.as_ref().ok()?);
            details.first_future = Some(listed.map_or(offsets.log_start, |listed| listed.offset));
        }
    });
}
