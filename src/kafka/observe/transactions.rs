//! Whether the logs of a cluster can hold transaction markers. Where they cannot, every deleted offset was a record.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tidemark_kafka_client::{ClusterClient, ClusterError, OFFSETS_TOPIC};

use super::memory::PollCache;
use super::state::{ClusterState, is_unknown};

/// Brokers create it for the first transactional producer.
const TRANSACTIONS_TOPIC: &str = "__transaction_state";
/// Redpanda begins the id of a cluster with this, and lists no topic for its transactions.
const REDPANDA_PREFIX: &str = "redpanda.";

/// Whether the cluster may have had a transaction. The answer holds for the logs that were read before it.
///
/// # Errors
/// When no broker answers, or one no longer lists `__consumer_offsets`.
pub(crate) async fn may_have_transactions(
    client: &impl ClusterClient,
    state: &ClusterState,
) -> Result<bool, ClusterError> {
    let known = PollCache::of(client).map(|memory| &memory.may_have_transactions);
    if state.cluster.id.starts_with(REDPANDA_PREFIX)
        || known.is_some_and(|known| known.load(Ordering::Relaxed))
    {
        return Ok(true);
    }
    let names = BTreeSet::from([OFFSETS_TOPIC, TRANSACTIONS_TOPIC].map(Arc::from));
    let found = client.metadata(Some(&names)).await?;
    if found.get(TRANSACTIONS_TOPIC).is_some_and(is_unknown) {
        // Otherwise a broker that starts would pass for one that hides topics, and lost records for markers.
        if state.groups.has_offsets_topic && found.get(OFFSETS_TOPIC).is_some_and(is_unknown) {
            return Err(ClusterError::unsettled(format!(
                "the brokers no longer list {OFFSETS_TOPIC}, as while they start"
            )));
        }
        // Brokers that hide one internal topic may hide the other.
        return Ok(!found.get(OFFSETS_TOPIC).is_some_and(Result::is_ok));
    }
    // A denial is final too, because brokers log each one.
    known.inspect(|known| known.store(true, Ordering::Relaxed));
    Ok(true)
}
