//! Start: from the state store and the log directory to topics that are served.
//!
//! A partition that cannot be opened is offline with its reason; no other one is affected. Logs are opened
//! by several threads, because each waits for the disk, and after a crash reads its tail again.
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tidemark_broker::partition::OpenRetry;
use tidemark_log::error::PathContext;
use tidemark_log::fs::checkpoints::Offsets;
use tidemark_log::fs::files::{DirectoryEntry, FileKind, Files};
use tidemark_log::fs::{checkpoints, names};
use tidemark_log::partition::PartitionLog;
use tidemark_log::store::{Batch, Store, Table, format};
use tidemark_log::{reservation, threads, versions};
use uuid::Uuid;

use crate::state::data_directory::DataDirectoryError;
use crate::topics::catalog::TopicState;
use crate::topics::inventory;
use crate::topics::inventory::{FoundDirectory, Inventory, PartitionStart, TopicStart};
use crate::topics::losses;
use crate::topics::partitions::{
    LastStop, OfflinePartition, OpenedLog, PartitionOpener, Term, corrupt, offline_cause, offline_log,
};
use crate::topics::record::{DeletionRecord, TopicRecord};
use crate::topics::registry::TopicRegistry;
use crate::{EngineError, config};

/// Why a partition stays offline whose directory is something else.
const NO_DIRECTORY: &str =
    "it is a link or a file, not a directory; links inside a data directory are not followed";

/// The topics that a start found, before anything is opened.
#[derive(Debug)]
pub(crate) struct TopicScan {
    inventory: Inventory,
    deletions: Vec<DeletionRecord>,
    clean: bool,
    recovery_points: Offsets,
}

impl TopicScan {
    /// Reads the store and the log directory, and changes neither.
    pub fn take(
        config: &config::EngineConfig,
        files: &dyn Files,
        store: &Store,
        logs: &Path,
    ) -> Result<Self, EngineError> {
        let recovery_points = checkpoints::read_offsets(files, &logs.join(names::RECOVERY_POINT_CHECKPOINT))
            .unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot read the recovery point checkpoint; treating it as empty");
                Offsets::new()
            });
        let (records, deletions) = stored(store)?;
        let found = found_directories(files, logs, &records)?;
        let now_ms = config.clock.wall_ms();
        let inventory = inventory::take(records, &deletions, &found, config.max_partitions, now_ms);
        for (directory, why) in &inventory.left {
            tracing::warn!(directory, why, "directory in the log directory is ignored");
        }
        Ok(Self {
            inventory,
            deletions,
            clean: false,
            recovery_points,
        })
    }

    /// Notes whether the last stop was a clean one. Its marker goes, so that a crash while loading counts as
    /// one.
    pub fn take_marker(&mut self, files: &dyn Files, logs: &Path) -> Result<(), EngineError> {
        self.clean = match checkpoints::take_clean_shutdown(files, &logs.join(names::CLEAN_SHUTDOWN)) {
            Ok(clean) => clean,
            // On a file system that takes no changes the engine comes up to read, and trusts nothing.
            Err(error) if error.is_read_only() => false,
            Err(error) => return Err(EngineError::Log(error)),
        };
        Ok(())
    }

    /// A topic whose record was lost with the state store has not come from Kafka. The doubt about the store protects
    /// it, and its Topic may rely on the default limits.
    pub fn exclude_lost_from_adoption(&mut self, is_lost: impl Fn(Uuid) -> bool) {
        for start in self.inventory.topics.iter_mut().filter(|start| start.adopted) {
            start.record.adopted = !is_lost(start.record.id);
        }
    }

    pub fn recovery_points(&self) -> &Offsets {
        &self.recovery_points
    }

    /// The records of the topics that are about to be opened.
    pub fn records(&self) -> impl Iterator<Item = &TopicRecord> + Clone {
        self.inventory.topics.iter().map(|start| &start.record)
    }
}

