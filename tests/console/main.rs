//! The console of a running Tidemark, over HTTP and in a real browser. Needs the peers: `tests/run console`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "what a test needs it takes, or fails"
)]

mod access;
mod api;
mod browser;
mod chromium;
mod kafka;
mod pages;
mod sandbox;
mod scale;
mod scene;
#[path = "../support/mod.rs"]
mod support;
