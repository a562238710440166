//! Apache Kafka 4.4.0 as the reference: what it does with the same records, settings and directories. Needs
//! the peers: `tests/run compatibility`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

mod asked;
mod authorization;
mod broker;
mod committed;
mod compaction;
mod defaults;
mod deleted_topic;
mod differences;
mod directory;
mod from_kafka;
mod group_side;
mod groups;
mod pair;
mod poison;
mod principals;
mod sasl_states;
mod script;
mod script_side;
mod scripts;
mod to_kafka;
mod transactions;
mod versions;

use tidemark_testkit as support;
