//! The guard on an Apache Kafka cluster, against real brokers. Needs the peers: `tests/run cluster`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "what a test needs it takes, or fails"
)]

#[path = "../support/mod.rs"]
mod support;

mod bounds;
mod calls;
mod certificates;
mod clamp;
mod commands;
mod documented;
mod drift;
mod interfering;
mod interrupted;
mod manage;
mod oldest;
mod orders;
mod readers;
mod rights;
mod security;
mod three_brokers;
