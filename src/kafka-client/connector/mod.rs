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
use crate::login::sasl::Credentials;
use crate::throttle::Throttle;
use crate::traffic::Traffic;

/// The default timeout of a call.
const DEADLINE: Duration = Duration::from_secs(30);

/// Where a cluster is and how to connect to it.
#[derive(Clone)]
pub struct ConnectOptions {
    /// Brokers to begin with, as `host:port`; they name the others.
    pub bootstrap: Vec<String>,
    /// TLS, made by [`tls_connector`](super::tls_connector); `None` is plaintext.
    pub tls: Option<TlsConnector>,
    /// The client's credentials; `None` if the listener needs none, or authenticates by TLS certificate.
    pub credentials: Option<Credentials>,
    /// How long a call may take, retries included.
    pub deadline: Duration,
    /// What is asked with these options.
    pub traffic: Arc<Traffic>,
}

impl ConnectOptions {
    /// Plaintext without credentials.
    pub fn new(bootstrap: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            bootstrap: bootstrap.into_iter().map(Into::into).collect(),
            tls: None,
            credentials: None,
            deadline: DEADLINE,
            traffic: Arc::default(),
        }
    }
}

impl std::fmt::Debug for ConnectOptions {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("ConnectOptions")
            .field("bootstrap", &self.bootstrap)
            .field("tls", &self.tls.is_some())
            .field("credentials", &self.credentials)
            .field("deadline", &self.deadline)
            .finish()
    }
}

/// [`ConnectOptions`] with any [`Login`], also one that [`Credentials`] cannot express.
#[derive(Debug, Clone)]
pub struct Connector {
    /// Addresses, TLS and deadline. Its credentials count unless there is a `login`.
    pub options: ConnectOptions,
    /// Who this client is.
    pub login: Option<Login>,
    pub(super) throttle: Arc<Throttle>,
    config_files: Arc<ConfigFiles>,
    file: Option<Arc<CredentialFile>>,
}

impl From<ConnectOptions> for Connector {
    fn from(options: ConnectOptions) -> Self {
        Self {
            options,
            login: None,
            throttle: Arc::default(),
            config_files: Arc::default(),
            file: None,
        }
    }
}

impl Connector {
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

    /// The login in effect.
    pub(crate) fn effective_login(&self) -> Option<Login> {
        self.login
            .clone()
            .or_else(|| self.options.credentials.clone().map(Login::from))
    }
}
