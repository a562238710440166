//! The Kafka protocol: frames, the table of APIs, and one file per API.
//!
//! Nothing here knows how topics and groups are stored: the engine implements [`broker::Broker`], the
//! consumer groups implement [`group_coordinator::GroupCoordinator`]. Every length that comes from the
//! network is checked before memory is allocated for it. [`accept`], [`http`] and [`web`] serve the listeners
//! of other protocols too.
pub mod accept;
pub mod api_error;
pub mod apis;
pub mod authentication_error;
mod authentication_log;
pub mod authorization;
pub mod broker;
pub mod byte_reader;
pub mod client;
mod close_reason;
pub mod codec;
mod connection;
pub mod connection_limit;
pub mod creator;
mod encode;
pub mod error_code;
mod fetch;
mod fetch_request;
mod fetch_session;
pub mod frame;
pub mod group_coordinator;
#[cfg(test)]
mod hostile_tests;
pub mod http;
pub mod http_client;
pub mod limits;
pub mod listener;
pub mod not_served;
pub mod partition;
#[cfg(test)]
mod pipelining_tests;
pub mod principal;
mod produce;
mod produce_budget;
pub mod registry;
pub mod reload_status;
mod request_buffer;
pub mod response_writer;
pub mod sasl;
pub mod schema;
pub mod secret;
mod server;
#[cfg(test)]
mod test_broker;
#[cfg(test)]
mod test_requests;
pub mod tls;
mod tls_session;
mod transport;
pub mod web;
