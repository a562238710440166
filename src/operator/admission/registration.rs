//! What only the operator knows of its webhook: the authority of its certificate, and which Topics it keeps.
//!
//! The holder of the lease writes these fields, and no others, into its `ValidatingWebhookConfiguration` by
//! server-side apply. It writes them again every minute, so that a configuration that was deleted and applied
//! again works again.
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::api::admissionregistration::v1::{
    MutatingWebhookConfiguration, ValidatingWebhookConfiguration,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::ResourceExt as _;
use kube::api::{Api, Patch, PatchParams};
use kube::core::{Expression, Selector};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tidemark_resource::MANAGER;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::certificate::{CertificateError, Issued, ShownCertificate};
use crate::api_error;
use crate::metrics::OperatorMetrics;

/// Name of the webhook within its configuration.
const WEBHOOK: &str = "topics.tidemark.dev";
/// Name of the webhook for KafkaTopics.
const KAFKA_TOPICS_WEBHOOK: &str = "kafkatopics.tidemark.dev";
/// On our configuration where a `MutatingWebhookConfiguration` of the same name has that webhook.
const KAFKA_TOPICS_ANNOTATION: &str = "tidemark.dev/guards-kafkatopics";
/// How often the fields are written again.
pub(super) const EVERY: Duration = Duration::from_secs(60);
/// The label that Kubernetes gives every namespace.
const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

/// The Topics that an operator keeps.
#[derive(Debug, Clone, Default)]
pub struct Scope {
    /// Namespaces; empty is all.
    pub namespaces: Vec<String>,
    /// Labels that select among them, as in `kubectl get -l`; empty is all.
    pub labels: String,
}

impl Scope {
    /// `namespaceSelector` and `objectSelector`.
    fn selectors(&self) -> [LabelSelector; 2] {
        let namespaces = self.namespaces.iter().cloned().collect();
        let namespaces = Expression::In(NAMESPACE_NAME.to_owned(), namespaces);
        let namespaces: Selector = (!self.namespaces.is_empty())
            .then_some(namespaces)
            .into_iter()
            .collect();
        [
            namespaces.into(),
            expressions(&self.labels).collect::<Selector>().into(),
        ]
    }
}

/// The requirements of a label selector; the API server has refused an invalid one before, as the selector of
/// a watch.
fn expressions(selector: &str) -> impl Iterator<Item = Expression> {
    // A comma within parentheses separates values.
    let mut depth = 0_u32;
    let requirements = selector.split(move |c| {
        match c {
            '(' => depth += 1,
            ')' => depth = depth.saturating_sub(1),
            _ => {}
        }
        c == ',' && depth == 0
    });
    requirements
        .map(str::trim)
        .filter(|text| !text.is_empty())
        .map(expression)
}

fn expression(text: &str) -> Expression {
    let pair = |operator: &str| {
        let (key, value) = text.split_once(operator)?;
        Some((key.trim().to_owned(), value.trim().to_owned()))
    };
    let set = |operator: &str| {
        let (key, values) = text.strip_suffix(')')?.split_once('(')?;
        let key = key.trim_end().strip_suffix(operator)?;
        let values = values.split(',').map(|value| value.trim().to_owned()).collect();
        key.ends_with(char::is_whitespace)
            .then(|| (key.trim().to_owned(), values))
    };
    if let Some((key, values)) = set("notin") {
        Expression::NotIn(key, values)
    } else if let Some((key, values)) = set("in") {
        Expression::In(key, values)
    } else if let Some((key, value)) = pair("!=") {
        Expression::NotEqual(key, value)
    } else if let Some((key, value)) = pair("==").or_else(|| pair("=")) {
        Expression::Equal(key, value)
    } else if let Some(key) = text.strip_prefix('!') {
        Expression::DoesNotExist(key.trim().to_owned())
    } else {
        Expression::Exists(text.to_owned())
    }
}

/// Keeps one configuration up to date.
#[derive(Debug)]
pub struct WebhookRegistration {
    /// The configurations of the cluster.
    pub api: Api<ValidatingWebhookConfiguration>,
    /// The name of ours.
    pub name: String,
    /// The Topics that are asked about.
    pub scope: Scope,
    /// Counts the requests.
    pub metrics: OperatorMetrics,
}

impl WebhookRegistration {
    /// Writes the fields; without `authorities`, another program writes those.
    pub(super) async fn write(&self, authorities: Option<&str>) -> bool {
        let [namespaces, labels] = self.scope.selectors();
        let mut webhook = json!({"name": WEBHOOK, "namespaceSelector": namespaces, "objectSelector": labels});
        if let Some(authorities) = authorities {
            webhook["clientConfig"] = json!({"caBundle": STANDARD.encode(authorities)});
        }
        let written = self.apply(&self.api, webhook).await;
        if let Err(error) = &written {
            let configuration = &self.name;
            tracing::warn!(
                configuration,
                error = api_error::describe(error),
                "cannot register the admission webhook; changes of Topics go through unchecked"
            );
        }
        match (written, authorities) {
            (Ok(written), Some(authorities))
                if written.annotations().contains_key(KAFKA_TOPICS_ANNOTATION) =>
            {
                self.write_for_kafka_topics(authorities).await
            }
            (written, _) => written.is_ok(),
        }
    }

    async fn write_for_kafka_topics(&self, authorities: &str) -> bool {
        let webhook =
            json!({"name": KAFKA_TOPICS_WEBHOOK, "clientConfig": {"caBundle": STANDARD.encode(authorities)}});
        let api: Api<MutatingWebhookConfiguration> = Api::all(self.api.clone().into_client());
        let written = self.apply(&api, webhook).await;
        if let Err(error) = &written {
            tracing::warn!(
                configuration = self.name,
                error = api_error::describe(error),
                "cannot register the admission webhook for KafkaTopics"
            );
        }
        written.is_ok()
    }

    /// Applies these fields of one webhook to our configuration of the kind `K`.
    async fn apply<K>(&self, api: &Api<K>, webhook: Value) -> Result<K, kube::Error>
    where
        K: k8s_openapi::Resource + Clone + DeserializeOwned + std::fmt::Debug,
    {
        let metadata = json!({"name": self.name});
        let body = json!({"apiVersion": K::API_VERSION, "kind": K::KIND, "metadata": metadata, "webhooks": [webhook]});
        let parameters = PatchParams::apply(MANAGER).force();
        let written = api.patch(&self.name, &parameters, &Patch::Apply(&body)).await;
        self.metrics.request("webhook", written.is_ok());
        written
    }

    /// Registers a webhook whose certificate another program makes and renews, while `leading`.
    pub async fn keep(self, mut leading: watch::Receiver<bool>, stop: CancellationToken) {
        while wait(&mut leading, &stop).await {
            self.write(None).await;
            let _stopped = stop.run_until_cancelled(tokio::time::sleep(EVERY)).await;
        }
    }
}

/// A certificate of our own that is replaced before it expires.
#[derive(Debug)]
pub struct Rotation<I> {
    /// The one that is shown.
    pub current: Issued,
    /// Where it is shown.
    pub shown: ShownCertificate,
    /// Makes another one.
    pub issue: I,
    /// After which time it is replaced.
    pub every: Duration,
}

impl<I: Fn() -> Result<Issued, CertificateError>> Rotation<I> {
    /// Registers the webhook while `leading`, and rotates its certificate. API servers learn of a new
    /// authority some time after it was registered. Until then they are shown the old certificate, and until
    /// the new one is shown they trust both authorities.
    pub async fn keep(
        mut self,
        registration: WebhookRegistration,
        mut leading: watch::Receiver<bool>,
        stop: CancellationToken,
    ) {
        let interval = EVERY.min(self.every / 4);
        let (mut since, mut next, mut registered) = (Instant::now(), None::<Issued>, false);
        while wait(&mut leading, &stop).await {
            if let Some(trusted) = next.take_if(|_| registered) {
                self.shown.show(&trusted);
                self.current = trusted;
                since = Instant::now();
                tracing::info!("certificate of the admission webhook rotated");
            }
            if next.is_none() && since.elapsed() >= self.every {
                match (self.issue)() {
                    Ok(issued) => next = Some(issued),
                    Err(error) => {
                        tracing::warn!(%error, "cannot rotate the certificate of the admission webhook")
                    }
                }
            }
            let new = next.as_ref().map_or("", |next| next.authority.as_str());
            registered = registration
                .write(Some(&format!("{}{new}", self.current.authority)))
                .await;
            let _stopped = stop.run_until_cancelled(tokio::time::sleep(interval)).await;
        }
    }
}

/// Returns once this process holds the lease; `false` at the end.
async fn wait(leading: &mut watch::Receiver<bool>, stop: &CancellationToken) -> bool {
    let led = stop
        .run_until_cancelled(leading.wait_for(|leading| *leading))
        .await;
    matches!(led, Some(Ok(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_are_those_of_the_operator() {
        let scope = Scope {
            namespaces: vec!["shop".to_owned(), "web".to_owned()],
            labels: "!tidemark.dev/engine, tier in (gold, silver),zone notin (a),app=x,env != test,team"
                .to_owned(),
        };
        let [namespaces, labels] = scope
            .selectors()
            .map(|selector| serde_json::to_value(selector).unwrap());
        let requirement = |key: &str, operator: &str, values: &[&str]| match values {
            [] => json!({"key": key, "operator": operator}),
            _ => json!({"key": key, "operator": operator, "values": values}),
        };
        assert_eq!(
            namespaces["matchExpressions"],
            json!([requirement(NAMESPACE_NAME, "In", &["shop", "web"])])
        );
        assert_eq!(
            labels,
            json!({"matchLabels": {"app": "x"}, "matchExpressions": [
                requirement("tidemark.dev/engine", "DoesNotExist", &[]),
                requirement("tier", "In", &["gold", "silver"]),
                requirement("zone", "NotIn", &["a"]),
                requirement("env", "NotIn", &["test"]),
                requirement("team", "Exists", &[]),
            ]})
        );
        let all = Scope::default()
            .selectors()
            .map(|selector| serde_json::to_value(selector).unwrap());
        assert_eq!(all, [json!({}), json!({})]);
    }
}
