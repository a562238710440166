//! What trim deletes of one partition: a pure function of the leader's answers.
use tidemark_core::trim::TrimStall;
use tidemark_kafka_client::ListedOffset;

use crate::check::unread::NextBatch;
use crate::observe::timeline::Milestone;

/// The limits of a topic at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TrimLimits {
    /// Records with a lower timestamp are older than `olderThan`, ms.
    pub young_from_ms: i64,
    /// Clocks that differ do not explain a higher timestamp, ms.
    pub future_from_ms: i64,
    /// `retention.ms` keeps a segment with this timestamp until the headroom has passed; `None` without a limit.
    pub kept_from_ms: Option<i64>,
    /// Whether part of the log may be in remote storage, which the largest timestamp does not cover.
    pub tiered: bool,
}

/// What is known of a partition, in the order in which it was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TrimmableLog {
    pub limits: TrimLimits,
    /// Every counted reader has read the records below this offset.
    pub read_to: i64,
    pub log_start: i64,
    pub high_watermark: i64,
    pub last_stable: i64,
    /// The answer of `ListOffsets` for [`TrimLimits::young_from_ms`].
    pub first_young: Option<ListedOffset>,
    /// The largest timestamp, ms, where there was no such answer.
    pub largest_ms: Option<i64>,
    /// The batch at [`Self::position`], once it is fetched.
    pub next: Option<NextBatch>,
    /// Where the record at [`Self::last_to_go`] may have no timestamp: the offset below which records have been seen
    /// for `olderThan`. A search by time passes such records as if they were old.
    pub seen_to: Option<i64>,
    /// Where the next batch could not be fetched: a record at or before [`Self::position`] that a search has found.
    pub milestone: Option<Milestone>,
}

/// What to do with a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrimStep {
    /// Its first record is young or unread.
    Nothing,
    /// Fetch the batch at [`TrimmableLog::position`], and decide again.
    Peek,
    DeleteBelow(i64),
    LeaveAlone(TrimStall),
}

impl TrimmableLog {
    /// The first offset that is unread, or in an open transaction.
    pub fn position(&self) -> i64 {
        self.read_to.min(self.end()).max(self.log_start)
    }

    fn end(&self) -> i64 {
        self.last_stable.min(self.high_watermark)
    }

    /// The offset below which every record is old; `None` where that is unknown.
    ///
    /// Kafka searches only the first segment with a young timestamp, and answers −1 as well where its young
    /// records lie below the log start. So −1 counts only if the largest timestamp confirms it. That was read
    /// after the last stable offset, and so covers every record below it.
    pub fn floor(&self) -> Option<i64> {
        let is_all_old =
            !self.limits.tiered && self.largest_ms.is_some_and(|ms| ms < self.limits.young_from_ms);
        let by_timestamps = self
            .first_young
            .map(|young| young.offset)
            .or(is_all_old.then(|| self.end()));
        let floor = match (by_timestamps, self.seen_to) {
            (Some(floor), seen_to) => floor.min(seen_to.unwrap_or(floor)),
            (None, seen_to) => seen_to.filter(|_| !self.limits.tiered)?,
        };
        Some(floor.min(self.end()).max(self.log_start))
    }

    /// The last offset that would go if all records had timestamps.
    pub(crate) fn last_to_go(&self) -> Option<i64> {
        let below = self.position().min(self.floor().unwrap_or(i64::MAX));
        (below > self.log_start).then_some(below - 1)
    }

    /// What stops trim, now or once it has got there, other than its readers.
    pub fn stall(&self) -> Option<TrimStall> {
        if let TrimStep::LeaveAlone(stall) = self.next_step() {
            return Some(stall);
        }
        let floor = self.floor()?;
        let young = self.first_young;
        let is_open = floor == self.last_stable && floor < self.high_watermark && self.read_to >= floor;
        if is_open && young.is_none_or(|young| young.offset > floor) {
            return Some(TrimStall::OpenTransaction);
        }
        let young = young.filter(|young| young.offset < self.position())?;
        (young.timestamp_ms? > self.limits.future_from_ms).then_some(TrimStall::FutureTimestamp)
    }

    pub fn next_step(&self) -> TrimStep {
        let position = self.position();
        if position <= self.log_start {
            return TrimStep::Nothing;
        }
        let Some(floor) = self.floor() else {
            return TrimStep::LeaveAlone(TrimStall::AgeUnknown);
        };
        let below = position.min(floor);
        if below <= self.log_start {
            return TrimStep::Nothing;
        }
        let has_unread = position < self.high_watermark;
        let Some(kept_from_ms) = self.limits.kept_from_ms.filter(|_| has_unread) else {
            return TrimStep::DeleteBelow(below);
        };
        // The first young record stays, and is younger than all that go: the time rule stops where it did.
        let is_shield = |young: ListedOffset| {
            young.offset <= position && young.timestamp_ms.is_some_and(|ms| ms >= kept_from_ms)
        };
        if self.first_young.is_some_and(is_shield) {
            return TrimStep::DeleteBelow(below);
        }
        match self.next {
            // It stays, and stops the time rule before the first unread record.
            None => match self
                .milestone
                .filter(|found| found.timestamp_ms >= kept_from_ms && found.offset <= position)
            {
                Some(found) if found.offset > self.log_start => {
                    TrimStep::DeleteBelow(below.min(found.offset))
                }
                Some(_) => TrimStep::Nothing,
                None => TrimStep::Peek,
            },
            Some(NextBatch::Nothing) => TrimStep::DeleteBelow(below),
            Some(NextBatch::Data { max_timestamp, .. }) if max_timestamp >= kept_from_ms.max(0) => {
                TrimStep::DeleteBelow(below)
            }
            Some(_) => TrimStep::LeaveAlone(TrimStall::ShieldsUnread),
        }
    }
}

#[cfg(test)]
mod tests;
