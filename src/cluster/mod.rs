//! The guard on an existing Apache Kafka cluster, over the Kafka protocol alone.
//!
//! Two things are weaker here than on the engine, because no disk and no lock are at hand: the would-be log
//! start is an upper bound, and check and change are not atomic.
pub mod apply;
mod bounds;
pub mod change;
mod clamp;
pub mod client;
mod declared;
pub mod exporter;
#[cfg(test)]
pub(crate) mod fake_client;
mod groups;
mod lag;
mod limits;
mod lost_records;
mod lowering;
pub mod managed;
pub mod metrics;
mod next_records;
mod observe;
pub mod observed;
mod partition_logs;
mod plan;
mod rollback;
mod settings;
mod unread;
mod verdict_counts;

pub use bounds::{
    ClusterLog, Proof, ReaderCheck, ReaderVerdict, SizeProof, TimeProof, Unread, arrivals_bytes,
};
pub use clamp::least_retention_ms;
pub use declared::DeclaredByTopic;
pub use groups::{ClusterGroups, ReadersIncomplete};
pub use lag::{LagPoller, Lags, ReaderLag};
pub use limits::Lowered;
pub use lowering::{Lowering, ReplicaSettings};
pub use observe::{ClusterState, LogOffsets};
pub use plan::{CheckedChange, PlanError, as_applied, check, check_support, partition_decrease, plan};
pub use rollback::lost_since;
pub use settings::{CHECK_INTERVAL, DELETING_KEYS, LIMIT_KEYS};
pub use verdict_counts::VerdictCounts;
