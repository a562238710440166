//! Counts and logs authentications.
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use tidemark_core::telemetry::clock::Clock;
use tidemark_core::telemetry::logging::PeerLineLimit;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_net::connection_limit::network_of;
use tidemark_net::principal::Principal;

use crate::authentication::authentication_error::AuthenticationError;

/// Stands for the mechanism in a TLS handshake.
pub(crate) const TLS: &str = "TLS";

/// Stands for the mechanism until a client has chosen one that is enabled.
pub(crate) const NO_MECHANISM: &str = "none";

#[derive(Debug)]
pub(crate) struct AuthenticationLog {
    metrics: Metrics,
    clock: Arc<dyn Clock>,
    logged: PeerLineLimit<IpAddr>,
}

impl AuthenticationLog {
    pub(crate) fn new(metrics: Metrics, clock: Arc<dyn Clock>) -> Self {
        Self {
            metrics,
            clock,
            logged: PeerLineLimit::default(),
        }
    }

    /// Starts the counters of a mechanism at 0, so that the first failure shows as an increase.
    pub(crate) fn begin_counting(&self, mechanism: &'static str) {
        self.metrics.authentications(mechanism, 0, 0);
    }

    pub(crate) fn succeeded(&self, peer: SocketAddr, mechanism: &'static str, principal: &Principal) {
        self.metrics.authentications(mechanism, 1, 0);
        tracing::debug!(%peer, mechanism, principal = principal.as_str(), "client authenticated");
    }

    pub(crate) fn failed(&self, peer: SocketAddr, mechanism: &'static str, reason: &AuthenticationError) {
        self.metrics.authentications(mechanism, 0, 1);
        if self.logged.pass(network_of(peer.ip()), self.clock.monotonic()) {
            tracing::warn!(%peer, mechanism, %reason, "authentication failed");
        }
    }
}
