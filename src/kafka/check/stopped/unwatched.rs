//! A lowering that no manager will watch. Nothing takes it back for a job that runs each night, so a group without members
//! keeps its longer safety margin also at the end of the log, for the records that are yet to come.
use tidemark_core::contract::SafeLimit;
use tidemark_core::decision::{AbsentGroup, ReaderFacts};
use tidemark_core::keys::{RETENTION_BYTES, RETENTION_MS};
use tidemark_core::retention::{
    Activities, Activity, CheckPeriod, CountedReader, MAX_PAUSE_MS, Membership, is_lower,
};
use tidemark_kafka_client::ClusterClient;

use crate::check::facts::CheckedPartition;
use crate::check::plan::CheckedChange;
use crate::check::prover::Prover;
use crate::check::topic::TopicCheck;
use crate::error::PlanError;
use crate::observe::activity::{QUIET_MS, is_quiet_when_empty};

impl<C: ClusterClient> TopicCheck<'_, C> {
    /// Adds the first such group to `facts`, with the limits that would leave it its margin.
    ///
    /// # Errors
    /// When a leader does not answer.
    pub(in crate::check) async fn add_absent_group(
        &self,
        prover: &Prover,
        (counted, activities): (&[CountedReader], &Activities),
        partitions: &[CheckedPartition<'_>],
        facts: &mut ReaderFacts,
    ) -> Result<(), PlanError> {
        let (observed, now_ms, headroom_ms) = (self.observed, prover.now_ms, prover.headroom_ms);
        let is_unwatched =
            observed.policy.is_unwatched && matches!(observed.change, CheckedChange::Proposed(_));
        let period = CheckPeriod { now_ms, headroom_ms }.for_stopped(observed.policy);
        let Some(period) = period.filter(|_| is_unwatched) else {
            return Ok(());
        };
        let absent = counted
            .iter()
            .filter_map(|one| self.if_absent(one, activities, partitions));
        let Some(group) = absent.min_by_key(|group| group.is_job) else {
            return Ok(());
        };
        let needed = self.limits_for(period.headroom_ms, partitions);
        if needed.is_empty() || self.is_quiet(partitions).await? {
            return Ok(());
        }
        // Records that have just arrived show whether a job runs, and the check of stopped readers goes by them.
        if group.is_job && self.has_record_within(MAX_PAUSE_MS, partitions).await? {
            return Ok(());
        }
        facts.absent = Some(group);
        // Without a value for the unread records, no value is known to be safe.
        if facts.impact.losses.is_empty() || !facts.lowest_safe.is_empty() {
            for limit in needed {
                match facts.lowest_safe.iter_mut().find(|one| one.key == limit.key) {
                    Some(known) => known.value = known.value.max(limit.value),
                    None => facts.lowest_safe.push(limit),
                }
            }
        }
        Ok(())
    }

    /// The reader, if it is a group without members that was not seen to advance.
    fn if_absent(
        &self,
        counted: &CountedReader,
        activities: &Activities,
        partitions: &[CheckedPartition<'_>],
    ) -> Option<AbsentGroup> {
        let (observed, reader, activity) = (self.observed, &counted.reader, activities.of(counted));
        let mut all = partitions.iter().map(|one| activity(one.log.bounds.partition));
        let membership = (observed.state.groups).membership(reader.kind, &reader.name, observed.topic);
        // A group leaves all partitions together.
        let has_left = reader.kind.is_group() && activity(0) == Activity::Stopped;
        let is_job = membership == Membership::Job && all.all(|one| one == Activity::Unseen);
        (has_left || is_job).then(|| AbsentGroup {
            kind: reader.kind,
            name: reader.name.to_string(),
            is_job: !has_left,
        })
    }

    /// For each limit that is lowered too far, the least value that keeps a new record for `margin_ms`, or for as long as
    /// the value in force does.
    fn limits_for(&self, margin_ms: i64, partitions: &[CheckedPartition<'_>]) -> Vec<SafeLimit> {
        let (mut age_ms, mut bytes) = (None, None);
        for (before, after) in self.observed.brokers {
            let (before, after) = (before.rules, after.rules);
            let kept_ms = before.age_limit_ms().map_or(margin_ms, |ms| ms.min(margin_ms));
            age_ms = age_ms.max(is_lower(after.age_limit_ms(), Some(kept_ms)).then_some(kept_ms));
            let limit = after.size_limit_bytes().unwrap_or(i64::MAX);
            let growths = partitions.iter().map(|checked| checked.log.growth);
            let grown = growths
                .map(|growth| growth.bytes_against(limit, margin_ms))
                .max()
                .unwrap_or(0);
            let kept = before.size_limit_bytes().map_or(grown, |limit| limit.min(grown));
            bytes = bytes.max(is_lower(after.size_limit_bytes(), Some(kept)).then_some(kept));
        }
        let limits = [(RETENTION_MS, age_ms), (RETENTION_BYTES, bytes)].into_iter();
        let limits = limits.filter_map(|(key, value)| {
            Some(SafeLimit {
                key: key.to_owned(),
                partition: None,
                value: value?,
            })
        });
        limits.collect()
    }

    /// Whether no partition has had a record for [`QUIET_MS`].
    async fn is_quiet(&self, partitions: &[CheckedPartition<'_>]) -> Result<bool, PlanError> {
        let brokers = self.observed.brokers.iter();
        let age_limit_ms = brokers
            .filter_map(|(before, _)| before.rules.age_limit_ms())
            .min();
        let may_have_had_records = partitions.iter().map(|one| one.log.bounds).any(|bounds| {
            bounds.log_start >= bounds.high_watermark
                && !is_quiet_when_empty(bounds.high_watermark, age_limit_ms)
        });
        Ok(!may_have_had_records && !self.has_record_within(QUIET_MS, partitions).await?)
    }

    /// Whether a partition has a record that is at most so old, ms.
    async fn has_record_within(
        &self,
        ms: i64,
        partitions: &[CheckedPartition<'_>],
    ) -> Result<bool, PlanError> {
        let logs = partitions.iter().map(|one| &one.log);
        let filled = Vec::from_iter(logs.filter(|log| log.bounds.log_start < log.bounds.high_watermark));
        let since_ms = self.now_ms.saturating_sub(ms).max(0);
        Ok(!self.first_since(filled, since_ms).await?.is_empty())
    }
}
