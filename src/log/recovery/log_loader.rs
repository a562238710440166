//! Opening a partition's log, as Kafka's `LogLoader`.
//!
//! After a clean stop only the last few batches of the active segment are read (from its last index entry on,
//! to find its end): the cost is to read each segment's size and the last entry of its time index. After
//! a crash everything from the segment that holds the recovery point is read, checked and indexed again; what
//! is below was fsynced and is trusted. What is above is also written again, because its fsync may have failed.
//!
//! What is bad, and where, decides what happens:
//! * at the end of the active segment (torn write, zeros, bad checksum): cut off, as in Kafka. Nothing intact
//!   follows;
//! * in the active segment above the recovery point, with good batches after it: cut off there, as in Kafka:
//!   what was never fsynced may have reached the disk in any order;
//! * in a closed segment above the recovery point, of a log that had acknowledged records without a flush: a
//!   power loss took the rest of that segment. Its offsets become a gap, and later segments are kept. While the
//!   page cache is the same, only a file that ends early counts as that;
//! * anywhere else: these bytes were whole once, so this is damage. They stay, the range is reported, later
//!   batches and segments are kept. Kafka cuts here and drops every later segment.
//!
//! A closed segment above the recovery point is also bad if it ends on the border of a batch before the next one
//! begins, unless compaction has left it so.
//!
//! Segments of old brokers may hold offsets that are more than 31 bits above their base (KAFKA-6264), which
//! no index entry can express. Kafka splits them; here they are read from end to end at every start and
//! served as they are.
use tidemark_core::failpoints::fail_point;
use tidemark_core::newtypes::{Millis, Offset};
use tidemark_core::retention::{Gaps, SegmentProfile};

use crate::arrival_rate::ArrivalRate;
use crate::deleted_markers;
use crate::error::LogError;
use crate::flush::flush_state::FlushState;
use crate::fs::files;
use crate::fs::names::{LEADER_EPOCH_CHECKPOINT, SegmentFile};
use crate::fs::partition_directory::PartitionDirectory;
use crate::leader_epochs::LeaderEpochs;
use crate::log_state::LogState;
use crate::log_writer::LogWriter;
use crate::open_log::OpenLog;
use crate::phase::Phase;
use crate::producer::producer_loader::ProducerLoader;
use crate::recovery::leftovers;
use crate::recovery::load_report::LoadReport;
use crate::recovery::recovery_progress::RecoveryProgress;
use crate::recovery::segment_loader::SegmentLoader;
use crate::reservation::{Reservation, StoredOffsets, Unflushed};
use crate::segment::active_segment::{ActiveSegment, SegmentLimits};
use crate::segment::damage::{Damage, DamagedRange};
use crate::segment::log_segments::{LogPosition, LogSegments};
use crate::segment::txn_indexes::TxnIndexes;

/// How many damaged ranges of a partition a start names in the log.
const MOST_REPORTED: usize = 20;

/// The state of a log that was loaded.
#[derive(Debug)]
pub(crate) struct LoadedLog {
    pub directory: PartitionDirectory,
    pub state: LogState,
    pub writer: LogWriter,
    pub report: LoadReport,
    /// The latest leader epoch in the checkpoint, also if none of its records is left.
    pub stored_epoch: Option<i32>,
}

/// Loads one partition.
#[derive(Debug)]
pub(crate) struct LogLoader<'a> {
    open: &'a OpenLog,
    progress: &'a RecoveryProgress,
    loader: SegmentLoader<'a>,
    stored: StoredOffsets,
}

impl<'a> LogLoader<'a> {
    /// Finishes what the last stop left half-done in the directory.
    pub fn new(open: &'a OpenLog, progress: &'a RecoveryProgress) -> Result<Self, LogError> {
        let live = leftovers::tidy(open.files.as_ref(), &open.directory)?;
        let directory = PartitionDirectory::new(open);
        let stored = StoredOffsets::load(open.files.as_ref(), &open.directory)?;
        Ok(Self {
            open,
            progress,
            loader: SegmentLoader::new(open, directory, live, &stored),
            stored,
        })
    }

