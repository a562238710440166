//! A group of the consumer protocol as a record, and back.
use std::sync::Arc;

use super::ConsumerGroup;
use super::heartbeat::matched_by;
use super::member::{ConsumerMember, MemberState};
use crate::group_coordinator::ClientIdentity;
use crate::groups::config::GroupConfig;
use crate::groups::record::{ConsumerMemberSnapshot, ConsumerSnapshot, CoordinatorRecord, GroupSnapshot};
use crate::groups::step::Now;
use crate::groups::topics::TopicImages;

impl ConsumerGroup {
    pub(super) fn record(&self) -> CoordinatorRecord {
        let members = self.members.values().map(|member| ConsumerMemberSnapshot {
            member_id: member.id.to_string(),
            instance_id: member.instance_id.as_deref().map(str::to_owned),
            rack_id: member.rack_id.clone(),
            client_id: member.client.id.to_string(),
            client_host: member.client.host.to_string(),
            principal: member.client.principal.clone(),
            member_epoch: member.epoch,
            previous_epoch: member.previous_epoch,
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            subscribed_topics: member.topics.iter().cloned().collect(),
            subscribed_regex: member.regex.clone(),
            server_assignor: member.assignor.clone(),
            assigned: member.assigned.clone(),
            revoking: member.revoking.clone(),
            target: self.target.get(&member.id).cloned().unwrap_or_default(),
        });
        CoordinatorRecord::Group {
            group: Arc::clone(&self.id),
            snapshot: GroupSnapshot::Consumer(ConsumerSnapshot {
                group_epoch: self.group_epoch,
                assignment_epoch: self.assignment_epoch,
                members: members.collect(),
                read_last: Default::default(),
            }),
        }
    }

    /// The group after a restart. Each member gets a whole session. The first heartbeat reads the topics and
    /// computes a new assignment, which is the same where nothing changed.
    pub(in crate::groups) fn restore(
        id: Arc<str>,
        snapshot: ConsumerSnapshot,
        config: Arc<GroupConfig>,
        topics: &TopicImages,
        now: Now,
    ) -> Self {
        let session_deadline_ms = now
            .monotonic_ms
            .saturating_add(config.consumer_session_timeout_ms);
        let mut group = Self::new(id, config);
        group.group_epoch = snapshot.group_epoch;
        group.assignment_epoch = snapshot.assignment_epoch;
        for stored in snapshot.members {
            let id: Arc<str> = Arc::from(stored.member_id);
            let instance_id: Option<Arc<str>> = stored.instance_id.map(Arc::from);
            let state = if !stored.revoking.is_empty() {
                MemberState::Unrevoked
            } else if stored.member_epoch == snapshot.assignment_epoch && stored.assigned != stored.target {
                MemberState::Unreleased
            } else {
                MemberState::Stable
            };
            let rebalance_ms = i64::from(stored.rebalance_timeout_ms);
            let mut member = ConsumerMember {
                id: Arc::clone(&id),
                instance_id: instance_id.clone(),
                rack_id: stored.rack_id,
                client: Arc::new(ClientIdentity {
                    id: Arc::from(stored.client_id),
                    host: Arc::from(stored.client_host),
                    connection: 0,
                    principal: stored.principal,
                }),
                epoch: stored.member_epoch,
                previous_epoch: stored.previous_epoch,
                rebalance_timeout_ms: stored.rebalance_timeout_ms,
                topics: stored.subscribed_topics.into_iter().collect(),
                matched: Default::default(),
                regex: stored.subscribed_regex,
                assignor: stored.server_assignor,
                assigned: stored.assigned,
                revoking: stored.revoking,
                state,
                session_deadline_ms,
                revoke_deadline_ms: (state == MemberState::Unrevoked)
                    .then(|| now.monotonic_ms.saturating_add(rebalance_ms)),
            };
            member.matched = matched_by(&member, &group.id, topics);
            for partition in member.owned() {
                group.owners.insert(partition, Arc::clone(&id));
            }
            if let Some(instance) = instance_id {
                group.static_members.insert(instance, Arc::clone(&id));
            }
            group.target.insert(Arc::clone(&id), stored.target);
            group.members.insert(id, member);
        }
        group
    }
}
