//! Consumer groups: which groups read a topic, and up to which offset.
//!
//! [`Groups`] answers the requests of clients and the questions of the guard. It drives the [`Coordinator`],
//! a state machine without I/O, through the `runtime`, whose `position_writer` makes records durable
//! before a response is sent. Invariant: a position that a client or the guard can read is on stable storage.
//!
//! The modules from top to bottom:
//! `standalone`, `runtime`, `position_writer`, `codec`, `coordinator`, `group`, `classic` and `consumer`,
//! then the state and types they share.
pub mod classic;
mod codec;
pub mod commit_lock;
pub mod config;
pub mod consumer;
pub mod coordinator;
mod deadlines;
mod deleted_markers;
#[cfg(test)]
mod every_api_tests;
mod fetcher_memory;
pub mod fetchers;
pub(crate) mod group;
#[cfg(test)]
mod harness;
mod memory_budget;
pub(crate) mod offsets;
mod pending_offsets;
mod pending_responses;
pub mod ports;
mod position_writer;
pub mod record;
pub mod removed_commits;
mod runtime;
pub mod skips;
mod standalone;
pub mod step;
pub mod subscribers;
pub mod topics;

/// The stored forms that have no other public path, for the test that reads back all that is stored.
#[doc(hidden)]
pub mod stored {
    pub use super::codec::{batch, read_commit_value, read_group, read_interest, read_position_key};
    pub use super::pending_offsets::{PendingEdit, PendingOffset, PendingOffsetRecord};
    pub use super::standalone::StandaloneConsumer;
    pub use crate::transactions::locked_id::StoredId;
}

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};

use kafka_protocol::messages::consumer_group_describe_response::DescribedGroup as DescribedConsumerGroup;
use kafka_protocol::messages::delete_groups_response::DeletableGroupResult;
use kafka_protocol::messages::describe_groups_response::DescribedGroup;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, DeleteGroupsRequest, DeleteGroupsResponse,
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, LeaveGroupResponse,
    ListGroupsRequest, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest, OffsetDeleteResponse,
    SyncGroupRequest, SyncGroupResponse, TxnOffsetCommitRequest, TxnOffsetCommitResponse,
};
use parking_lot::Mutex;
use tidemark_core::retention::Reader;
use tidemark_core::telemetry::clock::Clock;
use tidemark_log::store::{Batch, Store};
use tidemark_net::principal::Principal;
use tidemark_protocol::error_code;
use tidemark_protocol::error_code::ErrorCode;
use tokio::task::JoinHandle;
use uuid::Uuid;

pub use self::codec::PositionsError;
pub use self::config::GroupConfig;
pub use self::coordinator::Coordinator;
use self::standalone::StandaloneConsumers;
use crate::api_error::ApiError;
use crate::apis::once;
use crate::authorization::GroupTopics;
use crate::group_coordinator::{ClientIdentity, FetchPosition, GroupCoordinator, RequestContext};
use crate::groups::classic::{Join, join_error, sync_error};
use crate::groups::commit_lock::CommitLock;
use crate::groups::consumer::ConsumerHeartbeat;
use crate::groups::coordinator::patterns::match_patterns;
use crate::groups::coordinator::readers::{GroupCensus, GroupReader};
use crate::groups::ports::{LogEnds, ReaderListener};
use crate::groups::record::CoordinatorRecord;
use crate::groups::removed_commits::RemovedCommit;
use crate::groups::runtime::{CoordinatorRuntime, Durable};
use crate::groups::step::DelayedResponse;
use crate::groups::topics::{TopicImage, TopicImages};

/// The code of a response that could not be made durable: the client retries.
const NOT_DURABLE: ErrorCode = ErrorCode::CoordinatorNotAvailable;

/// The group coordinator of the engine; clones share their state.
#[derive(Clone)]
pub struct Groups {
    runtime: Arc<CoordinatorRuntime>,
    standalone: Arc<StandaloneConsumers>,
    log_ends: Arc<OnceLock<Arc<dyn LogEnds>>>,
    /// Nothing expires before, monotonic ms.
    expires_from_ms: Arc<AtomicI64>,
    tasks: Arc<Mutex<Option<Tasks>>>,
}

struct Tasks {
    position_writer: JoinHandle<()>,
    timer: JoinHandle<()>,
    standalone: JoinHandle<()>,
}

impl std::fmt::Debug for Groups {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Groups").finish_non_exhaustive()
    }
}

