//! How close the readers of a surveyed topic are to a loss.
use super::{NoSafeValue, ReaderSurvey, RetentionLimits, TopicSurvey, least};
use crate::contract::Urgency;

/// The headroom of one or several readers, as tables and pages show it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShownHeadroom {
    /// So many offsets were deleted unread. A bound counts some that may have held no record.
    Lost {
        offsets: i64,
        is_bound: bool,
    },
    /// A pass can delete an unread record now.
    AtRisk,
    Unknown,
    /// No limit applies, or there is no reader.
    Unlimited,
    Left {
        ms: Option<i64>,
        bytes: Option<i64>,
        /// Whether there may be more.
        is_bound: bool,
        /// Whether there may be less, where something could not be read.
        is_partial: bool,
    },
}

impl TopicSurvey {
    /// The least headroom of a counted reader, ms.
    pub fn headroom_ms(&self) -> Option<i64> {
        self.least_headroom(&Vec::from_iter(self.counted())).age_ms
    }

    /// The fewest bytes that may arrive on a partition before a counted reader loses a record.
    pub fn headroom_bytes(&self) -> Option<i64> {
        self.least_headroom(&Vec::from_iter(self.counted())).size_bytes
    }

    /// The headroom of its counted readers. A loss of a throw-away reader does not count.
    pub fn headroom(&self) -> ShownHeadroom {
        let reported = self.counted().filter(|reader| reader.is_reported());
        let lost = reported.map(ReaderSurvey::lost).fold(0, i64::saturating_add);
        self.shown_headroom(&Vec::from_iter(self.counted()), lost)
    }

    /// The headroom of one of its readers.
    pub fn headroom_of(&self, reader: &ReaderSurvey) -> ShownHeadroom {
        self.shown_headroom(&[reader], reader.lost())
    }

    /// The urgency of its counted reader that is closest to a loss.
    pub fn urgency(&self) -> Urgency {
        self.urgency_among(&Vec::from_iter(self.counted()))
    }

    /// The urgency of one of its readers.
    pub fn urgency_of(&self, reader: &ReaderSurvey) -> Urgency {
        self.urgency_among(&[reader])
    }

    fn urgency_among(&self, readers: &[&ReaderSurvey]) -> Urgency {
        let at_end = Urgency::new(0, self.limits_at_end(readers).age_ms, false, 0);
        readers
            .iter()
            .map(|reader| reader.urgency())
            .fold(at_end, Urgency::min)
    }

    /// Whether a reader may be further behind than is shown.
    pub fn may_hide_readers(&self) -> bool {
        self.is_incomplete() || self.counted().any(ReaderSurvey::is_headroom_unknown)
    }

    /// Whether its partitions or its readers could not be listed.
    fn is_incomplete(&self) -> bool {
        self.partitions.is_empty() || self.lowest_safe_ms == Err(NoSafeValue::IncompleteReaders)
    }

    fn shown_headroom(&self, readers: &[&ReaderSurvey], lost: i64) -> ShownHeadroom {
        let any = |is_so: fn(&ReaderSurvey) -> bool| readers.iter().any(|reader| is_so(reader));
        let left = self.least_headroom(readers);
        let is_partial = self.is_incomplete() || any(ReaderSurvey::is_headroom_unknown);
        match (left.age_ms, left.size_bytes) {
            _ if lost > 0 => ShownHeadroom::Lost {
                offsets: lost,
                is_bound: self.compacted || any(ReaderSurvey::is_loss_bound),
            },
            (Some(0), _) => ShownHeadroom::AtRisk,
            (None, None) if is_partial || any(|reader| reader.lag().is_none()) => ShownHeadroom::Unknown,
            (None, None) => ShownHeadroom::Unlimited,
            (ms, bytes) => ShownHeadroom::Left {
                ms,
                bytes,
                is_bound: any(ReaderSurvey::is_age_bound),
                is_partial,
            },
        }
    }

    fn least_headroom(&self, readers: &[&ReaderSurvey]) -> RetentionLimits {
        let mut left = self.limits_at_end(readers);
        for reader in readers {
            left.age_ms = least([left.age_ms, reader.shown_headroom_ms()]);
            left.size_bytes = least([left.size_bytes, reader.headroom_bytes()]);
        }
        left
    }

    /// Its limits if there are readers and all are at the end. They are then 0 s behind, so the limits are their headroom.
    fn limits_at_end(&self, readers: &[&ReaderSurvey]) -> RetentionLimits {
        let is_read = !readers.is_empty() && readers.iter().all(|reader| reader.lag() == Some(0));
        let limits = self.partitions.iter().filter_map(|one| self.limits_on(one));
        limits
            .reduce(RetentionLimits::or_tighter)
            .filter(|_| is_read)
            .unwrap_or_default()
    }
}
