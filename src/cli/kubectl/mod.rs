//! `kubectl tidemark`: the same binary under the name `kubectl-tidemark`.
//!
//! `status` reads Topics from the API server. Everything else asks the engine and the KafkaClusters: through the
//! read-only API of the operator's pod, over a port that is forwarded as `kubectl port-forward` does.
use std::ffi::OsString;
use std::path::Path;

use clap::{CommandFactory as _, Parser, Subcommand};

use super::events::EventsView;
use super::explain::Explain;
use super::plan::PlanView;
use super::readers::ReadersView;
use super::status::StatusView;
use super::topics::TopicsView;
use super::{ExitStatus, output};
use crate::flags::backend::announce;
use crate::flags::kubernetes::{COMPLETER, ClusterFlags};
use crate::flags::shared;
use crate::flags::shared::runtime;

mod console;
mod deletions;
mod forward;
mod kafka_topics;
mod plan;
mod readers;
mod storages;
mod topics;

use storages::{Installation, SelectedStorages};

/// The name under which kubectl finds the plugin.
const PLUGIN: &str = "kubectl-tidemark";
/// No file names, in the protocol of kubectl's own completion.
const NO_FILES: &str = ":4\n";

const EXAMPLES: &str = "\
Examples:
  kubectl tidemark status -A               every Topic, and why one is not ready
  kubectl tidemark readers orders -n shop  lag and headroom of its readers
  kubectl tidemark plan -f orders.yaml     who would lose what by this change";

/// Blocks changes of Kafka topic retention that would delete unread records
#[derive(Debug, Parser)]
#[command(name = "kubectl tidemark", bin_name = "kubectl tidemark", version = tidemark_core::build_info::version(), after_help = EXAMPLES)]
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
    /// Show Topics and why one is not ready, and KafkaTopics of Strimzi and why one is held
    #[command(after_help = "Example:\n  kubectl tidemark status orders -n shop -o yaml")]
    Status(StatusView),
    /// Show size, retention and slowest reader of each topic, or what frees a broker's disk
    #[command(after_help = "Example:\n  kubectl tidemark topics --by broker")]
    Topics(TopicsView),
    /// Show the lag of readers, and how long they may stop before they lose a record
    #[command(after_help = "Example:\n  kubectl tidemark readers orders --below 1h")]
    Readers(ReadersView),
    /// Check which unread records manifests would delete; changes nothing
    #[command(after_help = "Example:\n  kustomize build . | kubectl tidemark plan -f -")]
    Plan(PlanView),
    /// Explain a reason, an event, a word or the guarantee
    #[command(after_help = "Example:\n  kubectl tidemark explain SlowReader")]
    Explain(Explain),
    /// Show what happened to topics: changes, blocked changes, losses
    #[command(after_help = "Example:\n  kubectl tidemark events orders --watch")]
    Events(EventsView),
    /// Open the console in a browser, through a forwarded port
    #[command(after_help = "Example:\n  kubectl tidemark console -n tidemark")]
    Console(console::LocalConsole),
}

/// Runs the plugin, or answers kubectl's question for completions, where the binary was started under one of
/// their names.
pub fn run(arguments: &[OsString]) -> Option<anyhow::Result<ExitStatus>> {
    let name = Path::new(arguments.first()?).file_name()?;
    if name == COMPLETER {
        return Some(complete(arguments));
    }
    (name == PLUGIN).then(|| match crate::help::parse::<Plugin>(arguments) {
        Ok(plugin) => {
            plugin.logging.init("error")?;
            runtime()?.block_on(plugin.command.run(&plugin.cluster))
        }
        Err(message) => Ok(super::shown(&message)),
    })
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
    output::show(&(lines.collect::<String>() + NO_FILES))?;
    Ok(ExitStatus::Done)
}

impl PluginCommand {
    async fn run(self, cluster: &ClusterFlags) -> anyhow::Result<ExitStatus> {
        match self {
            Self::Explain(command) => command.run(),
            Self::Status(view) => {
                let server = cluster.config().await?.cluster_url;
                let host = server.host().unwrap_or_default();
                announce(&format!("asking the API server at {host}"));
                if !(view.is_for_people() && Box::pin(deletions::show(&view, cluster)).await?) {
                    kafka_topics::show_status(&view, cluster).await?;
                }
                Ok(ExitStatus::Done)
            }
            Self::Topics(view) => {
                let installation = Installation::find(cluster).await?.announced();
                topics::show(&view, &installation, &cluster.kubectl()).await
            }
            Self::Readers(view) => {
                let installation = Installation::find(cluster).await?.announced();
                view.show(async || readers::poll(&installation, &view.topics).await)
                    .await
            }
            Self::Events(view) => {
                let installation = Installation::find(cluster).await?.announced();
                events(&view, &installation.storages().await?).await
            }
            Self::Console(console) => {
                let installation = Installation::find(cluster).await?;
                console.serve(&installation, cluster.kubectl()).await
            }
            Self::Plan(mut view) => {
                let installation = Installation::find(cluster).await?;
                if view.selector.is_none() {
                    view.selector = Some(forward::selector(&installation.pod).parse()?);
                }
                let storages = installation.storages().await?;
                let namespace = cluster.config().await?.default_namespace;
                view.evaluate(&storages, &storages.described(), &namespace, storages.topics())
                    .await
            }
        }
    }
}

/// The events of each storage that has them.
async fn events(view: &EventsView, storages: &SelectedStorages) -> anyhow::Result<ExitStatus> {
    let mut sources: Vec<_> = storages.engine.iter().collect();
    for (cluster, api) in &storages.clusters {
        let problem = match &cluster.problem {
            Some(problem) => problem,
            None if !storages.is_leader => "no pod of the operator leads",
            None => {
                sources.push(api);
                continue;
            }
        };
        output::note(&format!(
            "the events of KafkaCluster {} are unknown: {problem}",
            cluster.qualified_name()
        ));
    }
    view.show(&sources).await
}
