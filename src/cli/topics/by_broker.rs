//! `tidemark topics --by broker`: the log directories of a Kafka cluster, what keeps their bytes, and what frees them.
use std::sync::Arc;

use anyhow::bail;
use serde_json::json;
use tidemark_core::survey::{CommandLines, DirectorySurvey, Survey, TopicOnDisk};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock, millis};
use tidemark_core::text;
use tidemark_core::units::about_bytes;
use tidemark_kafka::survey::{SurveyDepth, SurveyRequest, Surveyor};
use tidemark_operator::backend::engine_survey;

use super::{TopicsCommand, TopicsFormat, TopicsView, steps};
use crate::flags::backend::Backend;
use crate::flags::rules::{note_unmatched, topics_behind, topics_of};
use crate::output::progress_line::ProgressLine;
use crate::output::table::{fitted, headed, indented};
use crate::output::{columns, note, show, wrapped};
use crate::plan::listed_topics;
use crate::surveying::{has_pattern, keep_matching};

/// The directories whose topics are listed without `--all`, and the largest topics of each.
const MAX_DIRECTORIES: usize = 3;
const MAX_TOPICS: usize = 5;
/// From here on it matters that `df` counts differently, percent.
const NEARLY_FULL_PERCENT: i64 = 95;

/// Prints the log directories, and returns the survey that they rest on.
pub(super) async fn run(command: &TopicsCommand, backend: Backend<'_>) -> anyhow::Result<Survey> {
    let (view, rules) = (&command.view, command.rules.policies()?);
    let address = match backend {
        Backend::Kafka(address) => address,
        Backend::Engine(address) => {
            let api = address.client()?;
            let Some(id) = engine_survey::cluster_id(&api).await else {
                bail!("--by broker asks the brokers of a Kafka cluster; name them with --kafka HOST:PORT");
            };
            note_unmatched(&rules, topics_behind(&api)).await;
            let page = view.ask(&api, rules).await?;
            let flags = view.flags_for(page.address.as_deref());
            view.show_directories(
                &address.cluster_behind(&id),
                &page.survey,
                &page.directories,
                (&flags).into(),
            )?;
            return Ok(page.survey);
        }
    };
    let client = address.client()?;
    note_unmatched(&rules, topics_of(&client)).await;
    let mut named = view.topics.clone();
    if has_pattern(&view.topics) {
        named = listed_topics(&client).await?;
        keep_matching(&mut named, &view.topics, |topic| topic)?;
    }
    let (surveyor, clock) = (
        Surveyor::with_register(command.published.register()),
        SystemClock::new(),
    );
    let request = SurveyRequest {
        topics: (!named.is_empty()).then(|| named.into_iter().map(Arc::from).collect()),
        trim_floor_ms: view.trim_older_than.map(millis),
        ..SurveyRequest::new(SurveyDepth::Full, clock.wall_ms())
    };
    let (step, source) = (surveyor.progress(), backend.to_string());
    let name = source.clone();
    let progress = ProgressLine::passing(move || format!("{} from {name}", step.get()));
    let policy = command.last_read.over(view.ignored.policy());
    let policy = |topic: &str| rules.over(topic, policy.clone());
    let (survey, directories) = surveyor.read_disks(&client, request, policy, &clock).await?;
    drop(progress);
    view.show_directories(&source, &survey, &directories, (&view.typed.words).into())?;
    Ok(survey)
}

impl TopicsView {
    /// Prints a row for each log directory, and what frees space.
    pub(crate) fn show_directories(
        &self,
        source: &str,
        survey: &Survey,
        directories: &[DirectorySurvey],
        lines: CommandLines<'_>,
    ) -> anyhow::Result<()> {
        if self.topics.is_empty() {
            note_hidden_topics(directories);
        }
        show(&match self.output {
            TopicsFormat::Table => screen(directories, lines, columns(), self.all),
            TopicsFormat::Json => {
                let report = json!({
                    "source": source,
                    "readersComplete": survey.incomplete.is_empty(),
                    "problems": survey.all_problems(),
                    "directories": Vec::from_iter(directories.iter().map(entry)),
                });
                text::escaped_json(&serde_json::to_string_pretty(&report)?) + "\n"
            }
        })?;
        Ok(())
    }
}

