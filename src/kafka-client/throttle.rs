//! Quotas (KIP-13, KIP-219). A broker responds at once, says for how long it will read nothing more from the
//! connection, and is then silent. That time does not count against any deadline.
use std::pin::pin;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};

/// How much longer than its deadline a request may take because of quotas.
pub(super) const MAX_THROTTLE: Duration = Duration::from_secs(300);

/// The time during which brokers have muted a connection of this client.
#[derive(Debug, Default)]
pub(super) struct Throttle(Mutex<Muted>);

#[derive(Debug, Default, Clone, Copy)]
struct Muted {
    until: Option<Instant>,
    /// Up to `until`; times that overlap count once.
    total: Duration,
}

impl Muted {
    fn remaining(self) -> Duration {
        self.until.map_or(Duration::ZERO, |until| {
            until.saturating_duration_since(Instant::now())
        })
    }
}

/// The `throttle_time_ms` with which the body of a response begins.
pub(super) fn throttle_time(body: &[u8]) -> Duration {
    let ms = body.first_chunk().map_or(0, |ms| i32::from_be_bytes(*ms));
    Duration::from_millis(u64::try_from(ms).unwrap_or(0)).min(MAX_THROTTLE)
}

impl Throttle {
    /// A connection is muted for `time` from now on.
    pub fn record(&self, time: Duration) {
        let mut muted = self.0.lock();
        if let Some(longer) = time.checked_sub(muted.remaining()) {
            muted.total += longer;
            muted.until = Some(Instant::now() + time);
        }
    }

    /// Runs `work` until `deadline`, which moves by the time that is spent muted meanwhile.
    pub async fn timeout<T>(&self, deadline: Instant, work: impl Future<Output = T>) -> Option<T> {
        let before = *self.0.lock();
        let past = before.total.saturating_sub(before.remaining());
        let extended = || deadline + self.0.lock().total.saturating_sub(past).min(MAX_THROTTLE);
        let mut work = pin!(work);
        loop {
            let end = extended();
            match timeout_at(end, &mut work).await {
                Ok(done) => return Some(done),
                Err(_) if extended() > end => {}
                Err(_) => return None,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_muted_time_moves_a_deadline() {
        let seconds = Duration::from_secs;
        let throttle = Throttle::default();
        let within_10_s = async |muted: u64, takes: u64| {
            let work = async {
                // Two connections at once.
                throttle.record(seconds(muted));
                throttle.record(seconds(muted));
                sleep(seconds(takes)).await;
            };
            throttle
                .timeout(Instant::now() + seconds(10), work)
                .await
                .is_some()
        };
        assert!(within_10_s(20, 29).await);
        assert!(!within_10_s(20, 31).await);
        assert!(!within_10_s(0, 11).await);
        assert!(!within_10_s(1000, 311).await);
    }
}
