//! `spec.maxAge`: the promise beside the worst case of the settings and the oldest record.
use maud::{Markup, html};
use tidemark_core::contract::ObservedMaxAge;
use tidemark_core::max_age::{exact_duration, show_max_age};
use tidemark_core::reason::Reason;
use tidemark_core::units;

use super::widgets::{self, Tone};
use crate::topic_view::TopicView;

/// The card, on a topic that declares it.
pub(crate) fn section(view: &TopicView) -> Markup {
    let Some(max_age) = &view.topic.max_age else {
        return html! {};
    };
    let promise_ms = max_age.max_age_ms;
    let oldest_ms = max_age
        .oldest_record_ms
        .map(|at_ms| view.now_ms.saturating_sub(at_ms).max(0));
    // Without a bound the bar is full, and well beyond the promise.
    let worst_ms = max_age
        .worst_case_ms
        .unwrap_or(promise_ms.saturating_mul(2).max(oldest_ms.unwrap_or(0)));
    let longest_ms = promise_ms.max(worst_ms).max(oldest_ms.unwrap_or(0));
    let row = |label: &str, metric: &str, ms: i64, text: &str| {
        html! {
            tr.over[ms > promise_ms] {
                th scope="row" { abbr title=(metric) { (label) } }
                td.share { (widgets::share(ms, longest_ms)) }
                td.number { (text) }
            }
        }
    };
    let worst = max_age
        .worst_case_ms
        .map_or_else(|| "no bound".to_owned(), exact_duration);
    html! {
        section #max-age .card {
            div.row { h2 { "Maximum age" } (tone(max_age).mark(max_age.reason.as_str())) }
            p.sentence { (widgets::explained(&view.topic.name, &max_age.message, max_age.reason, view.address())) }
            div.scroll tabindex="0" { table.shares { tbody {
                (row("Promised", "tidemark_max_age_seconds", promise_ms, &show_max_age(promise_ms)))
                @if is_checked(max_age) {
                    (row("Worst case", "tidemark_retention_worst_case_seconds", worst_ms, &worst))
                }
                @if let Some(ms) = oldest_ms {
                    (row("Oldest record", "tidemark_oldest_record_timestamp_seconds", ms, &units::about_duration_ms(ms)))
                }
            } } }
        }
    }
}

fn is_checked(max_age: &ObservedMaxAge) -> bool {
    matches!(
        max_age.reason,
        Reason::WithinMaxAge | Reason::Overdue | Reason::WorstCaseExceedsMaxAge
    )
}

fn tone(max_age: &ObservedMaxAge) -> Tone {
    match max_age.reason {
        Reason::WithinMaxAge => Tone::Good,
        Reason::Overdue => Tone::Bad,
        _ => Tone::Partly,
    }
}

/// The promise, under the limits of a topic in a list.
pub fn note(max_age: Option<&ObservedMaxAge>) -> Markup {
    html! {
        @if let Some(max_age) = max_age {
            small {
                "maxAge " (show_max_age(max_age.max_age_ms))
                @if !max_age.is_ok() {
                    " · "
                    span class={ "warning " (tone(max_age).class()) } {
                        @match max_age.reason {
                            Reason::Overdue => "overdue",
                            Reason::WorstCaseExceedsMaxAge => "not assured",
                            _ => "not checked",
                        }
                    }
                }
            }
        }
    }
}
