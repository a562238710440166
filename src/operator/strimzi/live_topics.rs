//! The verdict on a KafkaTopic from its live topic, by the calls that `tidemark plan` makes.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{NotApplied, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::retention::{PositionState, Reader, counted_readers, released_by_absence};
use tidemark_core::storage::StorageError;
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka::ClusterState;
use tidemark_kafka::manage::ClusterStorage;
use tidemark_kafka::planned::{Applier, TopicPlanner, is_missing};
use tidemark_kafka_client::KafkaClient;
use tidemark_resource::strimzi::kafka_topic::StrimziTopic;

use super::review;
use crate::backend::kafka::manifests::{self, AppliedManifest, EarlierManifest, ManifestVersion};

/// The connection to the Kafka cluster of KafkaTopics, or why there is none.
pub(crate) type ClusterAccess = Result<GuardedCluster, NotApplied>;

pub(crate) struct GuardedCluster {
    pub storage: Arc<ClusterStorage<KafkaClient>>,
    /// The id in the status of its KafkaCluster.
    pub recorded_id: Option<String>,
}

/// Readers and logs of some topics as they are now. A poll could be too old: there is no second check.
pub(crate) struct LiveTopics<'a> {
    storage: &'a ClusterStorage<KafkaClient>,
    state: ClusterState,
    clock: &'a dyn Clock,
}

impl<'a> LiveTopics<'a> {
    /// # Errors
    /// The cluster does not answer, or has another id than the recorded one.
    pub(crate) async fn observe(
        cluster: &'a ClusterAccess,
        topics: impl Iterator<Item = &StrimziTopic>,
        clock: &'a dyn Clock,
    ) -> Result<Self, NotApplied> {
        let GuardedCluster { storage, recorded_id } = cluster.as_ref().map_err(Clone::clone)?;
        let topics = Vec::from_iter(topics);
        let names: BTreeSet<Arc<str>> = topics
            .iter()
            .map(|read| Arc::from(read.topic.topic_name()))
            .collect();
        let state = storage.observe_now(&names).await;
        let mut state = state.map_err(|error| StorageError::from(error).not_applied())?;
        if let Some(known) = recorded_id.as_ref().filter(|known| **known != state.cluster.id) {
            let message = format!("cluster {} answers in the place of {known}", state.cluster.id);
            return Err(NotApplied::new(Reason::IdentityMismatch, message));
        }
        for read in topics {
            storage.add_stored_readers(
                &mut state,
                read.topic.topic_name(),
                &read.desired.readers,
                &read.remembered,
            );
        }
        Ok(Self {
            storage,
            state,
            clock,
        })
    }

    /// Remembers the readers that hold a KafkaTopic or block its deletion.
    pub(crate) async fn remember_blockers(&self, read: &StrimziTopic, verdict: &Verdict) {
        Box::pin(self.storage.remember_blockers(read.topic.topic_name(), verdict)).await;
    }

    /// What to say if a change goes in because a reader that had `blocked` it is gone.
    pub(crate) fn released_by_absence(&self, read: &StrimziTopic, blocked: &Verdict) -> Option<String> {
        let topic = Arc::from(read.topic.topic_name());
        let mut readers = self.state.readers(&topic);
        readers.extend(
            read.desired
                .readers
                .declared
                .iter()
                .map(|one| Reader::declared(&one.name, [PositionState::Assigned])),
        );
        let policy = &read.desired.readers;
        released_by_absence(&topic, blocked, &counted_readers(readers, policy), policy)
    }

    fn planner(&self) -> TopicPlanner<'_, KafkaClient> {
        TopicPlanner {
            client: self.storage.client(),
            state: &self.state,
            now_ms: self.clock.wall_ms(),
            watch: None,
        }
    }

    /// The verdict on what Strimzi does when it applies this spec.
    pub(crate) async fn change(&self, read: &StrimziTopic) -> Result<Verdict, NotApplied> {
        let manifest = AppliedManifest {
            now: version(read),
            earlier: EarlierManifest::Unknown,
            removes_others: true,
            applier: Applier::Other,
            spent: &read.remembered.acceptances.spent,
        };
        let verdict = manifests::declared(&self.planner(), manifest).await;
        let verdict = verdict.map_err(|error| error.not_applied())?;
        Ok(review::unless_harmless(
            verdict,
            is_missing(&self.state, read.topic.topic_name()),
        ))
    }

    /// The verdict on the deletion of its topic.
    pub(crate) async fn deletion(&self, read: &StrimziTopic) -> Result<Verdict, NotApplied> {
        let verdict = manifests::deleted_kafka_topic(&self.planner(), version(read)).await;
        verdict.map_err(|error| error.not_applied())
    }
}

fn version(read: &StrimziTopic) -> ManifestVersion<'_> {
    ManifestVersion {
        topic: &read.topic,
        desired: &read.desired,
    }
}
