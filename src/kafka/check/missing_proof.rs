//! Which proof is missing where a change is blocked, and whether waiting can help.
//!
//! The sentences hold no ages and no rates: a pending change is checked with every poll, and its status is
//! written when its message changes.
use super::tightening::OpaqueSize;

/// Why it is not proved that a reader keeps what it has not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MissingProof {
    /// Every unread record counts as lost.
    #[error("no unread record is kept. {READS_ALL}")]
    Unread,
    /// A broker does not report this deciding setting.
    #[error("the brokers do not report {0}, which decides what is deleted. {READS_ALL}")]
    Unreported(&'static str),
    /// Unread records are in remote storage only, which is switched off.
    #[error("unread records are in remote storage only. Waiting helps if the reader reaches the local log")]
    RemoteOnly,
    /// The next unread batch cannot be fetched.
    #[error("the next unread record could not be fetched. {ADVANCES}")]
    NotFetched,
    /// The next unread batch is too old for this setting.
    #[error(
        "the next unread record is older than {0}, or will be within the safety margin (readers.headroom). \
         {ADVANCES}"
    )]
    NextIsOld(&'static str),
    /// The next unread batch is young, but may go, and a later one is too old for this setting.
    #[error(
        "timestamps are out of order, and a later unread record is older than {0}, or will be within the \
         safety margin (readers.headroom). Waiting helps if the reader passes it"
    )]
    LaterIsOld(&'static str),
    /// A later unread batch may be too old, where there are too many later ones to read them all.
    #[error(
        "a later unread record may be older than {0}, and there are too many to check them all. \
         {ADVANCES}"
    )]
    LaterNotRead(&'static str),
    /// This setting is so short that even a new record may go within the safety margin.
    #[error(
        "{0} is so short that even a new record may be deleted within the safety margin \
         (readers.headroom). {READS_ALL}"
    )]
    BelowHeadroom(&'static str),
    /// The next unread batch is stamped in the future, on a broker that may go by its own clock.
    #[error(
        "the next unread record is stamped in the future, and these brokers may go by their own clock. \
         {ADVANCES}"
    )]
    FutureTimestamp,
    #[error(
        "the size that retention.bytes is compared with is unknown, because {0}. {READS_ALL}; \
         retention.ms can be lowered instead"
    )]
    SizeOpaque(OpaqueSize),
    /// A broker did not report the size of its replica.
    #[error(
        "retention.bytes needs the size of every replica. Waiting helps if the brokers report it, or the \
         reader reads to the end"
    )]
    SizeUnknown,
    /// What may arrive within the headroom fills the size limit by itself.
    #[error(
        "more than retention.bytes may arrive within readers.headroom. Waiting helps only if the log \
         grows more slowly, or the reader reads to the end"
    )]
    Arrivals,
    /// The unread bytes and what may arrive exceed the size limit.
    #[error(
        "the unread bytes and what may arrive within readers.headroom exceed retention.bytes. {ADVANCES}"
    )]
    TooManyBytes,
    /// There are too many bytes on both sides of the position to count them.
    #[error("the log is too large to count whether its unread bytes fit within retention.bytes. {ADVANCES}")]
    NotCounted,
    /// A replica may hold unread bytes that a fetch from the leader does not show.
    #[error(
        "a replica may hold more unread bytes than the leader shows, because it is less compacted or too \
         few are in sync. Waiting helps if the replicas catch up, or the reader advances"
    )]
    HiddenBytes,
}

const ADVANCES: &str = "Waiting helps if the reader advances";
const READS_ALL: &str = "Waiting helps only if the reader reads to the end";
