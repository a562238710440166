//! Flushes logs on other threads, for callers that go on meanwhile.
//!
//! A log has one flush at a time, and all who ask during it share the next one. Different logs are flushed side
//! by side, and take turns once there are more of them than threads. Flushes that are not urgent linger, and then
//! begin together.
use std::collections::{HashMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;

use super::linger::Linger;
use crate::error::LogError;
use crate::partition::PartitionLog;

/// The most logs that are flushed at the same time.
const MAX_THREADS: usize = 64;

/// When a flush has to begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    AtOnce,
    /// Within this time, because more records are about to come.
    Within(Duration),
}

/// Why records are not known to be durable.
#[derive(Debug, Clone, thiserror::Error)]
pub enum FlushError {
    #[error(transparent)]
    Failed(Arc<LogError>),
    #[error("the engine stopped before the records were flushed")]
    Abandoned,
}

/// The outcome of a flush. The flush goes on if this is dropped.
#[derive(Debug)]
pub struct Flush(oneshot::Receiver<Result<(), FlushError>>);

impl Flush {
    /// Whether the outcome is there and has not been awaited.
    pub fn has_ended(&self) -> bool {
        !self.0.is_empty()
    }
}

impl Future for Flush {
    type Output = Result<(), FlushError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let received = Pin::new(&mut self.0).poll(context);
        received.map(|outcome| outcome.unwrap_or(Err(FlushError::Abandoned)))
    }
}

#[derive(Debug)]
struct Waiter {
    offset: i64,
    outcome: oneshot::Sender<Result<(), FlushError>>,
}

/// What is asked of a log that lingers, is queued or is being flushed.
#[derive(Debug, Default)]
struct Demand {
    offset: i64,
    waiters: Vec<Waiter>,
    /// When the next flush has to begin.
    due: Option<Instant>,
}

#[derive(Debug, Default)]
struct Queue {
    /// By [`address`].
    demands: HashMap<usize, Demand>,
    lingering: HashMap<usize, Arc<PartitionLog>>,
    /// Set while a thread waits to queue the logs that linger.
    linger: Option<Linger>,
    next: VecDeque<Arc<PartitionLog>>,
    threads: usize,
}

fn address(log: &Arc<PartitionLog>) -> usize {
    Arc::as_ptr(log).addr()
}

/// Starts flushes on the blocking threads of the caller's runtime. Clones share their threads.
#[derive(Debug, Clone, Default)]
pub struct Flusher(Arc<Mutex<Queue>>);

impl Flusher {
    /// Has everything below `offset` flushed, and returns the outcome to wait for.
    pub fn flush(&self, log: &Arc<PartitionLog>, offset: i64, urgency: Urgency) -> Flush {
        let (outcome, flush) = oneshot::channel();
        if log.flushed_offset() >= offset {
            let _ = outcome.send(Ok(()));
        } else {
            self.demand(log, offset, urgency, Some(Waiter { offset, outcome }));
        }
        Flush(flush)
    }

    /// Has the records that `log` has now flushed. The log reports a failure by itself.
    pub fn start(&self, log: &Arc<PartitionLog>) {
        self.demand(log, log.log_end(), Urgency::AtOnce, None);
    }

    fn demand(&self, log: &Arc<PartitionLog>, offset: i64, urgency: Urgency, waiter: Option<Waiter>) {
        let due = match urgency {
            Urgency::AtOnce => Instant::now(),
            Urgency::Within(time) => Instant::now() + time,
        };
        let (mut queue, key) = (self.0.lock(), address(log));
        let is_under_way = queue.demands.contains_key(&key) && !queue.lingering.contains_key(&key);
        let demand = queue.demands.entry(key).or_default();
        demand.offset = demand.offset.max(offset);
        demand.waiters.extend(waiter);
        demand.due = Some(demand.due.map_or(due, |earlier| earlier.min(due)));
        if is_under_way {
            return;
        }
        if urgency == Urgency::AtOnce {
            queue.lingering.remove(&key);
            queue.next.push_back(Arc::clone(log));
            self.add_threads(queue, 1);
        } else {
            self.let_linger(&mut queue, Arc::clone(log), due);
        }
    }

    fn let_linger(&self, queue: &mut Queue, log: Arc<PartitionLog>, due: Instant) {
        queue.lingering.insert(address(&log), log);
        let linger = queue.linger.get_or_insert_with(|| {
            let flusher = self.clone();
            tokio::task::spawn_blocking(move || flusher.end_linger());
            Linger::new(Instant::now())
        });
        linger.end_by(due);
    }

    fn end_linger(&self) {
        let mut queue = self.0.lock();
        let rest = |queue: &Queue| queue.linger?.next_wait(queue.lingering.len(), Instant::now());
        while let Some(wait) = rest(&queue) {
            MutexGuard::unlocked(&mut queue, || std::thread::sleep(wait));
        }
        let logs = queue.lingering.len();
        let Queue { lingering, next, .. } = &mut *queue;
        next.extend(lingering.drain().map(|(_, log)| log));
        queue.linger = None;
        self.add_threads(queue, logs);
    }

    fn add_threads(&self, mut queue: MutexGuard<'_, Queue>, wanted: usize) {
        let added = wanted.min(MAX_THREADS - queue.threads);
        queue.threads += added;
        drop(queue);
        for _ in 0..added {
            let flusher = self.clone();
            tokio::task::spawn_blocking(move || flusher.work());
        }
    }

    fn work(&self) {
        let mut queue = self.0.lock();
        while let Some(log) = queue.next.pop_front() {
            let key = address(&log);
            let demand = queue.demands.entry(key).or_default();
            demand.due = None;
            let wanted = demand.offset;
            let (outcome, answered) = MutexGuard::unlocked(&mut queue, || match log.commit(wanted) {
                Ok(()) => (Ok(()), log.flushed_offset().max(wanted)),
                Err(error) => (Err(FlushError::Failed(Arc::new(error))), wanted),
            });
            let demand = queue.demands.entry(key).or_default();
            let ended = Vec::from_iter(demand.waiters.extract_if(.., |waiter| waiter.offset <= answered));
            if demand.offset <= answered {
                queue.demands.remove(&key);
            } else if let Some(due) = demand.due.filter(|due| *due > Instant::now()) {
                self.let_linger(&mut queue, log, due);
            } else {
                queue.next.push_back(log);
            }
            MutexGuard::unlocked(&mut queue, || {
                // A connection waits for its oldest request, and so wakes once for all of them.
                for waiter in ended.into_iter().rev() {
                    let _ = waiter.outcome.send(outcome.clone());
                }
            });
        }
        queue.threads -= 1;
    }
}
