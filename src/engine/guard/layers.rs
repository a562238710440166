//! The settings that the guard decides about, and the part of a blocked or clamped change that is applied.
//! Pure.
use std::collections::{BTreeMap, BTreeSet};

use tidemark_core::keys;
use tidemark_core::keys::{
    CLEANUP_POLICY, DELETE_RETENTION_MS, MAX_COMPACTION_LAG_MS, MIN_COMPACTION_LAG_MS, RETENTION_BYTES,
    RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS,
};
use tidemark_core::retention::Rules;
use tidemark_core::settings::Overrides;

use crate::guard::compaction::CompactionChange;
use crate::topics::record::Layers;

/// The keys that decide what a pass or the cleaner deletes. Changes of them are applied together or not at all,
/// changes of other keys at once.
const GUARDED_KEYS: [&str; 11] = [
    CLEANUP_POLICY,
    DELETE_RETENTION_MS,
    "internal.segment.bytes",
    MAX_COMPACTION_LAG_MS,
    MIN_COMPACTION_LAG_MS,
    RETENTION_BYTES,
    RETENTION_MS,
    SEGMENT_BYTES,
    "segment.jitter.ms",
    SEGMENT_MS,
    "tidemark.ignore.timestamps.ahead.ms",
];

/// The keys whose lowering is on probation.
const PROBATION_KEYS: [&str; 6] = [
    "internal.segment.bytes",
    RETENTION_BYTES,
    RETENTION_MS,
    SEGMENT_BYTES,
    "segment.jitter.ms",
    SEGMENT_MS,
];

/// Stands for the partitions without overrides, which are all alike.
const ANY_OTHER: i32 = i32::MAX;

fn is_guarded(key: &str) -> bool {
    GUARDED_KEYS.contains(&key)
}

/// The part of `proposed` that is applied while the change is blocked: guarded keys stay as in force.
pub(crate) fn unguarded_part(in_force: &Layers, proposed: &Layers) -> Layers {
    let partitions: BTreeSet<i32> = in_force
        .partition_config
        .keys()
        .chain(proposed.partition_config.keys())
        .copied()
        .collect();
    let none = Overrides::new();
    Layers {
        engine_defaults: merge(&in_force.engine_defaults, &proposed.engine_defaults),
        config: merge(&in_force.config, &proposed.config),
        partition_config: partitions
            .into_iter()
            .map(|partition| {
                let of = |layers: &Layers| layers.partition_config.get(&partition).unwrap_or(&none).clone();
                (partition, merge(&of(in_force), &of(proposed)))
            })
            .filter(|(_, overrides)| !overrides.is_empty())
            .collect(),
    }
}

