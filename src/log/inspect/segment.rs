//! The report about one segment.
use std::path::{Path, PathBuf};

use serde::Serialize;
use tidemark_core::retention::WithoutFuture;

use crate::error::{LogError, PathContext};
use crate::fs::files::{FileHandle, Files, OpenMode};
use crate::fs::names::{FileState, SegmentFile, SegmentFileName};
use crate::index::offset_index::OffsetPosition;
use crate::index::time_index::TimestampOffset;
use crate::index::{time_index, txn_index};
use crate::inspect::compaction::CleaningTraces;
use crate::inspect::indexes::{IndexReport, IndexState};
use crate::inspect::{Depth, indexes};
use crate::record::batch::BatchHeader;
use crate::segment::batch_file::{BatchInFile, FileBatches, WalkError};

/// What lies in a segment. Offsets, bytes, and ms since the epoch.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SegmentReport {
    /// The number in its name; a lower bound of its offsets.
    pub base_offset: i64,
    /// The offset after its last record; the base offset if it holds none.
    pub next_offset: i64,
    pub active: bool,
    /// Length of the `.log` file.
    pub size_bytes: u64,
    pub batch_count: u64,
    /// Records in it, transaction markers included; messages of old formats count one each, compressed or
    /// not.
    pub record_count: i64,
    /// Largest timestamp of its first batch, from which `segment.ms` counts; -1 if it has none.
    pub first_timestamp: i64,
    /// Largest timestamp of any of its batches, from which `retention.ms` counts; -1 if there is none.
    pub largest_timestamp: i64,
    /// Modification time of the `.log` file, which stands in where there is no timestamp.
    pub modified_ms: i64,
    /// What its age counts from where timestamps of the future are ignored, if it holds any.
    #[serde(skip)]
    pub without_future: Option<WithoutFuture>,
    /// The `.index`.
    pub offset_index: IndexReport,
    /// The `.timeindex`.
    pub time_index: IndexReport,
    /// Aborted transactions in the `.txnindex`.
    pub aborted_transactions: usize,
    /// Whether a producer snapshot exists at its base.
    pub has_snapshot: bool,
    /// What compaction has left in it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cleaned: Option<CleaningTraces>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
    /// Every batch, if they were asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub batches: Option<Vec<BatchReport>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BatchReport {
    /// Byte position in the `.log` file.
    pub position: u64,
    /// Its size in bytes.
    pub size_bytes: u32,
    pub base_offset: i64,
    pub last_offset: i64,
    /// Records in it; -1 where the format has no count.
    pub record_count: i32,
    /// Leader epoch, -1 if unknown.
    pub leader_epoch: i32,
    /// Format: 0, 1 or 2.
    pub magic: i8,
    /// Codec, as in `compression.type`.
    pub compression: String,
    /// `CreateTime` or `LogAppendTime`.
    pub timestamp_type: &'static str,
    /// Timestamp of its first record; the delete horizon if it has one, and -1 in an empty batch.
    pub base_timestamp: i64,
    pub max_timestamp: i64,
    /// From when a cleaning removes its tombstones or its marker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delete_horizon_ms: Option<i64>,
    /// Producer, -1 if none.
    pub producer_id: i64,
    /// Producer's epoch, -1 if none.
    pub producer_epoch: i16,
    /// Sequence of its first record, -1 if none.
    pub base_sequence: i32,
    pub transactional: bool,
    /// Holds transaction markers.
    pub control: bool,
    /// Stored checksum, hexadecimal.
    pub crc: String,
}

impl From<&BatchInFile> for BatchReport {
    fn from(batch: &BatchInFile) -> Self {
        let header = &batch.header;
        Self {
            position: batch.position,
            size_bytes: header.size,
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            record_count: header.record_count,
            leader_epoch: header.leader_epoch,
            magic: header.magic,
            compression: match header.codec() {
                Ok(codec) => codec.name().to_owned(),
                Err(id) => format!("unknown ({id})"),
            },
            timestamp_type: if header.is_log_append_time() {
                "LogAppendTime"
            } else {
                "CreateTime"
            },
            base_timestamp: header.base_timestamp,
            max_timestamp: header.max_timestamp,
            delete_horizon_ms: header.delete_horizon_ms(),
            producer_id: header.producer_id,
            producer_epoch: header.producer_epoch,
            base_sequence: header.base_sequence,
            transactional: header.is_transactional(),
            control: header.is_control(),
            crc: format!("{:08x}", header.crc),
        }
    }
}

/// Inspects the segment at `base_offset`.
///
/// # Errors
/// Only if a file cannot be read; damage of its content is in the report.
pub fn inspect(
    files: &dyn Files,
    directory: &Path,
    base_offset: i64,
    active: bool,
    depth: Depth,
) -> Result<SegmentReport, LogError> {
    inspect_swapped(files, directory, base_offset, active, depth, &[])
}

