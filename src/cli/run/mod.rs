//! `tidemark run`: engine and operator in one process, with a directory of manifests.
//!
//! The operator uses the control API of the engine, as in a cluster.
use std::io::IsTerminal;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use tidemark_console::serve::{CommandWords, ConsoleContent};
use tidemark_core::contract::FollowedRules;
use tidemark_core::text::flag_with;
use tidemark_engine::{Engine, EngineError, Platform, Starting};
use tidemark_operator::backend::control_token::ControlToken;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::metrics::OperatorMetrics;
use tidemark_operator::source::directory::status_files::StatusFiles;
use tidemark_operator::source::directory::{DirectorySettings, DirectorySource};
use tidemark_resource::target::Target;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use self::kafka::ManagingFlags;
use self::reports::reporter;
use super::ExitStatus;
use super::console::{BoundConsole, ConsoleFlags};
use super::output::{Tip, show};
use crate::flags::engine_flags::EngineFlags;
use crate::flags::given::{GivenFlags, PlanWords};
use crate::flags::kafka::KafkaConnection;
use crate::flags::rules::{RulesFile, note_undeclared};
use crate::flags::shared::{StopSignals, runtime};
use crate::output::progress_line::ProgressLine;

mod kafka;
mod kafka_api;
mod reports;
mod screen;

/// An engine that takes longer reads its logs again.
const STARTS_WITHIN: Duration = Duration::from_secs(2);

/// The fields of [`EngineFlags`] that count with `--kafka` too.
const SHARED_FLAGS: &[&str] = &[
    "data",
    "control",
    "control_token_file",
    "control_plaintext",
    "create_control_token",
    "headroom_alert",
    "tls_cert",
    "tls_key",
];
/// The default of `--control`.
const USUAL_CONTROL: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 9097);

const EXAMPLES: &str = "\
Examples:
  tidemark run --topics deploy/examples
  tidemark run --topics ./topics --data /var/lib/tidemark --listen 127.0.0.1:19092
  tidemark run --default retention.ms=3d --check-interval 30s
  tidemark run --kafka broker:9092 --topics ./topics     topics of an Apache Kafka cluster; no engine is started
  tidemark run --kafka broker:9092 --mode observe        the same statuses, events and metrics; no topic is changed

Beside the first example, in another terminal:
  echo hello | kcat -b 127.0.0.1:9092 -t clicks -P
  kcat -b 127.0.0.1:9092 -t clicks -C -e
  tidemark status";

/// Run engine and operator in one process, without a Kubernetes cluster
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct Run {
    #[command(flatten)]
    given: GivenFlags,
    #[command(flatten)]
    typed: PlanWords,
    #[command(flatten)]
    engine: EngineFlags,
    /// The directory of Topic manifests, or one file of them, watched for changes
    #[arg(long, env = "TIDEMARK_TOPICS", default_value = "./topics", value_name = "DIR")]
    topics: PathBuf,
    /// Apply the manifests to an Apache Kafka cluster instead of running an engine: its bootstrap servers,
    /// separated by commas
    #[arg(long, visible_alias = "bootstrap-server", value_name = "HOST:PORT")]
    kafka: Option<String>,
    #[command(flatten)]
    rules: RulesFile,
    #[command(flatten)]
    managing: ManagingFlags,
    #[command(flatten)]
    console: ConsoleFlags,
    #[command(flatten)]
    connection: KafkaConnection,
}

