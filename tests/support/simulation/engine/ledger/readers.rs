//! Who reads the topic, and which of them count, by the words of the manual.
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::Range;

use tidemark_core::contract::ReadersPolicy;

use super::log::Log;
use super::objections::Certainty;
use crate::engine::clients::JOB;
use crate::engine::{GROUPS, MAX_PARTITIONS, MINUTE_MS};
use crate::log::DAY_MS;

const OFFSETS_RETENTION_MS: i64 = 7 * DAY_MS;
const FETCH_RETENTION_MS: i64 = 10 * MINUTE_MS;
/// A reader has stopped on a partition if its next record is older than this, and it has not advanced there for as long.
const PAUSE_MS: i64 = 10 * MINUTE_MS;

/// Its offsets are the engine's, as are those of a [`Fetch`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Position {
    #[default]
    Absent,
    Committed(i64),
    /// The commit was on a topic of this name that was deleted at this time.
    EarlierTopic(i64),
    /// The offset is `None` if it says nothing about the present topic.
    Expired(Option<i64>),
}

/// A group without members. It commits all its positions together, so they also expire together.
#[derive(Debug, Default)]
struct Group {
    positions: [Position; MAX_PARTITIONS],
    committed_ms: i64,
    /// The number of partitions at its first commit. It reads every later partition from the start.
    first_partitions: Option<usize>,
}

/// A reader that counts on one partition.
#[derive(Debug, Clone)]
pub struct Counted {
    pub name: String,
    pub partition: usize,
    /// The first offset of the log that it has not read.
    pub next: i64,
    /// Whether the Topic requires or declares it.
    pub is_named: bool,
    pub is_lasting: bool,
    /// Whether it is a group whose offsets have expired, so that its losses are reported as those of a vanished one.
    pub has_expired: bool,
    /// How sure it is that the reader has stopped; `None` if it runs, or never has the longer safety margin.
    pub has_stopped: Option<Certainty>,
    /// Whether it runs only because it has advanced, which a restart forgets.
    pub runs_by_advance: bool,
}

/// What a group had not read of a partition when its offset expired or was deleted.
#[derive(Debug)]
pub struct Vanished {
    pub group: &'static str,
    pub partition: usize,
    pub unread: Range<i64>,
}

#[derive(Debug, Clone, Copy)]
pub struct Fetch {
    pub offset: i64,
    pub at_ms: i64,
}

#[derive(Debug, Default)]
pub struct Readers {
    groups: BTreeMap<&'static str, Group>,
    /// By group and partition, the highest offset so far, and when the present commit raised it to that. The engine only
    /// samples the offsets, so it may miss any other advance.
    furthest: BTreeMap<(&'static str, usize), (i64, Option<i64>)>,
    /// By partition, the last fetch of the consumer without a group, and when its ten minutes began.
    fetches: BTreeMap<usize, (Fetch, i64)>,
    /// Its last fetches, once the engine remembers it.
    pub remembered: BTreeMap<usize, Fetch>,
    pub vanished: Vec<Vanished>,
}

fn is_listed(list: &[String], group: &str) -> bool {
    list.iter().any(|name| name == group)
}

pub fn is_ignored(policy: &ReadersPolicy, group: &str) -> bool {
    let matches = |pattern: &str| {
        pattern
            .strip_suffix('*')
            .map_or(pattern == group, |start| group.starts_with(start))
    };
    !is_listed(&policy.required, group) && policy.ignored.iter().any(|ignored| matches(&ignored.group))
}

pub fn is_throwaway(policy: &ReadersPolicy, group: &str) -> bool {
    group.starts_with("console-consumer-") && !is_listed(&policy.required, group)
}

/// What a group adds to its commit to get its next offset.
pub fn commit_lag(policy: &ReadersPolicy, group: &str) -> i64 {
    is_listed(&policy.commit_last_read, group).into()
}

/// The first unread record of a reader at the engine's offset `next`. One that is not in the log counts as its start.
fn within(log: &Log, next: i64) -> i64 {
    log.place(next).map_or(log.start, |next| next.max(log.start))
}

/// Whether the record that follows the engine's offset `next` has been deleted.
fn is_overtaken(log: &Log, next: i64) -> bool {
    log.place(next).is_some_and(|next| next < log.start)
}

fn is_old(log: &Log, next: i64, now_ms: i64) -> bool {
    next < log.end() && now_ms - log.record(next).timestamp_ms > PAUSE_MS
}

impl Group {
    fn commits(&self) -> impl Iterator<Item = (usize, i64)> + use<> {
        (0..)
            .zip(self.positions)
            .filter_map(|(partition, position)| match position {
                Position::Committed(offset) => Some((partition, offset)),
                _ => None,
            })
    }

