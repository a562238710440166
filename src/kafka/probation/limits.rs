//! The limits that return when a probation fails. Pure.
use tidemark_core::keys::effects::{LIMIT_KEYS, keeps_as_long, rank};
use tidemark_core::keys::{RETENTION_BYTES, RETENTION_MS};
use tidemark_core::settings::{Overrides, SettingValues};

use crate::edits::restore;
use crate::observe::settings::SettingsByBroker;

/// The limits by age and size on the broker that deletes first; `None` is no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Limits {
    pub retention_ms: Option<i64>,
    pub retention_bytes: Option<i64>,
}

impl Limits {
    /// Under the defaults of `settings` and these `overrides`.
    pub fn under(settings: &SettingsByBroker, overrides: &Overrides) -> Self {
        let least = |key| {
            ranks(settings, overrides, key)
                .flatten()
                .min()
                .filter(|value| *value < i64::MAX)
        };
        Self {
            retention_ms: least(RETENTION_MS),
            retention_bytes: least(RETENTION_BYTES),
        }
    }
}

/// The value of a limit on each broker, as its [`rank`]; `None` where a broker hides its default.
fn ranks<'a>(
    settings: &'a SettingsByBroker,
    overrides: &'a Overrides,
    key: &'a str,
) -> impl Iterator<Item = Option<i64>> {
    let brokers = settings.brokers.iter();
    brokers.map(move |one| {
        rank(
            key,
            overrides.value(key).or_else(|| one.broker.defaults.value(key))?,
        )
    })
}

/// The `present` overrides with each limit that one of the `former` ones has higher. A former default returns as an
/// override, so that the result is a raise on every broker.
pub(crate) fn with_higher_limits<'a>(
    settings: &SettingsByBroker,
    present: &Overrides,
    former: impl IntoIterator<Item = &'a Overrides>,
) -> Overrides {
    let mut higher = present.clone();
    for former in former {
        for key in LIMIT_KEYS
            .into_iter()
            .filter(|key| former.get(*key) != present.get(*key))
        {
            let now = ranks(settings, &higher, key).min().flatten();
            match ranks(settings, former, key).collect::<Option<Vec<i64>>>() {
                Some(values) => {
                    if let Some(highest) = values.into_iter().max().filter(|highest| Some(*highest) > now) {
                        let value = if highest == i64::MAX { -1 } else { highest };
                        higher.insert(key.to_owned(), value.to_string());
                    }
                }
                None => restore(&mut higher, former, key),
            }
        }
    }
    higher
}

/// The `earlier` limits with those of `later` that are known to be higher.
pub(crate) fn higher_of(earlier: &Overrides, later: &Overrides) -> Overrides {
    let mut higher = earlier.clone();
    for key in LIMIT_KEYS {
        if keeps_as_long(key, earlier.value(key), later.value(key)) {
            restore(&mut higher, later, key);
        }
    }
    higher
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::observe::settings::{BrokerSettings, SettingsOnBroker};

    fn overrides(text: &str) -> Overrides {
        let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
        pairs
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect()
    }

    #[test]
    fn only_limits_that_were_higher_return_and_a_default_with_its_highest_value() {
        let broker = |defaults: &str| SettingsOnBroker {
            id: 0,
            overrides: Arc::default(),
            broker: Arc::new(BrokerSettings {
                defaults: overrides(defaults),
                ..BrokerSettings::default()
            }),
        };
        let settings = SettingsByBroker {
            brokers: [
                "retention.ms=70 retention.bytes=-1",
                "retention.ms=90 retention.bytes=-1",
            ]
            .map(broker)
            .into(),
            silent: None,
        };
        for (present, former, expected) in [
            ("retention.ms=5", &["retention.ms=7"][..], "retention.ms=7"),
            ("retention.ms=8", &["retention.ms=7"], "retention.ms=8"),
            ("retention.ms=5", &[""], "retention.ms=90"),
            ("", &["retention.ms=-1"], "retention.ms=-1"),
            (
                "retention.ms=5",
                &["retention.ms=9", "retention.ms=7"],
                "retention.ms=9",
            ),
            (
                "retention.bytes=5 flush.ms=1",
                &[""],
                "retention.bytes=-1 flush.ms=1",
            ),
            ("segment.ms=5", &[""], ""),
        ] {
            let former = Vec::from_iter(former.iter().copied().map(overrides));
            assert_eq!(
                with_higher_limits(&settings, &overrides(present), &former),
                overrides(expected),
                "{present}"
            );
        }
    }
}
