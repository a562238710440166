//! What a poll finds on a Kafka cluster: logs, groups and declared readers.
pub(crate) mod assumptions;
pub(crate) mod declared;
pub(crate) mod groups;
pub(crate) mod memory;
pub mod observed;
pub(crate) mod state;
pub(crate) mod verdict_counts;
