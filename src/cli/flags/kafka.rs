//! The flags by which a command finds an Apache Kafka cluster.
use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use clap::Args;
use tidemark_kafka_client::{ClientProperties, Connector, KafkaClient, bootstrap_addresses};

use crate::output;

/// After this time without an answer, a terminal shows what a command waits for.
const SLOW: Duration = Duration::from_secs(1);

/// Runs `work` on the cluster at `bootstrap`, with a note on a terminal if it is slow.
pub(crate) async fn with_progress<T>(bootstrap: &str, work: impl Future<Output = T>) -> T {
    let mut work = Box::pin(work);
    if let Ok(done) = tokio::time::timeout(SLOW, &mut work).await {
        return done;
    }
    if std::io::stderr().is_terminal() {
        output::note(&format!(
            "waiting for groups, offsets and settings from the Kafka cluster at {bootstrap}"
        ));
    }
    work.await
}

/// How to connect to an Apache Kafka cluster.
#[derive(Debug, Clone, Args)]
pub struct KafkaConnection {
    /// Kafka client properties, as `kafka-topics.sh --command-config` or `kcat -F` takes them: security.protocol,
    /// sasl.*, ssl.*
    #[arg(long, env = "TIDEMARK_COMMAND_CONFIG", value_name = "FILE")]
    command_config: Option<PathBuf>,
    #[arg(skip)]
    of_file: OnceLock<Option<String>>,
}

impl KafkaConnection {
    /// A client of the cluster at `bootstrap`: `HOST:PORT`, several with commas.
    ///
    /// # Errors
    /// When the properties cannot be read or used.
    pub fn client(&self, bootstrap: &str) -> anyhow::Result<KafkaClient> {
        let Some(file) = &self.command_config else {
            let addresses = bootstrap_addresses(bootstrap).map_err(anyhow::Error::msg)?;
            return Ok(KafkaClient::new(Connector::new(addresses)));
        };
        let properties = ClientProperties::read(bootstrap, file)?;
        for ignored in &properties.ignored {
            output::note(&format!("{ignored} has no effect here"));
        }
        for warning in &properties.warnings {
            output::note(warning);
        }
        Ok(KafkaClient::new(properties.connector.renewed_from(file)))
    }

    /// `bootstrap.servers` of the file that `--command-config` names. It is empty if the file is invalid, which
    /// [`client`](Self::client) then reports.
    pub fn bootstrap_servers(&self) -> Option<&str> {
        let read = || match ClientProperties::bootstrap_servers(self.command_config.as_ref()?) {
            Ok(addresses) => Some(addresses?.join(",")),
            Err(_) => Some(String::new()),
        };
        self.of_file.get_or_init(read).as_deref()
    }
}
