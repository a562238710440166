//! One authentication or reauthentication: request frames in, response frames out.
//!
//! The states and error codes are those of Kafka's `SaslServerAuthenticator`. After version 0 of
//! SaslHandshake the messages are frames by themselves, without a header and without a way to report an
//! error.
use std::fmt;
use std::time::Duration;

use bytes::{BufMut, BytesMut};
use kafka_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use kafka_protocol::protocol::{HeaderVersion, Request, StrBytes};
use tidemark_core::telemetry::clock::millis;
use tidemark_net::principal::Principal;
use tidemark_protocol::byte_reader::ByteReader;
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::frame::RequestPrefix;
use tidemark_protocol::{error_code, frame};

use super::authenticator::Authenticator;
use super::mechanism::Mechanism;
use super::scram::ScramExchange;
use super::scram_keys::ScramHash;
use super::{bearer, plain};
use crate::authentication::authentication_error::AuthenticationError;
use crate::registry;

/// The result of an authentication.
#[derive(Debug, Clone)]
pub struct Authenticated {
    pub principal: Principal,
    pub mechanism: Mechanism,
    /// After this time the client must authenticate again.
    pub lifetime: Option<Duration>,
}

/// What becomes of the connection after a response.
#[derive(Debug)]
pub enum SaslOutcome {
    /// The next frame belongs to this session too.
    Continue,
    Authenticated(Authenticated),
    /// The connection is closed; first the client acknowledges if `SaslSession::awaits_acknowledgement`.
    Failed(AuthenticationError),
}

/// One authentication of one connection.
pub struct SaslSession<'a> {
    authenticator: &'a Authenticator,
    /// The authentication that this one renews.
    previous: Option<Authenticated>,
    mechanism: Option<Mechanism>,
    has_headers: bool,
    stage: SaslStage,
}

enum SaslStage {
    FirstMessage,
    Proof(Box<ScramExchange>),
    /// A client whose token was rejected answers once more, and then gets the error (RFC 7628, 3.2.3).
    Acknowledgement,
    Finished,
}

impl fmt::Debug for SaslSession<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_tuple("SaslSession")
            .field(&self.mechanism)
            .finish()
    }
}

impl<'a> SaslSession<'a> {
    /// Expects a SaslHandshake. Principal and mechanism must be those of `previous`, if there is one.
    pub fn new(authenticator: &'a Authenticator, previous: Option<Authenticated>) -> Self {
        Self {
            authenticator,
            previous,
            mechanism: None,
            has_headers: true,
            stage: SaslStage::FirstMessage,
        }
    }

    /// The mechanism, once the handshake has succeeded.
    pub fn mechanism(&self) -> Option<Mechanism> {
        self.mechanism
    }

    /// Whether the client has failed, and gets its error as the response to one more frame.
    pub(crate) fn awaits_acknowledgement(&self) -> bool {
        matches!(self.stage, SaslStage::Acknowledgement)
    }

    /// Takes a frame without its length. Returns a whole response frame, or no bytes where there is none.
    pub async fn receive(&mut self, frame: &[u8]) -> (BytesMut, SaslOutcome) {
        let received = match self.mechanism {
            None => self.handshake(frame),
            Some(mechanism) if self.has_headers => self.authenticate(mechanism, frame).await,
            Some(mechanism) => {
                let (message, outcome) = self.step(mechanism, frame).await;
                Some((
                    message.map(|message| bare_frame(&message)).unwrap_or_default(),
                    outcome,
                ))
            }
        };
        received.unwrap_or_else(|| {
            (
                BytesMut::new(),
                SaslOutcome::Failed(AuthenticationError::UnexpectedRequest),
            )
        })
    }

    fn handshake(&mut self, frame: &[u8]) -> Option<(BytesMut, SaslOutcome)> {
        let (request, mut body) = request_body::<SaslHandshakeRequest>(frame)?;
        let name = body.string().ok()?;
        self.mechanism = self.authenticator.mechanisms().find(|known| known.name() == name);
        self.has_headers = request.version >= 1;
        let (error, outcome) = match self.mechanism {
            Some(_) => (None, SaslOutcome::Continue),
            None => (
                Some(ErrorCode::UnsupportedSaslMechanism),
                SaslOutcome::Failed(AuthenticationError::UnsupportedMechanism),
            ),
        };
        let names = self.authenticator.mechanisms().map(Mechanism::name);
        let response = SaslHandshakeResponse::default()
            .with_error_code(error_code::number(error))
            .with_mechanisms(names.map(StrBytes::from_static_str).collect());
        Some((encode::<SaslHandshakeRequest>(&response, request)?, outcome))
    }

    async fn authenticate(&mut self, mechanism: Mechanism, frame: &[u8]) -> Option<(BytesMut, SaslOutcome)> {
        let (request, mut body) = request_body::<SaslAuthenticateRequest>(frame)?;
        let message = body.rest().get(body.nullable_bytes_range().ok()??)?;
        let (message, outcome) = self.step(mechanism, message).await;
        let mut response = SaslAuthenticateResponse::default();
        match &outcome {
            // Clients give up after an error response, but connect again after a connection is closed.
            SaslOutcome::Failed(AuthenticationError::Unavailable(_)) => {
                return Some((BytesMut::new(), outcome));
            }
            SaslOutcome::Failed(error) if message.is_none() => {
                response.error_code = ErrorCode::SaslAuthenticationFailed.code();
                response.error_message = Some(client_message(mechanism, error).into());
            }
            SaslOutcome::Authenticated(done) if request.version >= 1 => {
                response.session_lifetime_ms = done.lifetime.map_or(0, millis);
            }
            _ => {}
        }
        response.auth_bytes = message.unwrap_or_default().into();
        Some((encode::<SaslAuthenticateRequest>(&response, request)?, outcome))
    }

