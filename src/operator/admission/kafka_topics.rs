//! The mutating admission webhook for KafkaTopics, and for the deletion of their namespace.
//!
//! Nothing checks a change again after this, so one that cannot be checked in time is held or denied. A dry run
//! gets the same answer. The only side effect is the record of a denied deletion, which a dry run does not leave:
//! an annotation on the KafkaTopic, and the memory of the readers that block it.
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use futures::StreamExt as _;
use kube::api::DynamicObject;
use kube::core::admission::{AdmissionRequest, AdmissionResponse};
use kube::{Client, ResourceExt as _};
use serde_json::json;
use tidemark_core::contract::{NotApplied, Verdict};
use tidemark_core::decision::shorter_min_age;
use tidemark_core::keys::effects::{decide_alike, only_raises};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::text;
use tidemark_resource::accepted_loss::AcceptedLoss;
use tidemark_resource::bounded::Bounded;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::key;
use tidemark_resource::strimzi::hold::{self, Annotations};
use tidemark_resource::strimzi::kafka_topic::StrimziTopic;
use tidemark_resource::strimzi::spec::KafkaTopicScope;
use tokio::sync::Semaphore;

use super::Surroundings;
use super::answer::Answer;
use crate::api_error;
use crate::backend::kafka::manifests::deleted_internal_kafka_topic;
use crate::cluster::ClusterLookup;
use crate::metrics::OperatorMetrics;
use crate::strimzi::live_topics::LiveTopics;
use crate::strimzi::review::{self, KafkaTopicWrite, Propagation, ReviewOutcome};
use crate::strimzi::{api, check, denials, duplicates, probe};

/// The largest request. An API server takes objects of 3 MiB, and sends one before and after its change.
const MAX_BODY_BYTES: usize = 8 << 20;
/// Requests that are read at one time.
const MAX_RECEIVING: usize = 8;
/// Checks at one time.
const MAX_CHECKS: usize = 16;
/// The longest that a request may take to arrive.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(2);
/// The longest that a check may take. The API server waits for 10 s in all.
const CHECK_TIMEOUT: Duration = Duration::from_secs(6);

const HELD_WARNING: &str =
    "held: Strimzi is paused for this KafkaTopic; the change goes in once the check passes";

/// Answers API servers about KafkaTopics.
pub(crate) struct KafkaTopicWebhook {
    client: Client,
    clusters: ClusterLookup,
    clock: Arc<dyn Clock>,
    metrics: OperatorMetrics,
    receiving: Semaphore,
    checks: Semaphore,
}

/// An admission, and the verdict that led to it.
struct Reviewed {
    admission: ReviewOutcome,
    verdict: Option<Verdict>,
    /// The KafkaTopic whose deletion it blocks for want of a reader.
    without_reader: Option<String>,
}

impl Reviewed {
    const ALLOWED: Self = Self::unchecked(ReviewOutcome::Allow);

    const fn unchecked(admission: ReviewOutcome) -> Self {
        Self {
            admission,
            verdict: None,
            without_reader: None,
        }
    }

    fn with_verdict(admission: ReviewOutcome, verdict: Verdict) -> Self {
        Self {
            verdict: Some(verdict),
            ..Self::unchecked(admission)
        }
    }

    /// For what cannot be held, and is denied where the verdict blocks it.
    fn without_hold(verdict: Verdict, cluster: &KafkaCluster) -> Self {
        Self::with_verdict(
            review::decide_deletion(&verdict, cluster.strimzi_effect()),
            verdict,
        )
    }

    /// A hold would end by itself only if something changed in Kafka, and this needs an edit.
    fn invalid(errors: &check::InvalidKafkaTopic, cluster: &KafkaCluster) -> Self {
        Self::without_hold(check::invalid(errors), cluster)
    }

