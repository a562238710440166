//! One connection to one broker: network, TLS, credentials and versions.
use std::collections::HashMap;
use std::time::{Duration, Instant};
use std::{fmt, io};

use bytes::Bytes;
use kafka_protocol::messages::{ApiVersionsRequest, SaslAuthenticateRequest, SaslHandshakeRequest};
use kafka_protocol::protocol::{Request, StrBytes};
use tidemark_protocol::byte_reader::{ByteReader, MalformedRequest};
use tidemark_protocol::client::{Client, ClientError};
use tidemark_protocol::error_code::ErrorCode;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use super::ClusterError;
use super::options::ConnectOptions;
use super::requests::{API_VERSIONS, Api, Ask, decode};
use super::sasl::Credentials;

/// Answers that carry no records have at most so many bytes.
pub(super) const LARGEST_ANSWER: usize = 32 << 20;

/// How this client names itself to brokers.
const CLIENT_ID: &str = "tidemark";

/// Messages that one exchange may take; SCRAM needs two.
const MOST_MESSAGES: usize = 4;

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
    /// Why the broker may hang up at the next request.
    suspicion: Option<&'static str>,
}

impl fmt::Debug for BrokerConnection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Connection({})", self.broker)
    }
}

impl BrokerConnection {
    /// Connects to `broker` (`host:port`) and shows it the credentials.
    pub async fn open(broker: &str, options: &ConnectOptions) -> Result<Self, ClusterError> {
        let unreachable = |problem: String| ClusterError::Unreachable {
            broker: broker.to_owned(),
            problem,
        };
        let stream = TcpStream::connect(broker)
            .await
            .map_err(|error| unreachable(error.to_string()))?;
        stream
            .set_nodelay(true)
            .map_err(|error| unreachable(error.to_string()))?;
        let peer = stream
            .peer_addr()
            .map_err(|error| unreachable(error.to_string()))?
            .ip();
        let credentials = options.credentials.as_ref().filter(|_| options.tls.is_none());
        if credentials.is_some_and(|credentials| credentials.are_readable_on_the_way_to(peer)) {
            let problem = "PLAIN without TLS would send the password in clear text; set security.protocol to SASL_SSL, or sasl.mechanism to \
                           SCRAM-SHA-512";
            return Err(unreachable(problem.to_owned()));
        }
        let stream: Box<dyn Stream> = match &options.tls {
            Some(tls) => Box::new(handshake(broker, stream, tls).await.map_err(unreachable)?),
            None => Box::new(stream),
        };
        let mut connection = Self {
            client: Client::new(stream, CLIENT_ID),
            broker: broker.to_owned(),
            versions: HashMap::from([(API_VERSIONS.key, (API_VERSIONS.version, API_VERSIONS.version))]),
            authenticate_at: None,
            suspicion: options
                .tls
                .is_none()
                .then_some("if this listener uses TLS, set security.protocol to SSL or SASL_SSL"),
        };
        connection.learn_versions().await?;
        if options.credentials.is_none() {
            connection.suspicion = Some(
                "if this listener asks for credentials, set security.protocol to SASL_PLAINTEXT or SASL_SSL",
            );
        }
        connection.authenticate(options).await?;
        Ok(connection)
    }

