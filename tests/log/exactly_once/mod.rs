//! Random histories of one partition: transactions beside DeleteRecords, retention, trim and cleaning, on a disk
//! that fills up, fails, and loses power at any call. A `read_committed` consumer reads between the steps and in
//! the middle of them, and [`Model`] checks what it gets.
//!
//! The history plays the coordinator: a decision is durable, and its marker is repeated until it succeeds. A
//! failure prints its seed; `TIDEMARK_SEED` begins there. `TIDEMARK_LONG=1` runs 100,000 histories.
mod interrupted;
mod model;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use tidemark_core::settings::{Overrides, TopicSettings};
use tidemark_core::telemetry::clock::Clock;
use tidemark_log::compaction::{Cleaning, CleaningLimits};
use tidemark_log::error::{AppendError, LogError};
use tidemark_log::fs::handles::HandleCache;
use tidemark_log::open_log::{Durability, OpenLog};
use tidemark_log::partition::PartitionLog;
use tidemark_log::partition::transactions::TransactionEnd;
use tidemark_log::phase::Phase;
use tidemark_log::read::request::ReadError;
use tidemark_log::record::records::EndTxnMarker;
use tidemark_log::retain::TrimRequest;

use self::interrupted::{InterruptedFiles, Point};
use self::model::{Model, Outcome, Sent, consume};
use crate::bench::{DAY, Maker, NOW, Starts};
use crate::faulty_files::{Effect, Fault, FaultyFiles, Operation};
use crate::manual_clock::ManualClock;
use crate::support::random::{Random, rounds};
use crate::volatile::VolatileFiles;

const DIRECTORY: &str = "/data/t-0";
const PRODUCERS: usize = 3;
const STEPS: usize = 80;
/// Seeds of what takes thousands of histories to come up: a clean stop after a write that failed with its whole batch
/// in the file, a marker after a failed roll, and a log that ends below its start on a full disk.
const RARE_HISTORIES: [u64; 6] = [32_682, 94_437, 25_372, 88_549, 68_488, 83_561];

/// What the model found; the part before the colon is its kind.
type Checked = Result<(), String>;
type Log = Arc<PartitionLog>;

#[derive(Debug, Clone, Copy, Default)]
struct Producer {
    epoch: i16,
    sequence: i32,
    /// Its transaction, until the marker is durable.
    transaction: Option<usize>,
    /// A batch may or may not be in the log, so the transaction must abort under a new epoch.
    is_in_doubt: bool,
    /// Attempts at the marker, and the markers that they appended since the log was opened.
    attempts: u32,
    markers: i64,
}

struct History {
    random: Random,
    disk: VolatileFiles,
    faults: FaultyFiles,
    files: Arc<InterruptedFiles>,
    /// Reads may fail.
    is_failing: bool,
    /// A producer snapshot may be lost, and with it the sequences of records that are deleted.
    may_lack_snapshots: bool,
    clock: Arc<ManualClock>,
    settings: Arc<TopicSettings>,
    durability: Durability,
    starts: Arc<Starts>,
    recovery_point: i64,
    first_dirty: Option<i64>,
    producers: [Producer; PRODUCERS],
    model: Model,
    steps: Vec<String>,
}

impl History {
    fn new(seed: u64) -> Self {
        let mut random = Random::seeded(seed);
        let disk = VolatileFiles::with_directories(&[Path::new(DIRECTORY)]);
        let faults = FaultyFiles::new(Arc::new(disk.clone()));
        let policy = random.pick(&["delete", "compact,delete"]);
        let settings = [
            ("cleanup.policy", policy),
            ("internal.segment.bytes", random.pick(&["200", "400", "1000"])),
            ("index.interval.bytes", random.pick(&["1", "200"])),
            ("retention.bytes", random.pick(&["300", "1200", "-1"])),
            ("file.delete.delay.ms", random.pick(&["0", "1000"])),
            ("delete.retention.ms", "0"),
        ];
        let settings: Overrides = settings.map(|(key, value)| (key.into(), value.into())).into();
        Self {
            files: Arc::new(InterruptedFiles::new(faults.clone())),
            disk,
            faults,
            is_failing: false,
            may_lack_snapshots: policy != "delete",
            clock: Arc::new(ManualClock::at(NOW)),
            settings: Arc::new(TopicSettings::resolve(&[&settings]).unwrap()),
            durability: random.pick(&[Durability::PageCache, Durability::PageCache, Durability::Ack]),
            starts: Arc::default(),
            recovery_point: 0,
            first_dirty: None,
            producers: Default::default(),
            model: Model {
                is_compacted: policy != "delete",
                ..Model::default()
            },
            steps: Vec::new(),
            random,
        }
    }

