//! What a poll finds on a Kafka cluster: logs, groups, mirrors, declared readers, settings and sizes.
pub(crate) mod agreement;
pub(crate) mod assumptions;
pub(crate) mod declared;
pub(crate) mod deleted_bytes;
pub(crate) mod groups;
pub(crate) mod growth;
pub(crate) mod memory;
pub(crate) mod mirrors;
pub(crate) mod noted;
pub mod observed;
pub mod observer;
pub mod settings;
pub(crate) mod sizes;
pub mod snapshot;
pub(crate) mod state;
pub(crate) mod truncation;
pub(crate) mod verdict_counts;
