//! A partition at the end of the safety margin of a stopped reader.
use std::collections::BTreeMap;

use tidemark_core::growth::{LogGrowth, PAST_PERIODS};
use tidemark_core::retention::{CLOCK_TOLERANCE_MS, CheckPeriod};
use tidemark_kafka_client::{ClusterClient, OffsetAt, TopicPartition};

use super::partition_logs::{ObservedLog, offsets};
use super::plan::CheckedChange;
use super::prover::Prover;
use super::stopped::StoppedCheck;
use super::topic::TopicCheck;
use crate::error::PlanError;

impl<C: ClusterClient> TopicCheck<'_, C> {
    /// Adds how each log has grown in the last days, if that can decide for a stopped reader. It costs each broker one
    /// search by time, and one more for each period that its logs cover.
    ///
    /// # Errors
    /// When a leader does not answer.
    pub(super) async fn add_past_growth(
        &self,
        prover: &Prover,
        logs: &mut [ObservedLog],
    ) -> Result<(), PlanError> {
        let (observed, change, now_ms) = (self.observed, &prover.change, prover.now_ms);
        let period = CheckPeriod {
            now_ms,
            headroom_ms: prover.headroom_ms,
        };
        if !(change.size || change.smaller_segments.is_some())
            || period.for_stopped(observed.policy).is_none()
            || matches!(observed.change, CheckedChange::Made(_))
        {
            return Ok(());
        }
        let kept_ms = observed
            .brokers
            .iter()
            .try_fold(0, |longest_ms, (before, after)| {
                let kept_ms = before.rules.age_limit_ms()?;
                // The jitter and the indexes close segments too.
                let open_ms = if after.rolls_sooner_than(before) {
                    before.rules.segment_ms
                } else {
                    0
                };
                Some(kept_ms.saturating_add(open_ms).max(longest_ms))
            });
        // No age limit deletes a segment with a timestamp of the future, or any segment after it.
        let future_ms = now_ms.saturating_add(CLOCK_TOLERANCE_MS);
        let ahead = self.first_since(logs.iter(), future_ms).await?;
        let (in_time, stamped_ahead): (Vec<_>, Vec<_>) = logs
            .iter_mut()
            .partition(|log| !ahead.contains_key(&log.bounds.partition));
        self.add_busiest(in_time, kept_ms, now_ms).await?;
        self.add_busiest(stamped_ahead, None, now_ms).await
    }

    async fn add_busiest(
        &self,
        logs: Vec<&mut ObservedLog>,
        kept_ms: Option<i64>,
        now_ms: i64,
    ) -> Result<(), PlanError> {
        let growth = LogGrowth {
            kept_ms,
            ..LogGrowth::default()
        };
        // Each log comes with the offset at which its next period ends.
        let mut open = Vec::new();
        for log in logs {
            log.growth = LogGrowth {
                bytes_per_second: log.bytes_per_second,
                ..growth
            };
            open.push((log.bounds.high_watermark, log));
        }
        let mut since_ms = now_ms;
        for _ in 0..PAST_PERIODS {
            open.retain(|(end, log)| *end > log.bounds.log_start);
            since_ms = since_ms.saturating_sub(growth.period_ms()).max(0);
            let logs = open.iter().map(|(_, log)| &**log);
            let firsts = self.first_since(Vec::from_iter(logs), since_ms).await?;
            for (end, log) in &mut open {
                let first = firsts
                    .get(&log.bounds.partition)
                    .map_or(*end, |first| *first.min(end));
                log.growth.busiest_bytes = log.estimated_bytes(first..*end).max(log.growth.busiest_bytes);
                *end = first;
            }
        }
        Ok(())
    }

    /// By partition, the first offset that is stamped `since_ms` or later, if there is one.
    pub(super) async fn first_since(
        &self,
        logs: impl IntoIterator<Item = &ObservedLog>,
        since_ms: i64,
    ) -> Result<BTreeMap<i32, i64>, PlanError> {
        let keys = Vec::from_iter(logs.into_iter().map(|log| self.key(log.bounds.partition)));
        let at = (!keys.is_empty()).then_some(OffsetAt::Time(since_ms));
        let mut firsts = BTreeMap::new();
        for (key, first) in offsets(self.client, &keys, at).await {
            let first = first.map_err(|error| PlanError::Topic(key.to_string(), error))?;
            firsts.extend(first.map(|first| (key.partition, first.offset)));
        }
        Ok(firsts)
    }
}

impl StoppedCheck<'_> {
    /// The log as the longer safety margin finds it.
    pub fn log(&self, key: &TopicPartition, log: &ObservedLog) -> Result<ObservedLog, PlanError> {
        let first_kept = self.first_kept.get(key).cloned().unwrap_or(Ok(None));
        let first_kept = first_kept.map_err(|error| PlanError::Topic(key.to_string(), error))?;
        let (change, margin_ms) = (self.prover.change, self.prover.headroom_ms);
        // No peak lasts a day, so the steady growth counts.
        let grown_bytes = log.growth.bytes_within(margin_ms).max(log.bounds.arrivals_bytes);
        let mut later = ObservedLog {
            first_kept_ms: first_kept.and_then(|listed| listed.timestamp_ms),
            first_uncleaned: None,
            fits_one_segment: change.fits_one_segment(&log.bounds, grown_bytes),
            ..*log
        };
        later.bounds.first_kept = first_kept.map(|listed| listed.offset);
        // What a size limit in force takes within the day is no loss to the change.
        if let Some(limit) = change.limits.size_limit_bytes
            && change.on(&later).size
        {
            let arrivals_bytes = log.growth.bytes_against(limit, margin_ms);
            later.bounds.arrivals_bytes = log.bounds.arrivals_bytes.max(arrivals_bytes);
            later.bytes_per_second = log.growth.expected_bytes_per_second();
        }
        Ok(later)
    }
}
