//! Connects to a Kafka cluster for raises alone, while no status may be written.
use std::sync::Arc;

use tidemark_core::contract::NotApplied;
use tidemark_core::reason::Reason;
use tidemark_kafka::TopicRecords;
use tidemark_kafka::manage::{ClusterStorage, Declarations};
use tidemark_kafka_client::KafkaClient;
use tidemark_resource::conditions::READY;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::topic::Topic;
use tidemark_resource::{key, owner};

use super::connection::connector;
use super::worker::manages;
use super::{Shared, discovery, stored};
use crate::backend::kafka::KafkaStorage;
use crate::strimzi::guards::Guards;

/// Returns whether `cluster` is managed, and the statuses show that `topic` owns its topic there.
pub(crate) fn is_managed_on(topic: &Topic, cluster: &KafkaCluster) -> bool {
    let status = cluster.status.as_ref();
    manages(cluster)
        && topic.cluster() == Some(key(cluster))
        && cluster.check_allowed(topic).is_ok()
        && topic
            .condition(READY)
            .is_some_and(|ready| ready.reason != Reason::Conflict)
        && status.is_some_and(|status| {
            let recorded = stored::restore_record(status, topic.topic_name());
            recorded
                .former_owner()
                .is_some_and(|former| former.has_name_of(&owner(topic)))
        })
}

/// Returns a storage in which these `topics` own their topics. It stores nothing, and nothing polls it.
///
/// # Errors
/// The connection settings or the Secrets cannot be used.
pub(crate) async fn connect(
    shared: &Shared,
    guards: &Guards,
    cluster: &KafkaCluster,
    topics: &[&Topic],
) -> Result<KafkaStorage, NotApplied> {
    let kafka = discovery::read_kafka(shared, guards, cluster).await;
    let found = discovery::resolve(shared, cluster, kafka.as_ref()).await?;
    let client = KafkaClient::new(connector(&found.cluster.spec, &found.secrets)?);
    let records = TopicRecords::in_memory(found.cluster.recorded_id());
    for topic in topics {
        records.restore(topic.topic_name(), stored::for_raises(topic, owner(*topic)));
    }
    let storage = ClusterStorage::new(client, records, Arc::clone(&shared.clock));
    storage.declare(Declarations {
        assumes_apache_kafka: cluster.spec.assume_apache_kafka == Some(true),
        ..Declarations::default()
    });
    Ok(storage.with_leadership(shared.leadership.clone()))
}
