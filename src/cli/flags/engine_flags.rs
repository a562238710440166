//! The flags of `tidemark run` and `tidemark engine`.
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use clap::Args;
use tidemark_core::{keys, units};
use tidemark_engine::EngineError;
use tidemark_engine::config::EngineConfig;
use tidemark_engine::config::listener_config::{Advertised, ListenerConfig};
use tidemark_engine::state::data_directory::DataDirectoryError;
use tidemark_log::open_log::Durability;
use tidemark_log::record::compression::DEFAULT_CAP;
use tidemark_net::secret::Secret;
use tidemark_resource::schema::MOST_PARTITIONS;

use super::authentication_flags::AuthenticationFlags;
use super::authorization_flags::AuthorizationFlags;
use super::shared::DataFlag;
use crate::output::Tip;

/// The only default that is none of a topic's settings.
const PARTITIONS: &str = "num.partitions";

/// How the engine is set up.
#[derive(Debug, Clone, Args)]
pub struct EngineFlags {
    #[command(flatten)]
    data: DataFlag,
    /// Address of the engine's PLAINTEXT listener; default: 127.0.0.1:9092 unless --listener is given
    #[arg(long, env = "TIDEMARK_LISTEN", value_name = "ADDR", value_parser = address)]
    listen: Option<SocketAddr>,
    /// Address advertised to clients of --listen; default: the listen address
    #[arg(long, env = "TIDEMARK_ADVERTISE", value_name = "HOST:PORT", value_parser = Advertised::parse)]
    advertise: Option<Advertised>,
    /// A listener for Kafka clients: `NAME=PROTOCOL://IP:PORT[,advertise=HOST:PORT]` with PLAINTEXT, SSL,
    /// SASL_PLAINTEXT or SASL_SSL; may be repeated, or separated by semicolons
    #[arg(long = "listener", env = "TIDEMARK_LISTENER", value_name = "LISTENER")]
    #[arg(value_delimiter = ';', value_parser = ListenerConfig::parse)]
    listeners: Vec<ListenerConfig>,
    #[command(flatten)]
    authentication: Box<AuthenticationFlags>,
    /// Address to listen on for the control API
    #[arg(
        long,
        env = "TIDEMARK_CONTROL",
        default_value = "127.0.0.1:9097",
        value_name = "ADDR",
        value_parser = address
    )]
    pub control: SocketAddr,
    /// A file with the bearer token of the control API; required for an address that is not loopback. Without
    /// it, an engine with access rules or with logins on all listeners keeps a token in its data directory
    #[arg(long, env = "TIDEMARK_CONTROL_TOKEN_FILE", value_name = "FILE")]
    pub(crate) control_token_file: Option<PathBuf>,
    /// Serve the control API to other machines without TLS; its token can then be read on the network
    #[arg(long, env = "TIDEMARK_CONTROL_PLAINTEXT")]
    control_plaintext: bool,
    /// Write a random token to --control-token-file if that file does not exist
    #[arg(long, env = "TIDEMARK_CREATE_CONTROL_TOKEN", requires = "control_token_file")]
    create_control_token: bool,
    /// Time between two retention passes, such as 30s or 5m; a plain number is in milliseconds
    #[arg(long, env = "TIDEMARK_CHECK_INTERVAL", default_value = "5m", value_name = "DURATION", value_parser = duration)]
    check_interval: Duration,
    /// Default of a topic setting for all topics, or num.partitions for topics that clients create; may be
    /// repeated. Without it, Kafka's defaults apply
    #[arg(long = "default", env = "TIDEMARK_DEFAULT", value_name = "KEY=VALUE", value_delimiter = ';', value_parser = setting)]
    defaults: Vec<(String, String)>,
    /// How long the cleaner waits when no compacted log is due
    #[arg(long, env = "TIDEMARK_CLEANER_BACKOFF", default_value = "15s", value_name = "DURATION", value_parser = duration)]
    cleaner_backoff: Duration,
    /// Reject a produced batch that decompresses to more than this and more than its topic's
    /// max.message.bytes; 1Mi to 256Mi
    #[arg(long, env = "TIDEMARK_MAX_EXPANDED_BATCH", default_value = "64Mi", value_name = "SIZE", value_parser = expanded_bytes)]
    max_expanded_batch: u64,
    /// Delete as Kafka does: do not roll idle segments, pause retention after a clock jump or at an open
    /// transaction, or keep tombstones until they are read. Consumers still go on at expired offsets and deleted markers
    #[arg(long, env = "TIDEMARK_KAFKA_EXACT")]
    kafka_exact: bool,
    /// When records are flushed to disk: ack (before they are acknowledged or read), interval=DURATION, or
    /// page-cache (by the kernel). With the last two, a machine that fails loses acknowledged records
    #[arg(long, env = "TIDEMARK_DURABILITY", default_value = "ack", value_name = "WHEN", value_parser = durability)]
    durability: Durability,
    /// Cluster id that the data directory must have; any when left out
    #[arg(long, env = "TIDEMARK_IDENTITY", value_name = "ID", value_parser = identity)]
    identity: Option<String>,
    /// Take over a data directory whose cluster id differs from --identity, with its data
    #[arg(long, env = "TIDEMARK_ADOPT_IDENTITY")]
    adopt_identity: bool,
    /// Create a missing topic when a client requests its metadata
    #[arg(long, env = "TIDEMARK_AUTO_CREATE_TOPICS")]
    auto_create_topics: bool,
    /// How long a group's committed offsets are kept after it became empty
    #[arg(long, env = "TIDEMARK_OFFSETS_RETENTION", default_value = "7d", value_name = "DURATION", value_parser = duration)]
    offsets_retention: Duration,
    /// The longest transaction.timeout.ms that a producer may ask for; Flink asks for 1h
    #[arg(long, env = "TIDEMARK_MAX_TRANSACTION_TIMEOUT", default_value = "15m", value_name = "DURATION", value_parser = duration)]
    max_transaction_timeout: Duration,
    /// Memory that this process may use, such as 1Gi; the limit of its container or machine when left out
    #[arg(long, env = "TIDEMARK_MEMORY", value_name = "SIZE", value_parser = bytes)]
    memory: Option<u64>,
    /// Warn about readers that would lose records if they stopped for this long
    #[arg(long, env = "TIDEMARK_HEADROOM_ALERT", default_value = "1h", value_name = "DURATION", value_parser = duration)]
    headroom_alert: Duration,
    #[command(flatten)]
    authorization: AuthorizationFlags,
}

