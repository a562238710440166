//! What the protocol needs of consumer groups.
//!
//! The messages are the structs of the protocol crate. Their texts and bytes are slices of the request's
//! frame: an implementation copies what it keeps, or the whole frame stays in memory.
use std::future::Future;
use std::sync::Arc;

use kafka_protocol::messages::consumer_group_describe_response::DescribedGroup as DescribedConsumerGroup;
use kafka_protocol::messages::describe_groups_response::DescribedGroup;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, DeleteGroupsRequest, DeleteGroupsResponse,
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, LeaveGroupResponse,
    ListGroupsRequest, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest, OffsetDeleteResponse,
    SyncGroupRequest, SyncGroupResponse,
};
use tidemark_net::connection_limit::network_of;
use tidemark_net::principal::Principal;
use tidemark_protocol::creator::Creator;
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use crate::api_error::ApiError;
use crate::authorization::{GroupTopics, Permissions};

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ClientIdentity {
    /// The client id of the request header; empty when it was null.
    pub id: Arc<str>,
    /// The peer's address without its port, printed as Kafka does: `/192.0.2.7`.
    pub host: Arc<str>,
    /// Number of the connection, unique in this process; 0 for a client of an earlier process.
    pub connection: u64,
    /// Who authenticated on the connection.
    pub principal: Principal,
}

impl ClientIdentity {
    /// Who the groups and partitions that this client creates count for.
    pub fn creator(&self) -> Option<Creator> {
        if self.principal != Principal::anonymous() {
            return Some(Creator::Principal(self.principal.as_str().to_owned()));
        }
        let address = self.host.trim_start_matches('/').parse().ok()?;
        Some(Creator::Address(network_of(address)))
    }
}

/// The part of a request's header that its answer depends on (Kafka's `RequestContext`).
#[derive(Debug, Clone)]
pub struct RequestContext {
    pub version: i16,
    pub client: Arc<ClientIdentity>,
    pub permissions: Permissions,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FetchPosition {
    /// The topic's id, whether the request names the topic by name or by id.
    pub topic_id: Uuid,
    pub partition: i32,
    pub offset: i64,
    /// The first offset that the partition has.
    pub log_start: i64,
}

/// A group coordinator, with the operations of Kafka's `GroupCoordinator`. A response that confirms a change
/// is given only once the change is durable.
pub trait GroupCoordinator: Send + Sync + 'static {
    /// JoinGroup; answered when the rebalance completes. The coordinator checks the permissions itself,
    /// because it reads the subscription.
    fn join_group(
        &self,
        context: RequestContext,
        request: JoinGroupRequest,
    ) -> impl Future<Output = JoinGroupResponse> + Send;

    /// SyncGroup; answered when the leader has sent the assignment.
    fn sync_group(&self, request: SyncGroupRequest) -> impl Future<Output = SyncGroupResponse> + Send;

    fn heartbeat(&self, request: &HeartbeatRequest) -> Result<(), ErrorCode>;

    /// LeaveGroup, with one result for each of `members`.
    fn leave_group(&self, request: LeaveGroupRequest) -> impl Future<Output = LeaveGroupResponse> + Send;

    fn commit_offsets(
        &self,
        context: RequestContext,
        request: OffsetCommitRequest,
    ) -> impl Future<Output = OffsetCommitResponse> + Send;

    /// OffsetFetch for one group; without `topics`, everything the group committed.
    fn fetch_offsets(&self, version: i16, request: OffsetFetchRequestGroup) -> OffsetFetchResponseGroup;

    /// OffsetFetch with `require_stable`: an offset that a transaction may still change is an error (KIP-447).
    fn fetch_stable_offsets(
        &self,
        version: i16,
        request: OffsetFetchRequestGroup,
    ) -> OffsetFetchResponseGroup {
        self.fetch_offsets(version, request)
    }

    fn delete_offsets(
        &self,
        context: RequestContext,
        request: OffsetDeleteRequest,
    ) -> impl Future<Output = OffsetDeleteResponse> + Send;

    /// DescribeGroups for one group of the classic protocol.
    fn describe_group(&self, group_id: &str) -> Result<DescribedGroup, ApiError>;

    /// ListGroups; an empty filter lets everything through, names are compared without case.
    fn list_groups(&self, request: &ListGroupsRequest) -> Vec<ListedGroup>;

    /// DeleteGroups. The coordinator checks the permissions itself, so that no commit comes between the check
    /// and the deletion.
    fn delete_groups(
        &self,
        context: RequestContext,
        request: DeleteGroupsRequest,
    ) -> impl Future<Output = DeleteGroupsResponse> + Send;

    /// ConsumerGroupHeartbeat (KIP-848).
    fn consumer_group_heartbeat(
        &self,
        context: RequestContext,
        request: ConsumerGroupHeartbeatRequest,
    ) -> impl Future<Output = Result<ConsumerGroupHeartbeatResponse, ApiError>> + Send;

    fn describe_consumer_group(&self, group_id: &str) -> Result<DescribedConsumerGroup, ApiError>;

    /// The topics that decide who may use a group.
    fn topics_of(&self, group_id: &str) -> GroupTopics;

    /// The name of the topic with this id.
    fn topic_name(&self, id: Uuid) -> Option<Arc<str>>;

    /// A consumer fetched; consumers without a group are known by this alone. Cheap, and called for every
    /// Fetch that is not a replica's.
    fn fetched(&self, client: &ClientIdentity, positions: &[FetchPosition]);

    /// The connection ended; its fetch positions are replaced by those of the client's next connection.
    fn disconnected(&self, client: &ClientIdentity);
}
