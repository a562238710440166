//! Whether the coordinators of groups have loaded them.
//!
//! A broker that was just elected coordinator lists no groups, and reports no error either, until it has
//! begun to load them (observed on 4.4.0). Its response for a single group shows the difference.
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_protocol::error_code::ErrorCode;

use super::ClusterError;

/// Leader and epoch by partition of `__consumer_offsets`.
pub type Coordinators = BTreeMap<i32, (i32, i32)>;

/// Names that are tried for each partition on average, at most.
const MOST_TRIES: usize = 1_000;

/// The coordinators that have loaded their groups. A new one has another epoch, and so has one that was
/// started again.
#[derive(Debug, Default)]
pub(super) struct Loaded(Mutex<Coordinators>);

impl Loaded {
    /// Whether all of these have.
    pub fn are(&self, coordinators: &Coordinators) -> bool {
        *self.0.lock() == *coordinators
    }

    /// All of these have.
    pub fn remember(&self, coordinators: &Coordinators) {
        self.0.lock().clone_from(coordinators);
    }
}

/// The partitions of which their leader has `listed` no group, each by the name of a group that would be in
/// it.
pub(super) fn probes<'a>(
    coordinators: &Coordinators,
    listed: impl IntoIterator<Item = (i32, &'a str)>,
) -> Result<BTreeMap<Arc<str>, i32>, ClusterError> {
    let mut missing = coordinators.clone();
    for (broker, group) in listed {
        let partition = partition_of(group, coordinators.len());
        if missing
            .get(&partition)
            .is_some_and(|(leader, _)| *leader == broker)
        {
            missing.remove(&partition);
        }
    }
    let mut names = BTreeMap::new();
    let tries = 0..coordinators.len().saturating_mul(MOST_TRIES);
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
        let loaded = Loaded::default();
        loaded.remember(&coordinators);
        assert!(loaded.are(&coordinators));
        coordinators.insert(7, (1, 1));
        assert!(!loaded.are(&coordinators));
        let asked = |listed_by| probes(&coordinators, [(listed_by, "billing")]).unwrap().len();
        assert_eq!(
            (asked(1), asked(2)),
            (49, 50),
            "only the list of the leader counts"
        );
    }
}
