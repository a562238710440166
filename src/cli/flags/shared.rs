//! Flags that several commands have in common, under one name and one environment variable each.
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use clap::{Args, ValueEnum};
use tidemark_core::storage::StorageError;
use tidemark_core::telemetry::logging::{self, InvalidFilter};
use tidemark_net::secret::{self, read_small};
use tidemark_operator::backend::engine::{ControlClient, base_url};
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::backend::without_user;
use crate::output::Tip;

/// What to do where nothing answers at a control address, which does not tell what had been running there.
pub(crate) const START_TIDEMARK: &str = "start `tidemark run --kafka HOST:PORT` for a Kafka cluster or `tidemark run` \
                                         for the engine; if it runs elsewhere, name it with --control URL";
/// The way that needs no running Tidemark.
pub(crate) const ASK_KAFKA: &str = "ask a Kafka cluster itself with --kafka HOST:PORT";

/// Where the data directory is.
#[derive(Debug, Clone, Args)]
pub struct DataFlag {
    /// The directory of Tidemark's state, and of the engine's records
    #[arg(long, env = "TIDEMARK_DATA", default_value = "./data", value_name = "DIR")]
    pub data: PathBuf,
}

/// The address of an engine.
#[derive(Debug, Clone, Args)]
pub struct EngineAddress {
    /// The engine's control API, or its read-only API (the URL of a console with /api)
    #[arg(
        long,
        env = "TIDEMARK_CONTROL",
        default_value = "http://127.0.0.1:9097",
        value_name = "URL",
        value_parser = control_url
    )]
    pub control: String,
    #[command(flatten)]
    credentials: ControlCredentials,
}

/// How client and engine authenticate each other.
#[derive(Debug, Clone, Args)]
pub struct ControlCredentials {
    /// A file with the bearer token for --control; not needed where this user can read the token in the engine's
    /// data directory
    #[arg(long, env = "TIDEMARK_CONTROL_TOKEN_FILE", value_name = "FILE")]
    pub control_token_file: Option<PathBuf>,
    /// PEM certificates to trust where --control uses HTTPS; those of the system when left out
    #[arg(long, env = "TIDEMARK_CONTROL_CA", value_name = "FILE")]
    pub control_ca: Option<PathBuf>,
}

impl EngineAddress {
    /// The engine at this URL.
    pub fn new(control: String, credentials: ControlCredentials) -> Self {
        Self { control, credentials }
    }

    /// Adds what to do where nothing answers.
    pub(crate) fn helped(&self, error: anyhow::Error) -> anyhow::Error {
        self.with_tip(error, START_TIDEMARK.to_owned())
    }

    /// Adds what to do where nothing answers, for a command that can ask a Kafka cluster itself.
    pub(crate) fn helped_with_kafka(&self, error: anyhow::Error) -> anyhow::Error {
        self.with_tip(error, format!("{ASK_KAFKA}, or {START_TIDEMARK}"))
    }

    fn with_tip(&self, error: anyhow::Error, tip: String) -> anyhow::Error {
        match error.downcast_ref() {
            Some(StorageError::Unreachable(_)) => error
                .context(format!("ask Tidemark at {}", without_user(&self.control)))
                .context(Tip(tip)),
            _ => error,
        }
    }

    /// A client for it. The token is read when something is asked.
    ///
    /// # Errors
    /// When there are no certificates to trust, or they are named for an address without TLS.
    pub fn client(&self) -> anyhow::Result<ControlClient> {
        let ControlCredentials {
            control_token_file,
            control_ca,
        } = self.credentials.clone();
        let Some(file) = control_ca else {
            return Ok(ControlClient::new(&self.control, control_token_file)?);
        };
        let roots = read_small(&file).map_err(|error| anyhow!("--control-ca: {error}"))?;
        ControlClient::trusting(&self.control, control_token_file, Some(&roots))
            .map_err(|error| anyhow!("--control-ca {}: {error}", file.display()))
    }

