//! When the records of a topic arrived, by the ends that its logs had at earlier polls. Pure.
//!
//! A declared reader is behind by that time. Timestamps do not tell it: a backfill is stamped days ago.
use tidemark_core::remembered::LogEnds;

/// The moments that are kept within the longest delay of a reader.
const STEPS: usize = 16;
/// A topic of many partitions has fewer, so that about this many offsets are kept.
const MAX_OFFSETS: usize = 4_000;

/// The ends of the logs of one topic, the earliest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Arrivals(pub Vec<LogEnds>);

impl Arrivals {
    /// Records the ends of a poll, and thins out those from more than `longest_ms` ago.
    pub fn observe(&mut self, now: LogEnds, longest_ms: i64) {
        let spare = steps(&now) / 2;
        self.record(now, longest_ms, spare);
    }

    /// Records the ends of a poll while no reader is declared. The ages of all moments grow geometrically, which places a reader that is
    /// declared later with any delay.
    pub(crate) fn observe_ahead(&mut self, now: LogEnds) {
        let spare = steps(&now) * 3 / 2;
        self.record(now, 0, spare);
    }

    fn record(&mut self, now: LogEnds, longest_ms: i64, spare: usize) {
        // A log that has shrunk has other records at those offsets, and a clock may have been set back.
        for earlier in &mut self.0 {
            earlier.at_ms = earlier.at_ms.min(now.at_ms);
            for (then, now) in earlier.offsets.iter_mut().zip(&now.offsets) {
                *then = (*then).min(*now);
            }
        }
        self.thin_out(now.at_ms, longest_ms, spare);
        let step_ms = longest_ms / i64::try_from(steps(&now)).unwrap_or(1);
        let is_due = |last: &LogEnds| {
            (&last.offsets, &last.epochs) != (&now.offsets, &now.epochs) && now.at_ms - last.at_ms >= step_ms
        };
        if self.0.last().is_none_or(is_due) {
            self.0.push(now);
        }
    }

    /// The offsets of a partition from `end` on may have other records now.
    pub fn cut(&mut self, partition: i32, end: i64) {
        for then in self
            .0
            .iter_mut()
            .filter_map(|ends| ends.offsets.get_mut(usize::try_from(partition).ok()?))
        {
            *then = end.min(*then);
        }
    }

    /// Before the last moment that a reader needs now, keeps the first poll and up to `spare` moments whose ages grow
    /// geometrically. They place a reader whose `behindAtMost` is raised.
    fn thin_out(&mut self, now_ms: i64, longest_ms: i64, spare: usize) {
        let needed = self.count_until(now_ms.saturating_sub(longest_ms));
        let mut kept = 0;
        for index in (1..needed.saturating_sub(1)).rev() {
            let age_ms = |index: usize| now_ms.saturating_sub(self.0[index].at_ms);
            if kept == spare || age_ms(index - 1) / 2 <= age_ms(index + 1) {
                self.0.remove(index);
            } else {
                kept += 1;
            }
        }
    }

    /// The offset below which every record of a partition is known to have arrived by `at_ms`.
    pub(crate) fn arrived_by(&self, partition: i32, at_ms: i64) -> i64 {
        let before = self.count_until(at_ms).checked_sub(1);
        before.and_then(|index| self.end(index, partition)).unwrap_or(0)
    }

    /// The position of a reader that has read what arrived before `since_ms`, where timestamps put it at `stamped`.
    /// They decide about the records that were there before the first poll.
    pub fn position(&self, partition: i32, since_ms: i64, stamped: i64) -> i64 {
        let before = self.count_until(since_ms).saturating_sub(1);
        self.end(before, partition)
            .map_or(stamped, |end| end.min(stamped))
    }

    /// Whether it is known if the records of a partition from `offset` on have arrived before `since_ms`.
    pub(crate) fn are_known(&self, partition: i32, offset: i64, since_ms: i64) -> bool {
        self.count_until(since_ms) > 0 || self.end(0, partition).is_some_and(|end| end <= offset)
    }

    /// The leader epoch of the end that [`Self::position`] goes by. What lies beyond that epoch has arrived later.
    pub fn epoch(&self, partition: i32, since_ms: i64) -> Option<i32> {
        let ends = self.0.get(self.count_until(since_ms).saturating_sub(1))?;
        ends.epochs
            .get(usize::try_from(partition).ok()?)
            .copied()
            .filter(|epoch| *epoch >= 0)
    }

