//! Where the segments of a cluster's logs end. No broker says that.
//!
//! A small topic is read whole. Of a larger one it is known only that no segment exceeds `segment.bytes` or spans more
//! than `segment.ms`. An override of either counts once the start of a log shows that it has closed a segment.
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemark_core::survey::{
    MIN_DIAGNOSED_BYTES, PartitionSurvey, SegmentEnd, Survey, TopicSurvey, UnseenSegments,
};
use tidemark_core::units::scaled;
use tidemark_kafka_client::{ClusterClient, OffsetAt, TopicPartition};

use super::advice::{each_partition, listed};
use super::limits::{SegmentLimits, TopicLimits};
use super::scan::{LogScan, ScannedSegment, read_all};
use super::scan_memory::{ScanBasis, ScanMemory, Scans, TopicScans};
use crate::observe::deleted_bytes::{MAX_SINGLE, SAMPLED_AT, SizedLog, record_bytes};
use crate::observe::fetch_limit::FetchLimit;

/// The bytes that a survey of many topics reads.
pub(super) const SEARCH_BYTES: i64 = 256 << 20;
/// The most bytes of a topic that is read whole, and the most that are read at either end of a larger one.
pub(crate) const TOPIC_BYTES: i64 = 16 << 20;
/// Bytes at the end of a log that are searched for a segment that was closed lately.
const TAIL_BYTES: i64 = 4 << 20;
/// The first batch of a segment can have older records too. It has at most this size by default.
const BATCH_BYTES: i64 = 1 << 20;
/// The times at which `segment.ms` bounds the segments, in 32nds of a topic's span before its newest record.
const BOUNDED_AT: [i64; 4] = [1, 4, 8, 16];

/// The logs of one topic that may have a closed segment.
struct SegmentedTopic {
    /// The largest comes first.
    logs: Vec<SizedLog>,
    in_force: SegmentLimits,
    /// What no segment exceeds.
    largest: SegmentLimits,
    is_read_whole: bool,
}

type SegmentedTopics = BTreeMap<String, SegmentedTopic>;

/// Adds the segments of each log, after its sizes and timestamps. It looks at about `budget_bytes`, beside samples, and
/// fetches those that `memory` lacks.
pub(crate) async fn add_segments(
    limit: &FetchLimit<'_, impl ClusterClient>,
    limits: &TopicLimits,
    survey: &mut Survey,
    mut budget_bytes: i64,
    memory: &ScanMemory,
) {
    let (mut topics, mut heads, mut tails) = (SegmentedTopics::new(), BTreeMap::new(), BTreeMap::new());
    let (mut bases, mut samples) = (BTreeMap::new(), BTreeMap::new());
    let mut by_size = Vec::from_iter(&mut survey.topics);
    by_size.sort_by_cached_key(|topic| Reverse(topic.size_bytes()));
    for topic in by_size {
        if let Some(mut segmented) = SegmentedTopic::new(topic, limits, survey.at_ms) {
            let (mut own_heads, mut own_tails) = (Scans::new(), Scans::new());
            budget_bytes -= segmented.choose_scans(budget_bytes, &mut own_heads, &mut own_tails);
            let planned = TopicScans {
                basis: segmented.basis(topic, survey.at_ms),
                heads: own_heads,
                tails: own_tails,
                record_bytes: None,
            };
            let scans = memory.recall(&topic.name, planned);
            heads.extend(scans.heads);
            tails.extend(scans.tails);
            samples.extend(
                scans
                    .record_bytes
                    .map(|bytes| (Arc::from(topic.name.as_str()), bytes)),
            );
            bases.insert(topic.name.clone(), scans.basis);
            topics.insert(topic.name.clone(), segmented);
        }
    }
    read_all(limit, &mut heads).await;
    for topic in topics.values_mut() {
        topic.learn_from(&heads);
    }
    add_samples(limit, &topics, &mut samples).await;
    read_all(limit, &mut tails).await;
    for (name, basis) in bases.into_iter().filter(|(_, basis)| !basis.logs.is_empty()) {
        let own = |all: &Scans| {
            let scans = basis.logs.iter().filter_map(|log| all.get_key_value(&log.key));
            scans.map(|(key, scan)| (key.clone(), scan.clone())).collect()
        };
        let (heads, tails, record_bytes) = (own(&heads), own(&tails), samples.get(name.as_str()).copied());
        memory.keep(
            &name,
            TopicScans {
                basis,
                heads,
                tails,
                record_bytes,
            },
        );
    }
    each_partition(survey, |key, log| {
        let Some(topic) = topics.get(&*key.topic) else {
            return;
        };
        topic.add_bounds(log, samples.get(&key.topic).copied());
        if let Some(head) = heads.get(&key) {
            add_head(log, head);
        }
        if let Some(tail) = tails.get(&key)
            && let Some(before) = log.least_bytes_before(tail.first_offset)
        {
            add_ends(log, tail, before);
        }
        let age_ms = limits
            .get(&key.topic)
            .ok()
            .and_then(|settings| settings.limits.age_ms);
        let first = heads
            .get(&key)
            .and_then(|head| head.segments.first())
            .filter(|first| first.is_closed);
        let latest_ms = log.oldest_ms.map(|ms| ms.saturating_add(topic.largest.ms));
        let newest_ms = first.and_then(|first| first.newest_ms).or(latest_ms);
        log.details.get_or_insert_default().expires_ms = newest_ms
            .zip(age_ms)
            .map(|(ms, age_ms)| ms.saturating_add(age_ms));
    });
    add_ends_by_time(limit.client, &topics, survey).await;
}