fn stored(store: &Store) -> Result<(Vec<TopicRecord>, Vec<DeletionRecord>), EngineError> {
    let unreadable = |table: Table, key: &[u8], error: serde_json::Error| {
        let record = format!("{} {}", table.name(), String::from_utf8_lossy(key));
        match format::unknown_content(&error) {
            Some(unknown) => EngineError::NewerState {
                what: format!("{record}: {unknown}"),
            },
            None => EngineError::State {
                what: format!("{record}: {error}"),
            },
        }
    };
    let mut records = Vec::new();
    for (key, value) in store.scan(Table::Topics)? {
        let record = TopicRecord::decode(&value).map_err(|error| unreadable(Table::Topics, &key, error))?;
        records.push(record);
    }
    let mut deletions = Vec::new();
    for (key, value) in store.scan(Table::Deletions)? {
        let deletion: DeletionRecord =
            serde_json::from_slice(&value).map_err(|error| unreadable(Table::Deletions, &key, error))?;
        deletions.push(deletion);
    }
    Ok((records, deletions))
}

fn found_directories(
    files: &dyn Files,
    logs: &Path,
    records: &[TopicRecord],
) -> Result<Vec<FoundDirectory>, EngineError> {
    let entries = files.list(logs).at("list", logs)?;
    let found = threads::map(&entries, threads::for_reads(), |entry| {
        found_directory(files, logs, records, entry)
    });
    found.into_iter().filter_map(Result::transpose).collect()
}

/// `None` for what cannot be a partition.
fn found_directory(
    files: &dyn Files,
    logs: &Path,
    records: &[TopicRecord],
    entry: &DirectoryEntry,
) -> Result<Option<FoundDirectory>, EngineError> {
    if crate::state::data_directory::is_known_file(&entry.name) {
        return Ok(None);
    }
    let is_recorded = |name: &names::PartitionDirectoryName| {
        name.state == names::DirectoryState::Live && records.iter().any(|record| record.name == name.topic)
    };
    let topic_id = match (entry.kind, names::PartitionDirectoryName::parse(&entry.name)) {
        (FileKind::Directory, None) => Ok(None),
        (FileKind::Directory, Some(name)) => {
            if name.state == names::DirectoryState::Live {
                versions::check(files, &logs.join(&entry.name))
                    .map_err(|(path, newer)| DataDirectoryError::Newer { path, newer })?;
            }
            let metadata = logs.join(&entry.name).join(names::PARTITION_METADATA);
            match checkpoints::read_topic_id(files, &metadata) {
                // The ids decide which topics there are, and only a start decides that.
                Err(error) if error.is_passing() => return Err(EngineError::Log(error)),
                read => read.map_err(|error| offline_cause(&error)),
            }
        }
        (_, Some(name)) if is_recorded(&name) => Err(corrupt(NO_DIRECTORY.to_owned())),
        _ => {
            tracing::warn!(name = entry.name, "file in the log directory is ignored");
            return Ok(None);
        }
    };
    let name = entry.name.clone();
    Ok(Some(FoundDirectory { name, topic_id }))
}

impl TopicScan {
    /// Opens every topic that was found; called once, before any client is served.
    pub fn open(mut self, registry: &TopicRegistry) {
        self.finish_deletions(registry);
        let starts = std::mem::take(&mut self.inventory.topics);
        let opened = self.open_partitions(&registry.opener, &starts);
        let mut batch = Batch::new();
        let topics: Vec<Arc<TopicState>> = starts
            .into_iter()
            .zip(opened)
            .map(|(start, partitions)| {
                if start.adopted {
                    tracing::info!(topic = start.record.name, id = %start.record.id, partitions = start.record.partitions,
                        "topic adopted from its directories; its settings are unknown, so it has no retention limit until it is configured");
                }
                let has_lost_end = |log: &Arc<PartitionLog>| log.load_report().lost_end.is_some();
                let lost_end = partitions
                    .iter()
                    .flatten()
                    .any(has_lost_end);
                let term = match self.clean && !lost_end {
                    true => Term::Continues,
                    false => Term::Begins,
                };
                let epoch = start.record.leader_epoch;
                let state = registry.opener.topic(start.record, partitions, term);
                if start.changed || state.record.leader_epoch != epoch {
                    batch.put_json(Table::Topics, state.record.name.as_str(), &state.record);
                }
                Arc::new(state)
            })
            .collect();
        if let Err(error) = registry.store.write_blocking(batch) {
            tracing::warn!(%error, "cannot store the metadata of topics found at start; the next start tries again");
        }
        losses::skip_lost_offsets(registry, &topics);
        registry.catalog.put_all(topics);
    }

