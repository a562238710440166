//! Flushes logs on other threads, for callers that go on meanwhile.
//!
//! A log has one flush at a time, and all who ask during it share the next one. Different logs are flushed side
//! by side, and take turns once there are more of them than threads.
use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::sync::oneshot;

use crate::error::LogError;
use crate::partition::PartitionLog;

/// The most logs that are flushed at the same time.
const MAX_THREADS: usize = 64;

/// How long a flush that is not urgent waits for more records. Each flush costs as much processor time as some
/// hundred kilobytes.
const LINGER: Duration = Duration::from_millis(5);

/// When a flush has to begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    AtOnce,
    /// Within a few milliseconds, because more records are about to come.
    Soon,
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

/// What is asked of a log that is queued or being flushed.
#[derive(Debug, Default)]
struct Demand {
    offset: i64,
    waiters: Vec<Waiter>,
    /// When the next flush has to begin.
    due: Option<Instant>,
    /// A thread waits for that time.
    is_lingering: bool,
}

#[derive(Debug, Default)]
struct Queue {
    /// By the address of the log.
    demands: HashMap<usize, Demand>,
    next: VecDeque<Arc<PartitionLog>>,
    threads: usize,
}

#[derive(Debug, Default)]
struct Shared {
    queue: Mutex<Queue>,
    /// Notified when a flush that lingers becomes urgent.
    hurried: Condvar,
}

/// Starts flushes on the blocking threads of the caller's runtime. Clones share their threads.
#[derive(Debug, Clone, Default)]
pub struct Flusher(Arc<Shared>);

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
            Urgency::Soon => Instant::now() + LINGER,
        };
        let mut queue = self.0.queue.lock();
        let entry = queue.demands.entry(Arc::as_ptr(log).addr());
        let is_new = matches!(entry, Entry::Vacant(_));
        let demand = entry.or_default();
        demand.offset = demand.offset.max(offset);
        demand.waiters.extend(waiter);
        demand.due = Some(demand.due.map_or(due, |earlier| earlier.min(due)));
        if demand.is_lingering && urgency == Urgency::AtOnce {
            self.0.hurried.notify_all();
        }
        if !is_new {
            return;
        }
        queue.next.push_back(Arc::clone(log));
        if queue.threads < MAX_THREADS {
            queue.threads += 1;
            drop(queue);
            let flusher = self.clone();
            tokio::task::spawn_blocking(move || flusher.work());
        }
    }

    fn work(&self) {
        let mut queue = self.0.queue.lock();
        while let Some(log) = queue.next.pop_front() {
            let key = Arc::as_ptr(&log).addr();
            let wanted = self.wait_until_due(&mut queue, key);
            let (outcome, answered) = MutexGuard::unlocked(&mut queue, || match log.commit(wanted) {
                Ok(()) => (Ok(()), log.flushed_offset().max(wanted)),
                Err(error) => (Err(FlushError::Failed(Arc::new(error))), wanted),
            });
            let demand = queue.demands.entry(key).or_default();
            let ended = Vec::from_iter(demand.waiters.extract_if(.., |waiter| waiter.offset <= answered));
            if demand.offset > answered {
                queue.next.push_back(log);
            } else {
                queue.demands.remove(&key);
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

    /// Returns the offset that is asked for by then.
    fn wait_until_due(&self, queue: &mut MutexGuard<'_, Queue>, key: usize) -> i64 {
        loop {
            let demand = queue.demands.entry(key).or_default();
            demand.due = demand.due.filter(|due| *due > Instant::now());
            demand.is_lingering = demand.due.is_some();
            let Some(due) = demand.due else {
                return demand.offset;
            };
            self.0.hurried.wait_until(queue, due);
        }
    }
}
