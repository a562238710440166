//! Which declaration of a Topic counts, and when the absence of all of them is a deletion.
//!
//! An editor may be replacing a missing file, a checkout may be incomplete, a volume may not be mounted.
//! Because a deletion can delete data, an absence counts only for a positive reason: the file is seen to be gone
//! or to hold valid manifests, all that was readable is readable, and nothing names the topic. Even then it
//! counts only after a grace period that is reported with its end.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt as _;
use tidemark_core::contract::{DeletionPolicy, NotApplied};
use tidemark_core::reason::Reason;
use tidemark_resource::manifest::ValidationError;
use tidemark_resource::topic::Topic;
use tokio::time::Instant;

use super::contest;
use super::reading::Unapplied;
use super::scan::{DirectoryId, FileEntry, Key, Scan, declared};
use crate::reconcile::suspension::owned_name;

/// Where the manifest of a Topic is, or was.
#[derive(Debug, Clone)]
pub struct Presence {
    pub file: String,
    /// The directory that it was in; `None` before it was found in this run.
    place: Option<DirectoryId>,
    /// The device of its folder, which is another one when a volume is not mounted.
    device: Option<u64>,
    /// [`Scan::unsound`] when it was last found.
    unsound: Arc<BTreeSet<String>>,
    /// When it was first found in this run.
    since: Option<Instant>,
    /// Whether a later manifest of the Topic or its topic was seen, and not applied.
    is_outdated: bool,
    missing: Option<Missing>,
}

#[derive(Debug, Clone)]
struct Missing {
    /// When the first reading of the directory did not find it.
    since: Instant,
    /// When the grace began, with its end as text; `None` while the absence proves nothing.
    grace: Option<(Instant, String)>,
    /// Whether all other Topics have been missing too. Manifests may return one by one, so only its own ends the doubt.
    were_all_missing: bool,
}

impl Missing {
    /// Whether the grace is over, which begins now if it has not begun.
    fn is_over(&mut self, grace: &Grace) -> bool {
        let (began, _) = self.grace.get_or_insert_with(|| (grace.now, grace.end.clone()));
        grace.now.duration_since(*began) >= grace.length
    }

    fn end(&self) -> &str {
        self.grace.as_ref().map_or("", |(_, end)| end)
    }
}

/// What a missing manifest means.
#[derive(Debug, PartialEq, Eq)]
pub enum Absence {
    /// The Topic has been removed.
    Confirmed,
    /// Not yet, or not at all; the reason as a clause.
    Unconfirmed(String),
}

/// How long an absence must last.
#[derive(Debug)]
pub struct Grace {
    /// Now.
    pub now: Instant,
    pub length: Duration,
    /// When it ends if it begins now, as text.
    pub end: String,
}

/// How long Topics have been there that are still declared.
#[derive(Debug)]
pub struct OldestPresent(Option<Instant>);

impl OldestPresent {
    /// Finds the oldest among the Topics that a directory declares.
    pub fn among<'a>(present: impl Iterator<Item = &'a Presence>) -> Self {
        Self(present.filter_map(|presence| presence.since).min())
    }
}

impl Presence {
    /// One of an earlier run.
    pub fn recalled(file: String) -> Self {
        Self {
            file,
            place: None,
            device: None,
            unsound: Arc::default(),
            since: None,
            is_outdated: false,
            missing: None,
        }
    }

    pub fn found(presence: &mut Option<Self>, file: &str, scan: &Scan, now: Instant) {
        let since = presence.as_ref().and_then(|presence| presence.since);
        *presence = Some(Self {
            file: file.to_owned(),
            place: Some(scan.place),
            device: scan.device_of(file),
            unsound: Arc::clone(&scan.unsound),
            since: since.or(Some(now)),
            is_outdated: false,
            missing: None,
        });
    }

    /// A later manifest is not applied. It may keep the topic, so the applied one no longer suffices to delete it.
    pub(crate) fn mark_outdated(&mut self) {
        self.is_outdated = true;
    }

    /// Whether a grace runs.
    pub(crate) fn is_counting(&self) -> bool {
        self.missing
            .as_ref()
            .is_some_and(|missing| missing.grace.is_some())
    }

