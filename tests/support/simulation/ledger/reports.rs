//! Every loss has to be reported once, and every report has to be true. Events count by their facts, not by their words.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_core::contract::EventKind;
use tidemark_core::survey::ReaderLoss;
use tidemark_kafka::EventFacts;

use super::positions::Positions;
use super::repeats::Repeats;
use super::{Breach, Checked, CompletePoll, Ledger, TopicLogs};
use crate::cluster::{PARTITIONS, TAIL, is_throwaway};
use crate::log::Log;

/// For so long after an event, the next purges of a topic may be summed up.
const SUMMED_MS: i64 = 600_000;
/// A purge is reported for `minAge` if a record had this long to go at the poll before.
const STAYS_YOUNG_MS: i64 = 300_000;
/// It need not be if the next complete poll comes this much later.
const WATCHED_MS: i64 = 200_000;

/// By group, the time and the offset of each commit.
type Commits = BTreeMap<Arc<str>, Vec<(i64, i64)>>;

/// What an event has to say.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Owed {
    /// That a group has lost the record at this offset. A process that had seen it behind is named too.
    Loss(Arc<str>, i64, Option<usize>),
    /// That a group which has moved on or vanished since may have lost records.
    Passed(Arc<str>),
    /// That a group had unread records when another client deleted the topic.
    WithTopic(Arc<str>),
    LateTrim,
    /// That records below `minAge` are gone.
    Young,
}

#[derive(Debug)]
struct Debt {
    owed: Owed,
    partition: usize,
    at_ms: i64,
    /// Only this process can know of it.
    process: Option<usize>,
}

/// A complete poll of a topic.
#[derive(Debug, Clone, Copy)]
struct Poll {
    began_ms: i64,
    ended_ms: i64,
    process: usize,
    /// The `minAge` of the topic, if the poll met no fault and no limit cuts into it.
    min_age_ms: Option<i64>,
}

/// The process that emits an event, and what it may believe.
#[derive(Debug, Clone, Copy)]
pub struct Reporter {
    pub process: usize,
    pub leads: bool,
    /// The group whose commits have outdated leader epochs, and so may look truncated.
    pub outdated_group: Option<&'static str>,
    /// Whether a group may count on partitions on which it has no commit.
    pub groups_subscribe: bool,
    /// Records from this time on may have been younger than a `minAge`.
    pub young_from_ms: i64,
}

#[derive(Debug, Default)]
pub struct Reports {
    debts: Vec<Debt>,
    polled: Option<Poll>,
    /// Every complete poll so far.
    polls: Vec<Poll>,
    /// When a purge was last reported: one that readers had passed, and one below `minAge`.
    passed_ms: i64,
    young_ms: i64,
    /// By partition, the commits and the highest log start.
    commits: [Commits; PARTITIONS],
    highest_starts: [i64; PARTITIONS],
    /// The starts of the logs that the topic has now.
    starts: [i64; PARTITIONS],
    /// By partition, the newest timestamp of a record that is gone.
    newest_deleted_ms: [i64; PARTITIONS],
    /// By group, each time at which its commits were removed.
    removed: BTreeMap<Arc<str>, Vec<i64>>,
    /// The groups that were ever required.
    required: BTreeSet<String>,
    /// The group that is ignored, and when that last changed.
    ignored: Option<Arc<str>>,
    ignored_ms: i64,
    /// The groups that were ignored since the last complete poll began. A poll may still go by such a policy.
    pub(super) lately_ignored: BTreeSet<Arc<str>>,
    /// Whether a manager has ever read `onLoss: Allow`, and when it last reported a loss as accepted.
    pub(super) may_accept: bool,
    accepted_ms: i64,
    has_lost_a_topic: bool,
    /// Whether a topic of this name has got its second partition later than its first.
    pub(super) has_grown: bool,
    cut_ms: [i64; PARTITIONS],
    /// By partition, the former commits that a new or a deposed coordinator has served.
    served_stale: [Commits; PARTITIONS],
    has_transactions: bool,
    /// By partition, the offsets of markers.
    markers: [BTreeSet<i64>; PARTITIONS],
    pub(super) repeats: Repeats,
}

