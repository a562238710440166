//! Where a cluster is and how to connect to it.
pub(crate) mod command_config;
mod credential_file;
mod properties;

use std::borrow::Cow;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio_rustls::TlsConnector;

use self::command_config::ConfigFiles;
use self::credential_file::CredentialFile;
use crate::login::Login;
use crate::throttle::Throttle;
use crate::traffic::Traffic;

/// The default timeout of a call.
const DEADLINE: Duration = Duration::from_secs(30);

/// Where a cluster is and how to connect to it.
#[derive(Clone)]
pub struct Connector {
    /// Brokers to begin with, as `host:port`; they name the others.
    pub bootstrap: Vec<String>,
    /// TLS, made by [`tls_connector`](super::tls_connector); `None` is plaintext.
    pub tls: Option<TlsConnector>,
    /// Who this client is; `None` if the listener needs no login, or authenticates by TLS certificate.
    pub login: Option<Login>,
    /// How long a call may take, retries included.
    pub deadline: Duration,
    /// What is asked with these options.
    pub traffic: Arc<Traffic>,
    pub(super) throttle: Arc<Throttle>,
    config_files: Arc<ConfigFiles>,
    file: Option<Arc<CredentialFile>>,
}

impl Connector {
    /// Plaintext without credentials.
    pub fn new(bootstrap: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            bootstrap: bootstrap.into_iter().map(Into::into).collect(),
            tls: None,
            login: None,
            deadline: DEADLINE,
            traffic: Arc::default(),
            throttle: Arc::default(),
            config_files: Arc::default(),
            file: None,
        }
    }

    /// Takes TLS and login from this properties file again whenever a broker has refused them.
    #[must_use]
    pub fn renewed_from(mut self, file: &Path) -> Self {
        self.file = Some(Arc::new(CredentialFile::new(file.to_owned())));
        self
    }

    /// The TLS and the login for the next attempt.
    pub(super) fn renewed(&self) -> Cow<'_, Self> {
        let renewed = self.file.as_ref().and_then(|file| file.renewed(self));
        renewed.map_or(Cow::Borrowed(self), Cow::Owned)
    }

    pub(super) fn record_refusal(&self) {
        if let Some(file) = &self.file {
            file.record_refusal();
        }
    }
}

impl std::fmt::Debug for Connector {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Connector")
            .field("bootstrap", &self.bootstrap)
            .field("tls", &self.tls.is_some())
            .field("login", &self.login)
            .field("deadline", &self.deadline)
            .finish()
    }
}
