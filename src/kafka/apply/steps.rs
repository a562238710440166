//! Applies a lowering to a cluster, where check and change are not atomic: check, store the intent, alter, verify, and
//! roll back where a reader moved in between.
//!
//! Pure: [`Apply::next`] names the step to take, [`Apply::report`] takes its result. The [`WriteIntent`] is stored
//! before the cluster is altered and dropped after the last step, so that a restart at any point continues
//! where the change may be in force ([`Apply::resume`]).
//!
//! A reader that is reset between the check and the alteration loses records only if a retention pass runs
//! before the rollback. A rollback takes about 0.1 s and a pass comes every five minutes by default, so that
//! affects an estimated 0.03 % of such resets. Many simultaneous lowerings, a quota on fetches, a failure or
//! another client's edit delay the rollback.
use tidemark_core::settings::Overrides;
use tidemark_core::write_intent::WriteIntent;
use tidemark_protocol::admin::ConfigEdit;

use crate::edits::edits;

/// The next thing to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Ask the cluster whether it would take these edits (`validate_only`): rights, policies, values.
    Validate(Vec<ConfigEdit>),
    /// Check every reader under the new settings.
    Check,
    /// Store this intent.
    Store(WriteIntent),
    /// Alter the topic: all edits in one request, of which Kafka takes all or none.
    Alter(Vec<ConfigEdit>),
    /// Wait for this long, ms: a broker takes a moment to apply settings, and a reader to move.
    Wait(u64),
    /// Read the settings back from the broker of every replica, and check every reader again.
    Verify,
    /// Set these overrides back.
    RollBack(Vec<ConfigEdit>),
    /// Remove the stored intent.
    ClearIntent,
    /// There is nothing left to do.
    Finish(ApplyOutcome),
}

/// What came of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApplyOutcome {
    /// In force, and no reader lost a record by it.
    Applied,
    /// Not applied: a reader would lose records, or that is unknown. It stays pending.
    Blocked,
    /// The cluster does not take it.
    Rejected,
    /// The change was in force for a moment, and was rolled back.
    RolledBack,
    /// The change did not arrive at the cluster, or its intent could not be stored. It stays pending.
    NotApplied,
}

/// The result of a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepResult {
    /// Done.
    Done,
    /// The cluster refuses it.
    Refused,
    /// No response, or one that leaves the outcome of the change unknown.
    Failed,
    /// The result of [`Step::Check`]: whether every reader is proved safe.
    Checked(bool),
    /// The result of [`Step::Verify`].
    Verified(Verification),
}

/// What the cluster reports after a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verification {
    /// The overrides of the changed keys now; `None` where brokers disagree or do not answer.
    pub overrides: Option<Overrides>,
    /// Whether every reader is proved safe under them; a check that cannot be made proves nothing.
    pub readers_are_safe: bool,
}

/// How long to wait before the second verification, ms.
const VERIFY_AGAIN_MS: u64 = 1_000;

/// A lowering on its way to a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Apply {
    intent: WriteIntent,
    state: State,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum State {
    Validating,
    Checking,
    Storing,
    Altering,
    Verifying {
        again: bool,
    },
    Backoff,
    RollingBack {
        from: Overrides,
    },
    /// No broker shows the change, but they may lag behind the controller: it is overwritten.
    Withdrawing(Vec<ConfigEdit>),
    ConfirmingRollback,
    Clearing(ApplyOutcome),
    Finished(ApplyOutcome),
}

impl Apply {
    /// A change that was not begun.
    pub fn new(intent: WriteIntent) -> Self {
        Self {
            intent,
            state: State::Validating,
        }
    }

    /// A change whose intent was found at a start: it may be in force.
    pub fn resume(intent: WriteIntent) -> Self {
        Self {
            intent,
            state: State::Verifying { again: false },
        }
    }

    pub(crate) fn intent(&self) -> &WriteIntent {
        &self.intent
    }

    /// The edits that make the change.
    pub fn edits(&self) -> Vec<ConfigEdit> {
        edits(&self.intent.before, &self.intent.after)
    }

    /// The edits that would take all of it back.
    pub(crate) fn undo(&self) -> Vec<ConfigEdit> {
        edits(&self.intent.after, &self.intent.before)
    }

