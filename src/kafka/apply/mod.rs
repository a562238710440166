//! Applying a change: its steps, its verification and its rollback.
pub(crate) mod change;
pub(crate) mod check_result;
pub mod clamp_mark;
mod lockstep;
pub(crate) mod steps;
