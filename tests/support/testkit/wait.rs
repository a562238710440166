//! Waiting for an event: never a fixed sleep, always a deadline that fails the test.
use std::fmt::Display;
use std::time::{Duration, Instant};

/// How long anything that should come is waited for: minutes, so that a machine which stands still for half
/// of one fails no test.
pub const TIMEOUT: Duration = Duration::from_secs(240);

const MAX_PAUSE: Duration = Duration::from_millis(200);
const MAX_PAUSE_OF_SLOW_PROBE: Duration = Duration::from_secs(1);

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
        let started = Instant::now();
        match probe() {
            Err(_) if Instant::now() < deadline => {}
            answer => return answer,
        }
        // A probe that starts kubectl or a JVM takes the processor from what it waits for, so it is rarer.
        let took = started.elapsed();
        pause = pause
            .max(took)
            .min((took * 4).clamp(MAX_PAUSE, MAX_PAUSE_OF_SLOW_PROBE));
        std::thread::sleep(pause);
        pause = pause * 3 / 2;
    }
}

/// Starts a peer, and once more if it does not come up: on a loaded machine one fails by itself now and then.
/// Never for Tidemark, nor for a peer on files that Tidemark wrote, whose failure is a finding.
#[track_caller]
pub fn start_peer<T>(name: &str, mut start: impl FnMut() -> Result<T, String>) -> T {
    let second = start().or_else(|reason| {
        eprintln!("{name} is started a second time: {reason}");
        start()
    });
    second.unwrap_or_else(|reason| panic!("{name} did not start in two tries: {reason}"))
}

/// [`eventually`] for a condition.
#[track_caller]
pub fn until(what: &str, timeout: Duration, mut condition: impl FnMut() -> bool) {
    eventually(what, timeout, || {
        condition().then_some(()).ok_or("it did not come")
    });
}
