//! A partition as a picture: its segments on an axis, its readers, and what a change would delete.
use maud::{Markup, html};
use tidemark_core::contract::ObservedSegment;
use tidemark_core::text;
use tidemark_core::{trim, units};

use super::compaction;
use super::widgets::{self, MOMENT, choice, plural};
use crate::timeline::{Axis, MOST_MARKS, Timeline};
use crate::topic_view::TopicView;

/// With more partitions than this, one is chosen by its number instead of a link.
const MOST_LINKS: i32 = 8;
/// Parameters that stay when another partition is chosen.
const KEPT: [&str; 6] = [
    "axis",
    "readers",
    "pending",
    "retention.ms",
    "retention.bytes",
    "at",
];
/// The top of the bars, their height, and the height of a line of names, px.
const TOP: usize = 26;
const BAR: usize = 52;
const LINE: usize = 19;
const DAY_MS: i64 = 86_400_000;
/// A pass that is due later than this is not announced: the sandbox runs none by itself.
const YEAR_MS: i64 = 365 * DAY_MS;

/// The picture with its controls, and the same in words.
pub(crate) fn section(view: &TopicView) -> Markup {
    let partition = &view.partition;
    let bounds = bounds(view);
    let segments = view.segments().unwrap_or(&bounds);
    let unhealthy = partition.unhealthy.as_ref().map(|health| &health.message);
    let problems = unhealthy.into_iter().chain(&partition.retention_blocked);
    let mut legend: Vec<_> = segments
        .iter()
        .map(|segment| legend_entry(view, segment))
        .collect();
    legend.dedup();
    html! {
        section #picture .card {
            div.row.spread { h2 { "Partition " (partition.partition) } (controls(view)) }
            @if partition.log_end >= 0 {
                (drawing(view, &Timeline::new(segments, view.axis(), view.now_ms)))
                ul.legend {
                    @for (class, words) in legend { li class=(class) { (words) } }
                    @if view.segments().is_some() && view.axis() != Axis::Bytes {
                        li { "ages are those of the newest record" }
                    }
                }
                (facts(view))
                @if let Some(segments) = view.segments() { (table(view, segments)) }
                (view.precision().note())
                (compaction::notes(view))
            }
            @for warning in problems.chain(&partition.warnings) {
                p.banner.partly { (widgets::sentence(warning)) }
            }
            @if view.positions().len() > MOST_MARKS {
                p.note { "The picture marks the " (MOST_MARKS) " readers that are furthest behind." }
            }
        }
    }
}

fn controls(view: &TopicView) -> Markup {
    let (address, name, count) = (view.address(), &view.topic.name, view.topic.partition_count());
    let shown = view.partition.partition;
    html! {
        div.row {
            @if count > MOST_LINKS {
                @let target = address.topic(name, None).keeping(address, &KEPT);
                form.row action=(target.path()) {
                    (target.hidden_fields())
                    label.quiet for="partition" { "Partition" }
                    input #partition name="partition" type="number" min="0" max=(count - 1) value=(shown);
                    button { "Show" }
                }
            } @else if count > 1 {
                nav.choice aria-label="Partition" { span { "Partition" } @for number in 0..count {
                    @let link = address.topic(name, Some(&number)).keeping(address, &KEPT);
                    (choice(&link, &number.to_string(), number == shown))
                } }
            }
            @if view.segments().is_some() {
                nav.choice aria-label="Axis" { span { "Axis" } @for (axis, word) in Axis::ALL {
                    (choice(&address.with("axis", word), word, axis == view.axis()))
                } }
            }
            nav.choice aria-label="Layers" { span { "Show" } @for layer in ["readers", "pending"] {
                @let toggled = address.with(layer, if view.shows(layer) { "off" } else { "" });
                (choice(&toggled, layer, view.shows(layer)))
            } }
        }
    }
}

