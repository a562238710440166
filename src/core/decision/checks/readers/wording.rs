//! The decision on the readers as a finding, with its sentences.
use super::remedies;
use crate::contract::{
    ACCEPT_LOSS_ANNOTATION, MOST_READERS_LISTED, Outcome, ReaderTotal, Remedy, Warning, totals_in_words,
};
use crate::decision::finding::{Finding, Remarks, Ruling};
use crate::decision::subject::subject;
use crate::decision::{AbsentGroup, Action, Alteration, Facts, ReaderFacts, Unchecked};
use crate::keys::effects::effect;
use crate::reason::Reason;
use crate::retention::{AtRisk, Impact, Reading, STOPPED_MARGIN_MS, unread_records};
use crate::text;
use crate::units::{HOUR_MS, MINUTE_MS, about_bytes, rounded_up, show_duration_ms};

const ONLY_PASSING: &str = "only mirrors, throw-away groups or consumers without a group";

pub(in crate::decision::checks) fn finding(facts: &Facts) -> Finding {
    let (readers, impact) = (&facts.readers, &facts.readers.impact);
    let (mut outcome, reason) = facts.ruling_on_readers();
    let (verb, mut cause) = verb_and_cause(facts);
    let mut lead = format!("{} {verb}", subject(facts));
    let remarks = remarks(facts);
    if let Some(alteration) = facts.alteration().filter(|_| outcome == Outcome::Applied) {
        if alteration.changes_nothing {
            outcome = Outcome::Unchanged;
        } else if let Some(other) = cause_without_lowering(facts, alteration) {
            (lead, cause) = (format!("{}: change allowed:", facts.topic), other);
        }
    }
    if readers.are_arrivals_unknown && (outcome, reason) == (Outcome::Applied, Reason::Applied) {
        cause.push_str(", as far as timestamps show");
    }
    let ruling = Ruling {
        outcome,
        reason: reported_reason(reason, readers),
        lead,
        cause,
        sums_up_readers: impact.losses.len() > 1
            && !impact.at_risk.is_empty()
            && reason != Reason::NoReadersKnown,
    };
    Finding {
        ruling: Some(ruling),
        remarks,
        closest: None,
    }
}

/// What becomes of the change, and why.
fn verb_and_cause(facts: &Facts) -> (&'static str, String) {
    let impact = &facts.readers.impact;
    let (allowed, blocked, has_readers) = ("allowed:", "blocked:", impact.readers_checked > 0);
    let (no_reader, no_loss) = match impact.ignored_losses.is_empty() {
        true => (
            "no reader of this topic is known",
            "no unread record would be deleted",
        ),
        false => (
            "every known reader of this topic is ignored",
            "no counted reader would lose a record",
        ),
    };
    match facts.ruling_on_readers() {
        (Outcome::Refused, Reason::NoReadersKnown) if !has_readers => (
            blocked,
            format!("{no_reader}, and spec.readers.whenNone is Refuse"),
        ),
        (Outcome::Refused, Reason::NoReadersKnown) if facts.policy.awaits_reader() => {
            let cause = "no lasting reader was known when it was first checked, and spec.readers.whenNone is Refuse; \
                         a group that has appeared since may not be a lasting reader, so list the readers under \
                         spec.readers.required";
            (blocked, cause.to_owned())
        }
        (Outcome::Refused, Reason::NoReadersKnown) => {
            let cause = format!(
                "{ONLY_PASSING} are known to read this topic, and spec.readers.whenNone is Refuse; if they are all \
                 its readers, list them under spec.readers.required or declared"
            );
            (blocked, cause)
        }
        (Outcome::Refused, _) => (blocked, readers_at_risk(facts)),
        (Outcome::Clamped, _) => (
            "allowed in part, the rest follows as readers commit:",
            readers_at_risk(facts),
        ),
        (_, Reason::NoReadersKnown) if has_readers => {
            (allowed, format!("{ONLY_PASSING} are known to read this topic"))
        }
        (_, Reason::NoReadersKnown) => ("allowed without a check:", no_reader.to_owned()),
        (_, Reason::LossAccepted) => (
            "allowed although unread records are deleted,",
            format!("{}: {}", why_accepted(facts), readers_at_risk(facts)),
        ),
        _ => {
            let readers = text::plural(impact.readers_checked, "reader");
            (allowed, format!("{readers} checked, {no_loss}"))
        }
    }
}

