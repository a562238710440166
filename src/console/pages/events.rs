//! What happened to topics.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::EngineEvent;

use super::widgets::{self, Tone};
use super::{Page, ROWS};
use crate::address::PageAddress;

/// The newest of these events, which are sorted oldest first.
pub(crate) fn page(events: &[EngineEvent], address: &PageAddress) -> Page {
    let (older, shown) = events.split_at(events.len().saturating_sub(ROWS));
    let topic = address.get("topic");
    let content = html! {
        h1 { "Events" @if !topic.is_empty() { " of " (widgets::name(topic)) } }
        p.note { "Newest first. Up to 10,000 are kept." }
        div.card { (table(shown, Some(address))) }
        @if let Some(oldest) = shown.first().filter(|_| !older.is_empty()) {
            p.pager {
                a rel="next" href=(address.with("before", &oldest.sequence.to_string())) { "Older events" }
            }
        }
    };
    Page::new(StatusCode::OK, "Events", content).following(topic)
}

/// The events, newest first; with an `address`, each links to its topic.
pub fn table(events: &[EngineEvent], address: Option<&PageAddress>) -> Markup {
    html! {
        @if events.is_empty() { p.note { "No events." } } @else {
            div.scroll tabindex="0" { table.events {
                thead {
                    tr {
                        th {
                            "Time (UTC)" } th { "Event" } @if address.is_some() { th { "Topic" } } th { "Message"
                        }
                    }
                }
                tbody { @for event in events.iter().rev() {
                    tr {
                        td.quiet { (widgets::time(event.at_ms, "%-d %b %H:%M:%S")) }
                        td {
                            @if event.kind.is_warning() { (Tone::Bad.mark(event.kind.as_str())) }
                            @else if event.kind.is_success() { (Tone::Good.mark(event.kind.as_str())) }
                            @else { span.mark.plain { (event.kind.as_str()) } }
                        }
                        @if let Some(address) = address {
                            td.name { @if !event.topic.is_empty() {
                                a href=(address.topic(&event.topic, None)) { (widgets::name(&event.topic)) }
                            } }
                        }
                        td.message { (widgets::sentence_about(&event.topic, &event.message)) }
                    }
                } }
            } }
        }
    }
}