    fn has_not_begun(&self, partition: usize) -> bool {
        self.positions[partition] == Position::Absent
            && self.first_partitions.is_some_and(|count| partition >= count)
    }

    fn unread(&self, name: &'static str, logs: &[Log], policy: &ReadersPolicy) -> Vec<Vanished> {
        let unread = self.commits().map(|(partition, offset)| {
            let log = &logs[partition];
            Vanished {
                group: name,
                partition,
                unread: within(log, offset + commit_lag(policy, name))..log.end(),
            }
        });
        unread.collect()
    }
}

impl Readers {
    /// Returns all the offsets that the group commits with these.
    pub fn commit(
        &mut self,
        name: &'static str,
        offsets: &[(usize, i64)],
        partitions: usize,
        now_ms: i64,
    ) -> BTreeMap<usize, i64> {
        let group = self.groups.entry(name).or_default();
        group.committed_ms = now_ms;
        group.first_partitions = Some(partitions.min(group.first_partitions.unwrap_or(partitions)));
        for (partition, offset) in offsets {
            let furthest = self.furthest.entry((name, *partition)).or_default();
            if let Position::Committed(former) | Position::Expired(Some(former)) = group.positions[*partition]
            {
                furthest.0 = former.max(furthest.0);
            }
            match offset.cmp(&furthest.0) {
                Ordering::Greater => *furthest = (*offset, Some(now_ms)),
                Ordering::Equal => {}
                Ordering::Less => furthest.1 = None,
            }
            group.positions[*partition] = Position::Committed(*offset);
            let ended = self
                .vanished
                .iter_mut()
                .filter(|gone| (gone.group, gone.partition) == (name, *partition));
            ended.for_each(|gone| gone.unread.end = 0);
        }
        group.commits().collect()
    }

    /// The offsets that groups have committed on a partition.
    pub fn commits_on(&self, partition: usize) -> impl Iterator<Item = i64> {
        let commits = self.groups.values().flat_map(Group::commits);
        commits.filter_map(move |(on, offset)| (on == partition).then_some(offset))
    }

    pub fn delete_group(&mut self, name: &'static str, logs: &[Log], policy: &ReadersPolicy) {
        let group = self.groups.remove(name).unwrap_or_default();
        self.vanished.extend(group.unread(name, logs, policy));
    }

    pub fn fetch(&mut self, partition: usize, offset: i64, now_ms: i64) {
        let fetch = Fetch {
            offset,
            at_ms: now_ms,
        };
        self.fetches.insert(partition, (fetch, now_ms));
        if !self.remembered.is_empty() {
            self.remembered.insert(partition, fetch);
        }
    }

    /// The partitions on which the consumer without a group is in view.
    pub fn fetches(&self, now_ms: i64) -> impl Iterator<Item = (usize, Fetch)> {
        let recent = self
            .fetches
            .iter()
            .filter(move |(_, (_, at_ms))| now_ms - at_ms < FETCH_RETENTION_MS);
        recent.map(|(partition, (fetch, _))| (*partition, *fetch))
    }

    pub fn restart(&mut self, now_ms: i64) {
        self.furthest.values_mut().for_each(|(_, at_ms)| *at_ms = None);
        self.fetches = self
            .fetches(now_ms)
            .map(|(partition, fetch)| (partition, (fetch, now_ms)))
            .collect();
    }

    pub fn end_topic(&mut self, now_ms: i64) {
        self.furthest.clear();
        self.fetches.clear();
        self.remembered.clear();
        self.vanished.clear();
        for position in self.groups.values_mut().flat_map(|group| &mut group.positions) {
            *position = match *position {
                Position::Committed(_) => Position::EarlierTopic(now_ms),
                Position::Expired(_) => Position::Expired(None),
                other => other,
            };
        }
    }

