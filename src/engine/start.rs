//! Starts an engine: directory, store, topics, positions, pending changes, then the threads, then the
//! listeners; a client that connects finds everything there.
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use tidemark_broker::groups::ports::LogEnds;
use tidemark_broker::listener;
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_net::secret::Secret;
use tokio_util::sync::CancellationToken;

use crate::clients::bound_listeners::BoundListeners;
use crate::clients::credential_store::CredentialStore;
use crate::clients::kafka_broker::KafkaBroker;
use crate::clients::transactions;
use crate::config::EngineConfig;
use crate::control::Control;
use crate::control::own_token::OwnToken;
use crate::control::server::ControlAccess;
use crate::state::data_directory::{Claim, DataDirectory};
use crate::wiring::{Platform, load};
use crate::{Engine, EngineError};

/// An engine that has its data directory and answers on its control API, and has not read its logs yet.
#[derive(Debug)]
pub struct Starting {
    config: EngineConfig,
    directory: DataDirectory,
    platform: Platform,
    control: Control,
    serving: Option<(std::net::SocketAddr, tokio::task::JoinHandle<()>)>,
    stop: CancellationToken,
    has_upkeep: bool,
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
        let own_token = config
            .needs_own_token()
            .then(|| OwnToken::load(&config.data, &directory));
        let access = ControlAccess::from_config(&config).with_own(own_token.as_ref());
        let control = Control::new(access, credentials.clone(), stop.clone());
        let serving = match config.control {
            Some(address) => Some(control.clone().serve(address).await?),
            None => None,
        };
        if let (Some(own_token), Some((address, _))) = (own_token, &serving) {
            own_token.publish(*address, &stop);
        }
        credentials.watch(&stop);
        Ok(Self {
            config,
            directory,
            platform,
            control,
            serving,
            stop,
            has_upkeep: true,
        })
    }

    /// Starts no thread for passes, cleaning and pending changes, so that a test decides when each happens.
    #[must_use]
    pub fn without_upkeep(self) -> Self {
        Self {
            has_upkeep: false,
            ..self
        }
    }

    pub fn control_address(&self) -> Option<std::net::SocketAddr> {
        self.serving.as_ref().map(|(address, _)| *address)
    }

    /// The token of the control API: the given one, or the engine's own.
    pub fn control_token(&self) -> Option<Secret> {
        self.control.token()
    }

    /// The metrics of this process.
    pub fn metrics(&self) -> &Metrics {
        self.control.metrics()
    }

    /// How far [`Self::finish`] is with the logs.
    pub fn recovery(&self) -> Arc<tidemark_log::recovery::recovery_progress::RecoveryProgress> {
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
        let engine = match assemble(loading, stop.clone(), self.has_upkeep).await {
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
        control.show(&engine.control_backend);
        Ok(engine)
    }
}

/// How often a data directory that cannot be used is tried again.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How often a data directory with unusable contents is tried again where nothing changed. Each try takes a
/// whole start.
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
    // The engine makes no token here: it may not write to the directory, and the routes only report the reason
    // that the open probes report too.
    let control = Control::new(ControlAccess::from_config(config), credentials, stop.clone());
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
    } else if error.is_of_disk() {
        tokio::time::sleep(CHECK_INTERVAL).await;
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
    has_upkeep: bool,
) -> Result<Arc<Engine>, EngineError> {
    let stopped = stop.clone();
    let engine = tokio::task::spawn_blocking(move || load(stopped))
        .await
        .map_err(|error| EngineError::Thread {
            what: "the loader",
            cause: std::io::Error::other(error.to_string()),
        })??;
    match serve(&engine, has_upkeep).await {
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
async fn serve(engine: &Engine, has_upkeep: bool) -> Result<(), EngineError> {
    // Before a record is appended to any log. Where it cannot be stored, because the disk is full, it holds
    // for this run.
    let log_ends = Arc::clone(&engine.topics.catalog) as Arc<dyn LogEnds>;
    if !engine.groups.compare_with(log_ends).wait().await {
        tracing::warn!(
            "committed offsets beyond the log end could not be marked in the state store; the next start may trust them again"
        );
    }
    transactions::recover(&engine.transactions, &engine.topics.catalog, &engine.metrics).await;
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
        transactions: Arc::clone(&engine.transactions),
        health: Arc::clone(&engine.health),
        producer_ids: Arc::clone(&engine.producer_ids),
        metrics: engine.metrics.clone(),
    });
    let _ = engine.broker.set(Arc::clone(&broker));
    if has_upkeep {
        let housekeeping = Arc::clone(&engine.housekeeping);
        engine.running.spawn("housekeeping", move || housekeeping.run())?;
        let (flushes, runtime) = (Arc::clone(&engine.flushes), tokio::runtime::Handle::current());
        engine.running.spawn("flushes", move || {
            let _within = runtime.enter();
            flushes.run();
        })?;
        let cleaner = Arc::clone(&engine.cleaner);
        engine.running.spawn("cleaner", move || cleaner.run())?;
        let runner = Arc::clone(&engine.runner);
        engine.running.spawn("pending-changes", move || runner.run())?;
    }
    let stop = engine.running.stop.clone();
    let upkeep = Arc::clone(&engine.transactions).run(stop.clone());
    engine.running.servers.lock().push(tokio::spawn(upkeep));
    let listeners = bound.attach(&broker, &engine.credentials);
    let served = listener::serve(listeners, engine.client_limits.clone(), stop);
    engine.running.servers.lock().push(tokio::spawn(served));
    Ok(())
}
