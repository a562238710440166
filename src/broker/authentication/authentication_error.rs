//! Why a client is not authenticated.
use std::io;
use std::time::Duration;

use thiserror::Error;

use crate::limits::UNAUTHENTICATED_BYTES;

/// The reason for the log; the client gets less. None holds what the client sent: even the name of an
/// unknown user can be a password in the wrong field.
#[derive(Debug, Error)]
pub enum AuthenticationError {
    #[error("the TLS handshake failed: {0}")]
    Handshake(io::Error),
    #[error("the client certificate does not have the name that --tls-principal selects")]
    UnnamedCertificate,
    #[error(
        "more than {UNAUTHENTICATED_BYTES} bytes before authentication; check the client's security.protocol"
    )]
    TooLarge,
    #[error("not authenticated after {0:?}")]
    TimedOut(Duration),
    #[error("an unexpected request before authentication; check the client's security.protocol")]
    UnexpectedRequest,
    #[error("the client's sasl.mechanism is not enabled on this listener")]
    UnsupportedMechanism,
    #[error("a malformed SASL message")]
    Malformed,
    #[error("unknown user")]
    UnknownUser,
    #[error("wrong password of user {0:?}")]
    WrongPassword(String),
    #[error("the client asks to act as another user")]
    Impersonation,
    #[error("the name ANONYMOUS is reserved for clients that do not authenticate")]
    ReservedName,
    #[error("invalid token: {0}")]
    InvalidToken(&'static str),
    /// The credentials may be right, so the client is to try again.
    #[error("the credentials cannot be checked: {0}")]
    Unavailable(&'static str),
    #[error("the principal changed during reauthentication")]
    ChangedPrincipal,
    #[error("the mechanism changed during reauthentication")]
    ChangedMechanism,
}
