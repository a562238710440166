//! The coordinator: all groups and their positions, without I/O.
//!
//! Every request is a [`CoordinatorStep`]: it brings the time and collects responses and records. The caller
//! writes the records in order and reports the result to [`Coordinator::written`]. [`Coordinator::tick`] has
//! work when [`Coordinator::next_deadline`] has passed.
mod access;
mod commits;
mod expired;
pub(crate) mod patterns;
pub mod readers;
mod returned;
mod transactional;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use kafka_protocol::messages::consumer_group_describe_response::DescribedGroup as DescribedConsumerGroup;
use kafka_protocol::messages::describe_groups_response::DescribedGroup;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatResponse, GroupId, HeartbeatRequest, LeaveGroupRequest, LeaveGroupResponse,
    ListGroupsRequest, SyncGroupRequest,
};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::newtypes::TopicRef;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::apis::text;
use crate::groups::classic::{ClassicGroup, ClassicGroupState, Join, member_response, sync_error};
use crate::groups::config::GroupConfig;
use crate::groups::consumer::{ConsumerGroup, ConsumerHeartbeat, check_request};
use crate::groups::deadlines::Deadlines;
use crate::groups::group::Group;
use crate::groups::memory_budget::{MemoryBudget, sum, weight_of_heartbeat, weight_of_join};
use crate::groups::offsets::{CommittedOffsets, ExpirationCondition};
use crate::groups::pending_offsets::{PendingEdit, PendingOffsetRecord, PendingOffsets};
use crate::groups::record::{
    CommittedOffset, CoordinatorRecord, FormerPosition, GroupSnapshot, Interest, PositionKey,
};
use crate::groups::removed_commits::{RemovedCommit, RemovedCommits};
use crate::groups::step::{CoordinatorStep, DelayedResponse, Now, Token};
use crate::groups::topics::{TopicImage, TopicImages};

/// All groups.
#[derive(Debug)]
pub struct Coordinator {
    config: Arc<GroupConfig>,
    groups: BTreeMap<Arc<str>, Group>,
    offsets: CommittedOffsets,
    removed: RemovedCommits,
    pending: PendingOffsets,
    /// Made by the current step.
    pending_records: Vec<PendingOffsetRecord>,
    topics: TopicImages,
    deadlines: Deadlines,
    budget: MemoryBudget,
}

impl Coordinator {
    pub fn new(config: GroupConfig) -> Self {
        let config = Arc::new(config);
        Self {
            groups: BTreeMap::new(),
            offsets: CommittedOffsets::default(),
            removed: RemovedCommits::default(),
            pending: PendingOffsets::default(),
            pending_records: Vec::new(),
            topics: TopicImages::new(config.authorizer.clone()),
            deadlines: Deadlines::default(),
            budget: MemoryBudget::new(Arc::clone(&config)),
            config,
        }
    }

    pub fn config(&self) -> &GroupConfig {
        &self.config
    }

    pub fn topics(&self) -> &TopicImages {
        &self.topics
    }

    pub(crate) fn load_commit(&mut self, key: &PositionKey, value: CommittedOffset, now: Now) {
        self.ensure_group(&key.group, now);
        self.offsets.put(key, value);
    }

    pub(crate) fn load_former(&mut self, key: &PositionKey, former: FormerPosition) {
        self.offsets.put_former(key, former);
    }

    pub(crate) fn load_interest(
        &mut self,
        group: &Arc<str>,
        TopicRef(topic): TopicRef<'_, Arc<str>>,
        interest: Interest,
        now: Now,
    ) {
        self.ensure_group(group, now);
        self.offsets.put_interest(group, TopicRef(topic), interest);
    }

