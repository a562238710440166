//! Completion in a shell, and `tidemark man`: what a package installs beside the binary.
//!
//! A shell asks the binary itself, so reasons and the names of topics are completed too.
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use clap::{Args, CommandFactory};
use clap_complete::engine::{ArgValueCandidates, CompletionCandidate};
use clap_complete::env::Shells;
use clap_complete::{CompleteEnv, Shell};
use tidemark_resource::topic::Topic;

use super::output::show;
use super::{Cli, ExitStatus};
use crate::flags::kubernetes::completed_cluster;
use crate::flags::shared::{ControlCredentials, EngineAddress, runtime};

/// Set by the script of a shell when it asks.
const VARIABLE: &str = "TIDEMARK_COMPLETE";
/// The longest that a shell waits for names.
const ANSWERED_WITHIN: Duration = Duration::from_secs(1);

/// Print a completion script for a shell
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  tidemark completions bash > /etc/bash_completion.d/tidemark")]
pub struct Completions {
    /// The shell to complete in
    shell: Shell,
}

impl Completions {
    /// Prints the script on standard output.
    ///
    /// # Errors
    /// When standard output cannot be written.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let shells = Shells::builtins();
        let shell = shells
            .completer(&self.shell.to_string())
            .context("find the shell")?;
        let mut script = Vec::new();
        shell.write_registration(VARIABLE, "tidemark", "tidemark", "tidemark", &mut script)?;
        show(&String::from_utf8_lossy(&script))?;
        Ok(ExitStatus::Done)
    }
}

/// Answers a shell that asks for completions; `false` if none does.
///
/// # Errors
/// The shell is unknown, or standard output is closed.
pub fn answer(arguments: &[OsString]) -> clap::error::Result<bool> {
    let directory = std::env::current_dir().ok();
    CompleteEnv::with_factory(Cli::command)
        .var(VARIABLE)
        .try_complete(arguments, directory.as_deref())
}

/// Names that Kafka clients use: of the engine that `TIDEMARK_CONTROL` names, or that runs on this machine;
/// for kubectl, of the cluster.
pub fn topic_names() -> ArgValueCandidates {
    ArgValueCandidates::new(|| candidates(names(|topic| topic.topic_name().to_owned())))
}

/// Names of Topics, from the same places.
pub(crate) fn resource_names() -> ArgValueCandidates {
    ArgValueCandidates::new(|| candidates(names(|topic| topic.metadata.name.clone().unwrap_or_default())))
}

pub(crate) fn candidates(names: impl IntoIterator<Item = String>) -> Vec<CompletionCandidate> {
    names.into_iter().map(CompletionCandidate::new).collect()
}

/// None if there is no answer in time: a shell has no place for an error.
fn names(name: impl Fn(&Topic) -> String) -> Vec<String> {
    let topics = match completed_cluster() {
        Some(cluster) => runtime().and_then(|runtime| {
            let asked = async { tokio::time::timeout(ANSWERED_WITHIN, cluster.topics()).await };
            runtime.block_on(asked)?
        }),
        None => topics_of_engine(),
    };
    topics.unwrap_or_default().iter().map(name).collect()
}

fn topics_of_engine() -> anyhow::Result<Vec<Topic>> {
    let control = std::env::var("TIDEMARK_CONTROL").unwrap_or_else(|_| "127.0.0.1:9097".to_owned());
    let file = |variable| std::env::var_os(variable).map(PathBuf::from);
    let credentials = ControlCredentials {
        control_token_file: file("TIDEMARK_CONTROL_TOKEN_FILE"),
        control_ca: file("TIDEMARK_CONTROL_CA"),
    };
    let client = EngineAddress::new(control, credentials).client()?;
    let client = client.with_deadline(ANSWERED_WITHIN);
    runtime()?.block_on(crate::live_topics::from_engine(&client))
}

/// Write one manual page per command
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  tidemark man /usr/local/share/man/man1")]
pub struct Man {
    /// Directory for tidemark.1, tidemark-run.1 …
    directory: PathBuf,
}

impl Man {
    /// Writes the pages, replacing older ones.
    ///
    /// # Errors
    /// When the directory cannot be made or written.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        std::fs::create_dir_all(&self.directory)
            .and_then(|()| clap_mangen::generate_to(crate::help::command::<Cli>(), &self.directory))
            .with_context(|| format!("write the manual pages to {}", self.directory.display()))?;
        Ok(ExitStatus::Done)
    }
}
