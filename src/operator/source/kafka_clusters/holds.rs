//! The leader's part: it holds what has come past the webhook, ends a hold when the check passes, and
//! reports on KafkaTopics with events.
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::api::{DynamicObject, Patch, PatchParams};
use kube::runtime::events::Reporter;
use kube::{Client, ResourceExt as _};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tidemark_core::contract::{EngineEvent, EventKind, NotApplied, Verdict};
use tidemark_core::decision::shorter_min_age;
use tidemark_core::reason::Reason;
use tidemark_core::remembered::Remembered;
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka::observe::observer::POLL_INTERVAL;
use tokio::sync::watch;

use super::Place;
use crate::api_error;
use crate::backend::kafka::LifetimeReport;
use crate::events::{self, TopicEvent};
use crate::metrics::OperatorMetrics;
use crate::resource::hold::{self, Annotations, HELD, HOLD_ANNOTATIONS, VERDICT};
use crate::resource::kafka_cluster::KafkaCluster;
use crate::resource::kafka_topic::{CLUSTER_LABEL, StrimziTopic};
use crate::resource::strimzi::is_managed;
use crate::resource::strimzi_spec::{KafkaTopicScope, StrimziEffect};
use crate::source::publisher::EventPublisher;
use crate::source::writes::MANAGER;
use crate::strimzi::guards::Guards;
use crate::strimzi::lifetimes::{self, StatusEdit};
use crate::strimzi::listed::{ListedKafkaTopics, is_held, observed_generation};
use crate::strimzi::live_topics::LiveTopics;
use crate::strimzi::watch::{KafkaTopicWatches, KafkaTopics};
use crate::strimzi::{api, check, review};

/// Holds that are checked at one time.
const MAX_CONCURRENT_HOLDS: usize = 8;
/// How often the figures in the text of a hold are renewed, ms. Each write wakes Strimzi and GitOps tools.
const VERDICT_INTERVAL_MS: i64 = 60_000;

/// How long Kafka may take to answer about specs that are not applied yet. The poll waits for that.
const OBSERVE_TIMEOUT: Duration = Duration::from_secs(6);

const RELEASED_UNCHECKED: &str = "the hold ends because spec.strimzi.effect of its KafkaCluster is Warn; Strimzi applies \
                                  the change, which may delete unread records";

/// The KafkaTopics of one KafkaCluster, as the last poll listed them.
pub(crate) struct HoldReleaser {
    client: Client,
    clock: Arc<dyn Clock>,
    metrics: OperatorMetrics,
    events: EventPublisher,
    /// By topic, the resource that its events are about.
    resources: Mutex<BTreeMap<String, ObjectReference>>,
    /// By uid.
    reported: Mutex<HashMap<String, ReportedHold>>,
    /// By uid, the generation that is not applied yet and has passed its check.
    passed: Mutex<HashMap<String, Option<i64>>>,
    /// By topic, the `minAge` that it had when a KafkaTopic last declared it, ms.
    min_ages: Mutex<HashMap<String, Option<i64>>>,
    /// The KafkaTopics of the namespace that is guarded, once they have been listed.
    kafka_topics: Mutex<Option<KafkaTopics>>,
}

struct ReportedHold {
    generation: Option<i64>,
    reason: Option<String>,
    written_ms: i64,
    /// The verdict of the last check that blocked the change.
    verdict: Option<Verdict>,
}

impl HoldReleaser {
    pub(crate) fn new(client: Client, clock: Arc<dyn Clock>, metrics: OperatorMetrics) -> Self {
        let reporter = Reporter {
            controller: MANAGER.to_owned(),
            instance: std::env::var("HOSTNAME").ok().filter(|name| !name.is_empty()),
        };
        Self {
            events: EventPublisher::new(client.clone(), reporter),
            client,
            clock,
            metrics,
            resources: Mutex::default(),
            reported: Mutex::default(),
            passed: Mutex::default(),
            min_ages: Mutex::default(),
            kafka_topics: Mutex::default(),
        }
    }

