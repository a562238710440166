//! Tidemark as a product: what a newcomer meets, and the shape of the house.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "what a test needs it takes, or fails"
)]

mod architecture;
#[cfg(feature = "peers")]
mod book;
#[cfg(feature = "peers")]
#[path = "../cluster/certificates.rs"]
mod certificates;
#[cfg(feature = "peers")]
mod ci_templates;
mod demo;
#[cfg(feature = "peers")]
mod embedded;
mod hostile_names;
mod manners;
mod plan_against_apply;
mod plan_at_rest;
mod plan_changes;
#[cfg(feature = "peers")]
mod questions;
mod readme;
mod reasons;
#[cfg(feature = "peers")]
mod reference;
#[cfg(feature = "peers")]
mod release;
mod runner;
#[path = "../support/mod.rs"]
mod support;
#[cfg(feature = "peers")]
mod terminal;
#[cfg(feature = "peers")]
mod tutorial;
