//! The pages. Each is a function from observations to HTML.
mod compaction;
pub(crate) mod disks;
pub(crate) mod error_pages;
pub(crate) mod events;
mod figures;
pub(crate) mod findings;
pub(crate) mod group;
mod manifests;
mod max_age;
mod partitions;
mod picture;
pub(crate) mod readers;
pub(crate) mod reason;
pub(crate) mod sandbox;
pub(crate) mod topic;
pub(crate) mod topics;
mod trim;
mod verdict;
mod what_if;
mod widgets;

use axum::http::StatusCode;
use maud::{DOCTYPE, Markup, html};
use tidemark_core::text;
use tidemark_core::units;

use super::address::PageAddress;
use super::assets;
use super::storage_view::CommandWords;

/// The rows of a list on one page.
pub(crate) const ROWS: usize = 100;

/// Path, name and key of the pages in the header.
const PAGES: [(&str, &str, char); 4] = [
    ("/", "Topics", 't'),
    ("/readers", "Readers", 'r'),
    ("/disks", "Disks", 'd'),
    ("/events", "Events", 'e'),
];

const KEYS: [(&str, &str); 8] = [
    ("/", "Search topics or readers"),
    ("j k", "Next and previous row"),
    ("g t", "Go to topics"),
    ("g r", "Go to readers"),
    ("g d", "Go to disks"),
    ("g e", "Go to events"),
    ("← →", "Move a slider to its next stop"),
    ("?", "Show or hide this help"),
];

/// A page without its frame.
#[derive(Debug, Clone)]
pub struct Page {
    pub status: StatusCode,
    title: String,
    pub content: Markup,
    /// The topic whose changes update it, empty for all; `None` for a page that does not change.
    follows: Option<String>,
}

impl Page {
    /// A page that does not change.
    pub fn new(status: StatusCode, title: &str, content: Markup) -> Self {
        Self {
            status,
            title: text::name(title),
            content,
            follows: None,
        }
    }

    /// Puts the address of a broker, where it is known, into the commands that leave it open.
    pub(crate) fn naming_brokers(mut self, commands: &CommandWords) -> Self {
        let Some(address) = &commands.bootstrap else {
            return self;
        };
        let address = html! { (text::shell_word(address)) }.into_string();
        let tidemark = commands.flags.contains("--kafka").then_some("--kafka");
        for flag in ["--bootstrap-server"].into_iter().chain(tidemark) {
            self.content.0 = self
                .content
                .0
                .replace(&format!("{flag} HOST:PORT"), &format!("{flag} {address}"));
        }
        self
    }

    fn following(self, topic: &str) -> Self {
        Self {
            follows: Some(topic.to_owned()),
            ..self
        }
    }
}

/// How old the data of a page is.
#[derive(Debug)]
pub struct Freshness {
    /// When it was read from the storage, ms.
    pub at_ms: i64,
    pub age_ms: i64,
    /// Why there is none that is newer.
    pub error: Option<String>,
    /// Whether the storage is still being asked for newer data.
    pub is_late: bool,
}

/// What surrounds a page.
#[derive(Debug, Default)]
pub struct PageFrame {
    pub address: PageAddress,
    /// The names of all storages.
    pub storages: Vec<String>,
    pub freshness: Option<Freshness>,
    /// Whether the browser has a session that it can end.
    pub has_session: bool,
}

/// The whole document.
pub fn document(page: &Page, frame: &PageFrame) -> Markup {
    let live = page
        .follows
        .as_ref()
        .map(|topic| frame.address.page("/live").with("topic", topic));
    let stale = frame
        .freshness
        .as_ref()
        .and_then(|data| Some((data, data.error.as_ref()?)));
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                // Under no-referrer a browser posts our own forms with `Origin: null`, which is refused.
                meta name="referrer" content="same-origin";
                title { (page.title) " - Tidemark" }
                link rel="icon" href=(assets::url("icon.svg"));
                link rel="stylesheet" href=(assets::url("console.css"));
                script src=(assets::url("console.js")) defer {}
            }
            body data-live=[live] {
                a.skip href="#content" { "Skip to content" }
                (header(frame))
                main #content .stale[stale.is_some()] {
                    div #alerts role="alert" {
                        @if let Some((data, error)) = stale {
                            p.banner.partly {
                                "The storage does not answer (" (widgets::sentence(error)) "). This data is "
                                (age(data)) " old."
                            }
                        }
                    }
                    (storages(frame))
                    div #page { (page.content) }
                }
                aside #help popover aria-label="Keys" {
                    h2 { "Keys" }
                    dl { @for (keys, effect) in KEYS {
                        dt { @for key in keys.split(' ') { kbd { (key) } " " } } dd { (effect) }
                    } }
                }
            }
        }
    }
}

