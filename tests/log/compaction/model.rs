//! Random logs against the list of everything that was committed to them.
use std::collections::BTreeMap;

use tidemark_log::inspect;
use tidemark_log::inspect::Depth;
use tidemark_log::record::compression::Codec;

use super::*;
use crate::support::random::{Random, rounds};

/// A log, and what it must hold.
pub(super) struct Modelled {
    pub log: CompactedLog,
    pub random: Random,
    /// Committed records by offset.
    history: BTreeMap<i64, Consumed>,
    /// The records of open transactions, by producer.
    open: BTreeMap<i64, Vec<Consumed>>,
    /// No tombstone at or above it may go.
    pub read_until: i64,
    pub codecs: &'static [Codec],
    /// Added to the numbers of the producers.
    first_id: i64,
}

/// Small segments with several index entries.
pub(super) const SMALL: &[(&str, &str)] =
    &[("internal.segment.bytes", "700"), ("index.interval.bytes", "100")];

impl Modelled {
    pub fn new(log: CompactedLog, seed: u64) -> Self {
        Self {
            log,
            random: Random::seeded(seed),
            history: BTreeMap::new(),
            open: BTreeMap::new(),
            read_until: 0,
            codecs: &Codec::ALL,
            first_id: 0,
        }
    }

    /// Appends a batch or a marker. Producers 1 to 3 are transactional, 4 and 5 idempotent.
    pub fn write(&mut self) {
        let (log, random) = (&mut self.log, &mut self.random);
        let producer = random.below(8) as i64;
        if self.open.contains_key(&producer) && random.one_in(2) {
            let aborted = random.one_in(2);
            return self.end(producer, aborted);
        }
        let mut maker = Maker {
            codec: random.pick(self.codecs),
            transactional: (1..=3).contains(&producer),
            ..Maker::default()
        };
        let mut records = Vec::new();
        for offset in (log.log().log_end()..).take(1 + random.index(5)) {
            let keys = random.pick(&[3, 10, 40]);
            let record = Consumed {
                offset,
                timestamp: log.now() - random.below(50) as i64,
                key: format!("k{}", random.below(keys)),
                value: (!random.one_in(4)).then(|| format!("v{offset}")),
            };
            let value = record.value.as_deref().map(str::as_bytes);
            maker = maker.record(record.timestamp, Some(record.key.as_bytes()), value);
            records.push(record);
        }
        if maker.transactional {
            self.open.entry(producer).or_default().extend(records);
        } else {
            self.history
                .extend(records.into_iter().map(|record| (record.offset, record)));
        }
        if (1..=5).contains(&producer) {
            log.produce(self.first_id + producer, maker);
        } else {
            log.append(&maker.build()).unwrap();
        }
    }

    fn end(&mut self, producer: i64, aborted: bool) {
        self.log.end(self.first_id + producer, 0, aborted);
        let records = self.open.remove(&producer).unwrap();
        if !aborted {
            self.history
                .extend(records.into_iter().map(|record| (record.offset, record)));
        }
    }

    /// Ends every transaction and the active segment.
    pub fn settle(&mut self) {
        while let Some(producer) = self.open.keys().next().copied() {
            let aborted = self.random.one_in(2);
            self.end(producer, aborted);
        }
        self.log.log().idle_roll(i64::MAX).unwrap();
    }

    pub fn limits(&self) -> CleaningLimits {
        CleaningLimits {
            read_until: self.read_until,
            ..CleaningLimits::NONE
        }
    }

    /// No record has changed, the last value of each key is there, and no deleted key is back.
    pub fn check(&mut self) {
        let log = self.log.log();
        let first_open = self.open.values().map(|records| records[0].offset).min();
        let stable = first_open.unwrap_or(log.log_end());
        assert_eq!((log.log_start(), log.bounds().last_stable_offset), (0, stable));
        assert_eq!(log.damage(), []);
        let consumed = committed(log, self.random.pick(&[1, 300, 1 << 20]));
        assert!(consumed.is_sorted_by(|a, b| a.offset < b.offset));
        let (mut table, mut clean_keys) = (HashMap::new(), HashSet::new());
        for record in &consumed {
            assert_eq!(Some(record), self.history.get(&record.offset));
            let is_clean = Some(record.offset) < self.log.checkpoint;
            assert!(
                !is_clean || clean_keys.insert(&record.key),
                "{record:?} has an older version"
            );
            table.insert(&record.key, record);
        }
        let last: HashMap<_, _> = self
            .history
            .range(..stable)
            .map(|(_, record)| (&record.key, record))
            .collect();
        for (key, record) in last {
            let may_be_gone = record.value.is_none() && record.offset < self.read_until;
            match table.get(key) {
                Some(found) => assert_eq!(*found, record),
                None => assert!(may_be_gone, "{record:?} is lost"),
            }
        }
    }

