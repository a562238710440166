//! The topics of a Kafka cluster: sizes, readers, and the retention that would be enough.
use std::cmp::Reverse;

use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::reason::Progress;
use tidemark_core::survey::{NoSafeValue, ReaderSurvey, Survey, TopicSurvey};
use tidemark_core::units;
use tidemark_operator::backend::inspect::{ClusterSurvey, TopicDeclaration};

use super::figures::{self, Tone, column, plural};
use super::{Page, ROWS, first_row, manifests, max_age, pager, trim};
use crate::address::PageAddress;
use crate::manifests::FolderReading;

/// The first is the default.
const ORDERS: [&str; 5] = ["headroom", "lag", "size", "saving", "name"];
/// The findings that are listed.
const MAX_FINDINGS: usize = 5;
const DAY_MS: i64 = 86_400_000;

/// One page of the list.
pub fn page(cluster: &ClusterSurvey, folder: Option<&FolderReading>, address: &PageAddress) -> Page {
    let survey = &cluster.survey;
    let order = ORDERS
        .into_iter()
        .find(|word| *word == address.get("sort"))
        .unwrap_or(ORDERS[0]);
    let topics = selected(cluster, address.get("q"), order);
    let content = html! {
        div.row.spread {
            div {
                h1 { "Topics" }
                p.note {
                    "Kafka cluster " (figures::name(&cluster.cluster_id)) " · " (plural(cluster.brokers, "broker"))
                }
            }
            nav.choice aria-label="Order" {
                span { "Sort by" }
                @for word in ORDERS {
                    (figures::choice(&address.with("sort", word).with("page", ""), word, word == order))
                }
            }
        }
        (totals(cluster, folder, address))
        (manifests::invalid(folder))
        div.card {
            (figures::incomplete(&survey.all_problems()))
            @if survey.topics.is_empty() {
                p { "There is no topic yet." }
            } @else if topics.is_empty() {
                p { "No topic has “" (figures::name(address.get("q"))) "” in its name." }
            } @else {
                div.scroll tabindex="0" { table #topics {
                    thead { tr {
                        th { "Topic" } th { "State" } th { "Limits" } (column("Size", "tidemark_topic_size_bytes"))
                        th { "Slowest reader" } (column("Headroom", "tidemark_reader_headroom_seconds"))
                        (column("Lowest safe", "tidemark_lowest_safe_retention_seconds")) th.number { "Would free" }
                    } }
                    tbody { @for topic in topics.iter().skip(first_row(address)).take(ROWS) {
                        (row(topic, cluster, folder, address))
                    } }
                } }
            }
        }
        (pager(topics.len(), address))
        @if address.get("q").is_empty() { (findings(survey, address)) }
        (figures::bounds_note())
    };
    Page::new(StatusCode::OK, "Topics", content).following("")
}

