//! What stands out among the topics: the first findings above their list, and all on a page of their own.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::survey::TopicFinding;

use super::{Page, ROWS, first_row, pager, widgets};
use crate::address::PageAddress;
use crate::storage_view::StorageView;

/// The findings above the list of topics.
const MAX_FINDINGS: usize = 5;

/// The first findings; nothing during a search, and on later pages.
pub(crate) fn section(view: &StorageView) -> Markup {
    let address = &view.address;
    let is_first = address.get("q").is_empty() && first_row(address) == 0;
    let found = if is_first {
        view.surveyed.survey.findings(view.commands.lines())
    } else {
        Vec::new()
    };
    html! {
        @if !found.is_empty() {
            section #findings .card {
                div.row.spread {
                    h2 { "Findings" }
                    @if found.len() > MAX_FINDINGS { a href=(address.page("/findings")) { "All " (found.len()) " findings" } }
                }
                (list(found.iter().take(MAX_FINDINGS), address))
            }
        }
    }
}

/// One page of all findings.
pub(crate) fn page(view: &StorageView) -> Page {
    let (survey, address) = (&view.surveyed.survey, &view.address);
    let findings = survey.findings(view.commands.lines());
    let content = html! {
        h1 { "Findings" }
        p.note { "Dangers first, then the most bytes." }
        div #findings .card {
            (widgets::incomplete(&view.problems()))
            @if !survey.incomplete.is_empty() { p { "Readers may be missing, so nothing is recommended." } }
            @else if findings.is_empty() { p { "Nothing stands out." } }
            @else { (list(findings.iter().skip(first_row(address)).take(ROWS), address)) }
        }
        (pager(findings.len(), address))
    };
    Page::new(StatusCode::OK, "Findings", content).following("")
}

fn list<'a>(findings: impl Iterator<Item = &'a TopicFinding>, address: &PageAddress) -> Markup {
    html! {
        ul.findings { @for finding in findings {
            li {
                p {
                    a href=(address.topic(&finding.topic, None)) { (widgets::name(&finding.topic)) }
                    ": " (widgets::sentence(&finding.message))
                }
                small {
                    "Next: "
                    @match &finding.next_step.command {
                        Some(command) => {
                            (widgets::sentence(&finding.next_step.words)) ": " code { (widgets::sentence(command)) }
                        },
                        None => (widgets::with_code(&finding.next_step.words)),
                    }
                }
            }
        } }
    }
}
