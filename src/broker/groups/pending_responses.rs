//! Requests that wait for a response of the coordinator.
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::groups::step::{DelayedResponse, Token};

/// Every pending request.
#[derive(Debug, Default)]
pub(super) struct PendingResponses {
    senders: Mutex<HashMap<Token, oneshot::Sender<DelayedResponse>>>,
    next_token: AtomicU64,
    /// No request may wait any more.
    draining: AtomicBool,
}

/// One request. Dropped with its connection, which removes it.
#[derive(Debug)]
pub(super) struct PendingResponse<'a> {
    all: &'a PendingResponses,
    pub token: Token,
    receiver: oneshot::Receiver<DelayedResponse>,
}

impl PendingResponses {
    pub fn register(&self) -> PendingResponse<'_> {
        let token = self.next_token.fetch_add(1, Ordering::Relaxed);
        let (sender, receiver) = oneshot::channel();
        self.senders.lock().insert(token, sender);
        PendingResponse {
            all: self,
            token,
            receiver,
        }
    }

    /// Gives the responses to the requests that still wait for them.
    pub fn send(&self, responses: Vec<(Token, DelayedResponse)>) {
        if responses.is_empty() {
            return;
        }
        let mut senders = self.senders.lock();
        for (token, response) in responses {
            if let Some(sender) = senders.remove(&token) {
                // The client may have disconnected.
                let _ = sender.send(response);
            }
        }
    }

    /// How many requests wait.
    #[cfg(test)]
    pub fn count(&self) -> usize {
        self.senders.lock().len()
    }

    /// Ends all waits, now and from now on.
    pub fn drain(&self) {
        self.draining.store(true, Ordering::SeqCst);
        self.senders.lock().clear();
    }
}

impl PendingResponse<'_> {
    /// Waits for the response; `None` when the wait was ended by [`PendingResponses::drain`].
    pub async fn response(&mut self) -> Option<DelayedResponse> {
        if self.all.draining.load(Ordering::SeqCst) {
            return self.receiver.try_recv().ok();
        }
        (&mut self.receiver).await.ok()
    }
}

impl Drop for PendingResponse<'_> {
    fn drop(&mut self) {
        self.all.senders.lock().remove(&self.token);
    }
}
