//! A verdict in the words that `kubectl apply` prints: warnings, the verdict first.
//!
//! Kubernetes asks for at most 120 characters a warning. Where all have more than 4,096, the API server cuts each at 256,
//! and drops the rest. The bounds here are without the name of the resource.
use kube::core::admission::AdmissionRequest;
use kube::{Resource, ResourceExt as _};
use tidemark_core::contract::{ClosestReader, NotApplied, Outcome, ProblemCode, ReaderAtRisk, Verdict};
use tidemark_core::decision::deciding_in_words;
use tidemark_core::reason::Reason;
use tidemark_core::storage::StorageError;
use tidemark_core::text;
use tidemark_core::units::about_duration_ms;
use tidemark_resource::desired::Violation;

/// The most characters of a first warning that names a reader.
const FIRST: usize = 120;
/// The most characters of every other one.
const LONGEST: usize = 256;
/// What is left of a name where the change needs the room.
const SHORTEST_NAME: usize = 12;
/// The most lines after the first.
const MAX_LINES: usize = 5;

/// What a check of a change found.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Check {
    /// The change applies safely.
    #[default]
    Safe,
    /// The change applies, in part or with a loss that the Topic allows.
    Notable,
    /// An apply would leave the Topic not ready.
    Blocked,
    /// The check could not be made.
    Unchecked,
}

/// The answer to one change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Answer {
    /// What the check found.
    pub check: Check,
    /// What to report, the verdict first; empty where the change applies safely.
    pub warnings: Vec<String>,
}

impl Answer {
    /// The change was not checked, for this reason; it goes through.
    pub fn unchecked(why: &str) -> Self {
        let rest = "; the guard checks it when it is applied";
        let warning = format!("not checked: {}{rest}", fit(why, available("not checked", rest)));
        Self {
            check: Check::Unchecked,
            warnings: vec![warning],
        }
    }

    /// The change is safe and is applied when the pause ends. It is never denied: edits are what a pause is
    /// for.
    pub fn paused() -> Self {
        Self {
            check: Check::Notable,
            warnings: first("not applied", "the Topic is paused", Reason::Paused),
        }
    }

    /// The Topic is invalid.
    pub fn invalid(violations: &[Violation]) -> Self {
        let violations: Vec<String> = violations.iter().map(ToString::to_string).collect();
        let mut warnings = first(
            "invalid",
            violations.first().map_or("", String::as_str),
            Reason::Invalid,
        );
        let others = violations.iter().skip(1).take(MAX_LINES);
        warnings.extend(others.map(|violation| fit(violation, LONGEST)));
        Self {
            check: Check::Blocked,
            warnings,
        }
    }

