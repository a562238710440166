//! Waiting for an event: never a fixed sleep, always a deadline that fails the test.
use std::fmt::Display;
use std::time::{Duration, Instant};

/// How long anything that should come is waited for: minutes, so that a machine which stands still for half
/// of one fails no test.
pub const TIMEOUT: Duration = Duration::from_secs(240);

/// Asks again and again until `probe` answers; panics with its last reason after `timeout`.
#[track_caller]
pub fn eventually<T, E: Display>(
    what: &str,
    timeout: Duration,
    mut probe: impl FnMut() -> Result<T, E>,
) -> T {
    attempt(timeout, &mut probe).unwrap_or_else(|reason| panic!("waited {timeout:?} for {what}: {reason}"))
}

/// Asks again and again until `probe` answers; answers its last reason after `timeout`.
pub fn attempt<T, E>(timeout: Duration, mut probe: impl FnMut() -> Result<T, E>) -> Result<T, E> {
    let deadline = Instant::now() + timeout;
    let mut pause = Duration::from_millis(5);
    loop {
        match probe() {
            Err(_) if Instant::now() < deadline => std::thread::sleep(pause),
            answer => return answer,
        }
        pause = (pause * 3 / 2).min(Duration::from_millis(200));
    }
}

/// [`eventually`] for a condition.
#[track_caller]
pub fn until(what: &str, timeout: Duration, mut condition: impl FnMut() -> bool) {
    eventually(what, timeout, || {
        condition().then_some(()).ok_or("it did not come")
    });
}
