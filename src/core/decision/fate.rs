//! What becomes of a change after it was decided on, which only the storage that makes it finds out.
use crate::contract::{Outcome, SettingChange, Verdict};
use crate::reason::Reason;

/// How a change has ended otherwise than its decision alone would say. None of these lets a blocked change through.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate<'a> {
    /// It is blocked, and lower limits that a further decision has allowed are in force.
    Clamped,
    /// A plan predicts that.
    WouldBeClamped,
    /// It was allowed and made, and the decision afterwards has blocked it.
    RolledBack,
    /// It is allowed, but the cluster is only observed. These are the change in words, and the cause.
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
        let mut parts = self.not_applied.iter();
        self.verdict == Outcome::Refused
            && parts.any(|part| part.reason == self.reason && part.message == self.explanation.finding)
            && self.changes.iter().any(|change| change.key != "partitions")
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
    pub fn leave_to_others(&mut self, deletes_nothing: bool) {
        let is_of_part = self.not_applied.iter().any(|part| part.reason == self.reason);
        if self.verdict == Outcome::Refused
            && (is_of_part || (self.reason == Reason::Unsupported && deletes_nothing))
        {
            self.warnings.insert(0, self.parts().finding);
            self.verdict = Outcome::Applied;
        }
    }

    /// Puts what became of the change before the words of its decision.
    pub fn meet(&mut self, fate: Fate<'_>) {
        let clamped = (Outcome::Clamped, Reason::Clamped);
        let (ruling, sentence) = match fate {
            Fate::Clamped => (clamped, "applied as far as readers allow".to_owned()),
            Fate::WouldBeClamped => (clamped, "would be applied as far as readers allow".to_owned()),
            Fate::RolledBack => (
                (Outcome::Refused, self.reason),
                "the change was in force for a moment and was rolled back".to_owned(),
            ),
            Fate::OnlyObserved(change, why) => (
                (Outcome::Refused, Reason::ObserveOnly),
                format!("{change} would be applied, but {why}"),
            ),
        };
        (self.verdict, self.reason) = ruling;
        self.lead_with(&sentence);
    }
}