    /// The topic with these `logs` gets so many partitions. A group that is gone reads the new ones from their start.
    pub fn grow(&mut self, logs: &[Log], policy: &ReadersPolicy, partitions: usize) {
        let policy = ReadersPolicy {
            commit_last_read: policy.commit_last_read.clone(),
            ..ReadersPolicy::default()
        };
        for name in GROUPS {
            let is_gone = logs.iter().enumerate().any(|log| {
                self.count_group(name, log, &policy, 0)
                    .is_some_and(|one| one.has_expired)
            });
            let Some(group) = self
                .groups
                .get_mut(name)
                .filter(|group| is_gone && group.first_partitions.is_none())
            else {
                continue;
            };
            for (partition, position) in group.positions[..partitions]
                .iter_mut()
                .enumerate()
                .skip(logs.len())
            {
                *position = Position::Expired(Some(0));
                self.vanished.push(Vanished {
                    group: name,
                    partition,
                    unread: 0..0,
                });
            }
        }
    }

    /// Ignoring ends the positions of a reader that is gone.
    pub fn forget_ignored(&mut self, policy: &ReadersPolicy, now_ms: i64) {
        if is_ignored(policy, JOB) && self.fetches(now_ms).next().is_none() {
            self.remembered.clear();
        }
        let ignored = self
            .groups
            .iter_mut()
            .filter(|(name, _)| is_ignored(policy, name));
        for position in ignored.flat_map(|(_, group)| &mut group.positions) {
            if let Position::Expired(_) = position {
                *position = Position::Absent;
            }
        }
    }

    pub fn expire(&mut self, logs: &[Log], policy: &ReadersPolicy, now_ms: i64) {
        let is_old = |at_ms: i64| now_ms - at_ms >= OFFSETS_RETENTION_MS;
        self.remembered.retain(|_, fetch| !is_old(fetch.at_ms));
        for (name, group) in &mut self.groups {
            let is_recent =
                |position: &Position| matches!(position, Position::EarlierTopic(at_ms) if !is_old(*at_ms));
            if is_old(group.committed_ms) && !group.positions.iter().any(is_recent) {
                let has_commits = group.commits().next().is_some();
                self.vanished.extend(group.unread(name, logs, policy));
                for (partition, log) in logs.iter().enumerate() {
                    if has_commits && group.has_not_begun(partition) {
                        group.positions[partition] = Position::Committed(log.observed.start);
                        self.vanished.push(Vanished {
                            group: name,
                            partition,
                            unread: log.offsets(),
                        });
                    }
                }
                for (partition, offset) in group.commits() {
                    let log = &logs[partition];
                    group.positions[partition] = Position::Expired(Some(if log.place(offset).is_none() {
                        log.observed.start
                    } else {
                        offset
                    }));
                }
                group.first_partitions = None;
            }
            for position in &mut group.positions {
                if matches!(position, Position::EarlierTopic(at_ms) if is_old(*at_ms))
                    && !is_listed(&policy.required, name)
                {
                    *position = Position::Absent;
                }
            }
        }
    }

    /// The readers that a change and trim have to wait for.
    pub fn counted(&self, logs: &[Log], policy: &ReadersPolicy, now_ms: i64) -> Vec<Counted> {
        let mut fetches = self.remembered.clone();
        fetches.retain(|partition, fetch| {
            !is_ignored(policy, JOB) && !is_overtaken(&logs[*partition], fetch.offset)
        });
        fetches.extend(self.fetches(now_ms));
        let is_in_view = self.fetches(now_ms).next().is_some();
        let fetches = fetches.into_iter().map(|(partition, fetch)| Counted {
            name: JOB.to_owned(),
            partition,
            next: within(&logs[partition], fetch.offset),
            is_named: false,
            is_lasting: false,
            has_expired: false,
            has_stopped: match self.remembered.is_empty() {
                true => is_old(&logs[partition], within(&logs[partition], fetch.offset), now_ms)
                    .then_some(Certainty::Possible),
                false if is_in_view => Some(Certainty::Possible),
                false => Some(Certainty::Certain),
            },
            runs_by_advance: false,
        });
        let mut counted = Vec::from_iter(fetches);
        for (partition, log) in logs.iter().enumerate() {
            counted.extend(
                GROUPS
                    .iter()
                    .filter_map(|name| self.count_group(name, (partition, log), policy, now_ms)),
            );
            counted.extend(policy.declared.iter().map(|declared| Counted {
                name: declared.name.clone(),
                partition,
                next: match declared.behind_at_most_ms {
                    ..0 => log.start,
                    behind_ms => first_unread(log, now_ms - behind_ms),
                },
                is_named: true,
                is_lasting: true,
                has_expired: false,
                has_stopped: None,
                runs_by_advance: false,
            }));
        }
        counted
    }

