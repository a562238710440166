//! What earlier surveys have read of logs, so that a later one fetches only what has changed.
//!
//! Without compaction, what was read from a log start on stays true until that start moves.
use std::collections::BTreeMap;

use parking_lot::Mutex;
use tidemark_core::units::MINUTE_MS;
use tidemark_kafka_client::TopicPartition;

use super::limits::SegmentLimits;
use super::scan::LogScan;
use crate::observe::deleted_bytes::SizedLog;

/// How long the scans of a topic that grows are continued, before its ends and samples are chosen anew.
const CONTINUED_FOR_MS: i64 = MINUTE_MS;

pub(super) type Scans = BTreeMap<TopicPartition, LogScan>;

/// A topic at the moment at which its scans were chosen.
#[derive(Debug, Clone)]
pub(super) struct ScanBasis {
    pub logs: Vec<SizedLog>,
    pub in_force: SegmentLimits,
    pub is_read_whole: bool,
    /// This time tells a topic from an earlier one of its name.
    pub oldest_ms: Option<i64>,
    pub at_ms: i64,
}

/// What was read of one topic.
#[derive(Debug, Clone)]
pub(super) struct TopicScans {
    pub basis: ScanBasis,
    pub heads: Scans,
    pub tails: Scans,
    /// The fewest bytes of a record in its samples.
    pub record_bytes: Option<f64>,
}

#[derive(Debug, Default)]
pub(crate) struct ScanMemory(Mutex<BTreeMap<String, TopicScans>>);

impl ScanBasis {
    /// Whether what was read then holds for the topic as it is `now`.
    fn holds_for(&self, now: &Self) -> bool {
        let is_recent = (0..CONTINUED_FOR_MS).contains(&(now.at_ms - self.at_ms));
        let holds = |(then, now): (&SizedLog, &SizedLog)| {
            let (is_equal, has_grown) = (
                (then.offsets.end, then.bytes) == (now.offsets.end, now.bytes),
                then.offsets.end <= now.offsets.end && then.bytes <= now.bytes,
            );
            (&then.key, then.offsets.start) == (&now.key, now.offsets.start)
                && (is_equal || (has_grown && is_recent))
        };
        let frame = |basis: &Self| {
            (
                basis.logs.len(),
                basis.in_force,
                basis.is_read_whole,
                basis.oldest_ms,
            )
        };
        frame(self) == frame(now) && self.logs.iter().zip(&now.logs).all(holds)
    }
}

impl TopicScans {
    /// Whether every stretch is read without a failure so far.
    fn is_sound(&self) -> bool {
        !self
            .heads
            .values()
            .chain(self.tails.values())
            .any(|scan| scan.has_failed)
    }
}

impl ScanMemory {
    /// The scans that are `planned`, each as far as it has been read already.
    pub(super) fn recall(&self, topic: &str, mut planned: TopicScans) -> TopicScans {
        let memory = self.0.lock();
        let Some(known) = memory
            .get(topic)
            .filter(|known| known.is_sound() && known.basis.holds_for(&planned.basis))
        else {
            return planned;
        };
        for (scans, known) in [
            (&mut planned.heads, &known.heads),
            (&mut planned.tails, &known.tails),
        ] {
            for (key, scan) in scans {
                if let Some(mut known) = known.get(key).cloned() {
                    known.extend_to(scan);
                    *scan = known;
                }
            }
        }
        TopicScans {
            basis: known.basis.clone(),
            record_bytes: known.record_bytes,
            ..planned
        }
    }

    pub(super) fn keep(&self, topic: &str, scans: TopicScans) {
        self.0.lock().insert(topic.to_owned(), scans);
    }

    pub(super) fn keep_only(&self, exists: impl Fn(&str) -> bool) {
        self.0.lock().retain(|topic, _| exists(topic));
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    fn planned(offsets: Range<i64>, at_ms: i64) -> TopicScans {
        let log = SizedLog {
            key: TopicPartition::new(&"orders".into(), 0),
            topic_id: uuid::Uuid::nil(),
            bytes: offsets.end - offsets.start,
            offsets,
            segment_bytes: None,
        };
        TopicScans {
            heads: [(
                log.key.clone(),
                LogScan::new(log.offsets.clone(), log.bytes, i64::MAX),
            )]
            .into(),
            tails: Scans::new(),
            record_bytes: None,
            basis: ScanBasis {
                logs: vec![log],
                in_force: SegmentLimits { bytes: 4, ms: 1 },
                is_read_whole: true,
                oldest_ms: Some(0),
                at_ms,
            },
        }
    }

    #[test]
    fn only_what_has_changed_is_left_to_read() {
        let left = |has_failed, offsets, at_ms| {
            let (memory, mut read) = (ScanMemory::default(), planned(0..10, 0));
            let head = read.heads.values_mut().next().unwrap();
            (head.offsets.start, head.has_failed) = (10, has_failed);
            memory.keep("orders", read);
            memory
                .recall("orders", planned(offsets, at_ms))
                .heads
                .pop_first()
                .unwrap()
                .1
                .offsets
        };
        assert_eq!(left(false, 0..10, 100 * MINUTE_MS), 10..10);
        assert_eq!(left(false, 0..12, 1), 10..12);
        assert_eq!(left(false, 0..12, MINUTE_MS), 0..12);
        assert_eq!(left(false, 4..10, 1), 4..10);
        assert_eq!(left(false, 0..8, 1), 0..8);
        assert_eq!(left(true, 0..10, 1), 0..10);
    }
}
