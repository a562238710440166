//! The delay before a Topic is tried again: for each Topic apart, doubling, bounded, with jitter.
//!
//! The jitter keeps a thousand Topics that failed together (an engine that restarts) from coming back
//! together.
use std::collections::HashMap;
use std::hash::Hash;
use std::time::Duration;

use backon::{BackoffBuilder as _, ExponentialBackoff, ExponentialBuilder};
use parking_lot::Mutex;

/// The delays of each key that has failed since its last success.
#[derive(Debug)]
pub struct Backoff<K> {
    failed: Mutex<HashMap<K, ExponentialBackoff>>,
    delays: ExponentialBuilder,
    longest: Duration,
}

impl<K: Hash + Eq + Clone> Backoff<K> {
    /// Delays as [`doubling`] gives them.
    pub fn new(first: Duration, longest: Duration) -> Self {
        Self {
            failed: Mutex::default(),
            delays: doubling(first, longest),
            longest,
        }
    }

    /// Counts a failure and gives the delay before the next attempt.
    pub fn failed(&self, key: &K) -> Duration {
        let mut failed = self.failed.lock();
        let delays = failed.entry(key.clone()).or_insert_with(|| self.delays.build());
        delays.next().unwrap_or(self.longest)
    }

    pub fn succeeded(&self, key: &K) {
        self.failed.lock().remove(key);
    }

    /// Forgets every key that is no longer there.
    pub fn keep(&self, exists: impl Fn(&K) -> bool) {
        self.failed.lock().retain(|key, _| exists(key));
    }
}

/// Endless delays that double from `first` to `longest`, each shortened by up to a half.
pub(crate) fn doubling(first: Duration, longest: Duration) -> ExponentialBuilder {
    // backon adds the jitter, which is at most as long as the delay.
    ExponentialBuilder::new()
        .with_min_delay(first / 2)
        .with_max_delay(longest / 2)
        .without_max_times()
        .with_jitter()
}

/// A time within a tenth of `around`, so that what started together does not stay together.
pub(crate) fn spread(around: Duration) -> Duration {
    around.mul_f64(0.9 + 0.2 * fastrand::f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_key_waits_longer_up_to_the_bound_and_starts_anew_after_success() {
        let backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));
        let mut step = Duration::from_millis(500);
        for _ in 0..40 {
            let wait = backoff.failed(&"a");
            assert!(
                wait >= step / 2 && wait <= step,
                "{wait:?} for a step of {step:?}"
            );
            step = (step * 2).min(Duration::from_secs(30));
        }
        assert!(
            backoff.failed(&"b") <= Duration::from_millis(500),
            "keys do not share failures"
        );
        backoff.succeeded(&"a");
        assert!(backoff.failed(&"a") <= Duration::from_millis(500));
        backoff.keep(|key| *key != "a");
        assert!(backoff.failed(&"a") <= Duration::from_millis(500));
    }
}
