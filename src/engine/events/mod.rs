//! Events: what happened, kept for a while and sent to listeners.
//!
//! They wake the operator and inform people. No decision depends on them, so losing one costs a little time
//! and no data. A listener that fell behind finds a gap in the sequence numbers and observes the state
//! instead.
pub mod event_file;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tidemark_core::contract::{EngineEvent, EventKind, EventList, EventQuery, Health, Owner, Volume};
use tidemark_core::event_history::EventHistory;
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::Clock;
use tokio::sync::broadcast;

use crate::events::event_file::EventFile;

/// How many events a listener may be behind.
const MOST_BEHIND: usize = 1_024;
/// Free bytes of the volume below which no event is stored.
const STORED_ABOVE_BYTES: i64 = 64 << 20;

/// How long the same blocked request is not reported again, ms.
const REPEAT_INTERVAL_MS: i64 = 60_000;

/// The events of the engine.
#[derive(Debug)]
pub struct Events {
    clock: Arc<dyn Clock>,
    state: Mutex<EventLog>,
    sender: broadcast::Sender<EngineEvent>,
    /// Locked before `state`.
    file: Mutex<EventFile>,
    /// The sequence number of the last event of earlier runs.
    last_before_start: u64,
    /// The sequence number of the last event that was sent to an operator.
    last_reported: AtomicU64,
}

#[derive(Debug)]
struct EventLog {
    last: u64,
    kept: EventHistory,
}

impl Events {
    /// Continues the history that is in a data directory.
    pub fn load(clock: Arc<dyn Clock>, data: &Path) -> Self {
        let (file, kept) = EventFile::load(data);
        let last = kept.last();
        Self {
            clock,
            state: Mutex::new(EventLog { last, kept }),
            sender: broadcast::Sender::new(MOST_BEHIND),
            file: Mutex::new(file),
            last_before_start: last,
            last_reported: AtomicU64::new(last),
        }
    }

    /// Stores new events if the volume has space to spare, and frees their space if it is full. Blocks.
    pub(crate) fn store(&self, health: &Health, volume: Volume) {
        let mut file = self.file.lock();
        if health.reason == Reason::DiskFull {
            file.remove();
        } else if health.is_healthy() && volume.free_bytes >= STORED_ABOVE_BYTES {
            let events = file.unwritten(&self.state.lock().kept);
            if let Err(error) = file.write(&events) {
                tracing::debug!(%error, "cannot store the history of events");
            }
        }
    }

    /// The kept events that match, those of earlier runs too.
    pub fn history(&self, query: &EventQuery) -> EventList {
        query.select(self.state.lock().kept.after(0))
    }

    pub fn emit(&self, kind: EventKind, topic: &str, owner: Option<&Owner>, message: impl Into<String>) {
        self.emit_for(None, kind, topic, owner, message.into());
    }

    /// Reports that a request of a Kafka client was blocked. A client that retries is reported once a minute: it
    /// would push all other events out of the history.
    pub(crate) fn blocked_request(
        &self,
        client: String,
        topic: &str,
        owner: Option<&Owner>,
        message: String,
    ) {
        let since_ms = self.clock.wall_ms().saturating_sub(REPEAT_INTERVAL_MS);
        let state = self.state.lock();
        let is_repeated = (state.kept.after(0).rev())
            .take_while(|event| event.at_ms > since_ms)
            .any(|event| event.message == message);
        drop(state);
        if !is_repeated {
            self.emit_for(Some(client), EventKind::Refused, topic, owner, message);
        }
    }

    /// Returns the sequence number of the event.
    pub(crate) fn emit_for(
        &self,
        client: Option<String>,
        kind: EventKind,
        topic: &str,
        owner: Option<&Owner>,
        message: String,
    ) -> u64 {
        if kind.is_warning() && owner.is_some() {
            // The operator reports it too; a terminal shows it from there.
            tracing::warn!(target: "tidemark_engine::events::owned", ?kind, topic, "{message}");
        } else if kind.is_warning() {
            tracing::warn!(?kind, topic, "{message}");
        } else {
            tracing::info!(?kind, topic, "{message}");
        }
        self.record(client, kind, topic, owner, message)
    }

