//! The two promises of a release: a program written against it keeps working, and what it stored opens whole.
//! Each folder with the name of a release has its records; `tests/releases/record` writes one.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

mod clients;
mod format_two;
mod gaps;
mod gone_readers;
mod lifetimes;
mod per_partition;
mod site;
mod stored;
mod surface;
mod upgrade;

use tidemark_testkit as support;
