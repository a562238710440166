//! The brokers and their disks: how full each is, what keeps the bytes of its largest topics, and what frees them.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::survey::{DirectorySurvey, FreeingStep, SharedStep, TopicOnDisk};
use tidemark_core::units::about_bytes;

use super::{Page, widgets};
use crate::address::PageAddress;

/// The largest topics of a directory that are listed, and as many of those that free most.
const MAX_TOPICS: usize = 10;

/// The page. It is not live, because every topic is surveyed for it. `flags` is what a command needs to reach the storage.
pub(crate) fn page(
    directories: &[DirectorySurvey],
    problems: &[String],
    full_volume: Option<&str>,
    address: &PageAddress,
    flags: &str,
    is_engine: bool,
) -> Page {
    let shown = Vec::from_iter(
        directories
            .iter()
            .map(|one| (one, one.leading_topics(MAX_TOPICS))),
    );
    let steps = SharedStep::of_topics(shown.iter().flat_map(|(_, topics)| topics.iter().copied()));
    let about = if is_engine { "" } else { "≈ " };
    let content = html! {
        h1 { "Disks" }
        @if let Some(problem) = full_volume { p.banner.bad { (widgets::with_code(problem)) } }
        (widgets::incomplete(problems))
        @if directories.is_empty() { p.card { "This server does not report the log directories of its brokers." } }
        @else if !is_engine { (brokers(directories)) }
        @if !steps.is_empty() {
            section #steps .card {
                h2 { "What frees space" }
                p.note { "These steps delete nothing that a known reader has yet to read. What they delete cannot be read again." }
                @for shared in &steps { (step(shared, flags)) }
                @if steps.iter().any(|one| one.step.trim_older_than_ms.is_some()) {
                    p.note { (FreeingStep::short_margin()) }
                }
                @if steps.iter().any(|one| one.edited_in().is_some()) {
                    p.note { (FreeingStep::STAYS_DECLARED) }
                }
            }
        }
        @for (directory, topics) in shown.iter().filter(|(_, topics)| !topics.is_empty()) {
            section.card {
                h2 {
                    @if is_engine { "The engine's volume" }
                    @else { "Broker " (directory.broker) @if let Some(path) = &directory.path { ", " (widgets::name(path)) } }
                }
                div.scroll tabindex="0" { table {
                    thead { tr {
                        th { "Topic" } th.number { "Size" } th.wide { "Limit" } th { "Kept by" } th.number.wide { "Can free" }
                    } }
                    tbody { @for topic in topics { (row(topic, address, about)) } }
                } }
            }
        }
    };
    Page::new(StatusCode::OK, "Disks", content)
}

fn brokers(directories: &[DirectorySurvey]) -> Markup {
    html! {
        div.card {
            div.scroll tabindex="0" { table #brokers {
                thead { tr {
                    th { "Broker" } th { "Directory" } th.number { "Full" } th.number.wide { "Free" }
                    th.number.wide { "Logs" } th.number { "Can free" }
                } }
                tbody { @for one in directories {
                    @let known = |bytes: i64| one.unknown.is_none().then_some(bytes);
                    tr {
                        th scope="row" { (one.broker) }
                        td.name {
                            (widgets::name(one.path.as_deref().unwrap_or("unknown")))
                            @if let Some(why) = &one.unknown { small { (widgets::sentence(why)) } }
                        }
                        td.number { @match one.used_percent() { Some(percent) => { (percent) " %" }, None => "unknown" } }
                        td.number.wide { (widgets::size(one.volume.map(|(_, free)| free))) }
                        td.number.wide { (widgets::size(known(one.log_bytes))) }
                        td.number { (freed(known(one.freed_bytes).unwrap_or(0))) }
                    }
                } }
            } }
            p.note { (DirectorySurvey::RESERVED_BLOCKS.replacen("FULL", "“Full”", 1)) }
        }
    }
}

fn row(topic: &TopicOnDisk, address: &PageAddress, about: &str) -> Markup {
    html! {
        tr {
            th.name scope="row" {
                // A topic that was not surveyed has no page.
                @if topic.name.starts_with("__") || topic.limits.is_none() { (widgets::name(&topic.name)) }
                @else { a href=(address.topic(&topic.name, None)) { (widgets::name(&topic.name)) } }
            }
            td.number {
                (about_bytes(topic.bytes))
                @if topic.due_bytes > 0 { small { (about) (about_bytes(topic.due_bytes)) " not yet removed" } }
            }
            td.wide { (topic.limits.as_deref().unwrap_or("unknown")) }
            td.name {
                @if let Some((_, words)) = &topic.kept_by { (widgets::sentence(words)) }
                @if let Some(why) = &topic.no_advice { small { (widgets::with_code(why)) } }
            }
            td.number.wide { (freed(topic.freed_bytes)) }
        }
    }
}

fn step(shared: &SharedStep<'_>, flags: &str) -> Markup {
    let next = shared.next_step(flags.into());
    html! {
        p {
            strong { "At least " (about_bytes(shared.freed_bytes)) } " of " (widgets::sentence(&shared.names().join(", "))) ": "
            (widgets::sentence(&shared.cautions())) "."
            @if !next.words.is_empty() { " To take it, " (widgets::with_code(&next.words)) "." }
        }
        @if let Some(command) = &next.command {
            div.copy { pre { (widgets::breakable(command)) } button.scripted type="button" data-copy { "Copy command" } }
        }
        @if let Some(undo) = &next.undo {
            p { "Once the space is free, undo it:" }
            div.copy { pre { (widgets::breakable(undo)) } button.scripted type="button" data-copy { "Copy undo" } }
        }
    }
}

fn freed(bytes: i64) -> Markup {
    html! { @if bytes > 0 { "≥ " (about_bytes(bytes)) } @else { span.quiet { "–" } } }
}
