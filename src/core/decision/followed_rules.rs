//! What becomes of a plan while the file of `--readers` is invalid or unreadable.
use super::{Action, Alteration, Facts, UnknownFact, decide};
use crate::contract::{FollowedRules, Outcome, ReadersPolicy, SettingChange, Verdict};
use crate::keys::effects::{is_deciding, keeps_as_long};

/// The verdict on a plan, blocked if it deletes records sooner while it is unknown which rules protect them.
pub fn under_rules(rules: &FollowedRules, topic: &str, verdict: Verdict) -> Verdict {
    let shortens = |change: &SettingChange| {
        is_deciding(&change.key) && !keeps_as_long(&change.key, Some(&change.from), Some(&change.to))
    };
    let deletes = verdict.verdict != Outcome::Refused
        && (verdict.trim.is_some() || verdict.changes.iter().any(shortens));
    let Some(doubt) = rules.doubt.as_ref().filter(|_| deletes) else {
        return verdict;
    };
    let action = match &verdict.trim {
        Some(trim) => Action::Trim(trim.policy(), Default::default()),
        None => Action::Alter(Alteration {
            changes: verdict.changes.clone(),
            lowers: true,
            ..Alteration::default()
        }),
    };
    let mut facts = Facts::without_readers(topic, action, &ReadersPolicy::default());
    facts
        .unknown
        .push(UnknownFact::Because(doubt.reason, doubt.message.clone()));
    Verdict {
        changes: verdict.changes,
        ..decide(facts).verdict()
    }
}
