//! The condition `TrimActive`, from what was found on each partition.
use std::collections::{BTreeMap, BTreeSet};

use crate::contract::{KeptBytes, NotApplied, ObservedTrim, PartitionTrim, ReaderKind, TrimPolicy};
use crate::reason::Reason;
use crate::suggestions::meant;
use crate::text;
use crate::units::show_duration_ms;

/// Why nothing of a paused topic is trimmed.
pub fn paused() -> NotApplied {
    NotApplied::new(Reason::Paused, "the Topic is paused")
}

/// A counted reader on a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReaderFinding {
    pub kind: ReaderKind,
    pub name: String,
    /// Whether it is [a lasting reader](crate::retention::is_lasting_reader).
    pub starts_trim: bool,
    /// Whether its position is only remembered.
    pub is_gone: bool,
    /// Bytes older than `olderThan` that are kept for it; at least 1 where any record is.
    pub kept_bytes: i64,
    /// Why its position is unknown, if it is and the partition has records.
    pub unknown: Option<String>,
}

/// What was found on one partition.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PartitionFinding {
    pub trim: PartitionTrim,
    /// The counted readers of this partition.
    pub readers: Vec<ReaderFinding>,
}

/// The state of trim on a topic. The caller adds what only it knows, such as `exact` and the times.
///
/// The message of an `obstacle` follows "nothing is trimmed: ", and has no figures that change.
pub fn trim_state(
    policy: TrimPolicy,
    obstacle: Option<&NotApplied>,
    partitions: &[PartitionFinding],
) -> ObservedTrim {
    let readers = kept_by_reader(partitions);
    let (reason, message) = match obstacle {
        Some(obstacle) => (
            obstacle.reason,
            format!("nothing is trimmed: {}", obstacle.message),
        ),
        None => condition(policy, &readers, partitions),
    };
    let kept = partitions.iter().map(|found| found.trim.kept_bytes);
    ObservedTrim {
        older_than_ms: policy.older_than_ms,
        read_for_ms: policy.read_for_ms,
        is_kept_for_gone_reader: reason == Reason::KeptForReader
            && readers
                .first()
                .is_some_and(|slowest| gone_readers(partitions).contains(&*slowest.name)),
        reason,
        message,
        readers,
        partitions: partitions.iter().map(|found| found.trim.clone()).collect(),
        kept_bytes: kept.fold(0, i64::saturating_add),
        exact: false,
        sizes_unknown: false,
        waiting_until_ms: None,
        last_success_ms: None,
        retention_ms: None,
        freed_bytes: None,
        worst_case_bytes: None,
    }
}

fn kept_by_reader(partitions: &[PartitionFinding]) -> Vec<KeptBytes> {
    let mut sums: BTreeMap<(&str, ReaderKind), i64> = BTreeMap::new();
    for reader in partitions.iter().flat_map(|found| &found.readers) {
        let sum = sums.entry((&reader.name, reader.kind)).or_default();
        *sum = sum.saturating_add(reader.kept_bytes);
    }
    let kept = sums.into_iter().map(|((name, kind), bytes)| KeptBytes {
        kind,
        name: name.to_owned(),
        bytes,
    });
    let mut readers: Vec<KeptBytes> = kept.collect();
    readers.sort_by_key(|reader| std::cmp::Reverse(reader.bytes));
    readers
}

fn condition(policy: TrimPolicy, readers: &[KeptBytes], partitions: &[PartitionFinding]) -> (Reason, String) {
    let floor = show_duration_ms(policy.older_than_ms);
    let Some(slowest) = readers.first() else {
        let message = "nothing is trimmed: no reader is known; list readers under readers.required or \
                       readers.declared";
        return (Reason::NoReadersKnown, message.to_owned());
    };
    let mut all = partitions.iter().flat_map(|found| &found.readers);
    if !all.any(|reader| reader.starts_trim) {
        let only = match slowest.kind {
            ReaderKind::Mirror => "mirrors",
            ReaderKind::Group | ReaderKind::Share => "throw-away groups",
            _ => "consumers without a group",
        };
        let message = format!(
            "nothing is trimmed: only {only} read the topic; list readers under readers.required or \
             readers.declared"
        );
        return (Reason::NoReadersKnown, message);
    }
    let unknown = partitions.iter().find_map(|found| {
        let mut readers = found.readers.iter();
        readers.find_map(|reader| Some((found.trim.partition, reader, reader.unknown.as_ref()?)))
    });
    if let Some((partition, reader, cause)) = unknown {
        let groups = readers
            .iter()
            .filter(|other| other.kind != ReaderKind::Required && other.kind.can_be_listed());
        let nearest = meant(&reader.name, groups.map(|group| &*group.name))
            .filter(|_| reader.kind == ReaderKind::Required);
        let reader = reader.kind.named(&reader.name);
        let mut message =
            format!("partition {partition} is not trimmed: the position of {reader} is unknown: {cause}");
        message.extend(nearest.map(|name| format!("; the nearest name is {}", text::name(name))));
        return (Reason::ReaderUnknown, message);
    }
    let is_unread = |found: &&PartitionFinding| {
        let has_reader = found.readers.iter().any(|reader| reader.starts_trim);
        !has_reader && found.trim.floor_offset > found.trim.log_start
    };
    if let Some(found) = partitions.iter().find(is_unread) {
        let partition = found.trim.partition;
        let message = format!("partition {partition} is not trimmed: no reader of it is known");
        return (Reason::NoReadersKnown, message);
    }
    if slowest.bytes > 0 {
        let reader = slowest.kind.named(&slowest.name);
        let message = format!("records older than {floor} are kept for {reader}");
        return (
            Reason::KeptForReader,
            message + &note_on_gone(slowest, partitions),
        );
    }
    let message = format!("records older than {floor} are deleted once every reader has read them");
    (Reason::Trimming, message)
}

/// The readers that are gone, and for which records are kept.
fn gone_readers(partitions: &[PartitionFinding]) -> BTreeSet<&str> {
    let readers = partitions.iter().flat_map(|found| &found.readers);
    let gone = readers.filter(|reader| reader.is_gone && reader.kept_bytes > 0);
    gone.map(|reader| &*reader.name).collect()
}

/// What follows the name of the `slowest` reader if it is gone, and so does not catch up by itself.
fn note_on_gone(slowest: &KeptBytes, partitions: &[PartitionFinding]) -> String {
    let gone = gone_readers(partitions);
    match gone.len() {
        _ if !gone.contains(&*slowest.name) => String::new(),
        1 => ", which is gone: if it will not return, list it under readers.ignored".to_owned(),
        count => format!(
            ", one of {count} readers that are gone: list those that will not return under readers.ignored, which \
             takes patterns with *"
        ),
    }
}
