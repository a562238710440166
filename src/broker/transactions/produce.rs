//! The verification of transactional batches (KIP-890): each must belong to an ongoing transaction. At
//! `transaction.version` 2 the request itself adds its partitions to that.
use std::sync::Arc;

use tidemark_core::access::Operation;
use tidemark_core::newtypes::TopicRef;
use tidemark_log::flush::Flush;
use tidemark_log::partition::PartitionLog;
use tidemark_log::record::batch::BatchHeader;
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use super::NOT_DURABLE;
use super::locked_id::LockedId;
use super::metadata::{Addition, ProducerIdAndEpoch, TransactionPartitions};
use crate::api_error::ApiError;
use crate::broker::{Broker, ServedTopic};
use crate::registry::Call;

/// The first version of Produce whose clients know TRANSACTION_ABORTABLE.
const ABORTABLE_SINCE: i16 = 11;
/// The first version of Produce at `transaction.version` 2. Its clients retry after CONCURRENT_TRANSACTIONS.
const ADDS_PARTITIONS_SINCE: i16 = 12;

/// The transaction of one Produce request. It cannot end while this is held.
#[derive(Debug)]
pub(crate) struct TransactionalProduce {
    version: i16,
    /// `None` for a request without a transactional id.
    locked: Option<Result<LockedId, ErrorCode>>,
}

impl TransactionalProduce {
    pub async fn begin<S: Broker>(broker: &S, call: &Call, id: Option<&str>) -> Self {
        let locked = match id {
            // Boxed, so that other requests do not pay for the size of this future.
            Some(id) => Some(Box::pin(lock(broker, call, id)).await),
            None => None,
        };
        Self {
            version: call.version,
            locked,
        }
    }

    /// Whether [`Self::add_partitions`] has to come before the first batch.
    pub fn adds_partitions(&self) -> bool {
        self.version >= ADDS_PARTITIONS_SINCE && matches!(self.locked, Some(Ok(_)))
    }

    /// What AddPartitionsToTxn checks beyond the right to write the topic, where this request takes its place.
    pub fn authorize(&self, call: &Call, topic: &ServedTopic) -> Result<(), ErrorCode> {
        match &self.locked {
            Some(Ok(locked)) if self.adds_partitions() => {
                call.permissions
                    .check_writer(Operation::Write, &locked.id, TopicRef(&topic.name))
            }
            _ => Ok(()),
        }
    }

    /// Adds the partitions of these batches with one write to the store. If that fails, so does each of them.
    pub async fn add_partitions(&mut self, batches: Vec<(Uuid, i32, BatchHeader)>) {
        let Some(producer) = batches.first().map(|(.., header)| producer_of(header)) else {
            return;
        };
        let mut partitions = TransactionPartitions::new();
        for (topic, index, header) in &batches {
            if producer_of(header) == producer {
                partitions.entry(*topic).or_default().insert(*index);
            }
        }
        let addition = Addition {
            producer,
            partitions: &partitions,
            group: None,
            connection: 0,
        };
        self.locked = match self.locked.take() {
            Some(Ok(locked)) => Some(Arc::clone(&locked.transactions).add_to(locked, &addition).await),
            other => other,
        };
    }

    /// There is one copy of a record. Without a flush, a power loss could keep the offsets of a transaction and
    /// lose its records.
    pub fn needs_flush(&self) -> bool {
        self.locked.is_some()
    }

    /// Keeps the transaction, if there is one, from ending before this flush has.
    pub fn end_after(&mut self, flush: impl FnOnce() -> Flush) {
        if let Some(Ok(locked)) = &mut self.locked {
            locked.add_flush(flush());
        }
    }

    /// The error for a topic that is denied with `code`. As in Kafka, a denied transactional id comes first.
    pub fn denial(&self, code: ErrorCode) -> ApiError {
        match &self.locked {
            Some(Err(first @ ErrorCode::TransactionalIdAuthorizationFailed)) => ApiError::denied(*first),
            _ => ApiError::denied(code),
        }
    }

    /// Lets the log take a transactional batch with this header.
    pub fn admit(
        &self,
        topic: &ServedTopic,
        log: &PartitionLog,
        header: &BatchHeader,
    ) -> Result<(), ApiError> {
        let Some(locked) = &self.locked else {
            let message = "The batch is transactional, and the request has no transactional id.";
            return Err(ApiError::new(
                ErrorCode::TransactionalIdAuthorizationFailed,
                message,
            ));
        };
        let producer = producer_of(header);
        let metadata = locked.as_ref().map_err(|code| *code).and_then(LockedId::known);
        let verified =
            metadata.and_then(|metadata| metadata.verify_partition(producer, topic.id, log.partition()));
        verified.map_err(|code| self.error(code, producer))?;
        // Each epoch begins at 0. A later batch must not overtake a first one that is being retried.
        if self.version >= ADDS_PARTITIONS_SINCE
            && header.base_sequence != 0
            && !log.with_producers(|states| states.producers().contains_key(&producer.id))
        {
            let message = format!(
                "The first batch of producer {} has sequence {}; it must be 0.",
                producer.id, header.base_sequence
            );
            return Err(ApiError::new(ErrorCode::OutOfOrderSequenceNumber, message));
        }
        log.admit_transaction(producer.id);
        Ok(())
    }

    /// The codes are those of Kafka's `AddPartitionsToTxnManager` and `ReplicaManager`.
    fn error(&self, code: ErrorCode, ProducerIdAndEpoch { id, epoch }: ProducerIdAndEpoch) -> ApiError {
        match code {
            ErrorCode::TransactionalIdAuthorizationFailed => ApiError::denied(code),
            ErrorCode::ProducerFenced => ApiError::new(
                ErrorCode::InvalidProducerEpoch,
                format!(
                    "Epoch {epoch} of producer {id} is fenced: its transaction timed out, or another producer has its transactional id."
                ),
            ),
            ErrorCode::InvalidTxnState => ApiError::new(
                if self.version >= ABORTABLE_SINCE {
                    ErrorCode::TransactionAbortable
                } else {
                    code
                },
                "The partition was not added to an ongoing transaction.",
            ),
            ErrorCode::ConcurrentTransactions => ApiError::new(
                if self.version >= ADDS_PARTITIONS_SINCE {
                    code
                } else {
                    ErrorCode::NotEnoughReplicas
                },
                "The previous transaction is being completed.",
            ),
            NOT_DURABLE => ApiError::new(
                ErrorCode::NotEnoughReplicas,
                "The partition cannot be added to the transaction now, because the state store fails.",
            ),
            ErrorCode::PolicyViolation => ApiError::new(
                code,
                "The transaction exceeds this client's share of the memory for transactional ids; use fewer \
                 ids or partitions, or raise --memory.",
            ),
            _ => ApiError::new(
                code,
                format!("Producer {id} does not have this transactional id."),
            ),
        }
    }
}

fn producer_of(header: &BatchHeader) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch {
        id: header.producer_id,
        epoch: header.producer_epoch,
    }
}

async fn lock<S: Broker>(broker: &S, call: &Call, id: &str) -> Result<LockedId, ErrorCode> {
    let transactions = broker
        .transactions()
        .ok_or(ErrorCode::TransactionalIdAuthorizationFailed)?;
    transactions.authorize(&call.permissions, Operation::Write, id)?;
    transactions.lock(id).await
}
