//! Showing a broker who this client is (SASL, KIP-43, KIP-84, KIP-255).
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use kafka_protocol::protocol::StrBytes;
use rsasl::config::SASLConfig;
use rsasl::mechname::Mechname;
use rsasl::prelude::{SASLClient, Session};

use super::ClusterError;
use super::connection::BrokerConnection;
use crate::wire::error_code::ErrorCode;
use crate::wire::secret::{Secret, read_small};

/// Iterations of SCRAM's key derivation that a broker may ask for; Kafka's own bound is 16,384, its default
/// 4,096.
const MOST_ITERATIONS: u32 = 100_000;

/// Messages that one exchange may take; SCRAM needs two.
const MOST_MESSAGES: usize = 4;

/// How a password is shown to a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PasswordMechanism {
    /// As it is: only for TLS or loopback.
    Plain,
    /// SCRAM-SHA-256.
    ScramSha256,
    /// SCRAM-SHA-512.
    ScramSha512,
}

impl PasswordMechanism {
    /// The name it has in Kafka's settings and in the protocol.
    pub const fn name(self) -> &'static str {
        match self {
            PasswordMechanism::Plain => "PLAIN",
            PasswordMechanism::ScramSha256 => "SCRAM-SHA-256",
            PasswordMechanism::ScramSha512 => "SCRAM-SHA-512",
        }
    }
}

/// Who this client is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Credentials {
    /// A user with a password.
    Password {
        /// How the password is shown.
        mechanism: PasswordMechanism,
        /// The user's name.
        username: String,
        /// The user's password.
        password: Secret,
    },
    /// OAUTHBEARER with a token from this file, which is read again each time.
    TokenFile(PathBuf),
}

/// What is left to send.
enum Exchange {
    Plain,
    Bearer,
    Scram(Box<Session>),
}

impl Credentials {
    fn mechanism(&self) -> &'static str {
        match self {
            Credentials::Password { mechanism, .. } => mechanism.name(),
            Credentials::TokenFile(_) => "OAUTHBEARER",
        }
    }

    /// Whether others on the way to `peer` could read the password where there is no TLS.
    pub(super) fn are_readable_on_the_way_to(&self, peer: IpAddr) -> bool {
        let as_it_is = matches!(
            self,
            Credentials::Password {
                mechanism: PasswordMechanism::Plain,
                ..
            }
        );
        as_it_is && !peer.to_canonical().is_loopback()
    }

    /// Authenticates `connection`, for the first time or again; returns how long the broker takes requests on
    /// it, if that ends.
    pub(super) async fn show(
        &self,
        connection: &mut BrokerConnection,
    ) -> Result<Option<Duration>, ClusterError> {
        let mechanism = StrBytes::from_static_str(self.mechanism());
        let request = SaslHandshakeRequest::default().with_mechanism(mechanism);
        let answer = connection.ask(&request).await?;
        match ErrorCode::try_from_code(answer.error_code) {
            None => {}
            Some(ErrorCode::IllegalSaslState) => {
                let problem = "this listener does not use SASL: set security.protocol to PLAINTEXT or SSL";
                return Err(connection.refused(problem));
            }
            _ => {
                let offered: Vec<&str> = answer.mechanisms.iter().map(StrBytes::as_str).collect();
                let problem = format!("it offers {}, not {}", offered.join(", "), self.mechanism());
                return Err(connection.refused(problem));
            }
        }
        let (mut exchange, mut message) = self.start().map_err(|problem| connection.refused(problem))?;
        for _ in 0..MOST_MESSAGES {
            let request = SaslAuthenticateRequest::default().with_auth_bytes(message);
            let answer = connection.ask(&request).await?;
            if answer.error_code != 0 {
                let reason = answer
                    .error_message
                    .map_or_else(|| "without a reason".to_owned(), |text| text.to_string());
                return Err(connection.refused(reason));
            }
            let next = exchange.next(&answer.auth_bytes);
            match next.map_err(|problem| connection.refused(problem))? {
                Some(next) => message = next,
                None => {
                    let lifetime = u64::try_from(answer.session_lifetime_ms).unwrap_or(0);
                    return Ok((lifetime > 0).then(|| Duration::from_millis(lifetime)));
                }
            }
        }
        Err(connection.refused("it sends too many SASL challenges"))
    }

    fn start(&self) -> Result<(Exchange, Bytes), String> {
        match self {
            Credentials::Password {
                mechanism: PasswordMechanism::Plain,
                username,
                password,
            } => Ok((
                Exchange::Plain,
                format!("\0{username}\0{}", password.expose()).into(),
            )),
            Credentials::Password {
                mechanism,
                username,
                password,
            } => scram(mechanism.name(), username, password.expose()),
            Credentials::TokenFile(file) => {
                let token = read_small(file)?;
                let message = [b"n,,\x01auth=Bearer ", token.trim_ascii(), b"\x01\x01"].concat();
                Ok((Exchange::Bearer, message.into()))
            }
        }
    }
}

