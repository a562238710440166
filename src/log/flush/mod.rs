//! Making a log durable.
//!
//! # A flush
//! One flush covers all that was appended when it began, and appends go on meanwhile. It fsyncs its files side
//! by side. [`Flusher`] runs the flushes of many logs for callers that must not block.
//!
//! # A roll under [`Durability::Ack`](crate::open_log::Durability::Ack)
//! A start may find a segment only if the one before it is whole on disk, with its indexes: then a short closed
//! segment is known to be damaged, and no record follows a hole. Yet an append does not wait for the disk. The
//! new segment is therefore *provisional*: its log has a temporary name, which a start removes. The next flush
//! fsyncs both segments, renames that log, and fsyncs the directory. Until then its records are neither
//! acknowledged nor readable, and the segment before it is neither deleted nor cleaned, because it holds the log
//! end that a start would find.
//!
//! # A failed fsync
//! The kernel keeps the pages readable, never writes them, and lets the next fsync succeed. So the log is
//! poisoned, and only opening it again makes it writable. A start cannot know of such a failure, and therefore
//! writes all bytes above the recovery point again. Under `Ack` nobody has seen the unflushed bytes, so they are
//! also cut off at once: ext4 cannot read them any more once the page cache has dropped them.
pub(crate) mod flush_state;
mod flusher;
mod gathering;
mod linger;
mod log_flush;
pub(crate) mod note;

pub use flusher::{Flush, FlushError, Flusher, Urgency};
pub use linger::MIN_LINGER;
pub use note::noted_recovery_point;
