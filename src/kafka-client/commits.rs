//! Committed offsets with their leader epochs, and where those epochs end in a log.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::OffsetFetchResponse;
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::{GroupId, OffsetFetchRequest, OffsetForLeaderEpochRequest, TopicName};

use super::broker::BrokerClient;
use super::offsets::by_topic;
use super::requests::TypedRequest as _;
use super::requests::{MAX_PARTITIONS, for_groups, text};
use super::routing::Routing;
use super::{Answers, ClusterError, Positions, TopicPartition};

/// The first version of `OffsetFetch` that has `require_stable` (KIP-447).
const STABLE_OFFSET_FETCH: i16 = 7;

/// The first version of `OffsetFetch` that takes several groups (KIP-709).
const BATCHED_OFFSET_FETCH: i16 = 8;

/// What a group has committed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Commits {
    /// The offsets.
    pub positions: Positions,
    /// The leader epoch of the record before each offset, where the client has committed it (KIP-320).
    pub leader_epochs: BTreeMap<TopicPartition, i32>,
}

/// The [`Commits`] of a group, or its error. Before version 8 a response is for one group, and has the same fields
/// in other types.
macro_rules! commits_of {
    ($group:ident) => {
        ClusterError::check($group.error_code, None).map(|()| {
            let mut commits = Commits::default();
            for topic in &$group.topics {
                let name: Arc<str> = Arc::from(topic.name.as_str());
                for found in &topic.partitions {
                    let key = TopicPartition::new(&name, found.partition_index);
                    if let epoch @ 0.. = found.committed_leader_epoch {
                        commits.leader_epochs.insert(key.clone(), epoch);
                    }
                    // Only what was committed is in a response, so a negative offset is a reader too.
                    let offset = Some(found.committed_offset);
                    let position = ClusterError::check(found.error_code, None).map(|()| offset);
                    commits.positions.insert(key, position);
                }
            }
            commits
        })
    };
}

/// Which state of a coordinator answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Consistency {
    /// The state at its high watermark, which after an election lies before commits that were acknowledged.
    AsItIs,
    /// The state at the end of its log, once the high watermark is there (`require_stable`). A group fails while a
    /// transaction has a pending offset of it.
    Stable,
}

/// The commits of groups at their coordinator.
pub(super) async fn commits_at(
    routing: &Routing,
    broker: Arc<BrokerClient>,
    ids: Vec<Arc<str>>,
    consistency: Consistency,
) -> Result<Answers<Arc<str>, Commits>, ClusterError> {
    let group = |id: &Arc<str>| {
        OffsetFetchRequestGroup::default()
            .with_group_id(GroupId(text(id)))
            .with_member_epoch(-1)
            .with_topics(None)
    };
    let request = OffsetFetchRequest::default()
        .with_groups(ids.iter().map(group).collect())
        .with_require_stable(consistency == Consistency::Stable);
    let api = for_groups(OffsetFetchRequest::API.since(BATCHED_OFFSET_FETCH), ids.len());
    match routing.send_as(&broker, api, &request).await {
        Err(error) if error.lacks_api() => {
            let responses = fetch_one_by_one(routing, &broker, &ids, consistency).await?;
            let commits = responses.into_iter().map(|response| commits_of!(response));
            Ok(ids.into_iter().zip(commits).collect())
        }
        response => {
            let groups = response?.groups.into_iter();
            Ok(groups
                .map(|group| (Arc::from(group.group_id.as_str()), commits_of!(group)))
                .collect())
        }
    }
}

/// For brokers that take one group a request.
async fn fetch_one_by_one(
    routing: &Routing,
    broker: &BrokerClient,
    ids: &[Arc<str>],
    consistency: Consistency,
) -> Result<Vec<OffsetFetchResponse>, ClusterError> {
    let connector = routing.connector();
    let api = OffsetFetchRequest::API.until(BATCHED_OFFSET_FETCH - 1);
    let requests = |is_stable: bool| {
        let request = OffsetFetchRequest::default()
            .with_topics(None)
            .with_require_stable(is_stable);
        Vec::from_iter(
            ids.iter()
                .map(|id| request.clone().with_group_id(GroupId(text(id)))),
        )
    };
    if consistency == Consistency::Stable {
        match broker
            .send_all(&connector, api.since(STABLE_OFFSET_FETCH), &requests(true))
            .await
        {
            // Not Apache Kafka. A verdict says what could not be checked.
            Err(error) if error.lacks_api() => routing.lacks_stable_reads.store(true, Ordering::Relaxed),
            responses => return responses,
        }
    }
    broker.send_all(&connector, api, &requests(false)).await
}

pub(super) async fn epoch_ends(
    routing: &Routing,
    epochs: &BTreeMap<TopicPartition, i32>,
) -> Answers<TopicPartition, Option<i64>> {
    let route = |keys, refresh| routing.leaders(keys, refresh);
    let send = async |broker: Arc<BrokerClient>, keys: Vec<TopicPartition>| {
        let mut ends = Answers::new();
        for keys in keys.chunks(MAX_PARTITIONS) {
            let request = epoch_request(routing, keys, epochs);
            for topic in routing.send(&broker, &request).await?.topics {
                let name: Arc<str> = Arc::from(topic.topic.as_str());
                for found in topic.partitions {
                    let end = ClusterError::check(found.error_code, None)
                        .map(|()| (found.end_offset >= 0).then_some(found.end_offset));
                    ends.insert(TopicPartition::new(&name, found.partition), end);
                }
            }
        }
        Ok(ends)
    };
    routing
        .by_broker(epochs.keys().cloned().collect(), route, send)
        .await
}

fn epoch_request(
    routing: &Routing,
    keys: &[TopicPartition],
    epochs: &BTreeMap<TopicPartition, i32>,
) -> OffsetForLeaderEpochRequest {
    let topics = by_topic(keys, |key| {
        OffsetForLeaderPartition::default()
            .with_partition(key.partition)
            .with_current_leader_epoch(routing.leader_epoch(key))
            .with_leader_epoch(epochs.get(key).copied().unwrap_or(-1))
    });
    let topics = topics.into_iter().map(|(topic, partitions)| {
        OffsetForLeaderTopic::default()
            .with_topic(TopicName(text(&topic)))
            .with_partitions(partitions)
    });
    OffsetForLeaderEpochRequest::default()
        .with_replica_id((-1).into())
        .with_topics(topics.collect())
}
