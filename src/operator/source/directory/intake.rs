//! Takes up a reading of the directory: edits, and what a missing or invalid manifest means for its Topic.
use std::collections::BTreeSet;
use std::io;

use kube::ResourceExt as _;
use tidemark_core::contract::{DeletionPolicy, NotApplied};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Backend;
use tidemark_core::telemetry::clock::millis;
use tidemark_resource::manifest::ValidationError;
use tidemark_resource::target::Target;
use tidemark_resource::topic::{Topic, TopicSpec};
use tokio::time::Instant;

use super::declared::uid;
use super::presence::{self, Absence, Grace, OldestPresent, Presence, effective};
use super::reading::{DirectoryReading, Unapplied};
use super::rules::RulesInForce;
use super::scan::{self, Key, Scan};
use super::scheduled::ScheduledTopic;
use super::status_files::MANIFEST_ANNOTATION;
use super::{DirectorySettings, DirectorySource, contest, keep, shown};
use crate::reconcile::suspension::owned_name;
use crate::source::SourceReport;
use crate::status;

/// Another Topic that names the topic of one whose manifest is gone.
struct Successor {
    key: Key,
    /// Whether it is valid and has no other topic.
    can_take_over: bool,
    /// Whether it declares the same of the topic.
    is_same: bool,
}

/// Whether two Topics differ in nothing but how they name and get their topic.
fn is_same_spec(one: &Topic, other: &Topic) -> bool {
    let spec = |topic: &Topic| TopicSpec {
        topic_name: None,
        adopt: None,
        ..topic.spec.clone()
    };
    spec(one) == spec(other)
}

/// A manifest as it is applied: with what the rules and the settings add to it.
fn with_defaults(manifest: &Topic, rules: &RulesInForce, settings: &DirectorySettings) -> Topic {
    let mut topic = rules.defaults_for(manifest.topic_name()).under(manifest.clone());
    if let Some(when_none) = settings.when_none {
        let readers = topic.spec.readers.get_or_insert_default();
        readers.when_none.get_or_insert(when_none);
    }
    topic
}

