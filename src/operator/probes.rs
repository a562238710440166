//! `/healthz`, `/readyz` and `/metrics` of the operator, and `/engine/metrics`: those of its engine, whose
//! control API is not reachable from outside the pod.
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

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
    holds: Arc<AtomicUsize>,
    /// By namespace, why its Topics cannot be listed. The process is ready without them, unless that is all.
    unlisted: Arc<Mutex<BTreeMap<String, String>>>,
    lists_nothing: Arc<AtomicBool>,
}

/// Keeps a process from being ready for as long as it exists.
#[derive(Debug)]
pub struct ReadinessHold(Arc<AtomicUsize>);

impl Drop for ReadinessHold {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Readiness {
    /// Topics have been listed, or this process is a standby.
    pub(crate) fn set_ready(&self, ready: bool) {
        self.ready.store(ready, Ordering::Relaxed);
    }

    /// For a part that cannot serve yet.
    pub fn hold(&self) -> ReadinessHold {
        self.holds.fetch_add(1, Ordering::Relaxed);
        ReadinessHold(Arc::clone(&self.holds))
    }

    pub fn is_ready(&self) -> bool {
        self.has_listed() && self.holds.load(Ordering::Relaxed) == 0
    }

    fn has_listed(&self) -> bool {
        self.ready.load(Ordering::Relaxed) && !self.lists_nothing.load(Ordering::Relaxed)
    }

    /// Sets or clears the line of `/readyz` that names one of the `watched` namespaces.
    pub(crate) fn set_unlisted(&self, namespace: &str, why: Option<String>, watched: usize) {
        let mut unlisted = self.unlisted.lock().unwrap_or_else(PoisonError::into_inner);
        match why {
            Some(why) => unlisted.insert(namespace.to_owned(), why),
            None => unlisted.remove(namespace),
        };
        self.lists_nothing
            .store(unlisted.len() >= watched, Ordering::Relaxed);
    }

    fn response(&self) -> (StatusCode, String) {
        let (status, first) = match (self.is_ready(), self.has_listed()) {
            (true, _) => (StatusCode::OK, "ok"),
            (false, false) => (
                StatusCode::SERVICE_UNAVAILABLE,
                "not ready: the lease is not read or the Topics are not listed yet; the log has the cause",
            ),
            (false, true) => (
                StatusCode::SERVICE_UNAVAILABLE,
                "not ready: waiting for current CRDs, the KafkaClusters or the webhook's certificate; the log has the cause",
            ),
        };
        let unlisted = self.unlisted.lock().unwrap_or_else(PoisonError::into_inner);
        let lines = std::iter::once(first).chain(unlisted.values().map(String::as_str));
        (status, lines.flat_map(|line| [line, "\n"]).collect())
    }
}

/// Serves until `stop`.
///
/// # Errors
/// When the listener fails.
pub async fn serve(
    listener: TcpListener,
    readiness: Readiness,
    metrics: OperatorMetrics,
    engine: Arc<ControlClient>,
    stop: CancellationToken,
) -> std::io::Result<()> {
    // Passed on as it comes: a large engine has more of it than an operator has memory.
    let scrape_engine = move |headers: HeaderMap| async move {
        let format = Exposition::accepted(&headers);
        match engine.stream("/metrics", format.media_type()).await {
            Ok(text) => ([(CONTENT_TYPE, format.media_type())], Body::new(text)).into_response(),
            Err(error) => (StatusCode::BAD_GATEWAY, format!("{error}\n")).into_response(),
        }
    };
    let router = routes(readiness, metrics).route("/engine/metrics", get(scrape_engine));
    axum::serve(listener, router)
        .with_graceful_shutdown(stop.cancelled_owned())
        .await
}

/// Serves until `stop`, without `/engine/metrics`.
///
/// # Errors
/// When the listener fails.
pub async fn serve_without_engine(
    listener: TcpListener,
    readiness: Readiness,
    metrics: OperatorMetrics,
    stop: CancellationToken,
) -> std::io::Result<()> {
    axum::serve(listener, routes(readiness, metrics))
        .with_graceful_shutdown(stop.cancelled_owned())
        .await
}

fn routes(readiness: Readiness, metrics: OperatorMetrics) -> Router {
    let ready = move || async move { readiness.response() };
    let scrape = move |headers: HeaderMap| async move {
        let format = Exposition::accepted(&headers);
        ([(CONTENT_TYPE, format.media_type())], metrics.encode(format))
    };
    let router = Router::new()
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(ready))
        .route("/metrics", get(scrape));
    #[cfg(any(debug_assertions, feature = "failpoints"))]
    if tidemark_core::failpoints::are_routes_enabled() {
        return router.route("/failpoints/{point}/{hits}", axum::routing::post(arm));
    }
    router
}

/// Reads the body first: an earlier answer would break the pipe of a proxy that is still sending it.
#[cfg(any(debug_assertions, feature = "failpoints"))]
async fn arm(
    axum::extract::Path((point, hits)): axum::extract::Path<(String, u32)>,
    _: axum::body::Bytes,
) -> StatusCode {
    if tidemark_core::failpoints::arm(point, hits) {
        StatusCode::NO_CONTENT
    } else {
        StatusCode::BAD_REQUEST
    }
}
