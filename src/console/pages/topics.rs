//! All topics of an engine, by default those whose readers have least headroom first.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::{ObservedTopic, TopicOrder, TopicOverview, TopicOverviews};
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::reason::Reason;
use tidemark_core::settings::{CleanupPolicy, SettingValues};
use tidemark_core::survey::TopicFinding;
use tidemark_core::units;

use super::widgets::{self, plural};
use super::{Page, findings, manifests, max_age, pager, trim};
use crate::address::PageAddress;
use crate::manifests::FolderReading;
use crate::precision::Precision;
use crate::topic_states::UnappliedTopic;

const ORDERS: [(TopicOrder, &str); 4] = [
    (TopicOrder::Headroom, "headroom"),
    (TopicOrder::Lag, "lag"),
    (TopicOrder::Size, "size"),
    (TopicOrder::Name, "name"),
];
/// A pass that is due later than this is not announced: the sandbox runs none by itself.
const YEAR_MS: i64 = 365 * 24 * 3_600_000;

/// The order that an address asks for.
pub(crate) fn order(address: &PageAddress) -> TopicOrder {
    let asked = ORDERS.iter().find(|(_, word)| *word == address.get("sort"));
    asked.map(|(order, _)| *order).unwrap_or_default()
}

/// One page of the list.
pub(crate) fn page(
    list: &TopicOverviews,
    found: Option<&[TopicFinding]>,
    folder: Option<&FolderReading>,
    unapplied: &[UnappliedTopic],
    address: &PageAddress,
    now_ms: i64,
) -> Page {
    let chosen = ORDERS
        .iter()
        .find(|(sort, _)| *sort == order(address))
        .map_or("", |(_, word)| word);
    let sort = |label, word| widgets::sorting(label, word, chosen, address);
    let content = html! {
        h1 { "Topics" }
        (totals(list, address, now_ms))
        (manifests::invalid(folder))
        (manifests::unapplied(unapplied, address))
        (findings::section(found, address))
        div.card {
            (widgets::incomplete(&list.incomplete))
            @if list.total == 0 {
                p { "There is no topic yet: declare one with a Topic manifest." }
            } @else if list.matching == 0 {
                p { "No topic has “" (widgets::name(address.get("q"))) "” in its name." }
            } @else {
                div.scroll tabindex="0" { table {
                    thead { tr {
                        th { (sort("Topic", "name")) } th { "Ready" } th.wide { "Limits" } th.wide { "Segments" }
                        th.number.wide[chosen != "size"] { (sort("Size", "size")) }
                        th.wide[chosen != "lag"] { (sort("Slowest reader", "lag")) }
                        th.number { (sort("Headroom", "headroom")) }
                    } }
                    tbody {
                        @for topic in &list.topics { (row(topic, address)) }
                        @for (name, why) in &list.unavailable {
                            tr {
                                th.name scope="row" { (widgets::name(name)) }
                                td.message colspan="6" { (widgets::sentence(why)) }
                            }
                        }
                    }
                } }
            }
        }
        (pager(list.matching, address))
    };
    Page::new(StatusCode::OK, "Topics", content).following("")
}

fn totals(list: &TopicOverviews, address: &PageAddress, now_ms: i64) -> Markup {
    let first = list.topics.first().map(|first| &first.topic);
    html! {
        p.note {
            (plural(list.total, "topic")) " · " (plural(list.pending, "pending change"))
            @if let Some(topic) = first.filter(|topic| topic.volume.total_bytes > 0) {
                @let used = topic.volume.total_bytes.saturating_sub(topic.volume.free_bytes).max(0);
                " · volume " (used.saturating_mul(100) / topic.volume.total_bytes) " % full"
                @let due_ms = topic.next_pass_ms.saturating_sub(now_ms);
                @if due_ms < YEAR_MS { " · next retention pass in " (units::about_duration_ms(due_ms)) }
            }
        }
        @if let Some(full) = first.filter(|topic| topic.health.reason == Reason::DiskFull) {
            p.banner.bad {
                (widgets::with_code(&full.health.message)) ". "
                a href=(address.page("/disks")) { "The steps for each topic" }
            }
        }
    }
}

