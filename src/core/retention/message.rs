//! A reader at risk in words: who it is, where, and how many records are at stake.
use std::fmt::{self, Write as _};

use super::activity::STOPPED_MARGIN_MS;
use super::losses::{AtRisk, LastSeen};
use super::readers::{CountedPosition, Reading, Unknown};
use crate::contract::ReaderKind;
use crate::units::show_duration_ms;

const FROM_START: &str = "reads from the log start at each restart (behindAtMost: -1)";

impl fmt::Display for Unknown {
    /// Why the position is unknown.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::EarlierTopic(at) => write!(
                formatter,
                "committed offset {at} belongs to a deleted topic of the same name"
            ),
            Self::BeyondEnd(at) => write!(formatter, "committed offset {at} is beyond the log end"),
            Self::OnceBeyondEnd(at) => write!(
                formatter,
                "committed offset {at} was beyond the log end; the next commit makes the position known"
            ),
            Self::BeyondEpoch(at) => write!(
                formatter,
                "offset {at} is beyond the end of its leader epoch, so an unclean election has cut the log or the \
                 client commits an outdated epoch; the position is known once the group is seen to commit another offset"
            ),
            Self::Unreadable => formatter.write_str("the brokers cannot report its position now"),
            Self::Negative(at) => write!(formatter, "committed offset {at} is negative"),
            Self::Expired(Some(at)) => write!(formatter, "required group, committed offset {at} has expired"),
            Self::Expired(None) => formatter.write_str("required group, committed offset has expired"),
            Self::NeverCommitted => formatter.write_str("required group, no committed offset"),
        }
    }
}

impl fmt::Display for LastSeen {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("gone, last seen ")?;
        match jiff::Timestamp::from_second(self.0 / 1_000) {
            Ok(time) if self.0 >= 0 => write!(formatter, "{time}"),
            _ => formatter.write_str("at an unknown time"),
        }
    }
}

impl AtRisk {
    /// Why the reader is at risk, where its position alone does not show it.
    pub(crate) fn detail(&self) -> Option<String> {
        let margin = || {
            format!(
                "has stopped, so its safety margin is {}",
                show_duration_ms(STOPPED_MARGIN_MS)
            )
        };
        self.circumstance().or_else(|| self.is_later.then(margin))
    }

    /// The detail, unless it is only that the reader has stopped.
    pub(super) fn circumstance(&self) -> Option<String> {
        if let Some(last_seen) = self.gone {
            return Some(last_seen.to_string());
        }
        Some(match self.counted_position {
            CountedPosition::At(_) if self.is_expired => "its offset has expired or was deleted".to_owned(),
            CountedPosition::At(_) if self.blocked_by_transaction => {
                "an open transaction blocks consumers with isolation.level=read_committed here".to_owned()
            }
            CountedPosition::At(next) if self.reading == Reading::LastRead => {
                format!("commits the last record it has read: {}", next.saturating_sub(1))
            }
            CountedPosition::At(_) => return None,
            CountedPosition::FromStart if self.reading == Reading::FromStart => FROM_START.to_owned(),
            CountedPosition::FromStart if self.kind == ReaderKind::Mirror => {
                "no offset sync: copies from the log start".to_owned()
            }
            CountedPosition::FromStart => {
                "no committed offset for a partition: reads from the log start".to_owned()
            }
            CountedPosition::Unknown(Unknown::BeyondEnd(next)) if self.reading == Reading::LastRead => {
                format!(
                    "committed offset {} is no record of the log, yet readers.commitLastRead names the group",
                    next.saturating_sub(1)
                )
            }
            CountedPosition::Unknown(unknown) => unknown.to_string(),
        })
    }

