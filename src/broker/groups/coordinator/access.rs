//! The checks of access that depend on what a group reads.
use kafka_protocol::messages::JoinGroupRequest;
use tidemark_core::access::Operation;
use tidemark_core::newtypes::TopicRef;
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::member_protocol;

use super::Coordinator;
use crate::authorization::{GroupTopics, Permissions};
use crate::groups::group::Group;
use crate::groups::memory_budget::weight_of_join;

impl Coordinator {
    /// The existing topics that a group reads.
    pub fn topics_of(&self, id: &str) -> GroupTopics {
        let exists = |topic: &str| self.topics.by_name(topic).is_some();
        let mut subscribed = self.groups.get(id).map(Group::subscribed).unwrap_or_default();
        subscribed.retain(|topic| exists(topic));
        let offsets = self.offsets.group(id).into_iter();
        let positioned =
            offsets.flat_map(|offsets| offsets.topics().keys().chain(offsets.interests().keys()));
        let positioned = positioned.chain(self.pending.of_group(id).map(|offset| &offset.key.topic));
        GroupTopics {
            subscribed,
            positioned: positioned.filter(|topic| exists(topic)).cloned().collect(),
        }
    }

    /// A subscription makes the group a reader that blocks changes, so each of its topics must allow it.
    pub(super) fn authorize_join(
        &self,
        permissions: &Permissions,
        request: &JoinGroupRequest,
    ) -> Result<(), ErrorCode> {
        let id = request.group_id.as_str();
        permissions.check_group(Operation::Read, id, || self.topics_of(id))?;
        if !permissions.is_restricted() || *request.protocol_type != *member_protocol::CONSUMER {
            return Ok(());
        }
        // The budget would reject it too, but only after all of it was parsed here.
        if weight_of_join(request, "") > self.config.max_group_bytes {
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        let subscriptions = request
            .protocols
            .iter()
            .filter_map(|protocol| member_protocol::subscribed_topics(&protocol.metadata));
        subscriptions
            .flatten()
            .try_for_each(|topic| permissions.check_reader(Operation::Read, id, TopicRef(&topic)))
    }

    /// Deleting a group removes its protection on every topic, also on one that does not name it, and on a
    /// deleted one that may be created again.
    pub(crate) fn authorize_deletion(&self, permissions: &Permissions, id: &str) -> Result<(), ErrorCode> {
        permissions.check_group(Operation::Delete, id, || self.topics_of(id))?;
        if !permissions.is_restricted() || !self.can_be_deleted(id) {
            return Ok(());
        }
        // Commits on a deleted topic become former positions only once that is durable.
        let committed = self
            .offsets
            .group(id)
            .into_iter()
            .flat_map(|offsets| offsets.topics().keys());
        let mut topics = self.topics_of(id).positioned;
        topics.extend(committed.chain(self.offsets.former_topics(id)).cloned());
        topics
            .iter()
            .try_for_each(|topic| permissions.check_reader(Operation::Delete, id, TopicRef(topic)))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tidemark_core::access::AccessRule;
    use tidemark_core::telemetry::clock::SystemClock;
    use tidemark_net::principal::Principal;

    use super::*;
    use crate::authorization::Authorizer;
    use crate::groups::harness::{Harness, commit_request};

    #[test]
    fn positions_are_protected_while_the_deletion_of_their_topic_is_written() {
        let authorizer = Authorizer::new(
            Default::default(),
            Arc::new(SystemClock::new()),
            Default::default(),
        );
        let rule = AccessRule {
            principal: "User:mallory".to_owned(),
            allow: vec![Operation::Delete],
            groups: vec!["*".to_owned()],
            transactional_ids: Vec::new(),
        };
        authorizer.set_rules("evil", &[rule]);
        let mallory = Permissions::new(Some(&Arc::new(authorizer)), &Principal::user("mallory"), "");
        let mut harness = Harness::default();
        assert_eq!(harness.commit(commit_request("billing", "orders", 0, 7)), None);
        harness.hold = true;
        harness.delete_topic("orders");
        assert_eq!(
            harness.coordinator.authorize_deletion(&mallory, "billing"),
            Err(ErrorCode::GroupAuthorizationFailed)
        );
    }
}
