//! What each group has read of one partition, at every moment.
use std::collections::BTreeMap;
use std::sync::Arc;

use super::Sent;
use crate::cluster::{Commit, OFFSETS_RETENTION_MS, is_throwaway};
use crate::log::{Log, Record};
use crate::spec::Terms;

/// After so many complete polls a commit is stored, or an earlier one that keeps more ("Unstored commit").
const POLLS_TO_REMEMBER: usize = 2;
/// The earlier one is replaced within this time.
const STORE_INTERVAL_MS: i64 = OFFSETS_RETENTION_MS / 4;
/// A group whose commits stand still for this long before unread records has stopped, and is stored without `trim` too.
const STOPPED_AFTER_MS: i64 = OFFSETS_RETENTION_MS / 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// The group has read the records below this serial number.
    Reads(u64),
    /// So it had when its offsets expired, or when the partition was added beside it. Only Tidemark's memory shows that.
    Expired(u64),
    /// It has a commit of which nobody can know that its records were replaced ("Regrown log").
    Misled,
    Absent,
}

#[derive(Debug, Default)]
pub struct Position {
    /// Each progress with the time at which it began.
    history: Vec<(i64, Progress)>,
    /// When the complete polls under `trim` since the last commit began.
    polls: Vec<i64>,
    /// The beginning and the end of each complete poll of this manager that has found the group stopped or gone.
    idle_polls: Vec<(i64, i64)>,
    /// Only a poll that begins after this time can be among those.
    stirred_ms: i64,
    /// Whether those were enough to have it stored.
    is_stored_as_idle: bool,
    /// Whether this manager has seen the last commit.
    is_in_memory: bool,
    /// Whether it is a job that is still there, and has yet to begin this added partition.
    pub is_awaited: bool,
    /// The commits that its log was cut below. Each is in doubt also when the group commits it again.
    doubted: Vec<i64>,
    /// Whether its commit is one of those, or it has none.
    pub is_unknown: bool,
    /// When it last read the partition without a commit.
    pub uncommitted_until_ms: i64,
}

/// The positions by group.
#[derive(Debug, Default)]
pub struct Positions(pub BTreeMap<Arc<str>, Position>);

impl Progress {
    pub fn has_not_read(self, record: &Record) -> bool {
        !record.is_marker && matches!(self, Self::Reads(next) if next <= record.serial)
    }

    /// Whether a write has to leave this record. A command knows nothing of the groups that have expired.
    pub fn keeps(self, record: &Record, sent: &Sent) -> bool {
        self.has_not_read(record)
            || (!sent.is_command && matches!(self, Self::Expired(next) if next <= record.serial))
    }
}

impl Position {
    fn is_stored(&self) -> bool {
        self.is_stored_as_idle || self.polls.len() >= POLLS_TO_REMEMBER
    }

    /// No poll has seen it as it is now ("Unobserved position").
    fn forget_polls(&mut self) {
        (
            self.polls,
            self.idle_polls,
            self.is_stored_as_idle,
            self.is_in_memory,
        ) = Default::default();
    }

    /// A group that is still there may not look stopped any more.
    fn stir(&mut self, now_ms: i64) {
        self.stirred_ms = now_ms;
        if !matches!(self.now(), Progress::Expired(_)) {
            (self.idle_polls, self.is_stored_as_idle) = Default::default();
        }
    }

    pub fn now(&self) -> Progress {
        self.history
            .last()
            .map_or(Progress::Absent, |(_, progress)| *progress)
    }

    /// The least progress that may be stored of a group whose last commit has this one. One beyond a cut says nothing.
    fn least_stored(&self, next: u64) -> u64 {
        if self.is_unknown {
            return 0;
        }
        let is_stored = match self.polls[..] {
            [_, second_ms, .., last_but_one_ms, _] => last_but_one_ms - second_ms >= STORE_INTERVAL_MS,
            _ => false,
        };
        let earlier = self.history.iter().filter_map(|(_, progress)| match progress {
            Progress::Reads(next) if !is_stored && !self.is_in_memory => Some(*next),
            _ => None,
        });
        earlier.fold(next, u64::min)
    }

