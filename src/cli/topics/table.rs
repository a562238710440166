//! Topics as a table, with findings below it.
use std::cmp::Reverse;
use std::collections::BTreeSet;

use tidemark_core::deletion::describe_pending;
use tidemark_core::survey::{
    CommandLines, FindingKind, KeptBy, MIN_DIAGNOSED_BYTES, NoSafeValue, RetentionAdvice, ShownHeadroom,
    SurveyProblem, TopicFinding, TopicSurvey, TrimAdvice, render,
};
use tidemark_core::text;
use tidemark_core::text::short_names::ShortNames;
use tidemark_core::units::{about_bytes, about_duration_ms, show_duration_ms};

use super::TopicsSort;
use crate::output::list::{Entry, list, whole_list};
use crate::output::table::{SHORT_NAME, fitted, table};
use crate::output::{BAD, PARTLY, columns, painted, paragraph};

const HEADERS: [&str; 10] = [
    "TOPIC",
    "SIZE",
    "RETENTION",
    "SLOWEST READER",
    "HEADROOM",
    "LOWEST SAFE",
    "SAVING",
    "TRIM SAVES",
    "ADVISED",
    "FREES",
];

/// The columns of a terminal, by their place in [`HEADERS`].
const ON_A_TERMINAL: [usize; 8] = [0, 1, 2, 3, 4, 8, 9, 7];

/// The columns that a narrow terminal does without, the least important first.
const DISPENSABLE: [&str; 5] = ["TRIM SAVES", "SIZE", "SLOWEST READER", "FREES", "RETENTION"];

/// What follows a value that a topic inherits.
const INHERITED: &str = "*";

/// The rows that a terminal gets without `--all`.
const MAX_ROWS: usize = 20;
/// So many of them go to the largest savings, where the closest to a loss come first.
const SAVING_ROWS: usize = 5;
/// The undeclared topics that are named.
const MAX_NAMED: usize = 5;

/// The table of `topics`, which are in the order of `sort`, and the lists below it. On a terminal both are cut to
/// fit, unless `is_whole`. Where the volume is `full`, that says how its commands begin.
pub(super) fn text(
    topics: &[&TopicSurvey],
    findings: &[TopicFinding],
    full: Option<CommandLines<'_>>,
    now_ms: i64,
    sort: TopicsSort,
    is_whole: bool,
) -> String {
    let is_fitted = columns().is_some() && !is_whole;
    let shown = if is_fitted {
        first_rows(topics, sort)
    } else {
        topics.to_vec()
    };
    let mut page = laid_out(&shown, sort, is_fitted);
    let has_estimate = page.contains('~');
    if topics.len() > shown.len() {
        page.push_str(&totals(topics, &shown));
    }
    if has_estimate {
        page.push_str("\n~ is an estimate.\n");
    } else if page.contains('≥') {
        page.push('\n');
    }
    if page.contains('≥') {
        page.push_str("≥ is the least that comes free.\n");
    }
    if page.contains(INHERITED) && shown.iter().any(|topic| retention(topic).contains(INHERITED)) {
        page.push_str(&format!(
            "{INHERITED} marks a value that is inherited from the brokers.\n"
        ));
    }
    // Their advice is for a volume that takes writes.
    let (on_disk, trims) = match full {
        Some(_) => (Vec::new(), Vec::new()),
        None => (on_disk(topics, findings, now_ms), trims(topics, is_fitted)),
    };
    if shown.iter().any(|topic| topic.looks_like_state().is_some()) {
        page.push_str(&paragraph(
            "state: ",
            "it is compacted, kept for a year or more, or looks like state, so nothing is advised.",
        ));
    }
    page.push_str(&undeclared(topics));
    let deletions = topics.iter().filter_map(|topic| {
        let pending = describe_pending(topic.deletion_due_ms?, now_ms);
        Some(format!("{}: {pending}", text::name(&topic.name)))
    });
    let unknown = topics.iter().filter_map(|topic| {
        let cause = topic.first_unknown()?;
        Some(format!("{}: {}", text::name(&topic.name), text::escaped(&cause)))
    });
    // Each topic gets one proposal, unless all findings are asked for.
    let trimmed = topics
        .iter()
        .filter(|topic| !is_whole && full.is_none() && proposed_trim(topic).is_some());
    let trimmed: BTreeSet<&String> = trimmed.map(|topic| &topic.name).collect();
    let findings = findings
        .iter()
        .filter(|finding| finding.kind != FindingKind::ReadByAll || !trimmed.contains(&finding.topic))
        .filter(|finding| full.is_none() || !finding.kind.is_stall())
        .map(|finding| {
            let text = format!("{}: {}", text::name(&finding.topic), finding.message);
            Entry::new(text, finding.next_step.clone())
        });
    let lists = [
        (
            "Full volume",
            full.map_or_else(Vec::new, |lines| full_volume(topics, lines)),
        ),
        ("Pending deletions", deletions.map(Entry::from).collect()),
        ("Unknown", unknown.map(Entry::from).collect()),
        ("Findings", findings.collect()),
        ("On disk", on_disk),
        ("Trim", trims),
    ];
    page.extend(lists.map(|(heading, entries)| match is_fitted {
        true => list(heading, entries, "--all lists all"),
        false => whole_list(heading, &entries),
    }));
    page
}

