//! The APIs of the transaction coordinator.
pub(super) mod add_offsets_to_txn;
pub(super) mod add_partitions_to_txn;
pub(super) mod describe_transactions;
pub(super) mod end_txn;
pub(super) mod list_transactions;
pub(super) mod txn_offset_commit;
pub(super) mod write_txn_markers;

use std::sync::Arc;

use kafka_protocol::messages::ProducerId;
use tidemark_core::access::Operation;
use tidemark_protocol::error_code::ErrorCode;

use crate::broker::Broker;
use crate::registry::Call;
use crate::transactions::Transactions;
use crate::transactions::metadata::ProducerIdAndEpoch;

/// The first version of AddPartitionsToTxn, AddOffsetsToTxn and EndTxn that has PRODUCER_FENCED.
const FENCED_SINCE: i16 = 2;

/// The coordinator, if the client may do this with the id. A broker without one denies every id: that is the
/// one code which all clients take as final.
pub(super) fn coordinator<'a, S: Broker>(
    broker: &'a S,
    call: &Call,
    operation: Operation,
    id: &str,
) -> Result<&'a Arc<Transactions>, ErrorCode> {
    let transactions = broker
        .transactions()
        .ok_or(ErrorCode::TransactionalIdAuthorizationFailed)?;
    transactions.authorize(&call.permissions, operation, id)?;
    Ok(transactions)
}

/// The code for a client that may not know PRODUCER_FENCED (KIP-588).
pub(super) fn for_client(code: ErrorCode, knows_fenced: bool) -> ErrorCode {
    match code {
        ErrorCode::ProducerFenced if !knows_fenced => ErrorCode::InvalidProducerEpoch,
        code => code,
    }
}

fn error_number(call: &Call, result: Result<(), ErrorCode>) -> i16 {
    result.map_or_else(
        |code| for_client(code, call.version >= FENCED_SINCE).code(),
        |()| 0,
    )
}

fn producer(ProducerId(id): ProducerId, epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch { id, epoch }
}
