//! The offsets just below the log start that had no record for a consumer when they were deleted: transaction
//! markers, aborted records, and what compaction had removed.
//!
//! A consumer that has read everything may commit such an offset. Kafka answers that the offset is out of range, and
//! the consumer then skips the records that have come since. This log knows that the consumer has missed nothing.
//!
//! The file has the form of Kafka's checkpoints, with one line `START END`. Kafka ignores it. Its range says nothing
//! once the log start has passed `END`, so the file is never removed. An empty range says that the last offset was a
//! record. It is written only when a deletion empties the log, because only there would that be in doubt.
use std::ops::Range;
use std::path::Path;

use crate::error::LogError;
use crate::fs::files::Files;
use crate::fs::{checkpoints, files};
use crate::local_log::LocalLog;
use crate::read::data_search::DataSearch;
use crate::segment::deleted_files::DeletedFiles;

/// Name of the file in the partition's directory.
pub(crate) const DELETED_MARKERS: &str = "deleted-markers";

/// Finds the offsets without records that will end at the log start once that is `new_start`. The caller holds the lock
/// of the deleted files, because a search does not find what a pass deletes under it.
pub(crate) fn find(log: &LocalLog, new_start: i64) -> Range<i64> {
    let known = log.state.lock().deleted_markers();
    if new_start <= known.end {
        return known;
    }
    let deleted = known.end..new_start;
    let last_record = log.reading(|reader| DataSearch(reader).last_unaborted(deleted));
    let segments = &log.state.lock().segments;
    // A search passes over damage, which may hide any record.
    let damage = segments.damage.ranges().iter();
    let damage = damage.filter(|range| range.from_offset < new_start);
    let start = damage
        .map(|range| range.to_offset)
        .fold(last_record.map_or(known.start, |last| last + 1), i64::max);
    // A gap is stored already.
    segments.profile.gaps.skip(start).min(new_start)..new_start
}

/// Stores the `markers` of a deletion from `old_start` on, before that is durable. A failure must not stop the deletion,
/// which may be what frees a full disk, so it leaves them to [`store_again`].
pub(crate) fn store(log: &LocalLog, deleted: &mut DeletedFiles, old_start: i64, markers: &Range<i64>) {
    if markers.end <= old_start {
        return;
    }
    deleted.unstored_markers = None;
    let empties_log = markers.end >= log.state.lock().high_watermark;
    if (empties_log || !markers.is_empty())
        && let Err(error) = write(log, markers)
    {
        tracing::warn!(topic = log.directory.topic, partition = log.directory.partition, %error,
            "cannot store which deleted offsets were markers, will retry");
        deleted.unstored_markers = Some(markers.clone());
    }
}

/// Repeats a [`store`] that has failed, unless the log is closed: its directory may be another log's by then.
pub(crate) fn store_again(log: &LocalLog, deleted: &mut DeletedFiles) {
    deleted.unstored_markers.take_if(|markers| {
        let is_closed = log
            .state
            .lock()
            .phase
            .check_readable(&log.directory.path)
            .is_err();
        is_closed || write(log, markers).is_ok()
    });
}

fn write(log: &LocalLog, markers: &Range<i64>) -> Result<(), LogError> {
    let line = format!("{} {}", markers.start, markers.end);
    let text = checkpoints::format_lines([line].into_iter());
    let path = log.directory.path.join(DELETED_MARKERS);
    files::replace(log.directory.files.as_ref(), &path, text.as_bytes())
}

/// A file that is missing or malformed has no offsets, which leaves them out of range as on Kafka. An error of the
/// storage may pass, and so does not count as that.
pub(crate) fn load(files: &dyn Files, directory: &Path) -> Result<Range<i64>, LogError> {
    let path = directory.join(DELETED_MARKERS);
    let parsed = checkpoints::read_text(files, &path, checkpoints::CHECKPOINT_LIMIT).and_then(|text| {
        parse(text.as_deref().unwrap_or("")).map_err(|what| LogError::malformed(&path, what))
    });
    match parsed {
        Err(error @ LogError::Malformed { .. }) => {
            tracing::warn!(%error, "ignoring which deleted offsets were markers; they are out of range");
            Ok(0..0)
        }
        parsed => parsed,
    }
}

fn parse(text: &str) -> Result<Range<i64>, String> {
    // A negative offset is no position, and must stay out of range.
    let offset = |text: &str| checkpoints::number::<i64>("offset", text).map(|offset| offset.max(0));
    match checkpoints::parse_lines(text, 2)?.concat()[..] {
        [] => Ok(0..0),
        [start, end] => Ok(offset(start)?..offset(end)?),
        _ => Err("it has more than one range".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_has_one_range() {
        assert_eq!(parse("0\n1\n5 12\n"), Ok(5..12));
        assert_eq!(parse(""), Ok(0..0));
        for malformed in ["0\n1\n5\n", "0\n1\n5 x\n", "0\n2\n1 2\n5 12\n"] {
            assert!(parse(malformed).is_err(), "{malformed}");
        }
    }
}
