//! The guard's verdict on a data directory at rest: no engine runs, and nothing in the directory is changed.
//!
//! Segments are read with [`tidemark_log::inspect`], positions come from a copy of the state store, and the
//! verdict is the one that a running engine makes. A directory that an engine holds is refused: it is the one
//! to ask.
mod facts;
mod first_trim;

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustix::fs::FlockOperation;
use tidemark_broker::groups::Groups;
use tidemark_broker::groups::commit_lock::CommitLock;
use tidemark_broker::groups::config::GroupConfig;
use tidemark_broker::groups::topics::TopicImage;
use tidemark_core::contract::{ChangeHistory, DesiredTopic, PartitionConfig, ReadersPolicy, Verdict};
use tidemark_core::decision::{UnknownFact, decide};
use tidemark_core::names::collide;
use tidemark_core::positions::{add_gone, forgotten_by_ignoring, recall_expired};
use tidemark_core::reason::Reason;
use tidemark_core::retention::{Activities, CheckPeriod, Gaps, PositionState, Reader};
use tidemark_core::spec_rules::SpecFacts;
use tidemark_core::telemetry::clock::{Clock, millis};
use tidemark_log::error::LogError;
use tidemark_log::fs::files::{DiskFiles, Files};
use tidemark_log::fs::names::partition_directory;
use tidemark_log::inspect::partition::PartitionReport;
use tidemark_log::inspect::{Depth, partition};
use tidemark_log::store::{Store, StoreError, Table};
use uuid::Uuid;

use self::facts::LogsAtRest;
use crate::guard::checker::Proposal;
use crate::guard::facts::ProposedChange;
use crate::guard::logs::ProposedLogs;
use crate::guard::transition::DeclaredTopic;
use crate::guard::{declare, layers, planned, trim_spec};
use crate::readers::consumers::RememberedConsumers;
use crate::readers::owed::OwedRecords;
use crate::refusal::Refusal;
use crate::state::data_directory::DataDirectoryError;
use crate::state::log_starts::DurableLogStarts;
use crate::state::unreadable::UnreadableRecords;
use crate::state::{data_directory, state_check};
use crate::topics::directories::PartitionDirectories;
use crate::topics::record::TopicRecord;
use crate::unreadable;

