//! The positions on a topic as they are stored: each by itself while they are few, and else as bounds.
//!
//! Bounds keep at least as much. A group that vanishes unseen counts at the least offset of all groups, and is let go
//! only when retention has passed the greatest.
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use tidemark_core::contract::ReadersPolicy;
use tidemark_core::failpoints::defences::Defence;
use tidemark_core::positions::KnownPosition;
use tidemark_core::remembered::{
    CommitState, GroupPartitions, GroupTimes, MOST_STORED_POSITIONS, PositionBounds, Remembered,
    RememberedPosition,
};
use tidemark_core::retention::{Activity, Reading, Runs};
use tidemark_core::sorted_map::SortedMap;
use tidemark_core::text::ranges;

use super::group::{GroupMemory, NO_COMMIT, Source};
use super::{LastPositions, OTHER_GROUPS, counts, reading};

/// The most bytes of JSON in a list of positions, the bytes of one beside its group, and those of its spread.
const MOST_BYTES: usize = 90 << 10;
const POSITION_BYTES: usize = 80;
const SPREAD_BYTES: usize = 24;
/// The most bytes of JSON for the groups whose commits are in one state, and the bytes of one beside its name
/// and partitions.
const MOST_GROUP_BYTES: usize = 20 << 10;
const GROUP_BYTES: usize = 28;
/// The partitions that have bounds and a leader epoch. On the others, a group that vanishes unseen may have been anywhere.
const MOST_BOUNDED: usize = 1_500;
/// The most commits that are restored. Anybody may have edited what is stored.
const MAX_RESTORED: usize = 2_000_000;
/// The most bytes of JSON for the times of groups, and the bytes of one beside its name.
const MAX_TIMES_BYTES: usize = 12 << 10;
const TIMES_BYTES: usize = 72;
const FLAG_BYTES: usize = 20;

/// A position in the terms of what is stored, where every offset is a commit.
#[derive(Debug, Clone, Copy)]
struct Row<'a> {
    group: &'a str,
    partition: i32,
    state: CommitState,
    least: i64,
    most: i64,
    end: i64,
}

/// The bounds of a commit of which nothing is known. A group that commits the last record that it has read stands at -1
/// before it begins.
const ANYWHERE: (i64, i64) = (-1, i64::MAX);

/// What is stored of the positions on one topic. One of the first two lists is empty.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct StoredPositions {
    pub exact: Vec<RememberedPosition>,
    pub bounds: Vec<PositionBounds>,
    pub times: Vec<GroupTimes>,
    pub partitions: Option<i32>,
    pub leader_epochs: Vec<i32>,
}

impl StoredPositions {
    pub fn is_empty(&self) -> bool {
        self.exact.is_empty() && self.bounds.is_empty() && self.partitions.is_none()
    }

    /// Whether the same groups have only advanced since `stored`, which therefore keeps no fewer records.
    pub fn have_only_advanced(&self, stored: &Remembered) -> bool {
        let is_ahead = |(now, then): (&RememberedPosition, &RememberedPosition)| {
            (&now.group, now.partition, now.standing) == (&then.group, then.partition, then.standing)
                && then.offset <= now.offset
        };
        let are_ahead = |(now, then): (&PositionBounds, &PositionBounds)| {
            (now.standing, &now.groups, now.least.len()) == (then.standing, &then.groups, then.least.len())
                && now.least.iter().zip(&then.least).all(|(now, then)| then <= now)
        };
        (self.exact.len(), self.bounds.len()) == (stored.positions.len(), stored.position_bounds.len())
            && self.partitions == stored.partitions
            && self.exact.iter().zip(&stored.positions).all(is_ahead)
            && self.bounds.iter().zip(&stored.position_bounds).all(are_ahead)
    }
}

