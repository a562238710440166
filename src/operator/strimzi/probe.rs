//! Whether the API server asks the webhook about KafkaTopics: a dry run of an edit that only the webhook answers. It
//! also shows the right to end a hold.
use std::time::Duration;

use kube::api::{DynamicObject, Patch, PatchParams};
use kube::{Client, ResourceExt as _};
use serde_json::json;
use tidemark_core::contract::NotApplied;
use tidemark_core::reason::Reason;
use tidemark_resource::strimzi::hold::{Annotations, HELD};

use super::api;
use crate::api_error;

const QUESTION: &str = "Probe";
const ANSWER: &str = "Guarded";
const TIMEOUT: Duration = Duration::from_secs(3);

/// The annotations with which the webhook answers a dry run, if that is a probe.
pub(crate) fn answer(object: &DynamicObject) -> Option<Annotations> {
    let mut annotations = object.annotations().clone();
    (annotations.insert(HELD.to_owned(), ANSWER.to_owned())? == QUESTION).then_some(annotations)
}

/// Changes nothing.
pub(crate) async fn run(client: &Client, object: &DynamicObject) -> Result<(), NotApplied> {
    let (api, name) = (api::api_of(client, object), object.name_any());
    let namespace = object.namespace().unwrap_or_default();
    let patch = Patch::Merge(json!({"metadata": {"annotations": {HELD: QUESTION}}}));
    let (reason, message) = match tokio::time::timeout(
        TIMEOUT,
        api.patch(&name, &PatchParams::default().dry_run(), &patch),
    )
    .await
    {
        Ok(Ok(stored)) if stored.annotations().get(HELD).is_some_and(|held| held == ANSWER) => return Ok(()),
        // It was deleted since it was listed.
        Ok(Err(kube::Error::Api(answer))) if answer.code == 404 => return Ok(()),
        Ok(Ok(_)) => (
            Reason::NotGuarded,
            format!(
                "the API server does not ask the webhook about KafkaTopics in {namespace}; set strimzi.enabled=true \
                 and strimzi.topicNamespace={namespace} of the chart, or see deploy/strimzi"
            ),
        ),
        Ok(Err(kube::Error::Api(answer))) if answer.code == 403 => {
            return Err(api::denied("patch", &namespace));
        }
        Ok(Err(error)) => (
            Reason::Progressing,
            format!(
                "a dry run on KafkaTopic {name} fails: {}",
                api_error::describe(&error)
            ),
        ),
        Err(_) => (
            Reason::Progressing,
            format!("a dry run on KafkaTopic {name} is not answered in time"),
        ),
    };
    Err(NotApplied::new(reason, message))
}
