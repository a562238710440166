//! Messages of the protocol crate as bytes, in the versions the crate has and in newer ones.
use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::{Decodable, Encodable, Message, Request};
use thiserror::Error;

use crate::byte_reader::MalformedRequest;
use crate::schema::{Schema, newer};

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

/// How the messages of one version of an API are read and written.
#[derive(Debug, Clone, Copy)]
pub struct MessageCodec {
    version: i16,
    /// The newest version up to this one that the protocol crate has for both request and response.
    known: i16,
    /// The fields in which the two differ.
    schema: Schema,
}

impl MessageCodec {
    pub fn request<R: Request>(version: i16) -> Self {
        let known = version.min(R::VERSIONS.max).min(R::Response::VERSIONS.max);
        Self {
            version,
            known,
            schema: newer::schemas(R::KEY).0,
        }
    }

    pub fn response<R: Request>(version: i16) -> Self {
        Self {
            schema: newer::schemas(R::KEY).1,
            ..Self::request::<R>(version)
        }
    }

    /// Decodes a message at the front of `body`. A client's request must have passed
    /// [`crate::schema::walk`] before.
    pub fn decode<M: Decodable>(&self, body: &mut Bytes) -> Result<M, CallError> {
        if self.known < self.version {
            *body = newer::translate(self.schema, self.version, self.known, body)?.into();
        }
        M::decode(body, self.known).map_err(|error| CallError::Decode(error.to_string()))
    }

    /// Appends a message to `out`.
    pub fn encode(&self, message: &impl Encodable, out: &mut BytesMut) -> Result<(), CallError> {
        let failed = |error: &dyn std::fmt::Display| CallError::Encode(error.to_string());
        let size = message.compute_size(self.known).map_err(|error| failed(&error))?;
        out.reserve(size);
        let start = out.len();
        message.encode(out, self.known).map_err(|error| failed(&error))?;
        if self.known < self.version {
            let body = out.split_off(start);
            let body = newer::translate(self.schema, self.known, self.version, &body);
            out.extend_from_slice(&body.map_err(|error| failed(&error))?);
        }
        Ok(())
    }
}