    fn missing(&mut self, grace: &Grace) -> &mut Missing {
        self.missing.get_or_insert(Missing {
            since: grace.now,
            grace: None,
            were_all_missing: false,
        })
    }

    /// Whether the grace is over after which a Topic with another spec takes the topic over; else its end.
    pub(crate) fn hands_over(&mut self, grace: &Grace) -> Result<(), &str> {
        let missing = self.missing(grace);
        if missing.is_over(grace) {
            Ok(())
        } else {
            Err(missing.end())
        }
    }

    /// Why the place that declared the Topic is not seen to be without it, as a clause.
    fn unseen(&self, topic: &Topic, scan: &Scan) -> Option<String> {
        let own = scan.unsound.get(&self.file);
        let other = match topic.deletion_policy() {
            DeletionPolicy::Delete => scan.unsound.difference(&self.unsound).next(),
            DeletionPolicy::Retain => None,
        };
        if let Some(file) = own.or(other) {
            Some(format!(
                "{file} holds something other than valid manifests: nothing is changed until it is corrected or removed"
            ))
        } else if self.is_outdated && topic.deletion_policy() == DeletionPolicy::Delete {
            let why = "its last manifest was invalid or not applied yet, and may have protected records: nothing is \
                       deleted. Restore a valid manifest, and remove it when the Topic is ready";
            Some(why.to_owned())
        } else if self.place.is_none() {
            Some("it has been missing since `tidemark run` started: nothing is changed".to_owned())
        } else if self.place != Some(scan.place) || self.device != scan.device_of(&self.file) {
            Some("the directory was replaced: nothing is changed".to_owned())
        } else {
            None
        }
    }

    /// No file declares the Topic. `meant` is why it may still be meant to exist.
    pub(crate) fn absence(
        &mut self,
        topic: &Topic,
        scan: &Scan,
        meant: Option<String>,
        oldest: &OldestPresent,
        grace: &Grace,
    ) -> Absence {
        let doubt = meant.or_else(|| self.unseen(topic, scan));
        let missing = self.missing(grace);
        missing.were_all_missing |= oldest.0.is_none_or(|since| since >= missing.since);
        let reason = if let Some(doubt) = doubt {
            Some(format!("but {doubt}"))
        } else if missing.were_all_missing {
            let all = "and no other Topic stayed declared: nothing is deleted for an emptied directory. \
                       To remove the Topic, restore its manifest, and remove that while another Topic stays. \
                       Under deletionPolicy: Delete, that also deletes the topic";
            Some(all.to_owned())
        } else {
            None
        };
        if let Some(reason) = reason {
            missing.grace = None;
            return Absence::Unconfirmed(reason);
        }
        if missing.is_over(grace) {
            return Absence::Confirmed;
        }
        let end = missing.end();
        let name = owned_name(topic);
        let effect = match topic.deletion_policy() {
            DeletionPolicy::Retain => format!("Its topic {name} stays"),
            DeletionPolicy::Delete => format!(
                "The deletion of its topic {name} then begins. If you are renaming the Topic, give the new one \
                 `topicName: {name}`"
            ),
        };
        Absence::Unconfirmed(format!(
            "which is treated as deleted at {end} unless it is restored by then. {effect}"
        ))
    }
}

/// What is taken from the declarations of a Topic.
#[derive(Debug, Default)]
pub struct Effective<'a> {
    /// The one that counts, unless it has an error or the old one stays for now.
    pub counts: Option<(String, &'a Topic)>,
    /// Validation errors of the others.
    pub errors: Vec<(String, ValidationError)>,
    /// Why none counts.
    pub doubt: Option<NotApplied>,
}

