//! The events of a cluster: kept for a while, and sent to listeners.
use parking_lot::Mutex;
use tidemark_core::contract::EngineEvent;
use tidemark_core::event_history::EventHistory;
use tokio::sync::broadcast;

/// Events that a listener may be behind. One lowered default is an event on every topic.
const MAX_BEHIND: usize = 4_096;

#[derive(Debug)]
pub struct ClusterEvents {
    history: Mutex<EventHistory>,
    sender: broadcast::Sender<EngineEvent>,
}

impl ClusterEvents {
    /// Continues a history.
    pub fn new(history: EventHistory) -> Self {
        Self {
            history: Mutex::new(history),
            sender: broadcast::Sender::new(MAX_BEHIND),
        }
    }

    /// Numbers an event, keeps it and sends it.
    pub fn emit(&self, mut event: EngineEvent) {
        let mut history = self.history.lock();
        event.sequence = history.last() + 1;
        history.push(event.clone());
        // Under the lock, so that listeners get them in order. It is no error that there is none.
        let _listeners = self.sender.send(event);
    }

    /// Only wakes listeners: the event is not kept, and has the number of the one before it.
    pub(crate) fn notify(&self, mut event: EngineEvent) {
        let history = self.history.lock();
        event.sequence = history.last();
        let _listeners = self.sender.send(event);
    }

    pub fn subscribe(&self) -> broadcast::Receiver<EngineEvent> {
        self.sender.subscribe()
    }

    pub fn read<T>(&self, read: impl FnOnce(&EventHistory) -> T) -> T {
        read(&self.history.lock())
    }
}
