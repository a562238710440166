//! Requests about a group and its positions on topics.
use kafka_protocol::messages::*;
use kafka_protocol::protocol::Encodable;
use tidemark_broker::apis::text;

use super::brokers::NamedTopic;
use super::probe::Probe;
use super::topic_requests::{each, first};

pub async fn ask(probe: &mut Probe<'_>, group: &str, topics: &[NamedTopic]) {
    let id = GroupId(text(group));
    probe
        .ask(&[0, 3], FindCoordinatorRequest::default().with_key(text(group)))
        .await;
    probe
        .ask(
            &[6],
            FindCoordinatorRequest::default().with_coordinator_keys(vec![text(group)]),
        )
        .await;
    probe
        .ask(
            &[3, 6],
            DescribeGroupsRequest::default()
                .with_groups(vec![id.clone()])
                .with_include_authorized_operations(true),
        )
        .await;
    probe
        .ask(
            &[1],
            ConsumerGroupDescribeRequest::default()
                .with_group_ids(vec![id.clone()])
                .with_include_authorized_operations(true),
        )
        .await;
    members(probe, &id, topics).await;
    positions(probe, &id, topics).await;
}

/// As an unknown member: what is allowed gets as far as that error, and changes nothing.
async fn members(probe: &mut Probe<'_>, id: &GroupId, topics: &[NamedTopic]) {
    let (member, names) = (
        || text("unknown"),
        || topics.iter().map(|topic| topic.name.clone()),
    );
    let mut metadata = vec![0, 0];
    ConsumerProtocolSubscription::default()
        .with_topics(names().map(|name| name.0).collect())
        .encode(&mut metadata, 0)
        .unwrap();
    let protocol = join_group_request::JoinGroupRequestProtocol::default()
        .with_name(text("range"))
        .with_metadata(metadata.into());
    let join = JoinGroupRequest::default()
        .with_group_id(id.clone())
        .with_member_id(member())
        .with_session_timeout_ms(30_000)
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![protocol]);
    probe.ask(&[2, 9], join).await;
    probe
        .ask(
            &[0, 4],
            SyncGroupRequest::default()
                .with_group_id(id.clone())
                .with_member_id(member()),
        )
        .await;
    probe
        .ask(
            &[0, 4],
            HeartbeatRequest::default()
                .with_group_id(id.clone())
                .with_member_id(member()),
        )
        .await;
    let leave = LeaveGroupRequest::default().with_group_id(id.clone());
    probe.ask(&[2], leave.clone().with_member_id(member())).await;
    probe
        .ask(
            &[5],
            leave.with_members(vec![
                leave_group_request::MemberIdentity::default().with_member_id(member()),
            ]),
        )
        .await;
    let heartbeat = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(id.clone())
        .with_member_id(member())
        .with_member_epoch(1);
    probe
        .ask(
            &[1],
            heartbeat.with_subscribed_topic_names(Some(names().collect())),
        )
        .await;
}

async fn positions(probe: &mut Probe<'_>, id: &GroupId, topics: &[NamedTopic]) {
    let parts = each::<offset_delete_request::OffsetDeleteRequestTopic>(topics, |part, topic| {
        part.with_name(topic.name).with_partitions(first())
    });
    probe
        .ask(
            &[0],
            OffsetDeleteRequest::default()
                .with_group_id(id.clone())
                .with_topics(parts),
        )
        .await;
    let parts = each::<offset_fetch_request::OffsetFetchRequestTopic>(topics, |part, topic| {
        part.with_name(topic.name).with_partition_indexes(first())
    });
    probe
        .ask(
            &[1, 2, 7],
            OffsetFetchRequest::default()
                .with_group_id(id.clone())
                .with_topics(Some(parts)),
        )
        .await;
    for version in [9, 10] {
        let parts = each::<offset_commit_request::OffsetCommitRequestTopic>(topics, |part, topic| {
            part.with_name(topic.name)
                .with_topic_id(topic.id)
                .with_partitions(first())
        });
        probe
            .ask(
                &[version],
                OffsetCommitRequest::default()
                    .with_group_id(id.clone())
                    .with_topics(parts),
            )
            .await;
        let parts = each::<offset_fetch_request::OffsetFetchRequestTopics>(topics, |part, topic| {
            part.with_name(topic.name)
                .with_topic_id(topic.id)
                .with_partition_indexes(first())
        });
        for parts in [Some(parts), None] {
            let group = offset_fetch_request::OffsetFetchRequestGroup::default()
                .with_group_id(id.clone())
                .with_topics(parts);
            probe
                .ask(&[version], OffsetFetchRequest::default().with_groups(vec![group]))
                .await;
        }
    }
}

pub async fn delete(probe: &mut Probe<'_>, groups: &[String]) {
    for group in groups {
        probe.case.clone_from(group);
        probe
            .ask(
                &[0, 3],
                DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text(group))]),
            )
            .await;
    }
}
