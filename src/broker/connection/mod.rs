//! One connection: reads requests and writes responses in the same order.
//!
//! It handles one request at a time, as in Kafka: clients expect responses in the order of their requests and
//! open a second connection for requests that may wait. A malformed frame or body and an unsupported version
//! close the connection, because the client could not read an error response.
//!
//! Produce requests are the exception. While one waits for its flush, the next ones are read and appended, so
//! that they share flushes and their partitions are flushed side by side. Those that arrive together are appended
//! together and acknowledged together: one write to a file or to the socket costs as much as checking and copying
//! a small batch. Commits of offsets that arrive together share a flush too.
//!
//! Before that comes what its listener demands: a TLS handshake, then a SASL authentication.
pub(crate) mod abandoned;
mod acknowledgements;
mod backlog;
pub(crate) mod close_reason;
mod commits;
pub(crate) mod request_buffer;
pub mod response_writer;
pub(crate) mod tls_session;
pub(crate) mod transport;

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{Buf, Bytes, BytesMut};
use kafka_protocol::messages::ApiKey;
use tidemark_net::principal::Principal;
use tidemark_net::tls::server_tls::ServerTls;
use tidemark_protocol::byte_reader::ByteReader;
use tidemark_protocol::codec::CallError;
use tidemark_protocol::frame;
use tidemark_protocol::frame::{LENGTH_BYTES, RequestPrefix, is_request};
use tokio::net::TcpStream;
use zeroize::Zeroize;

use crate::apis::api_versions;
use crate::authentication::authentication_error::AuthenticationError;
use crate::authentication::authentication_log::{NO_MECHANISM, TLS};
use crate::authentication::sasl::mechanism::Mechanism;
use crate::authentication::sasl::sasl_session::{Authenticated, SaslOutcome, SaslSession};
use crate::authorization::Permissions;
use crate::broker::Broker;
use crate::connection::backlog::Backlog;
use crate::connection::close_reason::CloseReason;
use crate::connection::commits::BegunCommit;
use crate::connection::request_buffer::RequestBuffer;
use crate::connection::response_writer::{EncodedResponse, ResponseWriter};
use crate::connection::tls_session::TlsSession;
use crate::connection::transport::Transport;
use crate::group_coordinator::ClientIdentity;
use crate::limits::{AnswerBudget, Charge, FREE_ELEMENTS, FREE_FRAME_BYTES, UNAUTHENTICATED_BYTES};
use crate::produce::pipelined::{self, Ahead};
use crate::produce::produced::Produced;
use crate::registry::{ApiEntry, ApiHandler, Call};
use crate::server::Server;
use crate::{fetch, produce};

/// The most bytes with which a client may acknowledge a failed authentication.
const ACKNOWLEDGEMENT_BYTES: usize = 4 << 10;

/// A connection that is idle for this long frees its buffer.
const KEEP_BUFFER: Duration = Duration::from_millis(500);

/// The most characters of a client id that are logged.
const MAX_LOGGED_ID: usize = 100;

/// How long the response to a failed authentication waits, ms (`connection.failed.authentication.delay.ms`).
/// The jitter hides how long the check took.
const FAILURE_DELAY_MS: RangeInclusive<u64> = 100..=150;

/// A frame without its length, and the memory it is charged for.
struct Frame {
    body: BytesMut,
    charge: Charge,
}

pub(crate) struct Connection<S> {
    server: Arc<Server<S>>,
    transport: Transport,
    /// The last SASL authentication, with its monotonic time.
    authenticated: Option<(Authenticated, Duration)>,
    peer: SocketAddr,
    client: Arc<ClientIdentity>,
    /// The client's software as `name/version`; empty until ApiVersions names it.
    software: String,
    /// The current request, or the last one.
    request: Option<RequestPrefix>,
    input: RequestBuffer,
    writer: ResponseWriter,
    fetch: fetch::FetchState,
    ahead: Ahead,
    backlog: Backlog,
    commits: Vec<BegunCommit>,
}

impl<S: Broker> Connection<S> {
    pub(crate) fn new(server: Arc<Server<S>>, stream: TcpStream, peer: SocketAddr, id: u64) -> Self {
        let client = ClientIdentity {
            id: Arc::from(""),
            host: Arc::from(format!("/{}", peer.ip().to_canonical())),
            connection: id,
            principal: Principal::anonymous(),
        };
        Self {
            server,
            transport: Transport {
                socket: stream,
                tls: None,
            },
            authenticated: None,
            peer,
            client: Arc::new(client),
            software: String::new(),
            request: None,
            input: RequestBuffer::default(),
            writer: ResponseWriter::default(),
            fetch: fetch::FetchState::default(),
            ahead: Ahead::new(),
            backlog: Backlog::default(),
            commits: Vec::new(),
        }
    }

