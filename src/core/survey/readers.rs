//! The readers of a surveyed topic.
use std::cmp::Reverse;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::{OffsetSpan, PartitionSurvey, RetentionLimits, TombstoneHeadroom, least};
use crate::contract::{ObservedReader, OpenTransaction, ReaderKind, ReaderOverview, ReaderPosition, Urgency};
use crate::retention::{Activity, HeadroomLeft, is_lasting_reader, is_throwaway};
use crate::text;
use crate::units::scaled;

/// Why a figure of a reader on a partition is unknown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum UnknownCause {
    /// The offsets of the partition cannot be read, and with them no other figure.
    #[error("the offsets of the partition are unknown: {0}")]
    Offsets(String),
    /// The reader has not committed. Age and headroom are those of the log start.
    #[error("no committed offset; counted from the log start")]
    NoCommit,
    /// What it committed is no position in this log. Age and headroom are those of the log start.
    #[error("{0}; counted from the log start")]
    Position(String),
    /// The timestamp of its next record.
    #[error("the age of the next record is unknown: {0}")]
    NextRecord(String),
    /// The limits of the topic.
    #[error("the limits of the topic are unknown: {0}")]
    Limits(String),
    /// The size of the partition, which has a size limit.
    #[error("the size of the partition is unknown: {0}")]
    Size(String),
    /// Whether its commit is still a position in this log. All figures are those of that commit.
    #[error("{0}; the figures are those of that offset; see `tidemark explain ReaderUnknown`")]
    Epoch(String),
}

impl UnknownCause {
    /// As a metric label.
    pub fn label(&self) -> &'static str {
        match self {
            Self::Offsets(_) => "offsets",
            Self::NoCommit => "no_commit",
            Self::Position(_) | Self::Epoch(_) => "position",
            Self::NextRecord(_) => "next_record",
            Self::Limits(_) => "limits",
            Self::Size(_) => "size",
        }
    }

    /// Whether the reader may have less headroom than is shown.
    pub fn hides_headroom(&self) -> bool {
        !matches!(self, Self::NoCommit | Self::Position(_) | Self::Epoch(_))
    }

    /// Whether the guard cannot trust what the reader has committed.
    pub(crate) fn doubts_position(&self) -> bool {
        matches!(self, Self::Position(_) | Self::Epoch(_))
    }
}

/// One reader on one partition.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct PositionSurvey {
    pub partition: i32,
    /// The next offset it will read; `None` where that is not known.
    pub position: Option<i64>,
    /// The position that was read before the log start, where a later one has replaced it.
    #[serde(skip)]
    pub first_read: Option<i64>,
    /// Records that it has not read and can still get; `None` where that is not known.
    pub lag: Option<i64>,
    /// Records that the guard counts as unread: the lag, or the whole log without a position.
    pub unread: i64,
    /// Age of the first of those, ms.
    pub behind_ms: Option<i64>,
    /// Age of the newest record in the batch of that one, ms, where it differs. `retention.ms` deletes neither
    /// before this one has expired.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub batch_age_ms: Option<i64>,
    /// Whether the ages are those of an earlier record of the log: it is at most so far behind, and has at least this
    /// headroom.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_age_bound: bool,
    /// How long it may stop before either limit deletes that record, ms. The size limit counts at the
    /// present rate of arrivals. `None` for ever, unless a cause in `unknown` hides it.
    pub headroom_ms: Option<i64>,
    /// How many bytes may arrive before the size limit deletes that record.
    pub headroom_bytes: Option<i64>,
    /// On a Kafka cluster, when it may miss the deletion of a key, once that is near. No change waits for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tombstone_headroom: Option<TombstoneHeadroom>,
    /// Offsets between its position and the log start, unless they held no record.
    pub lost: i64,
    /// Whether some of those offsets may have been transaction markers or aborted records.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_loss_bound: bool,
    /// Whether the offset at its position was deleted unseen, as the last of the log. It may have been a transaction's
    /// marker, so it is not among the lost ones.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub may_have_lost_one: bool,
    /// The number of such offsets, where it is more than one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub may_have_lost: Option<i64>,
    /// Whether it is a stopped group that has unread records, and has committed a deleted marker. With
    /// `auto.offset.reset=latest` it skips those records, so it has no headroom.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_out_of_range: bool,
    /// The offsets of the log that it may have skipped within the last day. They count as unread, and are no lag.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped: Option<Range<i64>>,
    /// Whether it has no commit, and its position is the end that the log had when it left.
    #[serde(skip)]
    pub has_departed: bool,
    /// The first offset of the log from its position on that is not known to be a marker or aborted, where that was asked.
    #[serde(skip)]
    pub next_record: Option<i64>,
    /// With `spec.trim`: bytes of one replica that are older than `olderThan` and kept for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_bytes: Option<i64>,
    /// When the position was last committed or fetched, ms; known on the engine only.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub updated_ms: Option<i64>,
    /// Whether the reader has dropped out of view, and counts where it was last seen.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_gone: bool,
    /// Whether the guard takes the reader for stopped here. Only the storage that has made the survey knows that.
    #[serde(skip)]
    pub activity: Activity,
    /// The transaction that is open at its next record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_transaction: Option<OpenTransaction>,
    /// Why figures are absent.
    pub unknown: Vec<UnknownCause>,
}

