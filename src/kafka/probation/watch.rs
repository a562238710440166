//! Which partitions of a topic on probation are close to a limit, by what polls have seen of them. Pure.
//!
//! A pass stops at the first segment with a young record. So one young batch at or before the slowest reader settles a
//! partition until that batch has aged, however the reader moves.
use std::collections::BTreeMap;
use std::ops::Range;

use tidemark_core::probation::{ReadMarks, Unread};
use tidemark_core::telemetry::clock::millis;
use tidemark_core::units::{MINUTE_MS, scaled};

use super::limits::Limits;
use crate::check::unread::NextBatch;
use crate::observe::snapshot::POLL_INTERVAL;

/// The time that a raise may take to reach every broker, whose clock may also be ahead.
pub(crate) const RAISE_MS: i64 = MINUTE_MS;
/// A longer pause between two polls is an outage, and says nothing about the next one.
const MAX_POLL_MS: i64 = 10 * MINUTE_MS;
/// The sizes of unread records are only estimated, so a partition is checked from this part of a size limit on.
const SIZE_PART: i64 = 4;

/// What a process remembers of one topic on probation.
#[derive(Debug, Default)]
pub(crate) struct ProbationWatch {
    pub marks: ReadMarks,
    /// After a failure, when the limits are next compared with the readers, ms.
    pub next_raise_ms: i64,
    /// Until when the last such comparison has shown that they keep every unread record, ms.
    pub safe_until_ms: i64,
    polled_ms: Option<i64>,
    partitions: BTreeMap<i32, PartitionWatch>,
}

#[derive(Debug, Default)]
struct PartitionWatch {
    next: Option<Fetched>,
    /// Since when a batch has been wanted and could not be fetched, ms.
    unknown_since_ms: Option<i64>,
    /// The offsets and the bytes of the log at the last poll that has read its size.
    size: Option<(Range<i64>, i64)>,
    /// The bytes of a record in the heaviest growth between two polls, and the end of that growth.
    heaviest: (i64, i64),
    /// The log start and the unread offsets that last went to the guard's check, and when, ms.
    checked: Option<((i64, Range<i64>), i64)>,
}

/// What a fetch from the position of a reader has brought.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Fetched {
    Batch {
        offset: i64,
        timestamp_ms: i64,
    },
    /// These offsets hold no record.
    Markers(Range<i64>),
}

/// The slowest reader of one partition at a poll.
#[derive(Debug, Clone)]
pub(crate) struct Slowest {
    pub unread: Unread,
    pub log_start: i64,
}

/// When a poll was made, and what its readers are compared with.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Outlook {
    pub limits: Limits,
    /// A record counts as deleted this long before `retention.ms` reaches it, ms.
    pub margin_ms: i64,
    pub now_ms: i64,
}

/// A reader that is close to a limit on one partition.
#[derive(Debug, Clone)]
pub(crate) struct Suspect {
    pub unread: Unread,
    log_start: i64,
    /// The `retention.ms` that it needs at least, if the limit is too low.
    pub ms: Option<i64>,
    /// The `retention.bytes` that the reader needs at least, if the limit is too low.
    pub bytes: Option<i64>,
    /// Whether its own figures show that it has reached a limit.
    pub is_due: bool,
}

impl Outlook {
    fn is_young(&self, timestamp_ms: i64) -> bool {
        let age_ms = self.now_ms.saturating_sub(timestamp_ms);
        self.limits
            .retention_ms
            .is_none_or(|limit_ms| age_ms.saturating_add(self.margin_ms) <= limit_ms)
    }
}

impl ProbationWatch {
    /// Notes a poll, and returns how long before a pass could reach a record the former limits have to return: two
    /// polls and the raise. Under a very short `retention.ms` it is less, or no reader could keep within it.
    pub fn margin_ms(&mut self, limits: Limits, now_ms: i64) -> i64 {
        let since_ms = self.polled_ms.replace(now_ms).map(|ms| now_ms.saturating_sub(ms));
        let poll_ms = since_ms
            .filter(|ms| (0..=MAX_POLL_MS).contains(ms))
            .unwrap_or(millis(POLL_INTERVAL));
        let margin_ms = 2 * poll_ms + RAISE_MS;
        limits
            .retention_ms
            .map_or(margin_ms, |limit_ms| margin_ms.min(limit_ms / 2))
    }

