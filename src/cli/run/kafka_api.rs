//! The control address of `tidemark run --kafka`: probes, metrics, and those routes of an engine that change
//! nothing, and the confirmation of the clock.
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use tidemark_core::contract::{Health, PassReport};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_engine::EngineError;
use tidemark_engine::config::EngineConfig;
use tidemark_engine::control::server::{ControlAccess, ControlRoutes, ControlServer, probe, scrape};
use tidemark_net::tls::server_tls::ServerTls;
use tidemark_operator::backend::kafka::KafkaStorage;
use tidemark_operator::metrics::OperatorMetrics;
use tidemark_operator::read_api;
use tokio_util::sync::CancellationToken;

use crate::output::{self, Tip};

/// How often the certificate's files are checked.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// The bound control address.
#[derive(Debug)]
pub(super) struct ApiListener {
    pub server: ControlServer,
    tls: Option<Arc<ServerTls>>,
}

impl ApiListener {
    /// Listens on `address`; on a free port where that one is in use and was not `chosen`.
    ///
    /// # Errors
    /// When the address or the certificate cannot be used.
    pub async fn bind(address: SocketAddr, chosen: bool, config: &EngineConfig) -> anyhow::Result<Self> {
        let tls = config.authentication.tls.clone().map(ServerTls::load).transpose();
        let tls = tls.map_err(|error| anyhow!(error))?.map(Arc::new);
        let bind = |address| ControlServer::bind(address, ControlAccess::from_config(config), tls.clone());
        let bound = match bind(address).await {
            Err(EngineError::Listen { cause, .. }) if cause.kind() == ErrorKind::AddrInUse && !chosen => {
                output::note(&format!(
                    "{address} is in use, so the API gets a free port; choose one with --control"
                ));
                bind(SocketAddr::new(address.ip(), 0)).await
            }
            bound => bound,
        };
        let server = bound.map_err(|error| {
            let tip = Tip("choose another address with --control; port 0 takes a free one".to_owned());
            anyhow::Error::new(error).context(tip)
        })?;
        Ok(Self { server, tls })
    }

    /// Serves in tasks of its own until `stop`.
    pub fn spawn(self, storage: Arc<KafkaStorage>, metrics: OperatorMetrics, stop: &CancellationToken) {
        let scraped = move |headers: HeaderMap| scrape(headers, move |format| metrics.encode(format));
        let confirmed = post(confirm_clock).with_state(Arc::clone(&storage));
        let guarded = read_api::v1_routes_of(Arc::clone(&storage))
            .route("/metrics", get(scraped))
            .route("/v1/retention/clock", confirmed);
        // A restart does not bring a cluster back, so only readiness depends on it.
        let probes = Router::new()
            .route("/healthz", get(|| async { health(true) }))
            .route(
                "/readyz",
                get(move || async move { health(storage.is_reachable()) }),
            );
        let routes = ControlRoutes {
            probes,
            guarded,
            note_on_methods: ": the API of `tidemark run --kafka` is read-only",
        };
        if let Some(tls) = self.tls {
            tokio::spawn(stop.clone().run_until_cancelled_owned(reload(tls)));
        }
        tokio::spawn(self.server.serve(routes, stop.clone()));
    }
}

/// Answers after a poll, in which trim has a round on every topic.
async fn confirm_clock(State(storage): State<Arc<KafkaStorage>>) -> Response {
    // In a task of its own: a poll must not end half way with the request.
    let polled = tokio::spawn(async move {
        let before = storage.trimmed_records();
        storage.confirm_clock();
        let state = storage.poll().await.ok()?;
        Some(PassReport {
            at_ms: SystemClock::new().wall_ms(),
            partitions_checked: u32::try_from(state.logs.len()).unwrap_or(u32::MAX),
            records_deleted: i64::try_from(storage.trimmed_records().saturating_sub(before))
                .unwrap_or(i64::MAX),
            ..PassReport::default()
        })
    });
    match polled.await {
        Ok(Some(report)) => Json(report).into_response(),
        Ok(None) | Err(_) => health(false),
    }
}

async fn reload(tls: Arc<ServerTls>) {
    loop {
        tokio::time::sleep(RELOAD_INTERVAL).await;
        let tls = Arc::clone(&tls);
        let _panicked = tokio::task::spawn_blocking(move || tls.reload()).await;
    }
}

fn health(is_reachable: bool) -> Response {
    if is_reachable {
        return probe(StatusCode::OK, &Health::healthy());
    }
    let health = Health {
        reason: Reason::ClusterUnreachable,
        message: "the last poll of the Kafka cluster failed".to_owned(),
    };
    probe(StatusCode::SERVICE_UNAVAILABLE, &health)
}
