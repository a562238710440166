//! Applying a change: its steps, its verification and its rollback.
pub mod batcher;
pub mod batching_client;
pub mod change;
pub mod clamp_mark;
mod lockstep;
pub mod managed;
pub(crate) mod rollback;
pub mod steps;
