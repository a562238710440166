//! What a blocked change says of its acceptance: why the annotation that is there does nothing, and the value that would.
use kube::ResourceExt as _;
use tidemark_core::contract::{Audience, Outcome, ReaderKind, Remedy, Verdict, Warning};
use tidemark_core::text;

use super::once::AGAIN;
use super::{ACCEPT_LOSS_ANNOTATION, AcceptedLoss};
use crate::topic::Topic;

/// The words that a message names.
const MAX_NAMED: usize = 4;

impl AcceptedLoss {
    /// Adds to the verdict on a change of a Topic how to accept its loss, if that would lift it.
    pub fn offer_once(&self, topic: &Topic, spent: &[String], verdict: &mut Verdict) {
        let step = self.step_for(topic, spent, verdict);
        self.offer(topic, spent, step, verdict);
    }

    /// Offers the acceptance for a KafkaTopic, in whose terms it also puts the verdict.
    pub fn offer_on_kafka_topic(&self, topic: &Topic, spent: &[String], verdict: &mut Verdict) {
        verdict.rename_fields_for(Audience::KafkaTopic);
        let step = self.step(("KafkaTopic", true), topic, spent, verdict);
        self.offer(topic, spent, step, verdict);
    }

    fn offer(&self, topic: &Topic, spent: &[String], step: Option<Remedy>, verdict: &mut Verdict) {
        if let Some(warning) = self.misfit_on(topic, spent, verdict) {
            verdict.add_warning(warning);
        }
        if let Some(step) = step {
            verdict.add_next_step(step);
        }
    }

    /// The step that names this acceptance for a Topic, if it would lift the verdict.
    pub fn step_for(&self, topic: &Topic, spent: &[String], verdict: &Verdict) -> Option<Remedy> {
        let own = topic.metadata.namespace.as_deref().unwrap_or_default();
        let may_be_bound = topic.cluster().is_some_and(|(namespace, _)| namespace != own);
        self.step(("Topic", may_be_bound), topic, spent, verdict)
    }

    fn step(
        &self,
        (resource, may_be_bound): (&'static str, bool),
        topic: &Topic,
        spent: &[String],
        verdict: &Verdict,
    ) -> Option<Remedy> {
        let mut groups = verdict.readers.iter().filter(|one| one.kind == ReaderKind::Group);
        let running = groups.find(|group| group.live == Some(true) && *self != Self::of_deletion());
        (Self::can_lift(verdict) && !self.is_open_on(topic, spent)).then(|| Remedy::AcceptLossOnce {
            resource,
            value: self.canonical_for(topic).unspent(spent).to_string(),
            may_be_bound,
            running: running.map(|group| group.name.clone()),
        })
    }

    /// The warning where a change waits for readers although its resource has the annotation.
    pub fn misfit_on(&self, topic: &Topic, spent: &[String], verdict: &Verdict) -> Option<Warning> {
        let text = topic.annotations().get(ACCEPT_LOSS_ANNOTATION)?;
        if self.is_open_on(topic, spent) || !(Self::can_lift(verdict) || verdict.verdict == Outcome::Clamped)
        {
            return None;
        }
        let why = match self.text_on(topic) {
            Some(_) => "is spent, because its settings have been in force".to_owned(),
            None => format!("does not fit: {}", self.difference(topic, text)),
        };
        Some(Warning::UnfitAcceptance { why })
    }

    /// How the annotation of a Topic, which has this text, differs from this acceptance.
    fn difference(&self, topic: &Topic, text: &str) -> String {
        let (needed, mut written) = (
            self.canonical_for(topic).0,
            Self::written_on(topic).map_or_default(|one| one.0),
        );
        written.retain(|word| !word.starts_with(AGAIN));
        if text.contains(',')
            && written
                .iter()
                .any(|word| word.ends_with(',') || word.matches('=').count() > 1)
        {
            return "its words have to be separated by spaces, not by commas".to_owned();
        }
        let only_in = |words: &[String], others: &[String], lead: &str| {
            let only = words.iter().filter(|word| !others.contains(word));
            let only = Vec::from_iter(only.map(|word| text::shortened(word)));
            (!only.is_empty()).then(|| format!("{lead} {}", text::first_of(only, MAX_NAMED)))
        };
        let clauses = [
            only_in(&needed, &written, "it lacks"),
            only_in(&written, &needed, "it must not have"),
        ];
        let difference = clauses
            .into_iter()
            .flatten()
            .reduce(|one, other| format!("{one}, and {other}"));
        difference.unwrap_or_else(|| "it has a word twice".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use tidemark_core::reason::Reason;

    use super::*;
    use crate::desired::desired;
    use crate::owner;

    const FITS: &str = "retention.ms=86400000 segment.ms=3600000";

    fn warnings(written: &str, spent: &[String], mut verdict: Verdict) -> String {
        let spec = serde_saphyr::from_str("config: {retention.ms: 1d, segment.ms: 1h}").unwrap();
        let mut topic = Topic::new("orders", spec);
        let annotations = topic.annotations_mut();
        annotations.insert(ACCEPT_LOSS_ANNOTATION.to_owned(), written.to_owned());
        AcceptedLoss::of_declared(&desired(&topic, owner(&topic)).unwrap()).offer_once(
            &topic,
            spent,
            &mut verdict,
        );
        verdict.warnings.join("\n")
    }

    #[test]
    fn a_block_says_how_the_annotation_differs() {
        let blocked = || Verdict::blocked(Reason::SlowReader, "blocked".to_owned());
        for (written, words) in [
            (
                "true",
                "it lacks retention.ms=86400000, segment.ms=3600000, and it must not have true",
            ),
            ("", "it lacks retention.ms=86400000, segment.ms=3600000"),
            ("retention.ms=1d", "it lacks segment.ms=3600000"),
            (
                "retention.ms=2d segment.ms=1h",
                "it lacks retention.ms=86400000, and it must not have retention.ms=172800000",
            ),
            ("retention.ms=1d,segment.ms=1h", "by spaces, not by commas"),
            ("retention.ms=1d, segment.ms=1h", "by spaces, not by commas"),
            ("retention.ms=1d segment.ms=1h segment.ms=1h", "a word twice"),
        ] {
            let found = warnings(written, &[], blocked());
            assert!(
                found.contains("does not fit") && found.ends_with(words),
                "{written}: {found}"
            );
        }
        assert!(warnings(FITS, &[FITS.to_owned()], blocked()).contains("is spent"));
        assert_eq!(warnings(FITS, &[], blocked()), "");
        assert_eq!(warnings("true", &[], Verdict::applied("applied".to_owned())), "");
    }
}
