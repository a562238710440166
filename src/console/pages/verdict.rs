//! The guard's answer to the what-if question.
use maud::{Markup, html};
use tidemark_core::contract::{Attention, OnLoss, Outcome, SafeLimit, Verdict, WhenNone};
use tidemark_core::reason::Reason;
use tidemark_core::retention::DEFAULT_OUTAGE_MS;
use tidemark_core::survey::TopicSurvey;
use tidemark_core::text::shell_word;
use tidemark_core::units::{HOUR_MS, MINUTE_MS};
use tidemark_core::{keys, units};

use super::manifests;
use super::widgets::{self, MOMENT, Tone, plural};
use crate::topic_view::TopicView;

/// The verdict, or why there is none.
pub fn answer(view: &TopicView) -> Markup {
    html! {
        @match &view.answer {
            None => p.note {
                "Try " code { "5d" } ", " code { "36h" } " or " code { "-1" }
                ". The guard checks the value against "
                "every reader; nothing is changed."
            },
            Some(Err(error)) => p.banner.bad { (widgets::sentence(error)) },
            Some(Ok(verdict)) => {
                (summary(view, verdict))
                @if let Some(max_age) = verdict.max_age.as_ref().filter(|max_age| !max_age.is_ok()) {
                    p.banner.partly {
                        strong { "maxAge: " }
                        (widgets::explained(&view.topic.name, &max_age.message, max_age.reason, view.address()))
                    }
                }
                @if verdict.explanation.sums_up_readers || verdict.more_readers_at_risk > 0 {
                    (totals(view, verdict))
                    details { summary { "By partition" } (readers_at_risk(view, verdict)) }
                } @else if !verdict.readers_at_risk.is_empty() {
                    (readers_at_risk(view, verdict))
                }
                @if !view.question.limits.is_empty() { (next_steps(view)) }
            },
        }
    }
}

fn summary(view: &TopicView, verdict: &Verdict) -> Markup {
    let (attention, words) = verdict.summary();
    let overtaken = overtaken(view);
    // The guard is asked about the settings alone. A new value replaces a pending change, and with it that reason.
    let unready = view.storage.unready(&view.topic.name).map(|one| one.reason);
    let obstacle = unready.filter(|reason| manifests::LISTED_REASONS.contains(reason));
    let tone = match attention {
        _ if verdict.verdict == Outcome::Clamped => Tone::Partly,
        _ if verdict.reason == Reason::LossAccepted => Tone::Bad,
        Attention::Blocked => Tone::Bad,
        Attention::Deletion | Attention::Warning => Tone::Partly,
        _ if !overtaken.is_empty() || obstacle.is_some() => Tone::Partly,
        Attention::Safe | Attention::Unchanged => Tone::Good,
    };
    let at_risk = verdict.readers.len() + verdict.more_readers as usize;
    let freed = verdict.bytes_freed();
    html! {
        div class={ "banner " (tone.class()) } {
            p { (tone.mark(&if words.starts_with("changes") { format!("This {words}") } else { format!("The change {words}") })) " " (widgets::sentence_about(&view.topic.name, &verdict.parts().finding)) }
            @if let Some(reason) = obstacle {
                p.warning { "This is the verdict on the settings alone. The Topic is " (reason) ", which can keep an edit from being applied." }
            }
            (sentences(verdict))
            p.note {
                (at_risk) " of " (plural(verdict.readers_checked, "reader")) " at risk"
                @if freed > 0 {
                    " · frees "
                    @if verdict.lowering.as_ref().is_some_and(|effect| effect.bytes_at_least) { "at least " }
                    @else { (view.precision().hedge("about ")) }
                    (units::about_bytes(freed))
                }
                @if let Some(projected) = view.projected() {
                    @let start = projected.would_be_start;
                    " · partition " (projected.partition) ": log start " (projected.log_start) " → " (projected.shown_start())
                    @let gone = view.segments().into_iter().flatten().filter(|segment| segment.base_offset < start);
                    @let gone: usize = gone.map(|segment| segment.count).sum();
                    @if projected.exact { ", " (plural(gone, "segment")) " deleted" }
                }
            }
            @if view.question.later_ms > 0 { (by_then(view, &overtaken)) }
            @if let Some(ms) = advised_retention_ms(view, verdict) {
                @let value = units::show_duration_ms(ms);
                p {
                    "Advised: " a #advised href=(view.address().with("retention.ms", &value)) { "retention.ms " (value) }
                    ", which lets every reader stop for " (units::show_duration_ms(DEFAULT_OUTAGE_MS)) "."
                }
            }
            @if !verdict.lowest_safe.is_empty() { (lowest_safe(view, &verdict.lowest_safe)) }
        }
    }
}

