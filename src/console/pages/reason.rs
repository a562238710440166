//! The page of `tidemark explain REASON`.
use axum::http::StatusCode;
use maud::{PreEscaped, html};
use pulldown_cmark::{Event, Parser, Tag, TagEnd};
use tidemark_core::reason::Reason;

use super::Page;

/// The page of the reason with this name. The console does not serve the manual, so a link becomes its text.
pub(crate) fn page(name: &str) -> Option<Page> {
    let reason = Reason::ALL.iter().find(|reason| reason.as_str() == name)?;
    let without_links = Parser::new(reason.page())
        .filter(|event| !matches!(event, Event::Start(Tag::Link { .. }) | Event::End(TagEnd::Link)));
    let mut text = String::new();
    pulldown_cmark::html::push_html(&mut text, without_links);
    let content = html! { article.card.prose { (PreEscaped(text)) } };
    Some(Page::new(StatusCode::OK, name, content))
}
