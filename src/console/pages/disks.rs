//! The brokers and their disks: how full each is, what keeps the bytes of its largest topics, and what frees them.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::survey::{DirectorySurvey, TopicOnDisk};
use tidemark_core::units::about_bytes;
use tidemark_operator::freeing_steps::{self, StepList};

use super::figures::saving;
use super::{Page, widgets};
use crate::address::PageAddress;
use crate::precision::Precision;
use crate::storage_view::StorageView;

/// The largest topics of a directory that are listed, and as many of those that free most.
const MAX_TOPICS: usize = 10;

/// The page.
pub(crate) fn page(view: &StorageView) -> Page {
    let (directories, address, lines) = (&view.surveyed.directories, &view.address, view.commands.lines());
    let shown = Vec::from_iter(
        directories
            .iter()
            .map(|one| (one, one.leading_topics(MAX_TOPICS))),
    );
    let topics = Vec::from_iter(shown.iter().flat_map(|(_, topics)| topics.iter().copied()));
    let (is_engine, about) = (view.precision == Precision::Exact, view.precision.hedge("≈ "));
    let content = html! {
        h1 { "Disks" }
        @if let Some(problem) = view.surveyed.survey.full_volume() { p.banner.bad { (widgets::with_code(problem)) } }
        (widgets::incomplete(&view.problems()))
        @if directories.is_empty() { p.card { "This server does not report the log directories of its brokers." } }
        @else { (brokers(directories, is_engine)) }
        @if let Some(list) = freeing_steps::lossless(&topics, lines) {
            section #steps .card { h2 { "What frees space" } (steps(&list)) }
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
        @if let Some(list) = freeing_steps::lossy(&topics, lines) {
            section #last-resort .card { h2 { "The last resort" } (steps(&list)) }
        }
    };
    Page::new(StatusCode::OK, "Disks", content).following("")
}

fn brokers(directories: &[DirectorySurvey], is_engine: bool) -> Markup {
    html! {
        div.card {
            div.scroll tabindex="0" { table #brokers {
                thead { tr {
                    @if !is_engine { th { "Broker" } } th { "Directory" } th.number { "Full" } th.number.wide { "Free" }
                    th.number.wide { "Logs" } th.number { "Can free" }
                } }
                tbody { @for one in directories {
                    @let known = |bytes: i64| one.unknown.is_none().then_some(bytes);
                    tr {
                        @if !is_engine { th scope="row" { (one.broker) } }
                        td.name {
                            (widgets::name(one.path.as_deref().unwrap_or(if is_engine { "the engine's data" } else { "unknown" })))
                            @if let Some(why) = &one.unknown { small { (widgets::sentence(why)) } }
                        }
                        td.number { @match one.used_percent() { Some(percent) => { (percent) " %" }, None => "unknown" } }
                        td.number.wide { (widgets::size(one.volume.map(|(_, free)| free))) }
                        td.number.wide { (widgets::size(known(one.log_bytes))) }
                        td.number { (saving(known(one.freed_bytes))) }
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
            td.number.wide { (saving(Some(topic.freed_bytes))) }
        }
    }
}

fn steps(list: &StepList) -> Markup {
    html! {
        p.note { (list.lead) }
        @for (effect, next) in &list.steps {
            p {
                (widgets::with_code(effect))
                @if next.command.is_none() { " To do so, " (widgets::with_code(&next.words)) "." }
            }
            @if let Some(command) = &next.command { (widgets::copyable(command, "command")) }
            @if let Some(undo) = &next.undo { p { "Once the space is free, undo it:" } (widgets::copyable(undo, "undo")) }
        }
        @for note in &list.notes { p.note { (widgets::with_code(note)) } }
    }
}
