//! The words of a verdict, in parts. `message` is rendered from them here, and nowhere else; a place with less room
//! takes the parts that fit it.
use serde::{Deserialize, Serialize};

use super::verdict::{ClosestReader, Outcome, Verdict};
use crate::keys::effects::effect;
use crate::reason::Reason;
use crate::spec_rules::{broken_max_age, is_policy_field};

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
    /// Offsets and proofs behind the finding.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub details: Vec<String>,
    /// What the check left out or had to assume.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub caveats: Vec<String>,
}

impl Explanation {
    /// A finding of two parts: the change with its outcome, and the cause.
    pub(crate) fn because(lead: &str, cause: &str) -> Self {
        Self {
            finding: format!("{lead} {cause}"),
            cause: cause.to_owned(),
            ..Self::default()
        }
    }

    /// Adds all sentences of `other` but its finding.
    pub(crate) fn extend(&mut self, other: &Self) {
        self.notes.extend_from_slice(&other.notes);
        self.next_steps.extend_from_slice(&other.next_steps);
        self.details.extend_from_slice(&other.details);
        self.caveats.extend_from_slice(&other.caveats);
    }
}

/// How much attention a verdict needs, the most first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Attention {
    /// The change does not go in as it is declared, or breaks `maxAge`.
    Blocked,
    /// It deletes a topic. Only a plan knows that.
    Deletion,
    /// It applies, at a cost or a risk.
    Warning,
    Safe,
    Unchanged,
}

impl Verdict {
    /// Replaces all its words but the warnings.
    pub fn restate(&mut self, finding: impl Into<String>) {
        self.explanation = Explanation {
            finding: finding.into(),
            ..Explanation::default()
        };
        self.not_checked.clear();
        self.message = self.rendered();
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
        self.message = self.rendered();
    }

    /// Adds a note.
    pub fn add_sentence(&mut self, sentence: &str) {
        self.add(sentence, |verdict| &mut verdict.explanation.notes);
    }

    pub fn add_next_step(&mut self, sentence: &str) {
        self.add(sentence, |verdict| &mut verdict.explanation.next_steps);
    }

    /// Takes out a step that this user cannot take.
    pub fn remove_next_step(&mut self, sentence: &str) {
        self.reword("", |verdict| {
            verdict.explanation.next_steps.retain(|step| step != sentence)
        });
    }

    /// Takes out a note that does not hold for this user.
    pub fn remove_sentence(&mut self, sentence: &str) {
        self.reword("", |verdict| {
            verdict.explanation.notes.retain(|note| note != sentence)
        });
    }

    /// Calls the fields of a Topic by the names that they have for this user. The first of the `names` that fits counts.
    pub fn rename_fields(&mut self, names: &[(&str, &str)]) {
        let rename = |text: &mut String| {
            for (field, name) in names {
                *text = text.replace(field, name);
            }
        };
        let words = &mut self.explanation;
        let lists = [
            &mut words.notes,
            &mut words.next_steps,
            &mut words.details,
            &mut self.warnings,
        ];
        lists.into_iter().flatten().for_each(rename);
        [&mut words.finding, &mut words.cause, &mut self.message]
            .into_iter()
            .for_each(rename);
    }

    /// The start of the message: the change, what becomes of it, and why.
    pub fn brief(&self) -> String {
        let Explanation { finding, cause, .. } = self.parts();
        match self.message.split_once(&cause).filter(|_| !cause.is_empty()) {
            Some((start, _)) => format!("{start}{cause}"),
            None => finding,
        }
    }

    pub fn add_detail(&mut self, sentence: &str) {
        self.add(sentence, |verdict| &mut verdict.explanation.details);
    }

    pub fn add_caveat(&mut self, sentence: &str) {
        self.add(sentence, |verdict| &mut verdict.explanation.caveats);
    }

    /// Reports something that the check left out, once: `Not checked: WHAT`.
    pub fn add_not_checked(&mut self, what: impl Into<String>) {
        let what = what.into();
        if !self.not_checked.contains(&what) {
            self.add_caveat(&format!("Not checked: {what}"));
            self.not_checked.push(what);
        }
    }

    pub fn add_warning(&mut self, warning: String) {
        let sentence = format!("Warning: {warning}");
        self.reword(&sentence, |verdict| verdict.warnings.push(warning));
    }

    /// Names the reader with least time left.
    #[cfg(test)]
    pub(crate) fn set_closest_reader(&mut self, reader: ClosestReader) {
        self.reword(&reader.sentence(), |verdict| {
            verdict.closest_reader = Some(reader);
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
        let mut trimmed = self.trim.iter().flat_map(|trim| &trim.partitions);
        match self.verdict {
            Outcome::Refused if self.reason == Reason::ObserveOnly => (Attention::Blocked, "is not applied"),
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
            Outcome::Refused => (Attention::Blocked, "is blocked"),
            Outcome::Clamped => (Attention::Blocked, "applies in part"),
            _ if broken_max_age(self).is_some() => (Attention::Blocked, "lets records outlive maxAge"),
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
            _ if trimmed.any(|one| one.start_after > one.log_start) => {
                (Attention::Warning, "trims records that are read")
            }
            Outcome::Applied if self.warnings.is_empty() => (Attention::Safe, "applies safely"),
            Outcome::Applied => (Attention::Warning, "applies with a warning"),
            Outcome::Unchanged if !self.warnings.is_empty() => (Attention::Warning, "changes no setting"),
            Outcome::Unchanged if !self.not_checked.is_empty() => {
                (Attention::Unchanged, "changes no setting")
            }
            Outcome::Unchanged => (Attention::Unchanged, "changes nothing"),
        }
    }

    /// Whether the message is made of the parts. A program may have set one of its own.
    pub fn is_in_parts(&self) -> bool {
        self.message == self.rendered()
    }

    /// Makes the message of the parts as they are.
    pub(crate) fn render(&mut self) {
        self.message = self.rendered();
    }

    fn add(&mut self, sentence: &str, part: fn(&mut Self) -> &mut Vec<String>) {
        self.reword(sentence, |verdict| part(verdict).push(sentence.to_owned()));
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

    fn rendered(&self) -> String {
        let words = &self.explanation;
        let closest = self.closest_reader.iter().map(ClosestReader::sentence);
        let warnings = self.warnings.iter().map(|warning| format!("Warning: {warning}"));
        let risks: Vec<String> = closest.chain(warnings).collect();
        let rest = [
            &words.notes,
            &words.details,
            &risks,
            &words.next_steps,
            &words.caveats,
        ];
        joined(
            std::iter::once(&words.finding)
                .chain(rest.into_iter().flatten())
                .map(String::as_str),
        )
    }
}

fn joined<'a>(sentences: impl IntoIterator<Item = &'a str>) -> String {
    let mut text = String::new();
    for sentence in sentences.into_iter().filter(|sentence| !sentence.is_empty()) {
        if !text.is_empty() {
            text.push_str(if text.ends_with(['.', '?']) { " " } else { ". " });
        }
        text.push_str(sentence);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_has_the_parts_in_one_order_whichever_came_first() {
        let mut verdict = Verdict::of(Outcome::Refused, Reason::SlowReader, "blocked".to_owned());
        verdict.add_not_checked("mirrors");
        verdict.add_next_step("Wait");
        verdict.add_warning("seconds".to_owned());
        verdict.add_sentence("A note");
        assert_eq!(
            verdict.message,
            "blocked. A note. Warning: seconds. Wait. Not checked: mirrors"
        );
        assert_eq!(verdict.parts().next_steps, ["Wait"]);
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
