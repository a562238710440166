//! A group that has read a transaction often commits the offset of its marker. If retention deletes that marker while the
//! group has stopped, its commit is out of range at its next start, and `auto.offset.reset=latest` skips every record
//! that has come since.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{OnLoss, ReaderKind, Warning};
use tidemark_core::decision::{Facts, UnknownFact};
use tidemark_core::reason::Reason;
use tidemark_core::retention::{Activities, Activity, CountedReader, Membership, PositionState, Reading};
use tidemark_core::text;
use tidemark_kafka_client::ClusterClient;

use super::facts::{CheckedPartition, ObservedChange};
use super::next_batches::next_batches;
use super::partition_logs::ObservedLog;
use super::plan::CheckedChange;
use super::probe::PartitionProbe;
use super::prover::Prover;
use super::topic::TopicCheck;
use super::unread::NextBatch;
use crate::error::PlanError;
use crate::observe::aborted::MARKER_BYTES;
use crate::observe::fetch_limit::FetchLimit;

/// The positions of one partition that are fetched, the slowest first.
const MAX_POSITIONS: usize = 16;
/// The groups whose next records on the other partitions are fetched, with one request to each broker.
const MAX_UNDECIDED: usize = 4;
/// The most partitions in one message. The next verdict names the rest.
const MAX_NAMED: usize = 100;

/// A commit that the change may put below the log start, although it deletes no unread record. Its group is not known
/// to run on that partition.
#[derive(Debug, Clone)]
pub struct StrandedCommit {
    group: Arc<str>,
    /// Whether this partition shows that the group has stopped.
    has_stopped: bool,
    partition: i32,
    /// The commit that lies after the markers.
    commit: i64,
}

/// Whether a group that may have members, or never has any, has stopped before this batch. Without a record to read, it
/// looks the same as a group that runs.
fn has_stopped_before(activity: Activity, next: NextBatch, now_ms: i64) -> bool {
    match next {
        NextBatch::Nothing => false,
        NextBatch::Data { max_timestamp, .. } => {
            activity.has_stopped(|| Some(now_ms.saturating_sub(max_timestamp)))
        }
        NextBatch::Unknown => activity.has_stopped(|| None),
    }
}

impl ObservedChange<'_> {
    /// Finds such commits on one partition. `prover` and `log` have the safety margin of a stopped reader.
    ///
    /// # Errors
    /// When the leader does not answer.
    pub(super) async fn stranded_commits<C: ClusterClient>(
        &self,
        counted: &[CountedReader],
        activities: &Activities,
        (prover, log): (&Prover, &ObservedLog),
        probe: &mut PartitionProbe<'_, C>,
    ) -> Result<Vec<StrandedCommit>, PlanError> {
        if self.policy.on_loss == OnLoss::Allow || matches!(self.change, CheckedChange::Made(_)) {
            return Ok(Vec::new());
        }
        let (partition, at_risk) = (
            log.bounds.partition,
            log.bounds.log_start..markers_go_below(prover, log),
        );
        // Such a group is checked where it may have skipped records, and has its commit elsewhere.
        let is_rewound = |group: &str| self.state.has_skipped(self.topic, group, partition);
        let groups = counted.iter().filter_map(|counted| {
            let reader = &counted.reader;
            let PositionState::At(next) = reader.position(partition).state else {
                return None;
            };
            (reader.kind == ReaderKind::Group && at_risk.contains(&next) && !is_rewound(&reader.name))
                .then(|| (next, &reader.name, activities.of(counted)(partition)))
        });
        let groups = groups.filter(|(.., activity)| *activity != Activity::Running);
        let mut groups = Vec::from_iter(groups);
        groups.sort_by_key(|(next, ..)| *next);
        let (mut stranded, mut fetches) = (Vec::new(), 0);
        // The end of the markers that were fetched last, and the batch after them.
        let (mut end, mut batch) = (-1, NextBatch::Unknown);
        for (next, group, activity) in groups {
            let has_left =
                self.state.groups.membership(ReaderKind::Group, group, self.topic) == Membership::Left;
            if next > end {
                // A group that has read a young record keeps up.
                let keeps_up = !has_left && !has_stopped_before(activity, batch, prover.now_ms);
                if keeps_up || fetches == MAX_POSITIONS {
                    continue;
                }
                fetches += 1;
                (end, batch) = (probe.end_of_markers(next).await?, probe.peek(next).await?);
            }
            stranded.extend((end > next).then(|| StrandedCommit {
                group: Arc::clone(group),
                has_stopped: has_left || has_stopped_before(activity, batch, prover.now_ms),
                partition,
                commit: Reading::named(ReaderKind::Group, group, self.policy).commit_for(end),
            }));
        }
        Ok(stranded)
    }
}

