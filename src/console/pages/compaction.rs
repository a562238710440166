//! What the picture of a partition cannot show: how far it is compacted, and what holds readers or the cleaner.
use maud::{Markup, html};
use tidemark_core::settings::SettingValues;
use tidemark_core::units;

use super::widgets::{self, MOMENT};
use crate::topic_view::TopicView;

/// The default `transaction.timeout.ms` of producers. A reader that waits for less is no cause for a warning.
const LONG_TRANSACTION_MS: i64 = 60_000;

/// More entries of the list of facts.
pub fn facts(view: &TopicView) -> Markup {
    let threshold = view
        .value("min.cleanable.dirty.ratio")
        .and_then(|ratio| ratio.parse::<f64>().ok());
    html! {
        @if let Some(offset) = view.partition.last_stable_offset {
            div { dt { abbr title="tidemark_last_stable_offset" { "Last stable offset" } } dd { (offset) } }
        }
        @if let Some(compaction) = &view.partition.compaction {
            div {
                dt { abbr title="tidemark_compaction_dirty_ratio" { "Dirty ratio" } }
                dd {
                    (percent(compaction.dirty_ratio()))
                    small {
                        (units::about_bytes(compaction.dirty_bytes))
                        @if let Some(threshold) = threshold { "; cleaned above " (percent(threshold)) }
                    }
                }
            }
            @if let Some(at_ms) = compaction.last_cleaned_ms {
                div { dt { "Last cleaned" } dd { (widgets::time(at_ms, MOMENT)) } }
            }
        }
    }
}

fn percent(ratio: f64) -> String {
    format!("{:.0} %", ratio * 100.0)
}

/// Banners and notes under the picture.
pub fn notes(view: &TopicView) -> Markup {
    let compaction = view.partition.compaction.as_ref();
    html! {
        @if let Some(from) = compaction.and_then(|compaction| compaction.tombstones_kept_from) {
            p.banner.partly {
                strong { "Tombstones are kept for " (slowest(view)) ". " }
                "Those from offset " (from) " on stay past delete.retention.ms until it has read them, or "
                code { "readers.ignored" } " lists it."
            }
        }
        @if let Some(offset) = view.partition.last_stable_offset {
            @if let Some((reader, on)) = view.positions().iter().find(|(_, on)| view.is_at_open_transaction(on)) {
                @let is_long = on.behind_ms.is_some_and(|ms| ms > LONG_TRANSACTION_MS);
                p class=(if is_long { "banner partly" } else { "note" }) {
                    strong { "A transaction is open from offset " (offset) ". " }
                    (widgets::reader_link(&reader.name, view.address()))
                    " has reached it, and with read_committed gets no further until it ends."
                }
            }
        }
        @if view.is_compacted() {
            p.note { "Compaction leaves gaps between offsets, so a lag or a range of offsets is an upper bound of its records." }
        }
    }
}

/// The counted reader that is furthest behind.
fn slowest(view: &TopicView) -> Markup {
    html! {
        @match view.positions().first().filter(|(reader, _)| reader.ignored.is_none()) {
            Some((reader, _)) => (widgets::reader_link(&reader.name, view.address())),
            None => "a reader",
        }
    }
}
