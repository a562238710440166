//! The message of a verdict, in four lengths. Each opens with who loses what, and then the one thing to do first.
use super::{Explanation, Outcome, RemedyKind, Verdict};

/// How much of a verdict a message has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Length {
    Brief,
    Opening,
    Short,
    Whole,
}

impl Explanation {
    /// The one thing to do first.
    pub fn first_step(&self) -> Option<&String> {
        let mut steps = self.steps();
        steps.find_map(|(step, kind)| (!RemedyKind::OTHER_WAYS_OUT.contains(&kind)).then_some(step))
    }

    /// The next steps that a short message does without, because there is a better one.
    pub fn other_ways_out(&self) -> impl Iterator<Item = (&String, RemedyKind)> {
        let has_better = self.first_step().is_some();
        self.steps()
            .filter(move |(_, kind)| has_better && RemedyKind::OTHER_WAYS_OUT.contains(kind))
    }

    /// The next steps beside the other ways out. The value that accepts a loss stays, because users copy it from there.
    pub fn short_steps(&self) -> Vec<String> {
        let left_out = self
            .other_ways_out()
            .filter(|(_, kind)| *kind != RemedyKind::AcceptLossOnce);
        let left_out = Vec::from_iter(left_out.map(|(step, _)| step));
        Vec::from_iter(
            self.next_steps
                .iter()
                .filter(|step| !left_out.contains(step))
                .cloned(),
        )
    }

    fn steps(&self) -> impl Iterator<Item = (&String, RemedyKind)> {
        let kinds = self.next_step_kinds.iter().copied();
        self.next_steps
            .iter()
            .zip(kinds.chain(std::iter::repeat(RemedyKind::Other)))
    }

    fn has_cause(&self, sentence: &str) -> bool {
        !self.cause.is_empty() && sentence.ends_with(&self.cause)
    }
}

impl Verdict {
    /// The start of the message: the change, what becomes of it, and why.
    pub fn brief(&self) -> String {
        self.shortened_to(Length::Brief)
    }

    /// [`Self::brief`] and the first step.
    pub fn opening(&self) -> String {
        self.shortened_to(Length::Opening)
    }

    /// The message without offsets, margins and the other ways out. It begins with [`Self::opening`].
    pub fn short_message(&self) -> String {
        self.shortened_to(Length::Short)
    }

    /// Whether the message is made of the parts. A program or an earlier release may have set another.
    pub fn is_in_parts(&self) -> bool {
        self.message == self.rendered()
    }

    pub(super) fn rendered(&self) -> String {
        self.message_of(Length::Whole)
    }

    fn shortened_to(&self, length: Length) -> String {
        match self.is_in_parts() {
            true => self.message_of(length),
            false => self.message.clone(),
        }
    }

    fn message_of(&self, length: Length) -> String {
        let (words, is_whole) = (&self.explanation, length == Length::Whole);
        // What became of a change stands before the finding of its decision, which is then a note or a detail.
        let details = words
            .details
            .iter()
            .filter(|one| is_whole || words.has_cause(one));
        let mut all = Vec::from_iter(
            [&words.finding]
                .into_iter()
                .chain(&words.notes)
                .chain(details)
                .cloned(),
        );
        let rest = all.split_off(1 + all.iter().position(|one| words.has_cause(one)).unwrap_or(0));
        let first_step = words.first_step();
        all.extend(first_step.filter(|_| length >= Length::Opening).cloned());
        if length >= Length::Short {
            all.extend(rest);
            let closest = self
                .closest_reader
                .iter()
                .filter(|one| is_whole || one.is_endangered);
            all.extend(closest.map(|one| one.sentence()));
            all.extend(self.warnings.iter().map(|warning| format!("Warning: {warning}")));
            let steps = if is_whole {
                words.next_steps.clone()
            } else {
                words.short_steps()
            };
            all.extend(steps.into_iter().filter(|step| Some(step) != first_step));
            // What a check has left out cannot make a block wrong.
            if is_whole || self.verdict != Outcome::Refused || self.applies_the_rest() {
                all.extend(words.caveats.iter().cloned());
            }
        }
        joined(all.iter().map(String::as_str))
    }
}

pub(super) fn joined<'a>(sentences: impl IntoIterator<Item = &'a str>) -> String {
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
    use crate::contract::{Disposition, Remedy};
    use crate::reason::Reason;

    fn blocked() -> Verdict {
        let mut verdict = Verdict::blocked(Reason::SlowReader, "blocked: b loses".to_owned());
        verdict.explanation.cause = "b loses".to_owned();
        verdict.explanation.details.push("Offsets".to_owned());
        verdict.render();
        verdict.add_not_checked("mirrors");
        verdict.add_next_step(Remedy::ShortenMargin);
        verdict
    }

    #[test]
    fn each_length_begins_with_the_shorter_one() {
        let mut verdict = blocked();
        verdict.add_next_step(Remedy::StartAbsentGroup { limits: None });
        verdict.add_warning("seconds".to_owned());
        assert_eq!(verdict.brief(), "blocked: b loses");
        assert_eq!(
            verdict.opening(),
            "blocked: b loses. Start it and keep it running"
        );
        assert_eq!(
            verdict.short_message(),
            "blocked: b loses. Start it and keep it running. Warning: seconds"
        );
        let whole = format!(
            "blocked: b loses. Start it and keep it running. Offsets. Warning: seconds. {}. Not checked: mirrors",
            Remedy::ShortenMargin
        );
        assert_eq!(verdict.message, whole);

        verdict.explanation.sums_up_readers = true;
        verdict.record_outcome(Disposition::RolledBack);
        assert!(
            verdict
                .opening()
                .ends_with("rolled back. blocked: b loses. Start it and keep it running"),
            "{verdict:?}"
        );
        assert!(verdict.short_message().starts_with(&verdict.opening()));
    }

    #[test]
    fn the_only_way_out_stays_and_so_do_the_caveats_of_a_change_that_goes_in() {
        assert!(blocked().short_message().ends_with("spec.readers.headroom"));
        let mut applied = Verdict::applied("allowed".to_owned());
        applied.add_not_checked("mirrors");
        assert_eq!(applied.short_message(), "allowed. Not checked: mirrors");
    }
}
