//! The engine as Kafka clients reach it: sockets, credentials and the broker.
pub(crate) mod bound_listeners;
pub(crate) mod credential_store;
pub mod kafka_broker;
pub(crate) mod transactions;
