//! What can release a pending change, so that a commit that cannot costs one lookup.
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use super::clamp::Clamped;
use super::impact::Impact;
use super::projected_partition::ReleaseConditions;
use super::readers::Reading;
use crate::contract::ReaderKind;
use crate::newtypes::Offset;
use crate::reason::Reason;

/// The readers that block a change, and the positions that they have to reach.
///
/// It only reports when to check the change again. That is also necessary when a segment of the topic is
/// rolled or deleted, at [`Watch::wake_at_ms`], and when the readers policy changes.
#[derive(Debug, Clone, Default)]
pub struct Watch {
    /// Readers that are waited for, by name, with their row in the tables below.
    groups: HashMap<Arc<str>, usize>,
    fetchers: HashMap<Arc<str>, usize>,
    /// Row by row, what the commits of the reader mean.
    readings: Vec<Reading>,
    /// Partitions that are waited for, with their column.
    places: HashMap<i32, usize>,
    columns: Vec<WatchColumn>,
    /// Row by row, which readers are waited for on which partition.
    awaited: Bits,
    /// Which of them are still short of the position.
    short: Bits,
    /// Partitions on which no reader is short any more.
    done: usize,
    /// Whether one partition is enough: each can step down by itself.
    any: bool,
    /// Whether any new reader can release the change.
    anyone: bool,
    /// By partition, what else can release the change.
    release: HashMap<i32, ReleaseConditions>,
    /// By partition, the least position that was unknown because it lay beyond the log end.
    beyond_end: HashMap<i32, i64>,
    /// The readers that block the change because they have stopped. Any commit may show that they run again.
    stopped: BTreeSet<Arc<str>>,
}

/// One partition that is waited for.
#[derive(Debug, Clone, Copy)]
struct WatchColumn {
    /// The position that every reader must reach.
    position: i64,
    short: usize,
}

/// A table of yes and no.
#[derive(Debug, Clone, Default)]
struct Bits(Vec<u64>);

impl Bits {
    fn get(&self, at: usize) -> bool {
        self.0.get(at / 64).is_some_and(|word| word >> (at % 64) & 1 == 1)
    }

    fn put(&mut self, at: usize, value: bool) {
        if self.0.len() <= at / 64 {
            self.0.resize(at / 64 + 1, 0);
        }
        let bit = 1 << (at % 64);
        if value {
            self.0[at / 64] |= bit;
        } else {
            self.0[at / 64] &= !bit;
        }
    }
}

impl Watch {
    /// Until every reader that blocks the change has read what it would lose. `reason` is why they block it.
    pub fn until_safe(impact: &Impact, reason: Reason) -> Self {
        let positions = impact
            .blocked
            .iter()
            .map(|blocked| (blocked.partition, blocked.safe_at));
        let mut watch = Self::over(impact, false, positions);
        watch.anyone |= reason == Reason::NoReadersKnown;
        watch
    }

    /// Waits until a clamped change can step down on any partition. `steps` are the partitions of
    /// [`Impact::blocked`] with what was applied there.
    pub fn until_step(impact: &Impact, steps: &[(i32, Clamped)]) -> Self {
        // A size limit is safe as soon as the unread bytes fit, which can be in the middle of a segment.
        let blocked = impact.blocked.iter();
        let safe_at: HashMap<i32, i64> = blocked.map(|one| (one.partition, one.safe_at)).collect();
        let positions = steps.iter().map(|(partition, step)| {
            (
                *partition,
                safe_at
                    .get(partition)
                    .map_or(step.steps_at, |at| step.steps_at.min(*at)),
            )
        });
        Self::over(impact, true, positions)
    }

