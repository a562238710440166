//! The permission to lose records by a change of a Topic or a KafkaTopic.
//!
//! It names the values that it permits, so it does not cover a later edit to other values. It is also spent once those
//! are in force; see `once`. `offer` has what a blocked change says of it.
mod offer;
mod once;

use std::fmt;

pub use tidemark_core::contract::ACCEPT_LOSS_ANNOTATION;
use tidemark_core::contract::{Outcome, Verdict};
use tidemark_core::keys::effects::{KeyEffect, effect};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;

/// The value of [`ACCEPT_LOSS_ANNOTATION`] that permits a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcceptedLoss(Vec<String>);

impl AcceptedLoss {
    /// For the deletion of the topic.
    pub fn of_deletion() -> Self {
        Self(vec!["deletion".to_owned()])
    }

    /// For a change to these settings: `KEY=VALUE` of each one that decides what is deleted, or `defaults`.
    pub fn of_settings(config: &Overrides) -> Self {
        let deciding = config
            .iter()
            .filter(|(key, _)| effect(key).is_some_and(KeyEffect::decides));
        let mut words: Vec<String> = deciding
            .map(|(key, value)| format!("{key}={}", value.replace(' ', "")))
            .collect();
        if words.is_empty() {
            words.push("defaults".to_owned());
        }
        words.sort();
        Self(words)
    }

    /// Whether the text has the words of this acceptance, in any order.
    pub(crate) fn is_written_as(&self, text: &str) -> bool {
        let mut words: Vec<&str> = text.split_whitespace().collect();
        words.sort_unstable();
        words == self.0
    }

    /// Whether a verdict blocks a change for a loss, which can be accepted.
    pub fn can_lift(verdict: &Verdict) -> bool {
        let is_about_loss = matches!(
            verdict.reason,
            Reason::SlowReader | Reason::ReaderUnknown | Reason::NoReadersKnown | Reason::CompactedData
        );
        verdict.verdict == Outcome::Refused && is_about_loss
    }
}

impl fmt::Display for AcceptedLoss {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_accepted_loss_covers_only_the_values_that_it_names() {
        let covers = |written: &str, config: &[(&str, &str)]| {
            let config = config
                .iter()
                .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
            AcceptedLoss::of_settings(&config.collect()).is_written_as(written)
        };
        let (day, size) = (("retention.ms", "86400000"), ("retention.bytes", "1024"));
        assert!(covers(
            "retention.ms=86400000",
            &[day, ("compression.type", "lz4")]
        ));
        assert!(covers(
            "retention.ms=86400000\n retention.bytes=1024",
            &[day, size]
        ));
        assert!(covers("defaults", &[]));
        assert!(!covers("retention.ms=86400000", &[("retention.ms", "1000")]));
        assert!(!covers("retention.ms=86400000", &[day, size]));
        assert!(!covers("retention.ms=86400000", &[]));
        assert!(!covers("", &[]) && !covers("deletion", &[day]));
    }
}