impl Owed {
    fn loser(&self) -> Option<&Arc<str>> {
        match self {
            Self::Loss(loser, ..) | Self::Passed(loser) | Self::WithTopic(loser) => Some(loser),
            Self::LateTrim | Self::Young => None,
        }
    }

    fn is_about(&self, group: Option<&Arc<str>>) -> bool {
        group.is_some() && self.loser() == group
    }
}

impl Reports {
    /// The times at which a group has committed on these partitions since `since_ms`; `None` if a coordinator has ever
    /// served a former commit of it, whose end looks like a commit too.
    pub(super) fn commit_times(
        &self,
        group: &str,
        partitions: std::ops::Range<usize>,
        since_ms: i64,
    ) -> Option<BTreeSet<i64>> {
        let commits = self.commits[partitions]
            .iter()
            .filter_map(|commits| commits.get(group))
            .flatten();
        let times = commits
            .map(|(at_ms, _)| *at_ms)
            .filter(|at_ms| *at_ms >= since_ms);
        let was_stale = self.served_stale.iter().any(|served| served.contains_key(group));
        (!was_stale).then(|| times.collect())
    }

    fn owe(&mut self, owed: Owed, partition: usize, process: Option<usize>, at_ms: i64) {
        let is_unreported = owed.loser().is_some_and(|group| is_throwaway(group));
        if is_unreported || owed.is_about(self.ignored.as_ref()) {
            return;
        }
        self.debts.push(Debt {
            owed,
            partition,
            at_ms,
            process,
        });
    }

    pub(super) fn owe_late_trim(&mut self, partition: usize, process: usize, now_ms: i64) {
        self.owe(Owed::LateTrim, partition, Some(process), now_ms);
    }

    /// The limits or `minAge` have changed, which may account for a purge.
    pub(super) fn excuse_young(&mut self) {
        self.debts.retain(|debt| debt.owed != Owed::Young);
        self.polled.iter_mut().for_each(|poll| poll.min_age_ms = None);
    }

    /// No position shows the loss of a group any more. Only a process that has seen it behind can report it
    /// ("Unobserved loss").
    fn pass(&mut self, group: &Arc<str>, is_on: impl Fn(usize) -> bool) {
        self.debts.retain_mut(|debt| match &debt.owed {
            Owed::Loss(loser, _, witness) if loser == group && is_on(debt.partition) => {
                (debt.process, debt.owed) = (*witness, Owed::Passed(Arc::clone(group)));
                debt.process.is_some()
            }
            _ => true,
        });
    }

    pub(super) fn commit(&mut self, group: &Arc<str>, partition: usize, offset: i64, now_ms: i64) {
        self.commits[partition]
            .entry(Arc::clone(group))
            .or_default()
            .push((now_ms, offset));
        self.pass(group, |number| number == partition);
    }

    pub(super) fn remove_group(&mut self, group: &Arc<str>, now_ms: i64) {
        self.pass(group, |_| true);
        self.removed.entry(Arc::clone(group)).or_default().push(now_ms);
    }

    /// An unclean election gives the offsets of a log to other records.
    pub(super) fn cut(&mut self, partition: usize, now_ms: i64) {
        self.debts.retain(|debt| debt.partition != partition);
        self.repeats.forget(|_, number| number == partition);
        (self.cut_ms[partition], self.newest_deleted_ms[partition]) = (now_ms, now_ms);
    }

    /// The last complete poll, unless the log was cut since it began.
    fn poll_of(&self, partition: usize) -> Option<Poll> {
        self.polled.filter(|poll| self.cut_ms[partition] < poll.began_ms)
    }

