//! Commits that expired or that a client deleted, until the engine has reported them.
use tidemark_core::newtypes::TopicRef;
use tidemark_core::retention::VanishCause;

use crate::groups::offsets::{CommittedOffsets, position_key};
use crate::groups::record::{CommittedOffset, CoordinatorRecord, PositionKey, RemovalReason};

/// The most that are kept between two calls of [`RemovedCommits::take`].
const MAX_REMOVED: usize = 100_000;

/// A commit that is gone while its topic is not.
#[derive(Debug, Clone)]
pub struct RemovedCommit {
    pub key: PositionKey,
    /// Without its metadata.
    pub last: CommittedOffset,
    pub cause: VanishCause,
}

#[derive(Debug, Default)]
pub(super) struct RemovedCommits(Vec<RemovedCommit>);

impl RemovedCommits {
    /// Notes what a durable record is about to remove from `offsets`.
    pub fn note(&mut self, record: &CoordinatorRecord, offsets: &CommittedOffsets) {
        match record {
            CoordinatorRecord::RemoveCommit { key, former } => {
                let cause = match former.as_ref().map(|former| former.reason) {
                    None => VanishCause::Deleted,
                    Some(RemovalReason::Expired) => VanishCause::Expired,
                    Some(RemovalReason::TopicDeleted) => return,
                };
                if let Some(last) = offsets.get(&key.group, TopicRef(&key.topic), key.partition) {
                    self.push(key.clone(), last, cause);
                } else if let Some(former) = former {
                    // The group had not begun this partition, so its offset is no commit.
                    let unknown = CommittedOffset {
                        beyond_end: true,
                        ..former.last.clone()
                    };
                    self.push(key.clone(), &unknown, cause);
                }
            }
            CoordinatorRecord::RemoveGroup { group, .. } => {
                for (topic, partitions) in offsets.group(group).into_iter().flat_map(|own| own.topics()) {
                    for (partition, last) in partitions {
                        let key = position_key(group, TopicRef(topic), *partition);
                        self.push(key, last, VanishCause::Deleted);
                    }
                }
            }
            _ => {}
        }
    }

    fn push(&mut self, key: PositionKey, last: &CommittedOffset, cause: VanishCause) {
        if self.0.len() < MAX_REMOVED {
            let last = CommittedOffset {
                metadata: "".into(),
                ..last.clone()
            };
            self.0.push(RemovedCommit { key, last, cause });
        }
    }

    pub fn take(&mut self) -> Vec<RemovedCommit> {
        std::mem::take(&mut self.0)
    }
}