impl<C: ClusterClient> TopicCheck<'_, C> {
    /// Has the first stopped group with such a commit block the change, with the command that ends that. A job that may be
    /// running idle is only named.
    ///
    /// # Errors
    /// When a leader does not answer.
    pub(super) async fn add_stranded(
        &self,
        counted: &[CountedReader],
        activities: &Activities,
        partitions: &[CheckedPartition<'_>],
        facts: &mut Facts,
    ) -> Result<(), PlanError> {
        let stranded = Vec::from_iter(partitions.iter().flat_map(|checked| &checked.stranded));
        let mut stopped = stranded.iter().find(|one| one.has_stopped).map(|one| &one.group);
        let undecided = BTreeSet::from_iter(stranded.iter().map(|one| &one.group));
        for &group in undecided.iter().take(MAX_UNDECIDED) {
            if stopped.is_none()
                && self
                    .has_stopped_elsewhere(counted, activities, partitions, group)
                    .await?
            {
                stopped = Some(group);
            }
        }
        let ObservedChange { state, topic, .. } = *self.observed;
        let lines = |group: &str| {
            let of_group = stranded.iter().filter(|one| *one.group == *group).take(MAX_NAMED);
            String::from_iter(of_group.map(|one| format!(" {topic},{},{}", one.partition, one.commit)))
        };
        let Some(group) = stopped else {
            let is_job = |group: &&Arc<str>| {
                state.groups.membership(ReaderKind::Group, group, topic) == Membership::Job
            };
            let jobs = undecided.into_iter().filter(is_job).take(MAX_UNDECIDED);
            facts
                .readers
                .remarks
                .warnings
                .extend(jobs.map(|group| Warning::CommitAtMarker {
                    group: group.to_string(),
                    lines: lines(group),
                }));
            return Ok(());
        };
        let lines = lines(group);
        let why = format!(
            "group {} has stopped, and has committed the offset of a transaction's marker that the change would \
             delete; its consumers could then skip unread records. Start it, or move its offsets past the markers, each a \
             line of a file for kafka-consumer-groups.sh --group {} --reset-offsets --execute --from-file:{lines}",
            text::name(group),
            text::shell_word(group)
        );
        facts.unknown.push(UnknownFact::Because(Reason::SlowReader, why));
        Ok(())
    }

    /// Whether a group has stopped before a record of a partition on which its commit is safe.
    async fn has_stopped_elsewhere(
        &self,
        counted: &[CountedReader],
        activities: &Activities,
        partitions: &[CheckedPartition<'_>],
        group: &str,
    ) -> Result<bool, PlanError> {
        let Some(reader) = counted.iter().find(|one| one.is_named(ReaderKind::Group, group)) else {
            return Ok(false);
        };
        let activity = activities.of(reader);
        let others = partitions
            .iter()
            .filter(|checked| checked.stranded.iter().all(|one| *one.group != *group));
        let unread = Vec::from_iter(others.filter_map(|checked| {
            let bounds = checked.log.bounds;
            let position = reader.counted_position(bounds.partition, bounds.high_watermark)?;
            let offsets = position.next_offset(bounds.log_start)..bounds.high_watermark;
            (!offsets.is_empty() && activity(bounds.partition) != Activity::Running)
                .then(|| (self.key(bounds.partition), offsets))
        }));
        let mut found = next_batches(&FetchLimit::patient(self.client), unread.clone()).await;
        for (key, _) in unread {
            let next = found.remove(&key).unwrap_or(Ok(NextBatch::Unknown));
            let next = next.map_err(|error| PlanError::Topic(key.to_string(), error))?;
            if has_stopped_before(activity(key.partition), next, self.now_ms) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// The offset below which the change may delete a marker whose reader has proofs for all its records. Those proofs
/// cover the size rule, unless there is no record to prove anything of.
fn markers_go_below(prover: &Prover, log: &ObservedLog) -> i64 {
    let (change, bounds) = (prover.change.on(log), &log.bounds);
    let is_tiny = |limit: i64| limit <= bounds.arrivals_bytes.saturating_add(MARKER_BYTES.into());
    if change.size && change.limits.size_limit_bytes.is_some_and(is_tiny) {
        bounds.high_watermark
    } else if change.age && prover.reader_check().oldest_kept_ms().is_some() {
        bounds
            .first_kept
            .unwrap_or(bounds.high_watermark)
            .min(bounds.high_watermark)
    } else {
        bounds.log_start
    }
}
