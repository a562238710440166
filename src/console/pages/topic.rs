//! One topic: the segments of a partition, what a change would do, readers, settings and events.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::{EngineEvent, ObservedTopic, ValueSource};
use tidemark_core::keys;
use tidemark_core::settings::SettingValues;
use tidemark_operator::preview;
use tidemark_operator::resource::desired;
use tidemark_operator::resource::topic::Topic;

use super::widgets::{self, MOMENT, Tone};
use super::{Page, cluster, events, max_age, partitions, picture, readers, topics, trim, verdict, what_if};
use crate::manifests::FolderReading;
use crate::topic_view::{Backend, TopicView};

/// Settings that are shown also where they have their default.
const ALWAYS_SHOWN: [&str; 4] = ["retention.ms", "retention.bytes", "segment.ms", "segment.bytes"];

/// The page; `sandbox` are the controls under the picture.
pub(crate) fn page(
    view: &TopicView,
    history: Option<&[EngineEvent]>,
    folder: Option<&FolderReading>,
    sandbox: Option<&Markup>,
) -> Page {
    let name = &view.topic.name;
    let content = html! {
        (heading(view, folder.and_then(|folder| folder.topics.get(name))))
        @if let Some(survey) = view.surveyed() { (cluster::tiles(survey, &view.address)) }
        (picture::section(view))
        @if let Some(controls) = sandbox { (controls) }
        @if view.topic.trim.is_some() || view.topic.max_age.is_some() {
            div #promises .columns { (trim::section(view)) (max_age::section(view)) }
        }
        (what_if::section(view))
        (readers::section(view))
        @if let Some(survey) = view.surveyed() { (partitions::section(view, survey)) }
        div #configuration .columns { (settings(view)) @if let Backend::Engine(_) = view.backend { (access(&view.topic)) } }
        @if let Some(history) = history { section #events .card {
            div.row.spread {
                h2 { "Events" }
                a href=(view.address.page("/events").with("topic", name)) { "All events of this topic" }
            }
            (events::table(history, None))
        } }
    };
    Page::new(StatusCode::OK, name, content).following(name)
}

/// The parts that depend on the what-if question.
pub(crate) fn fragment(view: &TopicView) -> Markup {
    html! { (picture::section(view)) (what_if::section(view)) }
}

fn heading(view: &TopicView, manifest: Option<&(String, Topic)>) -> Markup {
    let topic = &view.topic;
    let (tone, reason, message) = widgets::ready(topic);
    let is_deleted = topic.deletion_due_ms.is_some() || widgets::blocked_deletion(topic).is_some();
    // Nothing is applied to such a topic, so it has no condition.
    let is_only_observed = view.cluster().is_some() && topic.owner.is_none() && !is_deleted;
    let is_watched = view
        .cluster()
        .is_some_and(|cluster| cluster.declared.contains_key(&topic.name));
    html! {
        div #state {
            div.row {
                h1 { (widgets::name(&topic.name)) }
                @if is_deleted { (widgets::pending_deletion(None)) }
                @else if !is_only_observed { (tone.mark(reason.as_str())) }
                @else if manifest.is_some() || is_watched { span.mark.plain { "declared" } }
            }
            p.note {
                (widgets::plural(topic.partition_count(), "partition"))
                " · retention " (topics::limits(topic)) (trim::heading_note(topic)) " · "
                @match &topic.owner {
                    Some(owner) => {
                        "Topic " (widgets::name(&owner.namespace)) "/" (widgets::name(&owner.name))
                    },
                    None if topic.deletion_due_ms.is_some() => "its Topic is deleted",
                    None if is_only_observed => @match manifest {
                        Some((file, _)) => code { (widgets::name(file)) },
                        None if view.has_manifest => a href=(view.address.page("/")) { "its manifest is invalid" },
                        None if is_watched => "declared by a KafkaTopic",
                        None => @match view.managed_by() {
                            Some(resource) => { "managed by another process, as " (resource) },
                            None => { "not declared; " code { "tidemark import" } " writes its manifest" },
                        },
                    },
                    None => "no Topic resource, so changes by Kafka clients are not guarded",
                }
            }
            @if let Some(until_ms) = topic.probation.as_ref().and_then(|probation| probation.until_ms) {
                p.note {
                    "On probation until " (widgets::time(until_ms, MOMENT))
                    " UTC: the former limits return if a reader needs them."
                }
            }
            @if let Some(due_ms) = topic.deletion_due_ms {
                p.banner.partly {
                    "From " (widgets::time(due_ms, MOMENT)) " UTC on, this topic is deleted once its readers allow that. "
                    "A Topic that declares it again takes it back with its records."
                }
            }
            @if let Some((_, manifest)) = manifest.filter(|_| is_only_observed) { (not_in_effect(view, manifest)) }
            @if tone != Tone::Good && !is_only_observed {
                div class={ "banner " (tone.class()) } {
                    @let verdict = topic.pending.as_ref().map(|pending| &pending.verdict).filter(|verdict| verdict.reason == reason);
                    p {
                        @if let Some(pending) = &topic.pending {
                            strong {
                                "Pending"
                                @if pending.since_ms > 0 { " since " (widgets::time(pending.since_ms, MOMENT)) " UTC" }
                                ": "
                            }
                        }
                        (widgets::explained(&topic.name, &verdict.map_or(message, |verdict| verdict.parts().finding), reason, &view.address))
                    }
                    @if let Some(verdict) = verdict { (verdict::sentences(verdict)) }
                }
            }
        }
    }
}