    pub(crate) fn kafka_topics(&self) -> Option<KafkaTopics> {
        self.kafka_topics.lock().clone()
    }

    /// The KafkaTopics of the `scope` that `cluster` guards; none without one.
    pub(crate) async fn list(
        &self,
        cluster: &KafkaCluster,
        scope: Option<&KafkaTopicScope>,
        watches: &mut KafkaTopicWatches,
    ) -> Result<ListedKafkaTopics, NotApplied> {
        let mut objects = Vec::new();
        if let Some(scope) = scope {
            let found = watches
                .get(Some(&scope.namespace))
                .await
                .map_err(|error| match error {
                    kube::Error::Api(answer) if answer.code == 403 => api::denied("list", &scope.namespace),
                    error => NotApplied::new(
                        Reason::Progressing,
                        format!("cannot list the KafkaTopics: {}", api_error::describe(&error)),
                    ),
                })?;
            objects = found.all();
            objects.retain(|object| object.labels().get(CLUSTER_LABEL) == Some(&scope.kafka));
            *self.kafka_topics.lock() = Some(found);
        }
        let listed = ListedKafkaTopics::from_objects(objects, cluster);
        let reported = listed.reported.iter();
        *self.resources.lock() = reported
            .filter_map(|(object, topic)| Some((topic.clone()?, reference(object))))
            .collect();
        Ok(listed)
    }

    /// Checks each spec once that Strimzi has not applied yet, and holds it if it is blocked. It may have been stored
    /// while nothing guarded it, as in a restore. Strimzi does not wait for this.
    pub(crate) async fn hold_unapplied(&self, listed: &ListedKafkaTopics, place: &Place) {
        let uids: HashSet<_> = listed
            .unapplied
            .iter()
            .filter_map(|(object, _)| object.uid())
            .collect();
        self.passed.lock().retain(|uid, _| uids.contains(uid));
        let is_due = |object: &DynamicObject| {
            self.passed.lock().get(&object.uid().unwrap_or_default()) != Some(&object.metadata.generation)
                && !listed
                    .held
                    .iter()
                    .any(|hold| hold.object.metadata.uid == object.metadata.uid)
        };
        let due: Vec<_> = listed
            .unapplied
            .iter()
            .filter(|(object, _)| is_due(object))
            .collect();
        if due.is_empty() {
            return;
        }
        let valid: Vec<_> = due.iter().filter_map(|(_, read)| read.as_ref().ok()).collect();
        let live = tokio::time::timeout(
            OBSERVE_TIMEOUT,
            place.live_topics(valid.into_iter(), &*self.clock),
        );
        let live = live.await.unwrap_or_else(|_| {
            Err(NotApplied::new(
                Reason::ClusterUnreachable,
                "the Kafka cluster did not answer in time",
            ))
        });
        let checks: Vec<_> = due
            .iter()
            .map(|(object, read)| self.check_unapplied(&live, object, read))
            .collect();
        futures::stream::iter(checks)
            .buffer_unordered(MAX_CONCURRENT_HOLDS)
            .count()
            .await;
    }

    async fn check_unapplied(
        &self,
        live: &Result<LiveTopics<'_>, NotApplied>,
        object: &DynamicObject,
        read: &Result<StrimziTopic, check::InvalidKafkaTopic>,
    ) {
        let checked = match (read, live) {
            (Err(errors), _) => Ok(check::invalid(errors)),
            (Ok(_), Err(why)) => Err(why.clone()),
            (Ok(read), Ok(live)) => live.change(read).await,
        };
        let verdict = match checked {
            Ok(verdict) => verdict,
            // It may be a raise, which the webhook admits without Kafka, and which a hold would keep back.
            Err(_) if observed_generation(object).is_some() => return,
            Err(why) => check::unchecked(&why),
        };
        if !review::is_blocked(&verdict) {
            self.passed
                .lock()
                .insert(object.uid().unwrap_or_default(), object.metadata.generation);
        } else if let Some(held) = self
            .annotate(object, &hold::held(object.annotations(), &verdict))
            .await
        {
            tracing::info!(name = held.name_any(), reason = %verdict.reason, "holding a KafkaTopic that is not applied yet");
        }
    }

