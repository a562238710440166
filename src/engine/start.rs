//! Puts an engine together: directory, store, topics, positions, pending changes, then the threads, then the
//! listeners; a client that connects finds everything there.
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use crate::engine::bound_listeners::BoundListeners;
use crate::engine::clock_guard::{ClockGuard, Earlier};
use crate::engine::config::EngineConfig;
use crate::engine::control::Control;
use crate::engine::credential_store::CredentialStore;
use crate::engine::data_directory::{Claim, DataDirectory};
use crate::engine::events::Events;
use crate::engine::guard::checker::Checker;
use crate::engine::guard::pending::PendingChanges;
use crate::engine::guard::pending_runner::PendingRunner;
use crate::engine::guard::{Guard, LossLedger};
use crate::engine::health::{AskFileSystem, StorageHealth};
use crate::engine::housekeeping::{Housekeeping, StopSignal};
use crate::engine::kafka_broker::KafkaBroker;
use crate::engine::log_starts::DurableLogStarts;
use crate::engine::observer::Observer;
use crate::engine::producer_ids::ProducerIds;
use crate::engine::reader_summaries::{Listeners, ReaderReports, ReaderSummaries};
use crate::engine::readers::TopicReaders;
use crate::engine::readers::watch::ReaderWatch;
use crate::engine::removals::Removals;
use crate::engine::resources::Resources;
use crate::engine::retention_passes::{PassState, RetentionPasses};
use crate::engine::scrape::Scrape;
use crate::engine::state_check::StateCheck;
use crate::engine::stop::Running;
use crate::engine::topics::alter;
use crate::engine::topics::catalog::Catalog;
use crate::engine::topics::checkpoints::Checkpoints;
use crate::engine::topics::load::TopicScan;
use crate::engine::topics::partitions::PartitionOpener;
use crate::engine::topics::registry::TopicRegistry;
use crate::engine::{Engine, EngineError};
use crate::groups::commit_lock::CommitLock;
use crate::groups::ports::LogEnds;
use crate::groups::topics::TopicImage;
use crate::groups::{GroupConfig, Groups};
use crate::log::below::FilesBelow;
use crate::log::files::{FileKind, Files};
use crate::log::handles::HandleCache;
use crate::resource::access::Operation;
use crate::resource::contract::Outcome;
use crate::resource::reason::Reason;
use crate::retention::DeletionReason;
use crate::store::{Store, Table};
use crate::telemetry::clock::millis;
use crate::telemetry::metrics::Metrics;
use crate::wire::authorization::Authorizer;
use crate::wire::listener;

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

/// An engine that has its data directory and answers on its control API, and has not read its logs yet.
#[derive(Debug)]
pub struct Starting {
    config: EngineConfig,
    directory: DataDirectory,
    platform: Platform,
    control: Control,
    serving: Option<(std::net::SocketAddr, tokio::task::JoinHandle<()>)>,
    stop: CancellationToken,
}

impl Starting {
    /// The first half of a start: from here on the control API reports how far the second one is, which after
    /// an unclean stop takes as long as reading the logs again.
    ///
    /// # Errors
    /// The data directory cannot be had, or the control address not be listened on.
    pub async fn begin(config: EngineConfig, platform: Platform) -> Result<Self, EngineError> {
        let credentials = CredentialStore::load(&config)?;
        // Whose the directory is comes first: nothing is listened on for a directory that is not ours.
        let directory = DataDirectory::open(&config.data, &claim(&config))?;
        let stop = CancellationToken::new();
        let control = Control::new(&config, credentials.clone(), stop.clone());
        let serving = match config.control {
            Some(address) => Some(control.clone().serve(address).await?),
            None => None,
        };
        credentials.watch(&stop);
        Ok(Self {
            config,
            directory,
            platform,
            control,
            serving,
            stop,
        })
    }

    pub fn control_address(&self) -> Option<std::net::SocketAddr> {
        self.serving.as_ref().map(|(address, _)| *address)
    }

    /// The metrics of this process.
    pub fn metrics(&self) -> &Metrics {
        self.control.metrics()
    }

    /// How far [`Self::finish`] is with the logs.
    pub fn recovery(&self) -> Arc<crate::log::recovery_progress::RecoveryProgress> {
        self.control.recovery()
    }

