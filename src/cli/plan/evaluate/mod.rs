//! Asks an engine or a Kafka cluster for the verdict on each item.
pub(crate) mod defaults;
pub(crate) mod engine;
pub(crate) mod kafka;
pub(crate) mod manifests;
pub(crate) mod operator_cluster;
mod operator_rules;
pub(crate) mod planner;
pub(crate) mod reader_flags;
pub(crate) mod settings;
