//! Tidemark as a product: what a newcomer meets, and the shape of the house.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

mod accepted_loss;
mod answers;
mod apply;
mod architecture;
mod demo;
mod help;
mod hostile_names;
mod import;
mod manners;
mod manual;
mod names;
mod nightly_job;
mod plan_against_apply;
mod plan_at_rest;
mod plan_changes;
mod plan_files;
mod plan_kafka_cluster;
mod plan_on_kafka;
mod plan_rules;
mod plan_trim;
mod readme;
mod reasons;
mod run_rules;
mod runner;
mod selftest;
mod snapshot;
mod status;
mod topics;

use tidemark_testkit as support;
