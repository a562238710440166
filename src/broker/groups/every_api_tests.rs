//! Every group API at every version: whatever a well-formed request contains, it is answered, and the answer
//! can be written.
use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::messages::consumer_group_describe_response::DescribedGroup as DescribedConsumerGroup;
use kafka_protocol::messages::delete_groups_response::DeletableGroupResult;
use kafka_protocol::messages::describe_groups_response::DescribedGroup;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, DeleteGroupsRequest, DeleteGroupsResponse,
    GroupId, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, LeaveGroupResponse,
    ListGroupsRequest, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest, OffsetDeleteResponse,
    SyncGroupRequest, SyncGroupResponse,
};
use parking_lot::Mutex;
use tidemark_protocol::codec;
use tidemark_protocol::error_code;
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::schema::sample::sample;
use uuid::Uuid;

use crate::api_error::ApiError;
use crate::apis::group_apis;
use crate::authorization::GroupTopics;
use crate::group_coordinator::{ClientIdentity, FetchPosition, GroupCoordinator, RequestContext};
use crate::groups::classic::Join;
use crate::groups::consumer::ConsumerHeartbeat;
use crate::groups::harness::{
    ResponseError, commit_request, join_request, partitions_of, protocol, results, sync_request, text,
    topic_names,
};
use crate::groups::step::{CoordinatorStep, DelayedResponse, Now};
use crate::groups::topics::TopicImage;
use crate::groups::{Coordinator, GroupConfig};
use crate::limits::{AnswerBudget, Budget, Limits};
use crate::registry::{ApiEntry, ApiHandler, Call};

/// A coordinator whose records are durable at once, and whose time passes as soon as a request waits.
struct Groups {
    coordinator: Mutex<(Coordinator, Now)>,
}

impl Groups {
    fn wait(&self, run: impl FnOnce(&mut Coordinator, &mut CoordinatorStep)) -> Option<DelayedResponse> {
        let mut guard = self.coordinator.lock();
        let (coordinator, now) = &mut *guard;
        let mut step = CoordinatorStep::at(*now);
        run(coordinator, &mut step);
        for _ in 0..1_000 {
            coordinator.written(&std::mem::take(&mut step.records), true);
            if !step.responses.is_empty() {
                break;
            }
            now.monotonic_ms += 3_000;
            step.now = *now;
            coordinator.tick(&mut step);
        }
        step.responses.pop().map(|(_, response)| response)
    }

    fn now<T>(&self, run: impl FnOnce(&mut Coordinator, &mut CoordinatorStep) -> T) -> T {
        let mut guard = self.coordinator.lock();
        let (coordinator, now) = &mut *guard;
        let mut step = CoordinatorStep::at(*now);
        let result = run(coordinator, &mut step);
        coordinator.written(&step.records, true);
        result
    }
}

impl GroupCoordinator for Groups {
    async fn join_group(&self, context: RequestContext, request: JoinGroupRequest) -> JoinGroupResponse {
        let join = Join {
            token: 1,
            context,
            request,
            new_id: Uuid::from_u128(9),
        };
        match self.wait(|groups, step| groups.join_group(join, step)) {
            Some(DelayedResponse::Join(response)) => response,
            other => panic!("a join was answered with {other:?}"),
        }
    }

    async fn sync_group(&self, request: SyncGroupRequest) -> SyncGroupResponse {
        match self.wait(|groups, step| groups.sync_group(1, &request, step)) {
            Some(DelayedResponse::Sync(response)) => response,
            other => panic!("a sync was answered with {other:?}"),
        }
    }

    fn heartbeat(&self, request: &HeartbeatRequest) -> Result<(), ErrorCode> {
        self.now(|groups, step| groups.heartbeat(request, step.now))
    }

    async fn leave_group(&self, request: LeaveGroupRequest) -> LeaveGroupResponse {
        self.now(|groups, step| groups.leave_group(&request, step))
    }

    async fn commit_offsets(
        &self,
        context: RequestContext,
        request: OffsetCommitRequest,
    ) -> OffsetCommitResponse {
        self.now(|groups, step| groups.commit_offsets(&context, request, step))
    }

    fn fetch_offsets(&self, version: i16, request: OffsetFetchRequestGroup) -> OffsetFetchResponseGroup {
        self.now(|groups, _| groups.fetch_offsets(version, request))
    }

    fn topics_of(&self, _: &str) -> GroupTopics {
        GroupTopics::default()
    }

    fn topic_name(&self, _: Uuid) -> Option<Arc<str>> {
        None
    }