    /// The client, as identified by its last request.
    pub(crate) fn client(&self) -> &ClientIdentity {
        &self.client
    }

    /// Serves until the connection must be closed; returns why.
    pub(crate) async fn run(&mut self) -> CloseReason {
        let Err(reason) = self.serve().await;
        if !matches!(reason, CloseReason::Io(_) | CloseReason::Stalled) {
            // Records that were appended are acknowledged, whatever came after them.
            let _ = self.answer_commits().await;
            let _ = self.answer_all().await;
        }
        self.server.abandoned.add(std::mem::take(&mut self.backlog));
        self.count(reason)
    }

    async fn serve(&mut self) -> Result<Infallible, CloseReason> {
        // Boxed, so that an established connection does not keep the memory for it.
        Box::pin(self.establish()).await?;
        loop {
            let frame = self.next_frame().await?;
            if !is_request(&frame.body, ApiKey::Produce) {
                self.answer_all().await?;
            }
            match &self.authenticated {
                Some(_) if is_request(&frame.body, ApiKey::SaslHandshake) => {
                    Box::pin(self.reauthenticate(frame)).await?;
                }
                Some(session) if self.ahead.is_empty() && self.has_expired(session) => {
                    return Err(CloseReason::SessionExpired);
                }
                _ => self.handle(frame).await?,
            }
            if self.ahead.is_empty() && self.commits.is_empty() {
                if self.server.stop.is_cancelled() {
                    return Err(CloseReason::Stopping);
                }
                self.make_room().await?;
            }
            // Requests that have arrived already and need no response never wait for anything.
            tokio::task::consume_budget().await;
        }
    }

    fn has_expired(&self, (session, since): &(Authenticated, Duration)) -> bool {
        let age = self.server.service.clock().monotonic().saturating_sub(*since);
        session.lifetime.is_some_and(|lifetime| age > lifetime)
    }

    async fn establish(&mut self) -> Result<(), CloseReason> {
        let (server, began) = (Arc::clone(&self.server), Instant::now());
        if let Some(tls) = &server.security.tls {
            let result = in_time(&server, began, self.accept_tls(tls)).await;
            if let Err(CloseReason::Authentication(error)) = &result {
                server.authentications.failed(self.peer, TLS, error);
            }
            result?;
        }
        self.authenticate(began, None).await
    }

    /// As in Kafka, only a listener without SASL asks for a certificate.
    async fn accept_tls(&mut self, tls: &ServerTls) -> Result<(), CloseReason> {
        let config = match self.server.security.sasl {
            Some(_) => tls.one_way(),
            None => tls.mutual(),
        };
        let session = TlsSession::accept(&self.transport.socket, config).await?;
        if let Some(certificate) = self.transport.tls.insert(session).peer_certificate() {
            let principal = tls.principal_field().principal(certificate);
            self.set_principal(TLS, principal.ok_or(AuthenticationError::UnnamedCertificate)?);
        }
        Ok(())
    }

    fn set_principal(&mut self, mechanism: &'static str, principal: Principal) {
        self.server
            .authentications
            .succeeded(self.peer, mechanism, &principal);
        Arc::make_mut(&mut self.client).principal = principal;
    }

    /// KIP-368: a SaslHandshake on an authenticated connection starts the same exchange again.
    async fn reauthenticate(&mut self, handshake: Frame) -> Result<(), CloseReason> {
        self.authenticate(Instant::now(), Some(handshake)).await
    }

    /// Runs a SASL exchange, if the listener has SASL. `first` is its first frame, if that has been read.
    async fn authenticate(&mut self, began: Instant, first: Option<Frame>) -> Result<(), CloseReason> {
        let server = Arc::clone(&self.server);
        let Some(authenticator) = &server.security.sasl else {
            return Ok(());
        };
        let previous = self.authenticated.take().map(|(previous, _)| previous);
        let mut session = SaslSession::new(authenticator, previous);
        let (error, response) = match in_time(&server, began, self.exchange(&mut session, first)).await {
            Ok(None) => return Ok(()),
            Ok(Some(rejection)) => rejection,
            Err(CloseReason::Authentication(error)) => (error, BytesMut::new()),
            Err(reason) => return Err(reason),
        };
        let mechanism = session.mechanism().map_or(NO_MECHANISM, Mechanism::name);
        server.authentications.failed(self.peer, mechanism, &error);
        // The connection is closed whether or not the client takes its error.
        let _ = in_time(&server, began, self.reject(&mut session, response)).await;
        Err(error.into())
    }