    /// Renames and queues what stored deletions left on disk, and drops the records of those that left
    /// nothing.
    fn finish_deletions(&self, registry: &TopicRegistry) {
        let opener = &registry.opener;
        let now = registry.config.clock.monotonic();
        for (directory, id) in &self.inventory.remove {
            let marked = match names::PartitionDirectoryName::parse(directory) {
                Some(name) if name.state == names::DirectoryState::Live => {
                    names::deleted_directory(&name.topic, name.partition, &id.simple().to_string())
                }
                _ => directory.clone(),
            };
            let marked = opener.logs.join(marked);
            let found = opener.logs.join(directory);
            if marked != found
                && let Err(error) = opener.files.rename(&found, &marked)
            {
                tracing::warn!(directory, %error, "cannot rename the directory of a deleted partition; it stays on disk and is not served");
                continue;
            }
            let mut deletions = self.deletions.iter();
            let delay_ms = deletions
                .find(|deletion| deletion.id == *id)
                .map_or(0, |found| found.delay_ms);
            let delay = Duration::from_millis(u64::try_from(delay_ms).unwrap_or(0));
            registry.removals.add(marked, *id, now.saturating_add(delay));
        }
        let mut batch = Batch::new();
        for deletion in &self.deletions {
            if !self.inventory.remove.iter().any(|(_, id)| *id == deletion.id) {
                batch.remove(Table::Deletions, deletion.id.as_bytes().to_vec());
            }
        }
        if let Err(error) = registry.store.write_blocking(batch) {
            tracing::debug!(%error, "cannot remove completed topic deletions from the state store");
        }
    }

    /// Opens the partitions of these topics; answers those of each topic in order.
    fn open_partitions(&self, opener: &PartitionOpener, starts: &[TopicStart]) -> Vec<Vec<OpenedLog>> {
        let tasks: Vec<(&TopicStart, i32, &PartitionStart)> = starts
            .iter()
            .flat_map(|topic| {
                (0..)
                    .zip(&topic.partitions)
                    .map(move |(partition, start)| (topic, partition, start))
            })
            .collect();
        let opened = threads::map(&tasks, threads::for_reads(), |(topic, partition, start)| {
            self.open_partition(opener, topic, *partition, start)
        });
        let mut opened = opened.into_iter();
        starts
            .iter()
            .map(|topic| opened.by_ref().take(topic.partitions.len()).collect())
            .collect()
    }

    fn open_partition(
        &self,
        opener: &PartitionOpener,
        topic: &TopicStart,
        partition: i32,
        start: &PartitionStart,
    ) -> OpenedLog {
        let record = &topic.record;
        let (opened, retry) = match start {
            PartitionStart::Open { directory, write_id } => {
                let directory = opener.logs.join(directory);
                let point = self.recovery_points.get(&(record.name.clone(), partition));
                let last_stop = LastStop {
                    clean: self.clean,
                    recovery_point: point.copied().unwrap_or(0),
                };
                if *write_id {
                    // After a clean stop, the recovery point is the end of a log that may have been lost.
                    if partition < topic.former_directories && !self.clean {
                        reservation::skip_lost_directory(
                            opener.files.as_ref(),
                            &directory,
                            last_stop.recovery_point,
                        )
                        .map_err(|error| offline_log(&record.name, partition, &error, None))?;
                    }
                    let metadata = directory.join(names::PARTITION_METADATA);
                    if let Err(error) =
                        checkpoints::write_topic_id(opener.files.as_ref(), &metadata, record.id)
                    {
                        tracing::warn!(%error, "cannot write the topic id into the partition");
                    }
                }
                let retry = OpenRetry::Recover {
                    directory: directory.clone(),
                    recovery_point: last_stop.recovery_point,
                    former_end: 0,
                };
                (opener.open(record, partition, directory, last_stop), retry)
            }
            PartitionStart::Create => (opener.create(record, partition), OpenRetry::Create),
            PartitionStart::Offline(cause) => {
                tracing::error!(
                    topic = record.name,
                    partition,
                    reason = cause.message,
                    "cannot open partition; it stays offline"
                );
                return Err(OfflinePartition::new(cause, None));
            }
        };
        opened.map_err(|error| offline_log(&record.name, partition, &error, Some(retry)))
    }
}