    async fn delete_offsets(&self, _: RequestContext, request: OffsetDeleteRequest) -> OffsetDeleteResponse {
        self.now(|groups, step| groups.delete_offsets(request, step))
    }

    fn describe_group(&self, group_id: &str) -> Result<DescribedGroup, ApiError> {
        self.now(|groups, _| groups.describe_group(group_id))
    }

    fn list_groups(&self, request: &ListGroupsRequest) -> Vec<ListedGroup> {
        self.now(|groups, _| groups.list_groups(request))
    }

    async fn delete_groups(&self, _: RequestContext, request: DeleteGroupsRequest) -> DeleteGroupsResponse {
        let results = request.groups_names.into_iter().map(|id| {
            let error = self.now(|groups, step| groups.delete_group(&id, step)).err();
            DeletableGroupResult::default()
                .with_group_id(id)
                .with_error_code(error_code::number(error))
        });
        DeleteGroupsResponse::default().with_results(results.collect())
    }

    async fn consumer_group_heartbeat(
        &self,
        context: RequestContext,
        request: ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, ApiError> {
        let heartbeat = ConsumerHeartbeat {
            context,
            request,
            new_id: "made".to_owned(),
        };
        self.now(|groups, step| groups.consumer_group_heartbeat(&heartbeat, step))
    }

    fn describe_consumer_group(&self, group_id: &str) -> Result<DescribedConsumerGroup, ApiError> {
        self.now(|groups, _| groups.describe_consumer_group(group_id))
    }

    fn fetched(&self, _: &ClientIdentity, _: &[FetchPosition]) {}

    fn disconnected(&self, _: &ClientIdentity) {}
}

/// Groups of every kind under the names that samples make up.
fn groups() -> Arc<Groups> {
    let mut coordinator = Coordinator::new(GroupConfig::default());
    for (name, id) in [("x", 1), ("xx", 2), ("xxx", 3), ("xxxx", 4)] {
        coordinator.set_topic(TopicImage {
            name: name.into(),
            id: Uuid::from_u128(id),
            partitions: 3,
        });
    }
    let now = Now {
        monotonic_ms: 0,
        wall_ms: 1_767_225_600_000,
    };
    Arc::new(Groups {
        coordinator: Mutex::new((coordinator, now)),
    })
}

fn client() -> Arc<ClientIdentity> {
    Arc::new(ClientIdentity {
        id: "tests".into(),
        host: "/127.0.0.1".into(),
        connection: 1,
        principal: tidemark_net::principal::Principal::anonymous(),
    })
}

fn context(version: i16) -> RequestContext {
    RequestContext {
        permissions: Default::default(),
        version,
        client: client(),
    }
}

/// A stable classic group "x" and a consumer group "xx", both with commits.
async fn fill(groups: &Groups) -> (String, String) {
    let join = join_request("x")
        .with_group_instance_id(Some(text("instance")))
        .with_rebalance_timeout_ms(30_000)
        .with_protocols(protocol("range", Bytes::from_static(&[0, 0, 0, 0, 0, 0])));
    let joined = groups.join_group(context(9), join).await;
    let member_id = joined.member_id.to_string();
    let assignments = vec![(member_id.clone(), Bytes::from_static(b"all"))];
    let sync = sync_request("x", &member_id, joined.generation_id, assignments);
    assert_eq!(groups.sync_group(sync).await.error(), None);
    let mut commit = commit_request("x", "x", 0, 5)
        .with_generation_id_or_member_epoch(joined.generation_id)
        .with_member_id(text(member_id.as_str()));
    let partition = &mut commit.topics[0].partitions[0];
    partition.committed_leader_epoch = 1;
    partition.committed_metadata = Some(text("note"));
    let response = groups.commit_offsets(context(9), commit).await;
    assert_eq!(results(&response)[0].1[0].1, None);
    let heartbeat = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text("xx")))
        .with_member_id(text("made"))
        .with_rack_id(Some(text("rack")))
        .with_rebalance_timeout_ms(30_000)
        .with_subscribed_topic_names(topic_names(Some(vec!["x".to_owned()])))
        .with_subscribed_topic_regex(Some(text("xx+")))
        .with_topic_partitions(partitions_of(Some(Vec::new())));
    let response = groups.consumer_group_heartbeat(context(1), heartbeat).await;
    assert_eq!(response.unwrap().assignment.unwrap().topic_partitions.len(), 4);
    (member_id, "made".to_owned())
}

