//! The last moment at which a write may leave this process.
//!
//! A call can wait long for its connection, and a process can stand still. A timeout around the call would also
//! drop a response that is merely slow, so the deadline travels with the task and is checked at the socket.
use tidemark_core::failpoints::defences::Defence;
use tokio::time::Instant;

use super::ClusterError;

tokio::task_local! {
    static SEND_BY: Instant;
}

/// Makes a call whose requests are sent by `deadline` or not at all.
pub async fn send_by<F: Future>(deadline: Instant, call: F) -> F::Output {
    SEND_BY.scope(deadline, call).await
}

/// Whether it is too late for a write with this deadline.
pub fn has_passed(deadline: Instant) -> bool {
    deadline < Instant::now() && !Defence::Deadline.is_removed()
}

/// What a client checks last before it sends a request that changes the cluster.
///
/// # Errors
/// A [refusal](ClusterError::is_refusal), when the call has a deadline and that has passed.
pub fn check_deadline() -> Result<(), ClusterError> {
    match SEND_BY.try_with(|deadline| has_passed(*deadline)) {
        Ok(true) => Err(ClusterError::not_sent(
            "the decision expired while it waited for its connection",
        )),
        Ok(false) | Err(_) => Ok(()),
    }
}
