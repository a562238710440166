//! The table of topic settings: one row each, from which parser, bounds, defaults, documentation and
//! [`TopicSettings`] come.
use super::choices::{CleanupPolicy, CompressionType, TimestampType};
use super::{BrokerName, ConfigType, TopicKey, Unit};

/// The value in a group, if there is one.
macro_rules! optional {
    ($(_)?) => {
        None
    };
    (()) => {
        None
    };
    (($value:literal)) => {
        Some(concat!($value))
    };
    ($value:literal) => {
        Some($value)
    };
}

/// The typed default: as in the table, unless the row names another form of it.
macro_rules! typed_default {
    (($default:literal)) => {
        $default
    };
    ($default:tt $typed:expr) => {
        $typed
    };
}

/// A row: `name: type unit range-or-choices, default(…), broker[settings that give the default], field of
/// TopicSettings; doc`. A broker setting in another unit has a factor. A key without a field is stored,
/// checked and shown, and has no effect.
macro_rules! topic_keys {
    ($($name:literal: $kind:ident $unit:ident $($min:literal to $max:tt)? $([$($allowed:literal),+])?,
        default $default:tt, broker[$($broker:literal $(* $factor:literal)?),*]
        $(, $field:ident: $type:ty $(= $typed:expr)?)?; $doc:literal;)+) => {
        /// Every topic setting of Kafka 4.4 and the one of ours, in alphabetical order.
        pub const TOPIC_KEYS: &[TopicKey] = &[$(TopicKey {
            name: $name,
            kind: ConfigType::$kind,
            default: optional!($default),
            min: optional!($($min)?),
            max: optional!($($max)?),
            allowed: &[$($($allowed),+)?],
            broker_names: &[$(BrokerName { name: $broker, factor: 1 $(* $factor)? }),*],
            unit: Unit::$unit,
            acted_on: !matches!(stringify!($($field)?).as_bytes(), b""),
            doc: $doc,
        },)+];

        /// The settings in force of one partition, as the engine acts on them. Times in milliseconds, sizes
        /// in bytes; a negative limit is none.
        #[derive(Debug, Clone, PartialEq)]
        pub struct TopicSettings {
            $($(#[doc = concat!("`", $name, "`: ", $doc)] pub $field: $type,)?)+
        }

        impl Default for TopicSettings {
            fn default() -> Self {
                Self { $($($field: typed_default!($default $($typed)?),)?)+ }
            }
        }

        impl TopicSettings {
            /// Sets the field of a key from its canonical text; `None` where the text is no value of its
            /// type.
            pub(crate) fn set(&mut self, name: &str, text: &str) -> Option<()> {
                match name {
                    $($($name => self.$field = text.parse::<$type>().ok()?,)?)+
                    _ => {}
                }
                Some(())
            }
        }
    };
}

topic_keys! {
    "cleanup.policy": List None ["compact", "delete"], default("delete"), broker["log.cleanup.policy"],
        cleanup_policy: CleanupPolicy = CleanupPolicy::DELETE;
        "How old data is removed: `delete` by age and size, `compact` by key, both, or neither when empty.";
    "compression.gzip.level": Int None -1 to 9, default(-1), broker["compression.gzip.level"],
        compression_gzip_level: i32;
        "Level for compression.type gzip: 1 to 9, or -1 for the codec's default.";
    "compression.lz4.level": Int None 1 to 17, default(9), broker["compression.lz4.level"],
        compression_lz4_level: i32;
        "Level for compression.type lz4.";
    "compression.type": String None ["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"],
        default("producer"),
        broker["compression.type"], compression_type: CompressionType = CompressionType::Producer;
        "Codec of the records on disk; `producer` keeps what the producer chose.";
    "compression.zstd.level": Int None -131_072 to 22, default(3), broker["compression.zstd.level"],
        compression_zstd_level: i32;
        "Level for compression.type zstd.";
    "delete.retention.ms": Long Ms 0 to _, default(86400000), broker["log.cleaner.delete.retention.ms"],
        delete_retention_ms: i64;
        "How long compaction keeps a delete marker after it has cleaned past it.";
    "errors.deadletterqueue.group.enable": Boolean None, default(false), broker[];
        "Whether share groups may use the topic as a dead letter queue.";
    "file.delete.delay.ms": Long Ms 0 to _, default(60000), broker["log.segment.delete.delay.ms"],
        file_delete_delay_ms: i64;
        "Time between the removal of a segment from the log and the removal of its files.";
    "flush.messages": Long Records 1 to _,
        default(9223372036854775807), broker["log.flush.interval.messages"], flush_messages: i64;
        "Flush to disk after this many records.";
    "flush.ms": Long Ms 0 to _,
        default(9223372036854775807),
        broker["log.flush.interval.ms", "log.flush.scheduler.interval.ms"], flush_ms: i64;
        "Flush to disk when a record has waited this long.";
    "follower.replication.throttled.replicas": List None, default(""), broker[];
        "Replicas whose replication is throttled on the follower's side, as partition:broker pairs, or `*`.";
    "index.interval.bytes": Int Bytes 0 to _, default(4096), broker["log.index.interval.bytes"],
        index_interval_bytes: i64;
        "Bytes of records between two entries of the offset index.";
    "internal.segment.bytes": Int Bytes 1 to _, default(), broker[], internal_segment_bytes: i64 = -1;
        "Internal, for tests: replaces segment.bytes, without its lower bound.";
    "leader.replication.throttled.replicas": List None, default(""), broker[];
        "Replicas whose replication is throttled on the leader's side, as partition:broker pairs, or `*`.";
    "local.retention.bytes": Long Bytes -2 to _, default(-2), broker["log.local.retention.bytes"];
        "With tiered storage: bytes of a partition kept locally; -2 follows retention.bytes.";
    "local.retention.ms": Long Ms -2 to _, default(-2), broker["log.local.retention.ms"];
        "With tiered storage: time that records stay local; -2 follows retention.ms.";
    "max.compaction.lag.ms": Long Ms 1 to _,
        default(9223372036854775807), broker["log.cleaner.max.compaction.lag.ms"], max_compaction_lag_ms: i64;
        "Longest time that a record stays out of compaction; also caps segment.ms of a compacted topic.";
    "max.decompressed.message.bytes": Int Bytes 0 to _,
        default(2147483639), broker["max.decompressed.message.bytes"], max_decompressed_message_bytes: i64;
        "Largest size of a batch's records once decompressed.";
    "max.message.bytes": Int Bytes 0 to _, default(1048588), broker["message.max.bytes"],
        max_message_bytes: i64;
        "Largest batch, after compression, with its header.";
    "message.timestamp.after.max.ms": Long Ms 0 to _,
        default(3600000), broker["log.message.timestamp.after.max.ms"], message_timestamp_after_max_ms: i64;
        "How far a record's timestamp may lie ahead of the engine's clock.";
    "message.timestamp.before.max.ms": Long Ms 0 to _,
        default(9223372036854775807),
        broker["log.message.timestamp.before.max.ms"], message_timestamp_before_max_ms: i64;
        "How far a record's timestamp may lie behind the engine's clock.";
    "message.timestamp.type": String None ["CreateTime", "LogAppendTime"],
        default("CreateTime"),
        broker["log.message.timestamp.type"],
        message_timestamp_type: TimestampType = TimestampType::CreateTime;
        "Whose clock stamps a record: the producer's (CreateTime) or the engine's (LogAppendTime).";
    "min.cleanable.dirty.ratio": Double None 0 to 1, default(0.5), broker["log.cleaner.min.cleanable.ratio"],
        min_cleanable_dirty_ratio: f64;
        "Part of a log that must be dirty before compaction cleans it.";
    "min.compaction.lag.ms": Long Ms 0 to _, default(0), broker["log.cleaner.min.compaction.lag.ms"],
        min_compaction_lag_ms: i64;
        "Shortest time that a record stays out of compaction.";
    "min.insync.replicas": Int None 1 to _, default(1), broker["min.insync.replicas"];
        "Replicas that must have a record before acks=all succeeds.";
    "preallocate": Boolean None, default(false), broker["log.preallocate"], preallocate: bool;
        "Whether a segment's file gets its full size when it is created.";
    "remote.copy.lag.bytes": Long Bytes -1 to _, default(-1), broker["log.remote.copy.lag.bytes"];
        "With tiered storage: bytes that stay local before they are copied; -1 follows \
         local.retention.bytes.";
    "remote.copy.lag.ms": Long Ms -1 to _, default(0), broker["log.remote.copy.lag.ms"];
        "With tiered storage: time before a closed segment is copied; -1 follows local.retention.ms.";
    "remote.log.copy.disable": Boolean None, default(false), broker[];
        "With tiered storage: copy no further segments.";
    "remote.log.delete.on.disable": Boolean None, default(false), broker[];
        "With tiered storage: delete the remote data when tiering is switched off.";
    "remote.storage.enable": Boolean None, default(false), broker[];
        "Tiered storage; not available here, only false is accepted.";
    "retention.bytes": Long Bytes, default(-1), broker["log.retention.bytes"], retention_bytes: i64;
        "Size limit of each partition: the oldest segments are deleted while at least this much remains; -1 is no limit. The active segment comes on top.";
    "retention.ms": Long Ms -1 to _,
        default(604800000),
        broker["log.retention.ms", "log.retention.minutes" * 60_000, "log.retention.hours" * 3_600_000],
        retention_ms: i64;
        "Age limit: a segment is deleted when its newest record is older than this; -1 is no limit.";
    "segment.bytes": Int Bytes 1_048_576 to _, default(1073741824), broker["log.segment.bytes"],
        segment_bytes: i64;
        "Size at which a segment is closed and the next one begins; retention deletes whole segments.";
    "segment.index.bytes": Int Bytes 12 to _, default(10485760), broker["log.index.size.max.bytes"],
        segment_index_bytes: i64;
        "Largest size of a segment's index; a full index closes the segment.";
    "segment.jitter.ms": Long Ms 0 to _,
        default(0), broker["log.roll.jitter.ms", "log.roll.jitter.hours" * 3_600_000], segment_jitter_ms: i64;
        "Largest random time taken off segment.ms, so that segments do not close all at once.";
    "segment.ms": Long Ms 1 to _, default(604800000), broker["log.roll.ms", "log.roll.hours" * 3_600_000],
        segment_ms: i64;
        "Age at which a segment is closed even if it is not full, so that it can expire.";
    "tidemark.ignore.timestamps.ahead.ms": Long Ms -1 to _, default(), broker[],
        ignore_timestamps_ahead_ms: i64 = -1;
        "Not Kafka's: timestamps further ahead of the engine's clock than this no longer keep a segment \
         from expiring; its other timestamps count, or its file's modification time. What was at most an \
         hour ahead when it was written always counts. Left out or -1, all count, as in Kafka.";
    "unclean.leader.election.enable": Boolean None, default(false), broker["unclean.leader.election.enable"];
        "Whether an out-of-sync replica may become leader.";
}

/// Frequent misspellings, each with the setting that is meant. The API server can name only a key that it is told of.
pub(super) const MISSPELT: &[(&str, &str)] = &[
    ("rentention.ms", "retention.ms"),
    ("retenion.ms", "retention.ms"),
    ("retension.bytes", "retention.bytes"),
    ("retension.ms", "retention.ms"),
    ("retetion.ms", "retention.ms"),
    ("segement.ms", "segment.ms"),
];

/// Names that are no topic settings, with what to write instead: settings that Kafka removed, and other
/// spellings.
pub(crate) const DROPPED: &[(&str, &str)] = &[
    ("cleanupPolicy", "write cleanup.policy"),
    ("log.cleaner.enable", "compaction is always on"),
    (
        "log.retention.check.interval.ms",
        "it belongs to the engine: start it with --check-interval",
    ),
    ("message.downconversion.enable", "Kafka 4.0 has removed it"),
    ("message.format.version", "Kafka 4.0 has removed it"),
    (
        "message.timestamp.difference.max.ms",
        "Kafka 4.0 has removed it: write message.timestamp.before.max.ms and message.timestamp.after.max.ms",
    ),
    ("replication.factor", "one engine keeps one copy; leave it out"),
    (
        "retention.hours",
        "write retention.ms, in milliseconds or with a unit such as 36h",
    ),
    (
        "retention.minutes",
        "write retention.ms, in milliseconds or with a unit such as 90m",
    ),
    ("retentionBytes", "write retention.bytes"),
    ("retentionMs", "write retention.ms"),
    ("segmentBytes", "write segment.bytes"),
    ("segmentMs", "write segment.ms"),
];
