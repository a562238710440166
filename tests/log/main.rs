//! The partition log checked against Kafka's rules: scenarios, worked examples, a model, faults.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

mod appending;
mod bench;
mod cases;
mod compaction;
mod deleted_markers;
mod exactly_once;
mod faults;
mod file_handling;
mod gaps;
mod inspect_command;
mod kill;
mod log_start;
mod model;
mod pipelined;
mod power_loss;
mod provisional;
mod random_damage;
mod reading;
mod recovery;
mod reserved_offsets;
mod rolling;
mod size_retention;
mod strange_files;
mod stress;
mod time_retention;
mod transactions;
mod volatile;
mod worked_examples;

use tidemark_testkit as support;
use tidemark_testkit::faulty_files;
use tidemark_testkit::manual_clock;
