//! What a change does to the stopped readers of a partition within their longer safety margin.
use std::collections::BTreeSet;
use std::sync::Arc;

use super::activity::{Activities, Activity};
use super::projected_partition::{CheckPeriod, PartitionView, ProjectedPartition, Proposed};
use super::readers::{CountedReader, Reader};
use super::rules::is_lower;
use crate::contract::{OnLoss, ReaderKind, ReadersPolicy};

/// A counted reader that has, or may have, stopped before unread offsets of a partition.
#[derive(Debug, Clone, Copy)]
pub struct IdleReader<'a> {
    pub reader: &'a Reader,
    pub activity: Activity,
    /// Its first unread offset.
    pub next: i64,
}

impl Activities {
    /// The readers among `counted` that have not reached the end of a partition with these offsets, and are not known
    /// to run there. The slowest is first.
    pub fn idle_on<'a>(
        &self,
        counted: &'a [CountedReader],
        partition: i32,
        log: std::ops::Range<i64>,
    ) -> Vec<IdleReader<'a>> {
        let behind = counted.iter().filter_map(|counted| {
            Some(IdleReader {
                next: counted.first_unread(partition, log.clone())?,
                activity: self.of(counted)(partition),
                reader: &counted.reader,
            })
        });
        let mut idle = Vec::from_iter(behind.filter(|one| one.activity != Activity::Running));
        idle.sort_by_key(|one| one.next);
        idle
    }
}

/// The stopped readers of one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoppedReaders {
    names: BTreeSet<(ReaderKind, Arc<str>)>,
    /// The first offset that the slowest of them has not read.
    pub slowest: i64,
    /// How long that reader would have left, ms, and the setting that ends that time.
    pub time_left: Option<(i64, &'static str)>,
    /// The effect of the change within their safety margin.
    pub projection: ProjectedPartition,
}

impl StoppedReaders {
    /// `None` without any reader.
    pub fn new(
        stopped: &[IdleReader<'_>],
        projection: ProjectedPartition,
        time_left: Option<(i64, &'static str)>,
    ) -> Option<Box<Self>> {
        let names = stopped
            .iter()
            .map(|one| (one.reader.kind, Arc::clone(&one.reader.name)));
        Some(Box::new(Self {
            slowest: stopped.iter().map(|one| one.next).min()?,
            names: names.collect(),
            time_left,
            projection,
        }))
    }

    pub(super) fn contains(&self, reader: &Reader) -> bool {
        self.names.contains(&(reader.kind, Arc::clone(&reader.name)))
    }
}

impl CheckPeriod {
    /// The period for which a change has to spare the stopped readers, if it is longer than this one. Under `onLoss:
    /// Allow` there is none, because records that are deleted only a day later would be counted as lost at once.
    pub fn for_stopped(self, policy: &ReadersPolicy) -> Option<Self> {
        let headroom_ms = policy.stopped_margin_ms(self.headroom_ms)?;
        (policy.on_loss != OnLoss::Allow).then_some(Self { headroom_ms, ..self })
    }
}

impl PartitionView<'_> {
    /// The partition as it is projected for stopped readers. A day of arrivals counts only against a size limit that
    /// the change lowers, because it would otherwise excuse what the age limit deletes.
    #[must_use]
    pub fn for_stopped(&self) -> Self {
        let lowers_size = matches!(self.proposed, Proposed::Rules(rules)
            if is_lower(rules.size_limit_bytes(), self.in_force.size_limit_bytes()));
        Self {
            bytes_per_second: if lowers_size { self.bytes_per_second } else { 0 },
            ..*self
        }
    }

    /// How long a reader at `position` has under the proposed settings, ms, and the setting that ends that time.
    pub fn time_left(&self, position: i64, now_ms: i64) -> Option<(i64, &'static str)> {
        let Proposed::Rules(rules) = self.proposed else {
            return None;
        };
        self.at(now_ms)
            .headroom(&rules, position)
            .time_left(self.bytes_per_second)
    }
}
