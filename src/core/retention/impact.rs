//! The check of a change: which readers would lose which records.
//!
//! A change is checked on all partitions at once. It is blocked where a reader has not read a data record
//! that the change deletes earlier than the settings in force (see [`ProjectedPartition`]). Transaction
//! markers are not data. Records below the log start are lost already: they are reported, and never block a
//! change.
//!
//! A reader that has stopped is checked against a projection of its own, which looks a day ahead.
//!
//! Two rules look beyond any headroom. A declared reader from the start blocks every lowering and the deletion,
//! and the first limit on records that were kept for ever counts for `whenNone`, however young they are.
//!
//! The cost is one comparison for each pair of partition and reader. The log is searched for its last data
//! record only on partitions where the slowest reader blocks the change.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use super::blockers::{Blockers, find_blockers};
use super::effect::effect;
use super::hints::Hints;
use super::losses::{AtRisk, Losses};
use super::projected_partition::{ProjectedPartition, Proposed, ReleaseConditions, ShortStop};
use super::readers::{Counted, CountedPosition, PositionState, Reader};
use super::rules::Rules;
use crate::contract::{IgnoredReader, LoweringEffect, PartitionVerdict, ReaderKind, ReadersPolicy};

/// Answers, for a partition, the offset of the last data record within a range of offsets that is not empty;
/// `None` where it holds transaction markers and gaps only.
pub type LastData<'a> = dyn FnMut(i32, Range<i64>) -> Option<i64> + 'a;

/// Records that a reader had lost before the change, to whatever moved the log start past it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlreadyLost {
    pub kind: ReaderKind,
    /// Group id, or client id and address.
    pub name: Arc<str>,
    pub partition: i32,
    /// Its position, below the log start.
    pub position: i64,
    /// Records between the two, as a span of offsets.
    pub records: i64,
}

/// A partition on which a reader blocks the change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BlockedPartition {
    pub partition: i32,
    /// The first offset that the slowest reader has not read; the log start where its position is unknown.
    pub slowest: i64,
    /// The first unread offset of the stopped readers, if the change would cost one of them a record within its safety margin.
    pub slowest_stopped: Option<i64>,
    /// The position that every reader must reach.
    pub safe_at: i64,
    /// What else can release it.
    pub release: ReleaseConditions,
    /// The least position that is unknown because it lies beyond the log end.
    pub beyond_end: Option<i64>,
}

/// What a change does to the readers of a topic. The rule on readers decides by it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Impact {
    /// The topic; empty where the caller has not named it with [`Self::on`].
    pub topic: String,
    /// The settings in force and what is proposed, on the partition that decided.
    pub change: Option<(Rules, Proposed)>,
    /// Whether records go of a topic that has no lasting reader.
    pub lacks_reader: bool,
    /// Whether the safe part of the change is known, which [`clamp`](super::clamp()) finds for each of [`Self::blocked`].
    pub can_clamp: bool,
    /// Whether anything is taken sooner than under the settings in force, on any partition.
    pub lowering: bool,
    pub readers_checked: usize,
    /// Readers left out by name, with the reason given.
    pub ignored: Vec<IgnoredReader>,
    /// Partitions whose log start moves, or that a reader at risk is on.
    pub partitions: Vec<PartitionVerdict>,
    /// Partitions on which readers block the change; where no reader is known and `whenNone` refuses, all
    /// that lose data.
    pub blocked: Vec<BlockedPartition>,
    /// The readers at risk with most to lose, most first: as many as are listed.
    pub at_risk: Vec<AtRisk>,
    pub losses: Losses,
    /// The losses of the readers that are left out by name.
    pub ignored_losses: Losses,
    pub any_unknown: bool,
    /// What readers had lost before.
    pub already_lost: Vec<AlreadyLost>,
    /// Whether a `retention.ms` is a thousandth of the one in force, as if seconds were meant.
    pub looks_like_seconds: bool,
    /// The partition with a changed size limit on which most bytes were taken to arrive within the
    /// headroom, and how many.
    pub arrivals: Option<(i32, i64)>,
    /// The partition on which a reader at the log end may stop for the shortest time, where that is less than
    /// the headroom.
    pub short_stop: Option<(i32, ShortStop)>,
    /// Partitions that lose records and have no reader, unless the topic lacks one and nobody loses a record.
    pub without_reader: Vec<i32>,
    /// Whether readers block the change only because they have more unread than the size limit.
    pub exceeds_size_limit: bool,
    /// What it deletes, if it lowers a limit.
    pub effect: Option<LoweringEffect>,
}

