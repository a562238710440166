//! The report about one partition directory.
use std::collections::BTreeSet;
use std::path::Path;

use serde::Serialize;
use tidemark_core::retention::Gaps;
use tidemark_core::settings::TopicSettings;

use crate::deleted_markers;
use crate::error::{LogError, PathContext};
use crate::flush::note::FLUSHED_OFFSET;
use crate::fs::files::{FileKind, Files};
use crate::fs::names::{FileState, PartitionDirectoryName, SegmentFile, SegmentFileName};
use crate::fs::{checkpoints, names};
use crate::inspect::compaction::CompactionReport;
use crate::inspect::plan::{PlanReport, plan_report};
use crate::inspect::segment::SegmentReport;
use crate::inspect::{Depth, segment};
use crate::leader_epochs::{EpochStart, LeaderEpochs};
use crate::reservation::{RESERVED_OFFSETS, StoredOffsets};
use crate::segment::damage;

/// What lies in a partition directory. Offsets, bytes, and ms since the epoch.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PartitionReport {
    pub directory: String,
    /// Topic, if the directory's name has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// Partition, if the directory's name has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partition: Option<i32>,
    /// Topic id in Kafka's text form, if there is a `partition.metadata`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic_id: Option<String>,
    /// Log start offset: the first base, or that of the checkpoint if it is above.
    pub log_start: i64,
    /// The offset after the last record.
    pub log_end: i64,
    /// Recovery point of the last checkpoint, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery_point: Option<i64>,
    /// Whether the log directory carries the marker of a clean stop.
    pub clean_shutdown: bool,
    /// Bytes of all `.log` files that are live.
    pub size_bytes: u64,
    /// Epochs and where they began, oldest first.
    pub leader_epochs: Vec<EpochStart>,
    /// What compaction has done to it, if anything.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compaction: Option<CompactionReport>,
    /// Its segments, oldest first. A cleaned one whose swap is committed counts in place of those it replaces.
    pub segments: Vec<SegmentReport>,
    /// Files that are on their way out or in: `.deleted`, `.cleaned`, `.swap`, `.tmp`, and side files without
    /// a segment.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub leftovers: Vec<String>,
    /// Entries that are none of a partition's; they are never touched.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub foreign: Vec<String>,
    /// Its problems, apart from those of its segments.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
    /// What a retention pass would do, if it was asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub plan: Option<PlanReport>,
}

impl PartitionReport {
    /// Whether nothing is wrong with it or its segments.
    pub fn is_sound(&self) -> bool {
        self.problems.is_empty() && self.segments.iter().all(|segment| segment.problems.is_empty())
    }

    /// What a retention pass at `now_ms` under `settings` would do to it.
    pub fn planned(&self, settings: &TopicSettings, now_ms: i64) -> PlanReport {
        plan_report(&self.segments, self.log_start..self.log_end, settings, now_ms)
    }
}

