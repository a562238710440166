//! The form in which a topic is stored and handed to other crates. Releases have fixed its fields.
use std::collections::BTreeSet;
use std::fmt::Debug;

use serde::{Deserialize, Serialize};
use tidemark_core::contract::{
    ChangeHistory, DeletionPolicy, Owner, PendingChange, ReadersPolicy, TrimPolicy,
};
use tidemark_core::reason::Reason;
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::Overrides;
use tidemark_core::write_intent::WriteIntent;

use super::change::{Change, ClampedLimits};
use super::lifecycle::{DeletionCheck, Lifecycle};
use super::record::TopicRecord;

/// A topic of a cluster as its Topic resource has it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ManagedTopic {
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
    /// The deletion that waits, as of its last check.
    #[serde(skip)]
    pub deletion: Option<PendingChange>,
    /// Why the pending change was last reported as blocked.
    #[serde(skip)]
    pub reported: Option<Reason>,
    /// The history of the change that is being checked.
    #[serde(skip)]
    pub history: ChangeHistory,
    /// What the cluster may forget.
    pub remembered: Remembered,
}

impl From<ManagedTopic> for TopicRecord {
    fn from(stored: ManagedTopic) -> Self {
        Self {
            // No release has stored an owner beside a former one. Of two readings, this one deletes nothing.
            lifecycle: match (stored.owner, stored.retained_for, stored.deletion_due_ms) {
                (Some(owner), ..) => Lifecycle::Owned(owner),
                (None, Some(owner), Some(due_ms)) => Lifecycle::Deleting { owner, due_ms },
                (None, Some(owner), None) => Lifecycle::Retained(owner),
                (None, None, _) => Lifecycle::Unowned,
            },
            change: Change {
                wanted: stored.pending.map(Into::into).unwrap_or_default(),
                clamp: stored.clamped,
                unverified: stored.note.map(Box::new),
                reported: stored.reported,
                history: stored.history,
            },
            deletion: DeletionCheck {
                pending: stored.deletion.map(Box::new),
                allowed_since_ms: stored.read_to_end_since_ms,
            },
            readers: stored.readers,
            trim: stored.trim,
            max_age_ms: stored.max_age_ms,
            deletion_policy: stored.deletion_policy,
            deletion_delay_ms: stored.deletion_delay_ms,
            paused: stored.paused,
            owned_keys: stored.owned_keys,
            last_applied_ms: stored.last_applied_ms,
            remembered: stored.remembered,
        }
    }
}

impl TopicRecord {
    pub fn stored(&self) -> ManagedTopic {
        ManagedTopic {
            owner: self.owner().cloned(),
            retained_for: self.lifecycle.former_owner().cloned(),
            deletion_due_ms: self.lifecycle.deletion_due_ms(),
            pending: self.change.pending().cloned(),
            clamped: self.change.clamp.clone(),
            note: self.change.unverified.as_deref().cloned(),
            reported: self.change.reported,
            history: self.change.history,
            deletion: self.deletion.pending.as_deref().cloned(),
            read_to_end_since_ms: self.deletion.allowed_since_ms,
            readers: self.readers.clone(),
            trim: self.trim,
            max_age_ms: self.max_age_ms,
            deletion_policy: self.deletion_policy,
            deletion_delay_ms: self.deletion_delay_ms,
            paused: self.paused,
            owned_keys: self.owned_keys.clone(),
            last_applied_ms: self.last_applied_ms,
            remembered: self.remembered.clone(),
        }
    }
}

impl ManagedTopic {
    pub(crate) fn record(&self) -> TopicRecord {
        self.clone().into()
    }

    /// The resource on whose terms it is guarded: its owner, or the one whose deletion of it is pending.
    pub fn guarded_for(&self) -> Option<&Owner> {
        let deleting = self.deletion_due_ms.and(self.retained_for.as_ref());
        self.owner.as_ref().or(deleting)
    }

    /// The `minAge` that a declaration is compared with, ms.
    pub fn last_min_age_ms(&self) -> Option<i64> {
        self.record().last_min_age_ms()
    }

    /// These declared settings are in force.
    pub fn own(&mut self, declared: &Overrides) {
        let mut record = self.record();
        record.own(declared);
        (self.owned_keys, self.remembered) = (record.owned_keys, record.remembered);
    }

    /// The overrides after an apply of `declared` to a topic that has `overrides`.
    pub(crate) fn overrides_after(&self, overrides: &Overrides, declared: &Overrides) -> Overrides {
        self.record().overrides_after(overrides, declared)
    }
}
