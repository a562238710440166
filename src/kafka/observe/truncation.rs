//! Commits whose offsets a log has given to other records since.
//!
//! An unclean election cuts a log, and new records take the offsets of the lost ones. A commit beyond the end of
//! its own leader epoch says nothing about them, even when the log has grown past it (KIP-320).
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::failpoints::defences::Defence;
use tidemark_kafka_client::{Answers, ClusterClient, ClusterError, TopicMetadata, TopicPartition};
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;
use uuid::Uuid;

use super::groups::ClusterGroups;
use super::outdated_epochs::SeenCommit;
use super::state::{LogOffsets, answered, is_unknown};
use crate::observe::memory::PollCache;

/// The most ends that are remembered; beyond that all are requested anew.
const MAX_ENDS: usize = 100_000;

/// Knows of positions whose commits a cluster no longer has.
pub(crate) trait GoneCommits: Sync {
    /// By partition, the past leader epoch in which such a position was seen.
    fn past_epochs(
        &self,
        topic: &Arc<str>,
        metadata: &TopicMetadata,
        groups: &ClusterGroups,
    ) -> BTreeMap<i32, i32>;
}

/// A commit that has a leader epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct EpochCommit {
    pub group: Arc<str>,
    pub partition: TopicPartition,
    pub offset: i64,
    pub leader_epoch: i32,
}

/// A past epoch of a partition, as the leader of `current_epoch` has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct PastEpoch {
    topic_id: Uuid,
    partition: i32,
    current_epoch: i32,
    epoch: i32,
}

/// Where past epochs end. Only an election can cut a log, so each is requested for each leader until two answers agree.
/// One is not enough: a leader that lags answers for an earlier topic of the name, and may catch up before a poll
/// confirms it.
#[derive(Debug, Default)]
pub(crate) struct EpochEnds(Mutex<HashMap<PastEpoch, KnownEnd>>);

#[derive(Debug, Clone, Copy)]
struct KnownEnd {
    end: Option<i64>,
    is_repeated: bool,
}

impl EpochEnds {
    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }

    /// Forgets what a poll could not confirm. A broker that lags may have answered from the log of an earlier term.
    pub(super) fn forget_unconfirmed(
        &self,
        topics: &Answers<Arc<str>, TopicMetadata>,
        groups: &ClusterGroups,
        logs: &Answers<TopicPartition, LogOffsets>,
    ) {
        let mut known = self.0.lock();
        if groups.is_unconfirmed() || topics.values().any(|topic| topic.is_err() && !is_unknown(topic)) {
            return known.clear();
        }
        let unknown = logs.iter().filter(|(_, log)| log.is_err());
        let unknown: BTreeSet<(Uuid, i32)> = unknown
            .filter_map(|(key, _)| Some((topics.get(&key.topic)?.as_ref().ok()?.id, key.partition)))
            .collect();
        known.retain(|past, _| !unknown.contains(&(past.topic_id, past.partition)));
    }
}

/// Makes the positions unknown that lie beyond the end of their epoch, in a poll that `began` then. Where a leader fails
/// to report that end, its log becomes unknown. Returns the commits that later polls compare theirs with.
pub(super) async fn mark_truncated(
    client: &impl ClusterClient,
    topics: &Answers<Arc<str>, TopicMetadata>,
    groups: &mut ClusterGroups,
    logs: &mut Answers<TopicPartition, LogOffsets>,
    remembered: Option<&dyn GoneCommits>,
    began: Instant,
) -> Vec<SeenCommit> {
    let (mut commits, mut sightings) = (Vec::new(), Vec::new());
    let mut wanted: BTreeMap<TopicPartition, BTreeSet<PastEpoch>> = BTreeMap::new();
    for commit in std::mem::take(&mut groups.epoch_commits) {
        let Some(mut past) = past_epoch(
            &commit.partition,
            commit.leader_epoch,
            commit.offset,
            topics,
            logs,
        ) else {
            continue;
        };
        let outdated = PollCache::of(client).map(|memory| &memory.outdated_epochs);
        let made_in = outdated.and_then(|outdated| outdated.made_in(&commit, past.topic_id, began));
        past.epoch = made_in.unwrap_or(past.epoch);
        if past.epoch < past.current_epoch {
            wanted.entry(commit.partition.clone()).or_default().insert(past);
        }
        commits.push((commit, past, made_in.is_some()));
    }
    let of_gone = remembered.map_or_else(Vec::new, |gone| epochs_of_gone(gone, topics, groups, logs));
    for (partition, past) in &of_gone {
        wanted.entry(partition.clone()).or_default().insert(*past);
    }
    let ends = read_ends(client, wanted).await;
    for (key, past) in of_gone {
        let end = ends.get(&(key.clone(), past)).and_then(|end| *end.as_ref().ok()?);
        let of_topic = groups.past_epoch_ends.entry(key.topic).or_default();
        of_topic.insert((key.partition, past.epoch), end.unwrap_or(i64::MAX));
    }
    for (commit, past, mut is_watched) in commits {
        let log = logs.get(&commit.partition).and_then(|log| log.as_ref().ok());
        let is_at_start = log.is_some_and(|log| log.log_start == commit.offset);
        match ends.get(&(commit.partition.clone(), past)) {
            Some(Ok(Some(end))) if *end == commit.offset || (is_at_start && *end < commit.offset) => {
                groups.at_epoch_end.push(commit.clone())
            }
            Some(Ok(Some(end))) if *end < commit.offset && !Defence::Epochs.is_removed() => {
                groups.mark_beyond_epoch(&commit);
                is_watched = true;
            }
            _ => {}
        }
        sightings.extend(is_watched.then_some(SeenCommit {
            commit,
            topic_id: past.topic_id,
            seen_in: past.current_epoch,
            made_in: past.epoch,
        }));
    }
    for ((partition, _), end) in ends {
        match end {
            Err(error) if is_unsupported(&error) => groups.lacks_epoch_ends = true,
            Err(error) => _ = logs.insert(partition, Err(error)),
            Ok(_) => {}
        }
    }
    sightings
}

