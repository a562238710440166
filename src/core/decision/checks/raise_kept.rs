//! A raise by another client may have been the rescue of a reader, so it is set back only where nothing speaks against
//! that.
use crate::contract::{ClosestReader, Outcome, SettingChange};
use crate::decision::facts::deciding;
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Facts, deciding_in_words};
use crate::keys::shown;
use crate::reason::Reason;
use crate::telemetry::text;

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let alteration = facts.alteration().filter(|one| one.lowers && !one.is_made)?;
    if !facts.policy.history.sets_back {
        return None;
    }
    let mut found = if earlier.is_allowed() {
        finding(&facts.topic, &alteration.changes, &objection(earlier)?)
    } else {
        Finding::default()
    };
    found.words.next_steps.extend(next_step(&alteration.changes));
    Some(found)
}

fn objection(earlier: &Findings) -> Option<String> {
    let mut closest = earlier.iter().filter_map(|finding| finding.closest.as_ref());
    let warning = || {
        earlier
            .iter()
            .find_map(|finding| finding.warnings.first().cloned())
    };
    let no_reader = (earlier.ruling().1 == Reason::NoReadersKnown)
        .then(|| "the change applies, but no reader is known".to_owned());
    let reader = closest.find(|reader| reader.is_endangered);
    reader.map(endangered).or_else(warning).or(no_reader)
}

/// The time that the reader has left is not said, because the status would then be written at every check.
pub(in crate::decision) fn endangered(reader: &ClosestReader) -> String {
    format!(
        "{} {} would be close to a loss",
        reader.kind.noun(),
        text::name(&reader.name)
    )
}

pub(in crate::decision) fn finding(topic: &str, changes: &[SettingChange], why: &str) -> Finding {
    let change = deciding_in_words(changes);
    let cause = format!("it would set back a raise by another client: {why}");
    let lead = format!("{topic}: {change} blocked, because");
    Finding::rules(Outcome::Refused, Reason::RaiseKept, &lead, &cause)
}

pub(in crate::decision) fn next_step(changes: &[SettingChange]) -> Option<String> {
    let lines: Vec<String> = deciding(changes)
        .filter(|change| change.partition.is_none())
        .map(|change| format!("`{}: {}`", change.key, shown(&change.key, &change.from)))
        .collect();
    (!lines.is_empty()).then(|| {
        format!(
            "The raise stays for now; to keep it, write {} under spec.config",
            lines.join(" and ")
        )
    })
}
