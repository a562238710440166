//! The command line: one file for each command, and what they share.
//!
//! A command turns its flags into a call of another module, and the result into text and an exit code. Exit
//! codes are stable: 0 done (for `plan`: applies), 1 error, 2 (`plan` and `apply` only) is blocked.
use std::ffi::OsString;
use std::io::IsTerminal;
use std::process::ExitCode;

use clap::{Parser, Subcommand};

use self::flags::shared;

mod apply;
mod complete;
mod confirm;
mod console;
mod crd;
mod demo;
mod engine;
mod events;
mod explain;
mod exporter;
mod flags;
pub mod help;
mod import;
mod inspect;
mod kubectl;
mod kubernetes_client;
mod live_topics;
mod operator;
mod output;
mod plan;
mod probe;
mod readers;
mod release_topics;
mod run;
mod status;
mod surveying;
mod topics;
mod withdraw;

use tidemark_core::build_info;

const EXAMPLES: &str = "\
Examples:
  tidemark demo
  tidemark topics --kafka localhost:9092
  tidemark readers --kafka localhost:9092
  tidemark plan --kafka localhost:9092 --topic orders --set retention.ms=1d
  tidemark apply --kafka localhost:9092 --topic orders --set retention.ms=1d
  tidemark run --kafka localhost:9092 --topics ./topics

Without --kafka, run starts the engine, which is Tidemark's own storage in place of Kafka.
The other commands then ask the Tidemark that runs on this machine:
  tidemark run --topics deploy/examples  start the engine, and apply these manifests
  tidemark status                        show settings in force, blocked changes and their readers
  tidemark plan -f orders.yaml           check which unread records a change would delete";

/// Blocks changes of Kafka topic retention that would delete unread records
#[derive(Debug, Parser)]
#[command(name = "tidemark", version = build_info::version(), after_help = EXAMPLES, propagate_version = true)]
#[command(subcommand_required = true, arg_required_else_help = true)]
pub struct Cli {
    #[command(flatten)]
    logging: shared::LoggingFlags,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show a blocked retention change in under a minute
    Demo(demo::Demo),
    /// Run the storage engine, which serves Kafka clients
    Engine(Box<engine::EngineCommand>),
    /// Apply a directory of manifests to an engine or a Kafka cluster
    Run(run::Run),
    /// Reconcile the Topics of a Kubernetes cluster
    Operator(operator::Operator),
    /// Check which unread records a change would delete
    Plan(plan::PlanCommand),
    /// Change or trim topics, unless a reader would lose records
    Apply(Box<apply::ApplyCommand>),
    /// Remove published rules that no running manager has written
    Withdraw(withdraw::WithdrawCommand),
    /// Write a Topic manifest for each existing topic
    Import(import::ImportCommand),
    /// Show size, slowest reader and advised retention of each topic
    Topics(topics::TopicsCommand),
    /// Show the lag of readers, and how long they may stop
    Readers(readers::ReadersCommand),
    /// Show what happened to topics: changes, blocked changes, losses
    Events(events::EventsCommand),
    /// Serve the readers of a Kafka cluster as Prometheus metrics
    Exporter(exporter::ExporterCommand),
    /// Serve a web console of topics, readers and verdicts
    Console(console::ConsoleCommand),
    /// Show Topics and their status
    Status(status::Status),
    /// Print the CustomResourceDefinitions of Topic and KafkaCluster
    Crd(crd::Crd),
    /// Explain a reason, an event, a word or the guarantee
    Explain(explain::Explain),
    /// Inspect partition directories of Tidemark or Kafka
    Inspect(inspect::Inspect),
    /// Resume retention after a clock jump or a lost state store
    Confirm(confirm::ConfirmCommand),
    /// Remove Tidemark's finalizer from Topics before an uninstall
    #[command(hide = true)]
    ReleaseTopics(release_topics::ReleaseTopics),
    /// Check whether an engine is alive or ready, for a kubelet
    #[command(hide = true)]
    Probe(probe::Probe),
    /// Print a completion script for a shell
    Completions(complete::Completions),
    /// Write the manual pages to a directory
    #[command(hide = true)]
    Man(complete::Man),
}

impl Command {
    /// The default log filter. What the command prints to a terminal is not logged as well.
    fn usual_log(&self) -> &'static str {
        match self {
            Self::Run(_) if std::io::stdout().is_terminal() => "warn,tidemark_engine::events::owned=off",
            // The operator logs a failed watch itself; `kube` would add a `Debug` value at every retry.
            Self::Operator(_) => "info,kube_runtime::watcher=error",
            Self::Run(_) | Self::Engine(_) | Self::Exporter(_) => "info",
            _ => "error",
        }
    }
}

/// How a command ended, where that is neither an error nor plain success.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExitStatus {
    /// Exit code 0.
    Done,
    /// Exit code 1: the arguments are invalid; the error is already printed.
    Misused,
    /// Exit code 2: what was asked would be refused.
    WouldBeRefused,
}

/// Parses `arguments`, runs the command and returns the process's exit code.
pub fn main(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    let arguments: Vec<OsString> = arguments.into_iter().collect();
    match run_as_named(&arguments) {
        Ok(ExitStatus::Done) => ExitCode::SUCCESS,
        Ok(ExitStatus::Misused) => ExitCode::from(1),
        Ok(ExitStatus::WouldBeRefused) => ExitCode::from(2),
        Err(error) => {
            output::complain(&error);
            ExitCode::from(1)
        }
    }
}

/// What the binary does under the name and in the environment in which it was started.
fn run_as_named(arguments: &[OsString]) -> anyhow::Result<ExitStatus> {
    if complete::answer(arguments)? {
        return Ok(ExitStatus::Done);
    }
    if let Some(ended) = kubectl::run(arguments) {
        return ended;
    }
    match help::parse(arguments) {
        Ok(cli) => dispatch(cli),
        Err(message) => Ok(shown(&message)),
    }
}

/// Prints what the parser answers: help, or an error.
fn shown(message: &clap::Error) -> ExitStatus {
    // An error here means that the terminal is closed.
    let _ = message.print();
    match message.use_stderr() {
        true => ExitStatus::Misused,
        false => ExitStatus::Done,
    }
}

fn dispatch(cli: Cli) -> anyhow::Result<ExitStatus> {
    cli.logging.init(cli.command.usual_log())?;
    match cli.command {
        Command::Demo(command) => command.run(),
        Command::Engine(command) => command.run(),
        Command::Run(command) => command.run(),
        Command::Operator(command) => command.run(),
        Command::Plan(command) => command.run(),
        Command::Apply(command) => command.run(),
        Command::Withdraw(command) => command.run(),
        Command::Import(command) => command.run(),
        Command::Topics(command) => command.run(),
        Command::Readers(command) => command.run(),
        Command::Events(command) => command.run(),
        Command::Exporter(command) => command.run(),
        Command::Console(command) => command.run(),
        Command::Status(command) => command.run(),
        Command::Crd(command) => command.run(),
        Command::Explain(command) => command.run(),
        Command::Inspect(command) => command.run(),
        Command::Confirm(command) => command.run(),
        Command::ReleaseTopics(command) => command.run(),
        Command::Probe(command) => command.run(),
        Command::Completions(command) => command.run(),
        Command::Man(command) => command.run(),
    }
}
