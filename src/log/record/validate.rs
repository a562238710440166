//! What a client's batch must satisfy before it is appended.
//!
//! Kafka's `UnifiedLog.analyzeAndValidateRecords` and `LogValidator`, as a pure function over the bytes as
//! they came. An accepted batch is stamped when it is written; only where topic and batch disagree on the
//! codec, or inner offsets are not 0, 1, 2…, is it rebuilt.
//!
//! Every record is checked, in compressed batches too: what a consumer cannot read would stop all of them.
//! Nothing is allocated per record, and of the plain form of a compressed batch only a window is in memory
//! ([`record_stream`]).
use std::io::Write;
use std::ops::ControlFlow;

use tidemark_core::settings::{CompressionType, TimestampType, TopicSettings};

use crate::error::{AppendError, MAX_RECORD_ERRORS, RecordError};
use crate::record::batch::{BatchError, BatchHeader, BatchSlice, HEADER_LEN};
use crate::record::compression::Codec;
use crate::record::record_stream::RecordFacts;
use crate::record::records::{CurrentRecords, OpenBatch, RecordWriter};
use crate::record::{batch, compression, record_stream};

/// The topic's settings as far as they bear on appending. Times in ms, sizes in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AppendRules {
    /// Every record needs a key.
    pub compacted: bool,
    /// `max.message.bytes`, for the whole batch as it is stored.
    pub max_message_bytes: i64,
    /// Who stamps the records.
    pub timestamp_type: TimestampType,
    /// How much older than now a record may be; `i64::MAX` is no bound.
    pub before_max_ms: i64,
    /// How far ahead of now a record may be.
    pub after_max_ms: i64,
    /// The codec to store with, `None` for the producer's.
    pub codec: Option<Codec>,
    /// Level of that codec, `None` for its default.
    pub level: Option<i32>,
    /// Most bytes that a batch may decompress to.
    pub decompressed_cap: usize,
}

impl From<&TopicSettings> for AppendRules {
    fn from(settings: &TopicSettings) -> Self {
        let (codec, level) = match settings.compression_type {
            CompressionType::Producer => (None, None),
            CompressionType::Uncompressed => (Some(Codec::None), None),
            CompressionType::Gzip => (Some(Codec::Gzip), Some(settings.compression_gzip_level)),
            CompressionType::Snappy => (Some(Codec::Snappy), None),
            CompressionType::Lz4 => (Some(Codec::Lz4), Some(settings.compression_lz4_level)),
            CompressionType::Zstd => (Some(Codec::Zstd), Some(settings.compression_zstd_level)),
        };
        Self {
            compacted: settings.cleanup_policy.compact,
            max_message_bytes: settings.max_message_bytes,
            timestamp_type: settings.message_timestamp_type,
            before_max_ms: settings.message_timestamp_before_max_ms,
            after_max_ms: settings.message_timestamp_after_max_ms,
            codec,
            level,
            decompressed_cap: decompressed_cap(settings),
        }
    }
}

/// Most bytes that a batch of the topic may decompress to.
pub(crate) fn decompressed_cap(settings: &TopicSettings) -> usize {
    let cap = usize::try_from(settings.max_decompressed_message_bytes);
    cap.unwrap_or(usize::MAX).min(compression::DEFAULT_CAP)
}

impl AppendRules {
    /// Whether a record that a producer stamped so is accepted at `now_ms`; -1 is no timestamp. A distance
    /// that does not fit 64 bits is beyond every bound.
    fn takes_timestamp(&self, timestamp: i64, now_ms: i64) -> bool {
        let within = |age: i64| age <= self.before_max_ms && age.saturating_neg() <= self.after_max_ms;
        timestamp == -1 || now_ms.checked_sub(timestamp).is_some_and(within)
    }
}

/// A batch that may be appended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Accepted {
    /// The header as it will be stored, but for base offset, leader epoch and checksum.
    pub header: BatchHeader,
    /// The rebuilt batch, if it cannot be stored as it came.
    pub rebuilt: Option<Vec<u8>>,
}

