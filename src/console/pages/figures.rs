//! The figures and states of a survey, as every page shows them.
use maud::{Markup, html};
use tidemark_core::contract::{ObservedProbation, SettingChange};
use tidemark_core::reason::Reason;
use tidemark_core::survey::{PositionSurvey, ReaderSurvey, ShownHeadroom, TopicSurvey};
use tidemark_core::units;

use super::widgets::{self, MOMENT, Tone, plural};
use crate::precision::Precision;
use crate::storage_view::DeclarationState;

/// The settings of a pending change that are listed.
const MAX_CHANGES: usize = 3;

pub(super) fn none() -> Markup {
    html! { span.quiet { "–" } }
}

pub(super) fn state(state: DeclarationState) -> Markup {
    html! {
        @match state {
            DeclarationState::PendingDeletion(blocked) => { (Tone::Partly.mark("pending deletion")) @if let Some(reason) = blocked { small { (reason) } } },
            DeclarationState::ManifestGone => (Tone::Partly.mark("manifest is gone")),
            DeclarationState::NotReady(reason) => (Tone::of_unready(reason).mark(reason.as_str())),
            DeclarationState::InvalidManifest => (Tone::Bad.mark("invalid manifest")),
            DeclarationState::Applied => (Tone::Good.mark(Reason::Applied.as_str())),
            DeclarationState::Declared => span.mark.plain { "declared" },
            DeclarationState::DeclaredElsewhere => span.mark.plain { "declared elsewhere" },
            DeclarationState::Undeclared => span.quiet { "not declared" },
        }
    }
}

/// `retention.ms 30d → 5d`, for each setting of a pending change.
pub(super) fn changes(changes: &[SettingChange]) -> Markup {
    let shown = SettingChange::all_shown(changes);
    html! {
        @for change in shown.iter().take(MAX_CHANGES) { small.change { (widgets::name(change)) " " } }
        @if shown.len() > MAX_CHANGES { small { "and " (shown.len() - MAX_CHANGES) " more" } }
    }
}

/// Until when a lowering is on probation, or for whom it is blocked again.
pub(super) fn probation(probation: &ObservedProbation) -> Markup {
    html! {
        @match (probation.until_ms, &probation.failure) {
            (Some(until_ms), _) => { "on probation until " (widgets::time(until_ms, MOMENT)) " UTC" },
            (None, Some(failure)) => {
                "blocked again for " (widgets::name(&failure.need.name))
                @if let Some(until_ms) = failure.blocked_until_ms { " until " (widgets::time(until_ms, MOMENT)) " UTC" }
            },
            (None, None) => {},
        }
    }
}

fn lost(offsets: i64, is_bound: bool) -> Markup {
    let bound = if is_bound { "at most " } else { "" };
    Tone::Bad.mark(&format!("lost {bound}{}", plural(offsets, "record")))
}

pub(super) fn headroom(headroom: ShownHeadroom, precision: Precision) -> Markup {
    match headroom {
        ShownHeadroom::Lost { offsets, is_bound } => lost(offsets, is_bound),
        ShownHeadroom::AtRisk => Tone::Bad.mark("at risk"),
        ShownHeadroom::Unknown => Tone::Partly.mark("unknown"),
        ShownHeadroom::Unlimited => none(),
        ShownHeadroom::Left {
            ms,
            bytes,
            is_bound,
            is_partial,
        } => {
            // What is partly unknown is no lower bound.
            let precision = match (is_partial, is_bound) {
                (true, _) => Precision::Exact,
                (false, true) => Precision::Bounds,
                (false, false) => precision,
            };
            html! {
                (precision.headroom(ms, bytes.filter(|_| ms.is_none())))
                @if ms.is_some() && bytes.is_some() { " " small { "or " (precision.headroom(None, bytes)) } }
                @if is_partial { " " small.warning { "partly unknown" } }
            }
        }
    }
}

/// The mark of a reader that is at risk at one of these positions: now, or else only by the pending change.
pub(super) fn risk<'a>(positions: impl Iterator<Item = (&'a ReaderSurvey, &'a PositionSurvey)>) -> Markup {
    let at_risk = positions.filter(|(reader, on)| reader.is_at_risk_on(on));
    match at_risk.map(|(_, on)| on.shown_headroom_ms() == Some(0)).max() {
        Some(true) => Tone::Bad.mark("at risk"),
        Some(false) => html! { (Tone::Bad.mark("at risk")) " " small { "by the pending change" } },
        None => html! {},
    }
}

/// The headroom on one partition.
pub(super) fn headroom_on(topic: &TopicSurvey, on: &PositionSurvey, precision: Precision) -> Markup {
    match (on.shown_headroom_ms(), on.headroom_bytes) {
        _ if on.lost > 0 => lost(on.lost, on.is_loss_bound || topic.compacted),
        _ if on.is_headroom_unknown() => html! { "unknown" },
        (None, None) if on.unread == 0 => none(),
        (ms, bytes) => html! { (precision.headroom(ms, bytes)) },
    }
}

/// The lag of readers on all their partitions. Where one has no position, all that the log has counts as unread.
pub(super) fn lag<'a>(readers: impl IntoIterator<Item = (&'a TopicSurvey, &'a ReaderSurvey)>) -> String {
    let (mut unread, mut is_bound) = (0_i64, false);
    for (topic, reader) in readers {
        if reader.lag().is_none() && topic.partitions.iter().any(|one| one.offsets.is_err()) {
            return "unknown".to_owned();
        }
        unread = unread.saturating_add(reader.unread());
        is_bound |= reader.lag().is_none() || (topic.compacted && reader.unread() > 0);
    }
    widgets::lag(Some(unread), is_bound)
}

/// The age of the oldest record that a reader has yet to read.
pub(super) fn behind(ms: Option<i64>, is_bound: bool) -> String {
    ms.map_or_default(|ms| {
        format!(
            "{}{}",
            if is_bound { "≤ " } else { "" },
            units::about_duration_ms(ms)
        )
    })
}

/// Whether a reader counts and runs. A group without members may be a job that has just committed.
pub(super) fn activity(reader: &ReaderSurvey) -> String {
    match (&reader.ignored, reader.live, reader.members) {
        (Some(why), ..) if why.is_empty() => "ignored".to_owned(),
        (Some(why), ..) => format!("ignored: {why}"),
        _ if !reader.positions.is_empty() && reader.is_gone() => "gone".to_owned(),
        (None, None, _) => reader.kind.noun().to_owned(),
        (None, Some(true), 0) => "live, no members".to_owned(),
        (None, Some(false), _) => "no members".to_owned(),
        (None, Some(true), members) => format!(
            "{}, {}",
            reader.state.as_deref().unwrap_or("live"),
            plural(members, "member")
        ),
    }
}

/// Bytes that come free at least.
pub(super) fn saving(bytes: Option<i64>) -> Markup {
    match bytes {
        Some(bytes @ 1..) => html! { "≥ " (units::about_bytes(bytes)) },
        _ => none(),
    }
}
