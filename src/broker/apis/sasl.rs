//! SaslHandshake (17) and SaslAuthenticate (36) outside of an authentication: errors, as in Kafka.
//!
//! During one the connection passes them to [`crate::authentication::sasl`] instead.
use std::sync::{Arc, LazyLock};

use kafka_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use tidemark_core::telemetry::logging::LineLimit;
use tidemark_protocol::error_code::ErrorCode;

use crate::apis::text;
use crate::broker::Broker;
use crate::registry::Call;

static MISDIRECTED: LazyLock<LineLimit> = LazyLock::new(LineLimit::default);

pub(super) async fn handshake<S: Broker>(
    broker: Arc<S>,
    call: Call,
    _request: SaslHandshakeRequest,
) -> SaslHandshakeResponse {
    if let Some(suppressed) = MISDIRECTED.pass(broker.clock().monotonic()) {
        tracing::warn!(host = %call.client.host, suppressed,
            "client requests SASL on a listener without it; check its port and security.protocol");
    }
    SaslHandshakeResponse::default().with_error_code(ErrorCode::IllegalSaslState.code())
}

pub(super) async fn authenticate<S: Broker>(
    _broker: Arc<S>,
    _call: Call,
    _request: SaslAuthenticateRequest,
) -> SaslAuthenticateResponse {
    SaslAuthenticateResponse::default()
        .with_error_code(ErrorCode::IllegalSaslState.code())
        .with_error_message(Some(text("no authentication is in progress")))
}
