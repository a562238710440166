//! `spec.trim`: floor, ceiling, and for whom older records are kept.
use maud::{Markup, html};
use tidemark_core::contract::{ObservedTopic, ObservedTrim};
use tidemark_core::reason::Reason;
use tidemark_core::settings::SettingValues;

use super::widgets::{self, MOMENT, SHORT_NAME, Tone, column, plural};
use crate::address::PageAddress;
use crate::precision::Precision;
use crate::topic_view::TopicView;

/// The readers that the card lists; the table of a partition's readers has all.
const MAX_READERS: usize = 5;

/// The card, on a topic that declares trim.
pub(crate) fn section(view: &TopicView) -> Markup {
    let Some(trim) = &view.topic.trim else {
        return html! {};
    };
    let limit = |key: &str| widgets::limit(key, view.value(key)?);
    let (age, size) = (limit("retention.ms"), limit("retention.bytes"));
    let floor = widgets::floor(trim);
    html! {
        section #trim .card {
            div.row { h2 { "Trim" } (mark(trim)) }
            p.sentence { (widgets::explained(&view.topic.name, &trim.message, trim.reason, view.address())) }
            dl.zones {
                div.expired {
                    dt { "Ceiling" }
                    dd {
                        strong { (age.as_deref().or(size.as_deref()).unwrap_or("none")) }
                        small {
                            @match (&age, &size) {
                                (Some(_), Some(size)) => { "or " (size) " a partition; beyond it, unread records go too" },
                                (Some(_), None) => "older records go, read or not",
                                (None, Some(_)) => "a partition; beyond it, unread records go too",
                                (None, None) => "unread records stay until the disk is full",
                            }
                        }
                    }
                }
                div.held {
                    dt { abbr title="tidemark_reader_kept_bytes" { "Kept in between" } }
                    dd {
                        strong { (kept_amount(trim, trim.kept_bytes)) }
                        small { "until every reader has read it" @if !trim.exact { "; of one replica" } }
                    }
                }
                div.kept {
                    dt { "Floor" }
                    dd { strong { (floor) } small { "younger records are never trimmed" } }
                }
            }
            (readers(trim, view.address()))
            @if let Some(until_ms) = trim.waiting_until_ms.filter(|until_ms| *until_ms > view.now_ms) {
                p.note {
                    "Nothing is trimmed before " (widgets::time(until_ms, MOMENT))
                    " UTC: after a start or an edit, trim waits for one headroom."
                }
            }
        }
    }
}

fn kept_amount(trim: &ObservedTrim, bytes: i64) -> Markup {
    match trim.sizes_unknown {
        true => html! { (trim.amount(bytes)) },
        false if trim.exact => Precision::Exact.kept(Some(bytes)),
        false => Precision::Bounds.kept(Some(bytes)),
    }
}

/// The reason of `TrimActive`.
fn mark(trim: &ObservedTrim) -> Markup {
    let tone = match trim.reason {
        Reason::Trimming => Tone::Good,
        Reason::NotAuthorized => Tone::Bad,
        _ => Tone::Partly,
    };
    tone.mark(trim.reason.as_str())
}

/// Shows the readers for which trim keeps anything.
fn readers(trim: &ObservedTrim, address: &PageAddress) -> Markup {
    let keeping: Vec<_> = trim.readers.iter().filter(|reader| reader.bytes > 0).collect();
    let all = trim
        .slowest()
        .map_or(1, |slowest| slowest.bytes)
        .max(trim.kept_bytes);
    html! {
        @if !keeping.is_empty() {
            div.scroll tabindex="0" { table.shares {
                thead { tr { th { "Kept for" } td {} (column("On all partitions", "tidemark_reader_kept_bytes")) } }
                tbody { @for reader in keeping.iter().take(MAX_READERS) {
                    tr {
                        th.name scope="row" { (widgets::reader_link(&reader.name, address)) }
                        td.share { (widgets::share(reader.bytes, all)) }
                        td.number { (kept_amount(trim, reader.bytes)) }
                    }
                } }
            } }
            @if keeping.len() > 1 {
                p.note {
                    @if keeping.len() > MAX_READERS { "And " (plural(keeping.len() - MAX_READERS, "other reader")) ". " }
                    "Readers keep the same records, so their bytes do not add up."
                }
            }
        }
    }
}

/// The floor, under the limits of a topic in a list.
pub(crate) fn floor_note(trim: Option<&ObservedTrim>) -> Markup {
    html! {
        @if let Some(trim) = trim {
            small {
                "floor " (widgets::floor(trim))
                @if !trim.is_active() { " · " span.warning { (trim.reason) } }
            }
        }
    }
}

/// What is kept and for whom, under the size of a topic in a list. A long name that the row has already as that of the
/// `slowest` reader is not repeated.
pub(crate) fn kept_note(trim: Option<&ObservedTrim>, slowest: Option<&str>) -> Markup {
    html! {
        @if let Some((trim, kept)) = trim.and_then(|trim| Some((trim, trim.slowest()?))) {
            small.warning { (kept_amount(trim, kept.bytes)) " kept " }
            small.name {
                @if !trim.exact { "per replica, " } "for "
                @if slowest == Some(&kept.name) && kept.name.chars().count() > SHORT_NAME { "the slowest reader" }
                @else { (widgets::name(&kept.name)) }
            }
        }
    }
}

/// The floor, in the heading of a topic.
pub(crate) fn heading_note(topic: &ObservedTopic) -> Markup {
    html! { @if let Some(trim) = &topic.trim { " · trimmed after " (widgets::floor(trim)) " once read" } }
}