    /// Adds warnings that never deny a change.
    pub(crate) fn with_notes(mut self, notes: &[String]) -> Self {
        if self.check == Check::Safe && !notes.is_empty() {
            self.check = Check::Notable;
        }
        for warning in notes.iter().flat_map(|note| clauses(note)) {
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
        self
    }

    /// Adds the warning about rules that the engine does not enforce. It never denies, because the settings and the
    /// rules are applied all the same.
    pub(crate) fn with_unenforced_access(mut self, part: Option<NotApplied>) -> Self {
        let Some(part) = part else { return self };
        if self.check == Check::Safe {
            self.check = Check::Notable;
        }
        self.warnings
            .extend(first("not ready", &part.message, part.reason));
        self
    }

    /// The warnings of a response. Each names its resource, because kubectl prints equal warnings only once.
    pub(super) fn warnings_on<K: Resource>(self, request: &AdmissionRequest<K>) -> Option<Vec<String>> {
        // The deletion of a collection has no name, but each of its objects.
        let object = request.object.as_ref().or(request.old_object.as_ref());
        let name = text::name(&object.map_or_default(|object| object.name_any()));
        let named =
            |warning: &String| format!("{name}: {}", warning.replacen(&format!(": {name}: "), ": ", 1));
        (!self.warnings.is_empty()).then(|| self.warnings.iter().map(named).collect())
    }

    fn of_verdict(verdict: &Verdict) -> Self {
        if verdict.applies_the_rest() {
            let mut warnings = first("applies in part", &verdict.explanation.finding, verdict.reason);
            let rest = Verdict {
                verdict: Outcome::Applied,
                reason: Reason::LossAccepted,
                ..verdict.clone()
            };
            warnings.extend(Self::of_verdict(&rest).warnings);
            let check = Check::Blocked;
            return Self { check, warnings };
        }
        let (check, lead) = match verdict.verdict {
            Outcome::Refused => (Check::Blocked, "blocked"),
            Outcome::Clamped => (Check::Notable, "applies in part"),
            _ if verdict.readers_at_risk.is_empty() => {
                let endangered = verdict.endangered_reader().map(ClosestReader::warning);
                return Self::default().with_notes(endangered.as_slice());
            }
            _ => (Check::Notable, "loss accepted"),
        };
        if verdict.readers_at_risk.len() > 1 && !verdict.readers.is_empty() {
            let warnings = of_totals(lead, verdict);
            return Self { check, warnings };
        }
        let warnings = match verdict.readers_at_risk.first() {
            Some(reader) => vec![first_of_reader(lead, reader, verdict.reason)],
            None => first(lead, &verdict.parts().finding, verdict.reason),
        };
        Self { check, warnings }
    }
}

impl From<Result<Verdict, StorageError>> for Answer {
    fn from(answer: Result<Verdict, StorageError>) -> Self {
        match answer {
            Ok(verdict) => Self::of_verdict(&verdict)
                .with_notes(&Vec::from_iter(verdict.explanation.first_step().cloned()))
                .with_notes(&verdict.warnings)
                .with_notes(&verdict.explanation.short_steps()),
            Err(StorageError::Refused(problem)) if problem.code == ProblemCode::Invalid => Self {
                check: Check::Blocked,
                warnings: first("invalid", &problem.detail, Reason::Invalid),
            },
            Err(error) => Self::unchecked(&error.to_string()),
        }
    }
}

/// Takes out of a verdict that its rules are not enforced, which leaves the verdict on all else.
pub(super) fn take_unenforced_access(verdict: &mut Verdict) -> Option<NotApplied> {
    let mut parts = verdict.not_applied.iter();
    let index = parts.position(|part| part.reason == Reason::AccessNotEnforced)?;
    if verdict.reason == Reason::AccessNotEnforced && verdict.is_refused_for_part() {
        verdict.verdict = Outcome::Applied;
        verdict.reason = match verdict.readers_at_risk.is_empty() {
            true => Reason::Applied,
            false => Reason::LossAccepted,
        };
    }
    Some(verdict.not_applied.remove(index))
}

/// `blocked: billing would lose 350 records (partition 0); tidemark explain SlowReader`. Only the name is
/// cut.
fn first_of_reader(lead: &str, reader: &ReaderAtRisk, reason: Reason) -> String {
    let partition = reader.partition;
    let rest = match reader.position {
        Some(_) => {
            let (loses, count) = match reader.records_at_least {
                _ if !reader.certain => ("may lose up to", reader.records_at_risk),
                Some(at_least) if at_least < reader.records_at_risk => ("would lose at least", at_least),
                _ => ("would lose", reader.records_at_risk),
            };
            format!(" {loses} {} (partition {partition})", records(count))
        }
        None => format!(" has no known position (partition {partition})"),
    };
    let rest = format!("{rest}; tidemark explain {reason}");
    format!("{lead}: {}{rest}", fit(&reader.name, available(lead, &rest)))
}

/// The change with the worst reader and its total, then the readers. A change that leaves no space for the total
/// gets the second line.
fn of_totals(lead: &str, verdict: &Verdict) -> Vec<String> {
    let change = deciding_in_words(&verdict.changes);
    let worst = verdict.readers.first().into_iter().flat_map(|worst| {
        let rest = format!(" {}", worst.loss());
        let line = |lead: &str| {
            let name = fit(&worst.name, available(lead, &rest).max(SHORTEST_NAME));
            format!("{lead}: {name}{rest}")
        };
        match line(&format!("{lead}: {change}")) {
            _ if change.is_empty() => vec![fit(&line(lead), FIRST)],
            whole if whole.chars().count() <= FIRST => vec![whole],
            _ => vec![
                fit(&line(lead), FIRST),
                fit(&format!("change: {change}"), LONGEST),
            ],
        }
    });
    let listed = verdict
        .readers
        .iter()
        .take(MAX_LINES)
        .enumerate()
        .map(|(index, reader)| {
            let behind = reader
                .behind_ms
                .map(|ms| format!(", {} behind", about_duration_ms(ms)));
            let state = format!("{}{}", reader.state(), behind.unwrap_or_default());
            let rest = match index {
                // The first line has its loss.
                0 => format!(": {state}"),
                _ => format!(" ({state}) {}", reader.loss()),
            };
            fit(&reader.name, LONGEST.saturating_sub(rest.len())) + &rest
        });
    let more = match verdict.readers.len().saturating_sub(MAX_LINES) + verdict.more_readers as usize {
        0 => String::new(),
        more => format!("{more} more readers are at risk; "),
    };
    let last = format!("{more}see tidemark explain {}", verdict.reason);
    worst.chain(packed(listed.chain([last]))).collect()
}

/// These clauses in as few warnings as hold them.
fn packed(clauses: impl Iterator<Item = String>) -> Vec<String> {
    let mut warnings: Vec<String> = Vec::new();
    for clause in clauses {
        match warnings.last_mut() {
            Some(last) if last.chars().count() + 2 + clause.chars().count() <= LONGEST => {
                last.push_str("; ");
                last.push_str(&clause);
            }
            _ => warnings.push(clause),
        }
    }
    warnings
}

/// The message after its verdict, or below it where the API server would cut that line.
fn first(lead: &str, message: &str, reason: Reason) -> Vec<String> {
    let whole = format!("{lead}: {}; tidemark explain {reason}", text::escaped(message));
    if whole.chars().count() <= LONGEST {
        return vec![whole];
    }
    let verdict = format!("{lead}: see tidemark explain {reason}");
    std::iter::once(verdict).chain(clauses(message)).collect()
}

/// A note in one warning, or in two where it is too long: its advice comes last, and must not be cut off.
fn clauses(note: &str) -> Vec<String> {
    let is_long = text::escaped(note).chars().count() > LONGEST;
    match note.split_once("; ").filter(|_| is_long) {
        Some((finding, rest)) => vec![fit(finding, LONGEST), fit(rest, LONGEST)],
        None => vec![fit(note, LONGEST)],
    }
}

/// What is left of the first line between `LEAD: ` and the rest.
fn available(lead: &str, rest: &str) -> usize {
    FIRST.saturating_sub(lead.len() + 2 + rest.len())
}

fn records(count: i64) -> String {
    match count {
        1 => "1 record".to_owned(),
        _ => format!("{count} records"),
    }
}

/// The text without characters that do nothing good to a terminal or a header, in at most `most` characters.
fn fit(text: &str, most: usize) -> String {
    let text = text::escaped(text);
    match text.chars().count() > most {
        true => text::truncated(&text, most.saturating_sub(1)),
        false => text,
    }
}

#[cfg(test)]
mod tests {
    use tidemark_core::contract::{Problem, ReaderKind};

