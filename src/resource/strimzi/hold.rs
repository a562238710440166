//! A hold: Strimzi's own pause, marked as ours.
//!
//! Strimzi applies nothing of a paused KafkaTopic, and applies its spec when the pause ends. All state of a
//! hold is in the annotations, so it needs no process to stay alive.
use std::collections::BTreeMap;

use tidemark_core::contract::Verdict;
use tidemark_core::text;

use super::kafka_topic::PAUSE_ANNOTATION as PAUSE;

/// Marks the pause as a hold. Its value is the reason of the verdict.
pub const HELD: &str = "tidemark.dev/held";
/// The message of the verdict.
pub const VERDICT: &str = "tidemark.dev/verdict";

/// The value that Strimzi's annotation had before the hold, such as `false`.
pub(crate) const PAUSE_BEFORE: &str = "tidemark.dev/pause-before";
/// All that a hold writes.
pub const HOLD_ANNOTATIONS: [&str; 4] = [PAUSE, HELD, VERDICT, PAUSE_BEFORE];
/// Strimzi takes `true` in any letter case. With a spelling of our own, the `true` of a user who pauses a held
/// KafkaTopic is a change that shows, and the pause becomes theirs.
const OUR_PAUSE: &str = "True";

/// What is said of a hold that has lost its guard.
pub const UNGUARDED: &str = "held: no KafkaCluster guards it; create one, or remove strimzi.io/pause-reconciliation to apply it unchecked";

/// The most characters of [`VERDICT`].
const MAX_VERDICT_CHARS: usize = 2_000;

/// The annotations of a resource.
pub type Annotations = BTreeMap<String, String>;

/// Who has paused a KafkaTopic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pause {
    /// Nobody.
    None,
    /// Tidemark, which ends the pause when no reader is at risk any more.
    Hold,
    /// A user. Tidemark never ends it.
    User,
}

impl Pause {
    /// The pause that these annotations make.
    pub fn from_annotations(annotations: &Annotations) -> Self {
        Self::from_lookup(|name| annotations.get(name).map(String::as_str))
    }

    pub(crate) fn from_lookup<'a>(annotation: impl Fn(&'static str) -> Option<&'a str>) -> Self {
        match annotation(PAUSE) {
            Some(OUR_PAUSE) if annotation(HELD).is_some() => Self::Hold,
            Some(value) if value.eq_ignore_ascii_case("true") => Self::User,
            _ => Self::None,
        }
    }
}

/// The annotations with a hold for this verdict.
pub fn held(annotations: &Annotations, verdict: &Verdict) -> Annotations {
    let message = text::truncated(&text::escaped(&verdict.short_message()), MAX_VERDICT_CHARS);
    with_hold(annotations, verdict.reason.to_string(), message)
}

/// The annotations with the hold that those `before` had.
pub fn held_as_before(annotations: &Annotations, before: &Annotations) -> Annotations {
    let text = |name| before.get(name).cloned().unwrap_or_default();
    with_hold(annotations, text(HELD), text(VERDICT))
}

fn with_hold(annotations: &Annotations, reason: String, message: String) -> Annotations {
    let mut annotations = annotations.clone();
    if Pause::from_annotations(&annotations) == Pause::None {
        match annotations.remove(PAUSE) {
            Some(before) => annotations.insert(PAUSE_BEFORE.to_owned(), before),
            None => annotations.remove(PAUSE_BEFORE),
        };
    }
    annotations.insert(PAUSE.to_owned(), OUR_PAUSE.to_owned());
    annotations.insert(HELD.to_owned(), reason);
    annotations.insert(VERDICT.to_owned(), message);
    annotations
}

/// The annotations without a hold. A user's pause stays.
pub fn released(annotations: &Annotations) -> Annotations {
    let mut annotations = annotations.clone();
    let before = annotations.remove(PAUSE_BEFORE);
    if Pause::from_annotations(&annotations) == Pause::Hold {
        annotations.remove(PAUSE);
        annotations.extend(before.map(|before| (PAUSE.to_owned(), before)));
    }
    annotations.remove(HELD);
    annotations.remove(VERDICT);
    annotations
}
