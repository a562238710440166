//! Which changes of a status are written at once.
use std::time::{Duration, Instant};

use tidemark_core::reason::Reason;
use tidemark_resource::status::{StatusReaderAtRisk, TopicStatus};

/// Shortest time between two writes of a status in which only positions and counts of records differ.
pub(crate) const STATS_INTERVAL: Duration = Duration::from_secs(10);

/// How two statuses differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StatusDifference {
    /// Not at all.
    None,
    /// Only in positions and counts of readers, which are reported at a limited rate.
    Stats,
    /// In anything else.
    Facts,
}

/// The least time between two writes for stats alone, of all Topics together.
const STATS_WRITES_INTERVAL: Duration = Duration::from_secs(1);

/// Limits the writes of statuses for their stats alone, however many Topics an API server has.
#[derive(Debug, Default)]
pub struct StatsWrites {
    last: Option<Instant>,
}

impl StatsWrites {
    /// When to try again, if this write of one of so many `topics` has to wait. The stats of a pending change are
    /// what people watch, and never do. Nor do those of so few Topics that [`STATS_INTERVAL`] keeps the limit.
    pub fn delay(
        &mut self,
        before: Option<&TopicStatus>,
        status: &TopicStatus,
        topics: usize,
        now: Instant,
    ) -> Option<Duration> {
        let round = STATS_WRITES_INTERVAL.saturating_mul(u32::try_from(topics).unwrap_or(u32::MAX));
        if round <= STATS_INTERVAL
            || status.plan.is_some()
            || compare(before, status) != StatusDifference::Stats
        {
            return None;
        }
        if self.last.is_some_and(|last| now < last + STATS_WRITES_INTERVAL) {
            // Topics whose stats change together are retried one by one.
            return Some(STATS_WRITES_INTERVAL + round.mul_f64(fastrand::f64()));
        }
        self.last = Some(now);
        None
    }
}

pub fn compare(before: Option<&TopicStatus>, status: &TopicStatus) -> StatusDifference {
    let Some(before) = before else {
        return StatusDifference::Facts;
    };
    if before == status {
        StatusDifference::None
    } else if without_stats(before) == without_stats(status) {
        StatusDifference::Stats
    } else {
        StatusDifference::Facts
    }
}

/// A status without what changes with every commit of a reader.
fn without_stats(status: &TopicStatus) -> TopicStatus {
    let mut status = status.clone();
    status.readers = None;
    if let Some(trim) = &mut status.trim {
        (trim.kept_bytes, trim.kept_for_omitted, trim.kept_for_gone_reader) = (0, 0, false);
        trim.kept_for.clear();
    }
    if let Some(plan) = &mut status.plan {
        plan.partitions.clear();
        plan.partitions_omitted = 0;
        for reader in &mut plan.readers_at_risk {
            reader.position = None;
            reader.records_at_risk = 0;
        }
        // Readers are listed by the number of records at risk; where not all are listed, the list changes all
        // the time.
        let by_name = |reader: &StatusReaderAtRisk| (reader.name.clone(), reader.partition);
        plan.readers_at_risk.sort_by_key(by_name);
        if plan.readers_at_risk_omitted > 0 {
            plan.readers_at_risk_omitted = 1;
            plan.readers_at_risk.clear();
        }
        status.weakened_min_age = None;
        for condition in status.conditions.iter_mut().flatten() {
            condition.message.clear();
        }
    }
    for condition in status.conditions.iter_mut().flatten() {
        // The progress of recovery, which of several readers is the slowest, and the limits of other topics.
        if matches!(
            condition.known_reason(),
            Reason::Recovering | Reason::KeptForReader | Reason::Fits | Reason::WorstCaseExceedsVolume
        ) {
            condition.message.clear();
        }
    }
    status
}

#[cfg(test)]
mod tests {
    use super::*;
    use tidemark_resource::status::StatusReaders;

    #[test]
    fn groups_that_take_turns_on_two_thousand_topics_cause_sixty_writes_a_minute() {
        let before = TopicStatus::default();
        let turned = TopicStatus {
            readers: Some(StatusReaders {
                checked: 2,
                slowest: Some("audit".to_owned()),
                unknown: None,
            }),
            ..before.clone()
        };
        let failed = TopicStatus {
            conditions: Some(Vec::new()),
            ..turned.clone()
        };
        let (mut writes, began, mut written) = (StatsWrites::default(), Instant::now(), 0);
        // Each of them every ten seconds.
        for now in (0..12_000).map(|number| began + Duration::from_millis(5 * number)) {
            written += usize::from(writes.delay(Some(&before), &turned, 2_000, now).is_none());
            assert_eq!(writes.delay(Some(&before), &failed, 2_000, now), None);
        }
        assert_eq!(written, 60);
    }
}
