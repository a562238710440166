//! The two promises of a release: a program written against it keeps working, and what it stored opens whole.
//! Each folder with the name of a release has its records; `tests/releases/record` writes one.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

mod b9f905b3 {
    mod rust_paths;
}
mod bef44b54 {
    mod rust_paths;
}
mod clients;
mod e71e2078 {
    mod rust_paths;
}
mod fba6dad {
    mod rust_paths;
}
mod format_two;
mod gaps;
mod gone_readers;
mod inferred;
mod lifetimes;
mod per_partition;
#[path = "452e4513/rust_paths.rs"]
mod rust_paths_452e4513;
#[path = "790469cc/rust_paths.rs"]
mod rust_paths_790469cc;
#[path = "db6a4f5e/rust_paths.rs"]
mod rust_paths_db6a4f5e;
mod site;
mod stored;
mod surface;
mod upgrade;

use tidemark_testkit as support;