/// Names the topics that no resource is known to declare.
fn undeclared(topics: &[&TopicSurvey]) -> String {
    let undeclared = topics
        .iter()
        .filter(|topic| !topic.internal && topic.managed_by.is_none());
    let undeclared = Vec::from_iter(undeclared);
    let Some(first) = undeclared.first() else {
        return String::new();
    };
    let names = match undeclared.len() {
        count if count > MAX_NAMED && count == topics.len() => format!("all {count} topics"),
        _ => text::first_of(undeclared.iter().map(|topic| text::name(&topic.name)), MAX_NAMED),
    };
    // The engine also checks what clients change. A Kafka cluster shows only what a running manager has published.
    let consequence = match first.disk.as_ref().is_some_and(|disk| disk.is_exact) {
        true => "",
        false => "; no running Tidemark is known to guard their changes",
    };
    paragraph("undeclared: ", &format!("{names}{consequence}."))
}

/// The topics that fit a screen, in their order. Topics that every reader has read are the furthest from a loss, and
/// would never be among them.
fn first_rows<'a>(topics: &[&'a TopicSurvey], sort: TopicsSort) -> Vec<&'a TopicSurvey> {
    let mut places = BTreeSet::new();
    if sort == TopicsSort::Headroom {
        let savings = topics.iter().enumerate().filter_map(|(place, topic)| {
            let by_trim = topic.trim_advice.and_then(|advice| advice.saving_bytes);
            let bytes = by_trim.max(topic.advice.and_then(|advice| advice.saving_bytes))?;
            (bytes > 0).then_some((Reverse(bytes), place))
        });
        let largest = savings.collect::<BTreeSet<_>>().into_iter().take(SAVING_ROWS);
        places.extend(largest.map(|(_, place)| place));
    }
    for place in 0..topics.len() {
        if places.len() < MAX_ROWS {
            places.insert(place);
        }
    }
    places.into_iter().map(|place| topics[place]).collect()
}

fn laid_out(topics: &[&TopicSurvey], sort: TopicsSort, is_fitted: bool) -> String {
    let slowest = topics.iter().filter_map(|topic| topic.slowest());
    let readers = ShortNames::new(
        slowest.map(|reader| reader.name.as_str()),
        if is_fitted { SHORT_NAME } else { usize::MAX },
    );
    let rows: Vec<[String; 10]> = topics.iter().map(|topic| row(topic, &readers)).collect();
    let Some(columns) = columns() else {
        return table(HEADERS, &rows);
    };
    let rows = std::iter::once(HEADERS.map(str::to_owned)).chain(rows);
    let rows = rows.map(|row| ON_A_TERMINAL.map(|place| row[place].clone()).to_vec());
    let rows: Vec<Vec<String>> = rows.collect();
    let sorted = match sort {
        TopicsSort::Headroom => "HEADROOM",
        TopicsSort::Size => "SIZE",
        TopicsSort::Saving => "FREES",
        TopicsSort::Trim => "TRIM SAVES",
        TopicsSort::Name => "TOPIC",
    };
    let mut dispensable: Vec<&str> = DISPENSABLE
        .into_iter()
        .filter(|header| *header != sorted)
        .collect();
    // A column that says nothing goes first.
    dispensable.sort_by_key(|header| {
        let place = rows[0].iter().position(|found| found == header);
        place.is_some_and(|place| rows[1..].iter().any(|row| row[place] != none()))
    });
    let columns = if is_fitted { columns } else { usize::MAX };
    fitted(rows, &["TOPIC"], &dispensable, columns)
}

