//! Typed reads of settings that come as text: from a spec, from a broker, or from a status.
use std::collections::BTreeMap;

use super::{CleanupPolicy, EffectiveValue, Overrides};
use crate::keys::{CLEANUP_POLICY, MESSAGE_TIMESTAMP_TYPE};

/// Settings by Kafka's keys. A key that is absent gets no default here, because a broker may have any.
pub trait SettingValues {
    /// The value without the blanks around it.
    fn value(&self, key: &str) -> Option<&str>;

    /// `None` where the value is absent or no whole number.
    fn number(&self, key: &str) -> Option<i64> {
        self.value(key)?.parse().ok()
    }

    /// Whether a switch is known to be on.
    fn is_on(&self, key: &str) -> bool {
        self.value(key)
            .is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    fn cleanup_policy(&self) -> Option<CleanupPolicy> {
        self.value(CLEANUP_POLICY).map(CleanupPolicy::parse)
    }

    /// Whether `cleanup.policy` is known to contain `compact`.
    fn is_compacted(&self) -> bool {
        self.cleanup_policy().is_some_and(|policy| policy.compact)
    }

    /// Whether the broker is known to stamp the records.
    fn has_log_append_time(&self) -> bool {
        self.value(MESSAGE_TIMESTAMP_TYPE)
            .is_some_and(|value| value.eq_ignore_ascii_case("LogAppendTime"))
    }
}

impl SettingValues for Overrides {
    fn value(&self, key: &str) -> Option<&str> {
        Some(self.get(key)?.trim())
    }
}

impl SettingValues for BTreeMap<String, EffectiveValue> {
    fn value(&self, key: &str) -> Option<&str> {
        Some(self.get(key)?.value.trim())
    }
}

/// Two layers, of which the first wins.
impl<Own: SettingValues, Inherited: SettingValues> SettingValues for (&Own, &Inherited) {
    fn value(&self, key: &str) -> Option<&str> {
        self.0.value(key).or_else(|| self.1.value(key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_upper_layer_wins_and_an_absent_key_has_no_default() {
        let of = |pairs: &[(&str, &str)]| {
            Overrides::from_iter(
                pairs
                    .iter()
                    .map(|(key, value)| (key.to_string(), value.to_string())),
            )
        };
        let own = of(&[("retention.ms", " 5 "), ("segment.ms", "soon")]);
        let inherited = of(&[("retention.ms", "7"), ("cleanup.policy", "delete, compact")]);
        let layers = (&own, &inherited);
        assert_eq!(layers.number("retention.ms"), Some(5));
        assert_eq!(layers.number("segment.ms"), None);
        assert_eq!(layers.number("retention.bytes"), None);
        assert!(layers.is_compacted());
        assert_eq!(own.cleanup_policy(), None);
    }
}
