//! From a decision to its verdict: the figures, and the sentences of the rules in one order.
use super::facts::deciding;
use super::finding::Finding;
use super::{Action, Alteration, Decision, Facts, Rule, Unchecked, WarningKind};
use crate::contract::{Explanation, MOST_READERS_LISTED, Outcome, ReaderTotal, SettingChange, Verdict};
use crate::keys::effects::LIMIT_KEYS;
use crate::reason::Reason;
use crate::settings::CleanupPolicy;
use crate::telemetry::text;
use crate::units::show_duration_ms;

/// The most changes that a message names.
const MAX_NAMED_CHANGES: usize = 4;

/// What no check on a Kafka cluster sees.
pub const WITHOUT_COMMITS: &str = "readers without commits, unless readers.declared names them";
/// The caveat of every lowering on a Kafka cluster.
pub const NOT_ATOMIC: &str = "On a Kafka cluster check and change are not atomic: a reader whose offset is reset in between is not covered";

impl Verdict {
    /// Replaces what the verdict says by `finding`.
    fn overrule(&mut self, finding: &Finding) {
        self.warnings.clear();
        self.not_checked.clear();
        self.closest_reader = None;
        finding.add_to(self);
        self.render();
    }
}

impl Decision {
    /// The answer to people and programs. A storage adds what is in force afterwards, and whether the action is pending.
    pub fn verdict(&self) -> Verdict {
        let (facts, readers) = (&self.facts, &self.facts.readers);
        let mut verdict = readers
            .losses
            .figures(Verdict::of(self.outcome(), self.reason(), String::new()));
        verdict.topic_id.clone_from(&facts.topic_id);
        verdict.readers.clone_from(&readers.listed);
        verdict.ignored_losses = self.ignored_losses();
        for (reader, behind_ms) in verdict.readers_at_risk.iter_mut().zip(&readers.behind_ms) {
            reader.behind_ms = *behind_ms;
        }
        if self.findings.decided_by() == Some(Rule::Readers) {
            verdict.lowest_safe.clone_from(&readers.lowest_safe);
        }
        self.findings
            .iter()
            .for_each(|finding| finding.add_to(&mut verdict));
        // The finding on a raise that is kept is about another client's change.
        if self.findings.is_blocked()
            && self.findings.decided_by() != Some(Rule::RaiseKept)
            && let Some(finding) = facts.finding_with_verdict_first(&verdict.explanation.cause)
        {
            verdict.explanation.finding = finding;
        }
        for unchecked in facts.unchecked.iter().filter(|_| !self.findings.is_overruled()) {
            unchecked.add_to(&mut verdict);
        }
        let way_around = facts.way_around.filter(|_| self.findings.is_blocked());
        verdict
            .explanation
            .next_steps
            .extend(way_around.map(str::to_owned));
        verdict.render();
        verdict
    }

    /// Adds its warnings to a verdict that is about more than this action, as a plan is that also starts a trim.
    pub fn add_warnings_to(&self, verdict: &mut Verdict) {
        if verdict.ignored_losses.is_empty() {
            verdict.ignored_losses = self.ignored_losses();
        }
        for warning in self.findings.iter().flat_map(|finding| &finding.warnings) {
            if !verdict.warnings.contains(warning) {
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
            verdict.overrule(finding);
        }
    }

    fn ignored_losses(&self) -> Vec<ReaderTotal> {
        let totals = self.facts.readers.losses.ignored_losses.totals().into_iter();
        totals.take(MOST_READERS_LISTED).cloned().collect()
    }

    /// Has the verdict on an allowed deletion say that it has to stay allowed for a minute before it is carried out.
    pub fn postpone(&self, verdict: &mut Verdict) {
        let (topic, losses) = (&self.facts.topic, &self.facts.readers.losses);
        let message = if self.reason() == Reason::LossAccepted {
            format!(
                "{topic}: deletion pending: the topic is deleted after a minute, because its loss is accepted: {}",
                losses.readers_in_words(false)
            )
        } else {
            format!(
                "{topic}: deletion pending: no counted reader has unread records; the topic is deleted if that is still true after a minute."
            )
        };
        verdict.refuse(Reason::DeletionUnconfirmed, message);
    }
}

impl Verdict {
    /// Whether a warning says no more than `ignored_losses` does.
    pub fn is_about_ignored(&self, warning: &str) -> bool {
        !self.ignored_losses.is_empty() && WarningKind::from_text(warning) == WarningKind::IgnoredLoss
    }
}

impl Finding {
    /// Adds its sentences to the parts of a verdict, whose message is rendered afterwards.
    pub(super) fn add_to(&self, verdict: &mut Verdict) {
        if let Some(ruling) = self.ruling {
            (verdict.verdict, verdict.reason) = ruling;
            verdict.explanation = Explanation {
                finding: self.words.finding.clone(),
                cause: self.words.cause.clone(),
                sums_up_readers: self.words.sums_up_readers,
                ..Explanation::default()
            };
        }
        verdict.explanation.extend(&self.words);
        verdict.warnings.extend(self.warnings.iter().cloned());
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

impl Facts {
    /// The finding on several blocked changes, at whose end the verdict would be overlooked.
    fn finding_with_verdict_first(&self, cause: &str) -> Option<String> {
        let changes = &self.alteration()?.changes;
        (SettingChange::all_shown(deciding(changes)).len() > 1).then(|| {
            format!(
                "{}: changes blocked ({}): {cause}",
                self.topic,
                deciding_in_words(changes)
            )
        })
    }

    /// Whether the subject lists the changes, because the limits of the partition that decides do not show them all.
    fn lists_changes(&self, alteration: &Alteration) -> bool {
        let (mut changes, losses) = (deciding(&alteration.changes), &self.readers.losses);
        let count = changes.clone().count();
        // That partition may override one of the topic's changed limits.
        let is_shown = |change: &SettingChange| {
            change.partition.is_none() && is_of_limits(change) && (count == 1 || losses.changes(&change.key))
        };
        !changes.all(is_shown) || (losses.change.is_none() && alteration.lowers && count > 0)
    }

    /// The action in words: `orders: retention.ms 30d → 5d`.
    pub(super) fn subject(&self) -> String {
        let topic = &self.topic;
        match &self.action {
            Action::Alter(alteration) if self.lists_changes(alteration) => {
                format!("{topic}: {}", deciding_in_words(&alteration.changes))
            }
            Action::Alter(alteration) if self.logs.table_loss.is_some() && alteration.changes.is_empty() => {
                format!("{topic}: spec.trim")
            }
            Action::Alter(_) | Action::DeleteRecords => self.readers.losses.subject(),
            Action::Trim(trim, _) => format!("{topic}: trim after {}", show_duration_ms(trim.older_than_ms)),
            Action::DeleteTopic => format!("{topic}: deletion"),
        }
    }
}

/// Whether the limits of the partition that decides can show this change.
fn is_of_limits(change: &SettingChange) -> bool {
    match change.key.as_str() {
        "cleanup.policy" => {
            !CleanupPolicy::parse(&change.from).compact && !CleanupPolicy::parse(&change.to).compact
        }
        key => LIMIT_KEYS.contains(&key) || key.starts_with("tidemark."),
    }
}

/// Names the `changes` that decide what is deleted, briefly enough for the first sentence of a message.
pub fn deciding_in_words(changes: &[SettingChange]) -> String {
    let mut named = SettingChange::all_shown(deciding(changes));
    if named.len() > MAX_NAMED_CHANGES {
        let more = named.split_off(MAX_NAMED_CHANGES - 1).len();
        named.push(format!("and {more} more changes"));
    }
    text::escaped(&named.join(", "))
}