    /// Whether the next batch of a reader has to be fetched.
    pub fn wants_batch(&self, slowest: &Slowest, outlook: Outlook) -> bool {
        let offsets = &slowest.unread.offsets;
        let known = self.partitions.get(&slowest.unread.partition);
        // The size rule could take an earlier batch, and the time rule would go on behind it.
        let fits = |offset: i64| {
            outlook.limits.retention_bytes.is_none_or(|limit| {
                let size = known.and_then(|known| known.size.as_ref());
                size.is_some_and(|(log, bytes)| {
                    scaled(*bytes, offsets.end - offset, (log.end - log.start).max(1)) < limit / 2
                })
            })
        };
        let is_known = match known.and_then(|known| known.next.as_ref()) {
            Some(&Fetched::Batch { offset, timestamp_ms }) => {
                let is_before = (slowest.log_start..offsets.start).contains(&offset);
                offset == offsets.start || (is_before && outlook.is_young(timestamp_ms) && fits(offset))
            }
            Some(Fetched::Markers(markers)) => markers.start <= offsets.start && offsets.end <= markers.end,
            None => false,
        };
        outlook.limits.retention_ms.is_some() && !is_known
    }

    /// Takes in the batch that was wanted.
    pub fn note_batch(&mut self, unread: &Unread, batch: NextBatch, now_ms: i64) {
        let known = self.partitions.entry(unread.partition).or_default();
        known.next = match batch {
            NextBatch::Nothing => Some(Fetched::Markers(unread.offsets.clone())),
            NextBatch::Data { max_timestamp, .. } => Some(Fetched::Batch {
                offset: unread.offsets.start,
                // Brokers go by the time of the file where records have no timestamp.
                timestamp_ms: if max_timestamp < 0 { now_ms } else { max_timestamp },
            }),
            NextBatch::Unknown => None,
        };
        known.unknown_since_ms = known
            .next
            .is_none()
            .then(|| known.unknown_since_ms.unwrap_or(now_ms));
    }

    /// The figures of a reader that is close to a limit, on a log of `log_bytes` if those are known.
    pub fn suspect(
        &mut self,
        slowest: &Slowest,
        log_bytes: Option<i64>,
        outlook: Outlook,
    ) -> Option<Suspect> {
        let (unread, limits) = (&slowest.unread, outlook.limits);
        let known = self.partitions.entry(unread.partition).or_default();
        let (age_ms, is_unknown) = match known.next {
            _ if limits.retention_ms.is_none() => (None, false),
            Some(Fetched::Markers(_)) => return None,
            Some(Fetched::Batch { timestamp_ms, .. }) => {
                let age_ms = outlook.now_ms.saturating_sub(timestamp_ms);
                ((!outlook.is_young(timestamp_ms)).then_some(age_ms), false)
            }
            None => {
                let since_ms = known.unknown_since_ms.unwrap_or(outlook.now_ms);
                (
                    None,
                    outlook.now_ms.saturating_sub(since_ms) >= outlook.margin_ms / 4,
                )
            }
        };
        let estimates = log_bytes.map(|log_bytes| known.unread_bytes(slowest, log_bytes));
        let by_size = limits
            .retention_bytes
            .filter(|limit| estimates.is_none_or(|(_, heaviest)| heaviest >= limit / SIZE_PART));
        let average = estimates.map_or(0, |(average, _)| average);
        let exceeds_size = by_size.is_some_and(|limit| average > limit);
        (age_ms.is_some() || by_size.is_some() || is_unknown).then(|| Suspect {
            unread: unread.clone(),
            log_start: slowest.log_start,
            ms: age_ms.and(age_ms.max(limits.retention_ms)),
            bytes: by_size
                .filter(|_| exceeds_size || age_ms.is_none())
                .map(|limit| limit.max(average)),
            is_due: age_ms.is_some() || exceeds_size,
        })
    }