    /// The records of a log below `start` are about to be deleted.
    pub(super) fn delete(
        &mut self,
        positions: &Positions,
        (partition, log): (usize, &Log),
        start: i64,
        now_ms: i64,
    ) {
        let records = log.between(0, start);
        let poll = self.poll_of(partition);
        // Only a process that has seen a reader before the last offsets can tell them from markers ("Last offsets").
        let last_from = start
            - if self.has_transactions && start == log.end() {
                2
            } else {
                0
            };
        let last = (log.start..start).rfind(|offset| !log.record(*offset).is_marker);
        for (group, position) in positions.0.iter().filter(|(_, position)| !position.is_unknown) {
            let is_unread = |offset: &i64| position.now().has_not_read(log.record(*offset));
            let first = (0..start).find(is_unread);
            let Some((first, last)) = first.zip(last.filter(is_unread)) else {
                continue;
            };
            let witness = poll.filter(|poll| {
                position.uncommitted_until_ms < poll.began_ms
                    && position.is_behind_since(poll.began_ms, log.record(last))
            });
            let owed = Owed::Loss(Arc::clone(group), last, witness.map(|poll| poll.process));
            let has_seen = |poll: &Poll| {
                log.end_at(poll.began_ms) >= first
                    && position.is_behind_since(poll.began_ms, log.record(first))
            };
            if first < last_from {
                self.owe(owed, partition, None, now_ms);
            } else if let Some(poll) = poll.filter(has_seen) {
                self.owe(owed, partition, Some(poll.process), now_ms);
            }
        }
        if let Some((poll, min_age_ms)) = poll.zip(poll.and_then(|poll| poll.min_age_ms)) {
            let mut seen = log.between(0, start.min(log.end_at(poll.began_ms))).iter();
            if seen.any(|record| record.timestamp_ms > now_ms - min_age_ms + STAYS_YOUNG_MS) {
                self.owe(Owed::Young, partition, Some(poll.process), now_ms);
            }
        }
        let newest_ms = records
            .iter()
            .map(|record| record.timestamp_ms)
            .max()
            .unwrap_or(0);
        self.newest_deleted_ms[partition] = newest_ms.max(self.newest_deleted_ms[partition]);
        self.highest_starts[partition] = start.max(self.highest_starts[partition]);
        self.starts[partition] = start;
    }

    /// What a process had seen unread at its last complete poll, it has to report.
    pub(super) fn end_topic(
        &mut self,
        positions: &[Positions],
        logs: &TopicLogs,
        is_ours: bool,
        now_ms: i64,
    ) {
        self.debts.clear();
        self.repeats.forget(|_, _| true);
        (self.markers, self.starts) = Default::default();
        for (partition, (positions, log)) in positions.iter().zip(logs).enumerate() {
            let poll = self.poll_of(partition).filter(|_| !is_ours);
            let seen = poll.and_then(|poll| log.between(0, log.end_at(poll.began_ms)).last());
            for (group, position) in &positions.0 {
                if let Some((poll, seen)) = poll.zip(seen)
                    && position.is_behind_since(poll.began_ms, seen)
                {
                    self.owe(
                        Owed::WithTopic(Arc::clone(group)),
                        partition,
                        Some(poll.process),
                        now_ms,
                    );
                }
                self.removed.entry(Arc::clone(group)).or_default().push(now_ms);
            }
        }
        (self.has_lost_a_topic, self.polled) = (true, None);
    }

