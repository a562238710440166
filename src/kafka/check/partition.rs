//! The check of one partition: whether its slowest reader is safe, and then the figures of the verdict.
use std::collections::BTreeSet;

use tidemark_core::keys::MIN_COMPACTION_LAG_MS;
use tidemark_core::retention::Headroom;
use tidemark_kafka_client::ClusterClient;

use super::missing_proof::MissingProof;
use super::probe::{FetchBudget, PartitionProbe, ProofTarget};
use super::prover::{Evidence, Grounds, Prover};
use super::unread::NextBatch;
use crate::error::PlanError;

/// Positions of readers that are tried on a partition, slowest first. One proof at the slowest settles it; the
/// others only narrow the bound.
const MAX_POSITIONS: usize = 4;
/// Bytes that are searched for the end of a segment.
const MAX_SEGMENT_SEARCH_BYTES: i64 = 4 << 20;

/// What a change does to a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionOutcome {
    /// What is proved at the slowest reader, or at the log start where there is none.
    pub slowest: Result<Grounds, MissingProof>,
    /// The change deletes no segment from this offset on.
    pub start_at_most: i64,
    /// A pass deletes all below this one.
    pub start_at_least: i64,
    /// The cleaner removes nothing sooner from this offset on.
    pub cleaned_at_most: i64,
    /// An estimate; 0 without one.
    pub bytes_freed: i64,
    /// How long the slowest reader may stop, ms, and the setting that limits it.
    pub time_left: Option<(i64, &'static str)>,
    /// The lowest `retention.ms` and `retention.bytes` under which it is safe, where it is not and they are
    /// known.
    pub lowest_safe: Option<(Option<i64>, Option<i64>)>,
}

/// The check of one partition.
#[derive(Debug)]
pub struct PartitionCheck<'a, C> {
    pub probe: PartitionProbe<'a, C>,
    pub prover: &'a Prover,
    /// The positions of the readers that count; none is below the log start.
    pub positions: BTreeSet<i64>,
    /// Bytes that may be fetched for the figures, after the proof.
    pub figures_bytes: i64,
    /// Whether a safe change needs figures too.
    pub estimates: bool,
    /// Whether every broker deletes by the limits of the prover, and by Apache Kafka's rules.
    pub is_certain: bool,
}

