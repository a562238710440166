//! The words of a verdict, in parts. [`super::message`] joins them; a place with less room takes the parts that fit it.
use serde::{Deserialize, Serialize};

use super::message::joined;
use super::{
    Audience, ClosestReader, LoweringEffect, ObservedMaxAge, Outcome, PartitionTrim, Remedy, RemedyKind,
    SettingChange, Verdict, Warning, WarningKind, is_policy_field,
};
use crate::keys::effects::effect;
use crate::reason::Reason;
use crate::settings::SettingValues;

/// The sentences of a verdict beside its warnings, each without a full stop.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct Explanation {
    /// The change and what becomes of it.
    pub finding: String,
    /// Why the change is blocked or allowed: the end of the finding, for a place that has named the change already.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub cause: String,
    /// Whether the finding says no more than `readers` of the verdict does.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub sums_up_readers: bool,
    /// What else is so.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// What the user can do.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub next_steps: Vec<String>,
    /// The kind of each of the `nextSteps`, in their order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub next_step_kinds: Vec<RemedyKind>,
    /// Offsets and proofs behind the finding.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub details: Vec<String>,
    /// What the check left out or had to assume.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub caveats: Vec<String>,
}

/// How much attention a verdict needs, the most first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Attention {
    /// The change does not go in as it is declared, or breaks `maxAge`.
    Blocked,
    /// The change deletes a topic. Only a plan knows that.
    Deletion,
    /// The change applies, at a cost or a risk.
    Warning,
    Safe,
    Unchanged,
}

/// How a change has ended otherwise than its decision alone would say. None of these lets a blocked change through.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disposition<'a> {
    /// The change is blocked, and lower limits that a further decision has allowed are in force.
    Clamped,
    /// A plan predicts that.
    WouldBeClamped,
    /// The change was allowed and made, and the decision afterwards has blocked it.
    RolledBack,
    /// The change is allowed, but the cluster is only observed. These are the change in words, and the cause.
    OnlyObserved(&'a str, &'a str),
}

impl Verdict {
    /// Blocks the change: outcome, reason and words change together.
    pub fn refuse(&mut self, reason: Reason, finding: impl Into<String>) {
        (self.verdict, self.reason) = (Outcome::Refused, reason);
        self.closest_reader = None;
        self.restate(finding);
    }

    /// Makes a plan whose settings pass a refusal by the first part that is not applied. Its finding on the settings
    /// becomes a note.
    pub(crate) fn refuse_part(&mut self) {
        let passes = matches!(self.verdict, Outcome::Applied | Outcome::Unchanged);
        let Some(part) = self.not_applied.first().filter(|_| passes).cloned() else {
            return;
        };
        (self.verdict, self.reason) = (Outcome::Refused, part.reason);
        let mut words = self.parts();
        let of_settings = std::mem::replace(&mut words.finding, part.message);
        if !self.changes.is_empty() {
            let notes = ["The settings are applied all the same".to_owned(), of_settings];
            words.notes.splice(..0, notes);
        }
        (words.cause, words.sums_up_readers) = (String::new(), false);
        self.explanation = words;
        self.render();
    }

    /// Whether it is refused for a part that is not applied, such as fewer partitions, while other changes are.
    pub fn applies_the_rest(&self) -> bool {
        self.is_refused_for_part() && self.changes.iter().any(|change| change.key != "partitions")
    }

    /// Whether its settings pass, and only a part that is not applied makes it a refusal.
    pub fn is_refused_for_part(&self) -> bool {
        let mut parts = self.not_applied.iter();
        self.verdict == Outcome::Refused
            && parts.any(|part| part.reason == self.reason && part.message == self.explanation.finding)
    }

    /// With changes that need no check, such as more partitions.
    #[must_use]
    pub(crate) fn with_changes(mut self, changes: Vec<SettingChange>) -> Self {
        if self.verdict == Outcome::Unchanged && !changes.is_empty() {
            self.verdict = Outcome::Applied;
        }
        self.changes.extend(changes);
        self
    }

