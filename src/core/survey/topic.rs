//! One surveyed topic, and what follows from its partitions and readers.
use serde::{Deserialize, Serialize};

use super::{
    Backlog, DeclaredSpec, Diagnosis, DiskSettings, GoesEarly, ManagedBy, NoSafeValue, PartitionSurvey,
    ReaderSurvey, RetentionAdvice, RetentionLimits, TrimAdvice, UnknownCause,
};
use crate::contract::Verdict;
use crate::min_age::MinAgeCut;
use crate::reason::Reason;
use crate::retention::is_for_ever;
use crate::state_topics::{looks_like_state, restores_table};
use crate::units::DAY_MS;

/// A topic that keeps its records for this long may do so on purpose, ms.
const MONTHS_MS: i64 = 60 * DAY_MS;

/// One topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TopicSurvey {
    pub name: String,
    /// Whether it is Kafka's own, such as `__consumer_offsets`.
    pub internal: bool,
    /// The most replicas that a partition has.
    pub replicas: usize,
    /// Sorted by number; none where the topic cannot be described.
    pub partitions: Vec<PartitionSurvey>,
    /// The tightest limits of any replica; `None` where they cannot be read.
    pub limits: Option<RetentionLimits>,
    /// Whether `cleanup.policy` contains `compact`.
    pub compacted: bool,
    /// Ignored ones too.
    pub readers: Vec<ReaderSurvey>,
    /// The lowest `retention.ms` that the guard accepts now and for the next minutes, rounded up, ms.
    pub lowest_safe_ms: Result<i64, NoSafeValue>,
    /// The bytes that this value frees at least on all replicas.
    pub saving_bytes: Option<i64>,
    /// A lower `retention.ms` that leaves its readers time for an outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<RetentionAdvice>,
    /// `spec.trim.olderThan`, ms, where the source knows the Topic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim_older_than_ms: Option<i64>,
    /// A trim that it could have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim_advice: Option<TrimAdvice>,
    /// The resource that manages it, where the source knows of one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub managed_by: Option<ManagedBy>,
    /// What that resource declares, in a survey with advice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub declared_spec: Option<DeclaredSpec>,
    /// Its `minAge`, ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_age_ms: Option<i64>,
    /// `offsets.retention.minutes` in ms, where it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offsets_retention_ms: Option<i64>,
    /// Whether a group that returns goes on at its expired offsets, as on the engine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub resumes_expired_offsets: bool,
    /// Whether the brokers say that an application restores a table from it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_table_source: bool,
    /// When the `deletionDelay` of its deleted Topic ends, ms, where the source knows of one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_due_ms: Option<i64>,
    /// Its other settings that decide what is on disk, in a survey with advice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskSettings>,
    /// Why its oldest bytes are still there, in a survey with advice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnosis: Option<Diagnosis>,
}

