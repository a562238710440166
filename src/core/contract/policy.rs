//! The part of a declaration that only Tidemark stores.
use super::{DeletionPolicy, DesiredTopic, ObservedTopic, ObservedTrim, ReadersPolicy, TrimPolicy};

/// Who is protected on a topic, and when its records and the topic itself are deleted. Documents and stored records
/// have these as fields of their own.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicPolicy {
    /// The guard's settings.
    pub readers: ReadersPolicy,
    /// `spec.trim`.
    pub trim: Option<TrimPolicy>,
    /// `spec.maxAge`, ms.
    pub max_age_ms: Option<i64>,
    /// What becomes of the data when the resource is deleted.
    pub deletion_policy: DeletionPolicy,
    /// `spec.deletionDelay`, ms.
    pub deletion_delay_ms: Option<i64>,
}

impl From<ReadersPolicy> for TopicPolicy {
    fn from(readers: ReadersPolicy) -> Self {
        Self {
            readers,
            ..Self::default()
        }
    }
}

impl From<&DesiredTopic> for TopicPolicy {
    fn from(desired: &DesiredTopic) -> Self {
        Self {
            readers: desired.readers.clone(),
            trim: desired.trim,
            max_age_ms: desired.max_age_ms,
            deletion_policy: desired.deletion_policy,
            deletion_delay_ms: desired.deletion_delay_ms,
        }
    }
}

impl From<&ObservedTopic> for TopicPolicy {
    fn from(observed: &ObservedTopic) -> Self {
        Self {
            readers: observed.readers_policy.clone(),
            trim: observed.trim.as_ref().map(ObservedTrim::policy),
            max_age_ms: observed.max_age.as_ref().map(|age| age.max_age_ms),
            deletion_policy: observed.deletion_policy,
            deletion_delay_ms: observed.deletion_delay_ms,
        }
    }
}