/// The tiles of the page advise a value for now. That also covers the stopped groups that this change does not endanger.
pub(super) fn advised_retention_ms(view: &TopicView, verdict: &Verdict) -> Option<i64> {
    let of_verdict = verdict.advised_retention_ms(&view.topic.name)?;
    let surveyed = view.surveyed().filter(|_| view.question.later_ms == 0);
    Some(
        surveyed
            .and_then(|topic| topic.advice)
            .map_or(of_verdict, |advice| advice.retention_ms),
    )
}

/// What a verdict says beside its finding, with the proofs folded.
pub(crate) fn sentences(verdict: &Verdict) -> Markup {
    let words = verdict.parts();
    html! {
        @for note in &words.notes { p { (widgets::sentence(note)) "." } }
        @if verdict.is_in_parts() {
            @if let Some(reader) = &verdict.closest_reader { p { (widgets::sentence(&reader.sentence())) "." } }
            @for warning in &verdict.warnings { p { "Warning: " (widgets::sentence(warning)) "." } }
        }
        @for step in &words.next_steps { p { (widgets::sentence(step)) "." } }
        @if !words.details.is_empty() || !words.caveats.is_empty() {
            details {
                summary { @if words.caveats.is_empty() { "Details" } @else { "Details, and what was not checked" } }
                @for sentence in words.details.iter().chain(&words.caveats) { p.note { (widgets::sentence(sentence)) "." } }
            }
        }
    }
}

pub(super) fn totals(view: &TopicView, verdict: &Verdict) -> Markup {
    html! {
        div.scroll tabindex="0" { table.reader-totals {
            thead { tr {
                th { "Reader at risk" } th.wide { "State" } th.number { "Behind by" } th.number.wide { "Partitions" }
                th.number { "Would lose" }
            } }
            tbody { @for reader in &verdict.readers {
                tr {
                    th.name scope="row" { (widgets::reader_link(&reader.name, view.address())) }
                    td.wide { (reader.state()) }
                    td.number { @if let Some(ms) = reader.behind_ms { (units::about_duration_ms(ms)) } }
                    td.number.wide { (reader.partitions) }
                    td.number { (plural(reader.shown_records(), "record")) }
                }
            } }
        } }
        @if verdict.more_readers > 0 { p.note { "and " (plural(verdict.more_readers, "more reader")) } }
    }
}

/// The readers of which the settings in effect delete unread records by the time that is asked about, each with the
/// partition on which that happens first. The first to lose comes first.
fn overtaken(view: &TopicView) -> Vec<(i64, &str, i32)> {
    let later = view.surveyed().filter(|_| view.question.later_ms > 0);
    let counted = later.into_iter().flat_map(TopicSurvey::counted);
    let mut losing = Vec::from_iter(counted.filter_map(|reader| {
        let behind = reader.positions.iter().filter(|on| on.lag != Some(0));
        let (ms, partition) = behind
            .filter_map(|on| Some((on.shown_headroom_ms()?, on.partition)))
            .min()?;
        (ms <= view.question.later_ms).then_some((ms, reader.name.as_str(), partition))
    }));
    losing.sort_unstable();
    losing
}

/// The guard does not count what the settings in effect delete anyway, so that is shown beside its verdict.
fn by_then(view: &TopicView, overtaken: &[(i64, &str, i32)]) -> Markup {
    html! {
        p {
            "Seen at " (widgets::time(view.now_ms.saturating_add(view.question.later_ms), MOMENT))
            " UTC, as if no record came and no reader moved. "
            @if let [(_, reader, partition), others @ ..] = overtaken {
                strong #overtaken .warning {
                    "By then the settings in effect " (view.precision().hedge("may ")) "delete"
                    " unread records of " (widgets::name(reader)) " on partition " (partition)
                    @if !others.is_empty() { ", and of " (plural(others.len(), "other reader")) } "."
                }
            }
        }
    }
}

/// A safe limit as one would write it. An age is rounded up, so that it is still safe a minute later.
fn rounded(limit: &SafeLimit) -> i64 {
    let step = if limit.value < 6 * HOUR_MS {
        MINUTE_MS
    } else {
        HOUR_MS
    };
    match limit.value {
        ms @ 0.. if limit.key == "retention.ms" => ms.saturating_add(MINUTE_MS + step - 1) / step * step,
        value => value,
    }
}

