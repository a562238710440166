//! A surveyed topic in words, for the command line and the console.
use super::{CommandLines, KeptBy, NextStep, RetentionLimits, TopicSurvey};
use crate::keys::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS};
use crate::units::{about_bytes, about_duration_ms, rounded_up, show_bytes, show_limit_ms};

/// Its limits: `7d or 2Gi`, `compact`. Each value that it inherits from the brokers is followed by `mark`.
pub fn limits(topic: &TopicSurvey, mark: &str) -> Option<String> {
    if topic.has_partition_limits() {
        return partition_limits(topic);
    }
    let limits = topic.limits?;
    let marked = |value: String, key: &str| match topic.disk.as_ref().is_some_and(|disk| disk.inherits(key)) {
        true => value + mark,
        false => value,
    };
    let age = limits.age_ms.map(|ms| marked(show_limit_ms(ms), RETENTION_MS));
    let size = limits
        .size_bytes
        .map(|bytes| marked(show_bytes(bytes), RETENTION_BYTES));
    let limits = Vec::from_iter(age.into_iter().chain(size)).join(" or ");
    Some(match (limits.is_empty(), topic.compacted) {
        (true, true) => marked("compact".to_owned(), CLEANUP_POLICY),
        (true, false) => marked("unlimited".to_owned(), RETENTION_MS),
        (false, true) => format!("{limits}, compact"),
        (false, false) => limits,
    })
}

/// `2d to 30d or 1Gi to unlimited`.
fn partition_limits(topic: &TopicSurvey) -> Option<String> {
    let range = |limit: fn(RetentionLimits) -> Option<i64>, show: fn(i64) -> String| {
        let all = topic
            .partitions
            .iter()
            .map(|one| topic.limits_on(one).and_then(limit));
        let (least, most) = (
            all.clone().flatten().min()?,
            all.map(|one| one.unwrap_or(i64::MAX)).max()?,
        );
        Some(match most {
            _ if most == least => show(least),
            i64::MAX => format!("{} to unlimited", show(least)),
            _ => format!("{} to {}", show(least), show(most)),
        })
    };
    let ranges = [
        range(|one| one.age_ms, show_limit_ms),
        range(|one| one.size_bytes, show_bytes),
    ];
    let shown = ranges
        .into_iter()
        .flatten()
        .reduce(|age, size| format!("{age} or {size}"));
    shown.or(topic.limits.map(|_| "unlimited".to_owned()))
}

/// What its size limit comes to, as a clause.
pub fn ceiling(topic: &TopicSurvey) -> Option<String> {
    Some(format!(
        "retention.bytes allows up to {}: {} and a segment of {} for each replica of each partition",
        about_bytes(topic.size_ceiling_bytes()?),
        show_bytes(topic.limits?.size_bytes?),
        show_bytes(topic.disk.as_ref()?.segment_bytes)
    ))
}

/// What keeps its oldest bytes, and until when, as a clause.
pub fn diagnosis(topic: &TopicSurvey, now_ms: i64) -> Option<String> {
    let diagnosis = topic.diagnosis.as_ref()?;
    let is_exact = topic.disk.as_ref().is_some_and(|disk| disk.is_exact);
    let left = diagnosis
        .until_ms
        .map(|ms| about_duration_ms(rounded_up(ms.saturating_sub(now_ms).max(1), 1_000)));
    if diagnosis.kept_by == KeptBy::NextPass {
        let (about, due) = (
            if is_exact { "" } else { "about " },
            about_bytes(diagnosis.due_bytes),
        );
        let within = left.map_or_else(String::new, |left| format!(", within {left}"));
        return Some(format!(
            "{about}{due} is deleted or expired, and the next retention pass removes the whole segments of it{within}"
        ));
    }
    let until = match left {
        Some(left) if diagnosis.kept_by == KeptBy::ActiveSegment && !is_exact => {
            format!(" for at most another {left}")
        }
        Some(left) if is_exact => format!(" for another {left}"),
        Some(left) if diagnosis.until_ms > Some(now_ms) => format!(" for at least another {left}"),
        _ => String::new(),
    };
    Some(format!(
        "its oldest bytes are kept by {}{until}",
        diagnosis.summary
    ))
}

/// The step of its diagnosis with what it frees and deletes, or why there is none. `flags` is what a command needs to
/// reach the engine.
pub fn step_on_full_volume(topic: &TopicSurvey, flags: CommandLines<'_>) -> Option<NextStep> {
    let diagnosis = topic.diagnosis.as_ref()?;
    let Some(step) = &diagnosis.step else {
        return diagnosis.no_step.clone().map(NextStep::from);
    };
    let effect = format!(
        "this frees {} ({})",
        about_bytes(step.frees_bytes),
        step.cautions().join("; ")
    );
    Some(match topic.edited_in() {
        Some(declared) => {
            let edit = step.edit_of(&declared, flags);
            NextStep {
                words: format!("{effect} and stays in force until it is undone: {}", edit.words),
                ..edit
            }
        }
        None => NextStep::with_command(effect, step.commands(flags, &[&topic.name]).join(" && ")),
    })
}
