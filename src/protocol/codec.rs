//! Messages of the protocol crate as bytes.
use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::{Decodable, Encodable};
use thiserror::Error;

use crate::byte_reader::MalformedRequest;

/// Why a request got no response.
#[derive(Debug, Error)]
pub enum CallError {
    /// The request is not what its header declares; a client error.
    #[error("malformed request: {0}")]
    Malformed(#[from] MalformedRequest),
    /// The decoder rejects what the schema allowed; also a client error.
    #[error("malformed request: {0}")]
    Decode(String),
    /// The response would exceed the memory limit of a single response.
    #[error("the response would be too large; split the request")]
    TooLarge,
    /// The response could not be encoded; a server error.
    #[error("the response could not be encoded: {0}")]
    Encode(String),
}

/// Decodes a message at the front of `body`. A client's request must have passed [`crate::schema::walk`] before.
pub fn decode<M: Decodable>(body: &mut Bytes, version: i16) -> Result<M, CallError> {
    M::decode(body, version).map_err(|error| CallError::Decode(error.to_string()))
}

/// Appends a message to `out`.
pub fn encode(message: &impl Encodable, version: i16, out: &mut BytesMut) -> Result<(), CallError> {
    let failed = |error: &dyn std::fmt::Display| CallError::Encode(error.to_string());
    out.reserve(message.compute_size(version).map_err(|error| failed(&error))?);
    message.encode(out, version).map_err(|error| failed(&error))
}
