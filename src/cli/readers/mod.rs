//! `tidemark readers`: where the readers of topics are, and how long they may stop.
use std::collections::BTreeMap;
use std::io::IsTerminal as _;
use std::time::Duration;

use anyhow::ensure;
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use tidemark_core::contract::{ReaderKind, ReadersPolicy, list_readers, offsets_expire};
use tidemark_core::names::matches;
use tidemark_core::telemetry::clock::millis;
use tidemark_core::text;
use tidemark_kafka::survey::SurveyDepth;

use super::ExitStatus;
use super::complete::topic_names;
use super::output::{columns, note, show};
use crate::flags::backend::{Backend, BackendFlags};
use crate::flags::engine_flags::duration;
use crate::flags::readers::IgnoredGroups;
use crate::flags::readers::PublishedFlag;
use crate::flags::rules::RulesFile;
use crate::flags::shared::runtime;
use crate::surveying::{AdviceTerms, LastReadGroups, SurveySource};

mod row;
mod tables;

pub(crate) use row::{PolledRows, ReaderRow};

const EXAMPLES: &str = "\
Examples:
  tidemark readers                     every reader of every topic, the worst first
  tidemark readers orders payments     on these topics
  tidemark readers --group 'billing-*' --partitions
  tidemark readers --below 1h          exit code 2 if one has less than an hour left
  tidemark readers -o json | jq '.[] | select(.lag > 1000)'
  tidemark readers --kafka localhost:9092 --ignore-group 'console-consumer-*'

A terminal gets a row for each reader and topic; a pipe and JSON get one for each partition. BEHIND is the
age of the next record. HEADROOM is how long a reader may stop, or how many bytes may arrive meanwhile,
before it loses a record. The time accounts for retention.ms and, at the present produce rate, for
retention.bytes. On an Apache Kafka cluster bytes are an estimate. KEPT, for topics with spec.trim, is the
data older than olderThan that is kept for the reader; --kafka does not show it.

Exit code: 0 done, 2 a reader is below the headroom that --below names, 1 error, or --below cannot be checked for every reader.";

/// How often `--watch` polls.
const POLL: Duration = Duration::from_secs(10);

/// How readers are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ReadersFormat {
    /// Human-readable text
    Table,
    /// One JSON list, one element per reader and partition
    Json,
}

/// Which readers are shown, and how.
#[derive(Debug, Clone, Args)]
pub struct ReadersView {
    /// The topics, in which * stands for any characters; all except internal topics when left out
    #[arg(value_name = "TOPIC", add = topic_names())]
    pub topics: Vec<String>,
    /// Show only readers of this name, in which * stands for any characters; repeatable
    #[arg(long, value_name = "PATTERN", value_parser = NonEmptyStringValueParser::new())]
    group: Vec<String>,
    #[command(flatten)]
    ignored: IgnoredGroups,
    /// Show a row for each partition on a terminal too
    #[arg(long)]
    partitions: bool,
    /// Mark readers with less headroom than this and put them first; exit with code 2 if there is one
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    below: Option<Duration>,
    /// Output format
    #[arg(short, long, value_enum, default_value = "table", value_name = "FORMAT")]
    output: ReadersFormat,
    /// Poll every 10 s until interrupted, or until a reader has less headroom than --below
    #[arg(short, long)]
    watch: bool,
}

/// Show where the readers of topics are, and how long they may stop before they lose a record
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ReadersCommand {
    #[command(flatten)]
    view: ReadersView,
    #[command(flatten)]
    last_read: LastReadGroups,
    #[command(flatten)]
    published: PublishedFlag,
    #[command(flatten)]
    rules: RulesFile,
    #[command(flatten)]
    backend: BackendFlags,
}

impl ReadersCommand {
    /// Prints them on standard output.
    ///
    /// # Errors
    /// When the engine or the cluster does not answer, or has no such topic.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let (view, backend) = (&self.view, self.backend.backend());
        // Programs may read both streams as one JSON text.
        if view.output != ReadersFormat::Json || std::io::stderr().is_terminal() {
            backend.announce();
        }
        runtime()?.block_on(async {
            let policy = self.last_read.over(ReadersPolicy::default());
            let terms = AdviceTerms::default();
            let source = SurveySource::new(
                backend,
                SurveyDepth::Readers,
                policy,
                &self.rules,
                terms,
                self.published,
            )
            .await?;
            let poll = async || {
                let mut polled = PolledRows::from_survey(&source.survey(&view.topics).await?);
                if matches!(backend, Backend::Kafka(_)) {
                    polled.rows.sort_by(|one, other| {
                        (&one.topic, one.partition).cmp(&(&other.topic, other.partition))
                    });
                }
                Ok(polled)
            };
            view.show(poll).await
        })
    }
}