/// Where segments are not known: the offsets that may be deleted, those that trim keeps, and the rest.
fn bounds(view: &TopicView) -> Vec<ObservedSegment> {
    let (start, end) = (view.partition.log_start, view.partition.log_end);
    let mut borders = vec![start, end];
    borders.extend(view.borders());
    borders.retain(|offset| (start..=end).contains(offset));
    borders.sort_unstable();
    borders.dedup();
    let range = |(&base_offset, &next_offset)| ObservedSegment {
        base_offset,
        next_offset,
        ..ObservedSegment::default()
    };
    borders.iter().zip(borders.iter().skip(1)).map(range).collect()
}

/// What becomes of a segment: its class, and the same in words.
fn legend_entry(view: &TopicView, segment: &ObservedSegment) -> (&'static str, &'static str) {
    let is_below = |start: i64| segment.base_offset < start && segment.next_offset <= start;
    let (trim, compaction) = (view.trim(), view.partition.compaction.as_ref());
    let is_past_limit = segment
        .deletable
        .as_ref()
        .is_some_and(|rule| rule != trim::DELETION_REASON);
    match view
        .projected()
        .filter(|projected| is_below(projected.would_be_start))
    {
        Some(_) if view.shows_deletion() => ("taken", "would be deleted with the topic"),
        Some(_) if view.segments().is_none() => ("taken", "may be deleted by the change"),
        Some(projected) if !is_below(projected.would_be_start_in_force) => {
            ("taken", "would be deleted by the change")
        }
        Some(_) => ("expired", "expires under the settings in effect"),
        None if view.at_risk_to().is_some_and(|end| segment.base_offset < end) => {
            ("taken", "may be deleted within a reader's safety margin")
        }
        None if is_past_limit && view.verdict().is_none() => ("expired", "past its limit"),
        None if trim.is_some_and(|trim| is_below(trim.start_after)) => {
            ("expired", "past the floor, read by all")
        }
        None if trim.is_some_and(|trim| is_below(trim.floor_offset)) => {
            ("held", "past the floor, kept until read")
        }
        None if segment.active => ("active", "active segment"),
        None if compaction.is_some_and(|done| is_below(done.cleaned_to)) => {
            ("cleaned", "compacted, with gaps")
        }
        None if compaction.is_some() => ("kept", "not yet compacted"),
        None => ("kept", "kept"),
    }
}

fn percent(place: f64) -> String {
    format!("{place:.3}%")
}

fn drawing(view: &TopicView, timeline: &Timeline<'_>) -> Markup {
    let marks = marks(view, timeline);
    let names: Vec<&str> = marks.iter().map(|(_, _, text)| text.as_str()).collect();
    let label = format!(
        "The log from offset {}. {}",
        view.partition.log_start,
        names.join(", ")
    );
    let baseline = |line: usize| TOP + BAR + LINE * (line + 1);
    // With or without a would-be log start: the slider below must not move under the pointer.
    let height = baseline(view.marks().len() + borders(view).len()) + 8;
    html! {
        svg.timeline role="img" aria-label=(label) height=(height) {
            defs {
                pattern #hatch width="7" height="7" patternUnits="userSpaceOnUse"
                    patternTransform="rotate(45)" {
                    rect width="7" height="7" {} line y2="7" {}
                }
                pattern #gaps width="23" height="7" patternUnits="userSpaceOnUse" {
                    rect width="23" height="7" {} path d="M5 0v7M9 0v7M18 0v7" {}
                }
            }
            g.ticks { (ticks(view, timeline)) }
            g.bars.dense[timeline.bars().count() > 60] { @for (segment, from, to) in timeline.bars() {
                @let (class, words) = legend_entry(view, segment);
                g class=(class) {
                    title { "offsets " (offsets(segment)) ": " (words) }
                    rect x=(percent(from)) width=(percent(to - from)) y=(TOP) height=(BAR) {}
                    @if to - from > 7.0 && view.segments().is_some() {
                        text x=(percent(from.midpoint(to))) y=(TOP + BAR / 2 + 4) {
                            @if view.axis() == Axis::Bytes { (units::about_bytes(segment.size_bytes)) }
                            @else { (age(view, segment)) }
                        }
                    }
                }
            } }
            g.marks {
                @for (line, (place, class, _)) in marks.iter().enumerate() {
                    @let (x, y) = (percent(*place), baseline(line) - 4);
                    @let top = if matches!(*class, "start" | "border") { TOP - 3 } else { TOP + BAR - 16 };
                    line class=(class) x1=(x) x2=(x) y1=(top) y2=(y) {}
                    circle class=(class) cx=(x) cy=(y) r="3.5" {}
                }
                @for (line, (place, class, text)) in marks.iter().enumerate() {
                    @let (dx, anchor) = if *place > 50.0 { (-9, "end") } else { (9, "start") };
                    text class=(class) x=(percent(*place)) y=(baseline(line)) dx=(dx) text-anchor=(anchor) {
                        (text)
                    }
                }
            }
        }
    }
}

