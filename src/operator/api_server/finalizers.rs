//! The operator's finalizer on a resource, and the label that it sets with it.
//!
//! The label tells who has removed the finalizer. A person or the hook of an uninstall leaves the label, and has
//! the last word. A tool that replaces the whole object, as Argo CD does with `Replace=true`, removes both.
use std::fmt::Debug;

use kube::api::{Api, ObjectMeta, Patch, PatchParams};
use kube::{Resource as _, ResourceExt as _};
use serde_json::{Value, json};
use tidemark_resource::bounded::{Bounded, Readable};

use crate::metrics::OperatorMetrics;
use crate::reconcile::Finalizer;

const LABEL: &str = "tidemark.dev/finalizer";
const LABEL_PATH: &str = "/metadata/labels/tidemark.dev~1finalizer";
const LABEL_VALUE: &str = "added";

/// What a resource has of a finalizer and its label.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FinalizerState {
    Present,
    /// The finalizer alone, as an earlier release has set it.
    Unlabelled,
    /// The label alone: somebody has removed the finalizer on purpose.
    Removed,
    Absent,
}

impl FinalizerState {
    pub(crate) fn from_metadata(metadata: &ObjectMeta, finalizer: &str) -> Self {
        let has_label = metadata
            .labels
            .as_ref()
            .is_some_and(|all| all.contains_key(LABEL));
        match (
            metadata.finalizers.iter().flatten().any(|one| one == finalizer),
            has_label,
        ) {
            (true, true) => Self::Present,
            (true, false) => Self::Unlabelled,
            (false, true) => Self::Removed,
            (false, false) => Self::Absent,
        }
    }
}

/// Adds or removes this finalizer and no other; returns the new metadata, `None` if the resource no longer
/// exists. The patch tests what it was made for; if that has changed, the resource is read again.
pub(crate) async fn write<K>(
    api: &Api<Bounded<K>>,
    resource: &K,
    finalizer: &str,
    change: Finalizer,
    metrics: &OperatorMetrics,
) -> Result<Option<ObjectMeta>, kube::Error>
where
    K: Readable + Clone + Debug,
{
    let name = resource.name_any();
    let mut current = resource.meta().clone();
    for _ in 0..5 {
        // The API server accepts no new finalizer during a deletion.
        if change == Finalizer::Add && current.deletion_timestamp.is_some() {
            let is_there = current.finalizers.iter().flatten().any(|one| one == finalizer);
            return Ok(is_there.then_some(current));
        }
        let mut operations = operations(&current, finalizer, change);
        if operations.is_empty() {
            return Ok(Some(current));
        }
        operations.insert(
            0,
            json!({"op": "test", "path": "/metadata/uid", "value": current.uid}),
        );
        if change == Finalizer::Remove {
            // An edit to `Retain` must be reconciled before the resource goes.
            let generation = resource.meta().generation;
            if current.generation != generation {
                break;
            }
            operations.push(json!({"op": "test", "path": "/metadata/generation", "value": generation}));
        }
        let patch = serde_json::from_value(operations.into()).map_err(kube::Error::SerdeError)?;
        let patched = api
            .patch(&name, &PatchParams::default(), &Patch::Json::<()>(patch))
            .await;
        metrics.request("finalizer", patched.is_ok());
        match patched {
            Ok(patched) => return Ok(Some(patched.meta().clone())),
            Err(kube::Error::Api(answer)) if answer.code == 404 => return Ok(None),
            Err(kube::Error::Api(answer)) if answer.code == 409 || answer.code == 422 => {
                match api.get_opt(&name).await? {
                    Some(found) if found.meta().uid == current.uid => current = found.meta().clone(),
                    _ => return Ok(None),
                }
            }
            Err(error) => return Err(error),
        }
    }
    Err(kube::Error::Api(Box::new(kube::core::Status::failure(
        "the resource has changed meanwhile",
        kube::core::response::reason::CONFLICT,
    ))))
}

/// The JSON patch of a change; empty if there is nothing to do.
fn operations(metadata: &ObjectMeta, finalizer: &str, change: Finalizer) -> Vec<Value> {
    let operation = |op: &str, path: &str, value: Value| json!({"op": op, "path": path, "value": value});
    let at = metadata
        .finalizers
        .iter()
        .flatten()
        .position(|one| one == finalizer);
    let mut all = Vec::new();
    match (change, at) {
        (Finalizer::Add, None) => {
            all.push(operation(
                "test",
                "/metadata/finalizers",
                json!(metadata.finalizers),
            ));
            all.push(match metadata.finalizers {
                Some(_) => operation("add", "/metadata/finalizers/-", json!(finalizer)),
                None => operation("add", "/metadata/finalizers", json!([finalizer])),
            });
        }
        (Finalizer::Remove, Some(at)) => {
            let path = format!("/metadata/finalizers/{at}");
            all.push(operation("test", &path, json!(finalizer)));
            all.push(json!({"op": "remove", "path": path}));
        }
        (Finalizer::Add, Some(_)) | (Finalizer::Remove, None) => {}
    }
    match (
        change,
        metadata.labels.as_ref().map(|labels| labels.contains_key(LABEL)),
    ) {
        (Finalizer::Add, None) => {
            all.push(operation("test", "/metadata/labels", Value::Null));
            all.push(operation("add", "/metadata/labels", json!({LABEL: LABEL_VALUE})));
        }
        (Finalizer::Add, Some(false)) => all.push(operation("add", LABEL_PATH, json!(LABEL_VALUE))),
        (Finalizer::Remove, Some(true)) => all.push(json!({"op": "remove", "path": LABEL_PATH})),
        (Finalizer::Add, Some(true)) | (Finalizer::Remove, None | Some(false)) => {}
    }
    all
}