impl Run {
    /// Runs until SIGTERM or SIGINT, then drains and closes cleanly.
    ///
    /// # Errors
    /// When there is no directory of manifests or the engine cannot start.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        if !self.topics.exists() {
            let error = anyhow!(
                "the directory of manifests {} does not exist",
                self.topics.display()
            );
            return Err(error.context(Tip(
                "create it and add Topic manifests, or name another one with --topics DIR; see `tidemark run --help`".to_owned(),
            )));
        }
        runtime()?.block_on(self.serve())
    }

    async fn serve(self) -> anyhow::Result<ExitStatus> {
        let statuses = StatusFiles::new(self.engine.data().join("status"));
        statuses.check_format()?;
        statuses.check_records()?;
        if let Some(bootstrap) = &self.kafka {
            return self.serve_kafka(bootstrap).await;
        }
        if self.managing.observes() {
            let tip = Tip(
                "name the cluster with --kafka; `tidemark plan` shows what an engine would do".to_owned(),
            );
            return Err(anyhow!("--mode observe needs a Kafka cluster").context(tip));
        }
        self.given
            .note_ignored::<ManagingFlags>(&["mode"], "without --kafka");
        self.given.note_ignored::<KafkaConnection>(&[], "without --kafka");
        self.serve_engine().await
    }

    async fn serve_engine(self) -> anyhow::Result<ExitStatus> {
        let mut signals = StopSignals::watch()?;
        let rules = self.rules.read()?.unwrap_or_default();
        note_undeclared(rules.policies(), &self.topics).await;
        let config = self.engine.config()?;
        let console = self.console.bind().await?;
        let mut console = console.map(|console| console.with_manifests(&self.topics, Target::Engine));
        let (data, clock) = (config.data.clone(), Arc::clone(&config.clock));
        let safety_margin = config.check_interval;
        let listen = config
            .listeners
            .first()
            .map_or(config.listen, |first| first.address);
        let bootstrap = (listen.port() > 0).then(|| reachable(listen).to_string());
        let platform = Platform::of(&config);
        let starting = Starting::begin(config, platform)
            .await
            .map_err(|error| self.engine.helped(error))?;
        let control = starting
            .control_address()
            .context("the engine serves no control API")?;
        let mut client = ControlClient::new(&reachable(control).to_string(), None)?;
        if let Some(token) = starting.control_token() {
            client = client.with_token(ControlToken::Fixed(token));
        }
        let mut settings = DirectorySettings::new(self.topics.clone(), data.join("status"));
        (settings.rules, settings.rules_file) = (rules, self.rules.to_follow());
        settings.safety_margin = safety_margin;
        settings.metrics = OperatorMetrics::within(starting.metrics().registry());
        let (records, client) = (StatusFiles::new(settings.records.clone()), Arc::new(client));
        let asked = Arc::clone(&client);
        // Only where statuses follow: a start that fails leaves none, and `tidemark status` reports that.
        let note_control = || {
            let _absent = std::fs::remove_file(kafka::cluster_file(&data));
            if let Err(error) = records.write_control(&asked) {
                tracing::warn!(%error, "cannot write the control address; `tidemark status` will not detect that this process hangs");
            }
        };
        let stop = CancellationToken::new();
        let reporter = BoundConsole::follow_topics(console.as_mut(), &settings.records, reporter());
        let browse = console.as_ref().map(|console| console.address);
        let address =
            (control != USUAL_CONTROL).then(|| flag_with("control", &reachable(control).to_string()));
        let token = self.engine.control_token_file.as_ref().map(|file| {
            let file = std::path::absolute(file).unwrap_or_else(|_| file.clone());
            flag_with("control-token-file", &file.to_string_lossy())
        });
        let commands = CommandWords {
            flags: Vec::from_iter(address.into_iter().chain(token)).join(" "),
            bootstrap,
            ..CommandWords::default()
        };
        let console = console.map(|console| console.with_commands(commands));
        let browsing = console.map(|console| console.spawn(ConsoleContent::of(Arc::clone(&client)), &stop));
        let source = DirectorySource::new(settings, client, clock, reporter);
        let rules = source.rules();
        let reconcile = source.run(stop.clone());
        let loading = async {
            let loaded = signals.exit_during(load(starting)).await;
            anyhow::Ok((loaded.map_err(|error| self.engine.helped(error))?, signals))
        };
        tokio::pin!(loading);
        let (engine, signals, reconciling) = match tokio::time::timeout(STARTS_WITHIN, &mut loading).await {
            Ok(loaded) => {
                let (engine, signals) = loaded?;
                announce(&engine, browse, &self.topics, &data);
                note_control();
                (engine, signals, tokio::spawn(reconcile))
            }
            // The logs are being recovered, and the statuses are those of the last run.
            Err(_) => {
                note_control();
                let reconciling = tokio::spawn(reconcile);
                match loading.await {
                    Ok((engine, signals)) => {
                        announce(&engine, browse, &self.topics, &data);
                        (engine, signals, reconciling)
                    }
                    Err(error) => {
                        stop.cancel();
                        reconciling.await.context("the operator stopped unexpectedly")?;
                        return Err(error);
                    }
                }
            }
        };
        follow_rules_until_stopped(signals, rules, |rules| engine.set_rules(rules)).await;
        announce_stop();
        stop.cancel();
        if let Some(browsing) = browsing {
            browsing.await.context("the console stopped unexpectedly")?;
        }
        let reconciled = reconciling.await;
        let stopped = engine.shutdown().await;
        reconciled.context("the operator stopped unexpectedly")?;
        crate::engine::exit_status(stopped)
    }
}