/// The one batch in what a client sent for a partition; a torn batch behind it is left out, as Kafka does.
///
/// # Errors
/// INVALID_RECORD if there is no batch, more than one, or one of magic 0 or 1; CORRUPT_MESSAGE if it cannot
/// be one.
pub fn single_batch(bytes: &[u8]) -> Result<BatchSlice<'_>, AppendError> {
    let mut walk = batch::batches(bytes);
    let first = match walk.next() {
        Some(first) => first.map_err(refuse)?,
        None => return Err(AppendError::invalid_record("there is no record batch")),
    };
    if first.header.magic != 2 {
        return Err(AppendError::invalid_record(format!(
            "message format {} is no longer accepted, only 2 is",
            first.header.magic
        )));
    }
    match walk.next() {
        None => Ok(first),
        Some(Err(error)) => Err(refuse(error)),
        Some(Ok(_)) => Err(AppendError::invalid_record(
            "there is more than one record batch for the partition",
        )),
    }
}

/// Checks one batch that a client sent. `now_ms` is wall time. `most` bounds the work: that many bytes may
/// come out of a compressed batch, and a sixteenth of them if it has to be compressed again.
///
/// # Errors
/// [`AppendError::Costly`] if that is not enough. Else in Kafka's order: INVALID_RECORD (base offset),
/// MESSAGE_TOO_LARGE, CORRUPT_MESSAGE (checksum), INVALID_RECORD (counts, control records, sequence, single
/// records), INVALID_TIMESTAMP, UNSUPPORTED_COMPRESSION_TYPE.
pub fn validate(
    sent: &BatchSlice<'_>,
    rules: &AppendRules,
    now_ms: i64,
    most: usize,
) -> Result<Accepted, AppendError> {
    let header = sent.header;
    if header.base_offset != 0 {
        return Err(AppendError::invalid_record(format!(
            "base offset {} of a client's batch must be 0",
            header.base_offset
        )));
    }
    check_size(i64::from(header.size), rules)?;
    header.check_crc(sent.bytes).map_err(refuse)?;
    check_header(&header)?;
    let codec = header.codec().map_err(AppendError::UnsupportedCompressionType)?;
    let target = rules.codec.unwrap_or(codec);
    let most = if target == codec {
        most
    } else {
        most / REBUILD_COST
    };
    if (codec != Codec::None || target != codec) && sent.bytes.len() > most {
        return Err(AppendError::Costly);
    }

    let mut found = Findings {
        max_timestamp: -1,
        in_order: true,
        ..Findings::default()
    };
    let cap = rules.decompressed_cap.min(most);
    match walk(sent, codec, cap, |facts| found.add(facts, &header, rules, now_ms)) {
        Err(BatchError::Inflated { .. }) if cap < rules.decompressed_cap => return Err(AppendError::Costly),
        Err(BatchError::Inflated { .. }) => return Err(too_expanded(cap)),
        walked => walked.map_err(refuse)?,
    }
    found.result()?;
    let header = stored_header(header, rules, now_ms, found.max_timestamp);
    if target == codec && found.in_order {
        return Ok(Accepted {
            header,
            rebuilt: None,
        });
    }
    rebuild(sent, header, codec, found.in_order, rules)
}

#[cold]
fn too_expanded(cap: usize) -> AppendError {
    AppendError::invalid_record(format!(
        "the batch decompresses to more than {cap} bytes; send smaller batches, or raise the lower of the topic's \
         max.decompressed.message.bytes and the engine's --max-expanded-batch"
    ))
}

/// How much longer it takes to compress than to decompress.
const REBUILD_COST: usize = 16;

/// Gives the facts of each record to `each`.
fn walk(
    sent: &BatchSlice<'_>,
    codec: Codec,
    cap: usize,
    mut each: impl FnMut(RecordFacts),
) -> Result<(), BatchError> {
    let records = sent.bytes.get(HEADER_LEN..).unwrap_or_default();
    if codec != Codec::None {
        return record_stream::walk(&sent.header, codec, records, cap, |facts| {
            each(facts);
            ControlFlow::Continue(())
        });
    }
    let plain = as_sent(sent);
    for record in CurrentRecords::new(plain.header, records) {
        let record = record?;
        each(RecordFacts {
            index: record.index,
            // The base offset is 0.
            offset_delta: i32::try_from(record.offset).unwrap_or(-1),
            timestamp_delta: record.timestamp.wrapping_sub(plain.header.base_timestamp),
            has_key: record.key.is_some(),
        });
    }
    Ok(())
}

