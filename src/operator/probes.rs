//! `/healthz`, `/readyz` and `/metrics` of the operator, and `/engine/metrics`: those of its engine, whose
//! control API is not reachable from outside the pod.
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Router;
use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::IntoResponse;
use axum::routing::get;
use tidemark_core::telemetry::exposition::Exposition;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::metrics::OperatorMetrics;
use crate::backend::engine::ControlClient;

#[derive(Debug, Clone, Default)]
pub struct Readiness {
    ready: Arc<AtomicBool>,
}

impl Readiness {
    /// Topics have been listed, or this process is a standby.
    pub fn set_ready(&self, ready: bool) {
        self.ready.store(ready, Ordering::Relaxed);
    }

    pub fn is_ready(&self) -> bool {
        self.ready.load(Ordering::Relaxed)
    }
}

/// Serves until `stop`.
///
/// # Errors
/// Those of the listener.
pub async fn serve(
    listener: TcpListener,
    readiness: Readiness,
    metrics: OperatorMetrics,
    engine: Arc<ControlClient>,
    stop: CancellationToken,
) -> std::io::Result<()> {
    let ready = move || async move {
        if readiness.is_ready() {
            (StatusCode::OK, "ok\n")
        } else {
            (StatusCode::SERVICE_UNAVAILABLE, "not ready\n")
        }
    };
    let scrape = move |headers: HeaderMap| async move {
        let format = Exposition::accepted(&headers);
        ([(CONTENT_TYPE, format.media_type())], metrics.encode(format))
    };
    // Passed on as it comes: a large engine has more of it than an operator has memory.
    let scrape_engine = move |headers: HeaderMap| async move {
        let format = Exposition::accepted(&headers);
        match engine.stream("/metrics", format.media_type()).await {
            Ok(text) => ([(CONTENT_TYPE, format.media_type())], Body::new(text)).into_response(),
            Err(error) => (StatusCode::BAD_GATEWAY, format!("{error}\n")).into_response(),
        }
    };
    let router = Router::new()
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(ready))
        .route("/metrics", get(scrape))
        .route("/engine/metrics", get(scrape_engine));
    #[cfg(feature = "failpoints")]
    let router = router.route("/failpoints/{point}/{hits}", axum::routing::post(arm));
    axum::serve(listener, router)
        .with_graceful_shutdown(stop.cancelled_owned())
        .await
}

#[cfg(feature = "failpoints")]
async fn arm(axum::extract::Path((point, hits)): axum::extract::Path<(String, u32)>) -> StatusCode {
    if tidemark_core::telemetry::failpoints::arm(point, hits) {
        StatusCode::NO_CONTENT
    } else {
        StatusCode::BAD_REQUEST
    }
}