impl<S: Backend> DirectorySource<S> {
    /// The declarations of Topics that this run has not taken up.
    pub(super) fn first_seen<'a>(
        &self,
        scan: &'a io::Result<DirectoryReading>,
    ) -> Vec<(&'a Key, &'a contest::FileEntries)> {
        let declared = scan.iter().flat_map(|reading| &reading.scan.declared);
        declared
            .filter(|(key, _)| !self.topics.contains_key(*key))
            .collect()
    }

    /// Takes up the file of rules. A Topic whose deletion has begun has no manifest that would bring it a new rule.
    pub(super) fn take_rules(&mut self, reading: &DirectoryReading) {
        let Some(rules) = &reading.rules else { return };
        if self.rules.take(rules, Instant::now()) {
            self.wake_all();
        }
        let deleting = self
            .topics
            .iter()
            .filter(|(_, entry)| entry.topic.metadata.deletion_timestamp.is_some());
        for key in Vec::from_iter(deleting.map(|(key, _)| key.clone())) {
            self.add_rules(&key);
        }
    }

    /// Adds the present rules to a Topic whose manifest is gone.
    fn add_rules(&mut self, key: &Key) {
        let Some(entry) = self.topics.get_mut(key) else {
            return;
        };
        let defaults = self.rules.defaults_for(entry.topic.topic_name());
        let topic = defaults.under(entry.topic.clone());
        if topic.spec != entry.topic.spec {
            keep(&self.records, &[(key, &topic)]);
            entry.topic = topic;
            self.queue.edited(key);
        }
    }

    /// Takes up what has changed in the directory.
    pub(super) fn take_scan(&mut self, reading: io::Result<DirectoryReading>, uncreated: &BTreeSet<Key>) {
        if self.listed.is_none() {
            self.wake_all();
        }
        let DirectoryReading {
            mut scan, unapplied, ..
        } = match reading {
            Ok(reading) => reading,
            Err(error) => return self.doubt_all(&error),
        };
        self.listed = Some(scan.unreadable.is_empty());
        let length = self.settings.removal_after;
        let end = self.clock.wall_ms().saturating_add(millis(length));
        let grace = Grace {
            now: Instant::now(),
            length,
            end: status::time(end),
        };
        self.queue.begin_reading();
        let declared = std::mem::take(&mut scan.declared);
        for (key, files) in &declared {
            self.recall(key);
            let entry = self.topics.get_mut(key);
            let known = entry.and_then(|entry| Some((&entry.topic, entry.presence.as_mut()?)));
            let is_uncreated = uncreated.contains(key);
            let defaults = |manifest: &Topic| with_defaults(manifest, &self.rules, &self.settings);
            let effective = effective(key, files, known, is_uncreated, defaults, &scan, &grace);
            let mut doubt = effective.doubt;
            for (file, error) in effective.errors {
                scan.errors.entry(file).or_default().push(error);
            }
            if let Some((file, topic)) = effective.counts {
                match scan::needs_a_cluster(key, topic) {
                    Some(error) if self.settings.target() == Target::Engine => {
                        doubt = Some(presence::invalid(&file, Some(&error)));
                        scan.errors.entry(file).or_default().push(error);
                    }
                    _ => self.take_up(key, topic, &file, &scan, grace.now),
                }
            }
            if doubt.is_some() {
                self.mark_outdated(key);
            }
            self.set_doubt(key, doubt, false);
        }
        self.named = declared.into_keys().collect();
        for (file, key) in std::mem::take(&mut self.recorded_files) {
            if scan.unreadable.contains(&file) || scan.unsound.contains(&file) {
                self.recall(&key);
            }
        }
        self.index();
        self.check_missing(&mut scan, &unapplied, &grace);
        self.file_reports.notes(unapplied.notes);
        self.file_reports
            .errors(scan.errors, &self.settings, &self.records, &self.report);
    }

    fn doubt_all(&mut self, error: &io::Error) {
        if self.listed.replace(false) != Some(false) {
            tracing::warn!(directory = %self.settings.manifests.display(), %error, "cannot read directory; nothing is changed");
        }
        let doubt = NotApplied::new(
            Reason::Paused,
            format!("the directory of manifests cannot be read: {error}"),
        );
        for key in Vec::from_iter(self.topics.keys().cloned()) {
            self.set_doubt(&key, Some(doubt.clone()), false);
        }
    }

    fn mark_outdated(&mut self, key: &Key) {
        if let Some(presence) = self.topics.get_mut(key).and_then(|entry| entry.presence.as_mut()) {
            presence.mark_outdated();
        }
    }

    fn set_doubt(&mut self, key: &Key, doubt: Option<NotApplied>, is_moved: bool) {
        let Some(entry) = self.topics.get_mut(key) else {
            return;
        };
        entry.is_moved = is_moved;
        if entry.doubt != doubt {
            entry.doubt = doubt;
            self.queue.edited(key);
        }
    }

    /// Hands the topics over or marks the Topics as deleted whose manifests have gone, and reports for the others
    /// why not, or when.
    fn check_missing(&mut self, scan: &mut Scan, unapplied: &Unapplied, grace: &Grace) {
        let present = self.topics.iter().filter(|(key, _)| self.named.contains(*key));
        let oldest = OldestPresent::among(present.filter_map(|(_, entry)| entry.presence.as_ref()));
        let missing = self.topics.keys().filter(|key| !self.named.contains(*key));
        let mut errors = Vec::new();
        for key in Vec::from_iter(missing.cloned()) {
            let successor = self.successor(&key);
            if successor
                .as_ref()
                .is_some_and(|other| !other.can_take_over || !other.is_same)
            {
                self.mark_outdated(&key);
            }
            let Some(entry) = self.topics.get_mut(&key) else {
                continue;
            };
            let is_deleting = entry.topic.metadata.deletion_timestamp.is_some();
            let has_topic = entry
                .topic
                .status
                .as_ref()
                .is_some_and(|status| status.topic_name.is_some());
            let mut meant = presence::may_be_meant(&entry.topic, scan, unapplied);
            let mut heir = None;
            match &successor {
                Some(other) if has_topic && other.can_take_over && scan.unreadable.is_empty() => {
                    heir = Some(other)
                }
                Some(other) if has_topic => {
                    meant.get_or_insert_with(|| {
                        format!(
                            "nothing is changed while Topic {} names its topic",
                            shown(&other.key)
                        )
                    });
                }
                _ => {}
            }
            let (file, why) = match (entry.presence.as_mut(), heir) {
                (Some(presence), Some(heir)) if !heir.is_same && !is_deleting => {
                    let Err(end) = presence.hands_over(grace) else {
                        self.hand_over(&key, &heir.key);
                        continue;
                    };
                    let why = format!(
                        "whose topic goes to Topic {} at {end} unless it is restored by then",
                        shown(&heir.key)
                    );
                    let waiting = format!(
                        "this Topic takes its topic over from Topic {} at {end}, unless that one is restored by then",
                        shown(&key)
                    );
                    let file = presence.file.clone();
                    self.set_doubt(&heir.key, Some(NotApplied::new(Reason::Paused, waiting)), false);
                    (file, why)
                }
                (_, Some(heir)) => {
                    self.hand_over(&key, &heir.key);
                    continue;
                }
                (Some(presence), None) if !is_deleting => {
                    match presence.absence(&entry.topic, scan, meant, &oldest, grace) {
                        Absence::Unconfirmed(why) => (presence.file.clone(), why),
                        Absence::Confirmed => {
                            self.remove(&key, successor.is_some());
                            continue;
                        }
                    }
                }
                // A deletion that has begun needs its reason for as long as it takes.
                (_, None) => {
                    let doubt = meant.map(|meant| NotApplied::new(Reason::Paused, meant));
                    self.set_doubt(&key, doubt, false);
                    continue;
                }
            };
            let topic = shown(&key);
            let message = format!("no longer declares {topic}, {why}");
            let absent = || NotApplied::new(Reason::Paused, format!("{file} {message}"));
            self.set_doubt(
                &key,
                Some(presence::unreadable(scan, &file).unwrap_or_else(absent)),
                false,
            );
            let error = ValidationError {
                topic: Some(topic),
                ..ValidationError::of_file(message)
            };
            errors.push((file, error));
        }
        for (file, error) in errors {
            scan.errors.entry(file).or_default().push(error);
        }
    }

    fn successor(&self, key: &Key) -> Option<Successor> {
        let topic = &self.topics.get(key)?.topic;
        let name = owned_name(topic);
        let naming = self.by_topic_name.get(name)?.iter();
        let declared = naming.filter(|other| self.named.contains(*other));
        let successors = declared.filter_map(|key| {
            let other = self.topics.get(key)?;
            Some(Successor {
                key: key.clone(),
                can_take_over: other.doubt.is_none() && owned_name(&other.topic) == name,
                is_same: is_same_spec(topic, &other.topic),
            })
        });
        successors.min_by_key(|other| (!other.can_take_over, !other.is_same))
    }

    /// Lets `heir` take the topic over. The former Topic goes when that has happened.
    fn hand_over(&mut self, key: &Key, heir: &Key) {
        let Some(entry) = self.topics.get_mut(key) else {
            return;
        };
        if !entry.is_moved {
            self.queue.edited(heir);
        }
        if entry.topic.metadata.deletion_timestamp.take().is_some() {
            let file = entry.topic.annotations().get(MANIFEST_ANNOTATION).cloned();
            entry.presence = entry.presence.take().or(file.map(Presence::recalled));
            keep(&self.records, &[(key, &entry.topic)]);
        }
        self.former_owners
            .insert(owned_name(&entry.topic).to_owned(), key.clone());
        let doubt = NotApplied::new(Reason::Paused, format!("its topic goes to Topic {}", shown(heir)));
        self.set_doubt(key, Some(doubt), true);
    }

    /// The Topic `key` owns its topic: forgets the one that it has taken the topic over from.
    pub(super) fn forget_former_owner(&mut self, key: &Key) {
        let name = self.topics.get(key).map(|entry| entry.topic.topic_name());
        let Some(former) = name.and_then(|name| self.former_owners.remove(name)) else {
            return;
        };
        if !self.named.contains(&former) && self.topics.get(&former).is_none_or(|entry| entry.is_moved) {
            self.forget(&former);
        }
    }

    /// Drops a Topic and its record.
    pub(super) fn forget(&mut self, key: &Key) {
        self.topics.remove(key);
        self.backoff.succeeded(key);
        if let Err(error) = self.records.remove(key) {
            tracing::warn!(topic = shown(key), %error, "cannot remove status file");
        }
        (self.report)(SourceReport::Gone { topic: shown(key) });
    }

    /// Marks a Topic as deleted. Where its topic `is_named` by another Topic, the data is kept whoever owns it.
    fn remove(&mut self, key: &Key, is_named: bool) {
        self.add_rules(key);
        let Some(entry) = self.topics.get_mut(key) else {
            return;
        };
        if is_named {
            entry.topic.spec.deletion_policy = Some(DeletionPolicy::Retain);
        }
        entry.mark_deleted(&status::time(self.clock.wall_ms()));
        keep(&self.records, &[(key, &entry.topic)]);
        self.set_doubt(key, None, false);
        self.queue.edited(key);
    }

    /// Has the record of a Topic that is found for the first time in this run: what was in force, and which
    /// file it was from.
    fn recall(&mut self, key: &Key) {
        if self.topics.contains_key(key) {
            return;
        }
        let Some(topic) = self.records.read(key) else {
            return;
        };
        let file = topic.annotations().get(MANIFEST_ANNOTATION).cloned();
        let mut entry = ScheduledTopic::new(topic);
        entry.presence = file.map(Presence::recalled);
        self.topics.insert(key.clone(), entry);
        self.queue.due_by(key, Instant::now());
    }

    /// Takes a manifest as an API server takes an apply: the generation grows when the spec is another one.
    fn take_up(&mut self, key: &Key, manifest: &Topic, file: &str, scan: &Scan, now: Instant) {
        let mut topic = with_defaults(manifest, &self.rules, &self.settings);
        let old = self.topics.get(key).map(|entry| &entry.topic);
        topic.status = old.and_then(|old| old.status.clone());
        topic.metadata.uid = Some(uid(key));
        topic.metadata.finalizers = old.and_then(|old| old.metadata.finalizers.clone());
        topic
            .annotations_mut()
            .insert(MANIFEST_ANNOTATION.to_owned(), file.to_owned());
        topic.metadata.creation_timestamp = old
            .and_then(|old| old.metadata.creation_timestamp.clone())
            .or_else(|| serde_json::from_value(status::time(self.clock.wall_ms()).into()).ok());
        let generation = old.and_then(|old| old.metadata.generation).unwrap_or(0);
        let edited = old.is_none_or(|old| old.spec != topic.spec);
        topic.metadata.generation = Some(if edited { generation + 1 } else { generation.max(1) });
        let same = old == Some(&topic);
        let entry = self
            .topics
            .entry(key.clone())
            .or_insert_with(|| ScheduledTopic::new(topic.clone()));
        Presence::found(&mut entry.presence, file, scan, now);
        if same {
            return;
        }
        keep(&self.records, &[(key, &topic)]);
        entry.topic = topic;
        self.queue.edited(key);
        self.backoff.succeeded(key);
    }
}
