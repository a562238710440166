//! The position that counts for trim: the least one observed during the last `trim.readFor`, so that a
//! wrong reset to the end can be undone for that long.
use std::collections::VecDeque;

/// Rising positions closer in time than this part of the window are not stored. That bounds the memory, and
/// only ever delays a trim.
const STEPS_PER_WINDOW: i64 = 32;

/// The recent least positions on one partition. Start a new one after a start, an edit of `trim`, or a change
/// of the topic's id: it then allows nothing for one window.
///
/// Times are milliseconds of a monotonic clock. An observation holds until the next one, so a gap between two
/// never lets more go.
#[derive(Debug, Clone, Default)]
pub struct PositionWindow {
    /// Times and offsets both rise.
    steps: VecDeque<WindowStep>,
}

/// From `since_ms` on, no position below `offset` was observed.
#[derive(Debug, Clone, Copy)]
struct WindowStep {
    since_ms: i64,
    offset: i64,
}

impl PositionWindow {
    /// Notes the least position of all counted readers. `None` stands for no counted reader, or for readers that
    /// may be incomplete, and counts as nothing read. Take `now_ms` after the positions were read.
    pub fn observe(&mut self, now_ms: i64, least: Option<i64>, window_ms: i64) {
        let offset = least.unwrap_or(0);
        let mut lowered_since = None;
        while let Some(higher) = self.steps.back().filter(|last| last.offset >= offset) {
            lowered_since = Some(higher.since_ms);
            self.steps.pop_back();
        }
        let is_dense = self
            .steps
            .back()
            .is_some_and(|last| now_ms.saturating_sub(last.since_ms) < window_ms / STEPS_PER_WINDOW);
        if lowered_since.is_some() || !is_dense {
            let since_ms = lowered_since.unwrap_or(now_ms);
            self.steps.push_back(WindowStep { since_ms, offset });
        }
        let from_ms = now_ms.saturating_sub(window_ms);
        while self.steps.get(1).is_some_and(|next| next.since_ms <= from_ms) {
            self.steps.pop_front();
        }
    }

    /// The offset below which every record has been read for a whole window; `None` while the observations
    /// do not reach back that far. Observe first: this knows nothing of later moves.
    pub fn least(&self, now_ms: i64, window_ms: i64) -> Option<i64> {
        let from_ms = now_ms.saturating_sub(window_ms);
        let reached = self.steps.iter().take_while(|step| step.since_ms <= from_ms);
        reached.last().map(|step| step.offset)
    }

    /// How long [`Self::least`] stays `None` at least, ms; 0 once it has an answer.
    pub fn wait_ms(&self, now_ms: i64, window_ms: i64) -> i64 {
        let since_ms = self.steps.front().map_or(now_ms, |first| first.since_ms);
        since_ms.saturating_add(window_ms).saturating_sub(now_ms).max(0)
    }
}
