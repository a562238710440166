//! The guard on Strimzi's KafkaTopics.
//!
//! Strimzi applies a spec at once, and sets back whatever others change, so admission is the only gate. The
//! `webhook` checks a change against the live topic, and `review` decides what becomes of it: a blocked one
//! gets a [hold](crate::resource::hold). The leader's `releaser` ends holds and reports.
pub mod api;
mod check;
mod lifetimes;
mod raises;
pub(crate) mod releaser;
mod review;
pub(crate) mod webhook;
