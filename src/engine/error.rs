//! Errors that keep an engine from starting.
use std::path::Path;

use tidemark_core::reason::Reason;
use tidemark_log::error::LogError;
use tidemark_log::store::StoreError;

use crate::refusal::Refusal;
use crate::state::data_directory::DataDirectoryError;
use crate::state::permissions;

/// Why an engine does not start. Nothing of the data was changed.
#[derive(Debug, thiserror::Error)]
pub enum EngineError {
    #[error(transparent)]
    DataDirectory(#[from] DataDirectoryError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the state store contains data that this build cannot read: {what}")]
    State {
        /// Table, key and reason.
        what: String,
    },
    /// A record of the state store is intact, and of a newer release.
    #[error("the state store cannot be read: {what}")]
    NewerState {
        /// Table, key and what is unknown.
        what: String,
    },
    #[error(transparent)]
    Log(#[from] LogError),
    #[error("--default {0}")]
    Defaults(Refusal),
    #[error("cannot listen on {address}: {cause}")]
    Listen {
        address: std::net::SocketAddr,
        cause: std::io::Error,
    },
    /// A control address that other machines can reach, without a token.
    #[error("the control address {address} is not loopback; it needs a bearer token (--control-token-file)")]
    TokenRequired { address: std::net::SocketAddr },
    /// A control address that other machines can reach, without a certificate.
    #[error(
        "--control {address} can be reached from other machines, and without TLS its token can be read on the network: \
         set --tls-cert and --tls-key, or --control-plaintext where the network is encrypted by other means"
    )]
    TlsRequired { address: std::net::SocketAddr },
    /// The settings or files for TLS and SASL are invalid.
    #[error("{0}")]
    Authentication(String),
    #[error("cannot start {what}: {cause}")]
    Thread {
        what: &'static str,
        cause: std::io::Error,
    },
}

impl EngineError {
    /// The reason as it appears in `StorageHealthy`, where it is the data that an engine cannot start on: a
    /// person or the volume has to change something, and an exit would only have the process started again
    /// and again. `None` where the process is to end.
    pub fn reason(&self) -> Option<Reason> {
        match self {
            Self::DataDirectory(DataDirectoryError::InUse { .. }) => None,
            Self::DataDirectory(error) => Some(error.reason()),
            Self::Store(error) => Some(error.reason()),
            Self::State { .. } => Some(Reason::Corrupt),
            Self::NewerState { .. } => Some(Reason::NewerRelease),
            Self::Log(error) => Some(error.reason()),
            Self::Defaults(_)
            | Self::Listen { .. }
            | Self::TokenRequired { .. }
            | Self::TlsRequired { .. }
            | Self::Authentication(_)
            | Self::Thread { .. } => None,
        }
    }

    /// Whether the disk has failed, which may pass while the data stays as it is.
    pub(crate) fn is_of_disk(&self) -> bool {
        match self {
            Self::Store(error) => matches!(error, StoreError::Io { .. } | StoreError::Full { .. }),
            Self::Log(error) => error.is_device_error() || error.is_full_disk(),
            _ => false,
        }
    }

    /// The error, and what to do about a state store that cannot be read; `data` is the data directory.
    pub fn advice(&self, data: &Path) -> String {
        match self {
            Self::Store(StoreError::Newer { .. }) | Self::NewerState { .. } => {
                format!("{self}. Until then nothing is served and nothing is deleted")
            }
            Self::Store(_) | Self::State { .. } => format!(
                "{self}. Settings, owners and the positions of readers are in {}: restore that file from a copy, or make sure that it can be \
                 read; until then nothing is served and nothing is deleted",
                data.join("state.redb").display()
            ),
            Self::DataDirectory(DataDirectoryError::Io { path, .. })
            | Self::Log(LogError::Io { path, .. })
                if self.reason() == Some(Reason::PermissionDenied) =>
            {
                format!("{self}; {}", permissions::owner_and_engine(path))
            }
            _ => self.to_string(),
        }
    }
}
