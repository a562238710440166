//! InitProducerId (22) for idempotent producers: a new id at epoch 0 every time, whatever the producer had
//! before.
//!
//! For transactions the error has the one code that every client takes as final, so that the producer fails
//! instead of retrying.
use std::sync::{Arc, LazyLock};

use kafka_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse, ProducerId};
use tidemark_core::telemetry::logging::LineLimit;
use tidemark_core::telemetry::text;
use tidemark_protocol::error_code::ErrorCode;

use crate::broker::Broker;
use crate::registry::Call;

pub(super) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: InitProducerIdRequest,
) -> InitProducerIdResponse {
    let rejected = |code: ErrorCode| {
        InitProducerIdResponse::default()
            .with_error_code(code.code())
            .with_producer_id(ProducerId(-1))
            .with_producer_epoch(-1)
    };
    if let Some(id) = request.transactional_id {
        static LINES: LazyLock<LineLimit> = LazyLock::new(LineLimit::default);
        if let Some(suppressed) = LINES.pass(broker.clock().monotonic()) {
            let (transactional_id, client) = (text::name(&id), text::name(&call.client.id));
            tracing::warn!(%transactional_id, %client, suppressed,
                "transactions are not supported by this server; the producer is rejected");
        }
        return rejected(ErrorCode::TransactionalIdAuthorizationFailed);
    }
    if let Err(code) = call.permissions.check_idempotent_write() {
        return rejected(code);
    }
    match broker.next_producer_id().await {
        Ok(id) => InitProducerIdResponse::default()
            .with_producer_id(ProducerId(id))
            .with_producer_epoch(0),
        Err(error) => rejected(error.code),
    }
}