impl LastPositions {
    /// Adds the stored positions of which nothing newer is known.
    pub fn restore(&mut self, stored: &Remembered, policy: &ReadersPolicy) {
        let times = BTreeMap::from_iter(
            stored
                .group_times
                .iter()
                .map(|times| (times.name.as_str(), times)),
        );
        let restored = |name: &str| GroupMemory {
            expiries: Default::default(),
            returning: BTreeMap::new(),
            positions: SortedMap::new(),
            source: Source::Store,
            activity: Activity::Stopped,
            standstill: None,
            runs: match times.get(name).is_some_and(|times| times.has_come_back) {
                true => Runs::Again,
                false => Runs::First,
            },
            is_job: true,
            is_inherited: times.get(name).is_some_and(|times| times.is_inherited),
            never_begun: Default::default(),
            last_seen_ms: times
                .get(name)
                .and_then(|times| times.last_seen_ms.or(times.committed_after_ms)),
            renewed_after_ms: times.get(name).and_then(|times| times.renewed_after_ms),
        };
        let (mut groups, mut last_partition) = (BTreeMap::new(), None);
        for row in stored_rows(stored).take(MAX_RESTORED) {
            let group = groups.entry(row.group).or_insert_with(|| restored(row.group));
            let position = row.position(reading(row.group, policy), group.last_seen_ms);
            // Release 0.4.0 cut its list off there, and trimmed nothing.
            if stored.positions.len() >= MOST_STORED_POSITIONS && row.state == CommitState::Committed {
                group.source = Source::PartialStore;
            }
            last_partition = last_partition.max(Some(row.partition));
            group.positions.entry(row.partition).or_insert(position);
            if row.end < i64::MAX {
                let end = self.ends.entry(row.partition).or_insert(row.end);
                *end = row.end.max(*end);
            }
        }
        let listed = stored.position_bounds.iter().flat_map(|bounds| &bounds.groups);
        for group in listed.filter(|group| runs(&group.partitions).any(|run| run.is_none())) {
            groups
                .entry(&group.name)
                .or_insert_with(|| restored(&group.name))
                .source = Source::PartialStore;
        }
        // Releases up to 0.5.0 store no number of partitions. A whole list with the groups that are still there shows it.
        let is_whole = groups.values().all(|group| group.source == Source::Store)
            && groups
                .values()
                .flat_map(|group| group.positions.values())
                .any(KnownPosition::is_present);
        let followed = last_partition
            .filter(|_| is_whole)
            .map(|last| last.saturating_add(1));
        if self.partitions.is_none() {
            (self.partitions, self.partitions_source) = match stored.partitions {
                Some(count) => (Some(count), Source::Store),
                None => (followed, followed.map_or(Source::Poll, |_| Source::PartialStore)),
            };
        }
        for (partition, &epoch) in (0..).zip(&stored.leader_epochs).filter(|(_, epoch)| **epoch >= 0) {
            let earliest = self.epochs.entry(partition).or_insert(epoch);
            *earliest = epoch.min(*earliest);
        }
        for (name, mut group) in groups {
            let mut positions = std::mem::take(&mut group.positions);
            let known = self.groups.entry(Arc::from(name)).or_insert(group);
            positions.extend(std::mem::take(&mut known.positions));
            known.positions = positions;
        }
    }

    pub(crate) fn includes(&self, stored: &Remembered) -> bool {
        let known = |row: Row<'_>| self.groups.get(row.group)?.positions.get(&row.partition);
        let mut rows = stored_rows(stored).take(MAX_RESTORED);
        rows.all(|row| row.state == CommitState::Released || known(row).is_some())
    }

    /// What is worth storing, sorted by group and partition. A group that reads on is stored only if it `is_wanted`.
    pub(crate) fn to_store(
        &self,
        policy: &ReadersPolicy,
        is_wanted: impl Fn(&str) -> bool,
    ) -> StoredPositions {
        let (mut needed, mut released, mut times) = (Vec::new(), Vec::new(), Vec::new());
        // The number of partitions shows the next process which ones were added beside a job.
        let mut has_job = self.partitions_source == Source::Store;
        for (name, group) in self
            .groups
            .iter()
            .filter(|(name, group)| counts(name, policy) || group.awaits_partition())
        {
            let has_stopped = group.activity != Activity::Running;
            let is_lasting = group.is_lasting(name, policy);
            let is_stored = is_lasting
                && (has_stopped || is_wanted(name) || group.awaits_partition() || group.has_come_back());
            has_job |= is_lasting && group.is_job && group.positions.values().any(KnownPosition::is_present);
            let (reading, count) = (reading(name, policy), needed.len());
            for (partition, position) in &group.positions {
                let mut row = self.row(name, *partition, position, reading);
                if group.is_job && *position == KnownPosition::NotBegun {
                    row.least = NO_COMMIT;
                }
                match row.state {
                    CommitState::Released => released.push(row),
                    CommitState::Committed if !is_stored => {}
                    _ => needed.push(row),
                }
            }
            times.extend((needed.len() > count).then(|| group.times(name)).flatten());
        }
        let partitions = 0..=needed.iter().map(|row| row.partition).max().unwrap_or(-1);
        let epochs = partitions.map(|partition| self.epochs.get(&partition).copied().unwrap_or(-1));
        let (exact, bounds) = fit(needed, released);
        // A status can only say when a group was last seen if that is stored.
        times.sort_by_key(|times| {
            (
                !times.has_come_back,
                !times.is_inherited,
                times.last_seen_ms.is_none(),
            )
        });
        let mut bytes = 0;
        times.retain(|times| {
            bytes += TIMES_BYTES
                + times.name.len()
                + (usize::from(times.has_come_back) + usize::from(times.is_inherited)) * FLAG_BYTES;
            bytes <= MAX_TIMES_BYTES
        });
        StoredPositions {
            partitions: self.partitions.filter(|_| {
                self.partitions_source != Source::PartialStore
                    && (has_job || !exact.is_empty() || !bounds.is_empty())
            }),
            exact,
            bounds,
            times,
            leader_epochs: epochs.take(MOST_BOUNDED).collect(),
        }
    }

