//! Partitions whose storage has failed are opened again, as after a crash, once the disk takes a flush.
use std::sync::Arc;

use tidemark_broker::partition::OpenRetry;
use tidemark_log::phase::Phase;
use tidemark_log::threads;
use uuid::Uuid;

use crate::topics::catalog::TopicState;
use crate::topics::losses;
use crate::topics::partitions::{OpenedLog, Term, is_transient, offline_log};
use crate::topics::record::TopicRecord;
use crate::topics::registry::TopicRegistry;

/// Why a partition takes no writes, if that may pass.
fn failure(partition: &OpenedLog) -> Option<String> {
    match partition {
        Ok(log) => match log.phase() {
            Phase::Poisoned(cause) => Some(cause),
            Phase::Open | Phase::Closed | Phase::Deleted => None,
        },
        Err(offline) => offline.log.retry.as_ref().map(|_| offline.log.reason.to_string()),
    }
}

fn has_failed(partition: &OpenedLog) -> bool {
    failure(partition).is_some()
}

/// What has failed first of the store and the partitions, for a cause that may pass.
pub(crate) fn first_failure(registry: &TopicRegistry) -> Option<String> {
    let of_store = registry.store.failure().map(|error| error.to_string());
    of_store.or_else(|| {
        let topics = registry.catalog.snapshot();
        topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .find_map(failure)
    })
}

/// Opens the store and the partitions again that have failed; returns the topics that changed.
pub(crate) fn reopen_failed(registry: &TopicRegistry) -> Vec<Arc<TopicState>> {
    registry.store.retry();
    let topics = registry.catalog.snapshot();
    topics
        .iter()
        .filter(|topic| topic.partitions.iter().any(has_failed))
        .filter_map(|topic| reopen(registry, topic.record.id))
        .collect()
}

/// Returns the new state of the topic, if it changed.
fn reopen(registry: &TopicRegistry, id: Uuid) -> Option<Arc<TopicState>> {
    let _lock = registry.lock().ok()?;
    let topic = registry.catalog.by_id(id)?;
    let record = &topic.record;
    let mut partitions = topic.partitions.clone();
    let failed = Vec::from_iter(
        (0..)
            .zip(&topic.partitions)
            .filter(|(_, state)| has_failed(state)),
    );
    let reopened = threads::map(&failed, threads::FOR_FSYNCS, |(partition, state)| {
        Some((*partition, reopen_partition(registry, record, *partition, state)?))
    });
    let mut term = None;
    for (partition, state) in reopened.into_iter().flatten() {
        term = match state.is_ok() {
            true => Some(Term::Begins),
            false => term.or(Some(Term::Continues)),
        };
        partitions[partition.unsigned_abs() as usize] = state;
    }
    let state = registry.opener.topic(record.clone(), partitions, term?);
    // Partitions that return one by one raise the epoch by more than a start after a crash would.
    if let Err(error) = registry.store_record(&state.record) {
        tracing::warn!(topic = record.name, %error, "cannot store the leader epoch");
    }
    // Recovery may have cut the log. Marked before it can grow again, and afterwards for a commit that
    // was compared with the old end meanwhile.
    drop(registry.groups.mark_beyond_end(&state));
    let state = Arc::new(state);
    registry.catalog.put(Arc::clone(&state));
    drop(registry.groups.mark_beyond_end(&*state));
    Some(state)
}

/// Returns the new state of a partition that has failed, if it changed.
fn reopen_partition(
    registry: &TopicRegistry,
    record: &TopicRecord,
    partition: i32,
    state: &OpenedLog,
) -> Option<OpenedLog> {
    let retry = match state {
        Err(offline) => offline.log.retry.clone()?,
        Ok(log) => {
            // Its readers are served for as long as the disk fails.
            log.probe_disk().ok()?;
            log.retire();
            OpenRetry::Recover {
                directory: log.directory().to_path_buf(),
                recovery_point: log.recovery_point(),
                former_end: log.high_watermark(),
            }
        }
    };
    match registry.opener.retry(record, partition, &retry) {
        Ok(log) => {
            if log.phase() == Phase::Open {
                tracing::info!(
                    topic = record.name,
                    partition,
                    "partition reopened after a storage failure"
                );
            }
            if let OpenRetry::Recover { former_end, .. } = retry {
                losses::skip_lost_offsets_of(registry, record, &log, former_end);
            }
            Some(Ok(log))
        }
        Err(error) if is_transient(&error) && state.is_err() => None,
        Err(error) => Some(Err(offline_log(&record.name, partition, &error, Some(retry)))),
    }
}
