//! Trim where segments are known: the fourth rule of the engine's pass, after Kafka's three.
use crate::contract::PartitionTrim;
use crate::retention::{CLOCK_TOLERANCE_MS, CountedReader, PassView, Plan, Promise, Promises, Rules};

use super::stall::TrimStall;
use super::state::{PartitionFinding, ReaderFinding};

/// Trim on one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TrimRule {
    /// The settings in force.
    pub ceiling: Rules,
    pub older_than_ms: i64,
    /// `readers.headroom`, ms.
    pub headroom_ms: i64,
}

/// What trim takes of one partition: whole segments from the front.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentTrim {
    pub segments: usize,
    pub bytes: i64,
    pub new_log_start: i64,
    /// Whether the active segment is among them: an empty one is to be rolled at the log end first.
    pub rolls_active: bool,
}

impl SegmentTrim {
    fn from_plan(view: &PassView<'_>, plan: &Plan) -> Self {
        Self {
            segments: plan.deleted(),
            bytes: plan.bytes_freed(view.profile),
            new_log_start: plan.new_log_start,
            rolls_active: plan.rolls_active,
        }
    }

    fn nothing(view: &PassView<'_>) -> Self {
        Self {
            segments: 0,
            bytes: 0,
            new_log_start: view.log_start,
            rolls_active: false,
        }
    }
}

impl TrimRule {
    /// `olderThan` as the only limit.
    pub fn floor(&self) -> Rules {
        Rules {
            retention_ms: self.older_than_ms,
            retention_bytes: -1,
            ..self.ceiling
        }
    }

    /// What trim takes if every counted reader has read the records below `read_to`, which is at most the last
    /// stable offset; `None` stands for no counted reader. The cost is logarithmic in the number of segments.
    pub fn plan(&self, view: &PassView<'_>, read_to: Option<i64>) -> SegmentTrim {
        let Some(read_to) = read_to else {
            return SegmentTrim::nothing(view);
        };
        match self.old_and_read(view, read_to) {
            Some(plan) if !self.exposes_unread(view, plan.new_log_start, read_to) => {
                SegmentTrim::from_plan(view, &plan)
            }
            _ => SegmentTrim::nothing(view),
        }
    }

    /// The segments that are older than `olderThan` and lie below `read_to`, if any.
    fn old_and_read(&self, view: &PassView<'_>, read_to: i64) -> Option<Plan> {
        // After `DeleteRecords` up to the end, the active segment has bytes and nothing to read.
        if read_to <= view.log_start && read_to < view.log_end {
            return None;
        }
        let unread = Promises {
            promises: vec![Promise {
                before: Rules::unlimited(),
                covers_to: i64::MAX,
                read_to,
                smaller_from: None,
            }],
        };
        Some(view.plan_keeping(&self.floor(), &unread)).filter(|plan| !plan.is_empty())
    }

    /// What stops trim, other than its readers, if the slowest of them will next read `least`.
    pub fn stall(&self, view: &PassView<'_>, last_stable_offset: i64, least: i64) -> Option<TrimStall> {
        let old = view.plan(&self.floor());
        let read_to = least.min(last_stable_offset);
        let allowed = self.old_and_read(view, read_to);
        if allowed.is_some_and(|plan| self.exposes_unread(view, plan.new_log_start, read_to)) {
            return Some(TrimStall::ShieldsUnread);
        }
        if read_to < old.new_log_start {
            return (least >= last_stable_offset).then_some(TrimStall::OpenTransaction);
        }
        // Clocks that differ by minutes delay trim by as much, and no more.
        let is_far_ahead = old
            .blocked
            .is_some_and(|blocked| blocked.ahead_ms > CLOCK_TOLERANCE_MS);
        is_far_ahead.then_some(TrimStall::FutureTimestamp)
    }

    /// Whether the time rule could delete an unread record within the headroom once the log starts at `start`:
    /// a young segment keeps older ones behind it from expiring only while it is there.
    fn exposes_unread(&self, view: &PassView<'_>, start: i64, read_to: i64) -> bool {
        let trimmed = PassView {
            log_start: start,
            ..*view
        };
        let unread = view
            .profile
            .position_of(read_to)
            .filter(|_| read_to < view.log_end);
        unread
            .and_then(|index| trimmed.expires_at_ms(&self.ceiling, index))
            .is_some_and(|at_ms| at_ms <= view.now_ms.saturating_add(self.headroom_ms))
    }

    /// Bytes older than `olderThan` that are kept for a reader which will next read `position`. From `data_end` on the
    /// log has only markers and aborted records. Trim stops before them, but no reader has to catch up with them.
    pub fn kept_bytes(&self, view: &PassView<'_>, position: i64, data_end: i64) -> i64 {
        if position >= data_end {
            return 0;
        }
        let old = view.plan(&self.floor()).bytes_freed(view.profile);
        old.saturating_sub(self.plan(view, Some(position)).bytes)
    }

    /// What a trim would do on a partition if its readers stayed where they are, and what is kept for each.
    pub fn finding(
        &self,
        view: &PassView<'_>,
        partition: i32,
        (last_stable_offset, data_end): (i64, i64),
        readers: &[CountedReader],
    ) -> PartitionFinding {
        let has_records = view.log_start < view.log_end;
        let mut least = None;
        let mut found = Vec::new();
        for counted in readers {
            let Some(position) = counted.counted_position(partition, view.log_end) else {
                continue;
            };
            let next = position.next_offset(view.log_start);
            least = Some(next.min(least.unwrap_or(last_stable_offset)));
            found.push(ReaderFinding {
                kind: counted.reader.kind,
                name: counted.reader.name.to_string(),
                starts_trim: counted.is_lasting(),
                is_gone: counted.reader.position(partition).is_gone() && counted.reader.is_gone(),
                kept_bytes: self.kept_bytes(view, next, data_end),
                unknown: position.why_unknown().filter(|_| has_records),
            });
        }
        if !found.iter().any(|reader| reader.starts_trim) {
            least = None;
        }
        let old = SegmentTrim::from_plan(view, &view.plan(&self.floor()));
        let trim = self.plan(view, least);
        PartitionFinding {
            trim: PartitionTrim {
                partition,
                log_start: view.log_start,
                start_after: trim.new_log_start,
                bytes: trim.bytes,
                floor_offset: old.new_log_start,
                kept_bytes: least.map_or(old.bytes, |least| self.kept_bytes(view, least, data_end)),
            },
            readers: found,
        }
    }
}
