//! Names, figures and marks as every page shows them, in the units of the command line.
use maud::{Markup, html};
use tidemark_core::contract::ObservedTrim;
use tidemark_core::reason::{Progress, Reason};
pub use tidemark_core::text::plural;
use tidemark_core::text::short_names::ShortNames;
use tidemark_core::text::{self, escaped, truncated, without_topic};
use tidemark_core::{keys, units};
use tidemark_operator::backend::engine::segment;

use crate::address::PageAddress;

/// The most characters of a message.
const LONGEST_SENTENCE: usize = 2_000;
/// A name of up to this many characters fits any place.
pub const SHORT_NAME: usize = 24;
/// The most characters without a place for a line to end.
const LONGEST_WORD: usize = 40;
/// The format of a moment.
pub(crate) const MOMENT: &str = "%-d %b %Y %H:%M";

/// A name that a user or a client chose, escaped and cut as on a terminal.
pub fn name(name: &str) -> Markup {
    breakable(&text::name(name))
}

/// A message of a storage, escaped like a [`name`].
pub fn sentence(text: &str) -> Markup {
    breakable(&plain_sentence(text))
}

/// A message of a storage, truncated and escaped, as plain text for an attribute.
pub(crate) fn plain_sentence(text: &str) -> String {
    escaped(&truncated(text, LONGEST_SENTENCE))
}

/// Lets a line end between the words of each long name in a text. A browser knows only spaces and hyphens.
pub(crate) fn breakable(text: &str) -> Markup {
    let mut pieces = vec![String::new()];
    for name in text.split_inclusive(' ') {
        let (is_long, mut length) = (name.trim_end().chars().count() > SHORT_NAME, 0);
        let mut previous = ' ';
        for character in name.chars() {
            let begins_word = "._/:".contains(previous) && character.is_alphanumeric()
                || previous.is_lowercase() && character.is_uppercase() && length >= SHORT_NAME / 2;
            if is_long && begins_word || length >= LONGEST_WORD {
                pieces.push(String::new());
                length = 0;
            }
            pieces
                .last_mut()
                .into_iter()
                .for_each(|piece| piece.push(character));
            length = if character == '-' { 0 } else { length + 1 };
            previous = character;
        }
    }
    html! { @for (index, piece) in pieces.iter().enumerate() { @if index > 0 { wbr; } (piece) } }
}

/// A sentence with commands between backticks.
pub(crate) fn with_code(text: &str) -> Markup {
    html! {
        @for (index, part) in plain_sentence(text).split('`').enumerate() {
            @if index % 2 == 1 { code { (breakable(part)) } } @else { (breakable(part)) }
        }
    }
}

/// A message about a topic that the page names already.
pub(crate) fn sentence_about(topic: &str, text: &str) -> Markup {
    with_code(without_topic(topic, text))
}

/// The message of a condition, with a link to the page of its reason.
pub(crate) fn explained(topic: &str, message: &str, reason: Reason, address: &PageAddress) -> Markup {
    html! {
        (sentence_about(topic, message.trim_end_matches('.'))) ". "
        a href=(address.page(&format!("/reasons/{reason}"))) { "Explain" }
    }
}

/// The names of readers where they have one line. Shown together, they differ.
pub fn short_names<'a>(names: impl IntoIterator<Item = &'a str>) -> ShortNames {
    ShortNames::new(names, LONGEST_WORD)
}

/// A moment in UTC, in a format of `strftime`.
pub(crate) fn time_text(at_ms: i64, format: &str) -> String {
    let at = jiff::Timestamp::from_millisecond(at_ms.max(0));
    at.map_or_else(
        |_| "after the year 9999".to_owned(),
        |at| at.strftime(format).to_string(),
    )
}

/// [`time_text`] as an element.
pub fn time(at_ms: i64, format: &str) -> Markup {
    html! { time datetime=(time_text(at_ms, "%FT%TZ")) { (time_text(at_ms, format)) } }
}

/// The value of a setting with its unit.
pub fn setting(key: &str, value: &str) -> String {
    match (key, value) {
        ("retention.ms" | "retention.bytes", "-1") => "unlimited".to_owned(),
        _ => text::name(&keys::shown_in_force(key, value)),
    }
}

/// An offset or a count that may be unknown.
pub fn count(value: Option<i64>) -> String {
    value.map_or_else(|| "unknown".to_owned(), |value| value.to_string())
}

/// A size that may be unknown.
pub fn size(bytes: Option<i64>) -> String {
    bytes.map_or_else(|| "unknown".to_owned(), units::about_bytes)
}

/// `trim.olderThan`.
pub(crate) fn floor(trim: &ObservedTrim) -> String {
    units::show_duration_ms(trim.older_than_ms)
}

/// A lag in records. Offsets of a compacted log have gaps, so there it is an upper bound.
pub(crate) fn lag(lag: Option<i64>, is_compacted: bool) -> String {
    match lag {
        Some(lag @ 1..) if is_compacted => format!("≤ {lag}"),
        _ => count(lag),
    }
}

