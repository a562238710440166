//! `tidemark explain REASON`: what a condition's reason means and what to do about it.
use anyhow::bail;
use clap::Args;
use tidemark_core::reason::Reason;

use super::ExitStatus;
use super::output::{columns, show};
use crate::output::terminal_page;

/// Longer lines are hard to read, however wide the terminal is.
const WIDEST: usize = 100;

/// Prints what a condition's reason means and what to do about it.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  tidemark explain SlowReader")]
pub struct Explain {
    /// The reason, as in a condition or in `tidemark status`; all reasons are listed when it is left out
    #[arg(add = super::complete::reasons())]
    reason: Option<String>,
}

impl Explain {
    /// Prints the page of the reason, or the names of all. A pipe gets the Markdown.
    ///
    /// # Errors
    /// When there is no such reason.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let Some(reason) = self.reason else {
            show(
                &Reason::ALL
                    .iter()
                    .map(|reason| format!("{reason}\n"))
                    .collect::<String>(),
            )?;
            return Ok(ExitStatus::Done);
        };
        let mut known = Reason::ALL.iter();
        match known.find(|known| known.as_str().eq_ignore_ascii_case(&reason)) {
            Some(known) => match columns() {
                Some(columns) => show(&terminal_page::render(known.page(), columns.min(WIDEST)))?,
                None => show(known.page())?,
            },
            None => bail!("no condition has the reason {reason:?}; `tidemark explain` lists all of them"),
        };
        Ok(ExitStatus::Done)
    }
}
