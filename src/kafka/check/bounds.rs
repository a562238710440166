//! How far a pass may go on a partition of which only the protocol's answers are known: no segments, no
//! files.
//!
//! The exact log start after a change cannot be computed from outside a broker. What can be shown is that a
//! pass leaves a certain record where it is, on every replica and however that replica has divided the log
//! into segments. Both rules must leave it, so a [`Proof`] has a part for each.
use tidemark_core::newtypes::Millis;
use tidemark_core::units::MINUTE_MS;

use super::lowering::Lowering;

/// How much later a surviving record of a compacted topic may be stamped than the one that a proof leans on,
/// ms.
const COMPACTION_MARGIN_MS: i64 = MINUTE_MS;

/// What is known of a partition without reading a record. Readers' positions were read before it, so both err
/// to the safe side.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClusterLog {
    /// Partition number.
    pub partition: i32,
    /// Log start offset.
    pub log_start: i64,
    /// High watermark.
    pub high_watermark: i64,
    /// Bytes of the largest replica; `None` where a broker did not report it.
    pub largest_replica_bytes: Option<i64>,
    /// Bytes that may lie beyond the high watermark, which no fetch shows, or arrive until the headroom has
    /// passed: see [`arrivals_bytes`].
    pub arrivals_bytes: i64,
    /// What `ListOffsets` answers for [`ReaderCheck::oldest_kept_ms`]; `None` where it finds no record or was
    /// not asked.
    pub first_kept: Option<i64>,
    /// The first offset that is not in remote storage only (`ListOffsets` for −4); the log start without
    /// remote storage.
    pub local_start: i64,
}

/// Bytes that may arrive within the headroom: twice what the rate lately makes of it.
///
/// That covers what followers have yet to copy, as long as enough replicas are in sync: it came within
/// `replica.lag.time.max.ms` (30 s), and the headroom is longer.
pub fn arrivals_bytes(bytes_per_second: i64, Millis(headroom_ms): Millis) -> i64 {
    let seconds = headroom_ms.max(0).saturating_add(999) / 1_000;
    bytes_per_second.max(0).saturating_mul(2).saturating_mul(seconds)
}

/// What a fetch from a reader's position shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unread {
    /// No data record up to the high watermark: nothing, or transaction markers only.
    Nothing,
    /// A data record.
    Data {
        /// Largest timestamp of the batch that holds the first one, ms; negative where it has none.
        max_timestamp: i64,
        /// Bytes of all batches from the position to the high watermark; `None` where they were not all
        /// counted.
        bytes: Option<i64>,
        /// Where the position's segment ends on the leader, if the fetch showed it.
        segment_end: Option<i64>,
    },
}

/// Why the size rule leaves the record at a position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum SizeProof {
    /// Z1: there is no size limit, or no replica exceeds it. A pass leaves at least that many bytes.
    LogFits,
    /// Z2: the bytes from the position on are within the limit. Its segment goes only if the bytes *after* it
    /// reach the limit.
    UnreadFits,
}

/// Why the time rule leaves the record at a position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum TimeProof {
    /// T1: there is no time limit, or all of time is within it.
    NoLimit,
    /// T2: the next record's batch is young enough. It lies in one segment, whose largest timestamp is no
    /// smaller.
    NextIsKept,
    /// T3: the position is not below the first record that is young enough, and the size rule takes nothing
    /// at all.
    AfterFirstKept,
}

/// Why no pass within the headroom takes a record that a reader has not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Proof {
    /// S0: it has read all data.
    NothingUnread,
    /// Neither rule takes its next record.
    Kept(SizeProof, TimeProof),
}

impl Proof {
    /// The proof as a metric label.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NothingUnread => "S0",
            Self::Kept(SizeProof::LogFits, TimeProof::NoLimit) => "Z1-T1",
            Self::Kept(SizeProof::LogFits, TimeProof::NextIsKept) => "Z1-T2",
            Self::Kept(SizeProof::LogFits, TimeProof::AfterFirstKept) => "Z1-T3",
            Self::Kept(SizeProof::UnreadFits, TimeProof::NoLimit) => "Z2-T1",
            Self::Kept(SizeProof::UnreadFits, TimeProof::NextIsKept) => "Z2-T2",
            Self::Kept(SizeProof::UnreadFits, TimeProof::AfterFirstKept) => "Z2-T3",
        }
    }
}

/// What a lowering does to a reader at one position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReaderVerdict {
    /// The reader loses nothing.
    Safe(Proof),
    /// The reader loses at least the records below this offset. For the wording only: the guard refuses as with
    /// `MayLose`.
    Loses(i64),
    /// Neither can be shown.
    MayLose,
}

impl ReaderVerdict {
    /// Whether it is proved that the reader loses nothing.
    pub fn is_safe(self) -> bool {
        matches!(self, Self::Safe(_))
    }
}

