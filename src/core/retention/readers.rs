//! The readers of a topic and their positions.
//!
//! A position is the next offset a reader will read. Nothing here trusts it: a commit is an unchecked number
//! that may be negative, lie beyond the log end or have been made on an earlier topic of the same name. What
//! cannot be a position on this log is unknown, and an unknown position is taken to be the worst one.
use std::borrow::Cow;
use std::collections::HashSet;
use std::sync::Arc;

use super::throwaway::{is_throwaway, is_uuid};
use crate::contract::{ReaderKind, ReadersPolicy};
use crate::names::matches;
use crate::text;

/// The state of one reader's position on one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PositionState {
    /// No position, and no sign that it reads this partition.
    #[default]
    Absent,
    /// The reader is assigned the partition and has not committed: it reads from the log start.
    Assigned,
    /// The next offset it will read, as committed or fetched. Any number.
    At(i64),
    /// The reader committed this offset when it was beyond the log end, or the log has been shorter since. Where the
    /// log has grown past it, it holds other records there.
    BeyondEnd(i64),
    /// The reader committed this offset on an earlier topic of the same name.
    EarlierTopic(i64),
    /// The reader had a position that has expired; the last one, if that is remembered.
    Expired(Option<i64>),
    /// The reader committed this offset with a leader epoch that ends before it. Either the log was cut since, or its client
    /// commits an outdated epoch.
    BeyondEpoch(i64),
    /// The reader reads the partition, and the brokers cannot report its position now.
    Unreadable,
    /// The reader has dropped out of view, and still counts. This is the first offset that it may not have read.
    Gone(i64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    pub state: PositionState,
    /// When it was committed, fetched or last seen, in milliseconds; negative where that is not known.
    pub updated_ms: i64,
}

impl Position {
    /// Whether it is known only because it is remembered.
    pub fn is_gone(self) -> bool {
        matches!(self.state, PositionState::Gone(_))
    }
}

impl Default for Position {
    fn default() -> Self {
        PositionState::Absent.into()
    }
}

impl From<PositionState> for Position {
    fn from(state: PositionState) -> Self {
        Self {
            state,
            updated_ms: -1,
        }
    }
}

/// Someone who reads a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reader {
    /// Any but [`ReaderKind::Required`]: the guard itself adds a required group that is in no list.
    pub kind: ReaderKind,
    /// Group id, client id and address, or the name that the resource declares.
    pub name: Arc<str>,
    /// Positions by partition number. A partition past the end is [`PositionState::Absent`].
    pub positions: Vec<Position>,
    /// Whether it is a group with a UUID for a name that was seen to run more than once.
    pub has_come_back: bool,
    /// Whether it is a group that is known to have no members.
    pub is_empty: bool,
}

impl Reader {
    /// A consumer group. `positions` are by partition number.
    pub fn group(name: &str, positions: impl IntoIterator<Item = PositionState>) -> Self {
        Self::with_kind(ReaderKind::Group, name, positions)
    }

    /// A reader that a resource declares. `positions` are by partition number.
    pub fn declared(name: &str, positions: impl IntoIterator<Item = PositionState>) -> Self {
        Self::with_kind(ReaderKind::Declared, name, positions)
    }

    /// A consumer without a group, at its last fetch offsets by partition number.
    #[cfg(any(test, feature = "test-support"))]
    pub fn fetcher(name: &str, positions: impl IntoIterator<Item = PositionState>) -> Self {
        Self::with_kind(ReaderKind::Fetcher, name, positions)
    }

    fn with_kind(kind: ReaderKind, name: &str, positions: impl IntoIterator<Item = PositionState>) -> Self {
        Self {
            kind,
            name: name.into(),
            positions: positions.into_iter().map(Position::from).collect(),
            has_come_back: false,
            is_empty: false,
        }
    }

    /// See [`is_throwaway`].
    pub fn is_throwaway(&self) -> bool {
        is_throwaway(self.kind, &self.name, self.has_come_back)
    }

    /// Whether it is [a lasting reader](is_lasting_reader) without being required.
    fn is_lasting(&self) -> bool {
        is_lasting_reader(self.kind, &self.name, self.has_come_back)
    }

    /// Whether it counts only at remembered positions. A group that still has an offset on some partition is not gone.
    pub fn is_gone(&self) -> bool {
        let is_shown = |one: &Position| {
            !matches!(
                one.state,
                PositionState::Absent | PositionState::Expired(_) | PositionState::Gone(_)
            )
        };
        self.positions.iter().any(|one| one.is_gone())
            && !(self.kind == ReaderKind::Group && self.positions.iter().any(is_shown))
    }

