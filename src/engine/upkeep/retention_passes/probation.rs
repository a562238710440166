//! Probation in a pass: the former limits keep what the readers of a lowering have not read, and the guard hears of it.
use std::collections::{BTreeMap, HashMap};

use parking_lot::Mutex;
use tidemark_core::contract::ReaderNeed;
use tidemark_core::probation::{Probation, ReadMarks, Unread};
use tidemark_core::retention::{CountedReader, Promise, Promises, Rules};
use tidemark_log::partition::PartitionLog;
use uuid::Uuid;

use crate::guard::probation::Review;
use crate::topics::catalog::{Snapshot, TopicState};
use crate::topics::commits::offsets;
use crate::topics::promises::{FormerLimits, rules};
use crate::topics::record::Layers;

/// How far the readers of the topics on probation have read, by the ids of those topics.
#[derive(Debug, Default)]
pub(crate) struct TopicMarks(Mutex<HashMap<Uuid, ReadMarks>>);

/// A topic on probation at one moment.
#[derive(Debug)]
pub(super) struct ProbationView<'a> {
    topic: &'a TopicState,
    probation: Probation<FormerLimits>,
    by_partition: BTreeMap<i32, Vec<Unread>>,
    now_ms: i64,
}

impl TopicMarks {
    /// Forgets the topics that are gone or are off probation.
    pub(super) fn retain(&self, topics: &Snapshot) {
        let is_on_probation = |id: &Uuid| {
            topics
                .by_id(*id)
                .is_some_and(|topic| !topic.record.probation.is_empty())
        };
        self.0.lock().retain(|id, _| is_on_probation(id));
    }

    /// Takes in where the `counted` readers of a topic are; `None` if it is not on probation.
    pub(super) fn follow<'a>(
        &self,
        topic: &'a TopicState,
        counted: &[CountedReader],
        now_ms: i64,
    ) -> Option<ProbationView<'a>> {
        let mut probation = Some(&topic.record.probation)
            .filter(|one| !one.is_empty())?
            .clone();
        let logs = Vec::from_iter((0..topic.record.partitions).map(|partition| offsets(topic, partition)));
        let mut marks = self.0.lock();
        let mut by_partition: BTreeMap<i32, Vec<Unread>> = BTreeMap::new();
        for unread in probation.follow(marks.entry(topic.record.id).or_default(), (counted, &logs), true) {
            by_partition.entry(unread.partition).or_default().push(unread);
        }
        Some(ProbationView {
            topic,
            probation,
            by_partition,
            now_ms,
        })
    }
}

impl ProbationView<'_> {
    /// What a pass over a partition has to keep.
    pub fn promises_on(&self, partition: i32) -> Vec<Promise> {
        self.promises_to(self.by_partition.get(&partition).map_or(&[], Vec::as_slice))
    }

    /// One promise for each lowering, to the slowest of its readers among `unread`, which are of one partition.
    fn promises_to(&self, unread: &[Unread]) -> Vec<Promise> {
        let promises = self.probation.running(self.now_ms).filter_map(|lowering| {
            let covered = unread
                .iter()
                .filter(|one| lowering.covers(self.probation.readers[one.reader].first_until_ms));
            let slowest = covered.min_by_key(|one| one.offsets.start)?;
            let in_force = &self.topic.record.layers;
            // Nothing is kept for markers and aborted records.
            let log = self.topic.log(slowest.partition)?;
            let read_to = log.skip_empty_tail(slowest.offsets.start);
            Some(lowering.former.on(in_force, slowest.partition, read_to))
        });
        promises.collect()
    }

    /// What the guard has to know before a pass. `declared` has the settings of a pending change.
    pub fn review(mut self, counted: &[CountedReader], declared: Option<&Layers>) -> Review {
        let (mut kept_for, mut beyond_declared) = (Vec::new(), Vec::new());
        let declared = declared.filter(|_| self.probation.blocking().is_some());
        for (&partition, unread) in &self.by_partition {
            let Some(log) = self.topic.log(partition) else {
                continue;
            };
            let would_be_start = log.plan_keeping(self.now_ms, &Promises::NONE).new_log_start;
            let kept = unread
                .iter()
                .filter(|one| self.keeps_record(log, one, would_be_start));
            if let Some(slowest) = kept.min_by_key(|one| one.offsets.start) {
                kept_for.push(self.need(log, slowest, &rules(&self.topic.record.layers, partition)));
            }
            let slowest = unread.iter().min_by_key(|one| one.offsets.start);
            if let Some((declared, slowest)) = declared.zip(slowest) {
                let need = self.need(log, slowest, &rules(declared, partition));
                beyond_declared.extend(Some(need).filter(|need| need.ms.or(need.bytes).is_some()));
            }
        }
        let greatest = |needs: Vec<ReaderNeed>| needs.into_iter().max_by_key(|need| (need.ms, need.bytes));
        self.probation.forget_absent(counted);
        let beyond_declared = greatest(beyond_declared).filter(|_| self.probation.blocking().is_some());
        if beyond_declared.is_none() {
            self.probation.expire(self.now_ms);
        }
        Review {
            probation: self.probation,
            kept_for: greatest(kept_for),
            beyond_declared,
            now_ms: self.now_ms,
        }
    }

    /// Whether only the former limits keep a record of `unread`. A transaction's marker is no record.
    fn keeps_record(&self, log: &PartitionLog, unread: &Unread, would_be_start: i64) -> bool {
        if unread.offsets.start >= would_be_start {
            return false;
        }
        let promises = Promises {
            promises: self.promises_to(std::slice::from_ref(unread)),
        };
        let kept_from = log.plan_keeping(self.now_ms, &promises).new_log_start;
        let kept = unread.offsets.start.max(kept_from)..would_be_start;
        !kept.is_empty() && log.records_at_most(kept) > 0
    }

    /// The figures of `unread` that exceed these limits.
    fn need(&self, log: &PartitionLog, unread: &Unread, limits: &Rules) -> ReaderNeed {
        let next = log.next_record_from(unread.offsets.start);
        let stamped_ms = next.map(|next| next.record_ms).filter(|ms| *ms >= 0);
        let age_ms = stamped_ms
            .filter(|ms| limits.is_expired(*ms, self.now_ms))
            .map(|ms| self.now_ms.saturating_sub(ms));
        let bytes = limits
            .size_limit_bytes()
            .filter(|_| next.is_some())
            .and_then(|limit| {
                let bytes = log.with_pass_view(self.now_ms, |view| view.bytes_from(unread.offsets.start));
                (bytes > limit).then_some(bytes)
            });
        self.probation.need_of(unread, age_ms, bytes)
    }
}
