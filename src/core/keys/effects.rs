//! What a change of each topic setting can delete.
//!
//! The guard on a Kafka cluster checks the settings whose effect [decides](KeyEffect::decides) what is deleted.
//! A setting without a row here is reported as not checked; it is never taken to be harmless.
use std::collections::BTreeSet;

use super::{MESSAGE_TIMESTAMP_TYPE, Overrides, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS};

/// What a change of a topic setting can delete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyEffect {
    /// Whole segments, by their age or by the size of the log.
    Segments,
    /// Selects the rules that delete: by age and size, by key, or both.
    Policy,
    /// Records that a later one with the same key supersedes.
    Superseded,
    /// Tombstones.
    Tombstones,
    /// What only remote storage holds.
    RemoteSegments,
    /// Nothing by itself, but a segment that closes sooner is deleted sooner.
    Roll,
    /// Nothing that the compaction lag protects: it sets when the cleaner runs.
    CleaningTime,
    /// The local copy of what remote storage has, which readers still get.
    LocalCopy,
    /// Nothing that is stored: it sets how new records are stamped, and so when they expire.
    Timestamps,
    /// Nothing by retention: it sets what survives the failure of a broker.
    Durability,
    Nothing,
}

impl KeyEffect {
    /// Whether the guard has to check a change of such a setting.
    pub fn decides(self) -> bool {
        match self {
            Self::Segments
            | Self::Policy
            | Self::Superseded
            | Self::Tombstones
            | Self::RemoteSegments
            | Self::Roll => true,
            Self::CleaningTime | Self::LocalCopy | Self::Timestamps | Self::Durability | Self::Nothing => {
                false
            }
        }
    }
}

/// The topic settings of Apache Kafka 2.8 to 4.4 and ours, in alphabetical order.
pub const EFFECTS: &[(&str, KeyEffect)] = &[
    ("cleanup.policy", KeyEffect::Policy),
    ("compression.gzip.level", KeyEffect::Nothing),
    ("compression.lz4.level", KeyEffect::Nothing),
    ("compression.type", KeyEffect::Nothing),
    ("compression.zstd.level", KeyEffect::Nothing),
    ("delete.retention.ms", KeyEffect::Tombstones),
    ("errors.deadletterqueue.group.enable", KeyEffect::Nothing),
    ("file.delete.delay.ms", KeyEffect::Nothing),
    ("flush.messages", KeyEffect::Durability),
    ("flush.ms", KeyEffect::Durability),
    ("follower.replication.throttled.replicas", KeyEffect::Nothing),
    // A full index closes the segment.
    ("index.interval.bytes", KeyEffect::Roll),
    ("internal.segment.bytes", KeyEffect::Roll),
    ("leader.replication.throttled.replicas", KeyEffect::Nothing),
    ("local.retention.bytes", KeyEffect::LocalCopy),
    ("local.retention.ms", KeyEffect::LocalCopy),
    // It caps `segment.ms` of a compacted topic (`LogConfig.maxSegmentMs`).
    ("max.compaction.lag.ms", KeyEffect::Roll),
    ("max.decompressed.message.bytes", KeyEffect::Nothing),
    ("max.message.bytes", KeyEffect::Nothing),
    ("message.downconversion.enable", KeyEffect::Nothing),
    ("message.format.version", KeyEffect::Timestamps),
    ("message.timestamp.after.max.ms", KeyEffect::Timestamps),
    ("message.timestamp.before.max.ms", KeyEffect::Timestamps),
    ("message.timestamp.difference.max.ms", KeyEffect::Timestamps),
    ("message.timestamp.type", KeyEffect::Timestamps),
    ("min.cleanable.dirty.ratio", KeyEffect::CleaningTime),
    ("min.compaction.lag.ms", KeyEffect::Superseded),
    ("min.insync.replicas", KeyEffect::Durability),
    ("preallocate", KeyEffect::Nothing),
    ("remote.copy.lag.bytes", KeyEffect::LocalCopy),
    ("remote.copy.lag.ms", KeyEffect::LocalCopy),
    ("remote.log.copy.disable", KeyEffect::LocalCopy),
    // It only permits switching `remote.storage.enable` off, which is checked.
    ("remote.log.delete.on.disable", KeyEffect::Nothing),
    ("remote.storage.enable", KeyEffect::RemoteSegments),
    ("retention.bytes", KeyEffect::Segments),
    ("retention.ms", KeyEffect::Segments),
    ("segment.bytes", KeyEffect::Roll),
    ("segment.index.bytes", KeyEffect::Roll),
    ("segment.jitter.ms", KeyEffect::Roll),
    ("segment.ms", KeyEffect::Roll),
    ("tidemark.ignore.timestamps.ahead.ms", KeyEffect::Segments),
    ("unclean.leader.election.enable", KeyEffect::Durability),
];

/// What a change of the setting `name` can delete; `None` for a setting that is not known.
pub fn effect(name: &str) -> Option<KeyEffect> {
    let row = EFFECTS.binary_search_by_key(&name, |(name, _)| name).ok()?;
    Some(EFFECTS[row].1)
}

