//! How fast the partitions of a topic grow, by their high watermarks at several moments. Timestamps do not show
//! it: a backfill is stamped long ago.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemark_kafka_client::{Answers, ClusterClient, OffsetAt, TopicMetadata, TopicPartition};
use tokio::time::Instant;

use crate::observe::memory::{GrowthSample, MIN_WINDOW, PollCache, SAMPLE_INTERVAL};
use crate::observe::state::{ClusterState, log_offsets, partition_keys, remember};

/// How far the clock of a producer may be ahead, ms.
pub(crate) const CLOCK_AHEAD_MS: i64 = 60_000;
/// How far back timestamps are taken as a sign of growth, seconds. A few seconds of samples can miss a producer
/// that writes in bursts; timestamps can only raise the rate.
const STAMPED_WITHIN_S: i64 = 600;

/// How far back timestamps are taken as a sign of a rate that has only just risen, seconds.
const LATELY_S: i64 = 60;

/// How long the sample of a check must still count afterwards. A verification that had to wait for another one would
/// delay its rollback.
const UNTIL_VERIFIED: Duration = Duration::from_secs(10);

/// The first offsets of a partition that are stamped within [`STAMPED_WITHIN_S`] and within [`LATELY_S`].
#[derive(Debug, Clone, Copy, Default)]
pub struct Stamped([Option<i64>; 2]);

impl Stamped {
    /// Reads these offsets for `partitions`. A record that is stamped in the future shows no rate.
    pub async fn read(
        client: &impl ClusterClient,
        partitions: &[TopicPartition],
        now_ms: i64,
    ) -> BTreeMap<TopicPartition, Self> {
        let mut found: BTreeMap<TopicPartition, Self> = BTreeMap::new();
        let mut partitions = partitions.to_vec();
        for (index, seconds) in [STAMPED_WITHIN_S, LATELY_S].into_iter().enumerate() {
            if partitions.is_empty() {
                break;
            }
            let since = OffsetAt::Time(now_ms.saturating_sub(seconds * 1_000).max(0));
            let asked = partitions.drain(..).map(|key| (key, since)).collect();
            for (key, first) in client.list_offsets(&asked).await {
                if let Ok(Some(first)) = first
                    && first.timestamp_ms <= Some(now_ms.saturating_add(CLOCK_AHEAD_MS))
                {
                    found.entry(key.clone()).or_default().0[index] = Some(first.offset);
                    partitions.push(key);
                }
            }
        }
        found
    }

    fn records(self, end: i64) -> [i64; 2] {
        self.0
            .map(|first| first.map_or(0, |first| end.saturating_sub(first).max(0)))
    }

    /// Records a second over the longer time, of a log that ends at `end`.
    pub(crate) fn rate(self, end: i64) -> f64 {
        self.records(end)[0] as f64 / STAMPED_WITHIN_S as f64
    }
}

/// Earlier high watermarks of a topic.
#[derive(Debug, Default)]
pub struct Growth(Vec<GrowthSample>);

