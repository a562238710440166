//! The flags of the admission webhook.
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{Args, ValueEnum};
use tidemark_core::storage::Storage;
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_operator::admission;
use tidemark_operator::admission::registration::Scope;
use tidemark_operator::admission::{AdmissionSettings, CertificateSecret, Surroundings};
use tidemark_operator::source::kubernetes::ClusterSettings;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::engine_flags::{address, duration};

/// How to handle a change that the guard would block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Effect {
    /// The edit is admitted with warnings, and stays pending
    Warn,
    /// The edit is refused
    Deny,
}

/// Whether and how API servers ask before they take a change of a Topic.
#[derive(Debug, Clone, Args)]
pub struct AdmissionFlags {
    /// Serve an admission webhook (HTTPS) on this address; off when left out
    #[arg(long, env = "TIDEMARK_ADMISSION", value_name = "ADDR", value_parser = address)]
    admission: Option<SocketAddr>,
    /// How to handle a change that the guard would block
    #[arg(
        long,
        env = "TIDEMARK_ADMISSION_EFFECT",
        value_enum,
        default_value = "warn",
        value_name = "EFFECT"
    )]
    admission_effect: Effect,
    /// Service that leads to the webhook, in the namespace of the lease
    #[arg(
        long,
        env = "TIDEMARK_ADMISSION_SERVICE",
        default_value = "tidemark-admission",
        value_name = "NAME"
    )]
    admission_service: String,
    /// ValidatingWebhookConfiguration in which the operator registers the webhook
    #[arg(
        long,
        env = "TIDEMARK_ADMISSION_CONFIGURATION",
        default_value = "tidemark-tidemark-admission",
        value_name = "NAME"
    )]
    admission_configuration: String,
    /// Directory with tls.crt and tls.key that another program renews; without it the operator generates its
    /// certificate in memory
    #[arg(long, env = "TIDEMARK_ADMISSION_CERTIFICATE", value_name = "DIR")]
    admission_certificate: Option<PathBuf>,
    /// A Secret in the namespace of the lease in which replicas share one generated certificate; it must exist,
    /// and may be empty. --admission-certificate takes its place
    #[arg(long, env = "TIDEMARK_ADMISSION_SECRET", value_name = "NAME")]
    admission_secret: Option<String>,
    /// How often a generated certificate is replaced
    #[arg(
        long,
        env = "TIDEMARK_ADMISSION_ROTATION",
        default_value = "20d",
        value_name = "DURATION",
        value_parser = duration,
        hide = true
    )]
    admission_rotation: Duration,
}

impl AdmissionFlags {
    /// Serves the webhook until `stop`, if there is to be one.
    ///
    /// # Errors
    /// The address cannot be served, or the certificate cannot be used.
    pub async fn start<S: Storage>(
        self,
        client: kube::Client,
        storage: &Arc<S>,
        cluster: &ClusterSettings,
        stop: &CancellationToken,
    ) -> anyhow::Result<()> {
        let Some(address) = self.admission else {
            return Ok(());
        };
        if let Some(directory) = self.admission_certificate.as_ref().filter(|path| !path.is_dir()) {
            bail!(
                "--admission-certificate: there is no directory {}",
                directory.display()
            );
        }

        let settings = AdmissionSettings {
            deny: self.admission_effect == Effect::Deny,
            host: format!("{}.{}.svc", self.admission_service, cluster.lease_namespace),
            configuration: self.admission_configuration,
            certificate: self.admission_certificate,
            rotated_every: self.admission_rotation,
            scope: Scope {
                namespaces: cluster.namespaces.clone(),
                labels: cluster.selector.clone().unwrap_or_default(),
            },
        };
        let listener = TcpListener::bind(address)
            .await
            .with_context(|| format!("--admission: serve on {address}"))?;
        let around = Surroundings {
            storage: Arc::clone(storage),
            clusters: cluster.clusters.clone(),
            clock: Arc::new(SystemClock::new()),
            metrics: cluster.metrics.clone(),
            leading: cluster.leading.subscribe(),
            stop: stop.clone(),
        };
        let secret = self.admission_secret.map(|name| CertificateSecret {
            namespace: cluster.lease_namespace.clone(),
            name,
            unready: cluster.readiness.hold(),
        });
        tokio::spawn(admission::start(client, listener, settings, secret, around)?);
        tracing::info!(%address, "admission webhook started");
        Ok(())
    }
}
