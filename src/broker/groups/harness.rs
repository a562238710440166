//! A coordinator with a manual clock and records that become durable on demand.
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
pub(crate) use kafka_protocol::messages::SyncGroupResponse;
use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
pub use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
pub use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
pub use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, GroupId, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse,
    OffsetCommitRequest, SyncGroupRequest,
};
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatResponse, LeaveGroupRequest, LeaveGroupResponse, OffsetCommitResponse,
    OffsetDeleteRequest, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use tidemark_protocol::error_code;
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use super::classic::Join;
use super::config::GroupConfig;
use super::consumer::ConsumerHeartbeat;
use super::record::CoordinatorRecord;
pub use super::step::CoordinatorStep;
use super::step::{DelayedResponse, Now, Token};
use super::topics::TopicImage;
use crate::api_error::ApiError;
use crate::group_coordinator::{ClientIdentity, RequestContext};
use crate::groups::coordinator::Coordinator;

pub const DAY_MS: i64 = 86_400_000;

/// 2026-01-01T00:00:00Z.
pub const START_MS: i64 = 1_767_225_600_000;

#[derive(Debug)]
pub struct Harness {
    pub coordinator: Coordinator,
    pub now: Now,
    pub replies: BTreeMap<Token, DelayedResponse>,
    /// Records that are not durable yet.
    pub pending: Vec<CoordinatorRecord>,
    /// Everything that became durable.
    pub kept: Vec<CoordinatorRecord>,
    pub hold: bool,
    pub next_token: Token,
    pub next_id: u128,
}

impl Default for Harness {
    fn default() -> Self {
        Self::with(GroupConfig::default())
    }
}

/// The error of a response.
pub trait ResponseError {
    fn error(&self) -> Option<ErrorCode>;
}

impl ResponseError for JoinGroupResponse {
    fn error(&self) -> Option<ErrorCode> {
        error_of(self.error_code)
    }
}

impl ResponseError for SyncGroupResponse {
    fn error(&self) -> Option<ErrorCode> {
        error_of(self.error_code)
    }
}

pub fn error_of(code: i16) -> Option<ErrorCode> {
    error_code::known(code)
}

/// Topics with their partitions, each with its error, as an OffsetCommit is answered.
pub type Results = Vec<(String, Vec<(i32, Option<ErrorCode>)>)>;

pub fn results(response: &OffsetCommitResponse) -> Results {
    let topics = response.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter();
        let partitions = partitions.map(|one| (one.partition_index, error_of(one.error_code)));
        (topic.name.to_string(), partitions.collect())
    });
    topics.collect()
}

/// Offsets by topic and partition, as an OffsetFetch is answered; `None` where nothing is committed.
pub type FetchedOffsets = Vec<(String, Vec<(i32, Result<Option<i64>, ErrorCode>)>)>;

pub fn offsets(response: &OffsetFetchResponseGroup) -> Result<FetchedOffsets, ErrorCode> {
    if let Some(error) = error_of(response.error_code) {
        return Err(error);
    }
    let topics = response.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|one| {
            let offset = (one.committed_offset != -1).then_some(one.committed_offset);
            (
                one.partition_index,
                error_of(one.error_code).map_or(Ok(offset), Err),
            )
        });
        (topic.name.to_string(), partitions.collect())
    });
    Ok(topics.collect())
}

pub fn text(text: impl Deref<Target = str>) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

pub fn topic_names(names: Option<Vec<String>>) -> Option<Vec<TopicName>> {
    names.map(|names| names.into_iter().map(|name| TopicName(text(name))).collect())
}

pub fn partitions_of(topics: Option<Vec<(Uuid, Vec<i32>)>>) -> Option<Vec<TopicPartitions>> {
    let partitions = |(id, partitions)| {
        TopicPartitions::default()
            .with_topic_id(id)
            .with_partitions(partitions)
    };
    topics.map(|topics| topics.into_iter().map(partitions).collect())
}

pub fn to_assignments(assignments: Vec<(String, Bytes)>) -> Vec<SyncGroupRequestAssignment> {
    let assigned = |(member, assignment): (String, Bytes)| {
        SyncGroupRequestAssignment::default()
            .with_member_id(text(member))
            .with_assignment(assignment)
    };
    assignments.into_iter().map(assigned).collect()
}

/// What a group is asked for in OffsetFetch; `None` for everything.
pub fn fetch_request(group: &str, topics: Option<Vec<(String, Vec<i32>)>>) -> OffsetFetchRequestGroup {
    let topics = topics.map(|topics| {
        let topics = topics.into_iter().map(|(name, partitions)| {
            OffsetFetchRequestTopics::default()
                .with_name(TopicName(text(name)))
                .with_partition_indexes(partitions)
        });
        topics.collect()
    });
    OffsetFetchRequestGroup::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(topics)
}

