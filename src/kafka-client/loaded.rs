//! Whether the coordinators of groups have loaded them.
//!
//! A broker that was just elected coordinator lists no groups, and reports no error either, until it has
//! begun to load them (observed on 4.4.0). After that it answers at its own high
//! watermark, which lies before the last commits until its followers have fetched. A stable `OffsetFetch` for a
//! group that does not exist is a barrier for both: it fails until reads are current, and they stay so for the
//! rest of the leader epoch.
//!
//! Such a request goes to the broker where Java's hash places the group. Redpanda has another hash, so after a
//! refusal `FindCoordinator` names the broker. The requests may then miss a partition, but Redpanda's `ListGroups`
//! fails by itself while one is loading (`group_manager::list_groups`).
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::failpoints::defences::Defence;
use tidemark_protocol::error_code::ErrorCode;

use super::commits::Consistency;
use super::routing::{Routing, answer_each, metadata_request};
use super::{Answers, ClusterError, ClusterErrorKind, Commits, NeededAcl, commits};

/// The topic whose partitions divide the groups among the brokers.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// Leader and epoch by partition of `__consumer_offsets`.
pub type Coordinators = BTreeMap<i32, (i32, i32)>;

/// Names that are tried for each partition on average, at most.
const MAX_TRIES: usize = 1_000;

/// The coordinators that have loaded their groups. A new one has another epoch, and so has one that was
/// started again.
#[derive(Debug, Default)]
pub struct Loaded(Mutex<Coordinators>);

impl Loaded {
    /// Whether all of these have.
    pub fn are(&self, coordinators: &Coordinators) -> bool {
        *self.0.lock() == *coordinators
    }

    /// Passes the barrier. `read_stable` makes a stable `OffsetFetch` for some groups, each
    /// given with its partition of `__consumer_offsets`.
    ///
    /// # Errors
    /// When a coordinator does not show that its reads are current.
    pub async fn pass<T, F: Future<Output = Answers<Arc<str>, T>>>(
        &self,
        coordinators: &Coordinators,
        read_stable: impl FnOnce(BTreeMap<Arc<str>, i32>) -> F,
    ) -> Result<(), ClusterError> {
        let missing = probes(coordinators)?;
        if !Defence::Barrier.is_removed() {
            for (group, answer) in read_stable(missing.clone()).await {
                let partition = missing.get(&group).copied().unwrap_or_default();
                answer.map_err(|error| stalled(error, coordinators, partition, &group))?;
            }
        }
        self.0.lock().clone_from(coordinators);
        Ok(())
    }
}

/// Reads the commits of these `groups`, each given with its partition, once their coordinators are current.
pub(super) async fn read_stable(
    routing: &Routing,
    coordinators: &Coordinators,
    groups: BTreeMap<Arc<str>, i32>,
) -> Answers<Arc<str>, Commits> {
    let route = async |names: Vec<Arc<str>>, is_retry: bool| {
        let found = if is_retry {
            coordinators_under(routing, coordinators, &names).await
        } else {
            Ok(Answers::new())
        };
        let leader = |group: &Arc<str>| coordinators.get(groups.get(group)?).map(|(leader, _)| *leader);
        let unknown = || ErrorCode::CoordinatorNotAvailable.into();
        answer_each(names, found, |group| leader(group).ok_or_else(unknown))
    };
    let ask = |broker, names| commits::commits_at(routing, broker, names, Consistency::Stable);
    routing
        .by_broker(groups.keys().cloned().collect(), route, ask)
        .await
}

/// The coordinator of each group, from a broker that knows of these `coordinators`. One that lags behind would
/// name the former coordinator, whose response proves nothing about the new one.
async fn coordinators_under(
    routing: &Routing,
    coordinators: &Coordinators,
    groups: &[Arc<str>],
) -> Result<Answers<Arc<str>, i32>, ClusterError> {
    let broker = routing.connected(routing.deadline()).await?;
    let request = metadata_request(Some(&[Arc::from(OFFSETS_TOPIC)].into()));
    let topics = routing.send(&broker, &request).await?.topics;
    let partitions = topics.iter().flat_map(|topic| &topic.partitions);
    let known: Coordinators = partitions
        .map(|one| (one.partition_index, (one.leader_id.0, one.leader_epoch)))
        .collect();
    if known != *coordinators {
        return Err(ErrorCode::NotCoordinator.into());
    }
    routing.find_coordinators(&broker, groups).await
}

/// The error of the probe `group`, with its partition and the cure. A new coordinator of an idle partition can miss that
/// its followers have caught up, and then fails every stable read until its next commit. The printed one is on a topic
/// that Tidemark does not guard, so the group never counts as a reader.
fn stalled(error: ClusterError, coordinators: &Coordinators, partition: i32, group: &str) -> ClusterError {
    match (error.kind(), coordinators.get(&partition)) {
        (ClusterErrorKind::Kafka { code, .. }, Some((broker, _))) if error.is_transient() => {
            let message = format!(
                "broker {broker} has not shown that it has the last commit in partition {partition} of {OFFSETS_TOPIC}; \
                 if that lasts, one commit there cures it: `kafka-consumer-groups.sh --bootstrap-server HOST:PORT \
                 --group {group} --topic {OFFSETS_TOPIC}:{partition} --reset-offsets --to-latest --execute`"
            );
            ClusterError::kafka(*code, Some(message))
        }
        _ => error.needing(NeededAcl::Groups("Describe")),
    }
}

/// Every partition, by the name of a group that would be in it.
fn probes(coordinators: &Coordinators) -> Result<BTreeMap<Arc<str>, i32>, ClusterError> {
    let (mut missing, mut names) = (coordinators.clone(), BTreeMap::new());
    let tries = 0..coordinators.len().saturating_mul(MAX_TRIES);
    for name in tries.map(|number| format!("tidemark-{number}")) {
        if missing.is_empty() {
            break;
        }
        let partition = partition_of(&name, coordinators.len());
        if missing.remove(&partition).is_some() {
            names.insert(Arc::from(name), partition);
        }
    }
    match missing.is_empty() {
        true => Ok(names),
        false => Err(ErrorCode::CoordinatorNotAvailable.into()),
    }
}

/// The partition that a group's state is in: Java's hash of its name, without a sign
/// (`GroupCoordinatorService.partitionFor`).
fn partition_of(group: &str, partitions: usize) -> i32 {
    let units = group.encode_utf16();
    let hash = units.fold(0_i32, |hash, unit| {
        hash.wrapping_mul(31).wrapping_add(i32::from(unit))
    });
    let hash = hash.checked_abs().unwrap_or(0);
    let partitions = i32::try_from(partitions).unwrap_or(i32::MAX).max(1);
    hash.rem_euclid(partitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_in_the_partitions_where_kafka_has_them() {
        // "polygenelubricants".hashCode() is the least integer, which Kafka takes for 0.
        let of = |group| partition_of(group, 50);
        assert_eq!((of("a"), of("billing"), of("polygenelubricants")), (47, 9, 0));
    }

    #[test]
    fn each_coordinator_is_asked_once_an_epoch() {
        let mut coordinators: Coordinators = (0..50).map(|partition| (partition, (1, 0))).collect();
        let loaded = Loaded(Mutex::new(coordinators.clone()));
        assert!(loaded.are(&coordinators));
        coordinators.insert(7, (1, 1));
        assert!(!loaded.are(&coordinators));
        assert_eq!(probes(&coordinators).unwrap().len(), 50);
    }
}