    /// Returns `None` once the client is authenticated; otherwise why it is not, and the response to send.
    async fn exchange(
        &mut self,
        session: &mut SaslSession<'_>,
        mut first: Option<Frame>,
    ) -> Result<Option<(AuthenticationError, BytesMut)>, CloseReason> {
        let mut allowance = UNAUTHENTICATED_BYTES;
        loop {
            let mut frame = match first.take() {
                Some(frame) => frame,
                None => self.unauthenticated_frame(&mut allowance).await?,
            };
            if session.mechanism().is_none() && is_request(&frame.body, ApiKey::ApiVersions) {
                self.handle(frame).await?;
                continue;
            }
            let (response, outcome) = session.receive(&frame.body).await;
            frame.body.zeroize();
            match outcome {
                SaslOutcome::Continue => self.write(EncodedResponse::whole(response)).await?,
                SaslOutcome::Failed(error) => return Ok(Some((error, response))),
                SaslOutcome::Authenticated(done) => {
                    self.set_principal(done.mechanism.name(), done.principal.clone());
                    self.authenticated = Some((done, self.server.service.clock().monotonic()));
                    return self.write(EncodedResponse::whole(response)).await.map(|()| None);
                }
            }
        }
    }

    async fn reject(&mut self, session: &mut SaslSession<'_>, response: BytesMut) -> Result<(), CloseReason> {
        tokio::time::sleep(Duration::from_millis(fastrand::u64(FAILURE_DELAY_MS))).await;
        self.write(EncodedResponse::whole(response)).await?;
        if session.awaits_acknowledgement() {
            let mut allowance = ACKNOWLEDGEMENT_BYTES;
            let acknowledgement = self.unauthenticated_frame(&mut allowance).await?;
            let (response, _) = session.receive(&acknowledgement.body).await;
            self.write(EncodedResponse::whole(response)).await?;
        }
        Ok(())
    }

    /// Reads a frame that is charged to `allowance`, in bytes, and not to the budget of authenticated
    /// clients.
    async fn unauthenticated_frame(&mut self, allowance: &mut usize) -> Result<Frame, CloseReason> {
        self.fill(LENGTH_BYTES).await?;
        let length = u32::from_be_bytes(self.input.prefix()) as usize;
        let left = allowance.checked_sub(length.saturating_add(LENGTH_BYTES));
        *allowance = left.ok_or(AuthenticationError::TooLarge)?;
        self.fill(length + LENGTH_BYTES).await?;
        Ok(Frame {
            body: self.input.take_frame(length),
            charge: Charge::none(),
        })
    }

    fn count(&self, reason: CloseReason) -> CloseReason {
        let (server, metrics) = (&self.server, self.server.service.metrics());
        let api = self.request.map_or("", |request| server.table.name(request.key));
        match &reason {
            CloseReason::Unsupported { .. } => metrics.unsupported_request(api),
            CloseReason::Call(error @ CallError::Encode(_)) => {
                tracing::error!(peer = %self.peer, %error, "cannot encode a response");
                return reason;
            }
            CloseReason::Frame(_) | CloseReason::Malformed(_) | CloseReason::Call(_) => {
                metrics.malformed_requests.inc();
            }
            CloseReason::SessionExpired => {
                metrics.expired_sessions.inc();
                return reason;
            }
            _ => return reason,
        }
        if let Some(suppressed) = server.rejected_requests.pass(server.service.clock().monotonic()) {
            let client_id: String = self.client.id.chars().take(MAX_LOGGED_ID).collect();
            tracing::warn!(
                peer = %self.peer,
                ?client_id,
                software = self.software,
                api,
                version = self.request.map(|request| request.version),
                %reason,
                suppressed,
                "connection closed because of an invalid request"
            );
        }
        reason
    }

    async fn next_frame(&mut self) -> Result<Frame, CloseReason> {
        self.request = None;
        if self.input.is_empty() {
            self.first_bytes().await?;
        }
        if self.input.len() < LENGTH_BYTES {
            let deadline = self.server.limits.frame_deadline;
            let prefix = tokio::time::timeout(deadline, self.fill(LENGTH_BYTES));
            prefix.await.map_err(|_| CloseReason::Slow(deadline))??;
        }
        let length = frame::frame_length(self.input.prefix(), self.server.limits.max_frame_bytes)?;
        let is_free = length <= FREE_FRAME_BYTES && self.input.len() >= length + LENGTH_BYTES;
        // A Produce request is handled within the buffer that has it.
        let charge = if is_free || self.input.has_produce_request() {
            Charge::none()
        } else {
            let time = self.server.limits.frame_time(length);
            tokio::time::timeout(time, self.arrival(length))
                .await
                .map_err(|_| CloseReason::Slow(time))??
        };
        let body = self.input.take_frame(length);
        Ok(Frame { body, charge })
    }

