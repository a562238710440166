//! The verification of transactional batches (KIP-890): each must belong to an ongoing transaction.
use tidemark_core::access::Operation;
use tidemark_log::partition::PartitionLog;
use tidemark_log::record::batch::BatchHeader;
use tidemark_protocol::error_code::ErrorCode;

use super::locked_id::LockedId;
use super::metadata::ProducerIdAndEpoch;
use crate::api_error::ApiError;
use crate::broker::{Broker, ServedTopic};
use crate::registry::Call;

/// The first version of Produce whose clients know TRANSACTION_ABORTABLE.
const ABORTABLE_SINCE: i16 = 11;
/// The first version of Produce whose clients retry after CONCURRENT_TRANSACTIONS.
const CONCURRENT_SINCE: i16 = 12;

/// The transaction of one Produce request. It cannot end while this is held, which is until the batches are
/// durable.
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

    /// There is one copy of a record. Without a flush, a power loss could keep the offsets of a transaction and
    /// lose its records.
    pub fn needs_flush(&self) -> bool {
        self.locked.is_some()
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
        let producer = ProducerIdAndEpoch {
            id: header.producer_id,
            epoch: header.producer_epoch,
        };
        let metadata = locked.as_ref().map_err(|code| *code).and_then(LockedId::known);
        let verified =
            metadata.and_then(|metadata| metadata.verify_partition(producer, topic.id, log.partition()));
        verified.map_err(|code| self.error(code, producer))?;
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
                if self.version >= CONCURRENT_SINCE {
                    code
                } else {
                    ErrorCode::NotEnoughReplicas
                },
                "The previous transaction is being completed.",
            ),
            _ => ApiError::new(
                code,
                format!("Producer {id} does not have this transactional id."),
            ),
        }
    }
}

async fn lock<S: Broker>(broker: &S, call: &Call, id: &str) -> Result<LockedId, ErrorCode> {
    let transactions = broker
        .transactions()
        .ok_or(ErrorCode::TransactionalIdAuthorizationFailed)?;
    transactions.authorize(&call.permissions, Operation::Write, id)?;
    transactions.lock(id).await
}
