//! Applying a change: its steps, its verification and its rollback.
pub mod batching_client;
pub mod change;
pub mod clamp_mark;
mod lockstep;
pub(crate) mod rollback;
pub mod steps;

/// Joins calls that are made at the same time into one.
pub mod batcher {
    pub use crate::batcher::Batcher;
}

/// What a cluster does not store about the topics that are managed on it.
pub mod managed {
    pub use crate::topic::change::ClampedLimits;
    pub use crate::topic::store::{DurableTopics, ManagedTopics, NotDurable};
    pub use crate::topic::stored::ManagedTopic;
}
