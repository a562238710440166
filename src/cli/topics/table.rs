//! Topics as a table, with findings below it.
use std::cmp::Reverse;

use tidemark_core::survey::{NoSafeValue, ReaderSurvey, TopicFinding, TopicSurvey};
use tidemark_core::telemetry::text;
use tidemark_core::units::{about_bytes, about_duration_ms, show_bytes, show_duration_ms};

use crate::output::table::table;
use crate::output::{BAD, PARTLY, list, painted};

const HEADERS: [&str; 8] = [
    "TOPIC",
    "SIZE",
    "RETENTION",
    "SLOWEST READER",
    "HEADROOM",
    "LOWEST SAFE",
    "SAVING",
    "TRIM SAVES",
];
/// The longest name of a reader in a cell, characters.
const MAX_NAME: usize = 40;
const ALL_IN_JSON: &str = "-o json lists all";

/// The table of `topics` in their order, why figures are unknown, and the first findings.
pub fn text(topics: &[&TopicSurvey], findings: &[TopicFinding]) -> String {
    let rows: Vec<[String; 8]> = topics.iter().map(|topic| row(topic)).collect();
    let mut page = table(HEADERS, &rows);
    if rows
        .iter()
        .any(|[.., headroom, _, saving, trim]| [headroom, saving, trim].iter().any(|cell| cell.contains('~')))
    {
        page.push_str("\n~ is an estimate.\n");
    }
    let unknown = topics.iter().filter_map(|topic| {
        let cause = topic.first_unknown()?;
        Some(format!("{}: {}", text::name(&topic.name), text::escaped(&cause)))
    });
    let findings = findings.iter().map(|finding| {
        format!(
            "{}: {}\n  next: {}",
            text::name(&finding.topic),
            finding.message,
            finding.next_step
        )
    });
    page + &list("Unknown", unknown.collect(), ALL_IN_JSON)
        + &list("Findings", findings.collect(), ALL_IN_JSON)
        + &list("Trim", trims(topics), ALL_IN_JSON)
}

/// What to add to the Topics on which trim would free something, the most first.
fn trims(topics: &[&TopicSurvey]) -> Vec<String> {
    let saving = topics.iter().filter_map(|topic| {
        let advice = topic.trim_advice?;
        Some((advice.saving_bytes.filter(|bytes| *bytes > 0)?, advice, topic))
    });
    let mut saving: Vec<_> = saving.collect();
    saving.sort_by_key(|(bytes, ..)| Reverse(*bytes));
    let entries = saving.into_iter().map(|(bytes, advice, topic)| {
        let lines = advice.manifest_lines().map(|line| format!("\n  {line}")).concat();
        format!(
            "{}: frees about {} that every known reader has read, and keeps what is unread; add to its Topic:{lines}",
            text::name(&topic.name),
            about_bytes(bytes)
        )
    });
    entries.collect()
}

fn trim(topic: &TopicSurvey) -> String {
    let Some(advice) = topic.trim_advice else {
        let declared = topic.trim_older_than_ms.map(show_duration_ms);
        return declared.map_or_else(none, |floor| format!("on, after {floor}"));
    };
    match advice.saving_bytes {
        None => unknown(),
        Some(0) => none(),
        Some(bytes) => format!(
            "~{} after {}",
            about_bytes(bytes),
            show_duration_ms(advice.older_than_ms)
        ),
    }
}

fn row(topic: &TopicSurvey) -> [String; 8] {
    let (lowest, saving) = match (&topic.lowest_safe_ms, topic.saving_bytes) {
        (Ok(lowest_ms), None) => (show_duration_ms(*lowest_ms), unknown()),
        (Ok(lowest_ms), Some(0)) => (show_duration_ms(*lowest_ms), none()),
        (Ok(lowest_ms), Some(bytes)) => (show_duration_ms(*lowest_ms), format!("~{}", about_bytes(bytes))),
        (Err(NoSafeValue::IncompleteReaders | NoSafeValue::Unknown(_)), _) => (unknown(), none()),
        (Err(_), _) => (none(), none()),
    };
    [
        text::name(&topic.name),
        topic.size_bytes().map_or_else(unknown, about_bytes),
        retention(topic),
        slowest(topic),
        headroom(topic),
        lowest,
        saving,
        trim(topic),
    ]
}

fn retention(topic: &TopicSurvey) -> String {
    let Some(limits) = topic.limits else {
        return unknown();
    };
    let limits = [
        limits.age_ms.map(show_duration_ms),
        limits.size_bytes.map(show_bytes),
    ];
    let limits = limits.into_iter().flatten().collect::<Vec<_>>().join(" or ");
    match (limits.is_empty(), topic.compacted) {
        (true, true) => "compact".to_owned(),
        (true, false) => "unlimited".to_owned(),
        (false, true) => format!("{limits}, compact"),
        (false, false) => limits,
    }
}

fn slowest(topic: &TopicSurvey) -> String {
    let Some(reader) = topic.slowest() else {
        return match topic.counted().next() {
            _ if may_hide_readers(topic) => unknown(),
            None => "no readers".to_owned(),
            Some(_) => "none behind".to_owned(),
        };
    };
    let name = text::escaped(&text::truncated(&reader.name, MAX_NAME));
    match (reader.behind_ms(), reader.lag()) {
        (Some(ms), Some(_)) => format!("{name}, {} behind", about_duration_ms(ms)),
        (Some(ms), None) if !reader.is_headroom_unknown() => {
            format!("{name}, at most {} behind", about_duration_ms(ms))
        }
        _ => name,
    }
}

fn headroom(topic: &TopicSurvey) -> String {
    let limits = [
        topic.headroom_ms().map(about_duration_ms),
        topic
            .headroom_bytes()
            .map(|bytes| format!("~{}", about_bytes(bytes))),
    ];
    let limits = limits.into_iter().flatten().collect::<Vec<_>>().join(" or ");
    match topic
        .counted()
        .map(ReaderSurvey::lost)
        .fold(0, i64::saturating_add)
    {
        0 if topic.headroom_ms() == Some(0) => painted(BAD, "at risk"),
        0 if limits.is_empty() && may_hide_readers(topic) => unknown(),
        0 if limits.is_empty() => none(),
        0 if may_hide_readers(topic) => painted(PARTLY, &format!("{limits}, partly unknown")),
        0 => limits,
        lost => painted(BAD, &format!("lost {lost}")),
    }
}

/// Whether a reader may be further behind than is shown.
fn may_hide_readers(topic: &TopicSurvey) -> bool {
    topic.partitions.is_empty()
        || topic.lowest_safe_ms == Err(NoSafeValue::IncompleteReaders)
        || topic.counted().any(ReaderSurvey::is_headroom_unknown)
}

fn unknown() -> String {
    painted(PARTLY, "unknown")
}

fn none() -> String {
    "-".to_owned()
}