    /// A Kafka client cannot wait for a reader: a clamp is a refusal to it, and nothing becomes pending.
    pub fn refuse_client(&mut self) {
        (self.verdict, self.pending) = (Outcome::Refused, false);
    }

    /// The settings were as declared. `other` is what else has changed, in words.
    pub fn keep_settings(&mut self, other: Option<&String>) {
        self.verdict = other.map_or(Outcome::Unchanged, |_| Outcome::Applied);
        if let Some(message) = other {
            self.restate(message);
        }
    }

    /// Another operator applies the change, so what only Tidemark could not do is a warning.
    pub fn allow_for_strimzi(&mut self, deletes_nothing: bool) {
        let is_unsupported = (self.verdict, self.reason) == (Outcome::Refused, Reason::Unsupported);
        if self.is_refused_for_part() || (is_unsupported && deletes_nothing) {
            self.warnings.insert(0, self.parts().finding);
            self.warning_kinds.insert(0, WarningKind::Other);
            self.verdict = Outcome::Applied;
        }
    }

    /// Puts what became of the change before the words of its decision.
    pub fn record_outcome(&mut self, disposition: Disposition<'_>) {
        let clamped = (Outcome::Clamped, Reason::Clamped);
        let (ruling, sentence) = match disposition {
            Disposition::Clamped => (clamped, "applied as far as readers allow".to_owned()),
            Disposition::WouldBeClamped => (clamped, "would be applied as far as readers allow".to_owned()),
            Disposition::RolledBack => (
                (Outcome::Refused, self.reason),
                "the change was in force for a moment and was rolled back".to_owned(),
            ),
            Disposition::OnlyObserved(change, why) => (
                (Outcome::Refused, Reason::ObserveOnly),
                format!("{change} would be applied, but {why}"),
            ),
        };
        (self.verdict, self.reason) = ruling;
        self.lead_with(&sentence);
    }

    /// Replaces all its words but the warnings.
    pub fn restate(&mut self, finding: impl Into<String>) {
        self.explanation = Explanation {
            finding: finding.into(),
            ..Explanation::default()
        };
        self.not_checked.clear();
        self.render();
    }

    /// Puts a sentence before the finding.
    pub fn lead_with(&mut self, sentence: &str) {
        if !self.is_in_parts() {
            self.message = format!("{sentence}. {}", self.message);
            return;
        }
        let finding = std::mem::replace(&mut self.explanation.finding, sentence.to_owned());
        let words = &mut self.explanation;
        if std::mem::take(&mut words.sums_up_readers) {
            words.details.insert(0, finding);
        } else {
            words.notes.insert(0, finding);
        }
        self.render();
    }

    /// Adds a note.
    pub fn add_sentence(&mut self, sentence: &str) {
        self.reword(sentence, |verdict| {
            verdict.explanation.notes.push(sentence.into())
        });
    }

    pub fn add_next_step(&mut self, remedy: impl Into<Remedy>) {
        let remedy = remedy.into();
        self.reword(&remedy.to_string(), |verdict| verdict.push_next_step(&remedy));
    }

    /// Offers this step instead of all others.
    pub fn replace_next_steps(&mut self, remedy: impl Into<Remedy>) {
        self.retain_next_steps(|_| false);
        self.add_next_step(remedy);
    }

    /// Words each next step anew for whose kind `anew` has one.
    pub(crate) fn reword_next_steps(&mut self, anew: impl Fn(RemedyKind) -> Option<Remedy>) {
        self.reword("", |verdict| {
            let words = &mut verdict.explanation;
            for (step, kind) in words.next_steps.iter_mut().zip(&words.next_step_kinds) {
                if let Some(remedy) = anew(*kind) {
                    *step = remedy.to_string();
                }
            }
        });
    }

    /// Its next steps that offer higher limits, as they read without a value.
    pub fn next_steps_without_limits(&self) -> impl Iterator<Item = Remedy> {
        let kinds = self.explanation.next_step_kinds.iter();
        kinds.filter_map(|kind| kind.with_limits(self.readers.len() <= 1, None))
    }

