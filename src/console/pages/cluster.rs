//! The topics of a Kafka cluster: sizes, readers, and the retention that would be enough.
use std::cmp::Reverse;

use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::is_found_by;
use tidemark_core::reason::Progress;
use tidemark_core::storage::inspect::{ClusterSurvey, TopicDeclaration};
use tidemark_core::survey::{NoSafeValue, ReaderSurvey, TopicSurvey};
use tidemark_core::units;

use super::widgets::{self, Tone, plural};
use super::{Page, ROWS, findings, first_row, manifests, max_age, pager, trim};
use crate::address::PageAddress;
use crate::manifests::FolderReading;
use crate::precision::Precision;
use crate::topic_states::UnappliedTopic;

/// The first is the default.
const ORDERS: [&str; 6] = ["headroom", "lag", "size", "saving", "trim", "name"];

/// One page of the list. `flags` is what a command needs to ask the same cluster.
pub(crate) fn page(
    cluster: &ClusterSurvey,
    folder: Option<&FolderReading>,
    unapplied: &[UnappliedTopic],
    address: &PageAddress,
    flags: &str,
) -> Page {
    let survey = &cluster.survey;
    let order = order(address);
    let topics = selected(cluster, address.get("q"), order);
    let sort = |label, word| widgets::sorting(label, word, order, address);
    let content = html! {
        h1 { "Topics" }
        p.note { "Kafka cluster " (widgets::name(&cluster.cluster_id)) " · " (plural(cluster.brokers, "broker")) }
        (totals(cluster, folder, address))
        (manifests::invalid(folder))
        (manifests::unapplied(unapplied, address))
        (findings::section(Some(&survey.findings(flags)), address))
        div.card {
            (widgets::incomplete(&survey.all_problems()))
            @if survey.topics.is_empty() {
                p { "There is no topic yet." }
            } @else if topics.is_empty() {
                p { "No topic has “" (widgets::name(address.get("q"))) "” in its name." }
            } @else {
                div.scroll tabindex="0" { table #topics {
                    thead { tr {
                        th { (sort("Topic", "name")) } th.wide { "State" } th.wide { "Limits" }
                        th.number.wide[order != "size"] { (sort("Size", "size")) }
                        th.wide[order != "lag"] { (sort("Slowest reader", "lag")) }
                        th.number { (sort("Headroom", "headroom")) }
                        th.number.wide[order != "saving"] { (sort("Advised", "saving")) }
                        th.number.wide[order != "trim"] { (sort("Trim frees", "trim")) }
                    } }
                    tbody { @for topic in topics.iter().skip(first_row(address)).take(ROWS) {
                        (row(topic, cluster, folder, address))
                    } }
                } }
            }
        }
        (pager(topics.len(), address))
        (Precision::Bounds.note())
    };
    Page::new(StatusCode::OK, "Topics", content).following("")
}

/// The order that an address asks for. Its column is shown in a narrow window too.
fn order(address: &PageAddress) -> &'static str {
    let asked = ORDERS.into_iter().find(|word| *word == address.get("sort"));
    asked.unwrap_or(ORDERS[0])
}

fn selected<'a>(cluster: &'a ClusterSurvey, search: &str, order: &str) -> Vec<&'a TopicSurvey> {
    let topics = cluster.survey.topics.iter();
    let mut topics: Vec<_> = topics.filter(|topic| is_found_by(search, &topic.name)).collect();
    let is_pending = |topic: &TopicSurvey| {
        let declared = cluster.declared.get(&topic.name);
        topic.deletion_due_ms.is_some()
            || declared.is_some_and(|one| one.pending.is_some() || one.deletion.is_some())
    };
    match order {
        "lag" => topics.sort_by_cached_key(|topic| Reverse(topic.counted().map(ReaderSurvey::unread).max())),
        "size" => topics.sort_by_cached_key(|topic| Reverse(topic.size_bytes())),
        "saving" => topics.sort_by_key(|topic| Reverse(advised_saving(topic))),
        "trim" => {
            topics.sort_by_key(|topic| Reverse(topic.trim_advice.and_then(|advice| advice.saving_bytes)))
        }
        "name" => {}
        _ => topics.sort_by_cached_key(|topic| (!is_pending(topic), topic.urgency())),
    }
    topics
}