fn scram(mechanism: &str, username: &str, password: &str) -> Result<(Exchange, Bytes), String> {
    let config = SASLConfig::with_credentials(None, username.to_owned(), password.to_owned());
    let config = config.map_err(|error| error.to_string())?;
    let name = Mechname::parse(mechanism.as_bytes()).map_err(|error| error.to_string())?;
    let session = SASLClient::new(config).start_suggested_iter([name]);
    let mut session = session.map_err(|error| error.to_string())?;
    let mut first = Vec::new();
    session
        .step(None, &mut first)
        .map_err(|error| error.to_string())?;
    Ok((Exchange::Scram(Box::new(session)), first.into()))
}

impl Exchange {
    /// What to send after this challenge; `None` when the broker has proved and accepted all.
    fn next(&mut self, challenge: &[u8]) -> Result<Option<Bytes>, String> {
        match self {
            Exchange::Plain => Ok(None),
            // A challenge is the reason of a refusal; the broker sends the error itself after this (RFC 7628,
            // 3.2.3).
            Exchange::Bearer => Ok((!challenge.is_empty()).then(|| Bytes::from_static(b"\x01"))),
            Exchange::Scram(session) => {
                check_challenge(challenge)?;
                let mut next = Vec::new();
                let state = session.step(Some(challenge), &mut next);
                let state = state.map_err(|error| format!("its SCRAM message is invalid: {error}"))?;
                Ok(state.is_running().then(|| next.into()))
            }
        }
    }
}

/// The derivation takes as long as the broker asks for, and `rsasl` panics on an attribute that is too short.
fn check_challenge(challenge: &[u8]) -> Result<(), String> {
    let text = String::from_utf8_lossy(challenge);
    if text
        .split(',')
        .any(|attribute| attribute.chars().nth(1) != Some('='))
    {
        return Err("its SCRAM message is malformed".to_owned());
    }
    match text.split(',').find_map(|attribute| attribute.strip_prefix("i=")) {
        Some(count) if !count.parse().is_ok_and(|count: u32| count <= MOST_ITERATIONS) => Err(format!(
            "it asks for more than {MOST_ITERATIONS} iterations of SCRAM"
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_challenge_with_a_short_attribute_is_an_error() {
        let (mut exchange, _) = scram("SCRAM-SHA-256", "tidemark", "secret").unwrap();
        assert!(exchange.next(b"r=nonce,s").is_err());
    }

    #[test]
    fn a_password_goes_as_it_is_to_this_machine_only() {
        let is_readable = |mechanism, peer: &str| {
            let credentials = Credentials::Password {
                mechanism,
                username: "tidemark".to_owned(),
                password: Secret::new("secret"),
            };
            credentials.are_readable_on_the_way_to(peer.parse().unwrap())
        };
        for (peer, expected) in [
            ("127.0.0.1", false),
            ("::ffff:127.0.0.1", false),
            ("10.0.0.7", true),
            ("fd00::7", true),
        ] {
            assert_eq!(is_readable(PasswordMechanism::Plain, peer), expected, "{peer}");
            assert!(!is_readable(PasswordMechanism::ScramSha512, peer));
        }
    }
}
