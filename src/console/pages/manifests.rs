//! The manifests of a directory that are invalid or not applied, above the list of topics.
use maud::{Markup, html};
use tidemark_core::reason::Reason;

use super::widgets::{self, Tone, plural};
use crate::address::PageAddress;
use crate::manifests::FolderReading;
use crate::topic_states::{TopicState, UnappliedTopic};

/// The errors that are listed.
const MAX_ERRORS: usize = 20;

/// Nothing where all are applied.
pub(crate) fn unapplied(topics: &[UnappliedTopic], address: &PageAddress) -> Markup {
    html! {
        @if !topics.is_empty() {
            section #unapplied .card {
                h2 { "Not applied" }
                ul.findings { @for topic in topics.iter().take(MAX_ERRORS) {
                    li {
                        strong { (widgets::name(&topic.name)) } " "
                        @match topic.state {
                            TopicState::NotReady(Reason::Paused) => (Tone::Partly.mark(Reason::Paused.as_str())),
                            TopicState::NotReady(reason) => (Tone::Bad.mark(reason.as_str())),
                            TopicState::Removed => (Tone::Partly.mark("manifest is gone")),
                            TopicState::Absent => (Tone::Partly.mark("not on the cluster")),
                        }
                        " " (widgets::with_code(topic.message.trim_end_matches('.'))) "."
                        @if let TopicState::NotReady(reason) = topic.state {
                            " " a href=(address.page(&format!("/reasons/{reason}"))) { "Explain" }
                        }
                    }
                } }
                @if topics.len() > MAX_ERRORS { p.note { "and " (topics.len() - MAX_ERRORS) " more" } }
            }
        }
    }
}

/// Nothing where all are valid.
pub fn invalid(reading: Option<&FolderReading>) -> Markup {
    let errors = reading.map_or(&[][..], |reading| &reading.errors);
    let files = errors.chunk_by(|one, other| one.0 == other.0).count();
    html! {
        @if files > 0 {
            section #invalid .card {
                div.row { h2 { "Invalid manifests" } (Tone::Bad.mark(&plural(files, "file"))) }
                ul.findings { @for (file, error) in errors.iter().take(MAX_ERRORS) {
                    li { code { strong { (widgets::name(file)) } } ": " (widgets::sentence(error)) }
                } }
                @if errors.len() > MAX_ERRORS {
                    p.note {
                        "and " (errors.len() - MAX_ERRORS) " more; " code { "tidemark plan -f DIR" } " lists all."
                    }
                }
            }
        }
    }
}