    /// Whether it is a throw-away group without members. Only one with a UUID for a name may come back.
    fn has_ended(&self) -> bool {
        self.is_empty && self.is_throwaway() && !is_uuid(&self.name)
    }

    /// Whether all that is known of it is that its commits have expired.
    fn has_only_expired(&self) -> bool {
        let gone =
            |position: &Position| matches!(position.state, PositionState::Absent | PositionState::Expired(_));
        self.positions.iter().all(gone)
    }

    /// With positions that are the next offset it will read, whatever `policy` says that it commits.
    /// [`counted_readers`] and [`check_readers`](super::check_readers) do this themselves: it must not be done
    /// twice.
    pub fn under(&self, policy: &ReadersPolicy) -> Cow<'_, Self> {
        let reading = Reading::named(self.kind, &self.name, policy);
        let mut reader = Cow::Borrowed(self);
        if reading != Reading::NextOffset {
            for position in &mut reader.to_mut().positions {
                position.state = reading.position(position.state);
            }
        }
        // The syncs of a mirror stay on the cluster, so one that is required keeps its positions.
        if self.kind == ReaderKind::Mirror && Role::of(self, policy) == Role::Required {
            for position in &mut reader.to_mut().positions {
                position.state = match position.state {
                    PositionState::Expired(last) => last.map_or(PositionState::Assigned, PositionState::At),
                    PositionState::Gone(next) => PositionState::At(next),
                    other => other,
                };
            }
        }
        reader
    }

    /// Its position on `partition`.
    pub fn position(&self, partition: i32) -> Position {
        usize::try_from(partition)
            .ok()
            .and_then(|index| self.positions.get(index))
            .copied()
            .unwrap_or_default()
    }
}

/// How a policy reads the stored positions of a reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    /// As the next offset it will read: Kafka's convention.
    NextOffset,
    /// As the last offset it has read: a group of [`ReadersPolicy::commit_last_read`].
    LastRead,
    /// Not at all: a declared reader that begins at the log start at each restart.
    FromStart,
}

impl Reading {
    pub fn named(kind: ReaderKind, name: &str, policy: &ReadersPolicy) -> Self {
        let mut patterns = policy.commit_last_read.iter();
        match kind {
            ReaderKind::Group | ReaderKind::Required if patterns.any(|pattern| matches(pattern, name)) => {
                Self::LastRead
            }
            ReaderKind::Declared if policy.readers_from_start().any(|reader| reader.name == name) => {
                Self::FromStart
            }
            _ => Self::NextOffset,
        }
    }

    /// The next offset of a reader that has committed `offset`. What is negative is no offset, and stays so.
    pub fn next_offset(self, offset: i64) -> i64 {
        offset.saturating_add(i64::from(self == Self::LastRead && offset >= 0))
    }

    /// What a reader commits whose next offset is `next`.
    pub fn commit_for(self, next: i64) -> i64 {
        next.saturating_sub(self.next_offset(0))
    }

    fn position(self, stored: PositionState) -> PositionState {
        match (self, stored) {
            (Self::FromStart, _) => PositionState::Assigned,
            (_, PositionState::At(offset)) => PositionState::At(self.next_offset(offset)),
            (_, PositionState::BeyondEpoch(offset)) => PositionState::BeyondEpoch(self.next_offset(offset)),
            (_, stored) => stored,
        }
    }
}

/// A reader's position after a comparison with the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CountedPosition {
    /// At this offset, which may lie below the log start: the records between are lost already.
    At(i64),
    /// Assigned without a commit: at the log start.
    FromStart,
    /// Not known, so at the log start: the worst it can be.
    Unknown(Unknown),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unknown {
    /// Committed on an earlier topic of the same name.
    EarlierTopic(i64),
    /// Beyond the log end: the log was truncated, or the topic deleted and created again.
    BeyondEnd(i64),
    /// The offset was beyond the log end, and stays unknown until the next commit.
    OnceBeyondEnd(i64),
    Negative(i64),
    /// Expired; the last one, if that is remembered.
    Expired(Option<i64>),
    /// A required group without a commit here.
    NeverCommitted,
    /// See [`PositionState::BeyondEpoch`].
    BeyondEpoch(i64),
    /// See [`PositionState::Unreadable`].
    Unreadable,
}

