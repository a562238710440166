//! A Kafka broker without its storage: connections, one file an API, authentication, access, [`groups`] and
//! [`transactions`].
//!
//! The [`apis`] do not know how topics and groups are stored: the engine implements [`broker::Broker`], the
//! consumer groups implement [`group_coordinator::GroupCoordinator`]. Every length that comes from the
//! network is checked before memory is allocated for it.
pub mod api_error;
pub mod apis;
pub mod authentication;
pub mod authorization;
pub mod broker;
mod connection;
mod fetch;
#[cfg(test)]
mod flush_tests;
pub mod group_coordinator;
pub mod groups;
#[cfg(test)]
mod hostile_tests;
pub mod limits;
pub mod listener;
pub mod not_served;
pub mod partition;
#[cfg(test)]
mod pipelining_tests;
mod produce;
pub mod registry;
mod server;
#[cfg(test)]
mod test_broker;
#[cfg(test)]
mod test_requests;
pub mod transactions;
