//! What every test tier shares: folders that go away, free ports, guarded processes, waiting for an event
//! with a deadline, and the real peers (Apache Kafka, a Kubernetes API server, kcat, the `tidemark` binary
//! itself).
//!
//! Everything here panics when it cannot do its work: a peer that is missing or a process that does not come
//! up fails the test that wanted it, with the end of that process's log in the message.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]
#![allow(
    clippy::disallowed_methods,
    reason = "it plays the other clients of a cluster"
)]
#![allow(clippy::new_without_default, reason = "keys and folders are no default value")]
#![allow(missing_debug_implementations, reason = "no test prints a peer")]

pub mod authority;
pub mod careless;
pub mod certificates;
pub mod documentation;
pub mod fuzz;
pub mod issuer;
pub mod kafka;
mod kafka_storage;
pub mod kcat;
pub mod kube;
pub mod logins;
pub mod many_topics;
pub mod member;
pub mod node;
pub mod operator;
pub mod peer;
pub mod peers;
pub mod plan_table;
pub mod ports;
pub mod power_loss;
pub mod process;
pub mod random;
pub mod readme;
pub mod relay;
pub mod releases;
pub mod schemas;
pub mod secured;
pub mod shell;
pub mod stand_in;
pub mod temp;
pub mod terminal;
pub mod tidemark;
pub mod transactions;
pub mod volume;
pub mod wait;

pub use tidemark_core::telemetry::manual_clock;
pub use tidemark_log::fs::faulty_files;
