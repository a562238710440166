//! What each group has read of one partition, at every moment.
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::cluster::{Commit, OFFSETS_RETENTION_MS};
use crate::log::{Log, Record};
use crate::spec::Terms;

/// After so many complete polls a commit is stored, or an earlier one that keeps more.
const POLLS_TO_REMEMBER: usize = 2;
/// The earlier one is replaced within this time.
const STORE_INTERVAL_MS: i64 = OFFSETS_RETENTION_MS / 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// The group has read the records below this serial number.
    Reads(u64),
    /// So it had when its offsets expired, and trim waits for it.
    Expired(u64),
    /// It has a commit of which nobody can know that its records were replaced.
    Misled,
    Absent,
}

#[derive(Debug, Default)]
pub struct Position {
    /// Each progress with the time at which it began.
    history: Vec<(i64, Progress)>,
    /// When the complete polls under `trim` since the last commit began.
    polls: Vec<i64>,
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
        matches!(self, Self::Reads(next) if next <= record.serial)
    }

    pub fn holds_trim(self, record: &Record) -> bool {
        matches!(self, Self::Reads(next) | Self::Expired(next) if next <= record.serial)
    }
}

impl Position {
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
            Progress::Reads(next) if !is_stored => Some(*next),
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
        position.polls.clear();
        position.is_unknown = position.doubted.contains(&offset);
        position.uncommitted_until_ms = position.uncommitted_until_ms.min(now_ms);
    }

    pub fn remove(&mut self, group: &str, has_expired: bool, log: &Log, now_ms: i64) {
        let Some(position) = self.0.get_mut(group) else {
            return;
        };
        let has_unread = |next| {
            log.between(0, i64::MAX)
                .last()
                .is_some_and(|last| next <= last.serial)
        };
        let is_lost = |next| log.start > 0 && next <= log.record(log.start - 1).serial;
        let progress = match position.now() {
            Progress::Expired(_) => return,
            Progress::Reads(next)
                if has_expired
                    && has_unread(next)
                    && !is_lost(next)
                    && position.polls.len() >= POLLS_TO_REMEMBER =>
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
        self.0.values_mut().for_each(|position| position.polls.clear());
    }

    /// Nothing is remembered of a group while it is ignored.
    pub fn forget_group(&mut self, group: &str, now_ms: i64) {
        if let Some(position) = self.0.get_mut(group) {
            position.polls.clear();
            if matches!(position.now(), Progress::Expired(_)) {
                position.history.push((now_ms, Progress::Absent));
            }
        }
    }

    /// An expired group goes on counting if its next record is among those up to `last_kept`.
    pub fn cut(&mut self, last_kept: Option<Record>, beyond: &[(Arc<str>, Commit)], now_ms: i64) {
        for (group, commit) in beyond {
            let position = self.0.get_mut(group).unwrap();
            // What is remembered has no epoch, so a poll has to see the cut before the commit expires.
            (position.is_unknown, position.polls) = (true, Vec::new());
            position.doubted.push(commit.offset);
            if commit.epoch.is_none() {
                position.history.push((now_ms, Progress::Misled));
            }
        }
        self.release(now_ms, |_, next| last_kept.is_none_or(|last| last.serial < next));
    }

    /// A complete poll under `trim`, which began at `began_ms`, has ended.
    pub fn polled(&mut self, began_ms: i64, ignored: Option<&Arc<str>>) {
        for (_, position) in self.0.iter_mut().filter(|(group, _)| Some(*group) != ignored) {
            let is_seen = position
                .history
                .last()
                .is_some_and(|(at_ms, progress)| *at_ms < began_ms && matches!(progress, Progress::Reads(_)));
            position.polls.extend(is_seen.then_some(began_ms));
        }
    }
}
