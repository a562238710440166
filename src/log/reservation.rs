//! Keeps a log from giving an offset to a second record after a loss of power.
//!
//! Readers get records that are only in the page cache, and keep their positions in places that no broker can
//! correct, such as a checkpoint of Flink or Spark. So before the log hands out offsets, it stores a bound of them,
//! together with the name of the page cache. A start that finds another name continues at that bound, and the
//! offsets below it become a gap. A killed process leaves the page cache as it is, and so leaves no gap.
//!
//! Under [`Durability::Ack`] readers get durable records only, and nothing is reserved.
//!
//! The file has the form of Kafka's checkpoints, with the lines `reserved END CACHE` and `gap START END`. Kafka
//! ignores it. A clean stop removes the reservation, and the file too if there is no gap.
use std::ops::Range;
use std::path::Path;

use tidemark_core::retention::Gaps;

use crate::append::DiskWait;
use crate::error::{AppendError, LogError, PathContext as _};
use crate::fs::files::{FileKind, Files};
use crate::fs::partition_directory::PartitionDirectory;
use crate::fs::{checkpoints, files};
use crate::local_log::LocalLog;
use crate::open_log::Durability;

/// Name of the file in the partition's directory.
pub(crate) const RESERVED_OFFSETS: &str = "reserved-offsets";
/// A reservation is meant to last this long. A longer one costs fewer fsyncs, and leaves a larger gap.
const RESERVATION_MS: i64 = 60_000;
const MIN_RESERVED: i64 = 1_000;
/// Several such gaps fit into the 31 bits that a segment has for its offsets.
const MAX_RESERVED: i64 = 1 << 27;
/// A reservation is at most this many times the one before, so that a short burst leaves a small gap.
const MAX_GROWTH: i64 = 8;
/// Stands for the name of a page cache that has none.
const UNNAMED: &str = "-";

/// The content of the file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct StoredOffsets {
    /// No offset from this one on has been handed out; with the name of the page cache that got the records.
    reserved: Option<(i64, String)>,
    pub gaps: Gaps,
}

impl StoredOffsets {
    /// A missing file is empty, and so is a malformed one.
    pub fn load(files: &dyn Files, directory: &Path) -> Result<Self, LogError> {
        let path = directory.join(RESERVED_OFFSETS);
        let read = checkpoints::read_text(files, &path, checkpoints::CHECKPOINT_LIMIT);
        let parsed = read.and_then(|text| {
            Self::parse(text.as_deref().unwrap_or("")).map_err(|what| LogError::malformed(&path, what))
        });
        match parsed {
            Err(error @ LogError::Malformed { .. }) => {
                tracing::warn!(%error, "ignoring the reserved offsets; offsets that a loss of power took may be reused");
                Ok(Self::default())
            }
            parsed => parsed,
        }
    }

    /// The gaps of `log`, with a reservation up to `end`.
    fn current(log: &LocalLog, end: Option<i64>) -> Self {
        let directory = &log.directory;
        let cache = || directory.files.page_cache_id(&directory.path);
        let reserved = end.map(|end| (end, cache().unwrap_or_else(|| UNNAMED.to_owned())));
        // The deleted markers have a file of their own.
        let gaps = Gaps::from_iter(log.state.lock().segments.profile.gaps.ranges().iter().cloned());
        Self { reserved, gaps }
    }

    fn parse(text: &str) -> Result<Self, String> {
        let offset = |text: &str| checkpoints::number::<i64>("offset", text);
        let mut stored = Self::default();
        for line in checkpoints::parse_lines(text, 3)? {
            match line[..] {
                ["reserved", end, cache] => stored.reserved = Some((offset(end)?, cache.to_owned())),
                ["gap", start, end] => stored.gaps.add(offset(start)?..offset(end)?),
                _ => return Err("an entry is neither a reservation nor a gap".to_owned()),
            }
        }
        Ok(stored)
    }

    fn store(&self, files: &dyn Files, directory: &Path) -> Result<(), LogError> {
        let path = directory.join(RESERVED_OFFSETS);
        let reserved = self.reserved.iter();
        let reserved = reserved.map(|(end, cache)| format!("reserved {end} {cache}"));
        let gaps = self.gaps.ranges().iter();
        let lines = Vec::from_iter(reserved.chain(gaps.map(|gap| format!("gap {} {}", gap.start, gap.end))));
        if lines.is_empty() {
            return files::unlink_if_present(files, &path).map(drop);
        }
        files::replace(
            files,
            &path,
            checkpoints::format_lines(lines.into_iter()).as_bytes(),
        )
    }

    /// What the last stop may have done to records that were not flushed.
    pub fn unflushed(&self, directory: &PartitionDirectory) -> Unflushed {
        match &self.reserved {
            None => Unflushed::None,
            Some((_, cache)) if directory.files.page_cache_id(&directory.path).as_ref() == Some(cache) => {
                Unflushed::Kept
            }
            Some((end, _)) => Unflushed::MayBeLost { end: *end },
        }
    }
}

/// Prepares a directory that takes the place of a lost one, if it is empty. The lost log had reached `known_end` up
/// to a minute before it stopped, so the new one skips all that a log may hand out in that time too.
///
/// # Errors
/// The storage refused.
pub fn skip_lost_directory(files: &dyn Files, directory: &Path, known_end: i64) -> Result<(), LogError> {
    if !files
        .list(directory)
        .at("list", directory)?
        .iter()
        .any(|entry| entry.kind == FileKind::File)
    {
        let stored = StoredOffsets {
            reserved: Some((known_end.saturating_add(MAX_RESERVED), UNNAMED.to_owned())),
            gaps: Gaps::default(),
        };
        stored.store(files, directory)?;
    }
    Ok(())
}

