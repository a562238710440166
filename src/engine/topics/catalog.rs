//! The topics that are served, as one snapshot that stays as it is for as long as it is held.
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use parking_lot::{Mutex, RwLock, RwLockUpgradableReadGuard};
use tidemark_broker::broker::ServedTopic;
use tidemark_broker::groups::ports::LogEnds;
use tidemark_core::capacity::VolumeDemand;
use tidemark_core::contract::{Owner, ReaderKind};
use tidemark_core::names;
use tidemark_core::retention::Reading;
use tidemark_log::partition::PartitionLog;
use tidemark_protocol::creator::Creator;
use uuid::Uuid;

use crate::refusal::Refusal;
use crate::topics::demand::{DemandSpan, TotalDemand};
use crate::topics::partitions::OpenedLog;
use crate::topics::record::TopicRecord;

/// One topic as the engine holds it; replaced as a whole when anything of it changes.
#[derive(Debug)]
pub struct TopicState {
    pub record: TopicRecord,
    /// What the protocol sees of it.
    pub topic: Arc<ServedTopic>,
    /// Its partitions, by number.
    pub partitions: Vec<OpenedLog>,
}

impl TopicState {
    /// The partitions that are served, with their numbers.
    pub fn logs(&self) -> impl Iterator<Item = (i32, &Arc<PartitionLog>)> {
        (0..)
            .zip(&self.partitions)
            .filter_map(|(partition, state)| Some((partition, state.as_ref().ok()?)))
    }

    pub fn partition(&self, partition: i32) -> Option<&OpenedLog> {
        usize::try_from(partition)
            .ok()
            .and_then(|index| self.partitions.get(index))
    }

    /// The log of a partition, if it is served.
    pub fn log(&self, partition: i32) -> Option<&Arc<PartitionLog>> {
        self.partition(partition)?.as_ref().ok()
    }

    /// The log of a partition, for a request that needs it.
    ///
    /// # Errors
    /// There is no such partition, or it is offline.
    pub(crate) fn online(&self, partition: i32) -> Result<&Arc<PartitionLog>, Refusal> {
        let name = &self.record.name;
        let state = self
            .partition(partition)
            .ok_or_else(|| Refusal::UnknownPartition {
                name: name.clone(),
                partition,
                count: self.record.partitions,
            })?;
        state.as_ref().map_err(|offline| Refusal::Storage {
            reason: offline.reason,
            message: format!(
                "partition {partition} of topic {name} is offline: {}",
                offline.log.reason
            ),
        })
    }
}

/// All topics at one moment, with indexes, so that a request about one topic visits no other.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    by_name: BTreeMap<Arc<str>, Arc<TopicState>>,
    by_id: HashMap<Uuid, Arc<TopicState>>,
    by_metric_name: NameIndex,
    by_owner: NameIndex,
    partitions: usize,
    demand: TotalDemand,
    /// Partitions of topics without an owner.
    undeclared: usize,
    undeclared_by_creator: HashMap<Option<Creator>, usize>,
}

impl Snapshot {
    pub fn by_name(&self, name: &str) -> Option<&Arc<TopicState>> {
        self.by_name.get(name)
    }

    pub fn by_id(&self, id: Uuid) -> Option<&Arc<TopicState>> {
        self.by_id.get(&id)
    }

    /// Every topic, by name.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<TopicState>> {
        self.by_name.values()
    }

    /// The number of partitions of all topics.
    pub fn partitions(&self) -> usize {
        self.partitions
    }

    /// The name of a topic that [collides](names::collide) with `name`.
    pub(crate) fn colliding(&self, name: &str) -> Option<&str> {
        let mut alike = self.by_metric_name.get(&metric_name(name));
        alike.find(|other| names::collide(name, other))
    }

    /// The topics of resources with the namespace and name of `owner`.
    pub fn owned_by(&self, owner: &Owner) -> impl Iterator<Item = &Arc<TopicState>> {
        self.by_owner
            .get(&owner_key(owner))
            .filter_map(|name| self.by_name(name))
    }

    /// The partitions of topics without an owner: all, and those that `creator` made.
    pub(crate) fn undeclared_partitions(&self, creator: Option<&Creator>) -> (usize, usize) {
        let created = self.undeclared_by_creator.get(&creator.cloned());
        (self.undeclared, created.copied().unwrap_or(0))
    }

    /// Returns the topic that had its name.
    fn insert(&mut self, topic: Arc<TopicState>) -> Option<Arc<TopicState>> {
        let (name, count) = (&topic.topic.name, topic.partitions.len());
        let replaced = self.remove(name);
        self.partitions += count;
        self.demand.add(&topic);
        self.by_metric_name
            .0
            .insert((metric_name(name), Arc::clone(name)));
        if let Some(owner) = &topic.record.owner {
            self.by_owner.0.insert((owner_key(owner), Arc::clone(name)));
        } else {
            self.undeclared += count;
            *self
                .undeclared_by_creator
                .entry(topic.record.made_by.clone())
                .or_default() += count;
        }
        self.by_id.insert(topic.record.id, Arc::clone(&topic));
        self.by_name.insert(Arc::clone(name), topic);
        replaced
    }

    fn remove(&mut self, name: &str) -> Option<Arc<TopicState>> {
        let (name, topic) = self.by_name.remove_entry(name)?;
        let count = topic.partitions.len();
        self.by_id.remove(&topic.record.id);
        self.partitions -= count;
        self.demand.remove(&topic);
        self.by_metric_name
            .0
            .remove(&(metric_name(&name), Arc::clone(&name)));
        if let Some(owner) = &topic.record.owner {
            self.by_owner.0.remove(&(owner_key(owner), name));
        } else if let Entry::Occupied(mut created) =
            self.undeclared_by_creator.entry(topic.record.made_by.clone())
        {
            self.undeclared -= count;
            *created.get_mut() -= count;
            if *created.get() == 0 {
                created.remove();
            }
        }
        Some(topic)
    }
}

