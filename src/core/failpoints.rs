//! Named points where a test stops the process, holds a thread, or makes it fail. Only a build with debug
//! assertions or the feature `failpoints` has any code for them, which no release is.
pub mod defences;

#[cfg(any(debug_assertions, feature = "failpoints"))]
use std::sync::atomic::{AtomicU32, Ordering};

// Cargo has no dependencies by profile, and would call this one unused.
#[cfg(not(any(debug_assertions, feature = "failpoints")))]
use fail as _;

/// Passes the point `name`; what happens there is up to the test that has armed it.
#[inline(always)]
pub fn fail_point(_name: &str) {
    #[cfg(any(debug_assertions, feature = "failpoints"))]
    fail::fail_point!(_name);
}

/// Whether a test has armed the point `name` with `return`, so as to skip what follows it.
pub fn skips(_name: &str) -> bool {
    #[cfg(any(debug_assertions, feature = "failpoints"))]
    fail::fail_point!(_name, |_| true);
    false
}

/// The number with which a test has armed the point `name`, as in `return(5)`.
pub fn number(_name: &str) -> Option<u64> {
    #[cfg(any(debug_assertions, feature = "failpoints"))]
    fail::fail_point!(_name, |text: Option<String>| text?.parse().ok());
    None
}

/// Arms the points that `FAILPOINTS` names, which a test holds from the first moment on.
pub fn arm_from_environment() {
    // Dropping the scenario would disarm them.
    #[cfg(any(debug_assertions, feature = "failpoints"))]
    std::mem::forget(fail::FailScenario::setup());
}

/// Whether the routes that arm a point are served: only with `FAILPOINTS` set, even to nothing. `cargo run`
/// builds the binary of the tests, and no request may abort it for a user.
#[cfg(any(debug_assertions, feature = "failpoints"))]
pub fn are_routes_enabled() -> bool {
    std::env::var_os("FAILPOINTS").is_some()
}

/// Makes the process abort, as `kill -9` at exactly that moment would, when it passes `point` for the
/// `hits`-th time from now. False where the point cannot be armed.
#[cfg(any(debug_assertions, feature = "failpoints"))]
pub fn arm(point: String, hits: u32) -> bool {
    let left = AtomicU32::new(hits.max(1));
    fail::cfg_callback(point, move || {
        if left.fetch_sub(1, Ordering::SeqCst) == 1 {
            std::process::abort();
        }
    })
    .is_ok()
}