impl Groups {
    /// Loads groups and positions from the store. `topics` are all that exist. Must be called within an async
    /// runtime.
    pub fn start(
        store: Store,
        clock: Arc<dyn Clock>,
        config: GroupConfig,
        commit_lock: Arc<CommitLock>,
        topics: Vec<TopicImage>,
    ) -> Result<Self, PositionsError> {
        let names = topics
            .iter()
            .map(|topic| (topic.id, Arc::clone(&topic.name)))
            .collect();
        let mut coordinator = Coordinator::new(config);
        for topic in topics {
            coordinator.set_topic(topic);
        }
        codec::load(&store, &mut coordinator, runtime::now(&*clock))?;
        let (runtime, position_writer) =
            CoordinatorRuntime::start(coordinator, store.clone(), clock, commit_lock);
        let standalone = Arc::new(StandaloneConsumers::load(Arc::clone(&runtime), store, names)?);
        let tasks = Tasks {
            position_writer,
            timer: tokio::spawn(Arc::clone(&runtime).run_timer()),
            standalone: tokio::spawn(Arc::clone(&standalone).run()),
        };
        Ok(Self {
            runtime,
            standalone,
            log_ends: Arc::default(),
            expires_from_ms: Arc::new(AtomicI64::new(i64::MIN)),
            tasks: Arc::new(Mutex::new(Some(tasks))),
        })
    }

    /// Sets the listener for readers that move or change. Only the first call has an effect.
    pub fn listen(&self, listener: Arc<dyn ReaderListener>) {
        let _ = self.runtime.listener.set(listener);
    }

    /// By partition, the highest offset that a group has committed on a topic while the log had it.
    pub fn highest_commits(&self, topic: &str, id: Uuid) -> BTreeMap<i32, i64> {
        self.runtime.coordinator().highest_commits(topic, id)
    }

    /// Compares every position with the end of its log, now and at each commit from now on. A position beyond
    /// the end is unknown until the next commit: the log will hold records there that its reader has not read.
    pub fn compare_with(&self, log_ends: Arc<dyn LogEnds>) -> Durable {
        let durable = self.mark_beyond_end(&*log_ends);
        let _ = self.log_ends.set(log_ends);
        durable
    }

    /// Compares every position with the end of its log once, for logs that were recovered while the engine runs.
    pub fn mark_beyond_end(&self, log_ends: &dyn LogEnds) -> Durable {
        let log_end = |topic: &str, partition| log_ends.log_end(topic, partition);
        let step = self
            .runtime
            .step(|coordinator, step| coordinator.mark_beyond_end(log_end, step));
        self.standalone.reset_beyond_end(log_ends);
        step.1
    }

    /// A topic was created or has more partitions. Called before any client can know.
    pub fn set_topic(&self, name: &str, id: Uuid, partitions: i32) {
        let name: Arc<str> = Arc::from(name);
        self.standalone.set_topic(id, Arc::clone(&name));
        let topic = TopicImage { name, id, partitions };
        let patterns = {
            let mut coordinator = self.runtime.coordinator();
            let is_new = coordinator.topics().by_id(id).is_none();
            coordinator.set_topic(topic.clone());
            if is_new {
                coordinator.patterns_left()
            } else {
                Vec::new()
            }
        };
        // Clients chose the patterns: compiling them delays only who creates a topic.
        if !patterns.is_empty() {
            let mut created = TopicImages::default();
            created.set(topic);
            let matching = match_patterns(patterns, &created);
            self.runtime.coordinator().set_matching(&matching);
        }
    }

    /// A topic was deleted: its commits become former positions. A new topic may get the name at once. If the
    /// records cannot be written, the topic id of the commits still shows that they belong to an earlier
    /// topic.
    pub fn remove_topic(&self, name: &str) -> Durable {
        let step = self.runtime.step(|coordinator, step| {
            if let Some(topic) = coordinator.topics().by_name(name) {
                self.standalone.remove_topic(topic.id);
            }
            coordinator.remove_topic(name, step);
        });
        step.1
    }

    /// No client could commit for this long before the start. So nothing expires until as much time has
    /// passed again, at most the retention time of commits: an engine that was away for a week would
    /// otherwise remove its readers before they are back.
    pub fn postpone_expiration(&self, away_ms: i64) {
        let max_ms = self.runtime.coordinator().config().offsets_retention_ms;
        let now_ms = self.runtime.now().monotonic_ms;
        let from_ms = now_ms.saturating_add(away_ms.clamp(0, max_ms));
        self.expires_from_ms.store(from_ms, Ordering::Relaxed);
    }

    /// Whether clients have had the time to come back since the start.
    pub fn may_expire(&self) -> bool {
        self.runtime.now().monotonic_ms >= self.expires_from_ms.load(Ordering::Relaxed)
    }

