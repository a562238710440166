//! The active segment: the only one that grows.
//!
//! A closed segment is a line in the partition's [`SegmentProfile`](tidemark_core::retention::SegmentProfile) and
//! files on disk; what must be known while a segment grows is here. A batch is written first and added here
//! afterwards, so that a failed write changes nothing.
//!
//! Invariants: `size` is where the next batch goes, even if the file is longer (preallocated, or torn by a
//! failed write); `largest` is the largest batch timestamp with the last offset of the first batch that had
//! it.
use tidemark_core::newtypes::{Millis, Offset};
use tidemark_core::retention::{CLOCK_TOLERANCE_MS, SegmentFacts, WithoutFuture};
use tidemark_core::settings::TopicSettings;

use crate::error::LogError;
use crate::fs::names::SegmentFile;
use crate::fs::partition_directory::PartitionDirectory;
use crate::index::offset_index::{OffsetIndex, OffsetPosition};
use crate::index::time_index::{TimeIndex, TimestampOffset};
use crate::record::batch::BatchHeader;

/// The largest timestamp of a segment's first batch, from which Kafka counts the age of the active segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FirstTimestamp {
    /// Nothing appended yet.
    Empty,
    /// The first batch is on disk and was not read yet.
    Unread,
    /// In ms; negative if the records have none.
    Known(i64),
}

/// What a segment takes from the topic's settings when it begins; later changes apply to the next one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SegmentLimits {
    /// `segment.index.bytes`.
    pub index_bytes: i64,
    /// `index.interval.bytes`.
    pub index_interval_bytes: i64,
    /// Subtracted from `segment.ms`, so that partitions that fill alike do not all roll at once.
    pub jitter_ms: i64,
}

impl SegmentLimits {
    /// The limits of a segment that begins now, with a random jitter.
    pub fn new(settings: &TopicSettings) -> Self {
        let most = settings.segment_jitter_ms.min(settings.segment_ms).max(1);
        let random = (uuid::Uuid::new_v4().as_u64_pair().1 >> 1).cast_signed();
        Self {
            index_bytes: settings.segment_index_bytes,
            index_interval_bytes: settings.index_interval_bytes,
            jitter_ms: random % most,
        }
    }
}

/// A batch that is about to be appended, as far as rolling depends on it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Incoming {
    /// Bytes.
    pub size: i64,
    /// Largest timestamp in ms, -1 if there is none.
    pub max_timestamp: i64,
    pub last_offset: i64,
}

/// The growing segment.
#[derive(Debug)]
pub(crate) struct ActiveSegment {
    pub base_offset: i64,
    /// Bytes of batches.
    pub size: u64,
    /// Largest batch timestamp so far, and its offset.
    pub largest: TimestampOffset,
    /// Largest batch timestamp that is not in the future, negative if there is none.
    pub past_ms: i64,
    /// Smallest batch timestamp in the future: more than [`CLOCK_TOLERANCE_MS`] ahead of the clock when it
    /// was written.
    pub future_ms: Option<i64>,
    pub first_timestamp: FirstTimestamp,
    /// Wall time in ms when it began or was opened; counts where the first batch has no timestamp.
    pub created_ms: i64,
    /// Wall time in ms of the first append, as far as known; none while it is empty.
    pub first_append_ms: Option<i64>,
    /// Wall time in ms of the last append.
    pub modified_ms: i64,
    pub offset_index: OffsetIndex,
    pub time_index: TimeIndex,
    pub limits: SegmentLimits,
    /// Bytes since the last index entry; as in Kafka not kept over a restart.
    pub bytes_since_entry: i64,
    /// The file may be longer than `size`: preallocated, or a write failed in the middle.
    pub trim_needed: bool,
    /// A roll failed, and the next segment's file may be on disk. It would hide what is appended here.
    pub must_roll: bool,
    /// Whether it is rolled only to be deleted. Its indexes then need not be complete.
    pub is_expiring: bool,
}

impl ActiveSegment {
    pub fn new(Offset(base_offset): Offset, Millis(now_ms): Millis, limits: SegmentLimits) -> Self {
        Self {
            base_offset,
            size: 0,
            largest: TimestampOffset::none(base_offset),
            past_ms: -1,
            future_ms: None,
            first_timestamp: FirstTimestamp::Empty,
            created_ms: now_ms,
            first_append_ms: None,
            modified_ms: now_ms,
            offset_index: OffsetIndex::new(Offset(base_offset), limits.index_bytes),
            time_index: TimeIndex::new(Offset(base_offset), limits.index_bytes),
            limits,
            bytes_since_entry: 0,
            trim_needed: false,
            must_roll: false,
            is_expiring: false,
        }
    }

    pub fn set_largest(&mut self, largest: TimestampOffset, without_future: Option<WithoutFuture>) {
        self.largest = largest;
        self.past_ms = without_future.map_or(largest.timestamp, |without| without.time_ms);
        self.future_ms = without_future.map(|without| without.future_ms);
    }

