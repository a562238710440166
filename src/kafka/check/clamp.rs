//! How far a lowering can go without a reader losing a record (`onLoss: Clamp`).
use std::collections::BTreeMap;
use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _};
use tidemark_core::contract::ReadersPolicy;
use tidemark_core::retention::{Activity, counted_readers};
use tidemark_kafka_client::{ClusterClient, TopicPartition};

use super::bounds::ReaderCheck;
use super::lowering::Lowering;
use super::settings::SettingsChange;
use super::unread::{NextBatch, RemoteLogReader};
use crate::error::PlanError;
use crate::observe::state::{ClusterState, answer};

/// Partitions that are checked in one batch.
const AT_ONCE: usize = 8;

/// The least `retention.ms` of a clamp, and the time for which that value leaves every reader its next record.
pub(crate) struct ClampFloor {
    pub least_ms: i64,
    pub holds_ms: i64,
}

/// The least `retention.ms` under which the time rule leaves every reader its next record, up to a minute,
/// ms: the age of that record and the safety margin of its reader, which is at least `reserve_ms`.
///
/// The slowest reader settles a partition for all with its margin: what it has not read, a quicker one has before it
/// or still ahead.
///
/// # Errors
/// When a broker that has to be asked does not answer.
pub(crate) async fn clamp_floor(
    client: &impl ClusterClient,
    state: &ClusterState,
    topic: &Arc<str>,
    policy: &ReadersPolicy,
    reserve_ms: i64,
    now_ms: i64,
) -> Result<ClampFloor, PlanError> {
    let failed = |error| PlanError::Topic(topic.to_string(), error);
    let metadata = answer(&state.topics, topic).map_err(failed)?;
    let settings = SettingsChange::read(client, topic, &metadata.brokers(), &[]).await?;
    let holds_ms = policy.headroom_ms.unwrap_or(settings.headroom_ms).max(reserve_ms);
    let readers = counted_readers(state.before_skips(state.readers(topic), topic, policy), policy);
    let numbers: Vec<i32> = metadata.partitions.keys().copied().collect();
    let may_stop = policy.stopped_margin_ms(holds_ms).map_or(&[][..], |_| &readers);
    let (readers, activities, failed) = (&readers, &state.activities(topic), &failed);
    let partitions = futures::stream::iter(numbers).map(|partition| async move {
        let key = TopicPartition::new(topic, partition);
        let log = answer(&state.logs, &key).map_err(failed)?;
        let positions = readers
            .iter()
            .filter_map(|reader| reader.counted_position(partition, log.high_watermark));
        let Some(slowest) = positions
            .map(|position| position.next_offset(log.log_start))
            .min()
        else {
            return Ok::<i64, PlanError>(0);
        };
        let idle = activities.idle_on(may_stop, partition, log.log_start..log.high_watermark);
        // The reader with the longer margin comes later, and so replaces another at the same position.
        let mut slowest = BTreeMap::from([(slowest, Activity::Running)]);
        for activity in [Activity::Unseen, Activity::Stopped] {
            slowest.extend(
                idle.iter()
                    .find(|one| one.activity == activity)
                    .map(|one| (one.next, activity)),
            );
        }
        let (reader, mut least_ms) = (RemoteLogReader::new(client, &key, log.high_watermark), 0);
        for (position, activity) in slowest {
            let needed_ms = match reader.next_batch(position, drop).await.map_err(failed)? {
                NextBatch::Data { max_timestamp, .. } => {
                    let check = ReaderCheck {
                        lowering: Lowering::DELETION,
                        now_ms,
                        headroom_ms: activity
                            .margin_ms(policy, holds_ms, || Some(now_ms.saturating_sub(max_timestamp))),
                    };
                    check.least_retention_ms(max_timestamp)
                }
                NextBatch::Nothing => 0,
                NextBatch::Unknown => i64::MAX,
            };
            least_ms = needed_ms.max(least_ms);
        }
        Ok(least_ms)
    });
    let least_ms = partitions
        .buffered(AT_ONCE)
        .try_fold(0, async |least: i64, needed| Ok(least.max(needed)))
        .await?;
    Ok(ClampFloor { least_ms, holds_ms })
}
