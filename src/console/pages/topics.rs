//! All topics: states, sizes, readers, and the retention that would be enough.
use std::cmp::Reverse;

use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::is_found_by;
use tidemark_core::reason::Reason;
use tidemark_core::survey::{DirectorySurvey, NoSafeValue, ReaderSurvey, ShownHeadroom, TopicSurvey, render};
use tidemark_core::units;

use super::figures::{self, saving};
use super::widgets::{self, plural};
use super::{Page, ROWS, findings, first_row, manifests, max_age, pager, trim};
use crate::address::PageAddress;
use crate::storage_view::StorageView;

/// The first is the default.
const ORDERS: [&str; 6] = ["headroom", "lag", "size", "saving", "trim", "name"];

/// One page of the list.
pub(crate) fn page(view: &StorageView) -> Page {
    let (address, surveyed) = (&view.address, &view.surveyed);
    let order = order(address);
    let topics = selected(view, order);
    let sort = |label, word| widgets::sorting(label, word, order, address);
    let pending = view
        .topics()
        .iter()
        .filter(|topic| is_pending(view, topic))
        .count();
    let content = html! {
        h1 { "Topics" }
        p.note {
            @if surveyed.brokers > 0 { "Kafka cluster " (widgets::name(&surveyed.cluster_id)) " · " (plural(surveyed.brokers, "broker")) " · " }
            (plural(view.topics().len(), "topic"))
            @if pending > 0 { " · " (plural(pending, "pending change")) }
            @if let Some(percent) = surveyed.directories.iter().filter_map(DirectorySurvey::used_percent).max() {
                " · " a href=(address.page("/disks")) { @if surveyed.directories.len() > 1 { "the fullest " } "disk " (percent) " % full" }
            }
        }
        @if let Some(full) = surveyed.survey.full_volume() {
            p.banner.bad { (widgets::with_code(full)) ". " a href=(address.page("/disks")) { "The steps for each topic" } }
        }
        (totals(view))
        (manifests::invalid(view.folder.as_deref()))
        (manifests::unapplied(view))
        (findings::section(view))
        div.card {
            (widgets::incomplete(&view.problems()))
            @if view.topics().is_empty() {
                p { "There is no topic yet: declare one with a Topic manifest." }
            } @else if topics.is_empty() {
                p { "No topic has “" (widgets::name(address.get("q"))) "” in its name." }
            } @else {
                div.scroll tabindex="0" { table #topics {
                    thead { tr {
                        th { (sort("Topic", "name")) } th { "State" } th.wide { "Limits" }
                        th.number.wide[order != "size"] { (sort("Size", "size")) }
                        th.wide[order != "lag"] { (sort("Slowest reader", "lag")) }
                        th.number { (sort("Headroom", "headroom")) }
                        th.number.wide[order != "saving"] { (sort("Advised", "saving")) }
                        th.number.wide[order != "trim"] { (sort("Trim frees", "trim")) }
                    } }
                    tbody { @for topic in topics.iter().skip(first_row(address)).take(ROWS) { (row(view, topic)) } }
                } }
            }
        }
        (pager(topics.len(), address))
        (view.precision.note())
    };
    Page::new(StatusCode::OK, "Topics", content).following("")
}

/// The order that an address asks for. Its column is shown in a narrow window too.
fn order(address: &PageAddress) -> &'static str {
    let asked = ORDERS.into_iter().find(|word| *word == address.get("sort"));
    asked.unwrap_or(ORDERS[0])
}

fn is_pending(view: &StorageView, topic: &TopicSurvey) -> bool {
    let declared = view.declaration(&topic.name);
    topic.deletion_due_ms.is_some()
        || declared.is_some_and(|one| {
            !one.changes.is_empty() || one.deletion.is_some() || one.not_ready == Some(Reason::Clamped)
        })
}