/// Hands the rules and each change of them to storage, until the process is told to stop.
async fn follow_rules_until_stopped(
    mut signals: StopSignals,
    mut rules: watch::Receiver<FollowedRules>,
    set: impl Fn(FollowedRules),
) {
    loop {
        set(rules.borrow_and_update().clone());
        tokio::select! {
            () = signals.come() => return,
            Ok(()) = rules.changed() => {}
        }
    }
}

/// Loads the logs, and shows the progress of a recovery.
async fn load(starting: Starting) -> Result<Arc<Engine>, EngineError> {
    let recovery = starting.recovery();
    let _progress = ProgressLine::show(move || recovery.has_begun().then(|| format!("recovery: {recovery}")));
    starting.finish().await
}

/// The address to connect to for what listens on `address`: loopback where it listens on all.
fn reachable(address: SocketAddr) -> SocketAddr {
    let ip = match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        IpAddr::V6(ip) if ip.is_unspecified() => IpAddr::V6(Ipv6Addr::LOCALHOST),
        ip => ip,
    };
    SocketAddr::new(ip, address.port())
}

/// Shows where everything is: in lines for people on a terminal, else in the log.
fn announce(engine: &Engine, console: Option<SocketAddr>, topics: &Path, data: &Path) {
    if std::io::stdout().is_terminal() {
        let opening = screen::opening(
            [engine.listening(), engine.control_address(), console],
            topics,
            data,
        );
        let _ = show(&opening);
        return;
    }
    tracing::info!(
        kafka = engine.listening().map(|address| address.to_string()),
        control = engine.control_address().map(|address| address.to_string()),
        console = console.map(|address| address.to_string()),
        topics = %topics.display(),
        data = %data.display(),
        "ready"
    );
}

fn announce_stop() {
    let stopping = "stopping: finishing requests and closing logs";
    tracing::info!("{stopping}");
    if std::io::stdout().is_terminal() {
        let _ = show(&format!("\n{stopping}\n"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::help;

    #[test]
    fn the_help_sets_apart_the_flags_that_kafka_ignores() {
        let engine = EngineFlags::augment_args(clap::Command::new("engine"));
        let tidemark = help::command::<crate::Cli>();
        for flag in tidemark.find_subcommand("run").unwrap().get_arguments() {
            let is_ignored = engine
                .get_arguments()
                .any(|other| other.get_id() == flag.get_id())
                && !SHARED_FLAGS.contains(&flag.get_id().as_str());
            let heading = flag.get_help_heading().unwrap_or_default();
            assert!(
                flag.is_hide_set() || heading.starts_with(help::ENGINE_ONLY) == is_ignored,
                "{flag:?}"
            );
        }
    }
}
