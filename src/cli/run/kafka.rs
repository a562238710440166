//! `tidemark run --kafka`: the reconcile loop over topics of an Apache Kafka cluster, without an engine.
use std::fs::{self, File};
use std::io::{IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::{Args, ValueEnum};
use rustix::fs::FlockOperation;
use tidemark_console::serve::ConsoleContent;
use tidemark_core::contract::WhenNone;
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_core::text;
use tidemark_engine::events::event_file::EventFile;
use tidemark_kafka::TopicRecords;
use tidemark_kafka::exporter::metrics::{ClusterMetrics, ClustersCollector};
use tidemark_kafka::manage::{ClusterStorage, Declarations};
use tidemark_kafka::register::{RegisterUse, RegisterWriter};
use tidemark_kafka::{ChangeError, confirm_cluster};
use tidemark_kafka_client::ClusterClient;
use tidemark_log::fs::private;
use tidemark_operator::backend::control_token::ControlToken;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::kafka::KafkaStorage;
use tidemark_operator::read_api;
use tidemark_operator::source::directory::status_files::StatusFiles;
use tidemark_operator::source::directory::{DirectorySettings, DirectorySource};
use tidemark_resource::target::Target;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::kafka_api::ApiListener;
use super::screen::{self, KafkaOpening};
use super::{Run, SHARED_FLAGS, USUAL_CONTROL, reachable, reporter};
use crate::ExitStatus;
use crate::console::BoundConsole;
use crate::flags::engine_flags::EngineFlags;
use crate::flags::kafka::with_progress;
use crate::flags::rules::{note_unmatched, topics_in, topics_of};
use crate::flags::shared::StopSignals;
use crate::output::{Tip, show};

/// How often new events are stored.
const EVENT_STORE_INTERVAL: Duration = Duration::from_secs(1);

/// Whether a Kafka cluster is changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum RunMode {
    /// Apply the manifests
    Manage,
    /// Change no topic: report what would be applied or blocked, and what others lower
    Observe,
}

/// What may be done to a Kafka cluster.
#[derive(Debug, Clone, Args)]
pub(super) struct ManagingFlags {
    /// With --kafka: whether the cluster is changed
    #[arg(
        long,
        env = "TIDEMARK_MODE",
        value_enum,
        ignore_case = true,
        default_value = "manage"
    )]
    mode: RunMode,
    /// With --kafka: also manage brokers that are not Apache Kafka, or that hide __consumer_offsets or the
    /// sizes of logs. The guard then assumes Apache Kafka's retention rules
    #[arg(long, env = "TIDEMARK_ASSUME_APACHE_KAFKA")]
    assume_apache_kafka: bool,
}

impl ManagingFlags {
    pub(crate) fn observes(&self) -> bool {
        self.mode == RunMode::Observe
    }
}

