//! The control address of `tidemark run --kafka`: probes, metrics, and those routes of an engine that change
//! nothing. Who may ask is as on an engine.
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use axum::extract::{Request, State};
use axum::http::header::{CONTENT_TYPE, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::{Json, Router};
use serde_json::json;
use tidemark_core::contract::{Problem, ProblemCode};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_engine::config::EngineConfig;
use tidemark_engine::control::serve::{Encryption, serve};
use tidemark_net::secret::Secret;
use tidemark_net::tls::server_tls::ServerTls;
use tidemark_net::web;
use tidemark_operator::metrics::OperatorMetrics;
use tidemark_operator::read_api;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::kafka::KafkaStorage;
use crate::output::{self, Tip};

/// How often the certificate's files are checked.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// The bound control address.
#[derive(Debug)]
pub(super) struct ApiListener {
    listener: TcpListener,
    pub address: SocketAddr,
    encryption: Encryption,
    access: ApiAccess,
}

#[derive(Debug, Clone)]
struct ApiAccess {
    token: Option<Secret>,
    is_loopback: bool,
}

impl ApiListener {
    /// Listens on `address`; on a free port where that one is in use and was not `chosen`.
    ///
    /// # Errors
    /// When the address or the certificate cannot be used.
    pub async fn bind(address: SocketAddr, chosen: bool, config: &EngineConfig) -> anyhow::Result<Self> {
        let tls = config.authentication.tls.clone().map(ServerTls::load).transpose();
        let tls = tls.map_err(|error| anyhow!(error))?.map(Arc::new);
        let is_loopback = address.ip().is_loopback();
        let should_encrypt = !is_loopback && !config.control_plaintext;
        if should_encrypt && tls.is_none() {
            tracing::warn!(
                %address,
                "the control API has no TLS, so its token can be read on the network; set --tls-cert and \
                 --tls-key, or --control-plaintext where the network is encrypted by other means"
            );
        }
        let listener = match TcpListener::bind(address).await {
            Err(error) if error.kind() == ErrorKind::AddrInUse && !chosen => {
                output::note(&format!(
                    "{address} is in use, so the API gets a free port; choose one with --control"
                ));
                TcpListener::bind((address.ip(), 0)).await
            }
            bound => bound,
        };
        let listener = listener
            .with_context(|| format!("listen on {address}"))
            .with_context(|| {
                Tip("choose another address with --control; port 0 takes a free one".to_owned())
            })?;
        Ok(Self {
            address: listener.local_addr()?,
            listener,
            encryption: Encryption {
                is_required: should_encrypt && tls.is_some(),
                tls,
            },
            access: ApiAccess {
                token: config.control_token.clone(),
                is_loopback,
            },
        })
    }

    /// Serves in tasks of its own until `stop`.
    pub fn spawn(self, storage: Arc<KafkaStorage>, metrics: OperatorMetrics, stop: &CancellationToken) {
        let scrape = move |headers: HeaderMap| async move {
            let format = Exposition::accepted(&headers);
            match tokio::task::spawn_blocking(move || metrics.encode(format)).await {
                Ok(text) => ([(CONTENT_TYPE, format.media_type())], text).into_response(),
                Err(error) => problem(ProblemCode::Internal, error.to_string()),
            }
        };
        let guarded = read_api::v1_routes_of(Arc::clone(&storage))
            .route("/metrics", get(scrape))
            .layer(axum::middleware::from_fn_with_state(self.access, admit));
        // A restart does not bring a cluster back, so only readiness depends on it.
        let routes = Router::new()
            .route("/healthz", get(|| async { health(true) }))
            .route(
                "/readyz",
                get(move || async move { health(storage.is_reachable()) }),
            )
            .merge(guarded)
            .fallback(no_such_route)
            .method_not_allowed_fallback(no_such_method);
        if let Some(tls) = self.encryption.tls.clone() {
            tokio::spawn(stop.clone().run_until_cancelled_owned(reload(tls)));
        }
        tokio::spawn(serve(self.listener, routes, self.encryption, stop.clone()));
    }
}

async fn reload(tls: Arc<ServerTls>) {
    loop {
        tokio::time::sleep(RELOAD_INTERVAL).await;
        let tls = Arc::clone(&tls);
        let _panicked = tokio::task::spawn_blocking(move || tls.reload()).await;
    }
}

/// Lets a request through that carries the token, if there is one. On loopback no page of a web site may ask.
async fn admit(State(access): State<ApiAccess>, request: Request, next: Next) -> Response {
    let headers = request.headers();
    if access
        .token
        .is_some_and(|token| !web::has_token(headers, token.expose()))
    {
        let mut response = problem(
            ProblemCode::Unauthorized,
            "this needs the bearer token of --control-token-file",
        );
        response
            .headers_mut()
            .insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        return response;
    }
    match web::foreign(headers).filter(|_| access.is_loopback) {
        Some(why) => problem(ProblemCode::Policy, why),
        None => next.run(request).await,
    }
}

fn health(is_healthy: bool) -> Response {
    let (status, reason, message) = if is_healthy {
        (StatusCode::OK, Reason::Healthy, "")
    } else {
        let message = "the last poll of the Kafka cluster failed";
        (
            StatusCode::SERVICE_UNAVAILABLE,
            Reason::ClusterUnreachable,
            message,
        )
    };
    (status, Json(json!({"reason": reason, "message": message}))).into_response()
}

async fn no_such_route(uri: Uri) -> Response {
    problem(ProblemCode::RouteNotFound, format!("there is no {}", uri.path()))
}

async fn no_such_method(method: Method, uri: Uri) -> Response {
    let detail = format!(
        "{} does not take {method}: the API of `tidemark run --kafka` is read-only",
        uri.path()
    );
    problem(ProblemCode::MethodNotAllowed, detail)
}

fn problem(code: ProblemCode, detail: impl Into<String>) -> Response {
    let status = StatusCode::from_u16(code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let body = Json(Problem::new(code, detail));
    (status, [(CONTENT_TYPE, "application/problem+json")], body).into_response()
}
