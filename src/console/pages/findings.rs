//! What stands out among the topics, above their list.
use maud::{Markup, html};
use tidemark_core::survey::TopicFinding;

use super::figures;
use crate::address::PageAddress;

/// The findings that are listed.
const MAX_FINDINGS: usize = 5;

/// The first findings; nothing during a search, and on later pages.
pub fn section(findings: &[TopicFinding], address: &PageAddress) -> Markup {
    html! {
        @if !findings.is_empty() && address.get("q").is_empty() && super::first_row(address) == 0 {
            section #findings .card {
                h2 { "Findings" }
                ul.findings { @for finding in findings.iter().take(MAX_FINDINGS) {
                    li {
                        p {
                            a href=(address.topic(&finding.topic, None)) { (figures::name(&finding.topic)) }
                            ": " (figures::sentence(&finding.message))
                        }
                        small { "Next: " (figures::with_code(&finding.next_step)) }
                    }
                } }
                @if findings.len() > MAX_FINDINGS {
                    p.note { "and " (findings.len() - MAX_FINDINGS) " more; " code { "tidemark topics -o json" } " has all." }
                }
            }
        }
    }
}
