//! The gone readers that other processes have published: how they count in a poll, and how a manager inherits them.
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use tidemark_core::contract::ReadersPolicy;
use tidemark_core::names::format_id;
use tidemark_core::positions::{SkippedOffsets, UncommittedReaders};
use tidemark_core::remembered::{GroupTimes, Remembered};
use tidemark_core::retention::{CLOCK_TOLERANCE_MS, Reader};
use tidemark_core::survey::ManagedBy;

use super::positions::LastPositions;
use super::{DEFAULT_OFFSETS_RETENTION_MS, PolledTopic, TopicMemory};
use crate::ClusterState;
use crate::observe::published::{Publication, PublishedTopic};
use crate::register::entry::{Flaw, MAX_WRITERS};
use crate::register::{Register, RegisterUse, TopicEntry};

/// What this process has of a topic itself.
#[derive(Debug, Default)]
pub(crate) struct OwnKnowledge {
    /// `namespace/name` of the resource that declares it.
    pub resource: Option<String>,
    /// Whether its memory has taken in the published groups, and follows them from then on.
    pub has_inherited: bool,
}

fn qualified_name(resource: &ManagedBy) -> String {
    format!("{}/{}", resource.namespace, resource.name)
}

impl ClusterState {
    /// Adds what `register` has of the topics of this poll. Call it before declared readers are located.
    pub fn add_published(&mut self, register: &Register, now_ms: i64) {
        self.add_published_beside(register, now_ms, |_| OwnKnowledge::default());
    }

    pub(crate) fn add_published_beside(
        &mut self,
        register: &Register,
        now_ms: i64,
        own: impl Fn(&str) -> OwnKnowledge,
    ) {
        let (view, counts) = (register.view(), register.used_by != RegisterUse::Overridden);
        if counts {
            self.published.last_read = view.last_read.clone();
            self.published.is_unknown = !view.is_known();
            self.published.is_for_manager = register.writer().is_some();
        }
        let mut found = Vec::new();
        for (topic, metadata) in &self.topics {
            if let (Ok(metadata), Some(_)) = (metadata, view.contents.of_name(topic, now_ms).next()) {
                found.push((
                    Arc::clone(topic),
                    view.contents.of_topic(topic, &format_id(metadata.id), now_ms),
                ));
            }
        }
        drop(view);
        for (topic, entries) in found {
            let own = own(&topic);
            let too_many = (entries.len() > MAX_WRITERS).then_some(Flaw::TooManyWriters);
            let flaw = too_many.or_else(|| entries.iter().find_map(|found| found.flaw));
            let understood = entries
                .into_iter()
                .filter_map(|found| Some((found.entry?, found.is_live)));
            let publications = understood
                .take(MAX_WRITERS)
                .map(|found| self.publication(&topic, found, &own, now_ms));
            let published = PublishedTopic {
                publications: publications.collect(),
                flaw,
            };
            if counts {
                self.add_skipped(&topic, &published.publications, now_ms);
                self.published.topics.insert(topic, published);
            } else {
                self.published.overridden.insert(topic, published);
            }
        }
    }

    fn publication(
        &self,
        topic: &Arc<str>,
        (entry, is_live): (Arc<TopicEntry>, bool),
        own: &OwnKnowledge,
        now_ms: i64,
    ) -> Publication {
        let mut gone = match own.has_inherited {
            true => Vec::new(),
            false => self.gone_groups(topic, &entry, is_live, now_ms),
        };
        gone.extend(self.gone_without_commits(topic, &entry, &gone, now_ms));
        Publication {
            is_replaced: !is_live && own.resource == Some(qualified_name(&entry.resource)),
            is_live,
            entry,
            gone,
        }
    }

    /// The groups of an entry whose commits the cluster no longer has.
    fn gone_groups(&self, topic: &Arc<str>, entry: &TopicEntry, is_live: bool, now_ms: i64) -> Vec<Reader> {
        if !entry.readers.has_positions() {
            return Vec::new();
        }
        let partitions = self.partition_count(topic);
        let mut stored = Remembered {
            // Only a process that follows the topic can tell what an election or an added partition means for them.
            leader_epochs: Vec::new(),
            partitions: i32::try_from(partitions).ok(),
            ..entry.readers.clone()
        };
        // No writer is left to release a group. It counts while the log has a record that it is known not to have read.
        stored.positions.retain(|position| {
            let log_start = self.offsets(topic, position.partition).map_or(0, |log| log.start);
            let last = position.offset.saturating_add(position.spread.unwrap_or(0));
            is_live || last.saturating_add(1) >= log_start || position.end > log_start
        });
        let policy = ReadersPolicy {
            commit_last_read: entry.commit_last_read.clone(),
            ..ReadersPolicy::default()
        };
        let mut positions = LastPositions::default();
        positions.restore(&stored, &policy);
        let (shown, logs) = (self.groups.readers(topic, partitions), self.logs_of(topic));
        let poll = PolledTopic::at(topic, self, &policy, now_ms);
        positions.unshown_in(poll.positions(&shown, &logs), partitions)
    }

