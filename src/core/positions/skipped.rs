//! A consumer whose offsets have expired starts at the end of the log, unless somebody restores them. A Kafka cluster
//! shows only its commit, which looks the same as that of a consumer that has read everything.
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::contract::{ReaderKind, ReadersPolicy};
use crate::retention::{PositionState, Reader, Reading};
use crate::telemetry::text;
use crate::units::{DAY_MS, show_duration_ms};

/// A partition on which a gone group has come back at the end of the log.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SkippedOffsets {
    /// When the group came back, in ms since 1970.
    pub at_ms: i64,
    /// The id of the group.
    pub group: String,
    /// The first offset that it had not read.
    pub next: i64,
    /// The number of the partition.
    pub partition: i32,
}

impl SkippedOffsets {
    /// How long changes wait for them after the return of their group, ms.
    pub const COUNT_FOR_MS: i64 = DAY_MS;

    /// Whether changes still wait for it: for a day, unless its group has gone back to what it skipped. `readers` are
    /// those that the cluster shows, and the log starts at `log_start`.
    pub fn counts(&self, readers: &[Reader], policy: &ReadersPolicy, log_start: i64, now_ms: i64) -> bool {
        let state = readers
            .iter()
            .find(|reader| self.is_of(reader))
            .map(|group| group.position(self.partition).state);
        let has_gone_back = matches!(state, Some(PositionState::At(offset))
            if offset <= self.reading(policy).commit_for(self.next.max(log_start)).max(0));
        !has_gone_back
            && !policy.ignores(&self.group)
            && now_ms.saturating_sub(self.at_ms) < Self::COUNT_FOR_MS
    }

    /// Puts its group among `readers` back at the first offset that it may have skipped.
    pub fn rewind(&self, readers: &mut [Reader], policy: &ReadersPolicy) {
        let group = readers.iter_mut().find(|reader| self.is_of(reader));
        let position = group.and_then(|group| group.positions.get_mut(usize::try_from(self.partition).ok()?));
        match position.map(|position| &mut position.state) {
            // No commit says that a group which commits what it has read has not begun.
            Some(state @ PositionState::At(_)) if self.commit(policy) < 0 => *state = PositionState::Assigned,
            Some(PositionState::At(offset)) => *offset = self.commit(policy).min(*offset),
            Some(PositionState::Gone(next)) => *next = self.next.min(*next),
            _ => {}
        }
    }

    fn is_of(&self, reader: &Reader) -> bool {
        reader.kind == ReaderKind::Group && *reader.name == *self.group
    }

    fn reading(&self, policy: &ReadersPolicy) -> Reading {
        Reading::named(ReaderKind::Group, &self.group, policy)
    }

    fn commit(&self, policy: &ReadersPolicy) -> i64 {
        self.reading(policy).commit_for(self.next)
    }

    /// What events and verdicts say of `group`, if it is among `all`.
    pub fn describe(all: &[Self], topic: &str, group: &str, policy: &ReadersPolicy) -> Option<String> {
        let of_group = all.iter().filter(|one| one.group == group);
        let lines = String::from_iter(
            of_group.map(|one| format!(" {topic},{},{}", one.partition, one.commit(policy).max(0))),
        );
        (!lines.is_empty()).then(|| {
            format!(
                "The offsets of group {} had expired, and it has come back at the end of topic {topic}, so it may have skipped \
                 records. Changes wait for those for {} after its return. To read them, stop the group and go back to these \
                 positions, each a line of a file for kafka-consumer-groups.sh --group GROUP --reset-offsets --execute \
                 --from-file:{lines}",
                text::name(group),
                show_duration_ms(Self::COUNT_FOR_MS)
            )
        })
    }
}
