//! The records from which the coordinator is restored.
//!
//! A [`CoordinatorRecord`] is emitted when a request is accepted. It changes committed positions only once it
//! is durable: no response and no decision depends on a position that a crash could take back.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use tidemark_core::newtypes::TopicRef;
use tidemark_net::principal::Principal;
use uuid::Uuid;

/// A committed position. As JSON without what matters only while it is committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CommittedOffset {
    /// The next offset to read.
    pub offset: i64,
    /// Leader epoch the client gave, -1 when unknown.
    pub leader_epoch: i32,
    /// The client's own note.
    #[serde(serialize_with = "write_text", deserialize_with = "read_text")]
    pub metadata: Arc<str>,
    /// Time of the commit, wall clock.
    pub commit_ms: i64,
    /// When it expires, wall clock, where the client set a retention time.
    #[serde(skip)]
    pub expire_ms: Option<i64>,
    /// Id of the topic at commit: a commit does not apply to a later topic of the same name.
    pub topic_id: Uuid,
    /// The offset was beyond the log end, at the commit or at a start with a shorter log. Records appended there
    /// since are not those the group had read, so its position is unknown until the next commit.
    #[serde(skip)]
    pub beyond_end: bool,
}

impl CommittedOffset {
    /// Whether it was committed on the topic with this id; commits of early versions have no id.
    pub fn is_on(&self, topic_id: Uuid) -> bool {
        self.topic_id == topic_id || self.topic_id.is_nil()
    }
}

fn write_text<S: Serializer>(text: &Arc<str>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(text)
}

fn read_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<str>, D::Error> {
    String::deserialize(deserializer).map(Arc::from)
}

/// Why a position is no longer committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum RemovalReason {
    /// `offsets.retention.minutes` have passed.
    Expired,
    TopicDeleted,
}

/// A position that is no longer committed, kept for the guard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerPosition {
    #[serde(flatten)]
    pub last: CommittedOffset,
    /// When it was removed, wall clock.
    #[serde(rename = "goneMs")]
    pub removed_ms: i64,
    #[serde(rename = "why")]
    pub reason: RemovalReason,
    /// As [`Interest::has_come_back`], which has ended.
    #[serde(rename = "hasComeBack", default, skip_serializing_if = "std::ops::Not::not")]
    pub has_come_back: bool,
}

impl FormerPosition {
    /// The commit at which its group goes on, if it has expired and says something about the topic with this id.
    pub fn resumable_on(&self, topic_id: Uuid) -> Option<&CommittedOffset> {
        let is_known = self.last.is_on(topic_id) && !self.last.beyond_end;
        (self.reason == RemovalReason::Expired && is_known).then_some(&self.last)
    }
}

/// What is stored of a group and a topic besides commits. It takes effect before it is durable: after a crash
/// the coordinator derives it again.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Interest {
    /// Number of partitions the topic had when the group first committed on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partitions: Option<i32>,
    /// When the last member that subscribed to the topic left, wall clock; others may have subscribed since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_ms: Option<i64>,
    /// Whether the group has a UUID for a name and has run more than once, so that it is no throw-away group.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_come_back: bool,
}

/// Group, topic and partition.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct PositionKey {
    pub group: Arc<str>,
    pub topic: Arc<str>,
    pub partition: i32,
}

/// One change to write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CoordinatorRecord {
    Commit {
        key: PositionKey,
        value: CommittedOffset,
    },
    RemoveCommit {
        key: PositionKey,
        /// The former position, unless a user deleted the commit.
        former: Option<FormerPosition>,
    },
    /// Removes a former position.
    RemoveFormer { key: PositionKey },
    /// The group's interest in a topic.
    Interest {
        group: Arc<str>,
        topic: Arc<str>,
        /// `None` removes it.
        interest: Option<Interest>,
    },
    /// The group's members and generation.
    Group {
        group: Arc<str>,
        snapshot: GroupSnapshot,
    },
    /// Removes the group with its commits and interests.
    RemoveGroup {
        group: Arc<str>,
        /// Also removes its former positions: a user deleted the group.
        remove_former: bool,
    },
}

