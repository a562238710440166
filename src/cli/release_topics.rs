//! `tidemark release-topics`: the chart's pre-delete hook.
//!
//! Without an operator, a Topic or a KafkaCluster with a finalizer blocks the deletion of its namespace for good.
//! The operator that still runs does not add a finalizer again that was removed without its label.
use std::fmt::Debug;

use anyhow::Context;
use clap::Args;
use kube::api::{Api, ListParams, Patch, PatchParams};
use kube::core::NamespaceResourceScope;
use kube::{Client, Resource, ResourceExt as _};
use serde_json::json;
use tidemark_operator::api_error::{describe, is_forbidden};
use tidemark_resource::bounded::{Bounded, Readable};
use tidemark_resource::kafka_cluster::{GUARD_FINALIZER, KafkaCluster};
use tidemark_resource::topic::{FINALIZER, Topic};

use super::ExitStatus;
use super::output::{note, show};
use crate::flags::shared::runtime;

/// Topics in one answer of the API server.
const PAGE: u32 = 500;

/// Remove Tidemark's finalizer from Topics before an uninstall; no Topic and no data is deleted
#[derive(Debug, Args)]
#[command(
    after_help = "It releases the KafkaClusters of the same namespaces and labels too.\n\nExample:\n  tidemark release-topics --namespace shop --selector engine=blue"
)]
pub struct ReleaseTopics {
    /// Namespaces of the Topics
    #[arg(
        long = "namespace",
        value_name = "NS",
        value_delimiter = ',',
        required_unless_present = "all_namespaces"
    )]
    namespaces: Vec<String>,
    /// The Topics of all namespaces
    #[arg(long, conflicts_with = "namespaces")]
    all_namespaces: bool,
    /// Only Topics with these labels, as in `kubectl get -l`
    #[arg(long, value_name = "LABELS")]
    selector: Option<String>,
}

impl ReleaseTopics {
    /// Releases the Topics and names each. It can be repeated.
    ///
    /// # Errors
    /// When the API server does not answer, or refuses anything but the list of a named namespace.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        runtime()?.block_on(async {
            let client = crate::kubernetes_client::infer()
                .await
                .context("find a Kubernetes API server")?;
            let all = self.all_namespaces.then_some(None);
            for namespace in all.into_iter().chain(self.namespaces.iter().map(Some)) {
                self.release_all::<Topic>(&client, namespace, FINALIZER).await?;
                self.release_all::<KafkaCluster>(&client, namespace, GUARD_FINALIZER)
                    .await?;
            }
            Ok(ExitStatus::Done)
        })
    }

    async fn release_all<K>(
        &self,
        client: &Client,
        namespace: Option<&String>,
        finalizer: &str,
    ) -> anyhow::Result<()>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + Readable,
    {
        let api: Api<Bounded<K>> = match namespace {
            Some(namespace) => Api::namespaced(client.clone(), namespace),
            None => Api::all(client.clone()),
        };
        let mut list = ListParams::default().limit(PAGE);
        list.label_selector.clone_from(&self.selector);
        loop {
            let page = match api.list(&list).await {
                // Without the definition there are none.
                Err(kube::Error::Api(status)) if status.code == 404 => return Ok(()),
                // An operator that may not list KafkaClusters has set no finalizer on them.
                Err(kube::Error::Api(status)) if status.code == 403 && finalizer == GUARD_FINALIZER => {
                    return Ok(());
                }
                // A namespace that was deleted has taken the Role along, and must not fail an uninstall.
                Err(error) if is_forbidden(&error) && namespace.is_some() => {
                    let namespace = namespace.map(String::as_str).unwrap_or_default();
                    note(&format!(
                        "namespace {namespace} is missing or forbidden, so any Topics there keep their finalizers: {}",
                        describe(&error)
                    ));
                    return Ok(());
                }
                page => page.with_context(|| format!("list {}s", K::kind(&())))?,
            };
            for resource in &page.items {
                release(client, &resource.0, finalizer).await?;
            }
            list.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
            if list.continue_token.is_none() {
                return Ok(());
            }
        }
    }
}

async fn release<K>(client: &Client, resource: &K, finalizer: &str) -> anyhow::Result<()>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + Readable,
{
    let (ours, others): (Vec<_>, Vec<_>) = resource.finalizers().iter().partition(|name| *name == finalizer);
    if ours.is_empty() {
        return Ok(());
    }
    let (namespace, name) = (resource.namespace().unwrap_or_default(), resource.name_any());
    // The version protects a finalizer that another controller adds meanwhile; the Job tries again.
    let patch = json!({"metadata": {"resourceVersion": resource.resource_version(), "finalizers": others}});
    Api::<Bounded<K>>::namespaced(client.clone(), &namespace)
        .patch(&name, &PatchParams::default(), &Patch::Merge(patch))
        .await
        .with_context(|| format!("release {} {namespace}/{name}", K::kind(&())))?;
    let kind = if finalizer == FINALIZER {
        ""
    } else {
        "KafkaCluster "
    };
    show(&format!("{kind}{namespace}/{name} released\n"))?;
    Ok(())
}
