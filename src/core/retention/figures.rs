//! The figures of a check of readers, as the control API has them.
use super::guard::GuardVerdict;
use super::losses::AtRisk;
use crate::contract::{MOST_READERS_LISTED, ReaderAtRisk, Verdict};

impl GuardVerdict {
    /// The verdict in the form of the control API. The caller fills in what only it knows: whether the change
    /// was none (`Outcome::Unchanged`), what is in force, whether it is pending, the topic's id and
    /// partitions, and how old records are.
    pub fn verdict(&self) -> Verdict {
        self.verdict_with(&self.subject(), &AtRisk::sentence)
    }

    /// The same with the caller's words for the change and for each reader, for changes that move no log start.
    pub(crate) fn verdict_with(&self, subject: &str, sentence: &dyn Fn(&AtRisk) -> String) -> Verdict {
        self.figures(self.worded(subject, sentence))
    }

    /// `verdict` with the figures of this one.
    pub(crate) fn figures(&self, verdict: Verdict) -> Verdict {
        let more = self.losses.len().saturating_sub(self.at_risk.len());
        let totals = self.losses.totals();
        Verdict {
            readers_checked: count(self.readers_checked),
            partitions_without_reader: count(self.without_reader.len()),
            more_readers: count(totals.len().saturating_sub(MOST_READERS_LISTED)),
            readers: totals.into_iter().take(MOST_READERS_LISTED).cloned().collect(),
            partitions: self.partitions.clone(),
            readers_at_risk: self
                .at_risk
                .iter()
                .map(|risk| ReaderAtRisk {
                    kind: risk.kind,
                    name: risk.name.to_string(),
                    partition: risk.partition,
                    position: risk.counted_position.position(risk.log_start),
                    records_at_risk: risk.records(),
                    records_at_least: risk.records_at_least(),
                    behind_ms: None,
                    detail: risk.detail(),
                    certain: risk.certain,
                })
                .collect(),
            more_readers_at_risk: count(more),
            ignored: self.ignored.clone(),
            lowering: self.effect.map(Box::new),
            ..verdict
        }
    }
}

fn count(of: usize) -> u32 {
    u32::try_from(of).unwrap_or(u32::MAX)
}
