//! The check of a change: whether a reader would lose records, before anything is altered.
pub(crate) mod bounds;
pub(crate) mod clamp;
pub(crate) mod error;
pub(crate) mod lowering;
pub(crate) mod partition_logs;
pub(crate) mod plan;
pub(crate) mod settings;
pub(crate) mod unread;
