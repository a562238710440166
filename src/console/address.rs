//! The address of a page: it holds all that a page remembers, so every state has a link.
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use maud::{Markup, Render, html};
use tidemark_core::text::name;
use tidemark_operator::backend::engine::segment;

/// The most parameters that are read; links repeat them.
const MOST_PARAMETERS: usize = 16;

/// A path and its query. An empty value is the same as none.
#[derive(Debug, Clone, Default)]
pub struct PageAddress {
    path: String,
    query: BTreeMap<String, String>,
}

impl PageAddress {
    /// Reads a query; a malformed one counts as empty. Texts are escaped and cut like any name.
    pub fn new(path: &str, query: &str) -> Self {
        let pairs: Vec<(String, String)> = serde_urlencoded::from_str(query).unwrap_or_default();
        let pairs = pairs.iter().filter(|(_, value)| !value.trim().is_empty());

        Self {
            path: path.to_owned(),
            query: pairs
                .take(MOST_PARAMETERS)
                .map(|(key, value)| (name(key), name(value.trim())))
                .collect(),
        }
    }

    pub fn path(&self) -> &str {
        &self.path
    }

    /// The value of a parameter; empty where there is none.
    pub fn get(&self, key: &str) -> &str {
        self.query.get(key).map_or("", String::as_str)
    }

    /// The value of a parameter, if it is such a number.
    pub fn number<T: FromStr>(&self, key: &str) -> Option<T> {
        self.get(key).parse().ok()
    }

    /// This page with one parameter changed.
    pub fn with(&self, key: &str, value: &str) -> Self {
        let mut address = self.clone();
        match value {
            "" => address.query.remove(key),
            _ => address.query.insert(key.to_owned(), value.to_owned()),
        };
        address
    }

    /// Another page of the same storage.
    pub fn page(&self, path: &str) -> Self {
        Self::new(path, "").with("cluster", self.get("cluster"))
    }

    /// A page of a topic of the same storage: `below` is a partition, or `what-if`.
    pub fn topic(&self, topic: &str, below: Option<&dyn fmt::Display>) -> Self {
        let below = below.map(|below| format!("/{below}")).unwrap_or_default();
        self.page(&format!("/topics/{}{below}", segment(topic)))
    }

    /// This page with these parameters of another one.
    pub(crate) fn keeping(&self, other: &Self, keys: &[&str]) -> Self {
        keys.iter()
            .fold(self.clone(), |address, key| address.with(key, other.get(key)))
    }

    /// The parameters as hidden fields of a form.
    pub(crate) fn hidden_fields(&self) -> Markup {
        html! {
            span hidden { @for (key, value) in &self.query { input type="hidden" name=(key) value=(value); } }
        }
    }
}

impl fmt::Display for PageAddress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let query = serde_urlencoded::to_string(&self.query).unwrap_or_default();
        let mark = if query.is_empty() { "" } else { "?" };
        write!(formatter, "{}{mark}{query}", self.path)
    }
}

impl Render for PageAddress {
    fn render_to(&self, buffer: &mut String) {
        self.to_string().render_to(buffer);
    }
}
