//! `tidemark console`: the console of a Kafka cluster, or of an engine that runs elsewhere; and the flags of
//! the console, for `tidemark run` too.
mod kafka;

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, bail};
use clap::Args;
use http::HeaderName;
use tidemark_console::access::ConsoleAccess;
use tidemark_console::manifests::ManifestFolder;
use tidemark_console::network::Cidr;
use tidemark_console::serve::{CommandWords, ConsoleContent, ConsoleExtras, serve};
use tidemark_console::statuses::{DirectoryStatuses, StatusSource};
use tidemark_operator::backend::control_token::ControlToken;
use tidemark_operator::read_api::ApiRoutes;
use tidemark_operator::source::SourceReport;
use tidemark_operator::source::directory::status_files::StatusFiles;
use tidemark_operator::source::directory::{Reporter, scan};
use tidemark_resource::target::Target;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::ExitStatus;
use super::output::{Tip, show};
use crate::flags::backend::{Backend, BackendFlags};
use crate::flags::given::PlanWords;
use crate::flags::readers::{IgnoredGroups, PublishedFlag};
use crate::flags::rules::RulesFile;
use crate::flags::shared::{StopSignals, read_token, runtime};

const EXAMPLES: &str = "\
Examples:
  tidemark console                                   for an engine on this machine: http://127.0.0.1:9099
  tidemark console --kafka localhost:9092            every topic of a Kafka cluster; changes nothing
  tidemark console --kafka localhost:9092 --topics topics/
  tidemark console --control https://engine:9097 --control-token-file token";

const DEFAULT: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 9099);

/// The address of `--console`; `None` for `off`.
fn listen_address(text: &str) -> Result<Option<SocketAddr>, String> {
    let address = (text != "off").then(|| text.parse()).transpose();
    address.map_err(|_| format!("IP:PORT, such as {DEFAULT}, or off"))
}

/// Where the console is, and who may read it.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Console")]
pub struct ConsoleFlags {
    /// Address of the console, for browsers; off for none
    #[arg(long, env = "TIDEMARK_CONSOLE", default_value_t = DEFAULT.to_string(), value_name = "ADDR|off", value_parser = |text: &str| listen_address(text).map(|_| text.to_owned()))]
    console: String,
    /// A host name by which browsers reach the console, besides localhost; may be repeated
    #[arg(
        long,
        env = "TIDEMARK_CONSOLE_HOST",
        value_name = "NAME",
        value_delimiter = ','
    )]
    console_host: Vec<String>,
    /// A file with the token that the console asks for, in place of the control token; an address that is not
    /// loopback needs this or --console-trusted-header
    #[arg(long, env = "TIDEMARK_CONSOLE_TOKEN_FILE", value_name = "FILE")]
    console_token_file: Option<PathBuf>,
    /// A header in which a proxy names the user whom it has signed in, such as X-Forwarded-User
    #[arg(
        long,
        env = "TIDEMARK_CONSOLE_TRUSTED_HEADER",
        value_name = "NAME",
        requires = "console_trusted_from"
    )]
    console_trusted_header: Option<HeaderName>,
    /// The addresses of that proxy, such as 10.0.3.0/24; the header is ignored from other addresses. May be
    /// repeated
    #[arg(
        long,
        env = "TIDEMARK_CONSOLE_TRUSTED_FROM",
        value_name = "CIDR",
        value_delimiter = ',',
        requires = "console_trusted_header"
    )]
    console_trusted_from: Vec<Cidr>,
}

/// A console that listens already.
#[derive(Debug)]
pub struct BoundConsole {
    listener: TcpListener,
    access: ConsoleAccess,
    extras: ConsoleExtras,
    /// Where browsers find it.
    pub address: SocketAddr,
}

impl ConsoleFlags {
    /// Listens; `None` where the console is off, or its usual address is in use.
    ///
    /// # Errors
    /// The token is missing or cannot be read, or the address cannot be used.
    pub async fn bind(&self) -> anyhow::Result<Option<BoundConsole>> {
        self.check_token()?;
        self.listen().await
    }

