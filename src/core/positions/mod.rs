//! What is known of a reader's position, also after the storage has forgotten it.
//!
//! A reader stops counting only for a positive reason: it has read the records, somebody has ignored it or deleted its
//! group, or its next record is deleted. [`step`] is that rule, for the engine and for a Kafka cluster. [`UncommittedReaders`]
//! has the readers that leave no commit behind.
mod departures;
mod gone;
mod ignored;
mod skipped;
mod uncommitted;

use std::ops::{Range, RangeInclusive};

pub use self::departures::{Departure, Departures};
pub use self::gone::{NextExpiries, add_gone, is_followed, outlasts_its_offsets, recall_expired};
pub use self::ignored::{forgotten_by_ignoring, released_with_positions};
pub use self::skipped::SkippedOffsets;
pub use self::uncommitted::{UncommittedPosition, UncommittedReader, UncommittedReaders};
use crate::retention::{Position, PositionState, Reading};

/// One reader on one partition. An `offset` is as it was committed, and `next` is the first offset that is unread.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KnownPosition {
    Committed {
        offset: i64,
    },
    /// Only bounds of the commit are known: an earlier process or an incomplete poll has seen it, or it lies beyond its
    /// leader epoch.
    Bounded {
        offsets: RangeInclusive<i64>,
    },
    /// The group reads the partition from the log start, and has committed only on others.
    NotBegun,
    /// The commit lay beyond the end of the log, so it says nothing about the records that have come since.
    Truncated {
        offset: Option<i64>,
    },
    /// The commit is gone, and the reader counts while the log may have its next record.
    Gone {
        next: RangeInclusive<i64>,
        last_seen_ms: Option<i64>,
        /// Whether the reader is known not to have read further.
        is_certain: bool,
    },
    /// The reader counts no more, and only its losses are still reported.
    Released {
        unread: Range<i64>,
        is_certain: bool,
    },
}

/// What the storage shows of a reader on a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sighting {
    Commit(i64),
    BeyondEnd(i64),
    BeyondEpoch(i64),
    NotBegun,
    /// The storage shows nothing, and no reason for that.
    Missing {
        last_seen_ms: Option<i64>,
    },
    /// The storage shows nothing, because the group was deleted or is a throw-away group.
    Ended,
}

/// The offsets of a log at one step.
#[derive(Debug, Clone, Copy)]
pub struct LogBounds {
    /// The log start at the step before. What lay below it was reported then.
    pub former_start: i64,
    pub start: i64,
    pub end: i64,
    /// The offsets from here on may have other records than at the step before. It is `end` unless the log has a new leader.
    pub intact_end: i64,
}

/// Offsets that were deleted while their reader was away.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostOffsets {
    pub offsets: Range<i64>,
    pub is_certain: bool,
}

/// The result of [`step`].
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Stepped {
    /// `None` if nothing is left to remember.
    pub position: Option<KnownPosition>,
    /// The first unread offset, if the commit has gone with this step.
    pub vanished_at: Option<i64>,
    pub lost: Option<LostOffsets>,
}

/// Moves a position on by what the storage shows now.
pub fn step(before: Option<KnownPosition>, seen: Sighting, log: LogBounds, reading: Reading) -> Stepped {
    let is_truncated = |offset: i64| {
        offset > log.end
            || matches!(&before, Some(cut @ KnownPosition::Truncated { .. }) if cut.may_be_commit(offset))
    };
    let position = match seen {
        Sighting::Commit(offset) if !is_truncated(offset) => KnownPosition::Committed { offset },
        Sighting::BeyondEpoch(offset) if !is_truncated(offset) => KnownPosition::Bounded {
            offsets: reading.commit_for(0)..=offset,
        },
        Sighting::Commit(offset) | Sighting::BeyondEpoch(offset) | Sighting::BeyondEnd(offset) => {
            KnownPosition::Truncated { offset: Some(offset) }
        }
        Sighting::NotBegun => {
            // The end of a former commit is reported, but the group does not go on from there.
            let former = before.filter(|before| *before != KnownPosition::NotBegun);
            let had_commit = former.as_ref().is_some_and(|one| !one.may_not_have_begun(log));
            let ended = step(former, Sighting::Ended, log, reading);
            return Stepped {
                position: Some(KnownPosition::NotBegun),
                vanished_at: ended.vanished_at.filter(|_| had_commit),
                lost: ended.lost,
            };
        }
        Sighting::Missing { last_seen_ms } => {
            return before.map_or_else(Stepped::default, |before| {
                before.unseen(last_seen_ms, log, reading)
            });
        }
        Sighting::Ended => {
            let mut stepped = step(before, Sighting::Missing { last_seen_ms: None }, log, reading);
            if let Some(KnownPosition::Gone { next, is_certain, .. }) = &stepped.position {
                stepped.position = KnownPosition::released(*next.start()..log.end, *is_certain);
            }
            return stepped;
        }
    };
    Stepped {
        position: Some(position),
        ..Stepped::default()
    }
}

/// Takes in a sighting that may be out of date: the result bounds both it and what was known. The next [`step`] that
/// shows a commit ends this doubt.
pub fn widen(
    before: Option<KnownPosition>,
    seen: Sighting,
    log: LogBounds,
    reading: Reading,
) -> Option<KnownPosition> {
    let seen = step(None, seen, log, reading).position;
    if seen.is_none() || seen == before || matches!(before, Some(KnownPosition::Truncated { .. })) {
        return before;
    }
    let both = seen
        .iter()
        .chain(&before)
        .map(|one| one.next(reading).into_inner());
    let (least, most) = both.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)))?;
    Some(KnownPosition::Bounded {
        offsets: reading.commit_for(least)..=reading.commit_for(most),
    })
}

