//! The check of the readers that have stopped: the same proofs, for their longer safety margin.
//!
//! It costs one more search by time for each broker. One proof at the slowest stopped reader settles a partition.
mod unwatched;

use std::collections::BTreeSet;

use tidemark_core::retention::{Activities, Activity, CheckPeriod, CountedReader, IdleReader};
use tidemark_kafka_client::{Answers, ClusterClient, ListedOffset, OffsetAt, TopicPartition};

use super::partition::{PartitionCheck, PartitionOutcome};
use super::partition_logs::offsets;
use super::plan::CheckedChange;
use super::probe::{FetchBudget, PartitionProbe};
use super::prover::Prover;
use super::topic::TopicCheck;
use super::unread::NextBatch;
use crate::error::PlanError;

/// The readers of one partition whose next record is fetched for its age, the slowest first. The first that has stopped
/// blocks the change; the others only complete the verdict.
const MAX_UNSEEN: usize = 4;
/// Bytes that are fetched for the figures of the stopped readers of one partition.
const FIGURES_BYTES: i64 = 1 << 20;

/// What the checks of all partitions share.
#[derive(Debug)]
pub(super) struct StoppedCheck<'a> {
    pub prover: Prover,
    counted: &'a [CountedReader],
    activities: &'a Activities,
    /// The first record of each partition that the new `retention.ms` keeps for their safety margin.
    pub first_kept: Answers<TopicPartition, Option<ListedOffset>>,
}

/// The stopped readers of a partition, if one of them may lose a record.
#[derive(Debug, Clone)]
pub struct StoppedOutcome<'a> {
    pub readers: Vec<IdleReader<'a>>,
    pub outcome: PartitionOutcome,
}

impl<C: ClusterClient> TopicCheck<'_, C> {
    /// `None` if every reader has the safety margin of `prover`.
    pub(super) async fn stopped_check<'a>(
        &self,
        prover: &Prover,
        counted: &'a [CountedReader],
        activities: &'a Activities,
    ) -> Option<StoppedCheck<'a>> {
        let observed = self.observed;
        // The verification of a change only looks for a reader that has moved back since the check.
        if prover.change.deletion || matches!(observed.change, CheckedChange::Made(_)) {
            return None;
        }
        let (now_ms, headroom_ms) = (prover.now_ms, prover.headroom_ms);
        let headroom_ms = CheckPeriod { now_ms, headroom_ms }
            .for_stopped(observed.policy)?
            .headroom_ms;
        let prover = Prover {
            headroom_ms,
            ..*prover
        };
        let behind = observed
            .state
            .logs_of(observed.topic)
            .into_iter()
            .filter(|(partition, log)| {
                !activities
                    .idle_on(counted, *partition, log.log_start..log.high_watermark)
                    .is_empty()
            });
        let behind = Vec::from_iter(behind.map(|(partition, _)| self.key(partition)));
        if behind.is_empty() {
            return None;
        }
        let cutoff = prover.reader_check().oldest_kept_ms().map(OffsetAt::Time);
        Some(StoppedCheck {
            first_kept: offsets(self.client, &behind, cutoff).await,
            prover,
            counted,
            activities,
        })
    }
}

impl<'a> StoppedCheck<'a> {
    /// Checks one partition with what `probe` has fetched for all readers, and adds to that.
    ///
    /// # Errors
    /// When the leader does not answer.
    pub async fn run<C: ClusterClient>(
        &self,
        key: &TopicPartition,
        probe: &mut PartitionProbe<'_, C>,
        budget: FetchBudget,
    ) -> Result<Option<StoppedOutcome<'a>>, PlanError> {
        let bounds = probe.log.bounds;
        let idle = self.activities.idle_on(
            self.counted,
            bounds.partition,
            bounds.log_start..bounds.high_watermark,
        );
        if idle.is_empty() {
            return Ok(None);
        }
        let log = self.log(key, probe.log)?;
        let mut check = PartitionCheck {
            probe: probe.lend(&log, budget),
            prover: &self.prover,
            positions: BTreeSet::new(),
            figures_bytes: FIGURES_BYTES,
            estimates: false,
            is_certain: false,
        };
        let checked = self.check(&mut check, idle).await;
        probe.take_back(check.probe);
        checked
    }

    async fn check<C: ClusterClient>(
        &self,
        check: &mut PartitionCheck<'_, C>,
        idle: Vec<IdleReader<'a>>,
    ) -> Result<Option<StoppedOutcome<'a>>, PlanError> {
        let (mut readers, mut unseen) = (Vec::new(), 0);
        for one in idle {
            // Such a proof needs no record, and holds for all later positions too.
            if readers.is_empty() && check.is_safe_without_fetch(one.next) {
                return Ok(None);
            }
            let mut age_ms = None;
            if one.activity == Activity::Unseen {
                unseen += 1;
                if unseen > MAX_UNSEEN {
                    continue;
                }
                match check.probe.peek(one.next).await? {
                    NextBatch::Nothing => continue,
                    NextBatch::Data { max_timestamp, .. } => {
                        age_ms = Some(self.prover.now_ms.saturating_sub(max_timestamp))
                    }
                    NextBatch::Unknown => {}
                }
            }
            readers.extend(one.activity.has_stopped(|| age_ms).then_some(one));
        }
        check.positions = readers.iter().map(|one| one.next).collect();
        if readers.is_empty() {
            return Ok(None);
        }
        let mut outcome = check.run().await?;
        if outcome.slowest.is_ok() {
            return Ok(None);
        }
        outcome.time_left = check.time_left().await?;
        Ok(Some(StoppedOutcome { readers, outcome }))
    }
}
