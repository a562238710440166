//! The log of one partition, its segments on each broker, and what a retention pass takes of it.
use std::ops::Range;

use tidemark_core::settings::Overrides;

pub const DAY_MS: i64 = 86_400_000;
/// The default safety margin of a reader that has stopped.
pub const STOPPED_MARGIN_MS: i64 = DAY_MS - 3_600_000;
/// Each record is a batch of this size.
pub const RECORD_BYTES: i64 = 100;

pub const RETENTION_MS: &str = "retention.ms";
pub const RETENTION_BYTES: &str = "retention.bytes";
pub const SEGMENT_MS: &str = "segment.ms";
pub const SEGMENT_BYTES: &str = "segment.bytes";
pub const CLEANUP_POLICY: &str = "cleanup.policy";
pub const MIN_COMPACTION_LAG_MS: &str = "min.compaction.lag.ms";
pub const MAX_COMPACTION_LAG_MS: &str = "max.compaction.lag.ms";
pub const DELETE_RETENTION_MS: &str = "delete.retention.ms";

/// The settings that decide what a pass deletes, and what the cleaner may remove. No cleaner runs: like the
/// guarantee, the ledger assumes that it removes any record that is old enough.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    pub retention_ms: i64,
    /// `i64::MAX` for no limit.
    pub retention_bytes: i64,
    pub segment_ms: i64,
    pub segment_bytes: i64,
    /// Whether `cleanup.policy` has `delete`, and whether it has `compact`.
    pub deletes: bool,
    pub compacts: bool,
    pub min_compaction_lag_ms: i64,
    pub max_compaction_lag_ms: i64,
    pub delete_retention_ms: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Record {
    /// Rises with every record of any log, so that it tells two records at one offset apart.
    pub serial: u64,
    pub timestamp_ms: i64,
    pub appended_ms: i64,
    pub epoch: i32,
    /// Whether it is the marker of a transaction, which no reader can lose.
    pub is_marker: bool,
    /// By broker, the base offset of the segment that has it. Each replica divides the log in its own way.
    segments: [i64; 3],
}

#[derive(Debug, Clone, Default)]
pub struct Log {
    /// By offset, also below the start.
    pub records: Vec<Record>,
    pub start: i64,
    /// The first record that is still on disk: only a pass frees those below the start.
    pub on_disk_from: i64,
}

impl Limits {
    pub const DEFAULT: Self = Self {
        retention_ms: 90 * DAY_MS,
        retention_bytes: i64::MAX,
        segment_ms: 100 * DAY_MS,
        segment_bytes: 1 << 30,
        deletes: true,
        compacts: false,
        min_compaction_lag_ms: 0,
        max_compaction_lag_ms: i64::MAX,
        delete_retention_ms: DAY_MS,
    };

    pub fn with(self, overrides: &Overrides) -> Self {
        let limit = |key: &str, default: i64| match overrides.get(key).map(|value| value.parse().unwrap()) {
            Some(-1) => i64::MAX,
            set => set.unwrap_or(default),
        };
        let policy = overrides.get(CLEANUP_POLICY);
        Self {
            retention_ms: limit(RETENTION_MS, self.retention_ms),
            retention_bytes: limit(RETENTION_BYTES, self.retention_bytes),
            segment_ms: limit(SEGMENT_MS, self.segment_ms),
            segment_bytes: limit(SEGMENT_BYTES, self.segment_bytes),
            deletes: policy.map_or(self.deletes, |policy| policy.contains("delete")),
            compacts: policy.map_or(self.compacts, |policy| policy.contains("compact")),
            min_compaction_lag_ms: limit(MIN_COMPACTION_LAG_MS, self.min_compaction_lag_ms),
            max_compaction_lag_ms: limit(MAX_COMPACTION_LAG_MS, self.max_compaction_lag_ms),
            delete_retention_ms: limit(DELETE_RETENTION_MS, self.delete_retention_ms),
        }
    }

