//! What was seen of the logs of one topic, and when that is stored. A topic that is busy and healthy causes no write.
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use tidemark_core::contract::ReaderKind;
use tidemark_core::seen_logs::{OffsetContent, SeenLogs, SeenOffsets};
use tidemark_core::survey::{ReaderLoss, Survey, TopicSurvey};

use super::STORE_INTERVAL_MS;
use super::markers::{DeletedOffsets, TrailingMarkers};
use super::reported::ReportedLosses;
use crate::ClusterState;

/// The partitions whose end is stored.
const MAX_ENDS: usize = 1_500;
/// An end is stored again when the log has grown by this factor, or when anything else is stored.
const GROWTH: i64 = 16;
/// The most entries of [`SeenLogs::offsets`].
const MAX_OFFSETS: usize = 400;
/// The ends of quiet logs are stored so often within `retention.ms`, and at most hourly under a long one.
const STORES_UNTIL_EXPIRY: i64 = 4;
/// After a time without a change, so many further ones are stored without waiting.
const SPARE_STORES: i64 = 4;

#[derive(Debug, Default)]
pub(super) struct LogCheckpoint {
    /// The list of markers is shared with surveys and checks.
    pub markers: Arc<TrailingMarkers>,
    reported: ReportedLosses,
    /// The part of `markers` that is to be stored, and from when on it may change again, ms.
    offsets: Vec<SeenOffsets>,
    changes_from_ms: i64,
}

impl LogCheckpoint {
    pub fn restored(stored: &SeenLogs) -> Self {
        Self {
            markers: Arc::new(TrailingMarkers::restored(stored)),
            reported: ReportedLosses::restored(&stored.reported),
            offsets: stored.offsets.clone(),
            changes_from_ms: 0,
        }
    }

    /// Takes in a poll that all brokers have confirmed. Returns the offsets that logs have lost from their ends.
    pub fn follow_poll(&mut self, state: &ClusterState, topic: &Arc<str>) -> BTreeMap<i32, Range<i64>> {
        let logs = state.logs_of(topic).into_iter();
        let logs = logs.map(|(partition, log)| (partition, log.log_start..log.high_watermark));
        let lost = Arc::make_mut(&mut self.markers).follow_logs(logs, state.may_have_transactions);
        for (partition, offsets) in &lost {
            self.reported.cut(*partition, offsets.start);
            self.offsets
                .retain(|seen| seen.partition != *partition || seen.end <= offsets.start);
        }
        lost
    }

    /// Takes in the survey of that poll. Returns whether there is more to store.
    pub fn follow_survey(&mut self, topic: &TopicSurvey, survey: &Survey) -> bool {
        Arc::make_mut(&mut self.markers).follow_readers(topic, survey.incomplete.is_empty());
        let mut offsets = Vec::from_iter(self.markers.seen_offsets(true).take(MAX_OFFSETS));
        let is_new = |seen: &SeenOffsets| !self.offsets.contains(seen);
        // The next process would report deleted markers as a loss.
        let is_urgent = offsets
            .iter()
            .any(|seen| seen.content != OffsetContent::Record && is_new(seen));
        offsets.extend(self.markers.seen_offsets(false).take(MAX_OFFSETS - offsets.len()));
        let limit_ms = topic.limits.and_then(|limits| limits.age_ms).unwrap_or(i64::MAX);
        let interval_ms = STORE_INTERVAL_MS.min(limit_ms / STORES_UNTIL_EXPIRY);
        // The clock may have been set back, or the limit lowered.
        let from_ms = self.changes_from_ms.min(survey.at_ms + interval_ms);
        let is_due = is_urgent || (from_ms <= survey.at_ms && offsets.iter().any(is_new));
        self.changes_from_ms = from_ms;
        if is_due {
            self.changes_from_ms = from_ms.max(survey.at_ms - SPARE_STORES * interval_ms) + interval_ms;
            self.offsets = offsets;
        }
        is_due
    }

    /// The parts of a loss that were not reported before, each with what is known of its records.
    pub fn unreported(&mut self, loss: &ReaderLoss, is_compacted: bool) -> Vec<ReaderLoss> {
        let parts = self.reported.add(loss).filter_map(|part| {
            // Offsets that went unseen count as markers only for a reader that may have read up to them.
            let offsets = match loss.certain {
                true => self.markers.skip_seen(loss.partition, part.start)..part.end,
                false => self.markers.next_record(loss.partition, part.start)..part.end,
            };
            let deleted = self.markers.deleted(loss.partition, &offsets);
            (!offsets.is_empty()).then(|| ReaderLoss {
                offsets,
                certain: loss.certain && deleted != DeletedOffsets::PossibleRecords,
                is_bound: is_compacted || deleted != DeletedOffsets::Records,
                ..loss.clone()
            })
        });
        parts.collect()
    }

    /// See [`ReportedLosses::forget_passed`].
    pub fn forget_passed(
        &mut self,
        topic: &TopicSurvey,
        is_remembered: impl Fn(ReaderKind, &str) -> bool,
        remembered_next: impl Fn(&str, i32) -> Option<i64>,
    ) {
        self.reported.forget_passed(topic, is_remembered, remembered_next);
    }

    /// Whether it has taken in neither a poll nor what was stored.
    pub fn is_blank(&self) -> bool {
        self.markers.ends().next().is_none()
    }

    /// `None` while no topic is known.
    pub fn to_store(&self, topic_id: &str) -> Option<SeenLogs> {
        let mut ends = Vec::from_iter(self.markers.ends().take(MAX_ENDS));
        ends.truncate(ends.iter().rposition(|end| *end > 0).map_or(0, |last| last + 1));
        (!topic_id.is_empty()).then(|| SeenLogs {
            topic_id: topic_id.to_owned(),
            ends,
            offsets: self.offsets.clone(),
            reported: self.reported.to_store(),
        })
    }
}

/// Whether what is `stored` says nearly all that is known `now`.
pub(super) fn is_recent(stored: Option<&SeenLogs>, now: Option<&SeenLogs>) -> bool {
    let (Some(stored), Some(now)) = (stored, now) else {
        return stored == now;
    };
    let is_near = |(then, now): (&i64, &i64)| (*then..=then.saturating_mul(GROWTH)).contains(now);
    (&stored.topic_id, &stored.offsets, &stored.reported) == (&now.topic_id, &now.offsets, &now.reported)
        && stored.ends.len() == now.ends.len()
        && stored.ends.iter().zip(&now.ends).all(is_near)
}
