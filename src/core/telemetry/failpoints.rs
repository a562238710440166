//! Named points where a test stops the process, holds a thread, or makes it fail. Only a build with the
//! feature `failpoints` has any code for them.
#[cfg(feature = "failpoints")]
use std::sync::atomic::{AtomicU32, Ordering};

/// Passes the point `name`; what happens there is up to the test that has armed it.
#[inline(always)]
pub fn fail_point(_name: &str) {
    #[cfg(feature = "failpoints")]
    fail::fail_point!(_name);
}

/// Arms the points that `FAILPOINTS` names, which a test holds from the first moment on.
pub fn arm_from_environment() {
    // Dropping the scenario would disarm them.
    #[cfg(feature = "failpoints")]
    std::mem::forget(fail::FailScenario::setup());
}

/// Makes the process abort, as `kill -9` at exactly that moment would, when it passes `point` for the
/// `hits`-th time from now. False where the point cannot be armed.
#[cfg(feature = "failpoints")]
pub fn arm(point: String, hits: u32) -> bool {
    let left = AtomicU32::new(hits.max(1));
    fail::cfg_callback(point, move || {
        if left.fetch_sub(1, Ordering::SeqCst) == 1 {
            std::process::abort();
        }
    })
    .is_ok()
}
