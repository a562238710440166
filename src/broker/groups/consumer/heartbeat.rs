//! ConsumerGroupHeartbeat: join, stay, leave.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kafka_protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use kafka_protocol::protocol::StrBytes;
use regex::{Regex, RegexBuilder};
use tidemark_core::newtypes::TopicRef;
use tidemark_core::text;
use tidemark_protocol::error_code::ErrorCode;

use super::ConsumerGroup;
use super::assignor::{Assignor, Input, Partitions, Subscriber};
use super::member::{AWAY, ConsumerMember, JOINING, LEAVING, MemberState, is_subset};
use crate::api_error::ApiError;
use crate::apis::text;
use crate::group_coordinator::RequestContext;
use crate::groups::step::CoordinatorStep;
use crate::groups::topics::TopicImages;

/// The longest accepted pattern, bytes.
const MAX_PATTERN_BYTES: usize = 4_096;
/// The largest automaton compiled from a pattern, bytes.
const MAX_COMPILED_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub struct ConsumerHeartbeat {
    pub context: RequestContext,
    pub request: ConsumerGroupHeartbeatRequest,
    pub new_id: String,
}

/// Checks what can be checked without the group.
pub(in crate::groups) fn check_request(
    version: i16,
    request: &ConsumerGroupHeartbeatRequest,
) -> Result<(), ApiError> {
    let is_empty = |text: &Option<StrBytes>| text.as_deref().is_some_and(str::is_empty);
    let owned = request.topic_partitions.as_ref();
    let invalid = match request.member_epoch {
        _ if request.group_id.is_empty() => "GroupId can't be empty.",
        // Version 0 lets the coordinator choose the id of a member that joins.
        epoch if request.member_id.is_empty() && (version >= 1 || epoch != JOINING) => {
            "MemberId can't be empty."
        }
        _ if is_empty(&request.instance_id) => "InstanceId can't be empty.",
        _ if is_empty(&request.rack_id) => "RackId can't be empty.",
        JOINING if request.rebalance_timeout_ms == -1 => {
            "RebalanceTimeoutMs must be provided in first request."
        }
        JOINING if owned.is_none_or(|owned| !owned.is_empty()) => {
            "TopicPartitions must be empty when (re-)joining."
        }
        JOINING if request.subscribed_topic_names.is_none() && request.subscribed_topic_regex.is_none() => {
            "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
        }
        AWAY if request.instance_id.is_none() => "InstanceId can't be null.",
        ..AWAY => "MemberEpoch is invalid.",
        _ => "",
    };
    if !invalid.is_empty() {
        return Err(ApiError::new(ErrorCode::InvalidRequest, invalid));
    }
    match request.server_assignor.as_deref() {
        Some(assignor) if Assignor::named(assignor).is_none() => {
            let known = Assignor::ALL.map(Assignor::name).join(", ");
            let message =
                format!("ServerAssignor {assignor} is not supported. Supported assignors: {known}.");
            Err(ApiError::new(ErrorCode::UnsupportedAssignor, message))
        }
        _ => Ok(()),
    }
}

/// The pattern must match a whole name. It comes from a client, so its size and that of the compiled form are
/// limited.
pub(crate) fn compile(pattern: &str) -> Result<Regex, ApiError> {
    let invalid = |reason: String| {
        let message = format!("SubscribedTopicRegex is not a valid regular expression: {reason}");
        ApiError::new(ErrorCode::InvalidRegularExpression, message)
    };
    if pattern.len() > MAX_PATTERN_BYTES {
        let reason = format!("it has {} bytes, more than {MAX_PATTERN_BYTES}", pattern.len());
        return Err(invalid(reason));
    }
    RegexBuilder::new(&format!("^(?:{pattern})$"))
        .size_limit(MAX_COMPILED_BYTES)
        .build()
        .map_err(|error| invalid(error.to_string()))
}

