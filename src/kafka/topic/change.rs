//! How far the settings of a topic are from the declared ones.
use serde::{Deserialize, Serialize};
use tidemark_core::contract::{ChangeHistory, PendingChange, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::write_intent::WriteIntent;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Change {
    pub phase: Phase,
    /// The limits of a clamp that are in force. They outlast [`Phase::Clamped`] until a poll has raised them.
    pub clamp: Option<ClampedLimits>,
    /// A write that may be in force although it was not verified.
    pub intent: Option<Box<WriteIntent>>,
    /// Why the pending change was last reported as blocked.
    pub reported: Option<Reason>,
    /// What bears on the check that is under way.
    pub history: ChangeHistory,
}

/// The phase of the declared settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    /// They are in force.
    #[default]
    InForce,
    /// They wait for a check.
    Queued(Box<PendingChange>),
    Blocked(Box<PendingChange>),
    /// They are in force as far as readers allow.
    Clamped(Box<PendingChange>),
}

impl From<PendingChange> for Phase {
    /// The stored form has the phase only in its verdict.
    fn from(pending: PendingChange) -> Self {
        match pending.verdict.reason {
            _ if pending.verdict.is_queued() => Self::Queued(pending.into()),
            Reason::Clamped => Self::Clamped(pending.into()),
            _ => Self::Blocked(pending.into()),
        }
    }
}

impl Change {
    pub fn pending(&self) -> Option<&PendingChange> {
        match &self.phase {
            Phase::InForce => None,
            Phase::Queued(pending) | Phase::Blocked(pending) | Phase::Clamped(pending) => Some(pending),
        }
    }

    /// The pending change, if there is one, has this verdict now.
    pub(crate) fn set_verdict(&mut self, verdict: Verdict) {
        if let Some(pending) = self.pending().cloned() {
            self.phase = PendingChange { verdict, ..pending }.into();
        }
    }
}

/// A change of overrides that no request names.
pub(crate) fn intent(before: Overrides, after: Overrides) -> WriteIntent {
    WriteIntent {
        before,
        after,
        ..WriteIntent::default()
    }
}

/// Limits that lie between those before a change and the declared ones.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClampedLimits {
    /// When they were last changed, ms.
    pub at_ms: i64,
    /// The overrides of limits before the change: none is raised beyond them.
    pub before: Overrides,
}
