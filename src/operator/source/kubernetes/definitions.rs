//! Limits are only raised under CRDs that lack fields of this release.
//!
//! An API server drops such fields from what it returns, so a Topic would seem to have no `minAge`, and its block would be
//! lifted. It drops them from what it stores with any write, so no status is written either.
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use kube::{Client, CustomResourceExt as _, Resource as _};
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::{Value, json};
use tidemark_core::reason::Reason;
use tidemark_resource::crd;
use tidemark_resource::topic::{API_VERSION, Topic};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::ClusterSettings;
use crate::api_error;
use crate::api_server::publisher::EventPublisher;
use crate::api_server::writes;
use crate::cluster::WorkerRole;
use crate::events::TopicEvent;
use crate::metrics::OperatorMetrics;

const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// While fields are missing. The API server needs less to publish a new schema.
const RETRY_INTERVAL: Duration = Duration::from_secs(3);
/// For how long a check serves further edits.
const REUSED_FOR: Duration = Duration::from_secs(1);
const REPORT_INTERVAL: Duration = Duration::from_secs(300);
/// The Topics that get an event, of each watched namespace.
const MAX_REPORTED_TOPICS: usize = 50;
const MAX_NAMED_FIELDS: usize = 5;
/// Below an object that keeps fields which its schema does not name.
const ANY_FIELD: &str = "*";

/// By kind, the fields of this release.
static NEEDED: LazyLock<Vec<(String, BTreeSet<String>)>> = LazyLock::new(|| {
    let definitions = crd::definitions().into_iter();
    definitions
        .map(|definition| {
            (
                definition.spec.names.kind.clone(),
                fields(served_schema(&json!(definition))),
            )
        })
        .collect()
});

/// The check of the CRDs during one term of work.
#[derive(Clone)]
pub(super) struct DefinitionCheck {
    client: Client,
    metrics: OperatorMetrics,
    passed_at: Arc<Mutex<Option<Instant>>>,
    failed: CancellationToken,
}

impl DefinitionCheck {
    fn new(client: &Client, settings: &ClusterSettings) -> Self {
        Self {
            client: client.clone(),
            metrics: settings.metrics.clone(),
            passed_at: Arc::default(),
            failed: CancellationToken::new(),
        }
    }

    /// Returns if the CRDs have all fields now. Otherwise the term ends.
    pub async fn pass(&self) {
        if !self.missing_fields().await.is_empty() {
            return self.fail().await;
        }
        *self.passed_at.lock() = Some(Instant::now());
    }

    /// Returns if the spec of a resource has changed by an edit, and not by a CRD. Each spec comes with its generation.
    pub(crate) async fn pass_edit<S: Serialize + PartialEq>(
        &self,
        before: (&S, Option<i64>),
        now: (&S, Option<i64>),
    ) {
        if before.0 == now.0 {
            return;
        }
        if before.1 == now.1 {
            return self.fail().await;
        }
        let mut removed = Vec::new();
        writes::missing_fields(&json!(before.0), &json!(now.0), "", &mut removed);
        let is_recent = self.passed_at.lock().is_some_and(|at| at.elapsed() < REUSED_FOR);
        if !removed.is_empty() && !is_recent {
            self.pass().await;
        }
    }

    async fn fail(&self) {
        self.failed.cancel();
        std::future::pending().await
    }

