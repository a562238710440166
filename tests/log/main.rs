//! The partition log checked against Kafka's rules: numbered scenarios, worked examples, a model, faults.
//!
//! The numbers are those of the scenario tables that the README of this folder lists, together with the ones
//! that lie outside.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "what a test needs it takes, or fails"
)]

mod bench;
#[path = "../support/faulty_files.rs"]
#[allow(dead_code, reason = "shared with other tests, which use the rest")]
mod faulty_files;

mod appending;
mod cases;
mod faults;
mod file_handling;
mod gaps;
mod inspect_command;
mod kill;
mod log_start;
#[path = "../support/manual_clock.rs"]
#[allow(dead_code, reason = "shared with other tests, which use the rest")]
mod manual_clock;
mod model;
mod power_loss;
mod random_damage;
mod reading;
mod recovery;
mod rolling;
mod size_retention;
mod strange_files;
mod stress;
mod time_retention;
mod transactions;
mod volatile;
mod worked_examples;