impl KnownPosition {
    /// The offsets of which one is the first that the reader has not read.
    pub fn next(&self, reading: Reading) -> RangeInclusive<i64> {
        let after = |offset: i64| reading.next_offset(offset).max(0);
        match self {
            Self::Committed { offset } => after(*offset)..=after(*offset),
            Self::Bounded { offsets } => after(*offsets.start())..=after(*offsets.end()),
            Self::NotBegun => 0..=0,
            // A doubted commit may be right, so the reader counts until the log start has passed it.
            Self::Truncated { offset } => 0..=offset.map_or(i64::MAX, after),
            Self::Gone { next, .. } => next.clone(),
            Self::Released { unread, .. } => unread.start..=unread.start,
        }
    }

    /// Whether the storage showed it when it was last asked.
    pub fn is_present(&self) -> bool {
        !matches!(self, Self::Gone { .. } | Self::Released { .. })
    }

    /// Whether a commit of this offset may be the one that is known, and not a newer one.
    pub fn may_be_commit(&self, committed: i64) -> bool {
        match self {
            Self::Committed { offset } => *offset == committed,
            Self::Bounded { offsets } => offsets.contains(&committed),
            Self::Truncated { offset } => offset.is_none_or(|offset| offset == committed),
            Self::NotBegun | Self::Gone { .. } | Self::Released { .. } => false,
        }
    }

    /// The position at which the guard counts a reader that is gone.
    pub fn as_gone(&self) -> Option<Position> {
        match self {
            Self::Gone {
                next, last_seen_ms, ..
            } => Some(Position {
                state: PositionState::Gone(*next.start()),
                updated_ms: last_seen_ms.unwrap_or(-1),
            }),
            _ => None,
        }
    }

    /// Bounds do not tell a group that had not begun from a commit at the log start.
    fn may_not_have_begun(&self, log: LogBounds) -> bool {
        matches!(self, Self::Bounded { offsets } if *offsets.start() <= log.former_start)
    }

    fn released(unread: Range<i64>, is_certain: bool) -> Option<Self> {
        (!unread.is_empty()).then_some(Self::Released { unread, is_certain })
    }

    fn unseen(self, last_seen_ms: Option<i64>, log: LogBounds, reading: Reading) -> Stepped {
        let (mut least, mut most) = self.next(reading).into_inner();
        // After a cut, other records will have the offsets that the reader had read.
        let is_cut = least > log.intact_end;
        if is_cut {
            (least, most) = (log.start, log.end);
        }
        let first = least.max(log.start);
        let lost = |offsets: Range<i64>, is_certain| {
            (!offsets.is_empty()).then_some(LostOffsets { offsets, is_certain })
        };
        match self {
            Self::Released { unread, is_certain } => Stepped {
                position: Self::released(unread.start.max(log.start)..unread.end, is_certain),
                vanished_at: None,
                lost: lost(unread.start..log.start.min(unread.end), is_certain),
            },
            Self::Gone {
                last_seen_ms,
                is_certain,
                ..
            } => Stepped {
                position: match log.start <= most {
                    true => Some(Self::Gone {
                        next: first..=most.min(log.end).max(first),
                        last_seen_ms,
                        is_certain: is_certain && !is_cut,
                    }),
                    false => Self::released(log.start..log.end, is_certain),
                },
                vanished_at: None,
                lost: lost(least..log.start, is_certain),
            },
            // All that it had not read is deleted.
            Self::Committed { .. } if least < log.start && log.start == log.end => Stepped {
                lost: lost(least.max(log.former_start)..log.start, false),
                ..Stepped::default()
            },
            // The reader may have read on since it was seen, so a log start above its commit does not release it.
            present => Stepped {
                position: Some(Self::Gone {
                    next: first..=most.min(log.end).max(first),
                    last_seen_ms,
                    is_certain: !is_cut && matches!(present, Self::Committed { .. } | Self::NotBegun),
                }),
                vanished_at: Some(first),
                lost: lost(least.max(log.former_start)..log.start, false),
            },
        }
    }
}

impl Sighting {
    /// Whether it shows a commit that the log was cut below.
    pub fn is_cut(self, log: LogBounds) -> bool {
        match self {
            Self::Commit(offset) => offset > log.end,
            other => matches!(other, Self::BeyondEnd(_) | Self::BeyondEpoch(_)),
        }
    }

    /// The commit that a position shows, if any.
    pub fn from_commit(state: PositionState) -> Option<(Self, i64)> {
        match state {
            PositionState::At(offset) => Some((Self::Commit(offset), offset)),
            PositionState::BeyondEnd(offset) => Some((Self::BeyondEnd(offset), offset)),
            PositionState::BeyondEpoch(offset) => Some((Self::BeyondEpoch(offset), offset)),
            _ => None,
        }
    }
}

impl From<Range<i64>> for LogBounds {
    /// A log whose earlier start is not known.
    fn from(Range { start, end }: Range<i64>) -> Self {
        Self {
            former_start: start,
            start,
            end,
            intact_end: end,
        }
    }
}

#[cfg(test)]
mod tests;