/// The offsets at which trim and `read_committed` stop, with their names.
fn borders(view: &TopicView) -> Vec<(i64, String)> {
    let trim = view.topic.trim.as_ref().zip(view.trim());
    let floor = trim.map(|(trim, here)| (here.floor_offset, format!("floor {}", widgets::floor(trim))));
    let open = view
        .partition
        .last_stable_offset
        .map(|offset| (offset, format!("open transaction ({offset})")));
    floor.into_iter().chain(open).collect()
}

/// Place, class and text of each mark, in the order of their lines. Names point inwards and the outer ones
/// are lower, so that few lines cross a name.
fn marks(view: &TopicView, timeline: &Timeline<'_>) -> Vec<(f64, &'static str, String)> {
    let at_risk = view.verdict().map_or(&[][..], |verdict| &verdict.readers_at_risk);
    let mut marks = Vec::new();
    if let Some(projected) = view.projected().filter(|_| !view.shows_deletion()) {
        let (start, bound) = (
            projected.would_be_start,
            if projected.exact { "" } else { " at most" },
        );
        marks.push((
            timeline.place(start),
            "start",
            format!("would start at {start}{bound}"),
        ));
    }
    for (offset, text) in borders(view) {
        marks.push((timeline.place(offset), "border", text));
    }
    let names = widgets::short_names(view.marks().into_iter().map(|(reader, ..)| reader.name.as_str()));
    for (reader, on, offset) in view.marks() {
        // `at_risk` has only the first ten partitions of all readers.
        let is_listed = view
            .verdict()
            .is_some_and(|verdict| verdict.readers.iter().any(|one| one.name == reader.name));
        // Below the log start there may have been only a marker, and so may there be before the log end.
        let loses = on.lost > 0
            || (offset < view.partition.log_start && on.headroom_ms == Some(0))
            || (is_listed
                && on.lag != Some(0)
                && view
                    .projected()
                    .is_some_and(|projected| offset < projected.would_be_start))
            || at_risk
                .iter()
                .any(|one| one.name == reader.name && one.partition == view.partition.partition);
        let name = text::name(&names.shorten(&reader.name));
        marks.push((
            timeline.place(offset),
            if loses { "loses" } else { "reads" },
            format!("{name} ({offset})"),
        ));
    }
    marks.sort_by_key(|(place, ..)| ((place - 50.0).abs() * 1e3) as i64);
    marks
}

