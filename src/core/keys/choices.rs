//! The settings whose values are words.
use std::str::FromStr;

/// `cleanup.policy`; both may be off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Old segments go by age and size.
    pub delete: bool,
    /// Old values of a key go.
    pub compact: bool,
}

impl CleanupPolicy {
    /// Kafka's default.
    pub const DELETE: Self = Self {
        delete: true,
        compact: false,
    };

    /// Reads a value of `cleanup.policy`. A member that Kafka does not have selects no rule.
    pub fn parse(text: &str) -> Self {
        let has = |policy| text.split(',').any(|member| member.trim() == policy);
        Self {
            delete: has("delete"),
            compact: has("compact"),
        }
    }

    /// The rules that delete under one of two policies.
    #[must_use]
    pub fn either(self, other: Self) -> Self {
        Self {
            delete: self.delete || other.delete,
            compact: self.compact || other.compact,
        }
    }

    /// The limit that a `value` of `retention.ms` or `retention.bytes` sets under this policy.
    pub fn limit(self, value: i64) -> Option<i64> {
        (self.delete && value >= 0).then_some(value)
    }
}

impl FromStr for CleanupPolicy {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        Ok(Self::parse(text))
    }
}

/// The canonical texts of a setting's values.
macro_rules! choices {
    ($type:ident: $($text:literal => $value:ident),+) => {
        impl FromStr for $type {
            type Err = ();

            fn from_str(text: &str) -> Result<Self, ()> {
                match text {
                    $($text => Ok(Self::$value),)+
                    _ => Err(()),
                }
            }
        }
    };
}
choices!(TimestampType: "CreateTime" => CreateTime, "LogAppendTime" => LogAppendTime);
choices!(CompressionType: "producer" => Producer, "uncompressed" => Uncompressed, "gzip" => Gzip,
    "snappy" => Snappy, "lz4" => Lz4, "zstd" => Zstd);

/// `message.timestamp.type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimestampType {
    /// The producer stamps.
    CreateTime,
    /// The engine stamps when it appends.
    LogAppendTime,
}

/// `compression.type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CompressionType {
    /// As the producer sent it.
    Producer,
    Uncompressed,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}