    /// Removes expired commits and groups; called regularly. `required` holds topic and group of those that a
    /// topic requires.
    pub fn expire(&self, required: &HashSet<(String, String)>) {
        if self.may_expire() {
            let log_start = |topic: &str, partition| self.log_ends.get()?.log_start(topic, partition);
            self.runtime
                .step(|coordinator, step| coordinator.expire(required, log_start, step));
        }
        self.standalone.sweep();
    }

    /// Removes the expired positions on a topic of the groups that are `chosen`, and returns those groups as they were.
    pub fn forget_expired(&self, topic: &str, chosen: impl Fn(&str) -> bool) -> Vec<GroupReader> {
        let step = self
            .runtime
            .step(|coordinator, step| coordinator.forget_expired(topic, chosen, step));
        step.0
    }

    /// Has those of these groups whose commits have expired count on the partitions that a topic is about to get.
    /// `store` writes their positions together with the growth. They take effect if it succeeds.
    ///
    /// # Errors
    /// The positions cannot be encoded, or `store` fails.
    pub fn extend_expired<E: From<PositionsError>>(
        &self,
        groups: &[Arc<str>],
        (topic, partitions): (&str, i32),
        store: impl FnOnce(Batch) -> Result<(), E>,
    ) -> Result<(), E> {
        let now_ms = self.runtime.now().wall_ms;
        let records = Vec::from_iter(groups.iter().flat_map(|group| {
            let coordinator = self.runtime.coordinator();
            coordinator.positions_on_new_partitions(group, topic, partitions, now_ms)
        }));
        store(codec::batch(records.iter()).map_err(PositionsError::from)?)?;
        self.runtime.coordinator().written(&records, true);
        Ok(())
    }

    /// Does what is due. The timer does so by itself; for tests that set the clock.
    pub fn run_due(&self) {
        self.runtime.run_due();
        self.standalone.sweep();
    }

    /// Answers every request that waits for other members, now and from now on. A client that gets an error
    /// finds the next engine sooner than one whose connection is cut.
    pub fn drain(&self) {
        self.runtime.responses.drain();
    }

    /// Writes all pending records, and the positions of consumers without a group.
    pub async fn flush(&self) {
        self.runtime.flush().await;
        self.standalone.write().await;
    }

    /// Writes all pending records and stops.
    pub async fn shutdown(&self) {
        self.drain();
        self.runtime.close();
        let tasks = self.tasks.lock().take();
        if let Some(tasks) = tasks {
            tasks.timer.abort();
            tasks.standalone.abort();
            let _ = tasks.position_writer.await;
            self.standalone.write().await;
        }
    }

    /// Every reader of a topic with its positions on partitions `0..partitions`: groups in any state with a
    /// commit or an assignment, and consumers without a group that fetched in the last ten minutes. Positions
    /// on an earlier topic of that name are [`tidemark_core::retention::PositionState::EarlierTopic`].
    pub fn readers(&self, topic: &str, id: Uuid, partitions: i32) -> Vec<Reader> {
        self.standalone.readers(topic, id, partitions)
    }

    /// The topics that a client has begun to fetch since the last call, with a group or without one.
    pub fn take_begun_topics(&self) -> BTreeSet<Uuid> {
        self.standalone.take_begun()
    }

    /// What groups have skipped since the last call.
    pub fn take_skips(&self) -> Vec<skips::GroupSkip> {
        self.standalone.skips.take()
    }

    /// The names of the clients that have fetched a topic for a group in the last ten minutes.
    pub fn committing_clients(&self, topic: &str, id: Uuid) -> Vec<Arc<str>> {
        self.standalone.committing_clients(topic, id)
    }

    /// The commits that have expired or were deleted since the last call.
    pub fn take_removed(&self) -> Vec<RemovedCommit> {
        self.runtime.coordinator().take_removed()
    }

    /// How far the live members of the groups that read a topic have fetched it.
    pub fn fetched_by_groups(&self, topic: &str, id: Uuid) -> subscribers::FetchedByGroups {
        self.standalone.fetched_by_groups(topic, id)
    }

    /// Every group, by name.
    pub fn groups(&self) -> Vec<GroupCensus> {
        self.runtime.coordinator().census()
    }

    /// Bytes that groups and positions hold in memory.
    pub fn held_bytes(&self) -> usize {
        self.runtime.coordinator().held_bytes()
    }

    /// The clients of a group's members.
    pub fn clients_of(&self, group: &str) -> Vec<Arc<ClientIdentity>> {
        self.runtime.coordinator().clients_of(group)
    }

