//! Writing a batch again with fewer records or a delete horizon, as Kafka's `MemoryRecords.filterTo`.
//!
//! Offsets, producer, leader epoch, flags and codec stay, and so does every byte of a record from its key on.
use std::fmt;
use std::io::{self, BufRead, Read};
use std::slice;

use zstd::zstd_safe::CCtx;

use super::filter::KeptRecords;
use super::record_scanner::{BatchRecords, RecordScanner};
use crate::record::batch::{BatchError, BatchHeader, BatchSlice, DELETE_HORIZON};
use crate::record::compression::{Codec, DEFAULT_CAP};
use crate::record::records::{OpenBatch, put_varlong};
use crate::record::{batch, compression};

/// A batch that was built in memory: its header, and all its bytes.
pub(super) type BuiltBatch = (BatchHeader, Vec<u8>);

/// What the rewriting of one batch leaves for the next.
#[derive(Default)]
pub(super) struct BatchRewriter {
    records: Vec<u8>,
    /// To make an encoder takes longer than to compress a batch.
    zstd: Option<CCtx<'static>>,
}

impl fmt::Debug for BatchRewriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BatchRewriter").finish_non_exhaustive()
    }
}

impl BatchRewriter {
    /// The batch with the records that are `kept`, at least one.
    pub fn rewrite(
        &mut self,
        records: &BatchRecords<'_>,
        kept: &KeptRecords,
    ) -> Result<BuiltBatch, BatchError> {
        let old = records.header;
        let header = BatchHeader {
            attributes: old.attributes | kept.horizon_ms.map_or(0, |_| DELETE_HORIZON),
            base_timestamp: kept.horizon_ms.unwrap_or(kept.first_timestamp),
            max_timestamp: kept.max_timestamp,
            record_count: kept.count,
            ..old
        };
        let compressed = match records.in_memory() {
            Some(plain) => self.compress(records.codec, &mut KeptStream::new(plain, old, &header, kept)),
            None => self.compress(
                records.codec,
                &mut KeptStream::new(records.stream()?, old, &header, kept),
            ),
        };
        compressed.map_err(|error| BatchError::BadCompression(error.to_string()))?;
        Ok(build(header, &self.records))
    }

    fn compress(&mut self, codec: Codec, plain: &mut dyn Read) -> io::Result<()> {
        self.records.clear();
        if codec != Codec::Zstd {
            return compression::compress_into(codec, plain, None, &mut self.records);
        }
        // After an error it is in the middle of a frame, and is dropped.
        let mut context = self.zstd.take().unwrap_or_default();
        let mut encoder = zstd::stream::Encoder::with_context(&mut self.records, &mut context);
        io::copy(plain, &mut encoder)?;
        encoder.finish()?;
        self.zstd = Some(context);
        Ok(())
    }
}

/// The header that stays of a batch without records.
pub(super) fn emptied(old: &BatchHeader) -> BuiltBatch {
    let (append_time, transactional) = (old.is_log_append_time(), old.is_transactional());
    let header = BatchHeader {
        attributes: batch::attributes(Codec::None, append_time, transactional, old.is_control()),
        base_timestamp: -1,
        record_count: 0,
        ..*old
    };
    build(header, &[])
}

/// A message of magic 0 or 1 as a batch of magic 2, with the same offsets, timestamps and codec.
pub(super) fn upgrade(message: &BatchSlice<'_>) -> Result<BuiltBatch, BatchError> {
    let old = message.header;
    let open = OpenBatch::open(message, DEFAULT_CAP)?;
    let codec = old.codec().unwrap_or(Codec::None);
    let mut header = BatchHeader {
        magic: 2,
        attributes: batch::attributes(codec, old.is_log_append_time(), false, false),
        max_timestamp: -1,
        record_count: 0,
        ..old
    };
    let (mut plain, mut body) = (Vec::new(), Vec::new());
    for record in open.records() {
        let record = record?;
        if header.record_count == 0 {
            (header.base_offset, header.base_timestamp) = (record.offset, record.timestamp);
        }
        body.clear();
        body.push(0);
        put_varlong(&mut body, record.timestamp.wrapping_sub(header.base_timestamp));
        put_varlong(&mut body, record.offset.saturating_sub(header.base_offset));
        for field in [record.key, record.value] {
            put_varlong(&mut body, field.map_or(-1, |field| field.len() as i64));
            body.extend_from_slice(field.unwrap_or_default());
        }
        put_varlong(&mut body, 0);
        put_varlong(&mut plain, body.len() as i64);
        plain.extend_from_slice(&body);
        header.max_timestamp = header.max_timestamp.max(record.timestamp);
        header.record_count += 1;
    }
    let span = old.last_offset().saturating_sub(header.base_offset);
    header.last_offset_delta = i32::try_from(span)
        .ok()
        .filter(|delta| *delta >= 0)
        .ok_or_else(|| BatchError::BadHeader(format!("its inner messages span {span} offsets")))?;
    let records = compression::compress(codec, &plain, None);
    let records = records.map_err(|error| BatchError::BadCompression(error.to_string()))?;
    Ok(build(header, &records))
}

fn build(header: BatchHeader, records: &[u8]) -> BuiltBatch {
    let bytes = batch::encode(&header, records);
    // `encode` takes no batch of 2 GiB.
    let size = bytes.len() as u32;
    (BatchHeader { size, ..header }, bytes)
}

/// The records that stay, with timestamps counted from a new base.
struct KeptStream<'a, R> {
    scanner: RecordScanner<R>,
    stays: slice::Iter<'a, bool>,
    old: BatchHeader,
    base_timestamp: i64,
    /// The new length and head of the current record, and how much of that has been read.
    head: Vec<u8>,
    head_read: usize,
}

impl<'a, R: BufRead> KeptStream<'a, R> {
    fn new(plain: R, old: BatchHeader, new: &BatchHeader, kept: &'a KeptRecords) -> Self {
        Self {
            scanner: RecordScanner::new(plain),
            stays: kept.stays.iter(),
            old,
            base_timestamp: new.base_timestamp,
            head: Vec::new(),
            head_read: 0,
        }
    }

    /// Moves to the next record that stays; false if there is none.
    fn advance(&mut self) -> io::Result<bool> {
        for stays in self.stays.by_ref() {
            let head = self.scanner.head()?;
            if !stays {
                self.scanner.pass(self.scanner.left(), |_| ())?;
                continue;
            }
            let timestamp = self.old.timestamp_of(head.timestamp_delta);
            self.head.clear();
            self.head.push(head.attributes);
            put_varlong(&mut self.head, timestamp.wrapping_sub(self.base_timestamp));
            put_varlong(&mut self.head, head.offset_delta);
            // The length comes first, and is known last.
            let fields = self.head.len();
            put_varlong(&mut self.head, (fields + self.scanner.left()) as i64);
            self.head.rotate_left(fields);
            self.head_read = 0;
            return Ok(true);
        }
        Ok(false)
    }
}

impl<R: BufRead> Read for KeptStream<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut filled = 0;
        while filled < buffer.len() {
            if self.head_read == self.head.len() && self.scanner.left() == 0 && !self.advance()? {
                break;
            }
            let of_head = (&self.head[self.head_read..]).read(&mut buffer[filled..])?;
            self.head_read += of_head;
            filled += of_head;
            let of_rest = self.scanner.left().min(buffer.len() - filled);
            self.scanner.pass(of_rest, |piece| {
                buffer[filled..filled + piece.len()].copy_from_slice(piece);
                filled += piece.len();
            })?;
        }
        Ok(filled)
    }
}
