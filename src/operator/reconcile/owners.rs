//! What a reconciliation needs to know from the source of its Topic: Kubernetes, or a directory of manifests.
use tidemark_core::contract::{NotApplied, Owner};
use tidemark_resource::topic::Topic;

/// Whether a resource still exists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Existence {
    /// The resource exists, with this uid.
    Exists,
    /// The resource does not exist, or another one has its name.
    Gone,
    /// The resource does not exist, and has not let go of its topic: the resource that declares the topic now takes it over.
    Moved,
    Unknown(String),
}

/// Why a resource has a deletion mark.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removal {
    /// This resource was deleted: its deletion policy applies.
    Requested,
    /// What it is part of is being removed, with every Topic in it. No data is deleted for that.
    Uninstall(&'static str),
    /// This other resource, as `namespace/name`, declares its topic. The data is kept for it.
    Moved(String),
    /// Unknown, for this reason.
    Unconfirmed(String),
}

/// The resources that own topics.
pub trait Owners: Send + Sync {
    /// Whether the resource with this uid still exists. Reads the source itself, not a cache, which may be
    /// behind.
    fn exists(&self, owner: &Owner) -> impl Future<Output = Existence> + Send;

    /// Returns whether an owner of unknown existence is one that this source is not allowed to see, as is the owner in a
    /// restored copy of another installation's data. One that it merely cannot reach is not hidden.
    fn is_hidden(&self, _owner: &Owner) -> impl Future<Output = bool> + Send {
        std::future::ready(false)
    }

    /// Why this resource is being deleted. Called after its deletion mark was observed: what it is part of
    /// was marked before.
    fn removal(&self, owner: &Owner) -> impl Future<Output = Removal> + Send;

    /// Why the resource that is reconciled is only the last valid state of its declaration, if so.
    fn doubt(&self, _owner: &Owner) -> Option<NotApplied> {
        None
    }

    /// Returns whether the doubt is only about the rules, so that the settings of the resource are up to date.
    fn doubts_only_rules(&self, _owner: &Owner) -> bool {
        false
    }

    /// Stores on the resource that its delay is about to be requested, where `Retain` can still be set after that. If the
    /// answer is lost, the resource then waits until the delay is taken back.
    fn record_delay(&self, _topic: &Topic) -> impl Future<Output = Result<(), NotApplied>> + Send {
        std::future::ready(Ok(()))
    }

    /// Whether so many Topics wait beside this one that a queued change is reported only by its result.
    fn is_backlogged(&self, _topic: &Topic) -> bool {
        false
    }

    /// How to end a blocked deletion and keep the topic, as a sentence for its report.
    fn how_to_keep(&self, _owner: &Owner) -> Option<String> {
        None
    }
}
