//! Reads the state of a topic from storage, and finds out which resource owns it.
use tidemark_core::failpoints::fail_point;
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::{Backend, StorageError};
use tidemark_resource::topic::Topic;
use tracing::warn;

use super::Reconciler;
use super::declaration::Declaration;
use super::owners::{Existence, Owners};
use crate::plan::{Observation, Ownership};

const HIDDEN_OWNER: &str = "it may not read that namespace. To take the topic over with its records, as after a restore, \
                            set spec.adopt to true";

/// A topic in storage before the reconciliation acts.
pub(super) struct Observed {
    pub state: Observation,
    pub ownership: Ownership,
}

impl Observed {
    pub(crate) fn is_ours(&self) -> bool {
        self.ownership == Ownership::Ours
    }
}

impl<S: Backend> Reconciler<S> {
    /// Observes the topic. As soon as the Topic is known to own it, storage learns whether the Topic is paused.
    pub(super) async fn observe(&self, declaration: &Declaration<'_>, owners: &impl Owners) -> Observed {
        let topic = declaration.topic;
        let state = self.state_of(topic.topic_name()).await;
        fail_point("reconcile::observed");
        let ownership = ownership(&state, self.storage.kind(), declaration, owners).await;
        if ownership == Ownership::Ours {
            self.storage.set_paused(topic.topic_name(), topic.is_paused());
        }
        Observed { state, ownership }
    }

    /// Returns the state that the status reports. An unchanged topic costs no second request.
    pub(super) async fn observe_again(
        &self,
        topic: &Topic,
        before: Observed,
        may_have_changed: bool,
    ) -> Observation {
        match may_have_changed {
            true => self.state_of(topic.topic_name()).await,
            false => before.state,
        }
    }

    async fn state_of(&self, name: &str) -> Observation {
        match self.storage.state(name).await {
            Ok(Some(found)) => Observation::Found(Box::new(found)),
            Ok(None) => Observation::Missing,
            Err(StorageError::Refused(problem)) => Observation::Refused(problem),
            Err(error) => Observation::Unreachable(error.not_applied()),
        }
    }
}

async fn ownership(
    observation: &Observation,
    storage: StorageKind,
    declaration: &Declaration<'_>,
    owners: &impl Owners,
) -> Ownership {
    let Some(topic) = observation.topic() else {
        return Ownership::Unowned;
    };
    let Some(owner) = topic.owner.clone() else {
        let former = topic.retained_for.clone();
        return former.map_or(Ownership::Unowned, Ownership::Orphaned);
    };
    if owner.uid == declaration.us.uid {
        return Ownership::Ours;
    }
    if owner.has_name_of(declaration.us) {
        // Only one resource can have a name at a time, and that is this one.
        return Ownership::Orphaned(owner);
    }
    match owners.exists(&owner).await {
        Existence::Exists => Ownership::Other(owner),
        Existence::Gone => Ownership::Orphaned(owner),
        Existence::Moved => Ownership::Moved(owner),
        Existence::Unknown(error) => {
            // An engine has one operator. The brokers of a Kafka cluster also serve tenants that are hidden on purpose.
            if storage == StorageKind::Engine && owners.is_hidden(&owner).await {
                return match declaration.topic.spec.adopt {
                    Some(true) => Ownership::Orphaned(owner),
                    _ => Ownership::Unverified(owner, HIDDEN_OWNER.to_owned()),
                };
            }
            let (name, namespace) = (&owner.name, &owner.namespace);
            warn!(
                topic = topic.name,
                owner = name,
                namespace,
                error,
                "cannot check whether the owner of a topic exists"
            );
            Ownership::Unverified(owner, error)
        }
    }
}
