//! One partition's log on disk, in Kafka's own format in both directions.
//!
//! From the bytes up: [`files`] is the only access to the file system; [`batch`], [`records`] and [`record`]
//! know what a record batch is; checkpoints, leader epochs, producers and transactions each have a file
//! format of their own.
//! [`partition::PartitionLog`] puts the components of one partition's log together:
//!
//! | component | what it owns |
//! |---|---|
//! | `LocalLog` | the segments: their files and their `LogState`, the flushes, the files of deleted segments |
//! | `LogWriter` | producers' states and leader epochs |
//! | `LogReader`, `TimestampLookup`, `DataSearch` | nothing: they find records |
//! | `RetentionPass` | nothing: it deletes what [`retention`](crate::retention) plans |
//! | `LogLoader` | what opening a directory finds |
mod active_segment;
pub mod append;
mod arrival_rate;
pub mod batch;
pub mod batch_file;
pub mod below;
pub mod checkpoints;
pub mod compression;
pub mod damage;
mod data_search;
pub mod delete;
mod deleted_files;
pub mod error;
#[cfg(test)]
#[path = "../../tests/support/faulty_files.rs"]
#[allow(
    dead_code,
    reason = "shared with the tests outside the crate, which use the rest"
)]
mod faulty_files;
pub mod files;
mod flush_state;
pub mod handles;
pub mod index;
pub mod index_file;
pub mod inspect;
pub mod leader_epochs;
mod leftovers;
pub mod legacy;
pub mod load_report;
mod local_log;
pub mod log_loader;
mod log_reader;
mod log_segments;
pub mod log_state;
mod log_writer;
pub mod names;
pub mod open_log;
pub mod partition;
mod partition_directory;
pub mod phase;
pub mod producer_count;
mod producer_loader;
pub mod producer_state;
pub mod read;
pub mod record;
pub mod record_stream;
pub mod records;
pub mod recovery_progress;
pub mod retain;
mod retention_pass;
mod scan;
mod segment_loader;
mod segment_view;
pub mod snapshot;
mod stamped_batch;
pub mod time_index;
pub mod timestamp_lookup;
pub mod txn_index;
pub mod validate;
pub mod waiters;
