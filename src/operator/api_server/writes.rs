//! Writes of the operator to the status of a resource.
//!
//! The cache may be behind, so each write checks that the resource was not deleted and created again under
//! the same name.
use std::fmt::Debug;

use kube::api::{Api, Patch, PatchParams};
use kube::{Resource, ResourceExt as _};
use serde::Serialize;
use serde_json::{Value, json};
use tidemark_resource::bounded::{Bounded, Readable};
use tidemark_resource::topic::{Topic, TopicStatus};
use tidemark_resource::{MANAGER, conditions, patch_params};

use crate::metrics::OperatorMetrics;

/// How often a status is sent to a resource that others keep changing.
const MAX_ATTEMPTS: usize = 5;

/// Applies the whole status of the operator; returns the resource after that, `None` if the resource no longer
/// exists. The API server ignores the uid here, so the write names the version that was read, and is repeated
/// if the resource is still the same.
pub async fn status<K>(
    api: &Api<Bounded<K>>,
    resource: &K,
    status: &impl Serialize,
    metrics: &OperatorMetrics,
) -> Result<Option<K>, kube::Error>
where
    K: Resource<DynamicType = ()> + Clone + Debug + Readable,
{
    let name = resource.name_any();
    let parameters = PatchParams::apply(MANAGER).force();
    let mut version = resource.resource_version();
    for attempt in 1..=MAX_ATTEMPTS {
        let body = json!({
            "apiVersion": K::api_version(&()),
            "kind": K::kind(&()),
            "metadata": {"name": name, "resourceVersion": version},
            "status": status,
        });
        let written = api.patch_status(&name, &parameters, &Patch::Apply(&body)).await;
        metrics.request("status", written.is_ok());
        match written {
            Ok(written) => return Ok(Some(written.0)),
            Err(kube::Error::Api(answer)) if answer.code == 404 => return Ok(None),
            Err(kube::Error::Api(answer)) if answer.code == 409 && attempt < MAX_ATTEMPTS => {
                match api.get_opt(&name).await? {
                    Some(found) if found.uid() == resource.uid() => {
                        version = found.resource_version();
                    }
                    _ => return Ok(None),
                }
            }
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

/// As [`status`], but returns the new version, and removes what another field manager keeps in the status of a Topic although it no longer
/// holds. An apply removes only what is ours alone: a restored `Stalled` would stay for ever, and one of which
/// another manager owns a part would make every apply invalid (422).
pub(crate) async fn topic_status(
    api: &Api<Bounded<Topic>>,
    topic: &Topic,
    status: &TopicStatus,
    metrics: &OperatorMetrics,
) -> Result<Option<String>, kube::Error> {
    let written = match self::status(api, topic, status, metrics).await {
        Err(kube::Error::Api(answer)) if answer.code == 422 => {
            let found = api.get_opt(&topic.name_any()).await?;
            let Some(found) = found.filter(|found| found.uid() == topic.uid()) else {
                return Ok(None);
            };
            let cleaned = remove_outdated(api, found.0, status, metrics).await?;
            self::status(api, &cleaned, status, metrics).await?
        }
        written => written?,
    };
    match written {
        Some(written) => Ok(remove_outdated(api, written, status, metrics)
            .await?
            .resource_version()),
        None => Ok(None),
    }
}

/// Removes from the status of `topic` what `wanted` does not have; sends nothing if there is no such thing.
async fn remove_outdated(
    api: &Api<Bounded<Topic>>,
    topic: Topic,
    wanted: &TopicStatus,
    metrics: &OperatorMetrics,
) -> Result<Topic, kube::Error> {
    let found = topic
        .status
        .as_ref()
        .map(TopicStatus::reported)
        .unwrap_or_default();
    let mut paths = Vec::new();
    missing_fields(&json!(found), &json!(wanted), "/status", &mut paths);
    // From the end, so that the other indexes stay. Conditions of other controllers are theirs.
    let conditions = found
        .conditions
        .iter()
        .flat_map(|all| all.iter().enumerate().rev());
    let ended =
        conditions.filter(|(_, one)| conditions::is_ours(&one.kind) && wanted.condition(&one.kind).is_none());
    paths.extend(ended.map(|(index, _)| format!("/status/conditions/{index}")));
    if paths.is_empty() {
        return Ok(topic);
    }
    let same = json!({"op": "test", "path": "/metadata/resourceVersion", "value": topic.resource_version()});
    let removals = paths.iter().map(|path| json!({"op": "remove", "path": path}));
    let patch = serde_json::from_value([same].into_iter().chain(removals).collect())
        .map_err(kube::Error::SerdeError)?;
    let parameters = patch_params();
    let patched = api
        .patch_status(&topic.name_any(), &parameters, &Patch::Json::<()>(patch))
        .await;
    metrics.request("status", patched.is_ok());
    Ok(patched?.0)
}

/// Adds the JSON pointers of the fields of `found`, at any depth, that `wanted` lacks.
pub(crate) fn missing_fields(found: &Value, wanted: &Value, path: &str, paths: &mut Vec<String>) {
    for (key, value) in found.as_object().into_iter().flatten() {
        let path = format!("{path}/{}", key.replace('~', "~0").replace('/', "~1"));
        match wanted.get(key) {
            Some(wanted) => missing_fields(value, wanted, &path, paths),
            None => paths.push(path),
        }
    }
}
