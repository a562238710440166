//! How long a flush waits for the rest of the requests of a producer that keeps a fixed number in flight.
//!
//! Such a producer sends new requests only once it has answers. If the first of them were flushed alone, the others would
//! wait for a second flush, and the producer would then idle through a part of both. So waiting pays for twice the time of a flush.
use std::time::{Duration, Instant};

/// A longer flush counts as this.
const MAX_FLUSH_TIME: Duration = Duration::from_millis(10);
/// A flush has this part in the average.
const SMOOTHING: u32 = 8;

#[derive(Debug, Default)]
pub(super) struct Gathering {
    flush_time: Duration,
    /// When the present wait began, and when it ends.
    wait: Option<(Instant, Instant)>,
}

impl Gathering {
    pub fn note_flush(&mut self, took: Duration) {
        self.flush_time = (self.flush_time * (SMOOTHING - 1) + took.min(MAX_FLUSH_TIME)) / SMOOTHING;
    }

    /// The longest that one log waits.
    pub fn time(&self) -> Duration {
        2 * self.flush_time
    }

    /// A further log waits. Returns whether it is the first.
    pub fn join(&mut self, now: Instant) -> bool {
        let since = self.wait.map_or(now, |(since, _)| since);
        let end = (now + self.time()).min(since + 2 * self.time());
        self.wait.replace((since, end)).is_none()
    }

    /// The requests are there. Returns whether any log waits.
    pub fn complete(&mut self) -> bool {
        self.wait = self.wait.map(|(since, _)| (since, since));
        self.wait.is_some()
    }

    /// Until when to wait. `None` ends the wait.
    pub fn until(&mut self, now: Instant) -> Option<Instant> {
        self.wait.take_if(|(_, end)| *end <= now);
        self.wait.map(|(_, end)| end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_follows_the_time_of_a_flush_and_ends_with_the_last_request() {
        let (mut gathering, now) = (Gathering::default(), Instant::now());
        assert!(gathering.join(now) && gathering.until(now).is_none());
        (0..200).for_each(|_| gathering.note_flush(Duration::from_secs(1)));
        let time = gathering.time();
        assert!(MAX_FLUSH_TIME < time && time <= 2 * MAX_FLUSH_TIME);
        assert!(gathering.join(now) && !gathering.join(now + 5 * time));
        assert_eq!(gathering.until(now), Some(now + 2 * time));
        assert!(gathering.complete() && gathering.until(now).is_none() && !gathering.complete());
    }
}
