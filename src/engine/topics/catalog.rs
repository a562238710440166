//! The topics that are served, as one snapshot that readers take without waiting.
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use arc_swap::ArcSwap;
use uuid::Uuid;

use crate::engine::refusal::Refusal;
use crate::engine::topics::record::TopicRecord;
use crate::groups::ports::LogEnds;
use crate::log::partition::PartitionLog;
use crate::resource::reason::Reason;
use crate::wire::broker::ServedTopic;
use crate::wire::partition::OpenedLog;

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
    pub fn online(&self, partition: i32) -> Result<&Arc<PartitionLog>, Refusal> {
        let name = &self.record.name;
        let state = self
            .partition(partition)
            .ok_or_else(|| Refusal::UnknownPartition {
                name: name.clone(),
                partition,
                count: self.record.partitions,
            })?;
        state.as_ref().map_err(|offline| Refusal::Storage {
            reason: Reason::Corrupt,
            message: format!(
                "partition {partition} of topic {name} is offline: {}",
                offline.reason
            ),
        })
    }
}

/// All topics at one moment.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    by_name: BTreeMap<Arc<str>, Arc<TopicState>>,
    by_id: HashMap<Uuid, Arc<TopicState>>,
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

    pub fn partitions(&self) -> usize {
        self.by_name.values().map(|topic| topic.partitions.len()).sum()
    }
}

/// The topics that are served. It is modified only under the lock on changes.
#[derive(Debug, Default)]
pub struct Catalog(ArcSwap<Snapshot>);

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
        self.0.load_full()
    }

    pub fn by_name(&self, name: &str) -> Option<Arc<TopicState>> {
        self.0.load().by_name(name).cloned()
    }

    pub fn by_id(&self, id: Uuid) -> Option<Arc<TopicState>> {
        self.0.load().by_id(id).cloned()
    }

    /// Puts a topic in, or in the place of what was known of it.
    pub fn put(&self, topic: Arc<TopicState>) {
        self.put_all([topic]);
    }

    pub fn put_all(&self, topics: impl IntoIterator<Item = Arc<TopicState>>) {
        let mut snapshot = Snapshot::clone(&self.0.load());
        for topic in topics {
            snapshot.by_id.insert(topic.record.id, Arc::clone(&topic));
            if let Some(old) = snapshot
                .by_name
                .insert(Arc::clone(&topic.topic.name), Arc::clone(&topic))
                && old.record.id != topic.record.id
            {
                snapshot.by_id.remove(&old.record.id);
            }
        }
        self.0.store(Arc::new(snapshot));
    }

    pub fn remove(&self, name: &str) -> Option<Arc<TopicState>> {
        let mut snapshot = Snapshot::clone(&self.0.load());
        let old = snapshot.by_name.remove(name)?;
        snapshot.by_id.remove(&old.record.id);
        self.0.store(Arc::new(snapshot));
        Some(old)
    }
}

impl LogEnds for Catalog {
    fn log_end(&self, topic: &str, partition: i32) -> Option<i64> {
        Some(self.by_name(topic)?.log(partition)?.bounds().log_end)
    }
}

impl LogEnds for TopicState {
    fn log_end(&self, topic: &str, partition: i32) -> Option<i64> {
        let log = self.log(partition).filter(|_| topic == self.record.name)?;
        Some(log.bounds().log_end)
    }
}