impl TopicSurvey {
    /// A topic of which only the name is known.
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            internal: false,
            replicas: 1,
            partitions: Vec::new(),
            limits: None,
            compacted: false,
            readers: Vec::new(),
            lowest_safe_ms: Err(NoSafeValue::Unknown("it was not computed".to_owned())),
            saving_bytes: None,
            advice: None,
            trim_older_than_ms: None,
            trim_advice: None,
            managed_by: None,
            declared_spec: None,
            min_age_ms: None,
            offsets_retention_ms: None,
            resumes_expired_offsets: false,
            is_table_source: false,
            deletion_due_ms: None,
            disk: None,
            diagnosis: None,
        }
    }

    /// The partition of this number.
    pub fn partition(&self, number: i32) -> Option<&PartitionSurvey> {
        let index = self.partitions.binary_search_by_key(&number, |one| one.partition);
        self.partitions.get(index.ok()?)
    }

    /// The number of its partitions and of the positions of its readers.
    pub fn entries(&self) -> usize {
        let positions = self.readers.iter().map(|reader| reader.positions.len());
        self.partitions.len() + positions.sum::<usize>()
    }

    /// Bytes of all replicas; `None` unless each was reported.
    pub fn size_bytes(&self) -> Option<i64> {
        self.partitions.first()?;
        let mut sizes = self.partitions.iter().map(|partition| partition.total_bytes);
        sizes.try_fold(0_i64, |sum, bytes| Some(sum.saturating_add(bytes?)))
    }

    /// The readers that are not ignored.
    pub fn counted(&self) -> impl Iterator<Item = &ReaderSurvey> {
        self.readers.iter().filter(|reader| reader.ignored.is_none())
    }

    /// Whether it has a lasting reader.
    pub fn has_known_reader(&self) -> bool {
        self.counted().any(ReaderSurvey::is_lasting)
    }

    /// How the limits in force cut into its `minAge` at `now_ms`, as far as sizes and ages are known.
    pub fn min_age_cut(&self, now_ms: i64) -> Option<MinAgeCut> {
        let (min_age_ms, limits) = self.min_age_ms.zip(self.limits)?;
        self.partitions.iter().find_map(|one| {
            let age_ms = one.oldest_ms.map(|oldest_ms| now_ms.saturating_sub(oldest_ms));
            limits.min_age_cut(min_age_ms, one.size_bytes, age_ms)
        })
    }

    /// The [slowest](Backlog::slowest) of its counted readers.
    pub fn slowest(&self) -> Option<&ReaderSurvey> {
        let readers = self
            .counted()
            .map(|reader| (reader.backlog(), &*reader.name, reader));
        Backlog::slowest(readers)
    }

    pub(super) fn limits_on(&self, partition: &PartitionSurvey) -> Option<RetentionLimits> {
        partition.limits.or(self.limits)
    }

    pub(super) fn has_partition_limits(&self) -> bool {
        self.partitions.iter().any(|one| one.limits.is_some())
    }

    /// Its own limits, and those of the partitions that have others.
    pub(super) fn all_limits(&self) -> impl Iterator<Item = RetentionLimits> {
        self.limits
            .into_iter()
            .chain(self.partitions.iter().filter_map(|one| one.limits))
    }

    /// The first figure that is unknown, with its partition and its cause.
    pub fn first_unknown(&self) -> Option<String> {
        if let Err(NoSafeValue::Unknown(why)) = &self.lowest_safe_ms {
            return Some(why.clone());
        }
        let of_logs = self.partitions.iter().find_map(|one| {
            let cause = UnknownCause::Offsets(one.offsets.clone().err()?);
            Some(format!("partition {}: {cause}", one.partition))
        });
        of_logs.or_else(|| {
            self.counted().find_map(|reader| {
                let mut positions = reader.positions.iter();
                let (partition, cause) =
                    positions.find_map(|one| Some((one.partition, one.unknown.first()?)))?;
                Some(format!(
                    "{}, partition {partition}: {cause}",
                    reader.kind.named(&reader.name)
                ))
            })
        })
    }

    /// An estimate of the bytes on all replicas that `reader` has not read.
    pub fn unread_bytes(&self, reader: &ReaderSurvey) -> i64 {
        let of_partitions = reader.positions.iter().filter_map(|position| {
            let partition = self.partition(position.partition)?;
            partition.share_of(partition.total_bytes?, position.unread)
        });
        of_partitions.fold(0, i64::saturating_add)
    }

    /// Why its records may be needed after every known reader has read them, if so. No lowering, trim or deletion
    /// is advised for such a topic.
    pub fn looks_like_state(&self) -> Option<&'static str> {
        let for_ever = self
            .all_limits()
            .map(|limits| limits.age_ms)
            .find(|ms| is_for_ever(*ms));
        let mut names = self
            .readers
            .iter()
            .flat_map(|reader| reader.clients.iter().chain([&reader.name]));
        let is_restored = self.is_table_source || names.any(|name| restores_table(name));
        looks_like_state(&self.name, self.compacted, for_ever)
            .or(is_restored.then_some("an application restores a table from it"))
    }

    /// Takes back its advice if this verdict on a pending change waits for a reader: its groups may not be lasting readers.
    pub fn heed(&mut self, pending: &Verdict) {
        if pending.reason == Reason::NoReadersKnown {
            (self.advice, self.trim_advice) = (None, None);
        }
    }

    /// The first partition that has records and no lasting reader.
    pub(super) fn partition_without_reader(&self) -> Option<i32> {
        let is_read = |partition: &i32| {
            self.counted().filter(|reader| reader.is_lasting()).any(|reader| {
                reader
                    .positions
                    .binary_search_by_key(partition, |one| one.partition)
                    .is_ok()
            })
        };
        let filled = self
            .partitions
            .iter()
            .filter(|one| one.offsets.is_ok() && !one.is_empty());
        filled
            .map(|one| one.partition)
            .find(|partition| !is_read(partition))
    }

    /// Its lowest safe `retention.ms`, where that is below the one in force.
    pub fn lowering_ms(&self) -> Option<i64> {
        let lowest_ms = *self.lowest_safe_ms.as_ref().ok()?;
        self.limits?
            .age_ms
            .is_none_or(|limit_ms| lowest_ms < limit_ms)
            .then_some(lowest_ms)
    }

    /// The offset below which every counted reader has read a partition; `None` where it has no reader, or the
    /// position of one is unknown.
    pub fn read_to(&self, partition: &PartitionSurvey) -> Option<i64> {
        let positions = self.counted().filter_map(|reader| {
            let position = reader.position_on(partition)?;
            Some(
                position
                    .first_unread()
                    .filter(|_| !position.unknown.iter().any(UnknownCause::doubts_position)),
            )
        });
        // `None` is the least.
        positions.min().flatten()
    }

    /// The counted reader with most to read of a partition, if its next record is older than `age_ms`.
    pub(super) fn reader_behind(&self, partition: &PartitionSurvey, age_ms: i64) -> Option<&ReaderSurvey> {
        let behind = self.counted().filter_map(|reader| {
            let position = reader.position_on(partition)?;
            let is_behind = position.behind_ms > Some(age_ms) || position.kept_bytes > Some(0);
            (position.unread > 0 && is_behind).then_some((position.unread, reader))
        });
        let (_, reader) = behind.max_by_key(|(unread, _)| *unread)?;
        Some(reader)
    }

    /// The offset up to which trim may delete: every counted reader has read that far, one of them is a lasting reader,
    /// and no transaction before it is open.
    pub(super) fn trimmable_to(&self, partition: &PartitionSurvey) -> Option<i64> {
        let mut lasting = self.counted().filter(|reader| reader.is_lasting());
        let is_read = lasting.any(|reader| reader.position_on(partition).is_some());
        let open = partition
            .details
            .as_ref()
            .and_then(|details| details.open_transaction);
        let read_to = self.read_to(partition).filter(|_| is_read)?;
        Some(read_to.min(open.unwrap_or(i64::MAX)))
    }

    /// The offset up to which a trim with this `olderThan` deletes, at the present positions of the readers.
    pub(super) fn trim_end(&self, partition: &PartitionSurvey, older_than_ms: i64) -> Option<i64> {
        Some(
            self.trimmable_to(partition)?
                .min(partition.first_younger(older_than_ms)?),
        )
    }

    /// The age from which on its declared trim deletes, unless its resource is paused, ms.
    pub(super) fn running_trim_ms(&self) -> Option<i64> {
        let is_paused = self.managed_by.as_ref().is_some_and(|resource| resource.paused);
        let older_than_ms = self.trim_older_than_ms.filter(|_| !is_paused)?;
        Some(older_than_ms.max(self.min_age_ms.unwrap_or(0)))
    }

    /// Whether its readers have reached an open transaction that keeps most of a partition from trim.
    pub(super) fn waits_for_transaction(&self, partition: &PartitionSurvey) -> bool {
        let first = partition
            .details
            .as_ref()
            .and_then(|details| details.open_transaction);
        first
            .zip(partition.offsets.as_ref().ok())
            .is_some_and(|(first, offsets)| {
                self.read_to(partition) >= Some(first)
                    && first <= offsets.log_start.midpoint(offsets.high_watermark)
            })
    }

    /// Why its records go sooner than `retention.ms` says, if they do.
    pub fn goes_early(&self, now_ms: i64) -> Option<GoesEarly> {
        /// The year 2001, in seconds.
        const FIRST_SECOND: i64 = 1_000_000_000;
        let limits_of = |one: &PartitionSurvey| self.limits_on(one).unwrap_or_default();
        let seconds = FIRST_SECOND..now_ms.saturating_add(365 * DAY_MS) / 1_000;
        let has_seconds = |one: &PartitionSurvey| {
            let stamp = one.newest_ms.or(one.oldest_ms);
            stamp
                .zip(limits_of(one).age_ms)
                .is_some_and(|(ms, limit_ms)| seconds.contains(&ms) && now_ms.saturating_sub(ms) > limit_ms)
        };
        let is_cut_by_size = |one: &PartitionSurvey| {
            let limits = limits_of(one);
            let is_full = limits.size_bytes.is_some() && one.size_bytes >= limits.size_bytes;
            let has_lost = one.offsets.as_ref().is_ok_and(|offsets| offsets.log_start > 0);
            is_full
                && has_lost
                && limits
                    .age_ms
                    .is_some_and(|limit_ms| one.oldest_ms > Some(now_ms.saturating_sub(limit_ms)))
        };
        if self.partitions.iter().any(has_seconds) {
            return Some(GoesEarly::TimestampsInSeconds);
        }
        let is_cut = self.partitions.iter().any(is_cut_by_size);
        is_cut.then_some(GoesEarly::RetentionBytes)
    }

    /// Whether it keeps records for months or for ever, so that its step comes after those of other topics.
    pub fn is_kept_long(&self) -> bool {
        let is_long = |age_ms: Option<i64>| age_ms.is_none_or(|ms| ms >= MONTHS_MS);
        !self.compacted && self.all_limits().any(|limits| is_long(limits.age_ms))
    }

    /// The most bytes that its size limit lets it take: a segment more than the limit, on each replica of each partition.
    pub fn size_ceiling_bytes(&self) -> Option<i64> {
        let settings = self.disk.as_ref().filter(|settings| settings.remote.is_none())?;
        let each = self
            .limits
            .filter(|_| !self.has_partition_limits())?
            .size_bytes?
            .saturating_add(settings.segment_bytes);
        let logs = i64::try_from(self.partitions.len() * self.replicas).ok()?;
        Some(each.saturating_mul(logs))
    }

    pub(super) fn largest_replicas_bytes(&self) -> i64 {
        let sizes = self.partitions.iter().filter_map(|one| one.size_bytes);
        sizes.fold(0, i64::saturating_add)
    }
}
