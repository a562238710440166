//! Unmodified Kafka clients of every make against Tidemark. Needs the peers: `tests/run clients`.
//!
//! `cells/` says once what is tested; `adapter` talks to the program of each client; `matrix` runs all cells
//! with all clients and holds the list of what a client cannot do. kcat and Kafka's own tools have their
//! cells in `kcat` and `tools`. `applications/` runs whole applications. With
//! `TIDEMARK_CLIENTS_AGAINST=kafka` the same run against Apache Kafka: that is how one knows that a cell is right.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

mod adapter;
mod applications;
mod authentication;
mod broker;
mod cells;
mod checkpoints;
mod deleted_markers;
mod failing_disk;
mod guard;
mod kcat;
mod lost_end;
mod matrix;
mod sasl;
mod tools;
mod transactions;

use tidemark_testkit as support;
