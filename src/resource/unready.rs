//! The Topics whose status says that they are not ready. No storage knows all the reasons: a Topic may be paused or
//! invalid, or ask for something that was refused.
use serde::{Deserialize, Serialize};
use tidemark_core::reason::Reason;

use super::conditions::{PAUSED, READY};
use super::status::TopicStatus;

/// The condition `Ready` of such a Topic, or else `Paused`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UnreadyTopic {
    /// `namespace/name` of the Topic.
    pub resource: String,
    /// `namespace/name` of its KafkaCluster; empty on the main storage of a process.
    pub cluster: String,
    pub topic: String,
    pub reason: Reason,
    pub message: String,
}

impl UnreadyTopic {
    /// The Topic `resource` with this status, on the main storage; `None` if it is ready.
    pub fn of(resource: &str, status: &TopicStatus) -> Option<Self> {
        let condition = |kind: &str| status.conditions.iter().flatten().find(|one| one.kind == kind);
        let is_paused = condition(PAUSED).is_some_and(|paused| paused.status == "True");
        let (reason, message) = match condition(READY)? {
            ready if ready.status != "True" => (ready.known_reason(), ready.message.as_str()),
            _ if is_paused => (
                Reason::Paused,
                "it is paused, so no edit is applied and nothing is trimmed",
            ),
            _ => return None,
        };
        let name = resource.rsplit('/').next().unwrap_or(resource);
        Some(Self {
            resource: resource.to_owned(),
            cluster: String::new(),
            topic: status.topic_name.as_deref().unwrap_or(name).to_owned(),
            reason,
            message: message.to_owned(),
        })
    }
}
