//! A restart changes nothing: the second play of a history has further restarts, and is compared with the first after
//! every step.
use std::collections::BTreeSet;

use tidemark_core::contract::InForce;
use tidemark_core::reason::Reason;
use tidemark_resource::conditions::TRIM_ACTIVE;

use super::history::History;
use crate::ledger::{Breach, Violation};

/// What a restart is meant to change. The ledger checks each of these by itself, in both plays.
///
/// Two more differences have no consequence, so [`State`] leaves them out:
/// * `TrimActive` has the reason `TrimWaiting` for one safety margin after a start.
/// * A true condition has the reason `NoReadersKnown` only until the operator has found the engine unreachable. That
///   reason describes the last apply, and nothing but the condition itself stores it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IntendedDifference {
    /// Trim needs the positions of a whole safety margin. They are not stored, so a start begins a new margin.
    TrimMargin,
    /// A consumer without a group counts for ten minutes from a start, because it could not fetch before.
    FetchGrace,
    /// The rate of appends is measured anew, so the check of a size limit expects less. The promise that the change
    /// then makes to readers holds at any rate.
    AppendRate,
    /// No file has the time of a segment's first append, so an idle segment is closed `segment.ms` after its last one.
    IdleRoll,
    /// A clean stop ends the reservation of offsets, so a loss of power leaves no gap before the next append. A
    /// position just beyond the log end is then unknown, and not within a gap.
    NoGap,
    /// When the commits of a job last advanced is not stored, so a start goes by the time of its last commit.
    JobProgress,
    /// How far a reader on probation has ever read is stored only once a pass has found it further back.
    ReadMarks,
}

/// What is compared.
#[derive(Debug, PartialEq)]
struct State<'a> {
    /// The first record and the bytes of each log. Offsets differ with the gaps.
    logs: Vec<(i64, i64)>,
    in_force: Option<&'a InForce>,
    pending_since_ms: Option<i64>,
    deletion_due_ms: Option<i64>,
    /// The type, status and reason of each condition.
    conditions: Vec<[&'a str; 3]>,
}

impl<'a> State<'a> {
    fn new(history: &'a History, is_trim_waiting: bool) -> Self {
        let observed = history.ledger.topic.as_ref().map(|topic| &topic.observed);
        let logs = history.ledger.topic.iter().flat_map(|topic| &topic.logs);
        let partitions = logs.zip(observed.into_iter().flat_map(|topic| &topic.partitions));
        let conditions = conditions(history).filter(|[kind, ..]| !(is_trim_waiting && *kind == TRIM_ACTIVE));
        let conditions = conditions.map(|[kind, status, reason]| {
            let is_of_last_apply = status == "True" && reason == Reason::NoReadersKnown.as_str();
            [
                kind,
                status,
                if is_of_last_apply {
                    Reason::Applied.as_str()
                } else {
                    reason
                },
            ]
        });
        Self {
            logs: partitions.map(|(log, one)| (log.start, one.size_bytes)).collect(),
            in_force: observed.map(|topic| &topic.in_force),
            pending_since_ms: observed.and_then(|topic| Some(topic.pending.as_ref()?.since_ms)),
            deletion_due_ms: observed.and_then(|topic| topic.deletion_due_ms),
            conditions: conditions.collect(),
        }
    }
}

fn conditions(history: &History) -> impl Iterator<Item = [&str; 3]> {
    let status = history
        .resource
        .as_ref()
        .and_then(|resource| resource.topic.status.as_ref());
    let conditions = status
        .and_then(|status| status.conditions.as_ref())
        .into_iter()
        .flatten();
    conditions.map(|one| [one.kind.as_str(), one.status.as_str(), one.reason.as_str()])
}

/// Compares the plays after a step. They may differ only where their ledgers do, in what an intended difference
/// depends on; that ends the comparison.
pub(super) fn compare(
    plain: &mut History,
    restarted: &mut History,
) -> Result<Option<IntendedDifference>, Violation> {
    let intended = plain
        .ledger
        .take_volatile()
        .difference(&restarted.ledger.take_volatile());
    let is_trim_waiting = conditions(restarted).any(|[.., reason]| reason == Reason::TrimWaiting.as_str());
    let (expected, found) = (
        State::new(plain, is_trim_waiting),
        State::new(restarted, is_trim_waiting),
    );
    if expected == found {
        return Ok(None);
    }
    let detail = || format!("without the restarts {expected:?}, with them {found:?}");
    intended
        .map(Some)
        .ok_or_else(|| Breach::ChangedByRestart.because(detail()))
}

/// What the engine's decisions during one step have depended on, and a restart does not keep.
#[derive(Debug, Default)]
pub(super) struct Volatile {
    /// The starts since `trim` was edited, if the safety margin of a pass has reached back to the last of them.
    pub starts_within_trim_margin: u32,
    /// Whether trim has left records for the next pass, because their reader had moved just after an earlier look.
    pub has_overlooked_position: bool,
    /// Each time and partition at which the consumer without a group has counted.
    pub fetches: BTreeSet<(i64, usize)>,
    /// Whether a log has been growing while a size limit was in force or pending.
    pub has_append_rate: bool,
    /// Whether the safety margin of a reader has depended on what the engine had seen of its commits.
    pub has_doubtful_job: bool,
    /// Whether a reader on probation is further back than it has been.
    pub has_rewound_reader: bool,
    /// The partitions and offsets at which a pass has closed an idle segment, also in earlier steps.
    pub idle_rolls: BTreeSet<(usize, i64)>,
    /// Whether a pending `segment.ms` would close an idle segment that expires within the safety margin.
    pub has_pending_idle_roll: bool,
    /// The partitions and records after which a loss of power has left a gap, also in earlier steps.
    pub gaps: BTreeSet<(usize, i64)>,
}

impl Volatile {
    fn difference(&self, other: &Self) -> Option<IntendedDifference> {
        let causes = [
            (self.fetches != other.fetches, IntendedDifference::FetchGrace),
            (self.has_append_rate, IntendedDifference::AppendRate),
            (
                self.starts_within_trim_margin != other.starts_within_trim_margin
                    || self.has_overlooked_position != other.has_overlooked_position,
                IntendedDifference::TrimMargin,
            ),
            (
                self.idle_rolls != other.idle_rolls
                    || self.has_pending_idle_roll
                    || other.has_pending_idle_roll,
                IntendedDifference::IdleRoll,
            ),
            (self.gaps != other.gaps, IntendedDifference::NoGap),
            (self.has_doubtful_job, IntendedDifference::JobProgress),
            (self.has_rewound_reader, IntendedDifference::ReadMarks),
        ];
        causes
            .into_iter()
            .find_map(|(applies, cause)| applies.then_some(cause))
    }
}
