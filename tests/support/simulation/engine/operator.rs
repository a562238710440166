//! The real reconciler, around a Topic in memory. It keeps nothing between two reconciliations.
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{from_value, json};
use tidemark_core::access::UNENFORCED_ACCESS_ANNOTATION;
use tidemark_core::contract::{DeleteTopic, DeletionPolicy, Owner, ReadersPolicy};
use tidemark_core::storage::{Backend, Storage};
use tidemark_core::telemetry::clock::Clock;
use tidemark_operator::reconcile::due_deletions::{DeletionBlocker, request_due};
use tidemark_operator::reconcile::{Existence, Finalizer, Owners, Reconciler, Reconciliation, Removal};
use tidemark_resource::topic::{FINALIZER, PAUSED_ANNOTATION, Topic};

use super::TOPIC;
use super::manifest::Manifest;

/// A Topic as the API server has it.
pub(super) struct Resource {
    pub topic: Topic,
    pub manifest: Manifest,
    pub owner: Owner,
}

impl Resource {
    pub fn create(manifest: &Manifest, uid: String) -> Self {
        let owner = Owner {
            uid,
            namespace: "shop".to_owned(),
            name: if manifest.is_renamed { "sales" } else { TOPIC }.to_owned(),
        };
        let topic =
            json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": owner, "spec": {}});
        let mut resource = Self {
            topic: from_value(topic).unwrap(),
            manifest: Manifest::default(),
            owner,
        };
        resource.edit(manifest);
        resource
    }

    pub fn edit(&mut self, manifest: &Manifest) {
        let (spec, metadata) = (from_value(manifest.spec()).unwrap(), &mut self.topic.metadata);
        *metadata.generation.get_or_insert(0) += i64::from(spec != self.topic.spec);
        let paused = manifest.is_paused.then_some(PAUSED_ANNOTATION);
        // The simulated engine enforces no access rules.
        let names = paused.into_iter().chain([UNENFORCED_ACCESS_ANNOTATION]);
        metadata.annotations = Some(names.map(|name| (name.to_owned(), "true".to_owned())).collect());
        (self.topic.spec, self.manifest) = (spec, manifest.clone());
    }

    pub fn delete(&mut self) {
        self.topic.metadata.deletion_timestamp = from_value("2017-07-14T08:00:00Z".into()).unwrap();
    }

    pub fn is_deleted(&self) -> bool {
        self.topic.metadata.deletion_timestamp.is_some()
    }

    pub fn is_gone(&self) -> bool {
        self.is_deleted() && self.topic.metadata.finalizers.is_none()
    }

    /// Whether the operator is to apply it.
    pub fn declares(&self) -> bool {
        !(self.is_deleted() || self.manifest.is_paused || self.manifest.has_typo)
    }

    pub async fn reconcile(&self, storage: Arc<impl Backend>, clock: Arc<dyn Clock>) -> Reconciliation {
        let reconciler = Reconciler::new(storage, clock);
        reconciler
            .reconcile(&self.topic, &self.owner, self, Duration::ZERO)
            .await
    }

    pub fn write(&mut self, done: Reconciliation) {
        self.topic.status = done.status.or(self.topic.status.take());
        if let Some(finalizer) = done.finalizer {
            self.topic.metadata.finalizers =
                (finalizer == Finalizer::Add).then(|| vec![FINALIZER.to_owned()]);
        }
    }
}

/// There is one Topic at a time.
impl Owners for Resource {
    async fn exists(&self, _: &Owner) -> Existence {
        Existence::Gone
    }

    async fn removal(&self, _: &Owner) -> Removal {
        Removal::Requested
    }
}

/// Releases the topic of a Topic that has gone without a finalizer, as the operator's watch does.
pub(super) async fn release(storage: &impl Storage, owner: &Owner) {
    let request = DeleteTopic {
        owner: owner.uid.clone(),
        policy: Some(DeletionPolicy::Retain),
        ..DeleteTopic::default()
    };
    storage.delete(TOPIC, &request).await.unwrap();
}

/// Requests a deletion whose delay is over.
pub(super) async fn delete_if_due(storage: &impl Storage, resource: Option<&Resource>) {
    let rules = match resource {
        Some(resource) => Err(DeletionBlocker::Declared(resource.owner.name.clone())),
        None => Ok(ReadersPolicy::default()),
    };
    request_due(storage, |_| ready(rules.clone())).await;
}
