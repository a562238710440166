//! Counts and logs authentications.
use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::telemetry::clock::Clock;
use crate::telemetry::metrics::Metrics;
use crate::wire::authentication_error::AuthenticationError;
use crate::wire::connection_limit::network_of;
use crate::wire::principal::Principal;

/// Stands for the mechanism in a TLS handshake.
pub(crate) const TLS: &str = "TLS";

/// Stands for the mechanism until a client has chosen one that is enabled.
pub(crate) const NO_MECHANISM: &str = "none";

/// The failures of one address are logged once in this time.
const INTERVAL: Duration = Duration::from_secs(1);

/// The most addresses that are logged in that time.
const MOST_ADDRESSES: usize = 100;

#[derive(Debug)]
pub(crate) struct AuthenticationLog {
    metrics: Metrics,
    clock: Arc<dyn Clock>,
    /// When a failure of each address was last logged.
    logged: Mutex<HashMap<IpAddr, Duration>>,
}

impl AuthenticationLog {
    pub(crate) fn new(metrics: Metrics, clock: Arc<dyn Clock>) -> Self {
        Self {
            metrics,
            clock,
            logged: Mutex::default(),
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
        if self.is_due(network_of(peer.ip())) {
            tracing::warn!(%peer, mechanism, %reason, "authentication failed");
        }
    }

    fn is_due(&self, address: IpAddr) -> bool {
        let (now, mut logged) = (self.clock.monotonic(), self.logged.lock());
        logged.retain(|_, at| now.saturating_sub(*at) < INTERVAL);
        let is_due = logged.len() < MOST_ADDRESSES && !logged.contains_key(&address);
        if is_due {
            logged.insert(address, now);
        }
        is_due
    }
}
