//! What stands out among the topics: the first findings above their list, and all on a page of their own.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::survey::TopicFinding;

use super::{Page, ROWS, first_row, pager, widgets};
use crate::address::PageAddress;

/// The findings above the list of topics.
const MAX_FINDINGS: usize = 5;

/// The first findings; nothing during a search, and on later pages. `None` where they were not looked for.
pub(crate) fn section(findings: Option<&[TopicFinding]>, address: &PageAddress) -> Markup {
    let all = address.page("/findings");
    html! {
        @if findings.is_none_or(|found| !found.is_empty()) && address.get("q").is_empty() && first_row(address) == 0 {
            section #findings .card {
                div.row.spread {
                    h2 { "Findings" }
                    @match findings {
                        Some(found) if found.len() > MAX_FINDINGS => a href=(all) { "All " (found.len()) " findings" },
                        Some(_) => {},
                        None => a href=(all) { "Look for findings" },
                    }
                }
                @if let Some(found) = findings { (list(found.iter().take(MAX_FINDINGS), address)) }
            }
        }
    }
}

/// One page of all findings. It is not live, because an engine surveys every topic for it.
pub(crate) fn page(findings: &[TopicFinding], incomplete: &[String], address: &PageAddress) -> Page {
    let content = html! {
        h1 { "Findings" }
        p.note { "Dangers first, then the most bytes." }
        div #findings .card {
            (widgets::incomplete(incomplete))
            @if !incomplete.is_empty() { p { "Readers may be missing, so nothing is recommended." } }
            @else if findings.is_empty() { p { "Nothing stands out." } }
            @else { (list(findings.iter().skip(first_row(address)).take(ROWS), address)) }
        }
        (pager(findings.len(), address))
    };
    Page::new(StatusCode::OK, "Findings", content)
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
