//! One reconciliation of a Topic: read its declaration, observe, plan, act, observe again, report.
//!
//! Changes of the resource (finalizer, status, events) are returned to the source, which writes them; changes
//! of storage are made here. A reconciliation that is killed at any point leaves nothing that the next one
//! cannot continue.
mod act;
mod declaration;
mod deletion;
pub mod due_deletions;
mod observe;
mod owners;
mod report;
pub(crate) mod suspension;

use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::Owner;
use tidemark_core::failpoints::fail_point;
use tidemark_core::storage::Backend;
use tidemark_core::telemetry::clock::Clock;
use tidemark_resource::status::TopicStatus;
use tidemark_resource::topic::Topic;

use self::declaration::Declaration;
pub use self::owners::{Existence, Owners, Removal};
use crate::events::TopicEvent;

/// Reconciles Topics with one storage.
#[derive(Debug)]
pub struct Reconciler<S> {
    storage: Arc<S>,
    clock: Arc<dyn Clock>,
}

impl<S: Backend> Reconciler<S> {
    pub fn new(storage: Arc<S>, clock: Arc<dyn Clock>) -> Self {
        Self { storage, clock }
    }

    pub fn storage(&self) -> &Arc<S> {
        &self.storage
    }

    /// Reconciles a Topic, which `us` identifies as an owner. For `stats_after` from now the status is not
    /// written for positions and counts alone, see `STATS_INTERVAL`.
    pub async fn reconcile(
        &self,
        topic: &Topic,
        us: &Owner,
        owners: &impl Owners,
        stats_after: Duration,
    ) -> Reconciliation {
        if topic.metadata.deletion_timestamp.is_some() {
            return Box::pin(self.reconcile_deletion(topic, us, owners, stats_after)).await;
        }
        let declaration = Declaration::read(topic, us, owners);
        declaration.confirm_trim(self.storage.as_ref());

        let observed = self.observe(&declaration, owners).await;

        let plan = declaration.plan(&observed);
        fail_point("reconcile::decided");
        if plan.adds_finalizer() {
            return Reconciliation::finalizer_first();
        }

        // The guard of the storage applies or blocks a lowering here. Its verdict is among the effects.
        let effects = self.act(&declaration, &observed, &plan).await;
        declaration.share_paused_rules(self.storage.as_ref(), &plan, &observed, &effects);
        if effects.only_queued_edit(topic, &observed, &plan) && owners.is_backlogged(topic) {
            return Reconciliation::queued();
        }

        let after = self
            .observe_again(topic, observed, effects.may_have_changed_topic())
            .await;
        self.report(topic, &plan, effects, &after, stats_after)
    }
}

/// A change of the resource's finalizers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Finalizer {
    Add,
    Remove,
}

/// When to reconcile again if no event does it earlier.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// At the next resync.
    Settled,
    /// After this time.
    After(Duration),
    /// With backoff, after an error.
    Retry,
}

/// What the source has to do after a reconciliation.
#[derive(Debug, Clone, PartialEq)]
pub struct Reconciliation {
    /// The change of finalizers, to be made first.
    pub finalizer: Option<Finalizer>,
    /// The status to write; `None` where the present one is up to date.
    pub status: Option<TopicStatus>,
    pub events: Vec<TopicEvent>,
    /// When to reconcile again.
    pub next: Next,
    /// Whether storage has queued a change, and wakes the Topic when that has ended.
    pub awaits_result: bool,
    /// The result for metrics: `settled`, `applied`, `refused`, `blocked`, `retry`, `deleted`.
    pub result: &'static str,
}

impl Reconciliation {
    /// The source adds the finalizer before anything is applied, and then reconciles again.
    fn finalizer_first() -> Self {
        Self {
            finalizer: Some(Finalizer::Add),
            next: Next::After(Duration::ZERO),
            ..Self::quiet("blocked")
        }
    }

    /// The status stays as it is, so the Topic counts as edited until the result is reported.
    fn queued() -> Self {
        Self {
            awaits_result: true,
            ..Self::quiet("retry")
        }
    }

    fn retry() -> Self {
        Self {
            next: Next::Retry,
            ..Self::quiet("retry")
        }
    }

    fn quiet(result: &'static str) -> Self {
        Self {
            finalizer: None,
            status: None,
            events: Vec::new(),
            next: Next::Settled,
            awaits_result: false,
            result,
        }
    }
}

#[cfg(test)]
mod tests;
