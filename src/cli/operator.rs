//! `tidemark operator`: keeps the Topics of a Kubernetes cluster in force, on one engine and on Kafka clusters.
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::Args;
use tidemark_console::serve::ConsoleContent;
use tidemark_console::statuses::StatusSource;
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_operator::backend::no_engine::NoEngine;
use tidemark_operator::source::kubernetes;
use tidemark_operator::source::kubernetes::ClusterSettings;
use tidemark_operator::{probes, read_api};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::ExitStatus;
use super::console::ConsoleFlags;
use super::output::Tip;
use crate::flags::admission_flags::AdmissionFlags;
use crate::flags::given::GivenFlags;
use crate::flags::shared::{EngineAddress, StopSignals, read_token, runtime};
use crate::kubernetes_client;

const EXAMPLES: &str = "\
Examples:
  tidemark operator                          Topics of its own namespace, engine in the same pod
  tidemark operator --selector engine=blue   only Topics with that label: one engine of several
  tidemark operator --control off            no engine: only the Topics of KafkaClusters
  tidemark operator --control http://127.0.0.1:9097 --namespace shop --namespace web";

/// The longest that a stop waits for running reconciliations.
const STOP_WITHIN: Duration = Duration::from_secs(20);

/// The value of `--control` for an operator without an engine.
const NO_ENGINE: &str = "off";

/// Keeps Topic resources in force on one engine and on Kafka clusters.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_arg("console", |console| console.default_value("off")))]
#[command(mut_arg("control", |control| control
    .value_name("URL|off")
    .help("The engine's control API; off for an operator of Kafka clusters alone, of which several can run")))]
pub struct Operator {
    #[command(flatten)]
    given: GivenFlags,
    #[command(flatten)]
    engine: EngineAddress,
    /// A namespace whose Topics are reconciled; may be repeated. Its own namespace when left out
    #[arg(
        long = "namespace",
        env = "TIDEMARK_NAMESPACE",
        value_name = "NS",
        value_delimiter = ','
    )]
    namespaces: Vec<String>,
    /// Reconcile the Topics of all namespaces
    #[arg(long, env = "TIDEMARK_ALL_NAMESPACES", conflicts_with = "namespaces")]
    all_namespaces: bool,
    /// A namespace, besides the operator's, whose KafkaClusters may use the operator's token files and AWS
    /// identity, and Strimzi's Secrets in other namespaces; may be repeated
    #[arg(
        long = "trusted-namespace",
        env = "TIDEMARK_TRUSTED_NAMESPACE",
        value_name = "NS",
        value_delimiter = ','
    )]
    trusted_namespaces: Vec<String>,
    /// Reconcile only Topics with these labels, as in `kubectl get -l`
    #[arg(long, env = "TIDEMARK_SELECTOR", value_name = "LABELS")]
    selector: Option<String>,
    /// Namespace of the leader election lease; default: the operator's
    #[arg(long, env = "TIDEMARK_LEASE_NAMESPACE", value_name = "NS")]
    lease_namespace: Option<String>,
    /// Name of the lease: one for each engine
    #[arg(long, env = "TIDEMARK_LEASE", default_value = "tidemark", value_name = "NAME")]
    lease: String,
    /// Name of this process in the lease and in events; the lease adds a random suffix
    #[arg(long, env = "TIDEMARK_OPERATOR_IDENTITY", value_name = "NAME")]
    identity: Option<String>,
    /// Where /healthz, /readyz and /metrics are served
    #[arg(
        long,
        env = "TIDEMARK_PROBES",
        default_value = "127.0.0.1:9098",
        value_name = "ADDR",
        value_parser = crate::flags::engine_flags::address
    )]
    probes: SocketAddr,
    /// How often each Topic is reconciled without an event
    #[arg(long, env = "TIDEMARK_RESYNC", default_value = "10m", value_name = "DURATION", value_parser = crate::flags::engine_flags::duration)]
    resync: Duration,
    /// Serve the read-only part of the engine's control API on this address, for `kubectl tidemark`; off when
    /// left out
    #[arg(long, env = "TIDEMARK_READ_API", value_name = "ADDR", value_parser = crate::flags::engine_flags::address)]
    read_api: Option<SocketAddr>,
    /// A file with the bearer token of the read-only API; required for an address that is not loopback
    #[arg(long, env = "TIDEMARK_READ_API_TOKEN_FILE", value_name = "FILE")]
    read_api_token_file: Option<PathBuf>,
    // Last, because the heading goes for all that follow.
    #[command(flatten, next_help_heading = "Admission")]
    admission: AdmissionFlags,
    #[command(flatten)]
    console: ConsoleFlags,
}

