//! What ends a block that waiting does not end: readers that are gone, a misspelt name, a topic without a known reader.
use std::collections::BTreeSet;

use super::losses::Losses;
use super::readers::{Counted, Reader, Role, has_known_reader};
use super::throwaway::is_uuid;
use crate::contract::{ObservedTrim, ReaderKind, ReadersPolicy, Remedy, WhenNone};
use crate::names::matches;
use crate::reason::Reason;
use crate::suggestions::meant;

/// The most names of one list that are compared with those of the readers.
const MAX_HINTS: usize = 10;

/// What the advice on a blocked change needs to know beside the losses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Hints {
    /// Whether `whenNone` blocks the change once the readers that are gone are ignored, or else all that block it.
    pub leaves_no_reader: bool,
    /// One for each name in the policy that looks misspelt, and for a reader that time releases.
    pub remedies: Vec<Remedy>,
}

impl Hints {
    pub(super) fn find(losses: &Losses, counted: &Counted<'_>, policy: &ReadersPolicy) -> Self {
        if losses.is_empty() {
            return Self::default();
        }
        let blockers = BTreeSet::from_iter(losses.totals().into_iter().map(|total| total.name.as_str()));
        let stays = |(reader, required): &(&Reader, bool)| match losses.gone.is_empty() {
            _ if losses.expired.contains(&reader.name) => true,
            true => *required || !reader.kind.can_be_listed() || !blockers.contains(&*reader.name),
            false => !losses.gone.contains_key(&reader.name),
        };
        let unlisted = counted
            .all()
            .filter(|(reader, required)| !required && reader.kind.can_be_listed());
        let unlisted = Vec::from_iter(unlisted.map(|(reader, _)| &*reader.name));
        let required = counted.missing.iter().take(MAX_HINTS);
        let required =
            required.filter_map(|missing| hint("required", &missing.name, unlisted.iter().copied()));
        let gone = losses.gone.iter().filter(|(_, kind)| kind.can_be_listed());
        let gone = Vec::from_iter(gone.map(|(name, _)| &**name));
        let matched = Vec::from_iter(counted.ignored.iter().map(|(reader, _)| &*reader.name));
        let ignored = hints_on_ignored(policy, &matched, &gone);
        let totals = losses.totals().into_iter();
        let mut totals = totals.filter(|total| !losses.gone.contains_key(total.name.as_str()));
        let throwaway = totals
            .find_map(|total| hint_on_uuid(&total.name, counted.all().map(|(reader, _)| reader), policy));
        let in_view = counted.all().map(|(reader, _)| reader).find(|reader| {
            reader.kind == ReaderKind::Fetcher
                && blockers.contains(&*reader.name)
                && !losses.gone.contains_key(&reader.name)
                && (reader.is_throwaway() || policy.ignores(&reader.name))
        });
        let in_view = in_view.map(|consumer| Remedy::AwaitFetcher {
            name: consumer.name.to_string(),
        });
        Self {
            leaves_no_reader: policy.when_none == WhenNone::Refuse
                && !has_known_reader(counted.all().filter(stays), policy),
            remedies: required.chain(ignored).chain(throwaway).chain(in_view).collect(),
        }
    }
}

/// A hint for each entry of `ignored` that matches none of the `readers`, and is near a blocker that is `gone`. One
/// that is still there may be the successor of the ignored reader, as billing-v2 is of billing-v1.
fn hints_on_ignored(policy: &ReadersPolicy, readers: &[&str], gone: &[&str]) -> Vec<Remedy> {
    let patterns = policy.ignored.iter().map(|entry| &entry.group);
    let unmatched = patterns.filter(|pattern| !readers.iter().any(|reader| matches(pattern, reader)));
    let hint = |name: &String| hint("ignored", name, gone.iter().copied());
    unmatched.take(MAX_HINTS).filter_map(hint).collect()
}

/// A UUID is the one throw-away name that a real service may keep from start to start.
fn hint_on_uuid<'a>(
    name: &str,
    mut readers: impl Iterator<Item = &'a Reader>,
    policy: &ReadersPolicy,
) -> Option<Remedy> {
    let needs_hint = |reader: &Reader| {
        (reader.kind, &*reader.name) == (ReaderKind::Group, name)
            && reader.is_throwaway()
            && Role::of(reader, policy) == Role::Counted
    };
    (is_uuid(name) && readers.any(needs_hint)).then(|| Remedy::RequireGroup {
        group: name.to_owned(),
    })
}

impl ObservedTrim {
    /// Adds the hints on the name of the reader for which records are kept: that it is a throw-away name, or that an entry
    /// of `ignored` looks like a misspelling of it. `readers` lists those of the topic, also the ignored ones.
    pub fn hint_at_misspellings(&mut self, policy: &ReadersPolicy, readers: impl FnOnce() -> Vec<Reader>) {
        let slowest = self.slowest().filter(|slowest| slowest.kind.can_be_listed());
        let Some(slowest) = slowest.filter(|_| self.reason == Reason::KeptForReader) else {
            return;
        };
        if policy.ignored.is_empty() && !is_uuid(&slowest.name) {
            return;
        }
        let readers = readers();
        let mut hints = Vec::from_iter(hint_on_uuid(&slowest.name, readers.iter(), policy));
        if readers
            .iter()
            .any(|reader| *reader.name == *slowest.name && reader.is_gone())
        {
            let names = Vec::from_iter(readers.iter().map(|reader| &*reader.name));
            hints.extend(hints_on_ignored(policy, &names, &[&slowest.name]));
        }
        for hint in hints {
            self.message = format!("{}. {hint}", self.message);
        }
    }
}

fn hint<'a>(list: &'static str, name: &str, readers: impl Iterator<Item = &'a str>) -> Option<Remedy> {
    let (name, nearest) = (name.to_owned(), meant(name, readers)?.to_owned());
    Some(Remedy::CorrectName { list, name, nearest })
}

/// What to do about a reader that is behind, as a clause.
pub fn step_for_reader(is_gone: bool) -> &'static str {
    match is_gone {
        true => "it is gone, so bring it back at its last position or ignore it",
        false => "let it catch up",
    }
}
