//! What a client remembers of logs from one poll or check to the next: how they grew, and what was fetched.
use std::collections::{HashMap, VecDeque};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_core::retention::{AdvanceTime, Advances, Advancing, CommitMoves, Reader};
use tidemark_kafka_client::{ClusterClient, TopicPartition};
use tokio::time::Instant;
use uuid::Uuid;

use super::deleted_bytes::DeletedBytesMemory;
use super::mirrors::MirrorMemory;
use super::next_records::NextRecords;
use super::outdated_epochs::OutdatedEpochs;
use super::samples::LogSamples;
use super::settled_ids::SettledIds;
use super::truncation::EpochEnds;

/// The shortest time over which growth is measured.
pub(crate) const MIN_WINDOW: Duration = Duration::from_secs(2);
/// The longest one, and how long anything is remembered.
const MAX_WINDOW: Duration = Duration::from_secs(600);
/// The distance of the samples that are kept for long. A rate needs one that is younger.
pub(crate) const SAMPLE_INTERVAL: Duration = Duration::from_secs(60);

/// What a client remembers of the logs of its cluster. Samples and fetches are kept for ten minutes.
#[derive(Debug, Default)]
pub struct PollCache {
    topics: Mutex<SampledTopics>,
    pub(crate) mirrors: MirrorMemory,
    pub(super) epoch_ends: EpochEnds,
    pub(super) settled_ids: SettledIds,
    pub(super) outdated_epochs: OutdatedEpochs,
    pub(super) deleted_bytes: DeletedBytesMemory,
    pub(super) commit_moves: Mutex<CommitMoves>,
    /// What the last survey knew of the records that readers read next.
    pub(crate) next_records: Mutex<Arc<NextRecords>>,
    /// Once it is set, no broker is asked again.
    pub(super) may_have_transactions: AtomicBool,
    first_used: OnceLock<Instant>,
}

#[derive(Debug, Default)]
struct SampledTopics {
    by_name: HashMap<Arc<str>, TopicSamples>,
    swept_at: Option<Instant>,
}

#[derive(Debug, Default)]
struct TopicSamples {
    id: Uuid,
    /// The oldest first.
    samples: VecDeque<GrowthSample>,
    /// By partition: when it was stored, and the leader epoch that it was fetched in.
    surveys: HashMap<i32, (Instant, i32, LogSamples)>,
    advances: Advances,
}

/// The high watermarks of a topic at one moment.
#[derive(Debug, Clone)]
pub(crate) struct GrowthSample {
    pub at: Instant,
    /// By partition; negative where it is unknown.
    pub high_watermarks: Arc<[i64]>,
}

impl GrowthSample {
    /// How many partitions it has a high watermark for.
    pub(crate) fn known_partitions(&self) -> usize {
        self.high_watermarks.iter().filter(|offset| **offset >= 0).count()
    }

    fn knows_more_than(&self, other: &Self) -> bool {
        self.known_partitions() > other.known_partitions()
    }
}

impl PollCache {
    /// The memory in the cache of `client`, if it has a cache.
    pub(crate) fn of(client: &impl ClusterClient) -> Option<&Self> {
        client.cache()?.get_or_default()
    }

    /// A monotonic time.
    pub(super) fn uptime(&self) -> Duration {
        self.first_used.get_or_init(Instant::now).elapsed()
    }

    /// Records the high watermarks of a topic, which were read just now.
    pub(crate) fn record(&self, topic: &Arc<str>, id: Uuid, high_watermarks: Arc<[i64]>) {
        let at = Instant::now();
        let mut topics = self.topics.lock();
        topics.sweep(at);
        let samples = &mut topics.entry(topic, id).samples;
        // The samples of an idle topic share their offsets.
        let same = samples
            .back()
            .filter(|last| last.high_watermarks == high_watermarks);
        let high_watermarks = same.map_or(high_watermarks, |last| Arc::clone(&last.high_watermarks));
        let sample = GrowthSample { at, high_watermarks };
        let is_repeated = |last: &GrowthSample| at - last.at < MIN_WINDOW && !sample.knows_more_than(last);
        if samples.back().is_some_and(is_repeated) {
            return;
        }
        samples.push_back(sample);
        // The last two stay, so that one of them is old enough for a rate. So does the last one from before a
        // partition lost its leader: the verification of a change would have to wait for another.
        if let Some(earlier) = samples.len().checked_sub(4)
            && samples[earlier + 1].at - samples[earlier].at < SAMPLE_INTERVAL
            && !samples[earlier + 1].knows_more_than(&samples[earlier + 2])
        {
            samples.remove(earlier + 1);
        }
    }