/// Checks a change on all partitions of a topic against all its readers.
pub fn check_readers(
    projections: &[ProjectedPartition],
    readers: &[Reader],
    policy: &ReadersPolicy,
    last_data: &mut LastData<'_>,
) -> Impact {
    let mut counted = Counted::select(readers, policy);
    add_readers_from_start(&mut counted, projections, policy);
    let (slowest, already_lost) = slowest_positions(projections, &counted);
    let Blockers {
        blocked,
        mut losses,
        worst,
        any_unknown,
        without_readers,
        can_clamp,
        ..
    } = find_blockers(projections, &slowest, &counted, policy, last_data);
    losses.hints = Hints::find(&losses, &counted, policy);
    losses.are_all_gone = counted.are_all_gone();
    let worst = worst.into_list();
    let deciding = worst.first().map(|risk| risk.partition);
    let change = projections
        .iter()
        .find(|projection| Some(projection.partition) == deciding)
        .or_else(|| {
            projections
                .iter()
                .find(|projection| projection.proposed != Proposed::Rules(projection.in_force))
        });
    let without_reader = match without_readers && losses.is_empty() {
        true => Vec::new(),
        false => partitions_without_reader(projections, &slowest, last_data),
    };
    Impact {
        without_reader,
        exceeds_size_limit: false,
        effect: effect(projections),
        topic: String::new(),
        change: change.map(|projection| (projection.in_force, projection.proposed)),
        lacks_reader: without_readers,
        can_clamp,
        lowering: projections.iter().any(ProjectedPartition::is_lowering),
        readers_checked: counted.len(),
        ignored: ignored_readers(&counted, policy),
        ignored_losses: ignored_losses(projections, &counted, policy, last_data),
        partitions: partition_verdicts(projections),
        blocked,
        at_risk: worst,
        losses,
        any_unknown,
        already_lost,
        looks_like_seconds: projections.iter().any(|projection| projection.looks_like_seconds),
        arrivals: projections
            .iter()
            .filter(|projection| projection.is_lowering() && projection.arrivals_bytes > 0)
            .filter(|projection| {
                let old = projection.in_force.size_limit_bytes();
                matches!(projection.proposed, Proposed::Rules(new) if new.size_limit_bytes() != old)
            })
            .map(|projection| (projection.partition, projection.arrivals_bytes))
            .max_by_key(|(_, bytes)| *bytes),
        short_stop: projections
            .iter()
            .filter_map(|projection| Some((projection.partition, projection.short_stop?)))
            .min_by_key(|(_, stop)| stop.ms),
    }
}

/// The policy is all that is needed to know these readers, so they count also where the caller has left them out.
fn add_readers_from_start(
    counted: &mut Counted<'_>,
    projections: &[ProjectedPartition],
    policy: &ReadersPolicy,
) {
    for declared in policy.readers_from_start() {
        let is_it = |reader: &Reader| reader.kind == ReaderKind::Declared && *reader.name == *declared.name;
        let last = projections.iter().map(|projection| projection.partition).max();
        let positions = (0..=last.unwrap_or(0)).map(|_| PositionState::Assigned);
        counted.readers.retain(|(reader, _)| !is_it(reader));
        counted
            .readers
            .push((Cow::Owned(Reader::declared(&declared.name, positions)), false));
    }
}