    /// Every group that reads a topic.
    pub fn groups_on(&self, topic: &str) -> Vec<GroupReader> {
        self.runtime.coordinator().readers_of(topic)
    }

    /// Whether a group reads a topic and has members.
    pub fn is_live_on(&self, group: &str, topic: &str) -> bool {
        self.runtime.coordinator().is_live_on(&Arc::from(group), topic)
    }

    /// TxnOffsetCommit of a producer whose transaction has the group.
    pub(crate) async fn add_pending_offsets(
        &self,
        context: &RequestContext,
        request: &TxnOffsetCommitRequest,
    ) -> TxnOffsetCommitResponse {
        let log_end = |topic: &str, partition| self.log_ends.get()?.log_end(topic, partition);
        let (mut response, durable) = self.runtime.step(|coordinator, step| {
            step.principal = Some(context.permissions.principal().clone());
            coordinator.add_pending_offsets(&context.client, request, log_end, step)
        });
        if !durable.wait().await {
            let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            set_not_durable(partitions.map(|partition| &mut partition.error_code));
        }
        response
    }

    /// Commits or drops the pending offsets of a producer, all in one write. It can be repeated.
    pub(crate) fn end_pending_offsets(
        &self,
        producer_id: i64,
        commit: bool,
        principal: Option<Principal>,
    ) -> Durable {
        let step = self.runtime.step(|coordinator, step| {
            step.principal = principal;
            coordinator.end_pending_offsets(producer_id, commit, step);
        });
        step.1
    }

    pub(crate) fn producers_with_pending_offsets(&self) -> Vec<i64> {
        self.runtime.coordinator().producers_with_pending_offsets()
    }

    /// Members leave. What they still fetch belongs to their group.
    fn attribute_leaving(&self, group_id: &str, member_ids: &BTreeSet<&str>) {
        let coordinator = self.runtime.coordinator();
        let (members, topics) = (
            coordinator.clients(group_id, member_ids),
            coordinator.topics_of(group_id),
        );
        drop(coordinator);
        for (member_id, client) in members {
            let topics = topics.subscribed.iter().map(String::as_str);
            self.standalone.attribute(&client, (group_id, &member_id), topics);
        }
    }
}

impl GroupCoordinator for Groups {
    async fn join_group(&self, context: RequestContext, request: JoinGroupRequest) -> JoinGroupResponse {
        let member_id = request.member_id.to_string();
        let mut pending = self.runtime.responses.register();
        let join = Join {
            token: pending.token,
            context,
            request,
            new_id: Uuid::new_v4(),
        };
        self.runtime
            .step(|coordinator, step| coordinator.join_group(join, step));
        match pending.response().await {
            Some(DelayedResponse::Join(response)) => response,
            _ => join_error(NOT_DURABLE, &member_id),
        }
    }

    async fn sync_group(&self, request: SyncGroupRequest) -> SyncGroupResponse {
        let mut pending = self.runtime.responses.register();
        let token = pending.token;
        self.runtime
            .step(|coordinator, step| coordinator.sync_group(token, &request, step));
        // The leader may take long: the request's frame must not stay in memory.
        drop(request);
        match pending.response().await {
            Some(DelayedResponse::Sync(response)) => response,
            _ => sync_error(NOT_DURABLE),
        }
    }

    fn heartbeat(&self, request: &HeartbeatRequest) -> Result<(), ErrorCode> {
        let step = self
            .runtime
            .step(|coordinator, step| coordinator.heartbeat(request, step.now));
        step.0
    }

    async fn leave_group(&self, request: LeaveGroupRequest) -> LeaveGroupResponse {
        let member_ids = request.members.iter().map(|member| member.member_id.as_str());
        self.attribute_leaving(&request.group_id, &member_ids.collect());
        let (response, durable) = self
            .runtime
            .step(|coordinator, step| coordinator.leave_group(&request, step));
        // A member that left is gone even if that was not written: after a restart its session ends.
        durable.wait().await;
        response
    }

