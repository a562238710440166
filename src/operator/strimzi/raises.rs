//! Tells a raise from two specs alone, for when the live settings cannot be read.
use tidemark_core::keys::effects::effect;
use tidemark_core::settings::Overrides;

/// Settings of which -1 is no limit, and a higher number deletes later.
const LIMITS: [&str; 2] = ["retention.ms", "retention.bytes"];
/// Other settings of which a higher number deletes later.
const DELAYS: [&str; 4] = [
    "delete.retention.ms",
    "min.compaction.lag.ms",
    "segment.bytes",
    "segment.ms",
];

/// Whether `after` deletes nothing sooner than `before`, whatever the defaults of the brokers are.
pub(super) fn only_raises(before: &Overrides, after: &Overrides) -> bool {
    let mut changed = before
        .keys()
        .chain(after.keys())
        .filter(|key| before.get(*key) != after.get(*key));
    changed.all(|key| {
        let number = |config: &Overrides| config.get(key)?.parse::<i64>().ok();
        let is_limit = LIMITS.contains(&key.as_str());
        match (number(before), number(after)) {
            (_, Some(-1)) if is_limit => true,
            (Some(before), Some(after)) if is_limit || DELAYS.contains(&key.as_str()) => {
                (0..=after).contains(&before)
            }
            _ => effect(key).is_some_and(|effect| !effect.decides()),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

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
