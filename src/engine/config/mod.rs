//! How an engine is set up. Every value is decided before start; what can change while it runs is a topic
//! setting.
pub mod authentication_config;
pub mod listener_config;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tidemark_broker::authorization::AuthorizationConfig;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_log::open_log::Durability;
use tidemark_net::secret::Secret;

use crate::config::authentication_config::AuthenticationConfig;
use crate::config::listener_config::{Advertised, ListenerConfig};

/// What an engine is started with.
#[derive(Debug, Clone)]
pub struct EngineConfig {
    /// The data directory; created if it is not there.
    pub data: PathBuf,
    /// Where Kafka clients connect in plaintext if `listeners` is empty. Port 0 takes any free port.
    pub listen: SocketAddr,
    /// The address advertised to clients; `None` means the listen address.
    pub advertise: Option<Advertised>,
    /// Take the place of `listen` and `advertise`.
    pub listeners: Vec<ListenerConfig>,
    pub authentication: AuthenticationConfig,
    /// Where the control API is served; `None` serves none.
    pub control: Option<SocketAddr>,
    /// The bearer token of the control API; required where `control` is not a loopback address. Without
    /// it, an engine that restricts its Kafka clients makes its own.
    pub control_token: Option<Secret>,
    /// Whether other machines may use the control API without TLS.
    pub control_plaintext: bool,
    /// Time between two retention passes (`log.retention.check.interval.ms`).
    pub check_interval: Duration,
    /// Engine-wide defaults of topic keys, canonical text.
    pub defaults: BTreeMap<String, String>,
    /// How long the cleaner waits when no log is due (`log.cleaner.backoff.ms`).
    pub cleaner_backoff: Duration,
    /// The most bytes that a produced batch may decompress to, unless its topic's `max.message.bytes` is more.
    pub max_expanded_batch_bytes: u64,
    /// Delete as Kafka does: do not roll idle segments, pause retention after a clock jump, or keep
    /// tombstones for readers.
    pub kafka_exact: bool,
    /// When an acknowledged record is on stable storage.
    pub durability: Durability,
    /// The identity (Kafka's cluster id) the directory must have; `None` accepts what it finds.
    pub identity: Option<String>,
    /// Take over a directory of another identity.
    pub adopt: bool,
    pub node_id: i32,
    /// Create a topic when a client asks for the metadata of an unknown one (`auto.create.topics.enable`).
    pub auto_create_topics: bool,
    /// Partitions of a topic whose creator names none (`num.partitions`).
    pub default_partitions: i32,
    /// The most partitions this engine holds.
    pub max_partitions: usize,
    /// Bytes of memory that this process may use; `None` is what its container or machine has.
    pub memory: Option<u64>,
    /// The most segment files open at one time.
    pub max_open_files: usize,
    /// How long a committed offset outlives its group (`offsets.retention.minutes`).
    pub offsets_retention: Duration,
    /// How long an idle idempotent producer is remembered (`producer.id.expiration.ms`).
    pub producer_id_expiration: Duration,
    /// The longest timeout that a transactional producer may ask for (`transaction.max.timeout.ms`).
    pub max_transaction_timeout: Duration,
    /// How long passes wait after a clock jump before they believe the clock.
    pub clock_jump_hold: Duration,
    /// A reader that may stop for less than this before it loses a record is reported.
    pub headroom_alert: Duration,
    /// `None` lets every client do everything.
    pub authorization: Option<AuthorizationConfig>,
    /// Free bytes below which produce is refused so that the rest keeps working.
    pub reserved_bytes: u64,
    /// Where time comes from.
    pub clock: Arc<dyn Clock>,
}

impl EngineConfig {
    /// The defaults, on this data directory.
    pub fn new(data: impl Into<PathBuf>) -> Self {
        Self {
            data: data.into(),
            listen: SocketAddr::from(([127, 0, 0, 1], 9092)),
            advertise: None,
            listeners: Vec::new(),
            authentication: AuthenticationConfig::default(),
            control: Some(SocketAddr::from(([127, 0, 0, 1], 9097))),
            control_token: None,
            control_plaintext: false,
            check_interval: Duration::from_secs(300),
            defaults: BTreeMap::new(),
            cleaner_backoff: Duration::from_secs(15),
            max_expanded_batch_bytes: 64 << 20,
            kafka_exact: false,
            durability: Durability::default(),
            identity: None,
            adopt: false,
            node_id: 1,
            auto_create_topics: false,
            default_partitions: 1,
            max_partitions: 100_000,
            memory: None,
            max_open_files: 1_024,
            offsets_retention: Duration::from_secs(7 * 24 * 3600),
            producer_id_expiration: Duration::from_secs(24 * 3600),
            max_transaction_timeout: Duration::from_secs(15 * 60),
            clock_jump_hold: Duration::from_secs(3600),
            headroom_alert: Duration::from_secs(3600),
            authorization: None,
            reserved_bytes: 1 << 20,
            clock: Arc::new(SystemClock::new()),
        }
    }

    /// The listeners for Kafka clients; at least one.
    pub(crate) fn effective_listeners(&self) -> Vec<ListenerConfig> {
        match self.listeners.is_empty() {
            true => vec![ListenerConfig::plaintext(self.listen, self.advertise.clone())],
            false => self.listeners.clone(),
        }
    }

    /// Whether the engine has to make a control token. Without one, a user of this machine could do through the
    /// control API what the listeners deny.
    pub(crate) fn needs_own_token(&self) -> bool {
        let listeners = self.effective_listeners();
        let needs_login = listeners
            .iter()
            .all(|listener| self.authentication.authenticates(listener));
        self.control_token.is_none()
            && self.control.is_some_and(|address| address.ip().is_loopback())
            && (self.authorization.is_some() || needs_login)
    }

    /// The names of the listeners that other machines can use without authentication.
    pub(crate) fn exposed_listeners(&self) -> Vec<String> {
        let listeners = self.effective_listeners().into_iter();
        let exposed = listeners.filter(|listener| self.authentication.is_exposed(listener));
        exposed.map(|listener| listener.name).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durability_has_three_forms() {
        let seconds = |text: &str| text.strip_suffix('s')?.parse().ok().map(Duration::from_secs);
        assert_eq!(
            Durability::parse("page-cache", seconds),
            Ok(Durability::PageCache)
        );
        assert_eq!(Durability::parse("ack", seconds), Ok(Durability::Ack));
        assert_eq!(
            Durability::parse("interval=2s", seconds),
            Ok(Durability::Interval(Duration::from_secs(2)))
        );
        for wrong in [
            "",
            "Ack",
            "interval",
            "interval=",
            "interval=0s",
            "interval=x",
            "ack=1s",
        ] {
            let error = Durability::parse(wrong, seconds).unwrap_err();
            assert!(error.to_string().contains("page-cache"), "{error}");
        }
    }
}