fn totals(cluster: &ClusterSurvey, folder: Option<&FolderReading>, address: &PageAddress) -> Markup {
    let topics = &cluster.survey.topics;
    let sum = |figure: fn(&TopicSurvey) -> Option<i64>| {
        topics.iter().filter_map(figure).reduce(i64::saturating_add)
    };
    let is_declared = |topic: &&TopicSurvey| {
        cluster
            .declared
            .get(&topic.name)
            .is_some_and(|one| one.deletion.is_none())
            || folder.is_some_and(|folder| folder.topics.contains_key(&topic.name))
    };
    let without_size = topics.iter().filter(|topic| topic.size_bytes().is_none()).count();
    let readers = topics
        .iter()
        .flat_map(|topic| topic.counted().map(move |reader| (topic, reader)));
    let limited = readers
        .filter(|(_, one)| one.lost() > 0 || one.shown_headroom_ms().is_some() || one.is_headroom_unknown());
    let is_complete = cluster.survey.incomplete.is_empty();
    html! {
        dl #totals .tiles {
            (widgets::tile("Topics", &html! { (topics.len()) }, &html! {
                (topics.iter().filter(is_declared).count()) " declared"
            }))
            (widgets::tile("Size", &html! { (widgets::size(sum(TopicSurvey::size_bytes))) }, &html! {
                @if without_size == 0 { "on all replicas" } @else { "without " (plural(without_size, "topic")) " of unknown size" }
            }))
            @if is_complete {
                (widgets::tile("Read by all", &html! { (saving(sum(advised_saving))) }, &html! { "freed at the advised values" }))
            } @else {
                (widgets::tile("Read by all", &html! { "unknown" }, &html! { "readers may be missing" }))
            }
            @match limited.min_by_key(|(_, reader)| reader.urgency()) {
                Some((topic, reader)) => (widgets::tile("Closest to a loss", &headroom_of(&[reader], reader.shown_headroom_ms(), reader.headroom_bytes()), &html! {
                    (widgets::reader_link(&reader.name, address)) " on " (widgets::name(&topic.name))
                })),
                None => (widgets::tile("Closest to a loss", &html! { "–" }, &html! { "no known reader is behind a limit" })),
            }
        }
    }
}

