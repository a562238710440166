//! Puts the components of an engine together, from what its data directory holds.
use std::path::Path;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tidemark_broker::authorization::Authorizer;
use tidemark_broker::groups::commit_lock::CommitLock;
use tidemark_broker::groups::topics::TopicImage;
use tidemark_broker::groups::{GroupConfig, Groups};
use tidemark_broker::transactions::{TransactionConfig, Transactions};
use tidemark_core::access::Operation;
use tidemark_core::contract::Outcome;
use tidemark_core::retention::DeletionReason;
use tidemark_core::telemetry::clock::millis;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_log::flush::Flusher;
use tidemark_log::fs::below::FilesBelow;
use tidemark_log::fs::files::{FileKind, Files};
use tidemark_log::fs::handles::HandleCache;
use tidemark_log::store::{Store, Table};
use tokio_util::sync::CancellationToken;

use crate::clients::transactions::EngineTransactionHost;
use crate::config::EngineConfig;
use crate::control::{Control, ControlBackend};
use crate::events::Events;
use crate::guard::checker::Checker;
use crate::guard::pending_runner::PendingRunner;
use crate::guard::{Guard, LossLedger};
use crate::observe::observer::Observer;
use crate::observe::scrape::{Scrape, ScrapeCollector};
use crate::readers::TopicReaders;
use crate::readers::consumers::RememberedConsumers;
use crate::readers::owed::OwedRecords;
use crate::readers::unreported::UnreportedLosses;
use crate::readers::vanished::VanishedReaders;
use crate::readers::watch::ReaderWatch;
use crate::resources::Resources;
use crate::state::clock_guard::{ClockGuard, Earlier};
use crate::state::data_directory::DataDirectory;
use crate::state::log_starts::DurableLogStarts;
use crate::state::new_losses::DurableNewLosses;
use crate::state::producer_ids::ProducerIds;
use crate::state::state_check::{StateCheck, generation_of};
use crate::stop::Running;
use crate::topics::alter;
use crate::topics::catalog::Catalog;
use crate::topics::checkpoints::Checkpoints;
use crate::topics::load::TopicScan;
use crate::topics::partitions::PartitionOpener;
use crate::topics::registry::TopicRegistry;
use crate::topics::removals::Removals;
use crate::upkeep::cleaner::{Cleaner, CleanerState};
use crate::upkeep::flushes::PeriodicFlushes;
use crate::upkeep::health::{AskFileSystem, StorageHealth};
use crate::upkeep::housekeeping::{Housekeeping, StopSignal};
use crate::upkeep::kept_tombstones::KeptTombstones;
use crate::upkeep::reader_summaries::{Listeners, ReaderReports};
use crate::upkeep::retention_passes::max_age::{AgedTopics, MaxAgeWatch};
use crate::upkeep::retention_passes::trim::{TrimProgressByTopic, Trimmer};
use crate::upkeep::retention_passes::{PassState, RetentionPasses};
use crate::{Engine, EngineError};

/// The file system that an engine works on.
#[derive(Debug, Clone)]
pub struct Platform {
    pub files: Arc<dyn Files>,
    /// How the volume is asked for its state.
    pub ask: AskFileSystem,
}

impl Platform {
    pub fn of(config: &EngineConfig) -> Self {
        Self {
            files: FilesBelow::shared(&config.data),
            ask: AskFileSystem::default(),
        }
    }
}

/// Opens everything and serves nothing. Blocks.
pub(super) fn load(
    mut config: EngineConfig,
    directory: DataDirectory,
    platform: Platform,
    stop: CancellationToken,
    control: &Control,
) -> Result<Arc<Engine>, EngineError> {
    config.defaults = alter::check(&config.defaults, "KEY").map_err(EngineError::Defaults)?;
    begin_counting(control.metrics());
    let (wiring, scan) = Wiring::open(config, directory, platform, control)?;
    let engine = Arc::new(wiring.engine(&scan, stop)?);
    engine.state_check.report(&engine.events);
    scan.open(&engine.topics);
    // A later start that does not find it knows that it is lost.
    engine.clock_guard.store(&engine.topics.store);
    let directory_id = engine.directory.identity().directory_id.clone();
    let scrape = ScrapeCollector::new(Arc::downgrade(&engine.scrape), directory_id);
    engine.metrics.register(Box::new(scrape));
    Ok(engine)
}

