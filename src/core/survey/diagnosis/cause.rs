//! What keeps the oldest bytes of one log, and until when.
use super::{DiskSettings, FUTURE_FROM_MS, KeptBy, RemoteStorage};
use crate::survey::{
    OffsetSpan, PartitionSurvey, PositionSurvey, ReaderSurvey, RetentionLimits, TopicSurvey,
};
use crate::units::MINUTE_MS;

/// How long after `local.retention.ms` a segment should have been uploaded and removed, ms.
pub(super) const UPLOADED_WITHIN_MS: i64 = 10 * MINUTE_MS;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LogCause {
    pub kept_by: KeptBy,
    pub until_ms: Option<i64>,
    /// The bytes of the largest replica that the next pass removes.
    pub due_bytes: i64,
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
    now_ms: i64,
) -> Option<LogCause> {
    let log = Log {
        topic,
        settings,
        partition,
        limits: topic.limits?,
        offsets: *partition.offsets.as_ref().ok()?,
        size: partition.size_bytes.filter(|bytes| *bytes > 0)?,
        now_ms,
    };
    let due_bytes = match settings.remote {
        None => log.due_bytes(),
        Some(_) => 0,
    };
    let (kept_by, until_ms) = log.kept_by(due_bytes);
    Some(LogCause {
        kept_by,
        until_ms,
        due_bytes,
    })
}

