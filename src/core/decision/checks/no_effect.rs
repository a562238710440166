//! A setting of the cleaner does nothing without `compact`, and a limit nothing without `delete`. Neither a limit
//! nor a trim frees a part of a segment.
use crate::contract::Warning;
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};
use crate::keys::{
    DELETE_RETENTION_MS, MAX_COMPACTION_LAG_MS, MIN_COMPACTION_LAG_MS, RETENTION_BYTES, RETENTION_MS,
    SEGMENT_MS,
};

const OF_DELETE: [&str; 2] = [RETENTION_MS, RETENTION_BYTES];
const OF_COMPACT: [&str; 4] = [
    DELETE_RETENTION_MS,
    MAX_COMPACTION_LAG_MS,
    "min.cleanable.dirty.ratio",
    MIN_COMPACTION_LAG_MS,
];

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let warnings = idle_settings(facts)
        .into_iter()
        .flatten()
        .chain(kept_in_segments(facts));
    Finding::of_warnings(warnings.filter(|_| earlier.is_allowed()))
}

/// The warning where less than half of the bytes leave the disk.
fn kept_in_segments(facts: &Facts) -> Option<Warning> {
    let (bytes, freed_bytes) = facts.logs.deleted_and_freed?;
    let sets_segments = facts
        .alteration()
        .is_some_and(|alteration| alteration.edits.contains_key(SEGMENT_MS));
    (freed_bytes < bytes / 2 && !sets_segments).then_some(Warning::KeptInSegments { bytes, freed_bytes })
}

fn idle_settings(facts: &Facts) -> Option<Vec<Warning>> {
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
    let missing = rules.into_iter().filter(|(_, is_on, _)| !is_on);
    Some(Vec::from_iter(missing.flat_map(|(needs, _, keys)| {
        let set = keys.iter().copied().filter(is_set);
        set.map(move |key| Warning::NoEffect { key, needs })
    })))
}
