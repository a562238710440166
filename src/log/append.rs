//! What an append may do, and what it did.
use crate::error::AppendError;

/// The outcome of an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    /// Offset of the first record.
    pub base_offset: i64,
    pub last_offset: i64,
    /// The time the records were stamped with in ms, -1 if they keep the producer's timestamps. For a
    /// duplicate it is the timestamp of the batch that is already there, as in Kafka.
    pub log_append_time_ms: i64,
    pub log_start_offset: i64,
    /// The batch was there already; nothing was written.
    pub duplicate: bool,
}

/// Whether an append may wait for an fsync. Few need one: under [`Durability::Ack`](crate::open_log::Durability::Ack)
/// none does by itself, but a retention pass may hold the log during one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskWait {
    Allowed,
    /// The append fails with [`AppendError::WouldBlock`] instead.
    Refused,
}

impl DiskWait {
    /// Precedes a step that waits for an fsync.
    pub(crate) fn check(self) -> Result<(), AppendError> {
        match self {
            Self::Allowed => Ok(()),
            Self::Refused => Err(AppendError::WouldBlock),
        }
    }
}