/// An operator shows only the topics that resources declare, so what fills a disk may be missing.
fn note_hidden_topics(directories: &[DirectorySurvey]) {
    let all = directories
        .iter()
        .map(|one| one.log_bytes)
        .fold(0, i64::saturating_add);
    let listed = directories.iter().flat_map(|one| &one.topics);
    let hidden = listed.fold(all, |rest, topic| rest.saturating_sub(topic.bytes));
    if hidden > all / 10 {
        note(&format!(
            "{} is in topics that no resource declares, which the operator does not show; to see them, ask the \
             brokers directly, as docs/how-to/full-disk.md describes",
            about_bytes(hidden)
        ));
    }
}

/// What has been read of its topics; unknown where it is so of all that have bytes.
fn read_bytes(directory: &DirectorySurvey) -> Option<i64> {
    let read = directory.topics.iter().filter_map(|topic| topic.read_bytes);
    let sum = read.reduce(i64::saturating_add);
    sum.or(directory.topics.is_empty().then_some(0))
}

/// A figure that is unknown is `null`.
fn entry(directory: &DirectorySurvey) -> serde_json::Value {
    let topics = directory.topics.iter().map(|topic| {
        json!({
            "name": topic.name,
            "sizeBytes": topic.bytes,
            "estimatedReadBytes": topic.read_bytes,
            "estimatedSavingBytes": topic.freed_bytes,
            "estimatedDueBytes": topic.due_bytes,
            "keptBy": topic.kept_by.as_ref().map(|(cause, _)| cause),
            "step": topic.step,
            "trimOlderThanMs": topic.step.as_ref().and_then(|step| step.trim_older_than_ms),
            "lossyStep": topic.lossy_step,
            "noAdvice": topic.no_advice,
        })
    });
    let known = directory.unknown.is_none().then_some(directory);
    json!({
        "broker": directory.broker,
        "path": directory.path,
        "unknown": directory.unknown,
        "totalBytes": directory.volume.map(|(total, _)| total),
        "freeBytes": directory.volume.map(|(_, free)| free),
        "logBytes": known.map(|_| directory.log_bytes),
        "estimatedReadBytes": known.and_then(read_bytes),
        "estimatedSavingBytes": known.map(|known| known.freed_bytes),
        "topics": Vec::from_iter(topics),
    })
}

/// `mark` says whether it is an estimate or a bound.
fn figure(mark: char, bytes: Option<i64>) -> String {
    match bytes {
        None => "?".to_owned(),
        Some(0) => "0".to_owned(),
        Some(bytes) => format!("{mark}{}", about_bytes(bytes)),
    }
}

fn title(directory: &DirectorySurvey) -> String {
    let path = directory
        .path
        .iter()
        .map(|path| format!(", {}", text::escaped(path)));
    format!("Broker {}{}", directory.broker, String::from_iter(path))
}

fn screen(
    directories: &[DirectorySurvey],
    lines: CommandLines<'_>,
    columns: Option<usize>,
    all: bool,
) -> String {
    let room = columns.filter(|_| !all).unwrap_or(usize::MAX);
    let line = |lead: &str, words: &str| wrapped(lead, words, columns.unwrap_or(usize::MAX)) + "\n";
    let mut page = directory_table(directories, room);
    if directories
        .iter()
        .any(|one| one.used_percent() >= Some(NEARLY_FULL_PERCENT))
    {
        page.push_str(&format!("\n{}", line("", DirectorySurvey::RESERVED_BLOCKS)));
    }
    for directory in directories {
        if let Some(why) = &directory.unknown {
            let words = format!("{} is unknown: {}", title(directory), text::escaped(why));
            page.push_str(&format!("\n{}", line("", &words)));
        }
    }
    let (most_directories, most_topics) = if all {
        (usize::MAX, usize::MAX)
    } else {
        (MAX_DIRECTORIES, MAX_TOPICS)
    };
    let filled = || directories.iter().filter(|one| !one.topics.is_empty());
    let mut shown = Vec::new();
    let mut is_cut = filled().count() > most_directories;
    for directory in filled().take(most_directories) {
        let topics = directory.leading_topics(most_topics);
        is_cut |= topics.len() < directory.topics.len();
        page.push_str(&format!(
            "\n{}:\n{}",
            title(directory),
            topic_table(&topics, room)
        ));
        // A small topic is not what fills the disk.
        for topic in topics
            .iter()
            .filter(|topic| topic.bytes > directory.log_bytes / 100)
        {
            let due = (topic.due_bytes > 0).then(|| {
                format!(
                    "about {} is deleted or expired, and not yet removed",
                    about_bytes(topic.due_bytes)
                )
            });
            let clauses = Vec::from_iter(due.into_iter().chain(topic.no_advice.clone()));
            if !clauses.is_empty() {
                let words = format!("{}: {}", topic.name, clauses.join("; "));
                page.push_str(&line("  ", &text::escaped(&words)));
            }
        }
        shown.extend(topics);
    }
    if is_cut {
        page.push_str("\n--all lists every directory with all its topics.\n");
    }
    let width = columns.unwrap_or(usize::MAX);
    page + &steps::lossless(&shown, lines, width) + &steps::lossy(&shown, lines, width)
}

