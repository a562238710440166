//! The log of one partition, by Kafka's rules for rolling and retention.
use std::ops::Range;

use crate::engine::MINUTE_MS;
use crate::engine::clients::{BATCH_RECORDS, RECORD_BYTES};
use crate::engine::limits::Limits;

/// Appends count towards the rate of a log for ten whole minutes.
const APPEND_RATE_MS: i64 = 11 * MINUTE_MS;

#[derive(Debug, Clone, Copy)]
pub struct Record {
    pub timestamp_ms: i64,
    pub appended_ms: i64,
}

#[derive(Debug, Clone)]
pub struct Log {
    /// By offset, also below the start.
    records: Vec<Record>,
    /// The base offsets of the segments on disk. The last segment is the active one, and may be empty.
    pub bases: Vec<i64>,
    pub start: i64,
    /// The time from which the age of an idle active segment counts.
    active_since_ms: i64,
}

impl Log {
    pub fn new() -> Self {
        Self {
            records: Vec::new(),
            bases: vec![0],
            start: 0,
            active_since_ms: 0,
        }
    }

    pub fn end(&self) -> i64 {
        self.records.len() as i64
    }

    pub fn offsets(&self) -> Range<i64> {
        self.start..self.end()
    }

    pub fn record(&self, offset: i64) -> Record {
        self.records[offset as usize]
    }

    pub fn active(&self) -> Range<i64> {
        *self.bases.last().unwrap()..self.end()
    }

    /// The bytes from an offset to the end.
    pub fn bytes_from(&self, offset: i64) -> i64 {
        (self.end() - offset) * RECORD_BYTES
    }

    /// The offsets of each segment that has records.
    pub fn segments(&self) -> impl Iterator<Item = Range<i64>> {
        let closed = self.bases.windows(2).map(|pair| pair[0]..pair[1]);
        closed
            .chain([self.active()])
            .filter(|segment| !segment.is_empty())
    }

    /// The end of the last segment that lies wholly below an offset.
    pub fn boundary_below(&self, offset: i64) -> i64 {
        let ends = self.segments().map(|segment| segment.end);
        ends.filter(|end| *end <= offset).last().unwrap_or(self.bases[0])
    }

    pub fn newest_ms(&self, offsets: Range<i64>) -> i64 {
        offsets
            .map(|offset| self.record(offset).timestamp_ms)
            .max()
            .unwrap_or(i64::MIN)
    }

    /// Whether the engine may have measured a rate of appends.
    pub fn is_growing(&self, now_ms: i64) -> bool {
        self.records
            .iter()
            .any(|record| (1..APPEND_RATE_MS).contains(&(now_ms - record.appended_ms)))
    }

    pub fn append(&mut self, limits: Limits, timestamp_ms: i64, now_ms: i64) {
        let active = self.active();
        let is_full = self.bytes_from(active.start - BATCH_RECORDS) > limits.segment_bytes;
        if !active.is_empty()
            && (is_full || timestamp_ms - self.record(active.start).timestamp_ms > limits.segment_ms)
        {
            self.bases.push(active.end);
        }
        if self.active().is_empty() {
            self.active_since_ms = now_ms;
        }
        self.records.extend(
            [Record {
                timestamp_ms,
                appended_ms: now_ms,
            }; BATCH_RECORDS as usize],
        );
    }

    /// Closes an active segment that is older than `segment.ms`, and returns whether there was one.
    pub fn roll_idle(&mut self, limits: Limits, now_ms: i64) -> bool {
        let is_due = !self.active().is_empty() && now_ms - self.active_since_ms > limits.segment_ms;
        self.bases.extend(is_due.then_some(self.end()));
        is_due
    }

    pub fn restart(&mut self) {
        self.active_since_ms = self.records.last().map_or(0, |record| record.appended_ms);
    }

    /// The first offset that a pass leaves on disk. It takes the segments below the log start, then those beyond the
    /// size limit, then the old ones.
    pub fn kept_by_pass(&self, limits: Limits, now_ms: i64) -> i64 {
        let rules: [&dyn Fn(Range<i64>) -> bool; 3] = [
            &|segment| segment.end <= self.start && segment != self.active(),
            &|segment| self.bytes_from(segment.end) >= limits.retention_bytes,
            &|segment| now_ms - self.newest_ms(segment) > limits.retention_ms,
        ];
        let mut segments = self.segments().peekable();
        for takes in rules {
            while segments.next_if(|segment| takes(segment.clone())).is_some() {}
        }
        segments.next().map_or(self.end(), |segment| segment.start)
    }

    pub fn start_after_pass(&self, limits: Limits, now_ms: i64) -> i64 {
        self.kept_by_pass(limits, now_ms).max(self.start)
    }

    /// Deletes the segments below a boundary.
    pub fn delete_below(&mut self, boundary: i64) {
        self.bases.retain(|base| *base > boundary);
        self.bases.insert(0, boundary);
        self.start = self.start.max(boundary);
    }
}