/// What the upper components are made of.
struct Wiring<'a> {
    config: Arc<EngineConfig>,
    control: &'a Control,
    directory: Arc<DataDirectory>,
    files: Arc<dyn Files>,
    resources: Resources,
    store: Store,
    log_starts: Arc<DurableLogStarts>,
    new_losses: Arc<DurableNewLosses>,
    producer_ids: Arc<ProducerIds>,
    authorizer: Option<Arc<Authorizer>>,
    commit_lock: Arc<CommitLock>,
    groups: Arc<Groups>,
    consumers: Arc<RememberedConsumers>,
    owed: Arc<OwedRecords>,
    listeners: Arc<Listeners>,
    catalog: Arc<Catalog>,
    state_check: Arc<StateCheck>,
    clock_guard: Arc<ClockGuard>,
    events: Arc<Events>,
    health: Arc<StorageHealth>,
}

impl<'a> Wiring<'a> {
    /// Reads what is stored, except for the logs.
    fn open(
        config: EngineConfig,
        directory: DataDirectory,
        Platform { files, ask }: Platform,
        control: &'a Control,
    ) -> Result<(Self, TopicScan), EngineError> {
        let resources = Resources::share_out(&config);
        let store = Store::open(&directory.state())?;
        let logs = directory.logs();
        let log_starts = DurableLogStarts::load(store.clone(), Arc::clone(&files), &logs)?;
        let new_losses = DurableNewLosses::load(store.clone(), Arc::clone(&control.metrics().new_losses))?;
        let is_new_store = store.scan(Table::Topics)?.is_empty();
        let generation = generation_of(&store)?;
        let producer_ids = producer_ids(&config, &store, is_new_store, files.as_ref(), &logs)?;
        let mut scan = TopicScan::take(&config, files.as_ref(), &store, &logs)?;
        let authorizer = authorizer(&config, control.metrics(), &scan);
        let group_config = GroupConfig {
            max_bytes: resources.group_bytes,
            max_fetcher_bytes: resources.fetcher_bytes,
            offsets_retention_ms: millis(config.offsets_retention),
            authorizer: authorizer.clone(),
            ..GroupConfig::default()
        };
        let (commit_lock, listeners) = (Arc::default(), Arc::<Listeners>::default());
        let groups = groups(&config, group_config, &store, &commit_lock, &scan)?;
        groups.listen(Arc::<Listeners>::clone(&listeners));
        // Nothing is changed before everything stored could be read.
        scan.take_marker(files.as_ref(), &logs)?;
        let found = scan.records().map(|record| record.id).collect();
        let state_check = StateCheck::new(&directory, &store, generation, found, is_new_store);
        scan.exclude_lost_from_adoption(|topic| state_check.doubt(topic).is_some());
        let (unreadable, marks) = crate::unreadable::find(&store, scan.records())?;
        state_check.distrust(&store, unreadable, marks);
        let earlier = Earlier::load(&store, is_new_store)?;
        groups.postpone_expiration(earlier.away_ms(config.clock.wall_ms()));
        let hold = (!config.kafka_exact).then_some(config.clock_jump_hold);
        let wiring = Self {
            clock_guard: Arc::new(ClockGuard::new(Arc::clone(&config.clock), hold, &earlier)),
            events: Arc::new(Events::load(Arc::clone(&config.clock), &config.data)),
            health: Arc::new(StorageHealth::new(&logs, config.reserved_bytes, ask)),
            config: Arc::new(config),
            log_starts: Arc::new(log_starts),
            new_losses: Arc::new(new_losses),
            producer_ids: Arc::new(producer_ids),
            groups: Arc::new(groups),
            consumers: Arc::new(RememberedConsumers::load(store.clone())?),
            owed: Arc::new(OwedRecords::load(store.clone())?),
            state_check: Arc::new(state_check),
            catalog: Arc::default(),
            control,
            directory: Arc::new(directory),
            files,
            resources,
            store,
            authorizer,
            commit_lock,
            listeners,
        };
        Ok((wiring, scan))
    }