pub(in crate::groups) fn matching_topics(pattern: Option<&str>, topics: &TopicImages) -> BTreeSet<String> {
    let Some(Ok(regex)) = pattern.map(compile) else {
        return BTreeSet::new();
    };
    let names = topics.iter().map(|topic| &*topic.name);
    names
        .filter(|name| regex.is_match(name))
        .map(str::to_owned)
        .collect()
}

/// The topics that the regular expression of a member matches and that it may read.
pub(super) fn matched_by(member: &ConsumerMember, group: &str, topics: &TopicImages) -> BTreeSet<String> {
    let mut matched = matching_topics(member.regex.as_deref(), topics);
    matched.retain(|topic| topics.may_subscribe(&member.client.principal, group, TopicRef(topic)));
    matched
}

/// What a heartbeat does for its member.
enum Admission {
    New,
    Stays,
    /// A known member that joins again and owns nothing.
    Rejoins,
    /// A static member that left temporarily comes back under another member id; this was its old one.
    Replaces(Arc<str>),
}

/// The partitions that a member reports to own, if it reports them.
fn owned_partitions(request: &ConsumerGroupHeartbeatRequest) -> Option<Partitions> {
    let mut owned = Partitions::new();
    for topic in request.topic_partitions.as_ref()? {
        owned.entry(topic.topic_id).or_default().extend(&topic.partitions);
    }
    Some(owned)
}

fn to_assignment(assigned: &Partitions) -> Assignment {
    let topics = assigned.iter().map(|(topic, partitions)| {
        TopicPartitions::default()
            .with_topic_id(*topic)
            .with_partitions(partitions.iter().copied().collect())
    });
    Assignment::default().with_topic_partitions(topics.collect())
}

impl ConsumerGroup {
    /// Handles a heartbeat that passed [`check_request`].
    pub(in crate::groups) fn heartbeat(
        &mut self,
        heartbeat: &ConsumerHeartbeat,
        topics: &TopicImages,
        step: &mut CoordinatorStep,
    ) -> Result<ConsumerGroupHeartbeatResponse, ApiError> {
        let request = &heartbeat.request;
        if matches!(request.member_epoch, LEAVING | AWAY) {
            return self.leave(request, step);
        }
        let is_full = request.member_epoch == JOINING
            || (request.rebalance_timeout_ms != -1
                && (request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some())
                && request.topic_partitions.is_some());
        let owned = owned_partitions(request);
        let member_id: Arc<str> = match request.member_id.as_str() {
            "" => Arc::from(heartbeat.new_id.as_str()),
            given => Arc::from(given),
        };
        let admission = self.admission(request, &member_id, owned.as_ref())?;
        if let Some(regex) = request.subscribed_topic_regex.as_deref() {
            compile(regex)?;
        }
        let is_new = matches!(admission, Admission::New);
        let mut changed = !matches!(admission, Admission::Stays);
        self.admit(admission, heartbeat, &member_id, step);
        let resubscribed = self.update(&member_id, heartbeat, topics, step);
        let topics_changed = self.update_topics(resubscribed || is_new, topics);
        if is_new || resubscribed || topics_changed {
            self.group_epoch = self.group_epoch.saturating_add(1);
            changed = true;
        }
        if self.group_epoch > self.assignment_epoch {
            self.assign(topics);
            changed = true;
        }
        let nothing = Partitions::new();
        let Some(member) = self.members.get_mut(&member_id) else {
            return Err(self.unknown_member(&member_id));
        };
        let before = (member.assigned.clone(), member.revoking.clone(), member.epoch);
        member.reconcile(
            self.target.get(&member_id).unwrap_or(&nothing),
            self.assignment_epoch,
            owned.as_ref(),
            &mut self.owners,
            step.now.monotonic_ms,
        );
        let reassigned = before.0 != member.assigned;
        changed |= reassigned || before.1 != member.revoking || before.2 != member.epoch;
        member.session_deadline_ms = step.deadline(self.config.consumer_session_timeout_ms);
        let assignment = (is_full || reassigned).then(|| to_assignment(&member.assigned));
        let response = ConsumerGroupHeartbeatResponse::default()
            .with_member_id(Some(text(&*member.id)))
            .with_member_epoch(member.epoch)
            .with_heartbeat_interval_ms(self.config.consumer_heartbeat_interval_ms)
            .with_assignment(assignment);
        if changed {
            self.report_change(step);
            step.records.push(self.record());
        }
        Ok(response)
    }

