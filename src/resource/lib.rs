//! The resources Topic and KafkaCluster: types, schemas, manifests and status. Everything here is pure.
pub mod accepted_loss;
pub mod bounded;
pub mod cluster_manifest;
pub mod columns;
pub mod conditions;
pub mod crd;
pub mod desired;
mod engine_rules;
pub mod kafka_cluster;
mod key_rules;
pub mod manifest;
pub mod overdue_deletion;
pub mod reader_rules;
pub mod schema;
pub mod status;
pub mod stored_messages;
pub mod strimzi;
pub mod target;
mod tenants;
pub mod topic;
mod trim_rules;
pub mod unready;
pub mod value;
pub mod weakening;

use kube::api::PatchParams;
use kube::{Resource, ResourceExt as _};
use tidemark_core::contract::Owner;

/// Name of the operator as field manager and as source of events.
pub const MANAGER: &str = "tidemark-operator";

/// The parameters of a patch by the operator that is no server-side apply.
pub fn patch_params() -> PatchParams {
    PatchParams {
        field_manager: Some(MANAGER.to_owned()),
        ..PatchParams::default()
    }
}

/// The namespace and name of a resource.
pub fn key(resource: &impl Resource) -> manifest::Key {
    (resource.namespace().unwrap_or_default(), resource.name_any())
}

/// A resource as the owner of a topic.
pub fn owner(resource: &impl Resource) -> Owner {
    Owner {
        uid: resource.uid().unwrap_or_default(),
        namespace: resource.namespace().unwrap_or_default(),
        name: resource.name_any(),
    }
}
