//! The words for a file that the engine may not open: whose it is, and who the engine is.
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::process::{getegid, geteuid};

/// `PATH belongs to uid 0 and gid 0 with mode 0700, and the engine runs as …`. Where `path` cannot even be seen,
/// it is about the directory that hides it.
pub(crate) fn owner_and_engine(path: &Path) -> String {
    let engine = format!(
        "the engine runs as uid {} and gid {}",
        geteuid().as_raw(),
        getegid().as_raw()
    );
    let mut ancestors = path.ancestors();
    match ancestors.find_map(|path| Some((path, std::fs::symlink_metadata(path).ok()?))) {
        Some((path, found)) => format!(
            "{} belongs to uid {} and gid {} with mode {:04o}, and {engine}",
            path.display(),
            found.uid(),
            found.gid(),
            found.mode() & 0o7777
        ),
        None => engine,
    }
}
