//! What the engine shows of compacted partitions: in their topic, and as series.
use std::collections::BTreeMap;

use tidemark_core::contract::{Health, ObservedCompaction, ObservedPartition};
use tidemark_core::retention::Reader;
use tidemark_core::telemetry::series::{GaugeValue, Labels, Series};

use crate::topics::catalog::TopicState;
use crate::upkeep::cleaner::{Cleaner, compacted};

/// One compacted partition.
struct CompactedPartition {
    observed: ObservedCompaction,
    /// For whom expired tombstones are kept, in words.
    kept: Option<String>,
    unhealthy: Option<Health>,
}

/// By partition number.
fn observe(cleaner: &Cleaner, topic: &TopicState, now_ms: i64) -> BTreeMap<i32, CompactedPartition> {
    let limits = cleaner.limits(topic, now_ms);
    let partitions = compacted(topic).filter_map(|log| {
        let cleanable = cleaner.cleanable(log, &limits, now_ms)?;
        let history = cleaner.state.history(topic.record.id, log.partition());
        let kept = cleaner.kept_tombstones.get((topic.record.id, log.partition()));
        let keeper = kept.and_then(|kept| {
            let (position, reader) = limits.keeper(log)?;
            (position.max(log.log_start()) <= kept.last_offset).then_some((position, reader, kept.bytes))
        });
        let partition = CompactedPartition {
            observed: ObservedCompaction {
                cleaned_to: cleanable.first_dirty,
                clean_bytes: cleanable.clean_bytes,
                dirty_bytes: cleanable.dirty_bytes,
                last_cleaned_ms: history.last_success_ms,
                tombstones_kept_from: keeper.map(|(position, ..)| position),
            },
            kept: keeper.map(|(_, reader, bytes)| describe_kept(reader, bytes)),
            unhealthy: history.health().cloned(),
        };
        Some((log.partition(), partition))
    });
    partitions.collect()
}

fn describe_kept(reader: &Reader, bytes: u64) -> String {
    format!(
        "about {bytes} bytes of tombstones past delete.retention.ms are kept until {} has read them; let it \
         read on, or stop counting it in spec.readers",
        reader.kind.named(&reader.name)
    )
}

/// Adds the state of compaction to the `partitions` of a topic.
pub(crate) fn fill(partitions: &mut [ObservedPartition], cleaner: &Cleaner, topic: &TopicState, now_ms: i64) {
    let mut found = observe(cleaner, topic, now_ms);
    for partition in partitions {
        let Some(found) = found.remove(&partition.partition) else {
            continue;
        };
        partition.warnings.extend(found.kept.clone());
        partition.compaction = Some(found.observed);
        partition.retention_blocked = partition.retention_blocked.take().or(found.kept);
        partition.unhealthy = partition.unhealthy.take().or(found.unhealthy);
    }
}

/// The gauges of compacted partitions; those that keep tombstones for a reader are added to `blocked`.
pub(crate) fn gauges(
    cleaner: &Cleaner,
    blocked: &mut Series<GaugeValue>,
    now_ms: i64,
) -> [Series<GaugeValue>; 2] {
    let mut ratio = Series::new(
        "tidemark_compaction_dirty_ratio",
        "Cleanable bytes of a compacted partition, divided by cleanable plus cleaned bytes",
    );
    let mut last_success = Series::new(
        "tidemark_compaction_last_success_timestamp_seconds",
        "When a compacted partition was last cleaned by this process, in seconds since 1970",
    );
    for topic in cleaner.topics.catalog.snapshot().iter() {
        for (partition, CompactedPartition { observed, .. }) in observe(cleaner, topic, now_ms) {
            let labels: Labels = vec![
                ("topic", topic.record.name.clone()),
                ("partition", partition.to_string()),
            ];
            if observed.tombstones_kept_from.is_some() {
                let reason = ("reason", "unread_tombstones".to_owned());
                blocked.push([vec![reason], labels.clone()].concat(), GaugeValue::Whole(1));
            }
            if let Some(ms) = observed.last_cleaned_ms {
                last_success.push(labels.clone(), GaugeValue::Millis(ms));
            }
            // `Millis` is written in thousandths.
            let bytes = observed.clean_bytes.saturating_add(observed.dirty_bytes).max(1);
            ratio.push(
                labels,
                GaugeValue::Millis(observed.dirty_bytes.saturating_mul(1_000) / bytes),
            );
        }
    }
    [ratio, last_success]
}