/// The past epochs of the `remembered` positions whose commits are gone.
fn epochs_of_gone(
    remembered: &dyn GoneCommits,
    topics: &Answers<Arc<str>, TopicMetadata>,
    groups: &ClusterGroups,
    logs: &Answers<TopicPartition, LogOffsets>,
) -> Vec<(TopicPartition, PastEpoch)> {
    let mut wanted = Vec::new();
    for (topic, metadata) in answered(topics) {
        for (partition, epoch) in remembered.past_epochs(topic, metadata, groups) {
            let key = TopicPartition::new(topic, partition);
            wanted.extend(past_epoch(&key, epoch, i64::MAX, topics, logs).map(|past| (key, past)));
        }
    }
    wanted
}

/// The epoch of a commit, if a later leader may have cut the log before a record that the commit passes or names.
fn past_epoch(
    key: &TopicPartition,
    epoch: i32,
    offset: i64,
    topics: &Answers<Arc<str>, TopicMetadata>,
    logs: &Answers<TopicPartition, LogOffsets>,
) -> Option<PastEpoch> {
    let topic = topics.get(&key.topic)?.as_ref().ok()?;
    let current_epoch = topic.partitions.get(&key.partition)?.leader_epoch;
    let log = logs.get(key)?.as_ref().ok()?;
    (epoch < current_epoch && offset >= log.log_start).then_some(PastEpoch {
        topic_id: topic.id,
        partition: key.partition,
        current_epoch,
        epoch,
    })
}

/// A request has one epoch of each partition, so there are as many rounds as one partition has new epochs.
async fn read_ends(
    client: &impl ClusterClient,
    wanted: BTreeMap<TopicPartition, BTreeSet<PastEpoch>>,
) -> Answers<(TopicPartition, PastEpoch), Option<i64>> {
    let known = PollCache::of(client).map(|memory| &memory.epoch_ends.0);
    let mut ends = Answers::new();
    let mut rounds: Vec<BTreeMap<TopicPartition, PastEpoch>> = Vec::new();
    for (partition, epochs) in wanted {
        let mut round = 0;
        for past in epochs {
            let answered = known.and_then(|known| known.lock().get(&past).copied());
            if let Some(repeated) = answered.filter(|known| known.is_repeated) {
                ends.insert((partition.clone(), past), Ok(repeated.end));
                continue;
            }
            rounds.resize_with(rounds.len().max(round + 1), BTreeMap::new);
            rounds[round].insert(partition.clone(), past);
            round += 1;
        }
    }
    for round in rounds {
        let epochs = round
            .iter()
            .map(|(key, past)| (key.clone(), past.epoch))
            .collect();
        let mut found = client.epoch_ends(&epochs).await;
        for (partition, past) in round {
            let end = found
                .remove(&partition)
                .unwrap_or_else(|| Err(ErrorCode::UnknownServerError.into()));
            // Without topic ids, two topics would share an entry.
            if let (Some(known), &Ok(end), false) = (known, &end, past.topic_id.is_nil()) {
                let mut known = known.lock();
                if known.len() >= MAX_ENDS {
                    known.clear();
                }
                let is_repeated = known.get(&past).is_some_and(|earlier| earlier.end == end);
                known.insert(past, KnownEnd { end, is_repeated });
            }
            ends.insert((partition, past), end);
        }
    }
    ends
}

/// Every release of Apache Kafka that is supported has the request; some other brokers do not.
pub(crate) fn is_unsupported(error: &ClusterError) -> bool {
    error.lacks_api() || error.code() == Some(ErrorCode::UnsupportedVersion)
}