impl ReadersView {
    /// Prints the readers of a poll that may not have read everything, once or until there is a reason to
    /// end.
    ///
    /// # Errors
    /// When `poll` fails, and when no reader is known to be below `--below` but one may be.
    pub(crate) async fn show(
        &self,
        poll: impl AsyncFn() -> anyhow::Result<PolledRows>,
    ) -> anyhow::Result<ExitStatus> {
        loop {
            let PolledRows {
                rows,
                problems,
                is_inconclusive,
            } = poll().await?;
            self.ignored
                .note_unmatched(rows.iter().map(|row| row.reader.as_str()));
            let rows = self.selected(rows);
            let read_on = show(&self.text(&rows)?)?;
            let unmatched = self
                .group
                .iter()
                .filter(|pattern| !rows.iter().any(|row| matches(pattern, &row.reader)));
            let unmatched = Vec::from_iter(
                unmatched.map(|pattern| format!("no reader matches --group {}", text::shell_word(pattern))),
            );
            problems
                .iter()
                .chain(&unmatched)
                .for_each(|problem| note(problem));
            if let Some(warning) = expiry_note(&rows).filter(|_| self.output != ReadersFormat::Json) {
                note(&warning);
            }
            if rows.iter().any(|row| row.below) {
                return Ok(ExitStatus::WouldBeRefused);
            }
            if !self.watch || !read_on {
                let is_checked = |below_ms| {
                    !is_inconclusive
                        && unmatched.is_empty()
                        && !rows.iter().any(|row| row.may_be_below(below_ms))
                };
                ensure!(
                    self.below.map(millis).is_none_or(is_checked),
                    "--below cannot be checked for every reader"
                );
                return Ok(ExitStatus::Done);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// The rows that the flags select; those below the headroom are marked and come first.
    fn selected(&self, mut rows: Vec<ReaderRow>) -> Vec<ReaderRow> {
        rows.retain(|row| {
            let mut patterns = self.group.iter();
            let is_wanted = self.group.is_empty() || patterns.any(|pattern| matches(pattern, &row.reader));
            is_wanted && !((row.live.is_some() || row.mirror) && self.ignored.matches(&row.reader))
        });
        if let Some(below_ms) = self.below.map(millis) {
            for row in &mut rows {
                // Without a position the headroom is that of the log start, and only a bound.
                let headroom_ms = row.position.and(row.headroom_ms);
                let is_below =
                    row.lost.is_some() || headroom_ms.is_some_and(|headroom_ms| headroom_ms < below_ms);
                row.below = is_below && !row.ignored;
            }
            rows.sort_by_key(|row| !row.below);
        }
        rows
    }

    fn text(&self, rows: &[ReaderRow]) -> anyhow::Result<String> {
        let below_ms = self.below.map(millis);
        let columns = columns().unwrap_or(usize::MAX);
        Ok(match self.output {
            ReadersFormat::Json => text::escaped_json(&serde_json::to_string_pretty(rows)?) + "\n",
            ReadersFormat::Table if self.partitions || !std::io::stdout().is_terminal() => {
                tables::by_partition(rows, below_ms, columns)
            }
            ReadersFormat::Table => tables::by_reader(rows, below_ms, columns),
        })
    }
}

/// One sentence for all stopped groups whose offsets will expire.
fn expiry_note(rows: &[ReaderRow]) -> Option<String> {
    let expiring = rows
        .iter()
        .filter_map(|row| Some((row.reader.as_str(), row.expires_after_ms?)));
    let mut groups: BTreeMap<&str, i64> = expiring.collect();
    let (first, kept_ms) = groups.pop_first()?;
    let warning = offsets_expire(first, kept_ms);
    if groups.is_empty() {
        return Some(warning);
    }
    let others = list_readers(groups.into_keys().map(|group| (ReaderKind::Group, group)));
    Some(format!("{warning}. The same holds for {others}"))
}
