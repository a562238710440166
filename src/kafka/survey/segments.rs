//! Where the segments of a cluster's logs end. No broker says that, so it is estimated from the topic's settings.
//!
//! A lower `segment.ms` or `segment.bytes` does not split the segments that exist. So where a topic sets either, the
//! start of its largest log is fetched to test the estimate. A fetch never crosses the end of a segment.
use std::cmp::Reverse;
use std::sync::Arc;

use tidemark_core::survey::{
    FUTURE_FROM_MS, MIN_DIAGNOSED_BYTES, PartitionSurvey, SegmentEnd, Survey, TopicSurvey, scaled,
};

use super::key;
use super::limits::{EffectiveRetention, TopicLimits};
use crate::check::unread::RemoteLogReader;
use crate::client::ClusterClient;
use crate::observe::fetch_limit::FetchLimit;

/// Bytes of one fetch. The end of a segment shows only in a response that is shorter.
const FETCH_BYTES: i32 = 2 << 20;
/// Bytes at the start of a log that are searched for the end of its first segment, at most.
const MAX_HEAD_BYTES: i64 = 32 << 20;
/// Bytes at the end of a log that are searched for a segment that was closed lately.
const TAIL_BYTES: i64 = 4 << 20;

/// Adds the segments of each log, after its sizes and timestamps. It fetches about `budget_bytes` at most.
pub async fn add_segments(
    limit: &FetchLimit<'_, impl ClusterClient>,
    limits: &TopicLimits,
    survey: &mut Survey,
    budget_bytes: i64,
) {
    let now_ms = survey.at_ms;
    let mut topics = Vec::from_iter(&mut survey.topics);
    topics.sort_by_cached_key(|topic| Reverse(topic.size_bytes()));
    let mut search = SegmentSearch { limit, budget_bytes };
    for topic in topics {
        let Ok(settings) = limits.get(&topic.name) else {
            continue;
        };
        for partition in &mut topic.partitions {
            let typical = match partition.newest_ms > Some(now_ms.saturating_add(FUTURE_FROM_MS)) {
                true => settings.disk.segment_bytes,
                false => {
                    partition.typical_segment_bytes(settings.disk.segment_bytes, settings.disk.segment_ms)
                }
            };
            partition.details.get_or_insert_default().segments.typical_bytes = Some(typical);
        }
        let is_inherited = settings.disk.inherits("segment.ms") && settings.disk.inherits("segment.bytes");
        if !is_inherited && !settings.compacted && settings.disk.remote.is_none() {
            search.test_estimate(topic, settings).await;
        }
    }
}

struct SegmentSearch<'a, C> {
    limit: &'a FetchLimit<'a, C>,
    budget_bytes: i64,
}

/// What was fetched from an offset on.
#[derive(Debug, Default)]
struct Stretch {
    bytes: i64,
    /// The ends of segments, each with the bytes of the stretch before it.
    ends: Vec<SegmentEnd>,
}

impl<C: ClusterClient> SegmentSearch<'_, C> {
    async fn test_estimate(&mut self, topic: &mut TopicSurvey, settings: &EffectiveRetention) -> Option<()> {
        let name: Arc<str> = Arc::from(topic.name.as_str());
        let is_large = |one: &&mut PartitionSurvey| one.size_bytes >= Some(MIN_DIAGNOSED_BYTES);
        let mut large = Vec::from_iter(topic.partitions.iter_mut().filter(is_large));
        large.sort_by_key(|one| Reverse(one.size_bytes));
        let largest = large.first()?;
        let (offsets, size) = (*largest.offsets.as_ref().ok()?, largest.size_bytes?);
        let typical = largest.details.as_ref()?.segments.typical_bytes?;
        let enough = typical.saturating_mul(2).saturating_add(FETCH_BYTES.into());
        if size <= typical || enough.min(size) > MAX_HEAD_BYTES.min(self.budget_bytes) {
            return None;
        }
        let has_ended = |stretch: &Stretch| !stretch.ends.is_empty() || stretch.bytes > enough;
        let head = self.fetch(&name, largest, offsets.log_start, has_ended).await?;
        if !head.ends.is_empty() {
            return Some(());
        }
        // Its first segment is older than its settings.
        for partition in large {
            partition.details.as_mut()?.segments.typical_bytes = Some(settings.default_segment_bytes);
            if let Some(ends) = self.last_ends(&name, partition).await {
                partition.details.as_mut()?.segments.ends = ends;
            }
        }
        Some(())
    }

    /// The ends of segments in the last bytes of a log.
    async fn last_ends(&mut self, topic: &Arc<str>, log: &PartitionSurvey) -> Option<Vec<SegmentEnd>> {
        let (offsets, size) = (*log.offsets.as_ref().ok()?, log.size_bytes?);
        let records = scaled(offsets.count(), TAIL_BYTES, log.above_start(size)).max(2);
        let from = offsets
            .high_watermark
            .saturating_sub(records)
            .max(offsets.log_start);
        let tail = self.fetch(topic, log, from, |_| false).await?;
        let before = (size - tail.bytes).max(0);
        let ends = tail.ends.into_iter().map(|end| SegmentEnd {
            bytes_before: before + end.bytes_before,
            ..end
        });
        Some(ends.collect())
    }

    /// Fetches up to the high watermark, or until that `is_enough`. It is `None` where a fetch fails or may not be sent.
    async fn fetch(
        &mut self,
        topic: &Arc<str>,
        log: &PartitionSurvey,
        mut offset: i64,
        is_enough: impl Fn(&Stretch) -> bool,
    ) -> Option<Stretch> {
        let reader = RemoteLogReader {
            client: self.limit.client,
            partition: &key(topic, log.partition),
            high_watermark: log.offsets.as_ref().ok()?.high_watermark,
            compacted: false,
        };
        let mut stretch = Stretch::default();
        while offset < reader.high_watermark && !is_enough(&stretch) {
            if self.budget_bytes <= 0 {
                return None;
            }
            let runs = self
                .limit
                .allow(reader.fetch(offset, FETCH_BYTES))
                .await?
                .ok()?
                .runs;
            let (last, bytes) = (runs.last()?, runs.iter().map(|run| run.bytes).sum::<i64>());
            self.budget_bytes -= bytes;
            stretch.bytes += bytes;
            offset = last.offsets.end;
            stretch.ends.extend(last.ends_segment.then_some(SegmentEnd {
                offset,
                bytes_before: stretch.bytes,
            }));
        }
        Some(stretch)
    }
}
