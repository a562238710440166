//! The resource that manages a topic, and so sets back what a command changes.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::contract::Owner;
use crate::text;

/// What kind of resource declares a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
pub enum ResourceKind {
    /// A Topic on Kubernetes.
    Topic,
    /// One of Strimzi's KafkaTopics.
    KafkaTopic,
    /// A Topic in the directory of `tidemark run`.
    Manifest,
}

/// The resource that manages a topic. Any client of a Kafka cluster may have written its texts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ManagedBy {
    pub kind: ResourceKind,
    pub namespace: String,
    pub name: String,
    /// The directory that has a manifest, on the host of its process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<String>,
    /// Whether nothing is applied or set back for now, so that a command may change the topic.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
}

impl ManagedBy {
    /// Whether `owner` is this resource, or a version of its manifest.
    pub fn is(&self, owner: &Owner) -> bool {
        self.namespace == owner.namespace && self.name == owner.name
    }
}

impl fmt::Display for ManagedBy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            ResourceKind::Topic | ResourceKind::Manifest => "Topic",
            ResourceKind::KafkaTopic => "KafkaTopic",
        };
        let (namespace, name) = (text::name(&self.namespace), text::name(&self.name));
        write!(formatter, "{kind} {namespace}/{name}")?;
        match &self.directory {
            Some(directory) => write!(formatter, " in {}", text::shell_word(directory)),
            None => Ok(()),
        }
    }
}
