//! What ends a block by readers.
use crate::contract::{Outcome, ReaderKind, ReaderTotal, Remedy, SafeLimit};
use crate::decision::Facts;
use crate::reason::Reason;
use crate::retention::{AtRisk, CountedPosition, Impact, Losses, Reading, Unknown};

/// The remedies where waiting does not help: for readers that are gone, a misspelt name, a topic without a known reader.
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
    if reason == Reason::NoReadersKnown {
        remedies.push(Remedy::AllowWithoutReaders);
    } else if hints.leaves_no_reader && !gone.is_empty() {
        remedies.push(Remedy::IgnoreLastReader);
    }
    // The syncs of a mirror stay on the cluster, and would make it count again.
    if !gone.is_empty() && gone.values().all(|kind| *kind != ReaderKind::Mirror) {
        remedies.push(Remedy::RemoveIgnoredEntry);
    }
    remedies
}

/// The remedies for readers that are behind, the one to try first at the front.
pub(super) fn for_slow_readers(facts: &Facts) -> Vec<Remedy> {
    let (readers, impact) = (&facts.readers.listed, &facts.readers.impact);
    let losses = &impact.losses;
    let mut at_risk = impact.at_risk.iter();
    let cannot_catch_up = at_risk.any(|risk| risk.reading == Reading::FromStart || risk.has_skipped);
    if readers.is_empty() || cannot_catch_up || !losses.gone.is_empty() || !losses.expired.is_empty() {
        return Vec::new();
    }
    if readers.iter().any(|reader| reader.kind == ReaderKind::Declared) {
        return Vec::from_iter(
            facts
                .alteration()
                .map(|_| Remedy::CoverDeclaredReader { limits: None }),
        );
    }
    let is_one_reader = readers.len() == 1;
    let mut remedies = match losses.are_all_of_stopped_readers() {
        true => {
            let limits = at_least(&facts.readers.lowest_safe);
            // A group that reads everything and leaves again would still block the change.
            let absent = facts.readers.absent.as_ref();
            let has_to_stay =
                absent.is_some_and(|group| !group.is_job && is_one_reader && readers[0].name == group.name);
            let run = match has_to_stay {
                true => Remedy::StartAbsentGroup { limits },
                false => Remedy::RunStoppedReader {
                    is_one_reader,
                    limits,
                },
            };
            vec![run, Remedy::ShortenMargin]
        }
        // The lowest limit for a reader that is behind changes with every check, and so would the status.
        false if readers.iter().all(|reader| reader.live == Some(false)) => {
            vec![Remedy::RunStoppedReader {
                is_one_reader,
                limits: None,
            }]
        }
        false => vec![Remedy::AwaitReader {
            is_one_reader,
            limits: None,
        }],
    };
    // Ignoring a group that runs would end its protection for good, and ignoring a required one does nothing.
    let may_be_over = |reader: &ReaderTotal| {
        reader.kind.can_be_listed() && reader.kind != ReaderKind::Required && reader.live != Some(true)
    };
    if readers.iter().any(may_be_over) {
        let is_last = is_one_reader && losses.hints.leaves_no_reader;
        remedies.push(Remedy::IgnoreIdleReader {
            is_one_reader,
            is_last,
        });
    }
    remedies
}

/// The remedy for required groups that have yet to commit.
pub(super) fn for_first_commit(impact: &Impact) -> Option<Remedy> {
    let is_new = |risk: &AtRisk| risk.counted_position == CountedPosition::Unknown(Unknown::NeverCommitted);
    impact
        .at_risk
        .iter()
        .any(is_new)
        .then(|| Remedy::RunStoppedReader {
            is_one_reader: impact.losses.reader_count() == 1,
            limits: None,
        })
}

/// `at least retention.ms 1d`; `None` without a limit.
pub(super) fn at_least(lowest_safe: &[SafeLimit]) -> Option<String> {
    let limits = Vec::from_iter(lowest_safe.iter().map(SafeLimit::shown));
    (!limits.is_empty()).then(|| format!("at least {}", limits.join(", ")))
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
