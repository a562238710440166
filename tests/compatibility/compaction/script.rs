//! Random scripts for one compacted topic each.
//!
//! Timestamps lie an hour or more from the lag, and their distance from a delete horizon takes four bytes whenever
//! that is stamped: how long a run takes decides nothing.
use tidemark_log::record::batch::{BatchHeader, attributes, encode};
use tidemark_log::record::compression::{Codec, compress};
use tidemark_log::record::records::RecordWriter;

use crate::script::MINUTE;
use crate::support::random::Random;

const LAG_MS: &str = "9000000";

#[derive(Debug, Clone)]
pub struct KeyedRecord {
    key: Option<u64>,
    /// `None` is a tombstone.
    bytes: Option<usize>,
    age_minutes: i64,
    has_header: bool,
}

#[derive(Debug, Clone)]
pub struct KeyedBatch {
    codec: Codec,
    pub records: Vec<KeyedRecord>,
    pub writer: BatchWriter,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum BatchWriter {
    Plain,
    Idempotent(i64),
    /// In the open transaction of this producer, which it begins if there is none.
    Transactional(i64),
}

#[derive(Debug, Clone)]
pub enum CompactionStep {
    Produce(KeyedBatch),
    /// Ends the open transaction of a producer, if there is one.
    End {
        producer: i64,
        commit: bool,
    },
    DeleteRecords {
        percent: i64,
    },
}

/// What happens between two cleanings.
#[derive(Debug, Clone)]
pub struct CompactionPhase {
    pub steps: Vec<CompactionStep>,
    /// The settings of the cleaning.
    pub settings: Vec<(&'static str, String)>,
}

#[derive(Debug, Clone)]
pub struct CompactionScript {
    pub settings: Vec<(&'static str, &'static str)>,
    /// Whether the sizes of cleaned batches depend on no compressor and no clock, nor its segments on a pass.
    pub has_exact_segments: bool,
    pub phases: Vec<CompactionPhase>,
}

/// What a script makes use of.
#[derive(Clone, Copy)]
struct Mix {
    keys: u64,
    compresses: bool,
    transacts: bool,
    lags: bool,
}

impl CompactionScript {
    pub fn random(random: &mut Random, phases: usize) -> Self {
        let mix = Mix {
            keys: random.pick(&[2, 6, 25]),
            compresses: random.one_in(2),
            transacts: random.one_in(3),
            lags: random.one_in(4),
        };
        let policy = random.pick(&["compact", "compact", "compact", "compact,delete"]);
        let stamped_by = random.pick(&["CreateTime", "CreateTime", "CreateTime", "LogAppendTime"]);
        Self {
            settings: vec![
                ("cleanup.policy", policy),
                ("retention.ms", "-1"),
                ("min.cleanable.dirty.ratio", "1"),
                ("message.timestamp.type", stamped_by),
                ("internal.segment.bytes", random.pick(&["700", "1500"])),
            ],
            has_exact_segments: policy == "compact"
                && stamped_by == "CreateTime"
                && !mix.compresses
                && !mix.transacts,
            phases: (0..phases).map(|_| mix.phase(random)).collect(),
        }
    }
}

impl Mix {
    fn phase(self, random: &mut Random) -> CompactionPhase {
        let mut steps: Vec<_> = (0..random.between(3, 18)).map(|_| self.step(random)).collect();
        steps.extend((0..2).map(|producer| CompactionStep::End {
            producer,
            commit: random.one_in(2),
        }));
        let lag_ms = if self.lags && random.one_in(2) {
            LAG_MS
        } else {
            "0"
        };
        let settings = [
            ("min.compaction.lag.ms", lag_ms),
            ("delete.retention.ms", random.pick(&["0", "0", "86400000"])),
        ];
        CompactionPhase {
            steps,
            settings: settings.map(|(key, value)| (key, value.to_owned())).into(),
        }
    }

    fn step(self, random: &mut Random) -> CompactionStep {
        if random.one_in(30) {
            let percent = random.between(0, 60);
            return CompactionStep::DeleteRecords { percent };
        }
        if self.transacts && random.one_in(5) {
            let (producer, commit) = (random.between(0, 2), random.one_in(2));
            return CompactionStep::End { producer, commit };
        }
        let writer = match random.below(6) {
            0 | 1 => BatchWriter::Idempotent(random.between(0, 2)),
            2..=4 if self.transacts => BatchWriter::Transactional(random.between(0, 2)),
            _ => BatchWriter::Plain,
        };
        let age_minutes = if random.one_in(8) { 30 } else { 220 };
        let codec = if self.compresses {
            random.pick(&Codec::ALL)
        } else {
            Codec::None
        };
        let records = (0..random.between(1, 5)).map(|_| KeyedRecord {
            key: (!random.one_in(60)).then(|| random.below(self.keys)),
            bytes: (!random.one_in(4)).then(|| random.index(100)),
            age_minutes: age_minutes + random.between(0, 10),
            has_header: random.one_in(5),
        });
        CompactionStep::Produce(KeyedBatch {
            codec,
            records: records.collect(),
            writer,
        })
    }
}

/// A producer as its next batch names it.
#[derive(Debug, Clone, Copy)]
pub struct NextBatch {
    pub producer_id: i64,
    pub epoch: i16,
    pub sequence: i32,
}

impl KeyedBatch {
    pub fn encode(&self, now_ms: i64, next: NextBatch) -> Vec<u8> {
        let times: Vec<i64> = self
            .records
            .iter()
            .map(|record| now_ms - record.age_minutes * MINUTE)
            .collect();
        let mut writer = RecordWriter::default();
        for (record, time) in self.records.iter().zip(&times) {
            let key = record.key.map(|key| format!("k{key}").into_bytes());
            let value = record.bytes.map(|bytes| vec![bytes as u8; bytes]);
            let (count, headers): (_, &[u8]) = if record.has_header {
                (1, b"\x02h\x02v")
            } else {
                (0, b"")
            };
            writer.push(time - times[0], key.as_deref(), value.as_deref(), count, headers);
        }
        let is_transactional = matches!(self.writer, BatchWriter::Transactional(_));
        let header = BatchHeader {
            base_offset: 0,
            size: 0,
            leader_epoch: -1,
            magic: 2,
            crc: 0,
            attributes: attributes(self.codec, false, is_transactional, false),
            last_offset_delta: writer.count() - 1,
            base_timestamp: times[0],
            max_timestamp: *times.iter().max().unwrap(),
            producer_id: next.producer_id,
            producer_epoch: next.epoch,
            base_sequence: next.sequence,
            record_count: writer.count(),
        };
        encode(
            &header,
            &compress(self.codec, &writer.into_bytes(), None).unwrap(),
        )
    }
}
