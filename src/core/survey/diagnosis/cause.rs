//! What keeps the oldest bytes of one log, and until when.
use super::{DiagnosisTerms, DiskSettings, FUTURE_FROM_MS, KeptBy, RemoteStorage};
use crate::survey::{OffsetSpan, PartitionSurvey, RetentionLimits, TopicSurvey};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LogCause {
    pub kept_by: KeptBy,
    pub until_ms: Option<i64>,
    /// The bytes of the largest replica that the next pass removes.
    pub due_bytes: i64,
    /// The bytes that go beyond them once the declared trim has caught up.
    pub pending_trim_bytes: i64,
}

/// One log with all that decides about it.
struct Log<'a> {
    topic: &'a TopicSurvey,
    settings: &'a DiskSettings,
    partition: &'a PartitionSurvey,
    limits: RetentionLimits,
    offsets: OffsetSpan,
    size: i64,
    now_ms: i64,
}

/// The cause of one log; `None` where it is empty or unknown.
pub(super) fn of_log(
    topic: &TopicSurvey,
    settings: &DiskSettings,
    partition: &PartitionSurvey,
    terms: DiagnosisTerms,
) -> Option<LogCause> {
    let log = Log {
        topic,
        settings,
        partition,
        limits: topic.limits_on(partition)?,
        offsets: *partition.offsets.as_ref().ok()?,
        size: partition.size_bytes.filter(|bytes| *bytes > 0)?,
        now_ms: terms.now_ms,
    };
    let due_bytes = match settings.remote {
        None => log.due_bytes(),
        Some(_) => 0,
    };
    let pending_trim_bytes = match settings.remote {
        None if terms.has_all_readers => log.pending_trim_bytes(due_bytes).unwrap_or(0),
        _ => 0,
    };
    let (kept_by, until_ms) = log.kept_by(due_bytes, pending_trim_bytes);
    Some(LogCause {
        kept_by,
        until_ms,
        due_bytes,
        pending_trim_bytes,
    })
}

