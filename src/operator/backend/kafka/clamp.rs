//! Applies a blocked lowering in steps (`onLoss: Clamp`).
use std::sync::Arc;

use tidemark_core::contract::{EventKind, Outcome, Verdict};
use tidemark_core::note::Note;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_kafka::apply::managed::{ClampedLimits, ManagedTopic};
use tidemark_kafka::apply::steps::edits;
use tidemark_kafka::client::ClusterClient;
use tidemark_kafka::{ClusterState, LIMIT_KEYS, least_retention_ms};

use super::{ClusterStorage, describe};
use crate::backend::storage::StorageError;

/// How often a clamped change is taken a step further, ms.
const CLAMP_EVERY_MS: i64 = 600_000;
const RETENTION_MS: &str = "retention.ms";
pub(super) const CLEANUP_POLICY: &str = "cleanup.policy";

impl<C: ClusterClient> ClusterStorage<C> {
    /// Applies a blocked lowering as far as readers allow. Limits are lowered as readers advance, and raised
    /// for one that does not: what is unread is always kept for the headroom at least.
    pub(super) async fn clamp(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
        note: &Note,
        blocked: Verdict,
    ) -> Result<Verdict, StorageError> {
        let now_ms = self.clock.wall_ms();
        let state = self.state(Some(topic)).await?;
        let least_ms = least_retention_ms(&self.client, &state, topic, &managed.readers, now_ms).await?;
        let clamped = managed.clamped.clone();
        let is_due = clamped.as_ref().is_none_or(|clamped| {
            now_ms.saturating_sub(clamped.at_ms) >= CLAMP_EVERY_MS
                || limit_ms(&note.before) < least_ms
                || note.before.get(CLEANUP_POLICY) != note.after.get(CLEANUP_POLICY)
        });
        if is_due {
            // Stored with the note of the step: after a crash the limits on the cluster are not those from
            // before.
            let first = || ClampedLimits {
                at_ms: 0,
                before: limits(&note.before),
            };
            let before = managed.clamped.get_or_insert_with(first).before.clone();
            // With a margin until the next step.
            let steps = clamp_steps(&before, &note.after, least_ms.saturating_add(CLAMP_EVERY_MS));
            let accepted = self
                .first_accepted(topic, managed, (note, &steps), &state)
                .await?;
            managed.clamped = clamped;
            let Some(step) = accepted else {
                return Ok(blocked);
            };
            if *step != note.before {
                let changed =
                    |key: &&String| LIMIT_KEYS.contains(&key.as_str()) && step.get(*key) != before.get(*key);
                managed.owned_keys.extend(step.keys().filter(changed).cloned());
                managed.clamped = Some(ClampedLimits {
                    at_ms: now_ms,
                    before,
                });
            }
        }
        Ok(Verdict {
            verdict: Outcome::Clamped,
            reason: Reason::Clamped,
            message: format!("applied as far as readers allow. {}", blocked.message),
            ..blocked
        })
    }

    /// Raises the limits to those from before a clamp. One that no longer follows its readers would delete
    /// what they have not read as soon as that has aged.
    pub(super) async fn unclamp(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
    ) -> Result<(), StorageError> {
        let Some(clamped) = managed.clamped.as_ref().filter(|_| self.manages()) else {
            return Ok(());
        };
        let changing = self.changing(topic);
        let present = changing.overrides().await?;
        let mut wanted = present.clone();
        LIMIT_KEYS
            .iter()
            .for_each(|key| restore(&mut wanted, &clamped.before, key));
        let raised = changing.raised(&present, &wanted).await?;
        if raised != present {
            changing.alter(&edits(&present, &raised)).await?;
            self.writers.expect(topic, &raised);
            let message = format!(
                "{topic}: {} applied: the limits set by onLoss: Clamp no longer apply",
                describe(&present, &raised)
            );
            self.emit(EventKind::TopicChanged, topic, managed, message);
        }
        managed.clamped = None;
        Ok(self.topics.put(topic, managed).await?)
    }

