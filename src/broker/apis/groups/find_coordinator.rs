//! FindCoordinator (10): the broker that coordinates a group.
//!
//! There is one broker. It coordinates groups. For transactions the error is final and has a message; a
//! retriable one would make the client retry for ever.
use std::sync::Arc;

use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::{BrokerId, FindCoordinatorRequest, FindCoordinatorResponse};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::access::Operation;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::apis::text;
use crate::broker::{Broker, Endpoint};
use crate::registry::Call;

/// The first version that asks for several keys at once.
const BATCHED_SINCE: i16 = 4;
const NO_TRANSACTIONS: &str =
    "Transactions are not supported: a producer must not set transactional.id here.";
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: FindCoordinatorRequest,
) -> FindCoordinatorResponse {
    let endpoint = broker.advertised();
    let answer = |key: StrBytes| {
        let denied = || {
            call.check_group(&**broker.groups(), Operation::Describe, &key)
                .err()
                .map(ApiError::denied)
        };
        let rejection = rejection(request.key_type, call.version).or_else(denied);
        answer(key, &rejection, broker.node_id(), &endpoint)
    };
    let response = FindCoordinatorResponse::default();
    if call.version >= BATCHED_SINCE {
        let answers = request.coordinator_keys.into_iter().map(answer);
        return response.with_coordinators(answers.collect());
    }
    let answer = answer(request.key);
    let response = response
        .with_error_code(answer.error_code)
        .with_node_id(answer.node_id)
        .with_host(answer.host)
        .with_port(answer.port);
    if call.version >= 1 {
        response.with_error_message(answer.error_message)
    } else {
        response
    }
}

/// INVALID_REQUEST is final for clients of today, which show its message. librdkafka asks in an older
/// version, shows no message, and would try for ever after any code but one that denies the id.
fn rejection(key_type: i8, version: i16) -> Option<ApiError> {
    match key_type {
        GROUP => None,
        TRANSACTION if version < BATCHED_SINCE => Some(ApiError::new(
            ErrorCode::TransactionalIdAuthorizationFailed,
            NO_TRANSACTIONS,
        )),
        TRANSACTION => Some(ApiError::new(ErrorCode::InvalidRequest, NO_TRANSACTIONS)),
        other => Some(ApiError::new(
            ErrorCode::InvalidRequest,
            format!("Coordinator key type {other} is not known; 0 asks for the coordinator of a group."),
        )),
    }
}

fn answer(key: StrBytes, rejection: &Option<ApiError>, node_id: i32, endpoint: &Endpoint) -> Coordinator {
    let coordinator = Coordinator::default().with_key(key);
    match rejection {
        Some(error) => coordinator
            .with_node_id(BrokerId(-1))
            .with_port(-1)
            .with_error_code(error.code.code())
            .with_error_message(Some(text(error.message.as_str()))),
        None => coordinator
            .with_node_id(BrokerId(node_id))
            .with_host(text(endpoint.host.as_str()))
            .with_port(i32::from(endpoint.port)),
    }
}
