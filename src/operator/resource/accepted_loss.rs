//! The permission to lose records by a change of a Topic or a KafkaTopic.
//!
//! It names the values that it permits, so it does not cover a later edit to other values. On a Topic it is also spent
//! once those are in force; see `once`.
mod once;

use std::fmt;

use kube::ResourceExt as _;
use tidemark_core::contract::{Audience, Outcome, Verdict};
use tidemark_core::keys::effects::{KeyEffect, effect};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;

use super::topic::Topic;

/// The annotation. Its value is that of an [`AcceptedLoss`].
pub const ACCEPT_LOSS_ANNOTATION: &str = "tidemark.dev/accept-loss";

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

    /// Whether the resource carries this acceptance, with its words in any order.
    pub fn is_on(&self, topic: &Topic) -> bool {
        let written = topic.annotations().get(ACCEPT_LOSS_ANNOTATION);
        written.is_some_and(|text| self.is_written_as(text))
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

    /// Words a verdict for a KafkaTopic, and names this acceptance if it would lift that.
    pub fn offer(&self, verdict: &mut Verdict) {
        verdict.word_for(Audience::KafkaTopic);
        if Self::can_lift(verdict) {
            verdict.add_next_step(format!(
                "To accept the loss on a KafkaTopic, annotate it with {ACCEPT_LOSS_ANNOTATION}: \"{self}\", unless its KafkaCluster has \
                 spec.bindReaders"
            ));
        }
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
    use crate::resource::topic::TopicSpec;

    #[test]
    fn an_accepted_loss_covers_only_the_values_that_it_names() {
        let is_on = |written: &str, config: &[(&str, &str)]| {
            let mut topic = Topic::new("orders", TopicSpec::default());
            topic
                .annotations_mut()
                .insert(ACCEPT_LOSS_ANNOTATION.to_owned(), written.to_owned());
            let config = config
                .iter()
                .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
            (
                AcceptedLoss::of_settings(&config.collect()).is_on(&topic),
                AcceptedLoss::of_deletion().is_on(&topic),
            )
        };
        let (day, size) = (("retention.ms", "86400000"), ("retention.bytes", "1024"));
        assert_eq!(
            is_on("retention.ms=86400000", &[day, ("compression.type", "lz4")]),
            (true, false)
        );
        assert_eq!(
            is_on("retention.ms=86400000\n retention.bytes=1024", &[day, size]),
            (true, false)
        );
        assert_eq!(
            is_on("retention.ms=86400000", &[("retention.ms", "1000")]),
            (false, false)
        );
        assert_eq!(is_on("retention.ms=86400000", &[day, size]), (false, false));
        assert_eq!(is_on("retention.ms=86400000", &[]), (false, false));
        assert_eq!(is_on("defaults", &[]), (true, false));
        assert_eq!(is_on("", &[]), (false, false));
        assert_eq!(is_on("deletion", &[day]), (false, true));
    }
}