fn row(
    topic: &TopicSurvey,
    cluster: &ClusterSurvey,
    folder: Option<&FolderReading>,
    address: &PageAddress,
) -> Markup {
    let declared = cluster.declared.get(&topic.name);
    let has_manifest = folder.is_some_and(|folder| folder.topics.contains_key(&topic.name));
    let (partition, order) = (closest_partition(topic), order(address));
    let blocked_deletion = declared.and_then(|declared| declared.deletion);
    let trim = declared.and_then(|declared| declared.trim.as_ref());
    let retention_ms = topic.limits.and_then(|limits| limits.age_ms);
    html! {
        tr {
            th.name scope="row" {
                a href=(address.topic(&topic.name, partition.as_ref().map(|number| number as _))) { (widgets::name(&topic.name)) }
                small { (plural(topic.partitions.len(), "partition")) @if topic.replicas > 1 { " × " (topic.replicas) } }
            }
            td.wide {
                @match declared.and_then(|declared| declared.pending.as_ref()) {
                    _ if blocked_deletion.is_some() || topic.deletion_due_ms.is_some() => (widgets::pending_deletion(blocked_deletion)),
                    Some((reason, _)) if reason.progress() == Progress::Reconciling => (Tone::Partly.mark(reason.as_str())),
                    Some((reason, _)) => (Tone::Bad.mark(reason.as_str())),
                    None if !has_manifest && folder.is_some_and(|folder| folder.invalid.contains(&topic.name)) => (Tone::Bad.mark("invalid manifest")),
                    None if !has_manifest && folder.is_some() && declared.is_some_and(|one| one.owner.is_some()) => (Tone::Partly.mark("manifest is gone")),
                    None if declared.is_some() || has_manifest => span.mark.plain { "declared" },
                    None if topic.managed_by.is_some() => span.mark.plain { "declared elsewhere" },
                    None => span.quiet { "not declared" },
                }
            }
            td.wide {
                (limits(topic, declared))
                @if topic.compacted { small { "compacted" } }
                (trim::floor_note(trim))
                (max_age::note(declared.and_then(|declared| declared.max_age.as_ref())))
            }
            td.number.wide[order != "size"] {
                (widgets::size(topic.size_bytes()))
                (trim::kept_note(trim, topic.slowest().map(|reader| reader.name.as_str())))
            }
            td.name.wide[order != "lag"] { (slowest(topic, address)) }
            td.number {
                (headroom(topic))
                (widgets::gauge(topic.headroom_ms(), retention_ms))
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

/// The partition on which a reader is closest to a loss, unless that is the first, which a page shows anyway.
fn closest_partition(topic: &TopicSurvey) -> Option<i32> {
    let positions = topic.counted().flat_map(|reader| &reader.positions);
    let closest = positions.min_by_key(|on| (on.urgency(), on.partition))?;
    (closest.partition > 0).then_some(closest.partition)
}

/// `30d → 5d / 2Gi`: the limits in effect, and the pending ones.
fn limits(topic: &TopicSurvey, declared: Option<&TopicDeclaration>) -> String {
    let Some(limits) = topic.limits else {
        return "unknown".to_owned();
    };
    let pending = declared.and_then(|declared| Some(&declared.pending.as_ref()?.1));
    let limits = [
        ("retention.ms", limits.age_ms),
        ("retention.bytes", limits.size_bytes),
    ];
    let both = limits
        .into_iter()
        .filter_map(|(key, value)| widgets::limit(key, &value.unwrap_or(-1).to_string(), pending))
        .reduce(|age, size| format!("{age} / {size}"));
    both.unwrap_or_else(|| "unlimited".to_owned())
}

fn slowest(topic: &TopicSurvey, address: &PageAddress) -> Markup {
    let mut counted = topic.counted();
    let first = counted.next();
    let unknown = first
        .into_iter()
        .chain(counted)
        .find(|reader| reader.lag().is_none());
    html! {
        @match (topic.slowest().or(unknown), first) {
            (Some(reader), _) => {
                (widgets::reader_link(&reader.name, address))
                small {
                    "lag " (widgets::lag(reader.lag(), topic.compacted))
                    @if let Some(behind_ms) = reader.behind_ms() { " · " @if reader.is_age_bound() { "≤ " } (units::about_duration_ms(behind_ms)) }
                }
            },
            (None, Some(_)) => span.quiet { "no lag" },
            (None, None) => span.quiet { "none known" },
        }
    }
}

/// The least headroom of the readers of a topic; a loss or an unknown figure comes before it.
fn headroom(topic: &TopicSurvey) -> Markup {
    headroom_of(
        &Vec::from_iter(topic.counted()),
        topic.headroom_ms(),
        topic.headroom_bytes(),
    )
}

fn headroom_of(readers: &[&ReaderSurvey], ms: Option<i64>, bytes: Option<i64>) -> Markup {
    let lost = readers
        .iter()
        .filter(|reader| reader.is_reported())
        .map(|reader| reader.lost())
        .max()
        .unwrap_or(0);
    html! {
        @if lost > 0 { (Tone::Bad.mark(&widgets::lost(lost, Some(readers.iter().any(|reader| reader.is_loss_bound()))))) }
        @else if ms == Some(0) { (Tone::Bad.mark("at risk")) }
        @else if readers.iter().any(|reader| reader.is_headroom_unknown()) { (Tone::Partly.mark("unknown")) }
        @else if ms.is_none() && readers.iter().any(|reader| reader.lag().is_none()) { (Tone::Partly.mark("unknown")) }
        @else if ms.is_none() && bytes.is_none() { span.quiet { "–" } }
        @else { (Precision::Bounds.headroom(ms, bytes.filter(|_| ms.is_none()))) }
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
        (None, None, Ok(_)) => "readers need all that is kept to survive an outage".to_owned(),
    }
}

fn advised_saving(topic: &TopicSurvey) -> Option<i64> {
    topic.advice?.saving_bytes
}

fn saving(bytes: Option<i64>) -> Markup {
    html! {
        @match bytes {
            Some(bytes @ 1..) => { "≥ " (units::about_bytes(bytes)) },
            _ => span.quiet { "–" },
        }
    }
}

/// The figures of the list, at the top of a topic's page.
pub(crate) fn tiles(topic: &TopicSurvey, address: &PageAddress) -> Markup {
    html! {
        dl #totals .tiles {
            (widgets::tile("Size", &html! { (widgets::size(topic.size_bytes())) }, &html! {
                "on " (plural(topic.replicas, "replica"))
            }))
            (widgets::tile("Least headroom", &headroom(topic), &html! {
                @match topic.counted().min_by_key(|reader| reader.urgency()) {
                    Some(reader) => (widgets::reader_link(&reader.name, address)),
                    None => "no reader is known",
                }
            }))
            (widgets::tile("Advised retention.ms", &advised(topic, address), &widgets::sentence(&advice_note(topic))))
            (widgets::tile("It would free", &saving(advised_saving(topic)), &html! { "in whole segments" }))
        }
    }
}
