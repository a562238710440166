//! How much of what a plan deletes leaves the disk, at least. A survey has the same figure.
use std::sync::Arc;

use tidemark_core::contract::{ObservedTrim, ReadersPolicy};
use tidemark_core::decision::Facts;
use tidemark_core::keys::RETENTION_BYTES;
use tidemark_core::survey::{MIN_DIAGNOSED_BYTES, PartitionSurvey, Survey, TopicSurvey};
use tidemark_kafka_client::{ClusterClient, TopicPartition};

use super::limits::TopicLimits;
use super::scan_memory::ScanMemory;
use super::{SurveyDepth, add_sizes, advice, cut_off, deleted, segments};
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::positions;
use crate::observe::settings::ClusterSettings;
use crate::observe::state::ClusterState;

/// Cuts the bytes that a lowering frees down to whole segments.
pub(crate) async fn count_whole_segments(
    client: &impl ClusterClient,
    state: &ClusterState,
    topic: &Arc<str>,
    now_ms: i64,
    facts: &mut Facts,
) -> Option<()> {
    let mut changes = facts.alteration()?.changes.iter();
    let size_limit = changes.find(|change| change.key == RETENTION_BYTES);
    let size_limit = size_limit
        .and_then(|change| change.to.parse().ok())
        .filter(|bytes: &i64| *bytes >= 0);
    let losses = &mut facts.readers.impact;
    let effect = losses
        .effect
        .as_mut()
        .filter(|effect| effect.bytes >= MIN_DIAGNOSED_BYTES)?;
    let survey = Box::pin(logs_with_segments(client, state, topic, now_ms)).await?;
    let limit_ms = effect.to_retention_ms.or(effect.from_retention_ms);
    let listed = advice::listed_by_age(client, &survey, |_| limit_ms).await;
    let by_age = |log: &PartitionSurvey| {
        let listed = listed.get(&TopicPartition::new(topic, log.partition));
        log.expiring_before(advice::first_kept(log, cut_off(now_ms, limit_ms?), listed)??)
    };
    let (logs, deleted) = (survey.topics.first()?, effect.bytes);
    let freed = |log: &PartitionSurvey| {
        let by_size = size_limit.and_then(|limit| log.closed_beyond(limit));
        by_size.max(by_age(log)).filter(|_| !log.is_empty()).unwrap_or(0)
    };
    for planned in &mut losses.partitions {
        planned.bytes_freed = logs.partition(planned.partition).map_or(0, freed);
    }
    effect.bytes = logs.partitions.iter().map(freed).fold(0, i64::saturating_add);
    effect.bytes_at_least = true;
    let is_exact = has_exact_figures(logs) && listed.values().all(Result::is_ok);
    facts.logs.deleted_and_freed = is_exact.then_some((deleted, effect.bytes));
    Some(())
}

/// The bytes that a trim frees at least. They are added to its `facts` if it frees no more.
pub(crate) async fn freed_by_trim(
    client: &impl ClusterClient,
    state: &ClusterState,
    topic: &Arc<str>,
    now_ms: i64,
    trim: &ObservedTrim,
    facts: &mut Facts,
) -> Option<i64> {
    let deleted = trim
        .partitions
        .iter()
        .map(|one| one.bytes)
        .fold(0, i64::saturating_add);
    if deleted < MIN_DIAGNOSED_BYTES || trim.sizes_unknown {
        return None;
    }
    let logs = Box::pin(logs_with_segments(client, state, topic, now_ms))
        .await?
        .topics
        .pop()?;
    let cuts = trim.partitions.iter();
    let freed = cuts.filter_map(|one| logs.partition(one.partition)?.closed_before(one.start_after));
    let freed = freed.fold(0, i64::saturating_add);
    facts.logs.deleted_and_freed = has_exact_figures(&logs).then_some((deleted, freed));
    Some(freed)
}

/// A survey of the logs of a topic that is not compacted, and has all its records on the brokers' disks.
async fn logs_with_segments(
    client: &impl ClusterClient,
    state: &ClusterState,
    topic: &Arc<str>,
    now_ms: i64,
) -> Option<Survey> {
    let settings = ClusterSettings::read_one(client, state, topic).await.ok()?;
    let limits = TopicLimits::of_one(topic, &settings);
    limits
        .get(topic)
        .ok()
        .filter(|found| !found.compacted && found.disk.remote.is_none())?;
    let mut survey = Survey {
        at_ms: now_ms,
        topics: vec![positions::topic(state, topic, &ReadersPolicy::default())],
        ..Survey::default()
    };
    let (limit, depth) = (FetchLimit::brief(client), SurveyDepth::Full);
    add_sizes(client, state, depth, &mut survey).await;
    deleted::add_deleted_bytes(&limit, state, &limits, depth, &mut survey).await;
    advice::add_timestamps(client, &mut survey).await;
    let limit = FetchLimit::brief(client);
    segments::add_segments(
        &limit,
        &limits,
        &mut survey,
        segments::TOPIC_BYTES,
        &ScanMemory::default(),
    )
    .await;
    Some(survey)
}

/// Whether no more comes free than is promised: all segments are known, and hold little that is deleted already.
fn has_exact_figures(topic: &TopicSurvey) -> bool {
    topic.partitions.iter().all(|log| {
        log.size_bytes.is_some()
            && log.deleted_bytes <= log.size_bytes.map(|bytes| bytes / 10)
            && log
                .details
                .as_ref()
                .is_some_and(|details| details.segments.unseen.is_none())
    })
}
