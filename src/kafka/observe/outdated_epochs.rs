//! Clients that commit an outdated leader epoch with every offset, as some for Go do.
//!
//! After any election, each of their commits lies beyond the end of its epoch, as does one that an unclean election has
//! cut off. But a commit that replaces one which a poll has seen was made after that poll. So the leader epoch of that
//! poll takes the place of the committed one, and a later cut is still noticed. A commit that is repeated proves nothing.
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_kafka_client::TopicPartition;
use tokio::time::Instant;
use uuid::Uuid;

use super::truncation::EpochCommit;

/// How long a commit is remembered that no poll sees again.
const KEPT_FOR: Duration = Duration::from_secs(3_600);

/// A commit that lies beyond the end of its epoch, or whose predecessor did, as one poll has seen it.
#[derive(Debug, Clone)]
pub(super) struct SeenCommit {
    pub commit: EpochCommit,
    pub topic_id: Uuid,
    /// The leader epoch of the partition before the commit was read.
    pub seen_in: i32,
    /// The epoch that stands for the committed one.
    pub made_in: i32,
}

/// A group and a partition.
type CommitKey = (Arc<str>, TopicPartition);

/// The last sighting of each such group and partition, with when it was recorded.
#[derive(Debug, Default)]
pub(crate) struct OutdatedEpochs(Mutex<HashMap<CommitKey, (SeenCommit, Instant)>>);

impl OutdatedEpochs {
    /// The earliest epoch in which a commit can have been made that a poll has read which `began` then; `None` unless
    /// the group is known to commit this epoch beyond its end.
    pub(super) fn made_in(&self, commit: &EpochCommit, topic_id: Uuid, began: Instant) -> Option<i32> {
        let known = self.0.lock();
        let (last, recorded) = known.get(&key(commit))?;
        let has_moved = last.commit.offset != commit.offset && *recorded < began;
        (last.topic_id == topic_id && last.commit.leader_epoch == commit.leader_epoch)
            .then_some(if has_moved { last.seen_in } else { last.made_in })
    }

    /// Records what a poll has seen that all brokers have confirmed. One that has overlapped with the last may have read
    /// the earlier commit.
    pub(super) fn record(&self, sightings: Vec<SeenCommit>, began: Instant) {
        let (mut known, now) = (self.0.lock(), Instant::now());
        known.retain(|_, (_, recorded)| now - *recorded < KEPT_FOR);
        for sighting in sightings {
            let key = key(&sighting.commit);
            if known.get(&key).is_none_or(|(_, recorded)| *recorded < began) {
                known.insert(key, (sighting, now));
            }
        }
    }
}

fn key(commit: &EpochCommit) -> CommitKey {
    (Arc::clone(&commit.group), commit.partition.clone())
}