/// The batch with its records' own timestamps, whatever timestamp type its header has.
fn as_sent<'a>(sent: &BatchSlice<'a>) -> BatchSlice<'a> {
    let append_time = batch::attributes(Codec::None, true, false, false);
    BatchSlice {
        header: BatchHeader {
            attributes: sent.header.attributes & !append_time,
            ..sent.header
        },
        ..*sent
    }
}

/// Refuses a batch larger than `max.message.bytes`.
fn check_size(size: i64, rules: &AppendRules) -> Result<(), AppendError> {
    let max = rules.max_message_bytes;
    if size > max {
        return Err(AppendError::MessageTooLarge { size, max });
    }
    Ok(())
}

fn check_header(header: &BatchHeader) -> Result<(), AppendError> {
    let spanned = i64::from(header.last_offset_delta) + 1;
    if header.record_count <= 0 || i64::from(header.record_count) != spanned {
        return Err(AppendError::invalid_record(format!(
            "the batch counts {} records and spans {spanned} offsets",
            header.record_count
        )));
    }
    if header.is_control() {
        return Err(AppendError::invalid_record(
            "clients must not write control records",
        ));
    }
    if header.has_producer() && header.base_sequence < 0 {
        return Err(AppendError::invalid_record(format!(
            "base sequence {} of producer {} must not be negative",
            header.base_sequence, header.producer_id
        )));
    }
    Ok(())
}

/// The header as it is stored: timestamp type and largest timestamp as the topic has them.
fn stored_header(header: BatchHeader, rules: &AppendRules, now_ms: i64, max_timestamp: i64) -> BatchHeader {
    let append_time = rules.timestamp_type == TimestampType::LogAppendTime;
    let kept = header.attributes & !batch::attributes(Codec::None, true, false, false);
    BatchHeader {
        attributes: kept | batch::attributes(Codec::None, append_time, false, false),
        max_timestamp: if append_time { now_ms } else { max_timestamp },
        ..header
    }
}

/// These records in a new batch: with the topic's codec, and with offsets 0, 1, 2…
fn rebuild(
    sent: &BatchSlice<'_>,
    header: BatchHeader,
    codec: Codec,
    in_order: bool,
    rules: &AppendRules,
) -> Result<Accepted, AppendError> {
    let target = rules.codec.unwrap_or(codec);
    let mut packed = Bounded {
        bytes: Vec::new(),
        size: HEADER_LEN as u64,
        max: u64::try_from(rules.max_message_bytes).unwrap_or(0),
    };
    let mut pack = |plain: &mut dyn std::io::Read| {
        compression::compress_into(target, plain, rules.level, &mut packed).map_err(|error| {
            AppendError::invalid_record(format!("cannot compress with {}: {error}", target.name()))
        })
    };
    if in_order {
        let records = sent.bytes.get(HEADER_LEN..).unwrap_or_default();
        let plain = compression::reader(codec, records, rules.decompressed_cap);
        pack(&mut *plain.map_err(|error| refuse(error.into()))?)?;
    } else {
        let cap = rules.decompressed_cap.min(REORDERED_CAP);
        pack(&mut &*in_offset_order(sent, cap).map_err(refuse)?)?;
    }
    check_size(i64::try_from(packed.size).unwrap_or(i64::MAX), rules)?;
    let codec_bits = 0b0111;
    let header = BatchHeader {
        attributes: (header.attributes & !codec_bits) | target.id(),
        size: u32::try_from(packed.size).unwrap_or(u32::MAX),
        ..header
    };
    Ok(Accepted {
        header,
        rebuilt: Some(batch::encode(&header, &packed.bytes)),
    })
}

/// Most plain bytes of a batch whose inner offsets have to be put right, which only some old clients send: it
/// is buffered as a whole.
const REORDERED_CAP: usize = 16 << 20;

/// The plain records with offsets 0, 1, 2… in the order they came.
fn in_offset_order(sent: &BatchSlice<'_>, cap: usize) -> Result<Vec<u8>, BatchError> {
    let sent = as_sent(sent);
    let mut writer = RecordWriter::default();
    for record in OpenBatch::open(&sent, cap)?.records() {
        let record = record?;
        writer.push(
            record.timestamp.wrapping_sub(sent.header.base_timestamp),
            record.key,
            record.value,
            record.header_count,
            record.raw_headers,
        );
    }
    Ok(writer.into_bytes())
}