    /// The readers of an entry that had no commit, and that neither the cluster shows nor `gone` has.
    fn gone_without_commits(
        &self,
        topic: &Arc<str>,
        entry: &TopicEntry,
        gone: &[Reader],
        now_ms: i64,
    ) -> Vec<Reader> {
        let mut readers = uncommitted_readers(entry, now_ms);
        if readers.0.is_empty() {
            return Vec::new();
        }
        let shown = self.shown_readers(topic);
        let present = HashSet::<_>::from_iter(
            shown
                .iter()
                .chain(gone)
                .map(|reader| (reader.kind, &*reader.name)),
        );
        readers
            .0
            .retain(|reader| !present.contains(&(reader.kind, reader.name.as_str())));
        let log = |partition| self.offsets(topic, partition);
        readers.as_gone(self.partition_count(topic), &ReadersPolicy::default(), log)
    }

    /// Has changes wait for the offsets that the groups of these entries may have skipped.
    fn add_skipped(&mut self, topic: &Arc<str>, publications: &[Publication], now_ms: i64) {
        let mut published = publications
            .iter()
            .flat_map(|one| &one.entry.readers.skipped)
            .peekable();
        if published.peek().is_none() {
            return;
        }
        let (shown, policy) = (self.shown_readers(topic), ReadersPolicy::default());
        let mut known =
            HashSet::<_>::from_iter(self.skipped(topic).iter().map(|one| (&one.group, one.partition)));
        let skipped = published.filter(|one| {
            let log_start = self.offsets(topic, one.partition).map_or(0, |log| log.start);
            one.at_ms <= now_ms.saturating_add(CLOCK_TOLERANCE_MS)
                && one.counts(&shown, &policy, log_start, now_ms)
                && known.insert((&one.group, one.partition))
        });
        let skipped = Vec::from_iter(skipped.cloned());
        self.groups
            .skipped
            .entry(Arc::clone(topic))
            .or_default()
            .extend(skipped);
    }
}

/// The readers without commits of an entry whose time is not over. A group among them counts at the log start.
fn uncommitted_readers(entry: &TopicEntry, now_ms: i64) -> UncommittedReaders {
    let mut readers = UncommittedReaders(entry.readers.uncommitted.clone());
    readers.0.retain(|reader| reader.kind.can_be_listed());
    readers.expire(now_ms, DEFAULT_OFFSETS_RETENTION_MS);
    readers
}

/// Whether an entry has readers that count for a limited time. They are not inherited, so it has to stay until then.
pub(crate) fn has_expiring_readers(entry: &TopicEntry, now_ms: i64) -> bool {
    let mut skipped = entry.readers.skipped.iter();
    !uncommitted_readers(entry, now_ms).0.is_empty()
        || skipped.any(|one| now_ms.saturating_sub(one.at_ms) < SkippedOffsets::COUNT_FOR_MS)
}

impl TopicMemory {
    pub(crate) fn has_inherited(&self) -> bool {
        self.has_inherited
    }

    /// Takes in the published groups that are gone, with the first poll that shows the register and all of the topic.
    /// Call it after [`Self::observe`].
    pub(crate) fn inherit(&mut self, poll: PolledTopic<'_>) {
        let PolledTopic { topic, state, .. } = poll;
        if self.has_inherited
            || !state.published.is_current()
            || state.groups.may_hide_groups()
            || state
                .metadata(topic)
                .is_none_or(|found| format_id(found.id) != self.topic_id)
            || state.logs_of(topic).len() < state.partition_count(topic)
        {
            return;
        }
        self.has_inherited = true;
        for one in state.published.of(topic) {
            let names = one.gone.iter().map(|reader| &*reader.name);
            let names = BTreeSet::from_iter(names.filter(|name| !self.positions.contains(name)));
            let inherited = of_groups(&one.entry.readers, &names);
            if inherited.has_positions() {
                let writer = one.entry.writer.as_str();
                tracing::info!(%topic, writer, groups = names.len(), "inheriting gone groups from the register");
                Arc::make_mut(&mut self.positions).restore(&inherited, poll.policy);
            }
        }
    }
}

/// The positions of these groups, marked as inherited.
fn of_groups(published: &Remembered, names: &BTreeSet<&str>) -> Remembered {
    let mut readers = Remembered {
        positions: published.positions.clone(),
        position_bounds: published.position_bounds.clone(),
        leader_epochs: published.leader_epochs.clone(),
        ..Remembered::default()
    };
    readers.positions.retain(|one| names.contains(one.group.as_str()));
    readers.position_bounds.retain_mut(|bounds| {
        bounds.groups.retain(|group| names.contains(group.name.as_str()));
        !bounds.groups.is_empty()
    });
    let times = names.iter().map(|name| {
        let known = published.group_times.iter().find(|times| times.name == *name);
        GroupTimes {
            name: (*name).to_owned(),
            last_seen_ms: known.and_then(|times| times.last_seen_ms),
            committed_after_ms: None,
            renewed_after_ms: None,
            has_come_back: known.is_some_and(|times| times.has_come_back),
            is_inherited: true,
        }
    });
    readers.group_times = times.collect();
    readers
}