/// Inspects one partition directory. `report` gets the number of each segment, from 1, and their count.
///
/// # Errors
/// Only if something cannot be read; damage of its content is in the report.
pub fn inspect(
    files: &dyn Files,
    directory: &Path,
    depth: Depth,
    report: &dyn Fn((usize, usize)),
) -> Result<PartitionReport, LogError> {
    // The path as given may end in "." or a link; the name is that of what it leads to.
    let real = directory.canonicalize().unwrap_or_else(|_| directory.to_owned());
    let name = real
        .file_name()
        .and_then(|name| name.to_str())
        .and_then(PartitionDirectoryName::parse);
    let (topic, partition) = name.map(|name| (name.topic, name.partition)).unzip();
    let (entries, segments) = inspect_settled(files, directory, depth, report)?;
    let mut problems = overlaps(&segments);

    let mut tolerated = |what: &str, error: LogError| match error {
        LogError::Malformed { .. } => {
            problems.push(format!("{what}: {error}"));
            Ok(())
        }
        error => Err(error),
    };
    let epochs = match LeaderEpochs::load(files, &directory.join(names::LEADER_EPOCH_CHECKPOINT)) {
        Ok(epochs) => epochs,
        Err(error) => tolerated("leader epochs", error).map(|()| LeaderEpochs::default())?,
    };
    let topic_id = match checkpoints::read_topic_id(files, &directory.join(names::PARTITION_METADATA)) {
        Ok(id) => id.map(tidemark_core::names::format_id),
        Err(error) => tolerated("topic id", error).map(|()| None)?,
    };
    let parent = real.parent().unwrap_or(Path::new("/"));
    let mut checkpointed = |file: &str| {
        let (Some(topic), Some(partition)) = (&topic, partition) else {
            return Ok(None);
        };
        match checkpoints::read_offsets(files, &parent.join(file)) {
            Ok(offsets) => Ok(offsets.get(&(topic.clone(), partition)).copied()),
            Err(error) => tolerated("checkpoint", error).map(|()| None),
        }
    };
    let start_checkpoint = checkpointed(names::LOG_START_CHECKPOINT)?;
    let recovery_point = checkpointed(names::RECOVERY_POINT_CHECKPOINT)?;
    let first_dirty = checkpointed(names::CLEANER_CHECKPOINT)?;

    let first_base = segments.first().map_or(0, |segment| segment.base_offset);
    let log_start = start_checkpoint.map_or(first_base, |start| start.max(first_base));
    let log_end = segments.last().map_or(log_start, |segment| segment.next_offset);
    if log_start > log_end {
        problems.push(format!(
            "log start {log_start} of the checkpoint lies above the log end {log_end}"
        ));
    }
    Ok(PartitionReport {
        directory: directory.display().to_string(),
        topic,
        partition,
        topic_id,
        log_start,
        log_end: log_end.max(log_start),
        recovery_point,
        clean_shutdown: files.metadata(&parent.join(names::CLEAN_SHUTDOWN)).is_ok(),
        size_bytes: segments.iter().map(|segment| segment.size_bytes).sum(),
        leader_epochs: epochs.entries().to_vec(),
        compaction: CompactionReport::from_segments(&segments, first_dirty),
        segments,
        leftovers: entries.leftovers,
        foreign: entries.foreign,
        problems,
        plan: None,
    })
}

/// The gaps and the deleted markers that a partition directory has stored. Hold them
/// [against its records](Gaps::without_records).
///
/// # Errors
/// If their file cannot be read.
pub fn stored_gaps(files: &dyn Files, directory: &Path) -> Result<Gaps, LogError> {
    crate::versions::check(files, directory)
        .map_err(|(path, newer)| LogError::malformed(&path, newer.to_string()))?;
    let mut gaps = StoredOffsets::load(files, directory)?.gaps;
    gaps.deleted_markers = deleted_markers::load(files, directory)?;
    Ok(gaps)
}

/// How often a partition is read while passes or cleanings change its files.
const MAX_ATTEMPTS: usize = 4;

/// Reads the segments again if they look damaged or are gone and the directory has changed meanwhile.
fn inspect_settled(
    files: &dyn Files,
    directory: &Path,
    depth: Depth,
    report: &dyn Fn((usize, usize)),
) -> Result<(Entries, Vec<SegmentReport>), LogError> {
    let mut entries = Entries::read(files, directory)?;
    let mut segments = inspect_segments(files, directory, &entries, depth, report);
    for _ in 1..MAX_ATTEMPTS {
        let is_doubtful = match &segments {
            Ok(segments) => {
                !overlaps(segments).is_empty() || segments.iter().any(|one| !one.problems.is_empty())
            }
            Err(error) => error.is_not_found(),
        };
        if !is_doubtful {
            break;
        }
        let now = Entries::read(files, directory)?;
        if now == entries {
            break;
        }
        entries = now;
        segments = inspect_segments(files, directory, &entries, depth, report);
    }
    Ok((entries, segments?))
}

