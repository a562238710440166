//! `tidemark readers`: where the readers of topics are, and how long they may stop.
use std::time::Duration;

use clap::{Args, ValueEnum};
use serde::Serialize;
use tidemark_core::telemetry::clock::millis;
use tidemark_core::telemetry::text;
use tidemark_core::units::{about_bytes, about_duration_ms};
use tidemark_kafka::LagPoller;
use tokio::sync::Mutex;

use super::ExitStatus;
use super::complete::topic_names;
use super::output::{BAD, painted, show};
use crate::flags::engine_flags::duration;
use crate::flags::kafka::{KafkaConnection, with_progress};
use crate::flags::shared::{EngineAddress, runtime};
use crate::output::table::table;

pub mod engine;
mod kafka;

const EXAMPLES: &str = "\
Examples:
  tidemark readers                     every reader of every topic
  tidemark readers orders payments     on these topics
  tidemark readers --below 1h          exit code 2 if one has less than an hour left
  tidemark readers -o json | jq '.[] | select(.lag > 1000)'
  tidemark readers --kafka localhost:9092 orders

BEHIND is the age of the next record. HEADROOM is how long a reader may stop, or how many bytes may arrive meanwhile, before it loses a
record. On an Apache Kafka cluster bytes are an estimate.

Exit code: 0 done, 2 a reader is below the headroom that --below names, 1 error.";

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
    /// The topics; all except internal topics when left out
    #[arg(value_name = "TOPIC", add = topic_names())]
    pub topics: Vec<String>,
    /// Exit with code 2 if a reader has less headroom than this
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    below: Option<Duration>,
    /// Output format
    #[arg(short, long, value_enum, default_value = "table", value_name = "FORMAT")]
    output: ReadersFormat,
    /// Poll every 10 s until interrupted, or until a reader is below the headroom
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
    engine: EngineAddress,
    /// Ask an Apache Kafka cluster instead of an engine: its bootstrap servers, separated by commas
    #[arg(long, env = "TIDEMARK_KAFKA", value_name = "HOST:PORT")]
    kafka: Option<String>,
    #[command(flatten)]
    connection: KafkaConnection,
}

/// One reader on one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ReaderRow {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// Group id, or client id and address.
    pub reader: String,
    /// The next offset it will read; `None` where that is not known.
    pub position: Option<i64>,
    /// Records between it and the high watermark.
    pub lag: Option<i64>,
    /// Age of the next record, ms; absent with nothing unread, or where that has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub behind_ms: Option<i64>,
    /// How long it may stop before it loses a record, ms; absent where time takes none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub headroom_ms: Option<i64>,
    /// How many bytes may arrive before it loses a record; absent where the size rule takes none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub headroom_bytes: Option<i64>,
    /// Whether a pass now, or the pending change, would take a record that it has not read.
    pub at_risk: bool,
    /// State and members of the group, or why it does not count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
}

impl ReadersCommand {
    /// Prints them on standard output.
    ///
    /// # Errors
    /// When the engine or the cluster does not answer, or has no such topic.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let view = &self.view;
        if let Some(bootstrap) = &self.kafka {
            return runtime()?.block_on(async {
                let client = self.connection.client(bootstrap)?;
                // What it has fetched, it need not fetch again while it watches.
                let poller = Mutex::new(LagPoller::new(usize::MAX));
                let poll = async || {
                    let (rows, is_complete) =
                        with_progress(bootstrap, kafka::poll(&client, &poller, &view.topics)).await?;
                    let passes = view.below.is_some_and(|below| !is_below(&rows, below));
                    anyhow::ensure!(
                        is_complete || view.watch || !passes,
                        "--below cannot be checked for every reader"
                    );
                    Ok(rows)
                };
                view.show(poll).await
            });
        }
        let client = self.engine.client()?;
        runtime()?
            .block_on(view.show(async || engine::poll(&client, &view.topics).await))
            .map_err(|error| self.engine.helped(error))
    }
}

impl ReadersView {
    /// Prints the readers that `poll` returns, once or until there is a reason to end.
    ///
    /// # Errors
    /// Those of `poll`.
    pub async fn show(
        &self,
        poll: impl AsyncFn() -> anyhow::Result<Vec<ReaderRow>>,
    ) -> anyhow::Result<ExitStatus> {
        loop {
            let rows = poll().await?;
            let text = match self.output {
                ReadersFormat::Json => text::escaped_json(&serde_json::to_string_pretty(&rows)?) + "\n",
                ReadersFormat::Table => text(&rows),
            };
            let read_on = show(&text)?;
            if self.below.is_some_and(|below| is_below(&rows, below)) {
                return Ok(ExitStatus::WouldBeRefused);
            }
            if !self.watch || !read_on {
                return Ok(ExitStatus::Done);
            }
            tokio::time::sleep(POLL).await;
        }
    }
}

fn is_below(rows: &[ReaderRow], below: Duration) -> bool {
    let below_ms = millis(below);
    rows.iter()
        .any(|row| row.headroom_ms.is_some_and(|headroom_ms| headroom_ms < below_ms))
}

fn text(rows: &[ReaderRow]) -> String {
    let or = |value: Option<String>, none: &str| value.unwrap_or_else(|| none.to_owned());
    let rows: Vec<[String; 8]> = rows
        .iter()
        .map(|row| {
            let headroom = [
                row.headroom_ms.map(about_duration_ms),
                row.headroom_bytes.map(about_bytes),
            ];
            let headroom: Vec<String> = headroom.into_iter().flatten().collect();
            let headroom = or(Some(headroom.join(" or ")).filter(|text| !text.is_empty()), "-");
            [
                row.topic.clone(),
                row.partition.to_string(),
                text::name(&row.reader),
                or(row.position.map(|position| position.to_string()), "unknown"),
                or(row.lag.map(|lag| lag.to_string()), "-"),
                or(row.behind_ms.map(about_duration_ms), "-"),
                match row.at_risk {
                    true => painted(BAD, &format!("{headroom}, at risk")),
                    false => headroom,
                },
                or(row.state.clone(), "-"),
            ]
        })
        .collect();
    let headers = [
        "TOPIC",
        "PARTITION",
        "READER",
        "POSITION",
        "LAG",
        "BEHIND",
        "HEADROOM",
        "STATE",
    ];
    table(headers, &rows)
}
