//! The log of one partition, by Kafka's rules for rolling and retention.
//!
//! The ledger knows a record by its batch, and counts the records that exist without regard to the gaps that a loss of
//! power leaves. So its offsets are indexes into them; [`Log::place`] and [`Log::offset_of`] convert at the edge.
use std::ops::Range;

use crate::engine::MINUTE_MS;
use crate::engine::clients::{BATCH_RECORDS, BEYOND_EVERY_END, RECORD_BYTES};
use crate::engine::limits::Limits;

/// Appends count towards the rate of a log for ten whole minutes.
const APPEND_RATE_MS: i64 = 11 * MINUTE_MS;

#[derive(Debug, Clone, Copy)]
pub struct Record {
    /// The id of its batch.
    pub batch: u64,
    /// The offset that the engine has given it.
    pub offset: i64,
    pub timestamp_ms: i64,
    pub appended_ms: i64,
}

#[derive(Debug, Clone, Default)]
pub struct Log {
    /// Also those below the start.
    records: Vec<Record>,
    /// The base offsets of the segments on disk. The last segment is the active one, and may be empty.
    pub bases: Vec<i64>,
    pub start: i64,
    /// The time from which the age of an idle active segment counts.
    active_since_ms: i64,
    /// The records below this one must outlast a loss of power.
    pub flushed: i64,
    /// The log start and end offsets of the engine.
    pub observed: Range<i64>,
    /// The engine's offset after the last record that it has ever had.
    pub given_to: i64,
    /// Whether a record was acknowledged without a flush, and the engine has not stopped cleanly since.
    pub has_reservation: bool,
    /// Whether the next record skips offsets.
    pub ends_with_gap: bool,
}

/// Where a record is, or would be, once the `lost` ones are gone.
pub fn after_loss(lost: &[Range<i64>], index: i64) -> i64 {
    let below = lost
        .iter()
        .map(|lost| index.clamp(lost.start, lost.end) - lost.start);
    index - below.sum::<i64>()
}

impl Log {
    pub fn new() -> Self {
        Self {
            bases: vec![0],
            ..Self::default()
        }
    }

    /// The first record that a reader at the engine's `offset` has not read; `None` if that is beyond the end.
    pub fn place(&self, offset: i64) -> Option<i64> {
        let is_valid = offset <= self.observed.end || (self.ends_with_gap && offset < BEYOND_EVERY_END);
        is_valid.then(|| self.records.partition_point(|record| record.offset < offset) as i64)
    }

    /// The engine's offset of a record, or of the log end.
    pub fn offset_of(&self, index: i64) -> i64 {
        self.records
            .get(index as usize)
            .map_or(self.observed.end, |record| record.offset)
    }

    /// The engine's offset at which a reader is that has read up to a record. A gap may follow it.
    pub fn position_at(&self, next: i64) -> i64 {
        match next > self.start {
            true => self.record(next - 1).offset + 1,
            false => self.observed.start,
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

    pub fn all_segments(&self) -> impl Iterator<Item = Range<i64>> {
        let closed = self.bases.windows(2).map(|pair| pair[0]..pair[1]);
        closed.chain([self.active()])
    }

    /// The offsets of each segment that has records.
    pub fn segments(&self) -> impl Iterator<Item = Range<i64>> {
        self.all_segments().filter(|segment| !segment.is_empty())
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

    pub fn append(&mut self, limits: Limits, first: Record) {
        let (timestamp_ms, now_ms) = (first.timestamp_ms, first.appended_ms);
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
        let offsets = first.offset..first.offset + BATCH_RECORDS;
        self.records
            .extend(offsets.map(|offset| Record { offset, ..first }));
    }

    /// Whether the engine finds the log end below the log start once these records are lost.
    pub fn ends_below_start(&self, lost: &[Range<i64>]) -> bool {
        let mut end = self.end();
        for lost in lost.iter().rev() {
            end = if lost.end == end { lost.start } else { end };
        }
        let offset = if end > self.bases[0] {
            self.record(end - 1).offset + 1
        } else {
            i64::MAX
        };
        end < self.start || (end < self.end() && offset < self.observed.start)
    }

    /// Removes records, and the segments that this leaves empty. The active one stays unless the one before it has
    /// lost records.
    pub fn lose(&mut self, lost: &[Range<i64>]) {
        let mut segments = Vec::new();
        for segment in self.all_segments().collect::<Vec<_>>() {
            let kept = after_loss(lost, segment.start)..after_loss(lost, segment.end);
            let last_kept = segment
                .clone()
                .rfind(|index| !lost.iter().any(|lost| lost.contains(index)));
            // The file keeps the time of its last write.
            if let Some(index) = last_kept {
                self.records[index as usize].appended_ms = self.record(segment.end - 1).appended_ms;
            }
            segments.push((kept.end - kept.start < segment.end - segment.start, kept));
        }
        while matches!(&segments[..], [.., (true, _), (_, active)] if active.is_empty()) {
            segments.pop();
        }
        self.bases = segments.into_iter().map(|(_, kept)| kept.start).collect();
        self.bases.dedup();
        self.start = after_loss(lost, self.start);
        for lost in lost.iter().rev() {
            self.records.drain(lost.start as usize..lost.end as usize);
        }
    }

    /// Whether the active segment has records and is older than `segment.ms`.
    pub fn is_idle(&self, limits: Limits, now_ms: i64) -> bool {
        !self.active().is_empty() && now_ms - self.active_since_ms > limits.segment_ms
    }

    /// Closes an idle segment, and returns whether there was one.
    pub fn roll_idle(&mut self, limits: Limits, now_ms: i64) -> bool {
        let is_due = self.is_idle(limits, now_ms);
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
