//! A group of either protocol, as the coordinator sees it.
use std::collections::BTreeSet;
use std::sync::Arc;

use kafka_protocol::messages::OffsetCommitRequest;
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::member_protocol;

use crate::group_coordinator::ClientIdentity;
use crate::groups::classic::{ClassicGroup, ClassicGroupState};
use crate::groups::consumer::ConsumerGroup;
use crate::groups::offsets::ExpirationCondition;
use crate::groups::step::CoordinatorStep;
use crate::groups::topics::TopicImage;

/// A group of either protocol.
#[derive(Debug)]
pub enum Group {
    Classic(ClassicGroup),
    /// Consumer protocol of KIP-848.
    Consumer(ConsumerGroup),
}

impl Group {
    /// Kafka's name of its type: `classic` or `consumer`.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Classic(_) => "classic",
            Self::Consumer(_) => "consumer",
        }
    }

    pub fn state(&self) -> &'static str {
        match self {
            Self::Classic(group) => group.state().name(),
            Self::Consumer(group) => group.state(),
        }
    }

    /// `consumer` for consumers of either protocol; empty for a group that only ever committed.
    pub(super) fn protocol_type(&self) -> &str {
        match self {
            Self::Classic(group) => group.protocol_type().unwrap_or_default(),
            Self::Consumer(_) => member_protocol::CONSUMER,
        }
    }

    pub(super) fn members(&self) -> Vec<(&Arc<str>, &Arc<ClientIdentity>)> {
        match self {
            Self::Classic(group) => {
                let members = group.members();
                members.map(|member| (member.id(), member.client())).collect()
            }
            Self::Consumer(group) => {
                let members = group.members();
                members.map(|member| (member.id(), member.client())).collect()
            }
        }
    }

    /// Bytes that the group holds in memory.
    pub(super) fn weight(&self) -> usize {
        match self {
            Self::Classic(group) => group.weight(),
            Self::Consumer(group) => group.weight(),
        }
    }

    /// When the group has something to do next, monotonic ms.
    pub(super) fn next_deadline(&self) -> Option<i64> {
        match self {
            Self::Classic(group) => group.next_deadline(),
            Self::Consumer(group) => group.next_deadline(),
        }
    }

    pub(super) fn tick(&mut self, step: &mut CoordinatorStep) {
        match self {
            Self::Classic(group) => group.tick(step),
            Self::Consumer(group) => group.tick(step),
        }
    }

    /// The group has no member, and no member id is given out.
    pub(super) fn is_unused(&self) -> bool {
        match self {
            Self::Classic(group) => group.is_unused(),
            Self::Consumer(group) => group.is_empty(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        match self {
            Self::Classic(group) => group.state() == ClassicGroupState::Empty,
            Self::Consumer(group) => group.is_empty(),
        }
    }

    /// Whether commits on the topic are in use and must not expire or be deleted: where subscriptions cannot
    /// be read, those on every topic.
    pub(super) fn is_subscribed(&self, topic: &str) -> bool {
        match self {
            Self::Classic(group) => group.is_subscribed(topic),
            Self::Consumer(group) => group.is_subscribed(topic),
        }
    }

    /// Whether a member is known to subscribe to the topic.
    pub(super) fn reads(&self, topic: &str) -> bool {
        match self {
            Self::Classic(group) => group.subscribed().is_some_and(|topics| topics.contains(topic)),
            Self::Consumer(group) => group.is_subscribed(topic),
        }
    }

    /// Topics that its members are known to subscribe to.
    pub(super) fn subscribed(&self) -> BTreeSet<String> {
        match self {
            Self::Classic(group) => group.subscribed().cloned().unwrap_or_default(),
            Self::Consumer(group) => group.subscribed().into_iter().cloned().collect(),
        }
    }

    /// Partitions of the topic that are assigned to a member, or not revoked yet.
    pub(super) fn owned(&self, topic: &str, image: Option<&TopicImage>) -> BTreeSet<i32> {
        match self {
            Self::Classic(group) if group.uses_consumer_protocol() => {
                let assignments = group.members().map(|member| member.assignment());
                let assignments = assignments.filter_map(|bytes| member_protocol::assigned_partitions(bytes));
                let of_topic = assignments.flatten().filter(|(assigned, _)| assigned == topic);
                of_topic.flat_map(|(_, partitions)| partitions).collect()
            }
            Self::Classic(_) => BTreeSet::new(),
            Self::Consumer(group) => {
                let owned = group.members().flat_map(|member| member.owned());
                let of_topic = owned.filter(|(id, _)| image.is_some_and(|topic| *id == topic.id));
                of_topic.map(|(_, partition)| partition).collect()
            }
        }
    }

    pub(super) fn check_commit(&self, version: i16, request: &OffsetCommitRequest) -> Result<(), ErrorCode> {
        match self {
            Self::Classic(group) => group.check_commit(request),
            Self::Consumer(group) => group.check_commit(version, request),
        }
    }

    /// When its commits expire.
    pub(super) fn expiration(&self) -> ExpirationCondition {
        let Self::Classic(group) = self else {
            return ExpirationCondition::SinceCommit;
        };
        match (group.protocol_type(), group.state()) {
            (None, _) => ExpirationCondition::SinceCommit,
            (Some(_), ClassicGroupState::Empty) => ExpirationCondition::SinceEmpty(group.state_since_ms()),
            (Some(_), ClassicGroupState::Stable) if group.subscribed().is_some() => {
                ExpirationCondition::SinceCommit
            }
            (Some(_), _) => ExpirationCondition::Never,
        }
    }
}