    fn count_group(
        &self,
        name: &str,
        (partition, log): (usize, &Log),
        policy: &ReadersPolicy,
        now_ms: i64,
    ) -> Option<Counted> {
        let (is_required, lag) = (is_listed(&policy.required, name), commit_lag(policy, name));
        let group = self.groups.get(name);
        let (next, has_expired) = match group.map_or(Position::Absent, |group| group.positions[partition]) {
            // No group has members, without which a console consumer has ended.
            _ if is_ignored(policy, name) || is_throwaway(policy, name) => return None,
            Position::Committed(offset) => (within(log, offset + lag), false),
            Position::EarlierTopic(_) => (log.start, false),
            _ if is_required || group?.has_not_begun(partition) => (log.start, false),
            // The log start stands for the commit of a group that had not begun. A record after a gap there does not.
            Position::Expired(Some(offset))
                if log.place(offset) == Some(log.start) && offset <= log.observed.start =>
            {
                (log.start, true)
            }
            Position::Expired(Some(offset)) if !is_overtaken(log, offset + lag) => {
                (within(log, offset + lag), true)
            }
            Position::Expired(_) | Position::Absent => return None,
        };
        let has_stopped = self.has_stopped(name, (partition, log), next, now_ms);
        Some(Counted {
            name: name.to_owned(),
            partition,
            next,
            is_named: is_required,
            is_lasting: true,
            has_expired,
            has_stopped,
            runs_by_advance: has_stopped.is_none() && is_old(log, next, now_ms),
        })
    }

    /// The groups have no members, so they are jobs until their offsets expire.
    fn has_stopped(
        &self,
        name: &str,
        (partition, log): (usize, &Log),
        next: i64,
        now_ms: i64,
    ) -> Option<Certainty> {
        let Some(group) = self
            .groups
            .get(name)
            .filter(|group| group.commits().next().is_some())
        else {
            let is_on_earlier_topic = |group: &Group| {
                group
                    .positions
                    .iter()
                    .any(|one| matches!(one, Position::EarlierTopic(_)))
            };
            return Some(match self.groups.get(name).is_some_and(is_on_earlier_topic) {
                true => Certainty::Possible,
                false => Certainty::Certain,
            });
        };
        let advanced_ms = self
            .furthest
            .get(&(name, partition))
            .and_then(|(_, at_ms)| *at_ms);
        let is_in_log =
            matches!(group.positions[partition], Position::Committed(offset) if log.place(offset).is_some());
        if !is_old(log, next, now_ms) || (is_in_log && advanced_ms.is_some_and(|ms| now_ms - ms <= PAUSE_MS))
        {
            None
        } else if now_ms - group.committed_ms > 2 * PAUSE_MS {
            Some(Certainty::Certain)
        } else {
            Some(Certainty::Possible)
        }
    }
}

/// The first record that is stamped at or after `since_ms`, or whose segment was written to since.
fn first_unread(log: &Log, since_ms: i64) -> i64 {
    let arrived = log
        .segments()
        .find(|segment| log.record(segment.end - 1).appended_ms >= since_ms);
    let arrived = arrived.map_or(log.end(), |segment| segment.start.max(log.start));
    (log.start..arrived)
        .find(|offset| log.record(*offset).timestamp_ms >= since_ms)
        .unwrap_or(arrived)
}

/// The position of the slowest of these readers on a partition.
pub fn slowest(readers: &[Counted], partition: usize) -> Option<i64> {
    readers
        .iter()
        .filter(|reader| reader.partition == partition)
        .map(|reader| reader.next)
        .min()
}