    /// Whether `holds` at every moment from `from_ms` to `to_ms`.
    pub fn always(&self, (from_ms, to_ms): (i64, i64), holds: impl Fn(Progress) -> bool) -> bool {
        let earlier = self.history.partition_point(|(at_ms, _)| *at_ms < from_ms);
        let mut within = self.history[earlier.saturating_sub(1)..]
            .iter()
            .take_while(|(at_ms, _)| *at_ms <= to_ms);
        (earlier > 0 || holds(Progress::Absent)) && within.all(|(_, progress)| holds(*progress))
    }

    /// Whether the group has not had `record` read at any moment since `since_ms`.
    pub fn is_behind_since(&self, since_ms: i64, record: &Record) -> bool {
        self.always((since_ms, i64::MAX), |progress| progress.has_not_read(record))
    }
}

impl Positions {
    /// A counted group of which `holds` at every moment of a period.
    pub fn find(
        &self,
        terms: Terms,
        period: (i64, i64),
        holds: impl Fn(Progress) -> bool,
    ) -> Option<&Arc<str>> {
        let found = self
            .0
            .iter()
            .find(|(group, position)| terms.counts(group) && position.always(period, &holds));
        found.map(|(group, _)| group)
    }

    /// Whether a group has had no commit at any moment since `since_ms`.
    pub fn lacks(&self, group: &str, since_ms: i64) -> bool {
        let is_gone = |progress| matches!(progress, Progress::Absent | Progress::Expired(_));
        self.0
            .get(group)
            .is_none_or(|position| position.always((since_ms, i64::MAX), is_gone))
    }

    pub fn commit(&mut self, group: &Arc<str>, (offset, next): (i64, u64), now_ms: i64) {
        let position = self.0.entry(Arc::clone(group)).or_default();
        position.history.push((now_ms, Progress::Reads(next)));
        position.forget_polls();
        position.is_awaited = false;
        position.is_unknown = position.doubted.contains(&offset);
        position.uncommitted_until_ms = position.uncommitted_until_ms.min(now_ms);
    }

    pub fn is_in_memory(&self, group: &str) -> bool {
        self.0.get(group).is_some_and(|position| position.is_in_memory)
    }

    /// A group counts from the serial number `next`, although it has never committed here.
    pub fn remember(&mut self, group: &Arc<str>, next: u64, now_ms: i64) {
        let position = self.0.entry(Arc::clone(group)).or_default();
        position.history.push((now_ms, Progress::Expired(next)));
        (position.is_in_memory, position.is_awaited) = (true, true);
    }

    pub fn remove(&mut self, group: &str, has_expired: bool, log: &Log, now_ms: i64) {
        let Some(position) = self.0.get_mut(group) else {
            return;
        };
        position.is_awaited = false;
        let is_lost = |next| log.start > 0 && next <= log.record(log.start - 1).serial;
        let progress = match position.now() {
            Progress::Expired(_) if has_expired => return,
            Progress::Reads(next)
                if has_expired
                    && !is_throwaway(group)
                    && !is_lost(next)
                    && (position.is_in_memory || position.is_stored()) =>
            {
                Progress::Expired(next)
            }
            _ => Progress::Absent,
        };
        position.history.push((now_ms, progress));
    }

    /// An expired group counts until its next record is deleted, by the commit that was stored.
    pub fn delete(&mut self, records: &[Record], now_ms: i64) {
        if let Some(last) = records.last() {
            self.0.values_mut().for_each(|position| position.stir(now_ms));
            self.release(now_ms, |position, next| {
                position.least_stored(next) <= last.serial
            });
        }
    }

    fn release(&mut self, now_ms: i64, is_released: impl Fn(&Position, u64) -> bool) {
        for position in self.0.values_mut() {
            if matches!(position.now(), Progress::Expired(next) if is_released(position, next)) {
                position.history.push((now_ms, Progress::Absent));
            }
        }
    }