fn inspect_segments(
    files: &dyn Files,
    directory: &Path,
    entries: &Entries,
    depth: Depth,
    report: &dyn Fn((usize, usize)),
) -> Result<Vec<SegmentReport>, LogError> {
    let swapped = entries.swaps.iter().filter(|swap| swap.file == SegmentFile::Log);
    let swapped: BTreeSet<i64> = swapped.map(|swap| swap.offset).collect();
    let bases: BTreeSet<i64> = entries.bases.iter().chain(&swapped).copied().collect();
    let mut segments = Vec::with_capacity(bases.len());
    let mut replaced_until = 0;
    for (number, base_offset) in (1..).zip(bases.iter().copied()) {
        report((number, bases.len()));
        if base_offset < replaced_until {
            continue;
        }
        let active = bases.last() == Some(&base_offset);
        let mut found =
            segment::inspect_swapped(files, directory, base_offset, active, depth, &entries.swaps)?;
        if swapped.contains(&base_offset) {
            // As at a start, the old segment counts rather than an empty or damaged replacement.
            if (found.size_bytes == 0 || !found.problems.is_empty()) && entries.bases.contains(&base_offset) {
                found = segment::inspect(files, directory, base_offset, active, depth)?;
            } else {
                replaced_until = found.next_offset;
            }
        }
        segments.push(found);
    }
    Ok(segments)
}

/// A problem for each segment that ends after the next one begins.
fn overlaps(segments: &[SegmentReport]) -> Vec<String> {
    let mut problems = Vec::new();
    for pair in segments.windows(2) {
        if let [one, next] = pair
            && one.next_offset > next.base_offset
        {
            problems.push(format!(
                "segment {} reaches to offset {}, into segment {}",
                one.base_offset, one.next_offset, next.base_offset
            ));
        }
    }
    problems
}

/// The directory's entries, sorted out.
#[derive(PartialEq)]
struct Entries {
    bases: Vec<i64>,
    /// The `.swap` files that the next start puts in place.
    swaps: Vec<SegmentFileName>,
    leftovers: Vec<String>,
    foreign: Vec<String>,
}

impl Entries {
    fn read(files: &dyn Files, directory: &Path) -> Result<Self, LogError> {
        let listed = files.list(directory).at("list", directory)?;
        let (mut bases, mut side_files, mut leftovers, mut foreign) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        let in_state = |state| {
            let regular = listed.iter().filter(|entry| entry.kind == FileKind::File);
            let names = regular.filter_map(|entry| SegmentFileName::parse(&entry.name));
            names.filter(move |name| name.state == state)
        };
        let void_from = in_state(FileState::Cleaned).map(|name| name.offset).min();
        let swaps = in_state(FileState::Swap).filter(|swap| void_from.is_none_or(|from| swap.offset < from));
        let swaps = swaps.collect();
        for entry in listed {
            let parsed = SegmentFileName::parse(&entry.name).filter(|_| entry.kind == FileKind::File);
            match parsed {
                Some(name) if name.state != FileState::Live => leftovers.push(entry.name),
                Some(name) if name.file == SegmentFile::Log => bases.push(name.offset),
                // A snapshot may also be at the log end.
                Some(name) if name.file == SegmentFile::Snapshot => {}
                Some(name) => side_files.push((name.offset, entry.name)),
                None if [
                    names::LEADER_EPOCH_CHECKPOINT,
                    names::PARTITION_METADATA,
                    damage::DAMAGED_RANGES,
                    RESERVED_OFFSETS,
                    FLUSHED_OFFSET,
                    deleted_markers::DELETED_MARKERS,
                ]
                .contains(&entry.name.as_str()) => {}
                None if entry.name.ends_with(crate::fs::files::TEMPORARY) => leftovers.push(entry.name),
                None => foreign.push(entry.name),
            }
        }
        bases.sort_unstable();
        let orphans = side_files
            .into_iter()
            .filter(|(offset, _)| bases.binary_search(offset).is_err());
        leftovers.extend(orphans.map(|(_, name)| name));
        Ok(Self {
            bases,
            swaps,
            leftovers,
            foreign,
        })
    }
}
