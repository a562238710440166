//! One connection to one broker: network, TLS, credentials and versions.
use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Duration;
use std::{fmt, io};

use kafka_protocol::messages::{ApiVersionsRequest, SaslAuthenticateRequest, SaslHandshakeRequest};
use kafka_protocol::protocol::{Request, StrBytes};
use tidemark_core::build_info::RELEASE;
use tidemark_core::text::escaped;
use tidemark_net::tls::client::explain_failure;
use tidemark_protocol::byte_reader::{ByteReader, MalformedRequest};
use tidemark_protocol::client::{Client, ClientError};
use tidemark_protocol::error_code::ErrorCode;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, sleep_until};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use super::address::host_of;
use super::connector::Connector;
use super::login::Login;
use super::race::first_success;
use super::requests::{API_VERSIONS, Api, RawResponse, TypedRequest, decode};
use super::{ClusterError, ClusterErrorKind};

/// How long one of the addresses of a name is tried alone.
const HEAD_START: Duration = Duration::from_millis(300);

/// A connection that was idle for longer is replaced. Some load balancers forget one after four minutes without a
/// reset, and a request on it would wait until its deadline.
const MAX_IDLE: Duration = Duration::from_secs(180);

/// How this client names itself to brokers.
const CLIENT_ID: &str = "tidemark";

/// Messages that one exchange may take; SCRAM needs two.
const MAX_SASL_MESSAGES: usize = 4;

const CLOSED_IN_HANDSHAKE: &str = "it closed the connection during the TLS handshake; if this listener does not use \
                                   TLS, set security.protocol to PLAINTEXT or SASL_PLAINTEXT";

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// A connection that is ready for requests.
pub(super) struct BrokerConnection {
    client: Client<Box<dyn Stream>>,
    broker: String,
    /// First and last version of each API that the broker has.
    versions: HashMap<i16, (i16, i16)>,
    /// When the broker wants to see the credentials again (KIP-368).
    authenticate_at: Option<Instant>,
    /// Until when the broker reads nothing from this connection, because of a quota.
    muted_until: Option<Instant>,
    /// When the last response came.
    used_at: Instant,
    /// Why the broker may hang up at the next request.
    suspicion: Option<&'static str>,
}

impl fmt::Debug for BrokerConnection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Connection({})", self.broker)
    }
}

impl BrokerConnection {
    /// Connects to `broker` (`host:port`) and authenticates.
    pub async fn open(broker: &str, connector: &Connector) -> Result<Self, ClusterError> {
        if let Some(problem) = connector
            .login
            .as_ref()
            .and_then(|login| login.withheld_from(broker))
        {
            return Err(not_logged_in(broker, problem.to_owned()));
        }
        let stream = connect(broker).await;
        let stream = stream.map_err(|problem| ClusterError::unreachable(broker, problem))?;
        // A broker that refuses a certificate may just hang up, so every failure from here on counts as a refusal.
        let opened = Self::log_in(broker, stream, &connector.renewed()).await;
        opened.inspect_err(|_| connector.record_refusal())
    }

    async fn log_in(broker: &str, stream: TcpStream, connector: &Connector) -> Result<Self, ClusterError> {
        let login = &connector.login;
        let unreachable = |problem: String| ClusterError::unreachable(broker, problem);
        let io_failed = |error: io::Error| ClusterError::unreachable(broker, error);
        stream.set_nodelay(true).map_err(io_failed)?;
        let peer = stream.peer_addr().map_err(io_failed)?.ip();
        if connector.tls.is_none()
            && login
                .as_ref()
                .is_some_and(|login| login.is_readable_on_the_way_to(peer))
        {
            let problem = "PLAIN without TLS would send the password in clear text; set security.protocol to SASL_SSL, or sasl.mechanism to \
                           SCRAM-SHA-512";
            return Err(unreachable(problem.to_owned()));
        }
        let stream: Box<dyn Stream> = match &connector.tls {
            Some(tls) => Box::new(handshake(broker, stream, tls).await.map_err(unreachable)?),
            None => Box::new(stream),
        };
        let mut connection = Self {
            client: Client::new(stream, CLIENT_ID),
            broker: broker.to_owned(),
            versions: HashMap::from([(API_VERSIONS.key, (API_VERSIONS.oldest, API_VERSIONS.newest))]),
            authenticate_at: None,
            muted_until: None,
            used_at: Instant::now(),
            suspicion: connector
                .tls
                .is_none()
                .then_some("if this listener uses TLS, set security.protocol to SSL or SASL_SSL"),
        };
        connection.learn_versions().await?;
        if login.is_none() {
            connection.suspicion = Some(
                "if this listener asks for credentials, set security.protocol to SASL_PLAINTEXT or SASL_SSL",
            );
        }
        connection.authenticate(connector).await?;
        Ok(connection)
    }

