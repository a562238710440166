//! Groups, their members and positions.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::{
    consumer_group_describe_response as consumer, describe_groups_response as classic,
    share_group_describe_response as share,
};
use tidemark_core::text::escaped;
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::member_protocol::assigned_partitions;

use super::{ClusterError, TopicPartition};

/// The protocol that a group's members speak.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum GroupType {
    /// Members agree among themselves; also groups that only ever committed, and Kafka Connect.
    Classic,
    /// The coordinator assigns (KIP-848).
    Consumer,
    /// Members share partitions (KIP-932).
    Share,
    /// Kafka Streams by KIP-1071.
    Streams,
}

/// A group as its coordinator lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupListing {
    /// Its id.
    pub id: Arc<str>,
    /// Its type; `None` for one that Kafka 4.4 does not have.
    pub kind: Option<GroupType>,
    /// Its state in Kafka's words, such as `Stable` or `Empty`.
    pub state: String,
    /// Whether it has or had members that subscribe to whole topics; else its clients only commit.
    pub subscribes: bool,
}

/// A group with its members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupDescription {
    /// Its state in Kafka's words.
    pub state: String,
    /// Who reads in it.
    pub members: Vec<GroupMember>,
    /// The topics that the stores of a streams group are restored from. The source of a table can be one.
    pub changelogs: BTreeSet<Arc<str>>,
}

/// A member of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMember {
    /// The client id it names itself by.
    pub client_id: String,
    /// The address it connects from.
    pub host: String,
    /// The partitions it reads.
    pub assigned: BTreeSet<TopicPartition>,
}

/// Where a group is: the next offset it reads of each partition. `Ok(None)`: it has no position there.
pub type Positions = BTreeMap<TopicPartition, Result<Option<i64>, ClusterError>>;

impl GroupType {
    fn named(name: &str) -> Option<Self> {
        // Names are compared without regard to case, as Kafka does.
        match name.to_ascii_lowercase().as_str() {
            // A broker that lists no types (before KIP-848) has only this one.
            "classic" | "" => Some(GroupType::Classic),
            "consumer" => Some(GroupType::Consumer),
            "share" => Some(GroupType::Share),
            "streams" => Some(GroupType::Streams),
            _ => None,
        }
    }
}

impl From<ListedGroup> for GroupListing {
    fn from(group: ListedGroup) -> Self {
        Self {
            id: Arc::from(group.group_id.as_str()),
            kind: GroupType::named(&group.group_type),
            subscribes: !group.protocol_type.is_empty(),
            state: group.group_state.to_string(),
        }
    }
}

impl GroupMember {
    /// `topics` are its partitions by the name of their topic.
    fn new<'a>(client_id: &str, host: &str, topics: impl Iterator<Item = (&'a str, &'a Vec<i32>)>) -> Self {
        let mut assigned = BTreeSet::new();
        for (topic, partitions) in topics {
            let topic: Arc<str> = Arc::from(topic);
            assigned.extend(
                partitions
                    .iter()
                    .map(|number| TopicPartition::new(&topic, *number)),
            );
        }
        Self {
            client_id: client_id.to_owned(),
            host: host.to_owned(),
            assigned,
        }
    }
}

impl GroupDescription {
    fn without_changelogs(state: &str, members: Vec<GroupMember>) -> Self {
        Self {
            state: state.to_owned(),
            members,
            changelogs: BTreeSet::new(),
        }
    }

    /// A group of consumers that assign among themselves. The leader's assignment is opaque to the broker,
    /// and only that of consumers names partitions.
    pub(super) fn classic(group: classic::DescribedGroup) -> Result<Self, ClusterError> {
        ClusterError::check(group.error_code, None)?;
        if group.group_state.as_str() == "Dead" {
            // How version 5 reports that there is no such group.
            return Err(ErrorCode::GroupIdNotFound.into());
        }
        let of_consumers = group.protocol_type.as_str() == "consumer";
        let members = group.members.into_iter().map(|member| {
            let topics = match of_consumers {
                true => assigned_partitions(&member.member_assignment).ok_or_else(|| {
                    ClusterError::explained(
                        ErrorCode::InconsistentGroupProtocol,
                        format!("the assignment of {} is malformed", escaped(&member.client_id)),
                    )
                })?,
                false => Vec::new(),
            };
            let topics = topics.iter().map(|(topic, numbers)| (topic.as_str(), numbers));
            Ok(GroupMember::new(&member.client_id, &member.client_host, topics))
        });
        let members = members.collect::<Result<_, ClusterError>>()?;
        Ok(Self::without_changelogs(&group.group_state, members))
    }

    /// A group of the protocol of KIP-848.
    pub(super) fn consumer(group: consumer::DescribedGroup) -> Result<Self, ClusterError> {
        ClusterError::check(group.error_code, group.error_message.as_ref())?;
        let members = group.members.into_iter().map(|member| {
            // A partition moves to its next member with the committed offset; both sides count.
            let topics = [&member.assignment, &member.target_assignment].into_iter();
            let topics = topics.flat_map(|assignment| &assignment.topic_partitions);
            let topics = topics.map(|topic| (topic.topic_name.as_str(), &topic.partitions));
            GroupMember::new(&member.client_id, &member.client_host, topics)
        });
        Ok(Self::without_changelogs(&group.group_state, members.collect()))
    }

    /// A share group.
    pub(super) fn share(group: share::DescribedGroup) -> Result<Self, ClusterError> {
        ClusterError::check(group.error_code, group.error_message.as_ref())?;
        let members = group.members.into_iter().map(|member| {
            let topics = member.assignment.topic_partitions.iter();
            let topics = topics.map(|topic| (topic.topic_name.as_str(), &topic.partitions));
            GroupMember::new(&member.client_id, &member.client_host, topics)
        });
        Ok(Self::without_changelogs(&group.group_state, members.collect()))
    }
}
