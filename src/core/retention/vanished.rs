//! A group whose committed offsets are gone while it had records to read.
use std::collections::BTreeSet;
use std::fmt;

use super::CountedReader;
use crate::contract::{ReaderKind, ReadersPolicy, Verdict, list_readers};
use crate::text;

/// Why committed offsets are gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum VanishCause {
    Expired,
    /// A client deleted them, or the group.
    Deleted,
    /// One of the two; a Kafka cluster does not say which.
    Unknown,
}

/// The last position of a vanished group on a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LastPosition {
    pub partition: i32,
    /// As it was committed; `None` on a partition that a job has never begun, where there is nothing to restore.
    pub offset: Option<i64>,
    /// Records of the log that it had not read.
    pub unread: i64,
}

/// The message of the event `ReaderVanished`.
#[derive(Debug, Clone, Copy)]
pub struct VanishedGroup<'a> {
    pub topic: &'a str,
    pub group: &'a str,
    pub cause: VanishCause,
    pub positions: &'a [LastPosition],
}

impl VanishedGroup<'_> {
    pub fn unread(&self) -> i64 {
        let unread = self.positions.iter().map(|position| position.unread);
        unread.fold(0, i64::saturating_add)
    }
}

impl fmt::Display for VanishedGroup<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let topic = self.topic;
        let cause = match self.cause {
            VanishCause::Expired => "its offsets expired (offsets.retention.minutes)",
            VanishCause::Deleted => "a client deleted its offsets",
            VanishCause::Unknown => "its offsets expired (offsets.retention.minutes) or were deleted",
        };
        write!(
            formatter,
            "group {} vanished with up to {} unread records of topic {topic}: {cause}. Its last positions, each a \
             line of a file for kafka-consumer-groups.sh --group GROUP --reset-offsets --execute --from-file:",
            text::name(self.group),
            self.unread(),
        )?;
        // No offset says that a group which commits what it has read has not begun.
        self.positions
            .iter()
            .filter_map(|last| Some((last.partition, last.offset.filter(|offset| *offset >= 0)?)))
            .try_for_each(|(partition, offset)| write!(formatter, " {topic},{partition},{offset}"))
    }
}

/// The message of the event `Released`, if a reader that had `blocked` a change is no longer `counted`. The readers
/// that `policy` ignores have not gone away.
pub fn released_by_absence(
    topic: &str,
    blocked: &Verdict,
    counted: &[CountedReader],
    policy: &ReadersPolicy,
) -> Option<String> {
    let at_risk = blocked
        .readers_at_risk
        .iter()
        .filter(|risk| !policy.ignores(&risk.name));
    // A group that is gone may still count on another partition.
    let counts_on = |one: &CountedReader, partition| {
        !one.reader.kind.is_group() || one.counted_position(partition, i64::MAX).is_some()
    };
    let gone = at_risk.filter(|risk| {
        !counted
            .iter()
            .any(|one| *one.reader.name == *risk.name && counts_on(one, risk.partition))
    });
    let gone: BTreeSet<_> = gone.map(|risk| (risk.kind, risk.name.as_str())).collect();
    (!gone.is_empty()).then(|| {
        let readers = list_readers(gone.into_iter());
        format!("{topic}: pending change released because {readers} went away without catching up")
    })
}

/// The message of the event `Released` for a reader that was gone, and is forgotten because it is ignored.
pub(crate) fn released_by_ignoring(topic: &str, kind: ReaderKind, name: &str) -> String {
    format!(
        "{topic}: {} is gone and ignored, so its last positions are forgotten; remove its entry from the ignored \
         readers, or it is not guarded if it returns",
        kind.named(name)
    )
}
