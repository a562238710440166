//! The page of `tidemark explain REASON`. The texts are our own and use a small part of Markdown.
use axum::http::StatusCode;
use maud::{Markup, html};
use tidemark_core::reason::Reason;

use super::Page;

/// The page of the reason with this name.
pub(crate) fn page(name: &str) -> Option<Page> {
    let reason = Reason::ALL.iter().find(|reason| reason.as_str() == name)?;
    let content = html! {
        article.card.prose {
            @for (index, part) in reason.page().split("```").enumerate() {
                @if index % 2 == 1 {
                    pre { (part.split_once('\n').map_or(part, |(_language, code)| code)) }
                } @else {
                    @for text in part.split("\n\n").map(str::trim) { (block(text)) }
                }
            }
        }
    };
    Some(Page::new(StatusCode::OK, name, content))
}

fn block(text: &str) -> Markup {
    html! {
        @match text.split_once(' ') {
            Some(("#", title)) => h1 { (title) },
            Some(("##", title)) => h2 { (inline(title)) },
            Some(("*", items)) => ul { @for item in items.split("\n* ") { li { (inline(item)) } } },
            Some(("1." | "|", _)) => p.lines { (inline(text)) },
            _ => p { (inline(text)) },
        }
    }
}

fn inline(text: &str) -> Markup {
    html! {
        @for (index, part) in text.split('`').enumerate() {
            @if index % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}
