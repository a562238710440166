//! Creates and opens partition directories, and puts topics together from them.
use std::path::PathBuf;
use std::sync::Arc;

use tidemark_broker::broker::ServedTopic;
use tidemark_broker::partition::{OfflineLog, OpenRetry, Partition};
use tidemark_core::contract::Health;
use tidemark_core::keys::InvalidValue;
use tidemark_core::names as topic_names;
use tidemark_core::newtypes::PartitionIndex;
use tidemark_core::reason::Reason;
use tidemark_core::settings::TopicSettings;
use tidemark_core::telemetry::clock::Clock;
use tidemark_log::error::LogError;
use tidemark_log::flush::noted_recovery_point;
use tidemark_log::fs::files::Files;
use tidemark_log::fs::handles::HandleCache;
use tidemark_log::fs::{checkpoints, names};
use tidemark_log::open_log::{Durability, LogStarts, OpenLog};
use tidemark_log::partition::PartitionLog;
use tidemark_log::recovery::recovery_progress::RecoveryProgress;

use crate::state::log_starts::DurableLogStarts;
use crate::state::permissions;
use crate::topics::catalog::TopicState;
use crate::topics::directories::PartitionDirectories;
use crate::topics::record::TopicRecord;

/// The log of a partition, or why it is offline.
pub type OpenedLog = Result<Arc<PartitionLog>, OfflinePartition>;

/// A partition whose log could not be opened.
#[derive(Debug, Clone)]
pub struct OfflinePartition {
    /// As `StorageHealthy` reports it.
    pub reason: Reason,
    /// The cause in words, and how to try again.
    pub log: OfflineLog,
}

impl OfflinePartition {
    pub(crate) fn new(cause: &Health, retry: Option<OpenRetry>) -> Self {
        let log = OfflineLog {
            reason: Arc::from(cause.message.as_str()),
            retry,
        };
        Self {
            reason: cause.reason,
            log,
        }
    }
}

/// How a log was left.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LastStop {
    pub clean: bool,
    /// The recovery point, 0 if there is none.
    pub recovery_point: i64,
}

/// Whether the logs of a topic continue where clients know them.
///
/// After an unclean stop the end of a log may be lost that clients have read, and its offsets are assigned
/// again. Under a new leader epoch clients detect it (KIP-320): their next request is fenced, they ask where
/// the old epoch ended, and find that they were further. A clean stop has flushed everything, so nothing can
/// be lost and no client needs to ask; Kafka, whose restart is always an election, has them ask all the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Term {
    /// Under the same leader epoch.
    Continues,
    /// Under a new one.
    Begins,
}

/// Whether a log that cannot be opened is tried again. That happens only while the volume is healthy.
pub(crate) fn is_transient(error: &LogError) -> bool {
    error.is_passing() || error.is_full_disk() || error.is_device_error()
}

/// Logs why a partition cannot be opened; keeps `retry` if the cause is transient.
pub(crate) fn offline_log(
    topic: &str,
    partition: i32,
    error: &LogError,
    retry: Option<OpenRetry>,
) -> OfflinePartition {
    let retry = retry.filter(|_| is_transient(error));
    if retry.is_some() {
        tracing::warn!(topic, partition, %error, "cannot open partition, will retry");
    } else {
        tracing::error!(topic, partition, %error, "cannot open partition; it stays offline");
    }
    OfflinePartition::new(&offline_cause(error), retry)
}

/// Why a partition is offline.
pub(crate) fn offline_cause(error: &LogError) -> Health {
    match error.denied_path() {
        Some(path) => Health {
            reason: Reason::PermissionDenied,
            message: format!(
                "no permission to open it: {error}; {}",
                permissions::owner_and_engine(path)
            ),
        },
        None => corrupt(error.to_string()),
    }
}

/// Any other cause than a missing permission.
pub(crate) fn corrupt(message: String) -> Health {
    let reason = Reason::Corrupt;
    Health { reason, message }
}

/// Opens partitions of one log directory.
#[derive(Debug)]
pub(crate) struct PartitionOpener {
    pub logs: PathBuf,
    pub files: Arc<dyn Files>,
    pub clock: Arc<dyn Clock>,
    pub handles: Arc<HandleCache>,
    pub log_starts: Arc<DurableLogStarts>,
    pub recovery: Arc<RecoveryProgress>,
    pub durability: Durability,
    pub producer_expiration_ms: i64,
    pub max_expanded_batch_bytes: i64,
}