    fn engine(self, scan: &TopicScan, stop: CancellationToken) -> Result<Engine, EngineError> {
        let topics = Arc::new(self.topics(scan));
        let watch = Arc::new(self.reader_watch());
        let guard = Arc::new(self.guard(&topics, &watch)?);
        let runner = Arc::new(PendingRunner {
            guard: Arc::clone(&guard),
        });
        let passes = Arc::new(self.passes(&watch, &runner)?);
        let cleaner = Arc::new(self.cleaner(&topics));
        let reports = Arc::new(self.reader_reports());
        let observer = Arc::new(self.observer(&passes, &cleaner, &reports));
        Ok(Engine {
            transactions: Arc::clone(&passes.transactions),
            control_backend: Arc::new(self.control_backend(&guard, &passes, &observer)),
            scrape: Arc::new(Scrape {
                observer: Arc::clone(&observer),
                guard: Arc::clone(&guard),
            }),
            observer,
            housekeeping: Arc::new(self.housekeeping(&topics, &passes, reports)),
            flushes: Arc::new(self.flushes()),
            config: self.config,
            directory: self.directory,
            events: self.events,
            metrics: self.control.metrics().clone(),
            health: self.health,
            clock_guard: self.clock_guard,
            state_check: self.state_check,
            producer_ids: self.producer_ids,
            groups: self.groups,
            topics,
            guard,
            runner,
            passes,
            cleaner,
            client_limits: self.resources.clients,
            credentials: self.control.credentials().clone(),
            broker: OnceLock::new(),
            control: OnceLock::new(),
            running: Running {
                stop,
                threads: Mutex::default(),
                servers: Mutex::default(),
            },
        })
    }

    fn transactions(&self) -> Result<Arc<Transactions>, EngineError> {
        let config = TransactionConfig {
            max_timeout: self.config.max_transaction_timeout,
            max_bytes: self.resources.transaction_bytes,
        };
        let host = Arc::new(EngineTransactionHost {
            catalog: Arc::clone(&self.catalog),
            producer_ids: Arc::clone(&self.producer_ids),
            clock_guard: Arc::clone(&self.clock_guard),
        });
        let (groups, clock) = (Arc::clone(&self.groups), Arc::clone(&self.config.clock));
        let metrics = self.control.metrics().clone();
        Ok(Transactions::load(
            config,
            self.store.clone(),
            groups,
            host,
            clock,
            metrics,
        )?)
    }

    fn control_backend(
        &self,
        guard: &Arc<Guard>,
        passes: &Arc<RetentionPasses>,
        observer: &Arc<Observer>,
    ) -> ControlBackend {
        ControlBackend {
            rules: Default::default(),
            clock: Arc::clone(&self.config.clock),
            runner: Arc::clone(&passes.runner),
            observer: Arc::clone(observer),
            topics: Arc::clone(&guard.topics),
            guard: Arc::clone(guard),
            passes: Arc::clone(passes),
            clock_guard: Arc::clone(&self.clock_guard),
            state_check: Arc::clone(&self.state_check),
            health: Arc::clone(&self.health),
            directory: Arc::clone(&self.directory),
            events: Arc::clone(&self.events),
        }
    }

    fn readers(&self) -> TopicReaders {
        TopicReaders {
            check_interval_ms: millis(self.config.check_interval),
            offsets_retention_ms: millis(self.config.offsets_retention),
            groups: Arc::clone(&self.groups),
            clock_guard: Arc::clone(&self.clock_guard),
            clock: Arc::clone(&self.config.clock),
            consumers: Arc::clone(&self.consumers),
            owed: Arc::clone(&self.owed),
            commit_moves: Arc::clone(&self.listeners.commit_moves),
        }
    }

    fn topics(&self, scan: &TopicScan) -> TopicRegistry {
        TopicRegistry {
            config: Arc::clone(&self.config),
            catalog: Arc::clone(&self.catalog),
            store: self.store.clone(),
            checkpoints: Checkpoints::new(
                self.directory.logs(),
                Arc::clone(&self.files),
                Arc::clone(&self.log_starts),
                scan.recovery_points().clone(),
            ),
            opener: PartitionOpener {
                logs: self.directory.logs(),
                files: Arc::clone(&self.files),
                clock: Arc::clone(&self.config.clock),
                handles: HandleCache::new(self.resources.open_files),
                log_starts: Arc::clone(&self.log_starts),
                recovery: self.control.recovery(),
                durability: self.config.durability,
                producer_expiration_ms: millis(self.config.producer_id_expiration),
                max_expanded_batch_bytes: self
                    .config
                    .max_expanded_batch_bytes
                    .try_into()
                    .unwrap_or(i64::MAX),
            },
            removals: Removals::default(),
            authorizer: self.authorizer.clone(),
            groups: Arc::clone(&self.groups),
            events: Arc::clone(&self.events),
            metrics: self.control.metrics().clone(),
            new_losses: Arc::clone(&self.new_losses),
            lock: Mutex::new(()),
            is_closed: false.into(),
        }
    }

