//! `tidemark inspect DIR`: what lies in a partition's files, and what a retention pass would do to them.
use std::path::PathBuf;

use anyhow::{Context, anyhow, bail};
use clap::{Args, ValueEnum};
use tidemark_core::keys;
use tidemark_core::settings::{Overrides, TopicSettings};
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_log::fs::files::DiskFiles;
use tidemark_log::inspect;
use tidemark_log::inspect::{Depth, InspectProgress, text};

use super::ExitStatus;
use super::output::show;
use crate::output::progress_line::ProgressLine;

const EXAMPLES: &str = "\
Examples:
  tidemark inspect /data/logs/orders-0
  tidemark inspect /var/lib/kafka/data --verify -o json
  tidemark inspect /data --plan --set retention.ms=3d --set retention.bytes=2Gi";

/// Inspect partition directories of Kafka or Tidemark without changing anything
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct Inspect {
    /// A partition directory, a log directory, or a data directory
    directory: PathBuf,
    /// List every batch
    #[arg(long)]
    batches: bool,
    /// Read everything and check every checksum; exit code 1 if anything is wrong
    #[arg(long)]
    verify: bool,
    /// Show what a retention pass would delete, segment by segment, and why
    #[arg(long)]
    plan: bool,
    /// A setting for the plan, Kafka's default for all others; units such as 7d and 2Gi are understood
    #[arg(long, value_name = "KEY=VALUE", requires = "plan")]
    set: Vec<String>,
    /// Plan for this time instead of now, ms since 1970
    #[arg(long, value_name = "MS")]
    at: Option<i64>,
    /// Output format
    #[arg(short, long, value_enum, default_value = "text", value_name = "FORMAT")]
    output: InspectFormat,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum InspectFormat {
    /// Human-readable tables
    Text,
    /// One JSON document
    Json,
}

impl Inspect {
    /// Prints the report.
    ///
    /// # Errors
    /// When the directory cannot be read, a setting is none, or (with `--verify`) something is wrong with the
    /// files.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let settings = self.settings()?;
        let now_ms = self.at.unwrap_or_else(|| SystemClock::new().wall_ms());
        let depth = Depth {
            batches: self.batches,
            verify: self.verify,
            now_ms,
        };
        let mut report = self.inspect(depth)?;
        if self.plan {
            for partition in &mut report.partitions {
                partition.plan = Some(partition.planned(&settings, now_ms));
            }
        }
        match self.output {
            InspectFormat::Text => show(&text::render(&report, now_ms))?,
            InspectFormat::Json => show(&(serde_json::to_string_pretty(&report)? + "\n"))?,
        };
        if self.verify && !report.is_sound() {
            bail!("the files are damaged; the report shows where");
        }
        Ok(ExitStatus::Done)
    }

    fn inspect(&self, depth: Depth) -> anyhow::Result<inspect::Report> {
        let (reported, latest) = tokio::sync::watch::channel(None);
        let _progress = ProgressLine::show(move || {
            let InspectProgress { partition, segment } = (*latest.borrow())?;
            Some(format!(
                "partition {} of {}, segment {} of {}",
                partition.0, partition.1, segment.0, segment.1
            ))
        });
        let report = |progress| reported.send_modify(|latest| *latest = Some(progress));
        Ok(inspect::inspect(&DiskFiles, &self.directory, depth, &report)?)
    }

    fn settings(&self) -> anyhow::Result<TopicSettings> {
        let mut overrides = Overrides::new();
        for set in &self.set {
            let (key, value) = set
                .split_once('=')
                .ok_or_else(|| anyhow!("--set {set}: expected KEY=VALUE"))?;
            let value = keys::parse_with_units(key, value).with_context(|| format!("--set {set}"))?;
            overrides.insert(key.to_owned(), value);
        }
        TopicSettings::resolve(&[&overrides]).context("the settings given with --set")
    }
}