fn selected<'a>(view: &'a StorageView, order: &str) -> Vec<&'a TopicSurvey> {
    let search = view.address.get("q");
    let mut topics = Vec::from_iter(
        view.topics()
            .iter()
            .filter(|topic| search.is_empty() || is_found_by(search, &topic.name)),
    );
    match order {
        "lag" => topics.sort_by_cached_key(|topic| Reverse(topic.counted().map(ReaderSurvey::unread).max())),
        "size" => topics.sort_by_cached_key(|topic| Reverse(topic.size_bytes())),
        "saving" => topics.sort_by_key(|topic| Reverse(advised_saving(topic))),
        "trim" => {
            topics.sort_by_key(|topic| Reverse(topic.trim_advice.and_then(|advice| advice.saving_bytes)))
        }
        "name" => {}
        _ => topics.sort_by_cached_key(|topic| (!is_pending(view, topic), topic.urgency())),
    }
    topics
}

fn totals(view: &StorageView) -> Markup {
    let topics = view.topics();
    let sum = |figure: fn(&TopicSurvey) -> Option<i64>| {
        topics.iter().filter_map(figure).reduce(i64::saturating_add)
    };
    let without_size = topics.iter().filter(|topic| topic.size_bytes().is_none()).count();
    let read = topics
        .iter()
        .filter_map(|topic| Some((topic, closest_reader(topic)?)));
    let limited = read.filter(|(topic, _)| topic.headroom() != ShownHeadroom::Unlimited);
    html! {
        dl #totals .tiles {
            (widgets::tile("Topics", &html! { (topics.len()) }, &html! {
                (topics.iter().filter(|topic| view.is_declared(topic)).count()) " declared"
            }))
            (widgets::tile("Size", &html! { (widgets::size(sum(TopicSurvey::size_bytes).or(topics.is_empty().then_some(0)))) }, &html! {
                @if without_size == 0 { "on all replicas" } @else { "without " (plural(without_size, "topic")) " of unknown size" }
            }))
            @if view.surveyed.survey.incomplete.is_empty() {
                (widgets::tile("Can be freed", &saving(sum(advised_saving)), &html! { "at the advised values" }))
            } @else {
                (widgets::tile("Can be freed", &html! { "unknown" }, &html! { "readers may be missing" }))
            }
            @match limited.min_by_key(|(topic, _)| topic.urgency()) {
                Some((topic, reader)) => (widgets::tile("Closest to a loss", &figures::headroom(topic.headroom(), view.precision), &html! {
                    (widgets::reader_link(&reader.name, &view.address)) " on " (widgets::name(&topic.name))
                })),
                None => (widgets::tile("Closest to a loss", &html! { "–" }, &html! { "no known reader is behind a limit" })),
            }
        }
    }
}

fn row(view: &StorageView, topic: &TopicSurvey) -> Markup {
    let (address, declared) = (&view.address, view.declaration(&topic.name));
    let (partition, order) = (closest_partition(topic), order(address));
    let trim = declared.and_then(|declared| declared.trim.as_ref());
    html! {
        tr {
            th.name scope="row" {
                a href=(address.topic(&topic.name, partition.as_ref().map(|number| number as _))) { (widgets::name(&topic.name)) }
                small { (plural(topic.partitions.len(), "partition")) @if topic.replicas > 1 { " × " (topic.replicas) } }
            }
            td {
                (figures::state(view.state(topic)))
                @if let Some(probation) = declared.and_then(|declared| declared.probation.as_ref()) {
                    small.probation { (figures::probation(probation)) }
                }
            }
            td.wide {
                (limits(topic)) " "
                (figures::changes(declared.map_or(&[], |declared| &declared.changes)))
                (trim::floor_note(trim))
                (max_age::note(declared.and_then(|declared| declared.max_age.as_ref())))
            }
            td.number.wide[order != "size"] {
                (widgets::size(topic.size_bytes()))
                (trim::kept_note(trim, topic.slowest().map(|reader| reader.name.as_str())))
            }
            td.name.wide[order != "lag"] { (slowest(topic, address)) }
            td.number {
                (figures::headroom(topic.headroom(), view.precision))
                @if let ShownHeadroom::Left { ms, .. } = topic.headroom() { (widgets::gauge(ms, topic.limits.and_then(|limits| limits.age_ms))) }
            }
            td.number.wide[order != "saving"] {
                (advised(topic, address))
                @if let Some(bytes @ 1..) = advised_saving(topic) { small { "frees " (saving(Some(bytes))) } }
            }
            td.number.wide[order != "trim"] {
                (saving(topic.trim_advice.and_then(|advice| advice.saving_bytes)))
                @if let Some(advice) = topic.trim_advice.filter(|advice| advice.saving_bytes > Some(0)) {
                    small { "after " (units::show_duration_ms(advice.older_than_ms)) }
                }
            }
        }
    }
}

