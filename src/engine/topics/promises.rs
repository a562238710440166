//! What an applied lowering owes to readers: no record that was unread at the check is deleted within the
//! headroom.
//!
//! A verdict predicts what passes delete, and cannot predict how fast records arrive. So the promise is
//! stored beside the settings, survives restarts, and binds every pass (see [`tidemark_core::retention::PassView`]).
use serde::{Deserialize, Serialize};
use tidemark_core::keys::{RETENTION_BYTES, RETENTION_MS};
use tidemark_core::retention::{Promise, Rules};
use tidemark_core::settings::Overrides;

use crate::topics::layers::Layers;

/// The most promises of a topic; beyond them the oldest two are merged into one that keeps at least as much.
const MOST_PROMISES: usize = 8;

/// A promise as stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PromiseRecord {
    /// Until when it holds, wall time in ms.
    pub until_ms: i64,
    /// The settings from before the change.
    pub before: Layers,
    /// Log end offsets at the check, by partition number.
    pub log_ends: Vec<i64>,
}

impl PromiseRecord {
    /// The promise on one partition whose slowest reader is at `read_to`; none on partitions that were added later.
    pub fn on(&self, partition: i32, read_to: i64) -> Option<Promise> {
        let log_end = *self.log_ends.get(usize::try_from(partition).ok()?)?;
        Some(Promise {
            before: rules(&self.before, partition),
            covers_to: log_end,
            read_to,
            smaller_from: (log_end < i64::MAX).then_some(log_end),
        })
    }

    /// Adds a promise to those of a topic, and drops those whose time is over.
    pub fn add(self, promises: &mut Vec<Self>, now_ms: i64) {
        promises.retain(|promise| now_ms <= promise.until_ms);
        promises.push(self);
        while promises.len() > MOST_PROMISES {
            let oldest = promises.remove(0);
            if let Some(next) = promises.first_mut() {
                *next = oldest.merge(next);
            }
        }
    }

    /// One that keeps whatever either of them keeps.
    fn merge(self, other: &Self) -> Self {
        let unlimited = [RETENTION_MS, RETENTION_BYTES].map(|key| (key.to_owned(), "-1".to_owned()));
        let longest = self.log_ends.len().max(other.log_ends.len());
        let end = |ends: &[i64], index: usize| ends.get(index).copied().unwrap_or(0);
        Self {
            until_ms: self.until_ms.max(other.until_ms),
            before: Layers {
                config: Overrides::from(unlimited),
                ..Layers::default()
            },
            log_ends: (0..longest)
                .map(|index| end(&self.log_ends, index).max(end(&other.log_ends, index)))
                .collect(),
        }
    }
}

/// The limits from before a lowering that is on probation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FormerLimits {
    pub layers: Layers,
    /// By partition number, the log end offsets from which segments have been smaller; empty if they have not.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub smaller_from: Vec<i64>,
}

impl FormerLimits {
    /// What they promise on one partition to a reader at `read_to`. The other settings are those `in_force`, and so is
    /// a limit that has been raised above them since.
    pub fn on(&self, in_force: &Layers, partition: i32, read_to: i64) -> Promise {
        let (former, in_force) = (rules(&self.layers, partition), rules(in_force, partition));
        let log_end = usize::try_from(partition)
            .ok()
            .and_then(|index| self.smaller_from.get(index));
        // A partition that was added later has had smaller segments from its start.
        let smaller_from = log_end.copied().filter(|end| *end < i64::MAX).unwrap_or(0);
        let higher = |one: i64, other: i64| if one.min(other) < 0 { -1 } else { one.max(other) };
        Promise {
            before: Rules {
                retention_ms: higher(former.retention_ms, in_force.retention_ms),
                retention_bytes: higher(former.retention_bytes, in_force.retention_bytes),
                delete: in_force.delete,
                ignore_ahead_ms: in_force.ignore_ahead_ms,
                ..former
            },
            covers_to: i64::MAX,
            read_to,
            smaller_from: (!self.smaller_from.is_empty()).then_some(smaller_from),
        }
    }
}

/// The rules of a partition; settings that cannot be read keep everything.
pub(crate) fn rules(layers: &Layers, partition: i32) -> Rules {
    layers
        .settings(partition)
        .map_or_else(|_| Rules::unlimited(), |settings| Rules::from(&settings))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topics::record::TopicRecord;

    fn layers(retention_ms: i64) -> Layers {
        Layers {
            config: [("retention.ms".to_owned(), retention_ms.to_string())].into(),
            ..Layers::default()
        }
    }

    fn record() -> TopicRecord {
        TopicRecord::new("t", uuid::Uuid::nil(), 1, layers(5), 0)
    }

    fn promise(retention_ms: i64, log_end: i64, until_ms: i64) -> PromiseRecord {
        PromiseRecord {
            until_ms,
            before: layers(retention_ms),
            log_ends: vec![log_end],
        }
    }

    #[test]
    fn a_promise_ends_with_its_headroom_and_says_nothing_of_partitions_that_came_later() {
        let mut record = record();
        record.add_promise(promise(9, 10, 100), 0);
        assert_eq!(record.promises_on(0, 0, 100).len(), 1);
        assert_eq!(record.promises_on(0, 0, 100)[0].before.retention_ms, 9);
        assert!(record.promises_on(1, 0, 100).is_empty());
        assert!(record.promises_on(0, 0, 101).is_empty() && !record.has_promises(101));
    }

    #[test]
    fn what_is_in_force_in_part_is_promised_without_end() {
        let mut record = record();
        record.before = Some(layers(7));
        let promises = record.promises_on(3, 0, i64::MAX);
        assert_eq!(
            (promises[0].before.retention_ms, promises[0].covers_to),
            (7, i64::MAX)
        );
    }

    #[test]
    fn too_many_become_one_that_keeps_as_much() {
        let mut record = record();
        for count in 0..20 {
            record.add_promise(promise(9, 10 + count, 1_000 - count), 0);
        }
        assert_eq!(record.promises.len(), MOST_PROMISES);
        let merged = record.promises_on(0, 0, 1_000);
        assert_eq!(merged.len(), 1);
        assert!(merged[0].before.retention_ms < 0 && merged[0].covers_to >= 21);
        // Records of before there were promises can be read.
        let mut old: serde_json::Value =
            serde_json::from_slice(&serde_json::to_vec(&record).unwrap()).unwrap();
        old.as_object_mut().unwrap().remove("promises");
        assert!(
            TopicRecord::decode(old.to_string().as_bytes())
                .unwrap()
                .promises
                .is_empty()
        );
    }
}
