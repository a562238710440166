//! `kubectl tidemark`: the same binary under the name `kubectl-tidemark`.
//!
//! `status` reads Topics from the API server. Everything else asks the engine: through the read-only API of
//! its pod, over a port that is forwarded as `kubectl port-forward` does.
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::{Args, CommandFactory as _, Parser, Subcommand};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, ListParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};

use super::events::EventsView;
use super::explain::Explain;
use super::plan::PlanView;
use super::readers::{self, ReadersView};
use super::shared::{self, runtime};
use super::status::StatusView;
use super::{ExitStatus, VERSION};
use crate::operator::control_client::ControlClient;
use crate::resource::topic::Topic;

mod console;
mod forward;

/// The name under which kubectl finds the plugin.
const PLUGIN: &str = "kubectl-tidemark";
/// The name under which kubectl asks for completions.
const COMPLETER: &str = "kubectl_complete-tidemark";
/// No file names, in the protocol of kubectl's own completion.
const NO_FILES: &str = ":4\n";

const EXAMPLES: &str = "\
Examples:
  kubectl tidemark status -A               every Topic, and why one is not ready
  kubectl tidemark readers orders -n shop  lag and headroom of its readers
  kubectl tidemark plan -f orders.yaml     who would lose what by this change";

/// Kafka topics whose retention never deletes unread records
#[derive(Debug, Parser)]
#[command(name = "kubectl tidemark", bin_name = "kubectl tidemark", version = VERSION, after_help = EXAMPLES)]
#[command(subcommand_required = true, arg_required_else_help = true)]
struct Plugin {
    #[command(subcommand)]
    command: PluginCommand,
    #[command(flatten)]
    logging: shared::LoggingFlags,
    #[command(flatten, next_help_heading = "Cluster")]
    cluster: ClusterFlags,
}

#[derive(Debug, Subcommand)]
enum PluginCommand {
    /// Show Topics and their status, and why one is not ready
    #[command(after_help = "Example:\n  kubectl tidemark status orders -n shop -o yaml")]
    Status(StatusView),
    /// Show the lag of readers, and how long they may stop before they lose a record
    #[command(after_help = "Example:\n  kubectl tidemark readers orders --below 1h")]
    Readers(ReadersView),
    /// Check which unread records manifests would delete; changes nothing
    #[command(after_help = "Example:\n  kustomize build . | kubectl tidemark plan -f -")]
    Plan(PlanView),
    /// Explain the reason of a condition and what to do about it
    #[command(after_help = "Example:\n  kubectl tidemark explain SlowReader")]
    Explain(Explain),
    /// Show what happened to topics: changes, blocked changes, losses
    #[command(after_help = "Example:\n  kubectl tidemark events orders --watch")]
    Events(EventsView),
    /// Open the console of the engine in a browser, through a forwarded port
    #[command(after_help = "Example:\n  kubectl tidemark console -n tidemark")]
    Console(console::LocalConsole),
}

/// Which cluster, as in every kubectl command, and which engine of it.
#[derive(Debug, Clone, Default, Args)]
pub struct ClusterFlags {
    /// Namespace; that of the context when left out
    #[arg(short, long, global = true, value_name = "NS")]
    namespace: Option<String>,
    /// All namespaces
    #[arg(short = 'A', long, global = true, conflicts_with = "namespace")]
    all_namespaces: bool,
    /// Context of the kubeconfig
    #[arg(long, global = true, value_name = "NAME")]
    context: Option<String>,
    /// The kubeconfig file
    #[arg(long, global = true, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// The engine, where there are several: label app.kubernetes.io/instance of its pod
    #[arg(long, global = true, value_name = "NAME")]
    engine: Option<String>,
    /// A file with the bearer token of the read-only API, if it asks for one
    #[arg(
        long,
        env = "TIDEMARK_READ_API_TOKEN_FILE",
        global = true,
        value_name = "FILE"
    )]
    token_file: Option<PathBuf>,
}

/// Runs the plugin, or answers kubectl's question for completions, where the binary was started under one of
/// their names.
pub fn run(arguments: &[OsString]) -> Option<anyhow::Result<ExitStatus>> {
    let name = Path::new(arguments.first()?).file_name()?;
    if name == COMPLETER {
        return Some(complete(arguments));
    }
    (name == PLUGIN).then(|| match Plugin::try_parse_from(arguments) {
        Ok(plugin) => plugin.run(),
        Err(message) => Ok(super::shown(&message)),
    })
}