/// Which rows are shown, and what they add up to with the others.
fn totals(topics: &[&TopicSurvey], shown: &[&TopicSurvey]) -> String {
    let first = topics
        .iter()
        .zip(shown)
        .take_while(|(one, other)| one.name == other.name)
        .count();
    let which = match shown.len() - first {
        0 => String::new(),
        more => format!(": the {first} closest to a loss, then {more} with the largest savings"),
    };
    let mut text = format!(
        "These are {} of {} topics{which}; --all lists all.",
        shown.len(),
        topics.len()
    );
    let freed = topics.iter().filter_map(|topic| topic.advice?.saving_bytes);
    if let bytes @ 1.. = freed.fold(0, i64::saturating_add) {
        text += &format!(
            " The advised values of all topics free at least {}.",
            about_bytes(bytes)
        );
    }
    format!("\n{}", paragraph("", &text))
}

/// The advised `retention.ms` and what it frees.
fn advice(topic: &TopicSurvey) -> (String, String) {
    match (topic.advice, &topic.lowest_safe_ms) {
        (Some(advice), _) => (show_duration_ms(advice.retention_ms), saving(advice.saving_bytes)),
        _ if topic.looks_like_state().is_some() => ("state".to_owned(), none()),
        (_, Err(NoSafeValue::IncompleteReaders | NoSafeValue::Unknown(_))) => (unknown(), none()),
        _ => (none(), none()),
    }
}

fn saving(bytes: Option<i64>) -> String {
    match bytes {
        None => unknown(),
        Some(0) => none(),
        Some(bytes) => format!("≥{}", about_bytes(bytes)),
    }
}

/// The trim of a topic with what it frees, unless the advised `retention.ms` frees more.
fn proposed_trim(topic: &TopicSurvey) -> Option<(i64, TrimAdvice)> {
    let advice = topic.trim_advice?;
    let by_retention = topic.advice.and_then(|advice| advice.saving_bytes);
    let bytes = advice.saving_bytes?;
    (bytes > 0 && Some(bytes) >= by_retention).then_some((bytes, advice))
}

/// What to add to the Topics on which trim would free something, the most first. Where more than two have
/// to fit a screen, only the first has its lines.
fn trims(topics: &[&TopicSurvey], is_fitted: bool) -> Vec<Entry> {
    let saving = topics.iter().filter_map(|topic| {
        let (bytes, advice) = proposed_trim(topic)?;
        Some((bytes, advice, topic))
    });
    let mut saving: Vec<_> = saving.collect();
    saving.sort_by_key(|(bytes, ..)| Reverse(*bytes));
    let is_brief = is_fitted && saving.len() > 2;
    let entries = saving.into_iter().enumerate().map(|(place, (bytes, advice, topic))| {
        if is_brief && place > 0 {
            let floor = show_duration_ms(advice.older_than_ms);
            return format!("{}: at least {} after {floor}", text::name(&topic.name), about_bytes(bytes)).into();
        }
        let text = format!(
            "{}: frees at least {} that every known reader has read, and keeps what is unread; {}. Instead of lowering retention.ms, merge this into the spec of its Topic:",
            text::name(&topic.name),
            about_bytes(bytes),
            RetentionAdvice::assumption(topic)
        );
        let yaml = advice.manifest(topic, advice.segment_ms(topic));
        Entry { yaml, ..text.into() }
    });
    entries.collect()
}

fn trim(topic: &TopicSurvey) -> String {
    let Some(advice) = topic.trim_advice else {
        let declared = topic.trim_older_than_ms.map(show_duration_ms);
        return declared.map_or_else(none, |floor| format!("on, after {floor}"));
    };
    let freed = saving(advice.saving_bytes);
    match advice.saving_bytes {
        None | Some(0) => freed,
        Some(_) => format!("{freed} after {}", show_duration_ms(advice.older_than_ms)),
    }
}

fn row(topic: &TopicSurvey, readers: &ShortNames) -> [String; 10] {
    let (advised, freed) = advice(topic);
    let (lowest, saving) = match (&topic.lowest_safe_ms, topic.saving_bytes) {
        (Ok(lowest_ms), bytes) => (show_duration_ms(*lowest_ms), saving(bytes)),
        (Err(NoSafeValue::IncompleteReaders | NoSafeValue::Unknown(_)), _) => (unknown(), none()),
        (Err(_), _) => (none(), none()),
    };
    [
        text::name(&topic.name),
        topic.size_bytes().map_or_else(unknown, about_bytes),
        retention(topic),
        slowest(topic, readers),
        headroom(topic),
        lowest,
        saving,
        trim(topic),
        advised,
        freed,
    ]
}

/// Scripts read a pipe, so only a terminal gets the mark.
fn retention(topic: &TopicSurvey) -> String {
    let mark = if columns().is_some() { INHERITED } else { "" };
    render::limits(topic, mark).unwrap_or_else(unknown)
}

