//! What a start makes of what is remembered and what is on disk. Pure: records and directory names in,
//! decisions out.
//!
//! Two rules keep data safe. A directory is removed only under a deletion that was recorded, for the topic id
//! that was recorded; a suffix alone proves nothing. And a directory that should be there and is not was
//! lost: the partition stays offline and is reported, instead of starting again at offset 0 as if nothing had
//! ever been in it.
use std::collections::BTreeMap;

use tidemark_core::contract::Health;
use tidemark_core::keys::CLEANUP_POLICY;
use tidemark_core::names;
use tidemark_log::fs::names::{DirectoryState, PartitionDirectoryName};
use uuid::Uuid;

use crate::topics::adoption;
use crate::topics::partitions::corrupt;
use crate::topics::record::{DeletionRecord, Layers, TopicRecord};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundDirectory {
    pub name: String,
    /// The topic id in its `partition.metadata`: `None` without one, an error if it cannot be read.
    pub topic_id: Result<Option<Uuid>, Health>,
}

/// What to do about one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PartitionStart {
    Open {
        directory: String,
        /// Whether the topic id has to be written into it first.
        write_id: bool,
    },
    /// Make the directory: the crash came before it was made.
    Create,
    Offline(Health),
}

/// A topic to open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicStart {
    /// What is remembered, brought up to what was found.
    pub record: TopicRecord,
    /// Whether the record differs from the stored one.
    pub changed: bool,
    /// Whether nothing was remembered of the topic.
    pub adopted: bool,
    /// How many of its partitions are remembered to have had a directory.
    pub former_directories: i32,
    /// Its partitions, by number.
    pub partitions: Vec<PartitionStart>,
}

/// What a start does.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Inventory {
    /// Topics to open, by name.
    pub topics: Vec<TopicStart>,
    /// Directories to remove, each under a recorded deletion.
    pub remove: Vec<(String, Uuid)>,
    /// Directories left alone, and why.
    pub left: Vec<(String, String)>,
}

#[derive(Debug)]
struct LiveDirectory<'a> {
    partition: i32,
    directory: &'a FoundDirectory,
}

pub fn take(
    records: Vec<TopicRecord>,
    deletions: &[DeletionRecord],
    found: &[FoundDirectory],
    most_partitions: usize,
    now_ms: i64,
) -> Inventory {
    let mut inventory = Inventory::default();
    let mut live: BTreeMap<String, Vec<LiveDirectory<'_>>> = BTreeMap::new();
    for directory in found {
        let Some(name) = PartitionDirectoryName::parse(&directory.name) else {
            inventory.leave(directory, "it is not named as a partition");
            continue;
        };
        match name.state {
            DirectoryState::Live => {
                if name.topic == "__cluster_metadata" {
                    continue;
                }
                if names::check(&name.topic).is_err() {
                    inventory.leave(directory, "its name breaks Kafka's rules for topics");
                } else if usize::try_from(name.partition).is_ok_and(|partition| partition < most_partitions) {
                    live.entry(name.topic).or_default().push(LiveDirectory {
                        partition: name.partition,
                        directory,
                    });
                } else {
                    inventory.leave(directory, "its partition number exceeds this engine's limit");
                }
            }
            DirectoryState::Deleted => match deletion_of(deletions, directory) {
                Some(id) => inventory.remove.push((directory.name.clone(), id)),
                None => inventory.leave(directory, "it is marked deleted, but no deletion is recorded"),
            },
            DirectoryState::Future | DirectoryState::Stray => {
                inventory.leave(directory, "Kafka marked it as a future or stray replica");
            }
        }
    }
    for record in records {
        let directories = live.remove(&record.name).unwrap_or_default();
        let directories = inventory.without_deleted(directories, deletions, Some(record.id));
        inventory.topics.push(open(record, false, &directories));
    }
    for (name, directories) in live {
        let directories = inventory.without_deleted(directories, deletions, None);
        if let Some(record) = adopt(&name, &directories, now_ms) {
            inventory.topics.push(open(record, true, &directories));
        }
    }
    inventory
        .topics
        .sort_by(|one, other| one.record.name.cmp(&other.record.name));
    inventory
}

impl Inventory {
    fn leave(&mut self, directory: &FoundDirectory, why: &str) {
        self.left.push((directory.name.clone(), why.to_owned()));
    }