/// A bar for a part of a whole, beside the figure itself.
pub fn share(part: i64, whole: i64) -> Markup {
    let percent = (i128::from(part) * 100 / i128::from(whole.max(1))).clamp(1, 100);
    html! { svg aria-hidden="true" { rect width={ (percent) "%" } height="100%" {} } }
}

/// A figure in large, in a `dl.tiles`.
pub(crate) fn tile(label: &str, figure: &Markup, detail: &Markup) -> Markup {
    html! { div { dt { (label) } dd { strong { (figure) } small { (detail) } } } }
}

/// The share of `retention.ms` that a reader has left.
pub fn gauge(headroom_ms: Option<i64>, retention_ms: Option<i64>) -> Markup {
    html! {
        @if let (Some(left), Some(all @ 1..)) = (headroom_ms, retention_ms) {
            svg.gauge.low[left < all / 5] aria-hidden="true" {
                rect width={ ((left.saturating_mul(100) / all).clamp(3, 100)) "%" } height="100%" {}
            }
        }
    }
}

/// The name of a reader, as a link to its page.
pub(crate) fn reader_link(reader: &str, address: &PageAddress) -> Markup {
    html! { a.reader href=(address.page(&format!("/groups/{}", segment(reader)))) { (name(reader)) } }
}

/// A text with a button that copies it.
pub(crate) fn copyable(text: &str, what: &str) -> Markup {
    html! { div.copy { pre { (breakable(text)) } button.scripted type="button" data-copy { "Copy " (what) } } }
}

/// One of several links, of which some are chosen.
pub fn choice(address: &PageAddress, label: &str, is_chosen: bool) -> Markup {
    html! { a href=(address) aria-current=[is_chosen.then_some("true")] { (label) } }
}

/// The head of a column of figures, with the metric that has their history.
pub(crate) fn column(label: &str, metric: &str) -> Markup {
    html! { th.number { abbr title=(metric) { (label) } } }
}

/// The head of a column as a link that sorts by it; `order` is its word in an address.
pub(crate) fn sorting(label: &str, order: &str, chosen: &str, address: &PageAddress) -> Markup {
    choice(
        &address.with("sort", order).with("page", ""),
        label,
        order == chosen,
    )
}

/// Warns that a list is incomplete, for these reasons.
pub fn incomplete(reasons: &[String]) -> Markup {
    html! { @for why in reasons { p.banner.partly { strong { "Incomplete: " } (with_code(why)) } } }
}

/// How good a state is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    Good,
    Partly,
    Bad,
}

impl Tone {
    /// The tone of a Topic which is not ready for this reason.
    pub(crate) fn of_unready(reason: Reason) -> Self {
        match reason == Reason::Paused || reason.progress() == Progress::Reconciling {
            true => Self::Partly,
            false => Self::Bad,
        }
    }

    pub(crate) fn class(self) -> &'static str {
        match self {
            Self::Good => "good",
            Self::Partly => "partly",
            Self::Bad => "bad",
        }
    }

    /// Icon, word and colour.
    pub fn mark(self, word: &str) -> Markup {
        let icon = match self {
            Self::Good => "✓",
            Self::Partly => "~",
            Self::Bad => "✕",
        };
        html! { span class={ "mark " (self.class()) } { span aria-hidden="true" { (icon) } " " (word) } }
    }
}

/// `30d`, or `None` without a limit.
pub(crate) fn limit(key: &str, value: &str) -> Option<String> {
    (value != "-1").then(|| setting(key, value))
}

/// As [`setting`], for a value that a clamp may have computed to the millisecond.
pub(crate) fn rounded_setting(key: &str, value: &str) -> String {
    match value.parse::<i64>() {
        Ok(ms)
            if key == keys::RETENTION_MS
                && ms > units::HOUR_MS
                && ms % units::HOUR_MS != 0
                && ms < i64::MAX =>
        {
            units::about_duration_ms(ms)
        }
        _ => setting(key, value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_escaped_and_cut() {
        let shown = html! { (name("<b a=\"&\">\u{1b}\u{202e}\u{2066}\n")) }.into_string();
        assert_eq!(shown, r"&lt;b a=&quot;&amp;&quot;&gt;\u{1b}\u{202e}\u{2066}\n");
        let long = name(&"ä".repeat(300)).into_string();
        assert_eq!(long.replace("<wbr>", ""), "ä".repeat(255) + "…");
        assert!(
            long.split("<wbr>")
                .all(|word| word.chars().count() <= LONGEST_WORD)
        );
    }

    #[test]
    fn a_long_name_breaks_between_its_words() {
        assert_eq!(
            sentence("retention.ms of com.acme.eu-west.OrderPaymentsSettled_v2.").into_string(),
            "retention.ms of com.<wbr>acme.<wbr>eu-west.<wbr>OrderPayments<wbr>Settled_<wbr>v2."
        );
    }
}
