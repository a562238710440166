//! Who a Kafka client is: SASL, and the errors and log of authentications.
pub(crate) mod authentication_error;
pub(crate) mod authentication_log;
pub mod sasl;
