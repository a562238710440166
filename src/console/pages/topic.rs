//! One topic: the segments of a partition, what a change would do, readers, settings and events.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::{ObservedTopic, Outcome, SettingChange, ValueSource};
use tidemark_core::keys;
use tidemark_core::reason::Reason;
use tidemark_core::settings::SettingValues;
use tidemark_operator::preview;
use tidemark_operator::status::readiness;
use tidemark_resource::desired;
use tidemark_resource::topic::Topic;

use super::widgets::{self, MOMENT, Tone};
use super::{Page, events, figures, max_age, partitions, picture, readers, topics, trim, verdict, what_if};
use crate::storage_view::{DeclarationState, StorageView};
use crate::topic_view::{TopicView, pending_changes};

/// Settings that are shown also where they have their default.
const ALWAYS_SHOWN: [&str; 4] = ["retention.ms", "retention.bytes", "segment.ms", "segment.bytes"];

/// The page; `sandbox` are the controls under the picture.
pub(crate) fn page(view: &TopicView, sandbox: Option<&Markup>) -> Page {
    let name = &view.topic.name;
    let content = html! {
        (heading(view))
        @if let Some(survey) = view.surveyed() { (topics::tiles(&view.storage, survey)) }
        (picture::section(view))
        @if let Some(controls) = sandbox { (controls) }
        @if view.topic.trim.is_some() || view.topic.max_age.is_some() {
            div #promises .columns { (trim::section(view)) (max_age::section(view)) }
        }
        (what_if::section(view))
        @if let Some(survey) = view.surveyed() {
            (readers::section(view, survey))
            @if view.is_on_kafka() || survey.partitions.len() > 1 { (partitions::section(view, survey)) }
        }
        div #configuration .columns { (settings(view)) @if !view.is_on_kafka() { (access(&view.topic)) } }
        @if let Some(history) = &view.events { section #events .card {
            div.row.spread {
                h2 { "Events" }
                a href=(view.address().page("/events").with("topic", name)) { "All events of this topic" }
            }
            (events::table(history, None))
        } }
    };
    Page::new(StatusCode::OK, name, content).following(name)
}

/// What the survey has of a topic, while the storage does not tell the rest.
pub(crate) fn summary(view: &StorageView, name: &str) -> Page {
    let content = html! {
        @if let Some(topic) = view.surveyed.survey.topic(name) {
            div #state {
                div.row { h1 { (widgets::name(name)) } (figures::state(view.state(topic))) }
                p.note { "Retention " (topics::limits(topic)) ". Segments, settings and verdicts follow when the storage answers." }
            }
            (topics::tiles(view, topic))
        }
    };
    Page::new(StatusCode::OK, name, content).following(name)
}

/// The parts that depend on the what-if question.
pub(crate) fn fragment(view: &TopicView) -> Markup {
    html! { (picture::section(view)) (what_if::section(view)) }
}

fn heading(view: &TopicView) -> Markup {
    let topic = &view.topic;
    let state = view.surveyed().map(|surveyed| view.storage.state(surveyed));
    // Nothing is applied to such a topic.
    let is_only_observed = view.is_on_kafka()
        && topic.owner.is_none()
        && !matches!(state, Some(DeclarationState::PendingDeletion(_)));
    html! {
        div #state {
            div.row { h1 { (widgets::name(&topic.name)) } @if let Some(state) = state { (figures::state(state)) } }
            p.note {
                (widgets::plural(topic.partition_count(), "partition"))
                @if let Some(surveyed) = view.surveyed() { " · retention " (topics::limits(surveyed)) }
                (trim::heading_note(topic)) " · "
                @match (&topic.owner, view.manifest(), view.managed_by()) {
                    (Some(owner), ..) => { "Topic " (widgets::name(&owner.namespace)) "/" (widgets::name(&owner.name)) },
                    _ if topic.deletion_due_ms.is_some() => "its Topic is deleted",
                    _ if !is_only_observed => "no Topic resource, so changes by Kafka clients are not guarded",
                    (_, Some((file, _)), _) => code { (widgets::name(file)) },
                    _ if view.has_manifest() => a href=(view.address().page("/")) { "its manifest is invalid" },
                    _ if view.storage.declaration(&topic.name).is_some() => "declared by a KafkaTopic",
                    (.., Some(resource)) => { "managed by another process, as " (resource) },
                    (.., None) => { code { "tidemark import" } " writes its manifest" },
                }
                " " (figures::changes(&pending_changes(topic)))
            }
            @if let Some(probation) = &topic.probation {
                p #probation .note {
                    "A lowering is " (figures::probation(probation))
                    @if probation.until_ms.is_some() { ": the former limits return if a reader needs them. Headroom and verdicts do not count on that." }
                    @else { ", which has needed the former limits." }
                }
            }
            @if let Some(due_ms) = topic.deletion_due_ms {
                p.banner.partly {
                    "From " (widgets::time(due_ms, MOMENT)) " UTC on, this topic is deleted once its readers allow that. "
                    "A Topic that declares it again takes it back with its records."
                }
            }
            @if let Some((_, manifest)) = view.manifest().filter(|_| is_only_observed) { (not_in_effect(view, manifest)) }
            (obstacles(view))
        }
    }
}

/// The pending change with its verdict, and whatever else keeps the Topic from being ready.
fn obstacles(view: &TopicView) -> Markup {
    let (topic, of_storage) = (&view.topic, readiness(&view.topic));
    let not_ready = view
        .storage
        .declaration(&topic.name)
        .and_then(|declared| declared.not_ready);
    let of_status = view
        .storage
        .unready(&topic.name)
        .map(|one| (one.reason, &one.message));
    let other = of_status.or(not_ready.map(|_| (of_storage.reason, &of_storage.message)));
    let pending = topic.pending.as_ref().map(|pending| {
        let reason = if pending.verdict.verdict == Outcome::Clamped {
            Reason::Clamped
        } else {
            pending.verdict.reason
        };
        (reason, pending)
    });
    html! {
        @if let Some((reason, message)) = other.filter(|(reason, _)| pending.is_none_or(|(own, _)| own != *reason)) {
            p class={ "banner " (Tone::of_unready(reason).class()) } { (widgets::explained(&topic.name, message, reason, view.address())) }
        }
        @if let Some((reason, pending)) = pending {
            div class={ "banner " (Tone::of_unready(reason).class()) } {
                p {
                    strong { "Pending" @if pending.since_ms > 0 { " since " (widgets::time(pending.since_ms, MOMENT)) " UTC" } ": " }
                    (widgets::explained(&topic.name, &pending.verdict.parts().finding, reason, view.address()))
                }
                (verdict::sentences(&pending.verdict))
                @if pending.verdict.readers.len() > 1 {
                    details #at-risk { summary { "The readers at risk" } (verdict::totals(view, &pending.verdict)) }
                }
            }
        }
    }
}

/// The limits of a manifest that nothing has applied, with a link to their verdict.
fn not_in_effect(view: &TopicView, manifest: &Topic) -> Markup {
    let desired = desired::checked(manifest, preview::owner(manifest)).unwrap_or_default();
    let mut link = view.address().topic(&view.topic.name, Some(&"what-if"));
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
        ValueSource::EngineDefault if view.is_on_kafka() => "default of the brokers",
        ValueSource::EngineDefault => "default of the engine",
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
    let is_removed = |one: &SettingChange| {
        one.key == key && one.partition.is_none_or(|own| own == view.partition.partition)
    };
    let removed = || {
        pending_changes(&view.topic)
            .iter()
            .any(is_removed)
            .then_some("default")
    };
    value.map(String::as_str).or_else(removed)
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