    /// Whether a KafkaCluster guards the object is not known yet, and so neither whether a hold would ever end.
    fn starting() -> Self {
        let why = "the operator has not listed its KafkaClusters yet; try again";
        Self::with_verdict(
            ReviewOutcome::Deny,
            check::unchecked(&NotApplied::new(Reason::Progressing, why)),
        )
    }
}

impl KafkaTopicWebhook {
    pub(crate) fn routes<S>(client: Client, around: &Surroundings<S>) -> Router {
        let webhook = Self {
            client,
            clusters: around.clusters.clone(),
            clock: Arc::clone(&around.clock),
            metrics: around.metrics.clone(),
            receiving: Semaphore::new(MAX_RECEIVING),
            checks: Semaphore::new(MAX_CHECKS),
        };
        Router::new()
            .route("/kafkatopics", post(handle))
            .with_state(Arc::new(webhook))
    }

    async fn review(&self, request: &AdmissionRequest<Bounded<DynamicObject>>) -> Reviewed {
        // The deletion of a collection has no name, but each of its objects.
        let Some(object) = request.object.as_deref().or(request.old_object.as_deref()) else {
            return Reviewed::ALLOWED;
        };
        if request.kind.kind == "Namespace" {
            return self.namespace_deletion(&object.name_any(), request.dry_run).await;
        }
        if let Some(annotations) = probe::answer(object).filter(|_| request.dry_run) {
            return self.probed(object, annotations);
        }
        let old = request.old_object.as_deref();
        let write = request.object.as_deref().map(|new| KafkaTopicWrite { old, new });
        let is_late_deletion = write.is_some_and(KafkaTopicWrite::is_late_deletion);
        let write = write.filter(|_| !is_late_deletion);
        let without_check = match write {
            Some(write) => write.without_check(),
            None => (!is_late_deletion && !review::deletes_topic(object)).then_some(ReviewOutcome::Allow),
        };
        if let Some(admission) = without_check {
            return Reviewed::unchecked(admission);
        }
        let guards = self.clusters.guards();
        let cluster = guards
            .as_ref()
            .zip(review::scope(object))
            .and_then(|(guards, scope)| guards.cluster_for(&scope));
        let objects = std::slice::from_ref(object);
        let reviewed = match (cluster, write) {
            (None, Some(write)) if guards.is_none() && write.only_raises_limits() => Reviewed::ALLOWED,
            (None, _) if guards.is_none() && review::scope(object).is_some() => Reviewed::starting(),
            (None, Some(write)) => Reviewed::unchecked(write.unguarded()),
            (None, None) => Reviewed::ALLOWED,
            (Some(cluster), Some(write)) => self.write(write, cluster).await,
            (Some(cluster), None) => {
                let propagation =
                    Propagation::from_delete_options(request.options.as_ref().map(|options| &options.0));
                self.deletion(objects, propagation, cluster, request.dry_run)
                    .await
            }
        };
        if request.object.is_none() {
            self.record_denial(&reviewed, objects, request.dry_run);
        }
        reviewed
    }

    fn record_denial(&self, deletion: &Reviewed, objects: &[DynamicObject], is_dry_run: bool) {
        if deletion.admission == ReviewOutcome::Deny && !is_dry_run {
            denials::record(
                &self.client,
                objects,
                deletion.without_reader.as_deref(),
                self.clock.wall_ms(),
            );
        }
    }

    fn probed(&self, object: &DynamicObject, annotations: Annotations) -> Reviewed {
        match self.clusters.guards() {
            Some(guards)
                if review::scope(object).is_some_and(|scope| guards.cluster_for(&scope).is_some()) =>
            {
                Reviewed::unchecked(ReviewOutcome::Release(annotations))
            }
            _ => Reviewed::starting(),
        }
    }