    /// Each as `Kind spec.field`. It asks until the API server answers.
    async fn missing_fields(&self) -> Vec<String> {
        loop {
            match self.try_missing_fields().await {
                Ok(missing) => return missing,
                Err(error) => tracing::warn!(error = api_error::describe(&error), "cannot check the CRDs"),
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Every client may read the published schemas. They lag a little, so the one CRD that may be read comes first.
    async fn try_missing_fields(&self) -> Result<Vec<String>, kube::Error> {
        let path = format!(
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{}",
            Topic::crd_name()
        );
        let definition = self.get(&path).await?;
        let published = self.get(&format!("/openapi/v3/apis/{API_VERSION}")).await?;
        let missing = NEEDED.iter().flat_map(|(kind, needed)| {
            let schema = match definition["spec"]["names"]["kind"] == **kind {
                true => served_schema(&definition),
                false => &published["components"]["schemas"][format!("dev.tidemark.v1alpha1.{kind}")],
            };
            // The watch reports a CRD that is not installed.
            let lacking = schema.is_object().then(|| lacking(needed, &fields(schema)));
            lacking
                .into_iter()
                .flatten()
                .map(move |field| format!("{kind} {field}"))
        });
        Ok(missing.collect())
    }

    /// Null for what is not there, or may not be read.
    async fn get(&self, path: &str) -> Result<Value, kube::Error> {
        let request = http::Request::get(path).header(http::header::ACCEPT, "application/json");
        let request = request.body(Vec::new()).map_err(kube::Error::HttpError)?;
        let answer = match self.client.request(request).await {
            Err(kube::Error::Api(answer)) if [403, 404].contains(&answer.code) => Ok(Value::Null),
            answer => answer,
        };
        self.metrics.request("definition", answer.is_ok());
        answer
    }
}

/// Keeps a process from being ready until it has found the CRDs current once, so that a rollout without them fails.
pub(super) fn unready_until_current(client: &Client, settings: &ClusterSettings) -> AbortOnDropHandle<()> {
    let (check, unready) = (DefinitionCheck::new(client, settings), settings.readiness.hold());
    AbortOnDropHandle::new(tokio::spawn(async move {
        while !check.missing_fields().await.is_empty() {
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        drop(unready);
    }))
}

/// Runs `term` to its end, which comes after `stop`. Whenever the CRDs lack fields it is dropped, and begun again when they
/// have them. It must pass the check before it acts on what it has listed. Between two terms, `meanwhile` runs.
pub(super) async fn while_current<'a, F: Future<Output = ()>>(
    client: &Client,
    settings: &ClusterSettings,
    role: WorkerRole,
    stop: &CancellationToken,
    mut term: impl FnMut(DefinitionCheck, CancellationToken) -> F,
    meanwhile: impl Fn() -> BoxFuture<'a, ()>,
) {
    while !stop.is_cancelled() {
        let check = DefinitionCheck::new(client, settings);
        let ended = stop.child_token();
        let checking = async {
            loop {
                tokio::time::sleep(CHECK_INTERVAL).await;
                check.pass().await;
            }
        };
        tokio::select! {
            biased;
            () = check.failed.cancelled() => ended.cancel(),
            () = checking => {}
            () = term(check.clone(), ended.clone()) => return,
        }
        // A pod that has been ready stays so, or it would hold up the rollback that replaces it.
        settings.readiness.set_ready(true);
        tokio::select! {
            () = stop.cancelled() => {}
            () = until_current(&check, settings, role) => {}
            () = meanwhile() => {}
        }
    }
}

async fn until_current(check: &DefinitionCheck, settings: &ClusterSettings, role: WorkerRole) {
    let mut reported_at: Option<Instant> = None;
    loop {
        tokio::time::sleep(RETRY_INTERVAL).await;
        let missing = check.missing_fields().await;
        if missing.is_empty() {
            return tracing::info!("the CRDs have changed, and have every field of this release");
        }
        if reported_at.is_none_or(|at| at.elapsed() >= REPORT_INTERVAL) {
            reported_at = Some(Instant::now());
            let message = describe(&missing);
            tracing::error!("{message}");
            if role == WorkerRole::Leader {
                report(&check.client, settings, &message).await;
            }
        }
    }
}

fn describe(missing: &[String]) -> String {
    let (named, others) = missing.split_at(missing.len().min(MAX_NAMED_FIELDS));
    let more = match others.len() {
        0 => String::new(),
        more => format!(" and {more} more fields"),
    };
    format!(
        "the installed CRDs are older than this operator, and lack {}{more}. It only raises limits, and \
         statuses are out of date, until the CRDs of this release are installed. What to do: tidemark explain OutdatedCrds",
        named.join(", ")
    )
}

/// Counts every Topic as not ready, which raises the alert, and says why in events.
async fn report(client: &Client, settings: &ClusterSettings, message: &str) {
    let instance = Some(settings.identity.clone());
    let publisher = EventPublisher::new(client.clone(), instance, settings.metrics.clone());
    let event = TopicEvent::warning(Reason::OutdatedCrds.as_str(), "Reconcile", message);
    let mut names = Vec::new();
    for api in settings.apis::<Topic>(client) {
        let listed = api.list_metadata(&settings.listed()).await;
        let topics = listed.map(|listed| listed.items).unwrap_or_default();
        for topic in topics.iter().take(MAX_REPORTED_TOPICS) {
            publisher.publish_about(&topic.object_ref(&()), &event).await;
        }
        names.extend(topics.into_iter().map(|topic| topic.metadata));
    }
    settings.metrics.stopped_topics(&names, Reason::OutdatedCrds);
}

fn served_schema(definition: &Value) -> &Value {
    let mut versions = definition["spec"]["versions"].as_array().into_iter().flatten();
    let version = versions.find(|version| version["name"] == *Topic::version(&()));
    version.map_or(&Value::Null, |version| &version["schema"]["openAPIV3Schema"])
}

/// The paths of the fields of `spec` and `status`.
fn fields(schema: &Value) -> BTreeSet<String> {
    fn add(schema: &Value, path: &str, all: &mut BTreeSet<String>) {
        if schema["x-kubernetes-preserve-unknown-fields"] == true {
            all.insert(format!("{path}.{ANY_FIELD}"));
        }
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let path = format!("{path}.{name}");
            add(field, &path, all);
            all.insert(path);
        }
        for element in ["items", "additionalProperties"]
            .iter()
            .filter_map(|key| schema.get(key))
        {
            add(element, path, all);
        }
    }
    let mut all = BTreeSet::new();
    for section in ["spec", "status"] {
        add(&schema["properties"][section], section, &mut all);
    }
    all
}

/// The outermost fields that an API server with the `installed` ones drops.
fn lacking(needed: &BTreeSet<String>, installed: &BTreeSet<String>) -> Vec<String> {
    let is_dropped = |path: &&String| {
        let (parent, name) = path.rsplit_once('.').unwrap_or_default();
        name != ANY_FIELD
            && !installed.contains(*path)
            && (installed.contains(parent) || !parent.contains('.'))
            && !installed.contains(&format!("{parent}.{ANY_FIELD}"))
    };
    needed.iter().filter(is_dropped).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_outermost_fields_that_are_dropped_are_named() {
        let needed = &NEEDED[0].1;
        let mut schema = served_schema(&json!(crd::definition())).clone();
        assert_eq!(lacking(needed, &fields(&schema)), [""; 0]);
        let spec = schema["properties"]["spec"]["properties"]
            .as_object_mut()
            .unwrap();
        spec.remove("minAge");
        spec.remove("trim");
        spec["readers"] = json!({"x-kubernetes-preserve-unknown-fields": true});
        spec.insert("ofALaterRelease".to_owned(), json!({}));
        assert_eq!(lacking(needed, &fields(&schema)), ["spec.minAge", "spec.trim"]);
    }
}
