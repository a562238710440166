//! The steps of a clamped change (`onLoss: Clamp`), and the limits that return when it ends.
use tidemark_core::contract::Verdict;
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::keys::effects::{LIMIT_KEYS, limits, rank};
use tidemark_core::settings::Overrides;
use tidemark_core::write_intent::WriteIntent;

use crate::apply::clamp_mark::{is_clamp, marked};
use crate::edits::{edits, restore};
use crate::topic::change::ClampedLimits;
use crate::topic::record::TopicRecord;

/// How often a clamped change is taken a step further, ms.
const STEP_INTERVAL_MS: i64 = 600_000;
/// The upper bound of [`FormerLimits::reserve_ms`].
const MAX_RESERVE_MS: i64 = 12 * 3_600_000;
/// Among the limits from before a clamp, the `retention.ms` that the topic inherited: the brokers' name for it.
const INHERITED_MS: &str = "log.retention.ms";

/// Takes up a clamp of which only the mark on the cluster is left; returns whether there was one.
///
/// The limit from before it is unknown, so none is assumed: the clamp follows its reader however far.
/// If such a clamp has to end early, `retention.ms` becomes -1 until the declared settings can be applied.
pub(crate) fn recognise_clamp(record: &mut TopicRecord, present: &Overrides, declared: &Overrides) -> bool {
    // A step that arrives after the declared limit has replaced it is drift like any other.
    let applied = record.remembered.applied.get(RETENTION_MS);
    let is_replaced = applied.is_some()
        && applied == declared.get(RETENTION_MS)
        && record
            .change
            .pending()
            .is_none_or(|pending| pending.origin().is_repair());
    let is_lost = record.change.clamp.is_none()
        && !is_replaced
        && is_clamp(limit_ms(present.get(RETENTION_MS)))
        && present.get(RETENTION_MS) != declared.get(RETENTION_MS);
    if is_lost {
        let mut before = limits(present);
        before.insert(RETENTION_MS.to_owned(), "-1".to_owned());
        record.change.clamp = Some(ClampedLimits { at_ms: 0, before });
        record.owned_keys.insert(RETENTION_MS.to_owned());
    }
    is_lost
}

/// The limits from before a clamp.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FormerLimits {
    /// As they are stored.
    pub stored: Overrides,
    /// The overrides that put them in force again.
    pub overrides: Overrides,
    /// The `retention.ms` that no step exceeds.
    most_ms: i64,
}

impl FormerLimits {
    /// From the overrides before the clamp, or what was stored of them. `inherited_ms` is the `retention.ms`
    /// that the topic has now without an override, if that is known.
    pub fn new(before: &Overrides, inherited_ms: Option<i64>) -> Self {
        let inherited = inherited_ms.map(|ms| ms.to_string());
        let (mut stored, mut overrides) = (limits(before), limits(before));
        let most_ms = match (
            before.get(RETENTION_MS),
            before.get(INHERITED_MS).or(inherited.as_ref()),
        ) {
            (None, Some(former)) => {
                stored.insert(INHERITED_MS.to_owned(), former.clone());
                let most_ms = limit_ms(Some(former));
                // A default that was lowered meanwhile is not the limit from before.
                if inherited.is_none() || limit_ms(inherited.as_ref()) < most_ms {
                    overrides.insert(RETENTION_MS.to_owned(), former.clone());
                }
                most_ms
            }
            (own, _) => limit_ms(own),
        };
        Self {
            stored,
            overrides,
            most_ms,
        }
    }

    /// Returns the least time for which a clamp keeps unread records when nothing adjusts it, ms. The brokers go on
    /// deleting while Tidemark is down.
    pub(crate) fn reserve_ms(&self) -> i64 {
        (self.most_ms / 10).min(MAX_RESERVE_MS)
    }

    /// `present` with these limits.
    pub fn restored(&self, present: &Overrides) -> Overrides {
        let mut restored = present.clone();
        for key in LIMIT_KEYS {
            restore(&mut restored, &self.overrides, key);
        }
        restored
    }
}

/// What the next step of a clamp is decided by.
#[derive(Debug, Clone, Copy)]
pub struct ClampFacts<'a> {
    /// The overrides in force, and the declared ones.
    pub change: &'a WriteIntent,
    /// The verdict that blocks the declared ones.
    pub blocked: &'a Verdict,
    pub former: &'a FormerLimits,
    /// When the last step was taken, ms.
    pub last_step_ms: Option<i64>,
    /// The least `retention.ms` that leaves every reader its next record for the headroom and for the reserve.
    pub least_ms: i64,
    pub now_ms: i64,
}

/// The overrides to try in the place of the declared ones, the closest first: a `retention.ms` that the readers
/// allow, the same with the other limits from before, and all limits from before. None while no step is due.
pub(crate) fn decide_clamp(facts: ClampFacts<'_>) -> Vec<Overrides> {
    let (present, declared, former) = (&facts.change.before, &facts.change.after, facts.former);
    let is_due = facts
        .last_step_ms
        .is_none_or(|at_ms| facts.now_ms.saturating_sub(at_ms) >= STEP_INTERVAL_MS)
        || limit_ms(present.get(RETENTION_MS)) < facts.least_ms
        || edits(present, declared)
            .iter()
            .any(|edit| !LIMIT_KEYS.contains(&edit.name.as_str()));
    if !is_due {
        return Vec::new();
    }
    // Where the override is removed, the verdict has the default.
    let reset = facts
        .blocked
        .changes
        .iter()
        .find(|change| change.key == RETENTION_MS);
    let declared_ms = limit_ms(declared.get(RETENTION_MS).or(reset.map(|change| &change.to)));
    // With a margin until the next step.
    let needed_ms = marked(facts.least_ms.saturating_add(STEP_INTERVAL_MS));
    let mut closest = declared.clone();
    if declared_ms < needed_ms {
        if needed_ms < former.most_ms {
            closest.insert(RETENTION_MS.to_owned(), needed_ms.to_string());
        } else if declared_ms < former.most_ms {
            restore(&mut closest, &former.overrides, RETENTION_MS);
        }
    }
    let mut by_time = former.restored(&closest);
    restore(&mut by_time, &closest, RETENTION_MS);
    let mut steps = vec![closest, by_time, former.restored(declared)];
    steps.dedup();
    steps
}

/// The `retention.ms` that follows `present_ms` after a failed probation, where readers need `least_ms`; `None` if only
/// the former limit will do. It never falls, and it always has the mark, so it is never the declared limit.
pub(crate) fn raise_after_failure(former: &FormerLimits, present_ms: i64, least_ms: i64) -> Option<i64> {
    if is_clamp(present_ms) && least_ms <= present_ms {
        return Some(present_ms);
    }
    let needed_ms = marked(least_ms.max(present_ms).saturating_add(STEP_INTERVAL_MS));
    (needed_ms < former.most_ms).then_some(needed_ms)
}

/// A `retention.ms`; the greatest number for no limit.
fn limit_ms(value: Option<&String>) -> i64 {
    value
        .and_then(|value| rank(RETENTION_MS, value))
        .unwrap_or(i64::MAX)
}
