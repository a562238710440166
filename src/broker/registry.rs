//! The table of APIs: versions served, versions advertised, and handlers.
//!
//! An API is one file in [`crate::apis`] and one row in a table there. The response of ApiVersions is
//! derived from the table, so it always agrees with what is served.
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures::future::BoxFuture;
use kafka_protocol::protocol::{HeaderVersion, Request};
use tidemark_core::access::Operation;
use tidemark_protocol::byte_reader::{MAX_ELEMENTS, MalformedRequest, RepeatedNames};
use tidemark_protocol::codec::{self, CallError};
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::schema::{RequestShape, Schema, TOPIC_IDS_SINCE};
use tidemark_protocol::{frame, schema};
use uuid::Uuid;

use crate::authorization::Permissions;
use crate::group_coordinator::{ClientIdentity, GroupCoordinator, RequestContext};
use crate::limits::{AnswerBudget, Charge};
use crate::not_served::NOT_SERVED;

/// One request on its way through a handler.
#[derive(Debug)]
pub struct Call {
    /// The version asked for; within the API's range.
    pub version: i16,
    /// Goes back in the response.
    pub correlation_id: i32,
    pub client: Arc<ClientIdentity>,
    pub permissions: Permissions,
    /// What the request is charged with in the budget of all connections.
    pub charges: Vec<Charge>,
    /// What the response may take in memory.
    pub answer: AnswerBudget,
}

impl Call {
    /// What the response depends on besides the request. A handler that waits for other clients drops its
    /// call before, which gives the charges back, and keeps no part of the frame.
    pub fn context(&self) -> RequestContext {
        RequestContext {
            version: self.version,
            client: Arc::clone(&self.client),
            permissions: self.permissions.clone(),
        }
    }

    /// [`Permissions::check_group`] with the topics that the group reads now.
    pub(crate) fn check_group(
        &self,
        groups: &impl GroupCoordinator,
        operation: Operation,
        group: &str,
    ) -> Result<(), ErrorCode> {
        self.permissions
            .check_group(operation, group, || groups.topics_of(group))
    }

    /// The name of a topic of OffsetCommit or OffsetFetch, see [`TOPIC_IDS_SINCE`].
    pub fn topic_name(
        &self,
        groups: &impl GroupCoordinator,
        name: &str,
        id: Uuid,
    ) -> Result<Arc<str>, ErrorCode> {
        if self.version < TOPIC_IDS_SINCE {
            return Ok(name.into());
        }
        groups.topic_name(id).ok_or(ErrorCode::UnknownTopicId)
    }
}

pub type ResponseFrame = Result<BytesMut, CallError>;

/// Decodes a request body, handles it and encodes the response.
pub type Handler<S> = Box<dyn Fn(Arc<S>, Call, Bytes) -> BoxFuture<'static, ResponseFrame> + Send + Sync>;

/// How an API is handled.
pub enum ApiHandler<S> {
    /// By a function over the structs of the protocol crate.
    Decoded(Handler<S>),
    ApiVersions,
    /// By the produce path, without decoding.
    Produce,
    /// By the fetch path, without encoding.
    Fetch,
}

pub struct ApiEntry<S> {
    pub key: i16,
    /// Its name, as Kafka's documentation writes it.
    pub name: &'static str,
    /// The oldest version served.
    pub min: i16,
    /// The newest version served.
    pub max: i16,
    /// The oldest version advertised; lower than `min` only where a client requires it.
    pub shown_from: i16,
    /// The request header's version for a version of the API; 2 means flexible.
    pub request_header: fn(i16) -> i16,
    /// The request's fields, checked before it is decoded; empty where the handler reads the bytes itself.
    pub schema: Schema,
    /// Decodes a body and drops it; returns how many bytes were left. For tests and fuzzing.
    pub decodes: fn(i16, &[u8]) -> Result<usize, CallError>,
    pub handler: ApiHandler<S>,
}

impl<S> fmt::Debug for ApiHandler<S> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ApiHandler").finish_non_exhaustive()
    }
}

impl<S> fmt::Debug for ApiEntry<S> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{} ({}) {}..={}",
            self.name, self.key, self.min, self.max
        )
    }
}

impl<S> ApiEntry<S> {
    /// Checks that a body holds all it claims to, and no more elements than one request may carry.
    pub fn walk(&self, version: i16, body: &[u8]) -> Result<RequestShape, MalformedRequest> {
        if self.schema.is_empty() {
            return Ok(RequestShape {
                length: body.len(),
                elements: 0,
                names: RepeatedNames::default(),
            });
        }
        let flexible = (self.request_header)(version) >= 2;
        let shape = schema::walk(self.schema, version, flexible, body, MAX_ELEMENTS)?;
        shape.names.check().map(|()| shape)
    }
}

