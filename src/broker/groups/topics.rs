//! Names, ids and numbers of partitions of the topics that exist.
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemark_core::newtypes::TopicRef;
use tidemark_net::principal::Principal;
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::schema::TOPIC_IDS_SINCE;
use uuid::Uuid;

use crate::authorization::Authorizer;

/// A topic as groups see it (Kafka's `TopicImage`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicImage {
    pub name: Arc<str>,
    /// Id; another one for a topic that was deleted and created again.
    pub id: Uuid,
    /// Number of partitions, which never shrinks.
    pub partitions: i32,
}

impl TopicImage {
    pub(super) fn check_partition(&self, partition: i32) -> Result<&Self, ErrorCode> {
        let exists = (0..self.partitions).contains(&partition);
        exists.then_some(self).ok_or(ErrorCode::UnknownTopicOrPartition)
    }
}

#[derive(Debug, Default)]
pub struct TopicImages {
    by_name: BTreeMap<Arc<str>, TopicImage>,
    names: BTreeMap<Uuid, Arc<str>>,
    version: u64,
    authorizer: Option<Arc<Authorizer>>,
}

impl TopicImages {
    pub fn new(authorizer: Option<Arc<Authorizer>>) -> Self {
        Self {
            authorizer,
            ..Self::default()
        }
    }

    /// Whether the regular expression of a member with this principal may match the topic.
    pub(crate) fn may_subscribe(&self, principal: &Principal, group: &str, topic: TopicRef<'_>) -> bool {
        let authorizer = self.authorizer.as_ref();
        authorizer.is_none_or(|authorizer| authorizer.may_subscribe(principal, group, topic))
    }

    /// Whether the regular expression of a group without members, whose principals are unknown, may match the
    /// topic.
    pub fn admits(&self, group: &str, topic: TopicRef<'_>) -> bool {
        let authorizer = self.authorizer.as_ref();
        authorizer.is_none_or(|authorizer| authorizer.names_group(topic, group))
    }

    /// Adds or replaces a topic.
    pub fn set(&mut self, topic: TopicImage) {
        let old = self.by_name.insert(Arc::clone(&topic.name), topic.clone());
        if old.as_ref() == Some(&topic) {
            return;
        }
        if let Some(old) = old {
            self.names.remove(&old.id);
        }
        self.names.insert(topic.id, topic.name);
        self.version = self.version.wrapping_add(1);
    }

    pub fn remove(&mut self, name: &str) -> Option<TopicImage> {
        let topic = self.by_name.remove(name)?;
        self.names.remove(&topic.id);
        self.version = self.version.wrapping_add(1);
        Some(topic)
    }

    pub fn by_name(&self, name: &str) -> Option<&TopicImage> {
        self.by_name.get(name)
    }

    pub fn by_id(&self, id: Uuid) -> Option<&TopicImage> {
        self.by_name.get(self.names.get(&id)?)
    }

    /// The topic that a request of this version names ([`TOPIC_IDS_SINCE`]).
    pub fn named(&self, name: &str, id: Uuid, version: i16) -> Result<&TopicImage, ErrorCode> {
        if version < TOPIC_IDS_SINCE {
            return self.by_name(name).ok_or(ErrorCode::UnknownTopicOrPartition);
        }
        self.by_id(id).ok_or(ErrorCode::UnknownTopicId)
    }

    /// Every topic, by name.
    pub fn iter(&self) -> impl Iterator<Item = &TopicImage> {
        self.by_name.values()
    }

    /// Changes whenever a topic or an access rule does.
    pub fn version(&self) -> u64 {
        let of_rules = self.authorizer.as_deref().map_or(0, Authorizer::version);
        self.version.wrapping_add(of_rules)
    }
}
