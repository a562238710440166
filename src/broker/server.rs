//! State that all connections of a listener share.
use std::sync::Arc;

use tidemark_core::telemetry::logging::LineLimit;
use tidemark_log::error::LogError;
use tidemark_log::flush::Flusher;
use tidemark_net::connection_limit::ConnectionLimit;
use tidemark_net::tls::server_tls::ServerTls;
use tokio_util::sync::CancellationToken;

use crate::authentication::authentication_log::AuthenticationLog;
use crate::authentication::sasl::authenticator::Authenticator;
use crate::broker::Broker;
use crate::connection::abandoned::AbandonedRequests;
use crate::fetch::fetch_session::FetchSessions;
use crate::limits::{Budget, Limits};
use crate::registry::ApiTable;

/// What a connection goes through before it is served; by default nothing.
#[derive(Debug, Clone, Default)]
pub struct ListenerSecurity {
    pub tls: Option<Arc<ServerTls>>,
    pub sasl: Option<Authenticator>,
}

/// The service of one listener, with the API table and the limits of all listeners together.
#[derive(Debug)]
pub(crate) struct Server<S> {
    pub(crate) service: Arc<S>,
    pub(crate) security: ListenerSecurity,
    pub(crate) table: Arc<ApiTable<S>>,
    pub(crate) limits: Limits,
    pub(crate) connections: Arc<ConnectionLimit>,
    pub(crate) budget: Arc<Budget>,
    pub(crate) flusher: Flusher,
    pub(crate) abandoned: AbandonedRequests,
    pub(crate) sessions: Arc<FetchSessions>,
    pub(crate) authentications: Arc<AuthenticationLog>,
    /// Limits the log lines about rejected requests.
    pub(crate) rejected_requests: LineLimit,
    storage_errors: LineLimit,
    pub(crate) stop: CancellationToken,
    /// Closes connections once the drain time is over.
    pub(crate) cut: CancellationToken,
}

impl<S: Broker> Server<S> {
    /// A server that answers the APIs of `table` with `service`.
    pub fn new(service: Arc<S>, table: ApiTable<S>, limits: Limits, stop: CancellationToken) -> Self {
        let authentications = AuthenticationLog::new(service.metrics().clone(), Arc::clone(service.clock()));
        Self {
            security: ListenerSecurity::default(),
            table: Arc::new(table),
            connections: ConnectionLimit::new(limits.max_connections),
            budget: Arc::new(Budget::new(&limits)),
            flusher: Flusher::default(),
            abandoned: AbandonedRequests::new(limits.unflushed_budget_bytes),
            sessions: Arc::new(FetchSessions::new(
                limits.fetch_sessions,
                limits.session_budget_bytes,
            )),
            authentications: Arc::new(authentications),
            service,
            limits,
            rejected_requests: LineLimit::default(),
            storage_errors: LineLimit::default(),
            stop,
            cut: CancellationToken::new(),
        }
    }

    /// Logs why a request of `api` gets KAFKA_STORAGE_ERROR: few clients show more than that code.
    pub(crate) fn log_storage_error(&self, api: &str, error: &LogError) {
        if let Some(suppressed) = self.storage_errors.pass(self.service.clock().monotonic()) {
            tracing::warn!(api, %error, suppressed, "a request failed on the files of a partition");
        }
    }

    /// A server that draws on the same budgets.
    pub(crate) fn for_listener(&self, service: Arc<S>, security: ListenerSecurity) -> Arc<Self> {
        Arc::new(Self {
            service,
            security,
            table: Arc::clone(&self.table),
            limits: self.limits.clone(),
            connections: Arc::clone(&self.connections),
            budget: Arc::clone(&self.budget),
            flusher: self.flusher.clone(),
            abandoned: self.abandoned.clone(),
            sessions: Arc::clone(&self.sessions),
            authentications: Arc::clone(&self.authentications),
            rejected_requests: LineLimit::default(),
            storage_errors: LineLimit::default(),
            stop: self.stop.clone(),
            cut: CancellationToken::new(),
        })
    }
}
