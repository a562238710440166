//! What ends a block that waiting does not end: readers that are gone, a misspelt name, a topic without a known reader.
use std::collections::BTreeSet;

use super::guard::{Decision, GuardVerdict};
use super::losses::Losses;
use super::projected_partition::Proposed;
use super::readers::{Counted, Reader, Role, has_known_reader, matches};
use super::throwaway::is_uuid;
use crate::contract::{ObservedTrim, ReaderKind, ReadersPolicy, Verdict, WhenNone};
use crate::reason::Reason;
use crate::suggestions::meant;
use crate::telemetry::text;

/// The most names of one list that are compared with those of the readers.
const MAX_HINTS: usize = 10;
/// Releases send a next step as text, so these words mark the one for readers that are gone.
const STILL_COUNT: &str = "gone and still count";

/// What the advice on a blocked change needs to know beside the losses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct WaysOut {
    /// Whether `whenNone` blocks the change once the readers that are gone are ignored, or else all that block it.
    leaves_no_reader: bool,
    /// A sentence for each name in the policy that looks misspelt, and for a reader that time releases.
    hints: Vec<String>,
}

impl WaysOut {
    pub fn find(losses: &Losses, counted: &Counted<'_>, policy: &ReadersPolicy) -> Self {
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
        let in_view = in_view.map(|consumer| {
            format!(
                "Ignored or not, {} counts until ten minutes after its last fetch or the engine's start",
                text::name(&consumer.name)
            )
        });
        Self {
            leaves_no_reader: policy.when_none == WhenNone::Refuse
                && !has_known_reader(counted.all().filter(stays), policy),
            hints: required.chain(ignored).chain(throwaway).chain(in_view).collect(),
        }
    }
}

/// A sentence for each entry of `ignored` that matches none of the `readers`, and is near a blocker that is `gone`. One
/// that is still there may be the successor of the ignored reader, as billing-v2 is of billing-v1.
fn hints_on_ignored(policy: &ReadersPolicy, readers: &[&str], gone: &[&str]) -> Vec<String> {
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
) -> Option<String> {
    let needs_hint = |reader: &Reader| {
        (reader.kind, &*reader.name) == (ReaderKind::Group, name)
            && reader.is_throwaway()
            && Role::of(reader, policy) == Role::Counted
    };
    (is_uuid(name) && readers.any(needs_hint)).then(|| {
        format!(
            "The group {name} has a throw-away name, so unless it is seen to stop and run again, it counts only until its \
             offsets expire; if it is a real reader, list it under spec.readers.required"
        )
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

fn hint<'a>(list: &str, name: &str, readers: impl Iterator<Item = &'a str>) -> Option<String> {
    let (name, nearest) = (text::name(name), text::name(meant(name, readers)?));
    Some(format!(
        "The {list} name {name} matches no reader; the nearest name is {nearest}"
    ))
}

/// What to do about a reader that is behind, as a clause.
pub fn step_for_reader(is_gone: bool) -> &'static str {
    match is_gone {
        true => "it is gone, so bring it back at its last position or ignore it",
        false => "let it catch up",
    }
}

impl Verdict {
    /// Whether its next steps are for positions that are gone, which only a running Tidemark remembers.
    pub fn is_blocked_by_gone_reader(&self) -> bool {
        self.explanation
            .next_steps
            .iter()
            .any(|step| step.contains(STILL_COUNT))
    }
}

impl GuardVerdict {
    /// The next steps of a change that is blocked or clamped.
    pub(super) fn ways_out(&self) -> Vec<String> {
        const ALLOW_NONE: &str = "spec.readers.whenNone: Allow";
        if self.decision == Decision::Apply {
            return Vec::new();
        }
        let (gone, ways_out) = (&self.losses.gone, &self.losses.ways_out);
        let mut steps = ways_out.hints.clone();
        steps.extend(self.step_for_gone());
        steps.extend(self.losses.expired.first().map(|group| {
            format!(
                "Some offsets of group {} are {STILL_COUNT} until it commits there again",
                text::name(group)
            )
        }));
        let is_deletion = matches!(self.change, Some((_, Proposed::DeleteTopic)));
        if self.reason == Reason::NoReadersKnown {
            steps.push(format!(
                "If you know that nothing needs these records, say so with {ALLOW_NONE}"
            ));
        } else if ways_out.leaves_no_reader && (is_deletion || !gone.is_empty()) {
            steps.push(format!(
                "No other lasting reader is known, so ignoring also needs {ALLOW_NONE}"
            ));
        }
        // The syncs of a mirror stay on the cluster, and would make it count again.
        if !gone.is_empty() && gone.values().all(|kind| *kind != ReaderKind::Mirror) {
            steps.push(
                "Ignoring ends a gone position for good, so the entry can go after the event Released"
                    .to_owned(),
            );
        }
        steps
    }

    /// The further steps for a Kafka cluster, which does not give a group its expired offsets back as the engine does,
    /// and does not show who has removed a group that `has_never_committed`.
    pub fn steps_for_forgotten_groups(&self, has_never_committed: impl Fn(&str) -> bool) -> Vec<String> {
        if self.decision == Decision::Apply {
            return Vec::new();
        }
        let Losses { gone, expired, .. } = &self.losses;
        let groups = gone.iter().filter(|(_, kind)| **kind == ReaderKind::Group);
        let (uncommitted, committed): (Vec<_>, Vec<_>) = groups
            .map(|(name, _)| name)
            .chain(expired)
            .partition(|name| has_never_committed(name));
        let whose = match gone.len() + expired.len() {
            1 => "its",
            _ => "a group's",
        };
        let restore = (!committed.is_empty())
            .then(|| format!("Restore {whose} offsets before you start it, or it may skip to the end"));
        let start = uncommitted.first().map(|group| {
            format!(
                "The group {} has never committed, so it counts until it commits, or for offsets.retention.minutes after it \
                 was last seen; deleting it does not help, because Kafka also drops such a group by itself",
                text::name(group)
            )
        });
        restore.into_iter().chain(start).collect()
    }

    fn step_for_gone(&self) -> Option<String> {
        let (name, kind) = self.losses.gone.first_key_value()?;
        Some(match self.losses.gone.len() {
            1 => format!(
                "The {} {} is {STILL_COUNT}s: if it will not return, list it under spec.readers.ignored",
                kind.noun(),
                text::name(name)
            ),
            count => format!(
                "{count} readers are {STILL_COUNT}, and `tidemark readers` without --kafka shows them; list those \
                 that will not return under spec.readers.ignored, which takes patterns with *"
            ),
        })
    }
}