    /// Its next steps of these kinds.
    pub fn next_steps_of<'a>(&'a self, kinds: &'a [RemedyKind]) -> impl Iterator<Item = &'a String> {
        of_kinds(
            &self.explanation.next_steps,
            &self.explanation.next_step_kinds,
            kinds,
        )
    }

    /// Its warnings of these kinds.
    pub fn warnings_of<'a>(&'a self, kinds: &'a [WarningKind]) -> impl Iterator<Item = &'a String> {
        of_kinds(&self.warnings, &self.warning_kinds, kinds)
    }

    /// Whether its next steps are for positions that are gone, which only a running Tidemark remembers.
    pub fn is_blocked_by_gone_reader(&self) -> bool {
        use RemedyKind::{CommitAgain, IgnoreGoneReader, IgnoreGoneReaders};
        self.next_steps_of(&[IgnoreGoneReader, IgnoreGoneReaders, CommitAgain])
            .next()
            .is_some()
    }

    /// Whether a warning says no more than `ignored_losses` does.
    pub fn is_about_ignored(&self, warning: &str) -> bool {
        !self.ignored_losses.is_empty()
            && self
                .warnings_of(&[WarningKind::IgnoredLoss])
                .any(|one| one == warning)
    }

    /// Words it for somebody who has no `spec.readers.onLoss`, and other names for the other fields of a Topic.
    pub fn rename_fields_for(&mut self, audience: Audience) {
        self.retain_next_steps(|kind| kind != RemedyKind::AllowLoss);
        let words = &mut self.explanation;
        let lists = [
            &mut words.notes,
            &mut words.next_steps,
            &mut words.details,
            &mut self.warnings,
        ];
        let single = [&mut words.finding, &mut words.cause, &mut self.message];
        for sentence in lists.into_iter().flatten().chain(single) {
            audience.translate(sentence);
        }
    }

    pub fn add_caveat(&mut self, sentence: &str) {
        self.reword(sentence, |verdict| {
            verdict.explanation.caveats.push(sentence.into())
        });
    }

    /// Leaves out the caveats that a place does not need. `not_checked` stays.
    pub fn retain_caveats(&mut self, keeps: impl Fn(&String) -> bool) {
        self.reword("", |verdict| verdict.explanation.caveats.retain(keeps));
    }

    /// Reports something that the check left out, once: `Not checked: WHAT`.
    pub fn add_not_checked(&mut self, what: impl Into<String>) {
        let what = what.into();
        if !self.not_checked.contains(&what) {
            self.add_caveat(&format!("Not checked: {what}"));
            self.not_checked.push(what);
        }
    }

    pub fn add_warning(&mut self, warning: impl Into<Warning>) {
        let warning = warning.into();
        self.reword(&format!("Warning: {warning}"), |verdict| {
            verdict.push_warning(&warning)
        });
    }

    /// Its words in parts. Of a verdict by an earlier release there is only the message, as the finding.
    pub fn parts(&self) -> Explanation {
        if self.is_in_parts() {
            return self.explanation.clone();
        }
        Explanation {
            finding: self.message.clone(),
            ..Explanation::default()
        }
    }

    /// The finding of a plan whose settings let a record outlive its `maxAge`.
    pub fn broken_max_age(&self) -> Option<&ObservedMaxAge> {
        self.max_age.as_deref().filter(|found| {
            matches!(found.reason, Reason::WorstCaseExceedsMaxAge | Reason::Overdue)
                && found.worst_case_ms.is_none_or(|ms| ms > found.max_age_ms)
        })
    }

    /// Whether a partition of a plan is compacted before the change, so that a range of offsets has gaps and is an
    /// upper bound of its records.
    pub fn has_gaps(&self) -> bool {
        let of_partitions = self.in_force.partition_config.iter().map(|own| &own.config);
        std::iter::once(&self.in_force.config)
            .chain(of_partitions)
            .any(SettingValues::is_compacted)
    }

