//! What is said before and after a reader that is only remembered is forgotten because it is ignored.
use crate::contract::{MOST_READERS_LISTED, ReaderKind, ReadersPolicy, Warning};
use crate::retention::{Reader, Reading, released_by_ignoring};

/// The warning of a plan whose `policy` ignores some of these `readers` where they are gone.
pub fn forgotten_by_ignoring(readers: &[Reader], policy: &ReadersPolicy) -> Option<Warning> {
    let is_gone = |reader: &&Reader| reader.positions.iter().any(|one| one.is_gone());
    let is_ignored = |reader: &&Reader| policy.ignores(&reader.name);
    let mut forgotten = readers.iter().filter(is_gone).filter(is_ignored);
    let named = forgotten.by_ref().take(MOST_READERS_LISTED);
    let readers = Vec::from_iter(named.map(|one| (one.kind, one.name.to_string())));
    let more = forgotten.count();
    (!readers.is_empty()).then_some(Warning::ForgetsGoneReaders { readers, more })
}

/// The message of the event `Released` for a gone reader, which was to read these offsets of these partitions next.
pub fn released_with_positions(
    topic: &str,
    (kind, name): (ReaderKind, &str),
    next_offsets: impl IntoIterator<Item = (i32, i64)>,
    policy: &ReadersPolicy,
) -> String {
    let (message, reading) = (
        released_by_ignoring(topic, kind, name),
        Reading::named(kind, name, policy),
    );
    let commits = next_offsets
        .into_iter()
        .map(|(partition, next)| (partition, reading.commit_for(next)));
    // No offset says that a group which commits what it has read has not begun.
    let lines = commits.filter(|(_, offset)| *offset >= 0);
    let lines = String::from_iter(lines.map(|(partition, offset)| format!(" {topic},{partition},{offset}")));
    match kind {
        _ if lines.is_empty() => message,
        ReaderKind::Group => format!(
            "{message}. Those positions, each a line of a file for kafka-consumer-groups.sh --group GROUP --reset-offsets \
             --execute --from-file:{lines}"
        ),
        _ => format!("{message}. Those positions, as topic, partition and offset:{lines}"),
    }
}