impl<C: ClusterClient> PartitionCheck<'_, C> {
    /// # Errors
    /// When the leader does not answer.
    pub async fn run(&mut self) -> Result<PartitionOutcome, PlanError> {
        let (prover, log) = (self.prover, self.probe.log);
        let (log_start, compacts) = (log.bounds.log_start, prover.change.compacts_sooner());
        let slowest = self.positions.first().copied().unwrap_or(log_start);
        let segments = self.probe.prove(prover, Prover::segments_stay, slowest).await?;
        let mut records = segments;
        if compacts {
            records = self.probe.prove(prover, Prover::records_stay, slowest).await?;
        }
        self.probe.is_for_figures = true;
        self.probe.budget = FetchBudget {
            left: self.figures_bytes,
            later: 0,
        };
        let mut outcome = PartitionOutcome {
            slowest: segments.and(records),
            start_at_most: slowest,
            start_at_least: log_start,
            cleaned_at_most: log_start,
            bytes_freed: 0,
            time_left: None,
            lowest_safe: None,
        };
        if outcome.slowest.is_ok() {
            outcome.time_left = self.time_left().await?;
            if !self.estimates {
                return Ok(outcome);
            }
        } else if records.is_ok() || !compacts {
            outcome.lowest_safe = self.lowest_safe(slowest).await?;
        }
        let mut candidates = BTreeSet::from([log_start]);
        candidates.extend(log.bounds.first_kept);
        if prover.change.limits.drops_remote {
            candidates.insert(log.bounds.local_start);
        }
        candidates.extend(self.size_boundary(segments.is_err()).await?);
        outcome.start_at_most = self
            .least_safe(Prover::segments_stay, (slowest, segments.is_ok()), candidates)
            .await?;
        if segments.is_err() && outcome.start_at_most < slowest {
            let earlier = self
                .probe
                .prove(prover, Prover::segments_stay, outcome.start_at_most)
                .await?;
            outcome.slowest = if compacts { earlier.and(records) } else { earlier };
        }
        outcome.start_at_least = self.certain_start(outcome.start_at_most).await?;
        outcome.bytes_freed = self.bytes_freed(outcome.start_at_most);
        if compacts {
            let candidates = [log_start].into_iter().chain(log.first_uncleaned).collect();
            outcome.cleaned_at_most = self
                .least_safe(Prover::records_stay, (slowest, records.is_ok()), candidates)
                .await?;
        }
        Ok(outcome)
    }

    /// Whether a reader at `position` is safe by the offsets and the size of the log alone.
    pub(super) fn is_safe_without_fetch(&self, position: i64) -> bool {
        let evidence = Evidence {
            next: None,
            ..self.probe.evidence(position)
        };
        !self.prover.change.compacts_sooner() && self.prover.segments_stay(&evidence).is_ok()
    }

    /// The least of `candidates` and the readers' positions at which `claim` holds; the high watermark if none.
    async fn least_safe(
        &mut self,
        claim: ProofTarget,
        (slowest, is_safe): (i64, bool),
        mut candidates: BTreeSet<i64>,
    ) -> Result<i64, PlanError> {
        let bounds = self.probe.log.bounds;
        let known = if is_safe { slowest } else { bounds.high_watermark };
        candidates.extend(self.positions.iter().take(MAX_POSITIONS));
        for position in candidates
            .into_iter()
            .filter(|position| (bounds.log_start..known).contains(position))
        {
            let is_expired = self.prover.change.on(self.probe.log).age
                && bounds.first_kept.is_some_and(|first| position < first);
            if position == slowest || (is_expired && !self.prover.change.compacts_sooner()) {
                continue;
            }
            let proved = self.probe.prove(self.prover, claim, position).await?;
            // A proof covers the readers after it if it rests on a segment that stays.
            let covers_later = |grounds| matches!(grounds, Grounds::Both(_) | Grounds::LogFits);
            if proved.is_ok_and(|grounds| is_safe || position > slowest || covers_later(grounds)) {
                return Ok(position);
            }
        }
        Ok(known)
    }

    /// Offsets around the one from which the size rule leaves the log, where the budget allows to find it.
    async fn size_boundary(&mut self, is_blocked: bool) -> Result<Vec<i64>, PlanError> {
        let (change, log) = (&self.prover.change, self.probe.log);
        let (start, end) = (log.bounds.log_start, log.bounds.high_watermark);
        let limit = change
            .limits
            .size_limit_bytes
            .filter(|_| change.size && !self.prover.fits(log));
        let Some((limit, size)) = limit.zip(log.bounds.largest_replica_bytes) else {
            return Ok(Vec::new());
        };
        let kept = limit.saturating_sub(log.bounds.arrivals_bytes);
        if kept <= 0 {
            return Ok(Vec::new());
        }
        // Only what lies above the log start can be fetched.
        let size = size.saturating_sub(log.deleted_bytes).max(1);
        let (excess, budget) = (size.saturating_sub(kept), self.probe.budget);
        if budget.covers(size) && (is_blocked || size <= MAX_SEGMENT_SEARCH_BYTES) {
            self.probe.cover(start..end, i64::MAX).await?;
        } else if excess <= kept && budget.covers(excess) {
            self.probe.cover(start..end, excess).await?;
        } else if budget.covers(kept.saturating_add(kept / 4)) {
            let records = (end - start) as f64 * 1.25 * kept as f64 / size as f64;
            self.probe
                .cover((end - records as i64).max(start)..end, i64::MAX)
                .await?;
        }
        let runs = || self.probe.survey.within(start..end);
        let (mut before, mut after) = (0, 0);
        let from_start = runs().find(|run| {
            before += run.bytes;
            before >= excess
        });
        let from_end = runs().rev().find(|run| {
            after += run.bytes;
            after >= kept
        });
        let around = from_start.into_iter().chain(from_end);
        Ok(around
            .flat_map(|run| [run.offsets.start, run.offsets.end])
            .collect())
    }

    /// The last end of a segment, not above `at_most`, up to which the leader deletes for certain.
    async fn certain_start(&mut self, at_most: i64) -> Result<i64, PlanError> {
        let (limits, log) = (self.prover.change.limits, self.probe.log);
        let (start, end) = (log.bounds.log_start, log.bounds.high_watermark);
        if self.prover.change.deletion {
            return Ok(if self.is_certain { at_most } else { start });
        }
        // The offsets of a compacted log do not count its records.
        if !self.is_certain || limits.compact {
            return Ok(start);
        }
        let mut certain = if limits.drops_remote {
            log.bounds.local_start.clamp(start, at_most)
        } else {
            start
        };
        // The segments before that of the first young record hold old ones only.
        let expired_to = log.bounds.first_kept.or(log.all_expired.then_some(end));
        let expired_to = expired_to.unwrap_or(start).min(at_most);
        self.probe.budget.left = self.probe.budget.left.min(MAX_SEGMENT_SEARCH_BYTES);
        let (mut from, mut distance) = (expired_to, 1_i64);
        while from > start && self.probe.budget.left > 0 {
            from = expired_to.saturating_sub(distance).max(start);
            self.probe.cover(from..expired_to, i64::MAX).await?;
            if self.probe.survey.last_segment_end(from..expired_to).is_some() {
                break;
            }
            distance = distance.saturating_mul(8);
        }
        let survey = &self.probe.survey;
        certain = certain.max(survey.last_segment_end(start..expired_to).unwrap_or(start));
        if let Some(limit) = limits
            .size_limit_bytes
            .filter(|_| self.prover.change.opaque_size.is_none())
        {
            let mut after = 0;
            let full_from = survey.within(start..end).rev().find(|run| {
                after += run.bytes;
                after >= limit
            });
            let full_from = full_from.map_or(start, |run| run.offsets.start.min(at_most));
            certain = certain.max(survey.last_segment_end(start..full_from).unwrap_or(start));
        }
        Ok(certain)
    }

    fn bytes_freed(&self, at_most: i64) -> i64 {
        let (change, log) = (&self.prover.change, self.probe.log);
        let start = log.bounds.log_start;
        // What lies below the log start goes with the first segment.
        let below = |offset: i64| match offset.min(at_most) {
            offset if offset > start => self
                .estimated_bytes(start, offset)
                .saturating_add(log.deleted_bytes),
            _ => 0,
        };
        if change.deletion || change.limits.drops_remote {
            return below(at_most);
        }
        let limits = change.limits;
        let by_age = limits
            .age_limit_ms
            .map_or(0, |_| below(log.bounds.first_kept.unwrap_or(at_most)));
        let excess = limits.size_limit_bytes.zip(log.bounds.largest_replica_bytes);
        by_age.max(excess.map_or(0, |(limit, size)| size.saturating_sub(limit).min(below(at_most))))
    }

    /// The bytes between two offsets: as counted, or by the average record of the log, or of what was fetched.
    fn estimated_bytes(&self, from: i64, to: i64) -> i64 {
        let (log, survey) = (self.probe.log, &self.probe.survey);
        let totals = |offsets| {
            let runs = survey.within(offsets);
            runs.fold((0, 0), |(bytes, records), run| {
                (bytes + run.bytes, records + run.offsets.end - run.offsets.start)
            })
        };
        let (bytes, records) = totals(from..to);
        let rest = (to - from - records).max(0);
        if log.bounds.largest_replica_bytes.is_some() {
            return bytes + log.estimated_bytes(0..rest);
        }
        let (all_bytes, all_records) = totals(0..i64::MAX);
        bytes.saturating_add((rest as f64 * all_bytes as f64 / all_records.max(1) as f64) as i64)
    }

    /// How long the slowest reader may stop under the new settings, if the log grows as it has.
    pub(super) async fn time_left(&mut self) -> Result<Option<(i64, &'static str)>, PlanError> {
        let (prover, log) = (self.prover, self.probe.log);
        let (limits, Some(&position)) = (prover.change.limits, self.positions.first()) else {
            return Ok(None);
        };
        let mut next_ms = None;
        if (limits.age_limit_ms.is_some() || prover.change.compaction_lag_ms.is_some())
            && let NextBatch::Data { max_timestamp, .. } = self.probe.peek(position).await?
        {
            next_ms = Some(max_timestamp);
        }
        let left = |stamped_ms: Option<i64>, limit_ms: Option<i64>| {
            Some(
                stamped_ms?
                    .saturating_add(limit_ms?)
                    .saturating_sub(prover.now_ms)
                    .max(0),
            )
        };
        let is_shielded = next_ms.is_some()
            && prover.fits(log)
            && log.bounds.first_kept.is_some_and(|first| first <= position);
        let unread_bytes = self.estimated_bytes(position, log.bounds.high_watermark);
        let headroom = Headroom {
            ms: left(
                next_ms.max(log.first_kept_ms.filter(|_| is_shielded)),
                limits.age_limit_ms,
            ),
            // Only an estimate, so it never says that no time is left.
            bytes: limits
                .size_limit_bytes
                .map(|limit| limit.saturating_sub(unread_bytes).max(1)),
        };
        let cleaned = left(next_ms, prover.change.compaction_lag_ms).map(|ms| (ms, MIN_COMPACTION_LAG_MS));
        Ok(headroom
            .time_left(log.bytes_per_second)
            .into_iter()
            .chain(cleaned)
            .min())
    }

    /// The lowered limits, raised until a reader at `position` is proved to be safe.
    async fn lowest_safe(&mut self, position: i64) -> Result<Option<(Option<i64>, Option<i64>)>, PlanError> {
        let (mut prover, log) = (*self.prover, self.probe.log);
        prover.change = prover.change.on(log);
        let unread = position..log.bounds.high_watermark;
        let NextBatch::Data { max_timestamp, .. } = self.probe.peek(position).await? else {
            return Ok(None);
        };
        let is_plain = !prover.change.limits.compact && prover.fits(log);
        if !is_plain && self.probe.budget.covers(log.estimated_bytes(unread.clone())) {
            self.probe.cover(unread.clone(), i64::MAX).await?;
        }
        let (check, evidence) = (prover.reader_check(), self.probe.evidence(position));
        if prover.change.size && !prover.fits(log) {
            // Beside a time limit that stays, an old record is safe only while the size rule takes nothing.
            let is_old = !prover.change.age
                && check
                    .oldest_kept_ms()
                    .is_some_and(|cutoff| max_timestamp < cutoff);
            let unread_bytes = evidence.unread_bytes_at_most();
            let needed = if is_old {
                log.bounds.largest_replica_bytes
            } else {
                unread_bytes
            };
            let needed = needed.map(|needed| needed.saturating_add(log.bounds.arrivals_bytes));
            prover.change.limits.size_limit_bytes = prover.change.limits.size_limit_bytes.max(needed);
        }
        if prover.change.age {
            let mut oldest_ms = max_timestamp;
            if prover.change.limits.compact || prover.size(&evidence).is_err() {
                oldest_ms = oldest_ms.min(self.probe.survey.stretch(unread).oldest_ms);
            }
            let needed = Some(check.least_retention_ms(oldest_ms));
            prover.change.limits.age_limit_ms = prover.change.limits.age_limit_ms.max(needed);
        }
        let limits = prover.change.limits;
        let proved = self.probe.prove(&prover, Prover::segments_stay, position).await?;
        Ok(proved
            .ok()
            .map(|_| (limits.age_limit_ms, limits.size_limit_bytes)))
    }
}
