//! Series of partitions.
use std::sync::Arc;

use tidemark_core::retention::Rules;
use tidemark_core::telemetry::series::{GaugeValue, Labels, Series};
use tidemark_log::partition::PartitionLog;

use crate::observe::compaction;
use crate::observe::scrape::Scrape;
use crate::readers::record_times::Lookup;
use crate::topics::catalog::TopicState;
use crate::topics::findings;

type OnlinePartition<'a> = (&'a TopicState, i32, &'a Arc<PartitionLog>);

/// Offsets, sizes and limits of each partition.
pub(super) fn gauges(scrape: &Scrape, times: &mut Lookup<'_>, now_ms: i64) -> Vec<Series<GaugeValue>> {
    let topics = scrape.observer.catalog.snapshot();
    let mut online = Vec::new();
    for topic in topics.iter() {
        let topic: &TopicState = topic;
        online.extend(topic.logs().map(|(partition, log)| (topic, partition, log)));
    }
    let mut all = Vec::from(contents(&online, times));
    all.extend(limits(&online));
    let [mut blocked, blocked_bytes] = blocked_retention(scrape, &online, now_ms);
    all.extend(compaction::gauges(&scrape.observer.cleaner, &mut blocked, now_ms));
    all.extend([blocked, blocked_bytes]);
    all
}

fn labels_of(topic: &TopicState, partition: i32) -> Labels {
    vec![
        ("topic", topic.record.name.clone()),
        ("partition", partition.to_string()),
    ]
}

fn contents(online: &[OnlinePartition<'_>], times: &mut Lookup<'_>) -> [Series<GaugeValue>; 7] {
    let mut log_start = Series::new("tidemark_log_start_offset", "First offset that may be read");
    let mut log_end = Series::new("tidemark_log_end_offset", "Offset of the next record");
    let mut high_watermark = Series::new("tidemark_high_watermark", "First offset that may not be read yet");
    let mut last_stable = Series::new(
        "tidemark_last_stable_offset",
        "First offset of the oldest open transaction, else the high watermark",
    );
    let mut size = Series::new("tidemark_log_size_bytes", "Bytes of live segments");
    let mut segments = Series::new("tidemark_log_segments", "Live segments");
    let mut oldest = Series::new(
        "tidemark_oldest_record_timestamp_seconds",
        "Timestamp of the oldest record, in seconds since 1970",
    );
    for &(topic, partition, log) in online {
        let labels = || labels_of(topic, partition);
        let (bounds, bytes, count) = log
            .with_profile(|profile, bounds| (*bounds, profile.total_bytes(), super::figure(profile.len())));
        log_start.push(labels(), GaugeValue::Whole(bounds.log_start));
        log_end.push(labels(), GaugeValue::Whole(bounds.log_end));
        high_watermark.push(labels(), GaugeValue::Whole(bounds.high_watermark));
        last_stable.push(labels(), GaugeValue::Whole(bounds.last_stable_offset));
        size.push(labels(), GaugeValue::Whole(bytes));
        segments.push(labels(), GaugeValue::Whole(count));
        if bounds.log_start < bounds.log_end
            && let Some(ms) = times.first(topic, partition, bounds.log_start)
        {
            oldest.push(labels(), GaugeValue::Millis(ms));
        }
    }
    [
        log_start,
        log_end,
        high_watermark,
        last_stable,
        size,
        segments,
        oldest,
    ]
}

fn limits(online: &[OnlinePartition<'_>]) -> [Series<GaugeValue>; 2] {
    let mut limit_seconds = Series::new(
        "tidemark_retention_limit_seconds",
        "The retention.ms in force; absent where there is no limit",
    );
    let mut limit_bytes = Series::new(
        "tidemark_retention_limit_bytes",
        "The retention.bytes in force; absent where there is no limit",
    );
    for &(topic, partition, log) in online {
        let labels = || labels_of(topic, partition);
        let rules = Rules::from(&*log.settings());
        if let Some(ms) = rules.age_limit_ms() {
            limit_seconds.push(labels(), GaugeValue::Millis(ms));
        }
        if let Some(bytes) = rules.size_limit_bytes() {
            limit_bytes.push(labels(), GaugeValue::Whole(bytes));
        }
    }
    [limit_seconds, limit_bytes]
}

fn blocked_retention(
    scrape: &Scrape,
    online: &[OnlinePartition<'_>],
    now_ms: i64,
) -> [Series<GaugeValue>; 2] {
    let mut blocked = blocked_everywhere(scrape);
    let mut blocked_bytes = Series::new(
        "tidemark_retention_blocked_bytes",
        "Bytes past the retention limit that are kept because of a future timestamp",
    );
    let future_timestamps = scrape.observer.passes.state.blocked();
    for &(topic, partition, log) in online {
        let labels = || labels_of(topic, partition);
        let rules = Rules::from(&*log.settings());
        let because = |reason: &str| {
            let reason = ("reason", reason.to_owned());
            [reason].into_iter().chain(labels()).collect()
        };
        if future_timestamps.contains(&(topic.record.name.clone(), partition)) {
            blocked.push(because("future_timestamp"), GaugeValue::Whole(1));
            let bytes = findings::blocked_by_future(log, now_ms, &rules).map_or(0, |(_, bytes)| bytes);
            blocked_bytes.push(labels(), GaugeValue::Whole(bytes));
        }
        if findings::oversized_active(log, &rules).is_some() {
            blocked.push(because("active_segment"), GaugeValue::Whole(1));
        }
    }
    [blocked, blocked_bytes]
}

/// What blocks retention on all partitions; the others are added to it.
fn blocked_everywhere(scrape: &Scrape) -> Series<GaugeValue> {
    let mut blocked = Series::new(
        "tidemark_retention_blocked",
        "1 if segments past the retention limit are kept, with the reason",
    );
    for (reason, holds) in [
        ("clock_jump", scrape.observer.passes.state.is_blocked_by_clock()),
        ("state_missing", scrape.observer.state_check.is_in_doubt()),
    ] {
        if holds {
            blocked.push(vec![("reason", reason.to_owned())], GaugeValue::Whole(1));
        }
    }
    blocked
}
