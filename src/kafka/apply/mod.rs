//! Applying a change: its steps, its verification and its rollback.
pub mod change;
pub mod managed;
pub(crate) mod rollback;
pub mod steps;