async fn call(entry: &ApiEntry<Groups>, groups: &Arc<Groups>, version: i16, body: Vec<u8>) -> Vec<u8> {
    let ApiHandler::Decoded(handler) = &entry.handler else {
        panic!("{} has no handler", entry.name);
    };
    let call = Call {
        version,
        correlation_id: 0x0102_0304,
        client: client(),
        permissions: Default::default(),
        charges: Vec::new(),
        answer: AnswerBudget::ordinary(&Arc::new(Budget::new(&Limits::default()))),
    };
    let answer = handler(Arc::clone(groups), call, Bytes::from(body)).await;
    let frame = answer.unwrap_or_else(|error| panic!("{} v{version}: {error}", entry.name));
    assert_eq!(&frame[4..8], &[1, 2, 3, 4], "{} v{version}", entry.name);
    frame.to_vec()
}

#[tokio::test]
async fn made_up_requests_are_answered_at_every_version() {
    let mut answered = 0;
    for entry in group_apis::<Groups>() {
        for version in entry.min..=entry.max {
            let groups = groups();
            let flexible = (entry.request_header)(version) >= 2;
            for seed in 0..40 {
                let mut body = Vec::new();
                sample(
                    entry.schema,
                    version,
                    flexible,
                    &mut fastrand::Rng::with_seed(seed),
                    &mut body,
                );
                call(&entry, &groups, version, body).await;
                answered += 1;
            }
        }
    }
    assert!(answered > 2_000, "{answered}");
}

/// Requests that find what they ask for, so that full answers are written at every version.
#[tokio::test]
async fn full_answers_can_be_written_at_every_version() {
    use kafka_protocol::messages::*;
    use kafka_protocol::protocol::Request;

    fn body<R: Request>(request: R, version: i16) -> Vec<u8> {
        let mut bytes = bytes::BytesMut::new();
        codec::encode(&request, version, &mut bytes).unwrap();
        bytes.to_vec()
    }

    let group = |name: &str| GroupId(text(name));
    for entry in group_apis::<Groups>() {
        for version in entry.min..=entry.max {
            let groups = groups();
            let (member, consumer) = fill(&groups).await;
            let request = match entry.name {
                "DescribeGroups" => body(
                    DescribeGroupsRequest::default().with_groups(vec![
                        group("x"),
                        group("xx"),
                        group("none"),
                    ]),
                    version,
                ),
                "ListGroups" => body(ListGroupsRequest::default(), version),
                "ConsumerGroupDescribe" => body(
                    ConsumerGroupDescribeRequest::default().with_group_ids(vec![group("xx"), group("x")]),
                    version,
                ),
                "OffsetFetch" if version >= 8 => {
                    let all = offset_fetch_request::OffsetFetchRequestGroup::default()
                        .with_group_id(group("x"))
                        .with_topics(None);
                    body(OffsetFetchRequest::default().with_groups(vec![all]), version)
                }
                "OffsetFetch" if version >= 2 => body(
                    OffsetFetchRequest::default()
                        .with_group_id(group("x"))
                        .with_topics(None),
                    version,
                ),
                "JoinGroup" => {
                    let protocol =
                        join_group_request::JoinGroupRequestProtocol::default().with_name(text("range"));
                    let request = JoinGroupRequest::default()
                        .with_group_id(group("x"))
                        .with_session_timeout_ms(30_000)
                        .with_protocol_type(text("consumer"))
                        .with_protocols(vec![protocol]);
                    // A static member that comes back is answered at once, as leader and with the members.
                    let request = if version >= 5 {
                        request.with_group_instance_id(Some(text("instance")))
                    } else {
                        request.with_member_id(text(member.as_str()))
                    };
                    body(request, version)
                }
                "LeaveGroup" if version >= 3 => {
                    let leaving = leave_group_request::MemberIdentity::default()
                        .with_group_instance_id(Some(text("instance")));
                    body(
                        LeaveGroupRequest::default()
                            .with_group_id(group("x"))
                            .with_members(vec![leaving]),
                        version,
                    )
                }
                "ConsumerGroupHeartbeat" => body(
                    ConsumerGroupHeartbeatRequest::default()
                        .with_group_id(group("xx"))
                        .with_member_id(text(consumer.as_str()))
                        .with_member_epoch(0)
                        .with_rebalance_timeout_ms(1_000)
                        .with_subscribed_topic_names(Some(vec![TopicName(text("x"))]))
                        .with_topic_partitions(Some(Vec::new())),
                    version,
                ),
                _ => continue,
            };
            let frame = call(&entry, &groups, version, request).await;
            // More than an error code: names and partitions are in it.
            assert!(frame.len() > 20, "{} v{version}: {frame:?}", entry.name);
        }
    }
}