impl Run {
    /// Keeps the topics of a cluster as the manifests declare them, until it is stopped.
    ///
    /// # Errors
    /// When the cluster does not answer at the start or may not be managed, or the data directory cannot be used.
    pub(super) async fn serve_kafka(&self, bootstrap: &str) -> anyhow::Result<ExitStatus> {
        self.given
            .note_ignored::<EngineFlags>(SHARED_FLAGS, "with --kafka");
        let client = self.connection.client(bootstrap)?;
        let config = self.engine.config()?;
        let (rules, rules_file) = (self.rules.read()?.unwrap_or_default(), self.rules.to_follow());
        // Several processes on one machine, each for a cluster, need not all be given an address.
        let is_chosen = self.given.has("control") || self.engine.control != USUAL_CONTROL;
        let api = ApiListener::bind(self.engine.control, is_chosen, &config).await?;
        let mut console = self.console.bind().await?;
        let data = &config.data;
        let mut signals = StopSignals::watch()?;
        let described = with_progress(bootstrap, client.describe_cluster());
        let cluster = signals.exit_during(described).await?;
        private::create_dir_all(data).with_context(|| format!("create {}", data.display()))?;
        let _in_use = lock(data).with_context(|| format!("--data {}", data.display()))?;
        let writer =
            register_writer(data, &self.topics).with_context(|| format!("--data {}", data.display()))?;
        let managed = open_records(data, &cluster.id).await?;
        private::close_data_directory(data);

        let mut settings = DirectorySettings::new(self.topics.clone(), data.join("status"));
        // Readers of a cluster can be invisible, so there may be some although none is known.
        settings.when_none = Some(WhenNone::Refuse);
        (settings.rules, settings.rules_file) = (rules.clone(), rules_file);
        let topics = async { Some([topics_of(&client).await?, topics_in(&self.topics).await].concat()) };
        note_unmatched(rules.policies(), topics).await;
        let metrics = ClusterMetrics::new(bootstrap, client.traffic());
        let collector = ClustersCollector::default();
        collector.add(&metrics);
        collector.register(&mut settings.metrics.registry().lock());
        let clock = Arc::new(SystemClock::new());
        let (event_file, history) = EventFile::load(data);
        let storage = ClusterStorage::new(client, managed, clock.clone())
            .with_metrics(metrics)
            .with_headroom_alert(config.headroom_alert)
            .with_event_history(history)
            .with_register(RegisterUse::Manager(writer))
            .with_rules(rules.policies().clone())
            .showing_all_topics(Default::default());
        let storage = Arc::new(storage);
        signals.exit_during(self.first_poll(bootstrap, &storage)).await?;

        let opening = KafkaOpening {
            cluster: format!("{} at {bootstrap}", text::escaped(&cluster.id)),
            brokers: cluster.brokers.len(),
            observes: self.managing.observes(),
            control: api.server.address,
            console: console.as_ref().map(|console| console.address),
            topics: &self.topics,
            data,
        };
        announce(&opening);
        if let Err(error) = note_process(&opening) {
            tracing::warn!(%error, "cannot write the control address; `tidemark status` will not detect that this process hangs");
        }
        let stop = CancellationToken::new();
        let reporter = BoundConsole::follow_topics(console.as_mut(), &settings.records, reporter());
        if let Some(console) = console {
            let content = ConsoleContent::default();
            content.storages.insert("", &storage, &stop);
            let console = console.with_api(read_api::routes_of(Arc::clone(&storage)));
            let token = config.control_token.clone().map(ControlToken::Fixed);
            let console = console
                .with_manifests(&self.topics, Target::Kafka)
                .with_control_token(token);
            let console = console.with_plan_flags(&self.typed.of_cluster);
            console.spawn(content, &stop);
        }
        api.spawn(Arc::clone(&storage), settings.metrics.clone(), &stop);
        let ended = CancellationToken::new();
        let storing = tokio::spawn(store_events(Arc::clone(&storage), event_file, ended.clone()));
        let source = DirectorySource::new(settings, Arc::clone(&storage), clock, reporter);
        let polling = {
            let (storage, stop) = (Arc::clone(&storage), stop.clone());
            tokio::spawn(async move { storage.run(stop).await })
        };
        let rules = source.rules();
        let reconciling = tokio::spawn(source.run(stop.clone()));
        super::follow_rules_until_stopped(signals, rules, |rules| storage.set_rules(rules)).await;
        stop.cancel();
        reconciling.await.context("the operator stopped unexpectedly")?;
        polling
            .await
            .context("polling of the cluster stopped unexpectedly")?;
        storage.resign().await;
        ended.cancel();
        storing.await.context("storing events stopped unexpectedly")?;
        Ok(ExitStatus::Done)
    }

    /// Finds out whether the cluster may be managed, and what its readers lost while nothing was running.
    async fn first_poll(&self, bootstrap: &str, storage: &KafkaStorage) -> anyhow::Result<()> {
        storage.declare(Declarations {
            observes_only: self.managing.observes(),
            assumes_apache_kafka: self.managing.assume_apache_kafka,
            ..Declarations::default()
        });
        let known = storage.read_event_history(|history| history.last());
        if let Err(error) = with_progress(bootstrap, storage.first_poll()).await {
            tracing::warn!(%error, "cannot poll the cluster");
        }
        if let Some(why) = storage.why_unchanged().filter(|_| !self.managing.observes()) {
            let tip = Tip("--mode observe changes none of your topics, and works on any cluster".to_owned());
            return Err(anyhow!("{why}").context(tip));
        }
        // No Topic is read yet that they could be reported with.
        storage.read_event_history(|history| {
            for event in history.after(known) {
                tracing::warn!(kind = ?event.kind, topic = event.topic, "{}", event.message);
            }
        });
        Ok(())
    }
}