    /// Where the readers of a topic have advanced lately. `polled` has all of them as they were read just now.
    pub(super) fn advancing(&self, topic: &Arc<str>, id: Uuid, polled: Option<&[Reader]>) -> Advancing {
        let now_ms = i64::try_from(self.uptime().as_millis()).unwrap_or(i64::MAX);
        let mut topics = self.topics.lock();
        let advances = &mut topics.entry(topic, id).advances;
        if let Some(readers) = polled {
            advances.observe(readers, AdvanceTime::Polled, now_ms);
        }
        advances.advancing(now_ms)
    }

    /// The samples of the last ten minutes, the oldest first.
    pub(crate) fn samples(&self, topic: &Arc<str>, id: Uuid) -> Vec<GrowthSample> {
        let mut topics = self.topics.lock();
        let samples = topics.entry(topic, id).samples.iter();
        let recent = samples.filter(|sample| sample.at.elapsed() <= MAX_WINDOW);
        recent.cloned().collect()
    }

    /// What was fetched of a partition in this leader epoch. Another leader may have other records.
    pub(crate) fn survey(&self, partition: &TopicPartition, id: Uuid, leader_epoch: i32) -> LogSamples {
        let mut topics = self.topics.lock();
        let stored = topics
            .entry(&partition.topic, id)
            .surveys
            .get(&partition.partition);
        let current = stored.filter(|(_, epoch, _)| *epoch == leader_epoch);
        current.map(|(_, _, survey)| survey.clone()).unwrap_or_default()
    }

    /// Replaces what was fetched of a partition.
    pub(crate) fn store(&self, partition: &TopicPartition, id: Uuid, leader_epoch: i32, survey: LogSamples) {
        let mut topics = self.topics.lock();
        let surveys = &mut topics.entry(&partition.topic, id).surveys;
        if survey.is_empty() {
            surveys.remove(&partition.partition);
        } else {
            surveys.insert(partition.partition, (Instant::now(), leader_epoch, survey));
        }
    }
}

impl SampledTopics {
    fn entry(&mut self, topic: &Arc<str>, id: Uuid) -> &mut TopicSamples {
        let memory = self.by_name.entry(Arc::clone(topic)).or_default();
        if memory.id != id {
            *memory = TopicSamples {
                id,
                ..TopicSamples::default()
            };
        }
        memory
    }

    fn sweep(&mut self, now: Instant) {
        if self.swept_at.is_some_and(|at| now - at < SAMPLE_INTERVAL) {
            return;
        }
        self.swept_at = Some(now);
        self.by_name.retain(|_, memory| {
            memory.samples.retain(|sample| now - sample.at <= MAX_WINDOW);
            memory.surveys.retain(|_, (at, ..)| now - *at <= MAX_WINDOW);
            !memory.samples.is_empty() || !memory.surveys.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn samples_are_thinned_and_belong_to_one_topic() {
        let (memory, topic) = (PollCache::default(), Arc::from("orders"));
        for second in 0..3_600 {
            memory.record(&topic, Uuid::nil(), [second].into());
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        let samples = memory.samples(&topic, Uuid::nil());
        assert!((10..=13).contains(&samples.len()), "{samples:?}");
        let is_usable = |sample: &GrowthSample| (MIN_WINDOW..SAMPLE_INTERVAL).contains(&sample.at.elapsed());
        assert!(samples.iter().any(is_usable));
        assert!(memory.samples(&topic, Uuid::max()).is_empty());
    }
}
