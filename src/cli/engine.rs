//! `tidemark engine`: the storage engine by itself, as the sidecar of an operator or on its own.
use anyhow::{Context, bail};
use clap::Args;
use tidemark_engine::{Engine, Stopped, serve_error};

use super::ExitStatus;
use crate::flags::engine_flags::EngineFlags;
use crate::flags::shared::{self, StopSignals};

const EXAMPLES: &str = "\
Examples:
  tidemark engine --data /var/lib/tidemark
  tidemark engine --listen 0.0.0.0:9092 --advertise broker.example.com:9092
  tidemark engine --listener a=SASL_SSL://:9093 --tls-cert tls.crt --tls-key tls.key --users users
  tidemark engine --default retention.ms=3d --default segment.ms=1h
  TIDEMARK_DATA=/srv/tidemark tidemark engine --log-format json";

/// Run the storage engine: serve Kafka clients and enforce retention
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct EngineCommand {
    #[command(flatten)]
    flags: EngineFlags,
    /// Index of this pod in its StatefulSet. Any other than 0 refuses to start, because a second engine would
    /// split the records
    #[arg(long, env = "TIDEMARK_POD_INDEX", value_name = "INDEX")]
    pod_index: Option<String>,
}

impl EngineCommand {
    /// Serves until SIGTERM or SIGINT.
    ///
    /// # Errors
    /// When the engine does not start.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        // Empty where the pod lacks the label that it comes from.
        if let Some(index) = self.pod_index.as_deref()
            && !["", "0"].contains(&index)
        {
            bail!(
                "pod {index} of the StatefulSet does not start an engine: it has another volume than pod 0, so the \
                 records of a topic would be split between them. Run `kubectl scale statefulset NAME --replicas=1`"
            );
        }
        let config = self.flags.config()?;
        shared::runtime()?.block_on(async move {
            let mut signals = StopSignals::watch()?;
            loop {
                match signals.exit_during(Engine::start(config.clone())).await {
                    Ok(engine) => {
                        signals.come().await;
                        return exit_status(engine.shutdown().await);
                    }
                    Err(error) => {
                        // If another engine uses the directory, the user or a supervisor has to decide: exit.
                        let Some(reason) = error.reason() else {
                            return Err(self.flags.helped(error));
                        };
                        tracing::error!(
                            %reason,
                            "cannot start: {error}; the control API reports this, and the engine tries again"
                        );
                        tokio::select! {
                            explained = serve_error(&config, &error) => explained.context("serve the control API")?,
                            () = signals.come() => return Err(self.flags.helped(error)),
                        }
                    }
                }
            }
        })
    }
}

/// A stop is a failure if it may have left records off the disk.
pub(crate) fn exit_status(Stopped { failed_logs }: Stopped) -> anyhow::Result<ExitStatus> {
    if failed_logs > 0 {
        bail!(
            "the stop is not clean: {failed_logs} of the partitions could not be flushed and closed; repair the volume \
             or free space on it, and the next start recovers them"
        );
    }
    Ok(ExitStatus::Done)
}
