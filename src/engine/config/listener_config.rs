//! Where Kafka clients connect, and with which protocol.
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use tidemark_broker::broker::Endpoint;

/// The longest name of a listener.
const LONGEST_NAME: usize = 64;

/// Kafka's `security.protocol`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SecurityProtocol {
    Plaintext,
    Ssl,
    SaslPlaintext,
    SaslSsl,
}

impl SecurityProtocol {
    const ALL: [Self; 4] = [Self::Plaintext, Self::Ssl, Self::SaslPlaintext, Self::SaslSsl];

    /// Its name in Kafka's settings.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Plaintext => "PLAINTEXT",
            Self::Ssl => "SSL",
            Self::SaslPlaintext => "SASL_PLAINTEXT",
            Self::SaslSsl => "SASL_SSL",
        }
    }

    pub(crate) const fn has_tls(self) -> bool {
        matches!(self, Self::Ssl | Self::SaslSsl)
    }

    pub(crate) const fn has_sasl(self) -> bool {
        matches!(self, Self::SaslPlaintext | Self::SaslSsl)
    }
}

/// One listener for Kafka clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListenerConfig {
    pub name: String,
    pub protocol: SecurityProtocol,
    /// Port 0 takes any free port.
    pub address: SocketAddr,
    /// What its clients are given to connect to; `None` means `address`.
    pub advertise: Option<Advertised>,
}

impl ListenerConfig {
    /// The listener of `--listen`, named after its protocol as in Kafka.
    pub fn plaintext(address: SocketAddr, advertise: Option<Advertised>) -> Self {
        Self {
            name: SecurityProtocol::Plaintext.name().to_owned(),
            protocol: SecurityProtocol::Plaintext,
            address,
            advertise,
        }
    }

    /// Reads `NAME=PROTOCOL://IP:PORT[,advertise=HOST:PORT]`. Without an IP it listens on all, as Kafka does.
    ///
    /// # Errors
    /// Which part is invalid, and how it is written.
    pub fn parse(text: &str) -> Result<Self, String> {
        const FORM: &str = "a listener is written NAME=PROTOCOL://IP:PORT[,advertise=HOST:PORT], such as \
                            clients=SASL_SSL://0.0.0.0:9093,advertise=broker.example.com:9093";
        let (head, rest) = text.split_once("://").ok_or(FORM)?;
        let (name, protocol) = head.split_once('=').ok_or(FORM)?;
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        if !(1..=LONGEST_NAME).contains(&name.len()) || !name.chars().all(is_allowed) {
            return Err(format!(
                "the name {name:?} must be 1 to {LONGEST_NAME} letters, digits, - or _"
            ));
        }
        let mut protocols = SecurityProtocol::ALL.into_iter();
        let Some(protocol) = protocols.find(|known| known.name().eq_ignore_ascii_case(protocol)) else {
            let names = SecurityProtocol::ALL.map(SecurityProtocol::name).join(", ");
            return Err(format!("the protocol {protocol:?} is not one of {names}"));
        };
        let (address, advertise) = match rest.split_once(",advertise=") {
            Some((address, host)) => (
                address,
                Some(Advertised::parse(host).map_err(|error| error.to_string())?),
            ),
            None => (rest, None),
        };
        let all = if address.starts_with(':') { "0.0.0.0" } else { "" };
        Ok(Self {
            name: name.to_owned(),
            protocol,
            address: format!("{all}{address}").parse().map_err(|_| FORM)?,
            advertise,
        })
    }

    /// Whether only this machine can reach it.
    pub fn is_loopback(&self) -> bool {
        self.address.ip().to_canonical().is_loopback()
    }

    /// What its clients connect to, once `address` has the port that it listens on.
    pub fn advertised(&self) -> Endpoint {
        let host = match &self.advertise {
            Some(advertised) => advertised.host.clone(),
            None if self.address.ip().is_unspecified() => tidemark_platform::host_name(),
            None => self.address.ip().to_string(),
        };
        let port = self.advertise.as_ref().and_then(|advertised| advertised.port);
        Endpoint {
            host,
            port: port.unwrap_or(self.address.port()),
        }
    }
}

/// The address advertised to clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Advertised {
    /// A name or an IP address, IPv6 without brackets.
    pub host: String,
    /// `None` is the port that is listened on.
    pub port: Option<u16>,
}

/// Nothing that a client could connect to.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error(
    "the advertised address must be HOST or HOST:PORT, the port from 1 to 65535, such as broker.example.com:9092; an IPv6 address \
     must be in brackets, and 0.0.0.0 is not allowed"
)]
pub struct InvalidAdvertised;

impl Advertised {
    /// Reads `HOST` or `HOST:PORT`. Port 0 stands for the one that is listened on, which need not be known
    /// beforehand.
    ///
    /// # Errors
    /// Another form, a port beyond 65535, or an address that stands for all of a machine.
    pub fn parse(text: &str) -> Result<Self, InvalidAdvertised> {
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => {
                let (host, port) = rest.split_once(']').ok_or(InvalidAdvertised)?;
                host.parse::<Ipv6Addr>().map_err(|_| InvalidAdvertised)?;
                (host, port.strip_prefix(':').or(port.is_empty().then_some("0")))
            }
            None => match text.split_once(':') {
                Some((host, port)) => (host, Some(port)),
                None => (text, Some("0")),
            },
        };
        let port: u16 = port.and_then(|port| port.parse().ok()).ok_or(InvalidAdvertised)?;
        let unspecified = host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified());
        let name = |c: char| c.is_ascii_alphanumeric() || "-._:".contains(c);
        if host.is_empty() || unspecified || !host.chars().all(name) {
            return Err(InvalidAdvertised);
        }
        Ok(Self {
            host: host.to_owned(),
            port: (port != 0).then_some(port),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_advertised_is_a_host_and_perhaps_a_port() {
        let read = |text: &str| Advertised::parse(text).map(|read| (read.host, read.port));
        let host = |host: &str, port| Ok((host.to_owned(), port));
        assert_eq!(
            read("broker.example.com:9092"),
            host("broker.example.com", Some(9092))
        );
        assert_eq!(read("broker_1"), host("broker_1", None));
        assert_eq!(read("10.0.0.1:0"), host("10.0.0.1", None));
        assert_eq!(read("[fd00::1]:19092"), host("fd00::1", Some(19092)));
        assert_eq!(read("[fd00::1]"), host("fd00::1", None));
        for wrong in [
            "",
            ":9092",
            "host:",
            "host:99999",
            "host:-1",
            "host:9092:9093",
            "http://host:9092",
            "two hosts:9092",
            "0.0.0.0:9092",
            "[::]:9092",
            "::1",
            "[fd00::1",
            "[fd00::1]9092",
            "[host]:9092",
        ] {
            assert_eq!(read(wrong), Err(InvalidAdvertised), "{wrong}");
        }
    }
}
