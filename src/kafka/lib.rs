//! The guard on an existing Apache Kafka cluster, over the Kafka protocol alone.
//!
//! Two things are weaker here than on the engine, because no disk and no lock are at hand: the would-be log
//! start is an upper bound, and check and change are not atomic.
pub mod ages;
pub mod apply;
mod batcher;
mod check;
pub mod client;
mod edits;
mod event_facts;
pub mod exporter;
#[cfg(any(test, feature = "test-support"))]
pub mod fake_client;
mod leadership;
pub mod manage;
mod memory;
pub mod observe;
mod outside;
pub mod planned;
#[doc(hidden)]
pub mod released;
pub mod survey;
mod topic;
pub mod trim;
mod write;

pub use apply::rollback::lost_since;
pub use check::bounds::{
    ClusterLog, Proof, ReaderCheck, ReaderVerdict, SizeProof, TimeProof, Unread, arrivals_bytes,
};
pub use check::clamp::least_retention_ms;
pub use check::error::PlanError;
pub use check::lowering::{Lowering, ReplicaSettings};
pub use check::plan::{CheckedChange, can_clamp, check, plan};
pub use check::prover::RETENTION_MS;
pub use check::support::check_support;
pub use event_facts::{EventFacts, EventListener};
pub use leadership::Leadership;
pub use observe::assumptions::{Assumption, assumptions};
pub use observe::declared::DeclaredByTopic;
pub use observe::groups::{ClusterGroups, ReadersIncomplete};
pub use observe::memory::LogMemory;
pub use observe::mirrors::{ClusterMirrors, UnreadMirror};
pub use observe::settings::CHECK_INTERVAL;
pub use observe::state::{ClusterState, LogOffsets};
pub use observe::verdict_counts::VerdictCounts;