fn merge(in_force: &Overrides, proposed: &Overrides) -> Overrides {
    let kept = in_force.iter().filter(|(key, _)| is_guarded(key));
    let applied = proposed.iter().filter(|(key, _)| !is_guarded(key));
    kept.chain(applied)
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

/// `proposed`, with the partitions in `clamped` at the limits that lose nothing.
pub(crate) fn with_clamped(proposed: &Layers, clamped: &BTreeMap<i32, Rules>) -> Layers {
    let mut layers = proposed.clone();
    for (partition, rules) in clamped {
        let Ok(asked) = proposed
            .settings(*partition)
            .map(|settings| Rules::from(&settings))
        else {
            continue;
        };
        let own = layers.partition_config.entry(*partition).or_default();
        let mut set = |key: &str, value: i64| own.insert(key.to_owned(), value.to_string());
        if rules.retention_ms != asked.retention_ms {
            set(RETENTION_MS, rules.retention_ms);
        }
        if rules.retention_bytes != asked.retention_bytes {
            set(RETENTION_BYTES, rules.retention_bytes);
        }
        if rules.segment_ms != asked.segment_ms {
            set(SEGMENT_MS, rules.segment_ms);
        }
        if rules.segment_bytes != asked.segment_bytes {
            // Below Kafka's minimum for `segment.bytes` only the internal key holds the value.
            set("internal.segment.bytes", rules.segment_bytes);
        }
        if rules.ignore_ahead_ms != asked.ignore_ahead_ms {
            set("tidemark.ignore.timestamps.ahead.ms", rules.ignore_ahead_ms);
        }
        if own.is_empty() {
            layers.partition_config.remove(partition);
        }
    }
    layers
}

/// `baseline` with every guarded setting of `proposed` that deletes nothing sooner, on each partition by itself.
///
/// A clamp brings these into force. Readers rely on them from then on, so the end of the clamp must not take them back.
pub fn with_raises(baseline: &Layers, proposed: &Layers) -> Layers {
    with_raises_of(&GUARDED_KEYS, baseline, proposed)
}

/// `in_force` with each limit of `former` that keeps records longer.
pub(crate) fn with_higher_limits(in_force: &Layers, former: &Layers) -> Layers {
    with_raises_of(&PROBATION_KEYS, in_force, former)
}

fn with_raises_of(keys: &[&str], baseline: &Layers, proposed: &Layers) -> Layers {
    let own = baseline
        .partition_config
        .keys()
        .chain(proposed.partition_config.keys());
    let mut raised = baseline.clone();
    // The topic comes first, because partitions inherit from it.
    for partition in [ANY_OTHER]
        .into_iter()
        .chain(own.copied().collect::<BTreeSet<_>>())
    {
        let mut values = Layers::default();
        for key in GUARDED_KEYS {
            set(&mut values.config, key, value_on(baseline, partition, key));
        }
        // `cleanup.policy` comes last, because it decides whether the limits have any effect.
        for key in keys.iter().rev() {
            let wanted = value_on(proposed, partition, key);
            if wanted != value_on(&values, partition, key) {
                let mut tried = values.clone();
                set(&mut tried.config, key, wanted);
                if !might_lower_on(&values, &tried, partition) {
                    values = tried;
                }
            }
            let value = value_on(&values, partition, key);
            if value != value_on(&raised, partition, key) {
                let layer = match partition {
                    ANY_OTHER => &mut raised.config,
                    _ => raised.partition_config.entry(partition).or_default(),
                };
                set(layer, key, value);
            }
        }
    }
    raised.partition_config.retain(|_, own| !own.is_empty());
    raised
}

fn value_on<'a>(layers: &'a Layers, partition: i32, key: &str) -> Option<&'a str> {
    let own = layers.partition_config.get(&partition).into_iter();
    let set = own
        .chain([&layers.config, &layers.engine_defaults])
        .find_map(|layer| layer.get(key));
    set.map(String::as_str).or_else(|| keys::topic_key(key)?.default)
}

fn set(layer: &mut Overrides, key: &str, value: Option<&str>) {
    match value {
        Some(value) => layer.insert(key.to_owned(), value.to_owned()),
        None => layer.remove(key),
    };
}

/// Whether `new` could delete anything that `old` would keep, on a log that cannot be read.
pub(crate) fn might_lower(old: &Rules, new: &Rules) -> bool {
    let shorter = |old: Option<i64>, new: Option<i64>| match (old, new) {
        (_, None) => false,
        (None, Some(_)) => true,
        (Some(old), Some(new)) => new < old,
    };
    shorter(old.age_limit_ms(), new.age_limit_ms())
        || shorter(old.size_limit_bytes(), new.size_limit_bytes())
        || shorter(old.ignored_ahead_ms(), new.ignored_ahead_ms())
        || new.segment_ms < old.segment_ms
        || new.segment_bytes < old.segment_bytes
}

/// Whether `new` could delete anything on any partition, now or later, that `old` would keep. Settings that
/// cannot be read could.
pub(crate) fn might_lower_any(old: &Layers, new: &Layers) -> bool {
    distinct_partitions(old, new).any(|partition| might_lower_on(old, new, partition))
}

/// The partitions with overrides in either, and one that stands for all others.
pub(crate) fn distinct_partitions(one: &Layers, other: &Layers) -> impl Iterator<Item = i32> + use<> {
    let own = one.partition_config.keys().chain(other.partition_config.keys());
    BTreeSet::from_iter(own.copied().chain([ANY_OTHER])).into_iter()
}

/// Whether the new layers might lower a limit on one partition.
pub(crate) fn might_lower_on(old: &Layers, new: &Layers, partition: i32) -> bool {
    let (Ok(old), Ok(new)) = (old.settings(partition), new.settings(partition)) else {
        return true;
    };
    might_lower(&Rules::from(&old), &Rules::from(&new))
        || CompactionChange::from_settings(&old, &new)
            .age_limit_ms(false)
            .is_some()
}

