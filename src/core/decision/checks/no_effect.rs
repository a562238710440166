//! A setting of the cleaner does nothing without `compact`, and a limit nothing without `delete`. Neither a limit
//! nor a trim frees a part of a segment.
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Action, Facts};
use crate::units::about_bytes;

const OF_DELETE: [&str; 2] = ["retention.ms", "retention.bytes"];
const OF_COMPACT: [&str; 4] = [
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "min.cleanable.dirty.ratio",
    "min.compaction.lag.ms",
];

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let warnings = idle_settings(facts)
        .into_iter()
        .flatten()
        .chain(kept_in_segments(facts));
    Finding::of_warnings(warnings.filter(|_| earlier.is_allowed()))
}

/// The warning where less than half of the bytes leave the disk.
fn kept_in_segments(facts: &Facts) -> Option<String> {
    let (deleted, freed) = facts.logs.deleted_and_freed?;
    let frees = match freed {
        0 => "nothing".to_owned(),
        _ => format!("only about {}", about_bytes(freed)),
    };
    let verb = match facts.action {
        Action::Trim(..) => "frees",
        _ => "deletes",
    };
    let sets_segments = facts
        .alteration()
        .is_some_and(|alteration| alteration.edits.contains_key("segment.ms"));
    (freed < deleted / 2 && !sets_segments).then(|| {
        format!(
            "it probably {verb} {frees} of these {} now, because brokers remove only whole segments; a lower segment.ms \
             closes the active one at the next write",
            about_bytes(deleted)
        )
    })
}

fn idle_settings(facts: &Facts) -> Option<Vec<String>> {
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
    Some(Vec::from_iter(missing.flat_map(|(policy, _, keys)| {
        let set = keys.iter().copied().filter(is_set);
        set.map(move |key| format!("{key} has no effect, because cleanup.policy does not contain {policy}"))
    })))
}
