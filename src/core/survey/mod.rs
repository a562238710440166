//! The topics of an engine or a Kafka cluster at one moment: sizes, limits, readers, and what follows from
//! them. The backends fill these types; everything here is pure.
//!
//! A figure that could not be read is absent, and has its cause beside it. No zero stands in for it.
mod advice;
mod diagnosis;
mod disk_findings;
mod disks;
mod findings;
mod full_volume;
mod losses;
mod query;
mod readers;
mod safe_value;
mod segments;
mod trim_advice;

pub use advice::{DEFAULT_OUTAGE_MS, RetentionAdvice, restores_table};
pub(crate) use advice::{TABLE_WARNING, looks_like_state};
pub use diagnosis::{
    Diagnosis, DiagnosisTerms, DiskSettings, FUTURE_FROM_MS, FreeingStep, GoesEarly, KeptBy,
    MIN_DIAGNOSED_BYTES, RemoteStorage,
};
pub use disks::{DirectorySurvey, SharedStep, TopicOnDisk};
pub use findings::{FindingKind, TopicFinding};
pub use losses::{Deletions, LossTracker, ReaderLoss, after_a_loss};
pub use query::{SurveyPage, SurveyQuery};
pub use readers::{Backlog, PositionSurvey, ReaderSurvey, UnknownCause, Urgency};
pub use safe_value::NoSafeValue;
pub use segments::{LogDetails, SegmentEnd, Segments, UnseenSegments};
use serde::{Deserialize, Serialize};
pub use trim_advice::TrimAdvice;

use crate::min_age::MinAgeCut;
use crate::telemetry::text;

/// The limits by which records of a topic are deleted; `None` where there is none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RetentionLimits {
    /// `retention.ms`.
    pub age_ms: Option<i64>,
    /// `retention.bytes`, of each partition.
    pub size_bytes: Option<i64>,
}

impl RetentionLimits {
    /// The limits that these values of `cleanup.policy`, `retention.ms` and `retention.bytes` make.
    pub fn from_settings(policy: &str, retention_ms: i64, retention_bytes: i64) -> Self {
        let limit = |value: i64| (policy.contains("delete") && value >= 0).then_some(value);
        Self {
            age_ms: limit(retention_ms),
            size_bytes: limit(retention_bytes),
        }
    }

    /// The tighter of each.
    #[must_use]
    pub fn or_tighter(self, other: Self) -> Self {
        Self {
            age_ms: least([self.age_ms, other.age_ms]),
            size_bytes: least([self.size_bytes, other.size_bytes]),
        }
    }
}

/// Topics and their readers at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct Survey {
    /// When it was taken, ms.
    pub at_ms: i64,
    /// Sorted by name.
    pub topics: Vec<TopicSurvey>,
    /// Why a reader may be missing. Nothing is recommended then.
    pub incomplete: Vec<String>,
    /// What else could not be read: the first error of each kind. An engine also reports here that its volume is full.
    pub problems: Vec<String>,
    /// Losses of counted readers that no earlier survey reported.
    pub losses: Vec<ReaderLoss>,
}

impl Survey {
    /// The topic of this name.
    pub fn topic(&self, name: &str) -> Option<&TopicSurvey> {
        let index = self
            .topics
            .binary_search_by(|topic| topic.name.as_str().cmp(name));
        self.topics.get(index.ok()?)
    }

    /// Adds topics whose names come after its own.
    pub fn extend(&mut self, later: Self) {
        self.topics.extend(later.topics);
        self.losses.extend(later.losses);
        for (known, found) in [
            (&mut self.incomplete, later.incomplete),
            (&mut self.problems, later.problems),
        ] {
            for why in found {
                if !known.contains(&why) {
                    known.push(why);
                }
            }
        }
    }

    /// Whether a reader of this topic may be missing.
    pub fn may_hide_readers_of(&self, topic: &str) -> bool {
        !self.incomplete.is_empty() || self.topic(topic).is_some_and(|topic| topic.partitions.is_empty())
    }

    /// Whether every reader of one of its topics is known to be listed, mirrors too.
    pub(crate) fn has_all_readers_of(&self, topic: &TopicSurvey) -> bool {
        !self.may_hide_readers_of(&topic.name) && topic.lowest_safe_ms != Err(NoSafeValue::IncompleteReaders)
    }

    /// Gives each topic its diagnosis. `trim_floor_ms` is the `olderThan` that the user has chosen.
    pub fn diagnose(&mut self, trim_floor_ms: Option<i64>) {
        for index in 0..self.topics.len() {
            let topic = &self.topics[index];
            let terms = DiagnosisTerms {
                now_ms: self.at_ms,
                trim_floor_ms,
                has_all_readers: self.has_all_readers_of(topic),
                is_full: false,
            };
            self.topics[index].diagnosis = Diagnosis::of(topic, terms);
        }
    }

