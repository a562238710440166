//! The manager and the reconciler against a simulated cluster, with paused time.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

mod added_partitions;
mod clamps;
mod commit_patterns;
mod common;
mod compaction;
mod companies;
mod declarations;
mod declared_readers;
mod defences;
mod deleted_topics;
mod deletion_delay;
mod engine;
mod faults;
mod forgotten;
mod generators;
mod gone_readers;
mod histories;
mod interrupted;
mod lagging;
mod markers;
mod min_age_and_holds;
mod moved;
mod needless_blocks;
mod new_losses;
mod once;
mod outages;
mod outdated_reads;
mod outside;
mod owed;
mod power_loss;
mod probation;
mod probation_on_engine;
mod purges;
mod races;
mod register;
mod returning;
mod same_verdict;
mod settling;
mod stale_answers;
mod stopped;
mod ten_days;
mod tombstones;
mod trim;
mod ways_out;
