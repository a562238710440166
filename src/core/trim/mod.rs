//! Trim: a record goes before `retention.ms` only if it is older than `olderThan` and every counted reader has
//! read it. These are the pure rules that the engine and Kafka clusters share.
//!
//! Whatever is unknown or in doubt means that nothing is trimmed.
mod record;
mod segments;
mod stall;
mod state;
mod window;

pub use record::{TrimRecord, TrimSums, list_offsets, record_of_deletion};
pub use segments::{SegmentTrim, TrimRule};
pub use stall::TrimStall;
pub use state::{PartitionFinding, ReaderFinding, paused, trim_state};
pub use window::PositionWindow;

use crate::contract::{ReadersPolicy, TrimPolicy};
use crate::settings::CleanupPolicy;
use crate::units::show_duration_ms;

/// The deletion reason of what trim takes, beside those of
/// [`DeletionReason`](crate::retention::DeletionReason): a metric label, and `deletable` of a segment.
pub const DELETION_REASON: &str = "trim";

/// The annotation that is `spec.trim.olderThan` on a KafkaTopic.
pub const TRIM_ANNOTATION: &str = "tidemark.dev/trim-older-than";
/// The annotation that is `spec.trim.readFor` on a KafkaTopic.
pub const READ_FOR_ANNOTATION: &str = "tidemark.dev/trim-read-for";

/// Why `spec.trim` is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTrim {
    #[error("spec.trim.olderThan is {0}: it must be at least 0")]
    Negative(i64),
    #[error(
        "spec.trim.olderThan is {}: it must be below retention.ms, which is {}; lower it or raise retention.ms",
        show_duration_ms(*older_than_ms),
        show_duration_ms(*retention_ms)
    )]
    NotBelowRetention { older_than_ms: i64, retention_ms: i64 },
    #[error(
        "spec.trim.olderThan is {}: it must be at least minAge, which is {}; raise it or lower minAge",
        show_duration_ms(*older_than_ms),
        show_duration_ms(*min_age_ms)
    )]
    BelowMinAge { older_than_ms: i64, min_age_ms: i64 },
    #[error(
        "spec.trim needs cleanup.policy delete without compact; remove spec.trim, which would delete the keys of a table"
    )]
    CleanupPolicy,
}

/// Checks `trim` against the settings of its topic. A setting that is not known yet is `None`, and passes.
///
/// # Errors
/// The first bound that it breaks.
pub fn validate(
    trim: TrimPolicy,
    retention_ms: Option<i64>,
    cleanup_policy: Option<CleanupPolicy>,
) -> Result<(), InvalidTrim> {
    let older_than_ms = trim.older_than_ms;
    if older_than_ms < 0 {
        return Err(InvalidTrim::Negative(older_than_ms));
    }
    if cleanup_policy.is_some_and(|policy| policy != CleanupPolicy::DELETE) {
        return Err(InvalidTrim::CleanupPolicy);
    }
    match retention_ms {
        Some(retention_ms) if (0..=older_than_ms).contains(&retention_ms) => {
            Err(InvalidTrim::NotBelowRetention {
                older_than_ms,
                retention_ms,
            })
        }
        _ => Ok(()),
    }
}

/// Checks `trim` against the `minAge` of its topic.
///
/// # Errors
/// It would delete younger records.
pub fn check_min_age(trim: TrimPolicy, policy: &ReadersPolicy) -> Result<(), InvalidTrim> {
    let older_than_ms = trim.older_than_ms;
    match policy.min_age_ms {
        Some(min_age_ms) if older_than_ms < min_age_ms => Err(InvalidTrim::BelowMinAge {
            older_than_ms,
            min_age_ms,
        }),
        _ => Ok(()),
    }
}

/// How long a reader of a trimmed topic may stop, ms, if it is not required; `None` is for ever.
///
/// Once its position has expired it does not count, and trim takes what it has not read. So its headroom under
/// the settings, `ceiling_ms`, ends early at the later of two times: its next record reaches `olderThan`, in
/// `floor_ms` (`None` with nothing unread), and its position can expire, in `expiry_ms` (`None` if unknown).
pub fn headroom_until_expiry(
    ceiling_ms: Option<i64>,
    floor_ms: Option<i64>,
    expiry_ms: Option<i64>,
) -> Option<i64> {
    let by_trim = floor_ms.map(|floor_ms| floor_ms.max(expiry_ms.unwrap_or(0)).max(0));
    ceiling_ms.into_iter().chain(by_trim).min()
}
