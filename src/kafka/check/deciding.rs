//! The settings of a topic that decide what one broker deletes.
//!
//! Only what the guard needs is parsed, and no range is checked: the broker judges the rest. A setting that
//! the broker does not report is never taken to have Kafka's default.
use tidemark_core::keys::{
    CLEANUP_POLICY, DELETE_RETENTION_MS, InvalidValue, LOCAL_RETENTION_MS, MAX_COMPACTION_LAG_MS,
    MIN_COMPACTION_LAG_MS, REMOTE_STORAGE_ENABLE, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS,
};
use tidemark_core::retention::{KeyRetention, Rules, is_lower};
use tidemark_core::settings::{CleanupPolicy, SettingValues};
use tidemark_core::text::shortened;

/// What one broker deletes of a topic: defaults differ from broker to broker. A limit that it does not report is
/// here as none, so that any value for it is a lowering.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DecidingSettings {
    /// What deletes by age and size.
    pub rules: Rules,
    /// Whether `cleanup.policy` contains `compact`.
    pub compact: bool,
    /// Whether `message.timestamp.type` is `LogAppendTime`.
    pub log_append_time: bool,
    /// Whether `remote.storage.enable` is on.
    pub remote: bool,
    /// `min.compaction.lag.ms`, where the topic is compacted.
    pub compaction_lag_ms: Option<i64>,
    /// `delete.retention.ms`, where the topic is compacted.
    pub tombstones_ms: Option<i64>,
    /// `segment.jitter.ms`.
    pub jitter_ms: i64,
    /// `segment.index.bytes`.
    pub index_bytes: i64,
    /// `index.interval.bytes`.
    pub index_interval_bytes: i64,
    /// Whether part of the log may be in remote storage although `remote.storage.enable` is not reported.
    pub remote_unreported: bool,
    /// A setting that deletes under this policy, and that the broker does not report.
    pub unreported: Option<&'static str>,
}

impl DecidingSettings {
    /// What decides whether the latest value of every key is kept.
    pub(crate) fn key_retention(&self) -> KeyRetention {
        KeyRetention {
            compact: self.compact,
            rules: self.rules,
        }
    }

    /// Whether segments can close sooner than under `before`.
    pub(crate) fn rolls_sooner_than(&self, before: &Self) -> bool {
        self.rules.rolls_sooner_than(&before.rules)
            || self.jitter_ms > before.jitter_ms
            || self.index_bytes < before.index_bytes
            || self.index_interval_bytes < before.index_interval_bytes
    }

    /// Whether the age limit keeps every record as long as `before` does, however early its segment closes. Under
    /// `before`, no timestamp of a segment is more than `segment.ms` after its first (`LogSegment.shouldRoll`). The
    /// cleaner may remove that first record.
    pub(crate) fn outlasts(&self, before: &Self) -> bool {
        let longest_ms = before.rules.age_limit_ms();
        let longest_ms = longest_ms.map(|ms| ms.saturating_add(before.rules.segment_ms));
        !self.compact && !is_lower(self.rules.age_limit_ms(), longest_ms)
    }

    /// These settings as a retention pass can apply them while they replace `before`.
    ///
    /// A pass reads `cleanup.policy` first and each limit later (`UnifiedLog.deleteOldSegments`). So a limit that is
    /// lowered can act once although `delete` is removed with it.
    pub(crate) fn replacing(mut self, before: &Self) -> Self {
        let former = before.rules;
        let mixed = Rules {
            delete: former.delete,
            ..self.rules
        };
        if is_lower(mixed.age_limit_ms(), former.age_limit_ms())
            || is_lower(mixed.size_limit_bytes(), former.size_limit_bytes())
        {
            self.rules = mixed;
        }
        self
    }

    /// # Errors
    /// When one of these settings has a value of another type.
    pub fn parse(values: &impl SettingValues) -> Result<Self, InvalidValue> {
        let number = |key: &'static str, unreported: i64| match values.value(key) {
            Some(text) => text.parse().map_err(|_| invalid(key, text, "Not a whole number")),
            None => Ok(unreported),
        };
        let has = |key: &str| values.value(key).is_some();
        let either = CleanupPolicy {
            delete: true,
            compact: true,
        };
        let CleanupPolicy { delete, compact } = values.value(CLEANUP_POLICY).map_or(Ok(either), policy)?;
        let mut segment_ms = number(SEGMENT_MS, i64::MAX)?;
        if compact {
            segment_ms = segment_ms.min(number(MAX_COMPACTION_LAG_MS, i64::MAX)?);
        }
        let rules = Rules {
            delete,
            retention_ms: number(RETENTION_MS, -1)?,
            retention_bytes: number(RETENTION_BYTES, -1)?,
            segment_ms,
            segment_bytes: number("internal.segment.bytes", number(SEGMENT_BYTES, i64::MAX)?)?,
            ..Rules::default()
        };
        let needed = [
            (CLEANUP_POLICY, true),
            (RETENTION_MS, delete),
            (RETENTION_BYTES, delete),
            (MIN_COMPACTION_LAG_MS, compact),
            (DELETE_RETENTION_MS, compact),
        ];
        let unreported = needed.into_iter().find(|(key, acts)| *acts && !has(key));
        // Kafka before 3.6 has no tiered storage, and reports none of its settings.
        let predates_remote = has("message.format.version") && !has(LOCAL_RETENTION_MS);
        Ok(Self {
            rules,
            compact,
            log_append_time: values.has_log_append_time(),
            remote: values.is_on(REMOTE_STORAGE_ENABLE),
            compaction_lag_ms: compact.then_some(number(MIN_COMPACTION_LAG_MS, i64::MAX)?),
            tombstones_ms: compact.then_some(number(DELETE_RETENTION_MS, i64::MAX)?),
            jitter_ms: number("segment.jitter.ms", 0)?,
            index_bytes: number("segment.index.bytes", i64::MAX)?,
            index_interval_bytes: number("index.interval.bytes", i64::MAX)?,
            remote_unreported: !has(REMOTE_STORAGE_ENABLE) && !predates_remote,
            unreported: unreported.map(|(key, _)| key),
        })
    }
}

fn policy(text: &str) -> Result<CleanupPolicy, InvalidValue> {
    let mut members = text.split(',').map(str::trim).filter(|member| !member.is_empty());
    if members.any(|member| member != "delete" && member != "compact") {
        return Err(invalid(
            CLEANUP_POLICY,
            text,
            "String must be one of: compact, delete",
        ));
    }
    Ok(CleanupPolicy::parse(text))
}

fn invalid(key: &'static str, text: &str, bound: &str) -> InvalidValue {
    InvalidValue::Value {
        key,
        value: shortened(text),
        bound: bound.to_owned(),
    }
}