impl PositionSurvey {
    /// Puts it at `offset` of a log that has these `offsets`.
    pub fn move_to(&mut self, offset: i64, offsets: OffsetSpan) {
        self.unread = offsets
            .high_watermark
            .saturating_sub(offset.max(offsets.log_start))
            .max(0);
        (self.position, self.lag) = (Some(offset), Some(self.unread));
        self.lost = offsets.log_start.saturating_sub(offset).max(0);
    }

    /// The first offset that it has not read, where its position is known.
    pub(super) fn first_unread(&self) -> Option<i64> {
        let skipped = self.skipped.iter().map(|offsets| offsets.start);
        Some(skipped.fold(self.position?, i64::min))
    }

    /// Its unread records, with those that it may have skipped.
    pub(super) fn owed(&self) -> i64 {
        self.unread.saturating_add(self.skipped_records())
    }

    pub(super) fn skipped_records(&self) -> i64 {
        self.skipped
            .as_ref()
            .map_or(0, |offsets| offsets.end.saturating_sub(offsets.start))
    }

    /// The offsets at its position that were deleted unseen, and may have been markers.
    pub fn unseen_offsets(&self) -> i64 {
        self.may_have_lost.unwrap_or(self.may_have_lost_one.into())
    }

    pub fn set_unseen_offsets(&mut self, count: i64) {
        (self.may_have_lost_one, self.may_have_lost) = (count == 1, (count > 1).then_some(count));
    }

    /// Sets the ages at `now_ms` by the timestamp of its next record and the largest one of that record's batch.
    pub fn set_ages(&mut self, record_ms: i64, batch_ms: i64, now_ms: i64) {
        let age = |timestamp_ms: i64| (timestamp_ms >= 0).then(|| now_ms.saturating_sub(timestamp_ms).max(0));
        self.behind_ms = age(record_ms).or(age(batch_ms));
        self.batch_age_ms = age(batch_ms).filter(|age_ms| Some(*age_ms) != self.behind_ms);
    }

    /// The age by which `retention.ms` deletes its next record at the earliest, ms.
    pub fn expiring_age_ms(&self) -> Option<i64> {
        self.batch_age_ms.or(self.behind_ms)
    }

    /// The headroom that people are shown: under the limits and under `delete.retention.ms`, ms.
    pub fn shown_headroom_ms(&self) -> Option<i64> {
        least([self.headroom_ms, self.tombstone_headroom.map(|one| one.left_ms)])
    }

    /// As the control API has a position. There an absent headroom means for ever, so an unknown one is 0, its
    /// only lower bound.
    pub fn observed(&self) -> ReaderPosition {
        ReaderPosition {
            partition: self.partition,
            position: self.position,
            lag: self.lag,
            behind_ms: self.behind_ms,
            headroom_ms: least([self.shown_headroom_ms(), self.is_headroom_unknown().then_some(0)]),
            headroom_bytes: self.headroom_bytes,
            already_lost: self.lost,
            unknown: self.unknown.first().map(ToString::to_string),
            updated_ms: self.updated_ms.unwrap_or(-1),
            kept_bytes: self.kept_bytes,
            is_age_bound: self.is_age_bound,
        }
    }