    fn run(&mut self) -> Checked {
        let mut log = self.open(true).unwrap();
        for _ in 0..STEPS {
            self.clock.advance_ms(100);
            self.step(&log)?;
            self.files.cancel();
            if self.faults.is_crashed() || log.phase() != Phase::Open || self.random.one_in(20) {
                log = self.restart(log)?;
            }
        }
        self.heal();
        log = self.restart(log)?;
        self.heal();
        while log.phase() != Phase::Open {
            log = self.restart(log)?;
            self.heal();
        }
        for producer in 0..PRODUCERS {
            self.end(&log, producer)?;
        }
        assert!(self.producers.iter().all(|one| one.transaction.is_none()));
        self.read_all(&log)
    }

    fn step(&mut self, log: &Log) -> Checked {
        let producer = self.random.index(PRODUCERS);
        match self.random.below(40) {
            0..12 => self.produce(log, Some(producer))?,
            12..14 => self.produce(log, None)?,
            14..22 => self.end(log, producer)?,
            22..24 => {
                let bounds = log.bounds();
                let offset = self.random.between(bounds.log_start, bounds.high_watermark + 1);
                self.steps.push(format!("delete records to {offset}"));
                log.delete_records(offset).unwrap();
            }
            24..26 => {
                self.steps.push("pass".to_owned());
                self.pass(log)();
            }
            26..29 => self.clean(log)?,
            29..32 => {
                let pass = self.pass(log);
                self.files.plan(Point::Open, self.random.below(8), pass);
                self.steps.push("read beside a pass".to_owned());
                self.read_all(log)
                    .map_err(|failure| format!("beside a pass, {failure}"))?;
            }
            32..34 => self.read_all(log)?,
            34..37 => {
                let flushed = if self.random.one_in(2) {
                    log.flush()
                } else {
                    log.flush_closed()
                };
                self.recovery_point = log.recovery_point();
                self.steps
                    .push(format!("checkpoint at {}: {flushed:?}", self.recovery_point));
            }
            37..39 => self.inject(),
            _ => self.heal(),
        }
        Ok(())
    }

    fn heal(&mut self) {
        self.steps.push("heal".to_owned());
        self.faults.heal();
        self.is_failing = false;
    }

    fn inject(&mut self) {
        self.may_lack_snapshots = true;
        let nth = self.random.below(40);
        let bytes = self.random.index(100);
        let fault = match self.random.below(8) {
            0 => return self.fill_disk(""),
            // The last block of the log still has space.
            1 | 2 => return self.fill_disk(".txnindex"),
            3 => Fault::any(nth, self.random.pick(&[Effect::Eio, Effect::Emfile])),
            4 => Fault::nth(Operation::Write, nth / 8, Effect::Crash(bytes)),
            5 => Fault::nth(Operation::Rename, nth / 4, Effect::Crash(0)),
            _ => Fault::any(nth, Effect::Crash(bytes)),
        };
        self.steps.push(format!("{fault:?}"));
        self.faults.inject(fault);
        self.is_failing = true;
    }

    fn fill_disk(&mut self, path: &str) {
        self.steps.push(format!("no space for *{path}"));
        for operation in [Operation::Create, Operation::Write] {
            self.faults
                .inject(Fault::every(operation, Effect::Enospc).on(path));
        }
    }

    fn open(&self, clean: bool) -> Result<Log, LogError> {
        let log_start = self.starts.0.lock().values().copied().next();
        let open = OpenLog {
            files: self.files.clone(),
            directory: DIRECTORY.into(),
            topic: "t".to_owned(),
            partition: 0,
            settings: Arc::clone(&self.settings),
            clock: self.clock.clone(),
            handles: HandleCache::new(2),
            durability: self.durability,
            log_starts: self.starts.clone(),
            clean,
            recovery_point: self.recovery_point,
            log_start: log_start.unwrap_or(0),
            producer_expiration_ms: DAY,
        };
        PartitionLog::open(open).map(Arc::new)
    }

