//! Applying a change: its steps, its verification and its rollback.
pub mod batching_client;
pub(crate) mod change;
pub mod clamp_mark;
mod lockstep;
pub(crate) mod rollback;
pub(crate) mod steps;