impl SegmentedTopic {
    /// Marks the logs that may have a closed segment. It is `None` where the settings do not bound the segments.
    fn new(topic: &mut TopicSurvey, limits: &TopicLimits, now_ms: i64) -> Option<Self> {
        let settings = limits.get(&topic.name).ok()?;
        if settings.compacted || settings.disk.remote.is_some() {
            return None;
        }
        let in_force = SegmentLimits {
            bytes: settings.disk.segment_bytes,
            ms: settings.disk.segment_ms,
        };
        let name = Arc::from(topic.name.as_str());
        let (largest, mut logs) = (settings.largest_segment, Vec::new());
        for log in topic.partitions.iter_mut().filter(|log| !log.is_empty()) {
            let (Ok(offsets), Some(bytes)) = (&log.offsets, log.size_bytes) else {
                continue;
            };
            let span_ms = log
                .newest_ms
                .unwrap_or(now_ms)
                .saturating_sub(log.oldest_ms.unwrap_or(0));
            if bytes > in_force.bytes || span_ms > in_force.ms || log.deleted_bytes > Some(bytes / 10) {
                logs.push(SizedLog {
                    key: TopicPartition::new(&name, log.partition),
                    topic_id: uuid::Uuid::nil(),
                    offsets: offsets.log_start..offsets.high_watermark,
                    bytes,
                    segment_bytes: None,
                });
                log.details.get_or_insert_default().segments.unseen = Some(UnseenSegments {
                    max_bytes: largest.bytes,
                    least_log_bytes: None,
                });
            }
        }
        logs.sort_by_key(|log| Reverse(log.bytes));
        Some(Self {
            logs,
            in_force,
            largest,
            is_read_whole: false,
        })
    }

    fn basis(&self, topic: &TopicSurvey, at_ms: i64) -> ScanBasis {
        let mut logs = self.logs.clone();
        logs.sort_by_key(|log| log.key.partition);
        ScanBasis {
            logs,
            in_force: self.in_force,
            is_read_whole: self.is_read_whole,
            oldest_ms: topic.partitions.iter().filter_map(|log| log.oldest_ms).min(),
            at_ms,
        }
    }

    fn bytes(&self) -> i64 {
        self.logs.iter().map(|log| log.bytes).fold(0, i64::saturating_add)
    }

    /// Adds what is to be read from the starts of its logs and at their ends. Returns the bytes of that.
    fn choose_scans(&mut self, budget_bytes: i64, heads: &mut Scans, tails: &mut Scans) -> i64 {
        let scan = |log: &SizedLog, from: i64, bytes: i64| {
            let scan = LogScan::new(from..log.offsets.end, log.bytes, bytes);
            (log.key.clone(), scan)
        };
        self.is_read_whole = self.bytes() <= TOPIC_BYTES.min(budget_bytes);
        if self.is_read_whole {
            heads.extend(self.logs.iter().map(|log| scan(log, log.offsets.start, i64::MAX)));
            return self.bytes();
        }
        if self.in_force == self.largest || budget_bytes < TOPIC_BYTES {
            return 0;
        }
        let head_bytes = self.in_force.bytes.saturating_mul(3).min(TOPIC_BYTES);
        heads.extend(
            self.logs
                .first()
                .map(|log| scan(log, log.offsets.start, head_bytes)),
        );
        if self.in_force.ms == self.largest.ms {
            return head_bytes;
        }
        let count = i64::try_from(self.logs.len()).unwrap_or(i64::MAX);
        let tail_bytes = TAIL_BYTES.min(TOPIC_BYTES / count.max(1));
        tails.extend(self.logs.iter().map(|log| {
            let records = scaled(log.records(), tail_bytes, log.bytes).max(2);
            let from = log.offsets.end.saturating_sub(records).max(log.offsets.start);
            scan(log, from, 2 * tail_bytes)
        }));
        head_bytes + tail_bytes * count
    }