impl CountedPosition {
    /// The checked position of a reader on a log that ends at `log_end`; `None` where it does not read the
    /// partition.
    pub fn of(state: PositionState, required: bool, log_end: i64) -> Option<Self> {
        match state {
            PositionState::Absent if required => Some(Self::Unknown(Unknown::NeverCommitted)),
            PositionState::Absent => None,
            PositionState::Assigned => Some(Self::FromStart),
            PositionState::At(offset) if offset < 0 => Some(Self::Unknown(Unknown::Negative(offset))),
            PositionState::At(offset) | PositionState::BeyondEpoch(offset) if offset > log_end => {
                Some(Self::Unknown(Unknown::BeyondEnd(offset)))
            }
            PositionState::BeyondEpoch(offset) => Some(Self::Unknown(Unknown::BeyondEpoch(offset))),
            PositionState::Unreadable => Some(Self::Unknown(Unknown::Unreadable)),
            PositionState::At(offset) => Some(Self::At(offset)),
            PositionState::BeyondEnd(offset) => Some(Self::Unknown(Unknown::OnceBeyondEnd(offset))),
            PositionState::EarlierTopic(offset) => Some(Self::Unknown(Unknown::EarlierTopic(offset))),
            PositionState::Gone(_) if required => Some(Self::Unknown(Unknown::Expired(None))),
            PositionState::Gone(next) => Some(Self::At(next)),
            // An expired commit that still counts has become `Gone`.
            PositionState::Expired(last) if required => Some(Self::Unknown(Unknown::Expired(last))),
            PositionState::Expired(_) => None,
        }
    }

    /// The first offset it has not read, never below `log_start`.
    pub fn next_offset(self, log_start: i64) -> i64 {
        match self {
            Self::At(offset) => offset.max(log_start),
            Self::FromStart | Self::Unknown(_) => log_start,
        }
    }

    /// The position as a number to show, where it is one.
    pub fn position(self, log_start: i64) -> Option<i64> {
        match self {
            Self::At(offset) => Some(offset),
            Self::FromStart => Some(log_start),
            Self::Unknown(_) => None,
        }
    }

    /// Why the position is unknown, in words; `None` where it is known.
    pub fn why_unknown(self) -> Option<String> {
        match self {
            Self::Unknown(unknown) => Some(unknown.to_string()),
            Self::At(_) | Self::FromStart => None,
        }
    }

    pub fn is_unknown(self) -> bool {
        matches!(self, Self::Unknown(_))
    }
}

/// Whether a policy counts a reader. Every place that asks who counts (the guard, passes, status, metrics,
/// events) asks here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The reader counts, and must have a known position on every partition.
    Required,
    /// The reader counts where it has a position.
    Counted,
    /// A group that is left out by the pattern at this place of [`ReadersPolicy::ignored`].
    Ignored(usize),
}

impl Role {
    /// What `policy` makes of `reader`. A group that is both required and ignored is required.
    pub fn of(reader: &Reader, policy: &ReadersPolicy) -> Self {
        Self::named(reader.kind, &reader.name, policy)
    }

    /// What `policy` makes of a reader of which only kind and name are at hand.
    pub fn named(kind: ReaderKind, name: &str, policy: &ReadersPolicy) -> Self {
        if !kind.can_be_listed() {
            return Self::Counted;
        }
        if policy.requires(name) {
            return Self::Required;
        }
        policy
            .ignored
            .iter()
            .position(|ignored| matches(&ignored.group, name))
            .map_or(Self::Counted, Self::Ignored)
    }

    /// Whether `reader`, which has this role, counts.
    fn counts(self, reader: &Reader) -> bool {
        match self {
            Self::Required => true,
            Self::Counted => !reader.has_only_expired() && !reader.has_ended(),
            Self::Ignored(_) => false,
        }
    }
}