    /// Restores a group. Topics and interests are restored before.
    pub(crate) fn load_group(&mut self, id: &str, mut snapshot: GroupSnapshot, now: Now) {
        let id: Arc<str> = Arc::from(id);
        let (read_last, left_ms) = match &mut snapshot {
            GroupSnapshot::Classic(snapshot) => {
                (std::mem::take(&mut snapshot.read_last), snapshot.state_since_ms)
            }
            GroupSnapshot::Consumer(snapshot) => (std::mem::take(&mut snapshot.read_last), now.wall_ms),
        };
        for topic in read_last {
            self.offsets.left(&id, TopicRef(&Arc::from(topic)), left_ms);
        }
        let config = Arc::clone(&self.config);
        let group = match snapshot {
            GroupSnapshot::Classic(snapshot) => {
                Group::Classic(ClassicGroup::restore(Arc::clone(&id), snapshot, config, now))
            }
            GroupSnapshot::Consumer(snapshot) => {
                let id = Arc::clone(&id);
                Group::Consumer(ConsumerGroup::restore(id, snapshot, config, &self.topics, now))
            }
        };
        self.groups.insert(Arc::clone(&id), group);
        self.schedule(&id);
    }

    /// Creates a group for a commit. It stays until it expires, even if its commits are deleted before.
    fn ensure_group(&mut self, id: &Arc<str>, now: Now) {
        if !self.groups.contains_key(id) {
            let group = ClassicGroup::new(Arc::clone(id), Arc::clone(&self.config), now.wall_ms);
            self.groups.insert(Arc::clone(id), Group::Classic(group));
            self.weigh(id);
        }
    }

    /// A topic was created or has more partitions.
    pub fn set_topic(&mut self, topic: TopicImage) {
        self.topics.set(topic);
    }

    /// A topic was deleted: its commits become former positions.
    pub fn remove_topic(&mut self, name: &str, step: &mut CoordinatorStep) {
        if let Some(topic) = self.topics.remove(name) {
            let records = self.offsets.topic_deleted(&topic.name, step.now.wall_ms);
            self.emit(records, step);
            let pending = self.pending.all().filter(|offset| offset.key.topic == topic.name);
            self.edit_pending(PendingEdit::Remove, pending.cloned().collect());
        }
    }

    /// The records were written, or writing failed.
    pub fn written(&mut self, records: &[CoordinatorRecord], succeeded: bool) {
        for record in records {
            if succeeded {
                self.removed.note(record, &self.offsets);
                self.change_offsets(record, CommittedOffsets::apply);
            } else {
                self.offsets.abandon(record);
            }
        }
    }

    /// The commits that have expired or were deleted since the last call.
    pub fn take_removed(&mut self) -> Vec<RemovedCommit> {
        self.removed.take()
    }

    fn change_offsets(
        &mut self,
        record: &CoordinatorRecord,
        change: fn(&mut CommittedOffsets, &CoordinatorRecord),
    ) {
        let before = self.offsets.held_bytes();
        change(&mut self.offsets, record);
        self.budget
            .resize_positions(record.group(), before, self.offsets.held_bytes());
    }

    fn emit(&mut self, records: impl IntoIterator<Item = CoordinatorRecord>, step: &mut CoordinatorStep) {
        for record in records {
            self.change_offsets(&record, CommittedOffsets::begin);
            step.records.push(record);
        }
    }

    /// When [`Self::tick`] may have work next, monotonic ms.
    pub fn next_deadline(&self) -> Option<i64> {
        self.deadlines.next()
    }

    pub fn tick(&mut self, step: &mut CoordinatorStep) {
        while let Some(id) = self.deadlines.due(step.now.monotonic_ms) {
            self.update_group(&id, step, |group, _, step| group.tick(step));
        }
    }

    /// Changes a group, if there is one of this name. Then updates its deadline and weight, and records which
    /// topics no member subscribes to any more.
    fn update_group<T>(
        &mut self,
        id: &Arc<str>,
        step: &mut CoordinatorStep,
        update: impl FnOnce(&mut Group, &TopicImages, &mut CoordinatorStep) -> T,
    ) -> Option<T> {
        let before = self.subscribed(id);
        let result = self
            .groups
            .get_mut(id)
            .map(|group| update(group, &self.topics, step));
        self.schedule(id);
        let left = self.unsubscribed(id, &before, step.now.wall_ms);
        self.emit(left, step);
        result
    }

    fn schedule(&mut self, id: &Arc<str>) {
        self.weigh(id);
        let deadline_ms = self.groups.get(id).and_then(Group::next_deadline);
        self.deadlines.set(id, deadline_ms);
    }

