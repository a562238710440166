//! The bytes that partitions still hold below their log starts.
use tidemark_core::survey::{Survey, TopicSurvey};
use tidemark_kafka_client::{ClusterClient, TopicPartition};

use super::advice::each_partition;
use super::limits::TopicLimits;
use super::{SurveyDepth, is_filling};
use crate::observe::deleted_bytes::{SizedLog, deleted_bytes};
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::sizes::Replicas;
use crate::observe::state::ClusterState;

/// Adds the bytes below the log starts, where a headroom, a loss or a saving depends on them.
pub(crate) async fn add_deleted_bytes(
    limit: &FetchLimit<'_, impl ClusterClient>,
    state: &ClusterState,
    limits: &TopicLimits,
    depth: SurveyDepth,
    survey: &mut Survey,
) {
    let mut topics: Vec<&TopicSurvey> = survey.topics.iter().collect();
    topics.sort_by_cached_key(|topic| !is_filling(topic));
    let mut logs = Vec::new();
    for topic in topics {
        let (Some((name, Ok(metadata))), Ok(settings)) = (
            state.topics.get_key_value(topic.name.as_str()),
            limits.get(&topic.name),
        ) else {
            continue;
        };
        let is_needed = depth == SurveyDepth::Full || is_filling(topic);
        for partition in topic.partitions.iter().filter(|_| settings.disk.remote.is_none()) {
            if let (Ok(offsets), Some(bytes)) = (&partition.offsets, partition.size_bytes)
                && (is_needed || settings.limits.size_bytes.is_some_and(|limit| bytes >= limit / 2))
            {
                logs.push(SizedLog {
                    key: TopicPartition::new(name, partition.partition),
                    topic_id: metadata.id,
                    offsets: offsets.log_start..offsets.high_watermark,
                    bytes,
                    segment_bytes: Some(settings.disk.segment_bytes),
                });
            }
        }
    }
    let deleted = deleted_bytes(limit, Replicas::Online, logs).await;
    each_partition(survey, |key, log| log.deleted_bytes = deleted.get(&key).copied());
}