/// Names of topics by a key that several may share.
#[derive(Debug, Clone, Default)]
struct NameIndex(BTreeSet<(Arc<str>, Arc<str>)>);

impl NameIndex {
    fn get(&self, key: &Arc<str>) -> impl Iterator<Item = &str> + use<'_> {
        let key = Arc::clone(key);
        let from = self.0.range((Arc::clone(&key), Arc::from(""))..);
        from.take_while(move |(other, _)| *other == key)
            .map(|(_, name)| &**name)
    }
}

/// What names that collide have in common.
fn metric_name(topic: &str) -> Arc<str> {
    topic.replace('.', "_").into()
}

fn owner_key(owner: &Owner) -> Arc<str> {
    format!("{}\0{}", owner.namespace, owner.name).into()
}

/// The topics that are served. It is modified only under the lock on changes.
#[derive(Debug, Default)]
pub struct Catalog {
    current: RwLock<Arc<Snapshot>>,
    demand_span: Mutex<DemandSpan>,
}

impl Catalog {
    /// The topic of this name, for a request that needs it.
    ///
    /// # Errors
    /// There is none.
    pub fn known(&self, name: &str) -> Result<Arc<TopicState>, Refusal> {
        self.by_name(name).ok_or_else(|| Refusal::UnknownTopic {
            name: name.to_owned(),
        })
    }

    pub fn snapshot(&self) -> Arc<Snapshot> {
        Arc::clone(&self.current.read())
    }

    pub fn by_name(&self, name: &str) -> Option<Arc<TopicState>> {
        self.current.read().by_name(name).cloned()
    }

    pub fn by_id(&self, id: Uuid) -> Option<Arc<TopicState>> {
        self.current.read().by_id(id).cloned()
    }

    /// What all topics can take of the volume.
    pub(crate) fn demand(&self) -> VolumeDemand {
        self.current.read().demand.sum()
    }

    /// The name of the topic with the largest part of that, if it exceeds a volume of this size.
    pub(crate) fn largest_beyond(&self, volume_bytes: i64) -> Option<String> {
        let current = self.current.read();
        let largest = current.by_id(current.demand.largest_beyond(volume_bytes)?)?;
        Some(largest.record.name.clone())
    }

    /// What the sum has been since the last call.
    pub(crate) fn take_demand_span(&self) -> DemandSpan {
        let current = self.current.read();
        std::mem::replace(
            &mut *self.demand_span.lock(),
            DemandSpan::at(current.demand.sum()),
        )
    }

    /// Puts a topic in, or in the place of what was known of it.
    pub fn put(&self, topic: Arc<TopicState>) {
        self.change(|snapshot| snapshot.insert(topic));
    }

    pub(crate) fn put_all(&self, topics: Vec<Arc<TopicState>>) {
        self.change(|snapshot| Vec::from_iter(topics.into_iter().filter_map(|topic| snapshot.insert(topic))));
    }

    pub fn remove(&self, name: &str) -> Option<Arc<TopicState>> {
        self.change(|snapshot| snapshot.remove(name))
    }

    /// Changes the snapshot in place, or a copy if it is held: to copy it for every change makes the creation
    /// of many topics quadratic. Requests do not wait for the copy, nor for the files that are closed when
    /// the result is dropped.
    fn change<T>(&self, change: impl FnOnce(&mut Snapshot) -> T) -> T {
        let current = self.current.upgradable_read();
        let copy = (Arc::strong_count(&current) > 1).then(|| Arc::new(Snapshot::clone(&current)));
        let mut current = RwLockUpgradableReadGuard::upgrade(current);
        let held = copy.map(|copy| std::mem::replace(&mut *current, copy));
        let result = change(Arc::make_mut(&mut current));
        self.demand_span.lock().include(current.demand.sum());
        drop(current);
        drop(held);
        result
    }
}

