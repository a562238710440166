//! The flags by which a command finds an Apache Kafka cluster.
use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use tidemark_kafka::client::{CommandConfig, ConnectOptions, KafkaClient};

use crate::output;

/// After this time without an answer, a terminal shows what a command waits for.
const SLOW: Duration = Duration::from_secs(1);

/// Runs `work` on the cluster at `bootstrap`, with a note on a terminal if it is slow.
pub async fn with_progress<T>(bootstrap: &str, work: impl Future<Output = T>) -> T {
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
    /// Kafka client properties, as `kafka-topics.sh --command-config` takes them: security.protocol, sasl.*,
    /// PEM stores
    #[arg(long, env = "TIDEMARK_COMMAND_CONFIG", value_name = "FILE")]
    command_config: Option<PathBuf>,
}

impl KafkaConnection {
    /// A client of the cluster at `bootstrap`: `HOST:PORT`, several with commas.
    ///
    /// # Errors
    /// When the properties cannot be read or used.
    pub fn client(&self, bootstrap: &str) -> anyhow::Result<KafkaClient> {
        let Some(file) = &self.command_config else {
            return Ok(KafkaClient::new(ConnectOptions::new(
                bootstrap.split(',').map(str::trim),
            )));
        };
        let config = CommandConfig::read(bootstrap, file)?;
        for ignored in &config.ignored {
            output::note(&format!("{ignored} has no effect here"));
        }
        Ok(KafkaClient::new(config.options))
    }
}