    /// [`incomplete`](Self::incomplete) and [`problems`](Self::problems) as sentences.
    pub fn all_problems(&self) -> Vec<String> {
        let missing = self
            .incomplete
            .iter()
            .map(|why| format!("readers may be missing: {why}"));
        missing.chain(self.problems.iter().cloned()).collect()
    }
}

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
            MinAgeCut::find(min_age_ms, limits, one.size_bytes, age_ms)
        })
    }

    /// The [slowest](Backlog::slowest) of its counted readers.
    pub fn slowest(&self) -> Option<&ReaderSurvey> {
        let readers = self
            .counted()
            .map(|reader| (reader.backlog(), &*reader.name, reader));
        Backlog::slowest(readers)
    }

    /// The least headroom of a counted reader, ms.
    pub fn headroom_ms(&self) -> Option<i64> {
        let at_end = self.limits_at_end().age_ms;
        least(self.counted().map(ReaderSurvey::headroom_ms).chain([at_end]))
    }

    /// The fewest bytes that may arrive on a partition before a counted reader loses a record.
    pub fn headroom_bytes(&self) -> Option<i64> {
        let at_end = self.limits_at_end().size_bytes;
        least(self.counted().map(ReaderSurvey::headroom_bytes).chain([at_end]))
    }

    /// Its limits if it has readers and all are at the end. They are then 0 s behind, so the limits are their headroom.
    fn limits_at_end(&self) -> RetentionLimits {
        let is_read = self.counted().next().is_some() && self.counted().all(|reader| reader.lag() == Some(0));
        let limits = self.partitions.iter().filter_map(|one| self.limits_on(one));
        limits
            .reduce(RetentionLimits::or_tighter)
            .filter(|_| is_read)
            .unwrap_or_default()
    }

    fn limits_on(&self, partition: &PartitionSurvey) -> Option<RetentionLimits> {
        partition.limits.or(self.limits)
    }

    fn has_partition_limits(&self) -> bool {
        self.partitions.iter().any(|one| one.limits.is_some())
    }

    /// Its own limits, and those of the partitions that have others.
    fn all_limits(&self) -> impl Iterator<Item = RetentionLimits> {
        self.limits
            .into_iter()
            .chain(self.partitions.iter().filter_map(|one| one.limits))
    }

    /// That of its counted reader that is closest to a loss.
    pub fn urgency(&self) -> Urgency {
        let at_end = Urgency::new(0, self.limits_at_end().age_ms, false, 0);
        self.counted()
            .map(ReaderSurvey::urgency)
            .fold(at_end, Urgency::min)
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
                    "{} {}, partition {partition}: {cause}",
                    reader.kind.noun(),
                    text::name(&reader.name)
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
}

/// The offsets that a partition holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct OffsetSpan {
    pub log_start: i64,
    pub high_watermark: i64,
}

impl OffsetSpan {
    /// The number of offsets.
    pub fn count(self) -> i64 {
        self.high_watermark.saturating_sub(self.log_start).max(0)
    }
}

/// One partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PartitionSurvey {
    pub partition: i32,
    /// The broker that leads it; `None` without one, and on the engine.
    pub leader: Option<i32>,
    /// Its offsets, or why they are unknown.
    pub offsets: Result<OffsetSpan, String>,
    /// Bytes of the largest replica that was reported.
    pub size_bytes: Option<i64>,
    /// Bytes of all replicas; `None` unless each was reported.
    pub total_bytes: Option<i64>,
    /// An estimate of how many of `size_bytes` lie below the log start: `DeleteRecords` frees whole segments only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_bytes: Option<i64>,
    /// Timestamp of its first record, ms.
    pub oldest_ms: Option<i64>,
    /// Its largest timestamp, ms.
    pub newest_ms: Option<i64>,
    /// Its limits, where `partitionConfig` sets any. A change of the topic's limits is then promised to free nothing here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<RetentionLimits>,
    /// What else was read of it for a diagnosis.
    #[serde(skip)]
    pub details: Option<Box<LogDetails>>,
}

impl PartitionSurvey {
    /// A partition of which only the offsets are known, if those.
    pub fn new(partition: i32, offsets: Result<OffsetSpan, String>) -> Self {
        Self {
            partition,
            leader: None,
            offsets,
            size_bytes: None,
            total_bytes: None,
            deleted_bytes: None,
            oldest_ms: None,
            newest_ms: None,
            limits: None,
            details: None,
        }
    }

    /// Whether it is known to hold no record.
    pub fn is_empty(&self) -> bool {
        self.offsets.as_ref().is_ok_and(|offsets| offsets.count() == 0)
    }

    /// The part of `bytes`, a size of this partition, that lies above its log start.
    pub fn above_start(&self, bytes: i64) -> i64 {
        let deleted = self.deleted_bytes.zip(self.size_bytes);
        bytes - deleted.map_or(0, |(deleted, size)| scaled(bytes, deleted.min(size), size))
    }

    /// The part of `bytes`, a size of this partition, that `records` of its records take at their average size.
    pub fn share_of(&self, bytes: i64, records: i64) -> Option<i64> {
        let all = self.offsets.as_ref().ok()?.count().max(1);
        Some(scaled(self.above_start(bytes), records.clamp(0, all), all))
    }
}

/// `value × numerator / denominator`, saturating; a denominator below 1 counts as 1.
pub fn scaled(value: i64, numerator: i64, denominator: i64) -> i64 {
    let scaled = i128::from(value) * i128::from(numerator) / i128::from(denominator.max(1));
    i64::try_from(scaled).unwrap_or(i64::MAX)
}

fn least(values: impl IntoIterator<Item = Option<i64>>) -> Option<i64> {
    values.into_iter().flatten().min()
}

#[cfg(test)]
mod tests;