/// Picks the declaration that counts: the file that had the Topic keeps it, also when a copy sorts before it.
/// Another file takes over once the first one has been without the Topic for the grace, or at once where that
/// changes nothing. Without such a file, several have to agree, unless the topic `is_uncreated`.
/// `with_defaults` makes of a manifest what would be applied.
pub(crate) fn effective<'a>(
    key: &Key,
    files: &'a BTreeMap<String, FileEntry>,
    known: Option<(&Topic, &mut Presence)>,
    is_uncreated: bool,
    with_defaults: impl Fn(&Topic) -> Topic,
    scan: &Scan,
    grace: &Grace,
) -> Effective<'a> {
    let mut effective = Effective::default();
    let Some(mut counts) = contest::ranked(files).into_iter().next() else {
        return effective;
    };
    let mut needs_agreement = !is_uncreated;
    if let Some((topic, presence)) = known {
        let is_unchanged = |other: &Topic| with_defaults(other).spec == topic.spec;
        if let Some(same) = files.get_key_value(&presence.file) {
            presence.missing = None;
            counts = same;
            needs_agreement = false;
        } else if let is_same = counts.1.topic.as_ref().is_some_and(is_unchanged)
            && let Some(reason) = presence.keeps_topic(counts.0, is_same, scan, grace)
        {
            for (file, declaration) in files {
                let error = declared(
                    key,
                    declaration.line,
                    format!("was declared in {}, {reason}", presence.file),
                );
                effective.errors.push((file.clone(), error));
            }
            let moving = || {
                NotApplied::new(
                    Reason::Paused,
                    format!("this Topic was declared in {}, {reason}", presence.file),
                )
            };
            effective.doubt = Some(unreadable(scan, &presence.file).unwrap_or_else(moving));
            return effective;
        }
    }
    if needs_agreement && let Some(disagreement) = contest::disagreement(files) {
        for (file, declaration) in files {
            let error = declared(key, declaration.line, disagreement.clone());
            effective.errors.push((file.clone(), error));
        }
        effective.doubt = Some(NotApplied::new(
            Reason::Conflict,
            format!("this Topic {disagreement}"),
        ));
        return effective;
    }
    let (counts, declaration) = counts;
    for (file, other) in files.iter().filter(|(file, _)| *file != counts) {
        let error = declared(
            key,
            other.line,
            format!("is declared in {counts} already, which takes precedence"),
        );
        effective.errors.push((file.clone(), error));
    }
    effective.counts = declaration.topic.as_ref().map(|topic| (counts.clone(), topic));
    if effective.counts.is_none() {
        let shown = super::shown(key);
        let mut errors = scan.errors.get(counts).into_iter().flatten();
        let error = errors.find(|error| error.topic.as_ref() == Some(&shown));
        effective.doubt = Some(invalid(counts, error));
    }
    effective
}

/// Why a Topic whose manifest is in this file is not ready.
pub fn invalid(file: &str, error: Option<&ValidationError>) -> NotApplied {
    let error = error.map_or_else(|| "is invalid".to_owned(), ToString::to_string);
    NotApplied::new(Reason::Invalid, format!("{file}: {error}"))
}

/// Why a Topic is not ready where the file does not say which Topics it declares.
pub fn unreadable(scan: &Scan, file: &str) -> Option<NotApplied> {
    let error = scan.errors.get(file).and_then(|errors| errors.first());
    scan.unreadable.contains(file).then(|| invalid(file, error))
}

/// Why a Topic that no file declares may still be meant to exist, as a clause.
pub(crate) fn may_be_meant(topic: &Topic, scan: &Scan, unapplied: &Unapplied) -> Option<String> {
    if let Some(file) = scan.unreadable.first() {
        return Some(format!("what {file} declares is unknown: nothing is changed"));
    }
    if let Some(mention) = unapplied.mentioning(topic) {
        return Some(format!(
            "nothing is changed while another document may be meant to declare it: {mention}"
        ));
    }
    if topic.deletion_policy() != DeletionPolicy::Delete {
        return None;
    }
    let place = scan.naming([&topic.name_any(), owned_name(topic)])?;
    Some(format!("nothing is deleted while {place} names it"))
}

impl Presence {
    /// Why the file `other` does not take the Topic over yet. It `is_same` if it declares the spec that is applied.
    fn keeps_topic(&mut self, other: &str, is_same: bool, scan: &Scan, grace: &Grace) -> Option<String> {
        let unreadable = scan.unreadable.contains(&self.file);
        let missing = self.missing(grace);
        if unreadable {
            missing.grace = None;
            return Some("which cannot be read now".to_owned());
        }
        if is_same || missing.is_over(grace) {
            return None;
        }
        Some(format!(
            "which no longer declares it; {other} takes over at {} unless it is restored there",
            missing.end()
        ))
    }
}
