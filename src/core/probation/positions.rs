//! What the readers of a probation have yet to read. A record stays read when its reader is reset to an earlier offset.
use std::collections::BTreeMap;
use std::ops::Range;

use super::Probation;
use crate::contract::{ReaderKind, ReaderNeed};
use crate::failpoints::defences::Defence;
use crate::retention::{CountedPosition, CountedReader, Unknown};

/// The mark on a partition of which a reader is not known to have read anything.
const NO_MARK: i64 = -1;

/// How far each reader of a probation has ever read. A process keeps this in memory, and stores a mark only when its
/// reader falls back below it.
#[derive(Debug, Clone, Default)]
pub struct ReadMarks {
    /// The end of the probation that the marks are of. A new lowering starts from the positions at its check.
    until_ms: Option<i64>,
    /// In the order of the readers of the probation, and then by partition.
    by_reader: Vec<Vec<i64>>,
}

/// The records of one partition that one reader of a probation has never read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unread {
    /// The place of the reader in [`Probation::readers`].
    pub reader: usize,
    pub partition: i32,
    /// They end with the log, and are empty for a reader that has read all.
    pub offsets: Range<i64>,
}

/// By partition, the offset that a reader has committed.
pub(super) fn read_to(counted: &CountedReader, logs: &[Option<Range<i64>>]) -> Vec<i64> {
    let on = |(partition, log): (i32, &Option<Range<i64>>)| {
        let position = log
            .as_ref()
            .and_then(|log| counted.counted_position(partition, log.end));
        mark_after(NO_MARK, position)
    };
    (0..).zip(logs).map(on).collect()
}

/// A log that was cut or replaced has other records at the offsets that were read, so that voids a mark.
fn mark_after(mark: i64, position: Option<CountedPosition>) -> i64 {
    match position {
        Some(CountedPosition::At(offset)) => mark.max(offset),
        Some(CountedPosition::Unknown(
            Unknown::EarlierTopic(_)
            | Unknown::BeyondEnd(_)
            | Unknown::OnceBeyondEnd(_)
            | Unknown::BeyondEpoch(_),
        )) => NO_MARK,
        _ => mark,
    }
}

impl<Limits> Probation<Limits> {
    /// Takes in where the `counted` readers are, and returns what those of the probation have yet to read. `logs` has
    /// the offsets of each partition that is online. If `counted` `is_complete`, a reader that it lacks has ceased to
    /// count; otherwise that reader stays at its marks.
    pub fn follow(
        &mut self,
        marks: &mut ReadMarks,
        (counted, logs): (&[CountedReader], &[Option<Range<i64>>]),
        is_complete: bool,
    ) -> Vec<Unread> {
        if Defence::Probation.is_removed() {
            return Vec::new();
        }
        // A lowering only adds readers. After a step of the clock, it does not move the end.
        if (marks.until_ms, marks.by_reader.len()) != (self.until_ms(), self.readers.len()) {
            *marks = ReadMarks {
                until_ms: self.until_ms(),
                by_reader: Vec::from_iter(self.readers.iter().map(|reader| reader.read_to.clone())),
            };
        }
        let in_view = counted.iter().filter_map(|one| {
            let place = self.find_reader(one.reader.kind.or_group(), &one.reader.name);
            Some((place.ok()?, one))
        });
        let in_view = BTreeMap::from_iter(in_view);
        let stores_marks = self.readers.len().saturating_mul(logs.len()) <= super::MAX_STORED_MARKS;
        let mut unread = Vec::new();
        for (place, (reader, marks)) in self.readers.iter_mut().zip(&mut marks.by_reader).enumerate() {
            let counted = in_view.get(&place);
            marks.resize(logs.len().max(marks.len()), NO_MARK);
            let mut has_fallen_back = false;
            for ((partition, log), mark) in (0..).zip(logs).zip(marks.iter_mut()) {
                let Some(log) = log else { continue };
                let position = counted.and_then(|counted| counted.counted_position(partition, log.end));
                let before = *mark;
                // The position of a declared reader is only a bound, which an edit may move back.
                if reader.kind == ReaderKind::Declared || (is_complete && *mark > log.end) {
                    *mark = NO_MARK;
                }
                *mark = mark_after(*mark, position);
                let stored = usize::try_from(partition)
                    .ok()
                    .and_then(|index| reader.read_to.get(index));
                let is_behind = matches!(position, Some(CountedPosition::At(offset)) if offset < *mark);
                has_fallen_back |= (is_behind || *mark < before) && stored != Some(mark);
                if position.is_some() || (!is_complete && *mark != NO_MARK) {
                    unread.push(Unread {
                        reader: place,
                        partition,
                        offsets: (*mark).clamp(log.start.min(log.end), log.end)..log.end,
                    });
                }
            }
            if has_fallen_back && is_complete && stores_marks {
                reader.read_to.clone_from(marks);
            }
        }
        unread
    }

    /// The need of the reader of `unread`, whose next record is `ms` old, or who has `bytes` to read.
    pub fn need_of(&self, unread: &Unread, ms: Option<i64>, bytes: Option<i64>) -> ReaderNeed {
        let reader = &self.readers[unread.reader];
        ReaderNeed {
            kind: reader.kind,
            name: reader.name.clone(),
            ms,
            bytes,
        }
    }
}
