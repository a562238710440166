//! Conditions by the conventions of Kubernetes: a list keyed by type, each with the generation that it is
//! about, and a transition time that moves only when the status does.
//!
//! `Reconciling` and `Stalled` follow kstatus: present only while true, and never both, because kstatus takes
//! the first of the two that it meets.
use tidemark_core::reason::{Progress, Reason};
use tidemark_core::text::truncated;

use super::status::Condition;

/// All declared settings are in force.
pub const READY: &str = "Ready";
/// kstatus: in progress.
pub const RECONCILING: &str = "Reconciling";
/// kstatus: blocked until a user or a reader acts.
pub const STALLED: &str = "Stalled";
/// The declared retention settings are in force.
pub const RETENTION_APPLIED: &str = "RetentionApplied";
pub const STORAGE_HEALTHY: &str = "StorageHealthy";
/// The worst case fits on the volume.
pub const CAPACITY_OK: &str = "CapacityOk";
/// Only with `spec.trim`: whether records that every reader has read are deleted.
pub const TRIM_ACTIVE: &str = "TrimActive";
/// Only with `spec.maxAge`: whether settings and records keep it.
pub const MAX_AGE_OK: &str = "MaxAgeOk";
/// The pause annotation is set.
pub const PAUSED: &str = "Paused";
/// Informational: other machines can reach the topic without authentication.
pub const EXPOSED: &str = "Exposed";

/// The order in which conditions are listed.
const ORDER: &[&str] = &[
    READY,
    RECONCILING,
    STALLED,
    RETENTION_APPLIED,
    STORAGE_HEALTHY,
    CAPACITY_OK,
    TRIM_ACTIVE,
    MAX_AGE_OK,
    PAUSED,
    EXPOSED,
];

/// The one of the two conditions of kstatus that is true while `Ready` has this reason, if any.
pub fn kstatus_condition(reason: Reason) -> Option<&'static str> {
    match reason.progress() {
        Progress::Settled => None,
        Progress::Reconciling => Some(RECONCILING),
        Progress::Stalled => Some(STALLED),
    }
}

/// Whether the operator sets conditions of this type.
pub fn is_ours(kind: &str) -> bool {
    ORDER.contains(&kind)
}

/// `status` of a condition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConditionStatus {
    True,
    False,
    Unknown,
}

impl ConditionStatus {
    pub fn text(self) -> &'static str {
        match self {
            Self::True => "True",
            Self::False => "False",
            Self::Unknown => "Unknown",
        }
    }
}

/// A condition without its times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub kind: &'static str,
    pub state: ConditionStatus,
    pub reason: Reason,
    /// Why, in a sentence.
    pub message: String,
}

impl Finding {
    pub fn new(
        kind: &'static str,
        state: ConditionStatus,
        reason: Reason,
        message: impl Into<String>,
    ) -> Self {
        Self {
            kind,
            state,
            reason,
            message: message.into(),
        }
    }
}

/// The longest message of a condition, in characters.
pub const MAX_MESSAGE_CHARS: usize = 2_048;

/// The conditions after the ones in `before`: exactly the findings, in a fixed order. `now` is in RFC 3339.
pub fn conditions(before: &[Condition], findings: &[Finding], generation: i64, now: &str) -> Vec<Condition> {
    let mut after: Vec<Condition> = findings
        .iter()
        .map(|finding| {
            let state = finding.state.text();
            let unchanged = before
                .iter()
                .find(|old| old.kind == finding.kind && old.status == state);
            Condition {
                kind: finding.kind.to_owned(),
                status: state.to_owned(),
                observed_generation: generation,
                last_transition_time: unchanged
                    .map_or_else(|| now.to_owned(), |old| old.last_transition_time.clone()),
                reason: finding.reason.to_string(),
                message: truncated(&finding.message, MAX_MESSAGE_CHARS),
            }
        })
        .collect();
    after.sort_by_key(|condition| ORDER.iter().position(|kind| *kind == condition.kind));
    after
}

/// The API server rejects an event whose note has more than 1,024 bytes.
pub const MAX_NOTE_BYTES: usize = 1_000;

/// A message and a further sentence. Where both do not fit into an event, the message is cut.
pub fn with_ending(message: &str, ending: &str) -> String {
    let most = MAX_NOTE_BYTES.saturating_sub(ending.len() + "…. ".len());
    let message = message.trim_end_matches('.');
    let fitting = message.char_indices().take_while(|(at, _)| *at < most);
    format!("{}. {ending}", truncated(message, fitting.count()))
}

const ADVICE: &str = "See tidemark explain ";

/// The message, followed by where to read what to do about the reason.
pub fn with_advice(message: &str, reason: Reason) -> String {
    match message.trim_end_matches('.') {
        "" => format!("{ADVICE}{reason}"),
        message if message.ends_with('?') => format!("{message} {ADVICE}{reason}"),
        message => format!("{message}. {ADVICE}{reason}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_transition_time_moves_only_with_the_status() {
        let ready = |state, reason| vec![Finding::new(READY, state, reason, "")];
        let first = conditions(&[], &ready(ConditionStatus::False, Reason::SlowReader), 1, "t1");
        let second = conditions(
            &first,
            &ready(ConditionStatus::False, Reason::ReaderUnknown),
            2,
            "t2",
        );
        assert_eq!(second[0].last_transition_time, "t1");
        assert_eq!(
            (second[0].reason.as_str(), second[0].observed_generation),
            ("ReaderUnknown", 2)
        );
        let third = conditions(&second, &ready(ConditionStatus::True, Reason::Applied), 2, "t3");
        assert_eq!(third[0].last_transition_time, "t3");
    }

    #[test]
    fn conditions_that_no_longer_hold_go_and_the_order_is_fixed() {
        let before = conditions(
            &[],
            &[
                Finding::new(PAUSED, ConditionStatus::True, Reason::Paused, ""),
                Finding::new(STALLED, ConditionStatus::True, Reason::SlowReader, ""),
                Finding::new(READY, ConditionStatus::False, Reason::SlowReader, ""),
            ],
            1,
            "t",
        );
        let kinds: Vec<&str> = before.iter().map(|condition| condition.kind.as_str()).collect();
        assert_eq!(kinds, [READY, STALLED, PAUSED]);
        let after = conditions(
            &before,
            &[Finding::new(READY, ConditionStatus::True, Reason::Applied, "")],
            1,
            "t",
        );
        assert_eq!(after.len(), 1);
    }
}
