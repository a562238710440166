//! The console of a running Tidemark, over HTTP and in a real browser. Needs the peers: `tests/run console`.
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

mod access;
mod agreement;
mod api;
mod browser;
mod chromium;
mod figures;
mod kafka;
mod long_names;
mod outage;
mod pages;
mod promises;
mod sandbox;
mod scale;
mod scene;
mod sessions;
mod whole_cluster;

use tidemark_testkit as support;