    /// Takes a message of the mechanism and returns the server's, if there is one.
    async fn step(&mut self, mechanism: Mechanism, message: &[u8]) -> (Option<String>, SaslOutcome) {
        match self.check(mechanism, message).await {
            Ok((message, outcome)) => (Some(message), outcome),
            Err(error @ AuthenticationError::InvalidToken(_)) => {
                self.stage = SaslStage::Acknowledgement;
                (Some(bearer::REJECTION.to_owned()), SaslOutcome::Failed(error))
            }
            Err(error) => (None, SaslOutcome::Failed(error)),
        }
    }

    async fn check(
        &mut self,
        mechanism: Mechanism,
        message: &[u8],
    ) -> Result<(String, SaslOutcome), AuthenticationError> {
        let Authenticator { users, tokens, .. } = self.authenticator;
        let users = users.as_deref().ok_or(AuthenticationError::UnsupportedMechanism);
        let tokens = tokens.as_deref().ok_or(AuthenticationError::UnsupportedMechanism);
        let hash = match (std::mem::replace(&mut self.stage, SaslStage::Finished), mechanism) {
            (SaslStage::FirstMessage, Mechanism::ScramSha256) => ScramHash::Sha256,
            (SaslStage::FirstMessage, Mechanism::ScramSha512) => ScramHash::Sha512,
            (SaslStage::FirstMessage, Mechanism::Plain) => {
                let user = plain::check(users?, message).await?;
                return Ok((String::new(), self.admit(mechanism, &user, Duration::MAX)?));
            }
            (SaslStage::FirstMessage, Mechanism::OauthBearer) => {
                let (user, valid_for) = bearer::check(tokens?, message).await?;
                return Ok((String::new(), self.admit(mechanism, &user, valid_for)?));
            }
            (SaslStage::Proof(exchange), _) => {
                let (user, signature) = exchange.finish(message)?;
                return Ok((signature, self.admit(mechanism, &user, Duration::MAX)?));
            }
            (SaslStage::Acknowledgement | SaslStage::Finished, _) => {
                return Err(AuthenticationError::UnexpectedRequest);
            }
        };
        let (exchange, challenge) = ScramExchange::start(users?, hash, message)?;
        self.stage = SaslStage::Proof(Box::new(exchange));
        Ok((challenge, SaslOutcome::Continue))
    }

    /// `valid_for` is how long the credentials of `user` hold.
    fn admit(
        &self,
        mechanism: Mechanism,
        user: &str,
        valid_for: Duration,
    ) -> Result<SaslOutcome, AuthenticationError> {
        let principal = Principal::user(user);
        match &self.previous {
            _ if principal.is_anonymous() => Err(AuthenticationError::ReservedName),
            Some(previous) if previous.mechanism != mechanism => Err(AuthenticationError::ChangedMechanism),
            Some(previous) if previous.principal != principal => Err(AuthenticationError::ChangedPrincipal),
            _ => Ok(SaslOutcome::Authenticated(Authenticated {
                principal,
                mechanism,
                lifetime: self.authenticator.max_session.map(|most| most.min(valid_for)),
            })),
        }
    }
}

/// Header and body of a frame, if it is a request `R` in a version that is served.
fn request_body<R: Request>(frame: &[u8]) -> Option<(RequestPrefix, ByteReader<'_>)> {
    let mut header = ByteReader::new(frame, false);
    let request = frame::request_prefix(&mut header).ok()?;
    let header_version = <R as HeaderVersion>::header_version(request.version);
    frame::client_id(&mut header, header_version).ok()?;
    let is_served = request.key == R::KEY && (R::VERSIONS.min..=R::VERSIONS.max).contains(&request.version);
    is_served.then(|| (request, ByteReader::new(header.rest(), header_version >= 2)))
}

fn encode<R: Request>(response: &R::Response, request: RequestPrefix) -> Option<BytesMut> {
    registry::encode::<R>(response, request.version, request.correlation_id).ok()
}

fn bare_frame(message: &str) -> BytesMut {
    let mut frame = BytesMut::new();
    frame.put_uint(message.len() as u64, frame::LENGTH_BYTES);
    frame.put_slice(message.as_bytes());
    frame
}

/// The reason for the client, which does not show whether a user exists.
fn client_message(mechanism: Mechanism, error: &AuthenticationError) -> String {
    use AuthenticationError::{UnexpectedRequest, UnknownUser, WrongPassword};
    match (error, mechanism) {
        (UnknownUser | WrongPassword(_), _) => {
            "Authentication failed: Invalid username or password".to_owned()
        }
        (UnexpectedRequest, Mechanism::OauthBearer) => bearer::REJECTION.to_owned(),
        _ => format!("Authentication failed: {error}"),
    }
}
