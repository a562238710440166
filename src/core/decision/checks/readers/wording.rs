//! The decision on the readers as a finding, with its sentences.
use crate::contract::{Explanation, Outcome, SafeLimit};
use crate::decision::finding::Finding;
use crate::decision::{Alteration, Facts, ReaderFacts, Unchecked};
use crate::keys::effects::effect;
use crate::reason::Reason;
use crate::retention::{AtRisk, STOPPED_MARGIN_MS};
use crate::telemetry::text;
use crate::units::{HOUR_MS, MINUTE_MS, rounded_up, show_duration_ms};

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
    if readers.losses.losses.has_stopped_reader() && worded.reason != Reason::NoReadersKnown {
        explain_stopped_readers(readers, outcome, &mut words);
    }
    words.extend(&readers.remarks);
    Finding {
        ruling: Some((outcome, reported_reason(worded.reason, readers))),
        words,
        warnings: [worded.warnings, readers.warnings.clone()].concat(),
        closest: None,
    }
}

/// Says why a stopped reader blocks a change that the next pass would not harm it by, and what ends that. The times are
/// rounded up, because a status is written whenever its message changes.
fn explain_stopped_readers(readers: &ReaderFacts, outcome: Outcome, words: &mut Explanation) {
    let losses = &readers.losses.losses;
    let closest = losses
        .closest_stopped
        .as_ref()
        .filter(|one| one.headroom_ms < STOPPED_MARGIN_MS);
    let left = closest.map(|one| {
        let step_ms = if one.headroom_ms > HOUR_MS {
            HOUR_MS
        } else {
            MINUTE_MS
        };
        format!(
            ", and {} {} would have at most {} left (partition {}, {})",
            one.kind.noun(),
            text::name(&one.name),
            show_duration_ms(rounded_up(one.headroom_ms, step_ms)),
            one.partition,
            one.limit
        )
    });
    words.notes.push(format!(
        "A stopped reader keeps its unread records for {}{}",
        show_duration_ms(STOPPED_MARGIN_MS),
        left.unwrap_or_default()
    ));
    if !losses.are_all_of_stopped_readers() {
        return;
    }
    let lowest = Vec::from_iter(readers.lowest_safe.iter().map(SafeLimit::shown)).join(", ");
    let lowest = match outcome == Outcome::Refused && !lowest.is_empty() {
        true => format!("choose at least {lowest}, or "),
        false => String::new(),
    };
    words.next_steps.push(format!(
        "The change goes in when the reader runs and its commit advances; otherwise {lowest}set a shorter safety margin \
         with spec.readers.headroom"
    ));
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
