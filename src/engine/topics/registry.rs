//! The topics of the engine: created, grown, changed and deleted so that a crash at any point leaves the old
//! state or the new one.
//!
//! A new topic is recorded first, then its directories are created, then the record notes that they all were;
//! a client is answered after that. A deletion is recorded first too: from then on the topic is never served
//! again. Its directories are renamed, and removed after the engine's default of `file.delete.delay.ms`; a start
//! continues where a crash stopped.
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tidemark_broker::authorization::Authorizer;
use tidemark_broker::groups::Groups;
use tidemark_core::access::AccessRule;
use tidemark_core::contract::EventKind;
use tidemark_core::failpoints::fail_point;
use tidemark_core::names as topic_names;
use tidemark_core::settings::TopicSettings;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_log::error::{LogError, PathContext as _};
use tidemark_log::fs::files::FileKind;
use tidemark_log::fs::names;
use tidemark_log::store::{Batch, Store, Table};
use tidemark_log::threads;
use tidemark_net::connection_limit;
use tidemark_protocol::creator::Creator;
use uuid::Uuid;

use crate::config::EngineConfig;
use crate::events::Events;
use crate::refusal::Refusal;
use crate::state::new_losses::DurableNewLosses;
use crate::topics::catalog::{Catalog, TopicState};
use crate::topics::checkpoints::Checkpoints;
use crate::topics::commits::groups_with_positions;
use crate::topics::partitions::{OpenedLog, PartitionOpener, Term};
use crate::topics::record::{DeletionRecord, Layers, TopicRecord};
use crate::topics::removals::{self, Removals};

/// The lock on changes of topics, held.
pub(crate) type TopicLock<'a> = MutexGuard<'a, ()>;

/// `1 partition`, `3 partitions`.
pub(crate) fn partitions_of(count: i32) -> String {
    format!("{count} partition{}", if count == 1 { "" } else { "s" })
}

/// Every topic, and the ways to change which there are.
#[derive(Debug)]
pub(crate) struct TopicRegistry {
    pub config: Arc<EngineConfig>,
    pub catalog: Arc<Catalog>,
    pub store: Store,
    pub opener: PartitionOpener,
    pub checkpoints: Checkpoints,
    pub removals: Removals,
    pub groups: Arc<Groups>,
    pub authorizer: Option<Arc<Authorizer>>,
    pub events: Arc<Events>,
    pub metrics: Metrics,
    pub new_losses: Arc<DurableNewLosses>,
    /// One change of topics or settings at a time.
    pub lock: Mutex<()>,
    pub is_closed: AtomicBool,
}

