//! A topic of a cluster as the resource's status shows it.
use std::sync::Arc;

use tidemark_core::contract::{
    EffectiveConfig, EffectiveValue, Health, InForce, ObservedPartition, ObservedTopic, ReadersPolicy,
    ReadersSummary, SlowestReader, ValueSource, Volume,
};
use tidemark_core::names::format_id;
use tidemark_core::reason::Reason;
use tidemark_core::retention::counted_readers;
use tidemark_core::settings::Overrides;
use tidemark_kafka_client::{ClusterClient, ClusterError, Setting, TopicMetadata, TopicPartition};

use crate::observe::memory::PollCache;
use crate::observe::positions;
use crate::observe::settings::{describe_topic, overrides, source};
use crate::observe::sizes::{PartitionSizes, Replicas};
use crate::observe::state::ClusterState;
use crate::planned;
use crate::survey::add_next_records;
use crate::topic::record::TopicRecord;

/// Whether an observation has the sizes of the partitions, which cost a `DescribeLogDirs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sizes {
    Read,
    /// Each is given as 0.
    Omitted,
}

/// The topic with the settings in effect, read now, and readers as of `state`.
///
/// # Errors
/// When no broker answers.
pub async fn observed(
    client: &impl ClusterClient,
    state: &ClusterState,
    topic: &Arc<str>,
    metadata: &TopicMetadata,
    record: &TopicRecord,
    sizes: Sizes,
) -> Result<ObservedTopic, ClusterError> {
    let leader = metadata
        .partitions
        .values()
        .find_map(|partition| partition.leader.as_ref().ok());
    // Every broker knows the settings of a topic, also of one whose replicas are all down.
    let any_broker = state.cluster.brokers.first().map(|broker| &broker.id);
    let broker = Vec::from_iter(leader.or(any_broker).copied());
    let only = [(topic, metadata)];
    let read_sizes = async {
        match sizes {
            Sizes::Read => PartitionSizes::read(client, &only, Replicas::Leaders).await,
            Sizes::Omitted => PartitionSizes::default(),
        }
    };
    let (settings, sizes) = futures::join!(describe_topic(client, &broker, topic, &[]), read_sizes);
    let settings = settings?;
    let partitions = metadata.partitions.iter().map(|(partition, replicas)| {
        let key = TopicPartition::new(topic, *partition);
        let bounds = state.log(&key);
        let (log_start, high_watermark) = bounds.map_or((0, 0), |log| (log.log_start, log.high_watermark));
        let unknown = state.logs.get(&key).and_then(|offsets| offsets.as_ref().err());
        ObservedPartition {
            partition: *partition,
            log_start,
            high_watermark,
            log_end: high_watermark,
            size_bytes: sizes.largest(&key).unwrap_or(0),
            oldest_segment_ms: -1,
            warnings: Vec::from_iter(unknown.map(|error| format!("its offsets are unknown: {error}"))),
            unhealthy: replicas.leader.is_err().then(|| Health {
                reason: Reason::ReplicaOffline,
                message: format!(
                    "it has no leader; its replicas are on the brokers {:?}",
                    replicas.replicas
                ),
            }),
            ..ObservedPartition::default()
        }
    });
    Ok(ObservedTopic {
        unpublished: None,
        name: topic.to_string(),
        id: format_id(metadata.id),
        owner: record.owner().cloned(),
        retained_for: record.former_owner().cloned(),
        readers_policy: record.policy.readers.clone(),
        acceptances: record.remembered.acceptances.clone(),
        access: Vec::new(),
        access_enforced: false,
        accepts_unenforced_access: false,
        deletion_policy: record.policy.deletion_policy,
        deletion_delay_ms: record.policy.deletion_delay_ms,
        deletion_due_ms: record.deletion_due_ms(),
        paused: record.paused,
        in_force: InForce {
            config: in_effect(&settings, record),
            partition_config: Vec::new(),
        },
        unmanaged: unmanaged(&settings, record),
        pending: record.change.pending().cloned(),
        // A poll ends it when its time is over.
        probation: record
            .remembered
            .probation
            .as_ref()
            .and_then(|probation| probation.observed(i64::MIN)),
        partitions: partitions.collect(),
        replicas: planned::replicas(metadata),
        readers: surveyed_readers(client, state, topic, &record.policy.readers),
        health: Health::healthy(),
        exposed_listeners: Vec::new(),
        volume: Volume::default(),
        last_applied_ms: record.last_applied_ms.unwrap_or(-1),
        next_pass_ms: 0,
        trim: None,
        max_age: None,
    })
}

/// Values in effect. An override that the resource did not make counts as the cluster's own, so that it is
/// left alone.
fn in_effect(settings: &[Setting], record: &TopicRecord) -> EffectiveConfig {
    let values = settings.iter().filter_map(|setting| {
        let source = match source(setting) {
            ValueSource::Topic if !record.owned_keys.contains(&setting.name) => ValueSource::EngineDefault,
            source => source,
        };
        let value = setting.value.clone()?;
        Some((setting.name.clone(), EffectiveValue { value, source }))
    });
    values.collect()
}

/// Overrides that the resource did not make.
fn unmanaged(settings: &[Setting], record: &TopicRecord) -> Overrides {
    let mut overrides = overrides(settings);
    overrides.retain(|key, _| !record.owned_keys.contains(key));
    overrides
}

/// The readers of a topic, with what the last survey has found of the records that they read next.
pub(crate) fn surveyed_readers(
    client: &impl ClusterClient,
    state: &ClusterState,
    topic: &Arc<str>,
    policy: &ReadersPolicy,
) -> ReadersSummary {
    if state.metadata(topic).is_none() {
        return ReadersSummary::default();
    }
    let counted = counted_readers(state.readers(topic), policy);
    let logs = state.logs_of(topic);
    let mut surveyed = positions::topic(state, topic, policy);
    if let Some(memory) = PollCache::of(client) {
        let known = Arc::clone(&memory.next_records.lock());
        // Only the order of the ages matters.
        add_next_records(&mut surveyed, &known, i64::MAX);
    }
    ReadersSummary {
        least_headroom_ms: None,
        unknown: logs.iter().find_map(|&(partition, log)| {
            counted
                .iter()
                .find_map(|reader| reader.unknown_on(partition, log.high_watermark))
        }),
        checked: u32::try_from(counted.len()).unwrap_or(u32::MAX),
        slowest: surveyed.slowest().map(|reader| SlowestReader {
            kind: reader.kind,
            name: reader.name.clone(),
            lag: reader.backlog().lag,
        }),
    }
}
