//! The versions of the files that a partition directory has beside Kafka's. A log ignores such a file if it is malformed,
//! and would then replace it. That must not happen to one that a newer release has written.
use std::path::{Path, PathBuf};

use crate::deleted_markers::DELETED_MARKERS;
use crate::fs::checkpoints;
use crate::fs::files::Files;
use crate::reservation::RESERVED_OFFSETS;
use crate::store::format::{self, NewerFormat};

/// Both files have the form of Kafka's checkpoints, whose first line is the version.
const VERSION: u32 = 0;

/// Changes nothing. A file that cannot be read is left to the opening of its log.
///
/// # Errors
/// The first file of a newer release in this partition directory.
pub fn check(files: &dyn Files, directory: &Path) -> Result<(), (PathBuf, NewerFormat)> {
    for name in [RESERVED_OFFSETS, DELETED_MARKERS] {
        let path = directory.join(name);
        if let Ok(Some(text)) = checkpoints::read_text(files, &path, checkpoints::CHECKPOINT_LIMIT)
            && let Some((first_line, _)) = text.split_once('\n')
            && let Ok(version) = first_line.parse()
        {
            format::check(version, VERSION).map_err(|newer| (path, newer))?;
        }
    }
    Ok(())
}
