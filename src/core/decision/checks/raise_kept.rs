//! A raise by another client may have been the rescue of a reader, so it is set back only where nothing speaks against
//! that.
use crate::contract::{Outcome, Remedy};
use crate::decision::facts::deciding;
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Facts, deciding_in_words};
use crate::reason::Reason;

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let alteration = facts.alteration().filter(|one| one.lowers && !one.is_made)?;
    if !facts.policy.history.sets_back {
        return None;
    }
    let mut finding = Finding::default();
    if earlier.is_allowed() {
        let lead = format!(
            "{}: {} blocked, because",
            facts.topic,
            deciding_in_words(&alteration.changes)
        );
        let cause = format!("it would set back a raise by another client: {}", risk(earlier)?);
        finding = Finding::rules(Outcome::Refused, Reason::RaiseKept, &lead, &cause);
    }
    let of_topic = deciding(&alteration.changes).filter(|change| change.partition.is_none());
    let settings = Vec::from_iter(of_topic.map(|change| (change.key.clone(), change.from.clone())));
    if !settings.is_empty() {
        finding = finding.with_remedy(Remedy::KeepRaise { settings });
    }
    Some(finding)
}

/// What speaks against an allowed lowering. The time that a reader has left is not said, because the status would then be
/// written at every check.
fn risk(earlier: &Findings) -> Option<String> {
    let mut closest = earlier.iter().filter_map(|finding| finding.closest.as_ref());
    if let Some(reader) = closest.find(|reader| reader.is_endangered) {
        return Some(format!(
            "{} would be close to a loss",
            reader.kind.named(&reader.name)
        ));
    }
    let warning = earlier
        .iter()
        .find_map(|finding| finding.remarks.warnings.first());
    let no_reader = (earlier.ruling().1 == Reason::NoReadersKnown)
        .then(|| "the change applies, but no reader is known".to_owned());
    warning.map(ToString::to_string).or(no_reader)
}
