//! The only member of a group, request by request, on the engine or on a single broker.
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerProtocolSubscription, GroupId, JoinGroupRequest,
    LeaveGroupRequest, OffsetCommitRequest, SyncGroupRequest, TopicName,
};
use kafka_protocol::protocol::{Encodable as _, StrBytes};
use tidemark_protocol::client::Client;

const TIMEOUT_MS: i32 = 600_000;

#[derive(Debug)]
pub struct Member {
    pub group: &'static str,
    topic: &'static str,
    id: StrBytes,
    epoch: i32,
    is_classic: bool,
}

impl Member {
    /// Returns after the broker's initial rebalance delay.
    pub async fn join_classic(client: &mut Client, group: &'static str, topic: &'static str) -> Self {
        // The version comes first.
        let mut metadata = vec![0, 0];
        let subscription = ConsumerProtocolSubscription::default().with_topics(vec![topic.into()]);
        subscription.encode(&mut metadata, 0).expect("a subscription");
        let protocol = JoinGroupRequestProtocol::default()
            .with_name("range".into())
            .with_metadata(metadata.into());
        let join = JoinGroupRequest::default()
            .with_group_id(GroupId(group.into()))
            .with_session_timeout_ms(TIMEOUT_MS)
            .with_rebalance_timeout_ms(TIMEOUT_MS)
            .with_protocol_type("consumer".into())
            .with_protocols(vec![protocol]);
        let joined = client.call(3, &join).await.expect("a response");
        let (id, epoch) = (joined.member_id, joined.generation_id);
        let sync = SyncGroupRequest::default()
            .with_group_id(join.group_id)
            .with_member_id(id.clone())
            .with_generation_id(epoch);
        let synced = client.call(2, &sync).await.expect("a response");
        assert_eq!([joined.error_code, synced.error_code], [0, 0], "{group}");
        Self {
            group,
            topic,
            id,
            epoch,
            is_classic: true,
        }
    }

    /// Joins by the protocol of KIP-848.
    pub async fn join_consumer(client: &mut Client, group: &'static str, topic: &'static str) -> Self {
        let member = Self {
            group,
            topic,
            id: "member".into(),
            epoch: 0,
            is_classic: false,
        };
        let join = member
            .heartbeat(0)
            .with_rebalance_timeout_ms(TIMEOUT_MS)
            .with_subscribed_topic_names(Some(vec![TopicName(topic.into())]))
            .with_topic_partitions(Some(Vec::new()));
        let joined = client.call(0, &join).await.expect("a response");
        assert_eq!(joined.error_code, 0, "{joined:?}");
        Self {
            epoch: joined.member_epoch,
            ..member
        }
    }

    fn heartbeat(&self, epoch: i32) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest::default()
            .with_group_id(GroupId(self.group.into()))
            .with_member_id(self.id.clone())
            .with_member_epoch(epoch)
    }

    /// Commits on the first partition.
    pub async fn commit(&self, client: &mut Client, offset: i64) {
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName(self.topic.into()))
            .with_partitions(vec![
                OffsetCommitRequestPartition::default().with_committed_offset(offset),
            ]);
        let commit = OffsetCommitRequest::default()
            .with_group_id(GroupId(self.group.into()))
            .with_member_id(self.id.clone())
            .with_generation_id_or_member_epoch(self.epoch)
            .with_topics(vec![topic]);
        let response = client.call(9, &commit).await.expect("a response");
        assert_eq!(response.topics[0].partitions[0].error_code, 0, "{self:?}");
    }

    pub async fn leave(self, client: &mut Client) {
        let error_code = if self.is_classic {
            let leave = LeaveGroupRequest::default()
                .with_group_id(GroupId(self.group.into()))
                .with_member_id(self.id.clone());
            client.call(2, &leave).await.expect("a response").error_code
        } else {
            client
                .call(0, &self.heartbeat(-1))
                .await
                .expect("a response")
                .error_code
        };
        assert_eq!(error_code, 0, "{self:?}");
    }
}
