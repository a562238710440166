//! Timestamps of single records, for metrics. Each comes from a log, which may be on a cold disk, so it is
//! read once and kept for as long as a scrape asks for it.
use std::collections::HashMap;

use parking_lot::Mutex;
use uuid::Uuid;

use crate::topics::ages::first_timestamp;
use crate::topics::catalog::TopicState;

/// The most that one scrape reads from logs; what is missing comes with the next ones.
const MOST_READ: usize = 1_000;

/// Topic, partition and offset.
type RecordKey = (Uuid, i32, i64);

/// The timestamps that the last scrape asked for, ms.
#[derive(Debug, Default)]
pub(crate) struct RecordTimes(Mutex<HashMap<RecordKey, i64>>);

/// What one scrape asks for.
#[derive(Debug)]
pub(crate) struct Lookup<'a> {
    kept: &'a RecordTimes,
    before: HashMap<RecordKey, i64>,
    now: HashMap<RecordKey, i64>,
    left: usize,
}

impl RecordTimes {
    /// Begins a scrape.
    pub fn lookup(&self) -> Lookup<'_> {
        Lookup {
            kept: self,
            before: std::mem::take(&mut *self.0.lock()),
            now: HashMap::new(),
            left: MOST_READ,
        }
    }
}

impl Lookup<'_> {
    /// The timestamp of the first record from `offset` on, ms; `None` where there is none, or where it has
    /// not been read yet.
    pub fn at(&mut self, topic: &TopicState, partition: i32, offset: i64) -> Option<i64> {
        self.read((topic.record.id, partition, offset), || {
            let next = topic.log(partition)?.next_record_from(offset)?;
            (next.record_ms >= 0).then_some(next.record_ms)
        })
    }

    /// The timestamp of the record at `log_start`, ms, or of the first one after it that has one.
    pub fn first(&mut self, topic: &TopicState, partition: i32, log_start: i64) -> Option<i64> {
        // Offsets are never negative, so these keys are free.
        let place = (topic.record.id, partition, -1 - log_start);
        self.read(place, || first_timestamp(topic.log(partition)?))
    }

    fn read(&mut self, place: RecordKey, from_log: impl FnOnce() -> Option<i64>) -> Option<i64> {
        let known = self.now.get(&place).or_else(|| self.before.get(&place)).copied();
        let found = match known {
            Some(known) => known,
            None => {
                self.left = self.left.checked_sub(1)?;
                from_log()?
            }
        };
        self.now.insert(place, found);
        Some(found)
    }
}

impl Drop for Lookup<'_> {
    fn drop(&mut self) {
        *self.kept.0.lock() = std::mem::take(&mut self.now);
    }
}
