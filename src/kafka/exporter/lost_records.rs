//! Records that brokers deleted before a reader had read them, as observed from poll to poll.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_core::contract::ReaderKind;

use super::lag::ReaderLag;

/// A reader on a topic.
pub type ReaderOnTopic = (Arc<str>, ReaderKind, Arc<str>);

/// Counts them by topic and reader, from 0 when a reader is first observed. What was lost before that, or
/// between two polls by a reader that then moved on, is not known.
#[derive(Debug, Default)]
pub struct LostRecords {
    /// The log start up to which records of a reader are counted.
    counted_to: BTreeMap<(ReaderOnTopic, i32), i64>,
    lost: BTreeMap<ReaderOnTopic, u64>,
}

impl LostRecords {
    /// Takes up one poll.
    pub fn poll(&mut self, lags: &[ReaderLag]) {
        for lag in lags {
            let reader = (Arc::clone(&lag.topic), lag.kind, Arc::clone(&lag.reader));
            let lost = self.lost.entry(reader.clone()).or_default();
            let counted_to = self
                .counted_to
                .entry((reader, lag.partition))
                .or_insert(lag.log_start);
            if let Some(position) = lag.position {
                let first = position.max(*counted_to);
                *lost += u64::try_from(lag.log_start.saturating_sub(first)).unwrap_or(0);
            }
            // A topic that was created again begins at 0.
            *counted_to = lag.log_start;
        }
    }

    /// Forgets readers that are not among `lags`: only for a complete list.
    pub fn forget_others(&mut self, lags: &[ReaderLag]) {
        let observed = lags.iter().map(|lag| (&*lag.topic, lag.kind, &*lag.reader));
        let observed: BTreeSet<(&str, ReaderKind, &str)> = observed.collect();
        let is_observed =
            |(topic, kind, reader): &ReaderOnTopic| observed.contains(&(&**topic, *kind, &**reader));
        self.lost.retain(|reader, _| is_observed(reader));
        self.counted_to.retain(|(reader, _), _| is_observed(reader));
    }

    /// Records lost, by topic and reader.
    pub fn all(&self) -> &BTreeMap<ReaderOnTopic, u64> {
        &self.lost
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lag(position: i64, log_start: i64) -> ReaderLag {
        ReaderLag {
            topic: "orders".into(),
            partition: 0,
            kind: ReaderKind::Group,
            reader: "billing".into(),
            position: Some(position),
            log_start,
            lag: 0,
            next_record_age_ms: None,
            headroom_ms: None,
            headroom_bytes: None,
            limits: None,
        }
    }

    #[test]
    fn each_record_counts_once_from_the_first_poll_on() {
        let mut lost = LostRecords::default();
        let mut after = |position, log_start| {
            lost.poll(&[lag(position, log_start)]);
            lost.all().values().sum::<u64>()
        };
        assert_eq!(after(5, 10), 0, "lost before anybody looked");
        assert_eq!(after(5, 12), 2);
        assert_eq!(after(5, 12), 2);
        assert_eq!(after(15, 14), 2, "it had read them");
        assert_eq!(after(15, 18), 5);
        assert_eq!(after(0, 0), 5, "created again");
        assert_eq!(after(1, 4), 8);
    }

    #[test]
    fn readers_that_are_gone_are_forgotten() {
        let mut lost = LostRecords::default();
        lost.poll(&[lag(0, 0)]);
        lost.forget_others(&[]);
        assert!(lost.all().is_empty() && lost.counted_to.is_empty());
    }
}
