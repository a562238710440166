//! Compaction. Here is what its tests share: a compacted log that is written and shown as text.
//!
//! A batch is written as `a=1 b=-`, where `-` is a tombstone. It is shown with its offsets, as
//! `0..1 a=1@0 b=-@1 horizon+100`; the horizon counts from [`NOW`].
mod choice;
mod concurrent;
mod faults;
mod inspecting;
mod lookups;
mod model;
mod rules;

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use tidemark_core::telemetry::clock::Clock;
use tidemark_log::compaction::{Cleaning, CleaningGuard, CleaningLimits, CleaningOutcome, DEFAULT_MAP_BYTES};
use tidemark_log::fs::files::DiskFiles;
use tidemark_log::partition::PartitionLog;
use tidemark_log::partition::transactions::TransactionEnd;
use tidemark_log::read::request::Isolation;
use tidemark_log::record::batch;
use tidemark_log::record::batch::BatchHeader;
use tidemark_log::record::records::{EndTxnMarker, OpenBatch, end_txn_marker};

use crate::bench::*;

/// `delete.retention.ms` in these tests.
const RETENTION: i64 = 100;

/// A record as a consumer gets it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Consumed {
    offset: i64,
    timestamp: i64,
    key: String,
    value: Option<String>,
}

#[derive(Debug, Clone, PartialEq)]
struct StoredBatch {
    header: BatchHeader,
    records: Vec<Consumed>,
    marker: Option<EndTxnMarker>,
}

impl fmt::Display for StoredBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..{}", self.header.base_offset, self.header.last_offset())?;
        match self.marker {
            Some(marker) => f.write_str(if marker.aborted { " abort" } else { " commit" })?,
            None if self.records.is_empty() => f.write_str(" empty")?,
            None => {
                for record in &self.records {
                    write!(
                        f,
                        " {}={}@{}",
                        record.key,
                        record.value.as_deref().unwrap_or("-"),
                        record.offset
                    )?;
                }
            }
        }
        match self.header.delete_horizon_ms() {
            Some(horizon_ms) => write!(f, " horizon+{}", horizon_ms - NOW),
            None => Ok(()),
        }
    }
}

/// The whole batches among these bytes; checksums and counts must be right.
fn parse(bytes: &[u8]) -> Vec<StoredBatch> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let stored = batch::batches(bytes).map(|batch| {
        let batch = batch.unwrap();
        batch.header.check_crc(batch.bytes).unwrap();
        let open = OpenBatch::open(&batch, usize::MAX).unwrap();
        let records = open.records().map(Result::unwrap).map(|record| Consumed {
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key.map(text).unwrap_or_default(),
            value: record.value.map(text),
        });
        StoredBatch {
            header: batch.header,
            records: records.collect(),
            marker: batch
                .header
                .is_control()
                .then(|| end_txn_marker(&batch).unwrap())
                .flatten(),
        }
    });
    stored.collect()
}

/// Every batch, fetch by fetch.
fn stored(log: &PartitionLog) -> Vec<StoredBatch> {
    let mut all: Vec<StoredBatch> = Vec::new();
    loop {
        let next = all
            .last()
            .map_or(log.log_start(), |last| last.header.next_offset());
        let slice = log
            .read(next, whole(1 << 20), Isolation::ReadUncommitted)
            .unwrap();
        if slice.len == 0 {
            assert_eq!(next, log.high_watermark(), "a consumer must reach the end");
            return all;
        }
        all.extend(parse(&slice.to_vec().unwrap()));
    }
}

/// What a `read_committed` consumer gets in fetches of `max_bytes`. It skips a producer's batches from the
/// start of an aborted transaction up to an abort marker, as Kafka's clients do.
fn committed(log: &PartitionLog, max_bytes: i64) -> Vec<Consumed> {
    let (mut records, mut next) = (Vec::new(), log.log_start());
    loop {
        let mut slice = log
            .read(next, whole(max_bytes), Isolation::ReadCommitted)
            .unwrap();
        if slice.len == 0 {
            // An aborted batch just below an open transaction may have left a gap.
            let following = log.read(next, whole(1), Isolation::ReadUncommitted).unwrap();
            assert!(
                following.base_offset >= slice.bounds.last_stable_offset,
                "a consumer must reach the end"
            );
            return records;
        }
        let mut aborting = HashSet::new();
        for batch in parse(&slice.to_vec().unwrap()) {
            let header = batch.header;
            let begun = slice
                .aborted
                .extract_if(.., |txn| txn.first_offset <= header.last_offset());
            aborting.extend(begun.map(|txn| txn.producer_id));
            if batch.marker.is_some_and(|marker| marker.aborted) {
                aborting.remove(&header.producer_id);
            } else if !(header.is_control()
                || header.is_transactional() && aborting.contains(&header.producer_id))
            {
                records.extend(batch.records.into_iter().filter(|record| record.offset >= next));
            }
            next = header.next_offset();
        }
    }
}