    async fn write(&self, write: KafkaTopicWrite<'_>, cluster: &KafkaCluster) -> Reviewed {
        let mut read = match check::read(write.new, cluster) {
            Ok(read) => read,
            Err(errors) => return Reviewed::invalid(&errors, cluster),
        };
        let has_same_limits = |old: &DynamicObject| {
            check::read(old, cluster)
                .is_ok_and(|before| decide_alike(&before.desired.config, &read.desired.config))
        };
        if let Some(old) = write
            .old
            .filter(|old| write.keeps_spec_of(old) || has_same_limits(old))
        {
            check::continue_hold(&mut read, old);
        }
        let others = self.clusters.kafka_topics(&key(cluster));
        if let Some(verdict) = duplicates::verdict(write.new, others.iter().map(AsRef::as_ref)) {
            return Reviewed::with_verdict(write.outcome_of(&verdict, cluster.strimzi_effect()), verdict);
        }
        let access = self.clusters.cluster(&key(cluster)).access();
        let checked = self.in_time(async {
            let live = LiveTopics::observe(&access, [&read].into_iter(), &*self.clock).await?;
            live.change(&read).await
        });
        let mut verdict = checked.await.unwrap_or_else(|why| {
            let before = write
                .applied_before()
                .and_then(|old| check::read(old, cluster).ok());
            if before.is_some_and(|before| only_raises(&before.desired.config, &read.desired.config)) {
                let mut verdict = Verdict::applied(String::new());
                verdict.add_warning(format!(
                    "it deletes nothing sooner than the spec before; the live topic was not checked: {}",
                    why.message
                ));
                return verdict;
            }
            check::unchecked(&why)
        });
        verdict.advise(read.topic.topic_name(), true);
        let before = write
            .old
            .and_then(|old| check::read_for_deletion(old, cluster).ok());
        let former_ms = before.and_then(|before| before.desired.readers.min_age_ms);
        if let Some(warning) = shorter_min_age(former_ms, read.desired.readers.min_age_ms) {
            verdict.add_warning(warning);
        }
        Reviewed::with_verdict(write.outcome_of(&verdict, cluster.strimzi_effect()), verdict)
    }

    /// The deletion of all of these KafkaTopics; the first that is blocked answers for all.
    async fn deletion(
        &self,
        objects: &[DynamicObject],
        propagation: Propagation,
        cluster: &KafkaCluster,
        is_dry_run: bool,
    ) -> Reviewed {
        let others = self.clusters.kafka_topics(&key(cluster));
        let mut all: Vec<StrimziTopic> = Vec::new();
        for object in objects
            .iter()
            .filter(|object| !review::goes_unnoticed(object, &others, propagation))
        {
            let read = match check::read_for_deletion(object, cluster) {
                Ok(read) => read,
                Err(errors) => return Reviewed::invalid(&errors, cluster),
            };
            if let Some(verdict) = deleted_internal_kafka_topic(&read.topic) {
                return Reviewed::without_hold(verdict, cluster);
            }
            // No answer of a broker could block it.
            if AcceptedLoss::of_deletion().is_open_on(&read.topic, &[])
                && read.desired.readers.min_age_ms.is_none()
            {
                continue;
            }
            if let Some(verdict) = duplicates::deletion_verdict(object, others.iter().map(AsRef::as_ref)) {
                return Reviewed::without_hold(verdict, cluster);
            }
            all.push(read);
        }
        if all.is_empty() {
            return Reviewed::ALLOWED;
        }
        let access = self.clusters.cluster(&key(cluster)).access();
        let checked = self.in_time(async {
            let live = LiveTopics::observe(&access, all.iter(), &*self.clock).await?;
            let checks: Vec<_> = all.iter().map(|read| live.deletion(read)).collect();
            let mut verdicts = futures::stream::iter(checks).buffered(MAX_CHECKS);
            let (mut last, mut topics) = (None, all.iter());
            while let Some(verdict) = verdicts.next().await {
                if review::is_blocked(&last.insert((verdict?, topics.next())).0) {
                    break;
                }
            }
            // The checks that are left may hold connections.
            drop(verdicts);
            if let Some((verdict, Some(read))) = last.as_ref().filter(|_| !is_dry_run)
                && review::decide_deletion(verdict, cluster.strimzi_effect()) == ReviewOutcome::Deny
                && is_stored(&read.topic.name_any(), objects, &others)
            {
                live.remember_blockers(read, verdict).await;
            }
            Ok(last)
        });
        let checked = checked
            .await
            .unwrap_or_else(|why| Some((check::unchecked_deletion(&why), None)));
        let Some((verdict, read)) = checked else {
            return Reviewed::ALLOWED;
        };
        let without_reader = read.filter(|_| verdict.reason == Reason::NoReadersKnown);
        Reviewed {
            without_reader: without_reader.map(|read| read.topic.name_any()),
            ..Reviewed::without_hold(verdict, cluster)
        }
    }