impl<S: Send + Sync + 'static> ApiEntry<S> {
    /// A row whose function `handle` takes a decoded request. The response must not set a field that the
    /// version does not have where the protocol crate refuses to encode it: the tests encode every version.
    ///
    /// With `is_counted` the response can be much longer than the request. `handle` then counts it
    /// ([`Call::answer`]), waits for no other client, and is called a second time with a larger budget if the
    /// first one is exceeded.
    pub fn new<R, F, A>(
        name: &'static str,
        versions: RangeInclusive<i16>,
        schema: Schema,
        is_counted: bool,
        handle: F,
    ) -> Self
    where
        R: Request + Send + 'static,
        F: Fn(Arc<S>, Call, R) -> A + Copy + Send + Sync + 'static,
        A: Future<Output = R::Response> + Send + 'static,
    {
        let handler = move |service, call, body| -> BoxFuture<'static, ResponseFrame> {
            if is_counted {
                Box::pin(respond_counted(handle, service, call, body))
            } else {
                Box::pin(respond(handle, service, call, body))
            }
        };
        Self {
            key: R::KEY,
            name,
            min: *versions.start(),
            max: *versions.end(),
            shown_from: *versions.start(),
            request_header: R::header_version,
            schema,
            decodes: decodes::<R>,
            handler: ApiHandler::Decoded(Box::new(handler)),
        }
    }

    /// This row for a broker, whose requests go on to the service that `service_of` returns.
    pub fn within<B: Send + Sync + 'static>(self, service_of: fn(&B) -> &Arc<S>) -> ApiEntry<B> {
        let handler = match self.handler {
            ApiHandler::Decoded(handler) => {
                ApiHandler::Decoded(Box::new(move |broker: Arc<B>, call, body| {
                    handler(Arc::clone(service_of(&broker)), call, body)
                }))
            }
            ApiHandler::ApiVersions => ApiHandler::ApiVersions,
            ApiHandler::Produce => ApiHandler::Produce,
            ApiHandler::Fetch => ApiHandler::Fetch,
        };
        ApiEntry {
            key: self.key,
            name: self.name,
            min: self.min,
            max: self.max,
            shown_from: self.shown_from,
            request_header: self.request_header,
            schema: self.schema,
            decodes: self.decodes,
            handler,
        }
    }
}

fn decodes<R: Request>(version: i16, body: &[u8]) -> Result<usize, CallError> {
    let mut body = Bytes::copy_from_slice(body);
    codec::decode::<R>(&mut body, version)?;
    Ok(body.len())
}

async fn respond<S, R, F, A>(handle: F, service: Arc<S>, call: Call, mut body: Bytes) -> ResponseFrame
where
    R: Request,
    F: Fn(Arc<S>, Call, R) -> A,
    A: Future<Output = R::Response>,
{
    let (version, correlation_id) = (call.version, call.correlation_id);
    let request = codec::decode(&mut body, version)?;
    drop(body);
    let response = handle(service, call, request).await;
    encode::<R>(&response, version, correlation_id)
}

/// Builds a response that turns out to be large a second time, when no other large one is built.
async fn respond_counted<S, R, F, A>(handle: F, service: Arc<S>, mut call: Call, body: Bytes) -> ResponseFrame
where
    R: Request,
    F: Fn(Arc<S>, Call, R) -> A,
    A: Future<Output = R::Response>,
{
    let (version, correlation_id) = (call.version, call.correlation_id);
    // The frame is needed to the end.
    let _frame = std::mem::take(&mut call.charges);
    let (client, permissions) = (Arc::clone(&call.client), call.permissions.clone());
    let counted = call.answer.clone();
    let response = handle(
        Arc::clone(&service),
        call,
        codec::decode(&mut body.clone(), version)?,
    )
    .await;
    if !counted.is_exceeded() {
        return encode::<R>(&response, version, correlation_id);
    }
    drop(response);
    let (counted, _turn) = counted.alone().await;
    let call = Call {
        version,
        correlation_id,
        client,
        permissions,
        charges: Vec::new(),
        answer: counted.clone(),
    };
    let response = handle(service, call, codec::decode(&mut body.clone(), version)?).await;
    if counted.is_exceeded() {
        return Err(CallError::TooLarge);
    }
    encode::<R>(&response, version, correlation_id)
}

pub(crate) fn encode<R: Request>(response: &R::Response, version: i16, correlation_id: i32) -> ResponseFrame {
    let mut out = BytesMut::new();
    let start = frame::start_response(&mut out, correlation_id, R::Response::header_version(version));
    codec::encode(response, version, &mut out)?;
    frame::finish_response(&mut out, start, 0)?;
    Ok(out)
}

/// The APIs by key.
#[derive(Debug)]
pub struct ApiTable<S> {
    entries: Vec<ApiEntry<S>>,
}

impl<S> ApiTable<S> {
    /// A table of these entries. Of two with one key the later one holds.
    pub fn new(entries: impl IntoIterator<Item = ApiEntry<S>>) -> Self {
        let mut table: Vec<ApiEntry<S>> = Vec::new();
        for entry in entries {
            match table.binary_search_by_key(&entry.key, |known| known.key) {
                Ok(at) => table[at] = entry,
                Err(at) => table.insert(at, entry),
            }
        }
        Self { entries: table }
    }

    pub fn get(&self, key: i16) -> Option<&ApiEntry<S>> {
        let at = self.entries.binary_search_by_key(&key, |entry| entry.key).ok()?;
        self.entries.get(at)
    }

    /// What an API is called that is served or left out on purpose; `unknown` for any other.
    pub fn name(&self, key: i16) -> &'static str {
        let served = self.get(key).map(|entry| entry.name);
        let mut left_out = NOT_SERVED.iter().filter(|(known, ..)| *known == key);
        served
            .or_else(|| left_out.next().map(|(_, name, _)| *name))
            .unwrap_or("unknown")
    }

    /// All entries, by key.
    pub fn entries(&self) -> &[ApiEntry<S>] {
        &self.entries
    }
}
