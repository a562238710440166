//! OffsetFetch (9): the committed positions of groups.
use std::collections::HashSet;
use std::sync::Arc;

use kafka_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use kafka_protocol::messages::{OffsetFetchRequest, OffsetFetchResponse};
use tidemark_core::access::Operation;
use tidemark_core::newtypes::TopicRef;

use crate::apis::{once, take_denied, weight};
use crate::group_coordinator::GroupCoordinator;
use crate::registry::Call;

/// The first version that asks for several groups.
const BATCHED_SINCE: i16 = 8;
/// The first version with an error of the whole group.
const GROUP_ERROR_SINCE: i16 = 2;

pub(in crate::apis) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    request: OffsetFetchRequest,
) -> OffsetFetchResponse {
    let (version, require_stable) = (call.version, request.require_stable);
    let fetch = |mut group: OffsetFetchRequestGroup| {
        group.topics = group.topics.map(each_partition_once);
        fetch_allowed(&*groups, &call, group, require_stable)
    };
    if version >= BATCHED_SINCE {
        let asked = once(request.groups, |group| group.group_id.clone());
        let fetched = asked.into_iter().map(fetch);
        let fetched = fetched.take_while(|group| call.answer.take(weight(group, version)));
        return OffsetFetchResponse::default().with_groups(fetched.collect());
    }
    let topics = request.topics.map(|topics| {
        let topics = topics.into_iter().map(|topic| {
            OffsetFetchRequestTopics::default()
                .with_name(topic.name)
                .with_partition_indexes(topic.partition_indexes)
        });
        topics.collect()
    });
    let group = OffsetFetchRequestGroup::default()
        .with_group_id(request.group_id)
        .with_topics(topics);
    let response = single_group(fetch(group));
    call.answer.take(weight(&response, version));
    response
}

/// A topic that the client may not describe has an error where it was named, and is left out otherwise.
fn fetch_allowed(
    groups: &impl GroupCoordinator,
    call: &Call,
    mut request: OffsetFetchRequestGroup,
    require_stable: bool,
) -> OffsetFetchResponseGroup {
    let fetch = |request| {
        if require_stable {
            groups.fetch_stable_offsets(call.version, request)
        } else {
            groups.fetch_offsets(call.version, request)
        }
    };
    let (id, permissions) = (request.group_id.clone(), &call.permissions);
    let of_group = call.check_group(groups, Operation::Describe, &id);
    if let Err(code) = of_group
        && call.version >= GROUP_ERROR_SINCE
    {
        return OffsetFetchResponseGroup::default()
            .with_group_id(id)
            .with_error_code(code.code());
    }
    let Some(topics) = &mut request.topics else {
        let mut response = fetch(request);
        if permissions.is_restricted() {
            let is_visible = |topic: Arc<str>| {
                permissions.may_topic(Operation::Describe, &topic)
                    && permissions.may_reader(Operation::Describe, &id, TopicRef(&topic))
            };
            response.topics.retain(|topic| {
                call.topic_name(groups, &topic.name, topic.topic_id)
                    .is_ok_and(is_visible)
            });
        }
        return response;
    };
    let denied = take_denied(call, topics, |topic| {
        of_group?;
        let topic = call.topic_name(groups, &topic.name, topic.topic_id)?;
        permissions.check_topic(Operation::Describe, &topic)?;
        permissions.check_reader(Operation::Describe, &id, TopicRef(&topic))
    });
    let mut response = fetch(request);
    response.topics.extend(denied.into_iter().map(|(topic, code)| {
        let failed = OffsetFetchResponsePartitions::default()
            .with_committed_offset(-1)
            .with_error_code(code.code());
        let partitions = topic
            .partition_indexes
            .iter()
            .map(|index| failed.clone().with_partition_index(*index));
        OffsetFetchResponseTopics::default()
            .with_partitions(partitions.collect())
            .with_name(topic.name)
            .with_topic_id(topic.topic_id)
    }));
    response
}

fn each_partition_once(mut topics: Vec<OffsetFetchRequestTopics>) -> Vec<OffsetFetchRequestTopics> {
    let mut seen = HashSet::new();
    for topic in &mut topics {
        let (name, id) = (&topic.name, topic.topic_id);
        topic
            .partition_indexes
            .retain(|partition| seen.insert((name.clone(), id, *partition)));
    }
    topics
}

/// The response of a version that asks for one group.
fn single_group(group: OffsetFetchResponseGroup) -> OffsetFetchResponse {
    let topics = group.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().map(|partition| {
            OffsetFetchResponsePartition::default()
                .with_partition_index(partition.partition_index)
                .with_committed_offset(partition.committed_offset)
                .with_committed_leader_epoch(partition.committed_leader_epoch)
                .with_metadata(partition.metadata)
                .with_error_code(partition.error_code)
        });
        OffsetFetchResponseTopic::default()
            .with_name(topic.name)
            .with_partitions(partitions.collect())
    });
    OffsetFetchResponse::default()
        .with_error_code(group.error_code)
        .with_topics(topics.collect())
}