    /// Loads segments, leader epochs and producers, and repairs what a crash left.
    pub fn load(mut self) -> Result<LoadedLog, LogError> {
        let open = self.open;
        self.load_epochs()?;
        let stored_epoch = self.loader.epochs.latest_epoch();
        let mut segments = self.load_segments()?;
        if self.remove_emptied(&segments.profile)? {
            self.loader.recovered.clear();
            segments = self.load_segments()?;
        }
        segments.damage = self.merge_damage(&segments.profile);
        let log_start = open.log_start.max(segments.first_base());
        self.check_end(segments.log_end.max(log_start));
        if segments.log_end < log_start {
            // The log start is durable and the records are lost: nothing below it may come back.
            self.loader.report.emptied = Some((log_start, segments.log_end));
            segments = self.empty(log_start, segments.log_end)?;
        }
        let log_end = segments.log_end;
        segments.profile.gaps = self.gaps(log_end);
        segments.profile.gaps.deleted_markers = deleted_markers::load(open.files.as_ref(), &open.directory)?;
        let SegmentLoader {
            directory,
            live,
            mut epochs,
            recovered,
            lost,
            mut report,
            has_unflushed,
            write_failure,
            ..
        } = self.loader;
        if !open.clean && open.recovery_point < segments.first_base() {
            // The recovery point is about to pass segments whose deletion a power loss could still undo.
            directory.sync()?;
        }
        epochs.truncate_from_end(log_end);
        epochs.truncate_from_start(log_start);
        let producers = ProducerLoader {
            open,
            directory: &directory,
            live: &live,
            segments: &segments.profile,
            start_base: segments
                .view(log_start, log_start)
                .map_or(log_start, |segment| segment.base_offset),
            log_end,
            recovered_from: recovered.first().copied(),
        };
        let (producers, txn_indexes) = producers.load()?;
        segments.txn_indexes = txn_indexes;
        report.damage = segments.damage.ranges().to_vec();
        report_damage(open, &report.damage);
        let durable = if open.clean {
            log_end
        } else {
            open.recovery_point.min(log_end)
        };
        let first_unflushed = segments
            .profile
            .position_of(durable)
            .and_then(|index| segments.profile.get(index));
        let unflushed_indexes = first_unflushed.map_or(0, |segment| segment.base_offset);
        let mut unstored_epochs = epochs
            .entries()
            .iter()
            .filter(|entry| Some(entry.epoch) > stored_epoch);
        let unstored_epoch_from = unstored_epochs
            .next()
            .map(|entry| entry.start_offset.max(durable));
        let position = (!has_unflushed && durable == log_end).then_some(LogPosition {
            base_offset: segments.active.base_offset,
            bytes: segments.active.size,
        });
        let is_emptied_unseen = log_start == log_end && segments.profile.gaps.deleted_markers.end < log_start;
        let state = LogState {
            segments,
            epochs,
            log_start,
            persisted_log_start: open.log_start,
            high_watermark: log_end,
            ends_with_data: false,
            empty_tail: 0..0,
            former_tails: Vec::new(),
            emptied_unseen_at: is_emptied_unseen.then_some(log_start),
            first_unstable: producers.first_unstable_offset(),
            flushed: FlushState {
                recovery_point: durable.max(log_start),
                synced: durable,
                position,
                unstored_epoch_from,
                unflushed_indexes,
                rolls_at: None,
                directory_dirty: !open.clean,
                last_flush_ms: open.clock.wall_ms(),
            },
            durability: open.durability,
            phase: write_failure.map_or(Phase::Open, |error| Phase::Poisoned(error.to_string())),
            arrival_rate: ArrivalRate::default(),
        };
        Ok(LoadedLog {
            directory,
            state,
            writer: LogWriter {
                producers,
                reservation: Reservation::new(self.stored, lost),
            },
            report,
            stored_epoch,
        })
    }

    /// Removes the segments that a loss has left empty, and returns whether there were any. One at the end would keep
    /// readers from reaching the log end, and any other would hold up retention by the time of its file.
    fn remove_emptied(&mut self, profile: &SegmentProfile) -> Result<bool, LogError> {
        let loader = &mut self.loader;
        let (mut is_last, mut has_removed) = (true, false);
        for index in (0..profile.len()).rev() {
            let Some(segment) = profile.get(index) else {
                continue;
            };
            let base_offset = segment.base_offset;
            let is_lost = |offset: i64| loader.lost.skip(offset) > offset;
            let goes = match is_last {
                true => index > 0 && is_lost(base_offset - 1),
                false => is_lost(base_offset),
            };
            if goes && segment.size_bytes == 0 {
                loader.directory.remove_segment(base_offset)?;
                loader.live.forget(SegmentFile::Log, base_offset);
                has_removed = true;
            } else {
                is_last = false;
            }
        }
        Ok(has_removed)
    }

    /// The gaps of the log. All that may have been handed out beyond `log_end` is one.
    fn gaps(&self, log_end: i64) -> Gaps {
        let known = self.stored.gaps.ranges().iter().chain(self.loader.lost.ranges());
        let mut gaps: Gaps = known.cloned().collect();
        if let Unflushed::MayBeLost { end } = self.loader.unflushed {
            gaps.add(log_end..end);
        }
        let skipped_to = gaps.ranges().last().map_or(log_end, |gap| gap.end);
        gaps.add(log_end..skipped_to);
        gaps
    }

    /// Reports a log that ends before what was flushed.
    fn check_end(&mut self, intact_end: i64) {
        let open = self.open;
        if intact_end < open.recovery_point {
            let (from, to) = (intact_end, open.recovery_point);
            tracing::error!(
                topic = open.topic,
                partition = open.partition,
                from,
                to,
                "flushed records are missing from the end of the log"
            );
            self.loader.report.lost_end = Some((from, to));
        }
    }

