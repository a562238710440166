//! The recovery point of the last flush that was acknowledged, in a small file of the partition.
//!
//! The checkpoint of all logs is up to a minute old, and a start cuts the log at damage above it. The note tells damage in
//! acknowledged records from a torn tail. It is never flushed: it is written after what it says is true, so an old or
//! missing one only says less. Kafka ignores the file, and a clean stop removes it.
use std::path::Path;

use crate::fs::files::{Files, OpenMode};

pub(crate) const FLUSHED_OFFSET: &str = "flushed-offset";
/// The offset is written twice, each time with this many digits, so that a torn or changed note is no offset.
const DIGITS: usize = 20;

fn text(offset: i64) -> String {
    format!("{offset:0DIGITS$}\n").repeat(2)
}

pub(crate) fn write(files: &dyn Files, directory: &Path, recovery_point: i64) -> std::io::Result<()> {
    let file = files.open(&directory.join(FLUSHED_OFFSET), OpenMode::OpenOrCreate)?;
    file.write_all_at(text(recovery_point).as_bytes(), 0)
}

/// The recovery point that is noted in the directory of a partition.
pub fn noted_recovery_point(files: &dyn Files, directory: &Path) -> Option<i64> {
    let mut bytes = [0; 2 * (DIGITS + 1)];
    let file = files.open(&directory.join(FLUSHED_OFFSET), OpenMode::Read).ok()?;
    file.read_exact_at(&mut bytes, 0).ok()?;
    let offset = str::from_utf8(&bytes[..DIGITS]).ok()?.parse().ok()?;
    (text(offset).as_bytes() == bytes).then_some(offset)
}
