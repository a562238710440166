//! The check of a change: whether a reader would lose records, before anything is altered.
//!
//! [`settings`] works out what the change does on each broker, and [`tightening`] says which rules delete sooner by
//! it. For each partition, the pure [`prover`] names the proof or the next fetch, [`probe`] fetches, and
//! [`partition`] bounds the new log start. [`facts`] hands all that to the shared decision.
pub(crate) mod blockers;
pub(crate) mod bounds;
pub(crate) mod clamp;
mod closest;
pub(crate) mod deciding;
pub(crate) mod facts;
pub(crate) mod lowering;
mod markers;
pub(crate) mod missing_proof;
pub(crate) mod next_batches;
pub(crate) mod partition;
pub(crate) mod partition_logs;
pub(crate) mod plan;
pub(crate) mod probe;
pub(crate) mod prover;
pub(crate) mod settings;
mod stopped;
mod stopped_log;
pub(crate) mod tightening;
pub(crate) mod topic;
pub(crate) mod unread;
