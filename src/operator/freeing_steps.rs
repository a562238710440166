//! The steps that free a disk, as commands and the console list them: first those that lose nothing, then the last resort.
use std::cmp::Reverse;

use tidemark_core::keys::RETENTION_MS;
use tidemark_core::survey::{
    CommandLines, DeclaringTopic, ExpectedLoss, FreeingStep, LossyStep, NextStep, SharedStep, TopicOnDisk,
};
use tidemark_core::text;
use tidemark_core::units::{about_bytes, show_duration_ms};
use tidemark_resource::accepted_loss::{ACCEPT_LOSS_ANNOTATION, AcceptedLoss};

/// The readers of one topic whose losses are listed.
const MAX_READERS: usize = 10;
/// The topics that a note names.
const MAX_TOPICS: usize = 3;
const SKIPPING: &str = "After a loss, a group with auto.offset.reset=latest, which is the default, skips to the end, and also \
     misses what has arrived until then. To prevent that, stop it first. Before it starts again, reset its offsets with the \
     command that `tidemark topics` then shows.";

/// Steps of one kind, in the order in which to take them.
#[derive(Debug)]
pub struct StepList {
    /// The sentence above them.
    pub lead: &'static str,
    /// What each does, and how to take it.
    pub steps: Vec<(String, NextStep)>,
    pub notes: Vec<String>,
}

/// The steps of these topics that lose nothing, and the notes that apply to them. A topic occurs once for each directory.
pub fn lossless(topics: &[&TopicOnDisk], lines: CommandLines<'_>) -> Option<StepList> {
    let steps = SharedStep::of_topics(topics.iter().copied());
    if steps.is_empty() {
        return None;
    }
    let lead = "Run these from the top until enough is free. They delete nothing that a known reader has yet to read, but \
                 what they delete cannot be read again:";
    let described = steps.iter().map(|shared| {
        let effect = format!(
            "Frees at least {}; {}.",
            about_bytes(shared.freed_bytes),
            shared.cautions()
        );
        (effect, shared.next_step(lines))
    });
    let has_trim = steps.iter().any(|one| one.step.trim_older_than_ms.is_some());
    let has_edit = steps.iter().any(|one| one.edited_in().is_some());
    let is_unmanaged = steps.iter().any(|one| one.edited_in().is_none());
    let notes = [
        is_unmanaged.then(|| {
            "Not checked where no resource declares the topic: readers without commits, and expired groups.".to_owned()
        }),
        without_min_age(steps.iter().flat_map(|shared| shared.topics.iter().copied())),
        has_trim.then(FreeingStep::short_margin),
        has_edit.then(|| FreeingStep::STAYS_DECLARED.to_owned()),
    ];
    Some(StepList {
        lead,
        steps: described.collect(),
        notes: notes.into_iter().flatten().collect(),
    })
}

/// The note on those of these topics whose steps no resource and no `minAge` binds.
fn without_min_age<'a>(topics: impl Iterator<Item = &'a TopicOnDisk>) -> Option<String> {
    let unbound =
        topics.filter(|topic| topic.edited_in.is_none() && !topic.has_min_age && !topic.is_on_engine);
    let names = Vec::from_iter(unbound.map(|topic| topic.name.clone()));
    (!names.is_empty()).then(|| {
        format!(
            "No published minAge counts for {}, so one that only a manifest has does not bind these steps.",
            text::first_of(names, MAX_TOPICS)
        )
    })
}

