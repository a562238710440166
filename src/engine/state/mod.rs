//! The data directory, and what the engine remembers in it beside topics and groups.
pub mod clock_guard;
pub mod data_directory;
pub mod log_starts;
pub(crate) mod new_losses;
pub(crate) mod permissions;
pub mod producer_ids;
pub(crate) mod state_check;
pub(crate) mod unreadable;
