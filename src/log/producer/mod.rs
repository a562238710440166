//! The state of idempotent and transactional producers, in memory and on disk.
pub mod producer_count;
pub(crate) mod producer_loader;
pub mod producer_state;
pub mod snapshot;
