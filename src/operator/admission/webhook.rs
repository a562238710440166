//! Serves API servers: one question a request, one answer in time.
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use kube::core::GroupVersionKind;
use kube::core::admission::{
    AdmissionRequest, AdmissionResponse, AdmissionReview, ConvertAdmissionReviewError, Operation,
};
use kube::{Resource, ResourceExt as _};
use serde::Deserialize;
use tidemark_core::contract::{ACCEPT_LOSS_ANNOTATION, OnLoss, Outcome, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::{Storage, StorageError};
use tidemark_core::text;
use tidemark_net::accept::accept;
use tidemark_net::http;
use tidemark_resource::bounded::{Bounded, Readable};
use tidemark_resource::cluster_manifest::CLUSTER_KIND;
use tidemark_resource::desired;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::topic::Topic;
use tidemark_resource::weakening::weakened;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_util::sync::CancellationToken;

use super::answer::{Answer, Check, take_unenforced_access};
use super::{AdmissionSettings, Surroundings};
use crate::cluster::{ClusterLookup, TopicBackend};
use crate::metrics::OperatorMetrics;
use crate::plan::has_finalizer;
use crate::preview::ManifestChange;
use crate::{notes, preview};

/// Connections at one time. An API server keeps some open and asks again over them.
const MAX_CONNECTIONS: usize = 128;
/// Requests whose body is in memory at one time.
const MAX_REQUESTS: usize = 16;
/// The largest request: a Topic before and after the change. A larger one goes through unchecked.
const MAX_BODY_BYTES: usize = 2 << 20;
/// The longest that a request may take to arrive, and to find a place among the others.
const RECEIVED_WITHIN: Duration = Duration::from_millis(500);
/// The longest that the engine may take. The API server waits for 3 s in all.
const PLANNED_WITHIN: Duration = Duration::from_secs(2);
/// The longest that a handshake may take.
const HANDSHAKE_WITHIN: Duration = Duration::from_secs(5);

/// Answers whether a change of a Topic would be blocked.
#[derive(Debug)]
pub(super) struct Webhook<S> {
    storage: Arc<S>,
    clusters: ClusterLookup,
    /// The namespaces that the operator watches; empty is all.
    namespaces: Vec<String>,
    deny: bool,
    metrics: OperatorMetrics,
    places: Semaphore,
}

impl<S: Storage> Webhook<S> {
    pub(super) fn new(settings: &AdmissionSettings, around: &Surroundings<S>) -> Self {
        Self {
            storage: Arc::clone(&around.storage),
            clusters: around.clusters.clone(),
            namespaces: settings.scope.namespaces.clone(),
            deny: settings.deny,
            metrics: around.metrics.clone(),
            places: Semaphore::new(MAX_REQUESTS),
        }
    }

    /// Serves until `stop`, then lets the requests under way finish.
    pub(super) async fn serve(
        self,
        listener: TcpListener,
        other_routes: Router,
        tls: Arc<ServerConfig>,
        stop: CancellationToken,
    ) {
        let routes = Router::new()
            .route("/topics", post(handle::<S>))
            .with_state(Arc::new(self))
            .merge(other_routes);
        let acceptor = TlsAcceptor::from(tls);
        let serve = |stream: TcpStream, peer| {
            let (acceptor, routes, stop) = (acceptor.clone(), routes.clone(), stop.clone());
            async move {
                let shaken = tokio::time::timeout(HANDSHAKE_WITHIN, acceptor.accept(stream)).await;
                let served = match shaken {
                    Ok(Ok(stream)) => http::serve_connection(stream, routes, stop).await,
                    Ok(Err(error)) => Err(error),
                    Err(_) => Ok(()),
                };
                if let Err(error) = served {
                    tracing::debug!(%peer, %error, "connection to the admission webhook ended");
                }
            }
        };
        let rejected = |peer| tracing::debug!(%peer, "too many connections to the admission webhook; closing the new connection");
        let connections = accept(listener, MAX_CONNECTIONS, stop.clone(), serve, rejected).await;
        connections.wait().await;
    }

    /// What the change of a request comes to.
    async fn review(&self, request: &AdmissionRequest<Bounded<Topic>>) -> Answer {
        let deleted = request.operation == Operation::Delete;
        let Some(Bounded(topic)) = (if deleted {
            &request.old_object
        } else {
            &request.object
        }) else {
            return Answer::default();
        };
        let is_deletion = deleted || topic.metadata.deletion_timestamp.is_some();
        if is_deletion && !has_finalizer(topic) {
            // No data is deleted: the operator never adopted this Topic, or the finalizer was removed.
            return Answer::default();
        }
        let backend = self.clusters.backend_of(topic);
        let topic = &*match &backend {
            TopicBackend::Cluster(cluster) => cluster.with_defaults(topic),
            _ => Cow::Borrowed(topic),
        };
        let desired;
        let change = if is_deletion {
            ManifestChange::Deleted(topic)
        } else {
            desired = match desired::desired(topic, preview::owner(topic)) {
                Ok(desired) => desired,
                Err(violations) => return Answer::invalid(&violations),
            };
            ManifestChange::Declared(topic, &desired)
        };
        let conflict = match (&backend, is_deletion) {
            (TopicBackend::Cluster(_), false) => self.clusters.conflict(topic).await,
            _ => None,
        };
        let answer = match conflict.map_or(backend, TopicBackend::Unavailable) {
            TopicBackend::Engine => ask(&*self.storage, change, &self.namespaces).await,
            TopicBackend::Cluster(cluster) => {
                let copy = cluster.copy_for_review(topic, request.old_object.as_deref());
                // On a Kafka cluster, an owner that the operator does not watch keeps its topic.
                ask(&copy, change, &[]).await
            }
            TopicBackend::Unavailable(blocked) => Answer::unchecked(&blocked.message),
            TopicBackend::Unknown => Answer::unchecked("this process is not connected to the Kafka cluster"),
        };
        match change {
            ManifestChange::Declared(topic, desired) => {
                let storage = topic
                    .cluster()
                    .map_or(StorageKind::Engine, |_| StorageKind::Kafka);
                answer.with_notes(&notes::for_topic(storage, desired))
            }
            ManifestChange::Deleted(topic) if answer.check == Check::Blocked && !self.deny => {
                answer.with_notes(&[how_to_keep(topic)])
            }
            ManifestChange::Deleted(_) => answer,
        }
    }

    fn response<K: Resource>(&self, request: &AdmissionRequest<K>, answer: Answer) -> AdmissionResponse {
        let mut response = AdmissionResponse::from(request);
        let denied = self.deny && answer.check == Check::Blocked;
        self.metrics.admission(match answer.check {
            Check::Safe => "safe",
            Check::Blocked if denied => "denied",
            Check::Blocked | Check::Notable => "warned",
            Check::Unchecked => "unchecked",
        });
        if denied {
            return response.deny(answer.warnings.join("\n"));
        }
        response.warnings = answer.warnings_on(request);
        response
    }
}

/// The verdict of storage, unless the topic's owner is outside `namespaces`; empty is all. Such an owner belongs to
/// another installation, so the advice is to adopt the topic, and not to delete that Topic.
async fn verdict<S: Storage>(
    storage: &S,
    change: ManifestChange<'_>,
    namespaces: &[String],
) -> Result<Verdict, StorageError> {
    let verdict = preview::verdict(storage, change).await?;
    let name = match change {
        ManifestChange::Declared(topic, _)
            if verdict.reason == Reason::Conflict && !namespaces.is_empty() =>
        {
            topic.topic_name()
        }
        _ => return Ok(verdict),
    };
    let owner = storage.observe(name).await?.and_then(|found| found.owner);
    let Some(owner) = owner.filter(|owner| !namespaces.contains(&owner.namespace)) else {
        return Ok(verdict);
    };
    let message = format!(
        "topic {name} belongs to Topic {}/{}, which the operator does not watch; to take it over with its records, \
         as after a restore, set spec.adopt to true",
        owner.namespace, owner.name
    );
    Ok(Verdict::blocked(Reason::Conflict, message))
}

/// What the storage of a topic says about a change, if it does so in time.
async fn ask<S: Storage>(storage: &S, change: ManifestChange<'_>, namespaces: &[String]) -> Answer {
    let adopts = matches!(change, ManifestChange::Declared(topic, _) if topic.spec.adopt == Some(true));
    let waits = match change {
        ManifestChange::Declared(topic, _) => topic.is_paused(),
        ManifestChange::Deleted(topic) => topic.is_paused() && preview::kept(topic).is_none(),
    };
    let mut asked =
        tokio::time::timeout(PLANNED_WITHIN, Box::pin(verdict(storage, change, namespaces))).await;
    let unenforced_access = match &mut asked {
        Ok(Ok(verdict)) => {
            verdict.advise(change.topic().topic_name(), false);
            take_unenforced_access(verdict)
        }
        _ => None,
    };
    let answer = match asked {
        // GitOps tools apply the new Topic before they delete the old one.
        Ok(Ok(verdict)) if adopts && verdict.reason == Reason::Conflict => {
            Answer::unchecked("the topic is adopted only if its owner is gone or hidden")
        }
        Ok(Ok(verdict))
            if waits && verdict.verdict == Outcome::Applied && verdict.readers_at_risk.is_empty() =>
        {
            Answer::paused().with_notes(&verdict.warnings)
        }
        Ok(Ok(verdict)) if verdict.reason == Reason::LossAccepted => {
            Answer::from(Ok(verdict)).with_notes(&[accepted_by(change)])
        }
        Ok(verdict) => Answer::from(verdict),
        Err(_) => Answer::unchecked(&format!(
            "the {} did not answer within {} s",
            S::NAME,
            PLANNED_WITHIN.as_secs()
        )),
    };
    answer.with_unenforced_access(unenforced_access)
}

/// The way back from a deletion that waits, because a Topic that is terminating cannot be restored.
fn how_to_keep(topic: &Topic) -> String {
    format!(
        "The topic is deleted once nothing blocks that; to keep it, run kubectl -n {} patch topics.tidemark.dev {} \
         --type=merge -p '{{\"spec\":{{\"deletionPolicy\":\"Retain\"}}}}'",
        text::shell_word(&topic.namespace().unwrap_or_default()),
        text::shell_word(&topic.name_any())
    )
}

/// What accepts the loss of a change. `onLoss` would go on doing so, and is named first.
fn accepted_by(change: ManifestChange<'_>) -> String {
    match change
        .topic()
        .spec
        .readers
        .as_ref()
        .and_then(|readers| readers.on_loss)
    {
        Some(OnLoss::Allow) => "spec.readers.onLoss accepts the loss".to_owned(),
        _ => format!("the annotation {ACCEPT_LOSS_ANNOTATION} accepts the loss"),
    }
}

async fn handle<S: Storage>(State(webhook): State<Arc<Webhook<S>>>, body: Body) -> Response {
    let received = async {
        let place = webhook.places.acquire().await.ok()?;
        let body = to_bytes(body, MAX_BODY_BYTES).await.ok()?;
        Some((place, body))
    };
    // Without an answer the API server lets the change through: `failurePolicy: Ignore`.
    let Ok(Some((_place, body))) = tokio::time::timeout(RECEIVED_WITHIN, received).await else {
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    };
    let kind = serde_json::from_slice::<KindOfReview>(&body);
    let response = if kind.is_ok_and(|review| review.request.kind.kind == CLUSTER_KIND) {
        request::<KafkaCluster>(&body).map(|request| webhook.response(&request, review_cluster(&request)))
    } else {
        let request = request::<Topic>(&body);
        drop(body);
        match request {
            Ok(request) => Ok(webhook.response(&request, webhook.review(&request).await)),
            Err(error) => Err(error),
        }
    };
    match response {
        Ok(response) => axum::Json(response.into_review()).into_response(),
        Err(error) => (StatusCode::BAD_REQUEST, format!("{error}\n")).into_response(),
    }
}

/// The part of a review that says how to read the rest.
#[derive(Deserialize)]
struct KindOfReview {
    request: KindOfRequest,
}

#[derive(Deserialize)]
struct KindOfRequest {
    kind: GroupVersionKind,
}

pub(super) fn request<K: Readable>(body: &[u8]) -> Result<AdmissionRequest<Bounded<K>>, String> {
    let review: AdmissionReview<Bounded<K>> =
        serde_json::from_slice(body).map_err(|error| error.to_string())?;
    AdmissionReview::try_into(review).map_err(|error: ConvertAdmissionReviewError| error.to_string())
}

/// An edit of a KafkaCluster is never denied: it deletes nothing by itself, and it may be what releases a change.
fn review_cluster(request: &AdmissionRequest<Bounded<KafkaCluster>>) -> Answer {
    let (Some(Bounded(before)), Some(Bounded(after))) = (&request.old_object, &request.object) else {
        return Answer::default();
    };
    let clauses = weakened(&before.spec, &after.spec);
    Answer::default().with_notes(&Vec::from_iter(
        clauses.iter().map(|clause| format!("protects less: {clause}")),
    ))
}
