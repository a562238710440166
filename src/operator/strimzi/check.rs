//! The verdict on a KafkaTopic from its live topic, by the calls that `tidemark plan` makes.
use std::collections::BTreeSet;
use std::sync::Arc;

use kube::ResourceExt as _;
use kube::api::DynamicObject;
use tidemark_core::contract::{NotApplied, OnLoss, Outcome, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka::ClusterState;
use tidemark_kafka::client::KafkaClient;
use tidemark_kafka::planned::TopicPlanner;

use super::api;
use crate::backend::kafka::manifests::{self, AppliedManifest, EarlierManifest, ManifestVersion};
use crate::backend::storage::StorageError;
use crate::plan::blocked_by_error;
use crate::resource::desired;
use crate::resource::kafka_cluster::KafkaCluster;
use crate::resource::kafka_topic::{self, StrimziTopic};
use crate::source::kafka_clusters::Place;

/// Errors of one KafkaTopic that are named.
const MAX_ERRORS: usize = 5;

/// Reads a KafkaTopic, with `spec.readers` of its cluster under its own readers.
///
/// # Errors
/// Its invalid fields.
pub(super) fn read(object: &DynamicObject, cluster: &KafkaCluster) -> Result<StrimziTopic, String> {
    let namespace = object.namespace().unwrap_or_default();
    let mut read = kafka_topic::read(&api::json(object), &namespace).map_err(|errors| {
        let errors = errors.iter().take(MAX_ERRORS);
        listed(errors.map(|error| format!("{}: {}", error.field, error.message)))
    })?;
    if let Some(defaults) = &cluster.spec.readers {
        read.topic = read.topic.with_reader_defaults(defaults);
        let readers = read.topic.spec.readers.clone().unwrap_or_default();
        let when_none = read.desired.readers.when_none;
        read.desired.readers = desired::readers_policy(&readers).map_err(|violations| {
            let violations = violations.iter().take(MAX_ERRORS);
            listed(violations.map(|violation| format!("KafkaCluster {}: {violation}", cluster.name_any())))
        })?;
        read.desired.readers.when_none = readers.when_none.unwrap_or(when_none);
        // Strimzi applies no clamp, and only a waiver accepts a loss.
        read.desired.readers.on_loss = OnLoss::Refuse;
    }
    Ok(read)
}

/// As [`read`], without the settings: a KafkaTopic with an invalid one can be deleted like any other.
pub(super) fn read_for_deletion(
    object: &DynamicObject,
    cluster: &KafkaCluster,
) -> Result<StrimziTopic, String> {
    let mut object = object.clone();
    if let Some(spec) = object.data.get_mut("spec").and_then(|spec| spec.as_object_mut()) {
        spec.retain(|field, _| field == "topicName");
    }
    read(&object, cluster)
}

fn listed(errors: impl Iterator<Item = String>) -> String {
    errors.collect::<Vec<_>>().join("; ")
}

/// The verdict where no check could be made: blocked.
pub(super) fn unchecked(why: &NotApplied) -> Verdict {
    let message = format!("blocked, because it cannot be checked: {}", why.message);
    Verdict::of(Outcome::Refused, why.reason, message)
}

/// Readers and logs of some topics as they are now. A poll could be too old: there is no second check.
pub(super) struct LiveTopics<'a> {
    client: &'a KafkaClient,
    state: ClusterState,
    clock: &'a dyn Clock,
}

impl<'a> LiveTopics<'a> {
    /// # Errors
    /// The cluster does not answer, or is another one than that of the KafkaCluster.
    pub(super) async fn observe(
        place: &'a Place,
        topics: impl Iterator<Item = &StrimziTopic>,
        clock: &'a dyn Clock,
    ) -> Result<Self, NotApplied> {
        let served = match place {
            Place::Cluster(served) => served,
            Place::Nowhere(blocked) => return Err(blocked.clone()),
            Place::Engine | Place::Unknown => {
                let message = "the operator is still connecting to the cluster";
                return Err(NotApplied::new(Reason::ClusterUnreachable, message));
            }
        };
        let client = served.reconciler.storage().client();
        let names: BTreeSet<Arc<str>> = topics.map(|read| Arc::from(read.topic.topic_name())).collect();
        let state = ClusterState::observe(client, Some(&names)).await;
        let state = state.map_err(|error| blocked_by_error(&StorageError::from(error)))?;
        let known = served
            .resource()
            .status
            .as_ref()
            .and_then(|status| status.cluster_id.clone());
        if let Some(known) = known.filter(|known| *known != state.cluster.id) {
            let message = format!("cluster {} answers in the place of {known}", state.cluster.id);
            return Err(NotApplied::new(Reason::IdentityMismatch, message));
        }
        Ok(Self { client, state, clock })
    }

    fn planner(&self) -> TopicPlanner<'_, KafkaClient> {
        TopicPlanner {
            client: self.client,
            state: &self.state,
            now_ms: self.clock.wall_ms(),
        }
    }

    /// The verdict on what Strimzi does when it applies this spec.
    pub(super) async fn change(&self, read: &StrimziTopic) -> Result<Verdict, NotApplied> {
        let manifest = AppliedManifest {
            now: version(read),
            earlier: EarlierManifest::Unknown,
            removes_others: true,
        };
        let verdict = manifests::declared(&self.planner(), manifest).await;
        verdict.map_err(|error| blocked_by_error(&error))
    }

    /// The verdict on the deletion of its topic.
    pub(super) async fn deletion(&self, read: &StrimziTopic) -> Result<Verdict, NotApplied> {
        let verdict = manifests::deleted_kafka_topic(&self.planner(), version(read)).await;
        verdict.map_err(|error| blocked_by_error(&error))
    }
}

fn version(read: &StrimziTopic) -> ManifestVersion<'_> {
    ManifestVersion {
        topic: &read.topic,
        desired: &read.desired,
    }
}
