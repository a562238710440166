//! Certificate, users and token keys of a running engine, kept up to date.
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use tidemark_broker::authentication::sasl::authenticator::Authenticator;
use tidemark_broker::authentication::sasl::token_verifier::TokenVerifier;
use tidemark_broker::authentication::sasl::users::Users;
use tidemark_broker::listener::ListenerSecurity;
use tidemark_core::contract::Health;
use tidemark_core::telemetry::series::{GaugeValue, Series};
use tidemark_net::reload_status::ReloadStatus;
use tidemark_net::tls::server_tls::ServerTls;
use tokio_util::sync::CancellationToken;

use crate::config::EngineConfig;
use crate::config::listener_config::ListenerConfig;
use crate::error::EngineError;

/// How often files are checked. Polling works on every file system, and through the links of a Secret.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// Clones share everything.
#[derive(Debug, Clone)]
pub(crate) struct CredentialStore {
    pub tls: Option<Arc<ServerTls>>,
    users: Option<Arc<Users>>,
    tokens: Option<Arc<TokenVerifier>>,
    max_session: Option<Duration>,
}

impl CredentialStore {
    /// Checks the settings and reads the files. Blocks.
    pub fn load(config: &EngineConfig) -> Result<Self, EngineError> {
        let settings = config.authentication.clone();
        settings
            .check(&config.effective_listeners())
            .map_err(EngineError::Authentication)?;
        let tls = settings.tls.map(ServerTls::load).transpose();
        let users = settings.users.as_deref().map(Users::load).transpose();
        Ok(Self {
            tls: tls.map_err(EngineError::Authentication)?.map(Arc::new),
            users: users.map_err(EngineError::Authentication)?.map(Arc::new),
            tokens: settings.oauth.map(TokenVerifier::new).map(Arc::new),
            max_session: settings.max_session,
        })
    }

    /// Reloads until `stop`, each source in a task of its own so that a slow one delays no other.
    pub fn watch(&self, stop: &CancellationToken) {
        if let Some(tls) = self.tls.clone() {
            tokio::spawn(
                stop.clone()
                    .run_until_cancelled_owned(poll(tls, ServerTls::reload)),
            );
        }
        if let Some(users) = self.users.clone() {
            tokio::spawn(stop.clone().run_until_cancelled_owned(poll(users, Users::reload)));
        }
        if let Some(tokens) = self.tokens.clone() {
            let refresh = async move { tokens.keep_fresh().await };
            tokio::spawn(stop.clone().run_until_cancelled_owned(refresh));
        }
    }

    /// What the clients of `listener` go through.
    pub(crate) fn security_of(&self, listener: &ListenerConfig) -> ListenerSecurity {
        let protocol = listener.protocol;
        ListenerSecurity {
            tls: self.tls.clone().filter(|_| protocol.has_tls()),
            sasl: protocol.has_sasl().then(|| Authenticator {
                users: self.users.clone(),
                tokens: self.tokens.clone(),
                is_confidential: protocol.has_tls() || listener.is_loopback(),
                max_session: self.max_session,
            }),
        }
    }

    /// `health`, with what cannot be loaded as its message if all else is well. The reason stays: an engine
    /// that is taken out of service would lose the clients that it can still serve.
    pub(crate) fn annotate(&self, health: &Health) -> Health {
        let mut health = health.clone();
        if health.is_healthy() {
            let problems: Vec<String> = self.statuses().filter_map(ReloadStatus::problem).collect();
            health.message = problems.join("; ");
        }
        health
    }

    fn statuses(&self) -> impl Iterator<Item = &ReloadStatus> {
        let all = [
            self.tls.as_deref().map(ServerTls::status),
            self.users.as_deref().map(Users::status),
            self.tokens.as_deref().map(TokenVerifier::status),
        ];
        all.into_iter().flatten()
    }
}

async fn poll<T: Send + Sync + 'static>(source: Arc<T>, reload: fn(&T)) {
    loop {
        tokio::time::sleep(RELOAD_INTERVAL).await;
        let source = Arc::clone(&source);
        let _ = tokio::task::spawn_blocking(move || reload(&source)).await;
    }
}

impl Collector for CredentialStore {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut healthy = Series::new(
            "tidemark_credentials_healthy",
            "1 if the last load of a source of credentials succeeded, else 0",
        );
        for status in self.statuses() {
            let labels = vec![("source", status.source().to_owned())];
            healthy.push(labels, GaugeValue::Whole(status.problem().is_none().into()));
        }
        healthy.write(&mut encoder)?;
        let mut expiry = Series::new(
            "tidemark_tls_certificate_expiry_timestamp_seconds",
            "When the certificate in use expires",
        );
        expiry.put(
            &Vec::new(),
            self.tls
                .as_ref()
                .map(|tls| GaugeValue::Whole(tls.expiry_seconds())),
        );
        expiry.write(&mut encoder)
    }
}
