//! The resources Topic and KafkaCluster: types, schemas, manifests and status. Everything here is pure.
mod check;
pub mod columns;
pub mod conditions;
pub mod crd;
pub mod desired;
mod document;
pub mod kafka_cluster;
mod key_rules;
pub mod manifest;
pub mod schema;
pub mod status;
pub mod strimzi;
pub mod topic;
pub mod value;