/// Why a directory at rest cannot be asked.
#[derive(Debug, thiserror::Error)]
pub enum OfflineError {
    #[error("{0} is not a data directory: it holds no state.redb and no logs")]
    NoDataDirectory(PathBuf),
    /// An engine holds it.
    #[error("an engine runs on {0}: ask it with --control")]
    InUse(PathBuf),
    /// A call failed.
    #[error("{path}: {cause}")]
    Io { path: PathBuf, cause: std::io::Error },
    /// The copy of the state store cannot be read.
    #[error("the state store cannot be read: {0}")]
    State(String),
    /// The state store is not the one that was last used here.
    #[error(
        "{0} is older than the last stop of the engine, so the positions of readers are unknown; see `tidemark explain StateMissing`"
    )]
    StateMissing(PathBuf),
    #[error(transparent)]
    DataDirectory(#[from] DataDirectoryError),
    #[error(transparent)]
    Log(#[from] LogError),
    /// An invalid request.
    #[error(transparent)]
    Refused(#[from] Refusal),
}

impl From<StoreError> for OfflineError {
    fn from(error: StoreError) -> Self {
        Self::State(error.to_string())
    }
}

/// A data directory at rest, locked so that no engine starts on it meanwhile.
#[derive(Debug)]
pub struct AtRest {
    data: PathBuf,
    scratch: PathBuf,
    store: Store,
    records: BTreeMap<String, TopicRecord>,
    unreadable: UnreadableRecords,
    log_starts: DurableLogStarts,
    groups: Groups,
    consumers: RememberedConsumers,
    owed: OwedRecords,
    clock: Arc<dyn Clock>,
    check_interval: Duration,
    _lock: Option<fs::File>,
}

impl AtRest {
    /// Opens `data` without changing it; `scratch` is an empty directory for the copy of the state store.
    /// Must be called within a runtime.
    ///
    /// # Errors
    /// When it is not a data directory, an engine holds it, or it cannot be read.
    pub fn open(
        data: &Path,
        scratch: &Path,
        check_interval: Duration,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, OfflineError> {
        let state = data.join("state.redb");
        if let Err(cause) = state.try_exists()
            && cause.kind() == std::io::ErrorKind::PermissionDenied
        {
            return Err(OfflineError::Io { path: state, cause });
        }
        if !state.is_file() || !data.join("logs").is_dir() {
            return Err(OfflineError::NoDataDirectory(data.to_owned()));
        }
        let lock = lock(data)?;
        let recorded = data_directory::recorded_generation(data)?.unwrap_or(0);
        let copy = scratch.join("state.redb");
        fs::copy(&state, &copy).map_err(|cause| OfflineError::Io { path: state, cause })?;
        let store = Store::open(&copy)?;
        if state_check::generation_of(&store)? < recorded {
            return Err(OfflineError::StateMissing(data.join("state.redb")));
        }
        let mut records = BTreeMap::new();
        for (name, value) in store.scan(Table::Topics)? {
            let name = String::from_utf8_lossy(&name).into_owned();
            let record = TopicRecord::decode(&value)
                .map_err(|error| OfflineError::State(format!("topic {name}: {error}")))?;
            records.insert(name, record);
        }
        let files: Arc<dyn Files> = DiskFiles::shared();
        let log_starts = DurableLogStarts::load(store.clone(), files, &data.join("logs"))?;
        let topics = records.values().map(|record| TopicImage {
            name: Arc::from(record.name.as_str()),
            id: record.id,
            partitions: record.partitions,
        });
        let groups = Groups::start(
            store.clone(),
            Arc::clone(&clock),
            GroupConfig::default(),
            Arc::new(CommitLock::default()),
            topics.collect(),
        );
        let groups = groups.map_err(|error| OfflineError::State(error.to_string()))?;
        Ok(Self {
            data: data.to_owned(),
            scratch: scratch.to_owned(),
            unreadable: unreadable::find(&store, records.values())?.0,
            consumers: RememberedConsumers::load(store.clone())?,
            owed: OwedRecords::load(store.clone())?,
            store,
            records,
            log_starts,
            groups,
            clock,
            check_interval,
            _lock: lock,
        })
    }

    /// What a running engine would answer to this desired state.
    ///
    /// # Errors
    /// An invalid setting, or a log that cannot be read.
    pub fn plan(&self, topic: &str, desired: &DesiredTopic) -> Result<Verdict, OfflineError> {
        let record = self.records.get(topic);
        let (files, logs) = (DiskFiles::shared(), self.data.join("logs"));
        let directories = PartitionDirectories {
            files: files.as_ref(),
            logs: &logs,
        };
        let on_disk = directories.colliding(topic, 0..1)?;
        let collision = || {
            self.records
                .keys()
                .map(String::as_str)
                .find(|other| collide(topic, other))
                .or(on_disk.as_deref())
        };
        let facts = SpecFacts {
            owned_instead: planned::owned_instead(self.records.values(), record, desired.owner.as_ref()),
            collides_with: record.map_or_else(collision, |_| None),
            ..planned::facts(topic, record)
        };
        let review = match facts.preview(desired) {
            Ok((review, _)) => review,
            Err(rejection) => return Ok(planned::rejected(rejection)?),
        };
        let target = declare::target(desired)?;
        let layers = match record {
            Some(record) => record.effective(target.layers(&record.last_engine_defaults())),
            None => target.layers(&BTreeMap::new()),
        };
        let declared = declare::declaration(desired, target, layers, Vec::new());
        let proposed = &declared.layers;
        trim_spec::check(desired, proposed)?;
        let mut verdict = match record {
            Some(record) => self.plan_change(record, desired, &declared)?,
            None => {
                let record = TopicRecord::new(topic, Uuid::nil(), review.partitions, proposed.clone(), 0);
                let mut verdict = declare::would_be_created(&record);
                verdict.trim = first_trim::for_new_topic(desired, self.clock.wall_ms());
                verdict
            }
        };
        // The data directory does not say with which flags the next engine starts.
        if review.has_owner && !desired.access.is_empty() && !desired.accepts_unenforced_access {
            verdict.add_not_checked(
                "whether the engine enforces spec.access, which takes --authorization declared",
            );
        }
        let in_force = record.map(TopicRecord::baseline);
        verdict.max_age =
            trim_spec::planned_max_age(topic, desired, in_force, proposed, &verdict, self.check_interval);
        Ok(review.planned(verdict))
    }

    /// The verdict on the settings and the first trim of a topic that exists.
    fn plan_change(
        &self,
        record: &TopicRecord,
        desired: &DesiredTopic,
        declared: &DeclaredTopic,
    ) -> Result<Verdict, OfflineError> {
        let (proposed, now_ms) = (&declared.layers, self.clock.wall_ms());
        let headroom_ms = desired.readers.headroom_ms;
        let period = CheckPeriod {
            now_ms,
            headroom_ms: headroom_ms.unwrap_or_else(|| millis(self.check_interval)),
        };
        let (mut reports, mut gaps) = (BTreeMap::new(), BTreeMap::new());
        for number in 0..record.partitions {
            let (report, skipped) = self.inspect(&record.name, number)?;
            reports.insert(number, report);
            gaps.insert(number, skipped);
        }
        let cross_gaps = |mut readers: Vec<Reader>| {
            for ((partition, report), gaps) in reports.iter().zip(gaps.values()) {
                gaps.move_readers(
                    &mut readers,
                    &desired.readers,
                    *partition,
                    report.log_start..report.log_end,
                );
            }
            readers
        };
        let mut readers = cross_gaps(self.groups.readers(&record.name, record.id, record.partitions));
        let log = |partition| {
            reports
                .get(&partition)
                .map(|report| report.log_start..report.log_end)
        };
        recall_expired(&mut readers, &desired.readers, log);
        let skipped = self.owed.skipped(record.id).into_iter();
        for one in skipped.filter(|one| one.counts(&[], &desired.readers, 0, now_ms)) {
            one.rewind(&mut readers, &desired.readers);
        }
        let with_gaps = |partition| Some(gaps.get(&partition)?.around(log(partition)?));
        let partitions = usize::try_from(record.partitions).unwrap_or(0);
        let consumers = self.consumers.on_topic(record.id);
        let gone = consumers.as_gone(partitions, &desired.readers, with_gaps);
        add_gone(&mut readers, &cross_gaps(gone));
        let mut with_ignored = readers.clone();
        add_gone(
            &mut with_ignored,
            &consumers.as_gone(partitions, &ReadersPolicy::default(), with_gaps),
        );
        readers.extend(desired.readers.declared.iter().map(|declared| {
            let since_ms = declared.unread_since_ms(now_ms).unwrap_or(i64::MIN);
            let positions = reports.values().map(|report| first_unread(report, since_ms));
            Reader::declared(&declared.name, positions.map(PositionState::At))
        }));
        let policy = &desired.readers.with_history(ChangeHistory {
            accepts_loss: record
                .acceptances
                .unspent(desired.accept_loss.as_deref())
                .is_some(),
            ..ChangeHistory::default()
        });
        let change = ProposedChange {
            logs: ProposedLogs {
                record,
                proposal: Proposal::Declared(declared),
                data: &LogsAtRest {
                    reports: &reports,
                    gaps: &gaps,
                },
            },
            policy,
            readers: &readers,
            // No group runs while the engine does not, so all have the safety margin of stopped readers.
            activities: &Activities::default(),
            period,
            // The flags of the next start are not known: without `--kafka-exact` is the default.
            keeps_tombstones: true,
        };
        let mut facts = facts::gather(&change, proposed)?;
        if let Some(why) = self.unreadable.doubt(record.id)
            && layers::might_lower_any(record.baseline(), proposed)
        {
            facts
                .unknown
                .push(UnknownFact::Because(Reason::ReaderUnknown, why));
        }
        let has_records = |partition| log(partition).is_none_or(|offsets| !offsets.is_empty());
        let adoption = record.doubt_about_adoption(proposed, policy, || readers.clone(), has_records);
        facts.unknown.extend(adoption);
        let mut verdict = decide(facts).verdict();
        record.describe(&mut verdict);
        if let Some(warning) = forgotten_by_ignoring(&with_ignored, &desired.readers) {
            verdict.add_warning(warning);
        }
        verdict.changes = record.layers.changes_to(proposed);
        let ceiling = &trim_spec::ceiling_after(&verdict, record, proposed);
        verdict.trim = first_trim::for_existing_topic(desired, ceiling, &reports, &readers, period);
        let log_end = |partition| Some(reports.get(&partition)?.log_end);
        trim_spec::warn_of_trim(
            &mut verdict,
            (record, ceiling),
            &desired.readers,
            &readers,
            log_end,
        );
        Ok(verdict)
    }

    /// The names of its topics.
    pub fn topic_names(&self) -> Vec<String> {
        self.records.keys().cloned().collect()
    }

    /// The acceptances of a loss that a topic has used up.
    pub fn spent_acceptances(&self, topic: &str) -> &[String] {
        self.records
            .get(topic)
            .map_or(&[], |record| &record.acceptances.spent)
    }

    /// The state that a topic has, as a desired state without an owner.
    pub fn declared_state(&self, topic: &str) -> Option<DesiredTopic> {
        let record = self.records.get(topic)?;
        let partitions = record.layers.partition_config.clone().into_iter();
        Some(DesiredTopic {
            config: record.layers.config.clone(),
            partition_config: partitions
                .map(|(partition, config)| PartitionConfig { partition, config })
                .collect(),
            readers: record.readers.clone(),
            trim: record.trim,
            max_age_ms: record.max_age_ms,
            access: record.access.clone(),
            accepts_unenforced_access: record.accepts_unenforced_access,
            deletion_policy: record.deletion_policy,
            deletion_delay_ms: record.deletion_delay_ms,
            ..DesiredTopic::default()
        })
    }

    fn inspect(&self, topic: &str, number: i32) -> Result<(PartitionReport, Gaps), OfflineError> {
        let directory = self.data.join("logs").join(partition_directory(topic, number));
        let depth = Depth {
            batches: true,
            now_ms: self.clock.wall_ms(),
            ..Depth::default()
        };
        let files = DiskFiles::shared();
        let mut report = partition::inspect(files.as_ref(), &directory, depth, &|_| {})?;
        report.log_start = report
            .log_start
            .max(self.log_starts.get(topic, number))
            .min(report.log_end);
        let gaps = partition::stored_gaps(files.as_ref(), &directory)?;
        let gaps = gaps.without_records(|gap| last_data(&report, &gap));
        Ok((report, gaps))
    }
}

impl Drop for AtRest {
    fn drop(&mut self) {
        self.store.close();
        // The copy is no longer needed; if it cannot be removed it stays in the system's temporary directory.
        let _ = fs::remove_dir_all(&self.scratch);
    }
}

/// Takes the lock that an engine would hold; `None` where there is no lock file, as on a copy.
fn lock(data: &Path) -> Result<Option<fs::File>, OfflineError> {
    let path = data.join("lock");
    let file = match fs::File::open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(cause) => return Err(OfflineError::Io { path, cause }),
    };
    match rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(Some(file)),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(OfflineError::InUse(data.to_owned())),
        Err(errno) => Err(OfflineError::Io {
            path,
            cause: errno.into(),
        }),
    }
}

/// Offset of the last record within `range` that is no transaction marker.
fn last_data(report: &PartitionReport, range: &Range<i64>) -> Option<i64> {
    let batches = report
        .segments
        .iter()
        .rev()
        .flat_map(|segment| segment.batches.iter().flatten().rev());
    let data = batches.filter(|batch| !batch.control && batch.record_count != 0);
    data.filter(|batch| batch.base_offset < range.end && batch.last_offset >= range.start)
        .map(|batch| batch.last_offset.min(range.end - 1))
        .next()
}

/// The start of the first batch that may hold a record stamped at or after `since_ms`; the log end without one.
fn first_since(report: &PartitionReport, since_ms: i64) -> i64 {
    let mut young = report.segments.iter().flat_map(|segment| {
        let batches = segment.batches.iter().flatten();
        batches.filter(move |batch| {
            let time_ms = if batch.max_timestamp < 0 {
                segment.modified_ms
            } else {
                batch.max_timestamp
            };
            time_ms >= since_ms
        })
    });
    let first = young.find(|batch| batch.last_offset >= report.log_start);
    first.map_or(report.log_end, |batch| batch.base_offset.max(report.log_start))
}

/// The position of a declared reader: the first offset that may have arrived, or is stamped, at or after
/// `since_ms`.
fn first_unread(report: &PartitionReport, since_ms: i64) -> i64 {
    let mut segments = report.segments.iter().map(tidemark_log::inspect::plan::facts);
    let arrived = segments.find(|segment| segment.is_written_since(since_ms));
    let arrived = arrived.map_or(report.log_end, |segment| {
        segment.base_offset.max(report.log_start)
    });
    arrived.min(first_since(report, since_ms))
}

/// Largest timestamp of the first batch of records at or after `offset`, where it has one.
fn timestamp_from(report: &PartitionReport, offset: i64) -> Option<i64> {
    let batches = report
        .segments
        .iter()
        .flat_map(|segment| segment.batches.iter().flatten());
    let mut unread =
        batches.filter(|batch| !batch.control && batch.record_count != 0 && batch.last_offset >= offset);
    unread
        .next()
        .map(|batch| batch.max_timestamp)
        .filter(|timestamp| *timestamp >= 0)
}
