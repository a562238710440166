//! What is true of every record and reader, kept without any of Tidemark's code, and what the guarantee allows by it.
//!
//! Check and write are not atomic. So a write is held to what was so when its check began, and what has happened since
//! is its only excuse. Each excuse here is an exception in `docs/explanation/guarantee.md`, or has a name in
//! `docs/reference/limits.md`, which the comments cite in quotes.
mod alterations;
mod deletions;
mod positions;
mod probation;
mod readers;
mod repeats;
mod reports;
mod stopped;
mod tables;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use tidemark_core::settings::Overrides;

use self::alterations::CheckedEdit;
pub(crate) use self::alterations::Overtaken;
pub(crate) use self::deletions::Trim;
pub(crate) use self::positions::CompletePoll;
use self::positions::Positions;
pub use self::reports::Reporter;
use self::reports::Reports;
use crate::cluster::{Commit, PARTITIONS};
use crate::log::{Limits, Log, Record};
use crate::spec::{Spec, Terms};

/// The guarantee's limit on the age of the evidence of a write.
const EVIDENCE_MS: i64 = 60_000;

/// The logs of one topic.
type TopicLogs = [Log; PARTITIONS];

/// The promise that a history has broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Breach {
    TrimmedUnread,
    TrimmedYoung,
    TrimmedWithinMargin,
    TrimmedUndeclared,
    /// Trim has deleted a young record that kept retention away from older, unread ones.
    TrimmedShield,
    LoweredBehindReader,
    LoweredUnchecked,
    NotRolledBack,
    /// A clamp has reached an unread record within the time for which it holds without Tidemark.
    ClampRanOut,
    /// A pass has deleted an unread record that the limits from before a lowering of the last eight days keep.
    LostOnProbation,
    BelowMinAge,
    WithoutReader,
    RaiseSetBack,
    DeletedUnread,
    DeletedWithinDelay,
    DeletedRetained,
    /// A topic that is or was compacted has got its first limit, or was trimmed.
    LimitedTable,
    /// A Topic has taken over the topic of another one without `adopt`.
    AdoptedUnasked,
    WroteInObserve,
    WroteWithoutLease,
    LossNotReported,
    FalseReport,
    ReportedTwice,
    /// A poll of a cluster without any fault calls itself incomplete.
    NeedlessDoubt,
    /// What is declared and allowed has not come about after the faults have ended.
    NeverSettled,
    /// A manager has lowered, trimmed or deleted without knowing the rules that others have published.
    RegisterUnread,
    /// What has happened is not what the plan had said.
    Mispredicted,
    /// A change is blocked although nothing speaks against it.
    NeedlessBlock,
    FalseStatus,
    /// The engine has dropped a pending change or a part of a declaration by itself.
    Forgotten,
    ChangedByRestart,
    /// A record has an offset that an earlier one had, so a position from before a loss of power covers it.
    OffsetReused,
    /// A loss of power has taken a record that `--durability` promises.
    FlushedRecordLost,
    /// A reader does not get the record that follows its position.
    Unreadable,
    Panicked,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub breach: Breach,
    pub detail: String,
}

pub(crate) type Checked = Result<(), Violation>;

/// What a history has done, which shows that it was worth it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Totals {
    pub trimmed: u64,
    pub lowered: u64,
    pub rolled_back: u64,
    pub topics_deleted: u64,
    pub losses_reported: u64,
    /// The trims that arrived at other records than they were meant for ("Late trim").
    pub late_trims: u64,
    /// On the engine, the changes that became pending, and the steps of clamps.
    pub blocked: u64,
    pub clamped: u64,
    pub records_lost_with_power: u64,
    /// On the engine, the histories in which a restart has made an intended difference, which ends their comparison.
    pub intended_differences: u64,
    /// The histories among `intended_differences` in which the restart has forgotten the rate of appends.
    pub forgotten_rates: u64,
}

/// A write at the moment when it was sent. It is held to that moment, whenever it arrives ("Late lowering").
#[derive(Debug, Clone)]
pub(crate) struct Sent {
    pub at_ms: i64,
    pub process: usize,
    /// Whether that is `tidemark apply`, which knows nothing of what managers have stored.
    pub is_command: bool,
    /// The earliest time at which its evidence may have been read.
    pub checked_ms: i64,
    /// When its process started. It has not seen any earlier commit being made.
    pub started_ms: i64,
    /// The group that has a lasting member at that time.
    pub has_member: Option<&'static str>,
    /// The valid declarations that its process knew of since then. It has to meet one of them.
    pub terms: Vec<Terms>,
}

/// Who has made a change: a process that has had the response, or `None` for anybody else.
type Author = Option<usize>;