impl Growth {
    /// Returns when one of the samples is old enough for a rate, and none too old to show a recent rise. That is
    /// at once for a client that polls; otherwise it takes two seconds, once for all topics of `state`.
    /// Unless the change `is_in_force`, the sample has to count still when the change is verified.
    pub async fn observe(
        client: &impl ClusterClient,
        state: &ClusterState,
        (topic, metadata): (&Arc<str>, &TopicMetadata),
        is_in_force: bool,
    ) -> Self {
        let max_age = match is_in_force {
            true => SAMPLE_INTERVAL,
            false => SAMPLE_INTERVAL - UNTIL_VERIFIED,
        };
        let own = PollCache::default();
        let memory = PollCache::of(client).unwrap_or(&own);
        let oldest_recent = || {
            let samples = memory.samples(topic, metadata.id).into_iter();
            // One from before a partition was added, or had a leader, gives it no rate.
            let samples = samples.filter(|sample| sample.known_partitions() >= metadata.partitions.len());
            samples.map(|sample| sample.at).find(|at| at.elapsed() < max_age)
        };
        if oldest_recent().is_none() {
            let only = Answers::from([(Arc::clone(topic), Ok(metadata.clone()))]);
            let topics = if PollCache::of(client).is_some() {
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

    /// Whether the topic has been observed so briefly that records count by their timestamps too.
    pub(crate) fn is_brief(&self) -> bool {
        self.0
            .first()
            .is_none_or(|first| first.at.elapsed() < SAMPLE_INTERVAL)
    }

    /// From the first sample to the last.
    fn window(&self) -> Duration {
        let ends = self.0.first().zip(self.0.last());
        ends.map_or(Duration::ZERO, |(first, last)| last.at - first.at)
    }

    /// By how many records a partition has grown to `end` since each sample, and in what time. The oldest first.
    fn rises(&self, partition: i32, end: i64, read_at: Instant) -> impl Iterator<Item = (i64, Duration)> {
        self.0.iter().filter_map(move |sample| {
            let before = *sample.high_watermarks.get(usize::try_from(partition).ok()?)?;
            let window = read_at.saturating_duration_since(sample.at);
            (before >= 0 && window >= MIN_WINDOW).then(|| (end.saturating_sub(before).max(0), window))
        })
    }

    /// The rate for a headroom, in records a second. A proof takes the highest, but one record within two seconds
    /// is no forecast: this is measured over a minute at least, unless timestamps hide what arrives.
    pub(crate) fn steady_rate(&self, partition: i32, end: i64, read_at: Instant, stamped: Stamped) -> f64 {
        let rate = |(records, window): (i64, Duration)| records as f64 / window.as_secs_f64();
        // A window may just have caught one more.
        let without_one = |(records, window): (i64, Duration)| rate(((records - 1).max(0), window));
        let [_, lately] = stamped.records(end);
        let rises = || self.rises(partition, end, read_at);
        let longest = rises()
            .next()
            .filter(|(records, window)| *window >= SAMPLE_INTERVAL || *records > lately);
        let recent = rises().filter(|(_, window)| *window >= SAMPLE_INTERVAL);
        let recent = recent.chain([(lately, Duration::from_secs(LATELY_S.unsigned_abs()))]);
        let rates = recent.map(without_one).chain(longest.map(rate));
        rates.fold(stamped.rate(end), f64::max)
    }

    /// The highest rate from any sample to `high_watermarks`, which were read after `read_at`, by partition, in
    /// records a second. A partition without a sample is left out.
    pub(crate) fn records_per_second(
        &self,
        high_watermarks: &BTreeMap<i32, i64>,
        read_at: Instant,
    ) -> BTreeMap<i32, f64> {
        let rate = |(partition, now): (&i32, &i64)| {
            let rises = self.rises(*partition, *now, read_at);
            let rates = rises.map(|(records, window)| records as f64 / window.as_secs_f64());
            Some((*partition, rates.reduce(f64::max)?))
        };
        high_watermarks.iter().filter_map(rate).collect()
    }
}

/// The [steady rate](Growth::steady_rate) of each partition of `topics`. Topics that have
/// been polled only once are watched for two seconds, all together.
pub(crate) async fn rates(
    client: &impl ClusterClient,
    state: &ClusterState,
    topics: &[(&Arc<str>, &TopicMetadata)],
    now_ms: i64,
) -> BTreeMap<TopicPartition, f64> {
    let own = PollCache::default();
    let memory = PollCache::of(client).unwrap_or(&own);
    let growth = |topic: &Arc<str>, metadata: &TopicMetadata| Growth(memory.samples(topic, metadata.id));
    let mut new = Answers::new();
    for (topic, metadata) in topics {
        if growth(topic, metadata).window() < MIN_WINDOW {
            new.insert(Arc::clone(*topic), Ok(TopicMetadata::clone(metadata)));
        }
    }
    if PollCache::of(client).is_none() {
        remember(memory, &new, &state.logs);
    }
    let samples = new
        .iter()
        .filter_map(|(topic, found)| growth(topic, found.as_ref().ok()?).0.pop());
    if let Some(sampled_at) = samples.map(|sample| sample.at).max() {
        tokio::time::sleep_until(sampled_at + MIN_WINDOW).await;
        remember(memory, &new, &log_offsets(client, &new).await);
    }
    let growths: Vec<Growth> = topics
        .iter()
        .map(|(topic, metadata)| growth(topic, metadata))
        .collect();
    let mut brief = Vec::new();
    for ((topic, metadata), growth) in topics.iter().zip(&growths) {
        brief.extend(partition_keys(topic, metadata).filter(|_| growth.is_brief()));
    }
    let stamped = Stamped::read(client, &brief, now_ms).await;
    let mut rates = BTreeMap::new();
    for ((topic, _), growth) in topics.iter().zip(&growths) {
        let Some(last) = growth.0.last() else { continue };
        for (partition, end) in (0..).zip(last.high_watermarks.iter()) {
            let key = TopicPartition::new(topic, partition);
            let stamped = stamped.get(&key).copied().unwrap_or_default();
            rates.insert(key, growth.steady_rate(partition, *end, last.at, stamped));
        }
    }
    rates
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::fake_client::FakeClient;

    #[tokio::test(start_paused = true)]
    async fn the_rate_is_the_highest_growth_of_the_last_ten_minutes() {
        let memory = PollCache::default();
        let topic = Arc::from("orders");
        let after = async |seconds, high_watermark| {
            tokio::time::advance(Duration::from_secs(seconds)).await;
            memory.record(&topic, Uuid::nil(), [high_watermark].into());
            Growth(memory.samples(&topic, Uuid::nil()))
                .records_per_second(&[(0, high_watermark)].into(), Instant::now())
                .remove(&0)
        };
        assert_eq!(after(0, 1_000).await, None);
        assert_eq!(after(100, 1_100).await, Some(1.0));
        assert_eq!(after(100, 1_600).await, Some(5.0));
        assert_eq!(after(100, 1_600).await, Some(2.5));
        assert_eq!(after(590, 1_600).await, Some(0.0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_verification_waits_for_no_sample_however_old_that_of_its_check_was() {
        for seconds in 0..70 {
            let mut client = FakeClient::new(vec![1], Vec::new());
            client.cache = Some(Default::default());
            let state = ClusterState::observe(&client, None).await.unwrap();
            let topic = (&Arc::from("orders"), state.metadata("orders").unwrap());
            tokio::time::advance(Duration::from_secs(seconds)).await;
            Growth::observe(&client, &state, topic, false).await;
            tokio::time::advance(Duration::from_secs(5)).await;
            let began = Instant::now();
            Growth::observe(&client, &state, topic, true).await;
            assert_eq!(began.elapsed(), Duration::ZERO, "after {seconds} s");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_verification_waits_for_no_sample_after_a_poll_that_found_no_leader() {
        let (led, leaderless) = (0, -1);
        // The polls up to the check, and from there up to the verification, each so many ms after the one before.
        let scenes: [[&[(u64, i64)]; 2]; 3] = [
            [&[(0, leaderless), (1_900, led)], &[(200, led)]],
            [
                &[(0, led), (50_000, led), (25_000, leaderless), (1_900, led)],
                &[(200, led)],
            ],
            [&[(0, led), (58_000, led)], &[(2_000, leaderless), (2_000, led)]],
        ];
        let mut delayed = Vec::new();
        for scene in scenes {
            let mut client = FakeClient::new(vec![1], Vec::new());
            let state = ClusterState::observe(&client, None).await.unwrap();
            let (topic, metadata) = (&Arc::from("orders"), state.metadata("orders").unwrap());
            client.cache = Some(Default::default());
            for (polls, is_in_force) in scene.into_iter().zip([false, true]) {
                for (after_ms, end) in polls {
                    tokio::time::advance(Duration::from_millis(*after_ms)).await;
                    let ends = vec![*end; metadata.partitions.len()];
                    PollCache::of(&client)
                        .unwrap()
                        .record(topic, metadata.id, ends.into());
                }
                let began = Instant::now();
                Growth::observe(&client, &state, (topic, metadata), is_in_force).await;
                if is_in_force && !began.elapsed().is_zero() {
                    delayed.push(scene);
                }
            }
        }
        assert!(delayed.is_empty(), "{delayed:?}");
    }

    /// A record every 15 s, of which a poll sees one or none.
    #[tokio::test(start_paused = true)]
    async fn a_steady_producer_has_a_steady_rate_from_the_first_poll_on() {
        let (memory, topic) = (PollCache::default(), Arc::from("orders"));
        for second in (1_000..2_000).step_by(2) {
            let end = |ago: i64| (second - ago) / 15;
            memory.record(&topic, Uuid::nil(), [end(0)].into());
            let growth = Growth(memory.samples(&topic, Uuid::nil()));
            let stamped = Stamped([600, 60].map(|ago| growth.is_brief().then(|| end(ago))));
            let rate = growth.steady_rate(0, end(0), Instant::now(), stamped);
            assert!((0.8..1.25).contains(&(rate * 15.0)), "{rate} at {second}");
            tokio::time::advance(Duration::from_secs(2)).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_backfill_shows_within_two_seconds() {
        let (memory, topic) = (PollCache::default(), Arc::from("orders"));
        memory.record(&topic, Uuid::nil(), [0].into());
        tokio::time::advance(MIN_WINDOW).await;
        let growth = Growth(memory.samples(&topic, Uuid::nil()));
        assert_eq!(
            growth.steady_rate(0, 500, Instant::now(), Stamped::default()),
            250.0
        );
    }
}
