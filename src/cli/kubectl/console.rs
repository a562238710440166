//! `kubectl tidemark console`: serves the console on this machine, over the forwarded read-only API.
use std::process::{Command, Stdio};
use std::sync::Arc;

use clap::Args;
use tidemark_console::serve::{CommandWords, ConsoleContent};
use tidemark_console::statuses::StatusSource;
use tokio_util::sync::CancellationToken;

use super::storages::Installation;
use crate::console::BoundConsole;
use crate::{ExitStatus, output};

/// Where the console is served, and whether it is opened.
#[derive(Debug, Args)]
pub(super) struct LocalConsole {
    /// The loopback port of the console; a free one when left out
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Only print the address; otherwise it is opened with $BROWSER or the default browser
    #[arg(long)]
    no_open: bool,
}

impl LocalConsole {
    /// Serves until SIGTERM or SIGINT.
    pub async fn serve(self, installation: &Installation, kubectl: String) -> anyhow::Result<ExitStatus> {
        let storages = installation.storages().await?;
        let console = BoundConsole::local(self.port.unwrap_or(0)).await?;
        let console = console
            .with_statuses(StatusSource::Remote(Box::new(installation.api.clone())))
            .with_commands(CommandWords {
                engine_program: Some(installation.program_in_pod(&kubectl)),
                kubectl: Some(kubectl),
                ..CommandWords::default()
            });
        let console =
            console.with_control_token(storages.clusters.first().map(|(_, api)| api.token().clone()));
        let url = format!("http://{}", console.address);
        let line = format!("console: {url}");
        if !self.no_open {
            // A browser may not return until it is closed.
            std::thread::spawn(move || open(&url));
        }
        let content = storages
            .engine
            .map(Arc::new)
            .map(ConsoleContent::of)
            .unwrap_or_default();
        // The console does not keep them alive.
        let mut clusters = Vec::new();
        for (cluster, api) in storages.clusters {
            let remote = Arc::new(api.of_cluster(storages.is_leader));
            content
                .storages
                .insert(&cluster.qualified_name(), &remote, &CancellationToken::new());
            clusters.push(remote);
        }
        console.serve(content, &line).await
    }
}

fn open(url: &str) {
    let default = if cfg!(target_os = "macos") {
        "open"
    } else {
        "xdg-open"
    };
    let browser = std::env::var("BROWSER").unwrap_or_else(|_| default.to_owned());
    if let Err(error) = Command::new(&browser).arg(url).stdin(Stdio::null()).status() {
        output::note(&format!("cannot run {browser}: {error}; open {url} yourself"));
    }
}
