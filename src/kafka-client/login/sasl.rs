//! The messages by which a client authenticates (SASL, KIP-43, KIP-84, KIP-255).
use std::net::IpAddr;

use bytes::Bytes;
use tidemark_net::secret::Secret;
use tidemark_protocol::scram_client::ScramClient;

use super::{Login, expiry_hint};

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

/// What is left to send.
pub(crate) enum Exchange {
    Plain,
    Bearer(Secret),
    Scram(Box<ScramClient>),
}

impl Login {
    pub(crate) fn mechanism(&self) -> &'static str {
        match self {
            Self::Password { mechanism, .. } => mechanism.name(),
            Self::Bearer { .. } => "OAUTHBEARER",
        }
    }

    /// Whether others on the way to `peer` could read the password where there is no TLS.
    pub(crate) fn is_readable_on_the_way_to(&self, peer: IpAddr) -> bool {
        let is_plain = matches!(
            self,
            Self::Password {
                mechanism: PasswordMechanism::Plain,
                ..
            }
        );
        is_plain && !peer.to_canonical().is_loopback()
    }

    pub(crate) async fn start(&self) -> Result<(Exchange, Bytes), String> {
        match self {
            Self::Password {
                mechanism: PasswordMechanism::Plain,
                username,
                password,
                ..
            } => Ok((
                Exchange::Plain,
                format!("\0{username}\0{}", password.expose()).into(),
            )),
            Self::Password {
                mechanism,
                username,
                password,
                is_delegation_token,
            } => {
                let start = if *is_delegation_token {
                    ScramClient::start_with_token
                } else {
                    ScramClient::start
                };
                let (client, first) = start(mechanism.name(), username, password.expose())?;
                Ok((Exchange::Scram(Box::new(client)), first.into()))
            }
            Self::Bearer { source, extensions } => {
                let token = source.token().await?;
                let message = format!(
                    "n,,\x01auth=Bearer {}\x01{}\x01",
                    token.expose(),
                    extensions.encoded()
                );
                Ok((Exchange::Bearer(token), message.into()))
            }
        }
    }
}

impl Exchange {
    /// The `reason` for which the broker refused, without the token, and with what to do about it.
    pub(crate) fn explain_refusal(&self, reason: &str) -> String {
        match self {
            Exchange::Bearer(token) => {
                let hint = expiry_hint(token.expose());
                let hint = hint
                    .as_deref()
                    .unwrap_or("check that the broker accepts its issuer, audience and scope");
                format!("{}; {hint}", reason.replace(token.expose(), "[hidden]"))
            }
            Exchange::Plain | Exchange::Scram(_) => format!("{reason}; check the username and password"),
        }
    }

    /// What to send after this challenge; `None` when the broker has proved and accepted all.
    pub(crate) fn next(&mut self, challenge: &[u8]) -> Result<Option<Bytes>, String> {
        match self {
            Exchange::Plain => Ok(None),
            // A challenge is the reason of a refusal; the broker sends the error itself after this (RFC 7628,
            // 3.2.3).
            Exchange::Bearer(_) => Ok((!challenge.is_empty()).then(|| Bytes::from_static(b"\x01"))),
            Exchange::Scram(client) => Ok(client.respond(challenge)?.map(Bytes::from)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_goes_as_it_is_to_this_machine_only() {
        let is_readable = |mechanism, peer: &str| {
            let login = Login::Password {
                mechanism,
                username: "tidemark".to_owned(),
                password: Secret::new("secret"),
                is_delegation_token: false,
            };
            login.is_readable_on_the_way_to(peer.parse().unwrap())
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
