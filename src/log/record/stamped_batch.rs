//! A batch on its way to the log: the header with its offset and leader epoch, the records as the producer
//! sent them.
//!
//! The records are never copied: the stamps go to a copy of the header, and both go to the file as one
//! vectored write.
use std::io::{self, IoSlice};

use crate::error::AppendError;
use crate::fs::files::FileHandle;
use crate::record::batch;
use crate::record::batch::{BatchError, BatchHeader, CRC_FROM, Checksum, HEADER_LEN};

#[derive(Debug)]
pub(crate) struct StampedBatch<'a> {
    pub header: BatchHeader,
    head: [u8; HEADER_LEN],
    records: &'a [u8],
}

impl<'a> StampedBatch<'a> {
    /// `accepted` is the header that validation demands; `bytes` is the whole batch.
    pub fn new(
        accepted: &BatchHeader,
        bytes: &'a [u8],
        base_offset: i64,
        leader_epoch: i32,
    ) -> Result<Self, AppendError> {
        let corrupt = |error: BatchError| AppendError::CorruptMessage(error.to_string());
        let sent = BatchHeader::parse(bytes).map_err(corrupt)?;
        let Some((head, records)) = bytes.split_first_chunk::<HEADER_LEN>() else {
            return Err(AppendError::CorruptMessage(
                "the batch is shorter than its header".to_owned(),
            ));
        };
        let mut head = *head;
        if sent.attributes != accepted.attributes || sent.max_timestamp != accepted.max_timestamp {
            batch::set_max_timestamp(&mut head, accepted.is_log_append_time(), accepted.max_timestamp);
            // The checksum covers header and records, which are not adjacent.
            let mut checksum = Checksum::new(2);
            checksum.update(&head[CRC_FROM..]);
            checksum.update(records);
            batch::put_crc(&mut head, checksum.finish());
        }
        batch::set_base_offset(&mut head, base_offset);
        batch::set_leader_epoch(&mut head, leader_epoch);
        let header = BatchHeader::parse(&head).map_err(corrupt)?;
        Ok(Self {
            header,
            head,
            records,
        })
    }

    /// Writes them to `position`, one after the other.
    pub fn write_all(batches: &[Self], file: &dyn FileHandle, position: u64) -> io::Result<()> {
        let parts = batches.iter().flat_map(|batch| [&batch.head, batch.records]);
        file.write_all_vectored_at(&mut parts.map(IoSlice::new).collect::<Vec<_>>(), position)
    }
}