/// The cluster that is named in the words that kubectl wants completed; `None` where it is not kubectl who
/// asks.
pub fn completed_cluster() -> Option<ClusterFlags> {
    let mut words = std::env::args_os();
    let name = words.next()?;
    if Path::new(&name).file_name()? != COMPLETER {
        return None;
    }
    let mut flags = ClusterFlags::default();
    while let Some(word) = words.next().and_then(|word| word.into_string().ok()) {
        let (flag, value) = match word.split_once('=') {
            Some((flag, value)) => (flag, Some(value.to_owned())),
            None => (word.as_str(), None),
        };
        let mut value = || value.clone().or_else(|| words.next()?.into_string().ok());
        match flag {
            "-n" | "--namespace" => flags.namespace = value(),
            "--context" => flags.context = value(),
            "--kubeconfig" => flags.kubeconfig = value().map(PathBuf::from),
            "-A" | "--all-namespaces" => flags.all_namespaces = true,
            _ => {}
        }
    }
    Some(flags)
}

/// A candidate a line, and what kubectl may add to them.
fn complete(arguments: &[OsString]) -> anyhow::Result<ExitStatus> {
    let last = arguments.len().saturating_sub(1);
    let directory = std::env::current_dir().ok();
    let mut command = Plugin::command();
    let found =
        clap_complete::engine::complete(&mut command, arguments.to_vec(), last, directory.as_deref())?;
    let lines = found
        .iter()
        .map(|candidate| format!("{}\n", candidate.get_value().to_string_lossy()));
    super::output::show(&(lines.collect::<String>() + NO_FILES))?;
    Ok(ExitStatus::Done)
}

impl Plugin {
    fn run(self) -> anyhow::Result<ExitStatus> {
        let logging = &self.logging;
        let json = logging.log_format == shared::LogFormat::Json;
        crate::telemetry::logging::init(logging.log.as_deref().unwrap_or("error"), json)?;
        let cluster = self.cluster;
        match self.command {
            PluginCommand::Explain(command) => command.run(),
            PluginCommand::Status(view) => {
                runtime()?.block_on(view.show(async || cluster.topics().await))?;
                Ok(ExitStatus::Done)
            }
            PluginCommand::Readers(view) => runtime()?.block_on(async {
                let (client, _) = cluster.engine().await?;
                view.show(async || readers::engine::poll(&client, &view.topics).await)
                    .await
            }),
            PluginCommand::Events(view) => runtime()?.block_on(async {
                let (client, _) = cluster.engine().await?;
                view.show(&client).await
            }),
            PluginCommand::Console(console) => runtime()?.block_on(async {
                let (client, _) = cluster.engine().await?;
                console.serve(client).await
            }),
            PluginCommand::Plan(mut view) => runtime()?.block_on(async {
                let (client, pod) = cluster.engine().await?;
                if view.selector.is_none() {
                    view.selector = Some(forward::selector(&pod).parse()?);
                }
                view.ask(&client, &cluster.config().await?.default_namespace)
                    .await
            }),
        }
    }
}

impl ClusterFlags {
    async fn config(&self) -> anyhow::Result<Config> {
        let options = KubeConfigOptions {
            context: self.context.clone(),
            ..KubeConfigOptions::default()
        };
        let config = match &self.kubeconfig {
            Some(file) => {
                let kubeconfig = Kubeconfig::read_from(file);
                let kubeconfig =
                    kubeconfig.with_context(|| format!("--kubeconfig: read {}", file.display()))?;
                Config::from_custom_kubeconfig(kubeconfig, &options).await
            }
            None => Config::from_kubeconfig(&options).await,
        };
        let mut config = config.context("find a cluster in the kubeconfig")?;
        if let Some(namespace) = &self.namespace {
            config.default_namespace.clone_from(namespace);
        }
        Ok(config)
    }

    /// The Topics of the namespace, or of all.
    ///
    /// # Errors
    /// There is no cluster in the kubeconfig, or it does not answer.
    pub async fn topics(&self) -> anyhow::Result<Vec<Topic>> {
        let client = Client::try_from(self.config().await?).context("create a Kubernetes client")?;
        let topics: Api<Topic> = match self.all_namespaces {
            true => Api::all(client),
            false => Api::default_namespaced(client),
        };
        Ok(topics
            .list(&ListParams::default())
            .await
            .context("list Topics")?
            .items)
    }

    /// A client for the read-only API of the engine, for as long as this process runs, and its pod.
    async fn engine(&self) -> anyhow::Result<(ControlClient, Pod)> {
        if self.all_namespaces {
            bail!("-A is for `kubectl tidemark status`; an engine answers for all of its topics");
        }
        let config = self.config().await?;
        let (address, pod) = forward::to_engine(&config, self.engine.as_deref()).await?;
        let client = ControlClient::new(&format!("http://{address}/api"), self.token_file.clone())?;
        Ok((client, pod))
    }
}
