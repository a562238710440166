//! `tidemark confirm`: resumes retention that the engine, or trim that `run --kafka`, has suspended.
//! The image has no shell and no `curl`.
use std::time::Duration;

use clap::{Args, ValueEnum};
use tidemark_core::contract::PassReport;

use super::ExitStatus;
use super::output::show;
use crate::flags::backend::Backend;
use crate::flags::shared::{EngineAddress, runtime};

const EXAMPLES: &str = "\
Examples:
  tidemark confirm clock
  kubectl -n tidemark exec tidemark-0 -c engine -- /tidemark confirm state";

/// The answer comes after a retention pass over all partitions.
const ANSWERED_WITHIN: Duration = Duration::from_secs(300);

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Confirmation {
    /// The wall clock is right although it jumped
    Clock,
    /// The state store is to be used as it is; see `tidemark explain StateMissing`
    State,
}

/// Resume retention after a clock jump or a lost state store; expired records are deleted at once
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ConfirmCommand {
    /// What you have checked
    subject: Confirmation,
    #[command(flatten)]
    engine: EngineAddress,
}

impl ConfirmCommand {
    /// Confirms, and prints what the retention pass after it deleted.
    ///
    /// # Errors
    /// When the engine does not answer, or refuses.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        Backend::Engine(&self.engine).announce();
        let client = self.engine.client()?.with_deadline(ANSWERED_WITHIN);
        let path = match self.subject {
            Confirmation::Clock => "/v1/retention/clock",
            Confirmation::State => "/v1/retention/state",
        };
        let report: PassReport = runtime()?
            .block_on(client.post(path, None::<&()>))
            .map_err(|error| self.engine.helped(error.into()))?;
        let PassReport {
            records_deleted,
            segments_deleted,
            ..
        } = report;
        // On a Kafka cluster it is trim that deletes, and the brokers remove the segments.
        show(&if records_deleted > 0 && segments_deleted == 0 {
            format!("confirmed; trim deleted up to {records_deleted} records\n")
        } else {
            format!(
                "confirmed; the retention pass deleted up to {records_deleted} records in {segments_deleted} segments\n"
            )
        })?;
        Ok(ExitStatus::Done)
    }
}
