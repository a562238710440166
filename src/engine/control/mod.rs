//! The control API: HTTP and JSON for the operator, the command line and people with `curl`.
//!
//! It is up before the engine is, so that `/readyz` can report what the engine waits for, and stays up where
//! the data directory may not be touched, so that the reason can be read from a running process instead of
//! from one that starts over and over. Probes are open; everything else needs the bearer token where one is
//! configured, or where Kafka clients are restricted. An address that is not loopback must be given one.
mod backend;
mod events;
#[cfg(any(debug_assertions, feature = "failpoints"))]
mod failpoints;
mod metrics;
pub(crate) mod own_token;
mod probes;
mod problem;
mod serve;
pub mod server;
mod topics;

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock, Weak};

use axum::Router;
use axum::routing::{get, post};
pub(crate) use backend::ControlBackend;
use parking_lot::Mutex;
use tidemark_core::contract::Health;
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_log::recovery::recovery_progress::RecoveryProgress;
use tidemark_net::secret::Secret;
use tokio_util::sync::CancellationToken;

use self::problem::Failure;
use self::server::{ControlAccess, ControlRoutes, ControlServer};
use crate::EngineError;
use crate::clients::credential_store::CredentialStore;

#[derive(Debug, Clone)]
pub(crate) struct Control {
    shared: Arc<ControlState>,
}

#[derive(Debug)]
struct ControlState {
    backend: OnceLock<Weak<ControlBackend>>,
    /// Why there is no engine yet, or none at all.
    waiting: Mutex<Health>,
    recovery: Arc<RecoveryProgress>,
    metrics: Metrics,
    access: ControlAccess,
    credentials: CredentialStore,
    stop: CancellationToken,
}

impl ControlState {
    fn waiting(&self) -> Health {
        let mut waiting = self.waiting.lock().clone();
        if waiting.reason == Reason::Recovering && self.recovery.has_begun() {
            waiting.message = format!("the logs are checked after an unclean stop: {}", self.recovery);
        }
        waiting
    }
}

impl Control {
    /// Nothing to show yet.
    pub(crate) fn new(access: ControlAccess, credentials: CredentialStore, stop: CancellationToken) -> Self {
        let shared = Arc::new(ControlState {
            backend: OnceLock::new(),
            waiting: Mutex::new(Health {
                reason: Reason::Recovering,
                message: "the data directory is being loaded".to_owned(),
            }),
            recovery: Arc::default(),
            metrics: Metrics::new(),
            access,
            credentials: credentials.clone(),
            stop,
        });
        let early = metrics::Early(Arc::downgrade(&shared));
        shared.metrics.register(Box::new(early));
        shared.metrics.register(Box::new(credentials));
        Self { shared }
    }

    /// From now on the engine is shown.
    pub(crate) fn show(&self, backend: &Arc<ControlBackend>) {
        let _ = self.shared.backend.set(Arc::downgrade(backend));
    }

    /// There will be no engine, for this reason.
    pub(crate) fn blocked(&self, reason: Reason, message: String) {
        *self.shared.waiting.lock() = Health { reason, message };
    }

    fn backend(&self) -> Option<Arc<ControlBackend>> {
        self.shared.backend.get().and_then(Weak::upgrade)
    }

    /// The backend, for a request that needs it.
    fn started(&self) -> Result<Arc<ControlBackend>, Failure> {
        self.backend().ok_or_else(|| Failure::not_ready(&self.waiting()))
    }

    /// Counts what is read again, to be shown until there is an engine.
    pub(crate) fn recovery(&self) -> Arc<RecoveryProgress> {
        Arc::clone(&self.shared.recovery)
    }

    pub(crate) fn token(&self) -> Option<Secret> {
        self.shared.access.token().cloned()
    }

    pub(crate) fn credentials(&self) -> &CredentialStore {
        &self.shared.credentials
    }

    /// The metrics of this process, which there are from the start.
    pub(crate) fn metrics(&self) -> &Metrics {
        &self.shared.metrics
    }

    fn waiting(&self) -> Health {
        self.shared.waiting()
    }

    fn routes(self) -> ControlRoutes {
        let guarded = Router::new()
            .route("/metrics", get(metrics::scrape))
            .route("/v1/topics", get(topics::list))
            .route(
                "/v1/topics/{topic}",
                get(topics::show).put(topics::apply).delete(topics::delete),
            )
            .route("/v1/topics/{topic}/plan", post(topics::plan))
            .route("/v1/topics/{topic}/trim", post(topics::trim))
            .route("/v1/topics/{topic}/readers", get(topics::readers))
            .route("/v1/overview", get(topics::overview))
            .route("/v1/survey", post(topics::survey))
            .route("/v1/readers", get(topics::all_readers))
            .route(
                "/v1/topics/{topic}/partitions/{partition}/segments",
                get(topics::segments),
            )
            .route("/v1/owners", get(topics::owned_topics))
            .route("/v1/deletions", get(topics::due_deletions))
            .route("/v1/retention/pass", post(topics::pass))
            .route("/v1/retention/clock", post(topics::confirm_clock))
            .route("/v1/retention/state", post(topics::confirm_state))
            .route("/v1/events", get(events::stream))
            .route("/v1/events/history", get(events::history));
        #[cfg(any(debug_assertions, feature = "failpoints"))]
        let guarded = guarded.merge(failpoints::routes());
        let probes = Router::new()
            .route("/healthz", get(probes::healthz))
            .route("/readyz", get(probes::readyz));
        ControlRoutes {
            probes: probes.with_state(self.clone()),
            guarded: guarded.with_state(self),
            note_on_methods: "",
        }
    }

    /// Listens, and serves until shutdown. Returns the address and the task that serves it.
    pub(crate) async fn serve(
        self,
        address: SocketAddr,
    ) -> Result<(SocketAddr, tokio::task::JoinHandle<()>), EngineError> {
        let tls = self.shared.credentials.tls.clone();
        self.shared.access.check_encryption(address, tls.is_some())?;
        let server = ControlServer::bind(address, self.shared.access.clone(), tls).await?;
        let stop = self.shared.stop.clone();
        Ok((server.address, tokio::spawn(server.serve(self.routes(), stop))))
    }
}