    fn weigh(&mut self, id: &Arc<str>) {
        self.budget.set(id, self.groups.get(id).map(Group::weight));
    }

    /// Bytes that groups and positions hold.
    pub fn held_bytes(&self) -> usize {
        sum([
            self.budget.bytes(),
            self.offsets.held_bytes(),
            self.pending.held_bytes(),
        ])
    }

    fn free_bytes(&self) -> usize {
        self.config.max_bytes.saturating_sub(self.held_bytes())
    }

    pub fn join_group(&mut self, join: Join, step: &mut CoordinatorStep) {
        let (request, client) = (&join.request, &join.context.client);
        if let Err(code) = self.authorize_join(&join.context.permissions, request) {
            return join.reject(code, step);
        }

        if request.group_id.is_empty() {
            return join.reject(ErrorCode::InvalidGroupId, step);
        }
        let timeouts = self.config.min_session_timeout_ms..=self.config.max_session_timeout_ms;
        if !timeouts.contains(&request.session_timeout_ms) {
            return join.reject(ErrorCode::InvalidSessionTimeout, step);
        }
        let id: Arc<str> = Arc::from(request.group_id.as_str());
        let current_weight = match self.groups.get(&id) {
            Some(Group::Classic(group)) => {
                group.weight_of(&request.member_id, request.group_instance_id.as_deref())
            }
            _ => 0,
        };
        let added = weight_of_join(request, &client.id).saturating_sub(current_weight);
        if self.budget.check(&id, client, added, self.free_bytes()).is_err() {
            return join.reject(ErrorCode::GroupMaxSizeReached, step);
        }
        match self.groups.get(&id) {
            Some(Group::Classic(_)) => {}
            Some(Group::Consumer(group)) if !group.is_empty() => {
                return join.reject(ErrorCode::InconsistentGroupProtocol, step);
            }
            _ if !request.member_id.is_empty() => return join.reject(ErrorCode::UnknownMemberId, step),
            _ => {
                let group = ClassicGroup::new(Arc::clone(&id), Arc::clone(&self.config), step.now.wall_ms);
                self.groups.insert(Arc::clone(&id), Group::Classic(group));
            }
        }
        self.budget.charge_to(&id, client);
        self.update_group(&id, step, |group, _, step| {
            if let Group::Classic(group) = group {
                group.join(join, step);
            }
        });
    }

    pub fn sync_group(&mut self, token: Token, request: &SyncGroupRequest, step: &mut CoordinatorStep) {
        let assigned = request.assignments.iter().map(|given| given.assignment.len());
        let (assigned, free) = (
            sum(assigned),
            self.budget.share(&request.group_id, None, self.free_bytes()),
        );
        let error = match self.groups.get_mut(request.group_id.as_str()) {
            _ if request.group_id.is_empty() => ErrorCode::InvalidGroupId,
            Some(Group::Classic(group)) => {
                let added = assigned.saturating_sub(group.assigned_bytes());
                if self.budget.allows_growth(&request.group_id, added, free) {
                    group.sync(token, request, step);
                    return self.schedule(&Arc::from(request.group_id.as_str()));
                }
                // Kafka's code for a group that has become too large to be written.
                ErrorCode::UnknownServerError
            }
            _ if !self.budget.allows_growth(&request.group_id, assigned, free) => {
                ErrorCode::UnknownServerError
            }
            _ => ErrorCode::UnknownMemberId,
        };
        let response = DelayedResponse::Sync(sync_error(error));
        step.responses.push((token, response));
    }

    pub fn heartbeat(&mut self, request: &HeartbeatRequest, now: Now) -> Result<(), ErrorCode> {
        let id = request.group_id.as_str();
        if id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        let Some(Group::Classic(group)) = self.groups.get_mut(id) else {
            return Err(ErrorCode::UnknownMemberId);
        };
        let result = group.heartbeat(request, now.monotonic_ms);
        // A heartbeat only postpones the deadline, which the next tick corrects. Only a member that was
        // excused had none before.
        if !self.deadlines.contains(id) {
            self.schedule(&Arc::from(id));
        }
        result
    }