    use super::*;

    fn reader(name: &str, partition: i32, records_at_risk: i64) -> ReaderAtRisk {
        ReaderAtRisk {
            kind: ReaderKind::Group,
            name: name.to_owned(),
            partition,
            position: Some(250),
            records_at_risk,
            records_at_least: None,
            behind_ms: Some(8 * 86_400_000),
            detail: None,
            certain: true,
        }
    }

    #[test]
    fn a_blocked_change_stays_blocked_beside_unenforced_access() {
        for &reason in Reason::ALL {
            let mut verdict = Verdict::blocked(reason, "blocked".to_owned());
            verdict.not_applied = vec![NotApplied::new(Reason::AccessNotEnforced, "not enforced")];
            assert!(take_unenforced_access(&mut verdict).is_some());
            assert_eq!((verdict.verdict, verdict.reason), (Outcome::Refused, reason));
        }
    }

    #[test]
    fn four_slow_readers_are_two_warnings_and_a_note_is_given_once() {
        let names = ["a", "b", "c", "d"];
        let mut verdict = Verdict::blocked(Reason::SlowReader, "blocked".to_owned());
        verdict.readers_at_risk = names.map(|name| reader(name, 0, 5)).into();
        let totals = names.map(|name| {
            serde_json::json!({
                "kind": "Group", "name": name, "partitions": 1, "recordsAtRisk": 5, "recordsAtLeast": 5, "live": true
            })
        });
        verdict.readers = serde_json::from_value(serde_json::json!(totals)).unwrap();
        let answer = Answer::from(Ok(verdict));
        assert_eq!(answer.warnings.len(), 2, "{answer:?}");
        assert!(answer.warnings[1].ends_with(
            "d (live) would lose 5 unread records on 1 partition; see tidemark explain SlowReader"
        ));
        let notes = ["a note".to_owned()];
        assert_eq!(answer.with_notes(&notes).with_notes(&notes).warnings.len(), 3);
    }

    fn verdict(outcome: Outcome, reason: Reason, readers: Vec<ReaderAtRisk>) -> Answer {
        let mut verdict = Verdict::of(outcome, reason, "what is wrong".to_owned());
        verdict.readers_at_risk = readers;
        Answer::from(Ok(verdict))
    }

