//! Lowerings run side by side in the background, so that nothing else waits for their verification.
//!
//! The queue is only the order. What is to be applied is the topic's pending change, which is durable.
use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::ClusterState;

/// Changes under way at a time. They share requests, so more of them make the time from a check to its
/// change longer, and that from a change to its rollback.
pub(crate) const MAX_CONCURRENT_CHANGES: usize = 200;

/// Changes share requests only while they are at the same step, so they begin in waves. The next one begins when the
/// last has ended, or after this time, so that a slow topic does not hold up the others.
const MAX_WAVE_WAIT: Duration = Duration::from_secs(5);
/// Fewer changes than these make no other wait for its turn.
const MIN_WAVE: usize = 10;

/// The poll at which a pending change is tried again; none for an edit.
type RetriedAt = Option<Arc<ClusterState>>;

#[derive(Debug, Default)]
pub struct LoweringQueue {
    topics: Mutex<QueuedTopics>,
    workers: AtomicUsize,
    pushed: Notify,
}

#[derive(Debug, Default)]
struct QueuedTopics {
    order: VecDeque<String>,
    waiting: HashMap<String, RetriedAt>,
    running: HashSet<String>,
}

impl LoweringQueue {
    /// Whether anything takes topics from it.
    pub(crate) fn is_served(&self) -> bool {
        self.workers.load(Ordering::SeqCst) > 0
    }

    /// Whether a change of this topic waits or runs.
    pub fn has(&self, topic: &str) -> bool {
        let topics = self.topics.lock();
        topics.waiting.contains_key(topic) || topics.running.contains(topic)
    }

    /// Adds a topic. One with a clamp goes first: it may have to be raised.
    pub fn push(&self, topic: &str, retried_at: RetriedAt, has_clamp: bool) {
        let mut topics = self.topics.lock();
        if topics.waiting.insert(topic.to_owned(), retried_at).is_none() {
            if has_clamp {
                topics.order.push_front(topic.to_owned());
            } else {
                topics.order.push_back(topic.to_owned());
            }
        }
        self.pushed.notify_one();
    }

    /// The first topic that has no change under way.
    fn start(&self) -> Option<(String, RetriedAt)> {
        let mut topics = self.topics.lock();
        let first = topics
            .order
            .iter()
            .position(|topic| !topics.running.contains(topic))?;
        let topic = topics.order.remove(first)?;
        topics.running.insert(topic.clone());
        topics.waiting.remove_entry(&topic)
    }

    /// Calls `resume`, which returns its topic, for each queued lowering until `stop`; those that have begun are finished.
    pub(super) async fn run<F: Future<Output = String>>(
        &self,
        stop: &CancellationToken,
        resume: impl Fn(String, RetriedAt) -> F,
    ) {
        let finish = |topic: String| _ = self.topics.lock().running.remove(&topic);
        self.workers.fetch_add(1, Ordering::SeqCst);
        let mut running = FuturesUnordered::new();
        let mut next_wave = Instant::now();
        loop {
            let is_due = running.len() < MIN_WAVE || next_wave <= Instant::now();
            while is_due
                && running.len() < MAX_CONCURRENT_CHANGES
                && let Some((topic, retried_at)) = self.start()
            {
                running.push(resume(topic, retried_at).map(finish));
                next_wave = Instant::now() + MAX_WAVE_WAIT;
            }
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                Some(()) = running.next() => {}
                () = self.pushed.notified() => {}
                () = tokio::time::sleep_until(next_wave), if !is_due => {}
            }
        }
        while running.next().await.is_some() {}
        self.workers.fetch_sub(1, Ordering::SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clamps_go_first_and_no_topic_runs_twice_at_a_time() {
        let queue = LoweringQueue::default();
        let start = || queue.start().map(|(topic, _)| topic);
        for (topic, has_clamp) in [("a", false), ("b", false), ("a", false), ("clamped", true)] {
            queue.push(topic, None, has_clamp);
        }
        assert_eq!(
            [start(), start()],
            ["clamped", "a"].map(|topic| Some(topic.to_owned()))
        );
        queue.push("a", None, true);
        assert_eq!([start(), start()], [Some("b".to_owned()), None]);
        queue.topics.lock().running.remove("a");
        assert_eq!([start(), start()], [Some("a".to_owned()), None]);
    }
}