    pub fn leave_group(
        &mut self,
        request: &LeaveGroupRequest,
        step: &mut CoordinatorStep,
    ) -> LeaveGroupResponse {
        if request.group_id.is_empty() {
            return LeaveGroupResponse::default().with_error_code(ErrorCode::InvalidGroupId.code());
        }
        let id = Arc::from(request.group_id.as_str());
        let members = self.update_group(&id, step, |group, _, step| match group {
            Group::Classic(group) => Some(group.leave(request, step)),
            Group::Consumer(_) => None,
        });
        let members = members.flatten().unwrap_or_else(|| {
            let unknown = |member| member_response(member, Some(ErrorCode::UnknownMemberId));
            request.members.iter().map(unknown).collect()
        });
        LeaveGroupResponse::default().with_members(members)
    }

    pub fn consumer_group_heartbeat(
        &mut self,
        heartbeat: &ConsumerHeartbeat,
        step: &mut CoordinatorStep,
    ) -> Result<ConsumerGroupHeartbeatResponse, ApiError> {
        let (request, client) = (&heartbeat.request, &heartbeat.context.client);
        check_request(heartbeat.context.version, request)?;
        let id: Arc<str> = Arc::from(request.group_id.as_str());
        if request.member_epoch >= 0 {
            let current_weight = match self.groups.get(&id) {
                Some(Group::Consumer(group)) => {
                    group.weight_of(&request.member_id, request.instance_id.as_deref())
                }
                _ => 0,
            };
            let added = weight_of_heartbeat(request).saturating_sub(current_weight);
            self.budget
                .check(&id, client, added, self.free_bytes())
                .map_err(|reason| ApiError::new(ErrorCode::GroupMaxSizeReached, reason))?;
        }
        let not_found = |message: String| ApiError::new(ErrorCode::GroupIdNotFound, message);
        let missing = || not_found(format!("Group {id} not found or not a consumer group."));
        let joins = request.member_epoch == 0;
        let creates = match self.groups.get(&id) {
            Some(Group::Consumer(_)) => false,
            Some(group) if !group.is_empty() && joins => {
                return Err(not_found(format!(
                    "Cannot upgrade classic group {id} to consumer group because online upgrade is disabled."
                )));
            }
            Some(group) if !group.is_empty() => return Err(missing()),
            _ if !joins => return Err(missing()),
            _ => true,
        };
        let mut replaced = None;
        if creates {
            let group = ConsumerGroup::new(Arc::clone(&id), Arc::clone(&self.config));
            replaced = self.groups.insert(Arc::clone(&id), Group::Consumer(group));
        }
        self.budget.charge_to(&id, client);
        let result = self.update_group(&id, step, |group, topics, step| match group {
            Group::Consumer(group) => group.heartbeat(heartbeat, topics, step),
            Group::Classic(_) => Err(missing()),
        });
        let result = result.unwrap_or_else(|| Err(missing()));
        if creates && result.is_err() {
            match replaced {
                Some(group) => self.groups.insert(Arc::clone(&id), group),
                None => self.groups.remove(&id),
            };
            self.schedule(&id);
        }
        result
    }

    pub fn describe_group(&self, group_id: &str) -> Result<DescribedGroup, ApiError> {
        let not_found = |reason: &str| {
            let message = format!("Group {group_id} {reason}.");
            Err(ApiError::new(ErrorCode::GroupIdNotFound, message))
        };
        match self.groups.get(group_id) {
            Some(Group::Classic(group)) => Ok(group.describe()),
            Some(Group::Consumer(_)) => not_found("is not a classic group"),
            None if self.has_commits(group_id) => {
                Ok(DescribedGroup::default().with_group_state(text(ClassicGroupState::Empty.name())))
            }
            None => not_found("not found"),
        }
    }

    pub fn describe_consumer_group(&self, group_id: &str) -> Result<DescribedConsumerGroup, ApiError> {
        if group_id.is_empty() {
            return Err(ApiError::new(ErrorCode::InvalidGroupId, "The group id is empty."));
        }
        let reason = match self.groups.get(group_id) {
            Some(Group::Consumer(group)) => return Ok(group.describe(&self.topics)),
            Some(Group::Classic(_)) => "is not a consumer group",
            None => "not found",
        };
        let message = format!("Group {group_id} {reason}.");
        Err(ApiError::new(ErrorCode::GroupIdNotFound, message))
    }