impl CoordinatorRecord {
    pub(super) fn group(&self) -> &str {
        match self {
            Self::Commit { key, .. } | Self::RemoveCommit { key, .. } | Self::RemoveFormer { key } => {
                &key.group
            }
            Self::Interest { group, .. } | Self::Group { group, .. } | Self::RemoveGroup { group, .. } => {
                group
            }
        }
    }

    /// The group's interest in a topic; `None` removes it.
    pub(super) fn interest(
        group: &Arc<str>,
        TopicRef(topic): TopicRef<'_, Arc<str>>,
        interest: Option<Interest>,
    ) -> Self {
        Self::Interest {
            group: Arc::clone(group),
            topic: Arc::clone(topic),
            interest,
        }
    }

    /// Turns a commit into a former position.
    pub(super) fn retire(
        key: PositionKey,
        last: &CommittedOffset,
        removed_ms: i64,
        reason: RemovalReason,
    ) -> Self {
        let former = FormerPosition {
            last: last.clone(),
            removed_ms,
            reason,
            has_come_back: false,
        };
        Self::RemoveCommit {
            key,
            former: Some(former),
        }
    }
}

/// A group as it is stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
pub enum GroupSnapshot {
    Classic(ClassicSnapshot),
    /// Consumer protocol of KIP-848.
    Consumer(ConsumerSnapshot),
}

/// A classic group in state Empty or Stable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClassicSnapshot {
    /// None for a group that never had a member.
    pub protocol_type: Option<String>,
    pub generation: i32,
    pub protocol_name: Option<String>,
    /// Leader's member id.
    pub leader: Option<String>,
    /// When it entered its state, wall clock.
    pub state_since_ms: i64,
    pub members: Vec<ClassicMemberSnapshot>,
    /// Written by earlier versions for a group without members: the topics that the last ones subscribed to.
    /// Now an [`Interest`].
    #[serde(default, skip_serializing)]
    pub read_last: BTreeSet<String>,
}

/// A member of a classic group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClassicMemberSnapshot {
    pub member_id: String,
    /// Static members only.
    pub instance_id: Option<String>,
    pub client_id: String,
    pub client_host: String,
    #[serde(
        default = "Principal::anonymous",
        skip_serializing_if = "Principal::is_anonymous"
    )]
    pub principal: Principal,
    pub session_timeout_ms: i32,
    pub rebalance_timeout_ms: i32,
    /// Protocols with their metadata, in order of preference.
    pub protocols: Vec<(String, Blob)>,
    pub assignment: Blob,
}

/// A group of the consumer protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConsumerSnapshot {
    pub group_epoch: i32,
    pub assignment_epoch: i32,
    pub members: Vec<ConsumerMemberSnapshot>,
    /// Written by earlier versions for a group without members: the topics that the last ones subscribed to.
    /// Now an [`Interest`].
    #[serde(default, skip_serializing)]
    pub read_last: BTreeSet<String>,
}

/// A member of a group of the consumer protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConsumerMemberSnapshot {
    pub member_id: String,
    /// Static members only.
    pub instance_id: Option<String>,
    pub rack_id: Option<String>,
    pub client_id: String,
    pub client_host: String,
    #[serde(
        default = "Principal::anonymous",
        skip_serializing_if = "Principal::is_anonymous"
    )]
    pub principal: Principal,
    /// Epoch; -2 for a static member that left temporarily.
    pub member_epoch: i32,
    pub previous_epoch: i32,
    pub rebalance_timeout_ms: i32,
    /// Subscribed topics by name.
    pub subscribed_topics: Vec<String>,
    /// Subscribed topics by pattern.
    pub subscribed_regex: Option<String>,
    pub server_assignor: Option<String>,
    /// Partitions it owns.
    pub assigned: BTreeMap<Uuid, BTreeSet<i32>>,
    /// Partitions it must revoke and has not confirmed.
    pub revoking: BTreeMap<Uuid, BTreeSet<i32>>,
    pub target: BTreeMap<Uuid, BTreeSet<i32>>,
}

/// Bytes that are stored as base64.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Blob(pub Bytes);

impl Serialize for Blob {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Blob {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        STANDARD
            .decode(text)
            .map(|bytes| Self(Bytes::from(bytes)))
            .map_err(serde::de::Error::custom)
    }
}