    /// Takes out the directories of a topic that was deleted before a newer one of the same name was made.
    fn without_deleted<'a>(
        &mut self,
        mut directories: Vec<LiveDirectory<'a>>,
        deletions: &[DeletionRecord],
        current: Option<Uuid>,
    ) -> Vec<LiveDirectory<'a>> {
        directories.retain(|live| {
            let id = live.directory.topic_id.as_ref().ok().copied().flatten();
            let topic = PartitionDirectoryName::parse(&live.directory.name).map(|name| name.topic);
            // The id alone is no proof: see `directories`.
            let mut of_name = deletions
                .iter()
                .filter(|deletion| Some(&deletion.name) == topic.as_ref());
            // Without an id of its own it is the deleted one only if no topic of that name is there now.
            let deleted = of_name.find(|deletion| id.map_or(current.is_none(), |id| deletion.id == id));
            if let Some(deleted) = deleted {
                self.remove.push((live.directory.name.clone(), deleted.id));
            }
            deleted.is_none()
        });
        directories
    }
}

fn deletion_of(deletions: &[DeletionRecord], directory: &FoundDirectory) -> Option<Uuid> {
    let recorded = |id: Uuid| deletions.iter().any(|deletion| deletion.id == id);
    match &directory.topic_id {
        Ok(Some(id)) => recorded(*id).then_some(*id),
        // We mark with the topic id, so the name identifies it when the file inside is gone already.
        Ok(None) | Err(_) => deletions
            .iter()
            .map(|deletion| deletion.id)
            .find(|id| directory.name.ends_with(&format!(".{}-delete", id.simple()))),
    }
}

/// A record for directories of which nothing is remembered. Their settings did not come with them, so the
/// topic keeps everything until its retention is configured.
fn adopt(name: &str, directories: &[LiveDirectory<'_>], now_ms: i64) -> Option<TopicRecord> {
    let last = directories.iter().map(|live| live.partition).max()?;
    let mut ids: Vec<(i32, Uuid)> = directories
        .iter()
        .filter_map(|live| {
            Some((
                live.partition,
                live.directory.topic_id.as_ref().ok().copied().flatten()?,
            ))
        })
        .collect();
    ids.sort_unstable();
    let id = ids.first().map_or_else(Uuid::new_v4, |(_, id)| *id);
    let mut layers = Layers::default();
    if names::is_internal(name) {
        layers
            .config
            .insert(CLEANUP_POLICY.to_owned(), "compact".to_owned());
    } else {
        layers.config = adoption::without_limits();
    }
    let partitions = last.saturating_add(1);
    let mut record = TopicRecord::new(name, id, partitions, layers, now_ms);
    record.directories = partitions;
    record.adopted = true;
    Some(record)
}

fn open(mut record: TopicRecord, adopted: bool, directories: &[LiveDirectory<'_>]) -> TopicStart {
    let stored = record.clone();
    let last = directories
        .iter()
        .filter(|live| live.directory.topic_id == Ok(Some(record.id)))
        .map(|live| live.partition)
        .max()
        .unwrap_or(-1);
    // Directories of this very topic beyond the recorded count: the record is older than the disk, and data
    // wins.
    record.partitions = record.partitions.max(last.saturating_add(1));
    // If a partition has two directories, the first stays.
    let by_partition: BTreeMap<i32, &LiveDirectory<'_>> = directories
        .iter()
        .rev()
        .map(|live| (live.partition, live))
        .collect();
    let partitions = (0..record.partitions)
        .map(|partition| {
            let found = by_partition.get(&partition);
            match found.map(|live| (live, &live.directory.topic_id)) {
                Some((live, Ok(id))) if id.is_none_or(|id| id == record.id) => PartitionStart::Open {
                    directory: live.directory.name.clone(),
                    write_id: id.is_none(),
                },
                Some((live, Ok(other))) => PartitionStart::Offline(corrupt(format!(
                    "directory {} belongs to topic id {}, the topic's is {}",
                    live.directory.name,
                    other.map(|id| id.to_string()).unwrap_or_default(),
                    record.id
                ))),
                Some((live, Err(cause))) => PartitionStart::Offline(Health {
                    reason: cause.reason,
                    message: format!("directory {}: {}", live.directory.name, cause.message),
                }),
                None if partition >= record.directories => PartitionStart::Create,
                None => PartitionStart::Offline(corrupt(format!(
                    "directory {}-{partition} is missing",
                    record.name
                ))),
            }
        })
        .collect();
    record.directories = record.partitions;
    TopicStart {
        changed: adopted || record != stored,
        adopted,
        former_directories: if adopted { 0 } else { stored.directories },
        record,
        partitions,
    }
}

#[cfg(test)]
mod tests;