/// Whether a partition that is added later is compacted under `new` and not under `old`.
pub(crate) fn compacts_new_partitions(old: &Layers, new: &Layers) -> bool {
    CompactionChange::between(old, new, ANY_OTHER).is_some_and(|change| change.adds_compact)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn overrides(pairs: &[(&str, &str)]) -> Overrides {
        pairs
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect()
    }

    fn layers(config: &[(&str, &str)], partition: Option<(i32, &[(&str, &str)])>) -> Layers {
        Layers {
            engine_defaults: Overrides::new(),
            config: overrides(config),
            partition_config: partition
                .map(|(number, own)| (number, overrides(own)))
                .into_iter()
                .collect(),
        }
    }

    #[test]
    fn every_key_that_changes_what_a_pass_deletes_is_guarded() {
        let rules = |config: &[(&str, &str)]| {
            layers(config, None)
                .settings(0)
                .ok()
                .map(|settings| Rules::from(&settings))
        };
        let numbers = ["1", "2000000"];
        // One of the keys has an effect on compacted topics only.
        for base in [&[][..], &[("cleanup.policy", "compact")]] {
            for key in tidemark_core::keys::TOPIC_KEYS {
                let mut values = key.allowed.iter().chain(&["true", "false"]).chain(&numbers);
                let changes_rules = values.any(|value| {
                    let changed = rules(&[base, &[(key.name, *value)]].concat());
                    changed.is_some() && changed != rules(base)
                });
                assert!(!changes_rules || is_guarded(key.name), "{}", key.name);
                assert!(changes_rules || key.name != "retention.ms");
            }
        }
    }

    #[test]
    fn a_blocked_change_keeps_guarded_keys_in_every_layer() {
        let in_force = layers(
            &[("retention.ms", "10"), ("flush.ms", "5")],
            Some((1, &[("retention.ms", "20")])),
        );
        let proposed = layers(
            &[("retention.bytes", "1"), ("max.message.bytes", "9")],
            Some((2, &[("segment.ms", "1"), ("flush.ms", "7")])),
        );
        let part = unguarded_part(&in_force, &proposed);
        assert_eq!(
            part.config,
            overrides(&[("retention.ms", "10"), ("max.message.bytes", "9")])
        );
        assert_eq!(part.partition_config[&1], overrides(&[("retention.ms", "20")]));
        assert_eq!(part.partition_config[&2], overrides(&[("flush.ms", "7")]));
        for partition in 0..3 {
            let rules = |layers: &Layers| Rules::from(&layers.settings(partition).unwrap());
            assert_eq!(rules(&part), rules(&in_force));
        }
    }

    #[test]
    fn a_clamp_overrides_only_what_differs_and_only_where_it_is_blocked() {
        let ahead = "tidemark.ignore.timestamps.ahead.ms";
        let proposed = layers(
            &[
                ("retention.ms", "10"),
                ("retention.bytes", "100"),
                (ahead, "60000"),
            ],
            None,
        );
        let asked = Rules::from(&proposed.settings(0).unwrap());
        let clamped = Rules {
            retention_ms: 50,
            segment_bytes: 700,
            ignore_ahead_ms: -1,
            ..asked
        };
        let with = with_clamped(&proposed, &[(1, clamped), (2, asked)].into());
        assert_eq!(Rules::from(&with.settings(1).unwrap()), clamped);
        assert_eq!(Rules::from(&with.settings(0).unwrap()), asked);
        assert_eq!(with.partition_config.keys().collect::<Vec<_>>(), [&1]);
        assert_eq!(
            with.partition_config[&1],
            overrides(&[
                ("retention.ms", "50"),
                ("internal.segment.bytes", "700"),
                (ahead, "-1")
            ])
        );
    }

    #[test]
    fn any_shorter_limit_might_lower_and_a_longer_one_does_not() {
        let old = Rules::default();
        let with = |change: fn(&mut Rules)| {
            let mut rules = old;
            change(&mut rules);
            rules
        };
        assert!(might_lower(&old, &with(|rules| rules.retention_bytes = 5)));
        assert!(might_lower(&old, &with(|rules| rules.retention_ms -= 1)));
        assert!(might_lower(&old, &with(|rules| rules.segment_ms -= 1)));
        assert!(might_lower(&old, &with(|rules| rules.ignore_ahead_ms = 60_000)));
        assert!(!might_lower(&with(|rules| rules.ignore_ahead_ms = 60_000), &old));
        assert!(might_lower(&with(|rules| rules.delete = false), &old));
        assert!(!might_lower(&old, &old));
        assert!(!might_lower(&old, &with(|rules| rules.retention_ms = -1)));
        assert!(!might_lower(&old, &with(|rules| rules.delete = false)));
    }
}