    /// A stop, a kill or a power loss, and a start that may meet a fault too.
    fn restart(&mut self, log: Log) -> Result<Log, String> {
        let mut clean = self.random.one_in(4) && log.close().is_ok();
        drop(log);
        for producer in &mut self.producers {
            producer.markers = 0;
        }
        let log = loop {
            if self.faults.is_crashed() {
                self.heal();
            }
            if self.random.one_in(2) {
                self.steps.push("power loss".to_owned());
                self.disk.lose_power(&mut self.random);
                self.may_lack_snapshots = true;
            }
            if self.random.one_in(4) {
                self.inject();
            }
            self.steps.push(format!("open, clean: {clean}"));
            match self.open(clean) {
                Ok(log) if !self.faults.is_crashed() => break log,
                // Only a log without a segment needs space to be opened.
                Err(error) if error.is_full_disk() && error.to_string().contains(".txnindex") => {
                    return Err(format!("the log is offline on a full disk: {error}"));
                }
                Err(error) if !self.is_failing && !error.is_full_disk() => {
                    return Err(format!("the log is offline: {error}"));
                }
                _ => self.heal(),
            }
            clean = false;
        };
        self.recovery_point = self.recovery_point.min(log.log_end());
        self.read_all(&log)?;
        Ok(log)
    }

    fn produce(&mut self, log: &Log, id: Option<usize>) -> Checked {
        let mut maker = Maker::default();
        let mut transaction = None;
        if let Some(id) = id {
            let producer = &mut self.producers[id];
            if producer.is_in_doubt || producer.attempts > 0 {
                return self.end(log, id);
            }
            transaction = Some(*producer.transaction.get_or_insert_with(|| {
                self.model.transactions.push(Outcome::Open);
                self.model.transactions.len() - 1
            }));
            maker = maker.producer(id as i64, producer.epoch, producer.sequence);
            maker.transactional = true;
            log.admit_transaction(id as i64);
        }
        let first = self.model.records.len();
        let offsets = log.next_offset()..log.next_offset() + self.random.between(1, 5);
        for offset in offsets.clone() {
            let key = self.random.below(6) as u8;
            let value = self.model.records.len().to_be_bytes();
            maker = maker.record(self.clock.wall_ms(), Some(&[key]), Some(&value));
            self.model.records.push(Sent {
                key,
                offset,
                transaction,
                is_promised: false,
            });
        }
        let appended = log.append(&maker.build(), 0);
        self.steps.push(format!(
            "producer {id:?} writes {offsets:?}: {}",
            appended.is_ok()
        ));
        let is_promised = match appended {
            Ok(appended) if appended.duplicate => return Err("a new batch counts as repeated:".to_owned()),
            Ok(_) => id.is_some() && log.commit(offsets.end).is_ok(),
            Err(AppendError::Storage(_)) => false,
            Err(AppendError::OutOfOrderSequence { .. }) if self.may_lack_snapshots => false,
            Err(error) => return Err(format!("a valid batch was rejected: {error}")),
        };
        for sent in &mut self.model.records[first..] {
            sent.is_promised = is_promised;
        }
        if let Some(id) = id {
            self.producers[id].sequence += maker.records.len() as i32;
            self.producers[id].is_in_doubt = !is_promised;
        }
        Ok(())
    }

    /// Decides the producer's transaction if it is open, and tries to write its marker.
    fn end(&mut self, log: &Log, id: usize) -> Checked {
        let producer = &mut self.producers[id];
        let Some(transaction) = producer.transaction else {
            return Ok(());
        };
        let outcome = &mut self.model.transactions[transaction];
        if *outcome == Outcome::Open {
            let aborts = producer.is_in_doubt || self.random.one_in(2);
            *outcome = if aborts {
                Outcome::Aborted
            } else {
                Outcome::Committed
            };
            // As at `transaction.version` 2, or when a producer is fenced.
            if producer.is_in_doubt || self.random.one_in(2) {
                producer.epoch += 1;
                producer.sequence = 0;
            }
        }
        let end = TransactionEnd {
            producer_id: id as i64,
            producer_epoch: producer.epoch,
            marker: EndTxnMarker {
                aborted: *outcome == Outcome::Aborted,
                coordinator_epoch: 0,
            },
            only_if_open: producer.attempts > 0,
        };
        let offset = log.next_offset();
        let ended = log.end_transaction(&end, 0);
        self.steps.push(format!(
            "producer {id} is {outcome:?} at {offset}: {}",
            ended.is_ok()
        ));
        producer.attempts += 1;
        producer.markers += log.next_offset() - offset;
        if producer.markers > 1 {
            return Err(format!("a marker was appended again: {offset}"));
        }
        if ended.is_ok() {
            *producer = Producer {
                epoch: producer.epoch,
                sequence: producer.sequence,
                ..Producer::default()
            };
        }
        Ok(())
    }

