//! A log that keeps the latest value of every key gets its first limit only with
//! `onLoss: Allow`, in however many edits that comes.
use super::rules::{Rules, is_for_ever};

/// What decides whether a partition keeps the latest value of every key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyRetention {
    /// Whether `cleanup.policy` contains `compact`.
    pub compact: bool,
    pub rules: Rules,
}

/// What a change does to a log that keeps every key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum KeyRetentionChange {
    /// The partition does not keep every key, or its settings go on showing that it does.
    #[default]
    None,
    /// Every record stays, but no setting shows that it was compacted. Storage has to remember that, and pass it
    /// as `was_compacted` until a limit is applied.
    Uncompacted,
    /// The latest value of old keys would be deleted: `CompactedData`, where the partition has records.
    FirstLimit,
}

impl KeyRetentionChange {
    /// `trims` is whether the topic has `spec.trim` after the change, which never acts beside `compact`.
    pub fn between(before: KeyRetention, was_compacted: bool, after: KeyRetention, trims: bool) -> Self {
        let keeps_all = is_for_ever(before.rules.age_limit_ms()) && before.rules.size_limit_bytes().is_none();
        let keeps_keys = (before.compact || was_compacted) && keeps_all;
        if !keeps_keys {
            Self::None
        } else if before.rules.is_first_limited_by(&after.rules) || (trims && !after.compact) {
            Self::FirstLimit
        } else if after.compact {
            Self::None
        } else {
            Self::Uncompacted
        }
    }
}
