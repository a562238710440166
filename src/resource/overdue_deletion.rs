//! Why a topic is still there although the `deletionDelay` of its deleted Topic is over.
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tidemark_core::contract::{NotApplied, Owner};
use tidemark_core::reason::Reason;

use super::conditions::with_ending;

/// A deletion that is due, and waits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OverdueDeletion {
    /// The name of the topic.
    pub topic: String,
    /// namespace/name of the deleted Topic.
    pub owner: String,
    /// Why the deletion is blocked, as a condition's reason.
    pub reason: String,
    /// What blocks the deletion, and how to resolve it.
    pub message: String,
}

impl OverdueDeletion {
    /// The deletion of `topic` for `owner`, which waits because of `why`.
    pub fn new(topic: &str, owner: &Owner, why: &NotApplied) -> Self {
        let owner = owner.qualified_name();
        let cause = format!(
            "deletionDelay is over, and topic {topic} is still there: {}",
            why.message
        );
        let edit = match why.reason {
            Reason::NoReadersKnown => "its readers under spec.readers.required, or with whenNone: Allow",
            _ => "other readers or another minAge",
        };
        let way_out = format!(
            "Tidemark keeps trying. To keep the topic, apply Topic {owner} again. To delete it sooner, apply the Topic \
             with {edit}, and delete it once more"
        );
        Self {
            topic: topic.to_owned(),
            reason: why.reason.to_string(),
            message: with_ending(&cause, &way_out),
            owner,
        }
    }
}