    /// Why figures are absent or mean something else than usual, as clauses.
    pub fn causes(&self) -> Vec<String> {
        let mut causes: Vec<String> = self.unknown.iter().map(ToString::to_string).collect();
        match (self.position, self.unseen_offsets()) {
            (None, _) | (_, 0) => {}
            (Some(offset), 1) => causes.push(format!(
                "lost at most 1: the deleted offset {offset} may have been a transaction's marker"
            )),
            (Some(offset), count) => causes.push(format!(
                "lost at most {count}: the deleted offsets from {offset} on may have been transaction markers"
            )),
        }
        if let Some(skipped) = &self.skipped {
            causes.push(format!("may have skipped from offset {} on", skipped.start));
        }
        if self.is_out_of_range {
            causes.push(
                "its commit is a deleted marker, so auto.offset.reset=latest skips its unread records"
                    .to_owned(),
            );
        }
        causes
    }

    /// Whether it may have less headroom than is shown.
    pub fn is_headroom_unknown(&self) -> bool {
        self.unknown.iter().any(UnknownCause::hides_headroom)
    }

    /// Whether its figures are those of the log start for want of a position. They are bounds then, and show no
    /// danger: a consumer that tails the topic has no commit either.
    pub fn is_assumed(&self) -> bool {
        let is_absent =
            |cause: &UnknownCause| matches!(cause, UnknownCause::NoCommit | UnknownCause::Position(_));
        self.unknown.iter().any(is_absent)
    }

    /// Whether it is reported as `HeadroomLow`.
    pub fn is_headroom_low(&self, limits: RetentionLimits, alert_ms: i64) -> bool {
        let by_age = limits.age_ms.zip(self.expiring_age_ms());
        let left = HeadroomLeft {
            ms: self.headroom_ms,
            by_age: by_age.map(|(limit_ms, age_ms)| (limit_ms.saturating_sub(age_ms).max(0), limit_ms)),
            by_size: self.headroom_bytes.zip(limits.size_bytes),
        };
        self.is_out_of_range || (!self.is_assumed() && left.is_low(alert_ms))
    }

    /// Lowers the headroom in time to when the size limit takes the next record, if `bytes` go on arriving
    /// every `period_ms`.
    pub fn limit_by_arrivals(&mut self, bytes: i64, period_ms: i64) {
        let by_size_ms = match self.headroom_bytes {
            Some(0) if self.unread > 0 => Some(0),
            Some(left) if self.unread > 0 && bytes > 0 => Some(scaled(left, period_ms, bytes)),
            _ => None,
        };
        self.headroom_ms = least([self.headroom_ms, by_size_ms]);
    }

    /// How close it is to a loss.
    pub fn urgency(&self) -> Urgency {
        Urgency::new(
            self.lost,
            self.shown_headroom_ms().filter(|_| !self.is_assumed()),
            self.is_headroom_unknown(),
            self.unread,
        )
    }
}

/// How far a reader is behind on the partitions where its position is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Backlog {
    /// Age of the oldest record that it reads next, ms.
    pub oldest_ms: Option<i64>,
    pub lag: i64,
}

impl Backlog {
    /// The slowest reader of a topic: that whose next record is oldest, then that with the largest lag, then the
    /// first by name. `None` where none has a lag.
    pub fn slowest<'a, R>(readers: impl Iterator<Item = (Self, &'a str, R)>) -> Option<R> {
        let behind = readers.filter(|(backlog, ..)| backlog.lag > 0);
        let slowest = behind.min_by_key(|(backlog, name, _)| (Reverse(*backlog), *name));
        slowest.map(|(.., reader)| reader)
    }
}