    /// What an allowed lowering deletes, in words that can follow its name.
    pub fn deleted_by_lowering(&self) -> Option<String> {
        let effect = **self
            .lowering
            .as_ref()
            .filter(|_| self.verdict == Outcome::Applied)?;
        let exact = effect.exact && !self.has_gaps();
        let only_trim_deletes = effect.records <= 0 && self.trims_records();
        let is_delayed = effect.records > 0 && self.warning_kinds.contains(&WarningKind::KeptInSegments);
        let when = if is_delayed {
            ", as their segments close"
        } else {
            ""
        };
        (!only_trim_deletes).then(|| LoweringEffect { exact, ..effect }.shown() + when)
    }

    /// What the first trim of a plan does to each partition.
    pub fn trimmed(&self) -> &[PartitionTrim] {
        self.trim.as_deref().map_or(&[], |trim| &trim.partitions)
    }

    /// Whether that trim deletes a record.
    pub fn trims_records(&self) -> bool {
        self.trimmed().iter().any(|one| one.start_after > one.log_start)
    }

    /// The bytes that the change frees on all partitions.
    pub fn bytes_freed(&self) -> i64 {
        self.partitions
            .iter()
            .map(|one| one.bytes_freed)
            .fold(0, i64::saturating_add)
    }

    /// The reader that the change leaves little time, if it does.
    pub fn endangered_reader(&self) -> Option<&ClosestReader> {
        self.closest_reader.as_ref().filter(|reader| reader.is_endangered)
    }

    /// Whether a setting changes of which it is unknown what it deletes.
    pub fn has_unchecked_setting(&self) -> bool {
        let is_unknown = |key: &str| key != "partitions" && !is_policy_field(key) && effect(key).is_none();
        !self.not_checked.is_empty() && self.changes.iter().any(|change| is_unknown(&change.key))
    }

    /// How much attention it needs, and what becomes of the change in a few words: `is blocked`.
    pub fn summary(&self) -> (Attention, &'static str) {
        self.summary_with("is blocked", "is not applied")
    }

    /// What becomes of the change, in words that follow no subject: `blocked`.
    pub fn label(&self) -> &'static str {
        self.summary_with("blocked", "not applied").1
    }

    fn summary_with(&self, blocked: &'static str, not_applied: &'static str) -> (Attention, &'static str) {
        match self.verdict {
            Outcome::Refused if self.reason == Reason::ObserveOnly => (Attention::Blocked, not_applied),
            Outcome::Refused if self.reason == Reason::AccessNotEnforced => match self.readers.is_empty() {
                true => (Attention::Blocked, "leaves the topic open to every client"),
                false => (
                    Attention::Blocked,
                    "leaves the topic open to every client, and deletes unread records",
                ),
            },
            Outcome::Refused if self.applies_the_rest() => match self.readers.is_empty() {
                true => (Attention::Blocked, "applies in part"),
                false => (Attention::Blocked, "applies in part, and deletes unread records"),
            },
            Outcome::Refused => (Attention::Blocked, blocked),
            Outcome::Clamped => (Attention::Blocked, "applies in part"),
            _ if self.broken_max_age().is_some() => (Attention::Blocked, "lets records outlive maxAge"),
            _ if self.reason == Reason::LossAccepted
                && self.readers.is_empty()
                && self.readers_at_risk.is_empty() =>
            {
                (Attention::Warning, "applies with an accepted loss")
            }
            _ if self.reason == Reason::LossAccepted => (Attention::Warning, "deletes unread records"),
            _ if self.has_unchecked_setting() => {
                (Attention::Warning, "applies, but a setting was not checked")
            }
            _ if self.endangered_reader().is_some() => {
                (Attention::Warning, "applies, but leaves little headroom")
            }
            _ if self.reason == Reason::NoReadersKnown => {
                (Attention::Warning, "applies, but no reader is known")
            }
            _ if self.trims_records() => (Attention::Warning, "trims records that are read"),
            Outcome::Applied if self.warnings.is_empty() => (Attention::Safe, "applies safely"),
            Outcome::Applied => (Attention::Warning, "applies with a warning"),
            Outcome::Unchanged if !self.warnings.is_empty() => (Attention::Warning, "changes no setting"),
            Outcome::Unchanged if !self.not_checked.is_empty() => {
                (Attention::Unchanged, "changes no setting")
            }
            Outcome::Unchanged => (Attention::Unchanged, "changes nothing"),
        }
    }

    /// Makes the message of the parts as they are.
    pub(crate) fn render(&mut self) {
        self.message = self.rendered();
    }

    /// Adds a warning to the parts alone. A verdict of an earlier release has sentences without kinds.
    pub(crate) fn push_warning(&mut self, warning: &Warning) {
        self.warning_kinds.resize(self.warnings.len(), WarningKind::Other);
        self.warning_kinds.push(warning.kind());
        self.warnings.push(warning.to_string());
    }

    /// Adds a next step to the parts alone.
    pub(crate) fn push_next_step(&mut self, remedy: &Remedy) {
        let words = &mut self.explanation;
        words
            .next_step_kinds
            .resize(words.next_steps.len(), RemedyKind::Other);
        words.next_step_kinds.push(remedy.kind());
        words.next_steps.push(remedy.to_string());
    }

    fn retain_next_steps(&mut self, keeps: impl Fn(RemedyKind) -> bool) {
        self.reword("", |verdict| {
            let words = &mut verdict.explanation;
            let mut kinds = words.next_step_kinds.iter().copied();
            words
                .next_steps
                .retain(|_| keeps(kinds.next().unwrap_or(RemedyKind::Other)));
            words.next_step_kinds.retain(|kind| keeps(*kind));
        });
    }

    /// Makes a change to the parts, by which the message gains `sentence`.
    fn reword(&mut self, sentence: &str, change: impl FnOnce(&mut Self)) {
        let was_in_parts = self.is_in_parts();
        change(self);
        self.message = if was_in_parts {
            self.rendered()
        } else {
            joined([self.message.as_str(), sentence])
        };
    }
}