    /// Once a namespace terminates, Kubernetes deletes the Kafka in it, whatever becomes of its KafkaTopics.
    async fn namespace_deletion(&self, namespace: &str, is_dry_run: bool) -> Reviewed {
        let Some(guards) = self.clusters.guards() else {
            return Reviewed::starting();
        };
        let guarded = guards.all().filter(|(scope, cluster)| {
            scope.namespace == namespace || cluster.strimzi_namespace().as_deref() == Some(namespace)
        });
        let reviews: Vec<_> = guarded
            .map(|(scope, cluster)| self.scope_deletion(scope, cluster, is_dry_run))
            .collect();
        let reviews = futures::future::join_all(reviews).await.into_iter();
        let gravest = reviews.max_by_key(|reviewed| {
            (
                reviewed.admission == ReviewOutcome::Deny,
                reviewed.verdict.as_ref().is_some_and(review::is_blocked),
            )
        });
        gravest.unwrap_or(Reviewed::ALLOWED)
    }

    async fn scope_deletion(
        &self,
        scope: &KafkaTopicScope,
        cluster: &KafkaCluster,
        is_dry_run: bool,
    ) -> Reviewed {
        let why = match tokio::time::timeout(RECEIVE_TIMEOUT, api::kafka_topics_of(&self.client, scope)).await
        {
            Ok(Ok(mut objects)) => {
                objects.retain(review::deletes_topic);
                if objects.is_empty() {
                    return Reviewed::ALLOWED;
                }
                // As the namespace controller deletes them, however the namespace itself is deleted.
                let reviewed = self
                    .deletion(&objects, Propagation::Background, cluster, is_dry_run)
                    .await;
                self.record_denial(&reviewed, &objects, is_dry_run);
                return reviewed;
            }
            Ok(Err(error)) => format!(
                "cannot list the KafkaTopics of the namespace: {}",
                api_error::describe(&error)
            ),
            Err(_) => "the KafkaTopics of the namespace were not listed in time".to_owned(),
        };
        let verdict = check::unchecked(&NotApplied::new(Reason::ClusterUnreachable, why));
        Reviewed::without_hold(verdict, cluster)
    }

    async fn in_time<T>(&self, check: impl Future<Output = Result<T, NotApplied>>) -> Result<T, NotApplied> {
        let in_turn = Box::pin(async {
            let _permit = self.checks.acquire().await;
            check.await
        });
        tokio::time::timeout(CHECK_TIMEOUT, in_turn)
            .await
            .unwrap_or_else(|_| {
                let message = format!(
                    "the Kafka cluster did not answer within {} s",
                    CHECK_TIMEOUT.as_secs()
                );
                Err(NotApplied::new(Reason::ClusterUnreachable, message))
            })
    }