/// What the unread records of these topics would free, the most first, and last those that are kept for months.
pub fn lossy(topics: &[&TopicOnDisk], lines: CommandLines<'_>) -> Option<StepList> {
    let mut found: Vec<(&TopicOnDisk, &LossyStep, i64)> = Vec::new();
    for &topic in topics {
        let Some(step) = &topic.lossy_step else { continue };
        match found.iter_mut().find(|(known, ..)| known.name == topic.name) {
            Some((.., bytes)) => *bytes = bytes.saturating_add(step.frees_bytes),
            None => found.push((topic, step, step.frees_bytes)),
        }
    }
    if found.is_empty() {
        return None;
    }
    found.sort_by_key(|(topic, _, bytes)| (topic.is_kept_long, Reverse(*bytes)));
    let lead = "Only if that is not enough and the readers cannot catch up: these DELETE UNREAD RECORDS. A reader that stays \
                 behind loses more until you restore the limit:";
    let mut steps = Vec::new();
    let note = without_min_age(
        found
            .iter()
            .filter(|(topic, ..)| topic.step.is_none())
            .map(|(topic, ..)| *topic),
    );
    let mut losses = found.iter().flat_map(|(_, step, _)| &step.losses);
    let may_skip = losses.any(|loss| loss.records_if_it_skips.is_some());
    for (topic, step, bytes) in found {
        let mut losses = Vec::from_iter(step.losses.iter().take(MAX_READERS).map(loss));
        let further = step.losses.len().saturating_sub(MAX_READERS);
        losses.extend((further > 0).then(|| format!("-o json has {further} more")));
        let caution = match topic.is_kept_long {
            true => format!("; {}", FreeingStep::KEPT_LONG),
            false => String::new(),
        };
        let mut effect = format!(
            "{}: this frees {} more; {}; the limit is {}{caution}.",
            topic.name,
            about_bytes(bytes),
            losses.join("; "),
            topic.limits.as_deref().unwrap_or("unknown")
        );
        let setting = format!("{RETENTION_MS}={}", show_duration_ms(step.retention_ms));
        let next = match &topic.edited_in {
            Some(declared) => accepted_edit(topic, declared, step, &setting, lines),
            None => unguarded_change(&topic.name, step, &setting, lines),
        };
        if next.command.is_some() && undoes_advised_trim(topic, step) {
            effect.push_str(" This also removes the trim of the step above, if you have set it.");
        }
        steps.push((effect, next));
    }
    let notes = note
        .into_iter()
        .chain(may_skip.then(|| SKIPPING.to_owned()))
        .collect();
    Some(StepList { lead, steps, notes })
}

fn loss(loss: &ExpectedLoss) -> String {
    let reader = loss.kind.named(&loss.name);
    let records = text::plural(loss.records, "record");
    match (loss.records, loss.records_if_it_skips) {
        (0, _) => format!("{reader} would lose none yet"),
        (_, None) => format!("{reader} would lose up to {records}"),
        (_, Some(unread)) => {
            format!("{reader} would lose up to {records}, or all {unread} unread ones if it skips to the end")
        }
    }
}

/// Whether the edit has to take off the trim of the lossless step, and no trim that is declared already, because
/// `olderThan` has to be below `retention.ms`.
fn undoes_advised_trim(topic: &TopicOnDisk, step: &LossyStep) -> bool {
    let advised_ms = topic.step.as_ref().and_then(|step| step.trim_older_than_ms);
    let limit_ms = Some(step.retention_ms);
    let declared = topic.edited_in.as_ref();
    declared.is_some_and(|declared| declared.trim_older_than_ms < limit_ms && advised_ms >= limit_ms)
}

/// The edit that lowers the limit and accepts this one loss.
fn accepted_edit(
    topic: &TopicOnDisk,
    declared: &DeclaringTopic,
    step: &LossyStep,
    setting: &str,
    lines: CommandLines<'_>,
) -> NextStep {
    if let Some(key) = declared.spec.blocked_beside(RETENTION_MS) {
        return format!(
            "first take back the blocked change of {key} in the {}",
            declared.resource
        )
        .into();
    }
    let mut config = declared.spec.config.clone();
    config.insert(RETENTION_MS.to_owned(), step.retention_ms.to_string());
    let accepted = AcceptedLoss::of_layers(&config, &declared.spec.partition_config)
        .unspent(&declared.spec.spent_acceptances)
        .to_string();
    let mut edit = declared.edit(setting);
    if undoes_advised_trim(topic, step) {
        edit = edit.without_advised_trim();
    }
    edit.with_annotation(ACCEPT_LOSS_ANNOTATION, &accepted)
        .next_step(lines)
}

/// The command that lowers the limit without regard to the readers that lose records, and to no other.
fn unguarded_change(topic: &str, step: &LossyStep, setting: &str, lines: CommandLines<'_>) -> NextStep {
    if let Some(reader) = step.losses.iter().find(|loss| !loss.can_be_ignored) {
        let reader = reader.kind.named(&reader.name);
        return format!("set {setting} once {reader} no longer counts as a reader").into();
    }
    let ignored = step
        .losses
        .iter()
        .map(|loss| text::flag_with("ignore-group", &loss.name));
    let command = format!(
        "{} {} --set {setting} {} --when-none allow",
        lines.lead("apply"),
        text::flag_with("topic", topic),
        Vec::from_iter(ignored).join(" ")
    );
    NextStep::with_command("", command)
}