impl TopicRegistry {
    /// Takes the lock on changes.
    ///
    /// # Errors
    /// The engine is stopping.
    pub fn lock(&self) -> Result<TopicLock<'_>, Refusal> {
        let lock = self.lock.lock();
        if self.is_closed.load(Ordering::Acquire) {
            return Err(Refusal::Stopping);
        }
        Ok(lock)
    }

    /// Checks that a topic of this name and size can be created.
    ///
    /// # Errors
    /// An invalid name, one that exists or collides with another, or too many partitions.
    pub fn check_new(&self, name: &str, partitions: i32) -> Result<(), Refusal> {
        let invalid = |reason: String| Refusal::InvalidName {
            name: name.to_owned(),
            reason,
        };
        topic_names::check(name).map_err(|error| invalid(error.to_string()))?;
        if topic_names::is_internal(name) {
            return Err(invalid("Kafka reserves this name".to_owned()));
        }
        let topics = self.catalog.snapshot();
        if topics.by_name(name).is_some() {
            return Err(Refusal::TopicExists {
                name: name.to_owned(),
            });
        }
        if let Some(other) = topics.colliding(name) {
            return Err(Refusal::NameCollision {
                name: name.to_owned(),
                other: other.to_owned(),
            });
        }
        self.check_partition_count(0, partitions, topics.partitions())?;
        self.check_directories(name, 0..partitions)
    }

    fn check_directories(&self, name: &str, added: std::ops::Range<i32>) -> Result<(), Refusal> {
        let other = self.opener.directories().colliding(name, added)?;
        let name = name.to_owned();
        other.map_or(Ok(()), |other| Err(Refusal::NameCollision { name, other }))
    }

    fn check_partition_count(&self, now: i32, wanted: i32, in_all: usize) -> Result<(), Refusal> {
        if wanted < 1 {
            return Err(Refusal::InvalidPartitions(format!(
                "partitions is {wanted}; Number of partitions was set to an invalid non-positive value."
            )));
        }
        let added = usize::try_from(wanted.saturating_sub(now)).unwrap_or(0);
        if in_all.saturating_add(added) > self.config.max_partitions {
            return Err(Refusal::InvalidPartitions(format!(
                "partitions is {wanted}; with the existing {in_all} this engine would hold more than its limit of {}",
                self.config.max_partitions
            )));
        }
        Ok(())
    }

    /// Checks that `added` partitions leave enough for declared topics, and for other clients than `made_by`:
    /// topics without a Topic resource have three quarters of all partitions, and of these one creator has as
    /// many as [`connection_limit::may_take`] lets it.
    ///
    /// # Errors
    /// They do not.
    pub fn check_undeclared(&self, added: i32, made_by: Option<&Creator>) -> Result<(), Refusal> {
        let topics = self.catalog.snapshot();
        let (there, created) = topics.undeclared_partitions(made_by);
        let most = self.config.max_partitions / 4 * 3;
        let more = usize::try_from(added).unwrap_or(0);
        if there.saturating_add(more) > most {
            return Err(Refusal::InvalidPartitions(format!(
                "{added} more partitions are too many: topics without a Topic resource have {there} of the {most} that they may have"
            )));
        }
        if !connection_limit::may_take(created, most - there, more) {
            let client = made_by.map_or_else(|| "this client".to_owned(), Creator::to_string);
            return Err(Refusal::InvalidPartitions(format!(
                "{added} more partitions are too many for {client}, which created {created}: the remaining {} for topics without a Topic resource \
                 are shared with other clients",
                most - there
            )));
        }
        Ok(())
    }

    /// A record for a topic that is to be created now.
    pub(crate) fn new_record(&self, name: &str, partitions: i32, layers: Layers) -> TopicRecord {
        TopicRecord::new(
            name,
            Uuid::new_v4(),
            partitions,
            layers,
            self.config.clock.wall_ms(),
        )
    }

    /// Creates a topic whose record was checked.
    ///
    /// # Errors
    /// The disk does not take it; nothing of it stays.
    pub fn create(&self, _lock: &TopicLock<'_>, record: TopicRecord) -> Result<Arc<TopicState>, Refusal> {
        self.checkpoints.forget(&record.name)?;
        let mut batch = Batch::new();
        self.opener.log_starts.forget(&record.name, &mut batch);
        self.store_record_with(&record, batch)?;
        fail_point("topics::recorded");
        match self.create_directories(record, Vec::new()) {
            Ok(state) => {
                self.publish(Arc::clone(&state));
                let record = &state.record;
                let count = partitions_of(record.partitions);
                let message = format!("topic {} was created with {count}", record.name);
                self.emit(EventKind::TopicCreated, record, message);
                Ok(state)
            }
            Err((record, error)) => {
                self.undo_creation(&record);
                Err(error.into())
            }
        }
    }

    fn undo_creation(&self, record: &TopicRecord) {
        self.remove_directories(&record.name, 0..record.partitions);
        let mut batch = Batch::new();
        batch.remove(Table::Topics, record.name.as_str());
        if let Err(error) = self.store.write_blocking(batch) {
            tracing::warn!(%error, topic = record.name, "cannot roll back the failed creation of a topic; the next start will create it");
        }
    }

    /// Removes directories of partitions that never held a record.
    fn remove_directories(&self, topic: &str, partitions: std::ops::Range<i32>) {
        for partition in partitions {
            let directory = self
                .opener
                .logs
                .join(names::partition_directory(topic, partition));
            let vacant = self.opener.directories().check_vacant(topic, partition);
            let remove =
                |()| removals::remove(self.opener.files.as_ref(), &directory).at("remove", &directory);
            if let Err(error) = vacant.and_then(remove) {
                tracing::warn!(directory = %directory.display(), %error, "cannot remove the directory of a partition whose creation failed");
            }
        }
    }

    /// Grows a topic to `count` partitions; all of them count for `made_by` then.
    ///
    /// # Errors
    /// Not more than there are, too many, their directories are those of another topic, or the disk does not
    /// take them.
    pub fn grow(
        &self,
        _lock: &TopicLock<'_>,
        topic: &TopicState,
        count: i32,
        made_by: Option<Creator>,
        validate_only: bool,
    ) -> Result<Arc<TopicState>, Refusal> {
        let now = topic.record.partitions;
        if count == now {
            return Err(Refusal::InvalidPartitions(format!(
                "Topic already has {now} partition(s)."
            )));
        }
        if count < now {
            return Err(Refusal::InvalidPartitions(format!(
                "The topic {} currently has {now} partition(s); {count} would not be an increase.",
                topic.record.name
            )));
        }
        self.check_partition_count(now, count, self.catalog.snapshot().partitions())?;
        self.check_directories(&topic.record.name, now..count)?;
        let mut record = topic.record.clone();
        record.partitions = count;
        record.made_by = made_by.or(record.made_by);
        if validate_only {
            let state = self
                .opener
                .topic(record, topic.partitions.clone(), Term::Continues);
            return Ok(Arc::new(state));
        }
        let groups = groups_with_positions(&self.groups, topic);
        self.groups
            .extend_expired(&groups, (&record.name, count), |positions| {
                self.store_record_with(&record, positions)
            })?;
        fail_point("topics::growth-recorded");
        match self.create_directories(record, topic.partitions.clone()) {
            Ok(state) => {
                self.publish(Arc::clone(&state));
                let message = format!("topic {} has {count} partitions now", state.record.name);
                self.emit(EventKind::TopicChanged, &state.record, message);
                Ok(state)
            }
            Err((_, error)) => {
                self.remove_directories(&topic.record.name, now..count);
                if let Err(error) = self.store_record(&topic.record) {
                    tracing::warn!(%error, "cannot roll back the failed addition of partitions; the next start will create them");
                }
                Err(error.into())
            }
        }
    }

    pub(super) fn store_record(&self, record: &TopicRecord) -> Result<(), Refusal> {
        self.store_record_with(record, Batch::new())
    }

    fn store_record_with(&self, record: &TopicRecord, mut batch: Batch) -> Result<(), Refusal> {
        batch.put_json(Table::Topics, record.name.as_str(), record);
        Ok(self.store.write_blocking(batch)?)
    }

    /// Creates the directories that are still missing, and notes that they were.
    fn create_directories(
        &self,
        mut record: TopicRecord,
        mut partitions: Vec<OpenedLog>,
    ) -> Result<Arc<TopicState>, (Box<TopicRecord>, LogError)> {
        let missing: Vec<i32> = (record.directories..record.partitions).collect();
        let created = threads::map(&missing, threads::FOR_FSYNCS, |partition| {
            let created = self.opener.create(&record, *partition);
            fail_point("topics::one-directory-made");
            created
        });
        for log in created {
            match log {
                Ok(log) => partitions.push(Ok(log)),
                Err(error) => return Err((Box::new(record), error)),
            }
        }
        let failed = |action, path: PathBuf, source| LogError::Io { action, path, source };
        if let Err(source) = self.opener.files.sync_dir(&self.opener.logs) {
            return Err((
                Box::new(record),
                failed("fsync", self.opener.logs.clone(), source),
            ));
        }
        record.directories = record.partitions;
        let mut batch = Batch::new();
        batch.put_json(Table::Topics, record.name.as_str(), &record);
        if let Err(error) = self.store.write_blocking(batch) {
            let path = self.store.path().to_path_buf();
            return Err((Box::new(record), failed("write", path, error.to_io_error())));
        }
        fail_point("topics::directories-made");
        Ok(Arc::new(self.opener.topic(record, partitions, Term::Continues)))
    }

    /// Stores the record of a topic together with `batch`, and brings its settings into force.
    ///
    /// # Errors
    /// Invalid settings, or the store does not take it; nothing changed.
    pub fn replace(
        &self,
        _lock: &TopicLock<'_>,
        topic: &TopicState,
        record: TopicRecord,
        batch: Batch,
    ) -> Result<Arc<TopicState>, Refusal> {
        let mut settings = Vec::with_capacity(topic.partitions.len());
        for (partition, log) in topic.logs() {
            let own = self.opener.settings(&record, partition);
            settings.push((
                log,
                Arc::new(own.map_err(|error| Refusal::invalid("config", &error))?),
            ));
        }
        self.store_record_with(&record, batch)?;
        fail_point("guard::persisted");
        for (log, own) in settings {
            if *log.settings() != *own {
                log.set_settings(own);
            }
        }
        let state = Arc::new(TopicState {
            record,
            topic: Arc::clone(&topic.topic),
            partitions: topic.partitions.clone(),
        });
        self.set_access(&state.record.name, &state.record.access);
        self.catalog.put(Arc::clone(&state));
        Ok(state)
    }

    /// Deletes a topic, which the guard allowed, together with writing `batch`.
    ///
    /// # Errors
    /// The store does not take it; the topic stays.
    pub fn delete(
        &self,
        _lock: &TopicLock<'_>,
        topic: &Arc<TopicState>,
        mut batch: Batch,
        message: String,
    ) -> Result<(), Refusal> {
        let record = &topic.record;
        // As in Kafka's `LogManager`, the topic's own value is for segments only.
        let of_broker = TopicSettings::resolve(&[&self.config.defaults]).unwrap_or_default();
        let delay_ms = of_broker.file_delete_delay_ms;
        let deletion = DeletionRecord {
            id: record.id,
            name: record.name.clone(),
            partitions: record.partitions,
            at_ms: self.config.clock.wall_ms(),
            delay_ms,
        };
        batch
            .remove(Table::Topics, record.name.as_str())
            .remove(Table::PendingChanges, record.name.as_str())
            .put_json(Table::Deletions, record.id.as_bytes().to_vec(), &deletion);
        self.opener.log_starts.forget(&record.name, &mut batch);
        if let Err(error) = self.store.write_blocking(batch) {
            // Where it failed late the topic is deleted all the same. Serving it on would acknowledge what
            // the next start removes.
            let found = self.store.get(Table::Topics, record.name.as_bytes());
            if !matches!(found, Ok(None)) {
                return Err(error.into());
            }
            tracing::error!(topic = record.name, %error, "topic deleted, but a power loss could undo the deletion");
        }
        fail_point("topics::deletion-recorded");
        self.catalog.remove(&record.name);
        self.set_access(&record.name, &[]);
        // Before a topic of the same name can be created; nothing has to wait until it is durable.
        drop(self.groups.remove_topic(&record.name));
        for (_, log) in topic.logs() {
            log.retire();
        }
        self.mark_directories(record, delay_ms);
        if let Err(error) = self.checkpoints.cleaner.forget(&record.name) {
            tracing::warn!(topic = record.name, %error, "cannot remove a deleted topic from the cleaner's checkpoint");
        }
        self.emit(EventKind::TopicDeleted, record, message);
        Ok(())
    }

    fn mark_directories(&self, record: &TopicRecord, delay_ms: i64) {
        let (logs, files) = (&self.opener.logs, &self.opener.files);
        let delay = Duration::from_millis(u64::try_from(delay_ms).unwrap_or(0));
        let due = self.config.clock.monotonic().saturating_add(delay);
        let unique = record.id.simple().to_string();
        let of_others = match self
            .opener
            .directories()
            .of_others(&record.name, 0..record.partitions)
        {
            Ok(of_others) => of_others,
            Err(error) => {
                tracing::warn!(topic = record.name, %error, "cannot find the partitions of a deleted topic; they are removed at the next start");
                return;
            }
        };
        for partition in (0..record.partitions).filter(|partition| !of_others.contains_key(partition)) {
            let live = logs.join(names::partition_directory(&record.name, partition));
            let marked = logs.join(names::deleted_directory(&record.name, partition, &unique));
            let is_foreign = |found: tidemark_log::fs::files::FileInfo| found.kind != FileKind::Directory;
            if files.metadata(&live).is_ok_and(is_foreign) {
                tracing::warn!(path = %live.display(), "a link or a file has replaced a partition directory; it is not removed");
                continue;
            }
            match files.rename(&live, &marked) {
                Ok(()) => self.removals.add(marked, record.id, due),
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                Err(error) => {
                    tracing::warn!(directory = %live.display(), %error,
                        "cannot rename a deleted partition; it is removed at the next start");
                }
            }
            fail_point("topics::one-directory-marked");
        }
        if let Err(error) = files.sync_dir(logs) {
            tracing::warn!(%error, "cannot sync the log directory after the deletion of a topic; if a power loss undoes the renames, the next start repeats them");
        }
    }

    /// Removes directories whose delay is over, and the records of deletions that are complete.
    pub(crate) fn run_removals(&self) {
        if self.removals.is_empty() {
            return;
        }
        let now = self.config.clock.monotonic();
        let finished = self.removals.run(self.opener.files.as_ref(), now);
        let mut batch = Batch::new();
        for id in finished {
            batch.remove(Table::Deletions, id.as_bytes().to_vec());
        }
        if let Err(error) = self.store.write_blocking(batch) {
            tracing::debug!(%error, "cannot remove completed topic deletions from the state store");
        }
    }

    /// Whether the leader epochs that clients know are stored; stores those that are not yet. Clients ignore
    /// a broker that names an older one than they know, and would be answered for ever that theirs is
    /// unknown.
    pub(crate) fn store_leader_epochs(&self) -> bool {
        let mut batch = Batch::new();
        for topic in self.catalog.snapshot().iter() {
            let record = &topic.record;
            let stored = self.store.get(Table::Topics, record.name.as_bytes());
            let known = stored
                .ok()
                .flatten()
                .and_then(|value| TopicRecord::decode(&value).ok());
            if known.is_none_or(|known| known.leader_epoch < record.leader_epoch) {
                batch.put_json(Table::Topics, record.name.as_str(), record);
            }
        }
        batch.is_empty() || self.store.write_blocking(batch).is_ok()
    }

    fn set_access(&self, topic: &str, rules: &[AccessRule]) {
        if let Some(authorizer) = &self.authorizer {
            authorizer.set_rules(topic, rules);
        }
    }

    fn publish(&self, topic: Arc<TopicState>) {
        let record = &topic.record;
        self.set_access(&record.name, &record.access);
        self.groups.set_topic(&record.name, record.id, record.partitions);
        self.catalog.put(topic);
    }

    fn emit(&self, kind: EventKind, record: &TopicRecord, message: String) {
        self.events
            .emit(kind, &record.name, record.owner.as_ref(), message);
    }
}
