//! Runs the coordinator: gives it the time, and its records to the position writer (Kafka's
//! `CoordinatorRuntime`).
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard, RwLock};
use tidemark_core::contract::ReaderKind;
use tidemark_core::newtypes::TopicRef;
use tidemark_core::telemetry::clock::{Clock, millis};
use tidemark_core::telemetry::logging::LineLimit;
use tidemark_log::store::Store;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinHandle;

use crate::groups::commit_lock::CommitLock;
use crate::groups::coordinator::Coordinator;
use crate::groups::pending_responses::PendingResponses;
use crate::groups::ports::ReaderListener;
use crate::groups::position_writer::{PendingWrite, PositionWriter};
use crate::groups::step::{CoordinatorStep, Now};

/// The longest sleep before a deadline is checked again: the clock need not run like that of the async
/// runtime.
const MAX_SLEEP: Duration = Duration::from_secs(1);

/// The coordinator with its clock, its writer and the requests that wait for it.
pub(super) struct CoordinatorRuntime {
    clock: Arc<dyn Clock>,
    coordinator: Arc<Mutex<Coordinator>>,
    pub responses: Arc<PendingResponses>,
    pub listener: Arc<OnceLock<Arc<dyn ReaderListener>>>,
    /// Dropped at shutdown, which ends the position writer once everything is written.
    writes: RwLock<Option<mpsc::UnboundedSender<PendingWrite>>>,
    /// The next deadline is earlier than before.
    earlier_deadline: Notify,
}

/// Waits until the records of a step are durable.
#[derive(Debug)]
pub struct Durable(Option<oneshot::Receiver<bool>>);

impl Durable {
    /// Returns whether they are.
    pub async fn wait(self) -> bool {
        match self.0 {
            None => true,
            Some(receiver) => receiver.await.unwrap_or(false),
        }
    }
}

impl CoordinatorRuntime {
    /// Starts the position writer, which ends after [`Self::close`].
    pub fn start(
        coordinator: Coordinator,
        store: Store,
        clock: Arc<dyn Clock>,
        commit_lock: Arc<CommitLock>,
    ) -> (Arc<Self>, JoinHandle<()>) {
        let (writes, receiver) = mpsc::unbounded_channel();
        let runtime = Self {
            clock,
            coordinator: Arc::new(Mutex::new(coordinator)),
            responses: Arc::default(),
            listener: Arc::default(),
            writes: RwLock::new(Some(writes)),
            earlier_deadline: Notify::new(),
        };
        let writer = PositionWriter {
            store,
            commit_lock,
            coordinator: Arc::clone(&runtime.coordinator),
            responses: Arc::clone(&runtime.responses),
            listener: Arc::clone(&runtime.listener),
            clock: Arc::clone(&runtime.clock),
            lines: LineLimit::default(),
        };
        (Arc::new(runtime), tokio::spawn(writer.run(receiver)))
    }

    /// Accepts no more records.
    pub fn close(&self) {
        drop(self.writes.write().take());
    }

    pub fn now(&self) -> Now {
        now(&*self.clock)
    }

    /// The coordinator, for requests that change nothing.
    pub fn coordinator(&self) -> MutexGuard<'_, Coordinator> {
        self.coordinator.lock()
    }

    /// Runs one step. Its records are queued under the coordinator's lock, so they are written in the order
    /// in which they were made.
    pub fn step<T>(&self, run: impl FnOnce(&mut Coordinator, &mut CoordinatorStep) -> T) -> (T, Durable) {
        let mut step = CoordinatorStep::at(self.now());
        let mut coordinator = self.coordinator.lock();
        let before = coordinator.next_deadline();
        let result = run(&mut coordinator, &mut step);
        if let Some(after) = coordinator.next_deadline()
            && before.is_none_or(|before| after < before)
        {
            self.earlier_deadline.notify_one();
        }
        let pending_offsets = coordinator.take_pending_records();
        if step.records.is_empty() && pending_offsets.is_empty() {
            drop(coordinator);
            self.responses.send(step.responses);
            if let Some(listener) = self.listener.get() {
                for (topic, group) in &step.changed {
                    listener.changed(TopicRef(topic), ReaderKind::Group, group);
                }
            }
            return (result, Durable(None));
        }
        let (done, receiver) = oneshot::channel();
        let write = PendingWrite {
            principal: step.principal,
            records: step.records,
            pending_offsets,
            responses: step.responses,
            changed: step.changed,
            done,
        };
        let rejected = match &*self.writes.read() {
            Some(writes) => writes.send(write).err().map(|error| error.0),
            None => Some(write),
        };
        if let Some(write) = rejected {
            coordinator.written(&write.records, false);
            drop(coordinator);
            self.responses.send(write.responses);
        }
        (result, Durable(Some(receiver)))
    }

    /// Waits until the records of all earlier steps are written.
    pub async fn flush(&self) {
        let Some(writes) = self.writes.read().clone() else {
            return;
        };
        let (done, receiver) = oneshot::channel();
        let _is_closed = writes.send(PendingWrite {
            principal: None,
            records: Vec::new(),
            pending_offsets: Vec::new(),
            responses: Vec::new(),
            changed: Default::default(),
            done,
        });
        let _is_closed = receiver.await;
    }

    pub fn run_due(&self) {
        let deadline = self.coordinator.lock().next_deadline();
        if deadline.is_some_and(|at_ms| at_ms <= self.now().monotonic_ms) {
            self.step(|coordinator, step| coordinator.tick(step));
        }
    }

    /// Does what is due, for ever.
    pub(crate) async fn run_timer(self: Arc<Self>) {
        loop {
            let deadline = self.coordinator.lock().next_deadline();
            let sleep = deadline.map_or(Duration::MAX, |at_ms| {
                let left_ms = at_ms.saturating_sub(self.now().monotonic_ms).max(0);
                Duration::from_millis(left_ms.unsigned_abs()).min(MAX_SLEEP)
            });
            tokio::select! {
                () = tokio::time::sleep(sleep) => {}
                () = self.earlier_deadline.notified() => {}
            }
            self.run_due();
        }
    }
}

pub(super) fn now(clock: &dyn Clock) -> Now {
    Now {
        monotonic_ms: millis(clock.monotonic()),
        wall_ms: clock.wall_ms(),
    }
}