    /// Reports new holds, holds duplicates, and ends the holds that no reader would pay for.
    pub(crate) async fn release(&self, listed: &ListedKafkaTopics, effect: StrimziEffect, place: &Place) {
        self.events.forget_old();
        let uids: HashSet<_> = listed.held.iter().filter_map(|hold| hold.object.uid()).collect();
        self.reported.lock().retain(|uid, _| uids.contains(uid));
        if effect == StrimziEffect::Warn {
            for object in listed.managed.iter().filter(|object| is_held(object)) {
                self.end(
                    object,
                    &TopicEvent::warning("Released", "Apply", RELEASED_UNCHECKED),
                )
                .await;
            }
            return;
        }
        let mut waiting = Vec::new();
        for hold in &listed.held {
            if is_held(&hold.object) {
                self.report_hold(&hold.object).await;
            }
            match &hold.conflict {
                Some(verdict) => self.renew(&hold.object, verdict).await,
                None => waiting.push(hold),
            }
        }
        if waiting.is_empty() {
            return;
        }
        // The status of the KafkaCluster says why it cannot be asked.
        let Ok(live) = place
            .live_topics(waiting.iter().map(|hold| &hold.read), &*self.clock)
            .await
        else {
            return;
        };
        let checks: Vec<_> = waiting
            .iter()
            .map(|hold| self.check(&live, &hold.object, &hold.read))
            .collect();
        futures::stream::iter(checks)
            .buffer_unordered(MAX_CONCURRENT_HOLDS)
            .count()
            .await;
    }

