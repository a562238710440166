//! `tidemark events`: what happened to topics, as the engine or `tidemark run --kafka` reports it.
use anyhow::{Context, bail};
use clap::{Args, ValueEnum};
use futures::StreamExt as _;
use tidemark_core::contract::{EngineEvent, EventKind, EventList};
use tidemark_core::telemetry::text;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::storage::Storage as _;

use super::ExitStatus;
use super::complete::topic_names;
use super::output::{self, BAD, GOOD, painted, show};
use crate::flags::backend::Backend;
use crate::flags::shared::{EngineAddress, runtime};

const EXAMPLES: &str = "\
Examples:
  tidemark events                  the newest 10,000 at most, also from before a restart
  tidemark events orders --watch   those of one topic, and each new one as it comes
  tidemark events -o json | jq 'select(.kind == \"Refused\")'";

/// How events are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum EventsFormat {
    /// Human-readable text
    Text,
    /// One JSON object per event
    Json,
}

/// Which events are shown, and how.
#[derive(Debug, Clone, Args)]
pub struct EventsView {
    /// The topic; events of all topics and of the engine itself without it
    #[arg(add = topic_names())]
    topic: Option<String>,
    /// Output format
    #[arg(short, long, value_enum, default_value = "text", value_name = "FORMAT")]
    output: EventsFormat,
    /// Show new events until interrupted
    #[arg(short, long)]
    watch: bool,
}

/// Show what happened to topics: changes, blocked changes, losses
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct EventsCommand {
    #[command(flatten)]
    view: EventsView,
    #[command(flatten)]
    engine: EngineAddress,
}

impl EventsCommand {
    /// Prints them on standard output, oldest first.
    ///
    /// # Errors
    /// When the engine does not answer.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let client = self.engine.client()?;
        Backend::Engine(&self.engine).announce();
        runtime()?
            .block_on(self.view.show(&client))
            .map_err(|error| self.engine.helped(error))
    }
}

impl EventsView {
    /// Prints the events of an engine.
    ///
    /// # Errors
    /// When the engine does not answer, or ends the stream.
    pub async fn show(&self, client: &ControlClient) -> anyhow::Result<ExitStatus> {
        // Before the history, so that none is missed between the two.
        let live = match self.watch {
            true => Some(client.watch().await?),
            false => None,
        };
        let history: EventList = client.get("/v1/events/history").await?;
        let last = history.events.last().map_or(0, |event| event.sequence);
        let text: anyhow::Result<Vec<String>> = history
            .events
            .iter()
            .filter_map(|event| self.text(event))
            .collect();
        let mut read_on = show(&text?.concat())?;
        let Some(mut live) = live else {
            return Ok(ExitStatus::Done);
        };
        while read_on {
            let Some(event) = live.next().await else {
                bail!("the engine has ended the stream of events");
            };
            let event = event?;
            let is_new = event.sequence > last && event.kind != EventKind::ReadersChanged;
            if let Some(text) = is_new.then(|| self.text(&event)).flatten() {
                read_on = show(&text?)?;
            }
        }
        Ok(ExitStatus::Done)
    }

    /// An event as a line or more; `None` where it is about another topic.
    fn text(&self, event: &EngineEvent) -> Option<anyhow::Result<String>> {
        if self.topic.as_ref().is_some_and(|topic| *topic != event.topic) {
            return None;
        }
        Some(match self.output {
            EventsFormat::Json => serde_json::to_string(event)
                .map(|text| text + "\n")
                .context("write an event as JSON"),
            EventsFormat::Text => Ok(line(event)),
        })
    }
}

/// `2026-12-17T10:31:02Z  Refused  orders  retention.ms 30d → 5d blocked: …`.
fn line(event: &EngineEvent) -> String {
    let time = jiff::Timestamp::from_second(event.at_ms.div_euclid(1_000)).unwrap_or_default();
    let kind = event.kind.as_str();
    let kind = painted(if event.kind.is_warning() { BAD } else { GOOD }, kind);
    let topic = if event.topic.is_empty() { "-" } else { &event.topic };
    let lead = format!("{time}  {kind}  {topic}  ");
    let message = text::escaped(&event.message);
    match output::columns() {
        Some(columns) => output::wrapped(&lead, &message, columns) + "\n",
        None => format!("{lead}{message}\n"),
    }
}
