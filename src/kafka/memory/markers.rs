//! The offsets at the end of a log that hold no record. A group that commits the last record plus one stands before the
//! marker of its transaction, and loses nothing with it.
use std::collections::BTreeMap;
use std::ops::Range;

use tidemark_core::contract::ReaderKind;
use tidemark_core::survey::TopicSurvey;

/// By partition, the offsets for which the last survey has shown no lag.
#[derive(Debug, Default)]
pub(super) struct TrailingMarkers(BTreeMap<i32, Range<i64>>);

impl TrailingMarkers {
    pub fn surveyed(topic: &TopicSurvey) -> Self {
        let groups = topic
            .readers
            .iter()
            .filter(|reader| reader.kind == ReaderKind::Group);
        let at_end = groups
            .flat_map(|group| &group.positions)
            .filter(|one| one.lag == Some(0));
        let mut markers = BTreeMap::new();
        for one in at_end {
            let log = topic
                .partition(one.partition)
                .and_then(|log| log.offsets.as_ref().ok());
            if let Some((next, log)) = one.position.zip(log)
                && (log.log_start..log.high_watermark).contains(&next)
            {
                let known = markers.entry(one.partition).or_insert(next..log.high_watermark);
                known.start = known.start.min(next);
            }
        }
        Self(markers)
    }

    /// Whether these offsets of a partition may hold a record.
    pub fn leave_records_in(&self, partition: i32, offsets: &Range<i64>) -> bool {
        let covers = |markers: &Range<i64>| markers.start <= offsets.start && offsets.end <= markers.end;
        !offsets.is_empty() && !self.0.get(&partition).is_some_and(covers)
    }
}

#[cfg(test)]
mod tests {
    use tidemark_core::contract::ReadersPolicy;
    use tidemark_core::remembered::{CommitState, Remembered, RememberedPosition};
    use tidemark_core::survey::{OffsetSpan, PartitionSurvey, PositionSurvey, ReaderSurvey};

    use super::*;
    use crate::memory::{DeletedBy, TopicMemory, TopicNews};

    #[test]
    fn a_gone_group_without_a_lag_loses_nothing_with_its_topic() {
        for (lag, events) in [(0, 0), (1, 1)] {
            let stored = Remembered {
                topic_id: Some("id".to_owned()),
                positions: vec![RememberedPosition {
                    group: "billing".to_owned(),
                    partition: 0,
                    offset: 9,
                    spread: None,
                    end: 10,
                    standing: CommitState::Vanished,
                }],
                ..Remembered::default()
            };
            let (policy, mut news) = (ReadersPolicy::default(), TopicNews::default());
            let mut memory = TopicMemory::recalled(None, &stored, &policy);
            let position = PositionSurvey {
                position: Some(9),
                lag: Some(lag),
                ..PositionSurvey::default()
            };
            let offsets = OffsetSpan {
                log_start: 0,
                high_watermark: 10,
            };
            let survey = TopicSurvey {
                partitions: vec![PartitionSurvey::new(0, Ok(offsets))],
                readers: vec![ReaderSurvey::new(ReaderKind::Group, "billing", vec![position])],
                ..TopicSurvey::new("orders")
            };
            memory.note_survey(&survey, 0);
            memory.end("orders", &policy, DeletedBy::Tidemark, &mut news);
            assert_eq!((news.events.len(), news.with_topic.len()), (events, events));
        }
    }
}