    /// Reports a change of the storage that needs attention. Other such changes are only logged as information.
    pub(crate) fn warn_of_storage(&self, message: String) {
        let kind = EventKind::StorageChanged;
        tracing::warn!(?kind, "{message}");
        self.record(None, kind, "", None, message);
    }

    fn record(
        &self,
        client: Option<String>,
        kind: EventKind,
        topic: &str,
        owner: Option<&Owner>,
        message: String,
    ) -> u64 {
        let mut state = self.state.lock();
        state.last += 1;
        let event = EngineEvent {
            sequence: state.last,
            at_ms: self.clock.wall_ms(),
            kind,
            topic: topic.to_owned(),
            owner: owner.cloned(),
            client,
            message,
        };
        state.kept.push(event.clone());
        // Sent under the lock, so that a listener that starts now gets each event either kept or live and in
        // order.
        let _ = self.sender.send(event);
        state.last
    }

    /// Has listeners observe a topic again. There may be many of these and none matters by itself, so they
    /// are neither numbered nor kept.
    pub fn wake(&self, topic: &str, owner: Option<&Owner>) {
        let state = self.state.lock();
        let _ = self.sender.send(EngineEvent {
            sequence: state.last,
            at_ms: self.clock.wall_ms(),
            kind: EventKind::ReadersChanged,
            topic: topic.to_owned(),
            owner: owner.cloned(),
            client: None,
            message: format!("the readers of topic {topic} changed"),
        });
    }

    /// The kept events of this run after `sequence`, and all that come.
    pub(crate) fn listen_after(&self, sequence: u64) -> (Vec<EngineEvent>, broadcast::Receiver<EngineEvent>) {
        let state = self.state.lock();
        let past = state
            .kept
            .after(sequence.max(self.last_before_start))
            .cloned()
            .collect();
        (past, self.sender.subscribe())
    }

    pub fn last(&self) -> u64 {
        self.state.lock().last
    }

    pub(crate) fn last_reported(&self) -> u64 {
        self.last_reported.load(Ordering::Relaxed)
    }

    /// Notes that an operator has been sent this event.
    pub(crate) fn mark_reported(&self, event: &EngineEvent) {
        self.last_reported.fetch_max(event.sequence, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use tidemark_core::telemetry::manual_clock::ManualClock;

    use super::*;

    #[test]
    fn a_listener_gets_what_was_and_what_comes_without_a_gap() {
        let data = tempfile::tempdir().unwrap();
        let events = Events::load(Arc::new(ManualClock::at(7)), data.path());
        for number in 1..=3 {
            events.emit(EventKind::Applied, "orders", None, format!("{number}"));
        }
        let (past, mut live) = events.listen_after(1);
        events.emit(EventKind::Refused, "orders", None, "4");
        let mut seen: Vec<u64> = past.iter().map(|event| event.sequence).collect();
        seen.push(live.try_recv().unwrap().sequence);
        assert_eq!(seen, [2, 3, 4]);
        assert_eq!(past[0].at_ms, 7);
    }

    #[test]
    fn the_history_is_bounded_and_gives_way_to_a_full_disk() {
        let data = tempfile::tempdir().unwrap();
        let load = || Events::load(Arc::new(ManualClock::at(0)), data.path());
        let stored = || load().history(&EventQuery::default()).events;
        let volume = |free_bytes| Volume {
            total_bytes: 1 << 40,
            free_bytes,
        };
        let (events, mut health) = (load(), Health::healthy());
        for count in [10_000, 10] {
            (0..count).for_each(|_| events.emit(EventKind::Applied, "t", None, ""));
            events.store(&health, volume(1 << 30));
        }
        let kept = stored();
        assert_eq!((kept.len(), kept[0].sequence), (10_000, 11));

        health.reason = Reason::DiskFull;
        events.store(&health, volume(0));
        events.store(&Health::healthy(), volume(STORED_ABOVE_BYTES - 1));
        assert_eq!(std::fs::read_dir(data.path()).unwrap().count(), 0);
        events.store(&Health::healthy(), volume(1 << 30));
        assert_eq!(stored(), kept);
    }
}