    /// The step to take now.
    pub fn next(&self) -> Step {
        match &self.state {
            State::Validating => Step::Validate(self.edits()),
            State::Checking => Step::Check,
            State::Storing => Step::Store(self.intent.clone()),
            State::Altering => Step::Alter(self.edits()),
            State::Verifying { .. } | State::ConfirmingRollback => Step::Verify,
            State::Backoff => Step::Wait(VERIFY_AGAIN_MS),
            State::RollingBack { from } => Step::RollBack(self.edits_back(from)),
            State::Withdrawing(edits) => Step::RollBack(edits.clone()),
            State::Clearing(_) => Step::ClearIntent,
            State::Finished(outcome) => Step::Finish(*outcome),
        }
    }

    /// Takes the result of the step.
    #[must_use]
    pub fn report(self, result: &StepResult) -> Self {
        let state = match (&self.state, result) {
            (State::Validating, StepResult::Done) => State::Checking,
            (State::Validating, StepResult::Refused) => State::Finished(ApplyOutcome::Rejected),
            (State::Validating | State::Checking, StepResult::Failed) => {
                State::Finished(ApplyOutcome::NotApplied)
            }
            (State::Checking, StepResult::Checked(true)) => State::Storing,
            (State::Checking, StepResult::Checked(false)) => State::Finished(ApplyOutcome::Blocked),
            (State::Storing, StepResult::Done) => State::Altering,
            // It may be stored all the same.
            (State::Storing, _) => State::Clearing(ApplyOutcome::NotApplied),
            (State::Altering, StepResult::Refused) => State::Clearing(ApplyOutcome::Rejected),
            // After a lost response the change may be in force.
            (State::Altering, _) => State::Verifying { again: false },
            (State::Verifying { again }, StepResult::Verified(found)) => self.verified(*again, found),
            (State::Backoff, _) => State::Verifying { again: true },
            (State::RollingBack { .. }, StepResult::Done) => State::ConfirmingRollback,
            (State::Withdrawing(_), StepResult::Done) => State::Clearing(ApplyOutcome::NotApplied),
            (State::ConfirmingRollback, StepResult::Verified(found)) => self.rolled_back(found),
            (State::Clearing(outcome), StepResult::Done) => State::Finished(*outcome),
            // Whatever failed is repeated.
            (state, _) => state.clone(),
        };
        Self { state, ..self }
    }

    fn verified(&self, again: bool, found: &Verification) -> State {
        let Some(overrides) = &found.overrides else {
            // A check that cannot be made is as bad as a reader at risk: the settings from before cost no
            // reader anything.
            return State::RollingBack {
                from: self.intent.after.clone(),
            };
        };
        if self.edits_back(overrides).is_empty() {
            let mut undo = self.undo();
            undo.retain(|edit| overrides.get(&edit.name) == edit.value.as_ref());
            return match undo.is_empty() {
                true => State::Clearing(ApplyOutcome::NotApplied),
                false => State::Withdrawing(undo),
            };
        }
        // Kafka takes all edits or none, so a part of them is the work of another client, or of an interrupted rollback.
        let is_whole = self.edits_back(overrides) == self.undo();
        match (is_whole && found.readers_are_safe, again) {
            (false, _) => State::RollingBack {
                from: overrides.clone(),
            },
            (true, false) => State::Backoff,
            (true, true) => State::Clearing(ApplyOutcome::Applied),
        }
    }

    fn rolled_back(&self, found: &Verification) -> State {
        match &found.overrides {
            Some(overrides) if self.edits_back(overrides).is_empty() => {
                State::Clearing(ApplyOutcome::RolledBack)
            }
            Some(overrides) => State::RollingBack {
                from: overrides.clone(),
            },
            None => State::ConfirmingRollback,
        }
    }

    /// The edits that take this change back, and nothing that others changed since: a key whose value is not
    /// ours any more stays.
    fn edits_back(&self, now: &Overrides) -> Vec<ConfigEdit> {
        let mut back = self.undo();
        back.retain(|edit| now.get(&edit.name) == self.intent.after.get(&edit.name));
        back
    }
}

#[cfg(test)]
mod tests;
