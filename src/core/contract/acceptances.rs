//! Permissions to lose records that hold for one change each.
//!
//! A storage knows one only by its text, which the caller chooses for the settings that it sends. It stores that the
//! permission is spent in the write that records those settings, so no restart and no repetition can use it twice.
use serde::{Deserialize, Serialize};

/// The annotation by which a Topic or a KafkaTopic accepts one loss.
pub const ACCEPT_LOSS_ANNOTATION: &str = "tidemark.dev/accept-loss";
/// The longest text of an acceptance.
pub const MAX_ACCEPTANCE_BYTES: usize = 1_024;
/// How many spent acceptances a topic remembers.
const MAX_SPENT: usize = 32;

/// The losses that were accepted for one change each, as by the annotation tidemark.dev/accept-loss.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Acceptances {
    /// The acceptance that covers the pending change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open: Option<String>,
    /// The last 32 whose changes came into force, the oldest first. They cover nothing any more.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spent: Vec<String>,
}

impl Acceptances {
    pub fn is_empty(&self) -> bool {
        self.open.is_none() && self.spent.is_empty()
    }

    /// The acceptance that comes with a request, unless it is spent.
    pub fn unspent<'a>(&self, requested: Option<&'a str>) -> Option<&'a str> {
        requested.filter(|text| !self.spent.iter().any(|spent| spent == text))
    }

    /// Whether a request with this acceptance would leave the open one as it is.
    pub fn is_declared_as(&self, requested: Option<&str>) -> bool {
        self.open.as_deref() == self.unspent(requested)
    }

    /// A request replaces the pending change, and its acceptance that of the change.
    pub fn declare(&mut self, requested: Option<&str>) {
        self.open = self.unspent(requested).map(str::to_owned);
    }

    /// Takes in those that were spent elsewhere.
    pub fn add_spent(&mut self, spent: impl IntoIterator<Item = String>) {
        for text in spent {
            self.open.take_if(|open| *open == text);
            if !self.spent.contains(&text) && self.spent.len() < MAX_SPENT {
                self.spent.push(text);
            }
        }
    }

    /// The declared settings are in force, whether or not a reader has lost records by them.
    pub fn spend(&mut self) {
        self.spent.extend(self.open.take());
        self.spent.drain(..self.spent.len().saturating_sub(MAX_SPENT));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acceptance_is_open_until_it_is_spent_or_withdrawn() {
        let mut acceptances = Acceptances::default();
        acceptances.declare(Some("a"));
        acceptances.declare(None);
        acceptances.spend();
        assert!(acceptances.is_empty());

        acceptances.declare(Some("a"));
        acceptances.spend();
        acceptances.declare(Some("a"));
        assert_eq!(acceptances.open, None);
        acceptances.declare(Some("b"));
        assert_eq!(acceptances.open.as_deref(), Some("b"));
    }

    #[test]
    fn only_the_newest_are_remembered() {
        let mut acceptances = Acceptances::default();
        for number in 0..=MAX_SPENT {
            acceptances.declare(Some(&number.to_string()));
            acceptances.spend();
        }
        assert_eq!(acceptances.unspent(Some("0")), Some("0"));
        assert_eq!(acceptances.unspent(Some("1")), None);
    }
}