impl Log<'_> {
    fn kept_by(&self, due_bytes: i64) -> (KeptBy, Option<i64>) {
        let partition = self.partition;
        if let Some(remote) = &self.settings.remote {
            return (self.kept_locally(remote), None);
        }
        if due_bytes > 0 && due_bytes >= self.size / 10 {
            let within_ms = self.settings.pass_within_ms;
            return (
                KeptBy::NextPass,
                within_ms.map(|ms| self.now_ms.saturating_add(ms)),
            );
        }
        if self.topic.compacted && self.limits == RetentionLimits::default() {
            (KeptBy::Compaction, None)
        } else if self.is_held_by_future() {
            let is_first = partition.oldest_ms > Some(self.now_ms);
            (
                KeptBy::FutureTimestamp,
                self.expiry_ms(partition.oldest_ms.filter(|_| is_first)),
            )
        } else if self.is_held_by_transaction() {
            (KeptBy::OpenTransaction, None)
        } else if self.is_held_by_segment() {
            (KeptBy::ActiveSegment, self.expiry_ms(partition.newest_ms))
        } else if let Some(floor_ms) = self.topic.trim_older_than_ms {
            match self.topic.reader_behind(partition, floor_ms) {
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

    /// When the oldest segment expires. Where that is not known, it is when a record of this time does.
    fn expiry_ms(&self, timestamp_ms: Option<i64>) -> Option<i64> {
        let exact = self
            .partition
            .details
            .as_ref()
            .and_then(|details| details.expires_ms);
        exact.or_else(|| Some(timestamp_ms?.saturating_add(self.limits.age_ms?).max(self.now_ms)))
    }

    fn cut_off_ms(&self) -> Option<i64> {
        Some(self.now_ms.saturating_sub(self.limits.age_ms?))
    }

    /// The most that any of Kafka's three rules takes: by the log start, by size and by time.
    fn due_bytes(&self) -> i64 {
        let (partition, Some(details)) = (self.partition, &self.partition.details) else {
            return 0;
        };
        let by_start = partition.closed_before(self.offsets.log_start);
        let by_size = self
            .limits
            .size_bytes
            .map(|limit| details.segments.within(self.size - limit));
        let estimate = by_start.max(by_size).max(self.expired_bytes());
        details.due_bytes.or(estimate).unwrap_or(0)
    }

    /// An estimate counts only where a segment must have been closed among the expired records.
    fn expired_bytes(&self) -> Option<i64> {
        let (partition, cut_off_ms) = (self.partition, self.cut_off_ms()?);
        if partition
            .newest_ms
            .is_some_and(|ms| (0..cut_off_ms).contains(&ms))
        {
            return Some(self.size);
        }
        let first_kept = partition.first_younger(self.limits.age_ms?)?;
        let spans_segment = partition.oldest_ms? < cut_off_ms.saturating_sub(self.settings.segment_ms);
        let fills_segment = partition.bytes_before(first_kept)? > self.settings.segment_bytes;
        partition
            .closed_before(first_kept)
            .filter(|_| spans_segment || fills_segment)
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

    fn is_held_by_transaction(&self) -> bool {
        let details = self.partition.details.as_ref();
        details
            .and_then(|details| details.open_transaction)
            .is_some_and(|first| {
                self.topic.read_to(self.partition) >= Some(first)
                    && self.partition.bytes_before(first) <= Some(self.size / 2)
            })
    }

    /// Whether one segment keeps bytes that a limit or a trim would take otherwise.
    fn is_held_by_segment(&self) -> bool {
        let partition = self.partition;
        if self.limits.size_bytes.is_some_and(|limit| self.size / 2 >= limit) {
            return true;
        }
        if partition.closed_before(self.offsets.high_watermark) != Some(0) {
            return false;
        }
        let is_deleted = partition.above_start(self.size) <= self.size / 2;
        // The engine's trim takes the active segment too.
        let is_read = !self.settings.is_exact && self.topic.is_nearly_read(partition);
        self.is_overdue() || is_deleted || is_read
    }

    fn kept_locally(&self, remote: &RemoteStorage) -> KeptBy {
        match *remote {
            RemoteStorage::Foreign { .. } => KeptBy::ForeignTiering,
            RemoteStorage::Tiered {
                local_age_ms,
                is_copy_disabled,
            } => {
                let overdue_ms = local_age_ms.map(|ms| ms.saturating_add(UPLOADED_WITHIN_MS));
                let overdue = overdue_ms.and_then(|ms| self.partition.local_bytes_older_than(ms));
                match is_copy_disabled || overdue > Some(self.size / 10) {
                    true => KeptBy::Uploads,
                    false => KeptBy::LocalRetention,
                }
            }
        }
    }
}

impl PartitionSurvey {
    pub(super) fn first_younger(&self, age_ms: i64) -> Option<i64> {
        self.details.as_ref()?.first_younger.get(&age_ms).copied()
    }

    /// The bytes of a tiered log on the broker's own disk whose segments are older than this.
    pub(super) fn local_bytes_older_than(&self, age_ms: i64) -> Option<i64> {
        let offsets = OffsetSpan {
            log_start: self.details.as_ref()?.local_start?,
            ..*self.offsets.as_ref().ok()?
        };
        let local = Self {
            offsets: Ok(offsets),
            ..self.clone()
        };
        local.expiring_before(self.first_younger(age_ms)?)
    }
}

impl ReaderSurvey {
    pub(in crate::survey) fn position_on(&self, partition: &PartitionSurvey) -> Option<&PositionSurvey> {
        let index = self
            .positions
            .binary_search_by_key(&partition.partition, |one| one.partition);
        self.positions.get(index.ok()?)
    }
}

impl TopicSurvey {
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
    pub(in crate::survey) fn trimmable_to(&self, partition: &PartitionSurvey) -> Option<i64> {
        let mut lasting = self.counted().filter(|reader| reader.is_lasting());
        let is_read = lasting.any(|reader| reader.position_on(partition).is_some());
        let open = partition
            .details
            .as_ref()
            .and_then(|details| details.open_transaction);
        let read_to = self.read_to(partition).filter(|_| is_read)?;
        Some(read_to.min(open.unwrap_or(i64::MAX)))
    }

    /// Whether its readers are at the end of a partition, or run and have less than a tenth of it left.
    pub(super) fn is_nearly_read(&self, partition: &PartitionSurvey) -> bool {
        let most_unread = partition
            .offsets
            .as_ref()
            .map_or(0, |offsets| offsets.count() / 10);
        let is_near = |reader: &ReaderSurvey| {
            let unread = reader
                .position_on(partition)
                .map_or(0, |position| position.unread);
            unread == 0 || (reader.live == Some(true) && unread <= most_unread)
        };
        self.trimmable_to(partition).is_some() && self.counted().all(is_near)
    }
}