/// The clause that names what accepts a loss. The request for a deletion does not say which it was.
pub(in crate::decision::checks) fn why_accepted(facts: &Facts) -> String {
    let what = match facts.action {
        _ if facts.policy.history.accepts_loss => format!("the annotation {ACCEPT_LOSS_ANNOTATION}"),
        Action::DeleteTopic => "spec.readers.onLoss or an annotation".to_owned(),
        _ => "spec.readers.onLoss".to_owned(),
    };
    format!("because {what} accepts the loss")
}

/// What the losses show, followed by what only the storage can say.
fn remarks(facts: &Facts) -> Remarks {
    let (readers, impact) = (&facts.readers, &facts.readers.impact);
    let (outcome, reason) = facts.ruling_on_readers();
    let mut remarks = Remarks {
        warnings: warnings(facts),
        ..Remarks::default()
    };
    if outcome != Outcome::Applied {
        remarks.remedies = remedies::for_block(impact, reason);
    }
    if outcome == Outcome::Refused
        && impact
            .at_risk
            .iter()
            .any(|risk| risk.reading == Reading::FromStart)
    {
        let note = "Waiting does not help: such a reader blocks every lowering and the deletion";
        remarks.notes.push(note.to_owned());
    }
    if facts.policy.history.accepts_loss
        && !facts.policy.is_unwatched
        && reason == Reason::Applied
        && facts.alteration().is_some_and(|one| one.lowers)
    {
        let note = "The accepted loss ends every probation of the topic, so the former limits keep no later record either";
        remarks.notes.push(note.to_owned());
    }
    if !impact.already_lost.is_empty() {
        let lost = impact.already_lost.iter().map(|lost| lost.records);
        let lost = unread_records(lost.fold(0, i64::saturating_add));
        remarks
            .notes
            .push(format!("Earlier deletions took up to {lost} below the log start"));
    }
    if let Some(worst) = impact.at_risk.first().filter(|worst| !worst.lost.is_empty()) {
        let lead = if impact.losses.len() > 1 {
            "Most at risk"
        } else {
            "At risk"
        };
        remarks
            .details
            .push(format!("{lead}: {}", with_offsets(facts, worst)));
    }
    if let Some((partition, bytes)) = impact.arrivals {
        remarks.details.push(format!(
            "The check of retention.bytes includes {} that may arrive on partition {partition} within readers.headroom",
            about_bytes(bytes)
        ));
    }
    if impact.losses.has_stopped_reader() && reason != Reason::NoReadersKnown {
        remarks.details.push(margin_of_stopped_readers(impact));
    }
    let of_storage = readers.remarks.clone();
    remarks.warnings.extend(of_storage.warnings);
    remarks.remedies.extend(of_storage.remedies);
    remarks.notes.extend(of_storage.notes);
    remarks.details.extend(of_storage.details);
    match (outcome, reported_reason(reason, readers)) {
        (Outcome::Refused, Reason::SlowReader) => remarks.remedies.extend(remedies::for_slow_readers(facts)),
        (Outcome::Refused, Reason::ReaderUnknown) => {
            remarks.remedies.extend(remedies::for_first_commit(impact))
        }
        _ => {}
    }
    // Requiring a group ends no block, so it is not the first step.
    remarks
        .remedies
        .sort_by_key(|remedy| matches!(remedy, Remedy::RequireGroup { .. }));
    remarks
}

/// What is risky about the new settings, whatever the decision.
fn warnings(facts: &Facts) -> Vec<Warning> {
    let impact = &facts.readers.impact;
    let without_reader = facts.partitions_without_reader().split_first();
    let deletes = impact.lowering || impact.effect.is_some();
    let all = [
        without_reader.map(|(&partition, others)| Warning::PartitionWithoutReader {
            partition,
            more: others.len(),
        }),
        (deletes && impact.losses.are_all_gone && impact.losses.is_empty())
            .then_some(Warning::AllReadersGone),
        margin_by_name(facts),
        impact.short_stop.map(|(partition, stop)| Warning::ShortStop {
            partition,
            ms: stop.ms,
            limit: stop.limit,
            bytes_per_second: stop.bytes_per_second,
        }),
        impact
            .looks_like_seconds
            .then_some(Warning::ThousandthOfRetention),
    ];
    all.into_iter().flatten().collect()
}