pub fn commit_partition(partition: i32, offset: i64) -> OffsetCommitRequestPartition {
    OffsetCommitRequestPartition::default()
        .with_partition_index(partition)
        .with_committed_offset(offset)
}

pub fn commit_topic(name: &str, partitions: Vec<OffsetCommitRequestPartition>) -> OffsetCommitRequestTopic {
    OffsetCommitRequestTopic::default()
        .with_name(TopicName(text(name)))
        .with_partitions(partitions)
}

pub fn client(name: &str) -> ClientIdentity {
    ClientIdentity {
        id: name.into(),
        host: "/192.0.2.1".into(),
        connection: 1,
        principal: tidemark_net::principal::Principal::anonymous(),
    }
}

pub fn context(version: i16) -> RequestContext {
    RequestContext {
        permissions: Default::default(),
        version,
        client: Arc::new(client("client")),
    }
}

/// A ConsumerProtocolSubscription of version 0.
pub fn subscription(topics: &[&str]) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i16(0);
    bytes.put_i32(topics.len() as i32);
    for topic in topics {
        bytes.put_i16(topic.len() as i16);
        bytes.put_slice(topic.as_bytes());
    }
    bytes.put_i32(-1);
    bytes.freeze()
}

/// A ConsumerProtocolAssignment of version 0.
pub fn assignment(topic: &str, partitions: &[i32]) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i16(0);
    bytes.put_i32(1);
    bytes.put_i16(topic.len() as i16);
    bytes.put_slice(topic.as_bytes());
    bytes.put_i32(partitions.len() as i32);
    for partition in partitions {
        bytes.put_i32(*partition);
    }
    bytes.put_i32(-1);
    bytes.freeze()
}

/// A join as a Java consumer sends it, without a member id.
pub fn join_request(group: &str) -> JoinGroupRequest {
    JoinGroupRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_session_timeout_ms(45_000)
        .with_rebalance_timeout_ms(300_000)
        .with_protocol_type(text("consumer"))
        .with_protocols(protocol("range", subscription(&["orders"])))
}

/// One protocol that a member supports.
pub fn protocol(name: &str, metadata: Bytes) -> Vec<JoinGroupRequestProtocol> {
    let protocol = JoinGroupRequestProtocol::default()
        .with_name(text(name))
        .with_metadata(metadata);
    vec![protocol]
}

pub fn commit_request(group: &str, topic: &str, partition: i32, offset: i64) -> OffsetCommitRequest {
    OffsetCommitRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(vec![commit_topic(
            topic,
            vec![commit_partition(partition, offset)],
        )])
}

pub fn sync_request(
    group: &str,
    member: &str,
    generation: i32,
    assignments: Vec<(String, Bytes)>,
) -> SyncGroupRequest {
    SyncGroupRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_generation_id(generation)
        .with_member_id(text(member))
        .with_protocol_type(Some(text("consumer")))
        .with_protocol_name(Some(text("range")))
        .with_assignments(to_assignments(assignments))
}

impl Harness {
    pub fn with(config: GroupConfig) -> Self {
        let mut harness = Self {
            coordinator: Coordinator::new(config),
            now: Now {
                monotonic_ms: 0,
                wall_ms: START_MS,
            },
            replies: BTreeMap::new(),
            pending: Vec::new(),
            kept: Vec::new(),
            hold: false,
            next_token: 0,
            next_id: 0,
        };
        harness.topic("orders", 1, 6);
        harness
    }

    /// A coordinator that knows what this one kept, a moment after a crash.
    pub fn restarted(&self) -> Self {
        let mut harness = Self::with(self.coordinator.config().clone());
        harness.now = self.now;
        for topic in self.coordinator.topics().iter() {
            harness.coordinator.set_topic(topic.clone());
        }
        let mut groups = BTreeMap::new();
        for record in &self.kept {
            harness.coordinator.replay(record, harness.now);
            match record {
                CoordinatorRecord::Group { group, snapshot } => {
                    groups.insert(group.clone(), snapshot.clone());
                }
                CoordinatorRecord::RemoveGroup { group, .. } => {
                    groups.remove(group);
                }
                _ => {}
            }
        }
        for (group, snapshot) in groups {
            // What is kept is text.
            let text = serde_json::to_string(&snapshot).unwrap();
            let snapshot = serde_json::from_str(&text).unwrap();
            harness.coordinator.load_group(&group, snapshot, harness.now);
        }
        harness.kept = self.kept.clone();
        harness.next_token = self.next_token;
        harness.next_id = self.next_id + 1_000;
        harness
    }

