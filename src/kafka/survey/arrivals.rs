//! How fast records arrive on partitions with a size limit.
use std::collections::BTreeMap;
use std::time::Duration;

use tidemark_core::survey::scaled;
use tidemark_core::telemetry::clock::millis;
use tokio::time::Instant;

use crate::client::{ClusterClient, OffsetAt, TopicPartition};

/// The period that rates are given for, and over which they are taken at most, ms.
pub const RATE_PERIOD_MS: i64 = 600_000;
/// How long the first survey watches the logs grow.
const SAMPLE: Duration = Duration::from_secs(1);

/// A high watermark and when it was observed, ms.
#[derive(Debug, Clone, Copy)]
struct HighWatermarkAt {
    offset: i64,
    at_ms: i64,
}

/// Remembers two earlier high watermarks of each partition, up to a period old.
#[derive(Debug, Default)]
pub struct ArrivalRates {
    samples: BTreeMap<TopicPartition, [HighWatermarkAt; 2]>,
    has_polled: bool,
}

impl ArrivalRates {
    /// Records per [`RATE_PERIOD_MS`] on the `wanted` partitions: by the growth of the log, or by the timestamps
    /// of the last period if they give more. `ends` has the high watermarks of all that may be wanted later.
    pub async fn poll(
        &mut self,
        client: &impl ClusterClient,
        ends: &BTreeMap<TopicPartition, i64>,
        wanted: &[TopicPartition],
        now_ms: i64,
    ) -> BTreeMap<TopicPartition, i64> {
        let mut rates = self.grown(ends, now_ms);
        let is_first = !std::mem::replace(&mut self.has_polled, true);
        if wanted.is_empty() {
            return rates;
        }
        let mut raise = |partition: TopicPartition, rate: i64| {
            let known = rates.entry(partition).or_default();
            *known = rate.max(*known);
        };
        let since = OffsetAt::Time(now_ms.saturating_sub(RATE_PERIOD_MS).max(0));
        for (partition, first) in offsets(client, wanted, since).await {
            let stamped = ends.get(&partition).map_or(0, |end| end.saturating_sub(first));
            raise(partition, stamped);
        }
        if is_first {
            let began = Instant::now();
            let before = offsets(client, wanted, OffsetAt::Latest).await;
            tokio::time::sleep(SAMPLE).await;
            let elapsed_ms = millis(began.elapsed());
            for (partition, end) in offsets(client, wanted, OffsetAt::Latest).await {
                let grown = before
                    .get(&partition)
                    .map_or(0, |before| end.saturating_sub(*before));
                raise(partition, scaled(grown, RATE_PERIOD_MS, elapsed_ms));
            }
        }
        rates
    }

    /// The rates since the older sample of each partition.
    fn grown(&mut self, ends: &BTreeMap<TopicPartition, i64>, now_ms: i64) -> BTreeMap<TopicPartition, i64> {
        self.samples
            .retain(|partition, [_, newer]| ends.get(partition).is_some_and(|end| *end >= newer.offset));
        let mut rates = BTreeMap::new();
        for (partition, end) in ends {
            let now = HighWatermarkAt {
                offset: *end,
                at_ms: now_ms,
            };
            let [older, newer] = self.samples.entry(partition.clone()).or_insert([now; 2]);
            let elapsed_ms = now_ms.saturating_sub(older.at_ms).max(millis(SAMPLE));
            rates.insert(
                partition.clone(),
                scaled(end.saturating_sub(older.offset), RATE_PERIOD_MS, elapsed_ms),
            );
            if now_ms.saturating_sub(newer.at_ms) >= RATE_PERIOD_MS / 2 {
                (*older, *newer) = (*newer, now);
            }
        }
        rates
    }
}

async fn offsets(
    client: &impl ClusterClient,
    partitions: &[TopicPartition],
    at: OffsetAt,
) -> BTreeMap<TopicPartition, i64> {
    let asked = partitions
        .iter()
        .map(|partition| (partition.clone(), at))
        .collect();
    let listed = client.list_offsets(&asked).await.into_iter();
    listed
        .filter_map(|(partition, listed)| Some((partition, listed.ok()??.offset)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_client::orders;

    #[test]
    fn the_rate_is_the_growth_of_the_last_period_whatever_the_timestamps() {
        let mut rates = ArrivalRates::default();
        let mut after =
            |end, minutes: i64| rates.grown(&[(orders(), end)].into(), minutes * 60_000)[&orders()];
        assert_eq!(after(1_000, 0), 0);
        assert_eq!(after(1_100, 1), 1_000);
        assert_eq!(after(1_500, 5), 1_000);
        assert_eq!(after(1_500, 10), 500);
        assert_eq!(after(1_500, 15), 0);
        assert_eq!(after(0, 16), 0, "created again");
    }
}
