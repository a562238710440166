//! From a Prepare state to a Complete one: a marker in each partition, then the pending offsets.
use std::sync::Arc;

use futures::StreamExt;
use tidemark_core::failpoints::fail_point;
use tidemark_log::partition::transactions::TransactionEnd;
use tidemark_log::phase::Phase;
use tidemark_log::record::records::EndTxnMarker;
use tidemark_net::principal::Principal;
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use super::Transactions;
use super::locked_id::LockedId;
use super::metadata::{ProducerIdAndEpoch, TransactionMetadata, TransactionState};
use crate::partition::Partition;

/// Partitions of one transaction that wait for the disk at the same time, each on a thread.
const MAX_CONCURRENT_MARKERS: usize = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CompletionAttempt {
    First,
    /// After a failure or a restart: some markers may be there.
    Repeated,
}

/// The label `result` of `tidemark_transactions_completed_total`.
pub(super) const fn result_name(commit: bool) -> &'static str {
    if commit { "commit" } else { "abort" }
}

impl Transactions {
    /// Completes a prepared transaction. It stays prepared if the storage fails.
    pub(super) async fn complete(
        &self,
        locked: &mut LockedId,
        attempt: CompletionAttempt,
        principal: Option<Principal>,
    ) {
        let Some(prepared) = locked
            .metadata
            .clone()
            .filter(|metadata| metadata.state.is_prepared())
        else {
            return;
        };
        let commit = prepared.state == TransactionState::PrepareCommit;
        let failed = |why: &str| self.report(&locked.id, "cannot complete a transaction yet", why);
        if let Err(why) = self.write_markers(&prepared, commit, attempt).await {
            return failed(&why);
        }
        fail_point("transactions::markers-written");
        if !prepared.groups.is_empty() {
            let ended = self
                .groups
                .end_pending_offsets(prepared.producer.id, commit, principal);
            if !ended.wait().await {
                return failed("its offsets cannot be stored");
            }
        }
        fail_point("transactions::offsets-written");
        locked.set_unstored(prepared.completed(self.clock.wall_ms()));
        self.metrics.transactions_completed(result_name(commit), 1);
    }

    /// A partition that fails does not keep the others from getting theirs.
    async fn write_markers(
        &self,
        prepared: &TransactionMetadata,
        commit: bool,
        attempt: CompletionAttempt,
    ) -> Result<(), String> {
        let end = TransactionEnd {
            producer_id: prepared.producer.id,
            producer_epoch: prepared.producer.epoch,
            marker: EndTxnMarker {
                aborted: !commit,
                coordinator_epoch: 0,
            },
            only_if_open: attempt == CompletionAttempt::Repeated,
        };
        let mut markers = Vec::new();
        for (topic, indexes) in &prepared.partitions {
            markers.extend(indexes.iter().map(|index| self.write_marker(*topic, *index, end)));
        }
        let markers = futures::stream::iter(markers).buffer_unordered(MAX_CONCURRENT_MARKERS);
        markers.collect::<Vec<_>>().await.into_iter().collect()
    }

    /// A deleted topic needs none.
    async fn write_marker(&self, topic_id: Uuid, index: i32, end: TransactionEnd) -> Result<(), String> {
        let Some(topic) = self.host.topic(topic_id) else {
            return Ok(());
        };
        let Some(partition) = topic.partition(index) else {
            return Ok(());
        };
        let written = self.end_in(partition, end).await;
        // A log that is being replaced by a reopened one counts as deleted too, and has lost its marker.
        let is_retired = partition.log().is_some_and(|log| log.phase() == Phase::Deleted);
        match written {
            Ok(()) if !is_retired => Ok(()),
            _ if self.host.topic(topic_id).is_none() => Ok(()),
            Ok(()) => Err(format!("{}-{index} is being opened again", topic.name)),
            Err(why) => Err(format!("{}-{index}: {why}", topic.name)),
        }
    }

    /// WriteTxnMarkers: aborts a transaction that a log has open and the coordinator does not know, as in a
    /// directory from Kafka. Where there is none, nothing is written.
    pub(crate) async fn abort_orphan(
        self: &Arc<Self>,
        producer: ProducerIdAndEpoch,
        coordinator_epoch: i32,
        topic: Uuid,
        partition: &Arc<Partition>,
    ) -> Result<(), ErrorCode> {
        let owner = self.table.lock().iter().find_map(|(id, entry)| {
            (entry.metadata.as_ref()?.producer.id == producer.id).then(|| Arc::clone(id))
        });
        let locked = match owner {
            Some(id) => LockedId::acquire(self, &id).await,
            None => None,
        };
        let metadata = locked.as_ref().and_then(|locked| locked.metadata.as_ref());
        if metadata.is_some_and(|metadata| metadata.has_partition(topic, partition.index())) {
            // The producer could still commit the rest of it.
            return Err(ErrorCode::InvalidTxnState);
        }
        let log = partition.log().ok_or(ErrorCode::KafkaStorageError)?;
        log.with_producers(|states| match states.producers().get(&producer.id) {
            Some(known) if producer.epoch < known.epoch => Err(ErrorCode::InvalidProducerEpoch),
            Some(known) if coordinator_epoch < known.coordinator_epoch => {
                Err(ErrorCode::TransactionCoordinatorFenced)
            }
            _ => Ok(()),
        })?;
        let end = TransactionEnd {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            marker: EndTxnMarker {
                aborted: true,
                coordinator_epoch,
            },
            only_if_open: true,
        };
        let (transactions, partition) = (Arc::clone(self), Arc::clone(partition));
        super::detached(async move {
            let _locked = locked;
            transactions
                .end_in(&partition, end)
                .await
                .map_err(|_| ErrorCode::KafkaStorageError)
        })
        .await
    }

    async fn end_in(&self, partition: &Partition, end: TransactionEnd) -> Result<(), String> {
        let (log, leader_epoch) = (Arc::clone(partition.online_log()?), partition.leader_epoch());
        let _permit = self.marker_threads.acquire().await;
        match tokio::task::spawn_blocking(move || log.end_transaction(&end, leader_epoch)).await {
            Ok(ended) => ended.map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        }
    }
}