    /// A loss is possible only if the group has been at or below its first offset since the last complete poll of the
    /// reporter before `before_ms`. A poll reads positions before logs, so the group may have read on meanwhile.
    fn may_have_lost(&self, loss: &ReaderLoss, reporter: Reporter, before_ms: i64) -> bool {
        let (partition, group) = (loss.partition as usize, loss.reader.as_str());
        let is_earlier = |poll: &&Poll| poll.process == reporter.process && poll.began_ms < before_ms;
        let commits = self.commits[partition].get(group).map_or(&[][..], Vec::as_slice);
        // A poll without the group counts for nothing:
        // 1. A poll sees a stopped group. 2. It commits and is deleted. 3. The next poll cannot tell that from an expiry.
        let has_group = |poll: &&Poll| {
            let mut removals = self.removed.get(group).into_iter().flatten();
            let commit = commits.iter().rfind(|(at_ms, _)| *at_ms < poll.began_ms);
            commit.is_some_and(|(at_ms, _)| !removals.any(|ms| (*at_ms..=poll.ended_ms).contains(ms)))
        };
        let last_seen = self.polls.iter().filter(is_earlier).rfind(has_group);
        let since_ms = last_seen.map_or(0, |poll| poll.began_ms);
        let earlier = commits.partition_point(|(at_ms, _)| *at_ms < since_ms);
        let was_behind = commits[earlier.saturating_sub(1)..]
            .iter()
            .any(|(_, offset)| *offset <= loss.offsets.start);
        // A poll cannot tell a former commit from a reset, so that bounds a position too.
        let mut stale = self.served_stale[partition].get(group).into_iter().flatten();
        let seemed_behind = stale.any(|(at_ms, offset)| *at_ms >= since_ms && *offset <= loss.offsets.start);
        // Then an earlier commit or the log start stands in for its position.
        let was_unknown =
            earlier == 0 || self.cut_ms[partition] > 0 || reporter.outdated_group == Some(group);
        // So it does for a group that still counts after its commits are removed, and may read everything again.
        let may_start_over =
            self.removed.contains_key(group) && (reporter.groups_subscribe || self.required.contains(group));
        // A job stands at the start of an added partition until it commits there.
        let may_not_have_begun =
            self.has_grown && partition == 1 && (earlier == 0 || self.removed.contains_key(group));
        // So does a group with members on any partition.
        let has_not_begun = commits.is_empty() && reporter.groups_subscribe;
        let (markers, start) = (&self.markers[partition], self.highest_starts[partition]);
        let has_record = markers.range(loss.offsets.clone()).count() < loss.records() as usize;
        // A marker that went unseen looks like a record once further ones have come ("Last offsets").
        let looks_like_record = !loss.certain && markers.range(loss.offsets.end..).next().is_some();
        // From a commit below the log start, a skip and a read look alike.
        let was_out_of_range = commits.iter().any(|(_, offset)| *offset < start);
        group != TAIL
            && (has_record || looks_like_record)
            && (loss.is_bound || !loss.certain || markers.range(loss.offsets.clone()).next().is_none())
            && match loss.is_skipped {
                true => was_out_of_range && !loss.certain,
                false => loss.offsets.end <= start,
            }
            && (was_behind
                || may_not_have_begun
                || has_not_begun
                || ((seemed_behind || was_unknown || may_start_over) && !loss.certain))
    }

