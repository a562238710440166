//! The register of the simulated cluster: a compacted log that has the leader of the first coordinator.
use std::collections::BTreeMap;

use bytes::Bytes;
use tidemark_kafka_client::FetchedBatches;
use tidemark_log::record::batch::batches;
use tidemark_log::record::records::{OpenBatch, RecordWriter};

#[derive(Debug, Default)]
pub struct RegisterLog {
    pub exists: bool,
    /// Until when it has no leader, ms.
    pub offline_until_ms: i64,
    /// The last record of each key, as its offset and a batch.
    records: BTreeMap<Vec<u8>, (i64, Vec<u8>)>,
    end: i64,
}

impl RegisterLog {
    pub(crate) fn append(&mut self, produced: &[u8]) {
        for batch in batches(produced) {
            for record in OpenBatch::open(&batch.unwrap(), 1 << 20).unwrap().records() {
                let record = record.unwrap();
                self.put(record.key.unwrap(), record.value);
            }
        }
    }

    /// Any client appends a record.
    pub fn put(&mut self, key: &[u8], value: Option<&[u8]>) {
        let mut writer = RecordWriter::default();
        writer.push(0, Some(key), value, 0, &[]);
        let mut batch = writer.into_batch(0);
        // The base offset opens a batch, and its checksum does not cover it.
        batch[..size_of::<i64>()].copy_from_slice(&self.end.to_be_bytes());
        self.records.insert(key.to_vec(), (self.end, batch));
        (self.exists, self.end) = (true, self.end + 1);
    }

    pub(crate) fn fetch(&self, from: i64) -> FetchedBatches {
        let mut later = Vec::from_iter(self.records.values().filter(|(offset, _)| *offset >= from));
        later.sort_by_key(|(offset, _)| *offset);
        FetchedBatches {
            batches: Bytes::from_iter(later.into_iter().flat_map(|(_, batch)| batch).copied()),
            log_start: 0,
            high_watermark: self.end,
        }
    }
}
