//! The positions on a topic as they are stored: each by itself while they are few, and else as bounds.
//!
//! Bounds keep at least as much. A group that vanishes unseen counts at the least offset of all groups, and is let go
//! only when retention has passed the greatest.
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use tidemark_core::contract::ReadersPolicy;
use tidemark_core::remembered::{
    CommitState, GroupPartitions, MOST_STORED_POSITIONS, PositionBounds, Remembered, RememberedPosition,
};
use tidemark_core::telemetry::defences::Defence;
use tidemark_core::telemetry::text::ranges;

use super::{BEFORE_ALL, Commit, GroupPartition, LastPositions, OTHER_GROUPS};

/// The most bytes of JSON in a list of positions, the bytes of one beside its group, and those of its spread.
const MOST_BYTES: usize = 90 << 10;
const POSITION_BYTES: usize = 80;
const SPREAD_BYTES: usize = 24;
/// The most bytes of JSON for the groups whose commits are in one state, and the bytes of one beside its name
/// and partitions.
const MOST_GROUP_BYTES: usize = 20 << 10;
const GROUP_BYTES: usize = 28;
/// The partitions that have bounds. On the others, a group that vanishes unseen may have been anywhere.
const MOST_BOUNDED: usize = 1_500;
/// The most commits that are recalled. Anybody may have edited what is stored.
const MOST_RECALLED: usize = 2_000_000;

type Entry<'a> = (&'a GroupPartition, &'a Commit);

/// What is stored of the positions on one topic. One of the two lists is empty.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct StoredPositions {
    pub exact: Vec<RememberedPosition>,
    pub bounds: Vec<PositionBounds>,
}

impl StoredPositions {
    pub fn is_empty(&self) -> bool {
        self.exact.is_empty() && self.bounds.is_empty()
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
            && self.exact.iter().zip(&stored.positions).all(is_ahead)
            && self.bounds.iter().zip(&stored.position_bounds).all(are_ahead)
    }
}

impl LastPositions {
    /// Adds what was stored, where nothing newer is known.
    pub fn recall(&mut self, stored: &Remembered) {
        for position in &stored.positions {
            let group: Arc<str> = Arc::from(position.group.as_str());
            // Release 0.4.0 cut its list off there, and trimmed nothing.
            if stored.positions.len() >= MOST_STORED_POSITIONS && position.standing == CommitState::Committed
            {
                self.partly_stored.insert(Arc::clone(&group));
            }
            let most = position
                .offset
                .saturating_add(position.spread.unwrap_or(0).max(0));
            self.commits.entry((group, position.partition)).or_insert(Commit {
                end: position.end,
                ..Commit::between(position.offset, most, position.standing)
            });
        }
        let groups = stored.position_bounds.iter().flat_map(|bounds| &bounds.groups);
        let unreadable = groups.filter(|group| runs(&group.partitions).any(|run| run.is_none()));
        self.partly_stored
            .extend(unreadable.map(|group| Arc::from(group.name.as_str())));
        let bounded = stored.position_bounds.iter().flat_map(|bounds| {
            bounds.groups.iter().flat_map(move |group| {
                let name: Arc<str> = Arc::from(group.name.as_str());
                runs(&group.partitions)
                    .flatten()
                    .flatten()
                    .map(move |number| ((Arc::clone(&name), number), bounded(bounds, number)))
            })
        });
        for (key, commit) in bounded.take(MOST_RECALLED) {
            self.commits.entry(key).or_insert(commit);
        }
    }

