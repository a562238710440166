//! `tidemark events`: what happened to topics, as the engine or `tidemark run --kafka` reports it.
use anyhow::{Context, bail};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use futures::future::try_join_all;
use futures::{StreamExt as _, stream};
use tidemark_core::contract::{EngineEvent, EventKind, EventList, TopicList};
use tidemark_core::names::matches;
use tidemark_core::storage::Storage as _;
use tidemark_core::text;
use tidemark_operator::backend::engine::ControlClient;

use super::ExitStatus;
use super::complete::topic_names;
use super::output::{self, BAD, GOOD, painted, show};
use crate::flags::backend::Backend;
use crate::flags::shared::{EngineAddress, runtime};

const EXAMPLES: &str = "\
Examples:
  tidemark events                    the newest 10,000 at most, also from before a restart
  tidemark events 'shop.*' --watch   those of some topics, and each new one as it comes
  tidemark events --kind Refused,RecordsLost -o json";

/// The name of a kind that is stored, in any case.
fn kind() -> impl TypedValueParser<Value = EventKind> {
    let kinds = || {
        EventKind::ALL
            .iter()
            .copied()
            .filter(|kind| *kind != EventKind::ReadersChanged)
    };
    PossibleValuesParser::new(kinds().map(EventKind::as_str)).try_map(move |name| {
        let found = kinds().find(|kind| kind.as_str().eq_ignore_ascii_case(&name));
        found.ok_or("no event is of this kind")
    })
}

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
    /// The topics, in which * stands for any characters; all events when left out
    #[arg(value_name = "TOPIC", add = topic_names())]
    topics: Vec<String>,
    /// Show only events of these kinds, separated by commas
    #[arg(long, value_parser = kind(), value_delimiter = ',', ignore_case = true, hide_possible_values = true)]
    kind: Vec<EventKind>,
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
    /// When Tidemark does not answer, or a name matches no topic.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        let client = self.engine.client()?;
        Backend::Engine(&self.engine).announce();
        runtime()?
            .block_on(self.view.show(&[&client]))
            .map_err(|error| self.engine.helped(error))
    }
}

impl EventsView {
    /// Prints the events of several sources: the history of each as one block, then their new events as they
    /// come.
    pub(crate) async fn show(&self, sources: &[&ControlClient]) -> anyhow::Result<ExitStatus> {
        // Before the history, so that none is missed between the two.
        let live = try_join_all(sources.iter().filter(|_| self.watch).map(|source| source.watch())).await?;
        let histories = sources.iter().map(|source| source.get("/v1/events/history"));
        let histories: Vec<EventList> = try_join_all(histories).await?;
        let past = || histories.iter().flat_map(|history| &history.events);
        for pattern in &self.topics {
            // A deleted topic still has events, and those of a quiet one may have gone.
            if !past().any(|event| is_about(event, pattern)) && !has_topic(sources, pattern).await? {
                bail!(
                    "no topic matches {}; without a name, all events are listed",
                    text::shell_word(pattern)
                );
            }
        }
        let text: anyhow::Result<String> = past().filter_map(|event| self.text(event)).collect();
        let mut read_on = show(&text?)?;
        let live = live.into_iter().zip(&histories).map(|(events, history)| {
            let last = history.events.last().map_or(0, |event| event.sequence);
            events
                .map(move |event| Some((event, last)))
                .chain(stream::iter([None]))
        });
        let mut live = stream::select_all(live);
        while read_on && let Some(next) = live.next().await {
            let (event, last) = next.context("Tidemark has ended the stream of events")?;
            let event = event?;
            let is_new = event.sequence > last && event.kind != EventKind::ReadersChanged;
            if let Some(text) = is_new.then(|| self.text(&event)).flatten() {
                read_on = show(&text?)?;
            }
        }
        Ok(ExitStatus::Done)
    }

    /// An event as a line or more; `None` where it is about another topic, or of another kind.
    fn text(&self, event: &EngineEvent) -> Option<anyhow::Result<String>> {
        let has_topic = self.topics.is_empty() || self.topics.iter().any(|pattern| is_about(event, pattern));
        let has_kind = self.kind.is_empty() || self.kind.contains(&event.kind);
        (has_topic && has_kind).then(|| match self.output {
            EventsFormat::Json => serde_json::to_string(event)
                .map(|text| text + "\n")
                .context("write an event as JSON"),
            EventsFormat::Text => Ok(line(event)),
        })
    }
}

/// Events of a whole storage have the empty name, for which `*` does not stand.
fn is_about(event: &EngineEvent, pattern: &str) -> bool {
    matches(pattern, &event.topic) && event.topic.is_empty() == pattern.is_empty()
}

async fn has_topic(sources: &[&ControlClient], pattern: &str) -> anyhow::Result<bool> {
    for source in sources {
        let is_found = match pattern {
            "" => true,
            name if !name.contains('*') => source.observe(name).await?.is_some(),
            _ => {
                let all: TopicList = source.get("/v1/topics").await?;
                all.topics.iter().any(|topic| matches(pattern, &topic.name))
            }
        };
        if is_found {
            return Ok(true);
        }
    }
    Ok(false)
}

/// `2026-12-17T10:31:02Z  Refused  orders  retention.ms 30d → 5d blocked: …`.
fn line(event: &EngineEvent) -> String {
    let time = jiff::Timestamp::from_second(event.at_ms.div_euclid(1_000)).unwrap_or_default();
    let kind = match event.kind {
        kind if kind.is_warning() => painted(BAD, kind.as_str()),
        kind if kind.is_success() => painted(GOOD, kind.as_str()),
        kind => kind.as_str().to_owned(),
    };
    let topic = if event.topic.is_empty() { "-" } else { &event.topic };
    let lead = format!("{time}  {kind}  {topic}  ");
    match output::columns() {
        Some(columns) => {
            let message = text::escaped(text::without_topic(&event.topic, &event.message));
            output::wrapped(&lead, &message, columns) + "\n"
        }
        None => format!("{lead}{}\n", text::escaped(&event.message)),
    }
}
