//! Joins calls that are made at the same time into one.
use std::fmt;

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// Requests in one batch.
const MAX_BATCH: usize = 1_000;

/// Requests of type `Q` that wait for a response of type `A`.
///
/// One batch is under way at a time, sent by one of its callers, so a call that is alone waits for nothing.
/// No call joins a batch that has begun: a response is never older than its request.
pub struct Batcher<Q, A> {
    waiting: Mutex<Vec<(Q, oneshot::Sender<A>)>>,
    sending: tokio::sync::Mutex<()>,
}

impl<Q, A> Default for Batcher<Q, A> {
    fn default() -> Self {
        Self {
            waiting: Mutex::default(),
            sending: tokio::sync::Mutex::default(),
        }
    }
}

impl<Q, A> fmt::Debug for Batcher<Q, A> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Batcher({} waiting)", self.waiting.lock().len())
    }
}

impl<Q: Clone, A> Batcher<Q, A> {
    /// The response to `request`. `send` returns one response for each request, in their order.
    ///
    /// A request is sent again if the call that was sending its batch is dropped, so it must be idempotent.
    pub async fn call<F: Future<Output = Vec<A>>>(&self, request: Q, send: impl Fn(Vec<Q>) -> F) -> A {
        loop {
            let (sender, mut response) = oneshot::channel();
            self.waiting.lock().push((request.clone(), sender));
            loop {
                let _sending = tokio::select! {
                    biased;
                    response = &mut response => match response {
                        Ok(response) => return response,
                        Err(_dropped) => break,
                    },
                    turn = self.sending.lock() => turn,
                };
                self.gather().await;
                let (requests, senders): (Vec<Q>, Vec<_>) = self.take().into_iter().unzip();
                if requests.is_empty() {
                    continue;
                }
                // Boxed, or every caller's future would have the size of a whole request's.
                let responses = Box::pin(send(requests)).await;
                for (sender, response) in senders.into_iter().zip(responses) {
                    let _gone = sender.send(response);
                }
            }
        }
    }

    /// Lets the callers that a response has woken make their next request. The runtime runs only some of them in a turn.
    async fn gather(&self) {
        let mut count = self.waiting.lock().len();
        loop {
            tokio::task::yield_now().await;
            let before = std::mem::replace(&mut count, self.waiting.lock().len());
            if count == before || count >= MAX_BATCH {
                return;
            }
        }
    }

    fn take(&self) -> Vec<(Q, oneshot::Sender<A>)> {
        let mut waiting = self.waiting.lock();
        waiting.retain(|(_, sender)| !sender.is_closed());
        let count = waiting.len().min(MAX_BATCH);
        waiting.drain(..count).collect()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use futures::future::{join_all, pending};

    use super::*;

    #[tokio::test]
    async fn calls_at_the_same_time_share_batches_and_each_gets_its_own_response() {
        let (batcher, sizes) = (Batcher::default(), Mutex::new(Vec::new()));
        let send = |numbers: Vec<usize>| {
            sizes.lock().push(numbers.len());
            async move { numbers.into_iter().map(|number| number * 2).collect() }
        };
        let doubled = join_all((0..2_500).map(|number| batcher.call(number, send))).await;
        assert!(doubled.into_iter().eq((0..2_500).map(|number| number * 2)));
        let sizes = sizes.into_inner();
        assert_eq!(sizes.iter().sum::<usize>(), 2_500);
        assert!(
            sizes.len() < 100 && sizes.iter().all(|size| *size <= MAX_BATCH),
            "{sizes:?}"
        );
    }

    #[tokio::test]
    async fn a_request_is_sent_again_when_its_sender_is_dropped() {
        let batcher: Batcher<u8, u8> = Batcher::default();
        let mut hanging = Box::pin(batcher.call(1, |_| pending()));
        let mut other = Box::pin(batcher.call(2, |numbers| async move { numbers }));
        for _ in 0..3 {
            assert_eq!(
                ((&mut hanging).now_or_never(), (&mut other).now_or_never()),
                (None, None)
            );
        }
        drop(hanging);
        assert_eq!(other.await, 2);
    }
}
