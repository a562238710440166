//! What the check of a lowering has to know of each partition of a topic.
use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use tidemark_core::newtypes::Millis;

use super::bounds::{ClusterLog, ReaderCheck, arrivals_bytes};
use super::error::PlanError;
use crate::client::{
    Answers, ClusterClient, ClusterError, ListedOffset, OffsetAt, TopicMetadata, TopicPartition,
};
use crate::observe::state::ClusterState;

/// Over how long the rate of arrivals is taken, ms.
const RATE_OVER_MS: i64 = 600_000;

/// Reads what `check` needs, and no more: sizes where a size limit is in effect, offsets by time where a time
/// limit is. With the logs comes the first error of a broker that was asked for sizes.
///
/// # Errors
/// When a partition has no leader that answers.
pub async fn partition_logs(
    client: &impl ClusterClient,
    state: &ClusterState,
    (topic, metadata): (&Arc<str>, &TopicMetadata),
    check: &ReaderCheck,
) -> Result<(Vec<ClusterLog>, Option<ClusterError>), PlanError> {
    let partitions = metadata.partitions.keys().map(|partition| TopicPartition {
        topic: Arc::clone(topic),
        partition: *partition,
    });
    let partitions: Vec<TopicPartition> = partitions.collect();
    let sized = check.lowering.size_limit_bytes.is_some();
    let since_ms = check.now_ms.saturating_sub(RATE_OVER_MS);
    let (first_kept, recent, local, (sizes, size_error)) = futures::join!(
        offsets(client, &partitions, check.oldest_kept_ms().map(OffsetAt::Time)),
        offsets(client, &partitions, sized.then_some(OffsetAt::Time(since_ms))),
        offsets(
            client,
            &partitions,
            check.lowering.drops_remote.then_some(OffsetAt::EarliestLocal)
        ),
        largest_replicas(client, topic, metadata, sized),
    );
    let logs = partitions.into_iter().map(|partition| {
        let failed = |error| PlanError::Topic(partition.to_string(), error);
        let offsets = state.logs.get(&partition).cloned();
        let offsets = offsets
            .unwrap_or_else(|| Err(crate::observe::state::leader_changed()))
            .map_err(failed)?;
        let found = |answers: &Answers<TopicPartition, Option<ListedOffset>>| {
            let listed = answers
                .get(&partition)
                .cloned()
                .unwrap_or(Ok(None))
                .map_err(failed)?;
            Ok::<_, PlanError>(listed.map(|listed| listed.offset))
        };
        let bytes = sizes.get(&partition.partition).copied();
        let records = offsets.high_watermark.saturating_sub(offsets.log_start).max(1);
        let arrived = found(&recent)?.map_or(0, |recent| offsets.high_watermark.saturating_sub(recent));
        // Records lately, at the size that records have on average.
        let arrived_bytes =
            i128::from(bytes.unwrap_or(0)) * i128::from(arrived.clamp(0, records)) / i128::from(records);
        let arrived_bytes = i64::try_from(arrived_bytes).unwrap_or(i64::MAX);
        let bytes_per_second =
            arrived_bytes.saturating_add(RATE_OVER_MS / 1_000 - 1) / (RATE_OVER_MS / 1_000);
        Ok(ClusterLog {
            partition: partition.partition,
            log_start: offsets.log_start,
            high_watermark: offsets.high_watermark,
            largest_replica_bytes: bytes,
            arrivals_bytes: arrivals_bytes(bytes_per_second, Millis(check.headroom_ms)),
            first_kept: found(&first_kept)?,
            local_start: found(&local)?.unwrap_or(offsets.high_watermark),
        })
    });
    Ok((logs.collect::<Result<_, PlanError>>()?, size_error))
}

async fn offsets(
    client: &impl ClusterClient,
    partitions: &[TopicPartition],
    at: Option<OffsetAt>,
) -> Answers<TopicPartition, Option<ListedOffset>> {
    let Some(at) = at else { return Answers::new() };
    let asked = partitions
        .iter()
        .map(|partition| (partition.clone(), at))
        .collect();
    client.list_offsets(&asked).await
}

/// Bytes of the largest replica by partition; none for a partition of which a replica is unknown.
async fn largest_replicas(
    client: &impl ClusterClient,
    topic: &Arc<str>,
    metadata: &TopicMetadata,
    sized: bool,
) -> (BTreeMap<i32, i64>, Option<ClusterError>) {
    if !sized {
        return (BTreeMap::new(), None);
    }
    let mut by_broker: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for (partition, replicas) in &metadata.partitions {
        for broker in &replicas.replicas {
            by_broker.entry(*broker).or_default().push(*partition);
        }
    }
    let answers = join_all(by_broker.into_iter().map(async |(broker, partitions)| {
        let asked = BTreeMap::from([(Arc::clone(topic), partitions)]);
        client.log_directories(broker, Some(&asked)).await
    }));
    let mut replicas: BTreeMap<i32, Vec<i64>> = BTreeMap::new();
    let answers = answers.await;
    let error = answers.iter().find_map(|answer| match answer {
        Ok(directories) => directories
            .values()
            .find_map(|directory| directory.as_ref().err()),
        Err(error) => Some(error),
    });
    let error = error.cloned();
    let directories = answers
        .into_iter()
        .flatten()
        .flat_map(BTreeMap::into_values)
        .flatten();
    for replica in directories.flatten().filter(|replica| !replica.future) {
        replicas
            .entry(replica.partition.partition)
            .or_default()
            .push(replica.bytes);
    }
    let complete = replicas.into_iter().filter(|(partition, sizes)| {
        let wanted = metadata
            .partitions
            .get(partition)
            .map(|found| found.replicas.len());
        wanted == Some(sizes.len())
    });
    let largest = complete.filter_map(|(partition, sizes)| Some((partition, sizes.into_iter().max()?)));
    (largest.collect(), error)
}