impl LogEnds for Catalog {
    fn log_end(&self, topic: &str, partition: i32) -> Option<i64> {
        Some(self.by_name(topic)?.log(partition)?.next_offset())
    }

    fn log_start(&self, topic: &str, partition: i32) -> Option<i64> {
        Some(self.by_name(topic)?.log(partition)?.bounds().log_start)
    }

    fn past_deleted_markers(&self, group: &str, topic: &str, partition: i32, offset: i64) -> Option<i64> {
        let topic = self.by_name(topic)?;
        let start = topic.log(partition)?.skip_deleted_markers(offset);
        // A group that commits the last offset that it has read would skip the first record.
        let reading = || Reading::named(ReaderKind::Group, group, &topic.record.readers);
        (start > offset && reading() == Reading::NextOffset).then_some(start)
    }
}

impl LogEnds for TopicState {
    fn log_end(&self, topic: &str, partition: i32) -> Option<i64> {
        let log = self.log(partition).filter(|_| topic == self.record.name)?;
        Some(log.next_offset())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topics::partitions::{OfflinePartition, corrupt};
    use crate::topics::record::Layers;

    fn topic(name: &str, partitions: usize) -> Arc<TopicState> {
        let id = Uuid::new_v4();
        let offline = OfflinePartition::new(&corrupt("it has no directory".to_owned()), None);
        Arc::new(TopicState {
            record: TopicRecord::new(name, id, partitions.try_into().unwrap(), Layers::default(), 0),
            topic: Arc::new(ServedTopic {
                name: Arc::from(name),
                id,
                internal: false,
                partitions: Vec::new(),
            }),
            partitions: vec![Err(offline); partitions],
        })
    }

    #[test]
    fn a_snapshot_that_is_held_does_not_change() {
        let (catalog, first) = (Catalog::default(), topic("orders", 3));
        catalog.put_all(vec![Arc::clone(&first), topic("payments", 4)]);
        let before = catalog.snapshot();
        catalog.put(topic("orders", 5));
        catalog.remove("payments");
        assert_eq!((before.iter().count(), before.partitions()), (2, 7));
        assert!(before.by_id(first.record.id).is_some());
        let after = catalog.snapshot();
        assert_eq!((after.iter().count(), after.partitions()), (1, 5));
        assert!(after.by_id(first.record.id).is_none());
    }

    #[test]
    fn a_change_copies_no_snapshot_that_nobody_holds() {
        let catalog = Catalog::default();
        let address = Arc::as_ptr(&catalog.snapshot());
        catalog.put(topic("orders", 1));
        assert_eq!(Arc::as_ptr(&catalog.snapshot()), address);
    }

    #[test]
    fn the_indexes_follow_owners_and_removals() {
        let owner = |name: &str| Owner {
            uid: String::new(),
            namespace: "shop".to_owned(),
            name: name.to_owned(),
        };
        let owned = |name: &str, by: &str| {
            let mut topic = Arc::into_inner(topic(name, 2)).unwrap();
            topic.record.owner = Some(owner(by));
            Arc::new(topic)
        };
        let catalog = Catalog::default();
        let of = |by: &str| {
            Vec::from_iter(
                catalog
                    .snapshot()
                    .owned_by(&owner(by))
                    .map(|topic| topic.record.name.clone()),
            )
        };
        catalog.put_all(vec![owned("a.b", "one"), owned("c", "one-more"), topic("d", 3)]);
        assert_eq!(of("one"), ["a.b"]);
        assert_eq!(catalog.snapshot().undeclared_partitions(None), (3, 3));
        catalog.put(topic("a.b", 2));
        catalog.put(owned("d", "one"));
        assert_eq!(of("one"), ["d"]);
        assert_eq!(catalog.snapshot().undeclared_partitions(None), (2, 2));
        catalog.remove("a.b");
        assert_eq!(catalog.snapshot().undeclared_partitions(None), (0, 0));
        assert_eq!(catalog.snapshot().colliding("a_b"), None);
    }

    #[test]
    fn every_collision_is_found() {
        let there = ["_a", "a", "a-b", "a.b_c", "a.c", "aZb", "a_d", "b.b"];
        let catalog = Catalog::default();
        catalog.put_all(there.map(|name| topic(name, 1)).into());
        for name in there
            .into_iter()
            .chain([".a", "a_b.c", "a_c", "a.d", "a.b", "b_b", "c_b"])
        {
            let wanted = there.into_iter().find(|other| names::collide(name, other));
            assert_eq!(catalog.snapshot().colliding(name), wanted, "{name}");
        }
    }
}