/// The limits by age and size, and the two that close a segment. A clamp sets these and no others.
pub const LIMIT_KEYS: [&str; 4] = [RETENTION_MS, RETENTION_BYTES, SEGMENT_MS, SEGMENT_BYTES];

/// Whether a setting of Kafka decides what is deleted, or a proof depends on it.
pub fn is_deciding(name: &str) -> bool {
    let decides = effect(name).is_some_and(KeyEffect::decides) && !name.starts_with("tidemark.");
    decides || name == MESSAGE_TIMESTAMP_TYPE
}

/// Whether these differ only in settings that do not decide what is deleted.
pub fn decide_alike(one: &Overrides, other: &Overrides) -> bool {
    let mut keys = one.keys().chain(other.keys()).filter(|key| is_deciding(key));
    keys.all(|key| one.get(key) == other.get(key))
}

/// The partition, key and value of each override that decides what is deleted.
pub fn deciding_overrides<'a>(
    partitions: impl IntoIterator<Item = (&'a i32, &'a Overrides)>,
) -> BTreeSet<(i32, &'a String, &'a String)> {
    let overrides = partitions
        .into_iter()
        .flat_map(|(partition, own)| own.iter().map(|(key, value)| (*partition, key, value)));
    overrides.filter(|(_, key, _)| is_deciding(key)).collect()
}

/// Every setting that [`is_deciding`].
pub fn deciding_keys() -> impl Iterator<Item = &'static str> {
    EFFECTS
        .iter()
        .map(|(name, _)| *name)
        .filter(|name| is_deciding(name))
}

/// The overrides of [`LIMIT_KEYS`] among these.
pub fn limits(overrides: &Overrides) -> Overrides {
    let mut limits = overrides.clone();
    limits.retain(|key, _| LIMIT_KEYS.contains(&key.as_str()));
    limits
}

/// Orders the values of a setting of Kafka: the higher the rank, the longer records stay, and no limit is
/// `i64::MAX`. `None` where values have no such order, as those of `cleanup.policy`.
pub fn rank(name: &str, value: &str) -> Option<i64> {
    let number: i64 = value.trim().parse().ok()?;
    match effect(name)? {
        _ if !is_deciding(name) => None,
        KeyEffect::Segments if number < 0 => Some(i64::MAX),
        // It is taken off `segment.ms`.
        KeyEffect::Roll if name == "segment.jitter.ms" => Some(number.saturating_neg()),
        KeyEffect::Segments | KeyEffect::Superseded | KeyEffect::Tombstones | KeyEffect::Roll => Some(number),
        _ => None,
    }
}

/// Whether the value `after` of a setting is known to delete nothing sooner than `before`. `None` is a default,
/// which may be anything.
pub fn keeps_as_long(name: &str, before: Option<&str>, after: Option<&str>) -> bool {
    let ranked = |value: Option<&str>| rank(name, value?);
    match (ranked(before), ranked(after)) {
        (_, Some(i64::MAX)) => true,
        (Some(before), Some(after)) => before <= after,
        _ => before == after || effect(name).is_some_and(|effect| !effect.decides()),
    }
}

/// Whether the overrides `after` delete nothing sooner than `before`, whatever the defaults of the brokers are.
pub fn only_raises(before: &Overrides, after: &Overrides) -> bool {
    before.keys().chain(after.keys()).all(|name| {
        keeps_as_long(
            name,
            before.get(name).map(String::as_str),
            after.get(name).map(String::as_str),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::TOPIC_KEYS;

    #[test]
    fn every_setting_is_classified() {
        assert!(EFFECTS.is_sorted_by_key(|(name, _)| name));
        for key in TOPIC_KEYS {
            assert!(effect(key.name).is_some(), "{}", key.name);
        }
        assert_eq!(effect("confluent.tier.enable"), None);
    }

    #[test]
    fn a_raise_needs_no_default() {
        let config = |text: &str| -> Overrides {
            let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
            pairs
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect()
        };
        for (before, after, expected) in [
            ("retention.ms=5", "retention.ms=6 compression.type=lz4", true),
            (
                "retention.ms=5 segment.ms=1",
                "retention.ms=-1 segment.ms=2",
                true,
            ),
            ("", "retention.bytes=-1", true),
            ("retention.ms=5", "retention.ms=4", false),
            ("retention.ms=-1", "retention.ms=4", false),
            ("retention.ms=5", "", false),
            ("", "retention.ms=5", false),
            ("retention.ms=5", "retention.ms=6 retention.bytes=1", false),
            ("cleanup.policy=compact", "cleanup.policy=delete", false),
            ("segment.jitter.ms=5", "segment.jitter.ms=4", true),
            ("segment.jitter.ms=5", "segment.jitter.ms=6", false),
            ("", "confluent.tier.enable=false", false),
        ] {
            assert_eq!(
                only_raises(&config(before), &config(after)),
                expected,
                "{before} → {after}"
            );
        }
    }
}