fn selected<'a>(cluster: &'a ClusterSurvey, search: &str, order: &str) -> Vec<&'a TopicSurvey> {
    let search = search.to_ascii_lowercase();
    let topics = cluster.survey.topics.iter();
    let mut topics: Vec<_> = topics
        .filter(|topic| topic.name.to_ascii_lowercase().contains(&search))
        .collect();
    let is_pending = |topic: &TopicSurvey| {
        cluster
            .declared
            .get(&topic.name)
            .is_some_and(|one| one.pending.is_some())
    };
    match order {
        "lag" => topics.sort_by_cached_key(|topic| Reverse(topic.counted().map(ReaderSurvey::unread).max())),
        "size" => topics.sort_by_cached_key(|topic| Reverse(topic.size_bytes())),
        "saving" => topics.sort_by_key(|topic| Reverse(topic.saving_bytes)),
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
        cluster.declared.contains_key(&topic.name)
            || folder.is_some_and(|folder| folder.topics.contains_key(&topic.name))
    };
    let without_size = topics.iter().filter(|topic| topic.size_bytes().is_none()).count();
    let readers = topics
        .iter()
        .flat_map(|topic| topic.counted().map(move |reader| (topic, reader)));
    let limited =
        readers.filter(|(_, one)| one.lost() > 0 || one.headroom_ms().is_some() || one.is_headroom_unknown());
    let is_complete = cluster.survey.incomplete.is_empty();
    html! {
        dl #totals .tiles {
            (figures::tile("Topics", &html! { (topics.len()) }, &html! {
                (topics.iter().filter(is_declared).count()) " declared"
            }))
            (figures::tile("Size", &html! { (figures::size(sum(TopicSurvey::size_bytes))) }, &html! {
                @if without_size == 0 { "on all replicas" } @else { "without " (plural(without_size, "topic")) " of unknown size" }
            }))
            @if is_complete {
                (figures::tile("Read by all", &html! { (saving(sum(|topic| topic.saving_bytes))) }, &html! {
                    "freed at the lowest safe values"
                }))
            } @else {
                (figures::tile("Read by all", &html! { "unknown" }, &html! { "readers may be missing" }))
            }
            @match limited.min_by_key(|(_, reader)| reader.urgency()) {
                Some((topic, reader)) => (figures::tile("Closest to a loss", &headroom(std::iter::once(reader)), &html! {
                    (figures::reader_link(&reader.name, address)) " on " (figures::name(&topic.name))
                })),
                None => (figures::tile("Closest to a loss", &html! { "–" }, &html! { "no known reader is behind a limit" })),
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
    let partition = closest_partition(topic);
    let trim = declared.and_then(|declared| declared.trim.as_ref());
    let retention_ms = topic.limits.and_then(|limits| limits.age_ms);
    html! {
        tr {
            th.name scope="row" {
                a href=(address.topic(&topic.name, partition.as_ref().map(|number| number as _))) { (figures::name(&topic.name)) }
                small { (plural(topic.partitions.len(), "partition")) @if topic.replicas > 1 { " × " (topic.replicas) } }
            }
            td {
                @match declared.and_then(|declared| declared.pending.as_ref()) {
                    Some((reason, _)) if reason.progress() == Progress::Reconciling => (Tone::Partly.mark(reason.as_str())),
                    Some((reason, _)) => (Tone::Bad.mark(reason.as_str())),
                    None if declared.is_some() || has_manifest => span.mark.plain { "declared" },
                    None if folder.is_some_and(|folder| folder.invalid.contains(&topic.name)) => (Tone::Bad.mark("invalid manifest")),
                    None => span.quiet { "not declared" },
                }
            }
            td {
                (limits(topic, declared))
                @if topic.compacted { small { "compacted" } }
                (trim::floor_note(trim))
                (max_age::note(declared.and_then(|declared| declared.max_age.as_ref())))
            }
            td.number { (figures::size(topic.size_bytes())) (trim::kept_note(trim)) }
            td.name { (slowest(topic, address)) }
            td.number {
                (headroom(topic.counted()))
                (figures::gauge(topic.headroom_ms(), retention_ms))
            }
            td.number {
                (lowest_safe(topic, address))
                @if let Some(ms) = topic.lowering_ms().filter(|ms| *ms > DAY_MS && ms % DAY_MS != 0) {
                    small { (units::about_duration_ms(ms)) }
                }
            }
            td.number { (saving(topic.saving_bytes)) }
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
    let pending = declared.and_then(|declared| declared.pending.as_ref());
    let limit = |(key, value): (&str, Option<i64>)| {
        let effective = value.unwrap_or(-1).to_string();
        let shown = figures::setting(key, &effective);
        match pending
            .and_then(|(_, config)| config.get(key))
            .filter(|pending| **pending != effective)
        {
            Some(pending) => Some(format!("{shown} → {}", figures::setting(key, pending))),
            None => value.map(|_| shown),
        }
    };
    let limits = [
        ("retention.ms", limits.age_ms),
        ("retention.bytes", limits.size_bytes),
    ];
    let both = limits
        .into_iter()
        .filter_map(limit)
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
                (figures::reader_link(&reader.name, address))
                small {
                    "lag " (figures::lag(reader.lag(), topic.compacted))
                    @if let Some(behind_ms) = reader.behind_ms() { " · " (units::about_duration_ms(behind_ms)) }
                }
            },
            (None, Some(_)) => span.quiet { "no lag" },
            (None, None) => span.quiet { "none known" },
        }
    }
}

