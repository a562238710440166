//! The newest events of a storage, within bounds on their number and their bytes.
use std::collections::VecDeque;

use super::contract::EngineEvent;

/// The most events that are kept.
pub const MOST_EVENTS: usize = 10_000;
/// The most bytes of their messages, which contain names that clients choose.
const MOST_BYTES: usize = 4 << 20;

/// Events, oldest first.
#[derive(Debug, Default)]
pub struct EventHistory {
    events: VecDeque<EngineEvent>,
    bytes: usize,
}

impl EventHistory {
    /// Adds the newest event and drops the oldest ones beyond the bounds.
    pub fn push(&mut self, event: EngineEvent) {
        self.bytes += event.message.len();
        self.events.push_back(event);
        while (self.events.len() > MOST_EVENTS || self.bytes > MOST_BYTES)
            && let Some(oldest) = self.events.pop_front()
        {
            self.bytes -= oldest.message.len();
        }
    }

    /// The events with a higher sequence number than this one.
    pub fn after(&self, sequence: u64) -> impl DoubleEndedIterator<Item = &EngineEvent> {
        self.events
            .range(self.events.partition_point(|event| event.sequence <= sequence)..)
    }

    /// The sequence number of the newest event; 0 without one.
    pub fn last(&self) -> u64 {
        self.events.back().map_or(0, |event| event.sequence)
    }
}