impl ReadersPolicy {
    /// Whether it leaves out a group of this name.
    pub fn ignores(&self, group: &str) -> bool {
        matches!(Role::named(ReaderKind::Group, group, self), Role::Ignored(_))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountedReader {
    pub reader: Reader,
    /// Whether it must have a known position on every partition.
    pub required: bool,
    /// See [`ReadersPolicy::published`].
    pub is_published: bool,
}

impl CountedReader {
    /// See [`is_lasting_reader`].
    pub fn is_lasting(&self) -> bool {
        (self.required || self.reader.is_lasting()) && !self.is_published
    }

    /// Whether a verdict means it by this kind and name. A required group without a position has a kind of its own there.
    pub fn is_named(&self, kind: ReaderKind, name: &str) -> bool {
        *self.reader.name == *name
            && (self.reader.kind == kind || (self.required && kind == ReaderKind::Required))
    }

    /// Its checked position on a partition whose log ends at `log_end`; `None` where it does not read it.
    pub fn counted_position(&self, partition: i32, log_end: i64) -> Option<CountedPosition> {
        CountedPosition::of(self.reader.position(partition).state, self.required, log_end)
    }

    /// Where its position is unknown on such a partition: `group billing, partition 3: CAUSE`.
    pub fn unknown_on(&self, partition: i32, log_end: i64) -> Option<String> {
        let cause = self.counted_position(partition, log_end)?.why_unknown()?;
        let (kind, name) = (self.reader.kind.noun(), text::name(&self.reader.name));
        Some(format!("{kind} {name}, partition {partition}: {cause}"))
    }
}

/// Whether a counted reader shows that somebody takes care of a topic. Only such a one satisfies `whenNone`, starts
/// trim and grounds advice; the others only ever keep records. A reader that is required always does.
///
/// A fetch offset does not say that the records before it were read. A mirror copies what its patterns match, and the
/// syncs of a deleted one stay.
pub fn is_lasting_reader(kind: ReaderKind, name: &str, has_come_back: bool) -> bool {
    match kind {
        ReaderKind::Required | ReaderKind::Declared => true,
        ReaderKind::Fetcher | ReaderKind::Mirror => false,
        ReaderKind::Group | ReaderKind::Share => !is_throwaway(kind, name, has_come_back),
    }
}

/// Whether one of the counted `readers`, each with whether it is required, is a known reader for `whenNone`.
pub fn has_known_reader<'a>(
    mut readers: impl Iterator<Item = (&'a Reader, bool)>,
    policy: &ReadersPolicy,
) -> bool {
    readers.any(|(reader, required)| {
        let is_named = required || reader.kind == ReaderKind::Declared;
        (is_named || (!policy.awaits_reader() && reader.is_lasting()))
            && !policy.is_published(reader.kind, &reader.name)
    })
}

/// The `readers` that `policy` counts, each at the next offset it will read, and required groups that are not
/// among them.
pub fn counted_readers(readers: Vec<Reader>, policy: &ReadersPolicy) -> Vec<CountedReader> {
    let missing = missing(&readers, policy);
    let known = readers.into_iter().filter_map(|reader| {
        let role = Role::of(&reader, policy);
        let required = role == Role::Required;
        let reader = match reader.under(policy) {
            Cow::Owned(moved) => moved,
            Cow::Borrowed(_) => reader,
        };
        role.counts(&reader).then(|| CountedReader {
            is_published: policy.is_published(reader.kind, &reader.name),
            reader,
            required,
        })
    });
    let missing = missing.into_iter().map(|reader| CountedReader {
        is_published: policy.is_published(reader.kind, &reader.name),
        reader,
        required: true,
    });
    known.chain(missing).collect()
}

/// Required groups that are not among `readers`.
fn missing(readers: &[Reader], policy: &ReadersPolicy) -> Vec<Reader> {
    let mut required = policy.required_groups().peekable();
    if required.peek().is_none() {
        return Vec::new();
    }
    let listed = readers.iter().filter(|reader| reader.kind.can_be_listed());
    let mut known = HashSet::<&str>::from_iter(listed.map(|reader| &*reader.name));
    let missing = required.filter(|group| known.insert(group));
    Vec::from_iter(missing.map(|group| Reader::with_kind(ReaderKind::Required, group, [])))
}

/// [`counted_readers`] for the guard, without copies.
#[derive(Debug, Clone)]
pub(super) struct Counted<'a> {
    /// Readers that count, each with whether it is required.
    pub readers: Vec<(Cow<'a, Reader>, bool)>,
    /// Groups that are left out by name, with the place of the pattern in [`ReadersPolicy::ignored`].
    pub ignored: Vec<(&'a Reader, usize)>,
    /// Required groups that are in no list.
    pub missing: Vec<Reader>,
}

impl<'a> Counted<'a> {
    pub fn select(readers: &'a [Reader], policy: &ReadersPolicy) -> Self {
        let mut counted = Self {
            readers: Vec::with_capacity(readers.len()),
            ignored: Vec::new(),
            missing: missing(readers, policy),
        };
        for reader in readers {
            let role = Role::of(reader, policy);
            if role.counts(reader) {
                counted
                    .readers
                    .push((reader.under(policy), role == Role::Required));
            } else if let Role::Ignored(pattern) = role {
                counted.ignored.push((reader, pattern));
            }
        }
        counted
    }

    /// Every reader that counts, with whether it is required.
    pub fn all(&self) -> impl Iterator<Item = (&Reader, bool)> {
        let known = self
            .readers
            .iter()
            .map(|(reader, required)| (&**reader, *required));
        known.chain(self.missing.iter().map(|reader| (reader, true)))
    }

    /// Whether there are lasting readers, and all of them are gone.
    pub(crate) fn are_all_gone(&self) -> bool {
        let mut lasting = self
            .all()
            .filter(|(reader, required)| *required || reader.is_lasting())
            .peekable();
        lasting.peek().is_some() && lasting.all(|(reader, required)| !required && reader.is_gone())
    }

    pub fn len(&self) -> usize {
        self.readers.len() + self.missing.len()
    }
}

#[cfg(test)]
mod tests;
