//! The choice between an engine and an Apache Kafka cluster, for the commands that can ask either.
use std::fmt;
use std::io::Write as _;

use clap::Args;
use tidemark_kafka_client::KafkaClient;
use tidemark_resource::target::Target;

use super::given::GivenFlags;
use super::kafka::KafkaConnection;
use super::shared::EngineAddress;
use crate::output;

/// `--control` or `--kafka`, each with its credentials.
#[derive(Debug, Clone, Args)]
pub struct BackendFlags {
    #[command(flatten)]
    given: GivenFlags,
    #[command(flatten)]
    engine: EngineAddress,
    /// Use an Apache Kafka cluster instead of an engine: its bootstrap servers, separated by commas
    #[arg(
        long,
        visible_alias = "bootstrap-server",
        env = "TIDEMARK_KAFKA",
        value_name = "HOST:PORT"
    )]
    kafka: Option<String>,
    #[command(flatten)]
    connection: KafkaConnection,
}

/// `--kafka` with its credentials, for a command that has no other backend.
#[derive(Debug, Clone, Args)]
pub struct KafkaFlags {
    /// The bootstrap servers of the Apache Kafka cluster, separated by commas
    #[arg(
        long,
        visible_alias = "bootstrap-server",
        env = "TIDEMARK_KAFKA",
        value_name = "HOST:PORT"
    )]
    kafka: Option<String>,
    #[command(flatten)]
    connection: KafkaConnection,
}

impl KafkaFlags {
    /// # Errors
    /// Neither the flag nor the client properties name the cluster.
    pub fn address(&self) -> anyhow::Result<KafkaAddress<'_>> {
        let bootstrap = self.kafka.as_deref().filter(|servers| !servers.is_empty());
        let Some(bootstrap) = bootstrap.or_else(|| self.connection.bootstrap_servers()) else {
            anyhow::bail!("no Kafka cluster is given; name it with --kafka HOST:PORT");
        };
        Ok(KafkaAddress {
            bootstrap,
            connection: &self.connection,
        })
    }
}

/// What a command asks.
#[derive(Debug, Clone, Copy)]
pub enum Backend<'a> {
    Engine(&'a EngineAddress),
    Kafka(KafkaAddress<'a>),
}

/// An Apache Kafka cluster, and how to connect to it.
#[derive(Debug, Clone, Copy)]
pub struct KafkaAddress<'a> {
    /// Its bootstrap servers, separated by commas.
    pub bootstrap: &'a str,
    connection: &'a KafkaConnection,
}

impl BackendFlags {
    /// What the flags select. Typed flags of the other choice are noted as having no effect, so call it once.
    pub fn backend(&self) -> Backend<'_> {
        let variable_loses = self.given.has("control") && !self.given.has("kafka");
        // A pipeline passes a variable that it has no value for as an empty one.
        let bootstrap = self.kafka.as_deref();
        let bootstrap = bootstrap.filter(|servers| self.given.has("kafka") || !servers.is_empty());
        let names_file = self.given.has("command_config") && !self.given.has("control");
        match bootstrap.or_else(|| names_file.then(|| self.connection.bootstrap_servers()).flatten()) {
            Some(bootstrap) if !variable_loses => {
                self.given
                    .note_ignored::<EngineAddress>(&[], "where a Kafka cluster is asked");
                Backend::Kafka(KafkaAddress {
                    bootstrap,
                    connection: &self.connection,
                })
            }
            _ => {
                self.given.note_ignored::<KafkaConnection>(&[], "without --kafka");
                Backend::Engine(&self.engine)
            }
        }
    }
}

impl KafkaAddress<'_> {
    /// A client of it.
    ///
    /// # Errors
    /// When the properties cannot be read or used.
    pub fn client(&self) -> anyhow::Result<KafkaClient> {
        self.connection.client(self.bootstrap)
    }
}

impl Backend<'_> {
    /// What its manifests are validated for.
    pub(crate) fn target(&self) -> Target {
        match self {
            Self::Engine(_) => Target::Engine,
            Self::Kafka(_) => Target::Kafka,
        }
    }

    /// Names it on standard error. Whether an engine or a Kafka cluster is behind a control address is not known
    /// before it answers.
    pub(crate) fn announce(&self) {
        match self {
            Self::Engine(engine) => {
                announce(&format!("asking Tidemark at {}", without_user(&engine.control)))
            }
            Self::Kafka(_) => announce(&format!("asking {self}")),
        }
    }
}

/// Names the source of a command's output on standard error, where it disturbs no pipe.
pub(crate) fn announce(source: &str) {
    let columns = output::columns_of(std::io::stderr()).unwrap_or(usize::MAX);
    let line = output::painted(
        anstyle::Style::new().dimmed(),
        &output::wrapped("", source, columns),
    );
    // An error here means that standard error is closed.
    let _ = writeln!(anstream::stderr().lock(), "{line}");
}

impl fmt::Display for Backend<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Engine(engine) => write!(formatter, "the engine at {}", without_user(&engine.control)),
            Self::Kafka(kafka) => write!(
                formatter,
                "the Kafka cluster at {}",
                without_user(kafka.bootstrap)
            ),
        }
    }
}

/// A URL without `user:password@`: a plan ends up in the comment of a pull request.
pub(crate) fn without_user(url: &str) -> String {
    let start = url.find("://").map_or(0, |at| at + "://".len());
    let (scheme, rest) = url.split_at(start);
    let authority = rest.split('/').next().unwrap_or_default();
    let (_, rest) = rest.split_at(authority.rfind('@').map_or(0, |at| at + 1));
    format!("{scheme}{rest}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_named_without_its_password() {
        assert_eq!(
            without_user("https://ci:se@cret@engine/a@b"),
            "https://engine/a@b"
        );
        assert_eq!(without_user("127.0.0.1:9097"), "127.0.0.1:9097");
    }
}
