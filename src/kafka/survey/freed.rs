//! How much of what a plan deletes leaves the disk, by the same estimate of segments that a survey has.
use std::sync::Arc;

use tidemark_core::contract::{ObservedTrim, ReadersPolicy};
use tidemark_core::decision::Facts;
use tidemark_core::survey::{MIN_DIAGNOSED_BYTES, PartitionSurvey, Survey, TopicSurvey};

use super::limits::TopicLimits;
use super::{SurveyDepth, Surveyor, advice, deleted, positions, segments};
use crate::client::ClusterClient;
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::settings::ClusterSettings;
use crate::planned::TopicPlanner;

/// Bytes that are fetched to find the segments of one topic.
const SEARCH_BYTES: i64 = 12 << 20;

impl<C: ClusterClient> TopicPlanner<'_, C> {
    /// Cuts the bytes that a lowering frees down to whole segments.
    pub(crate) async fn count_whole_segments(&self, topic: &Arc<str>, facts: &mut Facts) -> Option<()> {
        let losses = &mut facts.readers.losses;
        let effect = losses
            .effect
            .as_mut()
            .filter(|effect| effect.bytes >= MIN_DIAGNOSED_BYTES)?;
        let (logs, headroom_ms) = Box::pin(self.logs_with_segments(topic)).await?;
        let limit_ms = effect.to_retention_ms.or(effect.from_retention_ms);
        let expired_ms = limit_ms.map(|ms| self.now_ms.saturating_add(headroom_ms).saturating_sub(ms));
        let deleted = effect.bytes;
        for planned in &mut losses.partitions {
            let certain_to = planned
                .would_be_start_at_least
                .filter(|start| *start > planned.log_start);
            let freed = |log: &PartitionSurvey| {
                if planned.bytes_freed >= log.size_bytes? || Some(log.newest_ms?) < expired_ms {
                    return None;
                }
                let certain = certain_to.and_then(|start| log.bytes_before(start)).unwrap_or(0);
                let estimate = log.details.as_ref()?.segments.within(planned.bytes_freed);
                Some(estimate.max(certain).min(planned.bytes_freed))
            };
            if let Some(freed) = logs.partition(planned.partition).and_then(freed) {
                effect.bytes -= planned.bytes_freed - freed;
                planned.bytes_freed = freed;
            }
        }
        facts.logs.deleted_and_freed = Some((deleted, effect.bytes));
        Some(())
    }

    /// The bytes that a trim deletes, and those that it frees.
    pub(crate) async fn freed_by_trim(&self, topic: &Arc<str>, trim: &ObservedTrim) -> Option<(i64, i64)> {
        let deleted = trim
            .partitions
            .iter()
            .map(|one| one.bytes)
            .fold(0, i64::saturating_add);
        if deleted < MIN_DIAGNOSED_BYTES || trim.sizes_unknown {
            return None;
        }
        let (logs, _) = Box::pin(self.logs_with_segments(topic)).await?;
        let cut = trim
            .partitions
            .iter()
            .filter(|one| one.start_after > one.log_start);
        let freed = cut.map(|one| logs.partition(one.partition)?.closed_before(one.start_after));
        Some((deleted, freed.sum::<Option<i64>>()?))
    }

    /// The logs of a topic that has all its records on the brokers' disks, and its default safety margin in ms.
    async fn logs_with_segments(&self, topic: &Arc<str>) -> Option<(TopicSurvey, i64)> {
        let (client, state) = (self.client, self.state);
        let settings = ClusterSettings::read_one(client, state, topic).await.ok()?;
        let limits = TopicLimits::of_one(topic, &settings);
        limits
            .get(topic)
            .ok()
            .filter(|found| found.disk.remote.is_none())?;
        let mut survey = Survey {
            at_ms: self.now_ms,
            topics: vec![positions::topic(state, topic, &ReadersPolicy::default())],
            ..Survey::default()
        };
        let (limit, depth) = (FetchLimit::brief(client), SurveyDepth::Full);
        Surveyor::default()
            .add_sizes(client, state, depth, &mut survey)
            .await;
        deleted::add_deleted_bytes(&limit, state, &limits, depth, &mut survey).await;
        advice::add_timestamps(client, &mut survey).await;
        segments::add_segments(&FetchLimit::brief(client), &limits, &mut survey, SEARCH_BYTES).await;
        Some((survey.topics.pop()?, settings.headroom_ms()))
    }
}