    /// What is worth storing, sorted by group and partition.
    pub fn to_store(&self, policy: &ReadersPolicy, trims: bool) -> StoredPositions {
        let worth = self
            .commits
            .iter()
            .filter(|(_, commit)| trims || commit.state != CommitState::Committed);
        let (mut needed, mut others): (Vec<Entry<'_>>, Vec<_>) =
            worth.partition(|((group, _), commit)| commit.is_needed(group, policy));
        let mut room = (MOST_STORED_POSITIONS - 1, MOST_BYTES);
        let mut fits = |((group, _), commit): &Entry<'_>| {
            let spread_bytes = commit.to_store().stored_spread().map_or(0, |_| SPREAD_BYTES);
            let bytes = POSITION_BYTES + group.len() + spread_bytes;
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
            return StoredPositions {
                exact: Vec::new(),
                bounds: states.filter_map(|state| bounds(&needed, state)).collect(),
            };
        }
        others.sort_by_cached_key(|((group, _), commit)| commit.importance(group, policy));
        needed.extend(others.into_iter().filter(fits));
        needed.sort_by_key(|(key, _)| *key);
        let exact = needed
            .into_iter()
            .map(|((group, partition), commit)| RememberedPosition {
                group: group.to_string(),
                partition: *partition,
                offset: commit.to_store().offset,
                spread: commit.to_store().stored_spread(),
                end: commit.end,
                standing: commit.state,
            });
        StoredPositions {
            exact: exact.collect(),
            bounds: Vec::new(),
        }
    }
}

impl Commit {
    /// The doubt about an epoch is stored as a position anywhere up to the commit. The next process finds the doubt
    /// again if the commit is still there.
    fn to_store(self) -> Self {
        match self.is_beyond_epoch && self.state == CommitState::Committed {
            true => Self {
                offset: BEFORE_ALL,
                spread: self.most().saturating_sub(BEFORE_ALL),
                ..self
            },
            false => self,
        }
    }

    fn stored_spread(self) -> Option<i64> {
        (self.spread > 0).then_some(self.spread)
    }
}

/// The bounds of those `commits`, sorted by group and partition, that are in this state.
fn bounds(commits: &[Entry<'_>], state: CommitState) -> Option<PositionBounds> {
    let commits = Vec::from_iter(commits.iter().filter(|(_, commit)| commit.state == state));
    let mut widest: BTreeMap<i32, Commit> = BTreeMap::new();
    for ((_, partition), commit) in &commits {
        let commit = commit.to_store();
        widest
            .entry(*partition)
            .and_modify(|all| all.widen(commit))
            .or_insert(commit);
    }
    let last = *widest.keys().next_back()?;
    let (mut groups, mut room, mut has_others) = (Vec::new(), MOST_GROUP_BYTES, false);
    for of_group in commits.chunk_by(|((one, _), _), ((other, _), _)| one == other) {
        let ((name, _), _) = of_group.first()?;
        let partitions = ranges(&Vec::from_iter(
            of_group.iter().map(|((_, partition), _)| *partition),
        ));
        match room
            .checked_sub(GROUP_BYTES + name.len() + partitions.len())
            .filter(|_| **name != *OTHER_GROUPS)
        {
            Some(left) => {
                room = left;
                groups.push(GroupPartitions {
                    name: name.to_string(),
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
    let by_partition = |figure: fn(&Commit) -> i64| {
        let partitions = (0..=last).take(count);
        partitions
            .map(|partition| widest.get(&partition).map_or(0, figure))
            .collect()
    };
    Some(PositionBounds {
        standing: state,
        groups,
        least: by_partition(|all| all.offset),
        spreads: by_partition(|all| all.spread),
        lags: by_partition(|all| all.end.saturating_sub(all.offset)),
    })
}

/// What `bounds` say of a commit on one partition.
fn bounded(bounds: &PositionBounds, partition: i32) -> Commit {
    let at = |figures: &[i64]| figures.get(usize::try_from(partition).ok()?).copied();
    let least = at(&bounds.least).unwrap_or(BEFORE_ALL);
    let above = |figures: &[i64]| at(figures).map_or(i64::MAX, |more| least.saturating_add(more.max(0)));
    Commit {
        end: above(&bounds.lags),
        ..Commit::between(least, above(&bounds.spreads), bounds.standing)
    }
}

/// The ranges of a text like `0-11,14`; `None` for one that cannot be read.
fn runs(ranges: &str) -> impl Iterator<Item = Option<RangeInclusive<i32>>> {
    ranges.split(',').map(|run| {
        let (first, last) = run.split_once('-').unwrap_or((run, run));
        Some(first.parse().ok()?..=last.parse().ok()?)
    })
}
