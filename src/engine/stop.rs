//! Stopping in order: no new work, drain, flush and close every log, checkpoints, and last the marker of a clean stop, which is written only if
//! every log closed without an error.
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use crate::engine::{Engine, threads};
use crate::log::checkpoints;
use crate::log::names;
use crate::log::partition::PartitionLog;

/// What runs, and has to end at a stop.
#[derive(Debug)]
pub(crate) struct Running {
    pub stop: CancellationToken,
    pub threads: Mutex<Vec<JoinHandle<()>>>,
    pub servers: Mutex<Vec<tokio::task::JoinHandle<()>>>,
}

impl Engine {
    /// Stops: drains, flushes, writes the marker of a clean stop. A second call does nothing and waits for nothing.
    pub async fn shutdown(self: &Arc<Self>) {
        if self.topics.is_closed.swap(true, Ordering::AcqRel) {
            return;
        }
        self.running.stop.cancel();
        self.groups.drain();
        let servers = std::mem::take(&mut *self.running.servers.lock());
        for server in servers {
            let _ = server.await;
        }
        self.housekeeping.stop.set();
        self.guard.pending.close();
        self.groups.shutdown().await;
        let engine = Arc::clone(self);
        let closed = tokio::task::spawn_blocking(move || {
            let threads = std::mem::take(&mut *engine.running.threads.lock());
            for thread in threads {
                let _ = thread.join();
            }
            engine.close();
        });
        let _ = closed.await;
    }

    fn close(&self) {
        // A change that was under way is complete before the logs close.
        let _lock = self.topics.lock.lock();
        let topics = self.topics.catalog.snapshot();
        let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
        let are_online = partitions.all(Result::is_ok);
        let logs: Vec<&Arc<PartitionLog>> = topics
            .iter()
            .flat_map(|topic| topic.logs().map(|(_, log)| log))
            .collect();
        let are_closed = close_all(&logs);
        self.topics.checkpoints.write(&self.topics.catalog);
        let has_epochs = self.topics.store_leader_epochs();
        self.clock_guard.store(&self.topics.store);
        self.state_check.advance(&self.directory, &self.topics.store);
        if are_online && are_closed && has_epochs {
            let marker = self.directory.logs().join(names::CLEAN_SHUTDOWN);
            match checkpoints::mark_clean_shutdown(self.topics.opener.files.as_ref(), &marker) {
                Ok(()) => tracing::info!("clean stop"),
                Err(error) => {
                    tracing::warn!(%error, "cannot write the clean shutdown marker; the next start recovers the logs")
                }
            }
        }
        self.events.store(&self.health.now(), self.health.volume());
        self.topics.store.close();
        self.directory.release();
    }
}

/// Closes these logs; answers whether each one closed without an error.
fn close_all(logs: &[&Arc<PartitionLog>]) -> bool {
    let is_closed = |log: &&Arc<PartitionLog>| match log.close() {
        Ok(()) => true,
        Err(error) => {
            tracing::warn!(topic = log.topic(), partition = log.partition(), %error, "cannot close the log");
            false
        }
    };
    let closed = threads::map(logs, threads::FOR_FSYNCS, is_closed);
    closed.into_iter().all(|is_closed| is_closed)
}