    fn guard(&self, topics: &Arc<TopicRegistry>, watch: &Arc<ReaderWatch>) -> Result<Guard, EngineError> {
        Ok(Guard {
            config: Arc::clone(&self.config),
            topics: Arc::clone(topics),
            groups: Arc::clone(&self.groups),
            checker: Checker {
                readers: self.readers(),
                clock_guard: Arc::clone(&self.clock_guard),
                state_check: Arc::clone(&self.state_check),
                keeps_tombstones: !self.config.kafka_exact,
            },
            pending: Arc::clone(&self.listeners.pending),
            commit_lock: Arc::clone(&self.commit_lock),
            losses: LossLedger::load(&self.store)?,
            vanished: Arc::new(VanishedReaders::load(Arc::clone(watch), self.store.clone())?),
            events: Arc::clone(&self.events),
            metrics: self.control.metrics().clone(),
        })
    }

    fn reader_watch(&self) -> ReaderWatch {
        ReaderWatch {
            catalog: Arc::clone(&self.catalog),
            readers: self.readers(),
            clock_guard: Arc::clone(&self.clock_guard),
            events: Arc::clone(&self.events),
            metrics: self.control.metrics().clone(),
            new_losses: Arc::clone(&self.new_losses),
            alert_below: self.config.headroom_alert,
            dangers: Mutex::default(),
            cut: Mutex::default(),
        }
    }

    fn passes(
        &self,
        watch: &Arc<ReaderWatch>,
        runner: &Arc<PendingRunner>,
    ) -> Result<RetentionPasses, EngineError> {
        Ok(RetentionPasses {
            unreported: UnreportedLosses::load(self.store.clone())?,
            transactions: self.transactions()?,
            vanished: Arc::clone(&runner.guard.vanished),
            config: Arc::clone(&self.config),
            catalog: Arc::clone(&self.catalog),
            readers: self.readers(),
            watch: Arc::clone(watch),
            pending: Arc::clone(&self.listeners.pending),
            runner: Arc::clone(runner),
            commit_lock: Arc::clone(&self.commit_lock),
            clock_guard: Arc::clone(&self.clock_guard),
            state_check: Arc::clone(&self.state_check),
            health: Arc::clone(&self.health),
            events: Arc::clone(&self.events),
            metrics: self.control.metrics().clone(),
            trimmer: Trimmer {
                config: Arc::clone(&self.config),
                catalog: Arc::clone(&self.catalog),
                readers: self.readers(),
                vanished: Arc::clone(&runner.guard.vanished),
                pending: Arc::clone(&self.listeners.pending),
                commit_lock: Arc::clone(&self.commit_lock),
                clock_guard: Arc::clone(&self.clock_guard),
                state_check: Arc::clone(&self.state_check),
                events: Arc::clone(&self.events),
                metrics: self.control.metrics().clone(),
                running: Mutex::default(),
                topics: TrimProgressByTopic::default(),
                sums: Mutex::default(),
            },
            max_age: MaxAgeWatch {
                config: Arc::clone(&self.config),
                pending: Arc::clone(&self.listeners.pending),
                clock_guard: Arc::clone(&self.clock_guard),
                events: Arc::clone(&self.events),
                topics: AgedTopics::default(),
            },
            state: PassState::default(),
        })
    }

    fn cleaner(&self, topics: &Arc<TopicRegistry>) -> Cleaner {
        Cleaner {
            config: Arc::clone(&self.config),
            topics: Arc::clone(topics),
            readers: self.readers(),
            commit_lock: Arc::clone(&self.commit_lock),
            clock_guard: Arc::clone(&self.clock_guard),
            state_check: Arc::clone(&self.state_check),
            events: Arc::clone(&self.events),
            metrics: self.control.metrics().clone(),
            pending: Arc::clone(&self.listeners.pending),
            map_bytes: self.resources.key_map_bytes,
            health: Arc::clone(&self.health),
            kept_tombstones: KeptTombstones::load(topics.store.clone()),
            state: CleanerState::default(),
        }
    }

    fn reader_reports(&self) -> ReaderReports {
        ReaderReports {
            catalog: Arc::clone(&self.catalog),
            readers: self.readers(),
            pending: Arc::clone(&self.listeners.pending),
            summaries: Arc::clone(&self.listeners.summaries),
            events: Arc::clone(&self.events),
            clock: Arc::clone(&self.config.clock),
        }
    }