fn store_file(data: &Path) -> PathBuf {
    data.join("cluster.store")
}

/// This process as the register names it. With new records it is a new writer, which inherits from the former one.
fn register_writer(data: &Path, topics: &Path) -> anyhow::Result<RegisterWriter> {
    let file = data.join("writer-id");
    let stored = fs::read_to_string(&file)
        .ok()
        .filter(|_| store_file(data).exists());
    let id = match stored.and_then(|text| Uuid::parse_str(text.trim()).ok()) {
        Some(id) => id,
        None => {
            let id = Uuid::new_v4();
            // Not through a link that was left in its place.
            let _absent = fs::remove_file(&file);
            let mut created = private::create_file(&file)?;
            created.write_all(format!("{id}\n").as_bytes())?;
            created.sync_all()?;
            File::open(data)?.sync_all()?;
            id
        }
    };
    Ok(RegisterWriter {
        id: id.to_string(),
        name: format!("`tidemark run` on {}", tidemark_platform::host_name()),
        directory: Some(std::path::absolute(topics)?.display().to_string()),
    })
}

/// The records in a data directory, unless they are of another cluster.
async fn open_records(data: &Path, cluster_id: &str) -> anyhow::Result<TopicRecords> {
    let store = store_file(data);
    if !store.exists() {
        tracing::warn!(
            "the data directory {} is new, so a group whose offsets have expired blocks a change only if it is \
             published on the cluster; if Tidemark has run for this cluster before, give its directory with --data",
            std::path::absolute(data)?.display()
        );
    }
    let managed = TopicRecords::open(&store)?;
    let confirmed = confirm_cluster(&managed, cluster_id).await;
    let is_other = matches!(confirmed, Err(ChangeError::OtherCluster(_)));
    match confirmed.with_context(|| format!("--data {}", data.display())) {
        Err(error) if is_other => {
            let tip = "correct --kafka or --data; if Kafka was installed anew, move that directory away";
            Err(error.context(Tip(tip.to_owned())))
        }
        confirmed => confirmed.map(|()| managed),
    }
}

/// The file that tells `tidemark status` of which cluster the statuses are.
pub(super) fn cluster_file(data: &Path) -> PathBuf {
    data.join("status/kafka")
}

/// Takes the lock by which other commands see that a data directory is in use, and an engine is kept out of it.
/// None on a file system without locks, where the store has its own.
fn lock(data: &Path) -> anyhow::Result<Option<File>> {
    private::create_dir_all(&data.join("logs"))?;
    let file = private::file_options()
        .create(true)
        .append(true)
        .open(data.join("logs/.lock"))?;
    match rustix::fs::fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(Some(file)),
        Err(rustix::io::Errno::WOULDBLOCK | rustix::io::Errno::ACCESS) => Err(anyhow!(
            "another process uses this directory; stop it, or choose another directory"
        )),
        Err(_) => Ok(None),
    }
}

/// Leaves for `tidemark status` where this process answers, and what it asks.
fn note_process(opening: &KafkaOpening<'_>) -> anyhow::Result<()> {
    let control = ControlClient::new(&reachable(opening.control).to_string(), None)?;
    StatusFiles::new(opening.data.join("status")).write_control(&control)?;
    // Not through a link that was left in its place.
    let _absent = fs::remove_file(cluster_file(opening.data));
    Ok(private::create_file(&cluster_file(opening.data))?.write_all(opening.cluster.as_bytes())?)
}

fn announce(opening: &KafkaOpening<'_>) {
    let text = if std::io::stdout().is_terminal() {
        screen::kafka_opening(opening)
    } else {
        screen::kafka_lines(opening)
    };
    let _ = show(&text);
}

/// Keeps the history of events in the data directory, as an engine does.
async fn store_events(storage: Arc<KafkaStorage>, mut file: EventFile, ended: CancellationToken) {
    loop {
        let slept = ended
            .run_until_cancelled(tokio::time::sleep(EVENT_STORE_INTERVAL))
            .await;
        let events = storage.read_event_history(|history| file.unwritten(history));
        // It is never synced, so it takes no longer than a line of the log.
        if let Err(error) = file.write(&events) {
            tracing::debug!(%error, "cannot store the history of events");
        }
        if slept.is_none() {
            return;
        }
    }
}
