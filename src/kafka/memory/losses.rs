//! The reports of what groups have lost while they were out of view, or with their topic.
use std::collections::BTreeSet;

use tidemark_core::contract::{EventKind, ReaderKind, list_readers};
use tidemark_core::positions::LostOffsets;
use tidemark_core::survey::ReaderLoss;

use super::positions::GroupPartition;
use crate::event_facts::{EventFacts, TopicEvent};

pub(super) fn lost_with_topic(message: String, losses: &[ReaderLoss]) -> TopicEvent {
    TopicEvent {
        kind: EventKind::RecordsLost,
        message,
        facts: EventFacts::LossesWithTopic(losses.to_vec()),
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
        topic: topic.to_owned(),
        partition,
        kind: ReaderKind::Group,
        reader: group.to_string(),
        offsets: lost.offsets,
        certain: lost.is_certain,
    }
}
