//! Each kind of reader, each way in which it ends, and what the guard then says.
use tidemark_simulation::Membership;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Group(Membership),
    Required,
    /// It keeps its position elsewhere, and may be further behind than any record is old.
    Declared,
    /// It is two days behind at most, so only their arrival shows that it has not read the old records.
    DeclaredBeforeReplay,
    /// The same, and it is declared in the same edit as the change.
    DeclaredWithChange,
    Throwaway,
    WithoutCommits,
    ThrowawayWithoutCommits,
    WithoutGroup,
    WebUi,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    Runs,
    Stops,
    Expires,
    /// Its offsets are reset for a replay on the sixth day after it has stopped.
    IsResetAndExpires,
    /// It expires, joins without a commit, and expires again.
    ExpiresTwice,
    IsDeleted,
    /// It is deleted five days after it has stopped.
    IsDeletedLate,
    /// It expires and is ignored, and its entry is removed again.
    IsIgnoredForAWhile,
}

/// The records that it has not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unread {
    None,
    /// They are there when it ends.
    Left,
    /// The same, and the change is declared before it ends.
    Blocking,
    /// They come after it has ended.
    Later,
    /// They come after it has ended, on a partition that is added then.
    OnAddedPartition,
    /// They are on a partition that was there from the start, and that it has not chosen.
    OnOtherPartition,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    Lowering,
    Trim,
    Deletion,
}

#[derive(Debug, Clone, Copy)]
pub struct History {
    pub kind: Kind,
    pub end: End,
    pub unread: Unread,
    /// Whether Tidemark is killed after the reader has ended.
    pub restarts: bool,
    pub change: Change,
}

const EVERY_END: &[End] = {
    use End::*;
    &[
        Runs,
        Stops,
        Expires,
        IsResetAndExpires,
        ExpiresTwice,
        IsDeleted,
        IsDeletedLate,
        IsIgnoredForAWhile,
    ]
};

const ENDS: [(Kind, &[End]); 12] = [
    (Kind::Group(Membership::Classic), EVERY_END),
    (Kind::Group(Membership::Consumer), EVERY_END),
    (Kind::Group(Membership::None), EVERY_END),
    (Kind::Required, &[End::Stops, End::Expires, End::IsDeleted]),
    (Kind::Declared, &[End::Stops, End::Expires]),
    (Kind::DeclaredBeforeReplay, &[End::Runs]),
    (Kind::DeclaredWithChange, &[End::Runs]),
    (
        Kind::Throwaway,
        &[End::Runs, End::Stops, End::Expires, End::IsDeleted],
    ),
    (
        Kind::WithoutCommits,
        &[End::Runs, End::Stops, End::Expires, End::IsDeleted],
    ),
    (Kind::ThrowawayWithoutCommits, &[End::Runs, End::Stops]),
    (Kind::WithoutGroup, &[End::Stops, End::Expires]),
    (Kind::WebUi, &[End::Stops]),
];

/// A lowering meets every reader. The type of a group matters only for its expiry, so the other changes take one.
pub fn histories(change: Change) -> Vec<History> {
    let mut all = Vec::new();
    for (kind, ends) in ENDS {
        let is_played = match kind {
            Kind::Group(membership) => membership == Membership::Classic || change == Change::Lowering,
            _ => change != Change::Deletion,
        };
        for &end in ends.iter().filter(|_| is_played) {
            let unreads: &[Unread] = match kind.commits() && end != End::IsResetAndExpires {
                true => &[Unread::Left, Unread::Blocking, Unread::None, Unread::Later],
                false => &[Unread::Left, Unread::Blocking],
            };
            for &unread in unreads {
                all.extend([false, true].map(|restarts| History {
                    kind,
                    end,
                    unread,
                    restarts,
                    change,
                }));
            }
        }
    }
    for unread in [Unread::OnAddedPartition, Unread::OnOtherPartition] {
        for end in [End::Runs, End::Expires] {
            all.extend([false, true].map(|restarts| History {
                kind: Kind::Group(Membership::None),
                end,
                unread,
                restarts,
                change,
            }));
        }
    }
    all
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Self::Group(_) | Self::Required | Self::WithoutCommits => "audit",
            Self::Throwaway | Self::ThrowawayWithoutCommits => "console-consumer-7",
            Self::Declared | Self::DeclaredBeforeReplay | Self::DeclaredWithChange => "spark",
            Self::WithoutGroup => "rdkafka@127.0.0.1",
            Self::WebUi => "redpanda-console@127.0.0.1",
        }
    }

    pub fn membership(self) -> Membership {
        match self {
            Self::Group(membership) => membership,
            Self::Declared
            | Self::DeclaredBeforeReplay
            | Self::DeclaredWithChange
            | Self::WithoutGroup
            | Self::WebUi => Membership::None,
            _ => Membership::Classic,
        }
    }

    pub fn is_lasting(self) -> bool {
        matches!(self, Self::Group(_) | Self::Required)
    }

    pub fn commits(self) -> bool {
        self.is_lasting() || self == Self::Throwaway
    }
}

impl History {
    /// Whether the reader counts at the end, for a back end that sees everything.
    pub fn counts(self) -> bool {
        matches!(
            (self.kind, self.end),
            (Kind::Required | Kind::Declared, _)
                | (_, End::Runs)
                | (
                    Kind::Group(_),
                    End::Stops | End::Expires | End::ExpiresTwice | End::IsResetAndExpires
                )
                | (Kind::WithoutCommits | Kind::WithoutGroup, End::Stops)
        )
    }

    /// Why the opposite holds on a Kafka cluster, in the words of the manual.
    pub fn difference_on_kafka(self) -> Option<&'static str> {
        match (self.kind, self.end, self.unread) {
            (Kind::Group(_), End::IsDeletedLate, _) => Some("Kafka does not say why offsets are gone"),
            (Kind::WithoutCommits, End::IsDeleted, _) => {
                Some("Kafka keeps no subscription once the members have left")
            }
            (Kind::WithoutGroup, End::Stops, _) => Some("Kafka shows no fetches"),
            (Kind::DeclaredWithChange, _, Unread::Left)
                if self.restarts && self.change == Change::Lowering =>
            {
                Some("Kafka does not record when a record arrived")
            }
            _ => None,
        }
    }

    /// The reason for which the change is blocked.
    pub fn block(self, counts: bool) -> Option<&'static str> {
        match self.change {
            _ if self.kind == Kind::Required && self.end != End::Stops => Some("ReaderUnknown"),
            Change::Deletion if !counts => Some("NoReadersKnown"),
            _ if !counts || matches!(self.unread, Unread::None | Unread::OnOtherPartition) => None,
            Change::Trim => Some("KeptForReader"),
            Change::Lowering | Change::Deletion => Some("SlowReader"),
        }
    }
}