    /// Decides whether and how the member takes part. Changes nothing.
    fn admission(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        id: &Arc<str>,
        owned: Option<&Partitions>,
    ) -> Result<Admission, ApiError> {
        let joins = request.member_epoch == JOINING;
        if let Some(instance) = request.instance_id.as_deref()
            && let Some(current) = self.static_members.get(instance)
            && current != id
        {
            if !joins {
                return Err(fenced_instance(id, instance, current));
            }
            let is_away = self
                .members
                .get(current)
                .is_none_or(|member| member.epoch == AWAY);
            if !is_away {
                let message = format!(
                    "Static member {id} with instance id {instance} cannot join the group because the instance id is \
                     owned by member {current}."
                );
                return Err(ApiError::new(ErrorCode::UnreleasedInstanceId, message));
            }
            return Ok(Admission::Replaces(Arc::clone(current)));
        }
        let max_size = self.config.max_size;
        match self.members.get(id) {
            Some(_) if joins => Ok(Admission::Rejoins),
            Some(member) => check_epoch(member, request.member_epoch, owned).map(|()| Admission::Stays),
            None if !joins => Err(self.unknown_member(id)),
            None if self.members.len() >= max_size => {
                let message = format!("The group has reached its maximum capacity of {max_size} members.");
                Err(ApiError::new(ErrorCode::GroupMaxSizeReached, message))
            }
            None => Ok(Admission::New),
        }
    }

    fn admit(
        &mut self,
        admission: Admission,
        heartbeat: &ConsumerHeartbeat,
        id: &Arc<str>,
        step: &CoordinatorStep,
    ) {
        let instance_id: Option<Arc<str>> = heartbeat.request.instance_id.as_deref().map(Arc::from);
        match admission {
            Admission::Stays => {}
            Admission::Rejoins => {
                if let Some(mut member) = self.members.remove(id) {
                    self.reset(&mut member);
                    self.members.insert(Arc::clone(id), member);
                }
            }
            Admission::Replaces(old_id) => {
                if let Some(mut member) = self.members.remove(&old_id) {
                    self.reset(&mut member);
                    member.id = Arc::clone(id);
                    member.previous_epoch = JOINING;
                    self.members.insert(Arc::clone(id), member);
                }
                if let Some(target) = self.target.remove(&old_id) {
                    self.target.insert(Arc::clone(id), target);
                }
            }
            Admission::New => {
                let member = ConsumerMember {
                    id: Arc::clone(id),
                    instance_id,
                    rack_id: None,
                    client: Arc::clone(&heartbeat.context.client),
                    epoch: JOINING,
                    previous_epoch: JOINING,
                    rebalance_timeout_ms: heartbeat.request.rebalance_timeout_ms,
                    topics: BTreeSet::new(),
                    regex: None,
                    matched: BTreeSet::new(),
                    assignor: None,
                    assigned: Partitions::new(),
                    revoking: Partitions::new(),
                    state: MemberState::Stable,
                    session_deadline_ms: step.now.monotonic_ms,
                    revoke_deadline_ms: None,
                };
                self.members.insert(Arc::clone(id), member);
            }
        }
        // The id it joined with, whatever later heartbeats contain: only that one is removed with the member.
        if let Some(instance) = self.members.get(id).and_then(|member| member.instance_id.clone()) {
            self.static_members.insert(instance, Arc::clone(id));
        }
    }

