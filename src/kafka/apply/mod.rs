//! Applying a change: its steps, its verification and its rollback.
pub(crate) mod change;
pub mod clamp_mark;
mod lockstep;
pub(crate) mod steps;
