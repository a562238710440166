//! Retention rules and the guard: pure functions without I/O and without a clock.
//!
//! [`PassView::plan`] implements Kafka's deletion rules. Retention passes execute its result, and the guard
//! calls the same function, so its verdict on a change matches what a pass does afterwards.
//!
//! The guard has three steps: a [`ProjectedPartition`] for each partition, taken under that partition's lock;
//! [`check_readers`], the check of all partitions against all readers; and [`clamp`](clamp()) for the
//! partitions where only part of the change is safe. A pending change is checked again when its [`Watch`]
//! reports it.
mod activity;
mod advances;
mod blockers;
mod clamp;
mod compacted;
mod effect;
mod gaps;
mod headroom;
mod hints;
mod impact;
mod losses;
mod message;
mod moving;
mod plan;
mod profile;
mod projected_partition;
mod promise;
mod readers;
mod rules;
mod size_limit;
mod stopped;
#[cfg(test)]
mod test_profile;
mod throwaway;
mod vanished;
mod watch;

#[cfg(test)]
mod arrivals_tests;
#[cfg(test)]
mod declared_tests;
#[cfg(test)]
mod future_tests;

pub use activity::{Activities, Activity, Membership, STOPPED_MARGIN_MS};
pub use advances::{AdvanceTime, Advances, Advancing};
pub use clamp::{Clamped, EarlierClamp, Slowest, clamp, step};
pub use compacted::{KeyRetention, KeyRetentionChange};
pub use gaps::Gaps;
pub use headroom::{DEFAULT_OUTAGE_MS, Headroom, HeadroomLeft, is_short_headroom};
pub use hints::step_for_reader;
pub use impact::{BlockedPartition, Impact, check_readers};
pub use losses::{AtRisk, Loss, Losses};
pub(crate) use message::unread_records;
pub use moving::{CommitMoves, MAX_PAUSE_MS};
pub use plan::{Blocked, Deletion, DeletionReason, FutureTime, PassView, Plan};
pub use profile::{CLOCK_TOLERANCE_MS, SegmentFacts, SegmentProfile, WithoutFuture};
pub use projected_partition::{
    CheckPeriod, PartitionView, ProjectedPartition, Proposed, ReleaseConditions, ShortStop,
};
pub use promise::{Promise, Promises};
pub use readers::{
    CountedPosition, CountedReader, Position, PositionState, Reader, Reading, Role, Unknown, counted_readers,
    has_known_reader, is_lasting_reader,
};
pub(crate) use rules::is_for_ever;
pub use rules::{Rules, is_lower};
pub use size_limit::check_size_limit;
pub use stopped::{IdleReader, StoppedReaders};
pub(crate) use throwaway::client_and_user;
pub use throwaway::{Runs, has_throwaway_name, is_throwaway, is_uuid};
pub(crate) use vanished::released_by_ignoring;
pub use vanished::{LastPosition, VanishCause, VanishedGroup, released_by_absence};
pub use watch::Watch;
