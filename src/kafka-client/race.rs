//! Several ways to one goal, of which the first may never end (as in RFC 8305).
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::time::timeout;

/// Starts the attempts in order, each when one has failed or the one before has had its head start. Returns
/// the first success and drops the rest; else all errors, or those up to one that `is_final`.
pub(super) async fn first_success<T, E, F: Future<Output = Result<T, E>>>(
    attempts: Vec<(F, Duration)>,
    is_final: fn(&E) -> bool,
) -> Result<T, Vec<E>> {
    let mut waiting = attempts.into_iter();
    let mut running = FuturesUnordered::new();
    let mut errors = Vec::new();
    loop {
        let ended = match waiting.next() {
            Some((attempt, head_start)) => {
                running.push(attempt);
                match timeout(head_start, running.next()).await {
                    Ok(ended) => ended,
                    Err(_) => continue,
                }
            }
            None => running.next().await,
        };
        match ended {
            Some(Ok(success)) => return Ok(success),
            Some(Err(error)) => {
                let ends = is_final(&error);
                errors.push(error);
                if ends {
                    return Err(errors);
                }
            }
            None => return Err(errors),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_silent_attempt_costs_only_its_head_start() {
        let race = async |attempts: &[(u64, Result<u8, u8>)]| {
            let attempt = async |(seconds, result): (u64, Result<u8, u8>)| {
                sleep(Duration::from_secs(seconds)).await;
                result
            };
            let attempts = attempts
                .iter()
                .map(|each| (attempt(*each), Duration::from_secs(2)));
            let start = Instant::now();
            let result = first_success(attempts.collect(), |error| *error == 9).await;
            (result, start.elapsed().as_secs())
        };
        assert_eq!(race(&[(99, Err(1)), (0, Err(2)), (1, Ok(3))]).await, (Ok(3), 3));
        assert_eq!(race(&[(3, Ok(1)), (5, Ok(2))]).await, (Ok(1), 3));
        assert_eq!(race(&[(5, Err(1)), (0, Err(2))]).await, (Err(vec![2, 1]), 5));
        assert_eq!(race(&[(0, Err(9)), (0, Ok(2))]).await, (Err(vec![9]), 0));
    }
}
