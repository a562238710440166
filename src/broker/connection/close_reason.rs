//! Why a connection is closed.
use std::io;
use std::time::Duration;

use thiserror::Error;
use tidemark_protocol::byte_reader::MalformedRequest;
use tidemark_protocol::codec::CallError;
use tidemark_protocol::frame::FrameError;

use crate::authentication::authentication_error::AuthenticationError;

/// Why a connection was closed.
#[derive(Debug, Error)]
pub(crate) enum CloseReason {
    #[error("closed by the peer")]
    Closed,
    #[error("the server is shutting down")]
    Stopping,
    #[error("no request for {0:?}")]
    Idle(Duration),
    #[error("a frame was not complete after {0:?}")]
    Slow(Duration),
    #[error("the peer does not read its response")]
    Stalled,
    #[error(transparent)]
    Authentication(#[from] AuthenticationError),
    #[error("its authentication has expired")]
    SessionExpired,
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error("unreadable request: {0}")]
    Malformed(#[from] MalformedRequest),
    #[error("version {version} of API {key} is not served")]
    Unsupported { key: i16, version: i16 },
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("records were rejected and the producer asked for no response")]
    NoAnswer,
    #[error("a segment ended before the announced length")]
    ShortSegment,
    #[error(transparent)]
    Io(#[from] io::Error),
}
