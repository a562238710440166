//! The newest events of a storage, within bounds on their number and their bytes.
use std::collections::VecDeque;

use super::contract::{EngineEvent, EventKind};

/// The most events that are kept.
pub(crate) const MOST_EVENTS: usize = 10_000;
/// The most bytes of their messages, which contain names that clients choose.
const MOST_BYTES: usize = 4 << 20;
/// Trim goes on for ever, so its records get this part of both bounds and push no more other events out.
const TRIMMED_SHARE: usize = 10;

/// Events, oldest first.
#[derive(Debug, Default)]
pub struct EventHistory {
    events: VecDeque<EngineEvent>,
    bytes: usize,
    /// The number and the bytes of those of the kind `Trimmed`.
    trimmed: usize,
    trimmed_bytes: usize,
}

impl EventHistory {
    /// Adds the newest event and drops the oldest ones beyond the bounds.
    pub fn push(&mut self, event: EngineEvent) {
        self.bytes += event.message.len();
        if event.kind == EventKind::Trimmed {
            self.trimmed += 1;
            self.trimmed_bytes += event.message.len();
        }
        self.events.push_back(event);
        while self.trimmed > 1
            && (self.trimmed > MOST_EVENTS / TRIMMED_SHARE || self.trimmed_bytes > MOST_BYTES / TRIMMED_SHARE)
            && let Some(oldest) = self
                .events
                .iter()
                .position(|event| event.kind == EventKind::Trimmed)
        {
            self.remove(oldest);
        }
        while self.events.len() > MOST_EVENTS || self.bytes > MOST_BYTES {
            self.remove(0);
        }
    }

    fn remove(&mut self, index: usize) {
        let Some(event) = self.events.remove(index) else {
            return;
        };
        self.bytes -= event.message.len();
        if event.kind == EventKind::Trimmed {
            self.trimmed -= 1;
            self.trimmed_bytes -= event.message.len();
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_trim_push_only_each_other_out() {
        let mut history = EventHistory::default();
        for sequence in 1..=20_000 {
            history.push(EngineEvent {
                sequence,
                at_ms: 0,
                kind: if sequence == 1 {
                    EventKind::RecordsLost
                } else {
                    EventKind::Trimmed
                },
                topic: "orders".to_owned(),
                owner: None,
                client: None,
                message: String::new(),
            });
        }
        let kept: Vec<u64> = history.after(0).map(|event| event.sequence).collect();
        assert_eq!((kept.len(), kept[0], kept[1]), (1_001, 1, 19_001));
    }
}