    /// Reads what there is, and serves it.
    ///
    /// # Errors
    /// As [`Engine::start`].
    pub async fn finish(self) -> Result<Arc<Engine>, EngineError> {
        let (control, serving, stop) = (self.control, self.serving, self.stop);
        let (config, directory, platform) = (self.config, self.directory, self.platform);
        let begun = control.clone();
        let loading = move |stop: CancellationToken| load(config, directory, platform, stop, &begun);
        let engine = match assemble(loading, stop.clone()).await {
            Ok(engine) => engine,
            Err(error) => {
                stop.cancel();
                if let Some((_, task)) = serving {
                    let _ = task.await;
                }
                return Err(error);
            }
        };
        if let Some((address, task)) = serving {
            let _ = engine.control.set(address);
            engine.running.servers.lock().push(task);
        }
        control.show(&engine);
        Ok(engine)
    }
}

/// How often a data directory that cannot be used is tried again.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The same for what is in one, which takes a whole start, where nothing changed.
const START_AGAIN: Duration = Duration::from_secs(300);

/// What changes when an unreadable state store is replaced.
fn looks_like(data: &Path) -> Option<(u64, u64, SystemTime)> {
    let found = std::fs::symlink_metadata(data.join("state.redb")).ok()?;
    Some((found.ino(), found.len(), found.modified().ok()?))
}

fn claim(config: &EngineConfig) -> Claim {
    Claim {
        cluster_id: config.identity.clone(),
        node_id: config.node_id,
        adopt: config.adopt,
    }
}