/// As [`inspect`], with the files that are among `swaps` in place of the live ones.
pub(super) fn inspect_swapped(
    files: &dyn Files,
    directory: &Path,
    base_offset: i64,
    active: bool,
    depth: Depth,
    swaps: &[SegmentFileName],
) -> Result<SegmentReport, LogError> {
    let path = |file| -> PathBuf {
        let is_swapped = |file| {
            swaps
                .iter()
                .any(|swap| (swap.offset, swap.file) == (base_offset, file))
        };
        let mut name = SegmentFileName::live(base_offset, file);
        // The live indexes beside a swapped log are those of the old segment.
        if is_swapped(file) || (is_swapped(SegmentFile::Log) && file != SegmentFile::Snapshot) {
            name.state = FileState::Swap;
        }
        name.path(directory)
    };
    let log = path(SegmentFile::Log);
    let file = files.open(&log, OpenMode::Read).at("open", &log)?;
    let info = file.info().at("access", &log)?;

    let mut offset_index =
        indexes::load::<OffsetPosition, _>(files, &path(SegmentFile::OffsetIndex), base_offset)?;
    let mut time_index_check =
        indexes::load::<TimestampOffset, _>(files, &path(SegmentFile::TimeIndex), base_offset)?;
    let mut walk = Walk::new(base_offset, depth);
    walk.run(&*file, info.len, |batch, largest| {
        offset_index.batch(batch);
        time_index_check.batch(batch, largest);
    })
    .at("read", &log)?;

    let mut problems = walk.problems;
    let aborted = match txn_index::load(files, &path(SegmentFile::TxnIndex), base_offset) {
        Ok(aborted) => aborted.len(),
        Err(LogError::Malformed { what, .. }) => {
            problems.push(format!("transaction index: {what}"));
            0
        }
        Err(error) => return Err(error),
    };
    let (offset_index, time_report) = (offset_index.finish(), time_index_check.finish());
    for (name, index) in [("offset index", &offset_index), ("time index", &time_report)] {
        if index.state == IndexState::Damaged {
            problems.push(format!(
                "{name}: {}",
                index.problem.as_deref().unwrap_or("damaged")
            ));
        }
    }
    let times = path(SegmentFile::TimeIndex);
    let (largest, modified_ms) = (walk.largest_timestamp, info.modified_ms);
    let without_future = time_index::without_future(files, &times, largest, modified_ms, depth.now_ms)?;
    Ok(SegmentReport {
        base_offset,
        next_offset: walk.next_offset,
        active,
        size_bytes: info.len,
        batch_count: walk.batch_count,
        record_count: walk.record_count,
        first_timestamp: walk.first_timestamp.unwrap_or(-1),
        largest_timestamp: walk.largest_timestamp,
        modified_ms: info.modified_ms,
        without_future,
        offset_index,
        time_index: time_report,
        aborted_transactions: aborted,
        has_snapshot: files.metadata(&path(SegmentFile::Snapshot)).is_ok(),
        cleaned: walk.cleaned,
        problems,
        batches: walk.batches,
    })
}

/// How many problems of one segment are named.
const MAX_PROBLEMS: usize = 20;

struct Walk {
    depth: Depth,
    next_offset: i64,
    batch_count: u64,
    record_count: i64,
    first_timestamp: Option<i64>,
    largest_timestamp: i64,
    cleaned: Option<CleaningTraces>,
    problems: Vec<String>,
    batches: Option<Vec<BatchReport>>,
}

impl Walk {
    fn new(base_offset: i64, depth: Depth) -> Self {
        Self {
            depth,
            next_offset: base_offset,
            batch_count: 0,
            record_count: 0,
            first_timestamp: None,
            largest_timestamp: -1,
            cleaned: None,
            problems: Vec::new(),
            batches: depth.batches.then(Vec::new),
        }
    }

    fn run(
        &mut self,
        file: &dyn FileHandle,
        end: u64,
        mut each: impl FnMut(&BatchInFile, i64),
    ) -> std::io::Result<()> {
        let mut position = 0;
        while position < end {
            let mut walk = FileBatches::new(file, position..end, self.depth.verify);
            let mut stopped = None;
            for batch in walk.by_ref() {
                match batch {
                    Ok(batch) => {
                        self.batch(&batch);
                        each(&batch, self.largest_timestamp);
                    }
                    Err(WalkError::Io(error)) => return Err(error),
                    Err(error @ WalkError::Damaged { .. }) => stopped = Some(error),
                }
            }
            position = walk.position();
            match stopped {
                None if position < end => {
                    let left = end - position;
                    self.note(format!("{left} bytes of a torn batch at position {position}"));
                    break;
                }
                None => break,
                Some(error) => {
                    self.note(error.to_string());
                    // A batch whose header can be read but whose checksum fails is stepped over: what follows
                    // may be intact.
                    let Some(after) = self.step_over(file, position)? else {
                        break;
                    };
                    position = after;
                }
            }
        }
        Ok(())
    }

    fn step_over(&mut self, file: &dyn FileHandle, position: u64) -> std::io::Result<Option<u64>> {
        let mut bytes = [0; crate::record::batch::HEADER_LEN];
        let read = file.read_full_at(&mut bytes, position)?;
        let header = BatchHeader::parse(bytes.get(..read).unwrap_or(&[]));
        Ok(header
            .ok()
            .map(|header| position.saturating_add(u64::from(header.size))))
    }

    fn batch(&mut self, batch: &BatchInFile) {
        let header = &batch.header;
        if header.base_offset < self.next_offset && header.magic >= 2 {
            let (offset, expected, position) = (header.base_offset, self.next_offset, batch.position);
            self.note(format!(
                "batch at position {position} starts at offset {offset}, expected {expected} or more"
            ));
        }
        self.next_offset = self.next_offset.max(header.next_offset());
        self.batch_count += 1;
        self.record_count += i64::from(if header.magic >= 2 { header.record_count } else { 1 });
        self.first_timestamp.get_or_insert(header.max_timestamp);
        self.largest_timestamp = self.largest_timestamp.max(header.max_timestamp);
        if let Some(traces) = CleaningTraces::from_header(header) {
            self.cleaned = Some(self.cleaned.unwrap_or_default().with(traces));
        }
        if let Some(batches) = &mut self.batches {
            batches.push(batch.into());
        }
    }

    fn note(&mut self, problem: String) {
        if self.problems.len() < MAX_PROBLEMS {
            self.problems.push(problem);
        }
    }
}
