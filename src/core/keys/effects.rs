//! What a change of each topic setting can delete.
//!
//! The guard on a Kafka cluster checks the settings whose effect [decides](Effect::decides) what is deleted.
//! A setting without a row here is reported as not checked; it is never taken to be harmless.

/// What a change of a topic setting can delete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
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

impl Effect {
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
pub const EFFECTS: &[(&str, Effect)] = &[
    ("cleanup.policy", Effect::Policy),
    ("compression.gzip.level", Effect::Nothing),
    ("compression.lz4.level", Effect::Nothing),
    ("compression.type", Effect::Nothing),
    ("compression.zstd.level", Effect::Nothing),
    ("delete.retention.ms", Effect::Tombstones),
    ("errors.deadletterqueue.group.enable", Effect::Nothing),
    ("file.delete.delay.ms", Effect::Nothing),
    ("flush.messages", Effect::Durability),
    ("flush.ms", Effect::Durability),
    ("follower.replication.throttled.replicas", Effect::Nothing),
    // A full index closes the segment.
    ("index.interval.bytes", Effect::Roll),
    ("internal.segment.bytes", Effect::Roll),
    ("leader.replication.throttled.replicas", Effect::Nothing),
    ("local.retention.bytes", Effect::LocalCopy),
    ("local.retention.ms", Effect::LocalCopy),
    // It caps `segment.ms` of a compacted topic (`LogConfig.maxSegmentMs`).
    ("max.compaction.lag.ms", Effect::Roll),
    ("max.decompressed.message.bytes", Effect::Nothing),
    ("max.message.bytes", Effect::Nothing),
    ("message.downconversion.enable", Effect::Nothing),
    ("message.format.version", Effect::Timestamps),
    ("message.timestamp.after.max.ms", Effect::Timestamps),
    ("message.timestamp.before.max.ms", Effect::Timestamps),
    ("message.timestamp.difference.max.ms", Effect::Timestamps),
    ("message.timestamp.type", Effect::Timestamps),
    ("min.cleanable.dirty.ratio", Effect::CleaningTime),
    ("min.compaction.lag.ms", Effect::Superseded),
    ("min.insync.replicas", Effect::Durability),
    ("preallocate", Effect::Nothing),
    ("remote.copy.lag.bytes", Effect::LocalCopy),
    ("remote.copy.lag.ms", Effect::LocalCopy),
    ("remote.log.copy.disable", Effect::LocalCopy),
    // It only permits switching `remote.storage.enable` off, which is checked.
    ("remote.log.delete.on.disable", Effect::Nothing),
    ("remote.storage.enable", Effect::RemoteSegments),
    ("retention.bytes", Effect::Segments),
    ("retention.ms", Effect::Segments),
    ("segment.bytes", Effect::Roll),
    ("segment.index.bytes", Effect::Roll),
    ("segment.jitter.ms", Effect::Roll),
    ("segment.ms", Effect::Roll),
    ("tidemark.ignore.timestamps.ahead.ms", Effect::Segments),
    ("unclean.leader.election.enable", Effect::Durability),
];

/// What a change of the setting `name` can delete; `None` for a setting that is not known.
pub fn effect(name: &str) -> Option<Effect> {
    let row = EFFECTS.binary_search_by_key(&name, |(name, _)| name).ok()?;
    Some(EFFECTS[row].1)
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
}