fn directory_table(directories: &[DirectorySurvey], room: usize) -> String {
    let unknown = || "?".to_owned();
    let rows = directories.iter().map(|one| {
        let known = one.unknown.is_none().then_some(one);
        [
            one.broker.to_string(),
            one.path.as_deref().map_or_else(unknown, text::escaped),
            one.used_percent()
                .map_or_else(unknown, |percent| format!("{percent}%")),
            one.volume.map_or_else(unknown, |(_, free)| about_bytes(free)),
            known.map_or_else(unknown, |_| about_bytes(one.log_bytes)),
            figure('~', known.and_then(read_bytes)),
            figure('≥', known.map(|known| known.freed_bytes)),
        ]
    });
    let headers = ["BROKER", "DIRECTORY", "FULL", "FREE", "LOGS", "READ", "CAN FREE"];
    fitted(headed(headers, rows), &["DIRECTORY"], &["FREE", "LOGS"], room)
}

fn topic_table(topics: &[&TopicOnDisk], room: usize) -> String {
    let rows = topics.iter().map(|topic| {
        [
            text::escaped(&topic.name),
            about_bytes(topic.bytes),
            topic.limits.clone().unwrap_or_else(|| "?".to_owned()),
            topic
                .kept_by
                .as_ref()
                .map_or_else(|| "-".to_owned(), |(_, words)| text::escaped(words)),
            figure('~', topic.read_bytes),
            match topic.freed_bytes {
                0 => "-".to_owned(),
                bytes => figure('≥', Some(bytes)),
            },
        ]
    });
    let headers = ["TOPIC", "SIZE", "LIMIT", "KEPT BY", "READ", "CAN FREE"];
    let (names, dispensable) = (["TOPIC", "KEPT BY"], ["READ", "LIMIT"]);
    indented(headed(headers, rows), &names, &dispensable, room)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_broker_does_not_report_is_unknown_and_not_zero() {
        let down = DirectorySurvey {
            broker: 2,
            unknown: Some("it is down".to_owned()),
            ..DirectorySurvey::default()
        };
        let old = DirectorySurvey {
            broker: 1,
            path: Some("/logs".to_owned()),
            log_bytes: 2048,
            topics: vec![TopicOnDisk {
                name: "orders".to_owned(),
                bytes: 2048,
                no_advice: Some("readers may be missing".to_owned()),
                ..TopicOnDisk::default()
            }],
            ..DirectorySurvey::default()
        };
        assert!(entry(&down)["logBytes"].is_null() && entry(&old)["estimatedReadBytes"].is_null());
        assert_eq!(
            screen(&[down, old], "".into(), Some(80), false),
            "\
BROKER   DIRECTORY   FULL   FREE   LOGS      READ   CAN FREE
2        ?           ?      ?      ?         ?      ?
1        /logs       ?      ?      2.0 KiB   ?      0

Broker 2 is unknown: it is down

Broker 1, /logs:
  TOPIC    SIZE      LIMIT   KEPT BY   READ   CAN FREE
  orders   2.0 KiB   ?       -         ?      -
  orders: readers may be missing
"
        );
    }
}
