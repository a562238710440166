//! The last resort on a Kafka cluster and on a full engine: a `retention.ms` that frees what readers have yet to read.
use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use super::step::{Examined, Freed, MIN_DIAGNOSED_BYTES, floors_ms};
use super::{GoesEarly, KeptBy};
use crate::contract::ReaderKind;
use crate::survey::{PartitionSurvey, ReaderSurvey};

/// A lower `retention.ms` by which readers lose records. It respects `minAge`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct LossyStep {
    pub retention_ms: i64,
    /// The bytes by which it raises the lower bound of what the records that every reader has read would free.
    pub frees_bytes: i64,
    /// The readers that block it, those that lose most first.
    pub losses: Vec<ExpectedLoss>,
    /// By partition, what it frees of the largest replica.
    #[serde(skip)]
    pub by_partition: Freed,
}

/// What one reader loses by a [`LossyStep`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ExpectedLoss {
    pub kind: ReaderKind,
    pub name: String,
    /// The most unread records that are past the limit now. It is 0 for a stopped reader whose records are younger.
    pub records: i64,
    /// The most that it misses if it then skips to the end, as a group does by default: all that it has not read. It is
    /// absent for another kind of reader, and where that is no more than `records`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub records_if_it_skips: Option<i64>,
    /// Whether it is a group that no rule requires, so that `--ignore-group` leaves out this reader and no other.
    pub can_be_ignored: bool,
}

impl Examined<'_> {
    /// There is none where no lossless step could be advised either, whatever the readers had read.
    pub(super) fn lossy_step(&self, kept_by: KeptBy) -> Option<LossyStep> {
        use KeptBy::{ActiveSegment, NoLimit, OlderThan, PendingTrim, Reader, RetentionBytes, RetentionMs};
        let topic = self.topic;
        let can_help = match kept_by {
            RetentionMs | RetentionBytes | OlderThan | PendingTrim | Reader => {
                !self.settings.is_exact || self.terms.is_full
            }
            ActiveSegment | NoLimit => self.terms.is_full,
            _ => false,
        };
        let is_advised = can_help
            && self.terms.has_all_readers
            && topic.largest_replicas_bytes() >= MIN_DIAGNOSED_BYTES
            && topic.looks_like_state().is_none()
            && topic.goes_early(self.terms.now_ms) != Some(GoesEarly::TimestampsInSeconds)
            && !self.lacks_ages();
        if !is_advised {
            return None;
        }
        let floors = floors_ms(topic, self.terms.trim_floor_ms).into_iter();
        let unread = |log: &PartitionSurvey, floor_ms: i64| {
            let read = topic.read_to(log).and_then(|offset| log.expiring_before(offset));
            let expiring = log.expiring_before(
                log.first_younger(floor_ms)
                    .filter(|_| !log.is_empty() && log.limits.is_none())?,
            )?;
            Some(expiring - read.unwrap_or(0))
        };
        let (retention_ms, by_partition) = self.longest_floor(floors.filter(|ms| *ms > 0), unread)?;
        let losses = topic
            .counted()
            .filter_map(|reader| self.loss(reader, retention_ms));
        let mut losses = Vec::from_iter(losses);
        losses.sort_by_key(|loss| Reverse(loss.records));
        (losses.first()?.records > 0).then(|| LossyStep {
            retention_ms,
            frees_bytes: self.on_all_replicas(&by_partition),
            losses,
            by_partition,
        })
    }

    fn loss(&self, reader: &ReaderSurvey, retention_ms: i64) -> Option<ExpectedLoss> {
        let expiring = self
            .logs
            .iter()
            .filter(|(log, _)| log.limits.is_none())
            .filter_map(|(log, _)| {
                let (offsets, position) = (log.offsets.as_ref().ok()?, reader.position_on(log)?);
                let next = position.first_unread().unwrap_or(0).max(offsets.log_start);
                let first_kept = log.first_younger(retention_ms)?.min(offsets.high_watermark);
                Some(first_kept.saturating_sub(next).min(position.owed()).max(0))
            });
        let records = expiring.fold(0, i64::saturating_add);
        let has_stopped_behind =
            reader.owed() > 0 && (reader.live != Some(true) || reader.owed() > reader.unread());
        (records > 0 || has_stopped_behind).then(|| ExpectedLoss {
            kind: reader.kind,
            name: reader.name.clone(),
            records,
            records_if_it_skips: Some(reader.owed())
                .filter(|unread| reader.kind == ReaderKind::Group && *unread > records),
            can_be_ignored: reader.kind.is_group() && !reader.required && !reader.name.contains('*'),
        })
    }
}
