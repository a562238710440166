//! How long the flushes that are not urgent wait for more records.
//!
//! A flush costs as much processor time as some hundred kilobytes, and each log needs its own. So the wait grows
//! with the number of logs, which keeps the flushes of a second about constant.
use std::time::{Duration, Instant};

/// The shortest wait. It is also the longest sleep, so a flush that is due sooner than the others is not late.
pub const MIN_LINGER: Duration = Duration::from_millis(5);
const LINGER_PER_LOG: Duration = Duration::from_millis(1);
const MAX_LINGER: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy)]
pub(super) struct Linger {
    since: Instant,
    latest: Instant,
}

impl Linger {
    pub fn new(now: Instant) -> Self {
        Self {
            since: now,
            latest: now + MAX_LINGER,
        }
    }

    pub fn end_by(&mut self, due: Instant) {
        self.latest = self.latest.min(due);
    }

    /// How long to sleep before asking again, while so many logs wait. `None` ends the wait.
    pub fn next_wait(self, logs: usize, now: Instant) -> Option<Duration> {
        let for_logs = LINGER_PER_LOG.saturating_mul(u32::try_from(logs).unwrap_or(u32::MAX));
        let end = self.latest.min(self.since + for_logs.max(MIN_LINGER));
        (end > now).then(|| MIN_LINGER.min(end - now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waited_ms(linger: Linger, logs: usize) -> u128 {
        let mut now = linger.since;
        while let Some(wait) = linger.next_wait(logs, now) {
            assert!(wait <= MIN_LINGER);
            now += wait;
        }
        (now - linger.since).as_millis()
    }

    #[test]
    fn the_wait_grows_with_the_logs_up_to_a_limit() {
        let linger = Linger::new(Instant::now());
        let waits = [1, 4, 32, 1_000].map(|logs| waited_ms(linger, logs));
        assert_eq!(waits, [5, 5, 32, 50]);
    }

    #[test]
    fn the_earliest_due_time_ends_the_wait() {
        let mut linger = Linger::new(Instant::now());
        for due_ms in [30, 7, 20] {
            linger.end_by(linger.since + Duration::from_millis(due_ms));
        }
        assert_eq!(waited_ms(linger, 1_000), 7);
    }
}
