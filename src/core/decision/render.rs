//! From a decision to its verdict: the figures, and the sentences of the rules in one order.
use super::checks::readers::wording::readers_at_risk;
use super::finding::Finding;
use super::subject::finding_with_verdict_first;
use super::{Decision, Rule, Unchecked};
use crate::contract::{
    Explanation, MOST_READERS_LISTED, Outcome, ReaderAtRisk, ReaderTotal, Verdict, WarningKind,
};
use crate::reason::Reason;

/// What no check on a Kafka cluster sees.
pub const WITHOUT_COMMITS: &str = "readers without commits, unless readers.declared names them";
/// What a check does not see if it may not read the register.
pub const PUBLISHED_RULES: &str = "the minAge and the readers that managers publish";

impl Verdict {
    /// Whether it lets records go although the register could not be read.
    pub fn lacks_published_rules(&self) -> bool {
        self.verdict != Outcome::Refused
            && self
                .not_checked
                .iter()
                .any(|what| what.starts_with(PUBLISHED_RULES))
    }

    /// Whether it rests on the readers that a Kafka cluster shows.
    pub fn rests_on_readers(&self) -> bool {
        self.not_checked.iter().any(|what| what == WITHOUT_COMMITS)
    }
}

impl Decision {
    /// The answer to people and programs. A storage adds what is in force afterwards, and whether the action is pending.
    pub fn verdict(&self) -> Verdict {
        let (facts, mut verdict) = (&self.facts, self.figures());
        self.findings
            .iter()
            .for_each(|finding| finding.add_to(&mut verdict));
        // The finding on a raise that is kept is about another client's change.
        if self.findings.is_blocked()
            && self.findings.decided_by() != Some(Rule::RaiseKept)
            && let Some(finding) = finding_with_verdict_first(facts, &verdict.explanation.cause)
        {
            verdict.explanation.finding = finding;
        }
        for unchecked in facts.unchecked.iter().filter(|_| !self.findings.is_overruled()) {
            unchecked.add_to(&mut verdict);
        }
        if let Some(remedy) = facts.workaround.as_ref().filter(|_| self.findings.is_blocked()) {
            verdict.push_next_step(remedy);
        }
        verdict.render();
        verdict
    }

    /// Adds its warnings to a verdict that is about more than this action, as a plan is that also starts a trim.
    pub fn add_warnings_to(&self, verdict: &mut Verdict) {
        if verdict.ignored_losses.is_empty() {
            verdict.ignored_losses = self.ignored_losses();
        }
        for warning in self.findings.iter().flat_map(|finding| &finding.remarks.warnings) {
            // A lowering and a trim are kept back by the same segments, with other figures.
            let kind = warning.kind();
            let is_repeated = kind == WarningKind::KeptInSegments && verdict.warning_kinds.contains(&kind);
            if !is_repeated && !verdict.warnings.contains(&warning.to_string()) {
                verdict.add_warning(warning.clone());
            }
        }
    }

    /// Has the verdict on an action that went in name the loss that this decision accepts, unless it names another.
    pub fn add_accepted_loss_to(&self, verdict: &mut Verdict) {
        let is_silent = verdict.verdict != Outcome::Refused && verdict.reason != Reason::LossAccepted;
        if let Some(finding) = self.findings.iter().next()
            && is_silent
            && self.reason() == Reason::LossAccepted
        {
            verdict.warnings.clear();
            verdict.warning_kinds.clear();
            verdict.not_checked.clear();
            verdict.closest_reader = None;
            finding.add_to(verdict);
            verdict.render();
        }
    }

    /// A verdict without words.
    fn figures(&self) -> Verdict {
        let count = |of: usize| u32::try_from(of).unwrap_or(u32::MAX);
        let (facts, readers, impact) = (&self.facts, &self.facts.readers, &self.facts.readers.impact);
        let at_risk = impact
            .at_risk
            .iter()
            .enumerate()
            .map(|(index, risk)| ReaderAtRisk {
                kind: risk.kind,
                name: risk.name.to_string(),
                partition: risk.partition,
                position: risk.counted_position.position(risk.log_start),
                records_at_risk: risk.records(),
                records_at_least: risk.records_at_least(),
                behind_ms: readers.behind_ms.get(index).copied().flatten(),
                detail: risk.detail(),
                certain: risk.certain,
            });
        Verdict {
            topic_id: facts.topic_id.clone(),
            readers_checked: count(impact.readers_checked),
            readers: readers.listed.clone(),
            more_readers: count(impact.losses.reader_count().saturating_sub(MOST_READERS_LISTED)),
            readers_at_risk: at_risk.collect(),
            more_readers_at_risk: count(impact.losses.len().saturating_sub(impact.at_risk.len())),
            partitions: impact.partitions.clone(),
            partitions_without_reader: count(facts.partitions_without_reader().len()),
            ignored: impact.ignored.clone(),
            ignored_losses: self.ignored_losses(),
            lowering: impact.effect.map(Box::new),
            lowest_safe: match self.findings.decided_by() {
                Some(Rule::Readers) => readers.lowest_safe.clone(),
                _ => Vec::new(),
            },
            ..Verdict::of(self.outcome(), self.reason(), String::new())
        }
    }

    fn ignored_losses(&self) -> Vec<ReaderTotal> {
        let totals = self.facts.readers.impact.ignored_losses.totals().into_iter();
        totals.take(MOST_READERS_LISTED).cloned().collect()
    }

    /// Has the verdict on an allowed deletion say that it has to stay allowed for a minute before it is carried out.
    pub fn postpone(&self, verdict: &mut Verdict) {
        let topic = &self.facts.topic;
        let message = if self.reason() == Reason::LossAccepted {
            format!(
                "{topic}: deletion pending: the topic is deleted after a minute, because its loss is accepted: {}",
                readers_at_risk(&self.facts)
            )
        } else {
            format!(
                "{topic}: deletion pending: no counted reader has unread records; the topic is deleted if that is still true after a minute."
            )
        };
        verdict.refuse(Reason::DeletionUnconfirmed, message);
    }
}

impl Finding {
    /// Adds its sentences to the parts of a verdict, whose message is rendered afterwards.
    pub(super) fn add_to(&self, verdict: &mut Verdict) {
        if let Some(ruling) = &self.ruling {
            (verdict.verdict, verdict.reason) = (ruling.outcome, ruling.reason);
            verdict.explanation = Explanation {
                finding: format!("{} {}", ruling.lead, ruling.cause),
                cause: ruling.cause.clone(),
                sums_up_readers: ruling.sums_up_readers,
                ..Explanation::default()
            };
        }
        let remarks = &self.remarks;
        verdict.explanation.notes.extend_from_slice(&remarks.notes);
        verdict.explanation.details.extend_from_slice(&remarks.details);
        remarks
            .remedies
            .iter()
            .for_each(|one| verdict.push_next_step(one));
        remarks.warnings.iter().for_each(|one| verdict.push_warning(one));
        if self.closest.is_some() {
            verdict.closest_reader.clone_from(&self.closest);
        }
    }
}

impl Unchecked {
    fn add_to(&self, verdict: &mut Verdict) {
        let (caveat, listed) = match self {
            Self::LeftOut(what) if verdict.not_checked.contains(what) => return,
            Self::LeftOut(what) => (format!("Not checked: {what}"), Some(what)),
            Self::Assumed(what) => (format!("Note: {what}"), Some(what)),
            Self::Caveat(sentence) => (sentence.clone(), None),
        };
        verdict.explanation.caveats.push(caveat);
        verdict.not_checked.extend(listed.cloned());
    }
}
