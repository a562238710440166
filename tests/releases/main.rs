//! The two promises: a program that follows the user docs keeps working, and what any release stored opens whole.
//! `documented/` lists what the docs show, and each folder with the name of a release has its stored data.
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
mod library;
mod lifetimes;
mod per_partition;
mod site;
mod stored;
mod surface;
mod upgrade;

use tidemark_testkit as support;
