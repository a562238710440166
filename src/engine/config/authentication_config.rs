//! How the engine and its clients prove who they are.
use std::collections::HashSet;
use std::path::PathBuf;
use std::time::Duration;

use tidemark_broker::authentication::sasl::token_verifier::OauthConfig;
use tidemark_broker::limits::AUTHENTICATION_TIME;
use tidemark_net::tls::server_tls::{MutualTls, ServerTlsConfig};

use crate::config::listener_config::{ListenerConfig, SecurityProtocol};

/// The settings that all listeners share.
#[derive(Debug, Clone)]
pub struct AuthenticationConfig {
    pub tls: Option<ServerTlsConfig>,
    /// A directory with a password file for each user.
    pub users: Option<PathBuf>,
    pub oauth: Option<OauthConfig>,
    /// How long a SASL authentication holds; `None` is as long as the connection.
    pub max_session: Option<Duration>,
    /// How long a connection may take to authenticate.
    pub deadline: Duration,
}

impl Default for AuthenticationConfig {
    fn default() -> Self {
        Self {
            tls: None,
            users: None,
            oauth: None,
            max_session: Some(Duration::from_secs(3600)),
            deadline: AUTHENTICATION_TIME,
        }
    }
}

impl AuthenticationConfig {
    /// Checks that each listener has what it needs, and that nothing is set that would protect none of them.
    ///
    /// # Errors
    /// The first mismatch, with the flags that mend it.
    pub fn check(&self, listeners: &[ListenerConfig]) -> Result<(), String> {
        let has_sasl = self.users.is_some() || self.oauth.is_some();
        let mut names = HashSet::new();
        for ListenerConfig { name, protocol, .. } in listeners {
            let needs = |flags| {
                Err(format!(
                    "listener {name} is {} and needs {flags}",
                    protocol.name()
                ))
            };
            if !names.insert(name.to_ascii_uppercase()) {
                return Err(format!(
                    "two listeners are named {name}; give each --listener its own name"
                ));
            } else if protocol.has_tls() && self.tls.is_none() {
                return needs("--tls-cert and --tls-key");
            } else if protocol.has_sasl() && !has_sasl {
                return needs("--users or --oauth-jwks");
            }
        }
        let protocols = || listeners.iter().map(|listener| listener.protocol);
        if has_sasl && !protocols().any(SecurityProtocol::has_sasl) {
            return Err(
                "--users and --oauth-jwks need a --listener with SASL_SSL or SASL_PLAINTEXT".to_owned(),
            );
        }
        if self.mutual_tls().is_some() && !protocols().any(|protocol| protocol == SecurityProtocol::Ssl) {
            return Err(
                "--tls-client-ca needs a --listener with SSL; no other asks for a certificate".to_owned(),
            );
        }
        let lacks_issuer = |oauth: &OauthConfig| oauth.issuer.is_none() && oauth.jwks.discovery().is_none();
        if self.oauth.as_ref().is_some_and(lacks_issuer) {
            return Err("--oauth-jwks with a file needs --oauth-issuer".to_owned());
        }
        Ok(())
    }

    /// Whether other machines can use `listener` without authentication.
    pub(crate) fn is_exposed(&self, listener: &ListenerConfig) -> bool {
        !(listener.is_loopback() || self.authenticates(listener))
    }

    /// Whether every client of `listener` has to authenticate.
    pub(crate) fn authenticates(&self, listener: &ListenerConfig) -> bool {
        let needs_certificate =
            listener.protocol.has_tls() && self.mutual_tls().is_some_and(|mutual| mutual.is_required);
        listener.protocol.has_sasl() || needs_certificate
    }

    fn mutual_tls(&self) -> Option<&MutualTls> {
        self.tls.as_ref()?.mutual.as_ref()
    }
}
