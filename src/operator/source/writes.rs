//! Writes of the operator to a resource: status and finalizer, never the spec.
//!
//! The cache may be behind, so each write checks that the resource was not deleted and created again under
//! the same name.
use std::fmt::Debug;

use kube::api::{Api, ObjectMeta, Patch, PatchParams};
use kube::{Resource, ResourceExt as _};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::metrics::OperatorMetrics;
use crate::reconcile::Finalizer;
use crate::resource::topic::{FINALIZER, Topic};

/// Name of the operator as field manager and as source of events.
pub const MANAGER: &str = "tidemark-operator";

/// Applies the whole status of the operator; returns the new version, `None` if the resource no longer
/// exists. The API server ignores the uid here, so the write names the version that was read, and is repeated
/// if the resource is still the same.
pub async fn status<K>(
    api: &Api<K>,
    resource: &K,
    status: &impl Serialize,
    metrics: &OperatorMetrics,
) -> Result<Option<String>, kube::Error>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned,
{
    let name = resource.name_any();
    let parameters = PatchParams::apply(MANAGER).force();
    let mut version = resource.resource_version();
    for last in [false, false, false, false, true] {
        let body = serde_json::json!({
            "apiVersion": K::api_version(&()),
            "kind": K::kind(&()),
            "metadata": {"name": name, "resourceVersion": version},
            "status": status,
        });
        let written = api.patch_status(&name, &parameters, &Patch::Apply(&body)).await;
        metrics.request("status", written.is_ok());
        match written {
            Ok(written) => return Ok(written.resource_version()),
            Err(kube::Error::Api(answer)) if answer.code == 404 => return Ok(None),
            Err(kube::Error::Api(answer)) if answer.code == 409 && !last => {
                match api.get_metadata_opt(&name).await? {
                    Some(found) if found.metadata.uid == resource.uid() => {
                        version = found.metadata.resource_version;
                    }
                    _ => return Ok(None),
                }
            }
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

/// Adds or removes our finalizer and no other; returns the new metadata, `None` if the resource no longer
/// exists. The patch tests the list that it was made for; if that has changed, the list is read again.
pub async fn finalizer(
    api: &Api<Topic>,
    topic: &Topic,
    change: Finalizer,
    metrics: &OperatorMetrics,
) -> Result<Option<ObjectMeta>, kube::Error> {
    let name = topic.name_any();
    let mut current = topic.clone();
    let same = serde_json::json!({"op": "test", "path": "/metadata/uid", "value": topic.metadata.uid});
    for _ in 0..5 {
        let listed = current.metadata.finalizers.clone();
        let at = listed.iter().flatten().position(|one| one == FINALIZER);
        let leaves = current.metadata.deletion_timestamp.is_some();
        let patch = match (&listed, change, at) {
            (_, Finalizer::Add, Some(_)) | (_, Finalizer::Remove, None) => return Ok(Some(current.metadata)),
            // The API server accepts no new finalizer during a deletion.
            (_, Finalizer::Add, None) if leaves => return Ok(None),
            (Some(all), Finalizer::Add, None) => serde_json::json!([
                same,
                {"op": "test", "path": "/metadata/finalizers", "value": all},
                {"op": "add", "path": "/metadata/finalizers/-", "value": FINALIZER},
            ]),
            (None, Finalizer::Add, None) => serde_json::json!([
                same,
                {"op": "test", "path": "/metadata/finalizers", "value": null},
                {"op": "add", "path": "/metadata/finalizers", "value": [FINALIZER]},
            ]),
            (_, Finalizer::Remove, Some(at)) => {
                let path = format!("/metadata/finalizers/{at}");
                serde_json::json!([
                    same,
                    {"op": "test", "path": path, "value": FINALIZER},
                    {"op": "remove", "path": path},
                ])
            }
        };
        let Ok(patch) = serde_json::from_value(patch) else {
            return Ok(Some(current.metadata));
        };
        let patched = api
            .patch(&name, &PatchParams::default(), &Patch::Json::<()>(patch))
            .await;
        metrics.request("finalizer", patched.is_ok());
        match patched {
            Ok(patched) => return Ok(Some(patched.metadata)),
            Err(kube::Error::Api(answer)) if answer.code == 404 => return Ok(None),
            Err(kube::Error::Api(answer)) if answer.code == 409 || answer.code == 422 => {
                match api.get_opt(&name).await? {
                    Some(found) if found.metadata.uid == topic.metadata.uid => current = found,
                    _ => return Ok(None),
                }
            }
            Err(error) => return Err(error),
        }
    }
    Err(kube::Error::Api(Box::new(kube::core::Status::failure(
        "finalizers keep changing",
        "Conflict",
    ))))
}