fn lowest_safe(view: &TopicView, limits: &[SafeLimit]) -> Markup {
    let mut link = view.address().clone();
    let mut texts = Vec::new();
    for limit in limits
        .iter()
        .filter(|limit| limit.partition.is_none_or(|own| own == view.partition.partition))
    {
        let (key, safe) = (&limit.key, rounded(limit));
        let value = keys::shown(key, &safe.to_string());
        let about = if key == "retention.ms" {
            units::about_duration_ms(safe)
        } else {
            units::about_bytes(safe)
        };
        let about = if safe < 0 || about == value {
            String::new()
        } else {
            format!(" ({about})")
        };
        let (prefix, scope) = limit
            .partition
            .map_or(("", ""), |_| ("partition.", " on this partition"));
        link = link.with(&format!("{prefix}{key}"), &value);
        texts.push(format!("{key} {value}{about}{scope}"));
    }
    html! {
        p {
            @if !texts.is_empty() {
                "Lowest that passes " (if view.question.later_ms > 0 { "then" } else { "now" }) ": "
                a #lowest-safe href=(link) { (texts.join(", ")) }
            }
            @if texts.len() < limits.len() { " Overrides of other partitions are too low." }
        }
    }
}

fn readers_at_risk(view: &TopicView, verdict: &Verdict) -> Markup {
    let address = view.address();
    html! {
        div.scroll tabindex="0" { table {
            thead { tr {
                th { "Reader at risk" } th.number { "Partition" } th.number { "Position" }
                (widgets::column("Would lose", "tidemark_reader_at_risk_records")) th.number { "Behind by" }
            } }
            tbody { @for reader in &verdict.readers_at_risk {
                @let link = address.topic(&view.topic.name, Some(&reader.partition));
                tr {
                    th.name scope="row" {
                        a href=(link.keeping(address, &["retention.ms", "retention.bytes", "at"])) {
                            (widgets::name(&reader.name))
                        }
                    }
                    td.number { (reader.partition) }
                    td.number { (widgets::count(reader.position)) }
                    td.number { (plural(reader.shown_records(), "record")) }
                    td.number {
                        @if let Some(behind) = reader.behind_ms { (units::about_duration_ms(behind)) }
                    }
                }
            } }
        } }
        @if verdict.more_readers_at_risk > 0 { p.note { "and " (verdict.more_readers_at_risk) " more" } }
    }
}

/// Whether the verdict rests on something in the manifest that a command which asks the brokers does not know.
fn has_own_policy(view: &TopicView) -> bool {
    let policy = &view.topic.readers_policy;
    let has_own_readers =
        !(policy.required.is_empty() && policy.ignored.is_empty() && policy.declared.is_empty());
    let has_own_rules = policy.on_loss != OnLoss::Refuse
        || policy.when_none != WhenNone::Refuse
        || policy.headroom_ms.or(policy.min_age_ms).is_some()
        || !policy.commit_last_read.is_empty();
    view.is_on_kafka() && view.has_manifest() && (has_own_readers || has_own_rules)
}

/// The lines for the manifest, the command that checks the change, and the one that makes it.
fn next_steps(view: &TopicView) -> Markup {
    let mut lines = view.storage.commands.lines();
    let settings = view.question.settings(&view.topic, view.partition.partition);
    let settings = settings.filter(|_| !has_own_policy(view));
    let needs_manifest = settings.is_none();
    let subject = match settings {
        Some(settings) => format!(
            "--topic {} --set {}",
            shell_word(&view.topic.name),
            settings.join(" --set ")
        ),
        None => {
            let name = view
                .topic
                .owner
                .as_ref()
                .map_or(&view.topic.name, |owner| &owner.name);
            let path = view
                .storage
                .folder
                .as_ref()
                .and_then(|folder| folder.path_of(&view.topic.name));
            let path = path.unwrap_or_else(|| format!("{name}.yaml"));
            // The file is not in the pod of an engine.
            if view.storage.commands.engine_program.is_some() {
                lines.program = "kubectl tidemark";
            }
            format!("-f {}", shell_word(&path))
        }
    };
    let command = |verb: &str| format!("{} {subject}", lines.lead(verb));
    let mut texts = vec![
        ("YAML", view.question.yaml(view.partition.partition)),
        ("command", command("plan")),
    ];
    // A Topic would set back what a command changes.
    let is_declared = view.has_manifest() || view.managed_by().is_some();
    if !needs_manifest && !is_declared {
        texts.push(("apply", command("apply")));
    }
    // A command that asks the brokers knows no gone reader, and would call the change safe.
    if view.is_on_kafka()
        && view
            .verdict()
            .is_some_and(|verdict| verdict.is_blocked_by_gone_reader())
    {
        texts.truncate(1);
    }
    let has_command = texts.len() > 1;
    html! {
        div #copies .columns { @for (what, text) in texts {
            (widgets::copyable(&text, what))
        } }
        @if has_command && needs_manifest { p.note { "The command checks the manifest, so put these lines into it first."
            @if view.manifest().is_none() { " The name of its file is a guess." } } }
        @if has_command && view.question.later_ms > 0 { p.note { "The command checks the change as of now, not as seen later." } }
    }
}
