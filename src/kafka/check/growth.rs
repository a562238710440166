//! How fast the partitions of a topic grow, by their high watermarks at several moments. Timestamps do not show
//! it: a backfill is stamped long ago.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::client::{Answers, ClusterClient, TopicMetadata};
use crate::observe::memory::{GrowthSample, LogMemory, MIN_WINDOW, SAMPLE_INTERVAL};
use crate::observe::state::{ClusterState, log_offsets, remember};

/// Earlier high watermarks of a topic.
#[derive(Debug, Default)]
pub struct Growth(Vec<GrowthSample>);

impl Growth {
    /// Returns when one of the samples is old enough for a rate, and none too old to show a recent rise. That is
    /// at once for a client that polls; otherwise it takes two seconds, once for all topics of `state`.
    pub async fn observe(
        client: &impl ClusterClient,
        state: &ClusterState,
        (topic, metadata): (&Arc<str>, &TopicMetadata),
    ) -> Self {
        let own = LogMemory::default();
        let memory = client.memory().unwrap_or(&own);
        let oldest_recent = || {
            let samples = memory.samples(topic, metadata.id).into_iter();
            // One from before a partition was added, or had a leader, gives it no rate.
            let samples = samples.filter(|sample| {
                let known = sample.high_watermarks.iter().filter(|offset| **offset >= 0);
                known.count() >= metadata.partitions.len()
            });
            samples
                .map(|sample| sample.at)
                .find(|at| at.elapsed() < SAMPLE_INTERVAL)
        };
        if oldest_recent().is_none() {
            let only = Answers::from([(Arc::clone(topic), Ok(metadata.clone()))]);
            let topics = if client.memory().is_some() {
                &state.topics
            } else {
                &only
            };
            remember(memory, topics, &log_offsets(client, topics).await);
        }
        if let Some(at) = oldest_recent() {
            tokio::time::sleep_until(at + MIN_WINDOW).await;
        }
        Self(memory.samples(topic, metadata.id))
    }

    /// How long the topic has been observed.
    pub fn span(&self) -> Duration {
        self.0
            .first()
            .map_or(Duration::ZERO, |sample| sample.at.elapsed())
    }

    /// The highest rate from any sample to `high_watermarks`, which were read after `read_at`, by partition, in
    /// records a second. A partition without a sample is left out.
    pub fn records_per_second(
        &self,
        high_watermarks: &BTreeMap<i32, i64>,
        read_at: Instant,
    ) -> BTreeMap<i32, f64> {
        let rate = |(partition, now): (&i32, &i64)| {
            let rates = self.0.iter().filter_map(|sample| {
                let before = *sample.high_watermarks.get(usize::try_from(*partition).ok()?)?;
                let window = read_at.saturating_duration_since(sample.at);
                (before >= 0 && window >= MIN_WINDOW)
                    .then(|| now.saturating_sub(before).max(0) as f64 / window.as_secs_f64())
            });
            Some((*partition, rates.reduce(f64::max)?))
        };
        high_watermarks.iter().filter_map(rate).collect()
    }
}