/// The warning where a lowering passes that leaves less than the margin of a stopped reader, and a group lacks that
/// margin only because of its name.
fn margin_by_name(facts: &Facts) -> Option<Warning> {
    let readers = &facts.readers;
    let (kind, name) = readers.running_by_name.clone()?;
    let is_short = readers.closest.as_ref()?.headroom_ms < STOPPED_MARGIN_MS;
    (is_short && facts.policy.headroom_ms.is_none() && readers.impact.losses.is_empty())
        .then_some(Warning::ThrowawayMargin { kind, name })
}

/// One reader on one partition, with its offsets.
fn with_offsets(facts: &Facts, risk: &AtRisk) -> String {
    if facts.readers.impact.exceeds_size_limit {
        risk.sentence_with_size_limit()
    } else if facts.logs.cleans_sooner {
        risk.sentence_with_compaction()
    } else {
        risk.sentence()
    }
}

/// Who would lose what, without offsets.
pub(in crate::decision) fn readers_at_risk(facts: &Facts) -> String {
    let impact = &facts.readers.impact;
    let is_by_compaction =
        facts.logs.cleans_sooner && impact.at_risk.iter().any(|risk| risk.lost.end > risk.start);
    // What the cleaner or later writes take is known only as a bound.
    let is_bound = is_by_compaction || impact.exceeds_size_limit;
    let totals = impact.losses.totals().into_iter().take(MOST_READERS_LISTED);
    let totals = Vec::from_iter(totals.map(|total| ReaderTotal {
        records_at_least: if is_bound { 0 } else { total.records_at_least },
        ..total.clone()
    }));
    match (impact.at_risk.as_slice(), totals.as_slice()) {
        (_, []) => "no reader is known to lose a record".to_owned(),
        ([only], _) if only.lost.is_empty() => only.reader(),
        ([only], [total]) => {
            let how = match is_by_compaction {
                _ if impact.exceeds_size_limit => " at the next writes",
                true => " by compaction",
                false => "",
            };
            total.sentence(&total.name, &format!("partition {}{how}", only.partition))
        }
        _ => totals_in_words(&totals, impact.losses.reader_count(), ""),
    }
}

/// Why a stopped reader blocks a change that the next pass would not harm it by. The times are rounded up, because a
/// verdict is stored whenever its message changes.
fn margin_of_stopped_readers(impact: &Impact) -> String {
    let losses = &impact.losses;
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
            ", and {} would have at most {} left (partition {}, {})",
            one.kind.named(&one.name),
            show_duration_ms(rounded_up(one.headroom_ms, step_ms)),
            one.partition,
            one.limit
        )
    });
    format!(
        "A stopped reader keeps its unread records for {}{}",
        show_duration_ms(STOPPED_MARGIN_MS),
        left.unwrap_or_default()
    )
}

/// The block for a group that has read everything, and would lose the records that come while it is away.
pub(super) fn absent_group(facts: &Facts, group: &AbsentGroup) -> Finding {
    let limits = remedies::at_least(&facts.readers.lowest_safe);
    let (state, remedy) = match group.is_job {
        true => ("may have stopped", Remedy::CoverJob { limits }),
        false => ("has stopped", Remedy::StartAbsentGroup { limits }),
    };
    let cause = format!(
        "{} {state}, and could lose records that arrive within the next {}",
        group.kind.named(&group.name),
        show_duration_ms(STOPPED_MARGIN_MS)
    );
    Finding::blocks(Reason::SlowReader, &subject(facts), &cause)
        .with_note("No manager will watch this change, so a group without members counts although it has read everything")
        .with_remedy(remedy)
        .with_remedy(Remedy::ShortenMargin)
}

/// A note on the readers that lose records by an action whose loss another rule has accepted.
pub(super) fn further_losses(facts: &Facts) -> Option<Finding> {
    let impact = &facts.readers.impact;
    let readers = (!impact.losses.is_empty()).then(|| readers_at_risk(facts))?;
    Some(Finding::default().with_note(format!("Unread records are deleted too: {readers}")))
}

/// A reader is not called slow if its records only count as lost because a log is unknown.
fn reported_reason(reason: Reason, readers: &ReaderFacts) -> Reason {
    let is_certain = readers.impact.at_risk.iter().any(|risk| risk.certain);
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
