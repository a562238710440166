//! Readers: those of all topics by headroom, and those of one partition.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::{ObservedReader, ReaderOverviews, ReaderPosition};
use tidemark_core::settings::SettingValues;
use tidemark_core::units;

use super::widgets::{self, MOMENT, Tone, column};
use super::{Page, ROWS, first_row, pager};
use crate::address::PageAddress;
use crate::precision::Precision;
use crate::topic_view::TopicView;

/// The readers of all topics.
pub(crate) fn page(list: &ReaderOverviews, address: &PageAddress, precision: Precision) -> Page {
    let total = first_row(address).saturating_add(list.readers.len() + list.omitted as usize);
    let has_trim = list.readers.iter().any(|reader| reader.kept_bytes.is_some());
    let content = html! {
        h1 { "Readers" }
        p.note { "Least headroom first: how long a reader may stop before it loses a record." }
        div.card {
            (widgets::incomplete(&list.incomplete))
            @if list.readers.is_empty() && !address.get("q").is_empty() {
                p.note { "No reader or topic has “" (widgets::name(address.get("q"))) "” in its name." }
            } @else if list.readers.is_empty() {
                p.note { "No reader is known." }
            } @else {
                div.scroll tabindex="0" { table {
                    thead { tr {
                        th { "Reader" } th { "Topic" }
                        th.number.wide { abbr title="tidemark_reader_lag_records" { "Lag" } }
                        (column("Headroom", "tidemark_reader_headroom_seconds")) th.number.wide { "On partition" }
                        @if has_trim { (kept_column()) }
                    } }
                    tbody { @for reader in &list.readers {
                        tr {
                            (name(&reader.name, reader.at_risk, lost(reader.already_lost, false), reader.unknown.as_deref(), address))
                            td.name {
                                a href=(address.topic(&reader.topic, Some(&reader.partition))) {
                                    (widgets::name(&reader.topic))
                                }
                            }
                            @if reader.position.is_none() {
                                td.number.wide { "unknown" } td.number { "unknown" } td.wide {}
                            } @else {
                                td.number.wide { @if reader.unknown.is_some() { "≥ " } (reader.lag) }
                                td.number {
                                    @if reader.unknown.is_some() { "unknown" }
                                    @else if !precision.has_headroom(Some(reader.lag), reader.headroom_ms, reader.headroom_bytes) { span.quiet { "–" } }
                                    @else { (precision.headroom(reader.headroom_ms, reader.headroom_bytes)) }
                                }
                                td.number.wide { (reader.partition) }
                            }
                            @if has_trim { td.number { (precision.kept(reader.kept_bytes)) } }
                        }
                    } }
                } }
            }
        }
        (pager(total, address))
        @if !list.readers.is_empty() { (widgets::lag_note()) }
        (precision.note())
    };
    Page::new(StatusCode::OK, "Readers", content).following("")
}

fn lost(records: i64, is_compacted: bool) -> Option<String> {
    (records > 0).then(|| widgets::lost(records, is_compacted.then_some(true)))
}

/// The head of the column of what trim keeps for a reader.
pub(super) fn kept_column() -> Markup {
    column("Kept for it", "tidemark_reader_kept_bytes")
}

fn name(
    name: &str,
    is_at_risk: bool,
    lost: Option<String>,
    unknown: Option<&str>,
    address: &PageAddress,
) -> Markup {
    html! {
        th.name scope="row" {
            (widgets::reader_link(name, address))
            @if is_at_risk { " " (Tone::Bad.mark("at risk")) }
            @if let Some(lost) = lost { " " (Tone::Bad.mark(&lost)) }
            @if let Some(cause) = unknown { small { (widgets::sentence(cause)) } }
        }
    }
}

