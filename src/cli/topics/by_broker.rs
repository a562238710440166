//! `tidemark topics --by broker`: the log directories of a Kafka cluster, what keeps their bytes, and what frees them.
use std::sync::Arc;

use anyhow::bail;
use serde_json::json;
use tidemark_core::survey::{DirectorySurvey, FreeingStep, SharedStep, Survey, TopicOnDisk};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock, millis};
use tidemark_core::telemetry::text;
use tidemark_core::units::about_bytes;
use tidemark_kafka::survey::{SurveyDepth, SurveyRequest, Surveyor};

use super::{TopicsCommand, TopicsFormat};
use crate::flags::backend::Backend;
use crate::flags::rules::{note_unmatched, topics_of};
use crate::output::progress_line::ProgressLine;
use crate::output::table::{fitted, headed, indented};
use crate::output::{columns, show, wrapped};
use crate::plan::listed_topics;
use crate::surveying::{has_pattern, keep_matching};

/// The directories whose topics are listed without `--all`, and the largest topics of each.
const MAX_DIRECTORIES: usize = 3;
const MAX_TOPICS: usize = 5;

/// Prints the log directories, and returns the survey that they rest on.
pub(super) async fn run(command: &TopicsCommand, backend: Backend<'_>) -> anyhow::Result<Survey> {
    let Backend::Kafka(address) = backend else {
        bail!("--by broker asks the brokers of a Kafka cluster; name them with --kafka HOST:PORT");
    };
    let (client, rules) = (address.client()?, command.rules.policies()?);
    note_unmatched(&rules, topics_of(&client)).await;
    let mut named = command.topics.clone();
    if has_pattern(&command.topics) {
        named = listed_topics(&client).await?;
        keep_matching(&mut named, &command.topics, |topic| topic)?;
    }
    let (surveyor, clock) = (Surveyor::default(), SystemClock::new());
    let request = SurveyRequest {
        topics: (!named.is_empty()).then(|| named.into_iter().map(Arc::from).collect()),
        trim_floor_ms: command.trim_older_than.map(millis),
        ..SurveyRequest::new(SurveyDepth::Full, clock.wall_ms())
    };
    let (step, source) = (surveyor.progress(), backend.to_string());
    let name = source.clone();
    let progress = ProgressLine::passing(move || format!("{} from {name}", step.get()));
    let policy = command.last_read.over(command.ignored.policy());
    let policy = |topic: &str| rules.over(topic, policy.clone());
    let (survey, directories) = surveyor.read_disks(&client, request, policy, &clock).await?;
    drop(progress);
    show(&match command.output {
        TopicsFormat::Table => screen(&directories, &command.typed.words, columns(), command.all),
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
    Ok(survey)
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

/// `typed` are the flags that a command needs to ask the same cluster about the same readers.
fn screen(directories: &[DirectorySurvey], typed: &str, columns: Option<usize>, all: bool) -> String {
    let room = columns.filter(|_| !all).unwrap_or(usize::MAX);
    let line = |lead: &str, words: &str| wrapped(lead, words, columns.unwrap_or(usize::MAX)) + "\n";
    let mut page = directory_table(directories, room);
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
    let steps = SharedStep::of_topics(shown.into_iter());
    if !steps.is_empty() {
        let words = "Run these from the top until enough is free. They delete nothing that a known reader has yet to read, but \
                     what they delete cannot be read again:";
        page.push_str(&format!("\n{}", line("", words)));
    }
    for shared in &steps {
        let words = format!(
            "Frees at least {}; {}.",
            about_bytes(shared.freed_bytes),
            shared.cautions()
        );
        page.push_str(&format!("\n{}", line("  ", &text::escaped(&words))));
        for command in shared.step.commands(typed, &shared.names()) {
            page.push_str(&format!("  {command}\n"));
        }
    }
    let has_trim = steps
        .iter()
        .any(|shared| shared.step.trim_older_than_ms.is_some());
    let has_volume = directories.iter().any(|one| one.volume.is_some());
    let notes = [
        (!steps.is_empty()).then(|| "Not checked: readers without commits, and expired groups.".to_owned()),
        has_trim.then(FreeingStep::short_margin),
        (!steps.is_empty()).then(|| {
            "A deleted segment stays on disk for a minute (file.delete.delay.ms) but is no longer listed here, so wait that \
             long before you delete more."
                .to_owned()
        }),
        has_volume.then(|| DirectorySurvey::RESERVED_BLOCKS.to_owned()),
    ];
    for words in notes.into_iter().flatten() {
        page.push_str(&format!("\n{}", line("", &words)));
    }
    page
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
            screen(&[down, old], "", Some(80), false),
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
