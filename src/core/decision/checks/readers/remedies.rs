//! What ends a block that waiting does not end: readers that are gone, a misspelt name, a topic without a known reader.
use crate::contract::{Outcome, ReaderKind, Remedy};
use crate::decision::Facts;
use crate::reason::Reason;
use crate::retention::{Impact, Losses, Proposed};

/// The remedies for a change that readers block or clamp for this reason.
pub(super) fn for_block(impact: &Impact, reason: Reason) -> Vec<Remedy> {
    let Losses {
        gone, expired, hints, ..
    } = &impact.losses;
    let mut remedies = hints.remedies.clone();
    remedies.extend(gone.first_key_value().map(|(name, &kind)| match gone.len() {
        1 => Remedy::IgnoreGoneReader {
            kind,
            name: name.to_string(),
        },
        count => Remedy::IgnoreGoneReaders { count },
    }));
    remedies.extend(expired.first().map(|group| Remedy::CommitAgain {
        group: group.to_string(),
    }));
    let is_deletion = matches!(impact.change, Some((_, Proposed::DeleteTopic)));
    if reason == Reason::NoReadersKnown {
        remedies.push(Remedy::AllowWithoutReaders);
    } else if hints.leaves_no_reader && (is_deletion || !gone.is_empty()) {
        remedies.push(Remedy::IgnoreLastReader);
    }
    // The syncs of a mirror stay on the cluster, and would make it count again.
    if !gone.is_empty() && gone.values().all(|kind| *kind != ReaderKind::Mirror) {
        remedies.push(Remedy::RemoveIgnoredEntry);
    }
    remedies
}

/// The further remedies on a Kafka cluster, which does not give a group its expired offsets back as the engine does,
/// and does not show who has removed a group that `has_never_committed`.
pub fn for_forgotten_groups(facts: &Facts, has_never_committed: impl Fn(&str) -> bool) -> Vec<Remedy> {
    if facts.ruling_on_readers().0 == Outcome::Applied {
        return Vec::new();
    }
    let Losses { gone, expired, .. } = &facts.readers.impact.losses;
    let groups = gone.iter().filter(|(_, kind)| **kind == ReaderKind::Group);
    let (uncommitted, committed): (Vec<_>, Vec<_>) = groups
        .map(|(name, _)| name)
        .chain(expired)
        .partition(|name| has_never_committed(name));
    let is_one_reader = gone.len() + expired.len() == 1;
    let restore = (!committed.is_empty()).then_some(Remedy::RestoreOffsets { is_one_reader });
    let start = uncommitted.first().map(|group| Remedy::AwaitFirstCommit {
        group: group.to_string(),
    });
    restore.into_iter().chain(start).collect()
}