    async fn learn_versions(&mut self) -> Result<(), ClusterError> {
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("tidemark"))
            .with_client_software_version(StrBytes::from_static_str(RELEASE));
        let body = self.exchange(&API_VERSIONS, &request).await?.body;
        self.versions = versions(&body).map_err(|error| self.invalid(&API_VERSIONS, error.to_string()))?;
        Ok(())
    }

    async fn authenticate(&mut self, connector: &Connector) -> Result<(), ClusterError> {
        if let Some(login) = &connector.login {
            let began = Instant::now();
            let lifetime = self.run_sasl(login).await?;
            // As Kafka's own clients do, well before the end, when the broker would hang up.
            self.authenticate_at = lifetime.map(|lifetime| began + lifetime.mul_f64(0.85));
        }
        Ok(())
    }

    /// Runs a SASL exchange, for the first time or again; returns how long the broker takes requests on this
    /// connection, if that ends.
    async fn run_sasl(&mut self, login: &Login) -> Result<Option<Duration>, ClusterError> {
        let mechanism = StrBytes::from_static_str(login.mechanism());
        let request = SaslHandshakeRequest::default().with_mechanism(mechanism);
        let answer = self.send(&request).await?;
        match ErrorCode::try_from_code(answer.error_code) {
            None => {}
            Some(ErrorCode::IllegalSaslState) => {
                let problem = "this listener does not use SASL: set security.protocol to PLAINTEXT or SSL";
                return Err(self.refused(problem));
            }
            _ => {
                let offered: Vec<&str> = answer.mechanisms.iter().map(StrBytes::as_str).collect();
                let problem = format!(
                    "it offers {}, not {}; set sasl.mechanism to one of those",
                    escaped(&offered.join(", ")),
                    login.mechanism()
                );
                return Err(self.refused(problem));
            }
        }
        let (mut exchange, mut message) = login.start().await.map_err(|problem| {
            let problem = format!("there are no credentials to send: {problem}");
            not_logged_in(&self.broker, problem)
        })?;
        for _ in 0..MAX_SASL_MESSAGES {
            let request = SaslAuthenticateRequest::default().with_auth_bytes(message);
            let answer = self.send(&request).await?;
            if answer.error_code != 0 {
                let reason = answer
                    .error_message
                    .map_or_else(|| "without a reason".to_owned(), |text| text.to_string());
                login.forget_token();
                return Err(self.refused(escaped(&exchange.explain_refusal(&reason))));
            }
            let next = exchange.next(&answer.auth_bytes);
            match next.map_err(|problem| self.refused(problem))? {
                Some(next) => message = next,
                None => {
                    let lifetime = u64::try_from(answer.session_lifetime_ms).unwrap_or(0);
                    return Ok((lifetime > 0).then(|| Duration::from_millis(lifetime)));
                }
            }
        }
        Err(self.refused("it sends too many SASL challenges"))
    }

    /// Whether the connection can take a request, after waiting out a quota and authenticating again where
    /// that is due.
    pub(crate) async fn is_usable(&mut self, connector: &Connector) -> bool {
        if let Some(end) = self.muted_until.take() {
            sleep_until(end).await;
        }
        let due = self.authenticate_at.is_some_and(|at| at <= Instant::now());
        self.used_at.elapsed() < MAX_IDLE
            && self.client.is_idle()
            && (!due || self.authenticate_again(connector).await.is_ok())
    }

    async fn authenticate_again(&mut self, connector: &Connector) -> Result<(), ClusterError> {
        let authenticated = self.authenticate(&connector.renewed()).await;
        authenticated.inspect_err(|_| connector.record_refusal())
    }

    /// The broker reads no request for so long.
    pub(crate) fn mute(&mut self, time: Duration) {
        self.muted_until = Some(Instant::now() + time);
    }

    async fn send<R: TypedRequest>(&mut self, request: &R) -> Result<R::Response, ClusterError> {
        let response = self.exchange(&R::API, request).await?;
        decode::<R>(response).map_err(|problem| self.invalid(&R::API, problem))
    }

    /// The version in which a request would be sent.
    pub fn version(&self, api: &Api) -> Result<i16, ClusterError> {
        let known = self.versions.get(&api.key).copied();
        known.and_then(|known| api.negotiate(known)).ok_or_else(|| {
            ClusterError::from(ClusterErrorKind::Unsupported {
                broker: self.broker.clone(),
                api: api.name,
                wanted: api.oldest,
                known,
            })
        })
    }

    /// Sends a request and returns its response as it came.
    pub async fn exchange<R: Request>(
        &mut self,
        api: &Api,
        request: &R,
    ) -> Result<RawResponse, ClusterError> {
        self.begin(api, request).await?;
        self.receive::<R>(api, 0).await
    }

    /// Sends a request without waiting for its response.
    pub async fn begin<R: Request>(&mut self, api: &Api, request: &R) -> Result<(), ClusterError> {
        let version = self.version(api)?;
        let sent = self.client.send_as(api.key, version, request).await;
        sent.map_err(|error| self.failed(api, error))
    }

    /// The response to a request after which so many `later` ones were begun.
    pub async fn receive<R: Request>(
        &mut self,
        api: &Api,
        later: usize,
    ) -> Result<RawResponse, ClusterError> {
        let version = self.version(api)?;
        self.client.limit_responses(api.max_bytes);
        let later = i32::try_from(later).unwrap_or(i32::MAX);
        let response = self.client.receive::<R>(version, later).await;
        let body = response.map_err(|error| self.failed(api, error))?;
        self.suspicion = None;
        self.used_at = Instant::now();
        Ok(RawResponse { version, body })
    }

    fn failed(&self, api: &Api, error: ClientError) -> ClusterError {
        let problem = match error {
            ClientError::Io(error) => match (error.kind(), self.suspicion) {
                (io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset, Some(suspicion)) => {
                    format!("it closed the connection at {}; {suspicion}", api.name)
                }
                (io::ErrorKind::UnexpectedEof, None) => format!("it closed the connection at {}", api.name),
                // With TLS 1.3 a broker refuses the client's certificate after the handshake.
                _ => explain_failure(&error),
            },
            ClientError::Length { length, limit } => match other_protocol(length) {
                Some(problem) => problem.to_owned(),
                None => {
                    return ClusterError::from(ClusterErrorKind::TooLarge {
                        broker: self.broker.clone(),
                        api: api.name,
                        bytes: length,
                        limit,
                    });
                }
            },
            error => return self.invalid(api, error.to_string()),
        };
        ClusterError::unreachable(&self.broker, problem)
    }

    /// An answer that cannot be used.
    pub fn invalid(&self, api: &Api, problem: String) -> ClusterError {
        ClusterError::from(ClusterErrorKind::Answer {
            broker: self.broker.clone(),
            api: api.name,
            problem,
        })
    }

    /// Credentials that were refused.
    pub fn refused(&self, problem: impl Into<String>) -> ClusterError {
        let problem = format!("it refuses the credentials: {}", problem.into());
        not_logged_in(&self.broker, problem)
    }
}

