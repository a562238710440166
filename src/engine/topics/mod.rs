//! Topics: their names, settings, partitions and directories.
pub mod alter;
pub mod catalog;
pub(crate) mod checkpoints;
mod demand;
pub mod describe;
pub(crate) mod directories;
pub mod inventory;
mod layers;
pub(crate) mod load;
mod losses;
pub(crate) mod partitions;
pub mod promises;
pub mod record;
pub(crate) mod registry;
