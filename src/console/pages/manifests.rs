//! The manifests of a directory that are invalid or not applied, above the list of topics.
use maud::{Markup, html};
use tidemark_core::reason::Reason;

use super::widgets::{self, Tone, plural};
use crate::manifests::FolderReading;
use crate::storage_view::StorageView;

/// The errors that are listed.
const MAX_ERRORS: usize = 20;
/// The reasons of `Ready` that are about a Topic itself. The page of a topic explains those of the guard and the storage.
pub(super) const LISTED_REASONS: [Reason; 11] = [
    Reason::Conflict,
    Reason::DeletionUnconfirmed,
    Reason::Immutable,
    Reason::Invalid,
    Reason::NameCollision,
    Reason::NewerRelease,
    Reason::NotAuthorized,
    Reason::PartitionDecrease,
    Reason::Paused,
    Reason::TopicMissing,
    Reason::Unsupported,
];

/// The Topics that are not applied as they are declared; nothing where all are.
pub(crate) fn unapplied(view: &StorageView) -> Markup {
    let (statuses, folder) = (&view.statuses, view.folder.as_deref());
    let entry = |name: &str, mark: Markup, message: &str| {
        html! { strong { (widgets::name(name)) } " " (mark) " " (widgets::with_code(message.trim_end_matches('.'))) "." }
    };
    let removed = statuses
        .removed
        .iter()
        .map(|(name, message)| entry(name, Tone::Partly.mark("manifest is gone"), message));
    let is_invalid = |name: &str| {
        folder
            .zip(name.split_once('/'))
            .is_some_and(|(folder, (_, name))| folder.invalid.contains(name))
    };
    let unready = statuses.unready.values().filter(|one| {
        LISTED_REASONS.contains(&one.reason)
            && !statuses.removed.contains_key(&one.resource)
            && !is_invalid(&one.resource)
    });
    let unready = unready.map(|one| {
        html! {
            (entry(&one.resource, Tone::of_unready(one.reason).mark(one.reason.as_str()), &one.message))
            " " a href=(view.address.page(&format!("/reasons/{}", one.reason))) { "Explain" }
        }
    });
    let declared = folder.into_iter().flat_map(|folder| &folder.topics);
    let absent =
        declared.filter(|(topic, _)| view.surveyed.survey.topic(topic).is_none() && !statuses.are_followed);
    let absent = absent.map(|(topic, (file, _))| {
        let message = format!("{file} declares it; `tidemark plan` shows whether the cluster would take it");
        entry(topic, Tone::Partly.mark("not on the cluster"), &message)
    });
    let entries = Vec::from_iter(removed.chain(unready).chain(absent));
    html! {
        @if !entries.is_empty() {
            section #unapplied .card {
                h2 { "Not applied" }
                ul.findings { @for entry in entries.iter().take(MAX_ERRORS) { li { (entry) } } }
                @if entries.len() > MAX_ERRORS { p.note { "and " (entries.len() - MAX_ERRORS) " more" } }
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