    fn row<'a>(&self, group: &'a str, partition: i32, position: &KnownPosition, reading: Reading) -> Row<'a> {
        let commits = |least: i64, most: i64| (reading.commit_for(least), reading.commit_for(most));
        let start = self.start(partition);
        let (state, (least, most)) = match position {
            KnownPosition::Committed { offset } => (CommitState::Committed, (*offset, *offset)),
            KnownPosition::Bounded { offsets } => (CommitState::Committed, offsets.clone().into_inner()),
            KnownPosition::NotBegun => (CommitState::Committed, commits(start, start)),
            KnownPosition::Truncated { offset } => {
                (CommitState::BeyondEnd, offset.map_or(ANYWHERE, |at| (at, at)))
            }
            KnownPosition::Gone { next, .. } => (CommitState::Vanished, commits(*next.start(), *next.end())),
            KnownPosition::Released { unread, .. } => {
                (CommitState::Released, commits(unread.start, unread.start))
            }
        };
        Row {
            group,
            partition,
            state,
            least,
            most,
            end: self.end(partition, position).unwrap_or(i64::MAX),
        }
    }
}

impl GroupMemory {
    /// A group that reads on has no time of its last sighting, which would cause a write every hour.
    fn times(&self, name: &str) -> Option<GroupTimes> {
        let gone = self.positions.values().filter_map(KnownPosition::as_gone);
        let last_seen_ms = match gone.map(|position| position.updated_ms).max() {
            Some(ms) => (ms >= 0).then_some(ms),
            None => self.last_seen_ms.filter(|_| self.activity == Activity::Stopped),
        };
        let is_needed =
            last_seen_ms.or(self.renewed_after_ms).is_some() || self.has_come_back() || self.is_inherited;
        is_needed.then(|| GroupTimes {
            name: name.to_owned(),
            last_seen_ms,
            committed_after_ms: None,
            renewed_after_ms: self.renewed_after_ms,
            has_come_back: self.has_come_back(),
            is_inherited: self.is_inherited,
        })
    }
}

impl Row<'_> {
    fn position(self, reading: Reading, last_seen_ms: Option<i64>) -> KnownPosition {
        let bounded = KnownPosition::Bounded {
            offsets: self.least..=self.most,
        };
        let (next, is_certain) = (bounded.next(reading), false);
        match self.state {
            CommitState::Committed => bounded,
            CommitState::BeyondEnd => KnownPosition::Truncated {
                offset: (self.least == self.most).then_some(self.least),
            },
            CommitState::Vanished => KnownPosition::Gone {
                next,
                last_seen_ms,
                is_certain,
            },
            CommitState::Released => KnownPosition::Released {
                unread: *next.start()..self.end,
                is_certain,
            },
        }
    }

    fn spread(self) -> i64 {
        self.most.saturating_sub(self.least)
    }
}

fn stored_rows(stored: &Remembered) -> impl Iterator<Item = Row<'_>> {
    let exact = stored.positions.iter().map(|position| Row {
        group: &position.group,
        partition: position.partition,
        state: position.standing,
        least: position.offset,
        most: position
            .offset
            .saturating_add(position.spread.unwrap_or(0).max(0)),
        end: position.end,
    });
    let bounded = stored.position_bounds.iter().flat_map(|bounds| {
        bounds.groups.iter().flat_map(move |group| {
            let partitions = runs(&group.partitions).flatten().flatten();
            partitions.map(move |partition| bounded(bounds, &group.name, partition))
        })
    });
    exact.chain(bounded)
}

