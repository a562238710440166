//! Pages instead of the one that was asked for.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::contract::{ObservedTopic, TopicOverviews};

use super::{Page, widgets};
use crate::address::PageAddress;

fn instead(status: StatusCode, title: &str, text: &Markup) -> Page {
    Page::new(
        status,
        title,
        html! { div.card.prose { h1 { (widgets::name(title)) } (text) } },
    )
}

/// The storage does not answer, and no earlier version of the page is kept.
pub fn unreachable(error: &str) -> Page {
    let text = html! { p { (widgets::sentence(error)) } p { a href="" { "Try again" } } };
    instead(StatusCode::BAD_GATEWAY, "The storage does not answer", &text).following("")
}

/// There is no such topic; `similar` have names like it.
pub(crate) fn no_topic(topic: &str, similar: &TopicOverviews, address: &PageAddress) -> Page {
    let text = html! {
        @if !similar.topics.is_empty() {
            p { "Did you mean:" }
            ul { @for name in similar.topics.iter().map(|one| &one.topic.name) {
                li { a href=(address.topic(name, None)) { (widgets::name(name)) } }
            } }
        }
        p { a href=(address.page("/")) { "All topics" } }
    };
    instead(
        StatusCode::NOT_FOUND,
        &format!("There is no topic {topic}"),
        &text,
    )
}

/// No topic has a reader of this name, as far as that is known.
pub(crate) fn no_reader(name: &str, incomplete: &[String], address: &PageAddress) -> Page {
    let text =
        html! { (widgets::incomplete(incomplete)) p { a href=(address.page("/readers")) { "All readers" } } };
    instead(
        StatusCode::NOT_FOUND,
        &format!("No reader {name} is known"),
        &text,
    )
}

/// In the place of the events of a process that only reads.
pub(crate) fn no_events() -> Page {
    let text = html! {
        p {
            "This process only reads the cluster, and records nothing. " code { "tidemark run --kafka" }
            " keeps events, and so does the operator that leads; " code { "kubectl get events" } " has those of Topics."
        }
    };
    instead(StatusCode::OK, "Events", &text)
}

/// The topic does not have the partition that the address names.
pub(crate) fn no_partition(topic: &ObservedTopic, address: &PageAddress) -> Page {
    let text = html! {
        p {
            a href=(address.topic(&topic.name, None)) { (widgets::name(&topic.name)) }
            " has " (widgets::plural(topic.partition_count(), "partition")) ", numbered from 0."
        }
    };
    instead(
        StatusCode::NOT_FOUND,
        &format!("There is no partition {}", address.get("partition")),
        &text,
    )
}

/// The address names a Kafka cluster that this process is not connected to.
pub(crate) fn no_cluster(address: &PageAddress) -> Page {
    let title = match address.get("cluster") {
        "" => "No KafkaCluster is connected".to_owned(),
        cluster => format!("KafkaCluster {cluster} is not connected"),
    };
    let text = html! { p { code { "kubectl get kafkaclusters -A" } " lists the clusters and their state." } };
    instead(StatusCode::NOT_FOUND, &title, &text)
}

/// No page has this address.
pub(crate) fn no_page() -> Page {
    instead(
        StatusCode::NOT_FOUND,
        "There is no such page",
        &html! { p { a href="/" { "All topics" } } },
    )
}

/// Asks for the token, and posts it to `action`.
pub(crate) fn sign_in(action: &str, is_wrong: bool) -> Page {
    let place = html! {
        "It is in the file that " code { "--console-token-file" } " names; on Kubernetes, in the Secret "
        "of the console."
    };
    sign_in_form(action, is_wrong, &place)
}

/// Asks for the control token, because the console has none of its own.
pub(crate) fn sign_in_with_control_token(action: &str, is_wrong: bool) -> Page {
    let place = html! {
        "It is the control token: in the file that " code { "--control-token-file" } " names, or else in "
        code { "control-token" } " in the engine's data directory. For " code { "kubectl tidemark" }
        ", it is in the file of " code { "--token-file" } "."
    };
    sign_in_form(action, is_wrong, &place)
}

fn sign_in_form(action: &str, is_wrong: bool, place: &maud::Markup) -> Page {
    let form = html! {
        @if is_wrong { p.banner.bad role="alert" { "This is not the token of the console." } }
        form.row method="post" action=(action) {
            label for="token" { "Token" }
            input #token type="password" name="token" autocomplete="current-password" required autofocus;
            button.primary { "Sign in" }
        }
        p.note { (place) }
    };
    instead(StatusCode::UNAUTHORIZED, "Sign in", &form)
}

/// The request did not come through the proxy that signs users in.
pub(crate) fn not_through_proxy() -> Page {
    let text = html! { p { "This console accepts only requests from the proxy that signs users in." } };
    instead(StatusCode::UNAUTHORIZED, "Sign in at the proxy", &text)
}
