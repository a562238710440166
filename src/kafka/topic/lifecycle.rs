//! Which resource a topic belongs to.
use tidemark_core::contract::{Owner, PendingChange};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Lifecycle {
    /// No Topic has declared it. A KafkaTopic or a single command may, or may have.
    #[default]
    Unowned,
    Owned(Owner),
    /// Its Topic is gone, and its deletion delay ends at `due_ms`.
    Deleting {
        owner: Owner,
        due_ms: i64,
    },
    /// Its Topic is gone, and another one has to adopt it.
    Retained(Owner),
}

impl Lifecycle {
    pub fn owner(&self) -> Option<&Owner> {
        match self {
            Self::Owned(owner) => Some(owner),
            _ => None,
        }
    }

    pub(crate) fn former_owner(&self) -> Option<&Owner> {
        match self {
            Self::Deleting { owner, .. } | Self::Retained(owner) => Some(owner),
            _ => None,
        }
    }

    /// The resource on whose terms the topic is guarded.
    pub fn guarded_for(&self) -> Option<&Owner> {
        match self {
            Self::Owned(owner) | Self::Deleting { owner, .. } => Some(owner),
            _ => None,
        }
    }

    pub(crate) fn deletion_due_ms(&self) -> Option<i64> {
        match self {
            Self::Deleting { due_ms, .. } => Some(*due_ms),
            _ => None,
        }
    }
}

/// What the guard has last said of the deletion of a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct DeletionCheck {
    pub pending: Option<Box<PendingChange>>,
    /// Since when it has allowed the deletion without a break, ms.
    pub allowed_since_ms: Option<i64>,
}
