//! The guard on an Apache Kafka cluster, against real brokers. Needs the peers: `tests/run kafka_cluster`.
#![allow(
    clippy::disallowed_methods,
    reason = "it plays the other clients of a cluster"
)]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

mod apply;
mod bounds;
mod calls;
mod careless;
mod commands;
mod defaults;
mod documented;
mod guarantee;
mod interfering;
mod jaas;
mod logins;
mod manage;
mod managing;
mod oldest;
mod on_disk;
mod orders;
mod plan_rules;
mod readers;
mod register;
mod releases;
mod rights;
mod run_api;
mod security;
mod services;
mod strimzi_files;
mod terraform;
mod three_brokers;
mod topics;
mod trim;
mod troubled;

use tidemark_testkit as support;
use tidemark_testkit::certificates;
