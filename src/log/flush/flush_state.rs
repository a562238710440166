//! What of a log is durable, and what a flush has to fsync.
use crate::fs::names::SegmentFile;
use crate::segment::log_segments::{LogPosition, LogSegments};

/// How far the log has been fsynced.
#[derive(Debug)]
pub(crate) struct FlushState {
    /// Everything below this offset is durable, or below the log start.
    pub recovery_point: i64,
    /// Everything below this offset is durable. A marker has to be even below the log start: without it a
    /// recovery would find a transaction that never ends.
    pub synced: i64,
    /// Where the durable bytes end; unknown until the first flush if a start has found unflushed ones.
    pub position: Option<LogPosition>,
    /// From this offset on, records may be of a leader epoch that is not in the checkpoint.
    pub unstored_epoch_from: Option<i64>,
    /// Base offset of the oldest segment whose indexes may not be durable. A roll completes them, possibly
    /// after the last record of the segment was flushed.
    pub unflushed_indexes: i64,
    /// Where the last roll has set out to begin a segment without syncing the indexes of the one before.
    pub rolls_at: Option<i64>,
    /// A file was created since the directory was last fsynced.
    pub directory_dirty: bool,
    /// Wall time of the last flush, ms.
    pub last_flush_ms: i64,
}

/// How much a flush covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FlushScope {
    /// The closed segments, as Kafka flushes them in the background after a roll.
    Closed,
    All,
    /// Also the indexes of the active segment, which is about to be closed.
    Closing,
}

/// One part of a flush, which needs no other to come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FlushStep {
    /// Base offset of a segment, and one of its files.
    File(i64, SegmentFile),
    Directory,
    LeaderEpochs,
}

/// The work of one flush.
#[derive(Debug)]
pub(crate) struct FlushPlan {
    pub steps: Vec<FlushStep>,
    /// Everything below this offset is durable afterwards.
    pub through: i64,
    /// Where that is in the active segment. The indexes of all segments before it are durable too.
    pub end: LogPosition,
}

impl FlushState {
    /// Where a recovery has to begin: at the recovery point, or in an earlier segment whose indexes are not
    /// durable. Its time index could lack the largest timestamp, which retention goes by.
    pub fn recover_from(&self, segments: &LogSegments) -> i64 {
        let oldest = segments.profile.position_of(self.unflushed_indexes).unwrap_or(0);
        let next = segments.profile.get(oldest + 1).map(|next| next.base_offset);
        // A flush can end while a roll is under way.
        let next = next.or(self.rolls_at.filter(|base| *base > segments.active.base_offset));
        next.map_or(self.recovery_point, |next| self.recovery_point.min(next - 1))
    }

    /// What has to be fsynced for `scope`. Of a segment that stays active only the log: after a crash its indexes
    /// are rebuilt, because the segment that holds the recovery point is always read again.
    pub fn plan(&self, segments: &LogSegments, scope: FlushScope) -> FlushPlan {
        let active = segments.active.base_offset;
        let first = segments
            .profile
            .position_of(self.recover_from(segments))
            .unwrap_or(0);
        let mut files = Vec::new();
        for segment in segments.profile.iter().skip(first) {
            let base_offset = segment.base_offset;
            if base_offset == active && scope != FlushScope::Closing {
                files.extend((scope == FlushScope::All).then_some((base_offset, SegmentFile::Log)));
            } else if segment.size_bytes > 0 {
                // An empty one has nothing to lose, and a directory may hold thousands.
                let aborts = segments.txn_indexes.get(base_offset).is_some();
                let kinds = SegmentFile::ALL.into_iter();
                let kinds = kinds.filter(|file| aborts || *file != SegmentFile::TxnIndex);
                files.extend(kinds.map(|file| (base_offset, file)));
            }
        }
        let files = files
            .into_iter()
            .map(|(base_offset, file)| FlushStep::File(base_offset, file));
        let steps = files
            .chain(self.directory_dirty.then_some(FlushStep::Directory))
            .chain(self.unstored_epoch_from.map(|_| FlushStep::LeaderEpochs));
        let (through, bytes) = match scope {
            FlushScope::All | FlushScope::Closing => (segments.log_end, segments.active.size),
            FlushScope::Closed => (active, 0),
        };
        FlushPlan {
            steps: steps.collect(),
            through,
            end: LogPosition {
                base_offset: active,
                bytes,
            },
        }
    }
}
