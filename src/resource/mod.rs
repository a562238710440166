//! The Topic resource, topic names, settings, units, and the types that engine and operator share.
//!
//! Everything here is pure. The engine, the operator and the command line read the same table of keys and the
//! same parser, so that a value means one thing wherever it is written.
pub mod access;
mod check;
pub mod columns;
pub mod conditions;
pub mod contract;
pub mod crd;
pub mod desired;
mod document;
pub mod event_history;
pub mod kafka_cluster;
pub mod keys;
pub mod manifest;
pub mod names;
pub mod newtypes;
pub mod reason;
pub mod schema;
pub mod settings;
pub mod status;
pub mod strimzi;
mod suggestions;
pub mod topic;
pub mod units;
pub mod value;
