//! The unflushed requests of connections that have ended. They keep their charges and no slot of a connection. While they
//! are too many, nothing is appended, or clients that connect again and again would fill the memory while the disk stalls.
use std::future::poll_fn;

use tokio::sync::watch;

use super::backlog::Backlog;

#[derive(Debug, Clone)]
pub(crate) struct AbandonedRequests {
    weight: watch::Sender<usize>,
    max_weight: usize,
}

impl AbandonedRequests {
    pub fn new(max_weight: usize) -> Self {
        Self {
            weight: watch::Sender::new(0),
            max_weight,
        }
    }

    pub(super) fn add(&self, mut backlog: Backlog) {
        if backlog.is_empty() {
            return;
        }
        let (all, own) = (self.weight.clone(), backlog.weight());
        all.send_modify(|weight| *weight += own);
        tokio::spawn(async move {
            while poll_fn(|context| backlog.poll_next(context)).await.is_some() {}
            all.send_modify(|weight| *weight -= own);
        });
    }

    pub(super) fn is_full(&self) -> bool {
        *self.weight.borrow() > self.max_weight
    }

    /// Waits until they are not too many.
    pub(super) async fn room(&self) {
        let _ = self
            .weight
            .subscribe()
            .wait_for(|weight| *weight <= self.max_weight)
            .await;
    }
}