impl Operator {
    /// Runs until SIGTERM or SIGINT.
    ///
    /// # Errors
    /// When there is no way to a Kubernetes API server, or an address cannot be served.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        runtime()?.block_on(self.serve())?;
        Ok(ExitStatus::Done)
    }

    /// The settings that the flags give, for an operator in the namespace `own`.
    fn settings(&self, own: String) -> ClusterSettings {
        let identity = self
            .identity
            .clone()
            .or_else(|| std::env::var("HOSTNAME").ok())
            .filter(|name| !name.is_empty())
            .unwrap_or_else(|| format!("operator-{}", std::process::id()));
        let mut settings = ClusterSettings::new(&own, &identity);
        if self.all_namespaces {
            settings.namespaces.clear();
        } else if !self.namespaces.is_empty() {
            settings.namespaces.clone_from(&self.namespaces);
        }
        settings.selector.clone_from(&self.selector);
        settings.lease_namespace = self.lease_namespace.clone().unwrap_or_else(|| own.clone());
        // A kubeconfig that names no namespace gives `default`, which is not where the operator is at home.
        if own == "default" {
            settings.trusted_namespaces = vec![settings.lease_namespace.clone()];
        }
        settings
            .trusted_namespaces
            .extend_from_slice(&self.trusted_namespaces);
        settings.lease_name.clone_from(&self.lease);
        settings.resync = self.resync;
        settings
    }

    async fn serve(self) -> anyhow::Result<()> {
        let client = kubernetes_client::infer()
            .await
            .context("find a Kubernetes API server")
            .context(Tip(
                "name a cluster with KUBECONFIG or ~/.kube/config, or run in a pod of one; without a cluster there is `tidemark run`"
                    .to_owned(),
            ))?;
        let own = client.default_namespace().to_owned();
        let has_engine = self.engine.control != NO_ENGINE;
        if !has_engine {
            self.given
                .note_ignored::<EngineAddress>(&["control"], "with --control off");
        }
        let engine = has_engine
            .then(|| self.engine.client())
            .transpose()?
            .map(Arc::new);
        let mut settings = self.settings(own);

        let (metrics, readiness) = (settings.metrics.clone(), settings.readiness.clone());
        settings
            .clusters
            .collector
            .register(&mut metrics.registry().lock());
        let listener = TcpListener::bind(self.probes)
            .await
            .with_context(|| format!("serve on {}", self.probes))?;
        let serving = CancellationToken::new();
        let probes = match engine.clone() {
            Some(engine) => tokio::spawn(probes::serve(
                listener,
                readiness,
                metrics,
                engine,
                serving.clone(),
            )),
            None => tokio::spawn(probes::serve_without_engine(
                listener,
                readiness,
                metrics,
                serving.clone(),
            )),
        };
        tracing::info!(control = self.engine.control, namespaces = ?settings.namespaces, probes = %self.probes, "operator started");

        let clusters = read_api::clusters::routes(&settings, has_engine);
        if let Some(address) = self.read_api {
            let listener = read_api_listener(address, self.read_api_token_file.as_deref()).await?;
            let of_engine = engine.clone().map(read_api::routes).unwrap_or_default();
            let routes = of_engine.merge(clusters.clone());
            tokio::spawn(read_api::serve(
                listener,
                routes,
                self.read_api_token_file,
                serving.clone(),
            ));
        }
        if let Some(console) = self.console.bind_before_token().await? {
            let content = engine.clone().map(ConsoleContent::of).unwrap_or_default();
            settings.storages = content.storages.clone();
            let statuses = StatusSource::Operator(Box::new(settings.clone()));
            console
                .with_api(clusters)
                .with_statuses(statuses)
                .spawn(content, &serving);
        }

        let (clock, stop) = (Arc::new(SystemClock::new()), CancellationToken::new());
        let (admission, mut signals) = (self.admission, StopSignals::watch()?);
        if let Some(engine) = engine {
            let starting = admission.start(client.clone(), &engine, &settings, &serving);
            signals.exit_during(starting).await?;
            let work = kubernetes::run(client, engine, clock, settings, stop.clone());
            run_until_signal(work, signals, &stop).await?;
        } else {
            let no_engine = Arc::new(NoEngine);
            let starting = admission.start(client.clone(), &no_engine, &settings, &serving);
            signals.exit_during(starting).await?;
            let work = kubernetes::run_without_engine(client, clock, settings, stop.clone());
            run_until_signal(work, signals, &stop).await?;
        }
        serving.cancel();
        probes.await.context("serve probes")?.context("serve probes")?;
        Ok(())
    }
}

/// Runs `work` until SIGTERM or SIGINT, then cancels `stop` and gives it [`STOP_WITHIN`] to finish.
async fn run_until_signal(
    work: impl Future<Output = ()>,
    mut signals: StopSignals,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    tokio::pin!(work);
    tokio::select! {
        () = &mut work => bail!("the operator stopped unexpectedly"),
        () = signals.come() => {}
    }
    tracing::info!("operator stopping");
    stop.cancel();
    if tokio::time::timeout(STOP_WITHIN, work).await.is_err() {
        tracing::warn!("running reconciliations did not finish in time");
    }
    Ok(())
}

/// Listens for the read-only API, whose token must be there where others reach it.
async fn read_api_listener(address: SocketAddr, token_file: Option<&Path>) -> anyhow::Result<TcpListener> {
    match token_file {
        Some(file) => {
            read_token(file).context("--read-api-token-file")?;
        }
        None if !address.ip().is_loopback() => {
            bail!("--read-api {address} is not a loopback address: it needs --read-api-token-file")
        }
        None => {}
    }
    let listener = TcpListener::bind(address).await;
    listener.with_context(|| format!("--read-api: serve on {address}"))
}
