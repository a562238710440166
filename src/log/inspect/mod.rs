//! Reports about partition directories, which are not changed.
//!
//! For any directory in Kafka's format, whichever program wrote it: what it contains, whether it is sound,
//! and what a retention pass with given settings would delete and why. Nothing is opened for writing, no
//! index is trusted: offsets and timestamps come from the batch headers themselves, and the indexes are
//! compared with them. The directory may be in use meanwhile.
use std::path::{Path, PathBuf};

use serde::Serialize;

use crate::error::{LogError, PathContext};
use crate::fs::checkpoints;
use crate::fs::files::{FileKind, Files};
use crate::fs::names::{
    DirectoryState, PartitionDirectoryName, RECOVERY_POINT_CHECKPOINT, SegmentFile, SegmentFileName,
};

pub mod compaction;
pub mod indexes;
pub mod partition;
pub mod plan;
pub mod segment;
pub mod text;

pub use partition::PartitionReport;
pub use segment::SegmentReport;

/// How much to read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Depth {
    pub batches: bool,
    /// Read everything and check every checksum.
    pub verify: bool,
    /// Wall time, ms since the epoch, that a plan will be made for: what lies ahead of it is of the future.
    pub now_ms: i64,
}

/// What lies under a directory.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    pub directory: String,
    /// Its partitions, by topic and number.
    pub partitions: Vec<PartitionReport>,
    /// Partition directories that are marked as deleted, stray or being moved; they are listed, not
    /// inspected.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub marked: Vec<String>,
    /// The partitions that the checkpoint of the log directory lists, and that have no directory.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
}

impl Report {
    /// Whether nothing is wrong with any partition.
    pub fn is_sound(&self) -> bool {
        self.missing.is_empty() && self.partitions.iter().all(PartitionReport::is_sound)
    }
}

/// How far an inspection is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InspectProgress {
    /// The partition that is being read, from 1, and how many there are.
    pub partition: (usize, usize),
    /// The segment of the partition that is being read, from 1, and how many the partition has.
    pub segment: (usize, usize),
}

/// Inspects one partition directory, a log directory of many, or a data directory with a `logs` directory in
/// it. Calls `report` before each segment.
///
/// # Errors
/// If the directory cannot be read, or holds nothing of the kind. Damage of a partition is in its
/// report instead.
pub fn inspect(
    files: &dyn Files,
    directory: &Path,
    depth: Depth,
    report: &dyn Fn(InspectProgress),
) -> Result<Report, LogError> {
    let (paths, marked) = find_partitions(files, directory)?;
    let mut partitions = Vec::with_capacity(paths.len());
    for (number, path) in (1..).zip(&paths) {
        let partition = (number, paths.len());
        let report = |segment| report(InspectProgress { partition, segment });
        let inspected = partition::inspect(files, path, depth, &report);
        let is_link = path != directory && files.metadata(path).at("access", path)?.kind == FileKind::Other;
        partitions.push(if is_link {
            linked(path, inspected)
        } else {
            inspected?
        });
    }
    partitions.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    Ok(Report {
        directory: directory.display().to_string(),
        missing: paths
            .first()
            .filter(|first| *first != directory)
            .map_or_default(|first| missing(files, first)),
        partitions,
        marked,
    })
}

/// The partitions that are missing beside the one in this directory.
fn missing(files: &dyn Files, partition: &Path) -> Vec<String> {
    let logs = partition.parent().unwrap_or(partition);
    let listed = checkpoints::read_offsets(files, &logs.join(RECOVERY_POINT_CHECKPOINT)).unwrap_or_default();
    let listed = listed.into_keys().filter(|(topic, _)| topic != CLUSTER_METADATA);
    let names = listed.map(|(topic, number)| format!("{topic}-{number}"));
    names
        .filter(|name| files.metadata(&logs.join(name)).is_err())
        .collect()
}

/// The report on a partition that is a link. One that leads nowhere does not end the inspection of the others.
fn linked(path: &Path, inspected: Result<PartitionReport, LogError>) -> PartitionReport {
    let mut report = inspected.unwrap_or_else(|error| PartitionReport {
        directory: path.display().to_string(),
        problems: vec![format!("it was not read: {error}")],
        ..PartitionReport::default()
    });
    let problem = "it is a link, which the engine does not follow; move the directory here";
    report.problems.push(problem.to_owned());
    report
}

/// KRaft's own log lies among the partitions of a Kafka log directory and is none of them.
const CLUSTER_METADATA: &str = "__cluster_metadata";

fn find_partitions(files: &dyn Files, directory: &Path) -> Result<(Vec<PathBuf>, Vec<String>), LogError> {
    let entries = files.list(directory).at("list", directory)?;
    let is_log = |name: &str| SegmentFileName::parse(name).is_some_and(|name| name.file == SegmentFile::Log);
    if entries
        .iter()
        .any(|entry| entry.kind == FileKind::File && is_log(&entry.name))
    {
        return Ok((vec![directory.to_owned()], Vec::new()));
    }
    let (mut paths, mut marked, mut logs) = (Vec::new(), Vec::new(), None);
    for entry in entries.iter().filter(|entry| entry.kind != FileKind::File) {
        match PartitionDirectoryName::parse(&entry.name) {
            Some(name) if name.topic == CLUSTER_METADATA => {}
            Some(name) if name.state == DirectoryState::Live => paths.push(directory.join(&entry.name)),
            Some(_) => marked.push(entry.name.clone()),
            None if entry.name == "logs" && entry.kind == FileKind::Directory => {
                logs = Some(directory.join(&entry.name))
            }
            None => {}
        }
    }
    match logs {
        _ if !paths.is_empty() || !marked.is_empty() => Ok((paths, marked)),
        Some(logs) => find_partitions(files, &logs),
        None => Err(LogError::malformed(
            directory,
            "it is not a partition directory (no .log file) and holds none (no TOPIC-NUMBER directory)",
        )),
    }
}

#[cfg(test)]
mod tests;