    /// If the checkpoint cannot be read, the epochs come from the batches, as far as these are read.
    fn load_epochs(&mut self) -> Result<(), LogError> {
        let path = self.open.directory.join(LEADER_EPOCH_CHECKPOINT);
        match LeaderEpochs::load(self.open.files.as_ref(), &path) {
            Ok(epochs) => self.loader.epochs = epochs,
            Err(LogError::Malformed { path, what }) => {
                tracing::warn!(path = %path.display(), %what, "cannot read the leader epoch checkpoint; the epochs are read from the batches");
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn load_segments(&mut self) -> Result<LogSegments, LogError> {
        let bases = self.loader.live.numbers(SegmentFile::Log);
        let Some((last, closed)) = bases.split_last() else {
            return self.begin(self.open.log_start.max(0));
        };
        // The segment that holds the recovery point, and all later ones.
        let trusted = match self.open.clean {
            true => bases.len(),
            false => bases
                .partition_point(|base| *base <= self.open.recovery_point)
                .saturating_sub(1),
        };
        let size = |base_offset: &i64| {
            let path = self.loader.directory.segment_path(*base_offset, SegmentFile::Log);
            self.open.files.metadata(&path).map_or(0, |found| found.len)
        };
        let sizes: Vec<u64> = bases.iter().skip(trusted).map(size).collect();
        self.progress.expect(&sizes);
        let read_again = |index: usize| {
            if let Some(size) = index.checked_sub(trusted).and_then(|index| sizes.get(index)) {
                self.progress.read(*size);
                fail_point("log::segment-read-again");
            }
        };
        let mut profile = SegmentProfile::new();
        for (index, (base_offset, next_base)) in closed.iter().zip(bases.iter().skip(1)).enumerate() {
            profile.push(
                self.loader
                    .load_closed(*base_offset, *next_base, index >= trusted)?,
            );
            read_again(index);
        }
        let (active, log_end) = self.loader.load_active(*last, closed.len() >= trusted)?;
        read_again(closed.len());
        profile.push(active.facts());
        Ok(segments(profile, active, log_end))
    }

    /// The damage found now, and what is remembered of the segments that were not read; remembers both.
    fn merge_damage(&self, profile: &SegmentProfile) -> Damage {
        let files = self.open.files.as_ref();
        let known = Damage::load(files, &self.open.directory);
        let mut damage = known.clone();
        damage.keep_within(profile);
        for base_offset in &self.loader.recovered {
            damage.forget_segment(*base_offset);
        }
        for range in &self.loader.damage {
            damage.add(*range);
        }
        if damage != known {
            damage.store(files, &self.open.directory);
        }
        damage
    }

    /// Creates the first, empty segment.
    fn begin(&self, base_offset: i64) -> Result<LogSegments, LogError> {
        let settings = &self.open.settings;
        self.loader.directory.create_segment(base_offset, settings)?;
        let now_ms = self.open.clock.wall_ms();
        let mut active =
            ActiveSegment::new(Offset(base_offset), Millis(now_ms), SegmentLimits::new(settings));
        active.trim_needed = settings.preallocate;
        let profile = [active.facts()].into_iter().collect();
        Ok(segments(profile, active, base_offset))
    }

    /// Removes every segment and begins at `log_start`.
    fn empty(&mut self, log_start: i64, log_end: i64) -> Result<LogSegments, LogError> {
        let (topic, partition) = (&self.open.topic, self.open.partition);
        tracing::warn!(
            topic,
            partition,
            log_start,
            log_end,
            "the log ends below its start; its segments are removed"
        );
        let loader = &mut self.loader;
        for file in SegmentFile::ALL {
            for offset in loader.live.numbers(file) {
                let path = loader.directory.segment_path(offset, file);
                files::unlink_if_present(self.open.files.as_ref(), &path)?;
                loader.live.forget(file, offset);
            }
        }
        loader.epochs = LeaderEpochs::default();
        loader.recovered.clear();
        self.begin(log_start)
    }
}

fn segments(profile: SegmentProfile, active: ActiveSegment, log_end: i64) -> LogSegments {
    LogSegments {
        profile,
        active,
        log_end,
        damage: Damage::default(),
        txn_indexes: TxnIndexes::default(),
        cut_lengths: Vec::new(),
    }
}

fn report_damage(open: &OpenLog, damage: &[DamagedRange]) {
    for range in damage.iter().take(MOST_REPORTED) {
        range.report(&open.topic, open.partition);
    }
    if damage.len() > MOST_REPORTED {
        let (topic, partition) = (&open.topic, open.partition);
        tracing::error!(
            topic,
            partition,
            ranges = damage.len(),
            "too many damaged ranges to list them all"
        );
    }
}