    /// These limits, with `i64::MAX` for each that does nothing under the `cleanup.policy`.
    #[must_use]
    pub fn effective(mut self) -> Self {
        if !self.deletes {
            (self.retention_ms, self.retention_bytes) = (i64::MAX, i64::MAX);
        }
        if self.compacts {
            self.segment_ms = self.segment_ms.min(self.max_compaction_lag_ms);
        } else {
            (self.min_compaction_lag_ms, self.delete_retention_ms) = (i64::MAX, i64::MAX);
        }
        self
    }

    /// Whether a limit by age or size is in effect.
    pub fn is_limited(self) -> bool {
        self.deletes && self.retention_ms.min(self.retention_bytes) < i64::MAX
    }
}

impl Record {
    /// The time from which its age counts. Without a timestamp, that is when it was appended.
    pub fn written_ms(&self) -> i64 {
        if self.timestamp_ms < 0 {
            self.appended_ms
        } else {
            self.timestamp_ms
        }
    }
}

impl Log {
    pub fn end(&self) -> i64 {
        self.records.len() as i64
    }

    pub fn record(&self, offset: i64) -> &Record {
        &self.records[offset as usize]
    }

    /// The records from `from` up to `to` that are left.
    pub fn between(&self, from: i64, to: i64) -> &[Record] {
        let to = to.clamp(self.start, self.end());
        &self.records[from.clamp(self.start, to) as usize..to as usize]
    }

    /// The end that the log had just before this time, unless it was cut since.
    pub fn end_at(&self, at_ms: i64) -> i64 {
        self.records.partition_point(|record| record.appended_ms < at_ms) as i64
    }

    /// The first of these offsets that is stamped `from_ms` or later, or else their end.
    pub fn first_among(&self, offsets: Range<i64>, from_ms: i64) -> i64 {
        let found = offsets
            .clone()
            .find(|offset| self.record(*offset).timestamp_ms >= from_ms);
        found.unwrap_or(offsets.end)
    }

    /// The first record that is stamped `from_ms` or later, or else the end.
    pub fn first_since(&self, from_ms: i64) -> i64 {
        self.first_among(self.start..self.end(), from_ms)
    }

    /// The end of the segment of a broker that has `offset`.
    pub fn segment_end(&self, broker: i32, offset: i64) -> i64 {
        let base = |offset: i64| self.record(offset).segments[broker as usize - 1];
        let next = (offset..self.end()).find(|later| base(*later) != base(offset));
        next.unwrap_or(self.end())
    }

    /// A segment closes when it is full, which is after 1, 3 or 5 records, or `segment_ms` after its first timestamp.
    pub fn append(&mut self, (serial, epoch): (u64, i32), timestamp_ms: i64, now_ms: i64, segment_ms: i64) {
        let end = self.end();
        let active = self.records.last().filter(|_| self.on_disk_from < end);
        let segments = std::array::from_fn(|broker| {
            let has_space = |base: &i64| end - base < 2 * broker as i64 + 1;
            let is_recent = |base: &i64| timestamp_ms - self.record(*base).timestamp_ms <= segment_ms;
            let base = active.map(|last| last.segments[broker]);
            base.filter(has_space).filter(is_recent).unwrap_or(end)
        });
        self.records.push(Record {
            serial,
            timestamp_ms,
            appended_ms: now_ms,
            epoch,
            is_marker: false,
            segments,
        });
    }

    /// The first record that a pass of this broker leaves on disk. As in Kafka, it takes the segments below the log
    /// start, then those beyond the size limit, then the old ones.
    pub fn kept_by_pass(&self, broker: i32, limits: Limits, now_ms: i64) -> i64 {
        let is_old = |offset: i64| self.record(offset).written_ms() < now_ms - limits.retention_ms;
        let rules: [&dyn Fn(Range<i64>) -> bool; 3] = [
            &|segment| segment.end <= self.start,
            &|segment| (self.end() - segment.end) * RECORD_BYTES >= limits.retention_bytes,
            &|mut segment| segment.all(is_old),
        ];
        let mut kept = self.on_disk_from;
        for takes in rules {
            while kept < self.end() && takes(kept..self.segment_end(broker, kept)) {
                kept = self.segment_end(broker, kept);
            }
        }
        kept
    }
}
