//! The data directory, and what the engine remembers in it beside topics and groups.
pub mod data_directory;
pub mod log_starts;
pub(crate) mod permissions;
pub mod producer_ids;
pub(crate) mod state_check;
pub(crate) mod unreadable;

/// The stored forms that have no other public path, for the test that reads back all that is stored.
#[doc(hidden)]
pub mod stored {
    pub use crate::guard::accepted_losses::{key as loss_key, label as loss_label};
    pub use crate::readers::vanished::VanishedReader;
    pub use crate::upkeep::kept_tombstones::Tombstones;
}
