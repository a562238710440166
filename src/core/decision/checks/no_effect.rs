//! A setting of the cleaner does nothing without `compact`, and a limit nothing without `delete`.
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};

const OF_DELETE: [&str; 2] = ["retention.ms", "retention.bytes"];
const OF_COMPACT: [&str; 4] = [
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "min.cleanable.dirty.ratio",
    "min.compaction.lag.ms",
];

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let (alteration, cleanup) = facts.alteration().zip(facts.logs.cleanup)?;
    let is_set = |key: &&str| {
        let mut changes = alteration.changes.iter();
        // No limit is what a topic without `delete` has anyway.
        changes.any(|change| change.key == *key && change.to != "-1")
            && alteration.edits.get(*key).is_some_and(Option::is_some)
    };
    let rules = [
        ("delete", cleanup.delete, &OF_DELETE[..]),
        ("compact", cleanup.compact, &OF_COMPACT[..]),
    ];
    let missing = rules
        .into_iter()
        .filter(|(_, is_on, _)| !is_on && earlier.is_allowed());
    Finding::of_warnings(missing.flat_map(|(policy, _, keys)| {
        let set = keys.iter().copied().filter(is_set);
        set.map(move |key| format!("{key} has no effect, because cleanup.policy does not contain {policy}"))
    }))
}
