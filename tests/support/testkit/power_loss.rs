//! Makes the files of a killed engine look as after a failure of its machine. This needs no root, unlike
//! [`Volume::lose_power`](super::volume::Volume::lose_power).
use std::fs;
use std::path::Path;

use regex::Regex;

/// Cuts the last segment of a partition to so many bytes.
#[track_caller]
pub fn lose_end_of_log(partition: &Path, kept_bytes: u64) {
    let files = fs::read_dir(partition).expect("a partition");
    let files = files.map(|file| file.expect("an entry").path());
    let last = files
        .filter(|file| file.extension() == Some("log".as_ref()))
        .max();
    let segment = fs::File::options().write(true).open(last.expect("a segment"));
    segment
        .and_then(|file| file.set_len(kept_bytes))
        .expect("our own file");
}

/// Removes all that a data directory knows of flushes, so that a start reads every segment and takes a cut end for torn.
#[track_caller]
pub fn forget_flushes(data: &Path) {
    let logs = data.join("logs");
    let notes = fs::read_dir(&logs).expect("a data directory");
    let notes = notes.map(|partition| partition.expect("an entry").path().join("flushed-offset"));
    for file in notes.chain([logs.join("recovery-point-offset-checkpoint")]) {
        if file.exists() {
            fs::remove_file(file).expect("our own file");
        }
    }
}

/// Names the page cache that got the records of each reservation of offsets in a data directory.
#[track_caller]
pub fn set_page_cache(data: &Path, name: &str) {
    let reservation = Regex::new(r"(?m)^(reserved \d+) .*$").expect("a pattern");
    for partition in fs::read_dir(data.join("logs")).expect("a data directory") {
        let file = partition.expect("an entry").path().join("reserved-offsets");
        if let Ok(text) = fs::read_to_string(&file) {
            let renamed = reservation.replace(&text, format!("$1 {name}"));
            fs::write(file, &*renamed).expect("our own file");
        }
    }
}
