//! `tidemark crd`: the CustomResourceDefinitions, as `crds/` holds it.
use anyhow::Context;
use clap::Args;
use tidemark_resource::crd;

use super::ExitStatus;
use super::output::show;

/// Print the CustomResourceDefinitions of Topic and KafkaCluster as YAML
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  tidemark crd | kubectl apply --server-side -f -")]
pub struct Crd {}

impl Crd {
    /// Prints the definitions on standard output.
    ///
    /// # Errors
    /// When a definition cannot be written as YAML.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        show(&crd::yaml().context("write the definitions as YAML")?)?;
        Ok(ExitStatus::Done)
    }
}