    /// Takes a setting in force as the limit of all segments, if it has closed one of the oldest.
    fn learn_from(&mut self, heads: &Scans) {
        let is_read = |log: &SizedLog| heads.get(&log.key).is_some_and(|head| head.offsets.is_empty());
        self.is_read_whole &= self.logs.iter().all(is_read);
        let head = self.logs.first().and_then(|log| heads.get(&log.key));
        let SegmentLimits { bytes, ms } = self.in_force;
        let closes_by_size = |one: &ScannedSegment, next: &ScannedSegment| {
            one.bytes <= bytes && bytes < one.bytes + next.first_batch_bytes
        };
        let due_after = |one: &ScannedSegment, ms| one.first_ms.map(|first_ms| first_ms.saturating_add(ms));
        let closes_by_time = |one: &ScannedSegment, next: &ScannedSegment| {
            let (due_ms, anyway_ms) = (due_after(one, ms), due_after(one, self.largest.ms));
            one.newest_ms <= due_ms && due_ms < next.first_ms && next.first_ms <= anyway_ms
        };
        // The first segment may have begun below the log start, so the second one has to show it.
        if let Some([first, second, third, ..]) = head.map(|head| head.segments.as_slice()) {
            let is_brief = first.newest_ms <= due_after(first, ms);
            if is_brief && closes_by_time(second, third) {
                self.largest.ms = ms;
            }
            if first.bytes <= bytes && closes_by_size(second, third) {
                self.largest.bytes = bytes;
            }
        } else if let Some([first, second]) = head.map(|head| head.segments.as_slice())
            && closes_by_size(first, second)
        {
            self.largest.bytes = bytes;
        }
    }

    fn add_bounds(&self, log: &mut PartitionSurvey, record_bytes: Option<f64>) {
        let records = log.offsets.as_ref().map_or(0, |offsets| offsets.count());
        let bytes = log.above_start(log.size_bytes.unwrap_or(0));
        if let Some(unseen) = &mut log.details.get_or_insert_default().segments.unseen {
            unseen.max_bytes = self.largest.bytes;
            unseen.least_log_bytes = record_bytes.map(|each| bytes.min((each * records as f64) as i64));
        }
    }
}

/// Adds, by topic that was not read whole and has none yet, the fewest bytes of a record in samples of its largest log.
async fn add_samples(
    limit: &FetchLimit<'_, impl ClusterClient>,
    topics: &SegmentedTopics,
    smallest: &mut BTreeMap<Arc<str>, f64>,
) {
    let large = topics
        .values()
        .filter(|topic| !topic.is_read_whole && topic.bytes() >= MIN_DIAGNOSED_BYTES);
    let mut logs = Vec::from_iter(large.filter_map(|topic| topic.logs.first()));
    logs.sort_by_key(|log| Reverse(log.bytes));
    logs.retain(|log| !smallest.contains_key(&log.key.topic));
    for logs in logs.chunks(MAX_SINGLE) {
        let sizes = record_bytes(limit, logs, &SAMPLED_AT).await.into_iter();
        smallest.extend(sizes.map(|(key, sizes)| (key.topic, *sizes.start())));
    }
}

/// Adds what was read from the log start on.
fn add_head(log: &mut PartitionSurvey, head: &LogScan) {
    add_ends(log, head, 0);
    if head.offsets.is_empty() {
        let read: i64 = head.segments.iter().map(|segment| segment.bytes).sum();
        let is_trimmed = log.offsets.as_ref().is_ok_and(|offsets| offsets.log_start > 0);
        log.deleted_bytes = log
            .size_bytes
            .filter(|_| is_trimmed)
            .map(|size| (size - read).max(0));
        log.details.get_or_insert_default().segments.unseen = None;
    }
}

fn add_ends(log: &mut PartitionSurvey, scan: &LogScan, mut bytes_before: i64) {
    let ends = &mut log.details.get_or_insert_default().segments.ends;
    for segment in scan.segments.iter().filter(|segment| segment.is_closed) {
        bytes_before += segment.bytes;
        ends.push(SegmentEnd {
            offset: segment.end,
            bytes_before,
        });
    }
}

/// The segment of a record began at most `segment.ms` before it, so whatever is older lies in earlier segments.
async fn add_ends_by_time(client: &impl ClusterClient, topics: &SegmentedTopics, survey: &mut Survey) {
    let now_ms = survey.at_ms;
    for place in BOUNDED_AT {
        let times = |topic: &TopicSurvey| {
            let segmented = topics.get(&topic.name).filter(|one| !one.is_read_whole)?;
            let oldest_ms = topic.partitions.iter().filter_map(|log| log.oldest_ms).min()?;
            let newest_ms = topic.partitions.iter().filter_map(|log| log.newest_ms).max();
            let newest_ms = newest_ms.unwrap_or(now_ms).min(now_ms);
            let later_ms = newest_ms.saturating_sub(scaled(newest_ms.saturating_sub(oldest_ms), place, 32));
            let earlier_ms = later_ms.saturating_sub(segmented.largest.ms);
            (earlier_ms > oldest_ms).then_some((OffsetAt::Time(earlier_ms), OffsetAt::Time(later_ms)))
        };
        let mut earlier = listed(client, survey, |topic| Some(times(topic)?.0)).await;
        let mut later = listed(client, survey, |topic| Some(times(topic)?.1)).await;
        each_partition(survey, |key, log| {
            if let (Some(Ok(Some(earlier))), Some(Ok(Some(later)))) =
                (earlier.remove(&key), later.remove(&key))
                && let Some(bytes_before @ 1..) = log
                    .least_bytes_before(earlier.offset)
                    .map(|bytes| bytes - BATCH_BYTES)
            {
                let end = SegmentEnd {
                    offset: later.offset,
                    bytes_before,
                };
                log.details.get_or_insert_default().segments.ends.push(end);
            }
        });
    }
}