    async fn commit_offsets(
        &self,
        context: RequestContext,
        request: OffsetCommitRequest,
    ) -> OffsetCommitResponse {
        let (group_id, member_id) = (request.group_id.clone(), request.member_id.clone());
        let mut topics = BTreeSet::new();
        let (mut response, durable) = self.runtime.step(|coordinator, step| {
            step.principal = Some(context.permissions.principal().clone());
            let response = coordinator.commit_offsets(&context, request, step);
            for record in &mut step.records {
                if let CoordinatorRecord::Commit { key, value } = record {
                    // Logs only grow, so a consumer that has read up to here is never beyond the end.
                    let log_ends = self.log_ends.get();
                    let log_end = log_ends.and_then(|ends| ends.log_end(&key.topic, key.partition));
                    value.beyond_end = log_end.is_some_and(|log_end| value.offset > log_end);
                    topics.insert(Arc::clone(&key.topic));
                }
            }
            response
        });
        let topics = topics.iter().map(|topic| &**topic);
        self.standalone
            .attribute(&context.client, (&group_id, &member_id), topics);
        if !durable.wait().await {
            let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            set_not_durable(partitions.map(|partition| &mut partition.error_code));
        }
        response
    }

    fn fetch_offsets(&self, version: i16, request: OffsetFetchRequestGroup) -> OffsetFetchResponseGroup {
        self.past_deleted_markers(version, |coordinator| coordinator.fetch_offsets(version, request))
    }

    fn fetch_stable_offsets(
        &self,
        version: i16,
        request: OffsetFetchRequestGroup,
    ) -> OffsetFetchResponseGroup {
        self.past_deleted_markers(version, |groups| groups.fetch_stable_offsets(version, request))
    }

    async fn delete_offsets(
        &self,
        context: RequestContext,
        request: OffsetDeleteRequest,
    ) -> OffsetDeleteResponse {
        let (mut response, durable) = self.runtime.step(|coordinator, step| {
            step.principal = Some(context.permissions.principal().clone());
            coordinator.delete_offsets(request, step)
        });
        if !durable.wait().await {
            let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            set_not_durable(partitions.map(|partition| &mut partition.error_code));
        }
        response
    }

    fn describe_group(&self, group_id: &str) -> Result<DescribedGroup, ApiError> {
        self.runtime.coordinator().describe_group(group_id)
    }

    fn list_groups(&self, request: &ListGroupsRequest) -> Vec<ListedGroup> {
        self.runtime.coordinator().list_groups(request)
    }

    async fn delete_groups(
        &self,
        context: RequestContext,
        request: DeleteGroupsRequest,
    ) -> DeleteGroupsResponse {
        // A step each, so that commits come in between.
        let mut deletions = Vec::new();
        for id in once(request.groups_names, Clone::clone) {
            let deletion = self.runtime.step(|coordinator, step| {
                step.principal = Some(context.permissions.principal().clone());
                coordinator.authorize_deletion(&context.permissions, &id)?;
                coordinator.delete_group(&id, step)
            });
            deletions.push((id, deletion));
            tokio::task::coop::consume_budget().await;
        }
        let mut results = Vec::new();
        for (id, (result, durable)) in deletions {
            let error = result.err().or((!durable.wait().await).then_some(NOT_DURABLE));
            results.push(
                DeletableGroupResult::default()
                    .with_group_id(id)
                    .with_error_code(error_code::number(error)),
            );
        }
        DeleteGroupsResponse::default().with_results(results)
    }

    async fn consumer_group_heartbeat(
        &self,
        context: RequestContext,
        request: ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, ApiError> {
        if request.member_epoch < 0 {
            self.attribute_leaving(&request.group_id, &[request.member_id.as_str()].into());
        }
        let heartbeat = ConsumerHeartbeat {
            context,
            request,
            new_id: Uuid::new_v4().to_string(),
        };
        let (response, durable) = self
            .runtime
            .step(|coordinator, step| coordinator.consumer_group_heartbeat(&heartbeat, step));
        // As with a classic group: members that a crash loses join again.
        durable.wait().await;
        response
    }

    fn describe_consumer_group(&self, group_id: &str) -> Result<DescribedConsumerGroup, ApiError> {
        self.runtime.coordinator().describe_consumer_group(group_id)
    }

    fn topics_of(&self, group_id: &str) -> GroupTopics {
        self.runtime.coordinator().topics_of(group_id)
    }

    fn topic_name(&self, id: Uuid) -> Option<Arc<str>> {
        self.standalone.topic_name(id)
    }

    fn fetched(&self, client: &ClientIdentity, positions: &[FetchPosition]) {
        self.standalone.fetched(client, positions);
    }

    fn disconnected(&self, client: &ClientIdentity) {
        self.standalone.disconnected(client);
    }
}

fn set_not_durable<'a>(error_codes: impl Iterator<Item = &'a mut i16>) {
    for error_code in error_codes.filter(|error_code| **error_code == 0) {
        *error_code = NOT_DURABLE.code();
    }
}

#[cfg(test)]
mod tests;
