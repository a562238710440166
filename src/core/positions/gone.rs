//! Puts readers that are gone among those that the storage shows.
use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use super::uncommitted::is_same_consumer;
use super::{KnownPosition, Sighting, step};
use crate::contract::{ReaderKind, ReadersPolicy};
use crate::retention::{Position, PositionState, Reader, Reading, Role, is_throwaway};
use crate::survey::ReaderSurvey;

/// By partition on which a reader is gone, from when on the limits in force may delete its next record, ms.
#[derive(Debug, Clone, Default)]
pub struct NextExpiries(pub BTreeMap<i32, i64>);

impl NextExpiries {
    /// Reads them from a survey that was made at `at_ms`.
    pub fn surveyed(reader: &ReaderSurvey, at_ms: i64) -> Self {
        let gone = reader.positions.iter().filter(|one| one.is_gone);
        Self(BTreeMap::from_iter(gone.filter_map(|one| {
            let is_full = one.headroom_bytes.is_some_and(|left| left <= 0);
            let headroom_ms = if is_full { 0 } else { one.headroom_ms? };
            Some((one.partition, at_ms.saturating_add(headroom_ms)))
        })))
    }

    /// Whether the loss of its next record releases the reader. Only retention does: after a purge, or a lowering by
    /// others, the reader still wants the rest.
    pub fn releases(&self, partition: i32, now_ms: i64) -> bool {
        self.0.get(&partition).is_some_and(|ms| *ms <= now_ms)
    }
}

/// Whether a reader goes on counting when it drops out of view. A throw-away reader does not, unless it is required.
pub fn outlasts_its_offsets(
    kind: ReaderKind,
    name: &str,
    has_come_back: bool,
    policy: &ReadersPolicy,
) -> bool {
    !is_throwaway(kind, name, has_come_back) || Role::named(kind, name, policy) == Role::Required
}

/// Whether the end of a group's offsets is reported, and what it loses afterwards.
pub fn is_followed(group: &str, has_come_back: bool, policy: &ReadersPolicy) -> bool {
    !policy.ignores(group) && outlasts_its_offsets(ReaderKind::Group, group, has_come_back, policy)
}

/// Where a reader counts that went at one of the `next` offsets. A log that is unknown may have its next record.
pub(super) fn counted_at(
    next: RangeInclusive<i64>,
    last_seen_ms: i64,
    log: Option<Range<i64>>,
) -> Option<Position> {
    let last_seen_ms = Some(last_seen_ms);
    let gone = KnownPosition::Gone {
        next,
        last_seen_ms,
        is_certain: false,
    };
    let log = log.unwrap_or(0..i64::MAX).into();
    let stepped = step(
        Some(gone),
        Sighting::Missing { last_seen_ms },
        log,
        Reading::NextOffset,
    );
    stepped.position?.as_gone()
}

/// Counts readers at the expired positions that the storage itself has kept. `log` gives the offsets of a partition from
/// its start to its end.
///
/// A required group stays unknown, which keeps more.
pub fn recall_expired(
    readers: &mut [Reader],
    policy: &ReadersPolicy,
    log: impl Fn(i32) -> Option<Range<i64>>,
) {
    for reader in readers {
        let is_expired = |position: &Position| matches!(position.state, PositionState::Expired(_));
        if !reader.positions.iter().any(is_expired)
            || Role::of(reader, policy) == Role::Required
            || !outlasts_its_offsets(reader.kind, &reader.name, reader.has_come_back, policy)
        {
            continue;
        }
        let reading = Reading::named(reader.kind, &reader.name, policy);
        for (partition, position) in (0..).zip(&mut reader.positions) {
            if let PositionState::Expired(Some(last)) = position.state {
                let (next, log) = (reading.next_offset(last), log(partition));
                // Where a group had not begun, the log start stands for its commit, and is no record that it has read.
                let is_at_start = log.as_ref().is_some_and(|log| log.start == last);
                let least = if is_at_start { last } else { next };
                *position = counted_at(least..=next, position.updated_ms, log).unwrap_or(*position);
            }
        }
        if reader.kind == ReaderKind::Mirror {
            recall_unsynced(reader, &log);
        }
    }
}

/// A mirror counts from the log start on a partition without a sync, while that log is whole or it counts elsewhere.
fn recall_unsynced(mirror: &mut Reader, log: impl Fn(i32) -> Option<Range<i64>>) {
    let counts = mirror.positions.iter().any(|position| position.is_gone());
    let most = if counts { i64::MAX } else { 0 };
    for (partition, position) in (0..).zip(&mut mirror.positions) {
        if position.state == PositionState::Expired(None) {
            *position = counted_at(0..=most, position.updated_ms, log(partition)).unwrap_or(*position);
        }
    }
}

/// Adds the remembered positions of the readers that are `gone`, or have not begun a partition, wherever the
/// storage shows none that counts.
pub fn add_gone(readers: &mut Vec<Reader>, gone: &[Reader]) {
    if gone.is_empty() {
        return;
    }
    let key = |reader: &Reader| (reader.kind, Arc::clone(&reader.name));
    let mut places: HashMap<_, usize> = readers.iter().map(key).zip(0..).collect();
    let gone = Vec::from_iter(
        gone.iter()
            .filter_map(|remembered| unless_resumed(remembered, readers)),
    );
    for remembered in gone.iter().map(AsRef::as_ref) {
        let place = *places.entry(key(remembered)).or_insert_with(|| {
            readers.push(remembered.clone());
            readers.len() - 1
        });
        for (shown, last) in readers[place].positions.iter_mut().zip(&remembered.positions) {
            match (shown.state, last.state) {
                (PositionState::Absent | PositionState::Expired(_), PositionState::Gone(_))
                | (PositionState::Absent, PositionState::Assigned) => *shown = *last,
                (PositionState::Gone(next), PositionState::Gone(earlier)) if earlier < next => *shown = *last,
                _ => {}
            }
        }
    }
}

/// A remembered consumer without a group, less the partitions that it fetches now from any address. `None` if that leaves
/// none.
fn unless_resumed<'a>(remembered: &'a Reader, shown: &[Reader]) -> Option<Cow<'a, Reader>> {
    if remembered.kind != ReaderKind::Fetcher {
        return Some(Cow::Borrowed(remembered));
    }
    let mut rest = remembered.clone();
    let instances = shown
        .iter()
        .filter(|reader| reader.kind == rest.kind && is_same_consumer(&reader.name, &remembered.name));
    for instance in instances {
        for (last, fetched) in rest.positions.iter_mut().zip(&instance.positions) {
            if matches!(fetched.state, PositionState::At(_)) {
                *last = Position::default();
            }
        }
    }
    rest.positions
        .iter()
        .any(|last| last.is_gone())
        .then_some(Cow::Owned(rest))
}
