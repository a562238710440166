//! The pure core of retention: no file, no socket, no clock. Everything here is checked against a second
//! implementation that was written from the description of Kafka's behaviour, record by record, and shares no
//! code with the first.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

mod bounds;
mod cases;
mod log;
mod naive;
mod oracle;
mod partition;
mod properties;
mod scenarios;
mod transactions;
mod trim;

use tidemark_testkit as support;