    /// Adds a batch that was written at the end, as Kafka's `LogSegment.append`.
    pub fn append(&mut self, batch: &BatchHeader, now_ms: i64) {
        let last_offset = batch.last_offset();
        if batch.max_timestamp > self.largest.timestamp {
            self.largest = TimestampOffset {
                timestamp: batch.max_timestamp,
                offset: last_offset,
            };
        }
        if batch.max_timestamp > now_ms.saturating_add(CLOCK_TOLERANCE_MS) {
            let least = self.future_ms.unwrap_or(i64::MAX).min(batch.max_timestamp);
            self.future_ms = Some(least);
        } else {
            self.past_ms = self.past_ms.max(batch.max_timestamp);
        }
        if self.bytes_since_entry > self.limits.index_interval_bytes {
            self.offset_index.append(OffsetPosition {
                offset: last_offset,
                position: self.size,
            });
            self.time_index.offer(self.largest, false);
            self.bytes_since_entry = 0;
        }
        if self.size == 0 {
            self.first_timestamp = FirstTimestamp::Known(batch.max_timestamp);
            self.first_append_ms = Some(now_ms);
        }
        self.bytes_since_entry = self.bytes_since_entry.saturating_add(i64::from(batch.size));
        self.size = self.size.saturating_add(u64::from(batch.size));
        self.modified_ms = now_ms;
    }

    /// Whether a new segment must begin before `incoming` is appended, as Kafka's `LogSegment.shouldRoll`
    /// decides: it would not fit into `segment.bytes` (an exact fit does), `segment.ms` has passed from the
    /// first batch's timestamp to that of `incoming`, an index is full, or its last offset is more than 31
    /// bits above the base. Wall time counts only where there is no timestamp; a first timestamp that is
    /// [`FirstTimestamp::Unread`] counts as none.
    pub fn should_roll(&self, incoming: &Incoming, settings: &TopicSettings, now_ms: i64) -> bool {
        let age_ms = match self.first_timestamp {
            FirstTimestamp::Known(first) if first >= 0 => incoming.max_timestamp.saturating_sub(first),
            _ => now_ms.saturating_sub(self.created_ms),
        };
        let relative = incoming.last_offset.saturating_sub(self.base_offset);
        self.must_roll
            || self.size_bytes() > settings.segment_bytes.saturating_sub(incoming.size)
            || (self.size > 0 && age_ms > self.age_limit_ms(settings))
            || self.offset_index.is_full()
            || self.time_index.is_full()
            || !(0..=i64::from(i32::MAX)).contains(&relative)
    }

    /// Whether [`Self::should_roll`] holds for so many batches together as it does for each in its turn: the age
    /// does not count from one of them, and no index fills up before the last.
    pub fn takes_at_once(&self, batches: usize) -> bool {
        let free = self
            .offset_index
            .free_entries()
            .min(self.time_index.free_entries());
        matches!(self.first_timestamp, FirstTimestamp::Known(_)) && self.size > 0 && free as usize > batches
    }

    /// Whether a segment to which nothing is appended should be closed: its first batch is older than
    /// `segment.ms`. Kafka never rolls an idle partition.
    pub fn should_roll_idle(&self, settings: &TopicSettings, now_ms: i64) -> bool {
        let since = self.first_append_ms.filter(|_| self.size > 0);
        since.is_some_and(|first| now_ms.saturating_sub(first) > self.age_limit_ms(settings))
    }

    fn age_limit_ms(&self, settings: &TopicSettings) -> i64 {
        settings
            .effective_segment_ms()
            .saturating_sub(self.limits.jitter_ms)
    }

    fn size_bytes(&self) -> i64 {
        i64::try_from(self.size).unwrap_or(i64::MAX)
    }

    /// What retention needs to know of it.
    pub fn facts(&self) -> SegmentFacts {
        SegmentFacts {
            base_offset: self.base_offset,
            size_bytes: self.size_bytes(),
            largest_timestamp: self.largest.timestamp,
            modified_ms: self.modified_ms,
            without_future: self.future_ms.map(|future_ms| WithoutFuture {
                time_ms: if self.past_ms >= 0 {
                    self.past_ms
                } else {
                    self.modified_ms
                },
                future_ms,
            }),
        }
    }

    /// Writes the index entries that are still in memory. After an error they stay there.
    pub fn store_indexes(&mut self, directory: &PartitionDirectory) -> Result<(), LogError> {
        let base_offset = self.base_offset;
        let error = |file| move |error| directory.error("write", base_offset, file, error);
        let handle = directory.writer(base_offset, SegmentFile::OffsetIndex)?;
        let stored = self.offset_index.store(handle.as_ref());
        stored.map_err(error(SegmentFile::OffsetIndex))?;
        let handle = directory.writer(base_offset, SegmentFile::TimeIndex)?;
        let stored = self.time_index.store(handle.as_ref());
        stored.map_err(error(SegmentFile::TimeIndex))
    }

    /// Makes the files those of a closed segment: a closing entry in the time index, nothing preallocated.
    pub fn close(&mut self, directory: &PartitionDirectory) -> Result<(), LogError> {
        self.time_index.offer(self.largest, true);
        match self.store_indexes(directory) {
            // Its deletion may be all that can free the disk.
            Err(error) if self.is_expiring && error.is_full_disk() => {}
            stored => stored?,
        }
        let mut lengths = vec![
            (SegmentFile::OffsetIndex, self.offset_index.stored_bytes()),
            (SegmentFile::TimeIndex, self.time_index.stored_bytes()),
        ];
        lengths.extend(self.trim_needed.then_some((SegmentFile::Log, self.size)));
        for (file, len) in lengths {
            let handle = directory.writer(self.base_offset, file)?;
            let trimmed = handle.info().and_then(|info| match info.len == len {
                true => Ok(()),
                false => handle.set_len(len),
            });
            trimmed.map_err(|error| directory.error("trim", self.base_offset, file, error))?;
        }
        self.trim_needed = false;
        Ok(())
    }
}