    /// A retention pass or a trim, to be run now or in the middle of something.
    fn pass(&mut self, log: &Log) -> impl FnOnce() + Send + use<> {
        let request = TrimRequest {
            older_than_ms: 1,
            headroom_ms: 0,
            read_to: self.random.between(0, log.log_end() + 1),
        };
        let trims = self.random.one_in(3);
        let now_ms = self.clock.wall_ms();
        let log = Arc::clone(log);
        move || {
            let outcome = if trims {
                log.trim(now_ms, request)
            } else {
                log.retain(now_ms)
            };
            outcome.unwrap();
            log.unlink_due();
        }
    }

    fn clean(&mut self, log: &Log) -> Checked {
        let fetched = Arc::new(Mutex::new(Vec::new()));
        if self.random.one_in(3) {
            let pass = self.pass(log);
            self.files.plan(Point::Open, self.random.below(20), pass);
        } else {
            let log = Arc::clone(log);
            let fetched = Arc::clone(&fetched);
            self.files.plan(Point::SyncDir, self.random.below(10), move || {
                let offsets = (log.log_start()..log.log_end()).step_by(3);
                *fetched.lock() = offsets.map(|offset| consume(&log, offset, 1000)).collect();
            });
        }
        let outcome = log.clean(&Cleaning {
            now_ms: self.clock.wall_ms(),
            checkpoint: self.first_dirty,
            map_bytes: 4096,
            cancel: &AtomicBool::new(false),
            guard: &CleaningLimits::NONE,
        });
        self.steps.push(format!("clean: {:?}", outcome.result));
        self.first_dirty = outcome.result.ok().or(self.first_dirty);
        let fetched = fetched.lock();
        fetched.iter().try_for_each(|fetched| match fetched {
            Ok(consumed) => self.model.check(consumed),
            Err(error) => self.check_error(error),
        })
    }

    fn check_error(&self, error: &ReadError) -> Checked {
        match error {
            ReadError::Storage(error) if !self.is_failing => Err(format!("a read failed: {error}")),
            _ => Ok(()),
        }
    }

    /// Consumes from the log start to the last stable offset, which only an unfinished transaction holds back.
    fn read_all(&mut self, log: &Log) -> Checked {
        let bounds = log.bounds();
        self.steps.push(format!("read {bounds:?}"));
        let unfinished: Vec<usize> = self.producers.iter().filter_map(|one| one.transaction).collect();
        let stable = self.model.first_offset_of(&unfinished).unwrap_or(i64::MAX);
        if bounds.last_stable_offset < stable.min(bounds.high_watermark) {
            return Err(format!("a finished transaction blocks readers: {bounds:?}"));
        }
        self.model.check_gap(bounds.log_end..i64::MAX)?;
        let max_bytes = self.random.pick(&[1, 250, 10_000]);
        let mut offset = bounds.log_start;
        while offset < bounds.last_stable_offset {
            offset = match consume(log, offset, max_bytes) {
                Ok(consumed) if consumed.passed.is_empty() && self.is_failing => break,
                Ok(consumed) if consumed.passed.is_empty() => {
                    return self.model.check_gap(offset..bounds.last_stable_offset);
                }
                Ok(consumed) => self.model.check(&consumed).map(|()| consumed.passed.end)?,
                Err(ReadError::OffsetOutOfRange { log_start, .. }) => log_start,
                Err(ReadError::Damaged { to, .. }) => self.model.check_gap(offset..to).map(|()| to)?,
                Err(error) => return self.check_error(&error),
            };
        }
        Ok(())
    }
}

#[test]
fn read_committed_gets_every_committed_record_and_no_other() {
    // How many histories ended in each way, and the shortest of them.
    let mut failures: BTreeMap<String, (usize, Vec<String>)> = BTreeMap::new();
    for seed in RARE_HISTORIES.into_iter().chain(rounds(400, 100_000)) {
        let mut history = History::new(seed);
        if let Err(failure) = history.run() {
            let kind = failure.split(':').next().unwrap().to_owned();
            let (count, shortest) = failures.entry(kind).or_default();
            *count += 1;
            eprintln!("seed {seed}: {failure}");
            history.steps.push(format!("seed {seed}: {failure}"));
            if shortest.is_empty() || history.steps.len() < shortest.len() {
                *shortest = history.steps;
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}
