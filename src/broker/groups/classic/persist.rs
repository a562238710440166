//! A classic group as a record, and back.
use std::sync::Arc;

use super::{ClassicGroup, ClassicGroupState, ClassicMember};
use crate::group_coordinator::ClientIdentity;
use crate::groups::config::GroupConfig;
use crate::groups::record::{Blob, ClassicMemberSnapshot, ClassicSnapshot, CoordinatorRecord, GroupSnapshot};
use crate::groups::step::Now;

impl ClassicGroup {
    /// The record of a group that is Empty or Stable.
    pub(super) fn record(&self) -> CoordinatorRecord {
        let members = self.members.values().map(|member| ClassicMemberSnapshot {
            member_id: member.id.to_string(),
            instance_id: member.instance_id.as_deref().map(str::to_owned),
            client_id: member.client.id.to_string(),
            client_host: member.client.host.to_string(),
            principal: member.client.principal.clone(),
            session_timeout_ms: member.session_timeout_ms,
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            protocols: member.protocols.clone(),
            assignment: Blob(member.assignment.clone()),
        });
        CoordinatorRecord::Group {
            group: Arc::clone(&self.id),
            snapshot: GroupSnapshot::Classic(ClassicSnapshot {
                protocol_type: self.protocol_type.clone(),
                generation: self.generation,
                protocol_name: self.protocol_name.clone(),
                leader: self.leader.as_deref().map(str::to_owned),
                state_since_ms: self.state_since_ms,
                members: members.collect(),
                read_last: Default::default(),
            }),
        }
    }

    /// The group after a restart. Each member gets a whole session, so that a short stop causes no rebalance.
    pub(in crate::groups) fn restore(
        id: Arc<str>,
        snapshot: ClassicSnapshot,
        config: Arc<GroupConfig>,
        now: Now,
    ) -> Self {
        let mut group = Self::new(id, config, snapshot.state_since_ms);
        group.generation = snapshot.generation;
        group.protocol_name = snapshot.protocol_name;
        for stored in snapshot.members {
            let mut member = ClassicMember {
                id: Arc::from(stored.member_id),
                instance_id: stored.instance_id.map(Arc::from),
                client: Arc::new(ClientIdentity {
                    id: Arc::from(stored.client_id),
                    host: Arc::from(stored.client_host),
                    connection: 0,
                    principal: stored.principal,
                }),
                session_timeout_ms: stored.session_timeout_ms,
                rebalance_timeout_ms: stored.rebalance_timeout_ms,
                protocols: stored.protocols,
                assignment: stored.assignment.0,
                awaiting_join: None,
                awaiting_sync: None,
                is_new: false,
                deadline_ms: None,
            };
            member.renew(now.monotonic_ms);
            group.add_member(member, snapshot.protocol_type.as_deref().unwrap_or_default());
        }
        group.protocol_type = snapshot.protocol_type;
        let leader = snapshot.leader.map(Arc::from);
        group.leader = leader
            .filter(|leader| group.members.contains_key(leader))
            .or(group.leader);
        if !group.members.is_empty() {
            group.state = ClassicGroupState::Stable;
            group.previous_state = ClassicGroupState::Stable;
        }
        group.update_subscriptions();
        group
    }
}