    #[test]
    fn one_reader_at_risk_is_one_warning() {
        let answer = verdict(
            Outcome::Refused,
            Reason::SlowReader,
            vec![reader("billing", 0, 350)],
        );
        assert_eq!(answer.check, Check::Blocked);
        assert_eq!(
            answer.warnings,
            ["blocked: billing would lose 350 records (partition 0); tidemark explain SlowReader",]
        );
        let accepted = verdict(Outcome::Applied, Reason::LossAccepted, vec![reader("b", 1, 1)]);
        assert_eq!(accepted.check, Check::Notable);
        assert_eq!(
            accepted.warnings[0],
            "loss accepted: b would lose 1 record (partition 1); tidemark explain LossAccepted"
        );
        let conflict = verdict(Outcome::Refused, Reason::Conflict, Vec::new());
        assert_eq!(
            conflict.warnings,
            ["blocked: what is wrong; tidemark explain Conflict"]
        );
        assert_eq!(
            verdict(Outcome::Applied, Reason::Applied, Vec::new()),
            Answer::default()
        );
    }

    #[test]
    fn unenforced_access_neither_denies_a_change_nor_hides_what_does() {
        let answer = |reason, readers| {
            let mut verdict = Verdict::blocked(reason, "open".to_owned());
            verdict.not_applied = vec![NotApplied::new(Reason::AccessNotEnforced, "open")];
            verdict.readers_at_risk = readers;
            let part = take_unenforced_access(&mut verdict);
            Answer::from(Ok(verdict)).with_unenforced_access(part)
        };
        let warning = "not ready: open; tidemark explain AccessNotEnforced";
        let alone = answer(Reason::AccessNotEnforced, Vec::new());
        assert!(
            alone.check == Check::Notable && alone.warnings == [warning],
            "{alone:?}"
        );
        for (reason, check, lead) in [
            (Reason::SlowReader, Check::Blocked, "blocked: b "),
            (Reason::AccessNotEnforced, Check::Notable, "loss accepted: b "),
        ] {
            let both = answer(reason, vec![reader("b", 0, 1)]);
            assert!(
                both.check == check && both.warnings[0].starts_with(lead),
                "{both:?}"
            );
            assert_eq!(both.warnings.last().unwrap(), warning);
        }
    }

    #[test]
    fn an_upper_bound_is_not_worded_as_the_loss() {
        let first = |certain, records_at_least| {
            let reader = ReaderAtRisk {
                certain,
                records_at_least,
                ..reader("billing", 0, 11)
            };
            verdict(Outcome::Refused, Reason::SlowReader, vec![reader])
                .warnings
                .remove(0)
        };
        assert!(first(true, Some(2)).starts_with("blocked: billing would lose at least 2 records ("));
        assert!(first(true, Some(11)).starts_with("blocked: billing would lose 11 records ("));
        assert!(first(false, None).starts_with("blocked: billing may lose up to 11 records ("));
    }

    #[test]
    fn an_invalid_topic_is_blocked_and_an_engine_that_is_away_blocks_nothing() {
        let refused = |code| {
            let problem = Problem::new(code, "partitionConfig[5]: the topic has 2 partitions");
            Answer::from(Err(StorageError::Refused(Box::new(problem))))
        };
        let invalid = refused(ProblemCode::Invalid);
        assert_eq!(invalid.check, Check::Blocked);
        assert_eq!(
            invalid.warnings,
            ["invalid: partitionConfig[5]: the topic has 2 partitions; tidemark explain Invalid"]
        );
        let away = refused(ProblemCode::NotReady);
        assert!(away.check == Check::Unchecked && away.warnings[0].starts_with("not checked: "));
    }

    #[test]
    fn names_and_figures_of_any_length_stay_within_the_bounds() {
        let long = "\u{202e}\n\"nämé".repeat(200);
        let mut readers: Vec<ReaderAtRisk> = (0..10).map(|_| reader(&long, i32::MAX, i64::MAX)).collect();
        readers[0].behind_ms = Some(i64::MAX);
        let mut all = vec![
            verdict(Outcome::Clamped, Reason::ReadersIncomplete, readers.clone()),
            Answer::unchecked(&long),
        ];
        for reader in &mut readers {
            reader.position = None;
        }
        all.push(verdict(Outcome::Refused, Reason::ReaderUnknown, readers));
        let mut message = Verdict::blocked(Reason::PartitionDecrease, long);
        message.more_readers_at_risk = u32::MAX;
        all.push(Answer::from(Ok(message)));
        for answer in all {
            let lengths: Vec<usize> = answer.warnings.iter().map(|line| line.chars().count()).collect();
            assert!(lengths[0] <= FIRST, "{answer:?}");
            assert!(lengths.iter().all(|length| *length <= LONGEST), "{answer:?}");
            assert!(lengths.iter().sum::<usize>() <= 4_096, "{answer:?}");
            assert!(!answer.warnings.concat().contains(['\n', '\u{202e}']));
        }
    }
}