/// Serves the control API only, which reports why there is no engine, until the data directory can be opened
/// or its content has changed. A process that exits would be restarted again and again; one that never checks
/// again would not detect that the volume has recovered.
///
/// # Errors
/// The control address cannot be listened on.
pub async fn serve_error(config: &EngineConfig, error: &EngineError) -> Result<(), EngineError> {
    let stop = CancellationToken::new();
    let credentials = CredentialStore::load(config)?;
    credentials.watch(&stop);
    let control = Control::new(config, credentials, stop.clone());
    let reason = error.reason().unwrap_or(Reason::Corrupt);
    control.blocked(reason, error.advice(&config.data));
    let serving = match config.control {
        Some(address) => Some(control.clone().serve(address).await?),
        None => None,
    };
    if let EngineError::DataDirectory(_) = error {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let (data, claim) = (config.data.clone(), claim(config));
            let found =
                tokio::task::spawn_blocking(move || DataDirectory::open(&data, &claim).map(drop)).await;
            match found {
                Ok(Err(error)) => control.blocked(error.reason(), error.to_string()),
                Ok(Ok(())) | Err(_) => break,
            }
        }
    } else {
        let left = looks_like(&config.data);
        let tried = Instant::now();
        while looks_like(&config.data) == left && tried.elapsed() < START_AGAIN {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
    stop.cancel();
    if let Some((_, task)) = serving {
        let _ = task.await;
    }
    Ok(())
}

async fn assemble(
    load: impl FnOnce(CancellationToken) -> Result<Arc<Engine>, EngineError> + Send + 'static,
    stop: CancellationToken,
) -> Result<Arc<Engine>, EngineError> {
    let stopped = stop.clone();
    let engine = tokio::task::spawn_blocking(move || load(stopped))
        .await
        .map_err(|error| EngineError::Thread {
            what: "the loader",
            cause: std::io::Error::other(error.to_string()),
        })??;
    match serve(&engine).await {
        Ok(()) => Ok(engine),
        Err(error) => {
            // Another start in this process finds the store closed.
            engine.groups.shutdown().await;
            let _ = tokio::task::spawn_blocking(move || engine.topics.store.close()).await;
            Err(error)
        }
    }
}

/// Restores pending changes, and serves.
async fn serve(engine: &Engine) -> Result<(), EngineError> {
    // Before a record is appended to any log. Where it cannot be stored, because the disk is full, it holds
    // for this run.
    let log_ends = Arc::clone(&engine.topics.catalog) as Arc<dyn LogEnds>;
    if !engine.groups.compare_with(log_ends).wait().await {
        tracing::warn!(
            "committed offsets beyond the log end could not be marked in the state store; the next start may trust them again"
        );
    }
    engine.runner.restore().map_err(|refusal| EngineError::State {
        what: refusal.to_string(),
    })?;
    engine.housekeeping.reports.refresh();
    let bound = BoundListeners::bind(&engine.config).await?;
    let broker = Arc::new(KafkaBroker {
        config: Arc::clone(&engine.config),
        identity: Arc::new(engine.directory.identity().clone()),
        logs: engine.directory.logs(),
        listeners: Arc::clone(&bound.configs),
        advertised: bound.configs[0].advertised(),
        topics: Arc::clone(&engine.topics),
        guard: Arc::clone(&engine.guard),
        groups: Arc::clone(&engine.groups),
        health: Arc::clone(&engine.health),
        producer_ids: Arc::clone(&engine.producer_ids),
        metrics: engine.metrics.clone(),
    });
    let _ = engine.broker.set(Arc::clone(&broker));
    let housekeeping = Arc::clone(&engine.housekeeping);
    engine.running.spawn("housekeeping", move || housekeeping.run())?;
    let runner = Arc::clone(&engine.runner);
    engine.running.spawn("pending-changes", move || runner.run())?;
    let stop = engine.running.stop.clone();
    let listeners = bound.attach(&broker, &engine.credentials);
    let served = listener::serve(listeners, engine.client_limits.clone(), stop);
    engine.running.servers.lock().push(tokio::spawn(served));
    Ok(())
}

/// Opens everything and serves nothing.
fn load(
    mut config: EngineConfig,
    directory: DataDirectory,
    platform: Platform,
    stop: CancellationToken,
    control: &Control,
) -> Result<Arc<Engine>, EngineError> {
    let Platform { files, ask } = platform;
    let resources = Resources::share_out(&config);
    config.defaults = alter::check(&config.defaults, "KEY").map_err(EngineError::Defaults)?;
    let config = Arc::new(config);
    let store = Store::open(&directory.state())?;
    let logs = directory.logs();
    let log_starts = Arc::new(DurableLogStarts::load(store.clone(), Arc::clone(&files), &logs)?);
    let is_new_store = store.scan(Table::Topics)?.is_empty();
    let producer_ids = Arc::new(producer_ids(
        &config,
        &store,
        is_new_store,
        files.as_ref(),
        &logs,
    )?);
    let mut scan = TopicScan::take(&config, files.as_ref(), &store, &logs)?;
    let commit_lock = Arc::new(CommitLock::default());
    let pending = Arc::new(PendingChanges::default());
    let authorizer = authorizer(&config, control.metrics(), &scan);
    let group_config = GroupConfig {
        max_bytes: resources.group_bytes,
        offsets_retention_ms: millis(config.offsets_retention),
        authorizer: authorizer.clone(),
        ..GroupConfig::default()
    };
    let groups = Arc::new(groups(&config, group_config, &store, &commit_lock, &scan)?);
    let summaries = Arc::new(ReaderSummaries::default());
    groups.listen(Arc::new(Listeners {
        pending: Arc::clone(&pending),
        summaries: Arc::clone(&summaries),
    }));
    // Nothing is changed before everything stored could be read.
    scan.take_marker(files.as_ref(), &logs)?;
    let found = scan.records().map(|record| record.id).collect();
    let state_check = Arc::new(StateCheck::new(&directory, &store, found, is_new_store)?);
    let earlier = Earlier::load(&store, is_new_store)?;
    groups.postpone_expiration(earlier.away_ms(config.clock.wall_ms()));
    let hold = (!config.kafka_exact).then_some(config.clock_jump_hold);
    let clock_guard = Arc::new(ClockGuard::new(Arc::clone(&config.clock), hold, &earlier));
    let events = Arc::new(Events::load(Arc::clone(&config.clock), &config.data));
    let metrics = control.metrics().clone();
    begin_counting(&metrics);
    let health = Arc::new(StorageHealth::new(&logs, config.reserved_bytes, ask));
    let readers = TopicReaders(Arc::clone(&groups));
    let catalog = Arc::new(Catalog::default());
    let topics = Arc::new(TopicRegistry {
        config: Arc::clone(&config),
        catalog: Arc::clone(&catalog),
        store: store.clone(),
        checkpoints: Checkpoints::new(
            logs.clone(),
            Arc::clone(&files),
            Arc::clone(&log_starts),
            scan.recovery_points().clone(),
        ),
        opener: PartitionOpener {
            logs,
            files,
            clock: Arc::clone(&config.clock),
            handles: HandleCache::new(resources.open_files),
            log_starts,
            recovery: control.recovery(),
            durability: config.durability,
            producer_expiration_ms: millis(config.producer_id_expiration),
        },
        removals: Removals::default(),
        authorizer,
        groups: Arc::clone(&groups),
        events: Arc::clone(&events),
        lock: Mutex::new(()),
        is_closed: false.into(),
    });
    let guard = Arc::new(Guard {
        config: Arc::clone(&config),
        topics: Arc::clone(&topics),
        groups: Arc::clone(&groups),
        checker: Checker {
            readers: readers.clone(),
            clock_guard: Arc::clone(&clock_guard),
            state_check: Arc::clone(&state_check),
            check_interval: config.check_interval,
        },
        pending: Arc::clone(&pending),
        commit_lock: Arc::clone(&commit_lock),
        losses: LossLedger::load(&store)?,
        events: Arc::clone(&events),
        metrics: metrics.clone(),
    });
    let runner = Arc::new(PendingRunner {
        guard: Arc::clone(&guard),
    });
    let watch = Arc::new(ReaderWatch {
        catalog: Arc::clone(&catalog),
        readers: readers.clone(),
        clock_guard: Arc::clone(&clock_guard),
        events: Arc::clone(&events),
        metrics: metrics.clone(),
        alert_below: config.headroom_alert,
        low: Mutex::default(),
    });
    let passes = Arc::new(RetentionPasses {
        config: Arc::clone(&config),
        catalog: Arc::clone(&catalog),
        readers: readers.clone(),
        watch: Arc::clone(&watch),
        pending: Arc::clone(&pending),
        runner: Arc::clone(&runner),
        commit_lock,
        clock_guard: Arc::clone(&clock_guard),
        state_check: Arc::clone(&state_check),
        health: Arc::clone(&health),
        events: Arc::clone(&events),
        metrics: metrics.clone(),
        state: PassState::default(),
    });
    let reports = Arc::new(ReaderReports {
        catalog: Arc::clone(&catalog),
        readers: readers.clone(),
        pending: Arc::clone(&pending),
        summaries,
        events: Arc::clone(&events),
        clock: Arc::clone(&config.clock),
    });
    let engine = Arc::new(Engine {
        observer: Observer {
            credentials: control.credentials().clone(),
            config: Arc::clone(&config),
            catalog,
            pending,
            readers,
            reports: Arc::clone(&reports),
            passes: Arc::clone(&passes),
            clock_guard: Arc::clone(&clock_guard),
            state_check: Arc::clone(&state_check),
            health: Arc::clone(&health),
        },
        housekeeping: Arc::new(Housekeeping {
            config: Arc::clone(&config),
            topics: Arc::clone(&topics),
            groups: Arc::clone(&groups),
            passes: Arc::clone(&passes),
            runner: Arc::clone(&runner),
            reports,
            clock_guard: Arc::clone(&clock_guard),
            health: Arc::clone(&health),
            events: Arc::clone(&events),
            stop: StopSignal::default(),
            damaged: Mutex::default(),
        }),
        config,
        directory,
        events,
        metrics,
        health,
        clock_guard,
        state_check,
        producer_ids,
        groups,
        topics,
        guard,
        runner,
        watch,
        passes,
        client_limits: resources.clients,
        credentials: control.credentials().clone(),
        broker: OnceLock::new(),
        control: OnceLock::new(),
        running: Running {
            stop,
            threads: Mutex::default(),
            servers: Mutex::default(),
        },
    });
    engine.state_check.report(&engine.events);
    scan.open(&engine.topics);
    // A later start that does not find it knows that it is lost.
    engine.clock_guard.store(&engine.topics.store);
    let scrape = Scrape::new(Arc::downgrade(&engine));
    engine.metrics.register(Box::new(scrape));
    Ok(engine)
}

/// Series whose labels are known from the start begin at 0, so that the first of each kind shows as an
/// increase.
fn begin_counting(metrics: &Metrics) {
    for reason in DeletionReason::ALL {
        metrics.retention_deleted(reason.as_str(), 0, 0, 0);
    }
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
    let is_directory = |entry: &crate::log::files::DirectoryEntry| entry.kind == FileKind::Directory;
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
