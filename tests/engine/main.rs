//! The engine as a whole: a real one on a temporary directory, with a clock that the test moves, reached as
//! its users reach it: over the Kafka protocol and the control API. No peers are needed.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

mod access;
mod admin_requests;
mod adoption;
mod agreement;
mod amplification;
mod authentication;
mod away;
mod bad_disk;
mod careless;
mod changes;
mod clock;
mod commit_patterns;
mod compaction;
mod control;
mod crash;
mod declared;
mod deletion_delay;
mod disk;
mod failing_disk;
mod figures;
mod findings;
mod full_volume;
mod future;
mod fuzz;
mod groups;
mod guard;
mod hammer;
mod hostile;
mod kill;
mod kill_clamp;
mod kill_load;
mod leader_epochs;
mod letter_case;
mod limits;
mod links;
mod log_directory;
mod lost_directory;
mod members;
mod min_age_and_holds;
mod named_changes;
mod needless_blocks;
mod new_losses;
mod open_transaction;
mod other_users;
mod owed;
mod paused;
mod pending_changes;
mod power_loss;
mod probation;
mod promises;
mod readers;
mod recovery;
mod remembered;
mod reporting;
mod returning;
mod scene;
mod segments;
mod slow_disk;
mod state_missing;
mod storage_errors;
mod stored;
mod transactions;
mod trim;
mod unsupported;

use tidemark_testkit as support;
use tidemark_testkit::faulty_files;
use tidemark_testkit::fuzz as entry_points;
