//! `tidemark probe`: whether an engine is alive or ready, as an exit code.
//!
//! For a kubelet, which cannot reach the control API: that listens on the loopback address of the pod.
use std::time::Duration;

use anyhow::Context;
use clap::{Args, ValueEnum};

use super::ExitStatus;
use crate::flags::shared::{EngineAddress, runtime};

/// What is checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ProbeKind {
    /// `/healthz`: the process is alive
    Live,
    /// `/readyz`: records can be fetched
    Ready,
}

/// Check whether an engine is alive or ready: exit code 0 if so, 1 if not
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  tidemark probe ready --control 127.0.0.1:9097")]
pub struct Probe {
    /// What to check
    question: ProbeKind,
    #[command(flatten)]
    engine: EngineAddress,
}

impl Probe {
    /// Asks once.
    ///
    /// # Errors
    /// When the answer is no, or none comes within 4 s.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let client = self.engine.client()?.with_deadline(Duration::from_secs(4));
        let path = match self.question {
            ProbeKind::Live => "/healthz",
            ProbeKind::Ready => "/readyz",
        };
        runtime()?
            .block_on(client.text(path))
            .with_context(|| format!("{path} of {}", self.engine.control))?;
        Ok(ExitStatus::Done)
    }
}