    /// Names the Kafka cluster with this id, for which the control API at this address answers.
    pub(crate) fn cluster_behind(&self, id: &str) -> String {
        let id = tidemark_core::text::escaped(id);
        format!("the Kafka cluster {id} behind {}", without_user(&self.control))
    }
}

/// Checks the URL of a control API.
///
/// # Errors
/// It is none.
pub(crate) fn control_url(text: &str) -> anyhow::Result<String> {
    base_url(text).map_err(anyhow::Error::msg)?;
    Ok(text.to_owned())
}

/// How log lines are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// One readable line per event
    Text,
    /// One JSON object per event
    Json,
}

/// What is logged, and how.
#[derive(Debug, Clone, Args)]
pub struct LoggingFlags {
    /// What to log: a level (error, warn, info, debug, trace) or filters such as `tidemark=debug,kube=info`.
    /// Default: info for engine, operator, exporter and run (warn for run on a terminal), else error
    #[arg(
        long,
        env = "TIDEMARK_LOG",
        global = true,
        value_name = "FILTER",
        help_heading = "Logging"
    )]
    log: Option<String>,
    /// How to write log lines
    #[arg(
        long,
        env = "TIDEMARK_LOG_FORMAT",
        default_value = "text",
        global = true,
        value_enum,
        value_name = "FORMAT",
        help_heading = "Logging"
    )]
    log_format: LogFormat,
}

impl LoggingFlags {
    /// Starts the log, with the `usual` filter unless `--log` names one.
    pub(crate) fn init(&self, usual: &str) -> Result<(), InvalidFilter> {
        logging::init(
            self.log.as_deref().unwrap_or(usual),
            self.log_format == LogFormat::Json,
        )
    }
}

/// The bearer token in `file`, without the line end.
///
/// # Errors
/// When the file cannot be read or holds nothing.
pub fn read_token(file: &Path) -> anyhow::Result<String> {
    let token = secret::read_token(file).map_err(|problem| anyhow!(problem))?;
    Ok(token.expose().to_owned())
}

/// Writes a token of 122 random bits to `file`, for its owner only, unless it holds one.
///
/// # Errors
/// When the file cannot be written.
pub(crate) fn create_token(file: &Path) -> std::io::Result<()> {
    // A process that was killed between creating and writing leaves an empty file.
    if file.metadata().is_ok_and(|found| found.len() > 0) {
        return Ok(());
    }
    let mut file = File::options().append(true).create(true).mode(0o600).open(file)?;
    file.write_all(uuid::Uuid::new_v4().to_string().as_bytes())
}

/// A runtime for a command that serves.
///
/// It has at least four threads, also on fewer cores: an append writes to the page cache on the thread of its
/// connection, and a disk that is slow to take it must not hold up everyone else.
///
/// # Errors
/// When its threads cannot be started.
pub fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(cores.max(4))
        .enable_all()
        .build()
        .context("start the runtime")
}

/// The signals that stop the process: SIGTERM, and SIGINT as Ctrl-C sends it. Without this value they kill
/// the process.
#[derive(Debug)]
pub struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    /// Watches for them from now on. Must be called within a runtime.
    ///
    /// # Errors
    /// When signals cannot be watched.
    pub fn watch() -> anyhow::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate()).context("watch for SIGTERM")?,
            interrupt: signal(SignalKind::interrupt()).context("watch for SIGINT")?,
        })
    }

    /// Resolves at the next signal.
    pub(crate) async fn come(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }

    /// Awaits a start that may be cut off at any point, and exits at a signal with the status that a shell shows for
    /// a process killed by it. The kernel would not kill process 1 of a container, but drop the signal.
    pub(crate) async fn exit_during<T>(&mut self, start: impl Future<Output = T>) -> T {
        let signal = tokio::select! {
            biased;
            started = start => return started,
            _ = self.terminate.recv() => SignalKind::terminate(),
            _ = self.interrupt.recv() => SignalKind::interrupt(),
        };
        tracing::info!("stopping before the start is complete");
        std::process::exit(128 + signal.as_raw_value())
    }
}