    fn has_commits(&self, group_id: &str) -> bool {
        let offsets = self.offsets.group(group_id);
        offsets.is_some_and(|offsets| !offsets.topics().is_empty())
    }

    /// Ids of all groups: those with members, now or before, and those that only ever committed.
    fn group_ids(&self) -> BTreeSet<&Arc<str>> {
        let committed = self.offsets.groups().filter(|id| self.has_commits(id));
        self.groups.keys().chain(committed).collect()
    }

    pub fn list_groups(&self, request: &ListGroupsRequest) -> Vec<ListedGroup> {
        let passes = |filter: &[StrBytes], value: &str| {
            filter.is_empty() || filter.iter().any(|wanted| wanted.eq_ignore_ascii_case(value))
        };
        let groups = self.census().into_iter();
        let groups = groups.filter(|group| {
            passes(&request.states_filter, group.state) && passes(&request.types_filter, group.kind)
        });
        let listed = groups.map(|group| {
            let protocol_type = self.groups.get(&group.id).map_or("", Group::protocol_type);
            ListedGroup::default()
                .with_group_id(GroupId(text(&*group.id)))
                .with_protocol_type(text(protocol_type))
                .with_group_state(text(group.state))
                .with_group_type(text(group.kind))
        });
        listed.collect()
    }

    pub fn delete_group(&mut self, group_id: &str, step: &mut CoordinatorStep) -> Result<(), ErrorCode> {
        let id: Arc<str> = Arc::from(group_id);
        match self.groups.get(&id) {
            Some(group) if !group.is_empty() => return Err(ErrorCode::NonEmptyGroup),
            None if !self.can_be_deleted(&id) => return Err(ErrorCode::GroupIdNotFound),
            _ => {}
        }
        let offsets = self.offsets.group(&id).into_iter();
        let topics = offsets.flat_map(|offsets| offsets.topics().keys().chain(offsets.interests().keys()));
        let topics = topics.chain(self.offsets.former_topics(&id));
        step.changed
            .extend(topics.map(|topic| (Arc::clone(topic), Arc::clone(&id))));
        self.edit_pending(PendingEdit::Remove, self.pending.of_group(&id).cloned().collect());
        self.remove_group(id, true, step);
        Ok(())
    }

    fn remove_group(&mut self, group: Arc<str>, remove_former: bool, step: &mut CoordinatorStep) {
        self.groups.remove(&group);
        self.schedule(&group);
        let record = CoordinatorRecord::RemoveGroup { group, remove_former };
        self.emit([record], step);
    }

    /// Removes expired commits, groups and former positions (Kafka's `cleanupGroupMetadata`). `required`
    /// holds topic and group of those that a topic requires; their former positions stay.
    /// A group whose position is unknown is remembered at `log_start`, which takes the topic and the partition.
    pub fn expire(
        &mut self,
        required: &HashSet<(String, String)>,
        log_start: impl Fn(&str, i32) -> Option<i64>,
        step: &mut CoordinatorStep,
    ) {
        let (now_ms, retention_ms) = (step.now.wall_ms, self.config.offsets_retention_ms);
        let ids: Vec<Arc<str>> = self.group_ids().into_iter().cloned().collect();
        for id in ids {
            if self.pending.of_group(&id).next().is_some() {
                continue;
            }
            let group = self.groups.get(&id);
            let condition = group.map_or(ExpirationCondition::SinceCommit, Group::expiration);
            let is_subscribed = |topic: &str| group.is_some_and(|group| group.is_subscribed(topic));
            let (records, none_left) =
                self.offsets
                    .expire(&id, condition, is_subscribed, now_ms, retention_ms);
            let is_unused = group.is_none_or(Group::is_unused);
            let mut records = self.with_unknown_positions(records, &log_start, now_ms);
            self.mark_returned(&mut records);
            self.emit(records, step);
            if none_left && is_unused {
                self.remove_group(id, false, step);
            }
        }
        let max = self.config.max_former_positions;
        let records = self.offsets.expire_former(now_ms, retention_ms, max, required);
        self.emit(records, step);
    }
}

#[cfg(test)]
mod tests;