/// The ledger of the topics with one name.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    positions: [Positions; PARTITIONS],
    /// The overrides of the topic, each with when and by whom they were set.
    settings: Vec<(i64, Author, Overrides)>,
    /// Each edit that a lowering has had.
    checked_edits: Vec<CheckedEdit>,
    /// By partition, the log starts in the same way.
    starts: [Vec<(i64, Author, i64)>; PARTITIONS],
    exists: bool,
    /// When the topic was last deleted, and when each log was last cut.
    ended_ms: i64,
    cut_ms: [i64; PARTITIONS],
    /// The deletions of Topics that may still delete the topic, each with the end of its delay.
    pub deletions: Vec<(Terms, i64)>,
    /// The rules when the end of a delay was last noticed, which count beside those.
    pub rules_of_deletion: Option<Terms>,
    /// The groups that have only had a look.
    pub looks: BTreeSet<Arc<str>>,
    /// Whether its groups have members for each commit, which leave at once.
    pub has_members: bool,
    /// The `retention.ms` of the last manual raise, and what was declared then.
    pub manual_raise: Option<(i64, Option<Spec>)>,
    /// The name of the Topic that has the topic, or had it last.
    owner: Option<String>,
    /// The process that knows when records arrive, and since when.
    arrivals_watched: Option<(usize, i64)>,
    /// Only a poll that begins after this time can start that.
    arrivals_forgotten_ms: i64,
    /// Whether a manager has removed `compact` from a table, which has had records and no limit ever since.
    /// A removal by another client does not count ("Forgotten compaction").
    was_table: bool,
    probations: Vec<probation::Probation>,
    reports: Reports,
}

impl Breach {
    pub(crate) fn because(self, detail: impl fmt::Display) -> Violation {
        Violation {
            breach: self,
            detail: detail.to_string(),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?}: {}", self.breach, self.detail)
    }
}

impl std::ops::AddAssign for Totals {
    fn add_assign(&mut self, other: Self) {
        self.trimmed += other.trimmed;
        self.lowered += other.lowered;
        self.rolled_back += other.rolled_back;
        self.topics_deleted += other.topics_deleted;
        self.losses_reported += other.losses_reported;
        self.late_trims += other.late_trims;
        self.blocked += other.blocked;
        self.clamped += other.clamped;
        self.records_lost_with_power += other.records_lost_with_power;
        self.intended_differences += other.intended_differences;
        self.forgotten_rates += other.forgotten_rates;
    }
}

impl Sent {
    pub fn new(at_ms: i64, process: usize, began_ms: i64, terms: Vec<Terms>) -> Self {
        Self {
            at_ms,
            process,
            is_command: false,
            started_ms: 0,
            has_member: None,
            checked_ms: began_ms.max(at_ms - EVIDENCE_MS),
            terms,
        }
    }

    /// The entries of a history that the check of this write may have seen. What its own process has changed since is
    /// no excuse, but what another client has changed is ("Competing writer", "Overwritten raise").
    fn may_have_seen<'a, T>(
        &self,
        history: &'a [(i64, Author, T)],
    ) -> impl Iterator<Item = &'a T> + use<'a, T> {
        let is_known =
            |(at_ms, author, _): &(i64, Author, T)| *at_ms < self.checked_ms || *author == Some(self.process);
        let first = history.iter().rposition(is_known).unwrap_or(0);
        history[first..].iter().map(|(_, _, value)| value)
    }
}

/// Passes if any of these does, or if there is none; otherwise it is the first violation.
fn any_passes(checks: impl IntoIterator<Item = Checked>) -> Checked {
    let mut first = None;
    for check in checks {
        match check {
            Ok(()) => return Ok(()),
            Err(violation) => _ = first.get_or_insert(violation),
        }
    }
    first.map_or(Ok(()), Err)
}

impl Ledger {
    pub fn set_overrides(&mut self, overrides: Overrides, author: Author, now_ms: i64) {
        let mut limits = Limits::DEFAULT.with(&overrides);
        limits.deletes |= self
            .settings
            .last()
            .is_some_and(|(.., before)| Limits::DEFAULT.with(before).deletes);
        self.was_table &= !limits.is_limited() && !limits.compacts;
        self.settings.push((now_ms, author, overrides));
        self.reports.excuse_young();
    }

    /// The number of times that the settings were set.
    pub fn alterations(&self) -> usize {
        self.settings.len()
    }

    /// It changes when the topic is altered, created or deleted.
    pub fn revision(&self) -> (usize, bool) {
        (self.alterations(), self.exists)
    }

    /// The earliest log start of a partition that the check of a write may have seen.
    fn start_seen_by(&self, sent: &Sent, partition: usize) -> i64 {
        sent.may_have_seen(&self.starts[partition])
            .next()
            .copied()
            .unwrap_or(0)
    }

