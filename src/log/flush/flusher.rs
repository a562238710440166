//! Flushes logs on other threads, for callers that go on meanwhile.
//!
//! A log has one flush at a time, and all who ask during it share the next one. Different logs are flushed side
//! by side, and take turns once there are more of them than threads. Flushes that are not urgent gather or linger,
//! and then begin together.
use std::collections::{HashMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::sync::oneshot;

use super::gathering::Gathering;
use super::linger::Linger;
use crate::error::LogError;
use crate::partition::PartitionLog;

/// The most logs that are flushed at the same time.
const MAX_THREADS: usize = 64;

/// When a flush has to begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    AtOnce,
    /// With [`Flusher::complete`], or else after [`Flusher::gathering_time`].
    Gathered,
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

/// When the next flush of a log begins, the soonest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Due {
    Now,
    Gathered,
    At(Instant),
}

#[derive(Debug)]
struct Waiter {
    offset: i64,
    outcome: oneshot::Sender<Result<(), FlushError>>,
}

/// What is asked of a log that waits, is queued or is being flushed.
#[derive(Debug, Default)]
struct Demand {
    offset: i64,
    waiters: Vec<Waiter>,
    due: Option<Due>,
}

#[derive(Debug, Default)]
struct Queue {
    /// By [`address`].
    demands: HashMap<usize, Demand>,
    lingering: HashMap<usize, Arc<PartitionLog>>,
    /// Set while a thread waits to queue the logs that linger.
    linger: Option<Linger>,
    gathered: HashMap<usize, Arc<PartitionLog>>,
    /// A thread waits for its end while logs are gathered.
    gathering: Gathering,
    next: VecDeque<Arc<PartitionLog>>,
    threads: usize,
}

fn address(log: &Arc<PartitionLog>) -> usize {
    Arc::as_ptr(log).addr()
}

/// Starts flushes on the blocking threads of the caller's runtime. Clones share their threads.
#[derive(Debug, Clone, Default)]
pub struct Flusher {
    queue: Arc<Mutex<Queue>>,
    completed: Arc<Condvar>,
}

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

    /// Begins the flushes that are [gathered](Urgency::Gathered).
    pub fn complete(&self) {
        if self.queue.lock().gathering.complete() {
            self.completed.notify_one();
        }
    }

    /// How long a gathered flush waits, which follows the time that a flush takes.
    pub fn gathering_time(&self) -> Duration {
        self.queue.lock().gathering.time()
    }

    fn demand(&self, log: &Arc<PartitionLog>, offset: i64, urgency: Urgency, waiter: Option<Waiter>) {
        let due = match urgency {
            Urgency::AtOnce => Due::Now,
            Urgency::Gathered => Due::Gathered,
            Urgency::Within(time) => Due::At(Instant::now() + time),
        };
        let (mut queue, key) = (self.queue.lock(), address(log));
        let is_waiting = queue.lingering.contains_key(&key) || queue.gathered.contains_key(&key);
        let is_under_way = queue.demands.contains_key(&key) && !is_waiting;
        let demand = queue.demands.entry(key).or_default();
        demand.offset = demand.offset.max(offset);
        demand.waiters.extend(waiter);
        let is_sooner = demand.due.is_none_or(|earlier| due < earlier);
        demand.due = demand.due.filter(|_| !is_sooner).or(Some(due));
        if is_sooner && !is_under_way {
            queue.lingering.remove(&key);
            queue.gathered.remove(&key);
            let is_queued = self.schedule(&mut queue, Arc::clone(log), due);
            self.add_threads(queue, is_queued.into());
        }
    }

    /// Returns whether the log is queued, and so needs a thread.
    fn schedule(&self, queue: &mut Queue, log: Arc<PartitionLog>, due: Due) -> bool {
        match due {
            Due::Gathered => self.gather(queue, log),
            Due::At(time) if time > Instant::now() => self.let_linger(queue, log, time),
            Due::Now | Due::At(_) => {
                queue.next.push_back(log);
                return true;
            }
        }
        false
    }

    fn gather(&self, queue: &mut Queue, log: Arc<PartitionLog>) {
        queue.gathered.insert(address(&log), log);
        if queue.gathering.join(Instant::now()) {
            let flusher = self.clone();
            tokio::task::spawn_blocking(move || flusher.end_gathering());
        }
    }

    fn end_gathering(&self) {
        let mut queue = self.queue.lock();
        while let Some(end) = queue.gathering.until(Instant::now()) {
            self.completed.wait_until(&mut queue, end);
        }
        let logs = queue.gathered.len();
        let Queue { gathered, next, .. } = &mut *queue;
        next.extend(gathered.drain().map(|(_, log)| log));
        // This thread is awake, and takes the first.
        if logs > 0 && queue.threads < MAX_THREADS {
            queue.threads += 1;
            self.add_threads(queue, logs - 1);
            self.work();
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
        let mut queue = self.queue.lock();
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
        let mut queue = self.queue.lock();
        while let Some(log) = queue.next.pop_front() {
            let key = address(&log);
            let demand = queue.demands.entry(key).or_default();
            demand.due = None;
            let wanted = demand.offset;
            let began = Instant::now();
            let (outcome, answered) =
                MutexGuard::unlocked(&mut queue, || match log.commit_and_note(wanted) {
                    Ok(()) => (Ok(()), log.flushed_offset().max(wanted)),
                    Err(error) => (Err(FlushError::Failed(Arc::new(error))), wanted),
                });
            queue.gathering.note_flush(began.elapsed());
            let demand = queue.demands.entry(key).or_default();
            let ended = Vec::from_iter(demand.waiters.extract_if(.., |waiter| waiter.offset <= answered));
            if demand.offset <= answered {
                queue.demands.remove(&key);
            } else {
                let due = *demand.due.get_or_insert(Due::Now);
                self.schedule(&mut queue, log, due);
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