/// The `needed` rows with as many `released` ones as fit, or else their bounds.
fn fit<'a>(
    mut needed: Vec<Row<'a>>,
    mut released: Vec<Row<'a>>,
) -> (Vec<RememberedPosition>, Vec<PositionBounds>) {
    let mut room = (MOST_STORED_POSITIONS - 1, MOST_BYTES);
    let mut fits = |row: &Row<'_>| {
        let bytes = POSITION_BYTES + row.group.len() + if row.spread() > 0 { SPREAD_BYTES } else { 0 };
        let left = room.0.checked_sub(1).zip(room.1.checked_sub(bytes));
        left.map(|left| room = left).is_some()
    };
    if !needed.iter().all(&mut fits) {
        let states = [
            CommitState::BeyondEnd,
            CommitState::Vanished,
            CommitState::Committed,
        ];
        let states = states
            .into_iter()
            .filter(|_| !Defence::PositionBounds.is_removed());
        return (
            Vec::new(),
            states.filter_map(|state| bounds(&needed, state)).collect(),
        );
    }
    released.sort_by_key(|row| row.least.saturating_sub(row.end));
    needed.extend(released.into_iter().filter(fits));
    needed.sort_by_key(|row| (row.group, row.partition));
    let exact = needed.into_iter().map(|row| RememberedPosition {
        group: row.group.to_owned(),
        partition: row.partition,
        offset: row.least,
        spread: (row.spread() > 0).then_some(row.spread()),
        end: row.end,
        standing: row.state,
    });
    (exact.collect(), Vec::new())
}

/// The bounds of those `rows`, sorted by group and partition, that are in this state.
fn bounds(rows: &[Row<'_>], state: CommitState) -> Option<PositionBounds> {
    let rows = Vec::from_iter(rows.iter().filter(|row| row.state == state));
    let mut widest: BTreeMap<i32, Row<'_>> = BTreeMap::new();
    for row in &rows {
        let all = widest.entry(row.partition).or_insert(**row);
        (all.least, all.most) = (all.least.min(row.least), all.most.max(row.most));
    }
    let last = *widest.keys().next_back()?;
    let (mut groups, mut room, mut has_others) = (Vec::new(), MOST_GROUP_BYTES, false);
    for of_group in rows.chunk_by(|one, other| one.group == other.group) {
        let name = of_group.first()?.group;
        let partitions = ranges(&Vec::from_iter(of_group.iter().map(|row| row.partition)));
        match room
            .checked_sub(GROUP_BYTES + name.len() + partitions.len())
            .filter(|_| name != OTHER_GROUPS)
        {
            Some(left) => {
                room = left;
                groups.push(GroupPartitions {
                    name: name.to_owned(),
                    partitions,
                });
            }
            None => has_others = true,
        }
    }
    groups.extend(has_others.then(|| GroupPartitions {
        name: OTHER_GROUPS.to_owned(),
        partitions: format!("0-{last}"),
    }));
    // A commit beyond the end says nothing about the records of its log.
    let count = if state == CommitState::BeyondEnd {
        0
    } else {
        MOST_BOUNDED
    };
    let by_partition = |figure: fn(&Row<'_>) -> i64| {
        let partitions = (0..=last).take(count);
        partitions
            .map(|partition| widest.get(&partition).map_or(0, figure))
            .collect()
    };
    Some(PositionBounds {
        standing: state,
        groups,
        least: by_partition(|all| all.least),
        spreads: by_partition(|all| all.spread()),
        lags: by_partition(|all| all.end.saturating_sub(all.least)),
    })
}

/// What `bounds` say of a commit on one partition.
fn bounded<'a>(bounds: &PositionBounds, group: &'a str, partition: i32) -> Row<'a> {
    let at = |figures: &[i64]| figures.get(usize::try_from(partition).ok()?).copied();
    let least = at(&bounds.least).unwrap_or(ANYWHERE.0);
    let above = |figures: &[i64]| at(figures).map_or(i64::MAX, |more| least.saturating_add(more.max(0)));
    Row {
        group,
        partition,
        state: bounds.standing,
        least,
        most: above(&bounds.spreads),
        end: above(&bounds.lags),
    }
}

/// The ranges of a text like `0-11,14`; `None` for one that cannot be read.
fn runs(ranges: &str) -> impl Iterator<Item = Option<RangeInclusive<i32>>> {
    ranges.split(',').map(|run| {
        let (first, last) = run.split_once('-').unwrap_or((run, run));
        Some(first.parse().ok()?..=last.parse().ok()?)
    })
}
