//! The records that Tidemark leaves of what it has deleted.
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

use crate::contract::{MAX_NAMED_READERS, ReaderKind, list_readers};
use crate::retention::CountedReader;
use crate::units::show_duration_ms;

/// The shortest time between two events `Trimmed` of a topic, ms. Rounds in between are summed up.
const RECORD_INTERVAL_MS: i64 = 3_600_000;

/// What one or more rounds under the same rule have deleted of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrimRecord {
    pub older_than_ms: i64,
    /// The deleted offsets, by partition. Retention may have taken some between two rounds.
    pub partitions: BTreeMap<i32, Range<i64>>,
    /// The counted readers that had read them.
    pub readers: BTreeSet<(ReaderKind, String)>,
}

impl TrimRecord {
    /// Adds a later round.
    pub fn add(&mut self, later: Self) {
        for (partition, offsets) in later.partitions {
            let end = offsets.end;
            self.partitions.entry(partition).or_insert(offsets).end = end;
        }
        self.readers.extend(later.readers);
        // One more than is named shows that there are others.
        while self.readers.len() > MAX_NAMED_READERS + 1 {
            self.readers.pop_last();
        }
    }
}

impl fmt::Display for TrimRecord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let readers = self.readers.iter().map(|(kind, name)| (*kind, name.as_str()));
        write!(
            formatter,
            "trim deleted records that were older than {} (trim.olderThan) and read by {}: {}",
            show_duration_ms(self.older_than_ms),
            list_readers(readers),
            list_offsets(&self.partitions),
        )
    }
}

/// The rounds of each topic since its last event `Trimmed`. They are summed up, so that they push no other event out.
#[derive(Debug, Default)]
pub struct TrimSums(BTreeMap<String, TrimSum>);

#[derive(Debug, Default)]
struct TrimSum {
    /// When the next event is due, monotonic ms.
    due_ms: i64,
    rounds: Option<TrimRecord>,
}

impl TrimSums {
    /// Adds a round. Returns the sum before it if that was under another rule, and so is due now.
    pub fn add(&mut self, topic: &str, round: TrimRecord) -> Option<TrimRecord> {
        match &mut self.0.entry(topic.to_owned()).or_default().rounds {
            Some(sum) if sum.older_than_ms == round.older_than_ms => {
                sum.add(round);
                None
            }
            sum => sum.replace(round),
        }
    }

    /// The sums that are due at this monotonic time, by topic; all of them at `i64::MAX`.
    pub fn take_due(&mut self, now_ms: i64) -> Vec<(String, TrimRecord)> {
        let mut due = Vec::new();
        self.0.retain(|topic, TrimSum { due_ms, rounds }| {
            if let Some(sum) = rounds.take_if(|_| *due_ms <= now_ms) {
                due.push((topic.clone(), sum));
                *due_ms = now_ms.saturating_add(RECORD_INTERVAL_MS);
            }
            *due_ms > now_ms
        });
        due
    }
}

/// The record of a deleted topic: `by` which rule, past which readers, and which offsets its `logs` held.
pub fn record_of_deletion(
    topic: &str,
    by: &str,
    counted: &[CountedReader],
    logs: impl Iterator<Item = (i32, Range<i64>)>,
) -> String {
    let or_none = |list: String| if list.is_empty() { "none".to_owned() } else { list };
    let readers = or_none(list_readers(
        counted.iter().map(|one| (one.reader.kind, &*one.reader.name)),
    ));
    let offsets = or_none(list_offsets(
        &logs.filter(|(_, offsets)| !offsets.is_empty()).collect(),
    ));
    format!("topic {topic} was deleted {by}; counted readers: {readers}; records: {offsets}")
}

/// Deleted offsets for an event: `partition 0 offsets 0-19, partition 1 offsets 0-9`.
pub fn list_offsets(partitions: &BTreeMap<i32, Range<i64>>) -> String {
    let listed = partitions.iter().map(|(partition, offsets)| {
        let last = offsets.end.saturating_sub(1);
        format!("partition {partition} offsets {}-{last}", offsets.start)
    });
    listed.collect::<Vec<_>>().join(", ")
}