fn not_logged_in(broker: &str, problem: String) -> ClusterError {
    let broker = broker.to_owned();
    ClusterError::from(ClusterErrorKind::Authentication { broker, problem })
}

/// Connects to the first address of the name that accepts.
async fn connect(broker: &str) -> Result<TcpStream, String> {
    let addresses = lookup_host(broker).await.map_err(|error| error.to_string())?;
    let attempt = |address: SocketAddr| (TcpStream::connect(address), HEAD_START);
    let attempts = addresses.map(attempt).collect();
    let connected = first_success(attempts, |_| false).await;
    connected.map_err(|errors| match errors.last() {
        Some(error) => error.to_string(),
        None => "the name has no address".to_owned(),
    })
}

async fn handshake(
    broker: &str,
    stream: TcpStream,
    tls: &TlsConnector,
) -> Result<impl Stream + use<>, String> {
    let name = ServerName::try_from(host_of(broker).to_owned()).map_err(|error| error.to_string())?;
    tls.connect(name, stream)
        .await
        .map_err(|error| match error.kind() {
            // A plaintext listener takes the greeting for a request of 369 MB and hangs up.
            io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => CLOSED_IN_HANDSHAKE.to_owned(),
            _ => format!("TLS: {}", explain_failure(&error)),
        })
}

/// What else speaks, by the first four bytes of what should be an answer.
fn other_protocol(length: u32) -> Option<&'static str> {
    match &length.to_be_bytes() {
        // A TLS alert or handshake record.
        [0x15 | 0x16, 3, ..] => Some("this listener uses TLS: set security.protocol to SSL or SASL_SSL"),
        b"HTTP" => Some("this is a web server, not a Kafka listener"),
        _ => None,
    }
}

/// The versions in an answer to ApiVersions 3. The protocol crate trusts the counts in its tagged fields, so
/// it does not read this.
fn versions(body: &[u8]) -> Result<HashMap<i16, (i16, i16)>, MalformedRequest> {
    let mut reader = ByteReader::new(body, true);
    let error = reader.int16()?;
    if error == ErrorCode::UnsupportedVersion.code() {
        // Answered in version 0 by a broker that does not know version 3.
        reader = ByteReader::new(reader.rest(), false);
    }
    let mut versions = HashMap::new();
    for _ in 0..reader.array_length()? {
        versions.insert(reader.int16()?, (reader.int16()?, reader.int16()?));
        reader.end_structure()?;
    }
    Ok(versions)
}
