//! The guard on an existing Apache Kafka cluster, over the Kafka protocol alone.
//!
//! Two things are weaker here than on the engine, because no disk and no lock are at hand: the would-be log
//! start is an upper bound, and check and change are not atomic.
//!
//! Each module uses only those of earlier rows:
//!
//! | module | job |
//! |---|---|
//! | `register` | reads what managers have published on the cluster |
//! | `observe` | one poll: groups, logs, settings, sizes and the records that readers read next |
//! | `memory` | what a cluster forgets between two polls |
//! | `check` | the proof that a change deletes no unread record |
//! | `ages`, `outside` | `maxAge`; what other clients have changed |
//! | `trim`, `survey`, `probation` | what trim may delete; the figures of topics and readers; who needs former limits |
//! | `topic`, `exporter` | the record and the state of each topic; metrics |
//! | `write`, `planned` | permits, and the only code that changes a cluster; the verdict on a whole spec |
//! | `apply` | the steps of one change |
//! | `manage` | polls and calls, which drive all of these |
mod ages;
mod apply;
mod check;
mod edits;
mod error;
mod event_facts;
pub mod exporter;
#[cfg(test)]
mod fake_client;
mod leadership;
pub mod manage;
mod memory;
mod observe;
mod outside;
pub mod planned;
mod probation;
pub mod register;
pub mod survey;
mod topic;
mod trim;
mod write;

pub use apply::clamp_mark;
pub use check::bounds::{
    ClusterLog, Proof, ReaderCheck, ReaderVerdict, SizeProof, TimeProof, Unread, arrivals_bytes,
};

pub use check::deciding::DecidingSettings;
pub use check::lowering::Lowering;
pub use check::plan::{CheckedChange, can_clamp, check, plan};
pub use edits::edits;
pub use error::PlanError;
pub use event_facts::{EventFacts, EventListener};
pub use leadership::Leadership;
pub use observe::assumptions::{Assumption, assumptions};
pub(crate) use observe::groups::ClusterGroups;
pub use observe::groups::ReadersIncomplete;
pub use observe::published::{Protection, Published, Successor};
pub use observe::settings::fallback::{FALLBACK_RETENTION_MS, FALLBACK_WARNING, FallbackRisk};
pub use observe::settings::{describe, describe_broker, describe_topic, overrides};
pub use observe::snapshot::{POLL_INTERVAL, until_next_poll};
pub use observe::state::ClusterState;
pub(crate) use observe::state::LogOffsets;
pub use topic::change::ClampedLimits;
pub use topic::record::TopicRecord;
pub use topic::store::{DurableTopics, NotDurable, TopicRecords};
pub use topic::stored::StoredTopic;
pub use write::error::{ChangeError, confirm_cluster};