    /// Searches and the files agree with what fetches give.
    fn check_searches(&mut self) {
        let log = self.log.log();
        let batches = stored(log);
        let records = || batches.iter().flat_map(|batch| &batch.records);
        let data = batches.iter().filter(|batch| !batch.header.is_control());
        let data: Vec<_> = data
            .flat_map(|batch| batch.records.iter().map(move |record| (record.offset, batch)))
            .collect();
        // Aborted records after this one are no data.
        let is_open = |offset: &i64| {
            self.open
                .values()
                .flatten()
                .any(|record| record.offset == *offset)
        };
        let last_unaborted = data
            .iter()
            .map(|(offset, _)| *offset)
            .rfind(|offset| self.history.contains_key(offset) || is_open(offset));
        for _ in 0..4 {
            let from = self.random.below(log.log_end() as u64 + 1) as i64;
            let range = from..log.log_end().min(from + self.random.pick(&[1, 5, 100]));
            let last = data
                .iter()
                .map(|(offset, _)| *offset)
                .rfind(|offset| range.contains(offset) && Some(*offset) <= last_unaborted);
            assert_eq!(log.last_data(range.clone()), last, "{range:?}");
            let next = data.iter().find(|(offset, _)| *offset >= from);
            assert_eq!(
                log.timestamp_from(from),
                next.map(|(_, batch)| batch.header.max_timestamp),
                "{from}"
            );
            let timestamp = NOW - 50 + self.random.below((self.log.now() - NOW + 60) as u64) as i64;
            let found = log
                .offset_for_timestamp(timestamp, Isolation::ReadUncommitted)
                .unwrap();
            let first = records().find(|record| record.timestamp >= timestamp);
            assert_eq!(
                found.map(|found| found.offset),
                first.map(|record| record.offset),
                "{timestamp}"
            );
        }
        let largest = log.max_timestamp(Isolation::ReadUncommitted).unwrap();
        let expected = records().min_by_key(|record| -record.timestamp);
        assert_eq!(
            largest.map(|found| found.offset),
            expected.map(|record| record.offset)
        );
        let size: i64 = batches.iter().map(|batch| i64::from(batch.header.size)).sum();
        assert_eq!(log.size_bytes(), size);
    }

    /// `inspect` finds nothing wrong, and the records that the log has.
    pub fn check_files(&self) {
        let depth = Depth {
            verify: true,
            ..Depth::default()
        };
        let report =
            inspect::partition::inspect(self.log.files.as_ref(), self.log.path(), depth, &|_| ()).unwrap();
        assert!(report.is_sound(), "{report:#?}");
        assert_eq!(
            (report.log_start, report.size_bytes as i64),
            (0, self.log.log().size_bytes())
        );
    }

    /// Cleans until nothing is left but the last value of each key.
    pub fn check_end(&mut self) {
        self.settle();
        self.read_until = i64::MAX;
        self.log.map_bytes = DEFAULT_MAP_BYTES;
        for _ in 0..2 {
            self.log.clean_within(self.limits());
            self.log.clock.advance_ms(RETENTION);
        }
        self.check();
        let left = stored(self.log.log())
            .into_iter()
            .filter(|batch| !batch.header.is_control());
        let left: Vec<Consumed> = left.flat_map(|batch| batch.records).collect();
        assert_eq!(
            left,
            committed(self.log.log(), 1 << 20),
            "aborted records are left"
        );
        assert!(left.iter().all(|record| record.value.is_some()));
        assert_eq!(self.log.unfinished(), [""; 0]);
    }
}

#[test]
fn random_logs_keep_the_last_value_of_each_key_and_no_deleted_key_returns() {
    let mut removed = 0;
    for seed in rounds(25, 2_000) {
        println!("seed {seed}");
        let mut model = Modelled::new(CompactedLog::new(SMALL), seed);
        let mut recovery_points = vec![0];
        for _ in 0..40 {
            for _ in 0..model.random.below(8) {
                model.write();
            }
            let (log, random) = (&mut model.log, &mut model.random);
            log.clock.advance_ms(random.below(RETENTION as u64) as i64);
            match random.below(10) {
                0 => _ = log.restart(),
                // The checkpoints of a killed process may be of any age.
                1 => {
                    log.open(false, random.pick(&recovery_points)).unwrap();
                    log.checkpoint = log.checkpoint.filter(|_| random.one_in(2));
                }
                2 => model.read_until = log.log().log_end(),
                4 => model.settle(),
                // Their batches may go then. Later ones come under other ids.
                3 if model.open.is_empty() => {
                    log.log().expire_producers(i64::MAX);
                    model.first_id += 10;
                }
                _ => {
                    log.map_bytes = random.pick(&[0, 100, 400, DEFAULT_MAP_BYTES]);
                    let limits = model.limits();
                    removed += model.log.clean_within(limits).removed_records;
                }
            }
            recovery_points.push(model.log.log().recovery_point());
            model.check();
            model.check_searches();
        }
        model.check_files();
        model.check_end();
    }
    assert!(removed > 1_000, "{removed}");
}
