//! One topic: the segments of a partition, what a change would do, readers, settings and events.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::{EngineEvent, ObservedTopic, ValueSource};

use super::figures::{self, MOMENT, Tone};
use super::{Page, events, picture, readers, topics, what_if};
use crate::topic_view::TopicView;

/// Settings that are shown also where they have their default.
const ALWAYS_SHOWN: [&str; 4] = ["retention.ms", "retention.bytes", "segment.ms", "segment.bytes"];

/// The page; `sandbox` are the controls under the picture.
pub fn page(view: &TopicView, history: &[EngineEvent], sandbox: Option<&Markup>) -> Page {
    let name = &view.topic.name;
    let content = html! {
        (heading(view))
        (picture::section(view))
        @if let Some(controls) = sandbox { (controls) }
        (what_if::section(view))
        (readers::section(view))
        div #configuration .columns { (settings(view)) @if view.is_exact { (access(&view.topic)) } }
        section #events .card {
            div.row.spread {
                h2 { "Events" }
                a href=(view.address.page("/events").with("topic", name)) { "All events of this topic" }
            }
            (events::table(history, None))
        }
    };
    Page::new(StatusCode::OK, name, content).following(name)
}

/// The parts that depend on the what-if question.
pub fn fragment(view: &TopicView) -> Markup {
    html! { (picture::section(view)) (what_if::section(view)) }
}

fn heading(view: &TopicView) -> Markup {
    let topic = &view.topic;
    let (tone, reason, message) = figures::ready(topic);
    // The link replaces the advice for the command line.
    let message = message
        .rsplit_once(" What to do: ")
        .map_or(&*message, |(message, _)| message);
    html! {
        div #state {
            div.row { h1 { (figures::name(&topic.name)) } (tone.mark(reason.as_str())) }
            p.note {
                (figures::plural(topic.partition_count(), "partition"))
                " · retention " (topics::limits(topic)) " · "
                @match &topic.owner {
                    Some(owner) => {
                        "Topic " (figures::name(&owner.namespace)) "/" (figures::name(&owner.name))
                    },
                    None => "no Topic resource, so changes by Kafka clients are not guarded",
                }
            }
            @if tone != Tone::Good {
                p class={ "banner " (tone.class()) } {
                    @if let Some(pending) = &topic.pending {
                        strong { "Pending since " (figures::time(pending.since_ms, MOMENT)) " UTC. " }
                    }
                    (figures::sentence_about(&topic.name, message)) " "
                    a href=(view.address.page(&format!("/reasons/{reason}"))) { "Explain" }
                }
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
    let source = |source| match source {
        ValueSource::Default => "Kafka's default",
        ValueSource::EngineDefault if view.is_exact => "default of the engine",
        ValueSource::EngineDefault => "set on the cluster",
        ValueSource::Topic => "topic",
        ValueSource::Partition => "this partition",
    };
    html! {
        section.card {
            h2 { "Settings in effect on partition " (number) }
            div.scroll tabindex="0" { table {
                thead { tr { th { "Setting" } th { "Value" } th { "From" } } }
                tbody { @for (key, value) in &config {
                    tr {
                        th scope="row" { code { (figures::name(key)) } }
                        td { (figures::setting(key, &value.value)) } td.quiet { (source(value.source)) }
                    }
                } }
            } }
        }
    }
}

/// The rules of `spec.access`. A Kafka cluster has its own ACLs, which are not read.
fn access(topic: &ObservedTopic) -> Markup {
    let note = match (topic.access_enforced, topic.access.is_empty()) {
        (true, true) => "The Topic has no spec.access, so only super users may use it.",
        (true, false) => "Everything else is denied, except to super users.",
        (false, _) => "Every client may do everything: the engine runs without --authorization declared.",
    };
    html! {
        section #access .card {
            div.row {
                h2 { "Who may do what" }
                @if !topic.access_enforced { (Tone::Partly.mark("not enforced")) }
            }
            @if !topic.access.is_empty() {
                div.scroll tabindex="0" { table {
                    thead { tr { th { "Principal" } th { "Operations" } th { "Groups" } } }
                    tbody { @for rule in &topic.access {
                        @let operations: Vec<_> = rule.allow.iter().map(|one| one.as_str()).collect();
                        tr {
                            th.name scope="row" { (figures::name(&rule.principal)) }
                            td.name { (operations.join(", ")) }
                            td.name { (figures::sentence(&rule.groups.join(", "))) }
                        }
                    } }
                } }
            }
            p.note { (note) }
        }
    }
}
