//! A token or key with a lifetime, which all connections share.
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

const MAX_LIFETIME: Duration = Duration::from_secs(86_400);

/// How long a connection waits for a renewal while the old value is valid, and the backoff after that has failed.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(2);
const RENEWAL_BACKOFF: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Cached<T> {
    entry: Mutex<Option<Entry<T>>>,
    /// Held while a new value is requested. It has the last failure with its time, for those who waited for it.
    renewal: tokio::sync::Mutex<Option<(String, Instant)>>,
}

#[derive(Debug, Clone)]
struct Entry<T> {
    value: T,
    renew_at: Instant,
    expires_at: Instant,
}

impl<T> Default for Cached<T> {
    fn default() -> Self {
        Self {
            entry: Mutex::default(),
            renewal: tokio::sync::Mutex::default(),
        }
    }
}

impl<T: Clone> Cached<T> {
    /// The value, or a new one with its lifetime from `renew` once half of that is over. As in Kafka's client, a
    /// value that cannot be renewed serves until it expires.
    pub async fn get(&self, renew: impl Future<Output = Result<(T, Duration), String>>) -> Result<T, String> {
        let waiting_since = Instant::now();
        let mut last_failure = self.renewal.lock().await;
        let now = Instant::now();
        let entry = self.entry.lock().clone();
        let (value, lifetime) = match entry {
            Some(fresh) if now < fresh.renew_at => return Ok(fresh.value),
            Some(valid) if now + RENEWAL_TIMEOUT < valid.expires_at => {
                let renewed = timeout(RENEWAL_TIMEOUT, renew).await;
                match renewed.unwrap_or_else(|_| Err("the issuer does not respond, or is failing".to_owned()))
                {
                    Ok(renewed) => renewed,
                    Err(problem) => {
                        tracing::warn!(
                            problem,
                            "cannot renew the credentials; those in use are still valid"
                        );
                        self.postpone_renewal();
                        return Ok(valid.value);
                    }
                }
            }
            _ => match last_failure.as_ref() {
                Some((problem, at)) if *at > waiting_since => return Err(problem.clone()),
                _ => renew
                    .await
                    .inspect_err(|problem| *last_failure = Some((problem.clone(), Instant::now())))?,
            },
        };
        let lifetime = lifetime.min(MAX_LIFETIME);
        *self.entry.lock() = Some(Entry {
            value: value.clone(),
            renew_at: now + lifetime / 2,
            expires_at: now + lifetime,
        });
        Ok(value)
    }

    fn postpone_renewal(&self) {
        if let Some(entry) = self.entry.lock().as_mut() {
            entry.renew_at = entry.expires_at.min(Instant::now() + RENEWAL_BACKOFF);
        }
    }

    pub fn forget(&self) {
        *self.entry.lock() = None;
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_outage_ends_no_value_that_is_still_valid() {
        let cached = Cached::default();
        let issue = |value| ready(Ok((value, Duration::from_secs(100))));
        let fail = || ready(Err("503".to_owned()));
        assert_eq!(cached.get(issue(1)).await, Ok(1));
        advance(Duration::from_secs(51)).await;
        assert_eq!(cached.get(fail()).await, Ok(1));
        assert_eq!(cached.get(issue(2)).await, Ok(1), "no renewal within the backoff");
        advance(RENEWAL_BACKOFF).await;
        assert_eq!(cached.get(pending()).await, Ok(1));
        advance(RENEWAL_BACKOFF).await;
        assert_eq!(cached.get(issue(3)).await, Ok(3));
        advance(Duration::from_secs(100)).await;
        assert_eq!(cached.get(fail()).await, Err("503".to_owned()));
    }
}
