//! How old the records of a topic are, and how old its settings let them become.
use std::time::Duration;

use tidemark_core::max_age::AgeSettings;
use tidemark_core::telemetry::clock::millis;
use tidemark_log::partition::PartitionLog;
use tidemark_log::read::request::Isolation;

use crate::topics::record::{Layers, TopicRecord};

/// The settings of a topic of so many partitions: an entry for each partition that differs.
pub(crate) fn age_settings(layers: &Layers, partitions: i32, check_interval: Duration) -> Vec<AgeSettings> {
    let plain = (0..partitions).find(|partition| !layers.partition_config.contains_key(partition));
    let of = |partition: i32| {
        Some(AgeSettings {
            has_partition_config: Some(partition) != plain,
            ..AgeSettings::new(&layers.settings(partition).ok()?, millis(check_interval))
        })
    };
    let overridden = layers.partition_config.keys().copied();
    plain.into_iter().chain(overridden).filter_map(of).collect()
}

/// The age settings in force. While a change is clamped, unread records stay as long as the settings before
/// it allow.
pub(crate) fn settings_in_force(record: &TopicRecord, check_interval: Duration) -> Vec<AgeSettings> {
    let layers = std::iter::once(&record.layers).chain(&record.before);
    layers
        .flat_map(|layers| age_settings(layers, record.partitions, check_interval))
        .collect()
}

/// The timestamp of the first record that has one, ms. Reads a file.
pub(crate) fn first_timestamp(log: &PartitionLog) -> Option<i64> {
    let bounds = log.bounds();
    if bounds.log_start >= bounds.log_end {
        return None;
    }
    let found = log.offset_for_timestamp(0, Isolation::LogEnd).ok().flatten();
    found
        .map(|found| found.timestamp)
        .or_else(|| log.timestamp_from(bounds.log_start))
}

/// The largest timestamp of all segments, ms.
pub(crate) fn largest_timestamp(log: &PartitionLog) -> Option<i64> {
    log.with_profile(|profile, _| {
        let segment = profile.get(profile.first_with_largest()?)?;
        segment.has_timestamp().then_some(segment.largest_timestamp)
    })
}
