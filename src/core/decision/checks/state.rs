//! Some topics are read again from the start, so the positions of their readers do not show what is needed.
use crate::contract::{LoweringEffect, Warning};
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Action, Facts};
use crate::keys::CLEANUP_POLICY;
use crate::reason::Reason;
use crate::retention::is_for_ever;
use crate::state_topics::{StateOwner, looks_like_state};

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let (topic, logs) = (&facts.topic, facts.logs);
    let unmet = unmet_requirement(facts).filter(|_| earlier.is_allowed());
    let by_topic = match (&facts.action, &facts.readers.impact.effect) {
        (Action::Trim(..), _) => warning(topic, logs.is_compacted, Some(logs.retention_ms)),
        (_, Some(effect)) => of_lowering(topic, logs.is_compacted, effect),
        (_, None) => return Finding::of_warnings(unmet),
    };
    // Also where readers block the lowering, because it then keeps a lower value from being advised.
    let by_reader =
        facts.readers.restores_table && !earlier.is_overruled() && earlier.ruling().1 != Reason::LossAccepted;
    // Both say that the topic looks like state.
    let by_topic = by_topic.filter(|_| earlier.is_lossless() && !by_reader);
    let by_reader = by_reader.then_some(Warning::RestoresTable);
    Finding::of_warnings(by_reader.into_iter().chain(unmet.or(by_topic)))
}

/// The warning about a change away from what the program of the topic requires.
fn unmet_requirement(facts: &Facts) -> Option<Warning> {
    let (owner, alteration) = StateOwner::of_topic(&facts.topic).zip(facts.alteration())?;
    let values = alteration
        .changes
        .iter()
        .map(|change| (change.key.as_str(), change.to.as_str()));
    // A lower limit harms a topic that should be compacted, although its program requires no limit.
    let deletes_sooner = alteration.lowers && facts.logs.cleanup.is_some_and(|policy| policy.delete);
    owner.complaint(&owner.unmet(values.chain(deletes_sooner.then_some((CLEANUP_POLICY, "delete")))))
}

fn of_lowering(topic: &str, is_compacted: bool, effect: &LoweringEffect) -> Option<Warning> {
    let is_shortened = effect.to_retention_ms.is_some() || effect.records > 0;
    warning(
        topic,
        is_compacted,
        is_shortened.then_some(effect.from_retention_ms),
    )
}

/// `shortened` is the limit by age, if records are to go before it.
fn warning(topic: &str, is_compacted: bool, shortened: Option<Option<i64>>) -> Option<Warning> {
    let why = looks_like_state(topic, is_compacted, shortened.filter(|ms| is_for_ever(*ms)))?;
    Some(Warning::LooksLikeState { why })
}
