//! Stopping in order: no new work, drain, flush and close every log, checkpoints, and last the marker of a
//! clean stop, which is written only if every log closed without an error.
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;

use parking_lot::Mutex;
use tidemark_log::fs::{checkpoints, names};
use tidemark_log::partition::PartitionLog;
use tidemark_log::threads;
use tokio_util::sync::CancellationToken;

use crate::{Engine, EngineError};

/// What runs, and has to end at a stop.
#[derive(Debug)]
pub(crate) struct Running {
    pub stop: CancellationToken,
    pub threads: Mutex<Vec<JoinHandle<()>>>,
    pub servers: Mutex<Vec<tokio::task::JoinHandle<()>>>,
}

impl Running {
    pub fn spawn(&self, what: &'static str, work: impl FnOnce() + Send + 'static) -> Result<(), EngineError> {
        let thread = std::thread::Builder::new().name(what.to_owned()).spawn(work);
        let thread = thread.map_err(|cause| EngineError::Thread { what, cause })?;
        self.threads.lock().push(thread);
        Ok(())
    }
}

/// How a stop has ended.
#[derive(Debug, Clone, Copy, Default)]
pub struct Stopped {
    /// The logs that could not be flushed and closed.
    pub failed_logs: usize,
}

pub(super) async fn in_order(engine: &Arc<Engine>) -> Stopped {
    if engine.topics.is_closed.swap(true, Ordering::AcqRel) {
        return Stopped::default();
    }
    engine.running.stop.cancel();
    engine.cleaner.state.stop();
    engine.groups.drain();
    let servers = std::mem::take(&mut *engine.running.servers.lock());
    for server in servers {
        let _ = server.await;
    }
    engine.housekeeping.stop.set();
    engine.flushes.stop.set();
    engine.guard.pending.close();
    engine.groups.shutdown().await;
    let engine = Arc::clone(engine);
    let closed = tokio::task::spawn_blocking(move || {
        let threads = std::mem::take(&mut *engine.running.threads.lock());
        for thread in threads {
            let _ = thread.join();
        }
        close(&engine)
    });
    closed
        .await
        .unwrap_or_else(|ended| std::panic::resume_unwind(ended.into_panic()))
}

fn close(engine: &Engine) -> Stopped {
    // A change that was under way is complete before the logs close.
    let _lock = engine.topics.lock.lock();
    engine.passes.trimmer.report_rest();
    let topics = engine.topics.catalog.snapshot();
    let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
    let are_online = partitions.all(Result::is_ok);
    let logs: Vec<&Arc<PartitionLog>> = topics
        .iter()
        .flat_map(|topic| topic.logs().map(|(_, log)| log))
        .collect();
    let failed_logs = close_all(&logs);
    engine.topics.checkpoints.write(&engine.topics.catalog);
    let has_epochs = engine.topics.store_leader_epochs();
    engine.clock_guard.store(&engine.topics.store);
    engine.topics.new_losses.store_changes();
    engine
        .state_check
        .advance(&engine.directory, &engine.topics.store);
    if are_online && failed_logs == 0 && has_epochs {
        let marker = engine.directory.logs().join(names::CLEAN_SHUTDOWN);
        match checkpoints::mark_clean_shutdown(engine.topics.opener.files.as_ref(), &marker) {
            Ok(()) => tracing::info!("clean stop"),
            Err(error) => {
                tracing::warn!(%error, "cannot write the clean shutdown marker; the next start recovers the logs")
            }
        }
    } else {
        tracing::warn!("the stop is not clean; the next start recovers the logs");
    }
    engine.events.store(&engine.health.now(), engine.health.volume());
    engine.topics.store.close();
    engine.directory.release();
    Stopped { failed_logs }
}

/// Closes these logs; returns how many have failed.
fn close_all(logs: &[&Arc<PartitionLog>]) -> usize {
    let is_closed = |log: &&Arc<PartitionLog>| match log.close() {
        Ok(()) => true,
        Err(error) => {
            tracing::warn!(topic = log.topic(), partition = log.partition(), %error, "cannot close the log");
            false
        }
    };
    let closed = threads::map(logs, threads::FOR_FSYNCS, is_closed);
    closed.into_iter().filter(|is_closed| !is_closed).count()
}