impl Log<'_> {
    fn kept_by(&self, due_bytes: i64, pending_trim_bytes: i64) -> (KeptBy, Option<i64>) {
        let partition = self.partition;
        match self.settings.remote {
            Some(RemoteStorage::Foreign { .. }) => return (KeptBy::ForeignTiering, None),
            Some(RemoteStorage::Tiered {
                is_copy_disabled: true,
                ..
            }) => return (KeptBy::Uploads, None),
            Some(RemoteStorage::Tiered { .. }) => return (KeptBy::LocalRetention, None),
            None => {}
        }
        if partition.has_deleted_segment() || due_bytes > self.size / 10 {
            let within_ms = self.settings.pass_within_ms;
            return (
                KeptBy::NextPass,
                within_ms.map(|ms| self.now_ms.saturating_add(ms)),
            );
        }
        // A trim is always a safety margin behind the readers, so a small share is no cause.
        if pending_trim_bytes > self.size / 10 {
            (KeptBy::PendingTrim, None)
        } else if self.topic.compacted && self.limits == RetentionLimits::default() {
            (KeptBy::Compaction, None)
        } else if self.is_held_by_future() {
            let is_first = partition.oldest_ms > Some(self.now_ms);
            (
                KeptBy::FutureTimestamp,
                self.expiry_ms(partition.oldest_ms.filter(|_| is_first)),
            )
        } else if due_bytes == 0 && self.is_held_by_segment() {
            let is_dated = |ms: &i64| self.is_overdue() && *ms > self.now_ms;
            (KeptBy::ActiveSegment, partition.expires_ms().filter(is_dated))
        } else if let Some(floor_ms) = self.topic.trim_older_than_ms {
            match self.topic.reader_behind(partition, floor_ms) {
                _ if self.topic.waits_for_transaction(partition) => (KeptBy::OpenTransaction, None),
                Some(_) => (KeptBy::Reader, self.expiry_ms(partition.oldest_ms)),
                None => (KeptBy::OlderThan, None),
            }
        } else {
            match (self.limits.age_ms, self.limits.size_bytes) {
                (_, Some(limit)) if self.size >= limit => (KeptBy::RetentionBytes, None),
                (Some(_), _) => (KeptBy::RetentionMs, self.expiry_ms(partition.oldest_ms)),
                (None, Some(_)) => (KeptBy::RetentionBytes, None),
                (None, None) => (KeptBy::NoLimit, None),
            }
        }
    }

    /// When the oldest segment goes, or on a Kafka cluster when a record of this time expires. A size limit can take
    /// it at any time.
    fn expiry_ms(&self, timestamp_ms: Option<i64>) -> Option<i64> {
        match self.limits.size_bytes {
            Some(_) => None,
            None if self.settings.is_exact => self.partition.expires_ms(),
            None => Some(timestamp_ms?.saturating_add(self.limits.age_ms?).max(self.now_ms)),
        }
    }

    fn cut_off_ms(&self) -> Option<i64> {
        Some(self.now_ms.saturating_sub(self.limits.age_ms?))
    }

    /// The most that any of Kafka's three rules takes: by the log start, by size and by time.
    fn due_bytes(&self) -> i64 {
        let (partition, Some(details)) = (self.partition, &self.partition.details) else {
            return 0;
        };
        let by_start = partition.deleted_bytes.filter(|_| details.has_deleted_segment);
        let by_size = self
            .limits
            .size_bytes
            .and_then(|limit| partition.closed_beyond(limit));
        let by_time = || match partition
            .newest_ms
            .is_some_and(|ms| (0..self.cut_off_ms().unwrap_or(0)).contains(&ms))
        {
            true => Some(self.size),
            false => partition.closed_before(partition.first_younger(self.limits.age_ms?)?),
        };
        details
            .due_bytes
            .or(by_start.max(by_size).max(by_time()))
            .unwrap_or(0)
    }

    /// What the declared trim frees at least beyond the next pass, at the present positions of the readers.
    fn pending_trim_bytes(&self, due_bytes: i64) -> Option<i64> {
        let (partition, log_start) = (self.partition, self.offsets.log_start);
        let end = self.topic.trim_end(partition, self.topic.running_trim_ms()?)?;
        let gone = self
            .settings
            .freed_by_trim(partition, Some(end).filter(|end| *end > log_start)?)?;
        let deleted = partition.closed_before(log_start).unwrap_or(0).max(due_bytes);
        Some(gone.saturating_sub(deleted).max(0))
    }

    fn is_overdue(&self) -> bool {
        let both = self.partition.oldest_ms.zip(self.cut_off_ms());
        both.is_some_and(|(oldest_ms, cut_off_ms)| oldest_ms < cut_off_ms)
    }

    /// Whether the time rule stops at a segment with a record from the future, and would otherwise have gone on or will.
    fn is_held_by_future(&self) -> bool {
        let partition = self.partition;
        let first_future = partition
            .details
            .as_ref()
            .and_then(|details| details.first_future);
        let Some(first_future) = first_future.filter(|_| self.limits.age_ms.is_some()) else {
            return false;
        };
        let is_first = partition.oldest_ms > Some(self.now_ms.saturating_add(FUTURE_FROM_MS));
        let is_in_front = partition.closed_before(first_future) <= Some(self.size / 10);
        // Only the engine knows that a young record shares its segment with that one.
        let is_oldest_segment = self.settings.is_exact && first_future <= self.offsets.log_start;
        is_first || is_oldest_segment || (is_in_front && self.is_overdue())
    }

    /// Whether one segment keeps bytes that are deleted or past a limit.
    fn is_held_by_segment(&self) -> bool {
        self.is_overdue()
            || self.limits.size_bytes.is_some_and(|limit| self.size / 2 >= limit)
            || self.partition.above_start(self.size) <= self.size / 2
    }
}
