//! One consumer group, or one reader without a group: its position on every partition that it reads.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::survey::{PositionSurvey, ReaderSurvey, TopicSurvey};

use super::widgets::{self, plural};
use super::{Page, ROWS, error_pages, figures, first_row, pager, readers};
use crate::precision::Precision;
use crate::storage_view::StorageView;

/// The page.
pub(crate) fn page(name: &str, view: &StorageView) -> Page {
    let (address, precision) = (&view.address, view.precision);
    let topics = readers::least_headroom_first(view, |_, reader| reader.name == name);
    let Some(&(_, first)) = topics.first() else {
        return error_pages::no_reader(name, &view.problems(), address);
    };
    let rows = Vec::from_iter(
        topics
            .iter()
            .flat_map(|&(topic, reader)| reader.positions.iter().map(move |on| (topic, reader, on))),
    );
    let shown = Vec::from_iter(rows.iter().skip(first_row(address)).take(ROWS));
    let has_notes = shown.iter().any(|(_, reader, on)| !notes(reader, on).is_empty());
    let has_trim = shown.iter().any(|(.., on)| on.kept_bytes.is_some());
    let content = html! {
        div #state {
            div.row {
                h1 { (widgets::name(name)) }
                (figures::risk(rows.iter().map(|&(_, reader, on)| (reader, on))))
            }
            p.note {
                (first.kind.noun())
                @if first.live.is_some() { " · " (widgets::name(&figures::activity(first))) }
            }
        }
        (tiles(&topics, precision))
        section #positions .card {
            h2 { "Positions" }
            (widgets::incomplete(&view.problems()))
            div.scroll tabindex="0" { table {
                thead { tr {
                    th { "Topic" } th.number { "Partition" } (readers::columns())
                    @if has_trim { (readers::kept_column()) }
                    @if has_notes { th { "Note" } }
                } }
                tbody { @for (topic, reader, on) in shown {
                    tr {
                        th.name scope="row" { a href=(address.topic(&topic.name, Some(&on.partition))) { (widgets::name(&topic.name)) } }
                        td.number { (on.partition) }
                        (readers::cells(topic, on, precision))
                        @if has_trim { td.number { (precision.kept(on.kept_bytes)) } }
                        @if has_notes { td.name.quiet { (widgets::with_code(&notes(reader, on).join("; "))) } }
                    }
                } }
            } }
            (pager(rows.len(), address))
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
        (precision.note())
    };
    Page::new(StatusCode::OK, name, content).following("")
}

/// The first of `topics` is that with least headroom.
fn tiles(topics: &[(&TopicSurvey, &ReaderSurvey)], precision: Precision) -> Markup {
    let positions = || topics.iter().flat_map(|(_, reader)| &reader.positions);
    let oldest = positions()
        .filter(|on| on.behind_ms.is_some())
        .max_by_key(|on| on.behind_ms);
    html! {
        dl #totals .tiles {
            (widgets::tile("Topics", &html! { (topics.len()) }, &html! { (plural(positions().count(), "partition")) }))
            (widgets::tile("Lag", &html! { (figures::lag(topics.iter().copied())) }, &html! { "records" }))
            (widgets::tile("Behind by", &html! {
                @match oldest {
                    Some(on) => (figures::behind(on.behind_ms, on.is_age_bound || on.is_assumed())),
                    None if positions().all(|on| on.lag == Some(0)) => "–",
                    None => "unknown",
                }
            }, &html! { "age of its oldest unread record" }))
            @if let Some((topic, reader)) = topics.first() {
                (widgets::tile("Least headroom", &figures::headroom(topic.headroom_of(reader), precision), &html! { "until it may lose a record" }))
            }
            @if let bytes @ Some(_) = readers::kept_bytes(positions()) {
                (widgets::tile("Kept for it", &precision.kept(bytes), &html! { "older than the floor of trim" }))
            }
        }
    }
}

fn notes(reader: &ReaderSurvey, on: &PositionSurvey) -> Vec<String> {
    let ignored = reader.ignored.as_ref().map(|_| figures::activity(reader));
    ignored.into_iter().chain(on.causes()).collect()
}