    fn response(
        &self,
        request: &AdmissionRequest<Bounded<DynamicObject>>,
        reviewed: Reviewed,
    ) -> AdmissionResponse {
        let Reviewed {
            admission, verdict, ..
        } = reviewed;
        let is_blocked = verdict.as_ref().is_some_and(review::is_blocked);
        if request.object.as_deref().and_then(probe::answer).is_none() {
            self.metrics.admission(match admission {
                ReviewOutcome::Deny => "denied",
                ReviewOutcome::Hold(_) => "held",
                _ if is_blocked => "warned",
                _ => "safe",
            });
        }
        let mut response = AdmissionResponse::from(request);
        if let (ReviewOutcome::Deny, Some(verdict)) = (&admission, &verdict) {
            let message = text::escaped(verdict.short_message().trim_end_matches('.'));
            let stop = if message.ends_with('?') { "" } else { "." };
            return response.deny(format!("{message}{stop} See tidemark explain {}", verdict.reason));
        }
        let held_warning = if verdict.is_some() {
            HELD_WARNING
        } else {
            hold::UNGUARDED
        };
        let mut answer = verdict.map_or_default(|verdict| Answer::from(Ok(verdict)));
        if matches!(admission, ReviewOutcome::Hold(_)) {
            answer.warnings.push(held_warning.to_owned());
        }
        response.warnings = answer.warnings_on(request);
        match admission {
            ReviewOutcome::Allow => response,
            ReviewOutcome::Deny => response.deny("blocked"),
            ReviewOutcome::Hold(annotations) | ReviewOutcome::Release(annotations) => {
                with_annotations(response, &annotations)
            }
        }
    }
}

/// Whether the KafkaTopic of this name among the `requested` is one that the operator's own watch has. Any pod can send
/// a review, and one about a made-up KafkaTopic must leave no record.
fn is_stored(name: &str, requested: &[DynamicObject], watched: &[Arc<DynamicObject>]) -> bool {
    let requested = requested.iter().find(|object| object.name_any() == name);
    let watched = watched.iter().find(|object| object.name_any() == name);
    requested
        .zip(watched)
        .is_some_and(|(requested, watched)| requested.uid() == watched.uid())
}

fn with_annotations(response: AdmissionResponse, annotations: &Annotations) -> AdmissionResponse {
    let patch = json!([{"op": "add", "path": "/metadata/annotations", "value": annotations}]);
    let patched = serde_json::from_value(patch)
        .ok()
        .and_then(|patch| response.clone().with_patch(patch).ok());
    patched.unwrap_or_else(|| response.deny("the annotations of the KafkaTopic cannot be written"))
}

async fn handle(State(webhook): State<Arc<KafkaTopicWebhook>>, body: Body) -> Response {
    let received = async {
        let _permit = webhook.receiving.acquire().await;
        let body = to_bytes(body, MAX_BODY_BYTES).await;
        let body = body.map_err(|error| (StatusCode::PAYLOAD_TOO_LARGE, error.to_string()))?;
        super::webhook::request::<DynamicObject>(&body).map_err(|error| (StatusCode::BAD_REQUEST, error))
    };
    // Without the uid of a request there is no review to answer with; `failurePolicy` decides then.
    let request = match tokio::time::timeout(RECEIVE_TIMEOUT, received).await {
        Ok(Ok(request)) => request,
        Ok(Err(refusal)) => return refusal.into_response(),
        Err(_) => return StatusCode::SERVICE_UNAVAILABLE.into_response(),
    };
    let reviewed = webhook.review(&request).await;
    axum::Json(webhook.response(&request, reviewed).into_review()).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_kafka_topic_that_exists_gets_a_record() {
        let object = |name: &str, uid: &str| -> DynamicObject {
            serde_json::from_value(json!({"metadata": {"name": name, "uid": uid}})).unwrap()
        };
        let watched = [Arc::new(object("orders", "1"))];
        assert!(is_stored("orders", &[object("orders", "1")], &watched));
        assert!(!is_stored("orders", &[object("orders", "2")], &watched));
        assert!(!is_stored("clicks", &[object("clicks", "1")], &watched));
    }
}