    /// Takes all partitions from a member that joins again.
    fn reset(&mut self, member: &mut ConsumerMember) {
        for partition in member.owned() {
            self.owners.remove(&partition);
        }
        member.assigned.clear();
        member.revoking.clear();
        member.revoke_deadline_ms = None;
        member.state = MemberState::Stable;
        member.epoch = JOINING;
    }

    /// Updates the member from its request; returns whether its subscription or assignor changed.
    fn update(
        &mut self,
        member_id: &Arc<str>,
        heartbeat: &ConsumerHeartbeat,
        topics: &TopicImages,
        step: &mut CoordinatorStep,
    ) -> bool {
        let Some(member) = self.members.get_mut(member_id) else {
            return false;
        };
        let request = &heartbeat.request;
        if member.client.principal != heartbeat.context.client.principal {
            self.topics_version = None;
        }
        member.client = Arc::clone(&heartbeat.context.client);
        if request.rebalance_timeout_ms != -1 {
            member.rebalance_timeout_ms = request.rebalance_timeout_ms;
        }
        if let Some(rack) = &request.rack_id {
            member.rack_id = Some(rack.to_string());
        }
        let before = (
            member.topics.clone(),
            member.regex.clone(),
            member.assignor.clone(),
        );
        if let Some(assignor) = &request.server_assignor {
            member.assignor = Some(assignor.to_string());
        }
        if let Some(names) = &request.subscribed_topic_names {
            member.topics = names.iter().map(|name| name.to_string()).collect();
        }
        if let Some(regex) = &request.subscribed_topic_regex {
            member.regex = (!regex.is_empty()).then(|| regex.to_string());
            member.matched = matched_by(member, &self.id, topics);
        }
        let changed = before.0 != member.topics || before.1 != member.regex || before.2 != member.assignor;
        if changed {
            // Topics that are no longer subscribed lose a reader as well.
            let topics = before.0.into_iter().map(|topic| Arc::from(topic.as_str()));
            let changed = topics.map(|topic| (topic, Arc::clone(&self.id)));
            step.changed.extend(changed);
        }
        changed
    }

    /// Reads the subscribed topics if subscriptions (`resubscribed`) or topics changed; returns whether they
    /// are different now.
    fn update_topics(&mut self, resubscribed: bool, topics: &TopicImages) -> bool {
        let is_outdated = self.topics_version != Some(topics.version());
        if !resubscribed && !is_outdated {
            return false;
        }
        if is_outdated {
            for member in self.members.values_mut().filter(|member| member.regex.is_some()) {
                member.matched = matched_by(member, &self.id, topics);
            }
        }
        self.topics_version = Some(topics.version());
        let subscribed = self.subscribed().into_iter().filter_map(|name| {
            let topic = topics.by_name(name)?;
            Some((name.clone(), (topic.id, topic.partitions)))
        });
        let subscribed = subscribed.collect();
        let changed = self.subscribed_topics != subscribed;
        self.subscribed_topics = subscribed;
        changed
    }

    /// Computes the target assignment of the group epoch.
    fn assign(&mut self, topics: &TopicImages) {
        let id_of = |name: &String| topics.by_name(name).map(|topic| topic.id);
        let subscribers = self.members.values().map(|member| {
            let subscriber = Subscriber {
                instance_id: member.instance_id.clone(),
                topics: member.subscribed().filter_map(id_of).collect(),
            };
            (Arc::clone(&member.id), subscriber)
        });
        self.target = self.assignor().assign(&Input {
            members: &subscribers.collect::<BTreeMap<_, _>>(),
            partitions: &self.subscribed_topics.values().copied().collect(),
            current: &self.target,
        });
        self.assignment_epoch = self.group_epoch;
    }