/// The first offset that the slowest reader of each partition has not read, and what readers have lost.
fn slowest_positions(
    projections: &[ProjectedPartition],
    counted: &Counted<'_>,
) -> (Vec<Option<i64>>, Vec<AlreadyLost>) {
    let mut already_lost = Vec::new();
    let mut slowest: Vec<Option<i64>> = vec![None; projections.len()];
    for (reader, required) in counted.all() {
        for (projection, slowest) in projections.iter().zip(&mut slowest) {
            let state = reader.position(projection.partition).state;
            let Some(counted_position) = CountedPosition::of(state, required, projection.log_end) else {
                continue;
            };
            if let CountedPosition::At(position) = counted_position
                && position < projection.log_start
            {
                already_lost.push(AlreadyLost {
                    kind: reader.kind,
                    name: Arc::clone(&reader.name),
                    partition: projection.partition,
                    position,
                    records: projection.log_start.saturating_sub(position),
                });
            }
            let next = counted_position.next_offset(projection.log_start);
            *slowest = Some(slowest.map_or(next, |slowest| slowest.min(next)));
        }
    }
    (slowest, already_lost)
}

fn partitions_without_reader(
    projections: &[ProjectedPartition],
    slowest: &[Option<i64>],
    last_data: &mut LastData<'_>,
) -> Vec<i32> {
    let mut loses_data = |projection: &ProjectedPartition| {
        projection
            .taken
            .iter()
            .any(|taken| last_data(projection.partition, taken.clone()).is_some())
    };
    projections
        .iter()
        .zip(slowest)
        .filter(|(projection, slowest)| slowest.is_none() && loses_data(projection))
        .map(|(projection, _)| projection.partition)
        .collect()
}

fn ignored_readers(counted: &Counted<'_>, policy: &ReadersPolicy) -> Vec<IgnoredReader> {
    counted
        .ignored
        .iter()
        .map(|(reader, pattern)| IgnoredReader {
            group: reader.name.to_string(),
            reason: policy
                .ignored
                .get(*pattern)
                .map(|by| by.reason.clone())
                .unwrap_or_default(),
        })
        .collect()
}

/// What the readers that are ignored would lose.
fn ignored_losses(
    projections: &[ProjectedPartition],
    counted: &Counted<'_>,
    policy: &ReadersPolicy,
    last_data: &mut LastData<'_>,
) -> Losses {
    if counted.ignored.is_empty() || !projections.iter().any(ProjectedPartition::is_lowering) {
        return Losses::default();
    }
    let policy = ReadersPolicy {
        commit_last_read: policy.commit_last_read.clone(),
        ..ReadersPolicy::default()
    };
    let readers = Vec::from_iter(counted.ignored.iter().map(|(reader, _)| Reader::clone(reader)));
    let counted = Counted::select(&readers, &policy);
    let (slowest, _) = slowest_positions(projections, &counted);
    find_blockers(projections, &slowest, &counted, &policy, last_data).losses
}

fn partition_verdicts(projections: &[ProjectedPartition]) -> Vec<PartitionVerdict> {
    projections
        .iter()
        .filter(|projection| projection.is_lowering() || projection.start_proposed != projection.log_start)
        .map(|projection| PartitionVerdict {
            partition: projection.partition,
            log_start: projection.log_start,
            would_be_start_in_force: projection.start_in_force,
            would_be_start: projection.start_proposed,
            would_be_start_at_least: projection
                .certain_to
                .map(|offset| offset.min(projection.start_proposed)),
            bytes_freed: projection.bytes_freed,
            exact: projection.certain_to.is_none(),
        })
        .collect()
}

impl Impact {
    /// This impact, with the name of the topic for its messages.
    pub fn on(mut self, topic: &str) -> Self {
        topic.clone_into(&mut self.topic);
        self
    }
}

#[cfg(test)]
mod tests;