    /// As [`Self::bind`], but a missing token only keeps users out: a Secret that comes late must not stop an
    /// operator.
    ///
    /// # Errors
    /// The address cannot be used.
    pub(crate) async fn bind_before_token(&self) -> anyhow::Result<Option<BoundConsole>> {
        if let Err(error) = self.check_token() {
            tracing::warn!(
                error = format!("{error:#}"),
                "the console accepts no token until its file can be read"
            );
        }
        self.listen().await
    }

    fn check_token(&self) -> anyhow::Result<()> {
        let file = self
            .console_token_file
            .as_deref()
            .filter(|_| self.console != "off");
        file.map(read_token)
            .transpose()
            .map(drop)
            .context("--console-token-file")
    }

    async fn listen(&self) -> anyhow::Result<Option<BoundConsole>> {
        let Ok(Some(address)) = listen_address(&self.console) else {
            return Ok(None);
        };
        let is_open = self.console_token_file.is_none() && self.console_trusted_header.is_none();
        if is_open && !address.ip().is_loopback() {
            bail!(
                "--console {address} can be reached from other machines: give it a token with \
                 --console-token-file, a proxy with --console-trusted-header, or a loopback address"
            );
        }
        let listener = match TcpListener::bind(address).await {
            Ok(listener) => listener,
            // Two engines on one machine: the second one works without.
            Err(error) if error.kind() == ErrorKind::AddrInUse && address == DEFAULT => {
                tracing::warn!(%address, "no console: another process has its port; choose another one with --console");
                return Ok(None);
            }
            Err(error) => {
                return Err(error)
                    .with_context(|| format!("listen on {address} for the console"))
                    .context(Tip("choose another address with --console, or off".to_owned()));
            }
        };
        Ok(Some(BoundConsole {
            address: listener.local_addr().context("the console's own address")?,
            listener,
            extras: ConsoleExtras::default(),
            access: ConsoleAccess {
                hosts: self.console_host.clone(),
                token_file: self.console_token_file.clone(),
                trusted_header: self.console_trusted_header.clone(),
                trusted_from: self.console_trusted_from.clone(),
                control_token: None,
            },
        }))
    }
}

impl BoundConsole {
    /// Listens on a loopback port, for every user of this machine; port 0 is any free one.
    ///
    /// # Errors
    /// The port cannot be used.
    pub(crate) async fn local(port: u16) -> anyhow::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
        let listener = listener.with_context(|| format!("--port {port}: listen for the console"))?;
        Ok(Self {
            address: listener.local_addr().context("the console's own address")?,
            listener,
            access: ConsoleAccess::default(),
            extras: ConsoleExtras::default(),
        })
    }

    /// This console with these routes of the read-only API, behind the console's check of who asks.
    #[must_use]
    pub(crate) fn with_api(mut self, routes: ApiRoutes) -> Self {
        self.extras.api = routes;
        self
    }

    /// This console with the token that it asks for if it has none of its own. That of an engine is taken anyway.
    #[must_use]
    pub(crate) fn with_control_token(mut self, token: Option<ControlToken>) -> Self {
        self.access.control_token = token;
        self
    }

    /// This console with the invalid manifests of this directory, or of this file.
    #[must_use]
    pub(crate) fn with_manifests(mut self, manifests: &Path, target: Target) -> Self {
        self.extras.manifests = Some(Arc::new(ManifestFolder::new(manifests, target)));
        self
    }

    /// Makes it list the Topics that are not applied, whose statuses are in the directory `records`. Their source has
    /// to report to the result, which passes each report on to `reporter`.
    pub(crate) fn follow_topics(console: Option<&mut Self>, records: &Path, reporter: Reporter) -> Reporter {
        let Some(console) = console else { return reporter };
        let statuses = Arc::new(DirectoryStatuses::new(StatusFiles::new(records.to_owned())));
        console.extras.statuses = StatusSource::Directory(Arc::clone(&statuses));
        Arc::new(move |report: SourceReport| {
            statuses.note(&report);
            reporter(report);
        })
    }

    /// This console with the flags that its commands need to ask the main storage; without any they name a broker.
    #[must_use]
    pub(crate) fn with_plan_flags(mut self, flags: &str) -> Self {
        flags.clone_into(&mut self.extras.commands.flags);
        self
    }

    /// This console with all that its commands begin with.
    #[must_use]
    pub(crate) fn with_commands(mut self, commands: CommandWords) -> Self {
        self.extras.commands = commands;
        self
    }

    /// This console with the statuses of an operator's Topics.
    #[must_use]
    pub(crate) fn with_statuses(mut self, statuses: StatusSource) -> Self {
        self.extras.statuses = statuses;
        self
    }

    /// Serves in a task of its own until `stop`.
    pub fn spawn(self, content: ConsoleContent, stop: &CancellationToken) -> JoinHandle<()> {
        tokio::spawn(serve(
            self.listener,
            content,
            self.extras,
            self.access,
            stop.clone(),
        ))
    }

    /// Prints `line` and serves until SIGTERM or SIGINT.
    ///
    /// # Errors
    /// Signals cannot be watched, or the server fails.
    pub async fn serve(self, content: ConsoleContent, line: &str) -> anyhow::Result<ExitStatus> {
        let (mut signals, stop) = (StopSignals::watch()?, CancellationToken::new());
        let serving = self.spawn(content, &stop);
        show(&format!("{line}\n"))?;
        signals.come().await;
        stop.cancel();
        serving.await.context("the console stopped unexpectedly")?;
        Ok(ExitStatus::Done)
    }
}

