//! A table stays a table: a log that keeps the latest value of every key gets its first limit only with
//! `onLoss: Allow`, in however many edits that comes.
use super::rules::{Rules, is_for_ever};

/// What decides whether a partition keeps the latest value of every key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyRetention {
    /// Whether `cleanup.policy` contains `compact`.
    pub compact: bool,
    pub rules: Rules,
}

/// What a change does to a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TableChange {
    /// The partition is no table, or its settings go on showing that it is one.
    #[default]
    None,
    /// Every record stays, but no setting shows that it is a table. Storage has to remember that, and pass it
    /// as `was_compacted` until a limit is applied.
    Uncompacted,
    /// The latest value of old keys would be deleted: `CompactedData`, where the partition has records.
    FirstLimit,
}

impl TableChange {
    /// `trims` is whether the topic has `spec.trim` after the change, which never acts beside `compact`.
    pub fn between(before: KeyRetention, was_compacted: bool, after: KeyRetention, trims: bool) -> Self {
        let keeps_all = is_for_ever(before.rules.age_limit_ms()) && before.rules.size_limit_bytes().is_none();
        let is_table = (before.compact || was_compacted) && keeps_all;
        if !is_table {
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