    pub fn forget(&mut self, now_ms: i64) {
        self.release(now_ms, |_, _| true);
        self.0.values_mut().for_each(Position::forget_polls);
    }

    /// A group has committed, on this partition or another.
    pub fn stir(&mut self, group: &str, now_ms: i64) {
        self.0
            .get_mut(group)
            .into_iter()
            .for_each(|position| position.stir(now_ms));
    }

    /// Groups that read on are no longer stored.
    pub fn end_trim(&mut self) {
        let present = self
            .0
            .values_mut()
            .filter(|position| !matches!(position.now(), Progress::Expired(_)) || position.is_in_memory);
        present.for_each(|position| position.polls.clear());
    }

    /// A new manager knows only what is stored, and a throw-away group is not ("Throw-away job").
    pub fn restart(&mut self, now_ms: i64) {
        for (_, position) in self.0.iter_mut().filter(|(group, _)| is_throwaway(group)) {
            position.forget_polls();
        }
        self.release(now_ms, |position, _| !position.is_stored());
        for position in self.0.values_mut() {
            (position.idle_polls, position.is_in_memory) = Default::default();
        }
    }

    /// Ignoring forgets a group that is gone. One that is still there stays in memory, but need not be stored.
    pub fn ignore(&mut self, group: &str, now_ms: i64) {
        if let Some(position) = self.0.get_mut(group) {
            let is_in_memory = position.is_in_memory;
            position.forget_polls();
            if matches!(position.now(), Progress::Expired(_)) && !position.is_awaited {
                position.history.push((now_ms, Progress::Absent));
            } else {
                position.is_in_memory = is_in_memory;
            }
        }
    }

    /// An expired group goes on counting if its next record is among those up to `last_kept`.
    pub fn cut(&mut self, last_kept: Option<Record>, beyond: &[(Arc<str>, Commit)], now_ms: i64) {
        self.0.values_mut().for_each(|position| position.stir(now_ms));
        for (group, commit) in beyond {
            let position = self.0.get_mut(group).unwrap();
            position.is_unknown = true;
            position.doubted.push(commit.offset);
            if commit.epoch.is_none() {
                position.forget_polls();
                position.history.push((now_ms, Progress::Misled));
            }
        }
        self.release(now_ms, |_, next| last_kept.is_none_or(|last| last.serial < next));
    }

    /// A complete poll has ended.
    pub fn polled(&mut self, poll: CompletePoll, log: &Log, ignored: Option<&Arc<str>>) {
        for (group, position) in &mut self.0 {
            let can_store = poll.can_store && Some(group) != ignored;
            let Some(&(_, progress)) = position
                .history
                .last()
                .filter(|(at_ms, _)| *at_ms < poll.began_ms)
            else {
                continue;
            };
            let (Progress::Reads(next) | Progress::Expired(next)) = progress else {
                continue;
            };
            if progress == Progress::Reads(next) {
                position.is_in_memory = true;
                position
                    .polls
                    .extend((poll.trims && can_store).then_some(poll.began_ms));
            }
            let seen = log.between(0, log.end_at(poll.began_ms - 1)).last();
            if can_store
                && position.stirred_ms < poll.began_ms
                && (progress == Progress::Expired(next) || seen.is_some_and(|last| next <= last.serial))
            {
                position.idle_polls.push((poll.began_ms, poll.ended_ms));
            }
            if let [(_, first_ms), .., (last_but_one_ms, _), _] = position.idle_polls[..] {
                position.is_stored_as_idle |= last_but_one_ms - first_ms >= STOPPED_AFTER_MS;
            }
        }
    }
}

/// A poll that has met no fault.
#[derive(Debug, Clone, Copy)]
pub struct CompletePoll {
    pub began_ms: i64,
    pub ended_ms: i64,
    /// Whether the topic has had `trim` all that time.
    pub trims: bool,
    /// Whether no change of the topic has waited for a broker.
    pub can_store: bool,
}
