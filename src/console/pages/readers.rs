//! Readers: those of all topics by headroom, and those of one partition.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::is_found_by;
use tidemark_core::survey::{PositionSurvey, ReaderSurvey, TopicSurvey};

use super::widgets::{self, MOMENT, column};
use super::{Page, ROWS, figures, first_row, pager};
use crate::address::PageAddress;
use crate::precision::Precision;
use crate::storage_view::StorageView;
use crate::topic_view::TopicView;

/// The readers of all topics. Only a search finds those that are ignored.
pub(crate) fn page(view: &StorageView) -> Page {
    let (address, precision, search) = (&view.address, view.precision, view.address.get("q"));
    let readers = least_headroom_first(view, |topic, reader| match search {
        "" => reader.ignored.is_none(),
        _ => is_found_by(search, &reader.name) || is_found_by(search, &topic.name),
    });
    let shown = Vec::from_iter(readers.iter().skip(first_row(address)).take(ROWS));
    let has_trim = shown
        .iter()
        .any(|(_, reader)| kept_bytes(&reader.positions).is_some());
    let content = html! {
        h1 { "Readers" }
        p.note { "Least headroom first: how long a reader may stop before it loses a record." }
        div.card {
            (widgets::incomplete(&view.problems()))
            @if readers.is_empty() && !search.is_empty() {
                p.note { "No reader or topic has “" (widgets::name(search)) "” in its name." }
            } @else if readers.is_empty() {
                p.note { "No reader is known." }
            } @else {
                div.scroll tabindex="0" { table #readers {
                    thead { tr {
                        th { "Reader" } th { "Topic" }
                        th.number.wide { abbr title="tidemark_reader_lag_records" { "Lag" } }
                        (column("Headroom", "tidemark_reader_headroom_seconds")) th.wide { "State" }
                        @if has_trim { (kept_column()) }
                    } }
                    tbody { @for &&(topic, reader) in &shown {
                        @let closest = reader.positions.iter().min_by_key(|on| on.urgency()).map_or(0, |on| on.partition);
                        @let cause = reader.positions.iter().find_map(|on| Some(format!("partition {}: {}", on.partition, on.causes().first()?)));
                        tr {
                            (name(reader, &reader.positions, cause.as_slice(), address))
                            td.name { a href=(address.topic(&topic.name, Some(&closest))) { (widgets::name(&topic.name)) } }
                            td.number.wide { (figures::lag([(topic, reader)])) }
                            td.number { (figures::headroom(topic.headroom_of(reader), precision)) }
                            td.quiet.wide[reader.ignored.is_none()] { (widgets::name(&figures::activity(reader))) }
                            @if has_trim { td.number { (precision.kept(kept_bytes(&reader.positions))) } }
                        }
                    } }
                } }
            }
        }
        (pager(readers.len(), address))
        (precision.note())
    };
    Page::new(StatusCode::OK, "Readers", content).following("")
}

/// The readers that are `wanted`, each with its topic. Those that are ignored come last.
pub(super) fn least_headroom_first(
    view: &StorageView,
    wanted: impl Fn(&TopicSurvey, &ReaderSurvey) -> bool,
) -> Vec<(&TopicSurvey, &ReaderSurvey)> {
    let all = view
        .topics()
        .iter()
        .flat_map(|topic| topic.readers.iter().map(move |reader| (topic, reader)));
    let mut readers = Vec::from_iter(all.filter(|(topic, reader)| wanted(topic, reader)));
    readers.sort_by_cached_key(|(topic, reader)| (reader.ignored.is_some(), topic.urgency_of(reader)));
    readers
}

/// What trim keeps at these positions; `None` without trim.
pub(super) fn kept_bytes<'a>(positions: impl IntoIterator<Item = &'a PositionSurvey>) -> Option<i64> {
    positions
        .into_iter()
        .filter_map(|on| on.kept_bytes)
        .reduce(i64::saturating_add)
}

/// The head of the column of what trim keeps for a reader.
pub(super) fn kept_column() -> Markup {
    column("Kept for it", "tidemark_reader_kept_bytes")
}

fn name(
    reader: &ReaderSurvey,
    positions: &[PositionSurvey],
    causes: &[String],
    address: &PageAddress,
) -> Markup {
    html! {
        th.name scope="row" {
            (widgets::reader_link(&reader.name, address))
            " " (figures::risk(positions.iter().map(|on| (reader, on))))
            @for cause in causes { small { (widgets::with_code(cause)) } }
        }
    }
}

/// The heads of the columns of [`cells`].
pub(super) fn columns() -> Markup {
    html! {
        (column("Position", "tidemark_reader_committed_offset")) (column("Lag", "tidemark_reader_lag_records"))
        (column("Behind by", "tidemark_reader_behind_seconds")) (column("Headroom", "tidemark_reader_headroom_seconds"))
    }
}

/// Position, lag, age of the next record and headroom.
pub(super) fn cells(topic: &TopicSurvey, on: &PositionSurvey, precision: Precision) -> Markup {
    html! {
        td.number { (widgets::count(on.position)) }
        td.number { (widgets::lag(on.lag, topic.compacted)) }
        td.number { (figures::behind(on.behind_ms, on.is_age_bound || on.is_assumed())) }
        td.number { (figures::headroom_on(topic, on, precision)) }
    }
}

/// The readers of the partition that is drawn.
pub(crate) fn section(view: &TopicView, topic: &TopicSurvey) -> Markup {
    let (positions, precision) = (view.positions(), view.precision());
    html! {
        section #readers .card {
            h2 { "Readers of partition " (view.partition.partition) }
            (widgets::incomplete(&view.storage.problems()))
            @if positions.is_empty() { p.note { "No reader is known." } } @else {
                div.scroll tabindex="0" { table {
                    thead { tr {
                        th { "Reader" } (columns())
                        @if view.topic.trim.is_some() { (kept_column()) }
                        th { "Loses first record (UTC)" } th { "State" }
                    } }
                    tbody { @for (reader, on) in positions.iter().skip(first_row(view.address())).take(ROWS) { tr {
                        (name(reader, std::slice::from_ref(on), &on.causes(), view.address()))
                        (cells(topic, on, precision))
                        @if view.topic.trim.is_some() { td.number { (precision.kept(on.kept_bytes)) } }
                        td {
                            @match on.shown_headroom_ms().filter(|_| !on.is_headroom_unknown() && on.lag != Some(0)) {
                                Some(0) if precision == Precision::Exact => "at the next pass",
                                Some(ms) => { (precision.hedge("not before ")) (widgets::time(view.storage.surveyed.survey.at_ms.saturating_add(ms), MOMENT)) },
                                None => "",
                            }
                        }
                        td.quiet {
                            (widgets::name(&figures::activity(reader)))
                            @if view.is_at_open_transaction(on) { small.warning { "at an open transaction" } }
                        }
                    } } }
                } }
                (pager(positions.len(), view.address()))
            }
        }
    }
}
