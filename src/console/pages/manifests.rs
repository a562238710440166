//! The invalid manifests of a directory, above the list of topics.
use maud::{Markup, html};

use super::widgets::{self, Tone, plural};
use crate::manifests::FolderReading;

/// The errors that are listed.
const MAX_ERRORS: usize = 20;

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