impl EngineFlags {
    /// The data directory.
    pub fn data(&self) -> &Path {
        &self.data.data
    }

    /// The configuration of the engine.
    ///
    /// # Errors
    /// When the token file cannot be read, or a control address that others can reach has no token.
    pub fn config(&self) -> anyhow::Result<EngineConfig> {
        let control_token = self.control_token()?;
        if control_token.is_none() && !self.control.ip().is_loopback() {
            bail!(
                "--control {} can be reached from other machines: give it a token with --control-token-file, or a loopback address",
                self.control
            );
        }
        let mut config = EngineConfig::new(&self.data.data);
        config.listeners = self.listeners()?;
        config.authentication = self.authentication.clone().config();
        config.advertise.clone_from(&self.advertise);
        config.control = Some(self.control);
        config.control_token = control_token.map(Secret::new);
        config.control_plaintext = self.control_plaintext;
        config.check_interval = self.check_interval;
        config.defaults = self.defaults.iter().cloned().collect::<BTreeMap<_, _>>();
        if let Some(count) = config.defaults.remove(PARTITIONS) {
            config.default_partitions = partitions(&count)?;
        }
        config.cleaner_backoff = self.cleaner_backoff;
        config.max_expanded_batch_bytes = self.max_expanded_batch;
        config.kafka_exact = self.kafka_exact;
        config.durability = self.durability;
        config.identity.clone_from(&self.identity);
        config.adopt = self.adopt_identity;
        config.auto_create_topics = self.auto_create_topics;
        config.offsets_retention = self.offsets_retention;
        config.max_transaction_timeout = self.max_transaction_timeout;
        config.memory = self.memory;
        config.authorization = self.authorization.config()?;
        config.headroom_alert = self.headroom_alert;
        Ok(config)
    }

    /// The listener of `--listen`, then those of `--listener`.
    fn listeners(&self) -> anyhow::Result<Vec<ListenerConfig>> {
        if self.advertise.is_some() && self.listen.is_none() && !self.listeners.is_empty() {
            bail!("--advertise belongs to --listen; append ,advertise=HOST:PORT to a --listener instead");
        }
        let short = self
            .listen
            .map(|address| ListenerConfig::plaintext(address, self.advertise.clone()));
        Ok(short.into_iter().chain(self.listeners.iter().cloned()).collect())
    }