    pub fn create_topic(&mut self, overrides: Overrides, now_ms: i64) {
        self.exists = true;
        self.set_overrides(overrides, None, now_ms);
        self.starts = std::array::from_fn(|_| vec![(now_ms, None, 0)]);
    }

    /// The topic is gone.
    pub fn end_topic(&mut self, logs: &TopicLogs, is_ours: bool, now_ms: i64) {
        self.end_probations();
        let positions = std::mem::take(&mut self.positions);
        self.reports.end_topic(&positions, logs, is_ours, now_ms);
        (self.ended_ms, self.owner, self.was_table, self.exists) = (now_ms, None, false, false);
        self.forget_arrivals(now_ms);
    }

    /// The Topic of this name becomes or stays the owner of the topic.
    pub fn own(&mut self, name: &str, terms: Option<Terms>) -> Checked {
        match self.owner.replace(name.to_owned()) {
            Some(former)
                if former != name && !terms.is_some_and(|terms| terms.spec.adopts) && self.exists =>
            {
                Err(Breach::AdoptedUnasked.because(format_args!("{name} has taken it from {former}")))
            }
            _ => Ok(()),
        }
    }

    /// `group` commits `offset`, and so has read the records of a partition below the serial number `next`.
    pub fn commit(&mut self, group: &Arc<str>, partition: usize, (offset, next): (i64, u64), now_ms: i64) {
        self.note_read(group, partition, next);
        self.positions[partition].commit(group, (offset, next), now_ms);
        self.positions
            .iter_mut()
            .for_each(|positions| positions.stir(group, now_ms));
        self.reports.commit(group, partition, offset, now_ms);
    }

    /// `group` reads a partition without a commit, so from the `first` offset and serial number of its log.
    pub fn assign(&mut self, group: &Arc<str>, partition: usize, first: (i64, u64), now_ms: i64) {
        self.commit(group, partition, first, now_ms);
        let position = self.positions[partition].0.get_mut(group).unwrap();
        (position.is_unknown, position.uncommitted_until_ms) = (true, i64::MAX);
    }

    /// The topic gets its second partition. Returns the groups that have ever committed on the first.
    pub fn add_partition(&mut self) -> Vec<Arc<str>> {
        self.reports.has_grown = true;
        self.positions[0].0.keys().cloned().collect()
    }

    /// The second partition is added beside a group without members, which will read it from the serial number `first`.
    /// Only a manager that has seen the group before can know that.
    pub fn await_job(&mut self, group: &Arc<str>, first: u64, now_ms: i64) {
        if self.positions[0].is_in_memory(group) {
            self.positions[1].remember(group, first, now_ms);
        }
    }

    pub fn remove_group(&mut self, group: &Arc<str>, has_expired: bool, logs: &TopicLogs, now_ms: i64) {
        for (positions, log) in self.positions.iter_mut().zip(logs) {
            positions.remove(group, has_expired, log, now_ms);
            if self.reports.lately_ignored.contains(group) {
                positions.ignore(group, now_ms);
            }
        }
        self.reports.remove_group(group, now_ms);
        self.release_from_probation(group);
    }

    pub fn end_trim(&mut self) {
        self.positions.iter_mut().for_each(Positions::end_trim);
    }

    /// Another manager has started.
    pub fn restart(&mut self, now_ms: i64) {
        self.positions
            .iter_mut()
            .for_each(|positions| positions.restart(now_ms));
        self.reports.repeats.restart();
    }

    /// Nothing is stored of the topic.
    pub fn forget_positions(&mut self, now_ms: i64) {
        self.positions
            .iter_mut()
            .for_each(|positions| positions.forget(now_ms));
    }

    /// An unclean election has cut a log below the commits of these groups.
    pub fn cut(
        &mut self,
        partition: usize,
        last_kept: Option<Record>,
        beyond: &[(Arc<str>, Commit)],
        now_ms: i64,
    ) {
        self.positions[partition].cut(last_kept, beyond, now_ms);
        self.reports.cut(partition, now_ms);
        self.end_probations();
        self.cut_ms[partition] = now_ms;
        self.was_table &= last_kept.is_some();
    }

    /// The start of a log is about to move to `start`.
    pub fn move_start(&mut self, (partition, log): (usize, &Log), start: i64, author: Author, now_ms: i64) {
        self.reports
            .delete(&self.positions[partition], (partition, log), start, now_ms);
        self.positions[partition].delete(log.between(0, start), now_ms);
        self.was_table &= start < log.end();
        self.starts[partition].push((now_ms, author, start));
    }
}
