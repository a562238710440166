//! Readers: those of all topics by headroom, and those of one partition.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::{ObservedReader, ReaderOverviews, ReaderPosition};
use tidemark_core::units;

use super::figures::{self, MOMENT, Tone, column};
use super::{Page, ROWS, first_row, pager};
use crate::address::PageAddress;
use crate::topic_view::TopicView;

/// The readers of all topics.
pub fn page(list: &ReaderOverviews, address: &PageAddress, is_exact: bool) -> Page {
    let total = first_row(address).saturating_add(list.readers.len() + list.omitted as usize);
    let content = html! {
        h1 { "Readers" }
        p.note { "Least headroom first: how long a reader may stop before it loses a record." }
        div.card {
            (figures::incomplete(&list.incomplete))
            @if list.readers.is_empty() { p.note { "No reader is known." } } @else {
                div.scroll tabindex="0" { table {
                    thead { tr {
                        th { "Reader" } th { "Topic" } (column("Lag", "tidemark_reader_lag_records"))
                        (column("Headroom", "tidemark_reader_headroom_seconds")) th.number { "On partition" }
                    } }
                    tbody { @for reader in &list.readers {
                        tr {
                            (name(&reader.name, reader.at_risk, reader.already_lost))
                            td.name {
                                a href=(address.topic(&reader.topic, Some(&reader.partition))) {
                                    (figures::name(&reader.topic))
                                }
                            }
                            @if reader.position.is_none() {
                                td.number colspan="3" { "position unknown" }
                            } @else {
                                td.number { (reader.lag) }
                                td.number {
                                    (figures::headroom(reader.headroom_ms, reader.headroom_bytes, is_exact))
                                }
                                td.number { (reader.partition) }
                            }
                        }
                    } }
                } }
            }
        }
        (pager(total, address))
        @if !is_exact { (figures::bounds_note()) }
    };
    Page::new(StatusCode::OK, "Readers", content).following("")
}

fn name(name: &str, is_at_risk: bool, lost: i64) -> Markup {
    html! {
        th.name scope="row" {
            (figures::name(name))
            @if is_at_risk { " " (Tone::Bad.mark("at risk")) }
            @if lost > 0 { " " (Tone::Bad.mark(&format!("lost {}", figures::plural(lost, "record")))) }
        }
    }
}

/// The readers of the partition that is drawn.
pub fn section(view: &TopicView) -> Markup {
    let positions = view.positions();
    html! {
        section #readers .card {
            h2 { "Readers of partition " (view.partition.partition) }
            (figures::incomplete(&view.readers.incomplete))
            @if positions.is_empty() { p.note { "No reader is known." } } @else {
                div.scroll tabindex="0" { table {
                    thead { tr {
                        th { "Reader" }
                        (column("Position", "tidemark_reader_committed_offset"))
                        (column("Lag", "tidemark_reader_lag_records"))
                        (column("Behind by", "tidemark_reader_behind_seconds"))
                        (column("Headroom", "tidemark_reader_headroom_seconds"))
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

fn row(view: &TopicView, reader: &ObservedReader, on: &ReaderPosition) -> Markup {
    let state = match (&reader.ignored, &reader.state) {
        (Some(why), _) if why.is_empty() => "ignored".to_owned(),
        (Some(why), _) => format!("ignored: {why}"),
        (None, Some(state)) => format!("{state}, {}", figures::plural(reader.members, "member")),
        (None, None) => reader.kind.noun().to_owned(),
    };
    html! {
        tr {
            (name(&reader.name, reader.at_risk, on.already_lost))
            td.number { (figures::count(on.position)) }
            td.number { (figures::count(on.lag)) }
            td.number { @if let Some(behind) = on.behind_ms { (units::about_duration_ms(behind)) } }
            td.number {
                @if on.position.is_none() { "unknown" }
                @else { (figures::headroom(on.headroom_ms, on.headroom_bytes, view.is_exact)) }
            }
            td {
                @match on.headroom_ms {
                    Some(0) if view.is_exact => "at the next pass",
                    Some(ms) => {
                        @if !view.is_exact { "not before " }
                        (figures::time(view.now_ms.saturating_add(ms), MOMENT))
                    },
                    None => "",
                }
            }
            td.quiet { (figures::name(&state)) }
        }
    }
}