/// The least headroom of these readers; a loss or an unknown figure comes before it.
fn headroom<'a>(readers: impl Iterator<Item = &'a ReaderSurvey>) -> Markup {
    let readers: Vec<_> = readers.collect();
    let lost = readers.iter().map(|reader| reader.lost()).max().unwrap_or(0);
    let ms = readers.iter().filter_map(|reader| reader.headroom_ms()).min();
    let bytes = readers.iter().filter_map(|reader| reader.headroom_bytes()).min();
    html! {
        @if lost > 0 { (Tone::Bad.mark(&format!("lost {}", plural(lost, "record")))) }
        @else if ms == Some(0) { (Tone::Bad.mark("at risk")) }
        @else if readers.iter().any(|reader| reader.is_headroom_unknown()) { (Tone::Partly.mark("unknown")) }
        @else if ms.is_none() && bytes.is_none() { span.quiet { "–" } }
        @else { (figures::headroom(ms, bytes.filter(|_| ms.is_none()), false)) }
    }
}

/// The lowest safe `retention.ms`, as a link to its verdict.
fn lowest_safe(topic: &TopicSurvey, address: &PageAddress) -> Markup {
    html! {
        @match (&topic.lowest_safe_ms, topic.lowering_ms()) {
            (_, Some(lowest_ms)) => {
                @let value = units::show_duration_ms(lowest_ms);
                @let partition = closest_partition(topic).map(|number| number.to_string()).unwrap_or_default();
                a href=(address.topic(&topic.name, Some(&"what-if")).with("retention.ms", &value).with("partition", &partition)) { (value) }
            },
            (Ok(_), None) => span.quiet { "no lower" },
            (Err(why @ (NoSafeValue::Unknown(_) | NoSafeValue::IncompleteReaders)), _) => {
                abbr.quiet title=(figures::sentence(&why.to_string())) { "unknown" }
            },
            (Err(why), _) => abbr.quiet title=(figures::sentence(&why.to_string())) { "–" },
        }
    }
}

fn saving(bytes: Option<i64>) -> Markup {
    html! {
        @match bytes {
            Some(bytes @ 1..) => { "≈ " (units::about_bytes(bytes)) },
            _ => span.quiet { "–" },
        }
    }
}

/// The figures of the list, at the top of a topic's page.
pub fn tiles(topic: &TopicSurvey, address: &PageAddress) -> Markup {
    let why = match (&topic.lowest_safe_ms, topic.lowering_ms()) {
        (Err(why), _) => figures::sentence(&why.to_string()),
        (Ok(_), None) => "readers need all that is kept".to_owned(),
        (Ok(_), Some(_)) => "add the longest outage of a reader".to_owned(),
    };
    html! {
        dl #totals .tiles {
            (figures::tile("Size", &html! { (figures::size(topic.size_bytes())) }, &html! {
                "on " (plural(topic.replicas, "replica"))
            }))
            (figures::tile("Least headroom", &headroom(topic.counted()), &html! {
                @match topic.counted().min_by_key(|reader| reader.urgency()) {
                    Some(reader) => (figures::reader_link(&reader.name, address)),
                    None => "no reader is known",
                }
            }))
            (figures::tile("Lowest safe retention.ms", &lowest_safe(topic, address), &html! { (why) }))
            (figures::tile("It would free", &saving(topic.saving_bytes), &html! { "estimated, in whole segments" }))
        }
    }
}

fn findings(survey: &Survey, address: &PageAddress) -> Markup {
    let findings = survey.findings("--kafka HOST:PORT");
    html! {
        @if !findings.is_empty() {
            section #findings .card {
                h2 { "Findings" }
                ul.findings { @for finding in findings.iter().take(MAX_FINDINGS) {
                    li {
                        p {
                            a href=(address.topic(&finding.topic, None)) { (figures::name(&finding.topic)) }
                            ": " (figures::sentence(&finding.message))
                        }
                        small { "Next: " (figures::sentence(&finding.next_step)) }
                    }
                } }
                @if findings.len() > MAX_FINDINGS {
                    p.note {
                        "and " (findings.len() - MAX_FINDINGS) " more; " code { "tidemark topics -o json" } " has all."
                    }
                }
            }
        }
    }
}