/// The records that a log had acknowledged without a flush when it last stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unflushed {
    /// The log acknowledged none so.
    None,
    /// They are in the same page cache.
    Kept,
    /// The machine has restarted, or the volume was mounted again. All of them had offsets below `end`.
    MayBeLost { end: i64 },
}

/// The offsets that an open log may hand out. It belongs to the writer.
#[derive(Debug)]
pub(crate) struct Reservation {
    stored: StoredOffsets,
    /// Offsets below this one need no further reservation.
    pub end: i64,
    /// The number of offsets in the last reservation, and its wall time in ms.
    last: Option<(i64, i64)>,
    /// Offsets that the loader knows to have lost their records.
    lost: Gaps,
}

impl Reservation {
    pub fn new(stored: StoredOffsets, lost: Gaps) -> Self {
        Self {
            stored,
            end: 0,
            last: None,
            lost,
        }
    }

    /// Lets the log hand out `last_offset`. About once a minute that waits for the disk.
    pub fn cover(
        &mut self,
        log: &LocalLog,
        last_offset: i64,
        now_ms: i64,
        wait: DiskWait,
    ) -> Result<(), AppendError> {
        if last_offset < self.end {
            return Ok(());
        }
        let count = next_count(self.last, now_ms);
        let is_needed = log.state.lock().durability != Durability::Ack;
        let end = is_needed.then(|| last_offset.saturating_add(1).saturating_add(count));
        if StoredOffsets::current(log, end) != self.stored {
            wait.check()?;
            self.store(log, end)?;
        }
        (self.end, self.last) = (end.unwrap_or(i64::MAX), Some((count, now_ms)));
        Ok(())
    }

    /// Ends the reservation of a log that is flushed and takes no more writes.
    pub fn release(&mut self, log: &LocalLog) {
        if let Err(error) = self.store(log, None) {
            tracing::warn!(%error, "cannot release the reserved offsets; the next start may skip them");
        }
    }

    /// See [`PartitionLog::skip_lost`](crate::partition::PartitionLog::skip_lost).
    pub fn skip_lost(&mut self, log: &LocalLog, flushed_end: i64, seen_end: i64) -> Option<Vec<Range<i64>>> {
        let mut lost = std::mem::take(&mut self.lost);
        {
            let segments = &mut log.state.lock().segments;
            let log_end = segments.log_end;
            // A client may commit any offset.
            let is_plausible =
                seen_end.saturating_sub(segments.next_offset().max(flushed_end)) <= MAX_RESERVED;
            let known_end = flushed_end.max(if is_plausible { seen_end } else { 0 });
            lost.add(log_end..known_end);
            if known_end > segments.next_offset() {
                // No reservation bounds the loss, and a reader may be ahead of its commit.
                segments
                    .profile
                    .gaps
                    .add(log_end..known_end.saturating_add(MIN_RESERVED));
            }
            let mut gaps = segments.profile.gaps.ranges().iter();
            if gaps.all(|gap| self.stored.gaps.skip(gap.start) >= gap.end) {
                return None;
            }
        }
        let lost = lost.ranges().iter();
        let lost = Vec::from_iter(lost.flat_map(|lost| self.stored.gaps.outside(lost.clone())));
        // Where only the mount is new, the page cache still has records that are not flushed.
        let end = self.stored.reserved.as_ref().map(|(end, _)| *end);
        if let Err(error) = self.store(log, end) {
            tracing::warn!(%error, "cannot store the offsets that are skipped; the next append tries again");
        }
        Some(lost)
    }

    fn store(&mut self, log: &LocalLog, end: Option<i64>) -> Result<(), LogError> {
        let stored = StoredOffsets::current(log, end);
        if stored != self.stored {
            stored.store(log.directory.files.as_ref(), &log.directory.path)?;
            self.stored = stored;
        }
        Ok(())
    }
}

/// How many offsets to reserve at `now_ms`, given the number and the time of the `last` reservation.
fn next_count(last: Option<(i64, i64)>, now_ms: i64) -> i64 {
    last.map_or(MIN_RESERVED, |(count, at_ms)| {
        let at_this_rate = count * RESERVATION_MS / now_ms.saturating_sub(at_ms).max(1);
        at_this_rate.clamp(MIN_RESERVED, MAX_RESERVED.min(count * MAX_GROWTH))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reservation_has_the_offsets_of_a_minute_within_its_bounds() {
        assert_eq!(next_count(None, 0), MIN_RESERVED);
        assert_eq!(next_count(Some((10_000, 0)), 30_000), 20_000);
        assert_eq!(next_count(Some((10_000, 0)), 3_600_000), MIN_RESERVED);
        assert_eq!(next_count(Some((10_000, 5)), 0), 80_000, "the clock went back");
        assert_eq!(next_count(Some((MAX_RESERVED, 0)), 1), MAX_RESERVED);
    }

    #[test]
    fn the_file_has_a_reservation_and_gaps() {
        let stored = StoredOffsets::parse("0\n3\nreserved 2131 boot:7\ngap 3 9\ngap 50 1050\n").unwrap();
        assert_eq!(stored.reserved, Some((2131, "boot:7".to_owned())));
        assert_eq!(stored.gaps.ranges(), [3..9, 50..1050]);
        assert!(StoredOffsets::parse("0\n1\nhole 3 9\n").is_err());
    }
}