    pub fn topic(&mut self, name: &str, id: u128, partitions: i32) {
        self.coordinator.set_topic(TopicImage {
            name: name.into(),
            id: Uuid::from_u128(id),
            partitions,
        });
    }

    pub fn take(&mut self, step: CoordinatorStep) {
        self.replies.extend(step.responses);
        self.pending.extend(step.records);
        if !self.hold {
            self.settle(true);
        }
    }

    pub fn settle(&mut self, durable: bool) {
        let records = std::mem::take(&mut self.pending);
        self.coordinator.written(&records, durable);
        if durable {
            self.kept.extend(records);
        }
    }

    /// Lets time pass, doing everything due on the way at its moment.
    pub fn advance(&mut self, ms: i64) {
        let end_ms = self.now.monotonic_ms + ms;
        let wall_ms = self.now.wall_ms - self.now.monotonic_ms;
        while let Some(at_ms) = self.coordinator.next_deadline().filter(|at_ms| *at_ms <= end_ms) {
            self.now.monotonic_ms = at_ms.max(self.now.monotonic_ms);
            self.now.wall_ms = wall_ms + self.now.monotonic_ms;
            self.step(|coordinator, step| coordinator.tick(step));
        }
        self.now.monotonic_ms = end_ms;
        self.now.wall_ms = wall_ms + end_ms;
    }

    pub fn expire(&mut self) {
        self.expire_but(&[]);
    }

    /// Lets time pass, while topics require these groups.
    pub fn expire_but(&mut self, required: &[(&str, &str)]) {
        let required = required
            .iter()
            .map(|(topic, group)| ((*topic).to_owned(), (*group).to_owned()))
            .collect();
        self.step(|coordinator, step| coordinator.expire(&required, |_, _| None, step));
    }

    pub fn delete_topic(&mut self, name: &str) {
        self.step(|coordinator, step| coordinator.remove_topic(name, step));
    }

    /// Runs one step and takes its results.
    pub fn step<T>(&mut self, run: impl FnOnce(&mut Coordinator, &mut CoordinatorStep) -> T) -> T {
        let mut step = CoordinatorStep::at(self.now);
        let result = run(&mut self.coordinator, &mut step);
        self.take(step);
        result
    }

    fn token(&mut self) -> Token {
        self.next_token += 1;
        self.next_token - 1
    }

    pub fn join(&mut self, request: JoinGroupRequest) -> Token {
        self.join_version(9, request)
    }

    pub fn join_version(&mut self, version: i16, request: JoinGroupRequest) -> Token {
        self.join_as(context(version), request)
    }

    pub fn join_as(&mut self, context: RequestContext, request: JoinGroupRequest) -> Token {
        let token = self.token();
        self.next_id += 1;
        let new_id = Uuid::from_u128(self.next_id);
        let join = Join {
            token,
            context,
            request,
            new_id,
        };
        self.step(|coordinator, step| coordinator.join_group(join, step));
        token
    }

    pub fn joined(&mut self, token: Token) -> Option<JoinGroupResponse> {
        match self.replies.remove(&token)? {
            DelayedResponse::Join(response) => Some(response),
            DelayedResponse::Sync(_) => panic!("request {token} was a join"),
        }
    }

    pub fn sync(&mut self, request: SyncGroupRequest) -> Token {
        let token = self.token();
        self.step(|coordinator, step| coordinator.sync_group(token, &request, step));
        token
    }

    pub fn synced(&mut self, token: Token) -> Option<SyncGroupResponse> {
        match self.replies.remove(&token)? {
            DelayedResponse::Sync(response) => Some(response),
            DelayedResponse::Join(_) => panic!("request {token} was a sync"),
        }
    }

    pub fn heartbeat(&mut self, group: &str, member: &str, generation: i32) -> Result<(), ErrorCode> {
        let request = HeartbeatRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_generation_id(generation)
            .with_member_id(text(member));
        self.coordinator.heartbeat(&request, self.now)
    }

    pub fn leave(&mut self, group: &str, members: &[&str]) -> Result<Vec<Option<ErrorCode>>, ErrorCode> {
        let members = members.iter();
        let members = members.map(|member| MemberIdentity::default().with_member_id(text(*member)));
        self.leave_as(group, members.collect())
    }

    pub fn leave_as(
        &mut self,
        group: &str,
        members: Vec<MemberIdentity>,
    ) -> Result<Vec<Option<ErrorCode>>, ErrorCode> {
        let request = LeaveGroupRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_members(members);
        let response = self.step(|coordinator, step| coordinator.leave_group(&request, step));
        left(&response)
    }

    pub fn commit(&mut self, request: OffsetCommitRequest) -> Option<ErrorCode> {
        self.commit_version(8, request)
    }