fn ticks(view: &TopicView, timeline: &Timeline<'_>) -> Markup {
    let format = match timeline.length() / DAY_MS {
        0 => "%H:%M:%S",
        1..5 => "%-d %b %H:%M",
        5..180 => "%-d %b",
        _ => "%b %Y",
    };
    // Counts are divided evenly where they can be.
    let parts = [5, 4, 6, 3]
        .into_iter()
        .find(|parts| view.axis() != Axis::Time && timeline.length() % parts == 0);
    let parts = parts.unwrap_or(5).min(timeline.length().max(1));
    html! {
        @for part in 0..=parts {
            @let place = part as f64 * 100.0 / parts as f64;
            line x1=(percent(place)) x2=(percent(place)) y1=(TOP - 8) y2=(TOP - 3) {}
            text x=(percent(place)) y="12" {
                @match view.axis() {
                    Axis::Time if part == parts => "now",
                    Axis::Time => (widgets::time_text(timeline.value(place), format)),
                    Axis::Offset if timeline.length() == 0 => (view.partition.log_end),
                    Axis::Offset => (timeline.value(place)),
                    Axis::Bytes => (units::about_bytes(timeline.value(place))),
                }
            }
        }
    }
}

fn offsets(segment: &ObservedSegment) -> String {
    let (first, last) = (segment.base_offset, segment.next_offset.saturating_sub(1));
    match segment.count {
        _ if last < first => format!("from {first}"),
        0 | 1 => format!("{first} to {last}"),
        count => format!("{first} to {last} ({count} segments)"),
    }
}

/// The age of its newest record, which is what `retention.ms` is compared with.
fn age(view: &TopicView, segment: &ObservedSegment) -> String {
    match segment.largest_timestamp {
        _ if segment.size_bytes == 0 => "empty".to_owned(),
        ..0 => "unknown".to_owned(),
        newest if newest > view.now_ms.saturating_add(60_000) => "future".to_owned(),
        newest => units::about_duration_ms(view.now_ms.saturating_sub(newest)),
    }
}

fn expiry(segment: &ObservedSegment) -> Markup {
    html! {
        @match (&segment.deletable, segment.expires_ms) {
            (Some(rule), _) => { "now, by " (rule) },
            (None, Some(at_ms)) => (widgets::time(at_ms, MOMENT)),
            (None, None) => "not by age",
        }
    }
}

fn facts(view: &TopicView) -> Markup {
    let partition = &view.partition;
    let surveyed = view
        .surveyed()
        .and_then(|topic| topic.partition(partition.partition));
    let size_bytes = surveyed.map_or(Some(partition.size_bytes), |surveyed| surveyed.size_bytes);
    let fact = |label: &str, metric: &str, value: String| {
        html! { div { dt { abbr title=(metric) { (label) } } dd { (value) } } }
    };
    html! {
        dl.facts {
            (fact("Log start", "tidemark_log_start_offset", partition.log_start.to_string()))
            (fact("High watermark", "tidemark_high_watermark", partition.high_watermark.to_string()))
            (fact("Size", "tidemark_log_size_bytes", widgets::size(size_bytes)))
            @if let Some(oldest) = view.segments().and_then(<[_]>::first) {
                (fact("Segments", "tidemark_log_segments", partition.segments.to_string()))
                @if view.deletes() { div { dt { "Oldest segment expires" } dd { (expiry(oldest)) } } }
            }
            @if let due_ms @ 0..YEAR_MS = view.topic.next_pass_ms.saturating_sub(view.now_ms) {
                @if !view.is_on_kafka() { div { dt { "Next retention pass" } dd { "in " (units::about_duration_ms(due_ms)) } } }
            }
            (compaction::facts(view))
        }
    }
}

fn table(view: &TopicView, segments: &[ObservedSegment]) -> Markup {
    html! {
        details #segments {
            summary { "List " (plural(view.partition.segments, "segment")) }
            div.scroll tabindex="0" { table {
                thead {
                    tr {
                        th {
                            "Offsets" } th.number { "Size" } th.number { "Age" } th { "Expires (UTC)" } th { "State"
                        }
                    }
                }
                tbody { @for segment in segments {
                    tr {
                        td { (offsets(segment)) } td.number { (units::about_bytes(segment.size_bytes)) }
                        td.number { (age(view, segment)) } td { (expiry(segment)) }
                        td { (legend_entry(view, segment).1) }
                    }
                } }
            } }
        }
    }
}
