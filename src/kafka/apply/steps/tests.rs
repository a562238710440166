//! A cluster in miniature: one topic, one reader that may move back at any moment, replies that get lost, and
//! a process that is killed between any two steps.
use proptest::prelude::*;
use tidemark_protocol::admin::ConfigOperation;

use super::*;

/// `retention.ms` below which the reader loses records, while it is behind.
const NEEDED: i64 = 500;

#[derive(Debug, Clone, Copy)]
enum Fault {
    None,
    /// The process is killed before the step.
    KilledBefore,
    /// The step takes effect, and the process is killed before it knows.
    KilledAfter,
    /// The step takes effect, and its reply is lost.
    ReplyLost,
    /// The step does not arrive.
    RequestLost,
    /// Another client changes another key first.
    OthersEdit,
    /// The reader is reset to the beginning first.
    Reset,
    /// The brokers still answer with the settings from before.
    BrokersLag,
}

fn fault() -> impl Strategy<Value = Fault> {
    prop_oneof![
        6 => Just(Fault::None),
        1 => Just(Fault::KilledBefore),
        1 => Just(Fault::KilledAfter),
        1 => Just(Fault::ReplyLost),
        1 => Just(Fault::RequestLost),
        1 => Just(Fault::OthersEdit),
        1 => Just(Fault::Reset),
        1 => Just(Fault::BrokersLag),
    ]
}

struct Cluster {
    overrides: Overrides,
    intent: Option<WriteIntent>,
    is_behind: bool,
    /// A reset since the last verification: the moment that no protocol covers.
    is_reset: bool,
}

impl Cluster {
    fn are_readers_safe(&self, overrides: &Overrides) -> bool {
        let retention = overrides
            .get("retention.ms")
            .map_or(i64::MAX, |value| value.parse().unwrap());
        !self.is_behind || retention >= NEEDED
    }

    fn alter(&mut self, edits: &[ConfigEdit]) {
        for edit in edits {
            match &edit.value {
                Some(value) => self.overrides.insert(edit.name.clone(), value.clone()),
                None => self.overrides.remove(&edit.name),
            };
        }
    }

    fn take(&mut self, step: &Step, after: &Overrides) -> StepResult {
        match step {
            Step::Validate(_) | Step::Wait(_) | Step::Finish(_) => {}
            Step::Check => return StepResult::Checked(self.are_readers_safe(after)),
            Step::Store(intent) => self.intent = Some(intent.clone()),
            Step::Alter(edits) | Step::RollBack(edits) => self.alter(edits),
            Step::Verify => {
                self.is_reset = false;
                return StepResult::Verified(Verification {
                    readers_are_safe: self.are_readers_safe(&self.overrides.clone()),
                    overrides: Some(self.overrides.clone()),
                });
            }
            Step::ClearIntent => self.intent = None,
        }
        StepResult::Done
    }
}