    /// Who and where: `group billing, partition 3: committed offset 250`.
    pub fn reader(&self) -> String {
        let reader = self.kind.named(&self.name);
        if self.lost.is_empty() {
            return format!("{reader} {FROM_START}");
        }
        let offset = match self.kind {
            _ if self.has_skipped => "may have skipped from offset",
            _ if self.reading == Reading::LastRead || self.gone.is_some() || self.is_expired => "next offset",
            ReaderKind::Group | ReaderKind::Required => "committed offset",
            ReaderKind::Fetcher => "fetch offset",
            ReaderKind::Share => "start offset",
            ReaderKind::Declared => "by its behindAtMost at offset",
            ReaderKind::Mirror => "next offset",
        };
        let mut text = format!("{reader}, partition {}: ", self.partition);
        _ = match (self.counted_position, self.detail()) {
            (CountedPosition::At(position), None) => write!(text, "{offset} {position}"),
            (CountedPosition::At(position), Some(detail)) => write!(text, "{offset} {position} ({detail})"),
            (CountedPosition::FromStart, _) if self.reading == Reading::FromStart => {
                write!(text, "{FROM_START}")
            }
            (CountedPosition::FromStart, _) if self.kind == ReaderKind::Mirror => {
                write!(text, "no offset sync, copies from {}", self.log_start)
            }
            (CountedPosition::FromStart, _) => {
                write!(text, "no committed offset, reads from {}", self.log_start)
            }
            (CountedPosition::Unknown(_), detail) => {
                write!(text, "position unknown ({})", detail.unwrap_or_default())
            }
        };
        text
    }

    /// [`Self::sentence`] where the cleaner may delete records too, which moves no log start.
    pub(crate) fn sentence_with_compaction(&self) -> String {
        if self.lost.is_empty() || self.lost.end <= self.start {
            return self.sentence();
        }
        let records = if self.records() == 1 { "record" } else { "records" };
        format!(
            "{}, at most {} unread {records} ({}-{}) may be deleted by compaction",
            self.reader(),
            self.records(),
            self.lost.start,
            self.lost.end - 1
        )
    }

    /// [`Self::sentence`] where the records stay only as long as nothing is written.
    pub(crate) fn sentence_with_size_limit(&self) -> String {
        format!(
            "{}, more is unread than retention.bytes, so the next writes can delete at most {} ({}-{})",
            self.reader(),
            unread_records(self.records()),
            self.lost.start,
            self.lost.end.saturating_sub(1)
        )
    }

    /// One reader on one partition: `group billing, partition 3: committed offset 250, new log start 600, …`.
    pub fn sentence(&self) -> String {
        let mut text = self.reader();
        if self.lost.is_empty() {
            return text;
        }
        let last = self.lost.end.saturating_sub(1);
        let (start, unread, from) = (self.start, unread_records(self.records()), self.lost.start);
        if self.is_later {
            let (bound, verb) = if self.certain {
                ("", "would")
            } else {
                ("at most ", "may")
            };
            let margin = show_duration_ms(STOPPED_MARGIN_MS);
            return format!("{text}, {bound}{unread} ({from}-{last}) {verb} be deleted within {margin}");
        }
        // The group may well have read them.
        let is_doubted = matches!(
            self.counted_position,
            CountedPosition::Unknown(Unknown::BeyondEpoch(_))
        );
        let at_least = is_doubted
            .then_some(0)
            .or(self.records_at_least())
            .filter(|at_least| *at_least < self.records());
        _ = match at_least {
            None => write!(
                text,
                ", new log start {start}, {unread} ({from}-{last}) would be deleted"
            ),
            Some(0) => write!(
                text,
                ", new log start at most {start}, at most {unread} ({from}-{last}) may be deleted"
            ),
            Some(at_least) => write!(
                text,
                ", new log start at least {} and at most {start}, at least {at_least} and at most {unread} \
                 ({from}-{last}) would be deleted",
                from.saturating_add(at_least)
            ),
        };
        text
    }
}

pub(crate) fn unread_records(count: i64) -> String {
    match count {
        1 => "1 unread record".to_owned(),
        count => format!("{count} unread records"),
    }
}
