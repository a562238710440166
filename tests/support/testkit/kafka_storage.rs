//! The folders of a new broker. Formatting takes half as long as the start, so a run does it once for each
//! release and node id.
use std::fs::{self, File};
use std::path::Path;

use super::process::Start;
use super::temp;

const FOLDERS: [&str; 2] = ["logs", "metadata"];

/// Gives `state` the folders `logs` and `metadata` as `format` writes them there: from a copy, where a broker
/// of the same `kind` has been formatted before.
#[track_caller]
pub(crate) fn format_once(kind: &str, state: &Path, format: &Start) {
    let formatted = temp::root().join(format!("formatted-{kind}"));
    let lock = File::create(formatted.with_file_name(format!("formatted-{kind}.lock"))).unwrap();
    lock.lock().expect("a file system with locks");
    if formatted.exists() {
        return copy(&formatted, state);
    }
    format.run();
    // A test that is killed here leaves nothing that looks complete.
    let partial = tempfile::tempdir_in(temp::root()).unwrap();
    copy(state, partial.path());
    fs::rename(partial.keep(), formatted).unwrap();
}

#[track_caller]
fn copy(from: &Path, to: &Path) {
    Start::new("cp", "cp")
        .arg("-R")
        .args(FOLDERS.map(|folder| from.join(folder)))
        .arg(to)
        .run();
}