fn overrides(pairs: &[(&str, &str)]) -> Overrides {
    pairs
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 5_000, failure_persistence: None, ..ProptestConfig::default() })]

    /// However it ends, no intent is left, and the lower limit is in force only where the reader is safe.
    #[test]
    fn no_interruption_leaves_an_intent_or_a_reader_at_risk(
        faults in prop::collection::vec(fault(), 0..30),
        is_behind in any::<bool>(),
    ) {
        let before = overrides(&[("retention.ms", "1000"), ("segment.ms", "7")]);
        let after = overrides(&[("retention.ms", "100"), ("flush.ms", "9")]);
        let change = WriteIntent { request_id: "1".to_owned(), before: before.clone(), after: after.clone(), ..WriteIntent::default() };
        let mut cluster = Cluster { overrides: before.clone(), intent: None, is_behind, is_reset: false };
        let mut apply = Apply::new(change.clone());
        let mut faults = faults.into_iter();
        let outcome = loop {
            let step = apply.next();
            if let Step::Finish(outcome) = step {
                break outcome;
            }
            let fault = faults.next().unwrap_or(Fault::None);
            let is_killed = match fault {
                Fault::KilledBefore => true,
                Fault::OthersEdit => {
                    cluster.overrides.insert("max.message.bytes".to_owned(), "5".to_owned());
                    false
                }
                Fault::Reset => {
                    (cluster.is_behind, cluster.is_reset) = (true, true);
                    false
                }
                _ => false,
            };
            let result = match fault {
                Fault::KilledBefore | Fault::RequestLost => StepResult::Failed,
                Fault::BrokersLag if step == Step::Verify => {
                    cluster.is_reset = false;
                    StepResult::Verified(Verification { overrides: Some(before.clone()), readers_are_safe: true })
                }
                _ => cluster.take(&step, &after),
            };
            if is_killed || matches!(fault, Fault::KilledAfter) {
                apply = match cluster.intent.clone() {
                    Some(intent) => Apply::resume(intent),
                    None => break ApplyOutcome::NotApplied,
                };
                continue;
            }
            let result = if matches!(fault, Fault::ReplyLost) { StepResult::Failed } else { result };
            apply = apply.report(&result);
        };
        prop_assert_eq!(&cluster.intent, &None);
        let is_in_force = cluster.overrides.get("retention.ms") == after.get("retention.ms");
        prop_assert!(is_in_force || outcome != ApplyOutcome::Applied);
        prop_assert!(!is_in_force || !cluster.is_behind || cluster.is_reset, "{:?}", outcome);
        for key in ["retention.ms", "segment.ms", "flush.ms"] {
            let wanted = if is_in_force { after.get(key) } else { before.get(key) };
            prop_assert_eq!(cluster.overrides.get(key), wanted, "{}", key);
        }
    }
}

#[test]
fn only_our_own_keys_are_set_back() {
    let intent = WriteIntent {
        request_id: String::new(),
        at_ms: 0,
        logs: Vec::new(),
        before: overrides(&[("retention.ms", "1000")]),
        after: overrides(&[("retention.ms", "100"), ("retention.bytes", "5")]),
    };
    let apply = Apply::resume(intent);
    let now = overrides(&[("retention.ms", "100"), ("retention.bytes", "7")]);
    let back: Vec<String> = apply.edits_back(&now).into_iter().map(|edit| edit.name).collect();
    assert_eq!(back, ["retention.ms"]);
}

#[test]
fn a_reader_that_moved_back_in_between_gets_the_old_limit_again() {
    let intent = WriteIntent {
        request_id: String::new(),
        at_ms: 0,
        logs: Vec::new(),
        before: Overrides::new(),
        after: overrides(&[("retention.ms", "100")]),
    };
    let verified = |readers_are_safe| {
        StepResult::Verified(Verification {
            overrides: Some(overrides(&[("retention.ms", "100")])),
            readers_are_safe,
        })
    };
    let apply = Apply::new(intent)
        .report(&StepResult::Done)
        .report(&StepResult::Checked(true))
        .report(&StepResult::Done)
        .report(&StepResult::Done)
        .report(&verified(true))
        .report(&StepResult::Done)
        .report(&verified(false));
    let edit = ConfigEdit {
        name: "retention.ms".to_owned(),
        operation: ConfigOperation::Delete,
        value: None,
    };
    assert_eq!(apply.next(), Step::RollBack(vec![edit]));
}

#[test]
fn a_change_that_is_partly_in_force_is_rolled_back() {
    let lag = ("min.compaction.lag.ms", "70");
    let intent = WriteIntent {
        after: overrides(&[("cleanup.policy", "compact"), lag]),
        ..WriteIntent::default()
    };
    let unanswered = Apply::new(intent.clone())
        .report(&StepResult::Done)
        .report(&StepResult::Checked(true))
        .report(&StepResult::Done)
        .report(&StepResult::Failed);
    for apply in [Apply::resume(intent), unanswered] {
        let apply = apply.report(&StepResult::Verified(Verification {
            overrides: Some(overrides(&[lag])),
            readers_are_safe: true,
        }));
        assert!(matches!(apply.next(), Step::RollBack(_)));
    }
}
