//! The delay before a watch that has failed is begun again.
use std::time::Duration;

use kube::runtime::utils::{Backoff, ResetTimerBackoff};
use kube::runtime::watcher::ExponentialBackoff;

use crate::backoff::doubling;

/// Doubles up to [`WatchBackoff::LONGEST`], and starts over after 30 s without a failure. Success alone does
/// not reset it, because a watch that begins and ends at once would then spin.
pub(super) struct WatchBackoff(ResetTimerBackoff<ExponentialBackoff>);

impl WatchBackoff {
    const LONGEST: Duration = Duration::from_secs(8);
}

impl Default for WatchBackoff {
    fn default() -> Self {
        let delays = doubling(Duration::from_millis(400), Self::LONGEST);
        Self(ResetTimerBackoff::new(delays.into(), Duration::from_secs(30)))
    }
}

impl Iterator for WatchBackoff {
    type Item = Duration;

    fn next(&mut self) -> Option<Duration> {
        self.0.next()
    }
}

impl Backoff for WatchBackoff {
    fn reset(&mut self) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_grows_to_its_bound_and_success_alone_does_not_reset_it() {
        let mut backoff = WatchBackoff::default();
        assert!(backoff.next().expect("endless") <= Duration::from_millis(400));
        for _ in 0..20 {
            backoff.reset();
            assert!(backoff.next().expect("endless") <= WatchBackoff::LONGEST);
        }
        assert!(backoff.next().expect("endless") >= WatchBackoff::LONGEST / 2);
    }
}
