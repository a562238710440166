//! The form in which a topic is stored. Releases have fixed its fields.
use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidemark_core::contract::{DeletionPolicy, Owner, PendingChange, ReadersPolicy, TopicPolicy, TrimPolicy};
use tidemark_core::remembered::Remembered;
use tidemark_core::write_intent::WriteIntent;

use super::change::{Change, ClampedLimits};
use super::record::{DeletionCheck, Lifecycle, TopicRecord};

/// A [`TopicRecord`] as a store reads and writes it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StoredTopic {
    /// The resource that declares it.
    pub owner: Option<Owner>,
    /// The deleted resource that it was kept for.
    pub retained_for: Option<Owner>,
    /// The guard's settings.
    pub readers: ReadersPolicy,
    /// `spec.trim`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trim: Option<TrimPolicy>,
    /// `spec.maxAge`, ms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_age_ms: Option<i64>,
    /// What becomes of the data when the resource is deleted.
    pub deletion_policy: DeletionPolicy,
    /// `spec.deletionDelay`, ms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deletion_delay_ms: Option<i64>,
    /// From when on it is to be deleted for `retained_for`, ms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deletion_due_ms: Option<i64>,
    /// Whether a pending change stays pending when no reader blocks it.
    pub paused: bool,
    /// The overrides that the resource made. What others made is left alone.
    pub owned_keys: BTreeSet<String>,
    /// The change that a reader blocks.
    pub pending: Option<PendingChange>,
    /// The part of a pending change that is in force (`onLoss: Clamp`).
    pub clamped: Option<ClampedLimits>,
    /// A change that may be in force although it was not verified.
    pub note: Option<WriteIntent>,
    /// When settings last came into force, ms.
    pub last_applied_ms: Option<i64>,
    /// Since when every reader has read everything, ms, while the topic is being deleted.
    pub read_to_end_since_ms: Option<i64>,
    /// What the cluster may forget.
    pub remembered: Remembered,
}

impl From<StoredTopic> for TopicRecord {
    fn from(stored: StoredTopic) -> Self {
        Self {
            // No release has stored an owner beside a former one. Of two readings, this one deletes nothing.
            lifecycle: match (stored.owner, stored.retained_for, stored.deletion_due_ms) {
                (Some(owner), ..) => Lifecycle::Owned(owner),
                (None, Some(owner), Some(due_ms)) => Lifecycle::Deleting { owner, due_ms },
                (None, Some(owner), None) => Lifecycle::Retained(owner),
                (None, None, _) => Lifecycle::Unowned,
            },
            change: Change {
                phase: stored.pending.map(Into::into).unwrap_or_default(),
                clamp: stored.clamped,
                intent: stored.note.map(Box::new),
                ..Change::default()
            },
            deletion: DeletionCheck {
                pending: None,
                allowed_since_ms: stored.read_to_end_since_ms,
            },
            policy: Arc::new(TopicPolicy {
                readers: stored.readers,
                trim: stored.trim,
                max_age_ms: stored.max_age_ms,
                deletion_policy: stored.deletion_policy,
                deletion_delay_ms: stored.deletion_delay_ms,
            }),
            paused: stored.paused,
            owned_keys: stored.owned_keys,
            last_applied_ms: stored.last_applied_ms,
            remembered: stored.remembered,
        }
    }
}

impl From<&TopicRecord> for StoredTopic {
    fn from(record: &TopicRecord) -> Self {
        Self {
            owner: record.owner().cloned(),
            retained_for: record.former_owner().cloned(),
            deletion_due_ms: record.deletion_due_ms(),
            pending: record.change.pending().cloned(),
            clamped: record.change.clamp.clone(),
            note: record.change.intent.as_deref().cloned(),
            read_to_end_since_ms: record.deletion.allowed_since_ms,
            readers: record.policy.readers.clone(),
            trim: record.policy.trim,
            max_age_ms: record.policy.max_age_ms,
            deletion_policy: record.policy.deletion_policy,
            deletion_delay_ms: record.policy.deletion_delay_ms,
            paused: record.paused,
            owned_keys: record.owned_keys.clone(),
            last_applied_ms: record.last_applied_ms,
            remembered: record.remembered.clone(),
        }
    }
}