    fn is_true(&self, kind: EventKind, facts: &EventFacts, reporter: Reporter, now_ms: i64) -> bool {
        let has_committed = |group: &String| {
            self.commits
                .iter()
                .any(|commits| commits.contains_key(group.as_str()))
        };
        match (kind, facts) {
            (EventKind::HeadroomLow, EventFacts::Readers(groups)) => groups.iter().all(|group| group != TAIL),
            (EventKind::ReaderVanished, EventFacts::Readers(groups)) => groups
                .iter()
                .all(|group| self.removed.contains_key(group.as_str())),
            (EventKind::DeletedBehindReader, EventFacts::Readers(groups)) => {
                groups.iter().all(has_committed) && self.highest_starts != [0; PARTITIONS]
            }
            (EventKind::RecordsLost | EventKind::TopicChanged, EventFacts::Losses(losses)) => {
                // Purges are summed up since their last event.
                let before_ms = if kind == EventKind::TopicChanged {
                    self.passed_ms
                } else {
                    now_ms
                };
                losses
                    .iter()
                    .all(|loss| self.may_have_lost(loss, reporter, before_ms))
            }
            (EventKind::RecordsLost, EventFacts::LossesWithTopic(_)) => self.has_lost_a_topic,
            (EventKind::RecordsLost, EventFacts::Records(offsets)) => {
                self.has_lost_a_topic
                    || offsets
                        .keys()
                        .all(|partition| self.cut_ms[*partition as usize] > 0)
            }
            (EventKind::LossAccepted | EventKind::DeletedBehindReader, EventFacts::Topic) => self.may_accept,
            (EventKind::DeletedOutside, _) => self.has_lost_a_topic,
            (EventKind::MinAgeCut, EventFacts::Records(offsets)) => {
                let mut partitions = offsets.keys();
                partitions
                    .all(|partition| self.newest_deleted_ms[*partition as usize] >= reporter.young_from_ms)
            }
            (EventKind::RecordsLost | EventKind::ReaderVanished | EventKind::DeletedBehindReader, _) => false,
            _ => true,
        }
    }
}

impl Debt {
    fn is_paid_by(&self, kind: EventKind, facts: &EventFacts) -> bool {
        let names = |losses: &[ReaderLoss], group: &str, offset: Option<i64>| {
            losses.iter().any(|loss| {
                (loss.reader.as_str(), loss.partition as usize) == (group, self.partition)
                    && offset.is_none_or(|offset| loss.offsets.contains(&offset))
            })
        };
        match (&self.owed, kind, facts) {
            (Owed::Loss(group, offset, _), EventKind::RecordsLost, EventFacts::Losses(losses)) => {
                names(losses, group, Some(*offset))
            }
            (Owed::Passed(group), _, EventFacts::Losses(losses))
            | (Owed::WithTopic(group), _, EventFacts::LossesWithTopic(losses)) => names(losses, group, None),
            (Owed::LateTrim, EventKind::RecordsLost, EventFacts::Records(offsets))
            | (Owed::Young, EventKind::MinAgeCut, EventFacts::Records(offsets)) => {
                offsets.contains_key(&(self.partition as i32))
            }
            _ => false,
        }
    }
}

impl Ledger {
    /// The topic has lost its Topic, so a later report may rest on what is stored, as after a restart.
    pub fn forget_polls(&mut self) {
        self.reports.polls.clear();
    }

    pub fn allow_transactions(&mut self) {
        self.reports.has_transactions = true;
    }

    pub fn add_marker(&mut self, partition: usize, offset: i64) {
        self.reports.markers[partition].insert(offset);
    }

    /// A coordinator answers with an `offset` that is no longer the commit of the group.
    pub fn serve_former_commit(&mut self, group: &Arc<str>, partition: usize, offset: i64, now_ms: i64) {
        let served = self.reports.served_stale[partition].entry(Arc::clone(group));
        served.or_default().push((now_ms, offset));
        // It looks like a reset, after which the group loses the records anew.
        self.reports
            .repeats
            .forget(|name, number| (name, number) == (&**group, partition));
    }

    /// Nothing guards the topic for a while.
    pub fn forgive(&mut self) {
        self.reports.debts.clear();
        self.reports.polled = None;
        self.reports.repeats.forget(|_, _| true);
    }

    /// From now on, polls leave out this group and no other.
    pub fn ignore(&mut self, group: Option<Arc<str>>, now_ms: i64) {
        let reports = &mut self.reports;
        if reports.ignored == group {
            return;
        }
        reports.debts.retain(|debt| !debt.owed.is_about(group.as_ref()));
        if let Some(group) = &group {
            for positions in &mut self.positions {
                positions.ignore(group, now_ms);
            }
            reports.lately_ignored.insert(Arc::clone(group));
            reports.repeats.forget(|name, _| name == &**group);
        }
        (reports.ignored, reports.ignored_ms, reports.polled) = (group, now_ms, None);
    }