    pub fn commit_version(&mut self, version: i16, request: OffsetCommitRequest) -> Option<ErrorCode> {
        let context = context(version);
        let response = self.step(|coordinator, step| coordinator.commit_offsets(&context, request, step));
        results(&response)[0].1[0].1
    }

    /// The offset that the group has committed, and that has not expired.
    pub fn committed(&self, group: &str, topic: &str, partition: i32) -> Option<i64> {
        let reader = self.coordinator.reader(&group.into(), topic);
        self.fetched(group, topic, partition)
            .filter(|_| reader.committed.contains_key(&partition))
    }

    /// The offset at which a consumer of the group goes on.
    pub fn fetched(&self, group: &str, topic: &str, partition: i32) -> Option<i64> {
        let request = fetch_request(group, Some(vec![(topic.to_owned(), vec![partition])]));
        offsets(&self.coordinator.fetch_offsets(9, request)).unwrap()[0].1[0]
            .1
            .unwrap()
    }

    /// The result of each partition, or the error of the whole request.
    pub fn delete_offsets(&mut self, group: &str, topics: &[(&str, &[i32])]) -> Result<Results, ErrorCode> {
        let topics = topics.iter().map(|(name, partitions)| {
            let partitions = partitions.iter();
            let partitions = partitions
                .map(|partition| OffsetDeleteRequestPartition::default().with_partition_index(*partition));
            OffsetDeleteRequestTopic::default()
                .with_name(TopicName(text(*name)))
                .with_partitions(partitions.collect())
        });
        let request = OffsetDeleteRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_topics(topics.collect());
        let response = self.step(|coordinator, step| coordinator.delete_offsets(request, step));
        if let Some(error) = error_of(response.error_code) {
            return Err(error);
        }
        let topics = response.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter();
            let partitions = partitions.map(|one| (one.partition_index, error_of(one.error_code)));
            (topic.name.to_string(), partitions.collect())
        });
        Ok(topics.collect())
    }

    pub fn consumer(
        &mut self,
        request: ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, ApiError> {
        self.consumer_version(1, request)
    }

    pub fn consumer_version(
        &mut self,
        version: i16,
        request: ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, ApiError> {
        self.next_id += 1;
        let heartbeat = ConsumerHeartbeat {
            context: context(version),
            request,
            new_id: Uuid::from_u128(self.next_id).to_string(),
        };
        self.step(|coordinator, step| coordinator.consumer_group_heartbeat(&heartbeat, step))
    }

    /// The group, if it is known, with its state.
    pub fn state(&self, group: &str) -> Option<&'static str> {
        let groups = self.coordinator.census();
        groups
            .into_iter()
            .find(|listed| *listed.id == *group)
            .map(|listed| listed.state)
    }

    /// A group of `count` members in state Stable; the first is the leader. Answers their ids and the
    /// generation.
    pub fn stable(&mut self, group: &str, count: usize) -> (Vec<String>, i32) {
        let ids: Vec<String> = (0..count)
            .map(|_| {
                let token = self.join(join_request(group));
                self.joined(token).unwrap().member_id.to_string()
            })
            .collect();
        let tokens: Vec<Token> = ids
            .iter()
            .map(|id| self.join(join_request(group).with_member_id(text(id.as_str()))))
            .collect();
        for _ in 0..100 {
            if !self.replies.contains_key(&tokens[0]) {
                self.advance(3_000);
            }
        }
        let replies: Vec<JoinGroupResponse> =
            tokens.iter().map(|token| self.joined(*token).unwrap()).collect();
        let generation = replies[0].generation_id;
        let leader = replies[0].leader.to_string();
        let syncs: Vec<Token> = ids
            .iter()
            .map(|id| {
                let assignments = if *id == leader {
                    ids.iter()
                        .zip(0..)
                        .map(|(id, partition)| (id.clone(), assignment("orders", &[partition])))
                        .collect()
                } else {
                    Vec::new()
                };
                self.sync(sync_request(group, id, generation, assignments))
            })
            .collect();
        for (token, partition) in syncs.into_iter().zip(0..) {
            let reply = self.synced(token).unwrap();
            assert_eq!(reply.error(), None);
            assert_eq!(reply.assignment, assignment("orders", &[partition]));
        }
        let mut ids = ids;
        let at = ids.iter().position(|id| *id == leader).unwrap();
        ids.swap(0, at);
        (ids, generation)
    }
}

/// The result of each member that left, or the error of the whole request.
pub fn left(response: &LeaveGroupResponse) -> Result<Vec<Option<ErrorCode>>, ErrorCode> {
    let members = response.members.iter().map(|member| error_of(member.error_code));
    error_of(response.error_code).map_or_else(|| Ok(members.collect()), Err)
}