    fn leave(
        &mut self,
        request: &ConsumerGroupHeartbeatRequest,
        step: &mut CoordinatorStep,
    ) -> Result<ConsumerGroupHeartbeatResponse, ApiError> {
        let member_id: Arc<str> = Arc::from(request.member_id.as_str());
        if let Some(instance) = request.instance_id.as_deref() {
            match self.static_members.get(instance) {
                None => return Err(self.unknown_member(&member_id)),
                Some(current) if *current != member_id => {
                    return Err(fenced_instance(&member_id, instance, current));
                }
                Some(_) => {}
            }
        }
        let Some(member) = self.members.get_mut(&member_id) else {
            return Err(self.unknown_member(&member_id));
        };
        if request.member_epoch == AWAY {
            // It keeps its partitions until it comes back or its session ends, except those it was revoking.
            for (topic, partitions) in std::mem::take(&mut member.revoking) {
                for partition in partitions {
                    self.owners.remove(&(topic, partition));
                }
            }
            member.epoch = AWAY;
            member.state = MemberState::Stable;
            member.revoke_deadline_ms = None;
            self.report_change(step);
        } else {
            self.remove(&member_id, step);
        }
        step.records.push(self.record());
        Ok(ConsumerGroupHeartbeatResponse::default()
            .with_member_id(Some(request.member_id.clone()))
            .with_member_epoch(request.member_epoch)
            .with_heartbeat_interval_ms(self.config.consumer_heartbeat_interval_ms))
    }

    fn remove(&mut self, member_id: &Arc<str>, step: &mut CoordinatorStep) {
        self.report_change(step);
        let Some(member) = self.members.remove(member_id) else {
            return;
        };
        for partition in member.owned() {
            self.owners.remove(&partition);
        }
        self.target.remove(member_id);
        if let Some(instance) = &member.instance_id
            && self.static_members.get(instance) == Some(member_id)
        {
            self.static_members.remove(instance);
        }
        self.group_epoch = self.group_epoch.saturating_add(1);
    }

    /// Removes members whose session ended, or that did not revoke partitions in time.
    pub(in crate::groups) fn tick(&mut self, step: &mut CoordinatorStep) {
        let now_ms = step.now.monotonic_ms;
        let is_due = |member: &&ConsumerMember| {
            let deadlines = [Some(member.session_deadline_ms), member.revoke_deadline_ms];
            deadlines.into_iter().flatten().any(|deadline| deadline <= now_ms)
        };
        let expired = self.members.values().filter(is_due);
        let expired: Vec<_> = expired.map(|member| Arc::clone(&member.id)).collect();
        if expired.is_empty() {
            return;
        }
        for member_id in expired {
            tracing::info!(group = %text::name(&self.id), member = %text::name(&member_id), "session or rebalance timed out, member removed");
            self.remove(&member_id, step);
        }
        step.records.push(self.record());
    }
}

fn fenced_instance(member_id: &str, instance: &str, current: &str) -> ApiError {
    let message =
        format!("Static member {member_id} with instance id {instance} was fenced by member {current}.");
    ApiError::new(ErrorCode::FencedInstanceId, message)
}

/// A member with the epoch before its own has missed the last response; it may continue if it owns nothing
/// beyond what that response assigned.
fn check_epoch(member: &ConsumerMember, epoch: i32, owned: Option<&Partitions>) -> Result<(), ApiError> {
    let missed_response =
        epoch == member.previous_epoch && owned.is_some_and(|owned| is_subset(owned, &member.assigned));
    let relation = match epoch.cmp(&member.epoch) {
        std::cmp::Ordering::Greater => "greater",
        std::cmp::Ordering::Less if !missed_response => "smaller",
        _ => return Ok(()),
    };
    let message = format!(
        "The consumer group member has a {relation} member epoch ({epoch}) than the one known by the group \
         coordinator ({}). The member must abandon all its partitions and rejoin.",
        member.epoch
    );
    Err(ApiError::new(ErrorCode::FencedMemberEpoch, message))
}