    fn observer(
        &self,
        passes: &Arc<RetentionPasses>,
        cleaner: &Arc<Cleaner>,
        reports: &Arc<ReaderReports>,
    ) -> Observer {
        Observer {
            cleaner: Arc::clone(cleaner),
            credentials: self.control.credentials().clone(),
            store: self.store.clone(),
            config: Arc::clone(&self.config),
            catalog: Arc::clone(&self.catalog),
            pending: Arc::clone(&self.listeners.pending),
            readers: self.readers(),
            reports: Arc::clone(reports),
            passes: Arc::clone(passes),
            clock_guard: Arc::clone(&self.clock_guard),
            state_check: Arc::clone(&self.state_check),
            health: Arc::clone(&self.health),
        }
    }

    fn flushes(&self) -> PeriodicFlushes {
        PeriodicFlushes {
            config: Arc::clone(&self.config),
            catalog: Arc::clone(&self.catalog),
            flusher: Flusher::default(),
            stop: StopSignal::default(),
        }
    }

    fn housekeeping(
        &self,
        topics: &Arc<TopicRegistry>,
        passes: &Arc<RetentionPasses>,
        reports: Arc<ReaderReports>,
    ) -> Housekeeping {
        Housekeeping {
            config: Arc::clone(&self.config),
            topics: Arc::clone(topics),
            groups: Arc::clone(&self.groups),
            passes: Arc::clone(passes),
            runner: Arc::clone(&passes.runner),
            reports,
            clock_guard: Arc::clone(&self.clock_guard),
            health: Arc::clone(&self.health),
            events: Arc::clone(&self.events),
            stop: StopSignal::default(),
            findings: Mutex::default(),
            last_volume_bytes: Mutex::default(),
            last_largest: Mutex::default(),
            closed_and_flushed: 0.into(),
            failed_ticks: 0.into(),
        }
    }
}

/// Series whose labels are known from the start begin at 0, so that the first of each kind shows as an
/// increase.
fn begin_counting(metrics: &Metrics) {
    for reason in DeletionReason::ALL {
        metrics.retention_deleted(reason.as_str(), 0, 0, 0);
    }
    metrics.retention_deleted(tidemark_core::trim::DELETION_REASON, 0, 0, 0);
    for outcome in Outcome::ALL {
        metrics.verdicts(outcome.as_str(), 0);
    }
    // Where a client without access is stopped first.
    for (api, operation) in [
        ("Metadata", Operation::Describe),
        ("FindCoordinator", Operation::Describe),
        ("Produce", Operation::Write),
        ("Fetch", Operation::Read),
        ("OffsetCommit", Operation::Read),
    ] {
        metrics.authorization_denied(api, operation.as_str(), 0);
    }
}

/// Producer ids that begin beyond whatever an earlier store or broker can have assigned, unless the directory
/// never held anything.
fn producer_ids(
    config: &EngineConfig,
    store: &Store,
    is_new_store: bool,
    files: &dyn Files,
    logs: &Path,
) -> Result<ProducerIds, EngineError> {
    let is_directory = |entry: &tidemark_log::fs::files::DirectoryEntry| entry.kind == FileKind::Directory;
    let is_empty = files
        .list(logs)
        .is_ok_and(|entries| !entries.iter().any(is_directory));
    let first = match is_new_store && is_empty {
        true => 0,
        false => config.clock.wall_ms().max(0) << 10,
    };
    Ok(ProducerIds::load(store.clone(), first)?)
}

/// With the rules of the topics that were found; `None` without authorization.
fn authorizer(config: &EngineConfig, metrics: &Metrics, scan: &TopicScan) -> Option<Arc<Authorizer>> {
    let authorizer = Authorizer::new(
        config.authorization.clone()?,
        Arc::clone(&config.clock),
        metrics.clone(),
    );
    scan.records()
        .for_each(|record| authorizer.set_rules(&record.name, &record.access));
    Some(Arc::new(authorizer))
}

fn groups(
    config: &EngineConfig,
    group_config: GroupConfig,
    store: &Store,
    commit_lock: &Arc<CommitLock>,
    scan: &TopicScan,
) -> Result<Groups, EngineError> {
    let topics = scan.records().map(|record| TopicImage {
        name: Arc::from(record.name.as_str()),
        id: record.id,
        partitions: record.partitions,
    });
    let clock = Arc::clone(&config.clock);
    let commit_lock = Arc::clone(commit_lock);
    Groups::start(store.clone(), clock, group_config, commit_lock, topics.collect()).map_err(|error| {
        EngineError::State {
            what: error.to_string(),
        }
    })
}