/// The way out of a full volume, then the step of each large topic. Those that free most come first, unless they empty
/// the topic or it is kept for months.
fn full_volume(topics: &[&TopicSurvey], lines: CommandLines<'_>) -> Vec<Entry> {
    let large = topics.iter();
    let mut large = Vec::from_iter(large.filter(|topic| topic.size_bytes() >= Some(MIN_DIAGNOSED_BYTES)));
    large.sort_by_cached_key(|topic| {
        let step = topic.diagnosis.as_ref().and_then(|found| found.step.as_ref());
        Reverse((
            step.map(|step| (!topic.is_kept_long(), !step.deletes_all, step.frees_bytes)),
            topic.size_bytes(),
        ))
    });
    let steps = large.into_iter().filter_map(|topic| {
        let text = format!(
            "{}: it holds {}",
            text::name(&topic.name),
            about_bytes(topic.size_bytes()?)
        );
        Some(Entry::new(text, render::step_on_full_volume(topic, lines)?))
    });
    std::iter::once(SurveyProblem::full_volume_above_steps().into())
        .chain(steps)
        .collect()
}

/// What keeps the oldest bytes of the largest topics. The commands that free them are only under `--by broker`.
fn on_disk(topics: &[&TopicSurvey], findings: &[TopicFinding], now_ms: i64) -> Vec<Entry> {
    let stalled = findings.iter().filter(|finding| finding.kind.is_stall());
    let stalled = BTreeSet::from_iter(stalled.map(|finding| &finding.topic));
    let large = topics.iter();
    let mut large = Vec::from_iter(large.filter(|topic| topic.size_bytes() >= Some(MIN_DIAGNOSED_BYTES)));
    large.sort_by_cached_key(|topic| Reverse(topic.size_bytes()));
    let entry = |topic: &&TopicSurvey| {
        let clauses = [render::diagnosis(topic, now_ms)?]
            .into_iter()
            .chain(render::ceiling(topic));
        let text = format!(
            "{}: {}",
            text::name(&topic.name),
            Vec::from_iter(clauses).join("; ")
        );
        let diagnosis = topic.diagnosis.as_ref()?;
        let has_cure = matches!(
            diagnosis.kept_by,
            KeptBy::Reader
                | KeptBy::OpenTransaction
                | KeptBy::NextPass
                | KeptBy::PendingTrim
                | KeptBy::Compaction
                | KeptBy::ForeignTiering
        );
        Some(match has_cure && !stalled.contains(&topic.name) {
            true => Entry::new(text, diagnosis.no_step.clone()?),
            false => text.into(),
        })
    };
    large.into_iter().filter_map(entry).collect()
}

fn slowest(topic: &TopicSurvey, readers: &ShortNames) -> String {
    let Some(reader) = topic.slowest() else {
        return match topic.counted().next() {
            _ if topic.may_hide_readers() => unknown(),
            None => "no readers".to_owned(),
            Some(_) if topic.counted().any(|reader| reader.lag().is_none()) => unknown(),
            Some(_) => "none behind".to_owned(),
        };
    };
    let mut name = text::name(&readers.shorten(&reader.name));
    if reader.is_gone() {
        name.push_str(" (gone)");
    }
    match (reader.behind_ms(), reader.lag()) {
        (Some(ms), Some(_)) if !reader.is_age_bound() => format!("{name}, {} behind", about_duration_ms(ms)),
        (Some(ms), lag) if lag.is_some() || !reader.is_headroom_unknown() => {
            format!("{name}, at most {} behind", about_duration_ms(ms))
        }
        _ => name,
    }
}

fn headroom(topic: &TopicSurvey) -> String {
    match topic.headroom() {
        ShownHeadroom::Lost {
            offsets,
            is_bound: true,
        } => painted(BAD, &format!("lost at most {offsets}")),
        ShownHeadroom::Lost { offsets, .. } => painted(BAD, &format!("lost {offsets}")),
        ShownHeadroom::AtRisk => painted(BAD, "at risk"),
        ShownHeadroom::Unknown => unknown(),
        ShownHeadroom::Unlimited => none(),
        ShownHeadroom::Left {
            ms,
            bytes,
            is_bound,
            is_partial,
        } => {
            let bytes = bytes.map(|bytes| format!("~{}", about_bytes(bytes)));
            let limits = Vec::from_iter(ms.map(about_duration_ms).into_iter().chain(bytes)).join(" or ");
            match (is_partial, is_bound) {
                (true, _) => painted(PARTLY, &format!("{limits}, partly unknown")),
                (false, true) => format!("at least {limits}"),
                (false, false) => limits,
            }
        }
    }
}

fn unknown() -> String {
    painted(PARTLY, "unknown")
}

fn none() -> String {
    "-".to_owned()
}