    /// Adds what to do to an error at start.
    pub(crate) fn helped(&self, error: EngineError) -> anyhow::Error {
        let tip = match &error {
            EngineError::Listen { address, cause } => {
                let flag = if *address == self.control {
                    "--control"
                } else if self.listeners.iter().any(|listener| listener.address == *address) {
                    "--listener"
                } else {
                    "--listen"
                };
                match cause.kind() {
                    ErrorKind::AddrInUse if flag == "--listen" => format!(
                        "another process has that port. If it is your Kafka broker, guard it with `tidemark run --kafka \
                         HOST:PORT`. To run an engine beside it, choose another port with {flag}; port 0 takes a free one"
                    ),
                    ErrorKind::AddrInUse => {
                        format!(
                            "another process has that port: stop it, or choose another with {flag}; port 0 takes a free one"
                        )
                    }
                    ErrorKind::AddrNotAvailable => format!(
                        "this machine has no such address: choose one that it has with {flag}, or 0.0.0.0 for all of them"
                    ),
                    _ => format!("choose another address with {flag}"),
                }
            }
            EngineError::DataDirectory(DataDirectoryError::Io { cause, .. })
                if cause.kind() == ErrorKind::StorageFull =>
            {
                return error.into();
            }
            EngineError::DataDirectory(
                DataDirectoryError::Io { .. } | DataDirectoryError::ReadOnly { .. },
            ) => {
                format!(
                    "{} must be a directory that this user may write to; choose another with --data",
                    self.data.data.display()
                )
            }
            _ => return error.into(),
        };
        anyhow::Error::new(error).context(Tip(tip))
    }

    /// The token of the control API, if one is configured.
    ///
    /// # Errors
    /// When the file cannot be read or is empty.
    pub(crate) fn control_token(&self) -> anyhow::Result<Option<String>> {
        if let (Some(file), true) = (&self.control_token_file, self.create_control_token) {
            super::shared::create_token(file)
                .with_context(|| format!("--create-control-token: write {}", file.display()))?;
        }
        self.control_token_file
            .as_deref()
            .map(super::shared::read_token)
            .transpose()
            .context("--control-token-file")
    }
}

/// Reads an address to listen on. Names are not looked up: what a server listens on should not hang on a
/// resolver.
pub(crate) fn address(text: &str) -> anyhow::Result<SocketAddr> {
    text.parse().ok().context(
        "an address is written IP:PORT, such as 127.0.0.1:9092 for this machine only or 0.0.0.0:9092 for everyone",
    )
}

/// Reads a duration such as `5m` or a number of milliseconds.
pub(crate) fn duration(text: &str) -> anyhow::Result<Duration> {
    let ms = units::parse_duration_ms(text)?;
    let ms = u64::try_from(ms)
        .ok()
        .filter(|ms| *ms >= 1)
        .context("it must be 1 ms or more")?;
    Ok(Duration::from_millis(ms))
}

fn bytes(text: &str) -> anyhow::Result<u64> {
    /// The engine's own budgets need this much to be of use.
    const LEAST: u64 = 128 << 20;
    let bytes = u64::try_from(units::parse_bytes(text)?).unwrap_or(0);
    if bytes < LEAST {
        bail!("it must be 128Mi or more");
    }
    Ok(bytes)
}

fn expanded_bytes(text: &str) -> anyhow::Result<u64> {
    let bytes = u64::try_from(units::parse_bytes(text)?).unwrap_or(0);
    if !(1 << 20..=DEFAULT_CAP as u64).contains(&bytes) {
        bail!("it must be from 1Mi to 256Mi");
    }
    Ok(bytes)
}

fn setting(text: &str) -> anyhow::Result<(String, String)> {
    let (key, value) = text.split_once('=').context("a default is written KEY=VALUE")?;
    if key == PARTITIONS {
        return Ok((key.to_owned(), partitions(value)?.to_string()));
    }
    Ok((key.to_owned(), keys::parse_with_units(key, value)?))
}

fn partitions(text: &str) -> anyhow::Result<i32> {
    let count = text
        .parse()
        .ok()
        .filter(|count| (1..=MOST_PARTITIONS).contains(count));
    let count =
        count.with_context(|| format!("{PARTITIONS} must be a number from 1 to {MOST_PARTITIONS}"))?;
    Ok(i32::try_from(count)?)
}

/// An empty identity is an unset variable, and must not accept any directory.
fn identity(text: &str) -> anyhow::Result<String> {
    if text.trim().is_empty() {
        bail!("an identity must not be empty; leave it out to take the one that the data directory has");
    }
    Ok(text.to_owned())
}

fn durability(text: &str) -> anyhow::Result<Durability> {
    Ok(Durability::parse(text, |part| duration(part).ok())?)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        engine: EngineFlags,
    }

    #[test]
    fn num_partitions_is_a_default_of_its_own() {
        let read = |text: &str| {
            let line = Line::try_parse_from(["engine", "--default", "retention.ms=1h", "--default", text]);
            line.map(|line| line.engine.config().unwrap())
        };
        let config = read("num.partitions=3").unwrap();
        assert_eq!(config.default_partitions, 3);
        assert_eq!(config.defaults.into_keys().collect::<Vec<_>>(), ["retention.ms"]);
        for wrong in ["0", "-1", "three", "9999999999"] {
            let error = read(&format!("num.partitions={wrong}")).unwrap_err().to_string();
            assert!(
                error.contains("num.partitions must be a number from 1"),
                "{error}"
            );
        }
    }
}