/// Serve the console of an engine or a Kafka cluster: topics, readers, and what a change would delete
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ConsoleCommand {
    // First: each later field takes its values out of the matches.
    #[command(flatten)]
    typed: PlanWords,
    #[command(flatten)]
    backend: BackendFlags,
    /// A directory of manifests, or one file. The console lists invalid manifests and, with --kafka, uses the
    /// manifests' spec.readers. Nothing is applied
    #[arg(long, value_name = "DIR")]
    topics: Option<PathBuf>,
    #[command(flatten)]
    ignored: IgnoredGroups,
    #[command(flatten)]
    published: PublishedFlag,
    #[command(flatten)]
    rules: RulesFile,
    #[command(flatten)]
    console: ConsoleFlags,
}

impl ConsoleCommand {
    /// Serves until SIGTERM or SIGINT.
    ///
    /// # Errors
    /// When it cannot listen, the directory cannot be read, or a Kafka cluster does not answer at the start.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        if let Some(topics) = &self.topics {
            std::fs::metadata(topics)
                .and_then(|_| scan::list(topics))
                .with_context(|| format!("--topics: read {}", topics.display()))?;
        }
        runtime()?.block_on(async {
            let (backend, rules) = (self.backend.backend(), self.rules.read()?);
            let Some(mut console) = self.console.bind().await? else {
                bail!("there is nothing to serve: choose another address with --console");
            };
            if let Some(topics) = &self.topics {
                console = console.with_manifests(topics, backend.target());
            }
            console = console.with_plan_flags(&self.typed.words);
            let engine = match backend {
                Backend::Engine(engine) => Arc::new(engine.client()?),
                Backend::Kafka(kafka) => {
                    return kafka::serve(
                        console,
                        kafka,
                        self.ignored.policy(),
                        rules.unwrap_or_default(),
                        self.published,
                    )
                    .await;
                }
            };
            if !self.ignored.ignored().is_empty() {
                bail!(
                    "--ignore-group needs --kafka; on an engine, list the group under spec.readers.ignored"
                );
            }
            if rules.is_some() {
                bail!("--readers needs --kafka; on an engine, give the file to `tidemark run`");
            }
            let line = format!("console of {}: http://{}", engine.url(), console.address);
            console.serve(ConsoleContent::of(engine), &line).await
        })
    }
}
