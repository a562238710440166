//! Writes the coordinator's records in order, many in one transaction.
//!
//! One transaction is written at a time. Records that come meanwhile go into the next one together, so all
//! who wait share the cost of a flush. A position can be read only once it is durable.
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tidemark_core::contract::ReaderKind;
use tidemark_core::newtypes::TopicRef;
use tidemark_core::retention::has_throwaway_name;
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::telemetry::logging::LineLimit;
use tidemark_log::store::Store;
use tidemark_net::principal::Principal;
use tokio::sync::{mpsc, oneshot};

use crate::groups::codec;
use crate::groups::commit_lock::CommitLock;
use crate::groups::coordinator::Coordinator;
use crate::groups::pending_offsets::PendingOffsetRecord;
use crate::groups::pending_responses::PendingResponses;
use crate::groups::ports::ReaderListener;
use crate::groups::record::CoordinatorRecord;
use crate::groups::step::{DelayedResponse, Token};

/// The most records of one transaction, which limits how long it takes.
const MAX_RECORDS: usize = 8_192;

/// The records of one step, and what is sent once they are durable.
#[derive(Debug)]
pub(super) struct PendingWrite {
    pub principal: Option<Principal>,
    pub records: Vec<CoordinatorRecord>,
    pub pending_offsets: Vec<PendingOffsetRecord>,
    pub responses: Vec<(Token, DelayedResponse)>,
    pub changed: BTreeSet<(Arc<str>, Arc<str>)>,
    /// Gets whether the records are durable.
    pub done: oneshot::Sender<bool>,
}

/// Writes records and applies them to the coordinator.
pub(super) struct PositionWriter {
    pub store: Store,
    pub commit_lock: Arc<CommitLock>,
    pub coordinator: Arc<Mutex<Coordinator>>,
    pub responses: Arc<PendingResponses>,
    pub listener: Arc<OnceLock<Arc<dyn ReaderListener>>>,
    pub clock: Arc<dyn Clock>,
    pub lines: LineLimit,
}

impl PositionWriter {
    /// Runs until the sender of `writes` is dropped.
    pub async fn run(self, mut writes: mpsc::UnboundedReceiver<PendingWrite>) {
        while let Some(first) = writes.recv().await {
            let mut count = first.records.len() + first.pending_offsets.len();
            let mut batch = vec![first];
            while count < MAX_RECORDS
                && let Ok(write) = writes.try_recv()
            {
                count += write.records.len() + write.pending_offsets.len();
                batch.push(write);
            }
            let succeeded = self.write(&batch).await;
            if succeeded {
                batch.iter().for_each(|write| self.report_principal(write));
            }

            for write in self.apply(batch, succeeded).await {
                self.finish(write, succeeded);
            }
        }
    }

    async fn write(&self, batch: &[PendingWrite]) -> bool {
        let records = batch.iter().flat_map(|write| &write.records);
        let result = match codec::batch(records) {
            Ok(mut mutations) => {
                let pending_offsets = batch.iter().flat_map(|write| &write.pending_offsets);
                pending_offsets.for_each(|record| record.add_to(&mut mutations));
                self.store
                    .write(mutations)
                    .await
                    .map_err(|error| error.to_string())
            }
            Err(error) => Err(error.to_string()),
        };
        if let Err(error) = &result
            && let Some(suppressed) = self.lines.pass(self.clock.monotonic())
        {
            tracing::error!(
                error,
                suppressed,
                "cannot write committed offsets and group metadata"
            );
        }
        result.is_ok()
    }

    /// Before the records take effect, because any check after that may release a pending change.
    fn report_principal(&self, write: &PendingWrite) {
        let (Some(listener), Some(principal)) = (self.listener.get(), &write.principal) else {
            return;
        };
        let moved = write.records.iter().filter_map(|record| match record {
            CoordinatorRecord::Commit { key, .. }
            | CoordinatorRecord::RemoveCommit { key, .. }
            | CoordinatorRecord::RemoveFormer { key } => Some((&key.topic, &key.group)),
            CoordinatorRecord::Interest { group, topic, .. } => Some((topic, group)),
            CoordinatorRecord::Group { .. } | CoordinatorRecord::RemoveGroup { .. } => None,
        });
        for (topic, group) in moved.chain(write.changed.iter().map(|(topic, group)| (topic, group))) {
            listener.moving(TopicRef(topic), group, principal);
        }
    }

    /// Applies the records while no change of settings holds the commit lock. Such a change waits for the
    /// disk, so waiting for it happens on a blocking thread.
    async fn apply(&self, batch: Vec<PendingWrite>, succeeded: bool) -> Vec<PendingWrite> {
        let apply = move |coordinator: &Mutex<Coordinator>, batch: &[PendingWrite]| {
            let mut coordinator = coordinator.lock();
            for write in batch {
                coordinator.written(&write.records, succeeded);
                if succeeded {
                    coordinator.pending_records_written(&write.pending_offsets);
                }
            }
        };
        if let Some(_commit_lock) = self.commit_lock.try_shared() {
            apply(&self.coordinator, &batch);
            return batch;
        }
        let (commit_lock, coordinator) = (Arc::clone(&self.commit_lock), Arc::clone(&self.coordinator));
        let applied = tokio::task::spawn_blocking(move || {
            let _commit_lock = commit_lock.shared();
            apply(&coordinator, &batch);
            batch
        });
        applied.await.unwrap_or_else(|error| {
            tracing::error!(%error, "cannot apply stored offsets and group metadata; they take effect at the next start");
            Vec::new()
        })
    }

    fn finish(&self, write: PendingWrite, succeeded: bool) {
        self.responses.send(write.responses);
        // The client may have disconnected.
        let _ = write.done.send(succeeded);
        let Some(listener) = self.listener.get() else {
            return;
        };
        let kind = ReaderKind::Group;
        for record in write.records.iter().filter(|_| succeeded) {
            match record {
                CoordinatorRecord::Commit { key, value } => {
                    listener.moved(
                        TopicRef(&key.topic),
                        kind,
                        &key.group,
                        key.partition,
                        value.offset,
                    );
                }
                CoordinatorRecord::RemoveCommit { key, .. } | CoordinatorRecord::RemoveFormer { key } => {
                    listener.changed(TopicRef(&key.topic), kind, &key.group);
                }
                CoordinatorRecord::Interest {
                    group,
                    topic,
                    interest,
                } if interest.is_none() || has_throwaway_name(kind, group) => {
                    listener.changed(TopicRef(topic), kind, group)
                }
                CoordinatorRecord::Interest { .. }
                | CoordinatorRecord::Group { .. }
                | CoordinatorRecord::RemoveGroup { .. } => {}
            }
        }
        for (topic, group) in &write.changed {
            listener.changed(TopicRef(topic), kind, group);
        }
    }
}