    /// Applies the first of these overrides by which no reader loses a record.
    async fn first_accepted<'a>(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
        (note, steps): (&Note, &'a [Overrides]),
        state: &ClusterState,
    ) -> Result<Option<&'a Overrides>, StorageError> {
        for after in steps {
            let step = Note {
                after: after.clone(),
                ..note.clone()
            };
            if step.after == step.before
                || self
                    .change_overrides(topic, managed, &step, Some(state))
                    .await?
                    .verdict
                    != Outcome::Refused
            {
                return Ok(Some(after));
            }
        }
        Ok(None)
    }
}

/// The overrides that a clamped change may leave between two values.
fn limits(overrides: &Overrides) -> Overrides {
    let mut limits = overrides.clone();
    limits.retain(|key, _| LIMIT_KEYS.contains(&key.as_str()));
    limits
}

/// `retention.ms` in these overrides; no limit where there is none.
fn limit_ms(overrides: &Overrides) -> i64 {
    let limit = overrides.get(RETENTION_MS).and_then(|text| text.parse().ok());
    limit.filter(|limit| *limit >= 0).unwrap_or(i64::MAX)
}

/// What to try in the place of the declared overrides, the closest first: `retention.ms` of at least
/// `least_ms`, the same with the limits by size from `before`, and all limits from before.
fn clamp_steps(before: &Overrides, declared: &Overrides, least_ms: i64) -> Vec<Overrides> {
    let mut closest = declared.clone();
    let limit = limit_ms(declared).max(least_ms);
    if limit < limit_ms(before) {
        closest.insert(RETENTION_MS.to_owned(), limit.to_string());
    } else {
        restore(&mut closest, before, RETENTION_MS);
    }
    let mut by_time = closest.clone();
    for key in &LIMIT_KEYS[1..] {
        restore(&mut by_time, before, key);
    }
    let mut none = by_time.clone();
    restore(&mut none, before, RETENTION_MS);
    let mut steps = vec![closest, by_time, none];
    steps.dedup();
    steps
}

/// Gives `key` the value that it had before.
pub(super) fn restore(overrides: &mut Overrides, before: &Overrides, key: &str) {
    match before.get(key) {
        Some(value) => _ = overrides.insert(key.to_owned(), value.clone()),
        None => _ = overrides.remove(key),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 86_400_000;

    fn overrides(pairs: &[(&str, i64)]) -> Overrides {
        pairs
            .iter()
            .map(|(key, value)| ((*key).to_owned(), value.to_string()))
            .collect()
    }

    #[test]
    fn a_clamped_change_lies_between_what_was_and_what_is_declared() {
        let steps = |before: &[(&str, i64)], declared: &[(&str, i64)], least_ms: i64| {
            clamp_steps(&overrides(before), &overrides(declared), least_ms)
        };
        let (week, day) = ([(RETENTION_MS, 7 * DAY)], [(RETENTION_MS, DAY)]);
        assert_eq!(
            steps(&week, &day, 3 * DAY),
            [overrides(&[(RETENTION_MS, 3 * DAY)]), overrides(&week)]
        );
        assert_eq!(
            steps(&[(RETENTION_MS, -1)], &day, 9 * DAY)[0],
            overrides(&[(RETENTION_MS, 9 * DAY)])
        );
        // No limit is raised beyond what it was.
        assert_eq!(steps(&week, &day, 8 * DAY), [overrides(&week)]);
        // A limit by size stays where it cannot be lowered as well; other settings go in at once.
        let declared = [
            (RETENTION_MS, DAY),
            ("retention.bytes", 5),
            ("max.message.bytes", 9),
        ];
        let expected = [
            overrides(&[
                (RETENTION_MS, 2 * DAY),
                ("retention.bytes", 5),
                ("max.message.bytes", 9),
            ]),
            overrides(&[(RETENTION_MS, 2 * DAY), ("max.message.bytes", 9)]),
            overrides(&[(RETENTION_MS, 7 * DAY), ("max.message.bytes", 9)]),
        ];
        assert_eq!(steps(&week, &declared, 2 * DAY), expected);
    }
}