fn of_kinds<'a, K: PartialEq>(
    sentences: &'a [String],
    kinds: &'a [K],
    wanted: &'a [K],
) -> impl Iterator<Item = &'a String> {
    let all = sentences.iter().zip(kinds);
    all.filter_map(|(sentence, kind)| wanted.contains(kind).then_some(sentence))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_has_the_parts_in_one_order_whichever_came_first() {
        let mut verdict = Verdict::blocked(Reason::SlowReader, "blocked".to_owned());
        verdict.add_not_checked("mirrors");
        verdict.add_next_step("Wait".to_owned());
        verdict.add_warning("seconds".to_owned());
        verdict.add_sentence("A note");
        assert_eq!(
            verdict.message,
            "blocked. Wait. A note. Warning: seconds. Not checked: mirrors"
        );
        assert_eq!(verdict.parts().next_steps, ["Wait"]);
    }

    #[test]
    fn another_operator_gets_a_blocked_change_only_if_that_is_unsupported_and_deletes_nothing() {
        for &part in Reason::ALL {
            let left = |mut verdict: Verdict, deletes_nothing| {
                verdict.not_applied = vec![crate::contract::NotApplied::new(part, "a part")];
                verdict.refuse_part();
                verdict.allow_for_strimzi(deletes_nothing);
                verdict.verdict
            };
            assert_eq!(
                left(Verdict::applied("passes".to_owned()), false),
                Outcome::Applied
            );
            for &reason in Reason::ALL {
                let blocked = || Verdict::blocked(reason, "blocked".to_owned());
                assert_eq!(left(blocked(), false), Outcome::Refused, "{reason:?}, {part:?}");
                let passes = left(blocked(), true) == Outcome::Applied;
                assert_eq!(passes, reason == Reason::Unsupported, "{reason:?}, {part:?}");
            }
        }
    }

    #[test]
    fn a_message_of_an_earlier_release_stays_whole() {
        let json = r#"{"verdict": "Applied", "reason": "Applied", "readersChecked": 1,
            "message": "allowed. Warning: seconds", "warnings": ["seconds"]}"#;
        let mut verdict: Verdict = serde_json::from_str(json).unwrap();
        verdict.add_sentence("A note");
        assert_eq!(verdict.parts().finding, "allowed. Warning: seconds. A note");
    }
}