    async fn learn_versions(&mut self) -> Result<(), ClusterError> {
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("tidemark"))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        let body = self.exchange(&API_VERSIONS, &request).await?;
        self.versions = versions(&body).map_err(|error| self.invalid(&API_VERSIONS, error.to_string()))?;
        Ok(())
    }

    async fn authenticate(&mut self, options: &ConnectOptions) -> Result<(), ClusterError> {
        if let Some(credentials) = &options.credentials {
            let began = Instant::now();
            let lifetime = self.run_sasl(credentials).await?;
            // As Kafka's own clients do, well before the end, when the broker would hang up.
            self.authenticate_at = lifetime.map(|lifetime| began + lifetime.mul_f64(0.85));
        }
        Ok(())
    }

    /// Runs a SASL exchange, for the first time or again; returns how long the broker takes requests on this
    /// connection, if that ends.
    async fn run_sasl(&mut self, credentials: &Credentials) -> Result<Option<Duration>, ClusterError> {
        let mechanism = StrBytes::from_static_str(credentials.mechanism());
        let request = SaslHandshakeRequest::default().with_mechanism(mechanism);
        let answer = self.ask(&request).await?;
        match ErrorCode::try_from_code(answer.error_code) {
            None => {}
            Some(ErrorCode::IllegalSaslState) => {
                let problem = "this listener does not use SASL: set security.protocol to PLAINTEXT or SSL";
                return Err(self.refused(problem));
            }
            _ => {
                let offered: Vec<&str> = answer.mechanisms.iter().map(StrBytes::as_str).collect();
                let problem = format!(
                    "it offers {}, not {}",
                    offered.join(", "),
                    credentials.mechanism()
                );
                return Err(self.refused(problem));
            }
        }
        let (mut exchange, mut message) = credentials.start().map_err(|problem| self.refused(problem))?;
        for _ in 0..MOST_MESSAGES {
            let request = SaslAuthenticateRequest::default().with_auth_bytes(message);
            let answer = self.ask(&request).await?;
            if answer.error_code != 0 {
                let reason = answer
                    .error_message
                    .map_or_else(|| "without a reason".to_owned(), |text| text.to_string());
                return Err(self.refused(reason));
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

    /// Whether the connection can take a request, after showing the credentials again where that is due.
    pub async fn is_usable(&mut self, options: &ConnectOptions) -> bool {
        let due = self.authenticate_at.is_some_and(|at| at <= Instant::now());
        self.client.is_idle() && (!due || self.authenticate(options).await.is_ok())
    }

    /// Sends a request and reads its answer.
    pub async fn ask<R: Ask>(&mut self, request: &R) -> Result<R::Response, ClusterError> {
        let body = self.exchange(&R::API, request).await?;
        decode::<R>(body).map_err(|problem| self.invalid(&R::API, problem))
    }

    /// Sends a request and returns the body of its answer as it came.
    pub async fn exchange<R: Request>(&mut self, api: &Api, request: &R) -> Result<Bytes, ClusterError> {
        self.exchange_within(LARGEST_ANSWER, api, request).await
    }

    /// The same with another limit for the answer, bytes.
    pub async fn exchange_within<R: Request>(
        &mut self,
        limit: usize,
        api: &Api,
        request: &R,
    ) -> Result<Bytes, ClusterError> {
        for api in api.prerequisite().into_iter().chain([api]) {
            let known = self.versions.get(&api.key);
            if !known.is_some_and(|(first, last)| (*first..=*last).contains(&api.version)) {
                return Err(ClusterError::Unsupported {
                    broker: self.broker.clone(),
                    api: api.name,
                    wanted: api.version,
                    known: known.copied(),
                });
            }
        }
        self.client.limit_responses(limit);
        let answer = self.client.exchange(api.key, api.version, request).await;
        let body = answer.map_err(|error| self.failed(api, error))?;
        self.suspicion = None;
        Ok(body)
    }

    fn failed(&self, api: &Api, error: ClientError) -> ClusterError {
        match error {
            ClientError::Io(error) => ClusterError::Unreachable {
                broker: self.broker.clone(),
                problem: match (error.kind(), self.suspicion) {
                    (io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset, Some(suspicion)) => {
                        format!("it closed the connection at {}; {suspicion}", api.name)
                    }
                    (io::ErrorKind::UnexpectedEof, None) => {
                        format!("it closed the connection at {}", api.name)
                    }
                    _ => error.to_string(),
                },
            },
            ClientError::Length { length, .. } if other_protocol(length).is_some() => {
                ClusterError::Unreachable {
                    broker: self.broker.clone(),
                    problem: other_protocol(length).unwrap_or_default().to_owned(),
                }
            }
            ClientError::Length { length, limit } => ClusterError::TooLarge {
                broker: self.broker.clone(),
                api: api.name,
                bytes: length,
                limit,
            },
            error => self.invalid(api, error.to_string()),
        }
    }

    /// An answer that cannot be used.
    pub fn invalid(&self, api: &Api, problem: String) -> ClusterError {
        ClusterError::Answer {
            broker: self.broker.clone(),
            api: api.name,
            problem,
        }
    }

    /// Credentials that were refused.
    pub fn refused(&self, problem: impl Into<String>) -> ClusterError {
        ClusterError::Authentication {
            broker: self.broker.clone(),
            problem: problem.into(),
        }
    }
}

async fn handshake(
    broker: &str,
    stream: TcpStream,
    tls: &TlsConnector,
) -> Result<tokio_rustls::client::TlsStream<TcpStream>, String> {
    let host = broker.rsplit_once(':').map_or(broker, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
    let name = ServerName::try_from(host).map_err(|error| error.to_string())?;
    tls.connect(name, stream).await.map_err(|error| match error.kind() {
        // A plaintext listener takes the greeting for a request of 369 MB and hangs up.
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => {
            "it closed the connection during the TLS handshake; if this listener does not use TLS, set security.protocol to PLAINTEXT or \
             SASL_PLAINTEXT"
                .to_owned()
        }
        _ => format!("TLS: {error}"),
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
