//! One partition's log on disk, in Kafka's own format in both directions.
//!
//! From the bytes up: [`fs`] is the only access to the file system, [`record`] knows what a record batch is,
//! and [`segment`], [`index`] and [`producer`] have the files of a partition. [`store`] keeps what Kafka's
//! files do not.
//!
//! [`partition::PartitionLog`] puts the components of one partition's log together:
//!
//! | component | what it owns |
//! |---|---|
//! | `LocalLog` | the segments: their files and their `LogState`, the leader epochs, the [flushes](flush), the files of deleted segments |
//! | `LogWriter` | producers' states and the reserved offsets |
//! | `LogReader`, `TimestampLookup`, `DataSearch` | nothing: they find records |
//! | `RetentionPass` | nothing: it deletes what [`retention`](tidemark_core::retention) plans |
//! | `LogCleaner` | nothing: it replaces closed segments by what [`compaction`] leaves of them |
//! | `LogLoader` | what opening a directory finds |
pub mod append;
mod arrival_rate;
pub mod compaction;
pub mod delete;
mod deleted_markers;
pub mod error;
pub mod flush;
pub mod fs;
pub mod index;
pub mod inspect;
pub mod leader_epochs;
mod local_log;
pub mod log_state;
mod log_writer;
pub mod open_log;
pub mod partition;
pub mod phase;
pub mod pipelined;
pub mod producer;
pub mod read;
pub mod record;
pub mod recovery;
pub mod reservation;
pub mod retain;
mod retention_pass;
pub mod segment;
pub mod store;
pub mod threads;
pub mod versions;
pub mod waiters;
