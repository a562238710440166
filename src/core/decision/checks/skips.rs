//! A group whose next record is deleted goes on at the end of the log by default, so a loss can cost it all that is unread.
use crate::contract::Warning;
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Action, Facts};

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let impact = &facts.readers.impact;
    // An ignored group that has stopped is one that nobody expects back.
    let ignored = impact.ignored_losses.at_stake().filter(|group| group.has_members);
    let mut groups = Vec::from_iter(impact.losses.at_stake().chain(ignored));
    groups.sort_by_key(|group| std::cmp::Reverse(group.unread));
    let (worst, others) = groups
        .split_first()
        .filter(|_| earlier.is_allowed() && !matches!(facts.action, Action::DeleteTopic))?;
    Finding::of_warnings([Warning::MaySkipToEnd {
        group: worst.name.to_string(),
        unread: worst.unread,
        more: others.len(),
    }])
}