    fn over(impact: &Impact, any: bool, positions: impl Iterator<Item = (i32, i64)>) -> Self {
        let mut watch = Self {
            any,
            anyone: impact.readers_checked == 0,
            release: impact
                .blocked
                .iter()
                .map(|blocked| (blocked.partition, blocked.release))
                .collect(),
            beyond_end: impact
                .blocked
                .iter()
                .filter_map(|blocked| Some((blocked.partition, blocked.beyond_end?)))
                .collect(),
            stopped: impact.losses.stopped.clone(),
            ..Self::default()
        };
        let positions: HashMap<i32, i64> = positions.collect();
        let (readers, partitions) = impact.losses.places();
        // The columns come first: how many there are is how long a row is.
        let mut columns: Vec<Option<usize>> = vec![None; partitions];
        for loss in impact.losses.iter() {
            let column = &mut columns[loss.place.1];
            if column.is_none()
                && let Some(position) = positions.get(&loss.partition).copied()
                && loss.from < position
            {
                *column = Some(watch.columns.len());
                watch.places.insert(loss.partition, watch.columns.len());
                watch.columns.push(WatchColumn { position, short: 0 });
            }
        }
        let mut rows: Vec<Option<usize>> = vec![None; readers];
        for loss in impact.losses.iter() {
            let Some(column) = columns[loss.place.1].filter(|at| loss.from < watch.columns[*at].position)
            else {
                continue;
            };
            let row = match rows[loss.place.0] {
                Some(row) => row,
                None => watch.row_of(loss.kind, loss.name, loss.reading),
            };
            rows[loss.place.0] = Some(row);
            watch.wait_for(row, column);
        }
        watch
    }

    /// The earliest time, in milliseconds, at which time alone can change the verdict: the settings in force
    /// take what the change would have taken. `None` where they never do. A wall clock that is set back is a
    /// reason of its own.
    pub fn wake_at_ms(&self) -> Option<i64> {
        self.release.values().filter_map(|release| release.at_ms).min()
    }

    /// Notes an append after which the partition's log is `size_bytes` long and ends at `log_end`. True when
    /// the change should be checked again.
    pub fn appended(&self, partition: i32, size_bytes: i64, Offset(log_end): Offset) -> bool {
        let release = self.release.get(&partition).is_some_and(|release| {
            release.on_append || release.at_bytes.is_some_and(|at_bytes| size_bytes >= at_bytes)
        });
        release
            || self
                .beyond_end
                .get(&partition)
                .is_some_and(|position| log_end >= *position)
    }

    /// Notes a commit or fetch: `position` is the offset as it was committed or fetched. True when the change
    /// should be checked again.
    pub fn moved(&mut self, kind: ReaderKind, name: &str, partition: i32, position: i64) -> bool {
        self.is_released_by(kind, name, partition, position) || self.stopped.contains(name)
    }

    fn is_released_by(&mut self, kind: ReaderKind, name: &str, partition: i32, position: i64) -> bool {
        let Some((at, column)) = self.place(kind, name, partition) else {
            return self.anyone;
        };
        let reading = self.readings[at / self.columns.len()];
        let is_short = reading.next_offset(position) < self.columns[column].position;
        if is_short == self.short.get(at) {
            return false;
        }
        self.short.put(at, is_short);
        let short = &mut self.columns[column].short;
        if is_short {
            self.done -= usize::from(*short == 0);
            *short += 1;
            return false;
        }
        *short = short.saturating_sub(1);
        let all_past = *short == 0;
        self.done += usize::from(all_past);
        all_past && (self.any || self.done == self.columns.len())
    }

    /// Whether the reader blocks the change.
    pub fn is_blocked_by(&self, kind: ReaderKind, name: &str) -> bool {
        self.rows(kind).contains_key(name)
    }

    /// The place of a blocking reader on a partition in the tables, and the column of the partition.
    fn place(&self, kind: ReaderKind, name: &str, partition: i32) -> Option<(usize, usize)> {
        let row = self.rows(kind).get(name)?;
        let column = *self.places.get(&partition)?;
        let at = row * self.columns.len() + column;
        self.awaited.get(at).then_some((at, column))
    }

    fn rows(&self, kind: ReaderKind) -> &HashMap<Arc<str>, usize> {
        if kind.is_group() {
            &self.groups
        } else {
            &self.fetchers
        }
    }

    fn row_of(&mut self, kind: ReaderKind, name: &Arc<str>, reading: Reading) -> usize {
        let next = self.readings.len();
        let rows = if kind.is_group() {
            &mut self.groups
        } else {
            &mut self.fetchers
        };
        *rows.entry(Arc::clone(name)).or_insert_with(|| {
            self.readings.push(reading);
            next
        })
    }

    fn wait_for(&mut self, row: usize, column: usize) {
        let at = row * self.columns.len() + column;
        if !self.awaited.get(at) {
            self.awaited.put(at, true);
            self.short.put(at, true);
            self.columns[column].short += 1;
        }
    }
}

#[cfg(test)]
mod tests;