/// The readers of the partition that is drawn.
pub(crate) fn section(view: &TopicView) -> Markup {
    let positions = view.positions();
    html! {
        section #readers .card {
            h2 { "Readers of partition " (view.partition.partition) }
            (widgets::incomplete(&view.readers.incomplete))
            @if positions.is_empty() { p.note { "No reader is known." } } @else {
                div.scroll tabindex="0" { table {
                    thead { tr {
                        th { "Reader" }
                        (column("Position", "tidemark_reader_committed_offset"))
                        (column("Lag", "tidemark_reader_lag_records"))
                        (column("Behind by", "tidemark_reader_behind_seconds"))
                        (column("Headroom", "tidemark_reader_headroom_seconds"))
                        @if view.topic.trim.is_some() { (kept_column()) }
                        th { "Loses first record (UTC)" } th { "State" }
                    } }
                    tbody { @for (reader, on) in positions.iter().skip(first_row(&view.address)).take(ROWS) {
                        (row(view, reader, on))
                    } }
                } }
                (pager(positions.len(), &view.address))
            }
        }
    }
}

/// `ignored: WHY`, for a reader that does not count.
pub(super) fn ignored(reader: &ObservedReader) -> Option<String> {
    let why = reader.ignored.as_ref()?;
    Some(if why.is_empty() {
        "ignored".to_owned()
    } else {
        format!("ignored: {why}")
    })
}

/// The state of a group, in words. A Kafka cluster is not asked whether the group rebalances.
pub(super) fn group_state(reader: &ObservedReader, precision: Precision) -> Option<String> {
    let members = widgets::plural(reader.members, "member");
    Some(match reader.state.as_deref()? {
        "Empty" => "stopped".to_owned(),
        state if precision == Precision::Exact => format!("{state}, {members}"),
        _ => format!("live, {members}"),
    })
}

/// A cause hides the headroom, unless that is counted from the log start. A Kafka cluster gives a hidden one as 0.
pub(super) fn is_headroom_unknown(on: &ReaderPosition) -> bool {
    let is_from_log_start = on.position.is_none() && on.behind_ms.is_some();
    match on.headroom_ms {
        None => on.position.is_none() || on.unknown.is_some(),
        Some(0) => on.unknown.is_some() && !is_from_log_start,
        Some(_) => false,
    }
}

/// The cells for position, lag, age of the next record and headroom.
pub(super) fn figures(on: &ReaderPosition, precision: Precision, is_compacted: bool) -> Markup {
    html! {
        td.number { (widgets::count(on.position)) }
        td.number { (widgets::lag(on.lag, is_compacted)) }
        td.number { @if let Some(behind) = on.behind_ms { @if on.is_age_bound { "≤ " } (units::about_duration_ms(behind)) } }
        td.number {
            @if is_headroom_unknown(on) { "unknown" }
            @else if !precision.has_headroom(on.lag, on.headroom_ms, on.headroom_bytes) { span.quiet { "–" } }
            @else { (precision.headroom(on.headroom_ms, on.headroom_bytes)) }
        }
    }
}

fn row(view: &TopicView, reader: &ObservedReader, on: &ReaderPosition) -> Markup {
    let precision = view.precision();
    let state = ignored(reader).or_else(|| group_state(reader, precision));
    let state = state.unwrap_or_else(|| reader.kind.noun().to_owned());
    html! {
        tr {
            (name(&reader.name, reader.at_risk, lost(on.already_lost, view.is_compacted()), on.unknown.as_deref(), &view.address))
            (figures(on, precision, view.is_compacted()))
            @if view.topic.trim.is_some() { td.number { (precision.kept(on.kept_bytes)) } }
            td {
                @match on.headroom_ms.filter(|_| !is_headroom_unknown(on) && on.lag != Some(0)) {
                    Some(0) if precision == Precision::Exact => "at the next pass",
                    Some(ms) => {
                        (precision.hedge("not before "))
                        (widgets::time(view.now_ms.saturating_add(ms), MOMENT))
                    },
                    None => "",
                }
            }
            td.quiet {
                (widgets::name(&state))
                @if view.is_at_open_transaction(on) { small.warning { "at an open transaction" } }
            }
        }
    }
}
