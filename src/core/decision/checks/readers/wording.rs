//! The decision on the readers as a finding, with its sentences.
use crate::contract::Outcome;
use crate::decision::finding::Finding;
use crate::decision::{Alteration, Facts, ReaderFacts, Unchecked};
use crate::keys::effects::effect;
use crate::reason::Reason;
use crate::retention::AtRisk;
use crate::telemetry::text;

pub(in crate::decision::checks) fn finding(facts: &Facts) -> Finding {
    let readers = &facts.readers;
    let sentence = if facts.logs.cleans_sooner {
        AtRisk::sentence_with_compaction
    } else {
        AtRisk::sentence
    };
    let worded = readers.losses.worded(&facts.subject(), &sentence);
    let (mut outcome, mut words) = (worded.verdict, worded.explanation);
    if let Some(alteration) = facts.alteration().filter(|_| outcome == Outcome::Applied) {
        if alteration.changes_nothing {
            outcome = Outcome::Unchanged;
        } else if let Some(cause) = cause_without_lowering(facts, alteration) {
            words.finding = format!("{}: change allowed: {cause}", facts.topic);
            words.cause = cause;
        }
    }
    if readers.are_arrivals_unknown && (outcome, worded.reason) == (Outcome::Applied, Reason::Applied) {
        for sentence in [&mut words.finding, &mut words.cause] {
            sentence.push_str(", as far as timestamps show");
        }
    }
    words.extend(&readers.remarks);
    Finding {
        ruling: Some((outcome, reported_reason(worded.reason, readers))),
        words,
        warnings: [worded.warnings, readers.warnings.clone()].concat(),
        closest: None,
    }
}

/// A note on the readers that lose records by an action whose loss another rule has accepted.
pub(super) fn further_losses(facts: &Facts) -> Option<Finding> {
    let verdict = &facts.readers.losses;
    let readers = (!verdict.losses.is_empty()).then(|| verdict.readers_in_words(facts.logs.cleans_sooner))?;
    Some(Finding::default().with_note(format!("Unread records are deleted too: {readers}")))
}

/// A reader is not called slow if its records only count as lost because a log is unknown.
fn reported_reason(reason: Reason, readers: &ReaderFacts) -> Reason {
    let is_certain = readers.losses.at_risk.iter().any(|risk| risk.certain);
    match reason {
        Reason::SlowReader if readers.is_log_unknown && !is_certain => Reason::LogUnknown,
        other => other,
    }
}

/// Why a change that lowers no known limit is allowed, where "no unread record would be deleted" would mislead.
fn cause_without_lowering(facts: &Facts, alteration: &Alteration) -> Option<String> {
    let Alteration { edits, changes, .. } = alteration;
    let has_left_out = facts
        .unchecked
        .iter()
        .any(|one| matches!(one, Unchecked::LeftOut(_)));
    if alteration.lowers {
        None
    } else if has_left_out && changes.iter().any(|change| effect(&change.key).is_none()) {
        Some("no known setting deletes records sooner".to_owned())
    } else if changes.is_empty() && !edits.is_empty() {
        let keys = Vec::from_iter(edits.keys().map(|key| text::escaped(key))).join(", ");
        Some(format!(
            "the topic's own {keys} is set or removed, and no value changes"
        ))
    } else {
        None
    }
}
