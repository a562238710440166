//! The verdict at `kubectl apply`: a validating admission webhook that asks the engine what a change would
//! delete.
//!
//! It reports and, if configured to, refuses. It protects nothing: the guard is in the engine, which checks
//! every change when it is applied. So every failure here (no engine, no certificate, too much at once) lets
//! the change through, with a warning if possible. An answer has no side effect, and a dry run gets the same
//! one.
//!
//! The same server answers for [Strimzi's KafkaTopics](crate::strimzi), where admission is the guard.
pub mod answer;
pub(crate) mod certificate;
mod kafka_topics;
pub mod registration;
mod shared_certificate;
mod webhook;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt as _, future};
use kube::api::Api;
use tidemark_core::storage::Storage;
use tidemark_core::telemetry::clock::Clock;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use self::certificate::{CertificateError, Issued, ShownCertificate};
use self::kafka_topics::KafkaTopicWebhook;
use self::registration::{Rotation, Scope, WebhookRegistration};
pub use self::shared_certificate::CertificateSecret;
use self::shared_certificate::SharedCertificate;
use self::webhook::Webhook;
use super::metrics::OperatorMetrics;
use crate::cluster::ClusterLookup;

/// How often a certificate in files is read again.
const RELOAD_INTERVAL: Duration = Duration::from_secs(60);

/// How the webhook is set up.
#[derive(Debug, Clone)]
pub struct AdmissionSettings {
    /// Whether a change that the guard would block is refused; else it goes through with warnings.
    pub deny: bool,
    /// The DNS name by which API servers reach it: `SERVICE.NAMESPACE.svc`.
    pub host: String,
    /// The `ValidatingWebhookConfiguration` that names it.
    pub configuration: String,
    /// Directory with `tls.crt` and `tls.key`; without one the certificate is made here.
    pub certificate: Option<PathBuf>,
    /// After which time a certificate that is made here is replaced; it is valid for half as long again.
    pub rotated_every: Duration,
    /// The Topics that the operator keeps.
    pub scope: Scope,
}

/// What the webhook shares with the rest of the operator.
#[derive(Debug)]
pub struct Surroundings<S> {
    /// Answers what a change would do.
    pub storage: Arc<S>,
    /// Finds the Kafka cluster that answers what a change of a Topic on it would do.
    pub clusters: ClusterLookup,
    /// The time of certificates.
    pub clock: Arc<dyn Clock>,
    /// Counts answers.
    pub metrics: OperatorMetrics,
    /// Whether this process holds the lease.
    pub leading: watch::Receiver<bool>,
    /// Ends everything.
    pub stop: CancellationToken,
}

/// Starts to serve, and keeps the registration and the certificate up to date until it is stopped. A generated
/// certificate is shared with the other replicas through `secret`.
///
/// # Errors
/// There is no certificate.
pub fn start<S: Storage>(
    client: kube::Client,
    listener: TcpListener,
    settings: AdmissionSettings,
    secret: Option<CertificateSecret>,
    around: Surroundings<S>,
) -> Result<impl Future<Output = ()>, CertificateError> {
    let kafka_topics = KafkaTopicWebhook::routes(client.clone(), &around);
    let webhook = Webhook::new(&settings, &around);
    let registration = WebhookRegistration {
        api: Api::all(client.clone()),
        name: settings.configuration,
        scope: settings.scope,
        metrics: around.metrics,
    };
    let (leading, stop) = (around.leading, around.stop);
    let shown = ShownCertificate::default();
    let keeping = match (settings.certificate, secret) {
        (Some(directory), _) => {
            let loading = load(shown.clone(), directory, stop.clone());
            let registering = registration.keep(leading, stop.clone());
            future::join(loading, registering).map(drop).boxed()
        }
        (None, Some(secret)) => {
            let shared = SharedCertificate {
                api: Api::namespaced(client, &secret.namespace),
                name: secret.name,
                host: settings.host,
                rotated_every: settings.rotated_every,
                clock: around.clock,
                shown: shown.clone(),
                registration,
            };
            shared.keep(secret.unready, leading, stop.clone()).boxed()
        }
        (None, None) => {
            let (every, clock, host) = (settings.rotated_every, around.clock, settings.host);
            let lasts = every.saturating_add(every / 2);
            let issue = move || Issued::new(&host, lasts, &*clock);
            let current = issue()?;
            shown.show(&current);
            let rotation = Rotation {
                current,
                shown: shown.clone(),
                issue,
                every,
            };
            rotation.keep(registration, leading, stop.clone()).boxed()
        }
    };
    let serving = webhook.serve(listener, kafka_topics, shown.tls()?, stop);
    Ok(future::join(serving, keeping).map(drop))
}

async fn load(shown: ShownCertificate, directory: PathBuf, stop: CancellationToken) {
    loop {
        shown.load(&directory);
        let waited = stop.run_until_cancelled(tokio::time::sleep(RELOAD_INTERVAL));
        if waited.await.is_none() {
            return;
        }
    }
}