/// One reader of a topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ReaderSurvey {
    pub kind: ReaderKind,
    pub name: String,
    /// Whether the group has members, or commits that keep advancing; `None` for a reader that is no group.
    pub live: Option<bool>,
    /// State of the group as Kafka prints it, such as `Stable`; known on the engine only.
    pub state: Option<String>,
    /// The number of its members.
    pub members: u32,
    /// The first of them, each as its client id and address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<String>,
    /// Whether a pending change would delete a record that it has not read; known on the engine only.
    pub at_risk: bool,
    /// The reason given for leaving it out, which may be empty; `None` where it counts.
    pub ignored: Option<String>,
    /// Whether `readers.required` names it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub required: bool,
    /// Whether it is a group with a UUID for a name that was seen to run more than once, and so is no throw-away group.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_come_back: bool,
    /// Whether only the register of a Kafka cluster shows it. It keeps records, and is no lasting reader.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_published: bool,
    /// `offsets.retention.minutes` in ms, where this group has unread records, is not required, and may have been
    /// stopped for half of that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_after_ms: Option<i64>,
    /// Sorted by partition.
    pub positions: Vec<PositionSurvey>,
}

impl ReaderSurvey {
    /// A counted reader of which only the positions are known.
    pub fn new(kind: ReaderKind, name: &str, positions: Vec<PositionSurvey>) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            live: None,
            state: None,
            members: 0,
            clients: Vec::new(),
            at_risk: false,
            ignored: None,
            required: false,
            has_come_back: false,
            is_published: false,
            expires_after_ms: None,
            positions,
        }
    }

    /// Whether all its positions are only remembered.
    pub fn is_gone(&self) -> bool {
        self.positions.iter().all(|position| position.is_gone)
    }

    /// [`Self::clients`] of these client ids and addresses.
    pub fn list_clients<'a>(members: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<String> {
        const MAX_CLIENTS: usize = 20;
        let listed = members.take(MAX_CLIENTS);
        listed
            .map(|(id, host)| text::shortened(&format!("{id} at {}", host.trim_start_matches('/'))))
            .collect()
    }

    /// See [`is_lasting_reader`].
    pub fn is_lasting(&self) -> bool {
        (self.required || is_lasting_reader(self.kind, &self.name, self.has_come_back)) && !self.is_published
    }

    /// Whether events and alerts are about it. They leave out a throw-away reader, unless it is a group that runs.
    pub fn is_reported(&self) -> bool {
        self.required || self.live == Some(true) || !is_throwaway(self.kind, &self.name, self.has_come_back)
    }

    /// Its lag on all partitions; `None` where it is unknown on one.
    pub fn lag(&self) -> Option<i64> {
        let mut lags = self.positions.iter().map(|position| position.lag);
        lags.try_fold(0_i64, |sum, lag| Some(sum.saturating_add(lag?)))
    }

    /// Records that the guard counts as unread.
    pub fn unread(&self) -> i64 {
        self.sum(|position| position.unread)
    }

    /// The unread records, with those that the reader may have skipped.
    pub(super) fn owed(&self) -> i64 {
        self.sum(PositionSurvey::owed)
    }

    /// Offsets between its positions and the log starts.
    pub fn lost(&self) -> i64 {
        self.sum(|position| position.lost)
    }

    /// Whether [`Self::lost`] may count offsets that held no record.
    pub fn is_loss_bound(&self) -> bool {
        self.positions.iter().any(|position| position.is_loss_bound)
    }

    /// The partitions on which its commit [is out of range](PositionSurvey::is_out_of_range).
    pub fn out_of_range(&self) -> Vec<i32> {
        let positions = self.positions.iter().filter(|position| position.is_out_of_range);
        positions.map(|position| position.partition).collect()
    }

    /// Age of the oldest record that it reads next, ms.
    pub fn behind_ms(&self) -> Option<i64> {
        self.positions
            .iter()
            .filter_map(|position| position.behind_ms)
            .max()
    }

    /// Whether [`Self::behind_ms`] is only an upper bound.
    pub fn is_age_bound(&self) -> bool {
        let oldest = self.positions.iter().max_by_key(|position| position.behind_ms);
        oldest.is_some_and(|position| position.is_age_bound)
    }

    pub(super) fn position_on(&self, partition: &PartitionSurvey) -> Option<&PositionSurvey> {
        let index = self
            .positions
            .binary_search_by_key(&partition.partition, |one| one.partition);
        self.positions.get(index.ok()?)
    }

    /// The partitions on which it has a position.
    pub(crate) fn placed(&self) -> impl Iterator<Item = &PositionSurvey> {
        self.positions.iter().filter(|position| !position.is_assumed())
    }

    /// The partitions that it has begun. A job may never read the others, so they are no sign that it has stopped.
    pub fn begun(&self) -> impl Iterator<Item = &PositionSurvey> {
        let positions = self.positions.iter();
        positions.filter(|position| !position.unknown.contains(&UnknownCause::NoCommit))
    }

    /// How far it is behind where it has a position.
    pub fn backlog(&self) -> Backlog {
        let lags = self.placed().filter_map(|position| position.lag);
        Backlog {
            oldest_ms: self.placed().filter_map(|position| position.behind_ms).max(),
            lag: lags.fold(0, i64::saturating_add),
        }
    }

    /// Its least headroom where it has a position, ms.
    pub fn headroom_ms(&self) -> Option<i64> {
        least(self.placed().map(|position| position.headroom_ms))
    }

    /// The least of [`PositionSurvey::shown_headroom_ms`] where it has a position.
    pub fn shown_headroom_ms(&self) -> Option<i64> {
        least(self.placed().map(PositionSurvey::shown_headroom_ms))
    }

    /// Its least headroom under `delete.retention.ms`, if that is below `alert_ms` and events are about this reader.
    pub fn low_tombstone_headroom(&self, alert_ms: i64) -> Option<TombstoneHeadroom> {
        let lowest = self
            .positions
            .iter()
            .filter_map(|one| one.tombstone_headroom)
            .min();
        lowest.filter(|headroom| headroom.left_ms < alert_ms && self.is_reported())
    }

    /// The reader's least headroom where it has a position, bytes.
    pub fn headroom_bytes(&self) -> Option<i64> {
        least(self.placed().map(|position| position.headroom_bytes))
    }

    /// Whether it may have less headroom than is shown.
    pub fn is_headroom_unknown(&self) -> bool {
        self.positions.iter().any(PositionSurvey::is_headroom_unknown)
    }

    /// How close it is to a loss.
    pub fn urgency(&self) -> Urgency {
        Urgency::new(
            self.lost(),
            self.shown_headroom_ms(),
            self.is_headroom_unknown(),
            self.unread(),
        )
    }

    /// The state of a group. Of one on a Kafka cluster it is known only whether it has members.
    pub fn group_state(&self) -> Option<String> {
        let by_members = match self.live {
            Some(true) if self.members > 0 => Some("Stable"),
            Some(false) if self.kind != ReaderKind::Required => Some("Empty"),
            _ => None,
        };
        self.state.as_deref().or(by_members).map(str::to_owned)
    }

    /// As the control API has a reader.
    pub fn observed(&self) -> ObservedReader {
        ObservedReader {
            kind: self.kind,
            name: self.name.clone(),
            at_risk: self.is_at_risk(),
            ignored: self.ignored.clone(),
            state: self.group_state(),
            members: self.members,
            clients: self.clients.clone(),
            positions: self.positions.iter().map(PositionSurvey::observed).collect(),
        }
    }

    /// As the control API lists it among the readers of all topics.
    pub fn overview(&self, topic: &str) -> ReaderOverview {
        let mut overview = ReaderOverview::new(topic, self.kind, &self.name);
        overview.at_risk = self.is_at_risk();
        for position in &self.positions {
            overview.add(&position.observed());
        }
        overview
    }

    /// Whether a pass now, or the pending change, would take a record that it has not read at this position.
    pub fn is_at_risk_on(&self, position: &PositionSurvey) -> bool {
        (self.at_risk && position.lag != Some(0))
            || (position.shown_headroom_ms() == Some(0) && !position.is_assumed())
    }

    fn is_at_risk(&self) -> bool {
        self.at_risk || self.headroom_ms() == Some(0)
    }

    fn sum(&self, figure: impl Fn(&PositionSurvey) -> i64) -> i64 {
        self.positions.iter().map(figure).fold(0, i64::saturating_add)
    }
}