    /// Reports on the KafkaTopics that have lost their guard, and removes the conditions that nothing renews any more.
    /// Holds stay, and so does what is remembered of readers: the next guard goes on with both.
    pub(crate) async fn leave_unguarded(
        &self,
        scope: &KafkaTopicScope,
        guards: watch::Receiver<Option<Arc<Guards>>>,
    ) {
        let is_unguarded = || {
            guards
                .borrow()
                .as_ref()
                .is_some_and(|guards| guards.cluster_for(scope).is_none())
        };
        let mut is_reported = false;
        while is_unguarded() {
            let objects = match api::kafka_topics_of(&self.client, scope).await {
                Ok(objects) => objects,
                Err(error) => {
                    return tracing::warn!(
                        error = api_error::describe(&error),
                        "cannot list the KafkaTopics that have lost their guard"
                    );
                }
            };
            // The last poll of the guard may still write, so there is always a second list.
            let mut is_done = is_reported;
            for object in &objects {
                if is_held(object) && !is_reported {
                    self.publish(
                        &reference(object),
                        &TopicEvent::warning("Held", "Apply", hold::UNGUARDED),
                    )
                    .await;
                }
                let edits = lifetimes::status_edits(object, &LifetimeReport::default());
                if !edits.is_empty() {
                    self.write_state(object, edits).await;
                    is_done = false;
                }
            }
            if is_done {
                return;
            }
            is_reported = true;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Writes the state of trim and `maxAge` on each KafkaTopic where it differs, with an event for a new reason, and
    /// what is remembered of its topic.
    pub(crate) async fn report_lifetimes(&self, listed: &ListedKafkaTopics, place: &Place) {
        let Place::Cluster(served) = place else { return };
        self.report_min_ages(listed).await;
        let storage = served.reconciler.storage();
        let mut writes = Vec::new();
        for (object, topic) in &listed.reported {
            let declares = topic
                .as_ref()
                .filter(|topic| listed.watched.annotated.contains_key(*topic));
            let report = declares.map(|topic| {
                let mut report = storage.lifetime_report(topic);
                lifetimes::note_memory(&mut report, topic, &listed.watched);
                report
            });
            let mut edits = lifetimes::status_edits(object, &report.unwrap_or_default());
            let remembered = match topic {
                Some(topic) => storage
                    .to_remember(topic)
                    .filter(|_| !lifetimes::has_unreadable_memory(object)),
                None if is_managed(&object.metadata) => None,
                None => Some(Remembered::default()),
            };
            let edit = remembered.map(lifetimes::remembering);
            edits.extend(edit.filter(|edit| edit.value.as_ref() != object.annotations().get(edit.name)));
            if !edits.is_empty() {
                writes.push(self.write_state(object, edits));
            }
        }
        futures::stream::iter(writes)
            .buffer_unordered(MAX_CONCURRENT_HOLDS)
            .count()
            .await;
    }

    /// Emits an event for each topic whose `minAge` is shorter than at the poll before, or else than is stored.
    async fn report_min_ages(&self, listed: &ListedKafkaTopics) {
        for (object, topic) in &listed.reported {
            let Some((topic, policy)) = topic
                .as_ref()
                .and_then(|topic| listed.watched.readers.get_key_value(topic))
            else {
                continue;
            };
            let stored_ms = listed
                .watched
                .remembered
                .get(topic)
                .and_then(|stored| stored.min_age_ms);
            let former_ms = self.min_ages.lock().get(topic).copied().unwrap_or(stored_ms);
            if former_ms.or(policy.min_age_ms).is_some() {
                self.min_ages.lock().insert(topic.clone(), policy.min_age_ms);
            }
            if let Some(warning) = shorter_min_age(former_ms, policy.min_age_ms) {
                self.publish(&reference(object), &events::min_age_weakened(&warning))
                    .await;
            }
        }
    }

    async fn write_state(&self, object: &DynamicObject, edits: Vec<StatusEdit>) {
        let annotations = edits.iter().map(|edit| (edit.name.to_owned(), json!(edit.value)));
        if self.patch(object, annotations.collect()).await.is_none() {
            return;
        }
        for event in edits.into_iter().filter_map(|edit| edit.event) {
            self.publish(&reference(object), &event).await;
        }
    }

    async fn check(&self, live: &LiveTopics<'_>, object: &DynamicObject, read: &StrimziTopic) {
        let checked = live.change(read).await;
        let uid = object.uid().unwrap_or_default();
        let verdict = checked.unwrap_or_else(|why| check::unchecked(&why));
        if review::is_blocked(&verdict) {
            live.remember_blockers(read, &verdict).await;
            self.renew(object, &verdict).await;
            if let Some(reported) = self.reported.lock().get_mut(&uid)
                && !verdict.readers_at_risk.is_empty()
            {
                reported.verdict = Some(verdict);
            }
            return;
        }
        let blocked = self
            .reported
            .lock()
            .get(&uid)
            .and_then(|reported| reported.verdict.clone());
        let event = match blocked.and_then(|blocked| live.released_by_absence(read, &blocked)) {
            Some(note) => TopicEvent::warning("Released", "Apply", &note),
            None => TopicEvent::normal(
                "Resumed",
                "Apply",
                "no reader is at risk any more; Strimzi applies the change",
            ),
        };
        self.end(object, &event).await;
    }

    /// The webhook checks this write too, and holds the KafkaTopic again if a reader has moved back.
    async fn end(&self, object: &DynamicObject, event: &TopicEvent) {
        let written = self.annotate(object, &hold::released(object.annotations())).await;
        if written.is_some_and(|written| !is_held(&written)) {
            self.publish(&reference(object), event).await;
        }
    }

    /// Writes another reason at once, and other figures now and then.
    async fn renew(&self, object: &DynamicObject, verdict: &Verdict) {
        let (before, after) = (object.annotations(), hold::held(object.annotations(), verdict));
        let (uid, now_ms) = (object.uid().unwrap_or_default(), self.clock.wall_ms());
        let written_ms = self
            .reported
            .lock()
            .get(&uid)
            .map_or(0, |reported| reported.written_ms);
        let is_due = before.get(HELD) != after.get(HELD) || now_ms - written_ms >= VERDICT_INTERVAL_MS;
        if is_due
            && *before != after
            && self.annotate(object, &after).await.is_some()
            && let Some(reported) = self.reported.lock().get_mut(&uid)
        {
            reported.written_ms = now_ms;
        }
    }

    /// Writes the annotations of a hold, unless the object was edited since it was listed.
    async fn annotate(&self, object: &DynamicObject, annotations: &Annotations) -> Option<DynamicObject> {
        let ours = HOLD_ANNOTATIONS.map(|name| (name.to_owned(), json!(annotations.get(name))));
        self.patch(object, Value::from_iter(ours)).await
    }

    /// Merges annotations into the version that was listed.
    async fn patch(&self, object: &DynamicObject, annotations: Value) -> Option<DynamicObject> {
        let metadata = json!({"resourceVersion": object.resource_version(), "annotations": annotations});
        let parameters = PatchParams {
            field_manager: Some(MANAGER.to_owned()),
            ..PatchParams::default()
        };
        let (api, patch) = (
            api::api_of(&self.client, object),
            Patch::Merge(json!({"metadata": metadata})),
        );
        let written = api.patch(&object.name_any(), &parameters, &patch).await;
        self.metrics.request("hold", written.is_ok());
        match written {
            Ok(written) => return Some(written.0),
            // The next poll has the newer version, and the status of the KafkaCluster names a missing right.
            Err(kube::Error::Api(answer)) if [403, 409].contains(&answer.code) => {}
            Err(error) => tracing::warn!(
                error = api_error::describe(&error),
                "cannot annotate a KafkaTopic"
            ),
        }
        None
    }

    /// Emits `Held` once for each edit and reason.
    async fn report_hold(&self, object: &DynamicObject) {
        let annotations = object.annotations();
        let hold = ReportedHold {
            generation: object.metadata.generation,
            reason: annotations.get(HELD).cloned(),
            written_ms: self.clock.wall_ms(),
            verdict: None,
        };
        {
            let (mut reported, uid) = (self.reported.lock(), object.uid().unwrap_or_default());
            let is_same =
                |known: &ReportedHold| known.generation == hold.generation && known.reason == hold.reason;
            if reported.get(&uid).is_some_and(is_same) {
                return;
            }
            reported.insert(uid, hold);
        }
        let note = annotations.get(VERDICT).map_or("", String::as_str);
        self.publish(&reference(object), &TopicEvent::warning("Held", "Apply", note))
            .await;
    }

    /// Emits an event of the cluster on the KafkaTopic of its topic.
    pub(crate) async fn report(&self, event: &EngineEvent) {
        let resource = self.resources.lock().get(&event.topic).cloned();
        let (Some(resource), Some(mut reported)) = (resource, events::of_engine(event)) else {
            return;
        };
        if event.kind == EventKind::HeadroomLow {
            reported.reason = "HeadroomLow";
        }
        self.publish(&resource, &reported).await;
    }

    pub(super) async fn publish(&self, resource: &ObjectReference, event: &TopicEvent) {
        self.events
            .publish_about(resource, event, &event.note, &self.metrics)
            .await;
    }
}

fn reference(object: &DynamicObject) -> ObjectReference {
    let types = object.types.clone().unwrap_or_default();
    ObjectReference {
        api_version: Some(types.api_version),
        kind: Some(types.kind),
        namespace: object.namespace(),
        name: object.metadata.name.clone(),
        uid: object.uid(),
        ..ObjectReference::default()
    }
}