/// The check of a lowering at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReaderCheck {
    /// What is changed.
    pub lowering: Lowering,
    /// The time, ms.
    pub now_ms: i64,
    /// How long no unread record may be deleted, ms.
    pub headroom_ms: i64,
}

impl ReaderCheck {
    /// The oldest timestamp that keeps a segment until the headroom has passed, ms: what to ask `ListOffsets`
    /// for. `None` where the time rule takes nothing; a timestamp of 0 or less is never asked for, because
    /// negative ones mean other things (KIP-79).
    pub fn oldest_kept_ms(&self) -> Option<i64> {
        let later_ms = self.now_ms.saturating_add(self.headroom_ms.max(0));
        self.lowering
            .age_limit_ms
            .map(|limit| later_ms.saturating_sub(limit))
            .filter(|oldest| *oldest > 0)
    }

    /// What the lowering does to a reader that will next read `position`. `unread` is what a fetch from there
    /// shows; `None` where there was none, which leaves the proofs that need no record.
    ///
    /// The least position that is safe bounds the log start that any pass leaves.
    pub fn verdict(&self, log: &ClusterLog, position: i64, unread: Option<Unread>) -> ReaderVerdict {
        let position = position.max(log.log_start);
        if position >= log.high_watermark || unread == Some(Unread::Nothing) {
            return ReaderVerdict::Safe(Proof::NothingUnread);
        }
        if self.lowering.drops_remote && position < log.local_start {
            return ReaderVerdict::Loses(log.local_start);
        }
        if self.lowering.adds_compaction {
            return ReaderVerdict::MayLose;
        }
        let size = self.size_proof(log, unread);
        match size.and_then(|size| Some(Proof::Kept(size, self.time_proof(log, position, unread, size)?))) {
            Some(proof) => ReaderVerdict::Safe(proof),
            None => self.loss(log, position, unread),
        }
    }

    /// The least `retention.ms` that leaves a reader a next record whose batch is stamped `max_timestamp` at
    /// most, ms: its age and the headroom, rounded up to a minute.
    pub(crate) fn least_retention_ms(&self, max_timestamp: i64) -> i64 {
        let age_ms = self.now_ms.saturating_sub(max_timestamp).max(0);
        let needed_ms = age_ms.saturating_add(self.headroom_ms.max(0));
        needed_ms.saturating_add(MINUTE_MS - 1) / MINUTE_MS * MINUTE_MS
    }

    pub(super) fn size_proof(&self, log: &ClusterLog, unread: Option<Unread>) -> Option<SizeProof> {
        let Some(limit) = self.lowering.size_limit_bytes else {
            return Some(SizeProof::LogFits);
        };
        if self.lowering.remote {
            // Kafka adds up remote segments of several leader epochs, so bytes may count twice
            // (`RemoteLogManager.buildRetentionSizeData`).
            return None;
        }
        let fits = |bytes: i64| bytes.saturating_add(log.arrivals_bytes) <= limit;
        if log.largest_replica_bytes.is_some_and(fits) {
            return Some(SizeProof::LogFits);
        }
        match unread {
            Some(Unread::Data {
                bytes: Some(bytes), ..
            }) if fits(bytes) => Some(SizeProof::UnreadFits),
            _ => None,
        }
    }

    pub(super) fn time_proof(
        &self,
        log: &ClusterLog,
        position: i64,
        unread: Option<Unread>,
        size: SizeProof,
    ) -> Option<TimeProof> {
        let Some(oldest_kept_ms) = self.oldest_kept_ms() else {
            return Some(TimeProof::NoLimit);
        };
        let next_ms = match unread {
            Some(Unread::Data { max_timestamp, .. }) => Some(max_timestamp),
            _ => None,
        };
        if self.lowering.compact {
            // The next record itself may be compacted away. Where brokers stamp, the ones after it are no
            // older.
            let oldest_kept_ms = oldest_kept_ms.saturating_add(COMPACTION_MARGIN_MS);
            return (self.lowering.log_append_time && next_ms? >= oldest_kept_ms)
                .then_some(TimeProof::NextIsKept);
        }
        if next_ms.is_some_and(|next_ms| next_ms >= oldest_kept_ms) {
            return Some(TimeProof::NextIsKept);
        }
        // Where the size rule takes the segment of the first record that is kept, the time rule goes on
        // behind it.
        let after_first_kept = log.first_kept.is_some_and(|first_kept| position >= first_kept);
        (size == SizeProof::LogFits && after_first_kept).then_some(TimeProof::AfterFirstKept)
    }

    /// A segment that ends at or before the first record that is young enough holds older ones only.
    fn loss(&self, log: &ClusterLog, position: i64, unread: Option<Unread>) -> ReaderVerdict {
        match (unread, log.first_kept) {
            (
                Some(Unread::Data {
                    segment_end: Some(end),
                    ..
                }),
                Some(first_kept),
            ) if position < end && end <= first_kept => ReaderVerdict::Loses(end),
            _ => ReaderVerdict::MayLose,
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
