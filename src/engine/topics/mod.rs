//! Topics: their names, settings, partitions and directories.
mod adoption;
pub(crate) mod alter;
pub(crate) mod catalog;
pub(crate) mod checkpoints;
mod demand;
pub(crate) mod describe;
pub(crate) mod directories;
pub(crate) mod inventory;
mod layers;
pub(crate) mod load;
mod losses;
pub(crate) mod partitions;
pub(crate) mod promises;
pub mod record;
pub(crate) mod registry;
mod reopen;
