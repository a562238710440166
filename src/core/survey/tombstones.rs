//! When a reader that stands still on a compacted topic of a Kafka cluster may miss the deletion of a key.
//!
//! The cleaning that first reaches a tombstone removes the older records of its key, and gives the tombstone a delete
//! horizon `delete.retention.ms` later. That cleaning cannot come before the segment has closed, nor before its newest
//! record is `min.compaction.lag.ms` old. And it harms only a reader that has read the key before, so cleanings from
//! before a reader's arrival do not count, however old its next record is.
use serde::{Deserialize, Serialize};

use crate::units::{about_duration_ms, show_duration_ms};

/// The settings of a compacted topic that decide how long a tombstone stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanerSettings {
    pub delete_retention_ms: i64,
    pub min_lag_ms: i64,
}

/// What was seen of the segment that has a reader's next record, from that record on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct UnreadSegment {
    /// The segment did not close before this time, ms; `None` until it is seen.
    pub open_until_ms: Option<i64>,
    /// The largest timestamp that was seen in it, ms.
    pub newest_ms: Option<i64>,
    /// The earliest delete horizon that was seen, ms. A cleaning joins segments, so this can be all that shows its time.
    pub delete_horizon_ms: Option<i64>,
}

/// A reader that has records to read, and does not move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StandingReader {
    /// When it came to its position, ms; `None` if it had stopped before anybody looked.
    pub since_ms: Option<i64>,
    /// The timestamp of its next record, ms.
    pub next_ms: i64,
    pub segment: UnreadSegment,
}

/// How long a reader may go on standing still before compaction can remove a tombstone that it has not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TombstoneHeadroom {
    /// A lower bound, ms.
    pub left_ms: i64,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
}

impl StandingReader {
    /// `None` while it has a quarter of `delete.retention.ms` or more. Seeing more of the segment can raise the result.
    pub fn headroom(self, settings: CleanerSettings, now_ms: i64) -> Option<TombstoneHeadroom> {
        let CleanerSettings {
            delete_retention_ms,
            min_lag_ms,
        } = settings;
        let at_least_next = |ms: Option<i64>| ms.map_or(self.next_ms, |ms| ms.max(self.next_ms));
        let closed_ms = at_least_next(self.segment.open_until_ms).min(now_ms);
        let reached_ms = closed_ms.max(at_least_next(self.segment.newest_ms).saturating_add(min_lag_ms));
        let horizon_ms = reached_ms
            .saturating_add(delete_retention_ms)
            .min(self.segment.delete_horizon_ms.unwrap_or(i64::MAX));
        let due_ms = self.since_ms.map_or(horizon_ms, |since_ms| {
            horizon_ms.max(since_ms.saturating_add(delete_retention_ms))
        });
        let left_ms = due_ms.saturating_sub(now_ms);
        (left_ms < delete_retention_ms / 4).then_some(TombstoneHeadroom {
            left_ms: left_ms.max(0),
            delete_retention_ms,
        })
    }
}

impl TombstoneHeadroom {
    /// What is so, after the name of the reader.
    pub fn danger(self) -> String {
        let when = match self.left_ms {
            ..=0 => "from now on".to_owned(),
            left_ms => format!("in {} at the earliest", about_duration_ms(left_ms)),
        };
        format!(
            "stands still, and may miss the deletion of a key {when}, because compaction keeps a tombstone for {} \
             (delete.retention.ms)",
            show_duration_ms(self.delete_retention_ms)
        )
    }

    /// A higher `delete.retention.ms` moves no horizon that is set, so it is not advised.
    pub fn next_step(self) -> &'static str {
        match self.left_ms {
            ..=0 => "if it keeps a copy of the topic, let it build that again from the log start",
            _ => "let it catch up before then",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::{DAY_MS, HOUR_MS};

    const NOW: i64 = 1_000 * DAY_MS;

    fn ago(hours: i64) -> i64 {
        NOW - hours * HOUR_MS
    }

    /// A reader whose next record is the newest of its segment; each figure is an age in hours.
    fn reader(standing: Option<i64>, next: i64, closed: i64) -> StandingReader {
        StandingReader {
            since_ms: standing.map(ago),
            next_ms: ago(next),
            segment: UnreadSegment {
                open_until_ms: Some(ago(closed)),
                newest_ms: Some(ago(next)),
                delete_horizon_ms: None,
            },
        }
    }

    fn hours_left(reader: StandingReader, lag_hours: i64) -> Option<i64> {
        let settings = CleanerSettings {
            delete_retention_ms: DAY_MS,
            min_lag_ms: lag_hours * HOUR_MS,
        };
        reader
            .headroom(settings, NOW)
            .map(|headroom| headroom.left_ms / HOUR_MS)
    }

    #[test]
    fn the_time_counts_from_when_the_segment_closed() {
        assert_eq!(hours_left(reader(Some(100), 100, 22), 0), Some(2));
        assert_eq!(hours_left(reader(None, 100, 30), 0), Some(0));
        assert_eq!(hours_left(reader(None, 100, 0), 0), None, "the active segment");
        assert_eq!(hours_left(reader(Some(24), 24, 12), 0), None, "a nightly job");
    }

    #[test]
    fn the_compaction_lag_delays_it() {
        assert_eq!(hours_left(reader(None, 100, 99), 77), Some(1));
        assert_eq!(hours_left(reader(None, 100, 99), 90), None);
    }

    #[test]
    fn a_new_reader_of_an_old_table_has_the_whole_time() {
        for (standing, left) in [(1, None), (23, Some(1))] {
            let mut reader = reader(Some(standing), 1_000, 900);
            reader.segment.delete_horizon_ms = Some(ago(800));
            assert_eq!(hours_left(reader, 0), left);
        }
    }

    #[test]
    fn a_delete_horizon_counts_in_a_segment_that_was_joined_with_later_ones() {
        let mut reader = reader(None, 100, 2);
        reader.segment.delete_horizon_ms = Some(NOW + HOUR_MS);
        assert_eq!(hours_left(reader, 0), Some(1));
    }

    #[test]
    fn the_active_segment_is_safe_under_any_setting() {
        for delete_retention_ms in [0, 100, i64::MAX] {
            let settings = CleanerSettings {
                delete_retention_ms,
                min_lag_ms: 0,
            };
            assert_eq!(reader(None, 100, 0).headroom(settings, NOW), None);
        }
    }
}
