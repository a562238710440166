//! The reports of what groups have lost while they were out of view, with their topic, or with the end of a log.
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tidemark_core::contract::{EventKind, ReaderKind, list_readers};
use tidemark_core::positions::LostOffsets;
use tidemark_core::survey::ReaderLoss;
use tidemark_core::trim::list_offsets;

use super::positions::GroupPartition;
use crate::event_facts::{EventFacts, TopicEvent};

/// The most partitions in one message.
const MAX_NAMED: usize = 20;

pub(super) fn lost_with_topic(message: String, losses: &[ReaderLoss]) -> TopicEvent {
    TopicEvent {
        kind: EventKind::RecordsLost,
        message,
        facts: EventFacts::LossesWithTopic(losses.to_vec()),
    }
}

/// Logs end before these offsets, which they had.
pub(super) fn lost_log_ends(topic: &str, lost: BTreeMap<i32, Range<i64>>) -> TopicEvent {
    let named = BTreeMap::from_iter(
        lost.iter()
            .take(MAX_NAMED)
            .map(|(partition, one)| (*partition, one.clone())),
    );
    let more = match lost.len() - named.len() {
        0 => String::new(),
        more => format!(", and offsets of {more} more partitions"),
    };
    TopicEvent {
        kind: EventKind::RecordsLost,
        message: format!(
            "{topic}: a log is shorter than it was, as after an unclean election or the loss of a disk. It has lost at \
             least {}{more}, and new records get these offsets. Produce those records again, and reset the groups that \
             have committed beyond the new end",
            list_offsets(&named)
        ),
        facts: EventFacts::Records(lost),
    }
}

/// `up to 7 records that were unread by group billing`; `None` without a loss.
pub(super) fn describe_unread(lost: &[ReaderLoss]) -> Option<String> {
    let groups: BTreeSet<&str> = lost.iter().map(|loss| loss.reader.as_str()).collect();
    (!lost.is_empty()).then(|| {
        format!(
            "up to {} records that were unread by {}",
            lost.iter().map(ReaderLoss::records).sum::<u64>(),
            list_readers(groups.into_iter().map(|group| (ReaderKind::Group, group))),
        )
    })
}

pub(super) fn loss(topic: &str, (group, partition): GroupPartition, lost: LostOffsets) -> ReaderLoss {
    ReaderLoss {
        certain: lost.is_certain,
        ..ReaderLoss::possible(topic, partition, (ReaderKind::Group, &group), lost.offsets)
    }
}
