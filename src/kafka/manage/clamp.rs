//! Applies a blocked lowering in steps (`onLoss: Clamp`), and ends that.
use std::sync::Arc;

use tidemark_core::contract::{Disposition, EventKind, Verdict};
use tidemark_core::keys::effects::LIMIT_KEYS;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_core::units::about_duration_ms;
use tidemark_core::write_intent::WriteIntent;
use tokio::time::Instant;

use super::changes::{Attempt, Changes};
use super::cluster::Cluster;
use super::decide::{ClampFacts, FormerLimits, decide_clamp};
use super::describe;
use crate::ClusterState;
use crate::check::clamp::clamp_floor;
use crate::check::plan::mark_clamped;
use crate::topic::change::{ClampedLimits, intent};
use crate::topic::record::TopicRecord;

/// Applies a blocked lowering as far as readers allow. Limits are lowered as readers advance, and raised
/// for one that does not: what is unread is always kept for the headroom and for the reserve.
pub(super) async fn clamp(
    changes: Changes<'_>,
    topic: &Arc<str>,
    record: &mut TopicRecord,
    change: &WriteIntent,
    blocked: Verdict,
) -> Result<Verdict, StorageError> {
    let cluster = changes.cluster;
    let now_ms = cluster.now_ms();
    let state = cluster.observer.state_with(topic).await?;
    let earlier = record.change.clamp.clone();
    let before = earlier.as_ref().map_or(&change.before, |clamped| &clamped.before);
    let former = former_limits(cluster, topic, before).await?;
    let last_step_ms = earlier.as_ref().map(|clamped| clamped.at_ms);
    let (client, reserve_ms) = (cluster.client(), former.reserve_ms());
    let floor = clamp_floor(client, &state, topic, &record.policy.readers, reserve_ms, now_ms);
    let floor = Box::pin(floor).await?;
    let steps = decide_clamp(ClampFacts {
        change,
        blocked: &blocked,
        former: &former,
        last_step_ms,
        least_ms: floor.least_ms,
        now_ms,
    });
    let limits = |at_ms| ClampedLimits {
        at_ms,
        before: former.stored.clone(),
    };
    // Stored with the intent of a step: after a crash the limits on the cluster are not those from before.
    record.change.clamp = Some(limits(last_step_ms.unwrap_or(0)));
    let accepted = first_accepted(changes, topic, record, (change, &steps), &state).await?;
    record.change.clamp = earlier;
    match accepted {
        None if !steps.is_empty() => return Ok(blocked),
        Some(step) if *step != change.before => {
            let is_ours = |key: &&String| {
                LIMIT_KEYS.contains(&key.as_str()) && step.get(*key) != former.stored.get(*key)
            };
            record.owned_keys.extend(step.keys().filter(is_ours).cloned());
            record.change.clamp = Some(limits(now_ms));
        }
        _ => {}
    }
    let mut clamped = blocked;
    mark_clamped(&mut clamped, Disposition::Clamped);
    clamped.add_sentence(&format!(
        "Without Tidemark, the clamp keeps unread records for {}, but no longer than the former limit would",
        about_duration_ms(floor.holds_ms)
    ));
    Ok(clamped)
}

/// Raises the limits to those from before a clamp. One that no longer follows its readers would delete
/// what they have not read as soon as that has aged.
pub(super) async fn unclamp(
    cluster: &Cluster,
    topic: &Arc<str>,
    record: &mut TopicRecord,
) -> Result<(), StorageError> {
    let (Some(clamped), true) = (&record.change.clamp, cluster.mode.manages()) else {
        return Ok(());
    };
    let changing = cluster.changing(topic);
    let read_at = Instant::now();
    let before = cluster.newest_overrides(topic).await?;
    let former = former_limits(cluster, topic, &clamped.before).await?;
    let after = former.restored(&before);
    let change = intent(before, after);
    if let Some((permit, raised)) = changing.permit_raises(&change, read_at).await? {
        cluster.alter(permit).await?;
        cluster.expect_overrides(topic, &raised.after);
        let message = format!(
            "{topic}: {} applied: the limits set by a clamp or a probation no longer apply",
            describe(&raised.before, &raised.after)
        );
        cluster.emit(EventKind::TopicChanged, topic, record, message);
    }
    record.change.clamp = None;
    Ok(cluster.topics().store(topic, record).await?)
}

async fn former_limits(
    cluster: &Cluster,
    topic: &Arc<str>,
    before: &Overrides,
) -> Result<FormerLimits, StorageError> {
    let inherited_ms = cluster.changing(topic).inherited_retention_ms().await?;
    Ok(FormerLimits::new(before, inherited_ms))
}

/// Applies the first of these overrides by which no reader loses a record.
async fn first_accepted<'a>(
    changes: Changes<'_>,
    topic: &Arc<str>,
    record: &mut TopicRecord,
    (change, steps): (&WriteIntent, &'a [Overrides]),
    state: &Arc<ClusterState>,
) -> Result<Option<&'a Overrides>, StorageError> {
    let cluster = changes.cluster;
    let changing = cluster.changing(topic);
    for after in steps {
        let step = WriteIntent {
            after: after.clone(),
            ..change.clone()
        };
        if step.after == step.before {
            return Ok(Some(after));
        }
        if let Some(permit) = changing.permit_raise(&step, Instant::now()).await? {
            changes.send_raise(record, &step, permit).await?;
            return Ok(Some(after));
        }
        if let Attempt::Applied(_) = changes.lower(topic, record, &step, Some(state)).await? {
            return Ok(Some(after));
        }
    }
    Ok(None)
}