fn row(overview: &TopicOverview, address: &PageAddress) -> Markup {
    let topic = &overview.topic;
    let (tone, reason, _) = widgets::ready(topic);
    let partition = topic
        .partitions
        .first()
        .map(|shown| shown.partition)
        .filter(|shown| *shown > 0);
    let link = address.topic(&topic.name, partition.as_ref().map(|partition| partition as _));
    let slowest = topic
        .readers
        .slowest
        .as_ref()
        .map(|slowest| slowest.name.as_str());
    let retention_ms = limit_in_force(topic, RETENTION_MS).and_then(|ms| ms.parse::<i64>().ok());
    let deletes = topic
        .in_force
        .config
        .cleanup_policy()
        .is_none_or(|policy| policy.delete);
    // As in `tidemark topics`, readers at the end have the whole retention.
    let at_the_end_ms =
        retention_ms.filter(|ms| *ms >= 0 && deletes && overview.position.is_some() && slowest.is_none());
    let headroom_ms = topic.readers.least_headroom_ms.or(at_the_end_ms);
    html! {
        tr {
            th.name scope="row" {
                a href=(link) { (widgets::name(&topic.name)) }
                small { (plural(overview.partition_count, "partition")) }
            }
            td {
                @match widgets::blocked_deletion(topic) {
                    None if topic.deletion_due_ms.is_none() => (tone.mark(reason.as_str())),
                    blocked => (widgets::pending_deletion(blocked)),
                }
            }
            td.wide {
                (limits(topic))
                @if topic.in_force.config.is_compacted() { small { "compacted" } }
                (trim::floor_note(topic.trim.as_ref()))
                (max_age::note(topic.max_age.as_ref()))
            }
            td.wide { (strip(overview)) }
            td.number.wide[order(address) != TopicOrder::Size] { (units::about_bytes(overview.size_bytes)) (trim::kept_note(topic.trim.as_ref(), slowest)) }
            td.name.wide[order(address) != TopicOrder::Lag] {
                @match &topic.readers.slowest {
                    Some(slowest) => {
                        (widgets::reader_link(&slowest.name, address))
                        small { "lag " (widgets::lag(Some(slowest.lag), topic.in_force.config.is_compacted())) }
                    },
                    None if overview.position.is_none() && topic.readers.checked > 0 => "position unknown",
                    None if overview.position.is_none() => span.quiet { "none known" },
                    None => span.quiet { "no lag" },
                }
            }
            td.number {
                @if overview.position.is_none() && topic.readers.checked > 0 { "unknown" }
                @else { (Precision::Exact.headroom(headroom_ms, overview.headroom_bytes)) }
                (widgets::gauge(headroom_ms, retention_ms))
            }
        }
    }
}

/// The segments of one partition in small, oldest first, with the reader that has least headroom.
fn strip(overview: &TopicOverview) -> Markup {
    let (topic, bases) = (&overview.topic, &overview.base_offsets);
    let Some(partition) = topic.partitions.first() else {
        return html! {};
    };
    let projected = topic
        .pending
        .as_ref()
        .and_then(|pending| pending.verdict.partitions.first());
    let start = projected.map_or(0, |projected| projected.would_be_start);
    let trim = topic.trim.as_ref().and_then(|trim| trim.partitions.first());
    let held = trim.map_or(0..0, |trim| trim.start_after..trim.floor_offset);
    let label = format!(
        "partition {}: {}",
        partition.partition,
        plural(partition.segments, "segment")
    );
    html! {
        svg.strip role="img" aria-label=(label) width="140" height="22" {
            title { (label) }
            @for (index, base) in bases.iter().enumerate() {
                rect.held[held.contains(base)].taken[*base < start].active[index + 1 == bases.len()]
                    x=(index * 7) width="5" height="15" {}
            }
            @if let Some(position) = overview.position {
                @let index = bases.partition_point(|base| *base <= position).saturating_sub(1);
                path d={ "M" (index * 7 + 2) ".5 17l3 5h-6z" } {}
            }
        }
    }
}

/// A limit of the topic. Under a clamp it is that of the partition which keeps most.
fn limit_in_force<'a>(topic: &'a ObservedTopic, key: &str) -> Option<&'a str> {
    let partitions = topic.in_force.partition_config.iter();
    let clamped = partitions.filter_map(|own| topic.clamped_value(own.partition, key));
    let most = clamped.max_by_key(|value| value.parse::<u64>().unwrap_or(u64::MAX));
    most.or_else(|| topic.in_force.config.value(key))
}

/// `30d → 5d / 2Gi`: the limits in effect, and the pending ones. Without `delete`, neither is in effect.
pub fn limits(topic: &ObservedTopic) -> String {
    let config = &topic.in_force.config;
    let pending = topic.pending.as_ref().map(|pending| &pending.config);
    let limit = |key: &str| widgets::limit(key, limit_in_force(topic, key)?, pending);
    let policy = config.cleanup_policy().unwrap_or(CleanupPolicy::DELETE);
    let keys: &[&str] = if policy.delete {
        &["retention.ms", "retention.bytes"]
    } else {
        &[]
    };
    let by_key = policy.compact.then(|| "by key".to_owned());
    let limits = by_key.into_iter().chain(keys.iter().copied().filter_map(limit));
    limits
        .reduce(|one, other| format!("{one} / {other}"))
        .unwrap_or_else(|| "unlimited".to_owned())
}