    /// Reads the rest of a frame of `length` bytes into the memory that it is charged for. While others wait
    /// for as much, it may not hold it for longer than a frame takes that is sent at once.
    async fn arrival(&mut self, length: usize) -> Result<Charge, CloseReason> {
        let server = Arc::clone(&self.server);
        let charge = self.acknowledging(server.budget.charge(length)).await?;
        let (began, before) = (Instant::now(), self.input.len());
        let interval = server.limits.contested_delay / 4;
        loop {
            if let Ok(filled) = tokio::time::timeout(interval, self.fill(length + LENGTH_BYTES)).await {
                return filled.map(|()| charge);
            }
            let (received, elapsed) = (self.input.len() - before, began.elapsed());
            if server.budget.is_contested(length) && server.limits.gives_way(received, elapsed) {
                return Err(CloseReason::Slow(elapsed));
            }
        }
    }

    /// Waits for the first bytes of a request. An idle connection holds no buffer.
    async fn first_bytes(&mut self) -> Result<(), CloseReason> {
        let server = Arc::clone(&self.server);
        let idle = server.limits.idle;
        let mut wait = if self.input.is_allocated() {
            KEEP_BUFFER.min(idle)
        } else {
            idle
        };
        loop {
            match self.input.try_fill(&mut self.transport, LENGTH_BYTES) {
                Ok(0) => return Err(CloseReason::Closed),
                Ok(_) => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error.into()),
            }
            tokio::select! {
                biased;
                () = server.stop.cancelled() => return Err(CloseReason::Stopping),
                ready = tokio::time::timeout(wait, self.readable()) => match ready {
                    Ok(ready) => ready?,
                    Err(_) if wait < idle => {
                        self.input.free();
                        wait = idle;
                    }
                    Err(_) => return Err(CloseReason::Idle(idle)),
                },
            }
        }
    }

    /// Reads until the buffer holds `whole` bytes.
    async fn fill(&mut self, whole: usize) -> Result<(), CloseReason> {
        while self.input.len() < whole {
            match self.input.try_fill(&mut self.transport, whole) {
                Ok(0) => return Err(CloseReason::Closed),
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.readable().await?,
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    async fn handle(&mut self, frame: Frame) -> Result<(), CloseReason> {
        let started = Instant::now();
        let mut header = ByteReader::new(&frame.body, false);
        let prefix = frame::request_prefix(&mut header)?;
        self.request = Some(prefix);
        let client_id = header.nullable_string16()?.unwrap_or_default();
        if client_id != &*self.client.id {
            let mut client = ClientIdentity::clone(&self.client);
            client.id = Arc::from(client_id);
            self.client = Arc::new(client);
        }
        let server = Arc::clone(&self.server);
        let Some(entry) = entry_for(&server, prefix)? else {
            let response = api_versions::unsupported(&server.table, prefix.correlation_id)?;
            return self.write(EncodedResponse::whole(response)).await;
        };
        if (entry.request_header)(prefix.version) >= 2 {
            header.skip_tagged_fields()?;
        }
        let body_at = header.position();
        let mut call = Call {
            version: prefix.version,
            correlation_id: prefix.correlation_id,
            client: Arc::clone(&self.client),
            permissions: Permissions::new(server.service.authorizer(), &self.client.principal, entry.name),
            charges: Vec::new(),
            answer: AnswerBudget::ordinary(&server.budget),
        };
        if matches!(entry.handler, ApiHandler::Produce) {
            if server.abandoned.is_full() {
                Box::pin(self.await_abandoned()).await?;
            }
            self.append_ahead(&call, &frame);
        }
        let Frame { mut body, charge } = frame;
        let length = body.len();
        body.advance(body_at);
        let response = match &entry.handler {
            ApiHandler::Produce => {
                let produced = self.produce(&call, body.freeze(), charge).await?;
                self.backlog.push(produced, started, &server.budget);
                if self.backlog.is_complete() {
                    server.flusher.complete();
                }
                self.input.reuse_for(length, &server.budget);
                return Ok(());
            }
            ApiHandler::ApiVersions => {
                self.software = api_versions::software(call.version, &body).unwrap_or_default();
                let response = api_versions::answer(&*server.service, &server.table, &call, &body)?;
                drop((body, charge));
                EncodedResponse::whole(response)
            }
            ApiHandler::Fetch => {
                let fetch = fetch::respond(&server, &mut self.fetch, &call, body.freeze(), charge);
                self.transport.unless_closed(fetch).await?
            }
            ApiHandler::Decoded(handler) => {
                let walked = entry.walk(call.version, &body)?;
                let is_free = length <= FREE_FRAME_BYTES && walked.elements <= FREE_ELEMENTS;
                let has_next = prefix.key == ApiKey::OffsetCommit as i16
                    && self.input.has_small_request(ApiKey::OffsetCommit);
                let is_pipelined = is_free && (has_next || !self.commits.is_empty());
                if !is_pipelined {
                    self.answer_commits().await?;
                }
                call.charges = vec![charge, server.budget.charge_elements(walked.elements).await];
                let response = handler(Arc::clone(&server.service), call, body.freeze());
                if is_pipelined {
                    return Box::pin(self.begin_commit(response, started, has_next)).await;
                }
                let response = async { response.await.map_err(CloseReason::from) };
                EncodedResponse::whole(self.transport.unless_closed(response).await?)
            }
        };
        let failed = response.failed;
        self.input.free();
        let written = self.write(response).await;
        if matches!(entry.handler, ApiHandler::Fetch) {
            self.fetch.answered();
        }
        server
            .service
            .metrics()
            .request(entry.name, started.elapsed().as_secs_f64(), failed);
        written
    }

    /// Appends the batches of a Produce request together with those of the next ones, if these have arrived.
    fn append_ahead(&mut self, call: &Call, frame: &Frame) {
        if self.ahead.is_empty() && self.input.has_produce_request() {
            let frames = std::iter::once(&frame.body[..]).chain(self.input.produce_requests());
            self.ahead = pipelined::append_ahead(&*self.server.service, &call.permissions, frames);
        }
    }

    async fn produce(&mut self, call: &Call, body: Bytes, _charge: Charge) -> Result<Produced, CloseReason> {
        let (server, mut ahead) = (Arc::clone(&self.server), std::mem::take(&mut self.ahead));
        let urgency = self.backlog.urgency(&server.flusher);
        let produced = self
            .acknowledging(produce::handle(&server, call, &body, &mut ahead, urgency))
            .await;
        self.ahead = ahead;
        produced?
    }

    /// Writes the deferred responses and this one.
    async fn write(&mut self, response: EncodedResponse) -> Result<(), CloseReason> {
        let limits = &self.server.limits;
        let bytes = response.held_bytes();
        let charge = self.server.budget.answer(bytes);
        let written = self
            .writer
            .write(&mut self.transport, response, limits.write_stall);
        if charge.is_some() {
            return written.await;
        }
        // Peers that do not read their responses hold the budget, so this peer must read its response
        // quickly.
        let Some(_charge) = self.server.budget.crowded(bytes) else {
            return Err(CloseReason::Stalled);
        };
        match tokio::time::timeout(limits.crowded_write, written).await {
            Ok(written) => written,
            Err(_) => Err(CloseReason::Stalled),
        }
    }
}

/// The entry that serves a request; `None` for an unsupported version of ApiVersions, which is answered with
/// the supported ones.
fn entry_for<S>(server: &Server<S>, prefix: RequestPrefix) -> Result<Option<&ApiEntry<S>>, CloseReason> {
    let unsupported = || CloseReason::Unsupported {
        key: prefix.key,
        version: prefix.version,
    };
    let entry = server.table.get(prefix.key).ok_or_else(unsupported)?;
    if (entry.min..=entry.max).contains(&prefix.version) {
        Ok(Some(entry))
    } else if matches!(entry.handler, ApiHandler::ApiVersions) {
        Ok(None)
    } else {
        Err(unsupported())
    }
}

/// Waits for a part of the authentication that `began` then, unless its time is over or the server stops.
async fn in_time<S, T>(
    server: &Server<S>,
    began: Instant,
    work: impl Future<Output = Result<T, CloseReason>>,
) -> Result<T, CloseReason> {
    let (limit, work) = (
        server.limits.authentication,
        server.stop.run_until_cancelled(work),
    );
    match tokio::time::timeout(limit.saturating_sub(began.elapsed()), work).await {
        Ok(done) => done.unwrap_or(Err(CloseReason::Stopping)),
        Err(_) => Err(AuthenticationError::TimedOut(limit).into()),
    }
}