    fn count_until(&self, at_ms: i64) -> usize {
        self.0.partition_point(|ends| ends.at_ms <= at_ms)
    }

    /// A partition that did not exist then was empty.
    fn end(&self, index: usize, partition: i32) -> Option<i64> {
        let offsets = &self.0.get(index)?.offsets;
        Some(
            offsets
                .get(usize::try_from(partition).ok()?)
                .copied()
                .unwrap_or(0),
        )
    }
}

/// The number of moments for a topic with so many partitions.
fn steps(ends: &LogEnds) -> usize {
    (MAX_OFFSETS / ends.offsets.len().max(1)).clamp(1, STEPS)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    /// Ten records arrive each hour for `hours`.
    fn steady(hours: i64) -> Arrivals {
        let mut arrivals = Arrivals::default();
        for hour in 0..=hours {
            let (at_ms, offsets) = (hour * HOUR, vec![100 + 10 * hour]);
            arrivals.observe(
                LogEnds {
                    at_ms,
                    offsets,
                    epochs: vec![0],
                },
                48 * HOUR,
            );
        }
        arrivals
    }

    #[test]
    fn a_backfill_is_unread_whatever_timestamps_follow_it() {
        let arrivals = steady(100);
        assert_eq!(arrivals.position(0, 52 * HOUR, 600), 600);
        assert_eq!(arrivals.position(0, 52 * HOUR, 620), 610);
        assert_eq!(arrivals.position(0, 52 * HOUR, 1_100), 610);
        assert_eq!(arrivals.arrived_by(0, 52 * HOUR), 610);
        assert_eq!(arrivals.arrived_by(1, 52 * HOUR), 0);
    }

    #[test]
    fn a_raised_delay_reaches_back_far_enough_and_at_most_twice_as_far() {
        let arrivals = steady(1_000);
        assert!(arrivals.0.len() <= STEPS + STEPS / 2 + 3);
        let end_before = |hours: i64| 100 + 10 * (1_000 - hours);
        for hours in 48..=1_000 {
            let position = arrivals.position(0, (1_000 - hours) * HOUR, i64::MAX);
            let expected = end_before(2 * hours)..=end_before(hours);
            assert!(expected.contains(&position), "{hours}h: {position}");
        }
    }

    #[test]
    fn a_reader_that_is_declared_later_is_placed_at_most_twice_as_far_back() {
        let mut arrivals = Arrivals::default();
        for hour in 0..=1_000 {
            arrivals.observe_ahead(LogEnds {
                at_ms: hour * HOUR,
                offsets: vec![hour],
                epochs: vec![0],
            });
        }
        assert!(arrivals.0.len() <= STEPS + STEPS / 2 + 3);
        for hours in 2..=500 {
            let position = arrivals.position(0, (1_000 - hours) * HOUR, i64::MAX);
            assert!(
                (1_000 - 2 * hours..=1_000 - hours).contains(&position),
                "{hours}h: {position}"
            );
        }
    }

    #[test]
    fn what_follows_a_truncation_is_unread() {
        let mut arrivals = steady(5);
        arrivals.observe(
            LogEnds {
                at_ms: 6 * HOUR,
                offsets: vec![80],
                epochs: vec![1],
            },
            48 * HOUR,
        );
        assert_eq!(arrivals.position(0, HOUR, 150), 80);
        assert_eq!(arrivals.arrived_by(0, HOUR), 80);
        arrivals.cut(0, 70);
        assert_eq!(arrivals.arrived_by(0, HOUR), 70);
    }

    #[test]
    fn what_was_there_at_the_first_poll_has_an_unknown_arrival() {
        let arrivals = steady(5);
        assert_eq!(arrivals.arrived_by(0, -43 * HOUR), 0);
        assert_eq!(arrivals.position(0, -43 * HOUR, 40), 40);
        assert_eq!(arrivals.position(0, -43 * HOUR, 150), 100);
        assert!(!arrivals.are_known(0, 99, -43 * HOUR));
        assert!(arrivals.are_known(0, 100, -43 * HOUR) && arrivals.are_known(0, 0, 0));
    }
}