    /// Whether a suspect is to be checked now, which it is not if the same offsets have just been. A new log start
    /// counts as other offsets, because a deleted record may have been the one at which a pass stops.
    pub fn is_check_due(&mut self, suspect: &Suspect, outlook: Outlook) -> bool {
        let now = (suspect.log_start, suspect.unread.offsets.clone());
        let checked = &mut self
            .partitions
            .entry(suspect.unread.partition)
            .or_default()
            .checked;
        let is_recent =
            |at_ms: i64| (0..outlook.margin_ms / 4).contains(&outlook.now_ms.saturating_sub(at_ms));
        if checked
            .as_ref()
            .is_some_and(|(offsets, at_ms)| *offsets == now && is_recent(*at_ms))
        {
            return false;
        }
        *checked = Some((now, outlook.now_ms));
        true
    }
}

impl PartitionWatch {
    /// Notes the size of the log, and returns the unread bytes if the records have their average size, and if they are
    /// as large as the largest that came lately.
    fn unread_bytes(&mut self, Slowest { unread, log_start }: &Slowest, log_bytes: i64) -> (i64, i64) {
        let log = *log_start..unread.offsets.end;
        if self.heaviest.1 <= unread.offsets.start {
            self.heaviest = (0, 0);
        }
        if let Some((before, bytes)) = self.size.replace((log.clone(), log_bytes))
            && before.start == log.start
            && before.end < log.end
        {
            let record_bytes = log_bytes.saturating_sub(bytes) / (log.end - before.end);
            self.heaviest = self.heaviest.max((record_bytes, log.end));
        }
        let records = unread.offsets.end - unread.offsets.start;
        let average = scaled(log_bytes, records, (log.end - log.start).max(1));
        (
            average,
            average.max(records.saturating_mul(self.heaviest.0).min(log_bytes)),
        )
    }
}

#[cfg(test)]
mod tests {
    use tidemark_core::units::HOUR_MS;

    use super::*;

    fn slowest(log_start: i64, offsets: Range<i64>) -> Slowest {
        let unread = Unread {
            reader: 0,
            partition: 0,
            offsets,
        };
        Slowest { unread, log_start }
    }

    fn outlook(retention_ms: Option<i64>, retention_bytes: Option<i64>, now_ms: i64) -> Outlook {
        Outlook {
            limits: Limits {
                retention_ms,
                retention_bytes,
            },
            margin_ms: MINUTE_MS,
            now_ms,
        }
    }

    #[test]
    fn one_young_batch_serves_a_reader_that_advances_until_it_has_aged_or_is_deleted() {
        let (mut watch, at) = (ProbationWatch::default(), |now_ms| {
            outlook(Some(HOUR_MS), None, now_ms)
        });
        let (first, later) = (slowest(0, 10..20), slowest(0, 50..60));
        assert!(watch.wants_batch(&first, at(0)));
        let batch = NextBatch::Data {
            max_timestamp: 0,
            bytes: 1,
        };
        watch.note_batch(&first.unread, batch, 0);
        let last_young_ms = HOUR_MS - MINUTE_MS;
        assert!(!watch.wants_batch(&later, at(last_young_ms)));
        assert!(watch.wants_batch(&later, at(last_young_ms + 1)));
        assert!(watch.wants_batch(&slowest(11, 50..60), at(0)));

        assert!(watch.suspect(&first, None, at(last_young_ms)).is_none());
        assert!(!watch.wants_batch(&first, at(last_young_ms + 1)));
        assert_eq!(
            watch.suspect(&first, None, at(last_young_ms + 1)).unwrap().ms,
            Some(HOUR_MS)
        );
    }

    #[test]
    fn a_suspect_is_checked_again_at_once_only_if_its_log_start_has_moved() {
        let (mut watch, outlook) = (ProbationWatch::default(), outlook(None, Some(1_000), 0));
        let are_due = [0, 0, 5, 5].map(|log_start| {
            let suspect = watch.suspect(&slowest(log_start, 10..20), None, outlook);
            watch.is_check_due(&suspect.unwrap(), outlook)
        });
        assert_eq!(are_due, [true, false, true, false]);
    }

    #[test]
    fn a_few_large_records_among_many_small_ones_make_a_suspect() {
        let (mut watch, outlook) = (ProbationWatch::default(), outlook(None, Some(1_000_000), 0));
        assert!(
            watch
                .suspect(&slowest(0, 9_999..10_000), Some(500_000), outlook)
                .is_none()
        );
        let suspect = watch.suspect(&slowest(0, 9_999..10_003), Some(800_000), outlook);
        assert!(!suspect.unwrap().is_due);
    }
}