    pub fn counts_same_groups_since(&self, since_ms: i64) -> bool {
        self.reports.ignored_ms < since_ms
    }

    /// A write that only `onLoss: Allow` permits has arrived at this time, and an event has to say so.
    pub fn has_reported_acceptance(&self, since_ms: i64) -> Checked {
        match self.reports.accepted_ms >= since_ms {
            true => Ok(()),
            false => Err(Breach::LossNotReported.because("no event reports that it was accepted")),
        }
    }

    pub fn require(&mut self, group: Option<&str>) {
        self.reports.required.extend(group.map(str::to_owned));
    }

    /// The declaration has changed, or the clock of a process has jumped.
    pub fn redeclare(&mut self) {
        self.reports.excuse_young();
    }

    /// Tidemark emits an event. Returns the number of debts that this pays.
    pub fn event(
        &mut self,
        kind: EventKind,
        facts: &EventFacts,
        reporter: Reporter,
        now_ms: i64,
    ) -> Result<usize, super::Violation> {
        let reports = &mut self.reports;
        // A Topic can be deleted before any manager has read its last edit.
        reports.may_accept |= self.deletions.iter().any(|(terms, _)| terms.accepts_loss());
        if !reports.is_true(kind, facts, reporter, now_ms) {
            return Err(Breach::FalseReport.because(format_args!("{kind:?} of {facts:?}")));
        }
        match (kind, facts) {
            (EventKind::RecordsLost, EventFacts::Losses(losses)) if reporter.leads => {
                for loss in losses {
                    reports
                        .repeats
                        .report(loss, reports.starts[loss.partition as usize], now_ms)?;
                }
            }
            (EventKind::TopicChanged, EventFacts::Losses(_)) => reports.passed_ms = now_ms,
            (EventKind::MinAgeCut, EventFacts::Records(_)) => reports.young_ms = now_ms,
            (EventKind::LossAccepted | EventKind::DeletedBehindReader, EventFacts::Topic) => {
                reports.accepted_ms = now_ms
            }
            _ => {}
        }
        let before = reports.debts.len();
        reports.debts.retain(|debt| !debt.is_paid_by(kind, facts));
        Ok(before - reports.debts.len())
    }

    /// A complete poll has ended. It has to have reported all that was lost before.
    pub fn polled(
        &mut self,
        process: usize,
        poll: CompletePoll,
        logs: &TopicLogs,
        min_age_ms: Option<i64>,
    ) -> Checked {
        for (positions, log) in self.positions.iter_mut().zip(logs) {
            positions.polled(poll, log, self.reports.ignored.as_ref());
        }
        let began_ms = poll.began_ms;
        let reports = &mut self.reports;
        reports.repeats.polled(poll);
        reports.lately_ignored = reports.ignored.iter().cloned().collect();
        let before = reports.polled.replace(Poll {
            began_ms,
            ended_ms: poll.ended_ms,
            process,
            min_age_ms,
        });
        reports.polls.extend(reports.polled);
        if before.is_none_or(|before| began_ms - before.began_ms > WATCHED_MS) {
            reports.debts.retain(|debt| debt.owed != Owed::Young);
        }
        reports
            .debts
            .retain(|debt| debt.process.is_none_or(|only| only == process));
        let is_due = |debt: &&Debt| {
            let summed_until_ms = match debt.owed {
                Owed::Passed(_) => reports.passed_ms + SUMMED_MS,
                Owed::Young => reports.young_ms + SUMMED_MS,
                Owed::Loss(..) | Owed::WithTopic(_) | Owed::LateTrim => 0,
            };
            debt.at_ms.max(summed_until_ms) < began_ms
        };
        match reports.debts.iter().find(is_due) {
            Some(debt) => Err(Breach::LossNotReported.because(format_args!("{debt:?}"))),
            None => Ok(()),
        }
    }
}