impl PartitionOpener {
    pub fn directories(&self) -> PartitionDirectories<'_> {
        PartitionDirectories {
            files: self.files.as_ref(),
            logs: &self.logs,
        }
    }

    /// The settings that the log of a partition works with: the topic's, within the limits of the engine.
    ///
    /// # Errors
    /// They are invalid.
    pub fn settings(&self, record: &TopicRecord, partition: i32) -> Result<TopicSettings, InvalidValue> {
        let mut settings = record.layers.settings(partition)?;
        // What a topic takes uncompressed, it takes compressed too.
        let limit = self.max_expanded_batch_bytes.max(settings.max_message_bytes);
        settings.max_decompressed_message_bytes = settings.max_decompressed_message_bytes.min(limit);
        Ok(settings)
    }

    /// Creates the directory of a partition and opens it.
    ///
    /// # Errors
    /// It cannot be created or opened, or belongs to another topic.
    pub fn create(&self, record: &TopicRecord, partition: i32) -> Result<Arc<PartitionLog>, LogError> {
        let directory = self
            .logs
            .join(names::partition_directory(&record.name, partition));
        match self.files.create_dir(&directory) {
            Err(source) if source.kind() != std::io::ErrorKind::AlreadyExists => {
                return Err(LogError::Io {
                    action: "create",
                    path: directory,
                    source,
                });
            }
            Err(_) => self.directories().check_vacant(&record.name, partition)?,
            Ok(()) => {}
        }
        let metadata = directory.join(names::PARTITION_METADATA);
        checkpoints::write_topic_id(self.files.as_ref(), &metadata, record.id)?;
        let fresh = LastStop {
            clean: false,
            recovery_point: 0,
        };
        self.open(record, partition, directory, fresh)
    }

    /// Opens the directory of a partition.
    ///
    /// # Errors
    /// It cannot be read, or its settings are invalid.
    pub fn open(
        &self,
        record: &TopicRecord,
        partition: i32,
        directory: PathBuf,
        last_stop: LastStop,
    ) -> Result<Arc<PartitionLog>, LogError> {
        let settings = self
            .settings(record, partition)
            .map_err(|error| LogError::malformed(&directory, error.to_string()))?;
        let noted = (!last_stop.clean).then(|| noted_recovery_point(self.files.as_ref(), &directory));
        let open = OpenLog {
            files: Arc::clone(&self.files),
            directory,
            topic: record.name.clone(),
            partition,
            settings: Arc::new(settings),
            clock: Arc::clone(&self.clock),
            handles: Arc::clone(&self.handles),
            durability: self.durability,
            log_starts: Arc::clone(&self.log_starts) as Arc<dyn LogStarts>,
            clean: last_stop.clean,
            recovery_point: last_stop.recovery_point.max(noted.flatten().unwrap_or(0)),
            log_start: self.log_starts.get(&record.name, partition),
            producer_expiration_ms: self.producer_expiration_ms,
        };
        Ok(Arc::new(PartitionLog::open_with(open, &self.recovery)?))
    }

    /// Opens a partition after a failure.
    ///
    /// # Errors
    /// It fails again.
    pub fn retry(
        &self,
        record: &TopicRecord,
        partition: i32,
        retry: &OpenRetry,
    ) -> Result<Arc<PartitionLog>, LogError> {
        match retry {
            OpenRetry::Create => self.create(record, partition),
            OpenRetry::Recover {
                directory,
                recovery_point,
                ..
            } => {
                let last_stop = LastStop {
                    clean: false,
                    recovery_point: *recovery_point,
                };
                self.open(record, partition, directory.clone(), last_stop)
            }
        }
    }

    /// Puts a topic together. Its leader epoch is the highest that it ever had, or the one after that.
    pub fn topic(&self, mut record: TopicRecord, partitions: Vec<OpenedLog>, term: Term) -> TopicState {
        let logs = partitions.iter().flatten();
        let written = logs.filter_map(|log| log.highest_leader_epoch()).max();
        record.leader_epoch = record.leader_epoch.max(written.unwrap_or(0));
        if term == Term::Begins {
            record.leader_epoch = record.leader_epoch.saturating_add(1);
        }
        let led = |(index, log): (i32, &OpenedLog)| {
            Partition::new(
                PartitionIndex(index),
                record.leader_epoch,
                log.clone().map_err(|offline| offline.log),
            )
        };
        let topic = Arc::new(ServedTopic {
            name: Arc::from(record.name.as_str()),
            id: record.id,
            internal: topic_names::is_internal(&record.name),
            partitions: (0..).zip(&partitions).map(led).collect(),
        });
        TopicState {
            record,
            topic,
            partitions,
        }
    }
}
