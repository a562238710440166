//! A consumer whose offsets have expired, or whose next record was deleted, goes on at the end of the log by default. A
//! Kafka cluster shows only its commit, which looks the same as that of a consumer that has read everything.
use std::ops::Range;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::contract::{ReaderKind, ReaderTotal, ReadersPolicy, Remedy};
use crate::retention::{AtRisk, PositionState, Reader, Reading};
use crate::text;
use crate::units::{DAY_MS, show_duration_ms};

/// A partition on which a group has gone on at the end of the log, after its offsets had expired or its next record
/// was deleted.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SkippedOffsets {
    /// When it did so, in ms since 1970.
    pub at_ms: i64,
    /// The offset at which it went on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<i64>,
    /// The id of the group.
    pub group: String,
    /// The first offset that it had not read.
    pub next: i64,
    /// The number of the partition.
    pub partition: i32,
}

impl SkippedOffsets {
    /// How long changes wait for them from then on, ms.
    pub const COUNT_FOR_MS: i64 = DAY_MS;

    /// Whether changes still wait for it: for a day, unless its group has gone back to what it skipped, or all of that is
    /// deleted. `readers` are those that the storage shows, and the log starts at `log_start`.
    pub fn counts(&self, readers: &[Reader], policy: &ReadersPolicy, log_start: i64, now_ms: i64) -> bool {
        let state = readers
            .iter()
            .find(|reader| self.is_of(reader))
            .map(|group| group.position(self.partition).state);
        let has_gone_back = matches!(state, Some(PositionState::At(offset))
            if offset <= self.reading(policy).commit_for(self.next.max(log_start)).max(0));
        !has_gone_back
            && self.end.is_none_or(|end| log_start < end)
            && !policy.ignores(&self.group)
            && now_ms.saturating_sub(self.at_ms) < Self::COUNT_FOR_MS
    }

    /// The offsets of `all` that a group has skipped of a partition, and that its `log` still has.
    pub fn offsets(all: &[Self], group: &str, partition: i32, log: Range<i64>) -> Option<Range<i64>> {
        let found = all
            .iter()
            .find(|one| one.partition == partition && one.group == group)?;
        Some(found.next.max(log.start)..found.end.unwrap_or(i64::MAX).min(log.end))
            .filter(|left| !left.is_empty())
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

    /// Marks the groups `at_risk` that stand before offsets of `all`, and returns how the first `listed` one goes back.
    pub fn explain(
        all: &[Self],
        (topic, policy): (&str, &ReadersPolicy),
        at_risk: &mut [AtRisk],
        listed: &[ReaderTotal],
    ) -> Option<Remedy> {
        for risk in at_risk.iter_mut().filter(|risk| risk.kind == ReaderKind::Group) {
            risk.has_skipped = all
                .iter()
                .any(|one| one.partition == risk.partition && *one.group == *risk.name);
        }
        let step = listed
            .iter()
            .find_map(|reader| Self::describe(all, topic, &reader.name, policy));
        step.map(Remedy::Other)
    }

    /// What events and verdicts say of `group`, if it is among `all`.
    pub fn describe(all: &[Self], topic: &str, group: &str, policy: &ReadersPolicy) -> Option<String> {
        let of_group = all.iter().filter(|one| one.group == group);
        let lines = String::from_iter(
            of_group.map(|one| format!(" {topic},{},{}", one.partition, one.commit(policy).max(0))),
        );
        (!lines.is_empty()).then(|| {
            format!(
                "Group {} has gone on at the end of topic {topic} after its position was gone, so it may have skipped \
                 records. They count as unread for {}. To read them, stop the group and go back to these \
                 positions, each a line of a file for kafka-consumer-groups.sh --group GROUP --reset-offsets --execute \
                 --from-file:{lines}",
                text::name(group),
                show_duration_ms(Self::COUNT_FOR_MS)
            )
        })
    }
}