/// Keeps what fits `max.message.bytes` and counts the rest.
struct Bounded {
    bytes: Vec<u8>,
    size: u64,
    max: u64,
}

impl Write for Bounded {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.size = self.size.saturating_add(bytes.len() as u64);
        if self.size <= self.max {
            self.bytes.extend_from_slice(bytes);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// What the checks of a batch's records found.
#[derive(Debug, Default)]
struct Findings {
    max_timestamp: i64,
    in_order: bool,
    /// The timestamp delta of the last record that was checked, if it passed.
    accepted_delta: Option<i64>,
    bad_timestamp: bool,
    errors: Vec<RecordError>,
    count: usize,
}

impl Findings {
    #[inline(always)]
    fn add(&mut self, record: RecordFacts, header: &BatchHeader, rules: &AppendRules, now_ms: i64) {
        self.in_order &= record.offset_delta == record.index;
        // Where speed matters, hundreds of records in a row are from the same millisecond.
        if self.accepted_delta != Some(record.timestamp_delta) || (rules.compacted && !record.has_key) {
            let errors = self.count;
            self.check(record, header, rules, now_ms);
            self.accepted_delta = (self.count == errors).then_some(record.timestamp_delta);
        }
    }

    #[inline(never)]
    fn check(&mut self, record: RecordFacts, header: &BatchHeader, rules: &AppendRules, now_ms: i64) {
        if rules.compacted && !record.has_key {
            self.add_error(record.index, || {
                "a compacted topic takes no record without key".to_owned()
            });
            return;
        }
        let broker_stamps = rules.timestamp_type == TimestampType::LogAppendTime;
        if header.is_log_append_time() && (broker_stamps || header.max_timestamp == -1) {
            self.bad_timestamp = true;
            self.add_error(record.index, || {
                "a producer must not set the timestamp type to LogAppendTime".to_owned()
            });
        }
        if broker_stamps {
            return;
        }
        let timestamp = header.base_timestamp.checked_add(record.timestamp_delta);
        if timestamp.is_some_and(|timestamp| rules.takes_timestamp(timestamp, now_ms)) {
            self.max_timestamp = self.max_timestamp.max(timestamp.unwrap_or(-1));
            return;
        }
        self.bad_timestamp = true;
        let (before, after) = (rules.before_max_ms, rules.after_max_ms);
        self.add_error(record.index, || match timestamp {
            Some(timestamp) => format!(
                "timestamp {timestamp} is out of range: now is {now_ms}, allowed are {before} ms before and {after} ms after"
            ),
            None => format!(
                "timestamp {} + {} does not fit 64 bits",
                header.base_timestamp, record.timestamp_delta
            ),
        });
    }

    #[cold]
    fn add_error(&mut self, index: i32, message: impl FnOnce() -> String) {
        self.count += 1;
        if self.errors.len() < MAX_RECORD_ERRORS {
            let message = message();
            self.errors.push(RecordError { index, message });
        }
    }

    /// One offending record refuses the whole batch, and one timestamp among the reasons makes it a matter of
    /// timestamps.
    fn result(&mut self) -> Result<(), AppendError> {
        let Some(first) = self.errors.first() else {
            return Ok(());
        };
        let message = format!(
            "{} of the records are refused, first record {}: {}",
            self.count, first.index, first.message
        );
        let records = std::mem::take(&mut self.errors);
        Err(if self.bad_timestamp {
            AppendError::InvalidTimestamp { message, records }
        } else {
            AppendError::InvalidRecord { message, records }
        })
    }
}

/// The Kafka error class of a batch that cannot be read.
fn refuse(error: BatchError) -> AppendError {
    match error {
        BatchError::Torn { .. }
        | BatchError::BadLength(_)
        | BatchError::BadMagic(_)
        | BatchError::BadChecksum { .. } => AppendError::CorruptMessage(error.to_string()),
        BatchError::BadHeader(_) | BatchError::BadCompression(_) | BatchError::Inflated { .. } => {
            AppendError::invalid_record(error.to_string())
        }
        BatchError::BadRecord { index, ref what } => AppendError::InvalidRecord {
            message: error.to_string(),
            records: vec![RecordError {
                index,
                message: what.clone(),
            }],
        },
    }
}

#[cfg(test)]
mod tests;
