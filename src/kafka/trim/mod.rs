//! Trim on a Kafka cluster: `DeleteRecords` for what is older than `olderThan` and read by every counted reader.
//! The brokers keep the ceiling, so nothing is deleted early while this does not run.
//!
//! Every poll notes the positions. Once per check interval a topic has a round: `examine` reads its partitions,
//! `decide`, which is pure, names an offset for each, and `write` sends them. Whatever is unknown or
//! in doubt deletes nothing.
mod clock;
pub(crate) mod compacted;
pub(crate) mod decide;
pub(crate) mod examine;
pub(crate) mod memory;
pub(crate) mod topic;

use std::collections::BTreeMap;
use std::sync::Arc;

pub(crate) use self::clock::{ClockWatch, TrustedPeriod, was_ahead};
pub(crate) use self::topic::TrimmedTopic;

/// The topics with `trim`, by name.
pub type TrimmedTopics = BTreeMap<Arc<str>, TrimmedTopic>;

/// What trim has done on a topic since the process started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TrimCounters {
    /// Offsets that it has deleted.
    pub records: u64,
    /// Its last success, ms; before one, when it was first polled.
    pub healthy_at_ms: i64,
}