/// The script keeps it up to date, which a screen reader must not announce each time.
fn age(data: &Freshness) -> Markup {
    html! { span.age aria-live="off" { (units::about_duration_ms(data.age_ms)) } }
}

fn header(frame: &PageFrame) -> Markup {
    let address = &frame.address;
    let here = if address.path().starts_with("/topics/") || address.path() == "/findings" {
        "/"
    } else if address.path().starts_with("/groups/") {
        "/readers"
    } else {
        address.path()
    };
    html! {
        header {
            a.brand href="/" { img src=(assets::url("icon.svg")) alt="" width="24" height="24"; "Tidemark" }
            nav aria-label="Pages" {
                @for (path, name, key) in PAGES {
                    a href=(address.page(path)) data-key=(key) aria-current=[(path == here).then_some("page")] {
                        (name)
                    }
                }
            }
            p #as-of data-age-ms=[frame.freshness.as_ref().map(|data| data.age_ms)] {
                @if let Some(data) = &frame.freshness {
                    @let is_old = data.error.is_some() || data.is_late;
                    @if !is_old { span.live { "live" } " " }
                    span.late.old[is_old] { (age(data)) " old" } " "
                    a href="" title="Reload" { (widgets::time(data.at_ms, "%-d %b %H:%M:%S UTC")) }
                }
            }
            @let (list, label) = if here == "/readers" { (here, "Search readers") } else { ("/", "Search topics") };
            form action=(list) role="search" {
                (address.page(list).hidden_fields())
                input #search type="search" name="q" value=(address.get("q")) placeholder=(label) aria-label=(label);
            }
            button.scripted popovertarget="help" aria-label="Keys" { "?" }
            @if frame.has_session { form method="post" action="/sign-out" { button { "Sign out" } } }
        }
    }
}

/// Links to the engine and to each Kafka cluster, where there is a choice.
fn storages(frame: &PageFrame) -> Markup {
    html! {
        @if frame.storages.len() > 1 {
            nav #storages .choice aria-label="Storage" {
                @for name in &frame.storages {
                    @let label = if name.is_empty() { "Engine".to_owned() } else { format!("Kafka {name}") };
                    @let start = frame.address.page("/").with("cluster", name);
                    (widgets::choice(&start, &label, name == frame.address.get("cluster")))
                }
            }
        }
    }
}

/// The number of rows before the page of a list that an address names.
pub(crate) fn first_row(address: &PageAddress) -> usize {
    first_row_of(address, "page")
}

/// The number of rows before the page of a list that `parameter` of an address names.
fn first_row_of(address: &PageAddress, parameter: &str) -> usize {
    address
        .number::<usize>(parameter)
        .unwrap_or(0)
        .saturating_mul(ROWS)
}

/// Links to the previous and the next page of a list with `total` rows.
fn pager(total: usize, address: &PageAddress) -> Markup {
    pager_of(total, address, "page")
}

fn pager_of(total: usize, address: &PageAddress, parameter: &str) -> Markup {
    let (pages, number) = (
        total.div_ceil(ROWS).max(1),
        first_row_of(address, parameter) / ROWS,
    );
    let list = if parameter == "page" { "list" } else { parameter };
    let link = |page: usize| address.with(parameter, &page.to_string());
    html! {
        @if pages > 1 || number > 0 {
            nav.pager aria-label={ "Pages of the " (list) } {
                @if number > 0 { a rel="prev" href=(link(number.min(pages) - 1)) { "Previous" } }
                span { "Page " (number + 1) " of " (pages) }
                @if number + 1 < pages { a rel="next" href=(link(number + 1)) { "Next" } }
            }
        }
    }
}