fn closest_reader(topic: &TopicSurvey) -> Option<&ReaderSurvey> {
    topic.counted().min_by_key(|reader| reader.urgency())
}

/// The partition on which a reader is closest to a loss, unless that is the first, which a page shows anyway.
fn closest_partition(topic: &TopicSurvey) -> Option<i32> {
    let positions = topic.counted().flat_map(|reader| &reader.positions);
    let closest = positions.min_by_key(|on| (on.urgency(), on.partition))?;
    (closest.partition > 0).then_some(closest.partition)
}

pub(super) fn limits(topic: &TopicSurvey) -> String {
    render::limits(topic, "").unwrap_or_else(|| "unknown".to_owned())
}

fn slowest(topic: &TopicSurvey, address: &PageAddress) -> Markup {
    let unplaced = topic.counted().find(|reader| reader.lag().is_none());
    html! {
        @match topic.slowest().or(unplaced) {
            Some(reader) => {
                (widgets::reader_link(&reader.name, address))
                small {
                    "lag " (figures::lag([(topic, reader)]))
                    @if reader.behind_ms().is_some() { " · " (figures::behind(reader.behind_ms(), reader.is_age_bound() || reader.lag().is_none())) }
                }
            },
            None if topic.may_hide_readers() => "unknown",
            None if topic.counted().next().is_some() => span.quiet { "no lag" },
            None => span.quiet { "none known" },
        }
    }
}

/// The advised `retention.ms`, as a link to its verdict.
fn advised(topic: &TopicSurvey, address: &PageAddress) -> Markup {
    html! {
        @match topic.advice {
            Some(advice) => {
                @let value = units::show_duration_ms(advice.retention_ms);
                @let partition = closest_partition(topic).map(|number| number.to_string()).unwrap_or_default();
                a href=(address.topic(&topic.name, Some(&"what-if")).with("retention.ms", &value).with("partition", &partition)) { (value) }
            },
            None => abbr.quiet title=(widgets::plain_sentence(&advice_note(topic))) {
                @match &topic.lowest_safe_ms {
                    _ if topic.looks_like_state().is_some() => "state",
                    Err(NoSafeValue::Unknown(_) | NoSafeValue::IncompleteReaders) => "unknown",
                    _ => "–",
                }
            },
        }
    }
}

/// What the advice allows for, or why there is none.
fn advice_note(topic: &TopicSurvey) -> String {
    match (topic.advice, topic.looks_like_state(), &topic.lowest_safe_ms) {
        (Some(advice), ..) => format!(
            "lets every reader stop for {}",
            units::show_duration_ms(advice.outage_ms)
        ),
        (None, Some(why), _) => format!("nothing is advised: {why}"),
        (None, None, Err(why)) => why.to_string(),
        (None, None, Ok(_)) => "no lower value is known to leave every reader time for an outage".to_owned(),
    }
}

fn advised_saving(topic: &TopicSurvey) -> Option<i64> {
    topic.advice?.saving_bytes
}

/// The figures of the list, at the top of a topic's page.
pub(super) fn tiles(view: &StorageView, topic: &TopicSurvey) -> Markup {
    html! {
        dl #totals .tiles {
            (widgets::tile("Size", &html! { (widgets::size(topic.size_bytes())) }, &html! { "on " (plural(topic.replicas, "replica")) }))
            (widgets::tile("Least headroom", &figures::headroom(topic.headroom(), view.precision), &html! {
                @match closest_reader(topic) {
                    Some(reader) => (widgets::reader_link(&reader.name, &view.address)),
                    None => "no reader is known",
                }
            }))
            (widgets::tile("Advised retention.ms", &advised(topic, &view.address), &widgets::sentence(&advice_note(topic))))
            (widgets::tile("It would free", &saving(advised_saving(topic)), &html! { "in whole segments" }))
        }
    }
}