/// A batch of these records, all with one timestamp.
fn keyed(records: &str, timestamp: i64) -> Maker {
    records.split(' ').fold(Maker::default(), |maker, record| {
        let (key, value) = record.split_once('=').unwrap();
        let key = (!key.is_empty()).then_some(key.as_bytes());
        maker.record(timestamp, key, (value != "-").then_some(value.as_bytes()))
    })
}

/// A guard that runs a function; that gets the number of the call, where 0 is the start of the cleaning.
struct ScriptedGuard<F>(Mutex<(usize, F)>);

impl<F: FnMut(usize) -> CleaningLimits> ScriptedGuard<F> {
    fn new(script: F) -> Self {
        Self(Mutex::new((0, script)))
    }
}

impl<F> fmt::Debug for ScriptedGuard<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ScriptedGuard")
    }
}

impl<F: FnMut(usize) -> CleaningLimits> CleaningGuard for ScriptedGuard<F> {
    fn with_limits(&self, swap: &mut dyn FnMut(CleaningLimits)) {
        let (calls, script) = &mut *self.0.lock();
        swap(script(*calls));
        *calls += 1;
    }
}

/// A compacted log, with its checkpoint and its producers' sequences.
struct CompactedLog {
    bench: Bench,
    checkpoint: Option<i64>,
    map_bytes: usize,
    cancel: AtomicBool,
    sequences: HashMap<i64, i32>,
}

impl Deref for CompactedLog {
    type Target = Bench;

    fn deref(&self) -> &Bench {
        &self.bench
    }
}

impl DerefMut for CompactedLog {
    fn deref_mut(&mut self) -> &mut Bench {
        &mut self.bench
    }
}

impl CompactedLog {
    /// An open one, whose segments end only where a test rolls.
    fn new(settings: &[(&str, &str)]) -> Self {
        let mut log = Self::unopened(settings);
        log.open(true, 0).unwrap();
        log
    }

    fn unopened(settings: &[(&str, &str)]) -> Self {
        let retention = RETENTION.to_string();
        let defaults = [
            ("cleanup.policy", "compact"),
            ("delete.retention.ms", retention.as_str()),
            ("internal.segment.bytes", "100000"),
        ];
        Self {
            bench: Bench::unopened(DiskFiles::shared(), &[&defaults, settings].concat()),
            checkpoint: None,
            map_bytes: DEFAULT_MAP_BYTES,
            cancel: AtomicBool::new(false),
            sequences: HashMap::new(),
        }
    }

    fn now(&self) -> i64 {
        self.clock.wall_ms()
    }

    /// Appends these batches and closes the segment.
    fn segment(&self, batches: &[&str]) -> &Self {
        for records in batches {
            self.append(&keyed(records, self.now()).build()).unwrap();
        }
        self.roll();
        self
    }

    /// Appends a producer's next batch, and returns its base offset.
    fn produce(&mut self, producer_id: i64, maker: Maker) -> i64 {
        let sequence = self.sequences.entry(producer_id).or_default();
        let maker = maker.producer(producer_id, 0, *sequence);
        *sequence += maker.records.len() as i32;
        if maker.transactional {
            self.log().admit_transaction(producer_id);
        }
        let appended = self.append(&maker.build()).unwrap();
        assert!(!appended.duplicate);
        appended.base_offset
    }

    fn transact(&mut self, producer_id: i64, records: &str) {
        let maker = Maker {
            transactional: true,
            ..keyed(records, self.now())
        };
        self.produce(producer_id, maker);
    }

    fn end(&self, producer_id: i64, producer_epoch: i16, aborted: bool) {
        let end = TransactionEnd {
            producer_id,
            producer_epoch,
            marker: EndTxnMarker {
                aborted,
                coordinator_epoch: 0,
            },
            only_if_open: false,
        };
        self.log().end_transaction(&end, 0).unwrap();
    }

    /// Cleans, and leaves the checkpoint as it is.
    fn try_clean(&self, guard: &dyn CleaningGuard) -> CleaningOutcome {
        self.log().clean(&Cleaning {
            now_ms: self.now(),
            checkpoint: self.checkpoint,
            map_bytes: self.map_bytes,
            cancel: &self.cancel,
            guard,
        })
    }

    fn clean_within(&mut self, limits: CleaningLimits) -> CleaningOutcome {
        let outcome = self.try_clean(&limits);
        self.checkpoint = Some(*outcome.result.as_ref().unwrap());
        outcome
    }

    /// Cleans, and shows the log.
    fn clean(&mut self) -> Vec<String> {
        self.clean_within(CleaningLimits::NONE);
        self.shown()
    }

    fn shown(&self) -> Vec<String> {
        stored(self.log()).iter().map(ToString::to_string).collect()
    }

    /// Names of `.cleaned` and `.swap` files.
    fn unfinished(&self) -> Vec<String> {
        let names = self
            .files
            .list(self.path())
            .unwrap()
            .into_iter()
            .map(|entry| entry.name);
        names
            .filter(|name| name.ends_with(".cleaned") || name.ends_with(".swap"))
            .collect()
    }
}