/// The limits of a manifest that nothing has applied, with a link to their verdict.
fn not_in_effect(view: &TopicView, manifest: &Topic) -> Markup {
    let desired = desired::checked(manifest, preview::owner(manifest)).unwrap_or_default();
    let mut link = view.address.topic(&view.topic.name, Some(&"what-if"));
    let mut differences = Vec::new();
    for key in ["retention.ms", "retention.bytes"] {
        let effective = view.topic.in_force.config.value(key);
        if let Some(declared) = desired
            .config
            .value(key)
            .filter(|value| Some(*value) != effective)
        {
            link = link.with(key, &keys::shown(key, declared));
            differences.push(format!("{key} {}", widgets::setting(key, declared)));
        }
    }
    html! {
        @if !differences.is_empty() {
            p.banner.partly {
                "The manifest declares " (differences.join(" and ")) ", which is not in effect. "
                a href=(link) { "Check it" }
            }
        }
    }
}

fn settings(view: &TopicView) -> Markup {
    let (in_force, number) = (&view.topic.in_force, view.partition.partition);
    let own = in_force
        .partition_config
        .iter()
        .find(|own| own.partition == number);
    let mut config = in_force.config.clone();
    config.extend(own.into_iter().flat_map(|own| own.config.clone()));
    config.retain(|key, value| value.source != ValueSource::Default || ALWAYS_SHOWN.contains(&key.as_str()));
    let source = |key: &str, source| match source {
        _ if view.topic.unmanaged.contains_key(key) => "set on the topic",
        ValueSource::Default => "Kafka's default",
        ValueSource::EngineDefault => match view.backend {
            Backend::Engine(_) => "default of the engine",
            Backend::Kafka(_) => "default of the brokers",
        },
        ValueSource::Topic => "topic",
        ValueSource::Partition if view.topic.clamped_value(number, key).is_some() => "onLoss: Clamp",
        ValueSource::Partition => "this partition",
    };
    html! {
        section.card {
            h2 { "Settings in effect on partition " (number) }
            div.scroll tabindex="0" { table {
                thead { tr { th { "Setting" } th { "Value" } th { "From" } } }
                tbody { @for (key, value) in &config {
                    tr {
                        th scope="row" { code { (widgets::name(key)) } }
                        td {
                            @match requested(view, key).filter(|requested| *requested != value.value) {
                                Some(requested) => {
                                    (widgets::rounded_setting(key, &value.value))
                                    small { (widgets::setting(key, requested)) " requested" }
                                },
                                None => (widgets::setting(key, &value.value)),
                            }
                            @if key.starts_with("retention.") && !view.deletes() { span.quiet { " (unused)" } }
                        }
                        td.quiet { (source(key, value.source)) }
                    }
                } }
            } }
        }
    }
}

/// The value that the pending change has for the partition.
fn requested<'a>(view: &'a TopicView, key: &str) -> Option<&'a str> {
    let pending = view.topic.pending.as_ref().filter(|pending| !pending.deletion)?;
    let mut overrides = pending.partition_config.iter();
    let own = overrides.find(|own| own.partition == view.partition.partition);
    let value = own
        .and_then(|own| own.config.get(key))
        .or(pending.config.get(key));
    value.map(String::as_str)
}

/// The rules of `spec.access`. A Kafka cluster has its own ACLs, which are not read.
fn access(topic: &ObservedTopic) -> Markup {
    let note = match (topic.access_enforced, topic.access.is_empty()) {
        (true, true) => "The Topic has no spec.access, so only super users may use it.",
        (true, false) => "Everything else is denied, except to super users.",
        (false, _) => "Every client may do everything: the engine runs without --authorization declared.",
    };
    let has_ids = topic.access.iter().any(|rule| !rule.transactional_ids.is_empty());
    html! {
        section #access .card {
            div.row {
                h2 { "Who may do what" }
                @if !topic.access_enforced { (Tone::Partly.mark("not enforced")) }
            }
            @if !topic.access.is_empty() {
                div.scroll tabindex="0" { table {
                    thead { tr { th { "Principal" } th { "Operations" } th { "Groups" } @if has_ids { th { "Transactional ids" } } } }
                    tbody { @for rule in &topic.access {
                        @let operations: Vec<_> = rule.allow.iter().map(|one| one.as_str()).collect();
                        tr {
                            th.name scope="row" { (widgets::name(&rule.principal)) }
                            td.name { (operations.join(", ")) }
                            td.name { (widgets::sentence(&rule.groups.join(", "))) }
                            @if has_ids { td.name { (widgets::sentence(&rule.transactional_ids.join(", "))) } }
                        }
                    } }
                } }
            }
            p.note { (note) }
        }
    }
}
