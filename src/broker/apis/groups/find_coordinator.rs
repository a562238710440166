//! FindCoordinator (10): the broker that coordinates a group or a transactional id. There is one broker.
use std::sync::Arc;

use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::{BrokerId, FindCoordinatorRequest, FindCoordinatorResponse};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::access::Operation;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::apis::{text, transactions};
use crate::broker::{Broker, Endpoint};
use crate::registry::Call;

/// The first version that asks for several keys at once.
const BATCHED_SINCE: i16 = 4;
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: FindCoordinatorRequest,
) -> FindCoordinatorResponse {
    let endpoint = broker.advertised();
    let answer = |key: StrBytes| {
        let rejection = check(&*broker, &call, request.key_type, &key).err();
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

fn check<S: Broker>(broker: &S, call: &Call, key_type: i8, key: &str) -> Result<(), ApiError> {
    let allowed = match key_type {
        GROUP => call.check_group(&**broker.groups(), Operation::Describe, key),
        TRANSACTION => transactions::coordinator(broker, call, Operation::Describe, key).map(drop),
        other => {
            let message =
                format!("Coordinator key type {other} is not known; 0 is a group, and 1 a transactional id.");
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
    };
    allowed.map_err(ApiError::denied)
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
