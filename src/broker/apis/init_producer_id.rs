//! InitProducerId (22). An idempotent producer gets a new id at epoch 0 every time, whatever it had before; a
//! transactional one gets the next epoch of its transactional id, which fences the earlier ones.
use std::sync::Arc;

use kafka_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse, ProducerId};
use tidemark_core::access::Operation;
use tidemark_protocol::error_code::ErrorCode;

use super::transactions::{coordinator, for_client};
use crate::broker::Broker;
use crate::registry::Call;
use crate::transactions::metadata::ProducerIdAndEpoch;

/// The first version that has PRODUCER_FENCED.
const FENCED_SINCE: i16 = 4;

pub(super) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: InitProducerIdRequest,
) -> InitProducerIdResponse {
    match initialize(&*broker, &call, &request).await {
        Ok(producer) => InitProducerIdResponse::default()
            .with_producer_id(ProducerId(producer.id))
            .with_producer_epoch(producer.epoch),
        Err(code) => InitProducerIdResponse::default()
            .with_error_code(for_client(code, call.version >= FENCED_SINCE).code())
            .with_producer_id(ProducerId(-1))
            .with_producer_epoch(-1),
    }
}

async fn initialize<S: Broker>(
    broker: &S,
    call: &Call,
    request: &InitProducerIdRequest,
) -> Result<ProducerIdAndEpoch, ErrorCode> {
    let Some(id) = &request.transactional_id else {
        call.permissions.check_idempotent_write()?;
        let id = broker.next_producer_id().await.map_err(|error| error.code)?;
        return Ok(ProducerIdAndEpoch { id, epoch: 0 });
    };
    let transactions = coordinator(broker, call, Operation::Write, id)?;
    let expected = match (request.producer_id.0, request.producer_epoch) {
        (-1, -1) => None,
        (-1, _) | (_, -1) => return Err(ErrorCode::InvalidRequest),
        (id, epoch) => Some(ProducerIdAndEpoch { id, epoch }),
    };
    transactions
        .init_producer(
            id,
            request.transaction_timeout_ms,
            expected,
            call.client.creator(),
        )
        .await
}
