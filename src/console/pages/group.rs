//! One consumer group, or one reader without a group: its position on every partition that it reads.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::{ObservedReader, ReaderPosition};
use tidemark_core::storage::inspect::ReaderTopics;
use tidemark_core::units;

use super::widgets::{self, Tone, column, plural};
use super::{Page, ROWS, error_pages, first_row, pager, readers};
use crate::address::PageAddress;
use crate::precision::Precision;

/// The page.
pub(crate) fn page(name: &str, found: &ReaderTopics, address: &PageAddress, precision: Precision) -> Page {
    let Some((_, first)) = found.topics.first() else {
        return error_pages::no_reader(name, &found.incomplete, address);
    };
    let rows: Vec<(&String, &ObservedReader, &ReaderPosition)> = found
        .topics
        .iter()
        .flat_map(|(topic, reader)| reader.positions.iter().map(move |on| (topic, reader, on)))
        .collect();
    let positions = || rows.iter().map(|(.., on)| *on);
    let lost = positions().map(|on| on.already_lost).fold(0, i64::saturating_add);
    let has_notes = rows.iter().any(|(_, reader, on)| !note(reader, on).0.is_empty());
    let has_trim = positions().any(|on| on.kept_bytes.is_some());
    let content = html! {
        div #state {
            div.row {
                h1 { (widgets::name(name)) }
                @if lost > 0 { (Tone::Bad.mark(&widgets::lost(lost, None))) }
                @else if found.topics.iter().any(|(_, reader)| reader.at_risk) { (Tone::Bad.mark("at risk")) }
            }
            p.note {
                (first.kind.noun())
                @if let Some(state) = readers::group_state(first, precision) { " · " (widgets::name(&state)) }
            }
        }
        (tiles(found, &positions().collect::<Vec<_>>(), precision))
        section #positions .card {
            h2 { "Positions" }
            (widgets::incomplete(&found.incomplete))
            div.scroll tabindex="0" { table {
                thead { tr {
                    th { "Topic" } th.number { "Partition" } (column("Position", "tidemark_reader_committed_offset"))
                    (column("Lag", "tidemark_reader_lag_records")) (column("Behind by", "tidemark_reader_behind_seconds"))
                    (column("Headroom", "tidemark_reader_headroom_seconds"))
                    @if has_trim { (readers::kept_column()) }
                    @if has_notes { th { "Note" } }
                } }
                tbody { @for (topic, reader, on) in rows.iter().skip(first_row(address)).take(ROWS) {
                    tr {
                        th.name scope="row" { a href=(address.topic(topic, Some(&on.partition))) { (widgets::name(topic)) } }
                        td.number { (on.partition) }
                        (readers::figures(on, precision, false))
                        @if has_trim { td.number { (precision.kept(on.kept_bytes)) } }
                        @if has_notes { td.name { (note(reader, on)) } }
                    }
                } }
            } }
            (pager(rows.len(), address))
            @if found.omitted > 0 {
                p.note { "The figures leave out " (plural(found.omitted, "topic")) " with more headroom." }
            }
        }
        @if !first.clients.is_empty() {
            section #members .card {
                h2 { "Members" }
                ul.findings { @for client in &first.clients { li { (widgets::name(client)) } } }
                @if let more @ 1.. = (first.members as usize).saturating_sub(first.clients.len()) {
                    p.note { "and " (more) " more" }
                }
            }
        }
        (widgets::lag_note())
        (precision.note())
    };
    Page::new(StatusCode::OK, name, content).following("")
}

fn tiles(found: &ReaderTopics, positions: &[&ReaderPosition], precision: Precision) -> Markup {
    let each = || positions.iter().copied();
    let lag = each().filter_map(|on| on.lag).reduce(i64::saturating_add);
    let without_lag = each().filter(|on| on.lag.is_none()).count();
    let behind_ms = each().filter_map(|on| on.behind_ms).max();
    let headroom_ms = each().filter_map(|on| on.headroom_ms).min();
    let headroom_bytes = each().filter_map(|on| on.headroom_bytes).min();
    let kept_bytes = each().filter_map(|on| on.kept_bytes).reduce(i64::saturating_add);
    html! {
        dl #totals .tiles {
            (widgets::tile("Topics", &html! { (found.topics.len() + found.omitted) }, &html! {
                (plural(positions.len(), "partition"))
            }))
            (widgets::tile("Lag", &html! { (widgets::count(lag)) }, &html! {
                @if without_lag == 0 { "records" } @else { "records; unknown on " (plural(without_lag, "partition")) }
            }))
            (widgets::tile("Behind by", &html! {
                @match behind_ms {
                    Some(ms) => (units::about_duration_ms(ms)),
                    None if lag == Some(0) && without_lag == 0 => "–",
                    None => "unknown",
                }
            }, &html! { "age of its oldest unread record" }))
            (widgets::tile("Least headroom", &html! {
                @if each().any(readers::is_headroom_unknown) { "unknown" }
                @else if !precision.has_headroom(lag, headroom_ms, headroom_bytes) && without_lag == 0 { "–" }
                @else { (precision.headroom(headroom_ms, headroom_bytes.filter(|_| headroom_ms.is_none()))) }
            }, &html! { "until it may lose a record" }))
            @if kept_bytes.is_some() {
                (widgets::tile("Kept for it", &precision.kept(kept_bytes), &html! { "older than the floor of trim" }))
            }
        }
    }
}

fn note(reader: &ObservedReader, on: &ReaderPosition) -> Markup {
    html! {
        @if on.already_lost > 0 { (Tone::Bad.mark(&widgets::lost(on.already_lost, None))) " " }
        @if let Some(ignored) = readers::ignored(reader) { span.quiet { (widgets::name(&ignored)) } " " }
        @if let Some(cause) = &on.unknown { span.quiet { (widgets::sentence(cause)) } }
    }
}
